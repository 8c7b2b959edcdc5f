//! The control records of the metadata log. Crate `quorum` encodes and decodes them.

use types::NodeId;

use crate::voters::VoterSet;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ControlRecord {
    LeaderChange { leader: NodeId, voters: Vec<NodeId>, granting: Vec<NodeId> },
    SnapshotHeader { last_contained_log_timestamp: i64 },
    SnapshotFooter,
    KraftVersion(i16),
    Voters(VoterSet),
}
