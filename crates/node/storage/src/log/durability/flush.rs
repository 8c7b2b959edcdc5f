//! A flush has three steps: the log builds a flush plan, any thread runs the plan to sync the files, and `Log::flushed`
//! tells the log that the plan is done. Appends continue in the meantime, and the next flush syncs all those appends
//! together (group commit).

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{File, FileSystem, OpenMode};
use rustix::io::Errno;
use types::Offset;

use super::{Durability, LogId};
use crate::checkpoint::{self, LEADER_EPOCH};
use crate::error::{AtPath, Error, Result, had_resources};
use crate::log::Log;
use crate::names::SNAPSHOT;
use crate::partition_metadata;
use crate::segment::{Segment, rewrite};

/// If the disk was too full for recovery to rewrite the recovered batches, later flush plans rewrite them. This is the
/// maximum number of bytes that one plan rewrites. It is limited because planning blocks the shard.
const WRITE_BACK_MAX: u64 = 8 << 20;

/// The offsets up to which a flush plan syncs the log. They are passed to `Log::flushed` when the plan is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FlushedTo {
    /// Records below this offset are synced.
    pub offset: Offset,
    /// The new recovery point. Both the records and the indexes are synced below it.
    recovery_point: Offset,
    truncation_count: u32,
    log: LogId,
    plan_number: u64,
    active_segment_base: Offset,
    start_offset: Offset,
}

/// The files and directories that a flush syncs, files first. If running the plan fails, the log directory has failed.
/// A log has only one plan at a time.
#[derive(Clone, Debug)]
pub struct FlushPlan {
    pub files: Vec<Arc<dyn File>>,
    pub directories: Vec<PathBuf>,
    pub to: FlushedTo,
    log_directory: PathBuf,
}

impl FlushPlan {
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.directories.is_empty()
    }

    /// Syncs everything in the plan. This blocks, so it must run on a disk worker. A failed sync is never tried again.
    pub fn run(&self, file_system: &dyn FileSystem) -> Result<()> {
        let failed = |error| Error::DirectoryFailed { path: self.log_directory.clone(), error };
        self.files.iter().try_for_each(|file| file.sync()).map_err(failed)?;
        self.directories
            .iter()
            .try_for_each(|path| file_system.sync_directory_if_exists(path))
            .map_err(failed)
    }
}

impl Durability {
    /// Returns whether the flush counts.
    fn on_flushed(&mut self, to: FlushedTo) -> bool {
        if to.log != self.id || to.truncation_count != self.truncation_count {
            return false;
        }
        self.synced_snapshot_base = self.synced_snapshot_base.max(to.active_segment_base);
        self.flushed_start_offset = to.start_offset;
        self.flushed_plan = self.flushed_plan.max(to.plan_number);
        self.synced_offset = self.synced_offset.max(to.offset);
        self.recovery_point = self.recovery_point.max(to.recovery_point);
        if let Some(link) = &mut self.journal_link {
            link.on_flushed(to.plan_number);
        }
        true
    }

    fn inherit(&mut self, original: &Durability, to: FlushedTo) -> bool {
        let is_enough = to.truncation_count == self.truncation_count
            && !self.is_flush_incomplete
            && original.first_uncertain_offset.is_none()
            && (self.recovery_point..=self.synced_offset).contains(&original.flushed_offset());
        if is_enough {
            self.synced_offset = original.flushed_offset();
        }
        is_enough
    }
}

impl Log {
    /// True if `flush.messages` or `flush.ms` requires a flush.
    pub fn is_flush_due(&self, now_ms: i64) -> bool {
        let unflushed = self.end_offset.0.saturating_sub(self.flushed_offset().0);
        unflushed > 0
            && (unflushed >= self.config.flush_messages
                || now_ms.saturating_sub(self.durability.last_flush_ms) >= self.config.flush_ms)
    }

    /// Plans a flush of all records up to the log end offset. A flush is also due after a roll, because the recovery
    /// point can then move to the base offset of the new active segment.
    pub fn flush_plan(&mut self, now_ms: i64) -> Result<FlushPlan> {
        self.plan_flush(now_ms, false, WRITE_BACK_MAX)
    }

