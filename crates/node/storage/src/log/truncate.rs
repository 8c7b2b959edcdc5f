//! Truncates the end of a log that has diverged from the log of a new leader.

use types::Offset;

use super::Log;
use super::kept::Destination;
use crate::error::{AtPath, Error, ReadError, Result, had_resources};
use crate::names::{LOG, SEGMENT_FILES};
use crate::segment::Segment;

/// Marks the file of a segment that is not yet part of the log. Startup removes all files that end with `.deleted`.
const RESERVED: &str = ".log.new.deleted";

impl Log {
    /// Truncates the log so that only the batches that end below `offset` remain. Returns false if there was nothing to
    /// remove. Truncating may lower the recovery point, and the caller must checkpoint the new value before it appends
    /// anything. The reason is that a crash before the next flush may bring removed batches back. With the old recovery
    /// point, recovery could then trust a mix of removed and new batches.
    pub fn truncate_to(&mut self, offset: Offset, now_ms: i64) -> std::result::Result<bool, ReadError> {
        self.truncate_into(offset, now_ms, None)
    }

    /// As `truncate_to`. The files of segments that lose all their batches move to `destination`.
    pub(super) fn truncate_into(
        &mut self,
        offset: Offset,
        now_ms: i64,
        mut destination: Option<&mut Destination>,
    ) -> std::result::Result<bool, ReadError> {
        if offset >= self.end_offset {
            // If this replica was leader but appended nothing, it has an epoch entry that starts at the log end offset.
            // Remove that entry, because the new leader may not know the epoch.
            self.epochs.truncate_from_end(self.end_offset);
            return Ok(false);
        }
        if offset < self.first_segment_base() {
            // A tiered log keeps its start offset, or the remote records before `offset` would count as deleted. It
            // continues from a remote segment, which has the producers that it lacks.
            self.truncate_fully_into(offset.min(self.start_offset), now_ms, destination)?;
            return Ok(true);
        }
        let index = self.segment_of(offset);
        let (segment, folder) = self.segment(index)?;
        let cut = segment.find_cut(folder, offset)?;
        let position = cut.as_ref().map_or(segment.size, |cut| cut.position);
        // An earlier attempt that has failed half-way leaves a segment that is unsynced, and shorter than its indexes.
        if cut.map_or(!segment.is_unsynced(), |cut| cut.base_offset > offset) {
            self.confirm_gap(index, offset)?;
        }
        let end = cut.map_or(offset, |cut| cut.base_offset.min(offset));
        let was_synced = self.durability.release_records_from(&self.folder, end)?;
        self.durability.limit_journal(&self.folder, self.segments[index].base, position)?;

        self.durability.begin_truncation();
        self.pins.clear();
        let has_later_segments = index + 1 < self.segments.len();
        self.remove_segments_from(index + 1, destination.as_deref_mut())?;
        if let (Some(0), Some(destination)) = (cut.map(|cut| cut.position), destination) {
            self.replace_file(index, destination)?;
        }
        if has_later_segments || was_synced {
            // Otherwise a power failure could bring the later segments back, behind a gap or behind newer records. A lack
            // of file descriptors must not stop the truncation here, because the log in memory already lacks them.
            let folder = &self.folder;
            had_resources(folder.file_system.sync_directory(&folder.path).at_path(|| folder.path.clone()))?;
        }
        // Also if no batch is left to remove, because an earlier attempt may have run out of file descriptors half-way.
        self.shorten_segment(index, position, end)?;
        let rescanned = self.rescan_tail(index, position);
        // The scan stops at a damaged header. Appends must not overwrite the records after it.
        let unscanned = position - self.active().size;
        if unscanned > 0 {
            self.active().add_damaged(unscanned);
        }
        rescanned?;
        let batches_end = self.end_offset.min(end);
        self.end_offset = end.max(self.active_segment_base());
        self.trust_appends();
        if unscanned > 0 {
            self.suspect_segment(self.active_segment_base());
        }
        self.durability.on_truncated(batches_end, self.end_offset, self.active_segment_base());
        self.cleaning.on_truncated(self.active_segment_base());
        self.start_offset = self.start_offset.min(self.end_offset);
        debug_assert!(self.has_ordered_offsets(), "a truncation keeps the offsets in order");
        self.tiering.on_truncated();
        self.epochs.truncate_from_end(self.end_offset);
        self.durability.drop_uncertain_offset_outside(self.local_start_offset()..self.end_offset);
        self.rebuild_producers()?;
        Ok(true)
    }

