//! The input partitions of a task, with their buffered records. `streams_rules::order` chooses the next one.

use std::collections::VecDeque;

use streams_rules::order::{Head, Next};

use super::{Task, offset_metadata};
use crate::topology::Decoder;
use crate::{
    ConsumerRecord, Error, Result, Stage, TaskContext, TimestampExtractor, TopicPartition, catch_panic,
};

/// A partition that a task reads.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Input {
    /// The partition.
    pub partition: TopicPartition,
    /// The group's committed offset and its metadata.
    pub committed: Option<(i64, String)>,
}

impl Input {
    /// Whether a task has written this metadata of a committed offset, in Rust or on the JVM.
    pub fn is_task_metadata(metadata: &str) -> bool {
        offset_metadata::decode(metadata).is_some()
    }
}

pub(super) struct Queue {
    pub partition: TopicPartition,
    slot: usize,
    decoder: Box<dyn Decoder>,
    extractor: TimestampExtractor,
    records: VecDeque<ConsumerRecord>,
    /// It has a time once the decoder holds the first record.
    pub head: Head,
    /// The offset after the records that the task was given.
    position: Option<i64>,
    last_epoch: Option<i32>,
    pub committed: Option<(i64, String)>,
    /// What the last `prepare_commit` has returned.
    pub prepared: Option<(i64, String)>,
}

impl Queue {
    /// The offset of the first record that is not processed, and a leader epoch for it.
    pub fn next_offset(&self) -> Option<(i64, Option<i32>)> {
        match self.records.front() {
            Some(record) => Some((record.offset, record.leader_epoch)),
            None => Some((self.position?, self.last_epoch)),
        }
    }

    /// Decodes the first record, and skips those that are dropped. Returns the number of skipped records.
    fn decode_head(&mut self, cx: &mut TaskContext) -> Result<usize> {
        let mut skipped = 0;
        while self.head.time.is_none()
            && let Some(record) = self.records.front()
        {
            let time = self.decoder.decode(record).map(|()| {
                catch_panic(|| {
                    self.extractor.extract(record, self.decoder.head(), self.head.partition_time, cx.now)
                })
            });
            if let Ok(Ok(time @ 0..)) = time {
                self.decoder.head().set_timestamp(time);
                self.head.time = Some(time);
                break;
            }
            self.enter_head(cx);
            match time {
                Ok(Ok(_)) => cx.drop_record("its timestamp is negative"),
                Ok(Err(error)) => return Err(cx.fail(Stage::Deserialization, error)),
                Err(error) => cx.handle(Stage::Deserialization, error.into())?,
            }
            skipped += 1;
        }
        Ok(skipped)
    }

    /// Takes the first record out, and makes it the context's current one.
    fn enter_head(&mut self, cx: &mut TaskContext) {
        let record = self.records.pop_front().expect("the caller has seen the head");
        self.last_epoch = record.leader_epoch;
        cx.record.set_metadata(&self.partition.topic, self.partition.partition, record.offset);
        (cx.record.timestamp, cx.record.headers) = (record.timestamp, record.headers);
        (cx.source_bytes, cx.current, cx.has_new_work) = ((record.key, record.value), self.slot, true);
        cx.displaced = None;
    }
}

impl Task {
    /// Adds a partition to an active task, for example of a new topic that matches a pattern. A known one is left as it is.
    pub fn add_input(&mut self, Input { partition, committed }: Input) -> Result<()> {
        if self.queue(&partition).is_some() {
            return Ok(());
        }
        let slot =
            self.plan.source_of(&partition.topic).and_then(|node| self.nodes.binary_search(&node).ok());
        let source = slot.and_then(|slot| Some((slot, self.plan.topology.nodes[self.nodes[slot]].source()?)));
        let Some((slot, source)) = source else {
            return Err(Error::Usage(format!("no source of task {} reads {}", self.cx.id, partition.topic)));
        };
        let extractor = match &source.timestamps {
            _ if self.plan.is_internal(&partition.topic) => TimestampExtractor::FailOnInvalid,
            own => own.as_ref().unwrap_or(&self.cx.config.timestamps).clone(),
        };
        let metadata = committed.as_ref().and_then(|(_, metadata)| offset_metadata::decode(metadata));
        let (partition_time, saved_times) = metadata.unwrap_or((-1, Default::default()));
        self.cx.stream_time = self.cx.stream_time.max(partition_time);
        for (name, time) in saved_times {
            let saved = self.cx.saved_times.entry(name).or_insert(time);
            *saved = time.max(*saved);
        }
        self.queues.push(Queue {
            partition,
            slot,
            decoder: (source.make)(),
            extractor,
            records: VecDeque::new(),
            head: Head::new(partition_time),
            position: committed.as_ref().map(|(offset, _)| *offset),
            last_epoch: None,
            prepared: committed.clone(),
            committed,
        });
        Ok(())
    }

    /// Buffers the next records of an input. Those of other partitions are ignored.
    pub fn add_records(
        &mut self,
        partition: &TopicPartition,
        records: impl IntoIterator<Item = ConsumerRecord>,
    ) {
        let Some(queue) = self.queues.iter_mut().find(|queue| queue.partition == *partition) else { return };
        let buffered = queue.records.len();
        queue.records.extend(records);
        if let Some(last) = queue.records.back().filter(|_| queue.records.len() > buffered) {
            queue.position = Some(last.offset.saturating_add(1));
            if buffered == 0 {
                self.order.on_filled(&mut queue.head);
            }
        }
    }

    /// Says where the reader stands after all records that the task was given, and how many offsets the partition has
    /// beyond that. The task waits for an empty input until its lag is known to be 0.
    pub fn set_position(&mut self, partition: &TopicPartition, next_offset: i64, lag: Option<i64>) {
        if let Some(queue) = self.queues.iter_mut().find(|queue| queue.partition == *partition) {
            let after_buffer = queue.records.back().map_or(0, |last| last.offset.saturating_add(1));
            (queue.position, queue.head.lag) = (Some(next_offset.max(after_buffer)), lag);
        }
    }

    /// The number of an input's records that wait.
    pub fn buffered(&self, partition: &TopicPartition) -> usize {
        self.queue(partition).map_or(0, |queue| queue.records.len())
    }

    pub(super) fn has_records(&self) -> bool {
        self.queues.iter().any(|queue| !queue.records.is_empty())
    }

    fn queue(&self, partition: &TopicPartition) -> Option<&Queue> {
        self.queues.iter().find(|queue| queue.partition == *partition)
    }

    /// Processes the next record, unless the task must wait. Returns how many records left the buffers.
    pub(super) fn process_next(&mut self) -> Result<usize> {
        let idle_ms = if self.cx.id.is_global() { -1 } else { self.cx.config.max_task_idle_ms };
        let mut skipped = 0;
        for queue in &mut self.queues {
            skipped += queue.decode_head(&mut self.cx)?;
        }
        let heads = self.queues.iter_mut().map(|queue| &mut queue.head);
        let Some(Next { input, time, is_enforced }) = self.order.next(heads, self.cx.now, idle_ms) else {
            return Ok(skipped);
        };
        let queue = &mut self.queues[input];
        self.cx.stream_time = self.cx.stream_time.max(time);
        self.cx.metrics.count_record(self.cx.now.saturating_sub(time), is_enforced);
        queue.enter_head(&mut self.cx);
        self.cx.send(queue.decoder.head(), None)?;
        Ok(skipped + 1)
    }
}
