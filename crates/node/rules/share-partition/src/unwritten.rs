//! The changes that the share coordinator does not have yet. One write is in flight at a time, and the next one takes
//! all changes that were made meanwhile. A write can be repeated, because the coordinator keeps the later state of
//! each offset: the one with more deliveries, and then the one with the higher number.

use std::ops::Range;

use protocol::records::share::share_update_value::StateBatch;

/// The most batches in one write. They fill about 200 KB.
pub(crate) const WRITE_BATCHES_MAX: usize = 10_000;

/// Kafka's numbers of the stored states. A lock is never stored.
pub(crate) const AVAILABLE: i8 = 0;
pub(crate) const ACKNOWLEDGED: i8 = 2;
pub(crate) const ARCHIVING: i8 = 3;
pub(crate) const ARCHIVED: i8 = 4;

/// Counts the changes of a share partition that must be stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(u64);

/// The content of a WriteShareGroupState request.
#[derive(Clone, Debug, PartialEq)]
pub struct StateWrite {
    pub start_offset: i64,
    /// The number of complete offsets at or after the start offset.
    pub complete_count: i32,
    pub batches: Vec<StateBatch>,
}

#[derive(Debug, Default)]
pub(crate) struct Unwritten {
    batches: Vec<StateBatch>,
    pub latest: Version,
    pub written: Version,
    /// The version that the write in flight completes, and how many of `batches` it has.
    in_flight: Option<(Version, usize)>,
}

impl Unwritten {
    pub fn len(&self) -> usize {
        self.batches.len()
    }

    /// Asks for a write, although no offset has a new state.
    pub fn touch(&mut self) {
        self.latest.0 += 1;
    }

    pub fn add(&mut self, range: Range<i64>, delivery_state: i8, delivery_count: i16) {
        self.touch();
        let sent = self.in_flight.map_or(0, |(_, count)| count);
        let batch = StateBatch {
            first_offset: range.start,
            last_offset: range.end - 1,
            delivery_state,
            delivery_count,
        };
        match self.batches[sent..].last_mut() {
            Some(last)
                if last.last_offset + 1 == range.start
                    && (last.delivery_state, last.delivery_count) == (delivery_state, delivery_count) =>
            {
                last.last_offset = batch.last_offset;
            }
            _ => self.batches.push(batch),
        }
    }

    /// The batches of the next write. The start offset stands for all offsets below it, so a group that acknowledges in
    /// order writes no batches at all.
    pub fn begin(&mut self, start_offset: i64) -> Option<Vec<StateBatch>> {
        if self.in_flight.is_some() || self.written == self.latest {
            return None;
        }
        self.batches.retain_mut(|batch| {
            batch.first_offset = batch.first_offset.max(start_offset);
            batch.first_offset <= batch.last_offset
        });
        let count = self.batches.len().min(WRITE_BATCHES_MAX);
        let completed = if count == self.batches.len() { self.latest } else { self.written };
        self.in_flight = Some((completed, count));
        Some(self.batches[..count].to_vec())
    }

    pub fn end(&mut self, is_stored: bool) {
        debug_assert!(self.in_flight.is_some(), "a write ends once");
        if let Some((version, count)) = self.in_flight.take().filter(|_| is_stored) {
            debug_assert!((self.written..=self.latest).contains(&version), "versions are stored in order");
            self.written = version;
            self.batches.drain(..count);
        }
    }
}
