//! The log's part in a cleaner pass: it opens the files for the worker's next step, and swaps in finished segments. A
//! pass is abandoned if records have been removed from the log since the pass began. The pass may have dropped older
//! records in favor of the records that are now gone.

use std::sync::Arc;

use platform::OpenMode;
use records::HEADER_SIZE;
use types::Offset;

use super::Cleanable;
use crate::cleaner::{ActiveProducer, Cleaning, CleaningOptions, Filter, KeyMap, Output, Source, Stage};
use crate::error::{Error, ReadError, Result};
use crate::log::Log;
use crate::names::LOG;
use crate::segment::Window;

/// The maximum number of segments that the cleaner merges into one. This limits how many files a pass has open, and how
/// long it takes to swap the merged segment into the log.
const MERGED_MAX: usize = 16;

/// What the owner of the log must do next to continue a cleaner pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CleaningStep {
    /// Let a worker call `Cleaning::run`.
    Run,
    /// Flush the log first. The cleaner may drop a record in favor of a newer one only when the newer record is on
    /// disk, together with its transaction marker if it has one.
    Flush,
    Done,
    Abandoned,
}

/// The state that a log keeps about the cleaner pass that is running on it.
#[derive(Debug)]
pub(super) struct RunningPass {
    first_segment_base: Offset,
    truncation_count: u32,
    high_watermark: Offset,
    /// The base offset of the `.cleaned` files that this pass may have created. They are removed if the pass is
    /// abandoned.
    output_base: Option<Offset>,
}

impl Log {
    /// Begins a cleaner pass. `cleanable` must be up to date. Any earlier pass is abandoned, and the caller must not
    /// continue it.
    pub fn begin_cleaning(
        &mut self,
        cleanable: &Cleanable,
        options: &CleaningOptions,
    ) -> Result<Box<Cleaning>> {
        self.abandon_cleaning()?;
        self.cleaning.running_pass = Some(Box::new(RunningPass {
            first_segment_base: self.first_segment_base(),
            truncation_count: self.truncation_count(),
            high_watermark: cleanable.high_watermark,
            output_base: None,
        }));
        let producers = self.producers.entries().map(|(id, entry)| {
            let oldest = entry.batches().first();
            let is_uncommitted = oldest.is_some_and(|batch| batch.last_offset >= cleanable.high_watermark);
            let recent_from = match is_uncommitted {
                true => Some(Offset::ZERO),
                false => oldest.map(|batch| batch.first_offset()),
            };
            (id, ActiveProducer { epoch: entry.epoch, recent_from, is_uncommitted })
        });
        let filter = Filter {
            config: Arc::clone(&self.config),
            start_offset: self.pinned_start_offset(),
            producers: producers.collect(),
            delete_horizon_ms: options.now_ms.saturating_add(options.delete_retention_ms),
            now_ms: options.now_ms,
            removes_expired: options.removes_expired,
            seen: Default::default(),
        };
        let buffer_bytes = options.buffer_bytes.max(HEADER_SIZE);
        Ok(Box::new(Cleaning {
            file_system: Arc::clone(&self.folder.file_system),
            directory: self.folder.path.clone(),
            stage: Stage::Mapping,
            next_offset: cleanable.offsets.start,
            map: KeyMap::new(cleanable.offsets.clone(), options),
            filter,
            window: Window::of_size(buffer_bytes),
            buffer_bytes,
            source: None,
            output: None,
            swapped: None,
            error: None,
            statistics: Default::default(),
        }))
    }

    pub fn is_being_cleaned(&self) -> bool {
        self.cleaning.running_pass.is_some()
    }

    /// Prepares the next step of a cleaner pass. After an error the pass is abandoned. `Error::Unreadable` means that
    /// further passes would fail too.
    pub fn continue_cleaning(&mut self, pass: &mut Cleaning) -> Result<CleaningStep> {
        let is_valid = self.cleaning.running_pass.as_ref().is_some_and(|running| {
            running.truncation_count == self.truncation_count()
                && running.first_segment_base == self.first_segment_base()
        });
        let step = match pass.error.take() {
            Some(error) if is_valid => Err(error),
            None if is_valid && self.config.compact => self.prepare_step(pass),
            _ => Ok(CleaningStep::Abandoned),
        };
        if matches!(step, Err(Error::Unreadable { .. })) {
            self.suspect_segment(pass.source.as_ref().map_or(pass.next_offset, |it| it.offsets.end).plus(-1));
        }
        match &step {
            Ok(CleaningStep::Run | CleaningStep::Flush) => {}
            // Do not remove the files of the pass. A swap may be half done, and the next startup needs these files to
            // finish it.
            Err(error) if error.is_directory_failed() => self.cleaning.running_pass = None,
            _ => self.abandon_cleaning()?,
        }
        step
    }

