//! Acquisition: chooses the records of a ShareFetch and locks them. The oldest available records come first. The log
//! is read batch by batch, so a response has only batches with an acquired record.

use std::ops::Range;

use protocol::Str;
use protocol::messages::share_fetch_response::AcquiredRecords;

use crate::partition::SharePartition;
use crate::spans::{State, Status};
use crate::unwritten::{ARCHIVED, WRITE_BATCHES_MAX};

/// With delays, no further records enter a share partition that has this many spans. They take about 40 MB.
const SPANS_MAX: usize = 250_000;

/// A batch of the log, or offsets that have no batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    pub offsets: Range<i64>,
    pub size: u64,
    /// True for offsets that no consumer gets: markers, aborted records, and offsets that compaction has removed.
    pub is_hidden: bool,
    /// True for the marker that ends hidden records. Kafka's consumers expect to acknowledge it as a gap, so it is
    /// delivered although it is hidden, but only once: it must never reach the delivery limit.
    pub is_abort_marker: bool,
}

/// The records that the group may read.
pub trait Log {
    /// The batch that has this offset. `None` ends the acquisition.
    fn batch_at(&mut self, offset: i64) -> Option<Batch>;

    /// The records among `offsets` whose time has not come, each with that time in monotonic microseconds. The
    /// offsets lie in the last batch of `batch_at`. `None` ends the acquisition.
    fn delays(&mut self, offsets: Range<i64>) -> Option<Vec<(i64, u64)>>;

    /// The records among `offsets` that have a key, each with the hash of that key, but at most `count_max` of them.
    /// The offsets lie in the last batch of `batch_at`. `None` ends the acquisition.
    fn keys(&mut self, offsets: Range<i64>, count_max: usize) -> Option<Vec<(i64, u64)>>;

    /// Adds the last batch of `batch_at` to the response.
    fn include(&mut self);
}

/// What a ShareFetch still wants. Each partition subtracts what it gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Demand {
    pub records: i64,
    pub bytes: u64,
    /// An acquired range ends with the first batch that brings it to this many offsets.
    pub range_size: i64,
    /// True if `records` is a strict limit (KIP-1206). Otherwise the last batch is acquired whole.
    pub is_strict: bool,
    /// False while the response is empty. Its first batch may be larger than `bytes`.
    pub has_records: bool,
}

impl Demand {
    pub fn is_met(&self) -> bool {
        self.records <= 0 || self.bytes == 0
    }
}

/// The records that one acquisition has chosen so far.
#[derive(Default)]
struct Choice {
    parts: Vec<(Range<i64>, Status)>,
    ranges: Vec<AcquiredRecords>,
    count: i64,
    /// The end of the last batch in the response.
    included_end: i64,
    /// Set if the first record is suspect: the offsets that may accompany it, and how many of them.
    suspects: Option<(Range<i64>, i64)>,
    /// Whether the records are past the delivery limit.
    is_failing: bool,
}

impl SharePartition {
    /// The offset at which the next acquisition begins. `None` if the limit of locks allows none.
    pub fn next_offset(&self) -> Option<i64> {
        let offset = self.spans.next_available(self.spans.start()).0.start;
        if self.lock_capacity_at(offset, 0) <= 0 {
            return None;
        }
        match &self.key_order {
            Some(order) if offset >= order.end => {
                (!order.is_full()).then(|| self.spans.next_unfinished(order.end))
            }
            _ => Some(offset),
        }
    }

    /// Locks records for a member. Returns their offsets in ascending order.
    pub fn acquire(
        &mut self,
        member_id: &Str,
        demand: &mut Demand,
        log: &mut dyn Log,
        now_us: u64,
    ) -> Vec<AcquiredRecords> {
        let (mut choice, mut from) = (Choice::default(), self.spans.start());
        while let Some(next) = self.choose(from, &mut choice, demand, log) {
            from = next;
        }
        let until_us = self.settings.lock_end_us(now_us);
        let mut ranges = choice.ranges.iter().peekable();
        for (part, mut status) in choice.parts {
            debug_assert!(status.state == State::Available, "only an available record is acquired");
            while ranges.next_if(|range| range.last_offset < part.start).is_some() {}
            if let Some(range) = ranges.peek().filter(|_| status.delivery_count == 0) {
                status.first_delivery = range.first_offset..range.last_offset + 1;
            }
            self.redelivery_count +=
                if status.delivery_count > 0 { part.end.abs_diff(part.start) } else { 0 };
            status.delivery_count = status.delivery_count.saturating_add(1);
            status.state = State::Acquired { member: member_id.clone(), until_us };
            self.spans.set(part, status);
        }
        choice.ranges
    }

