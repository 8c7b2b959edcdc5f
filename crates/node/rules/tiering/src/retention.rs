//! What the leader of a tiered partition deletes. Retention first moves the log start offset, and a segment is deleted
//! when the log no longer needs it. Nothing is deleted because of something that the list of segments lacks.

use std::ops::Range;

use storage::{Retention, SegmentSummary};
use types::{LeaderEpoch, Offset};

use crate::chain::{Chain, Lineage};
use crate::remote_log::RemoteLog;
use crate::segment::{RemoteSegment, SegmentState};

/// A partition as its leader knows it, after it has read `__remote_log_metadata` to the end.
pub struct LeaderView<'a> {
    pub remote: &'a RemoteLog,
    pub chain: &'a Chain,
    pub lineage: Lineage<'a>,
    pub start_offset: Offset,
    pub local_start_offset: Offset,
    pub retention: Retention,
    /// The leader's own epoch, if the log is a mirror's copy. Such a log has only the epochs of its source.
    pub epoch_of_copy: Option<LeaderEpoch>,
}

impl<'a> LeaderView<'a> {
    /// True if a later leader has uploaded something. This leader must then change nothing.
    pub fn is_outdated(&self) -> bool {
        let latest = self.epoch_of_copy.or(self.lineage.epochs.last().map(|entry| entry.0));
        self.remote.segments().iter().any(|segment| segment.epochs.last().map(|entry| entry.0) > latest)
    }

    /// The first offset that still exists. It is above the log start offset if this replica has missed a move of that
    /// offset. It passes a segment of a lost leader only if the log's own records at those offsets were deleted.
    pub fn first_existing_offset(&self) -> Offset {
        if let Some(gap) = self.first_gap()
            && gap.start == self.start_offset
            && gap.end <= self.remote.deleted_end()
            && self.has_all_epochs()
        {
            return gap.end;
        }
        let mut kept = self.remote.finished().filter(|segment| segment.end_offset >= self.start_offset);
        let first = kept.next().map_or(self.local_start_offset, |segment| segment.start_offset);
        first.clamp(self.start_offset, self.local_start_offset)
    }

    /// The first offsets from the log start on that neither a remote nor a local segment has.
    pub fn first_gap(&self) -> Option<Range<Offset>> {
        let from = self.chain.readable_end(self.start_offset);
        let to = self
            .chain
            .first_offset_from(from)
            .map_or(self.local_start_offset, |to| to.min(self.local_start_offset));
        (from < to).then_some(from..to)
    }

    /// The log start offset that `retention.ms` and `retention.bytes` demand, for remote and local records together.
    /// Each record counts at most once (KAFKA-20732): the local segments count for everything that is on the disk, and a
    /// remote segment that overlaps another counts as empty.
    pub fn retained_start(&self, local: &[SegmentSummary], high_watermark: Offset, expiry_ms: i64) -> Offset {
        let mut parts = Vec::new();
        for link in self.chain.all_links_from(self.start_offset) {
            if link.from >= self.local_start_offset {
                break;
            }
            let segment = &self.remote.segments()[link.index];
            let end = link.to.min(self.local_start_offset);
            let is_alone =
                (link.from == segment.start_offset || parts.is_empty()) && end > segment.end_offset;
            let size = if is_alone { segment.size } else { 0 };
            parts.push(SegmentSummary {
                base: link.from,
                end,
                size,
                max_timestamp_ms: segment.max_timestamp_ms,
            });
        }
        parts.extend(local.iter().filter(|segment| segment.end > self.start_offset && segment.size > 0));
        let mut later_bytes: u64 = parts.iter().map(|part| u64::from(part.size)).sum();
        let mut start = self.start_offset;
        for part in parts {
            later_bytes -= u64::from(part.size);
            let is_over_size = u64::try_from(self.retention.bytes).is_ok_and(|bytes| later_bytes >= bytes);
            if part.end > high_watermark
                || !(is_over_size || self.is_expired(part.max_timestamp_ms, expiry_ms))
            {
                break;
            }
            debug_assert!(part.end > self.start_offset, "retention never lowers the log start offset");
            start = part.end;
        }
        start
    }

    fn has_all_epochs(&self) -> bool {
        self.lineage.epochs.first().is_some_and(|first| first.1 <= self.start_offset)
    }

    fn is_expired(&self, timestamp_ms: i64, expiry_ms: i64) -> bool {
        self.retention.ms >= 0
            && timestamp_ms >= 0
            && expiry_ms.saturating_sub(timestamp_ms) > self.retention.ms
    }

    /// The segments that the log does not need, oldest first. `is_abandoned` says that an unfinished upload has ended.
    pub fn unneeded(
        &self,
        expiry_ms: i64,
        is_abandoned: impl Fn(&RemoteSegment) -> bool,
    ) -> impl Iterator<Item = &'a RemoteSegment> {
        let has_all_epochs = self.has_all_epochs();
        let readable_end = self.chain.readable_end(self.start_offset);
        self.remote.segments().iter().filter(move |segment| {
            let is_below_start = segment.end_offset < self.start_offset;
            let common_end = || self.lineage.common_end(segment);
            // The epochs of a copy do not show that it has a later leader, which may have uploaded what this log lacks.
            let may_be_newer = || self.epoch_of_copy.is_some() && common_end() <= Some(segment.end_offset);
            let ends_by =
                |end| has_all_epochs && !may_be_newer() && common_end().is_none_or(|common| common <= end);
            match segment.state {
                // The records of a lost leader are kept as long as they would have been, since they are the only copy.
                SegmentState::CopyFinished => {
                    is_below_start
                        || self.is_expired(segment.max_timestamp_ms, expiry_ms) && ends_by(self.start_offset)
                }
                // A former leader can still finish it just before the deletion begins, and replicas then delete their
                // local copies. So other segments must have its records.
                SegmentState::CopyStarted => {
                    is_abandoned(segment) && (is_below_start || ends_by(readable_end))
                }
                SegmentState::DeleteStarted | SegmentState::DeleteFinished => false,
            }
        })
    }
}
