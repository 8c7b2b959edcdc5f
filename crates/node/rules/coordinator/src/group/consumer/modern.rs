//! The consumer group operations that the coordinator needs besides heartbeats: reporting the state, running timeouts,
//! and checking who may commit and fetch offsets.

use std::collections::BTreeSet;

use protocol::{ErrorCode, Str};
use types::Uuid;

use super::membership::name_of;
use super::records;
use super::state::*;
use crate::group::journal::Edit;
use crate::group::member_epoch::{MemberEpoch, check_commit, check_fetch};
use crate::group::modern::ModernGroup;
use crate::group::offsets::Committer;
use crate::group::turn::{GroupTurn, REMOVED_ID_BYTES_MAX};
use crate::runtime::{MemberChange, MemberTimeout, WriteRecord};

impl ModernGroup for ConsumerGroup {
    fn type_name(&self) -> &'static str {
        "consumer"
    }

    fn state_name(&self) -> &'static str {
        if self.members.is_empty() {
            "Empty"
        } else if self.metadata.epoch > self.target_epoch() {
            "Assigning"
        } else if self.is_stable() {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.subscribed_topics.contains_key(topic)
    }

    fn append_tombstones(&self, records: &mut Vec<WriteRecord>) {
        records.extend(records::tombstones(self));
    }

    fn validate_commit(&self, committer: &Committer, version: i16) -> Result<(), ErrorCode> {
        check_commit(self.member_epoch(committer.member_id), self.members.is_empty(), committer, version)
    }

    fn validate_commit_of(
        &self,
        committer: &Committer,
        (_, topic_id): (&str, Uuid),
        index: i32,
    ) -> Result<(), ErrorCode> {
        let Some(member) = self.member_epoch(committer.member_id) else {
            return Ok(());
        };
        member.check_partition(committer, || {
            let (current, partition) = (self.current(committer.member_id), (topic_id, index));
            current.assigned.get(&partition).or_else(|| current.revoking.get(&partition)).copied()
        })
    }

    fn validate_fetch(&self, member_id: Option<&Str>, member_epoch: i32) -> Result<(), ErrorCode> {
        check_fetch(member_id, member_epoch, |id| self.member_epoch(id))
    }

    fn on_loaded(&mut self, turn: &GroupTurn) {
        let ids: Vec<Str> = self.members.keys().cloned().collect();
        for id in &ids {
            self.restart_session(id, turn);
            if !self.current(id).revoking.is_empty() {
                self.apply(self.rebalance_timeout(id, turn));
            }
        }
    }

    fn timer_us(&self) -> Option<u64> {
        self.timer_us
    }

    fn on_timer(&mut self, edit: &mut Edit, turn: &mut GroupTurn) {
        // Drop session deadlines that have no member. A join leaves one behind if its records could not be written.
        self.session_deadlines.retain(|id, _| self.members.contains_key(id));
        let deadlines = self.session_deadlines.iter().chain(&self.rebalance_deadlines);
        let (mut expired, mut id_bytes) = (BTreeSet::new(), 0);
        for (id, _) in deadlines.filter(|(_, at)| turn.is_due(**at)) {
            expired.insert(id.clone());
            id_bytes += self.id.len() + id.len();
            if id_bytes >= REMOVED_ID_BYTES_MAX {
                break;
            }
        }
        for id in &expired {
            self.note_timeout(id, edit, turn);
        }
        self.remove_members(&expired, edit, turn);
        // The other expired members are removed in a later turn, when the outcome of this append is known.
        let earliest = self.session_deadlines.values().chain(self.rebalance_deadlines.values()).min();
        self.timer_us = earliest.map(|at| turn.after_ms(1).max(*at));
    }
}

impl ConsumerGroup {
    fn note_timeout(&self, id: &Str, edit: &mut Edit, turn: &GroupTurn) {
        let Some(member) = self.members.get(id) else { return };
        let change = if self.session_deadlines.get(id).is_some_and(|at| turn.is_due(*at)) {
            MemberChange::TimedOut(MemberTimeout::Session, self.session_timeout_ms(id, turn))
        } else if is_classic(member) {
            MemberChange::TimedOut(MemberTimeout::Join, member.rebalance_timeout_ms)
        } else {
            MemberChange::TimedOut(MemberTimeout::Revocation, member.rebalance_timeout_ms)
        };
        edit.note(name_of(id, member), change);
    }

    fn member_epoch(&self, id: &str) -> Option<MemberEpoch> {
        let is_classic = is_classic(self.members.get(id)?);
        Some(MemberEpoch { epoch: self.current(id).epoch, is_classic })
    }
}
