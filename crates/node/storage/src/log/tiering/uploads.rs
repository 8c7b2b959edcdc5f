//! Which segments of a tiered log are due for their upload, and what is uploaded for each.

use platform::{CLOCK_SKEW_MAX_MS, FileSlice};
use types::{LeaderEpoch, Offset};

use crate::error::{Result, had_resources};
use crate::log::Log;
use crate::producer::encode_snapshot;
use crate::segment::AbortedTransaction;

/// The extent of a local segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentSummary {
    pub base: Offset,
    /// The base offset of the next segment, or the log end offset.
    pub end: Offset,
    pub size: u32,
    /// The modification time stands in if the records have no timestamps.
    pub max_timestamp_ms: i64,
}

/// Everything that is uploaded for a closed segment. The indexes are in the format of their files.
#[derive(Clone, Debug)]
pub struct SegmentFiles {
    pub summary: SegmentSummary,
    pub log: FileSlice,
    pub offset_index: Vec<u8>,
    pub time_index: Vec<u8>,
    pub transaction_index: Vec<u8>,
    /// The producers at the end of the segment.
    pub producer_snapshot: Vec<u8>,
    /// The leader epochs from the log start to the end of the segment.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

impl Log {
    /// The local records below this offset are also in the object store, or are deleted.
    pub fn uploaded_end(&self) -> Offset {
        self.tiering.uploaded_end.max(self.start_offset)
    }

    /// Allows local retention to delete the segments below `end`.
    pub fn set_uploaded_end(&mut self, end: Offset) {
        self.tiering.uploaded_end = end.min(self.end_offset);
    }

    /// Finds the closed segments that the copy lag no longer holds back (KIP-1241).
    pub fn review_copy_lag(&mut self, now_ms: i64) -> Result<()> {
        let Some(lag) = self.config.copy_lag else { return Ok(()) };
        let mut index = self.segment_of(self.uploaded_end());
        let mut later_bytes: u64 = self.segments.range(index..).map(|segment| u64::from(segment.size)).sum();
        while index + 1 < self.segments.len() {
            let segment = self.summary(index)?;
            later_bytes -= u64::from(segment.size);
            let age_ms = now_ms.saturating_sub(segment.max_timestamp_ms);
            // A timestamp in the future would hold back this segment and all later ones.
            let is_due_by_age = lag.ms >= 0 && (age_ms >= lag.ms || age_ms < -CLOCK_SKEW_MAX_MS);
            let is_due_by_size = u64::try_from(lag.bytes).is_ok_and(|bytes| later_bytes >= bytes);
            if !is_due_by_age && !is_due_by_size {
                break;
            }
            index += 1;
        }
        self.tiering.copy_lag_end = self.segments[index].base;
        Ok(())
    }

    /// The end of the segments that are closed and past the copy lag.
    fn due_end(&self) -> Offset {
        let closed_end = self.active_segment_base();
        if self.config.copy_lag.is_some() { closed_end.min(self.tiering.copy_lag_end) } else { closed_end }
    }

    /// The end of the next segment to upload, if that is due, synced and below `stable_end`. A segment that a power
    /// failure could still shorten is not uploaded, because the log would then differ from its remote copy.
    pub fn next_upload_end(&self, stable_end: Offset) -> Option<Offset> {
        let from = self.uploaded_end();
        if from >= self.due_end() {
            return None;
        }
        let end = self.segment_end(self.segment_of(from));
        let bound = stable_end.min(self.synced_offset()).min(self.first_uncertain_offset().unwrap_or(end));
        (end <= bound).then_some(end)
    }

    /// The log start offset, or the end of the first segment if a power loss has emptied it. Such a segment has no leader
    /// epoch, so it cannot be uploaded, and would hold up all later ones.
    pub fn start_after_lost_segment(&self, stable_end: Offset) -> Offset {
        let start = self.start_offset;
        let index = self.segment_of(start);
        let end = self.segment_end(index);
        let is_lost = start >= self.first_segment_base()
            && self.segments[index].size == 0
            && self.next_upload_end(stable_end) == Some(end)
            && self.epochs_below(end).is_empty();
        if is_lost { end } else { start }
    }

    /// The number and the size of the segments that are due and not uploaded. An intended delay is no lag.
    pub fn upload_lag(&self) -> (u64, u64) {
        let first = self.segment_of(self.uploaded_end());
        let due = self.segments.range(first..self.segment_of(self.due_end()).max(first));
        (due.len() as u64, due.map(|segment| u64::from(segment.size)).sum())
    }

    pub fn segment_summaries(&mut self) -> Result<Vec<SegmentSummary>> {
        (0..self.segments.len()).map(|index| self.summary(index)).collect()
    }

    fn summary(&mut self, index: usize) -> Result<SegmentSummary> {
        let end = self.segment_end(index);
        let (segment, folder) = self.segment(index)?;
        let max_timestamp_ms = segment.max_timestamp_or_modified(folder)?;
        Ok(SegmentSummary { base: segment.base, end, size: segment.size, max_timestamp_ms })
    }

    /// Collects the files of the closed segment that ends at `end`.
    pub fn segment_files(&mut self, end: Offset) -> Result<SegmentFiles> {
        let index = self.segment_of(end.plus(-1));
        debug_assert!(index + 1 < self.segments.len(), "only a closed segment is uploaded");
        let summary = self.summary(index)?;
        let producer_snapshot = self.snapshot_at(end)?;
        let epochs = self.epochs_below(end);
        let (segment, folder) = self.segment(index)?;
        let aborted =
            segment.transaction_index.entries_for(folder, summary.base, summary.base..Offset(i64::MAX))?;
        Ok(SegmentFiles {
            log: FileSlice { file: segment.file(folder)?.clone(), position: 0, size: summary.size.into() },
            offset_index: segment.offset_index.0.read_all(folder)?,
            time_index: segment.time_index.entries.read_all(folder)?,
            transaction_index: aborted.iter().flat_map(AbortedTransaction::encode).collect(),
            summary,
            producer_snapshot,
            epochs,
        })
    }

    pub(super) fn epochs_below(&self, end: Offset) -> Vec<(LeaderEpoch, Offset)> {
        self.epochs.entries().iter().copied().take_while(|(_, start)| *start < end).collect()
    }

    /// The producer snapshot at a segment boundary. A full disk, a crash or an old Kafka may have left none, and then
    /// the batches after an earlier snapshot are replayed.
    fn snapshot_at(&mut self, offset: Offset) -> Result<Vec<u8>> {
        if let Some(bytes) = self.read_snapshot(offset)? {
            return Ok(bytes);
        }
        if self.producers.is_empty() {
            return Ok(encode_snapshot(self.producers.entries()));
        }
        let earlier = self.replay_producers_to(offset)?;
        // The next segment may need this snapshot, when the batches before it are gone.
        had_resources(self.add_earlier_snapshot(offset, &earlier))?;
        Ok(encode_snapshot(earlier.entries()))
    }
}
