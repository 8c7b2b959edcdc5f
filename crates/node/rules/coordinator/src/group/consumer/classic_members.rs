//! Members of a consumer group that use the classic protocol, as during a rolling upgrade of an application.
//!
//! A classic member's JoinGroup does the work of a ConsumerGroupHeartbeat, and its generation is its member epoch. The
//! reply names no leader, so no client computes an assignment. SyncGroup returns the member's partitions. Heartbeat
//! asks the member to rejoin whenever it can move closer to its target assignment.

use std::collections::BTreeSet;

use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::messages::*;
use protocol::{ErrorCode, Str};

use super::embedded::{convert_member, encode_assignment, protocols};
use super::membership::name_of;
use super::state::*;
use crate::group::classic::{self, CONSUMER, MEMBER_ID_REQUIRED_SINCE, join_refused, leave_result};
use crate::group::entry::Membership;
use crate::group::journal::Edit;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, MemberChange, MemberName};

impl ConsumerGroup {
    /// Handles a JoinGroup. A refused join changes nothing.
    pub fn classic_join(
        &mut self,
        caller: &Caller,
        request: &JoinGroupRequest,
        edit: &mut Edit,
        turn: &mut GroupTurn,
    ) -> Result<JoinGroupResponse, ErrorCode> {
        self.validate_join(request, turn)?;
        let (id, instance_id) =
            (turn.member_id_or_new(&request.member_id), request.group_instance_id.as_ref());
        if request.member_id.is_empty() && instance_id.is_none() && caller.version >= MEMBER_ID_REQUIRED_SINCE
        {
            return Ok(join_refused(&id, ErrorCode::MemberIdRequired));
        }
        let (member, owned) = convert_member(&classic::Member::new(id.clone(), caller, request), turn.topics)
            .ok_or(ErrorCode::InconsistentGroupProtocol)?;
        let join = self.kind_of_join(&id, instance_id, request.reason.clone());
        let replaced =
            instance_id.and_then(|id| self.static_members.get(id)).filter(|old_id| **old_id != id).cloned();
        if let Some(old_id) = &replaced {
            self.replace_static(old_id, &id, edit);
        }
        let changed = Some(member).filter(|new| self.members.get(&id).is_none_or(|old| **old != *new));
        let has_resubscribed = self.subscribe(&id, changed, edit, turn);
        let name = MemberName::of_caller(&id, instance_id, caller);
        match join {
            MemberChange::Rejoined { reason } if has_resubscribed => {
                edit.note(name, MemberChange::Resubscribed { reason })
            }
            // A classic member joins again for each step towards its assignment.
            MemberChange::Rejoined { .. } => {}
            join => edit.note(name, join),
        }
        if replaced.is_some() && self.can_downgrade(turn) {
            if self.metadata.epoch <= self.target_epoch() {
                self.reconcile(&id, Some(&owned), edit, turn);
            }
            self.downgrade(replaced.as_ref().filter(|_| !self.is_stable()), edit, turn);
        } else {
            self.assign_if_due(edit, turn);
            self.reconcile(&id, Some(&owned), edit, turn);
            self.restart_session(&id, turn);
            self.change(self.rebalance_timeout(&id, turn), edit);
        }
        let protocol_name = match &edit.successor {
            Some((Membership::Classic(group), _)) => group.protocol.clone(),
            _ => request.protocols.first().map(|protocol| protocol.name.clone()),
        };
        Ok(JoinGroupResponse {
            generation_id: self.current(&id).epoch,
            member_id: id,
            protocol_type: Some(Str::from_static(CONSUMER)),
            protocol_name,
            ..Default::default()
        })
    }

