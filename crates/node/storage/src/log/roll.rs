//! Rolling: closes the active segment and begins another one, because of size, age, full indexes, or offsets that are
//! too far apart.

use records::Header;
use types::Offset;

use super::Log;
use crate::error::Result;
use crate::segment::Segment;

impl Log {
    /// Closes the active segment and begins a new one. Does nothing and returns false if the active segment is empty.
    pub fn roll(&mut self, now_ms: i64) -> Result<bool> {
        if self.active().size == 0 {
            return Ok(false);
        }
        self.roll_at(self.end_offset, now_ms)?;
        Ok(true)
    }

    /// Starts a new segment at an offset beyond the log end offset, leaving a gap. This is used when copying a log that
    /// has an uncertain gap. The gap must be at a segment boundary in the copy too, because recovery only looks for
    /// gaps between segments.
    pub fn roll_after_gap(&mut self, offset: Offset, now_ms: i64) -> Result<()> {
        let end = std::mem::replace(&mut self.end_offset, offset);
        self.roll_at(offset, now_ms).inspect_err(|_| self.end_offset = end)
    }

    /// Rolls if the batch must not go into the active segment. Returns true if it has rolled.
    pub(super) fn roll_for(&mut self, header: &Header<'_>, now_ms: i64) -> Result<bool> {
        if !self.should_roll(header, now_ms)? {
            return Ok(false);
        }
        let base = self.next_segment_base(header);
        self.roll_at(base, now_ms)?;
        Ok(true)
    }

    /// Chooses the base offset for the next segment. This is normally the log end offset, even if a follower's next
    /// batch starts at a higher offset, because recovery would mistake a gap between segments for records lost in a
    /// crash. The segment starts at the batch only if the batch's offsets are too far from the log end offset to fit
    /// into one segment.
    fn next_segment_base(&self, header: &Header<'_>) -> Offset {
        let span = header.last_offset().0.saturating_sub(self.end_offset.0);
        if span <= i64::from(i32::MAX) { self.end_offset } else { header.base_offset().max(self.end_offset) }
    }

    fn should_roll(&mut self, header: &Header<'_>, now_ms: i64) -> Result<bool> {
        let roll_ms = self.config.roll_ms();
        let (bytes_max, index_bytes_max) = (self.config.segment_bytes, self.config.segment_index_bytes);
        let folder = &self.folder;
        let active = self.segments.back_mut().expect("a log has a segment");
        if active.relative_offset(header.last_offset()).is_none() {
            return Ok(true);
        }
        if active.size == 0 {
            return Ok(false);
        }
        if u64::from(active.size) + header.size() as u64 > u64::from(bytes_max) {
            return Ok(true);
        }
        if active.offset_index.0.len(folder)? >= index_bytes_max / 8
            || active.time_index.entries.len(folder)? >= (index_bytes_max / 12).saturating_sub(1)
        {
            return Ok(true);
        }
        let waited = match (header.max_timestamp(), active.first_timestamp(folder)?) {
            (timestamp, Some(first)) if timestamp >= 0 => timestamp.saturating_sub(first),
            _ => now_ms.saturating_sub(active.created_ms),
        };
        Ok(waited > roll_ms.saturating_sub(active.jitter_ms))
    }

    /// Closes the active segment and begins one at `base`. The new segment is created first, so that nothing has
    /// changed if that fails.
    pub(super) fn roll_at(&mut self, base: Offset, now_ms: i64) -> Result<()> {
        debug_assert!(base >= self.end_offset, "a new segment begins after all records");
        let jitter = self.jitter();
        if base == self.active_segment_base() {
            // The active segment is empty but still cannot take the batch, because its indexes are full or the offsets
            // are too far apart. Recreate it instead of adding another segment.
            return self.recreate_active_segment(now_ms, jitter);
        }
        let next = Segment::create(&self.folder, base, now_ms, jitter)?;
        self.folder.names_unsynced.set(true);
        let folder = &self.folder;
        let old = self.segments.back_mut().expect("a log has a segment");
        let size = old.size;
        if old.has_surplus() {
            old.truncate(folder, size)?;
        }
        // If the disk is full, the index entries stay in memory and the next flush writes them.
        let written = old.write_indexes(folder);
        self.segments.push_back(next);
        match written {
            Err(error) if error.is_directory_failed() => return Err(error),
            _ => {}
        }
        match self.take_snapshot() {
            Err(error) if error.is_directory_failed() => Err(error),
            _ => Ok(()),
        }
    }

    fn recreate_active_segment(&mut self, now_ms: i64, jitter_ms: i64) -> Result<()> {
        let base = self.active_segment_base();
        let segment = Segment::create(&self.folder, base, now_ms, jitter_ms)?;
        *self.active() = segment;
        Ok(())
    }
}
