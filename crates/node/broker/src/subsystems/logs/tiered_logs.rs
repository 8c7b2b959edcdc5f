//! All that tiered storage may do to the local logs. It can read everything about a partition, but it cannot append or
//! truncate. An I/O error that it reports can take a log directory offline.

use std::ops::Deref;

use actor::message::OffsetLookup;
use protocol::ErrorCode;
use storage::{SegmentFiles, SegmentSummary};
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::open_logs::OpenLogs;
use crate::cluster::Cluster;
use crate::partitions::{Found, Partition, Partitions, Slot, find_offset};
use crate::runtime::Turn;

pub(crate) struct TieredLogs<'a>(pub(super) OpenLogs<'a>);

impl<'a> TieredLogs<'a> {
    pub fn cluster(&self) -> &'a Cluster {
        self.0.cluster
    }

    pub fn partitions(&self) -> &Partitions {
        self.0.partitions
    }

    pub fn at_mut(&mut self, slot: Slot) -> Option<TieredPartition<'_>> {
        self.0.partitions.at_mut(slot).map(TieredPartition)
    }

    pub fn get_mut(&mut self, id: &TopicIdPartition) -> Option<TieredPartition<'_>> {
        self.0.partitions.get_mut(id).map(TieredPartition)
    }

    /// Has the requests that wait for the partition try again.
    pub fn mark_changed(&mut self, slot: Slot) {
        self.0.partitions.mark_changed(slot);
    }

    /// Deletes the committed records below `start`. Returns true if the offset has moved.
    pub fn raise_log_start(&mut self, slot: Slot, start: Offset) -> bool {
        let Some(partition) = self.0.partitions.at_mut(slot) else { return false };
        let high_watermark = partition.replica.high_watermark();
        let has_moved = partition.log.stored.delete_records(start, high_watermark).unwrap_or(false);
        if has_moved {
            self.mark_changed(slot);
            self.0.flush_deleted_records(slot);
        }
        has_moved
    }

    /// Deletes the local segments that the topic's retention and the uploaded end allow.
    pub fn apply_retention_to(&mut self, turn: &mut Turn, slot: Slot) {
        self.0.apply_retention_to(turn, slot);
    }

    pub fn note_retention(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        before: Offset,
        after_size: Offset,
        newest_ms: Option<i64>,
    ) {
        self.0.note_retention(turn, slot, before, after_size, newest_ms);
    }

    pub fn request_flush(&mut self, slot: Slot) {
        self.0.request_flush(slot);
    }

    /// Opens the files of the segment that ends at `end`, for an upload.
    pub fn segment_files(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        end: Offset,
    ) -> Option<storage::Result<SegmentFiles>> {
        self.0.with_files(turn, slot, |partition| partition.log.stored.segment_files(end))
    }

    /// Logs the error, or takes the log directory offline if it has failed.
    pub fn fail_directory_or_log(&mut self, turn: &mut Turn, slot: Slot, error: &storage::Error) {
        self.0.on_log_error(turn, slot, error);
    }
}

/// A partition of which only the state of tiering can be changed. Its lookups take `&mut self` only because they may open files.
pub(crate) struct TieredPartition<'a>(&'a mut Partition);

impl TieredPartition<'_> {
    /// Lets local retention delete the segments below `end`.
    pub fn set_uploaded_end(&mut self, end: Offset) {
        self.0.log.stored.set_uploaded_end(end);
    }

    /// Adds the leader epochs of records that are only in the object store.
    pub fn prepend_epochs(&mut self, epochs: &[(LeaderEpoch, Offset)]) {
        self.0.log.stored.prepend_epochs(epochs);
    }

    pub fn may_upload(&mut self, end: Offset) -> bool {
        self.0.log.stored.may_upload(end)
    }

    pub fn review_copy_lag(&mut self, now_ms: i64) -> storage::Result<()> {
        self.0.log.stored.review_copy_lag(now_ms)
    }

    pub fn segment_summaries(&mut self) -> storage::Result<Vec<SegmentSummary>> {
        self.0.log.stored.segment_summaries()
    }

    pub fn offset_of_max_timestamp(&mut self) -> Result<Found, ErrorCode> {
        self.0.log.offset_of_max_timestamp()
    }

    pub fn find_offset(&mut self, wanted: &OffsetLookup, remote: Found) -> Result<Found, ErrorCode> {
        find_offset(self.0, wanted, remote)
    }
}

impl Deref for TieredPartition<'_> {
    type Target = Partition;

    fn deref(&self) -> &Partition {
        self.0
    }
}
