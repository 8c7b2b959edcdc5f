//! The rebalance: the join phase, the delay of a group's first rebalance, and the start of the next generation.

use std::collections::BTreeMap;

use protocol::{ErrorCode, Str};

use super::{ClassicGroup, InitialDelay, JoinDeadline, State};
use crate::group::io::Response;
use crate::group::pending::{Change, Completion};
use crate::group::records;
use crate::group::turn::GroupTurn;
use crate::runtime::{MemberChange, MemberTimeout};
use bytes::Bytes;

impl ClassicGroup {
    pub fn rebalance_or_complete_join(&mut self, turn: &mut GroupTurn) {
        if self.state == State::PreparingRebalance {
            self.complete_join_if_all_joined(turn);
        } else {
            self.prepare_rebalance(turn);
        }
    }

    /// Called once after members were removed. Starts a rebalance, or ends the join phase if all other members have
    /// joined.
    pub fn on_members_removed(&mut self, turn: &mut GroupTurn) {
        match self.state {
            State::Stable | State::CompletingRebalance => self.prepare_rebalance(turn),
            State::PreparingRebalance => self.complete_join_if_all_joined(turn),
            State::Empty => {}
        }
    }

    pub fn prepare_rebalance(&mut self, turn: &mut GroupTurn) {
        if self.state == State::CompletingRebalance {
            self.fail_syncs(ErrorCode::RebalanceInProgress, turn);
        }
        self.sync_deadline = None;
        let is_first = self.state == State::Empty;
        self.transition(State::PreparingRebalance, turn.now);
        if is_first {
            // When the first member joins an empty group, wait for more members to arrive instead of rebalancing once
            // for each of them.
            let delay = turn.config.initial_rebalance_delay_ms;
            let remaining_ms = self.rebalance_timeout_ms().saturating_sub(delay).max(0);
            self.new_member_added = false;
            self.set_join_deadline(delay, Some(InitialDelay { running_ms: delay, remaining_ms }), turn);
        } else if self.has_all_joined() {
            self.complete_join(turn);
        } else {
            self.set_join_deadline(self.rebalance_timeout_ms(), None, turn);
        }
    }

    /// Ends the join phase if all members have joined. A rebalance of a previously empty group never ends early: it
    /// waits for `group.initial.rebalance.delay.ms`.
    pub fn complete_join_if_all_joined(&mut self, turn: &mut GroupTurn) {
        if self.state == State::PreparingRebalance
            && self.previous_state != State::Empty
            && self.has_all_joined()
        {
            self.complete_join(turn);
        }
    }

    pub fn on_join_deadline(&mut self, deadline: JoinDeadline, turn: &mut GroupTurn) {
        match deadline.initial {
            Some(InitialDelay { running_ms, remaining_ms }) if self.new_member_added && remaining_ms > 0 => {
                self.new_member_added = false;
                let next_ms = turn.config.initial_rebalance_delay_ms.min(remaining_ms);
                let remaining_ms = remaining_ms.saturating_sub(running_ms).max(0);
                let initial = InitialDelay { running_ms: next_ms, remaining_ms };
                self.set_join_deadline(next_ms, Some(initial), turn);
            }
            _ => self.complete_join(turn),
        }
    }

    fn set_join_deadline(&mut self, delay_ms: i32, initial: Option<InitialDelay>, turn: &GroupTurn) {
        let at = turn.after_ms(delay_ms);
        self.join_deadline = Some(JoinDeadline { at, initial });
        self.schedule_timer(at);
    }

    fn complete_join(&mut self, turn: &mut GroupTurn) {
        debug_assert!(self.state == State::PreparingRebalance, "only a rebalance has a join phase");
        self.join_deadline = None;
        self.remove_members_without_join(turn);
        if self.members.is_empty() {
            self.become_empty(turn);
        } else if self.elect_joined_leader() {
            self.start_generation(turn);
        } else {
            // Only static members are left, and none of them has rejoined. They remain in the group until their
            // sessions expire, so extend the join phase.
            self.set_join_deadline(self.rebalance_timeout_ms(), None, turn);
        }
    }

