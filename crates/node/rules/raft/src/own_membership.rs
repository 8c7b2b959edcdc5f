//! Requests that a follower sends about its own membership in the voter set. A voter updates its entry, and a
//! controller that is still an observer asks to become a voter (`controller.quorum.auto.join.enable`).

use crate::code::RaftErrorCode;
use crate::connections::RequestKind;
use crate::machine::{Raft, RaftTurn};
use crate::message::{AddVoterRequest, Answer, RemoveVoterRequest, Request, UpdateVoterRequest};
use crate::role::{Follower, Role};

impl Raft {
    /// Whether this node has to update its entry in the voter set, or may ask to become a voter.
    pub(crate) fn membership_is_due(&self, role: &Follower) -> bool {
        if !self.settings.is_controller {
            return false;
        }
        if self.is_voter() { self.needs_update(role) } else { self.may_join() }
    }

    fn needs_update(&self, role: &Follower) -> bool {
        if self.quorum.kraft_version() == 0 {
            return !role.is_updated;
        }
        let own = self.own_voter();
        self.quorum.voters().get(own.key.id).is_some_and(|voter| *voter != own)
    }

    fn may_join(&self) -> bool {
        self.settings.auto_join && self.quorum.kraft_version() > 0
    }

    /// Sends a request to update or add this node's entry in the voter set, at most once per fetch timeout period.
    /// Returns true if a request was sent, in which case the next fetch has to wait for its response.
    pub(crate) fn poll_membership(&mut self, turn: &mut RaftTurn<'_>) -> bool {
        let Role::Follower(role) = &self.role else {
            debug_assert!(false, "only a follower asks about its membership");
            return false;
        };
        if role.update_deadline > turn.now || self.connections.any_in_flight() {
            return false;
        }
        if !self.connections.is_ready(role.leader) {
            return false;
        }
        let is_due = self.membership_is_due(role);
        let to = self.destination(role.leader, &role.endpoints).filter(|_| is_due);
        self.restart_update_timer(turn);
        let Some(to) = to else { return false };
        let (kind, request) = if self.is_voter() { self.update_request() } else { self.join_request() };
        self.send(to, kind, request, turn);
        true
    }

    fn restart_update_timer(&mut self, turn: &RaftTurn<'_>) {
        let period = self.settings.fetch_timeout_ms;
        if let Role::Follower(role) = &mut self.role {
            role.update_deadline = turn.now + period;
        }
    }

    fn update_request(&self) -> (RequestKind, Request) {
        let own = self.own_voter();
        let request = UpdateVoterRequest {
            epoch: self.epoch,
            voter: own.key,
            endpoints: own.endpoints,
            supported: own.supported,
        };
        (RequestKind::UpdateVoter, Request::UpdateVoter(request))
    }

    /// Returns the next request needed to make this node a voter. If the voter set already lists this node id with a
    /// different directory id, that entry has to be removed first, because each node id has only one vote.
    fn join_request(&self) -> (RequestKind, Request) {
        let own = self.settings.key;
        match self.quorum.voters().get(own.id) {
            Some(old) => {
                (RequestKind::RemoveVoter, Request::RemoveVoter(RemoveVoterRequest { voter: old.key }))
            }
            None => {
                let endpoints = self.settings.endpoints.clone();
                let request = AddVoterRequest { voter: own, endpoints, ack_when_committed: false };
                (RequestKind::AddVoter, Request::AddVoter(request))
            }
        }
    }

    pub(crate) fn on_update_voter_answer(&mut self, code: RaftErrorCode, turn: &mut RaftTurn<'_>) -> bool {
        let is_handled = matches!(code, RaftErrorCode::NONE | RaftErrorCode::UNSUPPORTED_VERSION);
        if let Role::Follower(role) = &mut self.role {
            role.is_updated |= is_handled;
        }
        if is_handled {
            self.restart_fetch_timeout(turn);
            self.restart_update_timer(turn);
        }
        is_handled
    }

    pub(crate) fn on_join_answer(&mut self, answer: &Answer, turn: &mut RaftTurn<'_>) -> bool {
        let is_handled = matches!(
            answer.code,
            RaftErrorCode::NONE
                | RaftErrorCode::REQUEST_TIMED_OUT
                | RaftErrorCode::DUPLICATE_VOTER
                | RaftErrorCode::VOTER_NOT_FOUND
        );
        if is_handled {
            self.restart_update_timer(turn);
        }
        is_handled
    }
}
