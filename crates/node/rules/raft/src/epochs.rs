//! BeginQuorumEpoch and EndQuorumEpoch, sent and received; the resigned role; and shutdown.

use types::NodeId;

use crate::code::RaftErrorCode;
use crate::connections::RequestKind;
use crate::machine::{Fatal, Output, Raft, RaftTurn, Requester};
use crate::message::{BeginQuorumEpochRequest, Body, Destination, EndQuorumEpochRequest, Request};
use crate::role::{Role, RoleName};

/// During shutdown, the maximum time to wait for another node to become the leader.
const SHUTDOWN_MS: u64 = 5000;

impl Raft {
    pub(crate) fn on_begin_quorum_epoch(
        &mut self,
        requester: &Requester,
        request: BeginQuorumEpochRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let mut code = RaftErrorCode::NONE;
        if request.epoch < self.epoch {
            code = RaftErrorCode::FENCED_LEADER_EPOCH;
        } else if request.leader.0 < 0 {
            code = RaftErrorCode::INVALID_REQUEST;
        } else {
            self.update_leader_and_epoch(Some(request.leader), request.endpoints, request.epoch, turn)?;
            // Reject a request that is addressed to a different voter. Its leader and epoch are still correct, which is
            // why they were applied above.
            if request.voter.is_some_and(|voter| !voter.covers(self.settings.key)) {
                code = RaftErrorCode::INVALID_VOTER_KEY;
            }
        }
        self.reply(requester, code, Body::BeginQuorumEpoch, turn);
        Ok(())
    }

    pub(crate) fn on_end_quorum_epoch(
        &mut self,
        requester: &Requester,
        request: EndQuorumEpochRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let mut code = RaftErrorCode::NONE;
        if request.epoch < self.epoch {
            code = RaftErrorCode::FENCED_LEADER_EPOCH;
        } else if request.leader.0 < 0 {
            code = RaftErrorCode::INVALID_REQUEST;
        } else {
            self.update_leader_and_epoch(
                Some(request.leader),
                request.endpoints.clone(),
                request.epoch,
                turn,
            )?;
            let backoff = self.successor_backoff(&request);
            if let Role::Follower(role) = &mut self.role
                && role.leader == request.leader
            {
                role.has_leader_resigned = true;
                role.fetch_deadline = turn.now + backoff;
            }
        }
        self.reply(requester, code, Body::EndQuorumEpoch, turn);
        Ok(())
    }

    /// How long this node waits before starting an election after the leader has resigned. The first preferred
    /// successor listed in the request starts immediately and the others start later, to avoid a split vote.
    fn successor_backoff(&self, request: &EndQuorumEpochRequest) -> u64 {
        let max = self.settings.election_backoff_ms_max;
        let candidates = &request.candidates;
        if candidates.is_empty() {
            return 0;
        }
        match candidates.iter().position(|candidate| candidate.covers(self.settings.key)) {
            Some(0) => 0,
            Some(position) => {
                let shift = |bits: usize| u32::try_from(bits).unwrap_or(u32::MAX);
                let shortest = max.checked_shr(shift(candidates.len() - 1)).unwrap_or(0);
                backoff::exponential(shortest, max, shift(position - 1))
            }
            None => max,
        }
    }

    /// Sends BeginQuorumEpoch to each voter that has not fetched recently, to announce that this node is the leader.
    pub(crate) fn send_begin_quorum_epoch(&mut self, turn: &mut RaftTurn<'_>) {
        let period = self.settings.fetch_timeout_ms / 2;
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "only the leader begins an epoch");
            return;
        };
        if leader.begin_epoch_deadline > turn.now {
            return;
        }
        leader.begin_epoch_deadline = turn.now + period;
        let is_silent = |fetched: Option<u64>| fetched.is_none_or(|at| turn.now.saturating_sub(at) >= period);
        let keys: Vec<_> = leader
            .voters
            .iter()
            .filter(|(_, progress)| is_silent(progress.last_fetch_ms))
            .map(|(key, _)| *key)
            .collect();
        for key in keys {
            let Some(to) = self.ready_voter(key.id) else { continue };
            let request = Request::BeginQuorumEpoch(BeginQuorumEpochRequest {
                leader: self.settings.key.id,
                epoch: self.epoch,
                endpoints: self.settings.endpoints.clone(),
                voter: Some(key),
            });
            self.send(to, RequestKind::BeginQuorumEpoch, request, turn);
        }
    }

    fn ready_voter(&self, id: NodeId) -> Option<Destination> {
        let to = self.destination(id, self.quorum.voters().endpoints(id))?;
        self.connections.is_ready(id).then_some(to)
    }

    pub(crate) fn poll_resigned(&mut self, turn: &mut RaftTurn<'_>) {
        let Role::Resigned(role) = &self.role else {
            debug_assert!(false, "`poll` goes by the role");
            return;
        };
        if role.deadline <= turn.now && self.shutdown_deadline.is_none() {
            return self.leave_resigned_epoch(turn);
        }
        let own = self.settings.key.id;
        let others: Vec<_> =
            role.voters.ids().filter(|id| *id != own && !role.acknowledged.contains(id)).collect();
        let candidates = role.candidates.clone();
        for id in others {
            let Some(to) = self.ready_voter(id) else { continue };
            let request = Request::EndQuorumEpoch(EndQuorumEpochRequest {
                leader: own,
                epoch: self.epoch,
                endpoints: Vec::new(),
                candidates: candidates.clone(),
            });
            self.send(to, RequestKind::EndQuorumEpoch, request, turn);
        }
    }

    pub(crate) fn on_end_quorum_epoch_answer(&mut self, from: NodeId, code: RaftErrorCode) -> bool {
        if let Role::Resigned(role) = &mut self.role
            && !code.is_error()
        {
            role.acknowledged.insert(from);
        }
        !code.is_error()
    }

    pub(crate) fn on_shutdown(&mut self, turn: &mut RaftTurn<'_>) {
        if self.shutdown_deadline.is_none() {
            self.shutdown_deadline = Some(turn.now + SHUTDOWN_MS);
        }
    }

    /// Completes a shutdown as soon as one of three things happens: another node becomes the leader, all other voters
    /// know that this leader has resigned, or `shutdown_deadline` passes. An observer or a sole voter does not have to
    /// wait.
    pub(crate) fn poll_shutdown(&mut self, turn: &mut RaftTurn<'_>) {
        let Some(deadline) = self.shutdown_deadline else { return };
        let need_not_wait = deadline <= turn.now
            || !self.is_voter()
            || self.quorum.voters().is_only(self.settings.key)
            || self.role.remote_leader().is_some();
        let all_acknowledged = match &self.role {
            Role::Resigned(role) => role.acknowledged.len() + 1 >= role.voters.len(),
            _ => false,
        };
        if (need_not_wait || all_acknowledged) && !self.is_stopped {
            if self.role.name() == RoleName::Leader {
                self.resign(turn);
                self.answer_abandoned_requests(turn);
                self.announce_leader(turn);
            }
            self.is_stopped = true;
            turn.out.push(Output::Stopped);
        }
    }
}
