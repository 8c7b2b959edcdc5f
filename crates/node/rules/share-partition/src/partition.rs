//! The share partition: how it is loaded and stored, and what happens to records without a request of their consumer.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use protocol::Str;
use protocol::records::share::share_update_value::StateBatch;

use crate::key_order::{KeyOrder, SlowestKey};
use crate::settings::Settings;
use crate::spans::{Spans, State, Status};
use crate::unwritten::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE, StateWrite, Unwritten, Version};

/// The state of one partition for one share group. Times are in monotonic microseconds.
#[derive(Debug)]
pub struct SharePartition {
    pub settings: Settings,
    pub(crate) spans: Spans,
    pub(crate) unwritten: Unwritten,
    pub(crate) key_order: Option<Box<KeyOrder>>,
    pub(crate) redelivery_count: u64,
    /// The end of the last record that was kept although it has reached the delivery limit.
    failing_end: i64,
    /// How many such records may be delivered together. Each success adds one, and a failure resets it. So a poison
    /// record comes alone, and a backlog after an outage does not.
    pub(crate) failing_together_max: i64,
}

/// A member with the number of records that it holds, and how many of them were delivered before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    pub member: Str,
    pub acquired: i64,
    pub redelivered: i64,
}

/// A record that the group has given up, and that waits for its dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    pub offset: i64,
    pub delivery_count: i16,
}

/// The numbers of offsets in each state, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sizes {
    /// From the start offset to the last offset that has a state.
    pub in_flight: i64,
    pub spans: i64,
    pub acquired: i64,
    pub delayed: i64,
    pub complete: i64,
}

/// Whether a stored state has records that wait for their dead letters.
pub fn has_dead_letters(batches: &[StateBatch]) -> bool {
    batches.iter().any(|batch| batch.delivery_state == ARCHIVING)
}

impl SharePartition {
    /// Restores a share partition from its stored state. Offsets between the batches have never been acknowledged or
    /// released. The time of a release is not stored, so its delay starts again.
    pub fn load(
        settings: Settings,
        start_offset: i64,
        batches: &[StateBatch],
        now_us: u64,
    ) -> SharePartition {
        let spans = Spans::starting_at(start_offset.max(0));
        let mut partition = SharePartition {
            settings,
            spans,
            unwritten: Unwritten::default(),
            key_order: settings.orders_keys.then(Box::default),
            redelivery_count: 0,
            failing_end: 0,
            failing_together_max: 1,
        };
        for batch in batches {
            let range = batch.first_offset.max(0)..batch.last_offset.saturating_add(1);
            let delivery_count = batch.delivery_count.max(0);
            let stored = Status { state: State::Archiving, delivery_count, first_delivery: range.clone() };
            let status = match batch.delivery_state {
                ACKNOWLEDGED | ARCHIVED => Status::COMPLETE,
                ARCHIVING => stored,
                _ => stored.with(partition.state_before_retry(&range, delivery_count, now_us)),
            };
            partition.spans.set(range, status);
        }
        partition
    }

    /// Applies new settings. A record stops waiting if its kind of delay, or the order of keys, is switched off.
    pub fn reconfigure(&mut self, settings: Settings) {
        if settings.orders_keys != self.settings.orders_keys {
            self.key_order = settings.orders_keys.then(Box::default);
            self.unblock(0..i64::MAX);
        }
        self.settings = settings;
        for (range, status) in self.select(0..i64::MAX, |state| matches!(state, State::Delayed { .. })) {
            let still_waits = if status.delivery_count == 0 {
                settings.has_delivery_times
            } else {
                settings.retry_at_us(status.delivery_count, 0).is_some()
            };
            if !still_waits {
                self.spans.set(range, status.with(State::Available));
            }
        }
    }

    /// All records below this offset are complete.
    pub fn start_offset(&self) -> i64 {
        self.spans.start()
    }

    pub fn sizes(&self) -> Sizes {
        let spans = &self.spans;
        Sizes {
            in_flight: spans.end() - spans.start(),
            spans: spans.len() as i64,
            acquired: spans.acquired_count,
            delayed: spans.delayed_count,
            complete: spans.complete_count,
        }
    }

