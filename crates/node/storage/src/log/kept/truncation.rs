//! A truncation that keeps the removed records aside (decision 0023). Whole segments are renamed into a subdirectory of
//! the log. The removed end of the segment that stays is copied there first, in steps, and the log is truncated only
//! when that copy is synced. Records that cannot be kept are removed all the same.

use std::io::IoSlice;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{File, FileSlice, OpenMode};
use types::Offset;

use super::KeptRecords;
use super::directories::{KeepLimits, KeptFiles, has_space_for, kept_directory, kept_files};
use crate::error::{AtPath, ReadError, Result};
use crate::log::Log;
use crate::names::{LOG, segment_file};
use crate::segment::Folder;

/// The most that one step copies. A step blocks the shard, and its flush delays those of other logs.
const STEP_BYTES: u32 = 8 << 20;
/// A truncation that is not continued for this long is no longer wanted, for example because the replica now leads.
const ABANDONED_AFTER_MS: i64 = 60_000;

/// The state of `Log::truncate_keeping`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Truncation {
    /// The log is unchanged. The caller flushes it and calls again.
    AwaitsFlush,
    Done(Kept),
}

/// What a truncation has kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// `None` if nothing is kept.
    pub files: Option<KeptFiles>,
    /// Why some or all of the removed records are not kept.
    pub failure: Option<String>,
}

/// The removed end of the segment that stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Tail {
    segment_base: Offset,
    first_offset: Offset,
    position: u32,
    size: u32,
}

/// What a truncation removes. If this changes between two steps, the copy begins again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Removal {
    tail: Option<Tail>,
    /// The size of the segments that are removed whole.
    segment_bytes: u64,
    end_offset: Offset,
    truncation_count: u32,
}

#[derive(Debug)]
pub(super) struct PendingTruncation {
    removal: Removal,
    /// The time that names the directory of the kept records.
    pub(super) began_ms: i64,
    continued_ms: i64,
    /// The number of bytes of the tail that are still to be copied.
    bytes_left: u32,
    /// The number of the first flush plan that covers the last step.
    awaited_plan: u64,
    failure: Option<String>,
}

impl Log {
    /// As `truncate_to`, but keeps the removed records within `limits`.
    pub fn truncate_keeping(
        &mut self,
        offset: Offset,
        limits: KeepLimits,
        now_ms: i64,
    ) -> std::result::Result<Truncation, ReadError> {
        let removal = self.removal(offset)?;
        if self.kept.pending_truncation.as_ref().is_some_and(|pending| pending.removal != removal) {
            self.kept.abandon_truncation(&self.folder);
        }
        if removal.tail.is_none() && removal.segment_bytes == 0 {
            self.truncate_to(offset, now_ms)?;
            return Ok(Truncation::Done(Kept::default()));
        }
        let is_first_step = self.kept.pending_truncation.is_none();
        let mut pending = match self.kept.pending_truncation.take() {
            Some(pending) => pending,
            None => match self.begin_keeping(removal, limits, now_ms) {
                Ok(pending) => Box::new(pending),
                Err(error) => {
                    self.truncate_to(offset, now_ms)?;
                    return Ok(Truncation::Done(Kept { files: None, failure: Some(error.to_string()) }));
                }
            },
        };
        pending.continued_ms = now_ms;
        if pending.bytes_left > 0 && (is_first_step || self.durability.is_plan_done(pending.awaited_plan)) {
            self.copy_step(&mut pending);
        }
        let is_synced = self.durability.is_plan_done(pending.awaited_plan);
        if pending.bytes_left > 0 || !is_synced {
            self.kept.pending_truncation = Some(pending);
            return Ok(Truncation::AwaitsFlush);
        }
        self.finish_keeping(offset, *pending, limits).map(Truncation::Done)
    }

    fn removal(&mut self, offset: Offset) -> std::result::Result<Removal, ReadError> {
        let mut removal = Removal {
            tail: None,
            segment_bytes: 0,
            end_offset: self.end_offset,
            truncation_count: self.truncation_count(),
        };
        if offset >= self.end_offset {
            return Ok(removal);
        }
        let index = self.segment_of(offset);
        removal.segment_bytes = self.segments.iter().skip(index + 1).map(|later| u64::from(later.size)).sum();
        let (segment, folder) = self.segment(index)?;
        if offset <= segment.base {
            removal.segment_bytes += u64::from(segment.size);
            return Ok(removal);
        }
        match segment.find_cut(folder, offset)? {
            Some(cut) if cut.position == 0 => removal.segment_bytes += u64::from(segment.size),
            Some(cut) => {
                removal.tail = Some(Tail {
                    segment_base: segment.base,
                    first_offset: cut.base_offset,
                    position: cut.position,
                    size: segment.size.saturating_sub(cut.position),
                });
            }
            None => {}
        }
        Ok(removal)
    }

    fn begin_keeping(
        &mut self,
        removal: Removal,
        limits: KeepLimits,
        now_ms: i64,
    ) -> Result<PendingTruncation> {
        let tail_bytes = removal.tail.map_or(0, |tail| tail.size);
        let mut failure = None;
        if tail_bytes > 0 && u64::from(tail_bytes) + removal.segment_bytes > limits.bytes_max {
            failure = Some(over_limit(limits));
        } else if tail_bytes > 0 && !has_space_for(&self.folder, tail_bytes.into())? {
            failure = Some(LOW_ON_SPACE.to_owned());
        }
        Ok(PendingTruncation {
            removal,
            began_ms: self.kept.create(&self.folder, now_ms)?,
            continued_ms: now_ms,
            bytes_left: if failure.is_none() { tail_bytes } else { 0 },
            awaited_plan: self.durability.next_plan(),
            failure,
        })
    }

