//! The `.cleaned` files of a segment that replaces one or more segments of the log.
//!
//! If the output replaces a single segment, nothing is written until the first batch that changes. The unchanged
//! batches before it are copied at the end. As a result, a segment in which nothing changes is read but never
//! rewritten.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{File, OpenMode};
use records::Batch;
use types::Offset;

use super::filter::Kept;
use crate::error::{AtPath, Error, Result};
use crate::names::{CLEANED, LOG, SEGMENT_FILES};
use crate::segment::{AbortedTransaction, Folder, Segment};

/// The cleaned segment is synced each time this many bytes have been written. One large sync at the end would delay the
/// syncs that producers wait for.
const UNSYNCED_MAX: u64 = 32 << 20;

pub(crate) struct Output {
    /// The offset range of the segments that this cleaned segment replaces.
    pub(crate) offsets: Range<Offset>,
    /// The `.log` files of the replaced segments that have been opened so far. They are kept here so that the worker is
    /// the last to close them. The operating system frees a deleted file on its last close, and that is slow.
    pub(crate) originals: Vec<Arc<dyn File>>,
    /// Tracks the size and the index entries of the new segment. This `Segment` never opens any files itself.
    pub(crate) segment: Segment,
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) is_changed: bool,
    pub(crate) has_removed_markers: bool,
    /// The open `.cleaned` files, in the order of `SEGMENT_FILES`.
    files: Vec<Arc<dyn File>>,
    path: PathBuf,
    /// The most recently added batches, which have not been written to the file yet.
    buffer: Vec<u8>,
    /// The byte range of unchanged batches that still have to be copied from the original segment.
    postponed: Range<u64>,
    unsynced_bytes: u64,
}

/// A finished output, whose files are closed.
#[derive(Clone, Debug)]
pub(crate) struct Replacement {
    pub(crate) offsets: Range<Offset>,
    pub(crate) size: u32,
    pub(crate) has_aborted: bool,
    pub(crate) has_empty_batches: bool,
    pub(crate) has_removed_markers: bool,
}

impl Output {
    pub(crate) fn create(folder: &Folder, offsets: Range<Offset>, merges: bool) -> Result<Output> {
        let base = offsets.start;
        let create = |suffix| folder.open(base, &format!("{suffix}{CLEANED}"), OpenMode::CreateNew);
        let mut segment = Segment::existing(base, 0);
        segment.clear_indexes();
        Ok(Output {
            offsets,
            originals: Vec::new(),
            segment,
            aborted: Vec::new(),
            is_changed: merges,
            has_removed_markers: false,
            files: SEGMENT_FILES.into_iter().map(create).collect::<Result<_>>()?,
            path: folder.file_path(base, &format!("{LOG}{CLEANED}")),
            buffer: Vec::new(),
            postponed: 0..0,
            unsynced_bytes: 0,
        })
    }

    /// Buffers the part of a batch that the cleaner keeps. `aborted` is the aborted transaction to which the batch
    /// belongs, if any.
    pub(crate) fn add(
        &mut self,
        original: &Batch<'_>,
        kept: &Kept,
        aborted: Option<AbortedTransaction>,
        index_interval: u32,
    ) -> Result<()> {
        self.is_changed |= !matches!(kept, Kept::Everything);
        let batch = match kept {
            Kept::Everything => *original,
            Kept::Changed(bytes) => Batch::exact(bytes).expect("a batch that was just built"),
            Kept::Nothing => {
                self.has_removed_markers |= original.is_control();
                return Ok(());
            }
        };
        if self.segment.size as usize + batch.size() > i32::MAX as usize {
            return Err(Error::unreadable(&self.path, "the cleaned segment would be larger than 2 GiB"));
        }
        self.segment.add_batch(&batch.header(), index_interval);
        self.aborted.extend(aborted.filter(|aborted| aborted.last_offset == batch.last_offset()));
        match self.is_changed {
            true => self.buffer.extend_from_slice(batch.bytes()),
            false => self.postponed.end = self.segment.size.into(),
        }
        Ok(())
    }

    pub(crate) fn add_damaged(&mut self, bytes: &[u8]) {
        debug_assert!(self.is_changed, "only a repair keeps damaged bytes");
        self.segment.add_damaged(bytes.len() as u32);
        self.buffer.extend_from_slice(bytes);
    }

    pub(crate) fn replacement(&self) -> Replacement {
        Replacement {
            offsets: self.offsets.clone(),
            size: self.segment.size,
            has_aborted: !self.aborted.is_empty(),
            has_empty_batches: self.segment.has_empty_batches.unwrap_or(false),
            has_removed_markers: self.has_removed_markers,
        }
    }

    /// Writes the buffered batches if they total at least `bytes_min` bytes. Returns the number of bytes written.
    pub(crate) fn write_batches(&mut self, bytes_min: usize) -> Result<u64> {
        if self.buffer.len() < bytes_min {
            return Ok(0);
        }
        self.write_buffer(u64::from(self.segment.size) - self.buffer.len() as u64)
    }

    /// Copies up to `bytes_max` bytes of the `postponed` range from the original segment, and returns how many bytes it
    /// copied. This happens after all other batches have been written.
    pub(crate) fn copy_postponed(&mut self, bytes_max: usize) -> Result<u64> {
        let Range { start, end } = self.postponed;
        let Some(original) = self.originals.first().filter(|_| self.is_changed && start < end) else {
            return Ok(0);
        };
        self.buffer.resize(bytes_max.min((end - start) as usize), 0);
        if original.read_at(&mut self.buffer, start).ok() != Some(self.buffer.len()) {
            return Err(Error::unreadable(&self.path, "the original segment is cut off or unreadable"));
        }
        self.postponed.start += self.buffer.len() as u64;
        self.write_buffer(start)
    }

    fn write_buffer(&mut self, position: u64) -> Result<u64> {
        let (log, size) = (&self.files[0], self.buffer.len() as u64);
        log.write_at(&mut [IoSlice::new(&self.buffer)], position).at_path(|| self.path.clone())?;
        self.buffer.clear();
        self.unsynced_bytes += size;
        if self.unsynced_bytes >= UNSYNCED_MAX {
            self.unsynced_bytes = 0;
            log.sync().at_path(|| self.path.clone())?;
        }
        Ok(size)
    }

    /// Writes the indexes and syncs all files, if the segment differs from its original.
    pub(crate) fn finish(&mut self) -> Result<()> {
        if !self.is_changed {
            return Ok(());
        }
        self.segment.index_max_timestamp();
        let aborted: Vec<u8> = self.aborted.iter().flat_map(AbortedTransaction::encode).collect();
        let Segment { offset_index, time_index, .. } = &self.segment;
        let indexes = [offset_index.0.unwritten_bytes(), time_index.entries.unwritten_bytes(), &aborted];
        let write = || -> io::Result<()> {
            for (file, bytes) in self.files[1..].iter().zip(indexes).filter(|(_, bytes)| !bytes.is_empty()) {
                file.write_at(&mut [IoSlice::new(bytes)], 0)?;
                file.sync()?;
            }
            self.files[0].sync()
        };
        write().at_path(|| self.path.clone())
    }
}