    /// Looks at the first available offsets at or after `from` that lie in one batch. Returns where to continue.
    fn choose(
        &mut self,
        from: i64,
        choice: &mut Choice,
        demand: &mut Demand,
        log: &mut dyn Log,
    ) -> Option<i64> {
        let (mut available, status) = self.spans.next_available(from.max(self.spans.start()));
        let capacity = self.lock_capacity_at(available.start, choice.count).min(demand.records);
        let is_in_response = available.start < choice.included_end;
        if capacity <= 0 && (demand.is_strict || !is_in_response) {
            return None;
        }
        if let Some(order) = &self.key_order {
            if available.start >= order.end {
                self.read_keys(log)?;
                return Some(available.start);
            }
            available.end = available.end.min(order.end);
            let blocked = order.waiting_run(available.clone());
            if !blocked.is_empty() {
                self.spans.set(blocked.clone(), status.with(State::Blocked));
                return Some(blocked.end);
            }
            available.end = order.first_waiting(available.clone()).unwrap_or(available.end);
        }
        let allowed = self.allowance(&status, choice)?;
        let batch = log.batch_at(available.start)?;
        let mut part = available.start..available.end.min(batch.offsets.end);
        if batch.is_hidden && !(batch.is_abort_marker && status.delivery_count == 0) {
            self.complete(part.clone(), ARCHIVED, status.delivery_count);
            return Some(part.end);
        }
        if !is_in_response && demand.has_records && batch.size > demand.bytes {
            return None;
        }
        let count = if demand.is_strict { allowed.min(capacity) } else { allowed };
        if self.settings.has_delivery_times && status.delivery_count == 0 && self.delay(part.clone(), log)? {
            return Some(part.start);
        }
        part.end = part.end.min(part.start.saturating_add(count));
        if !is_in_response {
            log.include();
            (demand.bytes, demand.has_records) = (demand.bytes.saturating_sub(batch.size), true);
            choice.included_end = batch.offsets.end;
        }
        demand.records -= part.end - part.start;
        let end = part.end;
        choice.add(part, status, (!is_in_response && !demand.is_strict).then_some(demand.range_size));
        Some(end)
    }

    /// Reads the keys of the next batch that has unfinished records.
    fn read_keys(&mut self, log: &mut dyn Log) -> Option<()> {
        let order = self.key_order.as_mut().filter(|order| !order.is_full())?;
        let from = self.spans.next_unfinished(order.end);
        let batch = log.batch_at(from)?;
        let count_max = order.capacity();
        let keys = if batch.is_hidden { Vec::new() } else { log.keys(from..batch.offsets.end, count_max)? };
        let end = keys.get(count_max - 1).map_or(batch.offsets.end, |(last, _)| last + 1);
        for (offset, key) in keys {
            if self.spans.next_unfinished(offset) == offset {
                order.add(offset, key);
            }
        }
        order.end = end;
        Some(())
    }

    /// Delays the records whose time has not come. Returns whether there are any.
    fn delay(&mut self, offsets: Range<i64>, log: &mut dyn Log) -> Option<bool> {
        let delays = log.delays(offsets)?;
        for &(offset, until_us) in &delays {
            self.spans.set(offset..offset + 1, Status::NEW.with(State::Delayed { until_us }));
        }
        Some(!delays.is_empty())
    }

    /// How many records from `offset` on the limit of locks allows, after `chosen` records that are not locked yet.
    ///
    /// Kafka limits the distance from the start offset. With delays that would let a delayed record hold up all others,
    /// so only the locks count.
    fn lock_capacity_at(&self, offset: i64, chosen: i64) -> i64 {
        let (spans, is_new) = (&self.spans, offset >= self.spans.end());
        match self.settings.has_delays() || self.has_failing_records() {
            _ if self.unwritten.len() > WRITE_BATCHES_MAX => 0,
            true if is_new && spans.len() >= SPANS_MAX => 0,
            true => self.settings.locks_max - spans.acquired_count - chosen,
            false if is_new => self.settings.locks_max - (offset - spans.start()),
            false => i64::MAX,
        }
    }

    /// How many records with this status may join the choice. `None` if none may.
    ///
    /// One record that makes consumers fail must not use up the deliveries of its neighbours. So suspect records come
    /// without others, in groups that halve with each delivery, and alone in their last delivery.
    fn allowance(&self, status: &Status, choice: &mut Choice) -> Option<i64> {
        let (limit, suspect) = (self.settings.delivery_limit, self.settings.suspect_delivery_count());
        let is_failing = self.settings.retries_for_ever && status.delivery_count >= limit;
        if choice.count == 0 {
            choice.is_failing = is_failing;
        }
        if is_failing || choice.is_failing {
            let left = self.failing_together_max - choice.count;
            return (is_failing && choice.is_failing && left > 0).then_some(left);
        }
        let is_last = limit > 2 && status.delivery_count >= limit - 1;
        if status.delivery_count >= suspect && (choice.suspects.is_none() || is_last) {
            if choice.count > 0 {
                return None;
            }
            let together = &status.first_delivery;
            let halved = (together.end - together.start) >> (status.delivery_count - suspect + 1).min(62);
            choice.suspects = Some((together.clone(), if is_last { 1 } else { halved.max(1) }));
        }
        match &choice.suspects {
            None => Some(i64::MAX),
            Some((together, count)) => {
                (*together == status.first_delivery && choice.count < *count).then(|| count - choice.count)
            }
        }
    }
}

impl Choice {
    /// Adds offsets. They extend the last range if they can, unless that range has `range_size` offsets.
    fn add(&mut self, part: Range<i64>, status: Status, range_size: Option<i64>) {
        self.count += part.end - part.start;
        let (last_offset, delivery_count) = (part.end - 1, status.delivery_count.saturating_add(1));
        let extended = self.ranges.last_mut().filter(|last| {
            (last.last_offset + 1, last.delivery_count) == (part.start, delivery_count)
                && range_size.is_none_or(|size| part.start - last.first_offset < size)
        });
        let Some(range) = extended else {
            self.ranges.push(AcquiredRecords { first_offset: part.start, last_offset, delivery_count });
            return self.parts.push((part, status));
        };
        range.last_offset = last_offset;
        match self.parts.last_mut().filter(|(_, last)| *last == status) {
            Some((last, _)) => last.end = part.end,
            None => self.parts.push((part, status)),
        }
    }
}
