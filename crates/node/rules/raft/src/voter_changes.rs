//! How the leader changes the voter set (KIP-853), one change at a time. It appends a `Voters` record, which takes
//! effect before it is committed. Before adding a voter, it asks that node which `kraft.version` levels it supports.

use types::Offset;

use crate::code::RaftErrorCode;
use crate::connections::RequestKind;
use crate::control::ControlRecord;
use crate::log::RaftLog;
use crate::machine::{Fatal, Output, Raft, RaftTurn, Requester};
use crate::message::{AddVoterRequest, Answer, Body, RemoveVoterRequest, Request};
use crate::role::Role;
use crate::voters::{ReplicaKey, VersionRange, Voter, VoterSet, endpoint_of};

/// An observer that has not fetched for this long cannot become a voter.
const CAUGHT_UP_SESSION_MS: u64 = 3_600_000;

/// A voter set change that is in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum VoterChange {
    /// The leader has asked the node to be added which `kraft.version` levels it supports.
    Probing { requester: Requester, request: AddVoterRequest, deadline: u64 },
    /// The voters record has been appended at `offset` and is waiting to be committed. `waiting` is the request to
    /// answer at that point, or `None` if it has already been answered.
    Committing { waiting: Option<(Requester, Body)>, offset: Offset, deadline: u64 },
}

impl VoterChange {
    pub fn deadline(&self) -> u64 {
        match self {
            VoterChange::Probing { deadline, .. } | VoterChange::Committing { deadline, .. } => *deadline,
        }
    }

    pub fn into_waiting(self) -> Option<(Requester, Body)> {
        match self {
            VoterChange::Probing { requester, .. } => Some((requester, Body::AddVoter)),
            VoterChange::Committing { waiting, .. } => waiting,
        }
    }
}

impl Raft {
    fn voter_change(&self) -> Option<&VoterChange> {
        match &self.role {
            Role::Leader(leader) => leader.voter_change.as_ref(),
            _ => None,
        }
    }

    fn set_voter_change(&mut self, change: Option<VoterChange>) {
        debug_assert!(
            matches!(&self.role, Role::Leader(leader) if leader.voter_change.is_none()),
            "the leader makes one change at a time"
        );
        if let Role::Leader(leader) = &mut self.role {
            leader.voter_change = change;
        }
    }

    /// Checks that a voter set change may start: no other change is in progress, and all `Voters` records are
    /// committed.
    pub(crate) fn check_no_open_change(&self) -> Result<(), RaftErrorCode> {
        if self.voter_change().is_some() {
            return Err(RaftErrorCode::REQUEST_TIMED_OUT);
        }
        let Some(high_watermark) = self.high_watermark else { return Err(RaftErrorCode::REQUEST_TIMED_OUT) };
        match self.quorum.voters_offset() {
            Some(offset) if offset >= high_watermark => Err(RaftErrorCode::REQUEST_TIMED_OUT),
            _ => Ok(()),
        }
    }

    fn check_add_or_remove(
        &self,
        key: ReplicaKey,
        endpoints: Option<&AddVoterRequest>,
    ) -> Result<(), RaftErrorCode> {
        if let Some(code) = self.leadership_error(None) {
            return Err(code);
        }
        if key.id.0 < 0 || key.directory_id.is_zero() {
            return Err(RaftErrorCode::INVALID_REQUEST);
        }
        if endpoints.is_some_and(|request| endpoint_of(&request.endpoints, &self.settings.listener).is_none())
        {
            return Err(RaftErrorCode::INVALID_REQUEST);
        }
        let open_change = self.check_no_open_change();
        if open_change.is_err() && (self.voter_change().is_some() || self.high_watermark.is_none()) {
            return open_change;
        }
        if self.quorum.kraft_version() == 0 {
            return Err(RaftErrorCode::UNSUPPORTED_VERSION);
        }
        open_change
    }

