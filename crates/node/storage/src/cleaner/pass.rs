//! One pass of the cleaner over a log, and the steps that a worker runs.
//!
//! The stages of a pass are Mapping -> Filtering -> Finishing -> Finished -> Closing -> Closed. `Finished` leads back
//! to `Filtering` while segments remain. An abandoned pass goes to `Closing` from any stage.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use platform::FileSystem;
use types::Offset;

use super::{Filter, KeyMap, Output, Source};
use crate::error::{AtPath, Error, Result};
use crate::segment::Window;

/// The settings of one pass.
#[derive(Clone, Copy, Debug)]
pub struct CleaningOptions {
    pub now_ms: i64,
    /// How long tombstones and transaction markers are kept once nothing in the log depends on them.
    pub delete_retention_ms: i64,
    /// Whether to remove expired tombstones and markers. This is false if another replica may not have received them
    /// yet.
    pub removes_expired: bool,
    /// The size of the key map in bytes. The next field is the fraction of the map that may be filled.
    pub map_bytes: u64,
    pub map_load_factor: f64,
    /// The size of one read or write.
    pub buffer_bytes: usize,
    /// A random key for the hash function, so that a producer cannot craft record keys whose hashes collide.
    pub hash_key: [u8; 16],
}

/// What a pass has done so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CleaningStatistics {
    pub read_bytes: u64,
    pub written_bytes: u64,
    /// The size of the cleaned segments before and after the pass.
    pub bytes_before: u64,
    pub bytes_after: u64,
    /// How full the key map was, in percent.
    pub map_used_percent: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The keys of the dirty segments are being read into the key map.
    Mapping,
    /// The records that are kept are copied from the segments to the output.
    Filtering,
    /// All batches have been added to the cleaned segment, which is now being completed and synced.
    Finishing,
    /// The cleaned segment is ready to replace the original segments.
    Finished,
    /// Files and memory are released, and the directory is synced to make the renames durable.
    Closing,
    Closed,
}

/// One pass of the cleaner over a log. `Log::begin_cleaning` creates it. The caller then alternates between
/// `Log::continue_cleaning` and `run`.
pub struct Cleaning {
    pub(crate) file_system: Arc<dyn FileSystem>,
    pub(crate) directory: PathBuf,
    pub(crate) stage: Stage,
    /// An offset in the next segment to open.
    pub(crate) next_offset: Offset,
    pub(crate) map: KeyMap,
    pub(crate) filter: Filter,
    pub(crate) window: Window,
    pub(crate) buffer_bytes: usize,
    pub(crate) source: Option<Source>,
    pub(crate) output: Option<Output>,
    /// The cleaned segment that was last swapped into the log. It is kept here so that the worker closes its files.
    pub(crate) swapped: Option<Output>,
    pub(crate) error: Option<Error>,
    pub(crate) statistics: CleaningStatistics,
}

impl fmt::Debug for Cleaning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cleaning({}, {:?})", self.directory.display(), self.stage)
    }
}

impl Cleaning {
    pub fn statistics(&self) -> CleaningStatistics {
        self.statistics
    }

    /// The offset below which the pass has cleaned the log, unless it was abandoned. `None` before its last step.
    pub fn cleaned_below(&self) -> Option<Offset> {
        (self.stage == Stage::Closed).then_some(self.map.offsets.end)
    }

    /// Ends the pass early. The next `run` frees its files and its memory.
    pub fn abandon(&mut self) {
        self.stage = Stage::Closing;
    }

    /// Does one step, which reads and writes about `bytes` bytes. This blocks, so it must run on a worker. The log may
    /// change or be deleted meanwhile. `Log::continue_cleaning` reports errors.
    pub fn run(&mut self, bytes: u64) {
        self.swapped = None;
        let done = |pass: &Cleaning| pass.statistics.read_bytes + pass.statistics.written_bytes;
        let until = done(self).saturating_add(bytes.max(1));
        while done(self) < until {
            let result = match self.stage {
                Stage::Mapping if self.source.is_some() => self.map_batch(),
                Stage::Filtering if self.source.is_some() => self.filter_batch(),
                Stage::Finishing => self.finish_output(),
                Stage::Closing => self.close(),
                _ => return,
            };
            if let Err(error) = result {
                self.error = Some(error);
                return;
            }
        }
    }

    fn map_batch(&mut self) -> Result<()> {
        let source = self.source.as_mut().expect("a segment is open");
        let Some(batch) = source.next_batch(&mut self.window)? else {
            self.source = None;
            return Ok(());
        };
        self.statistics.read_bytes += batch.size() as u64;
        self.filter.on_mapped(&batch);
        let is_aborted = source.aborted_transaction(&batch).is_some();
        if !self.map.is_numbered(&batch, is_aborted) {
            return Ok(());
        }
        let added = self.map.add_batch(&batch, self.filter.config.decompressed_bytes_max);
        if !added.map_err(|error| source.damaged(error))? {
            self.source = None;
        }
        Ok(())
    }

    fn filter_batch(&mut self) -> Result<()> {
        let source = self.source.as_mut().expect("a segment is open");
        let output = self.output.as_mut().expect("an output is open");
        let is_last_source = source.offsets.end == output.offsets.end;
        let Some(batch) = source.next_batch(&mut self.window)? else {
            self.source = None;
            if is_last_source {
                self.statistics.written_bytes += output.write_batches(1)?;
                self.stage = Stage::Finishing;
            }
            return Ok(());
        };
        let aborted = source.aborted_transaction(&batch);
        let is_last = is_last_source && source.positions.is_empty();
        let kept = self.filter.apply(&batch, &self.map, aborted.is_some(), is_last);
        let kept = kept.map_err(|error| source.damaged(error))?;
        output.add(&batch, &kept, aborted, self.filter.config.index_interval_bytes)?;
        self.statistics.read_bytes += batch.size() as u64;
        self.statistics.bytes_before += batch.size() as u64;
        self.statistics.written_bytes += output.write_batches(self.buffer_bytes)?;
        Ok(())
    }

    fn finish_output(&mut self) -> Result<()> {
        let output = self.output.as_mut().expect("an output is open");
        let copied = output.copy_postponed(self.buffer_bytes)?;
        self.statistics.read_bytes += copied;
        self.statistics.written_bytes += copied;
        if copied == 0 {
            output.finish()?;
            self.statistics.bytes_after += u64::from(output.segment.size);
            self.stage = Stage::Finished;
        }
        Ok(())
    }

    fn close(&mut self) -> Result<()> {
        (self.source, self.output, self.stage) = (None, None, Stage::Closed);
        self.statistics.map_used_percent = self.map.used_percent();
        self.map.free();
        // Sync the directory before the cleaner's checkpoint marks the segments as clean. Otherwise a power failure
        // could bring back their uncleaned originals.
        self.file_system.sync_directory_if_exists(&self.directory).at_path(|| self.directory.clone())
    }
}
