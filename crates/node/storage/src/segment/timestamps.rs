//! The timestamps of a segment, by which it is rolled, searched and deleted.

use records::{HEADER_SIZE, Header};
use types::Offset;

use super::{Folder, Scan, Scanned, Segment, Window};
use crate::error::{AtPath, ReadError, Result};
use crate::names::LOG;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimestampOffset {
    /// -1 if there is no timestamp.
    pub(crate) timestamp: i64,
    /// The last offset of the batch with this timestamp.
    pub(crate) offset: Offset,
}

impl Segment {
    /// The largest timestamp of the segment's records. Read from the time index if it is not known yet.
    pub(crate) fn max_timestamp(&mut self, folder: &Folder) -> Result<TimestampOffset> {
        if let Some(largest) = self.max_timestamp {
            return Ok(largest);
        }
        let largest = if self.time_index.is_padded(folder)? {
            // With the timestamp 0, retention would delete the segment at once.
            self.scan_for_max_timestamp(folder)?
        } else if let Some(last) = self.time_index.last(folder)? {
            self.is_max_unconfirmed = true;
            TimestampOffset { timestamp: last.timestamp, offset: self.base.plus(last.relative_offset.into()) }
        } else {
            TimestampOffset { timestamp: -1, offset: self.base }
        };
        self.max_timestamp = Some(largest);
        Ok(largest)
    }

    /// Compares the time index's largest timestamp with its batch. If it is too low, raises it and returns false.
    pub(crate) fn confirm_max_timestamp(&mut self, folder: &Folder) -> Result<bool> {
        let indexed = self.max_timestamp(folder)?;
        let is_right = !self.is_max_unconfirmed || self.size == 0 || self.confirms(folder, indexed)?;
        if !is_right {
            // The header may be the damaged one.
            let scanned = self.scan_for_max_timestamp(folder)?;
            self.max_timestamp = Some(if scanned.timestamp > indexed.timestamp { scanned } else { indexed });
        }
        self.is_max_unconfirmed = false;
        Ok(is_right)
    }

    /// Whether the batch that an entry of the time index points to exists, and has no later timestamp.
    pub(crate) fn confirms(&mut self, folder: &Folder, entry: TimestampOffset) -> Result<bool> {
        let found = match self.find_batch(folder, entry.offset) {
            Ok(Some(found)) => found,
            Err(ReadError::Storage(error)) => return Err(error),
            _ => return Ok(false),
        };
        let path = folder.file_path(self.base, LOG);
        let end = self.size.into();
        let window = &mut Window::of_size(HEADER_SIZE);
        let mut scan = Scan { file: self.file(folder)?, window, end, verify: false };
        Ok(match scan.batch_at(found.position.into()).at_path(|| path)? {
            Scanned::Batch(header) => header.record_count() == 0 || header.max_timestamp() <= entry.timestamp,
            _ => false,
        })
    }

    fn scan_for_max_timestamp(&mut self, folder: &Folder) -> Result<TimestampOffset> {
        let mut largest = TimestampOffset { timestamp: -1, offset: self.base };
        let path = folder.file_path(self.base, LOG);
        let end = self.size.into();
        let mut window = Window::for_headers();
        let mut scan = Scan { file: self.file(folder)?, window: &mut window, end, verify: false };
        let mut position = 0;
        while let Scanned::Batch(header) = scan.batch_at(position).at_path(|| path.clone())? {
            if header.record_count() > 0 && header.max_timestamp() > largest.timestamp {
                largest = TimestampOffset { timestamp: header.max_timestamp(), offset: header.last_offset() };
            }
            position += header.size() as u64;
        }
        Ok(largest)
    }

    /// Forgets the largest timestamp, for a caller that passes all batches to `raise_max_timestamp`.
    pub(crate) fn clear_max_timestamp(&mut self) {
        self.max_timestamp = Some(TimestampOffset { timestamp: -1, offset: self.base });
    }

    /// Corrects the largest timestamp if the time index has lost its entry for this batch. The next flush adds the entry.
    pub(crate) fn raise_max_timestamp(&mut self, folder: &Folder, header: &Header<'_>) -> Result<()> {
        let timestamp = header.max_timestamp();
        if header.record_count() > 0 && timestamp > self.max_timestamp(folder)?.timestamp {
            self.max_timestamp = Some(TimestampOffset { timestamp, offset: header.last_offset() });
        }
        Ok(())
    }

    /// The largest timestamp, or the modification time of the file if the records have no timestamp.
    pub(crate) fn max_timestamp_or_modified(&mut self, folder: &Folder) -> Result<i64> {
        match self.max_timestamp(folder)?.timestamp {
            -1 => self.modified_ms(folder),
            timestamp => Ok(timestamp),
        }
    }

    pub(crate) fn modified_ms(&self, folder: &Folder) -> Result<i64> {
        let path = folder.file_path(self.base, LOG);
        folder.file_system.modified_ms(&path).at_path(|| path)
    }

    /// False if the segment has only batches that the cleaner has emptied.
    pub(crate) fn has_records(&mut self, folder: &Folder) -> Result<bool> {
        if self.max_timestamp(folder)?.timestamp >= 0 {
            return Ok(true);
        }
        let path = folder.file_path(self.base, LOG);
        let end = self.size.into();
        let mut window = Window::for_headers();
        let mut scan = Scan { file: self.file(folder)?, window: &mut window, end, verify: false };
        let mut position = 0;
        loop {
            match scan.batch_at(position).at_path(|| path.clone())? {
                Scanned::Batch(header) if header.record_count() == 0 => position += header.size() as u64,
                Scanned::End => return Ok(false),
                _ => return Ok(true),
            }
        }
    }

    /// The largest timestamp of the first batch. The segment's age is counted from it.
    pub(crate) fn first_timestamp(&mut self, folder: &Folder) -> Result<Option<i64>> {
        if self.first_timestamp.is_none() && self.size > 0 {
            let base = self.base;
            let end = self.size.into();
            let mut header = [0; HEADER_SIZE];
            let read = self.file(folder)?.read_at(&mut header, 0).at_path(|| folder.file_path(base, LOG))?;
            let header = header.get(..read).unwrap_or_default();
            self.first_timestamp = match Header::parse(header) {
                Ok(Some(header)) if header.size() as u64 <= end => Some(header.max_timestamp()),
                _ => Some(-1),
            };
        }
        Ok(self.first_timestamp.filter(|timestamp| *timestamp >= 0))
    }
}