    /// As `flush_plan`, but also syncs the indexes of the active segment and a producer snapshot. After a crash,
    /// recovery then reads only the records that were appended later. This is for flushes in the background, which move
    /// the recovery point forward.
    pub fn checkpoint_plan(&mut self, now_ms: i64) -> Result<FlushPlan> {
        let with_snapshot = had_resources(self.take_snapshot())?;
        self.plan_flush(now_ms, with_snapshot, WRITE_BACK_MAX)
    }

    fn plan_flush(
        &mut self,
        now_ms: i64,
        with_active_indexes: bool,
        write_back_max: u64,
    ) -> Result<FlushPlan> {
        let planned = self.plan_unsynced_files(now_ms, with_active_indexes, write_back_max);
        if planned.is_err() {
            // The failed attempt to build a plan has already marked some files as synced. Mark them all as unsynced
            // again, so that the next plan includes them.
            self.set_unsynced_from(self.durability.recovery_point);
        }
        planned
    }

    /// Marks the segments from `offset` on, and the log's small auxiliary files, as unsynced, so that the next flush
    /// plan includes them again. This is needed if building a plan has failed, or if an earlier plan may never be run.
    fn set_unsynced_from(&mut self, offset: Offset) {
        // The segment before the one that contains `offset` is included, because recovery may have cut off its end.
        let first = self.segment_of(offset).saturating_sub(1);
        self.segments.iter_mut().skip(first).for_each(Segment::set_unsynced);
        self.durability.manifest.set_outdated();
        self.folder.names_unsynced.set(true);
        (self.durability.parent_directory_unsynced, self.durability.previous_files_unsynced) = (true, true);
    }

    fn plan_unsynced_files(
        &mut self,
        now_ms: i64,
        with_active_indexes: bool,
        mut write_back_max: u64,
    ) -> Result<FlushPlan> {
        let mut files = Vec::new();
        let active = self.segments.len() - 1;
        let mut recovery_point =
            if with_active_indexes { self.end_offset } else { self.active_segment_base() };
        let mut is_written = true;
        let mut first = self.segment_of(self.durability.recovery_point);
        // Only recovery leaves unwritten batches.
        if (self.durability.previous_files_unsynced || self.durability.is_flush_incomplete)
            && let Some(unwritten) = self.segments.iter().position(Segment::has_unwritten_batches)
        {
            first = first.min(unwritten);
        }
        // Recovery may have truncated a segment that now ends just below the recovery point, so include such segments
        // too. If that truncation were not synced, another crash could bring the bad bytes back. The next recovery
        // would then miss them, because they lie below the recovery point.
        while let Some(before) = first.checked_sub(1)
            && self.segments.get(before).is_some_and(Segment::is_unsynced)
        {
            first = before;
        }
        for index in first..=active {
            let mut indexes = with_active_indexes || index < active;
            let (segment, folder) = self.segment(index)?;
            let base = segment.base;
            if indexes && !had_resources(segment.write_indexes(folder))? {
                // The disk has no space for the indexes. The records of this segment are synced anyway, but the
                // recovery point stays before them, so that recovery reads them and rebuilds the indexes.
                recovery_point = recovery_point.min(base);
                indexes = false;
            }
            let (segment, folder) = self.segment(index)?;
            is_written = is_written && segment.write_back(folder, &mut write_back_max)?;
            segment.take_unsynced(folder, indexes, &mut files)?;
        }
        // Keep the recovery point at or below the first uncertain offset (from which a crash may have lost records),
        // because the next start has to examine that part of the log again.
        recovery_point = recovery_point.min(self.durability.first_uncertain_offset.unwrap_or(recovery_point));
        if !had_resources(self.write_manifest_and_epochs())? {
            recovery_point = self.durability.recovery_point;
        }
        if std::mem::take(&mut self.durability.previous_files_unsynced) {
            self.durability.previous_files_unsynced = !self.add_previous_files(&mut files)?;
            is_written &= !self.durability.previous_files_unsynced;
        } else if let (true, Some(topic_id)) = (self.durability.partition_metadata_unsynced, self.topic_id) {
            files.push(partition_metadata::write(&*self.folder.file_system, &self.folder.path, topic_id)?);
        }
        self.durability.partition_metadata_unsynced = false;
        files.append(&mut self.durability.unsynced_files);
        let mut directories = self.kept.take_unsynced(&self.folder);
        if self.folder.names_unsynced.take() {
            directories.push(self.folder.path.clone());
        }
        if std::mem::take(&mut self.durability.parent_directory_unsynced) {
            directories.extend(self.folder.path.parent().map(PathBuf::from));
        }
        self.durability.last_flush_ms = now_ms;
        let mut offset = self.end_offset;
        self.durability.is_flush_incomplete = !is_written;
        if !is_written {
            // Some bytes that the previous process wrote may still exist only in the page cache. The flushed offset and
            // the recovery point must not advance until a later plan has rewritten these bytes.
            (offset, recovery_point) = (self.durability.synced_offset, self.durability.recovery_point);
        }
        self.durability.plan_count += 1;
        if is_written && let Some(link) = &mut self.durability.journal_link {
            link.on_flush_planned(self.durability.plan_count);
        }
        let to = FlushedTo {
            offset,
            recovery_point,
            truncation_count: self.durability.truncation_count,
            log: self.durability.id,
            plan_number: self.durability.plan_count,
            active_segment_base: self.active_segment_base(),
            start_offset: if self.is_tiered() { self.start_offset } else { Offset::ZERO },
        };
        Ok(FlushPlan { files, directories, to, log_directory: self.folder.path.clone() })
    }

