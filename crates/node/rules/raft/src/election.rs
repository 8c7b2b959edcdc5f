//! Elections: sending and answering vote and pre-vote requests (KIP-996), and counting the results. A node grants its
//! vote even if the candidate is not in its voter set, because that set may be out of date and the candidate may be a
//! newly added voter.

use types::{LeaderEpoch, NodeId};

use crate::code::RaftErrorCode;
use crate::connections::RequestKind;
use crate::machine::{Fatal, Raft, RaftTurn, Requester};
use crate::message::{Body, Request, VoteRequest};
use crate::role::{Prospective, Role, RoleName, Tally};

impl Raft {
    pub(crate) fn on_vote(&mut self, requester: &Requester, request: &VoteRequest, turn: &mut RaftTurn<'_>) {
        self.note_candidate(request, turn);
        let code = self.vote_refusal(request, turn);
        let granted = code == RaftErrorCode::NONE && self.decide_vote(request, turn);
        self.reply(requester, code, Body::Vote { granted }, turn);
    }

    fn vote_refusal(&mut self, request: &VoteRequest, turn: &mut RaftTurn<'_>) -> RaftErrorCode {
        // For a real vote, the candidate has just started a new epoch, so its log must end in an earlier epoch. A
        // pre-vote uses the current epoch, so the log may already contain records from that epoch.
        let last_epoch_max =
            if request.pre_vote { request.epoch.0 } else { request.epoch.0.saturating_sub(1) };
        if request.last_offset.0 < 0 || request.last_epoch.0 < 0 || request.last_epoch.0 > last_epoch_max {
            return RaftErrorCode::INVALID_REQUEST;
        }
        if request.epoch < self.epoch {
            return RaftErrorCode::FENCED_LEADER_EPOCH;
        }
        if request.candidate.id.0 < 0 {
            return RaftErrorCode::INVALID_REQUEST;
        }
        if request.epoch > self.epoch {
            self.become_unattached(request.epoch, None, None, turn);
        }
        match request.voter {
            Some(voter) if !voter.covers(self.settings.key) => RaftErrorCode::INVALID_VOTER_KEY,
            _ => RaftErrorCode::NONE,
        }
    }

    fn decide_vote(&mut self, request: &VoteRequest, turn: &mut RaftTurn<'_>) -> bool {
        let own = (turn.log.last_epoch(), turn.log.end_offset());
        let theirs = (request.last_epoch, request.last_offset);
        let up_to_date =
            theirs >= own && self.may_vote_for(theirs, turn) && !self.lacks_lost_records(theirs, turn);
        if request.pre_vote && theirs < own {
            self.on_pre_vote_with_shorter_log(request.candidate.id, turn);
        }
        match &self.role {
            Role::Leader(_) => false,
            Role::Follower(role) => {
                request.pre_vote && up_to_date && (!role.has_fetched || role.has_leader_resigned)
            }
            Role::Candidate(_) | Role::Resigned(_) => request.pre_vote && up_to_date,
            Role::Unattached(_) | Role::Prospective(_) if request.pre_vote => up_to_date,
            Role::Unattached(_) | Role::Prospective(_) => match self.persisted().vote {
                Some(vote) => vote.covers(request.candidate),
                None if self.role.remote_leader().is_some() => false,
                None => {
                    if up_to_date {
                        self.grant(request, turn);
                    }
                    up_to_date
                }
            },
        }
    }

    /// The candidate has given up the leader but does not get this vote, so waiting for it would delay the election.
    fn on_pre_vote_with_shorter_log(&mut self, candidate: NodeId, turn: &RaftTurn<'_>) {
        match &mut self.role {
            // It may have refused this node's pre-vote because it still heard the leader.
            Role::Prospective(role) => role.tally.forget_refusal(candidate),
            Role::Follower(_) => self.shorten_successor_backoff(turn),
            _ => {}
        }
    }

    /// Persists the vote for the candidate and restarts the election timer.
    fn grant(&mut self, request: &VoteRequest, turn: &mut RaftTurn<'_>) {
        debug_assert!(
            request.epoch == self.epoch && self.persisted().vote.is_none(),
            "an epoch has one vote"
        );
        let deadline = self.election_deadline(turn);
        let is_voter = self.is_voter();
        let tally = Tally::new(self.quorum.voters(), self.settings.key.id);
        match &mut self.role {
            Role::Unattached(role) => {
                role.vote = Some(request.candidate);
                role.deadline = is_voter.then_some(deadline);
            }
            Role::Prospective(role) => {
                role.vote = Some(request.candidate);
                role.tally = tally;
                role.deadline = deadline;
            }
            _ => {
                debug_assert!(false, "no other role grants a vote");
                return;
            }
        }
        self.persist(turn);
    }

