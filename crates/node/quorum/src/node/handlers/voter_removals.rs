//! Removes a voter only if a majority of the other voters runs. A removal takes effect before it is committed, so without
//! that majority it would end the quorum. A voter proves that it runs with a fetch after the request has arrived.

use actor::turn::Turn;
use balancer::state::join_ids;
use protocol::messages::RemoveRaftVoterResponse;
use protocol::{ErrorCode, Response};
use raft::{RemoveVoterRequest, ReplicaKey, RoleName};
use types::NodeId;

use crate::node::Quorum;
use crate::rpc::caller::Caller;

/// A voter fetches at least twice per second.
const WAIT_US: u64 = 1_500_000;

#[derive(Debug)]
pub(crate) struct VoterRemoval {
    voter: ReplicaKey,
    /// `None` for the balancer, which asks until the voter is gone.
    caller: Option<Caller>,
    began_us: u64,
    /// The replicas from which a fetch has arrived since. Raft also counts the end of a waiting fetch, whose sender may be dead.
    heard: Vec<ReplicaKey>,
}

impl VoterRemoval {
    pub fn deadline_us(&self) -> u64 {
        self.began_us.saturating_add(WAIT_US)
    }

    pub fn on_fetch(&mut self, replica: ReplicaKey) {
        if !self.heard.contains(&replica) {
            self.heard.push(replica);
        }
    }
}

impl Quorum {
    pub(crate) fn remove_voter(&mut self, voter: ReplicaKey, caller: Option<Caller>, turn: &mut Turn<'_>) {
        if caller.is_some() || self.voter_removals.is_empty() {
            self.voter_removals.push(VoterRemoval {
                voter,
                caller,
                began_us: turn.now.monotonic_us,
                heard: Vec::new(),
            });
            self.poll_voter_removals(turn);
        }
    }

    pub(crate) fn poll_voter_removals(&mut self, turn: &mut Turn<'_>) {
        for removal in std::mem::take(&mut self.voter_removals) {
            let Some(silent) = self.missing_majority(&removal) else {
                let request = raft::Request::RemoveVoter(RemoveVoterRequest { voter: removal.voter });
                self.ask_raft(removal.caller, request, turn);
                continue;
            };
            if turn.now.monotonic_us < removal.deadline_us() {
                self.voter_removals.push(removal);
            } else if let Some(caller) = removal.caller {
                let text = format!(
                    "Without controller {}, the quorum would have no majority. Start or remove the voters that do not \
                     respond first: {}.",
                    removal.voter.id,
                    join_ids(silent)
                );
                let response = RemoveRaftVoterResponse {
                    error_code: ErrorCode::InvalidRequest.code(),
                    error_message: Some(text.into()),
                    ..Default::default()
                };
                self.answer(caller, Response::RemoveRaftVoter(response), turn);
            }
        }
    }

    /// The remaining voters that have not fetched, if the rest is no majority. `None` also if raft refuses the removal.
    fn missing_majority(&self, removal: &VoterRemoval) -> Option<Vec<NodeId>> {
        let voters = self.replica.raft().voters();
        let is_valid = self.replica.raft().role() == RoleName::Leader
            && self.replica.raft().quorum().kraft_version() > 0
            && voters.len() > 1
            && voters.get(removal.voter.id)?.key == removal.voter;
        if !is_valid {
            return None;
        }

        let remaining = voters.without(removal.voter.id);
        let is_silent = |key: &ReplicaKey| key.id != self.node.node_id && !removal.heard.contains(key);
        let silent =
            Vec::from_iter(remaining.iter().map(|voter| voter.key).filter(is_silent).map(|key| key.id));
        (remaining.len() - silent.len() < remaining.majority()).then_some(silent)
    }
}