    /// Adds to `files` the small auxiliary files that the previous process left next to the segments. They are
    /// rewritten before they are synced, because an earlier sync of them may have failed (see `Window::for_recovery`).
    /// Returns false if the disk is full.
    fn add_previous_files(&self, files: &mut Vec<Arc<dyn File>>) -> Result<bool> {
        let mut is_written = true;
        let snapshots = self.snapshots.iter().map(|offset| self.folder.file_path(*offset, SNAPSHOT));
        let named = [partition_metadata::FILE, LEADER_EPOCH].map(|name| self.folder.path.join(name));
        for path in named.into_iter().chain(snapshots) {
            if self.folder.file_system.exists(&path) {
                let bytes = self.folder.file_system.read(&path).at_path(|| path.clone())?;
                let file =
                    self.folder.file_system.open(&path, OpenMode::ReadWrite).at_path(|| path.clone())?;
                is_written &= rewrite(&file, &bytes, 0).at_path(|| path)?;
                files.push(file);
            }
        }
        Ok(is_written)
    }

    /// Must be called after a plan was run successfully, with the `to` of that plan. Changes nothing if the log was
    /// truncated after the plan was made, or if another log made the plan.
    pub fn flushed(&mut self, to: FlushedTo) {
        if self.durability.on_flushed(to) && !self.durability.is_flush_incomplete {
            // The next start would take a gap among synced records for the cleaner's.
            let offset = to.offset.min(self.first_uncertain_offset().unwrap_or(to.offset));
            self.durability.manifest.note_synced(&self.folder, offset);
        }
        debug_assert!(self.has_ordered_offsets(), "a flush keeps the offsets in order");
    }

    /// Lets this copy replace `original` without another flush, if its flush up to `to` has synced all that `original`
    /// has. Later records then count as unflushed, because a power loss can bring `original` back until the renames are
    /// synced. Returns false, and changes nothing, if the copy needs a flush.
    pub fn inherit_flushed_offset(&mut self, original: &Log, to: FlushedTo) -> bool {
        self.durability.inherit(&original.durability, to)
    }

    /// True if `to` comes from a flush plan of this log.
    pub fn has_planned(&self, to: FlushedTo) -> bool {
        to.log == self.durability.id
    }

    /// True if the last flush plan could not cover all records, so that the caller must plan another flush later. This
    /// happens after a recovery on a full disk, which leaves records that may exist only in the page cache.
    pub fn is_flush_incomplete(&self) -> bool {
        self.durability.is_flush_incomplete
    }

