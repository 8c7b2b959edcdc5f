//! Where the task reads one partition, and what it does when the source no longer has that place: the topic was created
//! again, retention has deleted records that were not copied, or a new leader has lost records that were.
//!
//! The consumer has no reset policy of its own, because it would pass over such a gap without a word.

use std::sync::Arc;

use client::{Consumer, ConsumerRecord, EARLIEST, LATEST, OffsetReset, Uuid};
use connect_api::{Gauge, Health, SourceContext, SourceOffset, TopicPartition};
use serde_json::Value as Json;

use crate::flow::now_ms;
use crate::positions::OFFSET;

/// The member of a source offset that tells a topic from an earlier one of its name. Java's MirrorMaker ignores it.
const TOPIC_ID: &str = "topic_id";
/// The leader epoch and the offset of the last record that was read, which reveal a truncation after a restart.
const READ_EPOCH: &str = "read_epoch";
const READ_OFFSET: &str = "read_offset";

/// The time at which `auto.offset.reset` begins to read.
pub fn reset_time(reset: OffsetReset) -> Option<i64> {
    match reset {
        OffsetReset::Earliest => Some(EARLIEST),
        OffsetReset::Latest => Some(LATEST),
        OffsetReset::By(age) => Some(now_ms().saturating_sub_unsigned(age.as_millis() as u64).max(0)),
        OffsetReset::None => None,
    }
}

/// The epoch to check a stored offset with. It says nothing once a user has moved the offset ahead, or has removed the
/// topic's id to continue on another cluster.
fn stored_epoch(stored: &SourceOffset) -> Option<i32> {
    let applies = stored.get(TOPIC_ID).is_some() && stored.get_i64(OFFSET)? <= stored.get_i64(READ_OFFSET)?;
    stored.get_i64(READ_EPOCH).filter(|_| applies)?.try_into().ok()
}

pub struct Cursor {
    pub partition: TopicPartition,
    /// `None` before the first metadata, and with brokers that have no ids.
    topic_id: Option<Uuid>,
    /// A broker whose metadata is behind may still name this one.
    former_topic_id: Option<Uuid>,
    /// The members that the source offsets of one poll share.
    template: Option<SourceOffset>,
    /// The offset of the last copied record, while the stored offset lacks the topic's id or is beyond a truncation.
    last_to_store: Option<i64>,
    /// Where the consumer was after the last poll. It stays while the consumer looks for a new place.
    next: Option<i64>,
    /// The time at which the consumer looks for a new place.
    seeking: Option<i64>,
    missed_offsets: Gauge,
    health: Health,
    /// `connect-mirror-maker` runs the task.
    is_dedicated: bool,
}

impl Cursor {
    pub fn new(partition: TopicPartition, missed_offsets: Gauge, context: &SourceContext) -> Cursor {
        Cursor {
            partition,
            topic_id: None,
            former_topic_id: None,
            template: None,
            last_to_store: None,
            next: None,
            seeking: None,
            missed_offsets,
            health: context.health().clone(),
            // That command names each connector after its class.
            is_dedicated: &*context.connector == "MirrorSourceConnector",
        }
    }

    pub fn topic(&self) -> &Arc<str> {
        &self.partition.topic
    }

    pub fn start(&mut self, stored: Option<SourceOffset>, reset: OffsetReset, consumer: &mut Consumer) {
        let last = stored.as_ref().and_then(|stored| stored.get_i64(OFFSET)).filter(|last| *last >= 0);
        let Some(last) = last else {
            if let Some(time) = reset_time(reset) {
                self.seek(time, consumer);
            }
            return;
        };
        let next = last.saturating_add(1);
        self.next = Some(next);
        consumer.seek_with_epoch(&self.partition, next, stored.as_ref().and_then(stored_epoch));
        match stored.and_then(|stored| stored.get(TOPIC_ID)?.as_str()?.parse().ok()) {
            Some(id) => self.set_topic_id(id),
            None => self.last_to_store = Some(last),
        }
    }

    /// Must be called with the last polled record, before `offset` is called for any of them.
    pub fn on_read(&mut self, last: &ConsumerRecord) {
        let (Some(id), Some(epoch)) = (self.topic_id, last.leader_epoch) else { return };
        let id = Json::from(id.to_string());
        let members = [(TOPIC_ID, id), (READ_EPOCH, epoch.into()), (READ_OFFSET, last.offset.into())];
        self.template = Some(SourceOffset::new(members));
    }

