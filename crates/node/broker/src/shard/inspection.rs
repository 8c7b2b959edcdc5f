//! The state of a shard's replicas, for observers outside the shard such as the simulator.

use actor::event::DirectoryIndex;
use metadata::image::MetadataImage;
use storage::Log;
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

use super::Shard;
use crate::partitions::Partition;
pub use crate::subsystems::cleaner::PassStatus;

/// The state of one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaStatus<'a> {
    pub id: TopicIdPartition,
    pub is_leader: bool,
    /// This leader may have been replaced, and takes no writes.
    pub is_isolated: bool,
    pub leader_epoch: LeaderEpoch,
    /// The newest version of the partition's metadata that this node knows.
    pub partition_epoch: i32,
    /// On a leader, the log end offset at the moment when it became leader in this epoch.
    pub epoch_start: Offset,
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
    pub log_end_offset: Offset,
    pub first_segment_base: Offset,
    pub active_segment_base: Offset,
    /// The log directory that holds the log. It changes at the end of a move.
    pub directory: DirectoryIndex,
    /// How often the log has been truncated since it was opened.
    pub truncation_count: u32,
    /// Records before this offset survive a power failure.
    pub flushed_offset: Offset,
    /// Crash recovery does not check the records below this offset.
    pub recovery_point: Offset,
    /// True with `flush.messages=1`.
    pub flushes_before_ack: bool,
    /// Whether writes with `acks=1` have stopped waiting for a follower.
    pub has_late_follower: bool,
    /// True if the log contains records beyond an offset gap that may have been caused by a crash.
    pub has_uncertain_offset: bool,
    /// The replica is being moved to another log directory.
    pub is_moving: bool,
    /// `flush.ms`.
    pub flush_ms: i64,
    /// The in-sync replicas in this node's metadata.
    pub in_sync_replicas: &'a [NodeId],
}

impl Shard {
    /// How many watches this shard keeps for the fetch sessions of consumers.
    pub fn session_watch_count(&self) -> usize {
        self.broker.fetches.session_watch_count()
    }

    /// The log of a replica that is not offline.
    pub fn replica_log(&self, id: &TopicIdPartition) -> Option<&Log> {
        let partition = self.broker.partitions.get(id).filter(|partition| !partition.offline)?;
        Some(&partition.log.stored)
    }

    /// The pass that this shard's cleaner is running.
    pub fn running_pass(&self) -> Option<PassStatus> {
        self.cleaner.running_pass()
    }

    /// The metadata as this shard knows it.
    pub fn image(&self) -> &MetadataImage {
        &self.broker.cluster.image
    }

    /// Returns the state of all replicas. Offline replicas are included, because other nodes may have learned their
    /// offsets just before the log directory failed.
    pub fn replica_statuses(&self) -> impl Iterator<Item = ReplicaStatus<'_>> {
        self.broker.partitions.iter().map(Partition::status)
    }
}

impl Partition {
    #[inline]
    fn status(&self) -> ReplicaStatus<'_> {
        ReplicaStatus {
            id: self.id,
            is_leader: self.replica.is_leader(),
            is_isolated: self.is_isolated,
            leader_epoch: self.replica.leader_epoch,
            partition_epoch: self.replica.partition_epoch,
            epoch_start: self.replica.epoch_start(),
            high_watermark: self.replica.high_watermark(),
            log_start_offset: self.log.log_start_offset(),
            log_end_offset: self.log.log_end_offset(),
            first_segment_base: self.log.stored.first_segment_base(),
            active_segment_base: self.log.stored.active_segment_base(),
            directory: self.directory,
            truncation_count: self.log.stored.truncation_count(),
            flushed_offset: self.log.flushed_offset(),
            recovery_point: self.log.stored.recovery_point(),
            flushes_before_ack: self.flushes_before_ack(),
            has_late_follower: self.replica.has_late_follower(),
            has_uncertain_offset: self.log.stored.first_uncertain_offset().is_some(),
            is_moving: self.future.is_some(),
            flush_ms: self.config.flush_ms,
            in_sync_replicas: &self.replica.in_sync_replicas,
        }
    }
}