    /// Plans a flush, runs it and updates the log. Fails if the disk is too full to sync everything.
    pub fn flush(&mut self, now_ms: i64) -> Result<()> {
        let plan = self.plan_flush(now_ms, false, u64::MAX)?;
        plan.run(&*self.folder.file_system)?;
        self.flushed(plan.to);
        self.check_flushed()
    }

    fn check_flushed(&self) -> Result<()> {
        match self.durability.is_flush_incomplete {
            true => Err(io::Error::from(Errno::NOSPC)).at_path(|| self.folder.path.clone()),
            false => Ok(()),
        }
    }

    /// Writes the manifest and the leader epoch checkpoint if they are outdated. It is enough to do this at each flush,
    /// rather than at each leader change, because recovery rebuilds the epochs above the recovery point from the records themselves.
    fn write_manifest_and_epochs(&mut self) -> Result<()> {
        // Retention moves the starts of many logs at once, and replacing a file can block. After a crash, the first
        // segment of a local log or the metadata of remote segments tells what retention has deleted, and the checkpoint
        // of start offsets what DeleteRecords has. Only records that were deleted before their upload need this file.
        if self.is_tiered() && self.start_offset >= self.first_segment_base() {
            self.epochs.require_start();
        }
        // A log that has never had any records needs no checkpoint file. Skipping the file speeds up shutdown and
        // startup on a node with many idle partitions.
        let was_never_written = self.end_offset == Offset::ZERO && self.durability.truncation_count == 0;
        if was_never_written && self.durability.journal_link.is_none() && !self.durability.manifest.exists() {
            return Ok(());
        }
        let have_epochs_changed = self.epochs.is_dirty() && !self.tiering.lacks_remote_epochs();
        self.update_manifest(have_epochs_changed)?;
        if have_epochs_changed {
            let path = self.folder.path.join(LEADER_EPOCH);
            let text = checkpoint::format_epochs(self.epochs.entries());
            let files = checkpoint::replace_file(
                &*self.folder.file_system,
                &path.with_extension("tmp"),
                &path,
                text.as_bytes(),
                false,
            )?;
            self.epochs.set_clean();
            self.durability.unsynced_files.extend(files);
            self.folder.names_unsynced.set(true);
        }
        Ok(())
    }

    /// Writes and syncs everything for a clean shutdown. The caller then writes the checkpoints and the clean
    /// shutdown file.
    pub fn close(&mut self, now_ms: i64) -> Result<()> {
        let file_system = Arc::clone(&self.folder.file_system);
        self.close_with(now_ms, |plan| plan.run(&*file_system))
    }

    /// As `close`, but `sync` decides when the files are synced: at once, or together with the whole log directory. In
    /// both cases the files must be synced before any checkpoint is written.
    pub fn close_with(&mut self, now_ms: i64, sync: impl FnOnce(&FlushPlan) -> Result<()>) -> Result<()> {
        self.abandon_cleaning()?;
        let folder = &self.folder;
        let active = self.segments.back_mut().expect("a log has a segment");
        if active.has_surplus() {
            let size = active.size;
            active.truncate(folder, size)?;
        }
        active.write_indexes(folder)?;
        for segment in self.segments.iter_mut().filter(|segment| segment.has_unwritten_entries()) {
            segment.write_indexes(folder)?;
        }
        self.take_snapshot()?;
        // The disk workers stop during a shutdown, so an earlier flush plan may never be run. Include its files in this
        // plan again. It may have no new records, but only a truncation or the indexes of a closed segment.
        if self.durability.flushed_plan < self.durability.plan_count {
            self.set_unsynced_from(self.durability.recovery_point);
        } else if self.durability.synced_offset < self.end_offset {
            self.set_unsynced_from(self.durability.synced_offset);
        }
        // The topic may be tiered when the log is opened again.
        self.epochs.require_start();

        let plan = self.plan_flush(now_ms, true, u64::MAX)?;
        sync(&plan)?;
        // The sync may be yet to come, so the manifest is not told of it.
        self.durability.on_flushed(plan.to);
        self.check_flushed()?;
        debug_assert!(self.durability.synced_offset >= self.end_offset, "a closed log is synced to its end");
        self.segments.iter_mut().for_each(|segment| segment.close());
        Ok(())
    }
}