    /// The source offset of a record.
    pub fn offset(&self, offset: i64) -> SourceOffset {
        match &self.template {
            Some(template) => template.with_number(OFFSET, offset),
            None => SourceOffset::number(OFFSET, offset),
        }
    }

    /// The offset that must replace the stored one, once. A quiet topic would otherwise never get it.
    pub fn take_corrected_offset(&mut self) -> Option<SourceOffset> {
        self.topic_id?;
        self.last_to_store.take().map(|last| self.offset(last))
    }

    /// Returns false if the topic is a new one. The consumer then reads it from its start.
    pub fn check_topic(&mut self, id: Uuid, consumer: &mut Consumer) -> bool {
        if id.is_zero() || [self.topic_id, self.former_topic_id].contains(&Some(id)) {
            return true;
        }
        self.former_topic_id = self.topic_id;
        self.set_topic_id(id);
        if self.former_topic_id.is_none() {
            return true;
        }
        let topic = self.topic();
        let text = format_args!(
            "The topic {topic} was deleted and created again. Its copy gets all new records after the old ones. Records \
             of the old topic that were not copied by then are lost."
        );
        self.report_gap(&format!("new topic {topic}"), text);
        self.next = None;
        self.last_to_store = None;
        self.seek(EARLIEST, consumer);
        false
    }

    /// The consumer has lost the position of some partition. Returns false if it is this one's, and `reset` has no other.
    pub fn on_out_of_range(&mut self, reset: OffsetReset, consumer: &mut Consumer) -> bool {
        if let Some(offset) = consumer.truncation_offset(&self.partition) {
            if reset == OffsetReset::None {
                return false;
            }
            self.continue_at_truncation(offset, consumer);
        }
        if consumer.position(&self.partition).is_some() {
            return true;
        }
        let Some(time) = self.seeking.or(reset_time(reset)) else { return false };
        self.seek(time, consumer);
        true
    }

    /// The consumer has reached this offset: that of a poll's first record, and its position after the poll.
    pub fn on_position(&mut self, offset: i64) {
        let before = self.next.replace(offset);
        let (Some(_), Some(expected)) = (self.seeking.take(), before) else { return };
        let partition = &self.partition;
        if offset > expected {
            self.missed_offsets.add((offset - expected) as f64);
            let text = format_args!(
                "The offsets {expected} to {} of {partition} were deleted before they were copied. Give the topic a \
                 longer retention, or the connector more tasks.",
                offset - 1
            );
            self.report_gap(&format!("gap {partition}"), text);
        } else if offset < expected {
            let text = format_args!(
                "{partition} no longer reaches offset {expected}: it has lost records, or was created again. The task \
                 copies it from offset {offset} on, so the copy may have records twice."
            );
            self.report_gap(&format!("shortened {partition}"), text);
        }
    }

    fn continue_at_truncation(&mut self, offset: i64, consumer: &mut Consumer) {
        let partition = &self.partition;
        let text = format_args!(
            "{partition} has lost its records from offset {offset} on. The copy keeps those that it already has, and \
             gets the records that have taken their offsets after them."
        );
        self.report_gap(&format!("shortened {partition}"), text);
        consumer.seek(partition, offset);
        self.next = Some(offset);
        self.last_to_store = (offset > 0).then(|| offset - 1);
    }

    fn report_gap(&self, key: &str, text: impl std::fmt::Display) {
        if self.is_dedicated {
            // Without a REST API, an operator could never acknowledge a gap.
            self.health.warn(key, text);
        } else {
            self.health.report_gap(key, text);
        }
    }

    fn seek(&mut self, time: i64, consumer: &mut Consumer) {
        self.seeking = Some(time);
        consumer.seek_to_time(&self.partition, time);
    }

    fn set_topic_id(&mut self, id: Uuid) {
        self.topic_id = Some(id);
        self.template = Some(SourceOffset::new([(TOPIC_ID, id.to_string())]));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_that_a_user_has_moved_ahead_or_to_another_cluster_has_no_epoch() {
        let stored = SourceOffset::new([(READ_EPOCH, 3), (READ_OFFSET, 10), (OFFSET, 10)]);
        assert_eq!(stored_epoch(&stored), None);
        let stored = stored.with_members(Arc::new(SourceOffset::new([(TOPIC_ID, "a")]).to_json()));
        let epochs = [9, 10, 11].map(|offset| stored_epoch(&stored.with_number(OFFSET, offset)));
        assert_eq!(epochs, [Some(3), Some(3), None]);
    }
}
