//! Reads for consumers, without the empty batches that compaction leaves behind. Replicas need these headers, but
//! kafka-go panics at two in a row. A consumer gets one only if no record follows, so that it can still reach the end,
//! or to continue after it if the run is too long for one read.

use std::sync::Arc;

use platform::FileSlice;
use records::{Batch, HEADER_SIZE, Header};
use types::Offset;

use super::{Log, Read, Verify};
use crate::error::{AtPath, ReadError};
use crate::segment::{Scan, Scanned, Window};

/// Each slice costs a system call when it is sent, so a read ends after this many.
const SLICES_MAX: usize = 256;

/// The most empty batches that one read skips. Each producer can leave five, so a run has no limit, and the shard does
/// nothing else while it skips them.
const SKIPS_MAX: usize = 16_384;
/// A further read of the log takes about as long as skipping this many batches.
const SKIPS_PER_READ: usize = 16;

/// Whole batches of one segment, with gaps where empty ones are left out.
#[derive(Clone, Debug)]
pub struct FilteredRead {
    pub slices: Vec<FileSlice>,
    /// The base offset of the first batch.
    pub base_offset: Offset,
}

impl FilteredRead {
    pub fn size(&self) -> u64 {
        self.slices.iter().map(|slice| slice.size).sum()
    }

    /// The number of bytes from the first batch to the end of the last one, with the gaps.
    pub fn span(&self) -> u64 {
        match (self.slices.first(), self.slices.last()) {
            (Some(first), Some(last)) => last.position + last.size - first.position,
            _ => 0,
        }
    }

    /// Adds a batch. Returns false if it would need one slice too many.
    fn push(&mut self, base_offset: Offset, source: &FileSlice, position: u64, size: u64) -> bool {
        let count = self.slices.len();
        match self.slices.last_mut() {
            Some(last) if last.position + last.size == position => last.size += size,
            Some(_) if count == SLICES_MAX => return false,
            last => {
                if last.is_none() {
                    self.base_offset = base_offset;
                }
                self.slices.push(FileSlice { file: Arc::clone(&source.file), position, size });
            }
        }
        true
    }
}

/// An empty batch that was left out.
struct Skipped {
    base_offset: Offset,
    next_offset: Offset,
    position: u64,
}

/// The checksum keeps a damaged header from hiding records.
fn is_empty(header: &Header<'_>) -> bool {
    header.size() == HEADER_SIZE
        && header.record_count() == 0
        && Batch::exact(header.bytes()).is_ok_and(|batch| batch.verify_crc().is_ok())
}

impl Log {
    /// Takes the result of `read` with the same limits, and leaves out its empty batches. If it has no others, the read
    /// continues after them, up to `SKIPS_MAX`.
    pub fn skip_empty_batches(
        &mut self,
        mut read: Read,
        max_bytes: u64,
        upper_bound: Offset,
        at_least_one: bool,
    ) -> Result<FilteredRead, ReadError> {
        let mut filtered = FilteredRead { slices: Vec::new(), base_offset: read.base_offset };
        let mut skips_left = SKIPS_MAX;
        while let Some(slice) = read.slice {
            let skipped =
                collect(&slice, &mut filtered, &mut skips_left).at_path(|| self.folder.path.clone())?;
            if !filtered.slices.is_empty() {
                break;
            }
            let Some(last) = skipped.filter(|last| last.next_offset > read.base_offset) else {
                // The first batch is damaged. The consumer gets it, and reports that.
                filtered.push(read.base_offset, &slice, slice.position, slice.size);
                break;
            };
            let next = last.next_offset.min(self.end_offset);
            skips_left = skips_left.saturating_sub(SKIPS_PER_READ);
            if skips_left == 0 || !self.has_readable_batch(next, upper_bound) {
                filtered.push(last.base_offset, &slice, last.position, HEADER_SIZE as u64);
                break;
            }
            read = self.read_verified(next, max_bytes, upper_bound, at_least_one, Verify::Ahead)?;
        }
        Ok(filtered)
    }

    /// After an error, the consumer gets the last empty batch, and then that error.
    fn has_readable_batch(&mut self, offset: Offset, upper_bound: Offset) -> bool {
        self.read_verified(offset, 1, upper_bound, true, Verify::Ahead).is_ok_and(|read| read.slice.is_some())
    }
}

/// Adds the whole batches of `slice` that have records to `filtered`, until `skips_left` is used up. Returns the last
/// empty batch.
fn collect(
    slice: &FileSlice,
    filtered: &mut FilteredRead,
    skips_left: &mut usize,
) -> std::io::Result<Option<Skipped>> {
    let window = &mut Window::for_headers();
    let mut scan = Scan { file: &slice.file, window, end: slice.position + slice.size, verify: false };
    let mut position = slice.position;
    let mut skipped = None;
    while *skips_left > 0
        && let Scanned::Batch(header) = scan.batch_at(position)?
    {
        let base_offset = header.base_offset();
        let size = header.size() as u64;
        if is_empty(&header) {
            *skips_left -= 1;
            skipped = Some(Skipped { base_offset, next_offset: header.next_offset(), position });
        } else if !filtered.push(base_offset, slice, position, size) {
            break;
        }
        position += size;
    }
    Ok(skipped)
}
