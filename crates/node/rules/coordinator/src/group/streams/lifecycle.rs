//! What happens to a streams group between heartbeats: members time out, offsets are committed and fetched, and the
//! group is loaded, listed and deleted.

use std::collections::BTreeSet;

use protocol::records::group::StreamsGroupTargetAssignmentMetadataValue;
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::group::{StreamsGroup, Timeout, Update};
use super::reconcile::MemberState;
use super::records;
use super::tasks::{Role, Task};
use crate::group::journal::Edit;
use crate::group::member_epoch::{MemberEpoch, check_commit, check_fetch};
use crate::group::modern::ModernGroup;
use crate::group::offsets::Committer;
use crate::group::turn::{GroupTurn, REMOVED_ID_BYTES_MAX};
use crate::runtime::{MemberChange, MemberName, MemberTimeout, WriteRecord};

impl ModernGroup for StreamsGroup {
    fn type_name(&self) -> &'static str {
        "streams"
    }

    fn state_name(&self) -> &'static str {
        let target_epoch = self.target_metadata.assignment_epoch;
        if self.members.is_empty() {
            "Empty"
        } else if !self.is_ready() {
            "NotReady"
        } else if target_epoch < self.metadata.epoch {
            "Assigning"
        } else if self.assignments.values().all(|current| current.has_reached(target_epoch)) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.members.is_empty() && self.reader_of(topic).is_some()
    }

    fn append_tombstones(&self, records: &mut Vec<WriteRecord>) {
        let members = self.stored_member_ids().into_iter().flat_map(|id| removal(&id));
        records.extend(members.filter_map(|part| records::encode(&self.id, &part)));
        records.extend(records::group_tombstones(&self.id));
    }

    fn validate_commit(&self, committer: &Committer, version: i16) -> Result<(), ErrorCode> {
        check_commit(self.member_epoch(committer.member_id), self.members.is_empty(), committer, version)
    }

    fn validate_commit_of(
        &self,
        committer: &Committer,
        (topic, _): (&str, Uuid),
        partition: i32,
    ) -> Result<(), ErrorCode> {
        let Some(member) = self.member_epoch(committer.member_id) else {
            return Ok(());
        };
        member.check_partition(committer, || {
            let current = self.assignments.get(committer.member_id)?;
            let task = (Role::Active, Task { subtopology: self.reader_of(topic)?.clone(), partition });
            current.assigned.get(&task).or_else(|| current.revoking.get(&task)).copied()
        })
    }

    fn validate_fetch(&self, member_id: Option<&Str>, member_epoch: i32) -> Result<(), ErrorCode> {
        check_fetch(member_id, member_epoch, |id| self.member_epoch(id))
    }

    fn on_loaded(&mut self, turn: &GroupTurn) {
        for id in self.stored_member_ids() {
            self.restart_session(&id, turn);
            // A pending repetition is not stored, and a member that has not noticed the reload does not report again.
            self.schedule_repetition(&id, turn);
            if self.assignments.get(&id).is_some_and(|current| current.state == MemberState::UnrevokedTasks) {
                let deadline = self.revocation_deadline(&id, turn);
                self.apply(Update::Deadline((id, Timeout::Revocation), Some(deadline)));
            }
        }
        // Members still hold an endpoints epoch from the previous coordinator. Start from the wall clock, because
        // counting from 0 again could repeat that value.
        if self.members.values().any(|member| member.user_endpoint.is_some()) {
            self.endpoints_epoch = turn.now.wall_ms as i32 & i32::MAX;
        }
    }

    fn timer_us(&self) -> Option<u64> {
        let expiry = self.deadlines_by_time.first().map(|(at, _)| self.next_expiry_us.max(*at));
        expiry.into_iter().chain(self.initial_delay_end_us).min()
    }

    fn on_timer(&mut self, edit: &mut Edit, turn: &mut GroupTurn) {
        let due = self.deadlines_by_time.iter().take_while(|(at, _)| turn.is_due(*at));
        let mut id_bytes = 0;
        let fitting = due.map(|(_, deadline)| deadline).take_while(|(id, _)| {
            let has_capacity = id_bytes < REMOVED_ID_BYTES_MAX;
            id_bytes += self.id.len() + id.len();
            has_capacity
        });
        let mut expired = Vec::new();
        let mut noted = BTreeSet::new();
        for (id, timeout) in fitting {
            // Both timeouts of a member can be due.
            if noted.insert(id) {
                self.note_timeout(id, *timeout, edit, turn);
            }
            expired.push(id.clone());
        }
        self.remove_members(&expired, edit);
        self.next_expiry_us = turn.after_ms(1);
        if self.initial_delay_end_us.take_if(|at| turn.is_due(*at)).is_some()
            && !self.members.is_empty()
            && let Some(topics) = self.refresh_layout(turn.topics)
        {
            // Internal topics are usually created during the initial rebalance delay. Update the epoch now, so that the
            // first target assignment can use them.
            self.update_epoch(false, &topics, edit, turn);
            self.update_target(&topics, edit, turn);
        }
    }
}