    fn copy_step(&mut self, pending: &mut PendingTruncation) {
        let Some(tail) = pending.removal.tail else {
            debug_assert!(false, "only a tail has bytes to copy");
            return;
        };
        let path = self.kept_file(pending.began_ms, tail.first_offset);
        let size = pending.bytes_left.min(STEP_BYTES);
        match self.copy_tail(tail, tail.size - pending.bytes_left, size, path.clone()) {
            Ok(file) => {
                pending.bytes_left -= size;
                self.durability.sync_with_next_flush(file);
                self.kept.mark_unsynced(pending.began_ms);
                pending.awaited_plan = self.durability.next_plan();
            }
            Err(error) => {
                pending.bytes_left = 0;
                pending.failure = Some(error.to_string());
                // If this fails too, the incomplete file expires with its directory.
                let _ = self.folder.file_system.remove_file(&path);
            }
        }
    }

    fn copy_tail(&mut self, tail: Tail, copied: u32, size: u32, path: PathBuf) -> Result<Arc<dyn File>> {
        let (segment, folder) = self.segment(self.segment_of(tail.segment_base))?;
        let file = Arc::clone(segment.file(folder)?);
        let slice = FileSlice { file, position: u64::from(tail.position + copied), size: size.into() };
        let bytes = slice.read().at_path(|| folder.file_path(tail.segment_base, LOG))?;
        let copy = folder.file_system.open(&path, OpenMode::CreateOrOpen).at_path(|| path.clone())?;
        copy.write_at(&mut [IoSlice::new(&bytes)], copied.into()).at_path(|| path)?;
        Ok(copy)
    }

    fn finish_keeping(
        &mut self,
        offset: Offset,
        pending: PendingTruncation,
        limits: KeepLimits,
    ) -> std::result::Result<Kept, ReadError> {
        let began_ms = pending.began_ms;
        let now_ms = pending.continued_ms;
        let mut destination = Destination { began_ms, failure: pending.failure };
        self.kept.mark_unsynced(began_ms);
        self.truncate_into(offset, now_ms, Some(&mut destination))?;
        let mut failure = destination.failure;
        let before = kept_files(&self.folder, began_ms);
        // An error leaves too much on the disk. The periodic call meets it again, and reports it.
        let removed = self.remove_kept_records(limits, now_ms).unwrap_or_default();
        let files = match (before, kept_files(&self.folder, began_ms)) {
            (Ok(before), Ok(after)) => {
                if before != after {
                    failure =
                        Some(if removed.for_space { LOW_ON_SPACE.to_owned() } else { over_limit(limits) });
                }
                after
            }
            (Err(error), _) | (_, Err(error)) => {
                failure = Some(error.to_string());
                None
            }
        };
        Ok(Kept { files, failure })
    }

    /// Moves the `.log` file of a segment to the kept records. Returns false if the file is still in the log.
    pub(in crate::log) fn move_aside(&self, index: usize, destination: &mut Destination) -> bool {
        let Some(segment) = self.segments.get(index).filter(|segment| segment.size > 0) else { return false };
        let from = self.folder.file_path(segment.base, LOG);
        let moved =
            self.folder.file_system.rename(&from, &self.kept_file(destination.began_ms, segment.base));
        if let Err(error) = &moved {
            destination.failure = Some(format!("{}: {error}", from.display()));
        }
        moved.is_ok()
    }

    /// Moves the `.log` file of a segment that is about to be emptied to the kept records, and gives the segment a new
    /// file. After a crash in between, the log ends with the previous segment.
    pub(in crate::log) fn replace_file(&mut self, index: usize, destination: &mut Destination) -> Result<()> {
        if !self.move_aside(index, destination) {
            return Ok(());
        }
        self.folder.names_unsynced.set(true);
        let base = self.segment(index)?.0.base;
        match self.folder.open(base, LOG, OpenMode::CreateOrOpen) {
            Ok(file) => self.segment(index)?.0.set_file(file),
            Err(error) => {
                // The log needs a file more than the records need to be kept.
                destination.failure = Some(error.to_string());
                let path = self.folder.file_path(base, LOG);
                let returned =
                    self.folder.file_system.rename(&self.kept_file(destination.began_ms, base), &path);
                returned.at_path(|| path)?;
            }
        }
        Ok(())
    }

    pub(super) fn kept_file(&self, began_ms: i64, base: Offset) -> PathBuf {
        kept_directory(&self.folder, began_ms).join(segment_file(base, LOG))
    }
}

impl KeptRecords {
    /// Drops the copy of a truncation that has not been continued for a long time.
    pub(super) fn abandon_idle_truncation(&mut self, folder: &Folder, now_ms: i64) {
        let idle_ms = |pending: &PendingTruncation| now_ms.saturating_sub(pending.continued_ms);
        if self.pending_truncation.as_ref().is_some_and(|pending| idle_ms(pending) > ABANDONED_AFTER_MS) {
            self.abandon_truncation(folder);
        }
    }

    fn abandon_truncation(&mut self, folder: &Folder) {
        if let Some(pending) = self.pending_truncation.take() {
            // If this fails, the directory expires like any other.
            let _ = self.remove(folder, pending.began_ms);
        }
    }
}

/// Where a truncation moves whole segments.
pub(in crate::log) struct Destination {
    pub(super) began_ms: i64,
    pub(super) failure: Option<String>,
}

pub(super) const LOW_ON_SPACE: &str = "the disk is nearly full";

fn over_limit(limits: KeepLimits) -> String {
    format!("they exceed the limit of {} bytes", limits.bytes_max)
}
