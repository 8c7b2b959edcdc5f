//! Invariant: a voter votes at most once in each epoch, even across a crash. To guarantee this, it must write its vote
//! to disk before it responds.

use std::collections::BTreeMap;

use raft::QuorumState;

use crate::world::MachineIndex;

/// A Vote request sent by a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteRequest {
    pub epoch: i32,
    pub candidate: i32,
}

#[derive(Default)]
pub struct Votes {
    /// Requests without an answer, by connection and correlation id.
    asked: BTreeMap<(u64, i32), VoteRequest>,
    /// The candidate that got each vote, by voter and epoch.
    given: BTreeMap<(MachineIndex, i32), i32>,
}

impl Votes {
    /// Records a candidate's Vote request. Pre-votes are not recorded, because they are not binding.
    pub fn requested(&mut self, connection: u64, correlation: i32, asked: VoteRequest) {
        self.asked.insert((connection, correlation), asked);
    }

    /// Checks a voter's answer against its disk and its earlier votes.
    pub fn answered(
        &mut self,
        connection: u64,
        correlation: i32,
        (voter, written): (MachineIndex, Option<QuorumState>),
        granted: bool,
    ) -> Result<(), String> {
        let Some(asked) = self.asked.remove(&(connection, correlation)).filter(|_| granted) else {
            return Ok(());
        };
        // If the voter's disk cannot be read at the moment, assume that the vote was written.
        let is_written = written.is_none_or(|state| {
            let is_vote =
                state.leader.is_some() || state.vote.is_some_and(|vote| vote.id.0 == asked.candidate);
            state.epoch.0 > asked.epoch || state.epoch.0 == asked.epoch && is_vote
        });
        if !is_written {
            return Err(format!(
                "node {voter} voted in epoch {} before the vote was on its disk, which has {written:?}",
                asked.epoch
            ));
        }
        match *self.given.entry((voter, asked.epoch)).or_insert(asked.candidate) {
            known if known != asked.candidate => Err(format!(
                "node {voter} voted for {known} and for {} in epoch {}",
                asked.candidate, asked.epoch
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use raft::ReplicaKey;
    use types::{LeaderEpoch, NodeId, Uuid};

    use super::*;

    #[test]
    fn a_voter_gives_one_vote_in_each_epoch() {
        let vote = |(epoch, candidate)| QuorumState {
            epoch: LeaderEpoch(epoch),
            leader: None,
            vote: Some(ReplicaKey::new(NodeId(candidate), Uuid::ZERO)),
        };
        for (second, written, granted, holds) in [
            ((5, 1), (5, 1), true, true),
            ((5, 2), (5, 2), true, false),
            ((5, 2), (5, 1), false, true),
            ((6, 2), (6, 2), true, true),
            ((6, 2), (7, 1), true, true),
            ((6, 2), (5, 1), true, false),
            ((6, 2), (6, 1), true, false),
        ] {
            let mut votes = Votes::default();
            votes.requested(1, 1, VoteRequest { epoch: 5, candidate: 1 });
            assert!(votes.answered(1, 1, (0, Some(vote((5, 1)))), true).is_ok());
            votes.requested(2, 1, VoteRequest { epoch: second.0, candidate: second.1 });
            let answer = votes.answered(2, 1, (0, Some(vote(written))), granted);
            assert_eq!(answer.is_ok(), holds, "{second:?} {written:?}");
        }
    }
}
