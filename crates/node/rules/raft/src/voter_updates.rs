//! How the leader updates the entry of a voter (UpdateVoter). It stores a new address only after the voter has responded
//! there: voters that cannot reach each other never elect a leader that could correct the addresses (KAFKA-20661).

use types::NodeId;

use crate::code::RaftErrorCode;
use crate::connections::RequestKind;
use crate::control::ControlRecord;
use crate::machine::{Fatal, Output, Raft, RaftTurn, Requester};
use crate::message::{Answer, BeginQuorumEpochRequest, Body, Destination, Request, UpdateVoterRequest};
use crate::role::Role;
use crate::voters::{VersionRange, Voter, endpoint_of};

/// An update that waits for a response from its new address.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ProbedUpdate {
    voter: Voter,
    is_reported: bool,
}

impl Raft {
    pub(crate) fn on_update_voter(
        &mut self,
        requester: &Requester,
        request: UpdateVoterRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let code = match self.check_update(&request) {
            Err(code) => code,
            Ok(voter) => match self.new_address(&voter) {
                Some(to) => {
                    self.probe_address(to, voter, turn);
                    // The voter does not fetch while it waits for this response, so it is told to ask again.
                    RaftErrorCode::REQUEST_TIMED_OUT
                }
                None => {
                    self.store_update(voter, turn)?;
                    RaftErrorCode::NONE
                }
            },
        };
        self.reply(requester, code, Body::UpdateVoter, turn);
        Ok(())
    }

    fn check_update(&self, request: &UpdateVoterRequest) -> Result<Voter, RaftErrorCode> {
        if let Some(code) = self.leadership_error(Some(request.epoch)) {
            return Err(code);
        }
        let VersionRange { min, max } = request.supported;
        let version = self.quorum.kraft_version();
        let lacks_directory = version > 0 && request.voter.directory_id.is_zero();
        let lacks_endpoint = endpoint_of(&request.endpoints, &self.settings.listener).is_none();
        if request.voter.id.0 < 0 || lacks_directory || lacks_endpoint || min < 0 || max < min {
            return Err(RaftErrorCode::INVALID_REQUEST);
        }
        self.check_no_open_change()?;
        if !request.supported.contains(version) {
            return Err(RaftErrorCode::INVALID_REQUEST);
        }
        let known = self.quorum.voters().get(request.voter.id);
        if !known.is_some_and(|voter| voter.key.covers(request.voter)) {
            return Err(RaftErrorCode::VOTER_NOT_FOUND);
        }
        Ok(Voter { key: request.voter, endpoints: request.endpoints.clone(), supported: request.supported })
    }

    /// The voter's address, unless it is the one in use or has been accepted before.
    fn new_address(&self, voter: &Voter) -> Option<Destination> {
        let Role::Leader(leader) = &self.role else { return None };
        let id = voter.key.id;
        let to = self.destination(id, &voter.endpoints)?;
        let known = [self.quorum.voters().endpoints(id), leader.updated_voters.endpoints(id)];
        let is_known = known.iter().any(|endpoints| self.destination(id, endpoints).as_ref() == Some(&to));
        (!is_known).then_some(to)
    }

    fn probe_address(&mut self, to: Destination, voter: Voter, turn: &mut RaftTurn<'_>) {
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "only the leader updates voters");
            return;
        };
        if !self.connections.is_ready(to.id) {
            return;
        }
        let failed = leader.probed_updates.remove(&to.id).filter(|earlier| earlier.voter == voter);
        if failed.as_ref().is_some_and(|earlier| !earlier.is_reported) {
            turn.out.push(Output::UnreachableVoter(to.clone()));
        }
        // Any node would respond to ApiVersions, for example this one at `localhost`. This request names its recipient.
        let request = Request::BeginQuorumEpoch(BeginQuorumEpochRequest {
            leader: self.settings.key.id,
            epoch: self.epoch,
            endpoints: self.settings.endpoints.clone(),
            voter: Some(voter.key),
        });
        leader.probed_updates.insert(to.id, ProbedUpdate { voter, is_reported: failed.is_some() });
        self.send(to, RequestKind::AddressProbe, request, turn);
    }

    pub(crate) fn on_address_probe_answer(
        &mut self,
        from: NodeId,
        answer: &Answer,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "a change of role drops the requests in flight");
            return Ok(());
        };
        if answer.top.is_error() || answer.code.is_error() {
            return Ok(());
        }
        let Some(ProbedUpdate { voter, .. }) = leader.probed_updates.remove(&from) else { return Ok(()) };
        // The voter set may have changed during the probe. If the update cannot be made now, the voter repeats it.
        let Voter { key, endpoints, supported } = voter;
        match self.check_update(&UpdateVoterRequest { epoch: self.epoch, voter: key, endpoints, supported }) {
            Ok(voter) => self.store_update(voter, turn),
            Err(_) => Ok(()),
        }
    }

    fn store_update(&mut self, voter: Voter, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        self.update_check_quorum_timer(voter.key, turn);
        if self.quorum.kraft_version() > 0 {
            let voters = self.quorum.voters().with(voter);
            self.append_control(&[ControlRecord::Voters(voters)], turn)?;
        } else if let Role::Leader(leader) = &mut self.role {
            leader.updated_voters = leader.updated_voters.with(voter);
        }
        Ok(())
    }
}
