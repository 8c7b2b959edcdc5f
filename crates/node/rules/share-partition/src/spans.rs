//! The states of all offsets from the start offset to the end offset, as spans of offsets that have the same state.
//! The spans have no holes, and equal neighbours are joined. Only `insert` and `remove` change them, and these two keep
//! the indexes and the counts right.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use protocol::Str;

/// Times are in monotonic microseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Available,
    Delayed {
        until_us: u64,
    },
    /// Waits for an earlier record of its key.
    Blocked,
    Acquired {
        member: Str,
        until_us: u64,
    },
    Archiving,
    /// Kafka's ACKNOWLEDGED and ARCHIVED, which differ only in the stored state.
    Complete,
}

/// What the offsets of a span have in common.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Status {
    pub state: State,
    pub delivery_count: i16,
    /// The offsets that were first delivered together. Suspect records are delivered in fractions of it.
    pub first_delivery: Range<i64>,
}

impl Status {
    pub const NEW: Status = Status { state: State::Available, delivery_count: 0, first_delivery: 0..0 };
    pub const COMPLETE: Status = Status { state: State::Complete, delivery_count: 0, first_delivery: 0..0 };

    pub fn with(&self, state: State) -> Status {
        Status { state, delivery_count: self.delivery_count, first_delivery: self.first_delivery.clone() }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Spans {
    /// All offsets below are complete.
    start: i64,
    /// All offsets from here on are `Status::NEW`.
    end: i64,
    /// The end and the status of each span, by its first offset.
    by_first: BTreeMap<i64, (i64, Status)>,
    available: BTreeSet<i64>,
    archiving: BTreeSet<i64>,
    /// When each lock and each delay ends, with the first offset of its span.
    timers: BTreeSet<(u64, i64)>,
    pub acquired_count: i64,
    pub delayed_count: i64,
    pub complete_count: i64,
}

impl Spans {
    pub fn starting_at(start: i64) -> Spans {
        Spans { start, end: start, ..Spans::default() }
    }

    pub fn start(&self) -> i64 {
        self.start
    }

    pub fn end(&self) -> i64 {
        self.end
    }

    pub fn len(&self) -> usize {
        self.by_first.len()
    }

    /// The parts of the spans that lie in `range`.
    pub fn within(&self, range: Range<i64>) -> impl Iterator<Item = (Range<i64>, &Status)> {
        let from = self.by_first.range(..=range.start).next_back().map_or(range.start, |(first, _)| *first);
        let spans = self.by_first.range(from..range.end.max(from));
        spans
            .map(move |(first, (end, status))| (range.start.max(*first)..range.end.min(*end), status))
            .filter(|(part, _)| !part.is_empty())
    }

    /// The first available offsets at or after `from`. After the last span, these are all further offsets.
    pub fn next_available(&self, from: i64) -> (Range<i64>, Status) {
        let around = self.available.range(..from).next_back();
        let mut spans = around.into_iter().chain(self.available.range(from..)).map(|first| self.at(*first));
        match spans.find(|(range, _)| range.end > from) {
            Some((range, status)) => (range.start.max(from)..range.end, status.clone()),
            None => (self.end.max(from)..i64::MAX, Status::NEW),
        }
    }

    /// The first offset at or after `from` that is not complete.
    pub fn next_unfinished(&self, from: i64) -> i64 {
        let from = from.max(self.start);
        // Complete neighbours are joined, so there is at most one span to skip.
        match self.within(from..i64::MAX).next() {
            Some((complete, status)) if status.state == State::Complete => complete.end,
            _ => from,
        }
    }

    pub fn archiving(&self) -> impl Iterator<Item = (Range<i64>, &Status)> {
        self.archiving.iter().map(|first| self.at(*first))
    }

    /// The lock or the delay that ends first.
    pub fn next_timer(&self) -> Option<(u64, Range<i64>, &Status)> {
        let (at_us, first) = self.timers.first()?;
        let (range, status) = self.at(*first);
        Some((*at_us, range, status))
    }

    fn at(&self, first: i64) -> (Range<i64>, &Status) {
        let (end, status) = &self.by_first[&first];
        (first..*end, status)
    }

    /// Gives the offsets a new status, and moves the start offset over complete offsets.
    pub fn set(&mut self, range: Range<i64>, status: Status) {
        let range = range.start.max(self.start)..range.end;
        if range.is_empty() {
            return;
        }
        if range.start > self.end {
            self.set(self.end..range.start, Status::NEW);
        }
        self.split_at(range.start);
        self.split_at(range.end);
        while let Some((&first, _)) = self.by_first.range(range.clone()).next() {
            self.remove(first);
        }
        self.end = self.end.max(range.end);
        let joined = self.join_neighbours(range, &status);
        match joined.start == self.start && status.state == State::Complete {
            true => self.start = joined.end,
            false => self.insert(joined, status),
        }
        debug_assert!(
            self.by_first.first_key_value().map_or(self.end, |(first, _)| *first) == self.start,
            "the spans begin at the start offset"
        );
        debug_assert!(
            self.acquired_count + self.delayed_count + self.complete_count <= self.end - self.start,
            "an offset is counted once"
        );
    }

    /// Removes the neighbours of `range` that have this status. Returns the range that includes them.
    fn join_neighbours(&mut self, mut range: Range<i64>, status: &Status) -> Range<i64> {
        if let Some((&first, (_, before))) = self.by_first.range(..range.start).next_back()
            && before == status
        {
            self.remove(first);
            range.start = first;
        }
        if self.by_first.get(&range.end).is_some_and(|(_, after)| after == status) {
            range.end = self.remove(range.end).0;
        }
        range
    }

    fn split_at(&mut self, offset: i64) {
        if let Some((&first, &(end, _))) = self.by_first.range(..offset).next_back()
            && end > offset
        {
            let (_, status) = self.remove(first);
            self.insert(first..offset, status.clone());
            self.insert(offset..end, status);
        }
    }

    fn insert(&mut self, range: Range<i64>, status: Status) {
        debug_assert!(
            self.start <= range.start && range.start < range.end && range.end <= self.end,
            "a span is a nonempty part of the whole"
        );
        self.index(&range, &status.state, true);
        self.by_first.insert(range.start, (range.end, status));
    }

    fn remove(&mut self, first: i64) -> (i64, Status) {
        let (end, status) = self.by_first.remove(&first).expect("the caller has found the span");
        self.index(&(first..end), &status.state, false);
        (end, status)
    }

    fn index(&mut self, range: &Range<i64>, state: &State, adds: bool) {
        let count = if adds { range.end - range.start } else { range.start - range.end };
        match state {
            State::Available => toggle(&mut self.available, range.start, adds),
            State::Blocked => {}
            State::Archiving => toggle(&mut self.archiving, range.start, adds),
            State::Complete => self.complete_count += count,
            State::Delayed { until_us } => {
                self.delayed_count += count;
                toggle(&mut self.timers, (*until_us, range.start), adds);
            }
            State::Acquired { until_us, .. } => {
                self.acquired_count += count;
                toggle(&mut self.timers, (*until_us, range.start), adds);
            }
        }
    }
}

fn toggle<T: Ord>(set: &mut BTreeSet<T>, value: T, adds: bool) {
    let is_changed = if adds { set.insert(value) } else { set.remove(&value) };
    debug_assert!(is_changed, "an index has each of its spans once");
}
