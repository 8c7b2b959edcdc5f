//! Expiry of offsets after the retention time, and of groups that have nothing left. Offsets of topics that members
//! subscribe to do not expire. A sweep goes through the groups in order of their ids, a limited number in each
//! turn.
//!
//! With `keeps_needed_offsets`, an offset is only overdue after that time. It expires when the log starts after it, or
//! when the overdue offsets exceed their budget. What one sweep learns of these two applies in the next.

use std::collections::BTreeMap;

use protocol::Str;
use types::TopicIdPartition;

use super::CommittedOffset;
use super::delete::tombstone;
use crate::group::classic::State;
use crate::group::entry::{Group, Membership};
use crate::group::io::{BoundsLookup, Message};
use crate::group::pending::Change;
use crate::group::turn::GroupTurn;
use crate::runtime::{GroupEventKind, WriteRecord};

/// The memory for overdue offsets in one coordinator, and about what a group and an offset take of it.
const OVERDUE_BYTES_MAX: usize = 4 << 20;
const GROUP_BYTES: usize = 1_200;
const OFFSET_BYTES: usize = 100;

/// The progress of the periodic sweep that checks all groups for expired offsets.
#[derive(Debug, Default)]
pub(crate) struct Sweep {
    /// When the sweep runs next, in monotonic microseconds. An unfinished sweep continues at once. None if there are no
    /// groups.
    pub next_at: Option<u64>,
    /// The last group that an unfinished sweep has checked.
    pub resume_after: Option<Str>,
    pub log_starts: BTreeMap<TopicIdPartition, i64>,
    /// The overdue offsets whose retention time began at this time or earlier are over the budget.
    evicted_until_ms: Option<i64>,
    /// The partitions with overdue offsets, and their topics.
    overdue_partitions: BTreeMap<TopicIdPartition, Str>,
    /// For each group with overdue offsets: when the last retention time began, and their size.
    overdue_groups: Vec<(i64, usize)>,
}

impl Sweep {
    /// Called after the last group.
    pub fn finish(&mut self, turn: &mut GroupTurn) {
        let mut groups = std::mem::take(&mut self.overdue_groups);
        groups.sort_unstable();
        let mut bytes = 0;
        let first_evicted = groups.iter().rfind(|(_, size)| {
            bytes += size;
            bytes > OVERDUE_BYTES_MAX
        });
        self.evicted_until_ms = first_evicted.map(|(since_ms, _)| *since_ms);
        self.log_starts.clear();
        let overdue = std::mem::take(&mut self.overdue_partitions);
        if !overdue.is_empty() {
            let partitions = overdue.into_iter().map(|(partition, topic)| (topic, partition)).collect();
            turn.effects.messages.push(Message::Lookup(BoundsLookup { group: None, partitions }));
        }
    }

    /// Whether an overdue offset stays.
    fn keeps(
        &mut self,
        (topic, partition): (&Str, i32),
        offset: i64,
        since_ms: i64,
        turn: &GroupTurn,
    ) -> bool {
        let Some(topic_id) = turn.topics.id(topic) else { return false };
        let id = TopicIdPartition { topic_id, partition };
        let is_useless = self.log_starts.get(&id).is_some_and(|start| offset < *start);
        if is_useless || self.evicted_until_ms.is_some_and(|until_ms| since_ms <= until_ms) {
            return false;
        }
        self.overdue_partitions.entry(id).or_insert_with(|| topic.clone());
        true
    }
}

/// The point from which an offset's retention time is measured: either when the offset was committed, or when its group
/// became empty (in milliseconds).
#[derive(Clone, Copy)]
enum RetentionStart {
    Commit,
    GroupEmpty(i64),
}

impl Group {
    /// Appends the tombstones of the expired offsets. Returns whether nothing is left of the group.
    pub fn expire(
        &mut self,
        id: &Str,
        sweep: &mut Sweep,
        records: &mut Vec<(WriteRecord, Change)>,
        turn: &mut GroupTurn,
    ) -> bool {
        if self.has_members() {
            self.last_member_ms = turn.clock.stamp(turn.now).wall_ms;
        }
        let Some(since) = self.retention_start() else { return false };
        let mut all_expired = true;
        let mut removed = Vec::new();
        let mut overdue = None;
        let mut kept = 0;
        let mut kept_overdue = 0;
        for (topic, partition, committed) in self.offsets.iter() {
            let mut expired = !self.is_subscribed_to(topic)
                && !self.has_pending_transactional_offset(topic, partition)
                && is_expired(committed, since, turn);
            if expired && turn.config.keeps_needed_offsets && committed.expire_timestamp_ms.is_none() {
                let since_ms = since.of(committed).max(self.last_member_ms);
                if !has_passed(since_ms, turn) {
                    expired = false;
                } else if sweep.keeps((topic, partition), committed.offset.0, since_ms, turn) {
                    expired = false;
                    let (latest_ms, bytes) = overdue.get_or_insert((since_ms, GROUP_BYTES));
                    kept_overdue += 1;
                    *latest_ms = since_ms.max(*latest_ms);
                    *bytes += OFFSET_BYTES + committed.metadata.len();
                }
            }
            all_expired &= expired;
            kept += usize::from(!expired);
            if expired {
                records.push(tombstone(id, topic, partition));
                removed.push((topic.clone(), partition, committed.offset.0));
            }
        }
        self.has_only_overdue_offsets = kept > 0 && kept == kept_overdue;
        sweep.overdue_groups.extend(overdue);
        if !removed.is_empty() {
            turn.report(id, GroupEventKind::OffsetsExpired(removed), false);
        }
        all_expired && self.pending_transactional_offsets.is_empty() && self.is_idle()
    }

    /// The point from which the retention time of this group's offsets is counted. `None` if no offset may expire now,
    /// because the group is rebalancing or its members' subscriptions are unknown.
    fn retention_start(&self) -> Option<RetentionStart> {
        let classic = match &self.membership {
            Membership::Classic(classic) => classic,
            Membership::Share(_) => return None,
            _ => return Some(RetentionStart::Commit),
        };
        if classic.protocol_type.is_none() {
            Some(RetentionStart::Commit)
        } else if classic.state == State::Empty {
            Some(classic.state_timestamp_ms.map_or(RetentionStart::Commit, RetentionStart::GroupEmpty))
        } else if classic.state == State::Stable && classic.subscribed_topics.is_some() {
            Some(RetentionStart::Commit)
        } else {
            None
        }
    }
}

impl RetentionStart {
    fn of(self, committed: &CommittedOffset) -> i64 {
        match self {
            RetentionStart::Commit => committed.commit_timestamp_ms,
            RetentionStart::GroupEmpty(since_ms) => since_ms,
        }
    }
}

fn is_expired(committed: &CommittedOffset, since: RetentionStart, turn: &GroupTurn) -> bool {
    match committed.expire_timestamp_ms {
        Some(expire_timestamp_ms) => turn.clock.expiry_ms(turn.now) >= expire_timestamp_ms,
        None => has_passed(since.of(committed), turn),
    }
}

/// Whether a retention time that began then is over.
fn has_passed(since_ms: i64, turn: &GroupTurn) -> bool {
    turn.clock.expiry_ms(turn.now).saturating_sub(since_ms) >= turn.config.offsets_retention_ms
}
