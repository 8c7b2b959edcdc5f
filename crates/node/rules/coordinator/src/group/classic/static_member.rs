//! Static members (KIP-345): a static member that joins again without its member id keeps its place in the group and
//! gets a new member id.

use protocol::messages::{JoinGroupRequest, SyncGroupResponse};
use protocol::{ErrorCode, Str};

use super::join::{protocol_name, refused};
use super::member::{Member, WaitingJoin, protocols, rebalance_timeout_ms};
use super::{ClassicGroup, State};
use crate::group::io::Response;
use crate::group::pending::{Change, Completion, StaticReplacement};
use crate::group::records;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, GroupEventKind, MemberChange, MemberName, append_error};

/// The first JoinGroup version whose response can tell the group leader to skip computing an assignment (KIP-814).
const SKIP_ASSIGNMENT_SINCE: i16 = 9;

impl ClassicGroup {
    pub fn replace_static(
        &mut self,
        caller: &Caller,
        request: &JoinGroupRequest,
        old_id: &str,
        new_id: Str,
        turn: &mut GroupTurn,
    ) {
        let old_leader = self.leader.clone();
        let Some(old) = self.rename_member(old_id, new_id.clone(), turn) else {
            debug_assert!(false, "an instance id belongs to a member");
            return;
        };
        let waiting = WaitingJoin { token: caller.token, version: caller.version };
        let timeouts = (rebalance_timeout_ms(caller.version, request), request.session_timeout_ms);
        self.update_member(&new_id, protocols(request), timeouts, Some(waiting));
        self.restart_session(&new_id, turn);
        let keeps_assignment = self.state == State::Stable && self.select_protocol() == self.protocol;
        let name = MemberName::of_caller(&new_id, request.group_instance_id.as_ref(), caller);
        let change = MemberChange::Returned { reason: request.reason.clone() };
        turn.report(&self.id, GroupEventKind::Member(name, change), !keeps_assignment);
        match self.state {
            // The chosen protocol stays the same, so the group need not rebalance. Only the new member id has to be
            // written to the log.
            State::Stable if keeps_assignment => {
                let replacement = StaticReplacement {
                    group: self.id.clone(),
                    instance_id: old.instance_id.unwrap_or_default(),
                    old_member_id: old.id,
                    new_member_id: new_id,
                    old_leader,
                    old_protocols: old.protocols,
                    old_rebalance_timeout_ms: old.rebalance_timeout_ms,
                    old_session_timeout_ms: old.session_timeout_ms,
                };
                let record = records::group_metadata(self, |member| member.assignment.clone());
                turn.write(vec![(record, Change::Nothing)], Completion::StaticMember(Box::new(replacement)));
            }
            // A rebalance is needed, because the member may have changed the group's protocol, or the leader may
            // currently be assigning partitions to the old member id.
            State::Stable | State::CompletingRebalance | State::Empty => self.prepare_rebalance(turn),
            State::PreparingRebalance => self.complete_join_if_all_joined(turn),
        }
    }

    /// Gives a member a new id. Requests still waiting under the old id get FENCED_INSTANCE_ID. Returns the member's
    /// state from before the change.
    fn rename_member(&mut self, old_id: &str, new_id: Str, turn: &mut GroupTurn) -> Option<Member> {
        let was_leader = self.is_leader(old_id);
        let had_not_synced = self.pending_syncs.contains(old_id);
        let old = self.remove(old_id)?;
        if let Some(waiting) = old.waiting_join {
            let mut response = refused(old_id, ErrorCode::FencedInstanceId);
            response.protocol_name = protocol_name(None, waiting.version);
            turn.reply(waiting.token, Response::JoinGroup(response));
        }
        if let Some(token) = old.waiting_sync {
            let error_code = ErrorCode::FencedInstanceId.code();
            turn.reply(token, Response::SyncGroup(SyncGroupResponse { error_code, ..Default::default() }));
        }
        let mut renamed = old.clone();
        renamed.id = new_id.clone();
        renamed.is_new = false;
        renamed.waiting_join = None;
        renamed.waiting_sync = None;
        self.add(renamed, self.protocol_type.clone());
        if had_not_synced {
            self.pending_syncs.insert(new_id.clone());
        }
        if was_leader {
            self.leader = Some(new_id);
        }
        Some(old)
    }

    /// Called when the record with the new member id is committed. The member continues in the current generation.
    pub fn on_static_member_written(&mut self, replacement: StaticReplacement, turn: &mut GroupTurn) {
        let id = &replacement.new_member_id;
        if self.state != State::Stable {
            // The rebalance that has begun since then answers the join.
            return;
        }
        let Some(waiting) = self.take_waiting_join(id) else { return };
        let skip_assignment = waiting.version >= SKIP_ASSIGNMENT_SINCE && self.is_leader(id);
        let mut response = self.generation_response(id, waiting.version, skip_assignment);
        response.skip_assignment = skip_assignment;
        if waiting.version < SKIP_ASSIGNMENT_SINCE {
            // Report the leader's old member id. An older client cannot be told to skip the assignment, and would
            // compute a new one if it recognized itself as the leader.
            response.leader = replacement.old_leader.unwrap_or_default();
        }
        turn.reply(waiting.token, Response::JoinGroup(response));
        self.restart_session(id, turn);
    }

    /// Called when the record with the new member id could not be written, or was not replicated in time. The member
    /// gets its old state back.
    pub fn on_static_member_failed(
        &mut self,
        replacement: StaticReplacement,
        error: ErrorCode,
        turn: &mut GroupTurn,
    ) {
        let id = &replacement.new_member_id;
        if self.state != State::Stable {
            // The rebalance that has begun since then answers the join.
            return;
        }
        // If the JoinGroup is no longer pending, a rebalance has already answered it. The member then knows its new id,
        // so the id must not be rolled back.
        let Some(waiting) = self.take_waiting_join(id) else { return };
        let response = refused("", append_error(error));
        turn.reply(waiting.token, Response::JoinGroup(response));
        if self.static_members.get(&replacement.instance_id) != Some(id) {
            return;
        }
        let timeouts = (replacement.old_rebalance_timeout_ms, replacement.old_session_timeout_ms);
        self.update_member(id, replacement.old_protocols, timeouts, None);
        let old_id = replacement.old_member_id;
        self.rename_member(id, old_id.clone(), turn);
        self.restart_session(&old_id, turn);
    }
}
