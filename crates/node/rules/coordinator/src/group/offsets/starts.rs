//! Start offsets, which keep a group from skipping records in partitions where it has not committed (decision 0047).
//!
//! A partition that has appeared after the group's first member starts at 0. One that is empty when a member asks for
//! its offset starts at its end. No record is before either offset, so they are right for every `auto.offset.reset`.
//! A group that commits gets them as ordinary commits. Any other group may want only the tail, so it gets the first
//! kind for a few minutes, and the second kind not at all.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::Str;
use types::{LeaderEpoch, Offset, TopicIdPartition, Uuid};

use super::commit::offset_record;
use super::{CommittedOffset, is_committing, partitions_with_offsets};
use crate::group::entry::{Group, Membership};
use crate::group::io::{BoundsLookup, Message};
use crate::group::pending::{Change, Completion};
use crate::group::turn::GroupTurn;

/// How long a group without commits gets the start of a new partition: the clients' `max.poll.interval.ms`.
const OFFER_MS: i32 = 300_000;
/// Keeps a batch far below any commonly used `max.message.bytes`.
const RECORDS_PER_WRITE: usize = 500;

#[derive(Debug, Default)]
pub(crate) struct Starts {
    /// When the group's first member joined, in monotonic microseconds.
    since_us: Option<u64>,
    /// The starts that are not stored, by topic and partition.
    unstored: BTreeMap<(Str, i32), Start>,
}

#[derive(Debug)]
struct Start {
    topic_id: Uuid,
    offset: i64,
    /// Until when OffsetFetch returns it.
    offered_until_us: Option<u64>,
}

impl Starts {
    pub fn since(since_us: u64) -> Starts {
        Starts { since_us: Some(since_us), unstored: BTreeMap::new() }
    }
}

impl Group {
    /// Whether the next member is the first. A group without commits begins again with each restart.
    pub fn awaits_first_member(&self) -> bool {
        self.starts.since_us.is_none() || self.is_idle() && self.offsets.is_empty()
    }

    /// Whether members subscribe or have subscribed, as opposed to consumers that assign their partitions.
    pub fn is_of_subscribers(&self) -> bool {
        match &self.membership {
            Membership::Classic(classic) => classic.uses_consumer_protocol(),
            Membership::Consumer(_) | Membership::Streams(_) => true,
            Membership::None | Membership::Share(_) => false,
        }
    }

    fn has_subscriber_of(&self, topic: &str) -> bool {
        self.is_of_subscribers() && self.has_members() && self.is_subscribed_to(topic)
    }

    fn has_offset(&self, topic: &str, topic_id: Uuid, partition: i32) -> bool {
        self.offsets.get(topic, partition).is_some_and(|committed| committed.belongs_to(Some(topic_id)))
    }

    /// The offset that OffsetFetch returns in place of none.
    pub(super) fn offered_start(&self, topic: &Str, topic_id: Option<Uuid>, partition: i32) -> Option<i64> {
        let start = self.starts.unstored.get(&(topic.clone(), partition))?;
        let applies = start.offered_until_us.is_some() && topic_id == Some(start.topic_id);
        (applies && self.has_subscriber_of(topic)).then_some(start.offset)
    }

    /// Called before OffsetFetch is answered for these partitions.
    pub fn find_starts(&mut self, id: &Str, partitions: Vec<(Str, i32)>, turn: &mut GroupTurn) {
        let Some(since_us) = self.starts.since_us else { return };
        let mut unknown = BTreeMap::new();
        for (topic, partition) in partitions {
            let Some(topic_id) = turn.topics.id(&topic) else { continue };
            if self.has_offset(&topic, topic_id, partition)
                || !self.has_subscriber_of(&topic)
                || !turn.topics.has_partition(&topic, partition)
                || turn.topics.is_copy(&topic)
            {
                continue;
            }
            let key = (topic.detached(), partition);
            if let Some(start) = self.starts.unstored.get_mut(&key).filter(|start| start.topic_id == topic_id)
            {
                start.offered_until_us.take_if(|until_us| turn.is_due(*until_us) && self.offsets.is_empty());
            } else if turn
                .topics
                .first_new_partition(&topic, since_us)
                .is_some_and(|first| first <= partition)
            {
                let offered_until_us = Some(turn.after_ms(OFFER_MS));
                self.starts.unstored.insert(key, Start { topic_id, offset: 0, offered_until_us });
            } else {
                unknown.insert(TopicIdPartition { topic_id, partition }, key.0);
            }
        }
        if !unknown.is_empty() {
            let partitions = unknown.into_iter().map(|(partition, topic)| (topic, partition)).collect();
            turn.effects
                .messages
                .push(Message::Lookup(BoundsLookup { group: Some(id.detached()), partitions }));
        }
        self.store_starts(id, turn);
    }

