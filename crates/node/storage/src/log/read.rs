//! The read path: finds the batches starting at an offset and returns them as a byte range of a file, without reading
//! the batches themselves.

use std::collections::VecDeque;
use std::sync::Arc;

use platform::FileSlice;
use types::Offset;

use super::integrity::Readable;
use super::{Log, Verify};
use crate::error::ReadError;
use crate::segment::{Scan, Scanned, TailBudget, Window};

/// The result of a read. The last batch may be incomplete, as in Kafka's responses.
#[derive(Clone, Debug)]
pub struct Read {
    /// The file range that holds the batches. `None` if there is no batch below the `upper_bound` passed to
    /// `Log::read`, or if the first batch is larger than its `max_bytes`.
    pub slice: Option<FileSlice>,
    /// The base offset of the first batch, which may be below the requested offset.
    pub base_offset: Offset,
    /// Whether a consumer needs `Log::skip_empty_batches`.
    pub may_have_empty_batches: bool,
    /// Whether the read ends early because the next batch is not verified yet.
    pub is_shortened: bool,
}

impl Read {
    pub fn size(&self) -> u64 {
        self.slice.as_ref().map_or(0, |slice| slice.size)
    }
}

impl Log {
    /// Reads batches of one segment: from the batch that contains `offset` up to `upper_bound`, at most `max_bytes`.
    /// With `at_least_one`, the first batch is returned whatever its size is.
    pub fn read(
        &mut self,
        offset: Offset,
        max_bytes: u64,
        upper_bound: Offset,
        at_least_one: bool,
    ) -> Result<Read, ReadError> {
        self.read_above(self.local_start_offset(), offset, max_bytes, upper_bound, at_least_one, None)
    }

    /// Like `read_verified`, but also of the deleted records that a pin keeps.
    pub fn read_pinned(
        &mut self,
        offset: Offset,
        max_bytes: u64,
        upper_bound: Offset,
        at_least_one: bool,
    ) -> Result<Read, ReadError> {
        let start = self.pinned_start_offset().max(self.first_segment_base());
        self.read_above(start, offset, max_bytes, upper_bound, at_least_one, Some(Verify::Ahead))
    }

    pub(super) fn read_above(
        &mut self,
        start: Offset,
        offset: Offset,
        max_bytes: u64,
        upper_bound: Offset,
        at_least_one: bool,
        verify: Option<Verify>,
    ) -> Result<Read, ReadError> {
        let end = self.end_offset;
        if offset < start || offset > end {
            return Err(ReadError::OutOfRange { offset, start, end });
        }
        let upper_bound = upper_bound.min(end);
        let nothing =
            Read { slice: None, base_offset: offset, may_have_empty_batches: false, is_shortened: false };
        if offset >= upper_bound || (max_bytes == 0 && !at_least_one) {
            return Ok(nothing);
        }
        // If the offset falls into a gap at the end of a segment, the first batch to return is in a later segment.
        for index in self.segment_of(offset)..self.segments.len() {
            let segment = &self.segments[index];
            let offset = offset.max(segment.base);
            let readable = match verify {
                Some(verify) if offset < segment.trust.written.offset && offset < self.segment_end(index) => {
                    self.verify_for_read(index, offset, max_bytes, verify)?
                }
                _ => Readable::All,
            };
            if matches!(readable, Readable::Later) {
                break;
            }
            let (segment, folder) = self.segment(index)?;
            let Some(found) = segment.find_batch(folder, offset)? else { continue };
            if found.base_offset >= upper_bound {
                break;
            }
            let position = u64::from(found.position);
            let verified_end = match readable {
                Readable::Before(end) if end.offset <= upper_bound => Some(end),
                _ => None,
            };
            let end_position = match verified_end {
                Some(end) => end.position,
                None => self.end_position(index, upper_bound)?,
            };
            let left = u64::from(end_position).saturating_sub(position);
            let first = u64::from(found.size).min(left);
            let size = left.min(if at_least_one { max_bytes.max(first) } else { max_bytes });
            if size < first {
                break;
            }
            let is_shortened = verified_end.is_some_and(|end| end.offset < upper_bound && size == left);
            if let (Some(end), Some(Verify::Ahead)) = (verified_end, verify) {
                self.verify_ahead(index, end, position + size, max_bytes);
            }
            let (segment, folder) = self.segment(index)?;
            let file = Arc::clone(segment.file(folder)?);
            let slice = Some(FileSlice { file, position, size });
            let may_have_empty_batches = segment.has_empty_batches.unwrap_or(self.config.compact);
            return Ok(Read { slice, base_offset: found.base_offset, may_have_empty_batches, is_shortened });
        }
        Ok(nothing)
    }

    /// The bytes of the `read` that was just made, if they are in memory. Only the active segment has any, and the
    /// cleaner never changes that.
    pub fn recent_bytes(&mut self, read: &Read, budget: &TailBudget) -> Option<Vec<u8>> {
        let slice = read.slice.as_ref()?;
        let active = self.active();
        if read.base_offset < active.base {
            return None;
        }
        let bytes = active.tail.read(slice.position, slice.size as usize);
        if bytes.is_none() {
            active.tail.grow(slice.position, active.size.into(), budget);
        }
        bytes
    }

    /// For the simulator: all that `recent_bytes` can return, and its position in the active segment.
    pub fn tail(&self) -> Option<(u64, &VecDeque<u8>)> {
        self.segments.back()?.tail.content()
    }

    /// The size of a read without its incomplete last batch. Returns `None` if the read is empty, or if the end of a
    /// batch cannot be found.
    pub fn size_of_whole_batches(&mut self, read: &Read) -> Option<u64> {
        let slice = read.slice.as_ref()?;
        let end = slice.position + slice.size;
        let (segment, folder) = self.segment(self.segment_of(read.base_offset)).ok()?;
        let indexed = segment.offset_index.floor_by_position(folder, end).ok()?;
        let mut position = indexed.map_or(0, |entry| u64::from(entry.position)).max(slice.position);
        let window = &mut Window::for_headers();
        let mut scan = Scan { file: &slice.file, window, end: segment.size.into(), verify: false };
        while position < end {
            let Ok(Scanned::Batch(header)) = scan.batch_at(position) else { return None };
            match position + header.size() as u64 {
                next if next > end => break,
                next => position = next,
            }
        }
        (position > slice.position).then(|| position - slice.position)
    }

    /// The position of the first batch in the segment that is not entirely below `upper_bound`, or the segment's
    /// size.
    fn end_position(&mut self, index: usize, upper_bound: Offset) -> Result<u32, ReadError> {
        let next_base = self.segment_end(index);
        let (segment, folder) = self.segment(index)?;
        if upper_bound >= next_base {
            return Ok(segment.size);
        }
        Ok(segment.find_batch(folder, upper_bound)?.map_or(segment.size, |found| found.position))
    }
}
