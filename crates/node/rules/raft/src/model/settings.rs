//! The identity and settings of each model node, derived from its index, and the bounds of the state exploration.

use types::{NodeId, Uuid};

use crate::machine::Settings;
use crate::message::Destination;
use crate::voters::{Endpoint, ReplicaKey, VersionRange, Voter, VoterSet};

/// How often each event may happen and how large the state may grow. The model explores everything within these
/// bounds.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    pub nodes: u8,
    /// The nodes that are initially voters, as a bit mask.
    pub voters: u8,
    /// The voters that may start elections, as a bit mask. The others only vote.
    pub electable: u8,
    /// The highest epoch to explore. Epochs start at 1.
    pub epochs: i32,
    pub appends: u8,
    pub crashes: u8,
    /// How many leaders may resign because they have not heard from a majority of voters.
    pub resignations: u8,
    /// How many requests may time out while the request or its response is still in flight.
    pub timeouts: u8,
    /// The maximum number of requests and responses in flight.
    pub messages: usize,
    /// The maximum number of stale requests in flight. A request is stale if its sender is no longer waiting for the
    /// response.
    pub stale_requests: usize,
    pub voter_changes: u8,
    pub snapshots: u8,
    /// Whether a flush is a separate event, so that a crash can come before it.
    pub slow_flush: bool,
    /// Whether nodes may find that they cannot connect to the leader.
    pub leader_losses: bool,
    /// Whether a waiting fetch may reach its deadline.
    pub fetch_timeouts: bool,
    pub entries_per_fetch: i32,
    /// Whether a follower may be so far behind that it must load a snapshot.
    pub loads_snapshots: bool,
}

impl Default for Bounds {
    fn default() -> Bounds {
        Bounds {
            nodes: 3,
            voters: 0b111,
            electable: 0b111,
            epochs: 2,
            appends: 0,
            crashes: 0,
            resignations: 0,
            timeouts: 0,
            messages: 4,
            stale_requests: 1,
            voter_changes: 0,
            snapshots: 0,
            slow_flush: false,
            leader_losses: false,
            fetch_timeouts: false,
            entries_per_fetch: 9,
            loads_snapshots: false,
        }
    }
}

impl Bounds {
    /// Whether the bounds allow the election of a second leader after the first one has committed a record.
    pub fn leader_changes(&self) -> bool {
        self.epochs > 2 && self.electable.count_ones() > 1
    }
}

pub fn is_in(mask: u8, node: u8) -> bool {
    mask & 1 << node != 0
}

pub fn id(node: u8) -> NodeId {
    NodeId(i32::from(node) + 1)
}

pub fn node_of(id: NodeId) -> u8 {
    (id.0 - 1) as u8
}

pub fn key(node: u8) -> ReplicaKey {
    ReplicaKey::new(id(node), Uuid::from_halves(7, i64::from(id(node).0)))
}

fn endpoints(node: u8) -> Vec<Endpoint> {
    vec![Endpoint { listener: "C".into(), host: String::new(), port: id(node).0 as u16 }]
}

/// Returns the index of the node that `to` addresses. The port identifies the node.
pub fn node_at(to: &Destination) -> u8 {
    node_of(NodeId(to.port.into()))
}

pub fn voter(node: u8) -> Voter {
    Voter { key: key(node), endpoints: endpoints(node), supported: VersionRange::OURS }
}

pub fn voters_of(mask: u8) -> VoterSet {
    (0..8).filter(|node| is_in(mask, *node)).map(voter).collect()
}

pub fn voter_mask(voters: &VoterSet) -> u8 {
    voters.ids().fold(0, |mask, id| mask | 1 << node_of(id))
}

/// Builds a node's settings. Observers discover the leader by using the first node as their bootstrap server. Voters
/// learn of the leader from BeginQuorumEpoch.
pub fn settings(node: u8, bounds: &Bounds) -> Settings {
    let mut settings = Settings::new(key(node), endpoints(node));
    if !is_in(bounds.voters, node) {
        settings.bootstrap_servers = vec![Destination { id: NodeId(-2), host: String::new(), port: 1 }];
    }
    // The clock of the model stands still. Without the wait, everything can happen that can happen after it.
    settings.empty_log_wait_ms = 0;
    settings.fetch_bytes_max = bounds.entries_per_fetch;
    settings
}