    /// The deliveries since `load` that were not the first of their record.
    pub fn redelivery_count(&self) -> u64 {
        self.redelivery_count
    }

    /// Whether an unfinished record may have reached the delivery limit.
    pub fn has_failing_records(&self) -> bool {
        self.failing_end > self.spans.start()
    }

    /// The first unfinished record that has had twice the deliveries of the limit, with its delivery count.
    pub fn first_poison_record(&self) -> Option<(i64, i16)> {
        let mut spans = self.spans.within(0..self.failing_end);
        let (range, status) =
            spans.find(|(_, status)| status.delivery_count >= 2 * self.settings.delivery_limit)?;
        Some((range.start, status.delivery_count))
    }

    /// `None` unless a record waits for an earlier one of its key, or the look-ahead is used up.
    pub fn slowest_key(&self) -> Option<SlowestKey> {
        self.key_order.as_ref()?.slowest_key()
    }

    /// The members that hold records, beginning with the one that holds most.
    pub fn holders(&self) -> Vec<Holder> {
        let mut by_member = BTreeMap::new();
        for (range, status) in self.spans.within(0..i64::MAX) {
            let State::Acquired { member, .. } = &status.state else { continue };
            let new = || Holder { member: member.clone(), acquired: 0, redelivered: 0 };
            let holder = by_member.entry(member).or_insert_with(new);
            holder.acquired += range.end - range.start;
            holder.redelivered += if status.delivery_count > 1 { range.end - range.start } else { 0 };
        }
        let mut holders: Vec<Holder> = by_member.into_values().collect();
        holders.sort_by_key(|holder| Reverse(holder.acquired));
        holders
    }

    /// Whether the stored state says everything, so that the share partition can be dropped and loaded again. A load
    /// finds the delivery times again, and restarts the retry delays.
    pub fn is_at_rest(&self) -> bool {
        self.is_stored(self.version()) && self.spans.acquired_count == 0 && !self.has_dead_letters()
    }

    /// The version that includes all changes so far.
    pub fn version(&self) -> Version {
        self.unwritten.latest
    }

    pub fn is_stored(&self, version: Version) -> bool {
        version <= self.unwritten.written
    }

    /// Asks for a write of the start offset, and returns the version that includes it.
    pub fn store_start_offset(&mut self) -> Version {
        self.unwritten.touch();
        self.version()
    }

    /// The next write, unless one is in flight or nothing has changed. `end_write` must follow.
    pub fn begin_write(&mut self) -> Option<StateWrite> {
        let start_offset = self.spans.start();
        let batches = self.unwritten.begin(start_offset)?;
        let complete_count = i32::try_from(self.spans.complete_count).unwrap_or(i32::MAX);
        Some(StateWrite { start_offset, complete_count, batches })
    }

    /// Ends the write in flight. If it has failed, the next write has its changes again.
    pub fn end_write(&mut self, is_stored: bool) {
        self.unwritten.end(is_stored);
        let Some(order) = &mut self.key_order else { return };
        for offset in order.on_stored(self.unwritten.written) {
            self.unblock(offset..offset + 1);
        }
    }

    /// When to call `on_timer`.
    pub fn next_deadline(&self) -> Option<u64> {
        self.spans.next_timer().map(|(at_us, ..)| at_us)
    }

    /// Ends the locks and the delays that are due. Returns the number of offsets whose lock has ended.
    pub fn on_timer(&mut self, now_us: u64) -> u64 {
        let mut unlocked = 0;
        while let Some((_, range, status)) = self.spans.next_timer().filter(|(at_us, ..)| *at_us <= now_us) {
            let status = status.clone();
            if matches!(status.state, State::Delayed { .. }) {
                self.spans.set(range, status.with(State::Available));
            } else {
                unlocked += range.end.abs_diff(range.start);
                self.release(range, &status, now_us);
            }
        }
        unlocked
    }

    /// Releases all records of a member whose session has ended.
    pub fn release_all(&mut self, member_id: &str, now_us: u64) {
        let is_held = |state: &State| matches!(state, State::Acquired { member, .. } if member == member_id);
        for (range, status) in self.select(0..i64::MAX, is_held) {
            self.release(range, &status, now_us);
        }
    }

