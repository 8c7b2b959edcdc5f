//! Exposes this node's quorum state to outside code such as the simulator.

use metadata::image::MetadataImage;
use raft::{RoleName, VoterSet};
use types::{LeaderEpoch, Offset, Uuid};

use super::Quorum;

/// The state of the quorum at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Inspection<'a> {
    /// The incarnation id with which this run of the node registers its broker.
    pub incarnation_id: Uuid,
    pub is_leader: bool,
    /// Whether this node is the leader or is following one.
    pub has_leader: bool,
    pub epoch: LeaderEpoch,
    pub clock: platform::ClusterClock,
    /// `None` if the high watermark is not known in this epoch yet.
    pub high_watermark: Option<Offset>,
    /// Every record before this offset survives a power loss.
    pub flushed: Offset,
    /// The latest voter set in the log, even if it is not committed yet.
    pub voters: &'a VoterSet,
    /// The metadata image on which the active controller bases its decisions, including uncommitted records. `None` if
    /// this node is not the active controller.
    pub controller: Option<&'a MetadataImage>,

    /// The active controller itself.
    pub active: Option<&'a metadata::controller::Controller>,
}

impl Quorum {
    pub fn inspect(&self) -> Inspection<'_> {
        Inspection {
            incarnation_id: self.local_broker.incarnation_id(),
            is_leader: self.replica.raft().role() == RoleName::Leader,
            has_leader: matches!(self.replica.raft().role(), RoleName::Leader | RoleName::Follower),
            epoch: self.replica.raft().epoch(),
            clock: self.clocks.current(),
            high_watermark: self.replica.raft().high_watermark(),
            flushed: self.replica.raft().flushed(),
            voters: self.replica.raft().voters(),
            active: self.active.as_ref().map(|active| &active.controller),

            controller: self.active.as_ref().map(|active| active.image()),
        }
    }
}
