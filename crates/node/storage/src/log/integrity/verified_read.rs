//! Reads that return only batches which this process has lately written or verified (decision 0043). The reader itself
//! verifies the first bytes, and a worker those that it will ask for next.

use types::Offset;

use crate::error::{Error, ReadError};
use crate::log::{Log, Read};
use crate::segment::{Cursor, Span, Trust};

/// About what the kernel reads anyway when the first batch is looked up.
const FIRST_BYTES_MAX: u64 = 64 << 10;
const BLOCKING_BYTES_MAX: u64 = 1 << 20;

/// Who verifies the batches of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verify {
    /// The caller's thread, which may wait for the disk.
    Now,
    /// Mostly a worker. The read is empty while that worker is at the wanted offset.
    Ahead,
}

/// What a read may take from a segment.
pub(in crate::log) enum Readable {
    /// Everything from the wanted offset on.
    All,
    Before(Cursor),
    /// Nothing until the worker is done.
    Later,
}

impl Log {
    /// Like `read`, but may return less. Fails with `ReadError::Damaged` rather than pass over a damaged batch.
    pub fn read_verified(
        &mut self,
        offset: Offset,
        max_bytes: u64,
        upper_bound: Offset,
        at_least_one: bool,
        verify: Verify,
    ) -> Result<Read, ReadError> {
        let start = self.local_start_offset();
        self.read_above(start, offset, max_bytes, upper_bound, at_least_one, Some(verify))
    }

    /// To be called about once a minute.
    pub fn age_trust(&mut self) {
        for index in 0..self.segments.len() {
            let end = self.end_of(index);
            self.segments[index].trust.age(end);
        }
    }

    /// Called when the end of the log was found by reading. Only later appends count as written by this process.
    pub(in crate::log) fn trust_appends(&mut self) {
        let end = self.end_of(self.segments.len() - 1);
        let is_suspect = self.active().trust.is_suspect();
        self.active().trust = Trust::written_from(end);
        if is_suspect {
            self.suspect_segment(self.active_segment_base());
        }
    }

    pub(super) fn end_of(&self, index: usize) -> Cursor {
        Cursor { offset: self.segment_end(index), position: self.segments[index].size }
    }

    /// For an offset that was not written lately.
    #[cold]
    pub(in crate::log) fn verify_for_read(
        &mut self,
        index: usize,
        offset: Offset,
        max_bytes: u64,
        verify: Verify,
    ) -> Result<Readable, ReadError> {
        let trust = &self.segments[index].trust;
        if trust.span_of(offset).is_none() {
            if trust.is_damaged_at(offset) {
                return Err(ReadError::Damaged { offset });
            }
            let is_awaited = |span: &Span| span.is_growing && span.end.offset == offset;
            if verify == Verify::Ahead && trust.spans.iter().any(is_awaited) {
                return Ok(Readable::Later);
            }
            let bytes = if verify == Verify::Now { max_bytes.min(BLOCKING_BYTES_MAX) } else { 0 };
            let verified = self.verify_from(index, offset, bytes.max(self.first_bytes()));
            self.suspect_if_unreadable(index, verified)?;
        }
        let trust = &self.segments[index].trust;
        let span = trust.span_of(offset).ok_or(ReadError::Damaged { offset })?;
        Ok(if span.end.position >= trust.written.position {
            Readable::All
        } else {
            Readable::Before(span.end)
        })
    }

    /// Verifies the segment's batch with this offset. Returns the offset up to which the later ones are verified too.
    pub(in crate::log) fn verified_end(&mut self, index: usize, offset: Offset) -> Result<Offset, ReadError> {
        let segment = &self.segments[index];
        if offset >= segment.trust.written.offset.min(self.segment_end(index)) {
            return Ok(Offset(i64::MAX));
        }
        Ok(match self.verify_for_read(index, offset.max(segment.base), 0, Verify::Now)? {
            Readable::Before(end) => end.offset,
            Readable::All | Readable::Later => Offset(i64::MAX),
        })
    }

    /// The least that a reader verifies itself. With a dense index, its first batch is near.
    pub(super) fn first_bytes(&self) -> u64 {
        (16 * u64::from(self.config.index_interval_bytes)).clamp(1, FIRST_BYTES_MAX)
    }

    /// A damaged offset looks like a gap, and would make a truncation remove records before `offset`, or keep later ones.
    pub(in crate::log) fn confirm_gap(&mut self, index: usize, offset: Offset) -> Result<(), ReadError> {
        match self.verify_for_read(index, offset, 0, Verify::Now) {
            Err(error @ ReadError::Damaged { .. }) => Err(ReadError::Corrupt(error.to_string())),
            verified => verified.map(drop),
        }
    }

    /// A survey finds out whether a read has failed for a bad block, of the log or of an index.
    pub(in crate::log) fn suspect_if_unreadable<T>(
        &mut self,
        index: usize,
        read: crate::error::Result<T>,
    ) -> crate::error::Result<T> {
        if read.as_ref().is_err_and(Error::is_directory_failed) {
            self.suspect_segment(self.segments[index].base);
        }
        read
    }

    /// The segment's largest timestamp or modification time, for a decision that would lose records if it were too low.
    pub(in crate::log) fn confirmed_max_timestamp(&mut self, index: usize) -> crate::error::Result<i64> {
        let (segment, folder) = self.segment(index)?;
        let confirmed = segment.confirm_max_timestamp(folder);
        if !self.suspect_if_unreadable(index, confirmed)? {
            self.suspect_segment(self.segments[index].base);
        }
        let (segment, folder) = self.segment(index)?;
        segment.max_timestamp_or_modified(folder)
    }

    fn verify_from(&mut self, index: usize, offset: Offset, bytes: u64) -> crate::error::Result<()> {
        let (segment, folder) = self.segment(index)?;
        let start = segment.place_before(folder, offset)?;
        let mut verifier = self.verifier_for_reader(index, start)?;
        verifier.set_window(FIRST_BYTES_MAX as usize);
        let verified = verifier.advance(bytes, offset.plus(1));
        if self.agrees_with_indexes(index, start, &verifier) && verifier.cursor != start {
            self.segments[index].trust.add(start, verifier.cursor);
        }
        if verified.is_err() {
            self.suspect(index, verifier.cursor);
        }
        Ok(())
    }
}