    fn validate_join(&self, request: &JoinGroupRequest, turn: &GroupTurn) -> Result<(), ErrorCode> {
        if !turn.config.may_upgrade && !turn.config.may_downgrade {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let instance_id = request.group_instance_id.as_ref();
        self.validate_capacity(&request.member_id, instance_id, turn)?;
        // The classic members need a protocol in common, because the group may become a classic group again.
        let mut common: BTreeSet<&Str> = request.protocols.iter().map(|protocol| &protocol.name).collect();
        for member in self.members.values().filter(|member| is_classic(member)) {
            common = protocols(member)
                .iter()
                .map(|protocol| &protocol.name)
                .filter(|name| common.contains(name))
                .collect();
        }
        if request.protocol_type != CONSUMER || common.is_empty() {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if instance_id.is_some() && !request.member_id.is_empty() {
            self.find_member(&request.member_id, instance_id)?;
        }
        Ok(())
    }

    pub fn classic_sync(
        &mut self,
        request: &SyncGroupRequest,
        turn: &GroupTurn,
    ) -> Result<SyncGroupResponse, ErrorCode> {
        let id = &request.member_id;
        let member = self.find_classic(id, request.group_instance_id.as_ref(), request.generation_id)?;
        let preferred = protocols(member).first().map(|protocol| &protocol.name);
        if request.protocol_type.as_ref().is_some_and(|name| name != CONSUMER)
            || request.protocol_name.as_ref().is_some_and(|name| Some(name) != preferred)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let current = self.current(id);
        // A member that is behind the target epoch must rejoin, unless it still has partitions to revoke. Such a member
        // keeps its old epoch, and needs this SyncGroup response to learn which partitions to give up.
        if current.epoch < self.target_epoch() && current.progress != Progress::Unrevoked {
            return Err(self.ask_to_join(id, turn));
        }
        let assignment = encode_assignment(&current.assigned.keys().copied().collect(), member, turn.topics);
        self.apply(Update::RebalanceDeadline(id.clone(), None));
        self.restart_session(id, turn);
        let (protocol_type, protocol_name) = (request.protocol_type.clone(), request.protocol_name.clone());
        Ok(SyncGroupResponse { protocol_type, protocol_name, assignment, ..Default::default() })
    }

    pub fn classic_heartbeat(
        &mut self,
        request: &HeartbeatRequest,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) -> Result<(), ErrorCode> {
        let id = &request.member_id;
        self.find_classic(id, request.group_instance_id.as_ref(), request.generation_id)?;
        self.restart_session(id, turn);
        // If the migration policy forbids downgrades, a consumer group can be left with only classic members. Update
        // the epoch and the assignment here in that case, because nothing else would notice new partitions or reassign
        // those of a departed member.
        if self.members.values().all(|member| is_classic(member)) {
            self.update_epoch(false, edit, turn);
            self.assign_if_due(edit, turn);
        }
        let current = self.current(id);
        let can_advance = match current.progress {
            Progress::Stable => false,
            Progress::Unreleased => {
                !self.target(id).iter().any(|partition| self.is_held_by_other(partition, current))
            }
            Progress::Unrevoked | Progress::Unknown => true,
        };
        if can_advance || current.epoch < self.target_epoch() {
            Err(self.ask_to_join(id, turn))
        } else {
            Ok(())
        }
    }

    /// Handles a LeaveGroup. Administrators also use it to remove members of the consumer protocol.
    pub fn classic_leave(
        &mut self,
        caller: &Caller,
        leaving: &[MemberIdentity],
        edit: &mut Edit,
        turn: &mut GroupTurn,
    ) -> Vec<MemberResponse> {
        let mut ids = BTreeSet::new();
        let mut results = Vec::with_capacity(leaving.len());
        for identity in leaving {
            let instance_id = identity.group_instance_id.as_ref();
            let of_instance = instance_id.and_then(|instance_id| self.static_members.get(instance_id));
            let id = of_instance.filter(|_| identity.member_id.is_empty()).unwrap_or(&identity.member_id);
            let found = self.find_member(id, instance_id);
            if let Ok(member) = found
                && ids.insert(id.clone())
            {
                let name = name_of(id, member);
                let poll_timeout_ms = Some(member.rebalance_timeout_ms);
                let change = MemberChange::of_leave(&name, caller, identity.reason.as_ref(), poll_timeout_ms);
                edit.note(name, change);
            }
            results.push(leave_result(identity, found.map(drop).map_err(ErrorCode::from)));
        }
        self.remove_members(&ids, edit, turn);
        results
    }

    fn find_classic(
        &self,
        id: &Str,
        instance_id: Option<&Str>,
        generation: i32,
    ) -> Result<&Member, ErrorCode> {
        let member = self.find_member(id, instance_id)?;
        if !is_classic(member) {
            return Err(ErrorCode::UnknownMemberId);
        }
        if generation == self.current(id).epoch { Ok(member) } else { Err(ErrorCode::IllegalGeneration) }
    }

    /// Returns the error that makes the member join again. The member must do so within its rebalance timeout.
    fn ask_to_join(&mut self, id: &Str, turn: &GroupTurn) -> ErrorCode {
        if !self.rebalance_deadlines.contains_key(id) {
            self.apply(self.rebalance_timeout(id, turn));
        }
        ErrorCode::RebalanceInProgress
    }
}