    pub fn start_empty_partitions(
        &mut self,
        id: &Str,
        bounds: &[(TopicIdPartition, Range<i64>)],
        turn: &mut GroupTurn,
    ) {
        for (TopicIdPartition { topic_id, partition }, log) in bounds {
            if log.is_empty()
                && let Some(topic) = turn.topics.name(*topic_id)
                && self.has_subscriber_of(&topic)
            {
                let start = Start { topic_id: *topic_id, offset: log.end, offered_until_us: None };
                self.starts.unstored.insert((topic, *partition), start);
            }
        }
        self.store_starts(id, turn);
    }

    /// Starts the group in the added partitions of the topics in which it has offsets, also while it is stopped.
    pub fn start_added_partitions(&mut self, id: &Str, turn: &mut GroupTurn) {
        let Some(since_us) = self.starts.since_us else { return };
        if !self.is_of_subscribers() {
            return;
        }
        for (topic, committed) in self.offsets.topics() {
            if let Some(first @ 1..) = turn.topics.first_new_partition(topic, since_us)
                && let Some(topic_id) = turn.topics.id(topic)
                && committed.iter().any(|(_, committed)| committed.belongs_to(Some(topic_id)))
                && !turn.topics.is_copy(topic)
            {
                for partition in first..turn.topics.partition_count(topic).unwrap_or(0) {
                    let start = Start { topic_id, offset: 0, offered_until_us: Some(u64::MAX) };
                    self.starts.unstored.insert((topic.clone(), partition), start);
                }
            }
        }
        self.store_starts(id, turn);
    }

    /// Writes the starts if the group commits. A start stays until an offset is stored, because a write can fail and a
    /// transaction can abort.
    pub fn store_starts(&mut self, id: &Str, turn: &mut GroupTurn) {
        if self.starts.unstored.is_empty() || self.offsets.is_empty() && !is_committing(id, turn.writes) {
            return;
        }
        // The group may be about to be deleted, and a start would bring it back.
        let is_removal =
            |change: &Change| matches!(change, Change::OffsetRemoved { group, .. } if group == id);
        if turn.writes.iter().flat_map(|write| &write.changes).any(is_removal) {
            return;
        }
        let mut unstored = std::mem::take(&mut self.starts.unstored);
        unstored.retain(|(topic, partition), start| {
            let has_offsets = self.offsets.topics().any(|(name, _)| name == topic);
            turn.topics.id(topic) == Some(start.topic_id)
                && !self.has_offset(topic, start.topic_id, *partition)
                && (has_offsets || self.has_subscriber_of(topic))
        });
        // A start must never overwrite a commit, not even one that is still on its way.
        let taken = partitions_with_offsets(id, self, turn.writes);
        let mut records = Vec::new();
        for ((topic, partition), start) in
            unstored.iter().filter(|((topic, index), _)| !taken.contains(&(topic, *index)))
        {
            let offset = CommittedOffset {
                offset: Offset(start.offset),
                leader_epoch: LeaderEpoch::NONE,
                metadata: Str::default(),
                commit_timestamp_ms: turn.clock.stamp(turn.now).wall_ms,
                expire_timestamp_ms: None,
                topic_id: start.topic_id,
                record_offset: Offset(-1),
            };
            records.push(offset_record(id, topic, *partition, offset));
        }
        self.starts.unstored = unstored;
        while !records.is_empty() {
            turn.write(
                records.split_off(records.len().saturating_sub(RECORDS_PER_WRITE)),
                Completion::Nothing,
            );
        }
    }

    /// Called when the partition's offset is deleted, so that its start does not come back.
    pub fn forget_start(&mut self, topic: &Str, partition: i32) {
        self.starts.unstored.remove(&(topic.clone(), partition));
    }
}