    pub(crate) fn on_add_voter(
        &mut self,
        requester: Requester,
        request: AddVoterRequest,
        turn: &mut RaftTurn<'_>,
    ) {
        if let Err(code) = self.begin_add_voter(&requester, request, turn) {
            self.reply(&requester, code, Body::AddVoter, turn);
        }
    }

    fn begin_add_voter(
        &mut self,
        requester: &Requester,
        request: AddVoterRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), RaftErrorCode> {
        self.check_add_or_remove(request.voter, Some(&request))?;
        let id = request.voter.id;
        if self.quorum.voters().get(id).is_some() {
            return Err(RaftErrorCode::DUPLICATE_VOTER);
        }
        if !self.connections.is_ready(id) {
            return Err(RaftErrorCode::REQUEST_TIMED_OUT);
        }
        let to = self.destination(id, &request.endpoints).ok_or(RaftErrorCode::INVALID_REQUEST)?;
        let deadline = turn.now + self.settings.request_timeout_ms;
        self.set_voter_change(Some(VoterChange::Probing { requester: requester.clone(), request, deadline }));
        self.send(to, RequestKind::Probe, Request::ApiVersions, turn);
        Ok(())
    }

    pub(crate) fn on_probe_answer(
        &mut self,
        from: types::NodeId,
        answer: Answer,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        match self.voter_change() {
            Some(VoterChange::Probing { request, .. }) if request.voter.id == from => {}
            _ => return Ok(()),
        }
        let change = match &mut self.role {
            Role::Leader(leader) => leader.voter_change.take(),
            _ => None,
        };
        let Some(VoterChange::Probing { requester, request, deadline }) = change else { return Ok(()) };
        match self.probed_voter(&request, &answer, turn) {
            Err(code) => self.reply(&requester, code, Body::AddVoter, turn),
            Ok(voter) => {
                let voters = self.quorum.voters().with(voter);
                let offset = turn.log.end_offset();
                let waiting = request.ack_when_committed.then_some((requester.clone(), Body::AddVoter));
                self.set_voter_change(Some(VoterChange::Committing { waiting, offset, deadline }));
                if !request.ack_when_committed {
                    self.reply(&requester, RaftErrorCode::NONE, Body::AddVoter, turn);
                }
                self.append_control(&[ControlRecord::Voters(voters)], turn)?;
            }
        }
        Ok(())
    }

    fn probed_voter(
        &self,
        request: &AddVoterRequest,
        answer: &Answer,
        turn: &RaftTurn<'_>,
    ) -> Result<Voter, RaftErrorCode> {
        if answer.top.is_error() || answer.code.is_error() {
            return Err(RaftErrorCode::REQUEST_TIMED_OUT);
        }
        let supported = match &answer.body {
            Body::ApiVersions { kraft_version: Some(range) } => *range,
            _ => return Err(RaftErrorCode::INVALID_REQUEST),
        };
        if !supported.contains(self.quorum.kraft_version()) {
            return Err(RaftErrorCode::INVALID_REQUEST);
        }
        let Role::Leader(leader) = &self.role else {
            debug_assert!(false, "a voter change ends with the leadership");
            return Err(RaftErrorCode::NOT_LEADER_OR_FOLLOWER);
        };
        let is_caught_up = leader.observers.get(&request.voter).is_some_and(|progress| {
            let is_recent = |at| turn.now.saturating_sub(at) < CAUGHT_UP_SESSION_MS;
            progress.last_caught_up_wall_ms >= 0 && progress.last_fetch_ms.is_some_and(is_recent)
        });
        if !is_caught_up {
            return Err(RaftErrorCode::REQUEST_TIMED_OUT);
        }
        Ok(Voter { key: request.voter, endpoints: request.endpoints.clone(), supported })
    }

