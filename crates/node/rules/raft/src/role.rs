//! The raft roles and the state of each. Times are in milliseconds on the monotonic clock.
//!
//! Unattached or Follower -> Prospective (timeout) -> Candidate (a majority grants pre-votes) -> Leader (a majority
//! grants votes) -> Resigned (no majority fetches, or shutdown) -> Unattached (timeout).
//! Prospective -> Follower or Unattached (no majority). Candidate -> Prospective (timeout).
//! Every role -> Follower (another node leads this or a higher epoch) or Unattached (a higher epoch without a leader).

use std::collections::{BTreeMap, BTreeSet};

use types::NodeId;

use crate::leader::Leader;
use crate::log::SnapshotId;
use crate::voters::{Endpoint, ReplicaKey, VoterSet};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    Unattached(Unattached),
    Prospective(Prospective),
    Candidate(Candidate),
    Follower(Follower),
    Leader(Box<Leader>),
    Resigned(Resigned),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RoleName {
    Unattached,
    Prospective,
    Candidate,
    Follower,
    Leader,
    Resigned,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Unattached {
    /// The leader of the epoch, if its id is known but not its address.
    pub leader: Option<NodeId>,
    pub vote: Option<ReplicaKey>,
    /// The end of the election timeout. None for an observer, which never starts an election.
    pub deadline: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Prospective {
    pub leader: Option<(NodeId, Vec<Endpoint>)>,
    /// Kept for the follower that this node becomes again if it loses the pre-vote.
    pub has_leader_resigned: bool,
    pub vote: Option<ReplicaKey>,
    pub tally: Tally,
    pub deadline: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Candidate {
    pub tally: Tally,
    pub deadline: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Follower {
    pub leader: NodeId,
    pub endpoints: Vec<Endpoint>,
    pub vote: Option<ReplicaKey>,
    pub fetch_deadline: u64,
    /// True if this node has fetched successfully from its current leader and the leader is still reachable. While it
    /// is true, the follower rejects pre-votes.
    pub has_fetched: bool,
    /// True after the leader's EndQuorumEpoch request. The follower then grants pre-votes, and ignores a fetch
    /// response that was still in flight.
    pub has_leader_resigned: bool,
    pub update_deadline: u64,
    /// True once the leader has accepted this voter's UpdateVoter request or turned out not to support it. Only used
    /// with `kraft.version` 0. With later versions, the node instead checks whether its entry in the voter set is up to
    /// date.
    pub is_updated: bool,
    /// The snapshot that is being downloaded, and how many bytes of it have arrived.
    pub download: Option<(SnapshotId, u64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Resigned {
    pub voters: VoterSet,
    pub candidates: Vec<ReplicaKey>,
    pub acknowledged: BTreeSet<NodeId>,
    pub deadline: u64,
}

/// The votes in one election, with an entry for each node that was a voter when the election began.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Tally {
    votes: BTreeMap<NodeId, Option<bool>>,
}

impl Tally {
    pub fn new(voters: &VoterSet, own: NodeId) -> Tally {
        Tally { votes: voters.ids().map(|id| (id, (id == own).then_some(true))).collect() }
    }

    /// Records whether node `id` granted its vote. Returns false if that node is not a voter in this election.
    pub fn record(&mut self, id: NodeId, granted: bool) -> bool {
        match self.votes.get_mut(&id) {
            Some(vote) => {
                *vote = Some(granted);
                true
            }
            None => false,
        }
    }

    /// Makes a node that has refused its vote count as not asked yet.
    pub fn forget_refusal(&mut self, id: NodeId) {
        if let Some(vote) = self.votes.get_mut(&id) {
            vote.take_if(|granted| !*granted);
        }
    }

    pub fn unanswered(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.votes.iter().filter(|(_, vote)| vote.is_none()).map(|(id, _)| *id)
    }

    pub fn granting(&self) -> Vec<NodeId> {
        self.votes.iter().filter(|(_, vote)| **vote == Some(true)).map(|(id, _)| *id).collect()
    }

    pub fn is_won(&self) -> bool {
        self.granting().len() > self.votes.len() / 2
    }

    pub fn is_lost(&self) -> bool {
        let rejecting = self.votes.values().filter(|vote| **vote == Some(false)).count();
        self.votes.len() - rejecting <= self.votes.len() / 2
    }
}

impl Role {
    pub fn name(&self) -> RoleName {
        match self {
            Role::Unattached(_) => RoleName::Unattached,
            Role::Prospective(_) => RoleName::Prospective,
            Role::Candidate(_) => RoleName::Candidate,
            Role::Follower(_) => RoleName::Follower,
            Role::Leader(_) => RoleName::Leader,
            Role::Resigned(_) => RoleName::Resigned,
        }
    }

    /// The leader of this epoch, if it is another node.
    pub fn remote_leader(&self) -> Option<NodeId> {
        match self {
            Role::Unattached(role) => role.leader,
            Role::Prospective(role) => role.leader.as_ref().map(|(id, _)| *id),
            Role::Follower(role) => Some(role.leader),
            Role::Candidate(_) | Role::Leader(_) | Role::Resigned(_) => None,
        }
    }

    /// The addresses of the leader that `remote_leader` returns. Empty if they are not known.
    pub fn leader_endpoints(&self) -> &[Endpoint] {
        match self {
            Role::Prospective(role) => role.leader.as_ref().map_or(&[], |(_, endpoints)| endpoints),
            Role::Follower(role) => &role.endpoints,
            _ => &[],
        }
    }
}
