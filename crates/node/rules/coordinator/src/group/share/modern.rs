//! The share group operations that the coordinator needs besides heartbeats: reporting the state and running timeouts.
//! A share group has no committed offsets.

use protocol::{ErrorCode, Str};
use types::Uuid;

use super::records;
use super::state::ShareGroup;
use crate::group::journal::Edit;
use crate::group::modern::ModernGroup;
use crate::group::offsets::Committer;
use crate::group::turn::{GroupTurn, REMOVED_ID_BYTES_MAX};
use crate::runtime::{MemberChange, MemberName, MemberTimeout, WriteRecord};

impl ModernGroup for ShareGroup {
    fn type_name(&self) -> &'static str {
        "share"
    }

    fn state_name(&self) -> &'static str {
        if self.members.is_empty() { "Empty" } else { "Stable" }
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

    fn validate_commit(&self, _: &Committer, _version: i16) -> Result<(), ErrorCode> {
        Err(ErrorCode::GroupIdNotFound)
    }

    fn validate_commit_of(&self, _: &Committer, _: (&str, Uuid), _: i32) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn validate_fetch(&self, _member_id: Option<&Str>, _member_epoch: i32) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn on_loaded(&mut self, turn: &GroupTurn) {
        self.adopt_topics(turn.topics);
        let ids: Vec<Str> = self.members.keys().cloned().collect();
        ids.iter().for_each(|id| self.restart_session(id, turn));
    }

    fn timer_us(&self) -> Option<u64> {
        self.timer_us
    }

    /// The deadline of a removed member stays until the next call, because the removal is undone if its write fails.
    fn on_timer(&mut self, edit: &mut Edit, turn: &mut GroupTurn) {
        self.session_deadlines.retain(|id, _| self.members.contains_key(id));
        let due = self.session_deadlines.iter().filter(|(_, at_us)| turn.is_due(**at_us));
        let count_max = REMOVED_ID_BYTES_MAX.div_ceil(self.id.len() + 64);
        let expired: Vec<Str> = due.map(|(id, _)| id.clone()).take(count_max).collect();
        for (id, member) in expired.iter().filter_map(|id| self.members.get_key_value(id)) {
            let timeout_ms = turn.config.share.of(&self.id).session_timeout_ms;
            let name = MemberName::stored(id, None, &member.client_id, &member.client_host);
            edit.note(name, MemberChange::TimedOut(MemberTimeout::Session, timeout_ms));
        }
        if !expired.is_empty() {
            self.remove_members(&expired, edit, turn.topics);
        }
        self.timer_us = self.session_deadlines.values().min().map(|at_us| turn.after_ms(1).max(*at_us));
    }
}
