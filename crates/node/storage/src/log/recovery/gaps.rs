//! Handles gaps between segments that recovery finds above the recovery point. If a power failure caused the gap,
//! records were lost, and recovery removes everything after the gap, because a replica must not be missing records
//! below its log end offset. However, compaction leaves gaps that look the same, and the records after such a gap are
//! valid. If recovery cannot tell what caused a gap, it keeps the later records and marks them as uncertain (see
//! `Log::first_uncertain_offset`).

use std::sync::Arc;

use crate::error::{AtPath, Result};
use crate::log::Log;
use crate::names::LOG;
use crate::segment::{Scan, Scanned, Window};

impl Log {
    /// True if the segment at `index` belongs to the log, false if it comes after records that a crash has lost. The
    /// segments before it are already recovered.
    pub(super) fn is_part_of_log(&mut self, index: usize, is_recovery_point_known: bool) -> Result<bool> {
        let (Some(before), Some(segment)) = (self.segments.get(index - 1), self.segments.get(index)) else {
            return Ok(false);
        };
        let gap = segment.base.0.saturating_sub(self.end_offset.0);
        let width = segment.base.0.saturating_sub(before.base.0);
        // A gap cannot be the result of a crash if it lies among synced records, or if it spans more offsets than
        // one segment can hold.
        let is_intended =
            segment.base <= self.durability.known_synced_offset() || width > i64::from(u32::MAX / 2 + 1);
        if gap <= 0 || is_intended {
            return Ok(gap >= 0);
        }
        if self.config.is_mirror {
            return Ok(false);
        }
        let is_uncertain = !is_recovery_point_known || self.config.compact || self.has_inner_gaps(1)?;
        if is_uncertain {
            self.durability.on_uncertain_gap(self.end_offset);
        }
        Ok(is_uncertain)
    }

    /// True if the segments have this many gaps between their batches. This proves that the log was compacted, because a
    /// crash never leaves a gap inside a segment.
    pub(super) fn has_inner_gaps(&mut self, count: usize) -> Result<bool> {
        let mut gaps = 0;
        let mut window = Window::for_headers();
        for index in 0..self.segments.len() {
            window.reset();
            let (segment, folder) = self.segment(index)?;
            let (path, mut end) = (folder.file_path(segment.base, LOG), segment.base);
            let file = Arc::clone(segment.file(folder)?);
            let size = file.size().at_path(|| path.clone())?;
            let mut scan = Scan { file: &file, window: &mut window, end: size, verify: false };
            let mut position = 0;
            while let Scanned::Batch(header) = scan.batch_at(position).at_path(|| path.clone())? {
                gaps += usize::from(header.base_offset() > end);
                if gaps == count {
                    return Ok(true);
                }
                end = header.next_offset();
                position += header.size() as u64;
            }
        }
        Ok(false)
    }
}