impl StreamsGroup {
    fn note_timeout(&self, id: &Str, timeout: Timeout, edit: &mut Edit, turn: &GroupTurn) {
        let Some(member) = self.members.get(id) else { return };
        let change = match timeout {
            Timeout::Session => MemberChange::TimedOut(
                MemberTimeout::Session,
                turn.config.streams.of(&self.id).session_timeout_ms,
            ),
            Timeout::Revocation => {
                MemberChange::TimedOut(MemberTimeout::Revocation, member.rebalance_timeout_ms)
            }
        };
        edit.note(MemberName::stored(id, None, &member.client_id, &member.client_host), change);
    }

    /// Restarts the member's session timeout. This is never undone: a heartbeat shows that the member is alive even if
    /// its write fails.
    pub(super) fn restart_session(&mut self, id: &Str, turn: &GroupTurn) {
        let deadline = turn.after_ms(turn.config.streams.of(&self.id).session_timeout_ms);
        self.apply(Update::Deadline((id.clone(), Timeout::Session), Some(deadline)));
    }

    pub(super) fn revocation_deadline(&self, id: &Str, turn: &GroupTurn) -> u64 {
        turn.after_ms(self.members.get(id).map_or(0, |member| member.rebalance_timeout_ms))
    }

    pub(super) fn remove_members(&mut self, ids: &[Str], edit: &mut Edit) {
        let count_before = self.members.len();
        for id in ids {
            self.repetitions_us.remove(id);
            self.task_offsets.remove(id);
            for timeout in [Timeout::Session, Timeout::Revocation] {
                self.change(Update::Deadline((id.clone(), timeout), None), edit);
            }
            // Write tombstones only if the member has stored state. A join whose write failed leaves a session deadline
            // but no member.
            if self.members.contains_key(id)
                || self.targets.contains_key(id)
                || self.assignments.contains_key(id)
            {
                self.outdate_endpoints(id);
                removal(id).into_iter().for_each(|part| self.change(part, edit));
            }
        }
        if self.members.len() < count_before {
            self.begin_epoch(self.metadata.clone(), edit);
            // No heartbeat will compute the assignment of an empty group (KAFKA-20442). Without a timestamp, the next
            // member does not wait for the assignment interval.
            if self.members.is_empty() {
                let assignment_epoch = self.metadata.epoch;
                let target =
                    StreamsGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp: 0 };
                self.change(Update::TargetMetadata(target), edit);
            }
        }
    }

    /// The ids of all members that have any stored record. This includes ids that a damaged log has left with an
    /// assignment but no member record, because those must expire too.
    fn stored_member_ids(&self) -> BTreeSet<Str> {
        self.members.keys().chain(self.targets.keys()).chain(self.assignments.keys()).cloned().collect()
    }

    fn member_epoch(&self, id: &str) -> Option<MemberEpoch> {
        self.assignments.get(id).map(|current| MemberEpoch { epoch: current.epoch, is_classic: false })
    }

    /// The id of the subtopology that reads the topic.
    fn reader_of(&self, topic: &str) -> Option<&Str> {
        self.topology.as_ref()?.readers.get(topic)
    }
}

/// The changes that remove a member. Kafka loads their tombstones only in this order.
fn removal(id: &Str) -> [Update; 3] {
    [Update::Assignment(id.clone(), None), Update::Target(id.clone(), None), Update::Member(id.clone(), None)]
}