    /// Makes a segment end at `position`, which has the offset `end`. Recovery trusts the files below the old recovery
    /// point until the new one is checkpointed, so the changes there must reach the disk in order.
    fn shorten_segment(&mut self, index: usize, position: u32, end: Offset) -> Result<()> {
        let is_trusted = end < self.recovery_point();
        let (segment, folder) = self.segment(index)?;
        let base = segment.base;
        segment.truncate(folder, position)?;
        segment.offset_index.truncate_to_position(folder, position)?;
        if is_trusted {
            // Otherwise the records could come back without their leader epochs, aborts and time index entries.
            let synced = segment.file(folder)?.sync();
            synced.map_err(|error| Error::DirectoryFailed { path: folder.file_path(base, LOG), error })?;
        }
        segment.transaction_index.truncate(folder, base, end)
    }

    /// Removes all records. The log is then empty and starts at `offset`.
    pub fn truncate_fully_and_start_at(&mut self, offset: Offset, now_ms: i64) -> Result<()> {
        self.truncate_fully_into(offset, now_ms, None)
    }

    fn truncate_fully_into(
        &mut self,
        offset: Offset,
        now_ms: i64,
        destination: Option<&mut Destination>,
    ) -> Result<()> {
        let jitter = self.jitter();
        // Create the new file before removing the old ones, so that the log is unchanged if the disk has no space for
        // it. In front of old records it needs another name, or a crash would leave a gap that recovery trusts.
        let is_in_front = offset < self.end_offset || offset == self.active_segment_base();
        let suffix = if is_in_front { RESERVED } else { LOG };
        let file = Segment::create_file(&self.folder, offset, suffix)?;
        self.durability.begin_truncation();
        self.pins.clear();
        // Even a full disk is fatal from here on, because a log cannot continue without its segments.
        self.durability.cancel_journal(&self.folder).map_err(Error::into_fatal)?;
        self.durability.release_all_records(&self.folder).map_err(Error::into_fatal)?;
        self.remove_all_segments(offset, destination).map_err(Error::into_fatal)?;
        if is_in_front {
            let path = self.folder.file_path(offset, LOG);
            let renamed = self.folder.file_system.rename(&self.folder.file_path(offset, RESERVED), &path);
            renamed.map_err(|error| Error::DirectoryFailed { path, error })?;
        }
        self.segments.push_back(Segment::empty(file, offset, now_ms, jitter));
        self.start_offset = offset;
        self.end_offset = offset;
        self.durability.on_reset(offset);
        self.cleaning.on_reset(offset);
        self.tiering.forget_remote_records();
        self.epochs.clear();
        self.producers.clear();
        Ok(())
    }

    /// Empties this log, which is a copy of `original`, and makes it start at `offset`. The state of producers whose
    /// records were deleted is copied from `original`, because it cannot be rebuilt from the remaining records. Without
    /// that state, a retried batch would be appended a second time. The copy of a log with remote records begins with
    /// the first local segment.
    pub fn reset_as_copy(&mut self, original: &Log, offset: Offset, now_ms: i64) -> Result<()> {
        if original.start_offset < original.first_segment_base() {
            self.reset_to_tiered_start(original.tiered_start()?, now_ms)?;
        } else {
            self.reset_with_producers(offset, original.producers_at(offset)?, now_ms)?;
        }
        self.tiering.set_start_unrecorded(original.is_start_unrecorded());
        Ok(())
    }

    fn remove_all_segments(
        &mut self,
        new_start: Offset,
        mut destination: Option<&mut Destination>,
    ) -> Result<()> {
        self.remove_segments_from(1, destination.as_deref_mut())?;
        // Without any segment, recovery would begin at the old start offset, with the producers of removed records.
        self.remove_snapshots(|snapshot| snapshot > new_start)?;
        self.remove_segments_from(0, destination)?;
        self.remove_snapshots(|_| true)
    }

    /// Removes the last segment first, so that a crash leaves no gap.
    fn remove_segments_from(
        &mut self,
        index: usize,
        mut destination: Option<&mut Destination>,
    ) -> Result<()> {
        while self.segments.len() > index {
            if let Some(destination) = destination.as_deref_mut() {
                self.move_aside(self.segments.len() - 1, destination);
            }
            self.remove_last_segment()?;
        }
        Ok(())
    }

    pub(super) fn remove_last_segment(&mut self) -> Result<()> {
        self.folder.names_unsynced.set(true);
        let Some(segment) = self.segments.pop_back() else {
            debug_assert!(false, "the caller has counted the segments");
            return Ok(());
        };
        for suffix in SEGMENT_FILES {
            self.folder.remove(segment.base, suffix)?;
        }
        Ok(())
    }

    /// Rebuilds the producer state after a truncation. Removes the snapshots beyond the log end offset, and replays the
    /// batches that follow the newest remaining snapshot.
    pub(super) fn rebuild_producers(&mut self) -> Result<()> {
        let end = self.end_offset;
        self.remove_snapshots(|offset| offset > end)?;
        let from = self.load_snapshot(end)?.unwrap_or(self.first_segment_base());
        self.replay_producers(from, end)
    }
}
