//! Deletes old segments by start offset, size and age. Their files are renamed at once and removed only after a delay,
//! so that readers can finish.

use platform::CLOCK_SKEW_MAX_MS;
use types::Offset;

use super::Log;
use crate::error::{AtPath, Error, ReadError, Result, had_resources};
use crate::names::{DELETED, LOG, OFFSET_INDEX, SNAPSHOT, TIME_INDEX, TRANSACTION_INDEX};
use crate::removal::{self, Removal};
use crate::segment::Segment;

/// A client that deletes each record that it has read gets at most this many segments between two retention checks.
const DELETED_SEGMENTS_MAX: usize = 8;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionResult {
    pub deleted_segments: usize,
    pub deleted_bytes: u64,
    /// The log start offset after the deletions by size and before those by age, if the topic has such retention.
    pub start_after_size: Option<Offset>,
    /// The largest timestamp in the segments that were deleted by age.
    pub newest_expired_ms: Option<i64>,
    /// The base offset of the oldest segment and its largest timestamp, if that is in the future. Such a segment keeps
    /// itself and all later ones from expiring.
    pub future_timestamp: Option<(Offset, i64)>,
    /// True if more segments can be deleted after a flush.
    pub awaits_flush: bool,
    /// True if a segment stays because the snapshot with its producers cannot be written.
    pub lacks_space: bool,
}

impl Log {
    /// Deletes the segments that are below the log start offset or beyond the retention limits, oldest first. Segments
    /// that extend past the high watermark are kept.
    pub fn apply_retention(&mut self, now_ms: i64, high_watermark: Offset) -> Result<RetentionResult> {
        self.apply_retention_until(now_ms, now_ms, high_watermark)
    }

    /// Like `apply_retention`, but the ages of segments count only up to `expiry_ms`.
    pub fn apply_retention_until(
        &mut self,
        now_ms: i64,
        expiry_ms: i64,
        high_watermark: Offset,
    ) -> Result<RetentionResult> {
        let mut result = RetentionResult::default();
        self.expire_pins(now_ms);
        let by_start = self.count_below_start();
        self.delete_oldest(by_start, high_watermark, now_ms, &mut result)?;
        if self.config.delete {
            let by_size = self.count_over_size();
            self.delete_oldest(by_size, high_watermark, now_ms, &mut result)?;
            result.start_after_size = Some(self.start_offset);
            let expired = self.expired_timestamps(now_ms, expiry_ms, &mut result)?;
            let deleted_before = result.deleted_segments;
            self.delete_oldest(expired.len(), high_watermark, now_ms, &mut result)?;
            result.newest_expired_ms =
                expired.into_iter().take(result.deleted_segments - deleted_before).max();
        }
        Ok(result)
    }

    /// Moves the log start offset forward, for DeleteRecords. Fails if the new start is above the high watermark.
    /// Returns false if the log already starts there or later.
    pub fn delete_records(
        &mut self,
        new_start: Offset,
        high_watermark: Offset,
    ) -> std::result::Result<bool, ReadError> {
        if new_start > high_watermark || new_start > self.end_offset || new_start.0 < 0 {
            let (start, end) = (self.start_offset, high_watermark.min(self.end_offset));
            return Err(ReadError::OutOfRange { offset: new_start, start, end });
        }
        self.tiering.set_start_unrecorded(false);
        if new_start <= self.start_offset {
            return Ok(false);
        }
        self.set_start_offset(new_start);
        Ok(true)
    }

    /// Closes the active segment if it has deleted records, so that later records do not keep them on the disk. Returns
    /// true if it has.
    pub fn roll_deleted(&mut self, now_ms: i64) -> Result<bool> {
        if self.start_offset <= self.active_segment_base() || self.count_below_start() >= DELETED_SEGMENTS_MAX
        {
            return Ok(false);
        }
        self.roll(now_ms)
    }

    pub(super) fn set_start_offset(&mut self, start: Offset) {
        self.start_offset = self.start_offset.max(start);
        debug_assert!(self.has_ordered_offsets(), "a new start keeps the offsets in order");
        self.durability.drop_uncertain_offset_outside(self.local_start_offset()..self.end_offset);
        self.epochs.truncate_from_start(self.start_offset);
        self.tiering.on_start_moved(self.has_unknown_epochs());
        self.producers.truncate_from_start(self.start_offset);
    }

    /// The time at which the next `.deleted` file is due for removal.
    pub fn next_removal_ms(&self) -> Option<i64> {
        self.deleted_files.iter().map(|(when, _)| *when).min()
    }

