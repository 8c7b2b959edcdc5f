//! Compares the three indexes of a segment with its batches. An index has no checksum, and Kafka's releases have
//! chosen its entries in different ways. So an entry is wrong only if it would mislead a reader.

use std::collections::VecDeque;
use std::io;

use platform::FileSlice;
use records::Batch;
use types::Offset;

use super::time_index::TimeEntry;
use super::{AbortCheck, IndexEntry};
use crate::names::{OFFSET_INDEX, TIME_INDEX, TRANSACTION_INDEX};

/// The entries of an index at one moment. A worker can read them later.
#[derive(Default)]
pub(crate) struct IndexContent {
    pub(crate) written: Option<FileSlice>,
    pub(crate) unwritten: Vec<u8>,
}

impl IndexContent {
    pub(crate) fn size(&self) -> u64 {
        self.written.as_ref().map_or(0, |slice| slice.size) + self.unwritten.len() as u64
    }

    pub(crate) fn read(self) -> io::Result<Vec<u8>> {
        let mut bytes = self.written.map_or(Ok(Vec::new()), |slice| slice.read())?;
        bytes.extend(self.unwritten);
        Ok(bytes)
    }
}

pub(crate) struct IndexCheck {
    base: Offset,
    /// The indexes of offsets, times and transactions, until the first batch.
    unread: Option<[IndexContent; 3]>,
    /// The entries whose batches are yet to come.
    offsets: VecDeque<IndexEntry>,
    times: VecDeque<TimeEntry>,
    aborts: AbortCheck,
    /// The timestamp of the last time entry, if retention relies on it.
    last_timestamp: Option<i64>,
    is_closed: bool,
    /// The largest timestamps so far. Only Kafka counts the batches that the cleaner has emptied.
    max_timestamp: i64,
    max_timestamp_with_empty: i64,
    /// The suffix of the first index that was found wrong.
    damaged: Option<&'static str>,
}

impl IndexCheck {
    /// `is_closed` says that the time index has an entry for the largest timestamp.
    pub(crate) fn new(
        base: Offset,
        indexes: [IndexContent; 3],
        aborts: AbortCheck,
        is_closed: bool,
    ) -> IndexCheck {
        IndexCheck {
            base,
            unread: Some(indexes),
            offsets: VecDeque::new(),
            times: VecDeque::new(),
            aborts,
            last_timestamp: None,
            is_closed,
            max_timestamp: -1,
            max_timestamp_with_empty: -1,
            damaged: None,
        }
    }

    fn require(&mut self, is_right: bool, suffix: &'static str) {
        if !is_right {
            self.damaged.get_or_insert(suffix);
        }
    }

    fn read_indexes(&mut self) {
        let Some([offsets, times, aborts]) = self.unread.take() else { return };
        let aborts = self.read(aborts, TRANSACTION_INDEX);
        self.aborts.list(&aborts);
        let offsets = self.read(offsets, OFFSET_INDEX);
        self.offsets = without_padding(&offsets).iter().map(IndexEntry::decode).collect();
        let times = self.read(times, TIME_INDEX);
        self.times = without_padding(&times).iter().map(TimeEntry::decode).collect();
        // `Segment::max_timestamp` reads the batches if the index is padded.
        let is_padded = times.len() > 12 && times.ends_with(&[0; 12]);
        if !is_padded {
            self.last_timestamp = times.last_chunk().map(|last| TimeEntry::decode(last).timestamp);
        }
        let is_sorted = self.offsets.iter().is_sorted_by_key(|entry| entry.relative_offset);
        self.require(is_sorted, OFFSET_INDEX);
        let is_sorted = self.times.iter().is_sorted_by_key(|entry| entry.timestamp);
        self.require(is_sorted, TIME_INDEX);
    }

    fn read(&mut self, content: IndexContent, suffix: &'static str) -> Vec<u8> {
        let bytes = content.read();
        self.require(bytes.is_ok(), suffix);
        bytes.unwrap_or_default()
    }

    pub(crate) fn on_batch(&mut self, position: u32, batch: &Batch<'_>) {
        self.read_indexes();
        self.aborts.on_batch(batch);
        // Kafka has indexed a batch by its first offset, by its last, and by that of a later batch of the same write.
        while let Some(entry) = self.offsets.pop_front_if(|entry| entry.position <= position) {
            let offset = self.base.plus(entry.relative_offset.into());
            self.require(entry.position == position && offset >= batch.base_offset(), OFFSET_INDEX);
        }
        self.max_timestamp_with_empty = self.max_timestamp_with_empty.max(batch.max_timestamp());
        if batch.record_count() > 0 {
            self.max_timestamp = self.max_timestamp.max(batch.max_timestamp());
        }
        let last = batch.last_offset().0 - self.base.0;
        while let Some(entry) = self.times.pop_front_if(|entry| i64::from(entry.relative_offset) <= last) {
            self.require(entry.timestamp >= self.max_timestamp, TIME_INDEX);
        }
    }

    pub(crate) fn has_wrong_abort(&self) -> bool {
        self.aborts.has_wrong_entry()
    }

    /// Called after the last batch. Returns the suffix of a damaged index.
    pub(crate) fn finish(&mut self) -> Option<&'static str> {
        self.read_indexes();
        if !self.aborts.is_complete() {
            // Readers have to know of this one, whatever else is wrong.
            return Some(TRANSACTION_INDEX);
        }
        self.require(self.offsets.is_empty(), OFFSET_INDEX);
        let least = if self.is_closed { self.max_timestamp } else { -1 };
        let is_last_right =
            self.last_timestamp.is_none_or(|last| (least..=self.max_timestamp_with_empty).contains(&last));
        self.require(is_last_right && self.times.is_empty(), TIME_INDEX);
        self.damaged
    }
}

/// Kafka preallocates its indexes, and a crash can leave the zeros.
fn without_padding<const N: usize>(bytes: &[u8]) -> &[[u8; N]] {
    let entries = bytes.as_chunks().0;
    let count = entries.iter().rposition(|entry| *entry != [0; N]).map_or(0, |last| last + 1);
    &entries[..count]
}