    pub(crate) fn poll_unattached(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let Role::Unattached(role) = &self.role else {
            debug_assert!(false, "`poll` goes by the role");
            return Ok(());
        };
        let expired = role.deadline.is_some_and(|deadline| deadline <= turn.now);
        if expired && self.is_voter() && self.shutdown_deadline.is_none() {
            self.become_prospective(turn);
            return Ok(());
        }
        self.fetch_from_bootstrap(turn)
    }

    pub(crate) fn poll_prospective(&mut self, turn: &mut RaftTurn<'_>) {
        let Role::Prospective(role) = &self.role else {
            debug_assert!(false, "`poll` goes by the role");
            return;
        };
        let is_complete = !self.lacks_lost_records((turn.log.last_epoch(), turn.log.end_offset()), turn);
        if is_complete && role.tally.is_won() && self.may_start_election(&role.tally, role.deadline, turn) {
            return self.become_candidate(turn);
        }
        let (lost, deadline) = (role.tally.is_lost(), role.deadline);
        if lost || deadline <= turn.now {
            return self.give_up_pre_vote(turn);
        }
        self.send_votes(true, turn);
    }

    fn give_up_pre_vote(&mut self, turn: &mut RaftTurn<'_>) {
        let Role::Prospective(role) = &self.role else {
            debug_assert!(false, "only a prospective node has a pre-vote");
            return;
        };
        let Prospective { vote, has_leader_resigned, .. } = *role;
        match role.leader.clone() {
            Some((id, endpoints)) if !endpoints.is_empty() => {
                self.become_follower(self.epoch, id, endpoints, vote, turn);
                if let Role::Follower(role) = &mut self.role {
                    role.has_leader_resigned = has_leader_resigned;
                }
            }
            leader => self.become_unattached(self.epoch, leader.map(|(id, _)| id), vote, turn),
        }
    }

    pub(crate) fn poll_candidate(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let Role::Candidate(role) = &self.role else {
            debug_assert!(false, "`poll` goes by the role");
            return Ok(());
        };
        if role.tally.is_won() {
            let granting = role.tally.granting();
            return self.become_leader(granting, turn);
        }
        let lost = role.tally.is_lost();
        if role.deadline <= turn.now {
            if self.shutdown_deadline.is_none() {
                self.become_prospective(turn);
            }
        } else if !lost {
            self.send_votes(false, turn);
        }
        Ok(())
    }

    fn send_votes(&mut self, pre_vote: bool, turn: &mut RaftTurn<'_>) {
        let unanswered: Vec<NodeId> = match &self.role {
            Role::Prospective(role) => role.tally.unanswered().collect(),
            Role::Candidate(role) => role.tally.unanswered().collect(),
            _ => {
                debug_assert!(false, "no other role asks for votes");
                return;
            }
        };
        for id in unanswered {
            let Some(voter) = self.quorum.voters().get(id) else { continue };
            let Some(to) = self.destination(id, &voter.endpoints) else { continue };
            if !self.connections.is_ready(id) {
                continue;
            }
            let request = Request::Vote(VoteRequest {
                candidate: self.settings.key,
                epoch: self.epoch,
                last_epoch: turn.log.last_epoch(),
                last_offset: turn.log.end_offset(),
                pre_vote,
                voter: Some(voter.key),
            });
            self.send(to, RequestKind::Vote, request, turn);
        }
    }

    pub(crate) fn on_vote_answer(
        &mut self,
        from: NodeId,
        code: RaftErrorCode,
        granted: bool,
    ) -> Result<bool, Fatal> {
        if code.is_error() {
            return Ok(false);
        }
        let tally = match &mut self.role {
            Role::Prospective(role) => &mut role.tally,
            Role::Candidate(role) => &mut role.tally,
            _ => return Ok(true),
        };
        if tally.record(from, granted) {
            return Ok(true);
        }
        Err(Fatal::Protocol(format!(
            "node {from} answered a vote request but is not a voter in epoch {}",
            self.epoch
        )))
    }

    /// Advances to the next epoch after this node has resigned, because no other node can become the leader of the
    /// epoch that it led.
    pub(crate) fn leave_resigned_epoch(&mut self, turn: &mut RaftTurn<'_>) {
        debug_assert_eq!(self.role.name(), RoleName::Resigned);
        let next = LeaderEpoch(self.epoch.0.saturating_add(1));
        self.become_unattached(next, None, None, turn);
    }
}