    /// Gives up the records that retention has deleted. With dead letters, a consumer can still reject such a record.
    pub fn on_log_start(&mut self, log_start_offset: i64) {
        if log_start_offset <= self.spans.start() {
            return;
        }
        if let Some(order) = &mut self.key_order {
            order.end = order.end.max(log_start_offset);
        }
        let has_dead_letters = self.settings.has_dead_letters;
        let is_given_up = |state: &State| match state {
            State::Available | State::Delayed { .. } | State::Blocked => true,
            State::Acquired { .. } => !has_dead_letters,
            State::Archiving | State::Complete => false,
        };
        let mut deleted = self.select(0..log_start_offset, is_given_up);
        deleted.push((self.spans.end()..log_start_offset, Status::NEW));
        for (range, status) in deleted.into_iter().filter(|(range, _)| !range.is_empty()) {
            self.complete(range, ARCHIVED, status.delivery_count);
        }
    }

    pub fn has_dead_letters(&self) -> bool {
        self.spans.archiving().next().is_some()
    }

    /// The records that wait for a dead letter, by offset. A letter may be written when the current `version` is
    /// stored. Before that, a crash could bring its record back.
    pub fn dead_letters(&self) -> impl Iterator<Item = DeadLetter> {
        self.spans.archiving().flat_map(|(range, status)| {
            let delivery_count = status.delivery_count;
            range.map(move |offset| DeadLetter { offset, delivery_count })
        })
    }

    /// Archives records whose dead letters are committed, or are no longer wanted.
    pub fn archive(&mut self, offsets: Range<i64>) {
        for (range, status) in self.select(offsets, |state| *state == State::Archiving) {
            self.complete(range, ARCHIVED, status.delivery_count);
        }
    }

    pub(crate) fn select(
        &self,
        range: Range<i64>,
        is_wanted: impl Fn(&State) -> bool,
    ) -> Vec<(Range<i64>, Status)> {
        let wanted = self.spans.within(range).filter(|(_, status)| is_wanted(&status.state));
        wanted.map(|(range, status)| (range, status.clone())).collect()
    }

    pub(crate) fn complete(&mut self, range: Range<i64>, stored_state: i8, delivery_count: i16) {
        self.unwritten.add(range.clone(), stored_state, delivery_count);
        if let Some(order) = &mut self.key_order {
            order.on_complete(range.clone(), self.unwritten.latest);
        }
        self.spans.set(range, Status::COMPLETE);
    }

    fn unblock(&mut self, offsets: Range<i64>) {
        for (range, status) in self.select(offsets, |state| *state == State::Blocked) {
            self.spans.set(range, status.with(State::Available));
        }
    }

    /// Ends a delivery that has failed.
    pub(crate) fn release(&mut self, range: Range<i64>, status: &Status, now_us: u64) {
        debug_assert!(matches!(status.state, State::Acquired { .. }), "only an acquired record is released");
        if status.delivery_count >= self.settings.delivery_limit && !self.settings.retries_for_ever {
            return self.give_up(range, status);
        }
        self.unwritten.add(range.clone(), AVAILABLE, status.delivery_count);
        let state = self.state_before_retry(&range, status.delivery_count, now_us);
        self.spans.set(range, status.with(state));
    }

    pub(crate) fn give_up(&mut self, range: Range<i64>, status: &Status) {
        debug_assert!(matches!(status.state, State::Acquired { .. }), "only an acquired record is given up");
        if !self.settings.has_dead_letters {
            return self.complete(range, ARCHIVED, status.delivery_count);
        }
        self.unwritten.add(range.clone(), ARCHIVING, status.delivery_count);
        self.spans.set(
            range,
            Status { state: State::Archiving, delivery_count: status.delivery_count, ..Status::NEW },
        );
    }

    fn state_before_retry(&mut self, range: &Range<i64>, delivery_count: i16, now_us: u64) -> State {
        if self.settings.retries_for_ever && delivery_count >= self.settings.delivery_limit {
            self.failing_end = self.failing_end.max(range.end);
            self.failing_together_max = 1;
        }
        let retry_at_us = self.settings.retry_at_us(delivery_count, now_us);
        retry_at_us.map_or(State::Available, |until_us| State::Delayed { until_us })
    }
}
