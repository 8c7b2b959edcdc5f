//! JoinGroup: checks whether the member may join, gives it an id, and starts a rebalance where one is needed.

use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use protocol::{ErrorCode, Str};

use super::member::{Member, WaitingJoin, protocols, rebalance_timeout_ms};
use super::{ClassicGroup, State};
use crate::group::io::Response;
use crate::group::subscription;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, GroupEventKind, MemberChange, MemberName};

/// The first JoinGroup version whose clients understand MEMBER_ID_REQUIRED (KIP-394).
pub(crate) const MEMBER_ID_REQUIRED_SINCE: i16 = 4;
/// The first JoinGroup version whose reply may have null as the protocol name.
const NULL_PROTOCOL_SINCE: i16 = 7;

/// Builds a JoinGroup error response, which carries no generation.
pub(crate) fn refused(member_id: &str, error: ErrorCode) -> JoinGroupResponse {
    JoinGroupResponse {
        error_code: error.code(),
        member_id: Str::from(member_id),
        protocol_name: Some(Str::default()),
        ..Default::default()
    }
}

impl ClassicGroup {
    pub fn join(&mut self, caller: &Caller, request: &JoinGroupRequest, turn: &mut GroupTurn) {
        let member_id = &request.member_id;
        let refusal = if !self.has_capacity_for(member_id, turn) {
            self.remove_over_capacity(member_id, turn);
            Some((Str::default(), ErrorCode::GroupMaxSizeReached))
        } else if !self.accepts_protocols(request) {
            Some((member_id.clone(), ErrorCode::InconsistentGroupProtocol))
        } else if member_id.is_empty() {
            self.join_without_member_id(caller, request, turn);
            None
        } else {
            self.join_with_member_id(caller, request, turn).err().map(|error| (member_id.clone(), error))
        };
        if let Some((member_id, error)) = refusal {
            turn.reply(caller.token, Response::JoinGroup(refused(&member_id, error)));
        }
    }

    /// Whether the group has capacity for this member. During the join phase, only members that have already rejoined
    /// are counted, so an oversized group drops the members that join last. In all other states, every member is
    /// counted.
    fn has_capacity_for(&self, member_id: &str, turn: &GroupTurn) -> bool {
        let limit = turn.config.max_size;
        match self.state {
            State::Empty => true,
            State::PreparingRebalance => {
                let has_joined =
                    self.members.get(member_id).is_some_and(|member| member.waiting_join.is_some());
                has_joined || self.waiting_joins < limit
            }
            State::CompletingRebalance | State::Stable => {
                self.members.contains_key(member_id) || self.members.len() < limit
            }
        }
    }

    fn remove_over_capacity(&mut self, member_id: &str, turn: &mut GroupTurn) {
        if let Some(member) = self.remove(member_id) {
            self.dismiss(member, MemberChange::OverCapacity, turn);
            self.complete_join_if_all_joined(turn);
        }
    }

    fn join_without_member_id(&mut self, caller: &Caller, request: &JoinGroupRequest, turn: &mut GroupTurn) {
        let prefix = request.group_instance_id.as_ref().unwrap_or(&caller.client_id);
        let member_id = Str::from(format!("{prefix}-{}", uuid_text(turn.random.bytes16())));
        match &request.group_instance_id {
            Some(instance_id) => match self.static_members.get(instance_id).cloned() {
                Some(known) => self.replace_static(caller, request, &known, member_id, turn),
                None => self.add_and_rebalance(caller, request, member_id, turn),
            },
            None if caller.version >= MEMBER_ID_REQUIRED_SINCE => {
                let deadline = turn.after_ms(request.session_timeout_ms);
                self.pending_members.insert(member_id.clone(), deadline);
                self.schedule_timer(deadline);
                let response = refused(&member_id, ErrorCode::MemberIdRequired);
                turn.reply(caller.token, Response::JoinGroup(response));
            }
            None => self.add_and_rebalance(caller, request, member_id, turn),
        }
    }

