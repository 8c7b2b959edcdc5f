//! What the coordinator asks of a consumer group besides heartbeats: its state, its timeouts, and which member may
//! commit and fetch offsets.

use std::collections::BTreeSet;

use platform::{Planted, is_planted};
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::records;
use super::state::*;
use crate::group::journal::Edit;
use crate::group::modern::ModernGroup;
use crate::group::offsets::Committer;
use crate::group::turn::GroupTurn;
use crate::runtime::WriteRecord;

/// The first OffsetCommit version whose clients know STALE_MEMBER_EPOCH.
const MEMBER_EPOCH_SINCE: i16 = 9;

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
        // Tools set the offsets of an empty group, and a producer need not name a member.
        if (committer.generation < 0 && self.members.is_empty())
            || (committer.is_transactional && !committer.is_member())
        {
            return Ok(());
        }
        let member = self.find_member(committer.member_id, None)?;
        if !committer.is_transactional && !is_classic(member) && version < MEMBER_EPOCH_SINCE {
            return Err(ErrorCode::UnsupportedVersion);
        }
        if committer.generation > self.current(committer.member_id).epoch {
            Err(wrong_epoch(member))
        } else {
            Ok(())
        }
    }

    /// A heartbeat can raise the member epoch while a commit is under way. So a commit with an older epoch is accepted
    /// if the member has held the partition ever since that epoch (KIP-1251).
    fn validate_commit_of(
        &self,
        committer: &Committer,
        (_, topic_id): (&str, Uuid),
        index: i32,
    ) -> Result<(), ErrorCode> {
        let Some(member) = self.members.get(committer.member_id) else { return Ok(()) };
        let (current, partition) = (self.current(committer.member_id), (topic_id, index));
        let granted_in = || current.assigned.get(&partition).or_else(|| current.revoking.get(&partition));
        let is_accepted = committer.generation == current.epoch
            || granted_in().is_some_and(|epoch| *epoch <= committer.generation)
            || is_planted(Planted::StaleEpochCommitted);
        if is_accepted { Ok(()) } else { Err(wrong_epoch(member)) }
    }

    fn validate_fetch(&self, member_id: Option<&Str>, member_epoch: i32) -> Result<(), ErrorCode> {
        if member_id.is_none() && member_epoch < 0 {
            return Ok(());
        }
        let id = member_id.ok_or(ErrorCode::UnknownMemberId)?;
        let member = self.find_member(id, None)?;
        if member_epoch == self.current(id).epoch { Ok(()) } else { Err(wrong_epoch(member)) }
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
        // A join whose write has failed leaves a session without a member.
        self.session_deadlines.retain(|id, _| self.members.contains_key(id));
        let deadlines = self.session_deadlines.iter().chain(&self.rebalance_deadlines);
        let expired: BTreeSet<Str> =
            deadlines.filter(|(_, at)| turn.is_due(**at)).map(|(id, _)| id.clone()).collect();
        self.remove_members(&expired, edit, turn);
        self.timer_us =
            self.session_deadlines.values().chain(self.rebalance_deadlines.values()).copied().min();
    }
}

fn wrong_epoch(member: &Member) -> ErrorCode {
    if is_classic(member) { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
}
