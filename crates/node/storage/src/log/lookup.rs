//! Finds records by timestamp.

use std::sync::Arc;

use records::Batch;
use types::{LeaderEpoch, Offset};

use super::Log;
use crate::error::{AtPath, ReadError};
use crate::names::LOG;
use crate::segment::{Scan, Scanned, TimestampOffset, Window};

/// A record that was found by its timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampAndOffset {
    pub timestamp: i64,
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
}

/// The record to look for.
#[derive(Clone, Copy)]
enum TimestampSearch {
    /// The first record whose timestamp is this one or later.
    AtOrAfter(i64),
    /// The first record with exactly this timestamp. Used to find the record with the log's largest timestamp.
    Exactly(i64),
}

impl Log {
    /// The first record with at least this timestamp, or `None`. The record may be above the high watermark or the last
    /// stable offset, so the caller compares its offset with them.
    pub fn offset_for_timestamp(
        &mut self,
        timestamp: i64,
    ) -> std::result::Result<Option<TimestampAndOffset>, ReadError> {
        let mut previous = i64::MAX;
        for index in 0..self.segments.len() {
            let (segment, folder) = self.segment(index)?;
            if segment.size == 0 && segment.trust.damage.is_none() {
                continue;
            }
            let mut largest = segment.max_timestamp_or_modified(folder)?;
            // A confirmation costs a seek, so only a timestamp that is out of order gets one.
            if largest < previous.min(timestamp) {
                largest = self.confirmed_max_timestamp(index)?;
            }
            previous = largest;
            if largest < timestamp {
                continue;
            }
            let from = self.offset_before_time(index, timestamp)?;
            if let Some(found) = self.search_segment(index, from, TimestampSearch::AtOrAfter(timestamp))? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// An offset of the segment before which all records have earlier timestamps.
    fn offset_before_time(&mut self, index: usize, timestamp: i64) -> crate::error::Result<Offset> {
        let (segment, folder) = self.segment(index)?;
        let base = segment.base;
        let Some(entry) = segment.time_index.floor(folder, timestamp)? else { return Ok(base) };
        let entry =
            TimestampOffset { timestamp: entry.timestamp, offset: base.plus(entry.relative_offset.into()) };
        if entry.offset == base || segment.confirms(folder, entry)? {
            return Ok(entry.offset);
        }
        self.suspect_segment(base);
        Ok(base)
    }

    /// The start of the first segment that was written to after this time, or else the log's end. All records that were
    /// appended since are at or after it, whatever their timestamps are.
    pub fn offset_written_before(&self, time_ms: i64) -> crate::error::Result<Offset> {
        let mut offset = self.start_offset;
        for (index, segment) in self.segments.iter().enumerate() {
            if segment.modified_ms(&self.folder)? >= time_ms {
                break;
            }
            offset = offset.max(self.segment_end(index));
        }
        Ok(offset)
    }

    /// The first record with the largest timestamp of the log; `None` if the log has no timestamps.
    pub fn max_timestamp(&mut self) -> std::result::Result<Option<TimestampAndOffset>, ReadError> {
        let mut best: Option<(usize, i64, Offset)> = None;
        for index in 0..self.segments.len() {
            let (segment, folder) = self.segment(index)?;
            let largest = segment.max_timestamp(folder)?;
            if largest.timestamp >= 0 && best.is_none_or(|best| largest.timestamp > best.1) {
                best = Some((index, largest.timestamp, largest.offset));
            }
        }
        match best {
            Some((index, timestamp, offset)) => {
                self.search_segment(index, offset, TimestampSearch::Exactly(timestamp))
            }
            None => Ok(None),
        }
    }

    fn search_segment(
        &mut self,
        index: usize,
        from: Offset,
        wanted: TimestampSearch,
    ) -> std::result::Result<Option<TimestampAndOffset>, ReadError> {
        let (start, bytes_max) = (self.start_offset, self.config.decompressed_bytes_max);
        let mut next_offset = from.max(start);
        let mut verified_end = self.verified_end(index, next_offset)?;
        let (segment, folder) = self.segment(index)?;
        let Some(found) = segment.find_batch(folder, next_offset)? else { return Ok(None) };
        let end = u64::from(segment.size);
        let path = folder.file_path(segment.base, LOG);
        let path = || path.clone();
        let file = Arc::clone(segment.file(folder)?);
        let mut window = Window::for_headers();
        let mut position = u64::from(found.position);
        let least = match wanted {
            TimestampSearch::AtOrAfter(timestamp) | TimestampSearch::Exactly(timestamp) => timestamp,
        };
        loop {
            if next_offset >= verified_end {
                verified_end = self.verified_end(index, next_offset)?;
            }
            let mut scan = Scan { file: &file, window: &mut window, end, verify: false };
            let (size, max) = match scan.batch_at(position).at_path(path)? {
                Scanned::Batch(header) => {
                    next_offset = header.next_offset();
                    (header.size(), header.max_timestamp())
                }
                Scanned::End => return Ok(None),
                Scanned::Damaged(reason) => return Err(ReadError::Corrupt(reason)),
                Scanned::OldFormat(_) => {
                    return Err(ReadError::Corrupt(self.folder.request_conversion().into()));
                }
            };
            if max >= least {
                let bytes = scan.bytes_at(position, size).at_path(path)?;
                if let Some(record) = find_record(bytes, start, wanted, bytes_max)? {
                    return Ok(Some(record));
                }
            }
            position += size as u64;
        }
    }
}

/// The first record of a batch that is at or after `start`, and has at least this timestamp.
pub fn first_record_since(
    batch: &[u8],
    start: Offset,
    timestamp: i64,
    decompressed_bytes_max: usize,
) -> std::result::Result<Option<TimestampAndOffset>, ReadError> {
    find_record(batch, start, TimestampSearch::AtOrAfter(timestamp), decompressed_bytes_max)
}

fn find_record(
    bytes: &[u8],
    start: Offset,
    wanted: TimestampSearch,
    bytes_max: usize,
) -> std::result::Result<Option<TimestampAndOffset>, ReadError> {
    let corrupt = |error: &dyn std::fmt::Display| ReadError::Corrupt(error.to_string());
    let batch = Batch::exact(bytes).map_err(|error| corrupt(&error))?;
    let fits = |offset, timestamp| match wanted {
        _ if offset < start => false,
        TimestampSearch::AtOrAfter(least) => timestamp >= least,
        TimestampSearch::Exactly(exact) => timestamp == exact,
    };
    let found = batch.find_record(bytes_max, fits).map_err(|error| corrupt(&error))?;
    Ok(found.map(|(offset, timestamp)| TimestampAndOffset {
        timestamp,
        offset,
        leader_epoch: batch.leader_epoch(),
    }))
}