    fn join_with_member_id(
        &mut self,
        caller: &Caller,
        request: &JoinGroupRequest,
        turn: &mut GroupTurn,
    ) -> Result<(), ErrorCode> {
        let member_id = &request.member_id;
        if self.pending_members.contains_key(member_id) {
            if request.group_instance_id.is_some() {
                return Err(ErrorCode::UnknownServerError);
            }
            self.add_and_rebalance(caller, request, member_id.detached(), turn);
            return Ok(());
        }
        self.validate_member(member_id, request.group_instance_id.as_ref())?;
        let member = self.members.get(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        let unchanged = member.matches(request);
        let is_leader = self.is_leader(member_id);
        // Restart the session now. The node may have been suspended for longer than the session timeout, and the timers
        // that run after this request would then expire the member.
        self.restart_session(member_id, turn);
        match self.state {
            State::Empty => return Err(ErrorCode::UnknownMemberId),
            // The member is retrying because the response to its earlier JoinGroup was lost, so send the same response
            // again.
            State::CompletingRebalance if unchanged => {
                self.reply_with_generation(caller, member_id, is_leader, turn)
            }
            // A follower that rejoins with unchanged metadata does not trigger a rebalance. Only the leader can do
            // that, for example after partitions have been added to a topic.
            State::Stable if unchanged && !is_leader => {
                self.reply_with_generation(caller, member_id, false, turn)
            }
            State::PreparingRebalance | State::CompletingRebalance | State::Stable => {
                self.update_and_rebalance(caller, request, member_id, turn);
            }
        }
        Ok(())
    }

    fn add_and_rebalance(
        &mut self,
        caller: &Caller,
        request: &JoinGroupRequest,
        id: Str,
        turn: &mut GroupTurn,
    ) {
        let name = MemberName::of_caller(&id, request.group_instance_id.as_ref(), caller);
        let change = MemberChange::Joined { reason: request.reason.clone() };
        turn.report(&self.id, GroupEventKind::Member(name, change), true);
        let mut member = Member::new(id, caller, request);
        member.waiting_join = Some(WaitingJoin { token: caller.token, version: caller.version });
        // A new client cannot send heartbeats until it knows its member id, so its first join is covered by a separate
        // timeout instead of the session timeout.
        member.session_deadline = turn.after_ms(turn.config.new_member_join_timeout_ms);
        self.schedule_timer(member.session_deadline);
        if self.state == State::PreparingRebalance && self.previous_state == State::Empty {
            self.new_member_added = true;
        }
        self.add(member, Some(request.protocol_type.detached()));
        self.rebalance_or_complete_join(turn);
    }

    fn update_and_rebalance(
        &mut self,
        caller: &Caller,
        request: &JoinGroupRequest,
        member_id: &str,
        turn: &mut GroupTurn,
    ) {
        // During a rebalance, every member joins again.
        if self.state != State::PreparingRebalance {
            let name = MemberName::of_caller(&request.member_id, request.group_instance_id.as_ref(), caller);
            let reason = request.reason.clone();
            let change = match self.has_other_topics(request) {
                true => MemberChange::Resubscribed { reason },
                false => MemberChange::Rejoined { reason },
            };
            turn.report(&self.id, GroupEventKind::Member(name, change), true);
        }
        self.park_join(caller, request, member_id, turn);
        self.rebalance_or_complete_join(turn);
    }

    /// Whether a consumer that joins again subscribes to other topics than before.
    fn has_other_topics(&self, request: &JoinGroupRequest) -> bool {
        let old = self.members.get(&request.member_id).and_then(|member| member.protocols.first());
        let old = old.and_then(|(_, metadata)| subscription::union(std::iter::once(&metadata[..])));
        let new = request.protocols.first();
        let new = new.and_then(|protocol| subscription::union(std::iter::once(&protocol.metadata[..])));
        self.uses_consumer_protocol() && old != new
    }

    /// Stores the member's new metadata and parks its JoinGroup request. If an earlier JoinGroup from the same member
    /// is still parked, it is answered with REBALANCE_IN_PROGRESS.
    pub fn park_join(
        &mut self,
        caller: &Caller,
        request: &JoinGroupRequest,
        member_id: &str,
        turn: &mut GroupTurn,
    ) {
        debug_assert!(self.members.contains_key(member_id), "only a member can keep a waiting request");
        let timeouts = (rebalance_timeout_ms(caller.version, request), request.session_timeout_ms);
        let waiting = WaitingJoin { token: caller.token, version: caller.version };
        let replaced = self.update_member(member_id, protocols(request), timeouts, Some(waiting));
        if let Some(replaced) = replaced {
            let response = refused(member_id, ErrorCode::RebalanceInProgress);
            turn.reply(replaced.token, Response::JoinGroup(response));
        }
    }

    fn reply_with_generation(
        &self,
        caller: &Caller,
        member_id: &str,
        with_members: bool,
        turn: &mut GroupTurn,
    ) {
        let response = self.generation_response(member_id, caller.version, with_members);
        turn.reply(caller.token, Response::JoinGroup(response));
    }

    /// Builds the JoinGroup response that tells one member about the current generation.
    pub fn generation_response(
        &self,
        member_id: &str,
        version: i16,
        with_members: bool,
    ) -> JoinGroupResponse {
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol_name: protocol_name(self.protocol.clone(), version),
            leader: self.leader.clone().unwrap_or_default(),
            member_id: Str::from(member_id),
            members: if with_members { self.response_members() } else { Vec::new() },
            ..Default::default()
        }
    }
}

/// In versions that do not allow a null protocol name, the name is empty instead.
pub(crate) fn protocol_name(name: Option<Str>, version: i16) -> Option<Str> {
    if version < NULL_PROTOCOL_SINCE { Some(name.unwrap_or_default()) } else { name }
}

/// Turns random bytes into a version 4 UUID (RFC 4122), formatted as Java does.
fn uuid_text(mut bytes: [u8; 16]) -> String {
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let n = u128::from_be_bytes(bytes);
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        n >> 96,
        (n >> 80) & 0xffff,
        (n >> 64) & 0xffff,
        (n >> 48) & 0xffff,
        n & 0xffff_ffff_ffff
    )
}