    /// Removes the `.deleted` files whose `file.delete.delay.ms` has passed. Those whose removal is postponed stay due.
    /// Returns true if a removal has blocked.
    pub fn remove_deleted(&mut self, now_ms: i64) -> Result<bool> {
        let mut has_blocked = false;
        let (mut due, later): (Vec<_>, Vec<_>) =
            self.deleted_files.drain(..).partition(|(when, _)| *when <= now_ms);
        self.deleted_files = later;
        // A postponed file ends the loop, and must not hide an older one that may no longer wait.
        due.sort_by_key(|(when, _)| *when);
        let mut due = due.into_iter().peekable();
        while let Some((when, path)) = due.peek() {
            match removal::remove_file(&*self.folder.file_system, path, now_ms.saturating_sub(*when))? {
                Removal::Done => {}
                Removal::Blocked => has_blocked = true,
                Removal::Postponed => break,
                // SMB refuses to remove a file that is open.
                Removal::InUse => self.deleted_files.push((now_ms.saturating_add(1), path.clone())),
            }
            due.next();
        }
        self.deleted_files.extend(due);
        Ok(has_blocked)
    }

    fn count_below_start(&self) -> usize {
        let start = self.pinned_start_offset();
        let next_bases = self.segments.iter().skip(1).map(|segment| segment.base);
        let closed = next_bases.take_while(|next| *next <= start).count();
        // The records of a tiered log expire by its start offset, also those of the active segment.
        closed + usize::from(self.is_tiered() && start == self.end_offset)
    }

    fn count_over_size(&self) -> usize {
        let Ok(bytes_max) = u64::try_from(self.config.disk_retention().bytes) else { return 0 };
        let mut over = self.size().saturating_sub(bytes_max);
        let mut fits = |segment: &&Segment| match over.checked_sub(u64::from(segment.size)) {
            Some(rest) if over > 0 => {
                over = rest;
                true
            }
            _ => false,
        };
        self.segments.iter().take_while(|segment| fits(segment)).count()
    }

    /// The largest timestamp of each leading segment that is over the age limit.
    fn expired_timestamps(
        &mut self,
        now_ms: i64,
        expiry_ms: i64,
        result: &mut RetentionResult,
    ) -> Result<Vec<i64>> {
        let mut expired = Vec::new();
        let retention_ms = self.config.disk_retention().ms;
        if retention_ms < 0 {
            return Ok(expired);
        }
        let is_expired = |timestamp: i64| expiry_ms.saturating_sub(timestamp) > retention_ms;
        for index in 0..self.segments.len() {
            let indexed = self.segments[index].max_timestamp_or_modified(&self.folder);
            let timestamp = match self.suspect_if_unreadable(index, indexed) {
                Ok(timestamp) if is_expired(timestamp) => self.confirmed_max_timestamp(index),
                indexed => indexed,
            };
            if timestamp.as_ref().is_err_and(Error::is_directory_failed) {
                // A bad block does not fail the log directory. The segment's age is unknown until its repair.
                break;
            }
            let mut timestamp = timestamp?;
            let segment = &self.segments[index];
            if timestamp.saturating_sub(now_ms) > CLOCK_SKEW_MAX_MS {
                result.future_timestamp.get_or_insert((segment.base, timestamp));
                // Only the local copy is at stake, and it would keep all later ones on the disk (KAFKA-20609).
                if self.is_tiered() {
                    timestamp = segment.modified_ms(&self.folder)?;
                }
            }
            // The local segments of a tiered log are only copies.
            if !is_expired(timestamp) || !self.is_tiered() && self.is_backfill(index, now_ms, expiry_ms)? {
                break;
            }
            expired.push(timestamp);
        }
        Ok(expired)
    }

    /// Whether the segment stays whatever its timestamps are, because it was written within the retention time.
    fn is_backfill(&self, index: usize, now_ms: i64, expiry_ms: i64) -> Result<bool> {
        let segment = &self.segments[index];
        if !self.config.keeps_backfills || segment.size == 0 {
            return Ok(false);
        }
        let written_ms = segment.modified_ms(&self.folder)?;
        let is_plausible = written_ms.saturating_sub(now_ms) <= CLOCK_SKEW_MAX_MS;
        Ok(is_plausible && expiry_ms.saturating_sub(written_ms) <= self.config.retention_ms)
    }

    /// The base offset of the first local segment below `end` that retention must keep as a backfill.
    pub fn first_backfill_below(&self, end: Offset, now_ms: i64, expiry_ms: i64) -> Option<Offset> {
        let mut indexes = (0..self.segments.len()).take_while(|index| self.segments[*index].base < end);
        let first = indexes.find(|index| self.is_backfill(*index, now_ms, expiry_ms).unwrap_or(true));
        first.map(|index| self.segments[index].base)
    }

