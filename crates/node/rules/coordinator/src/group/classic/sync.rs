//! SyncGroup: members wait for their assignment until the record with the leader's assignment is committed.

use std::collections::BTreeMap;

use bytes::Bytes;
use protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use protocol::{ErrorCode, Str};

use super::{ClassicGroup, State};
use crate::group::io::Response;
use crate::group::pending::{Change, Completion};
use crate::group::records;
use crate::group::turn::GroupTurn;
use crate::runtime::{Token, append_error};

pub(crate) fn refused(error: ErrorCode) -> Response {
    Response::SyncGroup(SyncGroupResponse { error_code: error.code(), ..Default::default() })
}

impl ClassicGroup {
    pub fn sync(&mut self, token: Token, request: &SyncGroupRequest, turn: &mut GroupTurn) {
        if let Err(error) = self.validate_sync(request) {
            return turn.reply(token, refused(error));
        }
        match self.state {
            State::Empty => turn.reply(token, refused(ErrorCode::UnknownMemberId)),
            State::PreparingRebalance => turn.reply(token, refused(ErrorCode::RebalanceInProgress)),
            State::CompletingRebalance => self.park_sync(token, request, turn),
            State::Stable => {
                self.remove_pending_sync(&request.member_id);
                self.restart_session(&request.member_id, turn);
                let response = self.sync_response(&request.member_id, ErrorCode::None);
                turn.reply(token, response);
            }
        }
    }

    fn validate_sync(&self, request: &SyncGroupRequest) -> Result<(), ErrorCode> {
        self.validate_member(&request.member_id, request.group_instance_id.as_ref())?;
        let differs = |asked: &Option<Str>, has: &Option<Str>| match (asked, has) {
            (Some(asked), Some(has)) => asked != has,
            _ => false,
        };
        if request.generation_id != self.generation {
            Err(ErrorCode::IllegalGeneration)
        } else if differs(&request.protocol_type, &self.protocol_type)
            || differs(&request.protocol_name, &self.protocol)
        {
            Err(ErrorCode::InconsistentGroupProtocol)
        } else {
            Ok(())
        }
    }

    fn park_sync(&mut self, token: Token, request: &SyncGroupRequest, turn: &mut GroupTurn) {
        let id = &request.member_id;
        debug_assert!(self.members.contains_key(id), "only a member can keep a waiting request");
        self.remove_pending_sync(id);
        let replaced = self.members.get_mut(id).and_then(|member| member.waiting_sync.replace(token));
        if let Some(replaced) = replaced {
            turn.reply(replaced, refused(ErrorCode::RebalanceInProgress));
        }
        if self.is_leader(id) {
            let assignments: BTreeMap<Str, Bytes> = request
                .assignments
                .iter()
                .filter_map(|given| {
                    let (id, _) = self.members.get_key_value(&given.member_id)?;
                    Some((id.clone(), Bytes::copy_from_slice(&given.assignment)))
                })
                .collect();
            let record = records::group_metadata(self, |member| {
                assignments.get(&member.id).cloned().unwrap_or_default()
            });
            let completion =
                Completion::Assign { group: self.id.clone(), generation: self.generation, assignments };
            turn.write(vec![(record, Change::Nothing)], completion);
        }
    }

    fn remove_pending_sync(&mut self, member_id: &str) {
        self.pending_syncs.remove(member_id);
        if self.pending_syncs.is_empty() {
            self.sync_deadline = None;
        }
    }

    /// Called when the record with the leader's assignment is committed, or could not be written. If the group has left
    /// this generation since, nothing happens.
    pub fn on_assignment_written(
        &mut self,
        generation: i32,
        assignments: BTreeMap<Str, Bytes>,
        result: Result<(), ErrorCode>,
        turn: &mut GroupTurn,
    ) {
        if self.state != State::CompletingRebalance || self.generation != generation {
            return;
        }
        match result {
            Ok(()) => self.assign(assignments, turn),
            Err(error) => {
                self.fail_syncs(append_error(error), turn);
                turn.report(&self.id, crate::runtime::GroupEventKind::AssignmentNotStored, true);
                self.prepare_rebalance(turn);
            }
        }
    }

    fn sync_response(&self, member_id: &str, error: ErrorCode) -> Response {
        if error != ErrorCode::None {
            return refused(error);
        }
        Response::SyncGroup(SyncGroupResponse {
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            assignment: self
                .members
                .get(member_id)
                .map(|member| member.assignment.clone())
                .unwrap_or_default(),
            ..Default::default()
        })
    }

    /// Answers all pending SyncGroup requests. Also restarts the members' session timers, which were suspended while
    /// the requests were pending.
    pub fn answer_syncs(&mut self, error: ErrorCode, turn: &mut GroupTurn) {
        let waiting: Vec<(Str, Token)> = self
            .members
            .values_mut()
            .filter_map(|member| Some((member.id.clone(), member.waiting_sync.take()?)))
            .collect();
        for (id, token) in waiting {
            let response = self.sync_response(&id, error);
            turn.reply(token, response);
            self.restart_session(&id, turn);
        }
    }
}