    pub(crate) fn on_remove_voter(
        &mut self,
        requester: Requester,
        request: RemoveVoterRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let checked = self.check_add_or_remove(request.voter, None);
        let voters = self.quorum.voters();
        let is_exact = voters.get(request.voter.id).is_some_and(|voter| voter.key == request.voter);
        let code = match checked {
            Err(code) => code,
            Ok(()) if !is_exact || voters.len() == 1 => RaftErrorCode::VOTER_NOT_FOUND,
            Ok(()) => RaftErrorCode::NONE,
        };
        if code.is_error() {
            self.reply(&requester, code, Body::RemoveVoter, turn);
            return Ok(());
        }
        let voters = voters.without(request.voter.id);
        let deadline = turn.now + self.settings.request_timeout_ms;
        let offset = turn.log.end_offset();
        let waiting = Some((requester, Body::RemoveVoter));
        self.set_voter_change(Some(VoterChange::Committing { waiting, offset, deadline }));
        self.append_control(&[ControlRecord::Voters(voters)], turn)
    }

    /// Answers the pending request to change the voter set, if its `Voters` record is now committed.
    pub(crate) fn complete_voter_change(&mut self, turn: &mut RaftTurn<'_>) {
        let committed = match (self.voter_change(), self.high_watermark) {
            (Some(VoterChange::Committing { offset, .. }), Some(known)) => *offset < known,
            _ => false,
        };
        if committed {
            self.end_voter_change(RaftErrorCode::NONE, turn);
        }
    }

    pub(crate) fn expire_voter_change(&mut self, turn: &mut RaftTurn<'_>) {
        if self.voter_change().is_some_and(|change| change.deadline() <= turn.now) {
            // The request has timed out, but the voters record may still be committed later.
            self.end_voter_change(RaftErrorCode::REQUEST_TIMED_OUT, turn);
        }
    }

    fn end_voter_change(&mut self, code: RaftErrorCode, turn: &mut RaftTurn<'_>) {
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "a voter change ends with the leadership");
            return;
        };
        let waiting = leader.voter_change.take().and_then(VoterChange::into_waiting);
        if let Some((requester, body)) = waiting {
            self.reply(&requester, code, body, turn);
        }
    }

    /// Upgrades `kraft.version` on the leader. Returns `Ok(true)` if records were appended, and `Ok(false)` if the
    /// quorum is already at `level`. Fails with INVALID_UPDATE_VERSION if `level` is a downgrade, is unknown, or is not
    /// supported by every voter.
    pub fn upgrade_kraft_version(
        &mut self,
        now: platform::Time,
        level: i16,
        log: &mut dyn RaftLog,
        out: &mut Vec<Output>,
    ) -> Result<Result<bool, RaftErrorCode>, Fatal> {
        if let Some(code) = self.leadership_error(None) {
            return Ok(Err(code));
        }
        let current = self.quorum.kraft_version();
        if level == current {
            return Ok(Ok(false));
        }
        if level < current || !VersionRange::OURS.contains(level) {
            return Ok(Err(RaftErrorCode::INVALID_UPDATE_VERSION));
        }
        let Some(voters) = self.voters_with_directories(level) else {
            return Ok(Err(RaftErrorCode::INVALID_UPDATE_VERSION));
        };
        let turn = &mut RaftTurn::new(now, log, out);
        self.append_control(&[ControlRecord::KraftVersion(level), ControlRecord::Voters(voters)], turn)?;
        Ok(Ok(true))
    }

    /// The statically configured voters, with the directory ids and endpoints from their UpdateVoter requests. `None`
    /// if any voter has not sent that request or does not support `level` of `kraft.version`.
    fn voters_with_directories(&self, level: i16) -> Option<VoterSet> {
        let Role::Leader(leader) = &self.role else {
            debug_assert!(false, "only the leader upgrades kraft.version");
            return None;
        };
        let own = self.own_voter();
        self.quorum
            .voters()
            .ids()
            .map(|id| if id == own.key.id { Some(&own) } else { leader.updated_voters.get(id) })
            .map(|voter| voter.filter(|voter| voter.supported.contains(level)).cloned())
            .collect()
    }
}
