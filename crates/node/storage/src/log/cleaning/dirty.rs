//! The dirty part of a compacted log: the records whose keys no pass of the cleaner has read yet.

use std::ops::Range;

use types::Offset;

use crate::error::Result;
use crate::log::Log;

/// The part of a log that the next pass can clean.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cleanable {
    /// The dirty offsets. They end at the base offset of a segment.
    pub offsets: Range<Offset>,
    pub clean_bytes: u64,
    pub dirty_bytes: u64,
    /// How far the age of the oldest dirty segment exceeds `max.compaction.lag.ms`, or 0 if it does not.
    pub overdue_ms: i64,
    pub(super) high_watermark: Offset,
}

impl Cleanable {
    pub fn dirty_ratio(&self) -> f64 {
        self.dirty_bytes as f64 / (self.clean_bytes + self.dirty_bytes).max(1) as f64
    }
}

impl Log {
    /// The first offset that the cleaner has not processed yet. The caller stores it in the cleaner's checkpoint.
    pub fn first_dirty_offset(&self) -> Offset {
        self.cleaning.first_dirty_offset.max(self.first_segment_base())
    }

    /// Sets the first dirty offset to the value from the cleaner's checkpoint. An offset that cannot belong to this log
    /// is ignored.
    pub fn set_first_dirty_offset(&mut self, offset: Offset) {
        if offset <= self.active_segment_base() && !self.cleaning.has_restart_file {
            self.cleaning.first_dirty_offset = offset;
        }
    }

    /// The dirty segments that are closed, lie below the last stable offset, and have no record younger than
    /// `min_lag_ms`. `None` if there are none.
    pub fn cleanable(
        &mut self,
        high_watermark: Offset,
        min_lag_ms: i64,
        now_ms: i64,
    ) -> Result<Option<Cleanable>> {
        self.expire_pins(now_ms);
        // A truncation could reopen a transaction whose records the cleaner has removed.
        if self.producers.may_miss_markers(high_watermark) {
            return Ok(None);
        }
        let stable = self.pinned_stable_offset(high_watermark);
        let bound = stable.min(self.first_uncertain_offset().unwrap_or(stable));
        let start = self.first_dirty_offset();
        let first = self.segment_of(start);
        let (mut end, mut dirty_bytes, mut overdue_ms) = (start, 0, 0);
        for index in first..self.segment_of(bound) {
            let (segment, folder) = self.segment(index)?;
            if min_lag_ms > 0
                && segment.max_timestamp_or_modified(folder)? > now_ms.saturating_sub(min_lag_ms)
                // Emptied batches have no timestamp, and the file's time is wrong if the clock was once ahead.
                && segment.has_records(folder)?
            {
                break;
            }
            dirty_bytes += u64::from(segment.size);
            overdue_ms = overdue_ms.max(self.overdue_ms(index, now_ms)?);
            end = self.segment_end(index);
        }
        Ok((dirty_bytes > 0).then(|| {
            let clean_bytes = self.segments.range(..first).map(|segment| u64::from(segment.size)).sum();
            Cleanable { offsets: start..end, clean_bytes, dirty_bytes, overdue_ms, high_watermark }
        }))
    }

    /// Rolls if the active segment is older than `max.compaction.lag.ms`, so that a log without appends is cleaned too.
    /// Returns true if it has rolled.
    pub fn roll_if_overdue(&mut self, now_ms: i64) -> Result<bool> {
        Ok(self.overdue_ms(self.segments.len() - 1, now_ms)? > 0 && self.roll(now_ms)?)
    }

    fn overdue_ms(&mut self, index: usize, now_ms: i64) -> Result<i64> {
        let due_ms = now_ms.saturating_sub(self.config.max_compaction_lag_ms);
        if due_ms <= 0 {
            return Ok(0);
        }
        let (segment, folder) = self.segment(index)?;
        let first_ms = segment.first_timestamp(folder)?.unwrap_or(segment.created_ms);
        Ok(if segment.size == 0 { 0 } else { due_ms.saturating_sub(first_ms).max(0) })
    }
}
