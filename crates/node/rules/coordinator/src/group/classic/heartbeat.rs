//! Heartbeats, and all timeouts of a group: sessions, joins and syncs.

use protocol::messages::HeartbeatRequest;
use protocol::{ErrorCode, Str};

use super::{ClassicGroup, State};
use crate::group::turn::GroupTurn;
use crate::runtime::{MemberChange, MemberTimeout};

impl ClassicGroup {
    pub fn heartbeat(&mut self, request: &HeartbeatRequest, turn: &mut GroupTurn) -> Result<(), ErrorCode> {
        self.validate_member(&request.member_id, request.group_instance_id.as_ref())?;
        if request.generation_id != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        match self.state {
            State::Empty => Err(ErrorCode::UnknownMemberId),
            State::PreparingRebalance => {
                self.restart_session(&request.member_id, turn);
                Err(ErrorCode::RebalanceInProgress)
            }
            // A heartbeat also succeeds in CompletingRebalance, because clients start sending heartbeats as soon as
            // they have joined, before they send SyncGroup.
            State::CompletingRebalance | State::Stable => {
                self.restart_session(&request.member_id, turn);
                Ok(())
            }
        }
    }

    pub fn restart_session(&mut self, member_id: &str, turn: &GroupTurn) {
        if let Some(member) = self.members.get_mut(member_id) {
            let deadline = turn.after_ms(member.session_timeout_ms);
            member.session_deadline = deadline;
            self.schedule_timer(deadline);
        }
    }

    /// Runs the timeouts that are due and sets the timer for the next one.
    pub fn on_timer(&mut self, turn: &mut GroupTurn) {
        self.timer_us = None;
        self.expire_pending_members(turn);
        self.expire_sessions(turn);
        if let Some(deadline) = self.join_deadline.filter(|deadline| turn.is_due(deadline.at)) {
            self.join_deadline = None;
            self.on_join_deadline(deadline, turn);
        }
        if self.sync_deadline.is_some_and(|deadline| turn.is_due(deadline)) {
            self.sync_deadline = None;
            self.expire_pending_syncs(turn);
        }
        self.timer_us = self.earliest_deadline();
    }

    fn expire_pending_members(&mut self, turn: &mut GroupTurn) {
        let before = self.pending_members.len();
        self.pending_members.retain(|_, deadline| !turn.is_due(*deadline));
        if self.pending_members.len() < before {
            self.complete_join_if_all_joined(turn);
        }
    }

    fn expire_sessions(&mut self, turn: &mut GroupTurn) {
        let expired: Vec<Str> = self
            .members
            .values()
            .filter(|member| member.can_expire() && turn.is_due(member.session_deadline))
            .map(|member| member.id.clone())
            .collect();
        for id in &expired {
            if let Some(member) = self.remove(id) {
                let why = match member.is_new {
                    true => MemberChange::TimedOut(
                        MemberTimeout::FirstJoin,
                        turn.config.new_member_join_timeout_ms,
                    ),
                    false => MemberChange::TimedOut(MemberTimeout::Session, member.session_timeout_ms),
                };
                self.dismiss(member, why, turn);
            }
        }
        if !expired.is_empty() {
            self.on_members_removed(turn);
        }
    }

    /// Removes the members that joined the generation but never sent their SyncGroup.
    fn expire_pending_syncs(&mut self, turn: &mut GroupTurn) {
        if !matches!(self.state, State::CompletingRebalance | State::Stable) || self.pending_syncs.is_empty()
        {
            return;
        }
        let timeout_ms = self.rebalance_timeout_ms();
        for id in std::mem::take(&mut self.pending_syncs) {
            if let Some(member) = self.remove(&id) {
                self.dismiss(member, MemberChange::TimedOut(MemberTimeout::Sync, timeout_ms), turn);
            }
        }
        self.prepare_rebalance(turn);
    }
}