    /// Ends the running cleaner pass, if there is one, and removes its `.cleaned` files. Segments that it has already
    /// swapped into the log are kept.
    pub fn abandon_cleaning(&mut self) -> Result<()> {
        match self.cleaning.running_pass.take().and_then(|running| running.output_base) {
            Some(base) => self.remove_output(base),
            None => Ok(()),
        }
    }

    fn prepare_step(&mut self, pass: &mut Cleaning) -> Result<CleaningStep> {
        let (end, high_watermark) = (pass.map.offsets.end, self.pass().high_watermark);
        match pass.stage {
            Stage::Mapping | Stage::Filtering if pass.source.is_some() => {}
            Stage::Mapping if pass.next_offset < end => self.open_source(pass)?,
            Stage::Mapping if self.recovery_point() < end || self.synced_offset() < high_watermark => {
                return Ok(CleaningStep::Flush);
            }
            Stage::Mapping => {
                pass.next_offset = self.first_segment_base();
                self.open_output(pass)?;
            }
            Stage::Filtering => self.open_source(pass)?,
            Stage::Finished => {
                let output = pass.swapped.insert(pass.output.take().expect("an output is finished"));
                match output.is_changed {
                    true => self.swap_in(&[output.replacement()])?,
                    false => self.remove_output(output.offsets.start)?,
                }
                self.pass().output_base = None;
                match pass.next_offset < end {
                    true => self.open_output(pass)?,
                    false => pass.stage = Stage::Closing,
                }
            }
            Stage::Finishing | Stage::Closing => {}
            Stage::Closed => {
                self.cleaning
                    .on_pass_done(&self.folder, pass.filter.seen.first_missed_offset.unwrap_or(end))?;
                return Ok(CleaningStep::Done);
            }
        }
        Ok(CleaningStep::Run)
    }

    fn pass(&mut self) -> &mut RunningPass {
        self.cleaning.running_pass.as_mut().expect("a pass is running")
    }

    fn open_source(&mut self, pass: &mut Cleaning) -> Result<()> {
        let index = self.segment_of(pass.next_offset);
        let (base, size, end) =
            (self.segments[index].base, self.segments[index].size, self.segment_end(index));
        let mut aborted = self.aborted_transactions(base, end).map_err(|error| match error {
            ReadError::Storage(error) => error,
            damaged => Error::unreadable(&self.folder.path, damaged.to_string()),
        })?;
        let mut abort_check = self.abort_check(index);
        let content = self.segments[index].transaction_index.content(&self.folder, base, OpenMode::Read)?;
        abort_check.list(&content.read().unwrap_or_default());
        aborted.sort_unstable_by_key(|one| (one.producer_id, one.last_offset));
        let file = self.folder.open(base, LOG, OpenMode::Read)?;
        if let Some(output) = &mut pass.output {
            output.originals.push(Arc::clone(&file));
        }
        let path = self.folder.file_path(base, LOG);
        pass.source = Some(Source {
            file,
            path,
            positions: 0..size.into(),
            offsets: base..end,
            aborted,
            abort_check: Some(Box::new(abort_check)),
            indexed_offset: self.segments[index].indexed_offset(&self.folder),
        });
        pass.window.reset();
        pass.next_offset = end;
        Ok(())
    }

    /// Creates the output segment for the next group of segments. The group contains as many segments as would fit into
    /// one even if none of their records were removed.
    fn open_output(&mut self, pass: &mut Cleaning) -> Result<()> {
        let (base, first) = (pass.next_offset, self.segment_of(pass.next_offset));
        let bytes_per_entry = u64::from(self.config.index_interval_bytes).max(HEADER_SIZE as u64);
        let indexed_max = u64::from(self.config.segment_index_bytes / 12) * bytes_per_entry;
        let bytes_max = indexed_max.min(self.config.segment_bytes.into());
        let (mut last, mut bytes) = (first, u64::from(self.segments[first].size));
        while last + 1 - first < MERGED_MAX && self.segment_end(last) < pass.map.offsets.end {
            bytes += u64::from(self.segments[last + 1].size);
            if bytes > bytes_max || self.segment_end(last + 1).0 - base.0 > i64::from(i32::MAX) {
                break;
            }
            last += 1;
        }
        debug_assert!(
            pass.output.is_none() && pass.source.is_none(),
            "a pass cleans one group of segments at a time"
        );
        self.pass().output_base = Some(base);
        pass.output = Some(Output::create(&self.folder, base..self.segment_end(last), last > first)?);
        pass.stage = Stage::Filtering;
        self.open_source(pass)
    }
}
