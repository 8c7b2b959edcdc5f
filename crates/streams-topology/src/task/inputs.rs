//! The input partitions of a task, and the choice of the next record: the one whose partition's head has the lowest time.

use std::collections::VecDeque;

use super::{Task, offset_metadata};
use crate::topology::Decoder;
use crate::{ConsumerRecord, Error, Result, Stage, TaskContext, TimestampExtractor, TopicPartition};

/// A partition that a task reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Input {
    /// The partition.
    pub partition: TopicPartition,
    /// The group's committed offset and its metadata.
    pub committed: Option<(i64, String)>,
}

pub(super) struct Queue {
    pub partition: TopicPartition,
    slot: usize,
    decoder: Box<dyn Decoder>,
    extractor: TimestampExtractor,
    records: VecDeque<ConsumerRecord>,
    /// The time of the first record, once the decoder holds it.
    head_time: Option<i64>,
    /// When the first record became the head. Of two heads with the same time, the older one goes first.
    turn: u64,
    /// The offset after the records that the task was given.
    position: Option<i64>,
    last_epoch: Option<i32>,
    lag: Option<i64>,
    /// When the task stops waiting for this empty partition.
    pub idle_deadline: Option<i64>,
    pub partition_time: i64,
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
        while self.head_time.is_none()
            && let Some(record) = self.records.front()
        {
            let time = self
                .decoder
                .decode(record)
                .map(|()| self.extractor.extract(record, self.decoder.head(), self.partition_time, cx.now));
            if let Ok(Ok(time @ 0..)) = time {
                self.decoder.head().set_timestamp(time);
                self.head_time = Some(time);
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
    }

    /// Whether the task must wait for this empty partition.
    fn is_awaited(&mut self, now: i64, idle_ms: i64) -> bool {
        if self.lag.is_none_or(|lag| lag > 0) {
            self.idle_deadline = None;
            return true;
        }
        now < *self.idle_deadline.get_or_insert(now.saturating_add(idle_ms))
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
            head_time: None,
            turn: 0,
            position: committed.as_ref().map(|(offset, _)| *offset),
            last_epoch: None,
            lag: None,
            idle_deadline: None,
            partition_time,
            prepared: committed.clone(),
            committed,
        });
        Ok(())
    }

    /// Forgets a partition and its buffered records.
    pub fn remove_input(&mut self, partition: &TopicPartition) {
        self.queues.retain(|queue| queue.partition != *partition);
    }

    /// Buffers the next records of an input. Those of other partitions are ignored.
    pub fn add_records(
        &mut self,
        partition: &TopicPartition,
        records: impl IntoIterator<Item = ConsumerRecord>,
    ) {
        self.turns += 1;
        let Some(queue) = self.queues.iter_mut().find(|queue| queue.partition == *partition) else { return };
        let buffered = queue.records.len();
        if buffered == 0 {
            queue.turn = self.turns;
        }
        queue.records.extend(records);
        if let Some(last) = queue.records.back().filter(|_| queue.records.len() > buffered) {
            (queue.position, queue.idle_deadline) = (Some(last.offset.saturating_add(1)), None);
        }
    }

    /// Says where the reader stands after all records that the task was given, and how many offsets the partition has
    /// beyond that. The task waits for an empty input until its lag is known to be 0.
    pub fn set_position(&mut self, partition: &TopicPartition, next_offset: i64, lag: Option<i64>) {
        if let Some(queue) = self.queues.iter_mut().find(|queue| queue.partition == *partition) {
            let after_buffer = queue.records.back().map_or(0, |last| last.offset.saturating_add(1));
            (queue.position, queue.lag) = (Some(next_offset.max(after_buffer)), lag);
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
        let (mut skipped, mut must_wait, mut lacks_input) = (0, false, false);
        let mut next: Option<&mut Queue> = None;
        for queue in &mut self.queues {
            skipped += queue.decode_head(&mut self.cx)?;
            if queue.head_time.is_none() {
                lacks_input = true;
                must_wait |= idle_ms >= 0 && queue.is_awaited(self.cx.now, idle_ms);
            } else if next
                .as_ref()
                .is_none_or(|next| (queue.head_time, queue.turn) < (next.head_time, next.turn))
            {
                next = Some(queue);
            }
        }
        let Some((time, queue)) =
            next.filter(|_| !must_wait).and_then(|queue| Some((queue.head_time.take()?, queue)))
        else {
            return Ok(skipped);
        };
        self.turns += 1;
        (queue.turn, queue.partition_time) = (self.turns, queue.partition_time.max(time));
        self.cx.stream_time = self.cx.stream_time.max(time);
        self.cx.metrics.count_record(self.cx.now.saturating_sub(time), lacks_input);
        queue.enter_head(&mut self.cx);
        self.cx.send(queue.decoder.head(), None)?;
        Ok(skipped + 1)
    }
}
