//! LeaveGroup, for one or more members, by member id or by instance id.

use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::{ErrorCode, Str};

use super::join;
use super::sync;
use super::{ClassicGroup, Member};
use crate::group::io::Response;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, GroupEventKind, MemberChange};

/// Builds one member's entry in the LeaveGroup response.
pub(crate) fn result(identity: &MemberIdentity, result: Result<(), ErrorCode>) -> MemberResponse {
    MemberResponse {
        member_id: identity.member_id.clone(),
        group_instance_id: identity.group_instance_id.clone(),
        error_code: result.err().unwrap_or(ErrorCode::None).code(),
    }
}

impl ClassicGroup {
    pub fn leave(
        &mut self,
        caller: &Caller,
        leaving: &[MemberIdentity],
        turn: &mut GroupTurn,
    ) -> Vec<MemberResponse> {
        let mut responses = Vec::with_capacity(leaving.len());
        let mut any_removed = false;
        for identity in leaving {
            let result = self.leave_one(caller, identity, turn);
            any_removed |= result.is_ok();
            responses.push(self::result(identity, result));
        }
        if any_removed {
            self.on_members_removed(turn);
        }
        responses
    }

    fn leave_one(
        &mut self,
        caller: &Caller,
        identity: &MemberIdentity,
        turn: &mut GroupTurn,
    ) -> Result<(), ErrorCode> {
        let member_id = if identity.member_id.is_empty() {
            // There is no member id: an administrator is removing a static member by its instance id.
            let instance_id = identity.group_instance_id.as_ref().ok_or(ErrorCode::UnknownMemberId)?;
            self.static_members.get(instance_id).cloned().ok_or(ErrorCode::UnknownMemberId)?
        } else if self.pending_members.contains_key(&identity.member_id) {
            self.pending_members.remove(&identity.member_id);
            return Ok(());
        } else {
            self.validate_member(&identity.member_id, identity.group_instance_id.as_ref())?;
            identity.member_id.clone()
        };
        if let Some(member) = self.remove(&member_id) {
            let poll_timeout_ms = self.uses_consumer_protocol().then_some(member.rebalance_timeout_ms);
            let change =
                MemberChange::of_leave(&member.name(), caller, identity.reason.as_ref(), poll_timeout_ms);
            self.dismiss(member, change, turn);
        }
        Ok(())
    }

    /// Reports why a member was removed, and answers any JoinGroup or SyncGroup request that it still has pending.
    pub fn dismiss(&self, member: Member, why: MemberChange, turn: &mut GroupTurn) {
        let error = match why {
            MemberChange::OverCapacity => ErrorCode::GroupMaxSizeReached,
            _ => ErrorCode::UnknownMemberId,
        };
        turn.report(&self.id, GroupEventKind::Member(member.name(), why), true);
        if let Some(waiting) = member.waiting_join {
            turn.reply(waiting.token, Response::JoinGroup(join::refused("", error)));
        }
        if let Some(token) = member.waiting_sync {
            turn.reply(token, sync::refused(error));
        }
    }

    /// Tells the waiting members to rejoin, because this classic group is being converted to a consumer group. Also
    /// restarts their session timeouts, because the classic group stays in use if the conversion cannot be written to
    /// the log.
    pub fn interrupt_rebalance(&mut self, turn: &mut GroupTurn) {
        let waiting = self.members.values().filter(|member| member.is_waiting());
        let ids: Vec<Str> = waiting.map(|member| member.id.clone()).collect();
        self.abandon(ErrorCode::RebalanceInProgress, turn);
        ids.iter().for_each(|id| self.restart_session(id, turn));
    }

    /// Answers all waiting requests with `error`, because this coordinator drops the group.
    pub fn abandon(&mut self, error: ErrorCode, turn: &mut GroupTurn) {
        let ids: Vec<Str> = self.members.keys().cloned().collect();
        for id in ids {
            if let Some(waiting) = self.take_waiting_join(&id) {
                turn.reply(waiting.token, Response::JoinGroup(join::refused(&id, error)));
            }
        }
        self.answer_syncs(error, turn);
    }
}