    fn remove_members_without_join(&mut self, turn: &mut GroupTurn) {
        if self.waiting_joins == self.members.len() {
            return;
        }
        let missing: Vec<Str> = self
            .members
            .values()
            .filter(|member| member.waiting_join.is_none() && !member.is_static())
            .map(|member| member.id.clone())
            .collect();
        let timeout_ms = self.rebalance_timeout_ms();
        for id in missing {
            if let Some(member) = self.remove(&id) {
                self.dismiss(member, MemberChange::TimedOut(MemberTimeout::Join, timeout_ms), turn);
            }
        }
    }

    /// Keeps the leader if it has joined, else elects a member that has joined. False if no member has.
    fn elect_joined_leader(&mut self) -> bool {
        let has_joined = |id: &Str| self.members.get(id).is_some_and(|member| member.waiting_join.is_some());
        if self.leader.as_ref().is_some_and(has_joined) {
            return true;
        }
        let joined = self.members.values().find(|member| member.waiting_join.is_some());
        match joined.map(|member| member.id.clone()) {
            Some(id) => {
                self.leader = Some(id);
                true
            }
            None => false,
        }
    }

    fn become_empty(&mut self, turn: &mut GroupTurn) {
        debug_assert!(
            self.waiting_joins == 0 && self.members_by_protocol.is_empty(),
            "the counters match the members"
        );
        self.generation = next_generation_id(self.generation);
        self.protocol = None;
        self.pending_syncs.clear();
        // A `BTreeMap` that is emptied entry by entry keeps one node allocated. `clear` frees that memory.
        self.members.clear();
        self.members_by_protocol.clear();
        self.static_members.clear();
        if self.pending_members.is_empty() {
            self.pending_members.clear();
        }
        self.transition(State::Empty, turn.clock.stamp(turn.now));
        self.update_subscribed_topics();
        let record = records::group_metadata(self, |_| Bytes::new());
        turn.write(vec![(record, Change::Nothing)], Completion::Nothing);
    }

    fn start_generation(&mut self, turn: &mut GroupTurn) {
        self.generation = next_generation_id(self.generation);
        self.protocol = self.select_protocol();
        self.transition(State::CompletingRebalance, turn.now);
        self.update_subscribed_topics();
        self.pending_syncs = self.members.keys().cloned().collect();
        let ids: Vec<Str> = self.members.keys().cloned().collect();
        for id in ids {
            if let Some(waiting) = self.take_waiting_join(&id) {
                let response = self.generation_response(&id, waiting.version, self.is_leader(&id));
                turn.reply(waiting.token, Response::JoinGroup(response));
            }
            if let Some(member) = self.members.get_mut(&id) {
                member.is_new = false;
            }
            self.restart_session(&id, turn);
        }
        debug_assert!(self.waiting_joins == 0, "a new generation answers every join");
        let deadline = turn.after_ms(self.rebalance_timeout_ms());
        self.sync_deadline = Some(deadline);
        self.schedule_timer(deadline);
    }

    /// Gives every member its assignment, which is empty if the leader assigned nothing, and answers the waiting
    /// SyncGroups.
    pub fn assign(&mut self, mut assignments: BTreeMap<Str, Bytes>, turn: &mut GroupTurn) {
        for (id, member) in &mut self.members {
            member.assignment = assignments.remove(id).unwrap_or_default();
        }
        self.transition(State::Stable, turn.now);
        self.answer_syncs(ErrorCode::None, turn);
    }

    pub fn fail_syncs(&mut self, error: ErrorCode, turn: &mut GroupTurn) {
        for member in self.members.values_mut() {
            member.assignment = Bytes::new();
        }
        self.answer_syncs(error, turn);
    }
}

/// Returns the next generation id. It wraps from `i32::MAX` to 1, whereas Kafka's would overflow and become negative.
fn next_generation_id(generation: i32) -> i32 {
    generation.checked_add(1).unwrap_or(1)
}