    /// Called when a replica that is catching up has copied the records from `offset` on. The segments that this has
    /// closed get the time of their records, or each move would keep them for another retention time. Records that
    /// are overdue already are a backfill. A failure only delays the deletion.
    pub fn date_copied_segments(&mut self, offset: Offset, now_ms: i64) {
        if !self.config.keeps_backfills || self.active_segment_base() < offset {
            return;
        }
        for index in self.segment_of(offset.plus(-1))..self.segments.len() - 1 {
            let segment = &mut self.segments[index];
            if let Ok(timestamp) = segment.max_timestamp_or_modified(&self.folder)
                && (0..=self.config.retention_ms).contains(&now_ms.saturating_sub(timestamp))
            {
                let _ = self
                    .folder
                    .file_system
                    .set_modified_ms(&self.folder.file_path(segment.base, LOG), timestamp);
            }
        }
    }

    /// Deletes up to `count` of the oldest segments, stopping at the first that is not entirely below the high
    /// watermark. The active segment is deleted only if it contains records, and is then replaced by a new one.
    fn delete_oldest(
        &mut self,
        count: usize,
        high_watermark: Offset,
        now_ms: i64,
        result: &mut RetentionResult,
    ) -> Result<()> {
        for _ in 0..count {
            let next_base = self.segments.get(1).map_or(self.end_offset, |next| next.base);
            if next_base > high_watermark {
                break;
            }
            if self.is_tiered() && !self.may_delete_local(next_base, result) {
                break;
            }
            if self.segments.len() == 1 && !self.roll(now_ms)? {
                break;
            }
            // Only the snapshot at the next base offset remembers the producers of the deleted records.
            if next_base > self.durability.synced_snapshot_base() && !self.producers.is_empty() {
                result.awaits_flush = true;
                break;
            }
            if result.lacks_space || !had_resources(self.keep_producers_of_first_segment(next_base))? {
                result.lacks_space = true;
                break;
            }
            debug_assert!(self.segments.len() > 1, "a log keeps a segment");
            self.durability.release_segments_below(&self.folder, next_base)?;
            let Some(segment) = self.segments.pop_front() else { break };
            result.deleted_segments += 1;
            result.deleted_bytes += u64::from(segment.size);
            let start = self.first_segment_base();
            self.durability.on_first_segment_deleted(start);
            self.set_start_offset(if self.is_tiered() { self.start_offset } else { start });
            let base = segment.base;
            drop(segment);
            self.rename_deleted(base, now_ms)?;
        }
        Ok(())
    }

    /// Whether a tiered log can do without its local records below `end`. After a crash, only the epoch checkpoint tells
    /// which records were deleted without an upload, so a flush comes first. On a full disk the flush may not
    /// have written it, and the space is freed all the same.
    fn may_delete_local(&self, end: Offset, result: &mut RetentionResult) -> bool {
        if end > self.uploaded_end() {
            return false;
        }
        let start = self.start_offset;
        let is_synced = self.durability.flushed_start_offset() >= start.min(end)
            && end <= self.durability.synced_snapshot_base().max(start);
        result.awaits_flush |= !is_synced;
        is_synced
    }

    /// Closes the active segment of a tiered log if it is past the local retention, so that it can be uploaded. Returns
    /// true if it has. This is not part of `apply_retention`, which also runs after each upload: records with old
    /// timestamps would then get a segment for each round trip to the object store.
    pub fn roll_for_upload(&mut self, now_ms: i64) -> Result<bool> {
        if !self.is_tiered() || !self.config.delete {
            return Ok(false);
        }
        let expired = self.expired_timestamps(now_ms, now_ms, &mut RetentionResult::default())?;
        let count = expired.len().max(self.count_over_size());
        if count == self.segments.len() { self.roll(now_ms) } else { Ok(false) }
    }

    fn rename_deleted(&mut self, base: Offset, now_ms: i64) -> Result<()> {
        let when = now_ms.saturating_add(self.config.file_delete_delay_ms);
        for suffix in [LOG, OFFSET_INDEX, TIME_INDEX, TRANSACTION_INDEX, SNAPSHOT] {
            let path = self.folder.file_path(base, suffix);
            let mut renamed = path.clone().into_os_string();
            renamed.push(DELETED);
            match self.folder.file_system.rename(&path, renamed.as_ref()) {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                done => {
                    done.at_path(|| path)?;
                    self.deleted_files.push((when, renamed.into()));
                }
            }
        }
        self.snapshots.retain(|offset| *offset != base);
        self.segments_with_aborts.remove(&base);
        self.folder.names_unsynced.set(true);
        Ok(())
    }
}
