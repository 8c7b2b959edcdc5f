//! The `.timeindex` file. Each entry holds the largest timestamp seen so far, and the last offset of the batch that
//! contains this timestamp. The entries are sorted by timestamp.

use types::Offset;

use super::entry_file::EntryFile;
use super::folder::Folder;
use crate::error::Result;
use crate::names;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeEntry {
    pub(crate) timestamp: i64,
    pub(crate) relative_offset: u32,
}

impl TimeEntry {
    pub(super) fn decode(bytes: &[u8; 12]) -> TimeEntry {
        let [a, b, c, d, e, f, g, h, i, j, k, l] = *bytes;
        TimeEntry {
            timestamp: i64::from_be_bytes([a, b, c, d, e, f, g, h]),
            relative_offset: u32::from_be_bytes([i, j, k, l]),
        }
    }

    fn is_zero(self) -> bool {
        self.timestamp == 0 && self.relative_offset == 0
    }

    fn encode(self) -> [u8; 12] {
        let [a, b, c, d, e, f, g, h] = self.timestamp.to_be_bytes();
        let [i, j, k, l] = self.relative_offset.to_be_bytes();
        [a, b, c, d, e, f, g, h, i, j, k, l]
    }
}

#[derive(Debug)]
pub(crate) struct TimeIndex {
    pub(crate) entries: EntryFile<12>,
    /// The timestamp of the last entry: -1 if the index is empty, `None` until the entry has been read.
    last_timestamp: Option<i64>,
}

impl TimeIndex {
    pub(crate) fn empty(base: Offset) -> TimeIndex {
        TimeIndex { entries: EntryFile::empty(base, names::TIME_INDEX), last_timestamp: Some(-1) }
    }

    pub(crate) fn unread(base: Offset) -> TimeIndex {
        TimeIndex { entries: EntryFile::unread(base, names::TIME_INDEX), last_timestamp: None }
    }

    /// Reads the last entry. Must be called before `maybe_append`.
    pub(crate) fn prepare(&mut self, folder: &Folder) -> Result<()> {
        if self.last_timestamp.is_none() {
            self.last_timestamp = Some(self.last(folder)?.map_or(-1, |last| last.timestamp));
        }
        Ok(())
    }

    /// Appends an entry if the timestamp is larger than the last one. -1 means no timestamp.
    pub(crate) fn maybe_append(&mut self, timestamp: i64, relative_offset: u32) {
        if self.last_timestamp.is_some_and(|last| timestamp > last) {
            self.entries.append(TimeEntry { timestamp, relative_offset }.encode());
            self.last_timestamp = Some(timestamp);
        }
    }

    /// The last entry whose timestamp is at or below `timestamp`.
    pub(crate) fn floor(&mut self, folder: &Folder, timestamp: i64) -> Result<Option<TimeEntry>> {
        let after =
            self.entries.partition_point(folder, |entry| TimeEntry::decode(entry).timestamp <= timestamp)?;
        match after.checked_sub(1) {
            Some(at) => Ok(self.entries.get(folder, at)?.as_ref().map(TimeEntry::decode)),
            None => Ok(None),
        }
    }

    pub(crate) fn last(&mut self, folder: &Folder) -> Result<Option<TimeEntry>> {
        Ok(self.entries.last(folder)?.as_ref().map(TimeEntry::decode))
    }

    /// Whether the file ends with zeros instead of entries. Kafka preallocates its indexes, and a power loss can undo
    /// their trimming, even after a clean shutdown (KAFKA-20979). Only a first entry can really be zero.
    pub(crate) fn is_padded(&mut self, folder: &Folder) -> Result<bool> {
        Ok(self.entries.len(folder)? > 1 && self.last(folder)?.is_some_and(TimeEntry::is_zero))
    }

    /// Removes the entries at or above the offset.
    pub(crate) fn truncate_to(&mut self, folder: &Folder, relative_offset: u32) -> Result<()> {
        let before = |entry: &[u8; 12]| TimeEntry::decode(entry).relative_offset < relative_offset;
        let count = self.entries.partition_point(folder, before)?;
        self.entries.truncate(folder, count)?;
        self.last_timestamp = None;
        self.prepare(folder)
    }

    /// Truncates the index at the first entry that is out of order or not below `below_offset`.
    pub(crate) fn truncate_to_valid(&mut self, folder: &Folder, below_offset: u32) -> Result<()> {
        let mut last = TimeEntry { timestamp: -1, relative_offset: 0 };
        self.entries.truncate_to_valid(folder, |entry| {
            let entry = TimeEntry::decode(entry);
            let rises = entry.timestamp > last.timestamp && entry.relative_offset >= last.relative_offset;
            last = entry;
            rises && !entry.is_zero() && entry.relative_offset < below_offset
        })?;
        self.last_timestamp = None;
        self.prepare(folder)
    }
}
