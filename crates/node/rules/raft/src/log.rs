//! The raft state machine's interface to the metadata log. The `quorum` crate implements it with `storage::Log` and
//! snapshot files, and tests implement it in memory. Writes reach only the page cache; raft emits `Output::Flush` to
//! make them durable.

use std::io;

use bytes::Bytes;
use types::{LeaderEpoch, NodeId, Offset};

use crate::control::ControlRecord;

/// Identifies a snapshot: it holds all records below `end_offset`, and `epoch` is the epoch of the last of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SnapshotId {
    pub end_offset: Offset,
    pub epoch: LeaderEpoch,
}

impl SnapshotId {
    /// The id of "checkpoint 0-0", the initial snapshot with offset 0 and epoch 0. It is written by `format`, contains
    /// the initial voters, and is never sent to other nodes.
    pub const BOOTSTRAP: SnapshotId = SnapshotId { end_offset: Offset(0), epoch: LeaderEpoch(0) };
}

/// An epoch and its end offset, exclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EpochEnd {
    pub epoch: LeaderEpoch,
    pub end_offset: Offset,
}

/// Identifies a batch across histories. The checksum covers its records and their timestamps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchId {
    pub base_offset: Offset,
    pub epoch: LeaderEpoch,
    pub checksum: u32,
}

/// The metadata log and its snapshots. They share one trait, because a single `Raft::step` may use both. Every error is
/// fatal to the process.
pub trait RaftLog {
    fn start_offset(&self) -> Offset;
    fn end_offset(&self) -> Offset;
    /// The epoch of the last batch, unless `assign_epoch_start` has started a new epoch since. For an empty log,
    /// returns the epoch of the snapshot, or 0 if there is no snapshot.
    fn last_epoch(&self) -> LeaderEpoch;
    /// Returns the end offset of `epoch`. If the log does not contain that epoch, returns the closest lower epoch and
    /// its end offset. If the log only contains higher epochs, returns `epoch` with the start offset of the log's first
    /// epoch.
    fn end_of_epoch(&self, epoch: LeaderEpoch) -> EpochEnd;

    /// Notes that `epoch` starts at the end of the log. Called before the first record of the epoch is appended.
    fn assign_epoch_start(&mut self, epoch: LeaderEpoch) -> io::Result<()>;
    /// Appends the records as one control batch.
    fn append_control(
        &mut self,
        epoch: LeaderEpoch,
        wall_ms: i64,
        records: &[ControlRecord],
    ) -> io::Result<()>;
    /// Appends a batch of metadata records and returns the offset of its last record.
    fn append_data(&mut self, epoch: LeaderEpoch, wall_ms: i64, batch: &Bytes) -> io::Result<Offset>;
    /// Appends batches fetched from the leader and returns their control records. Stops at the first batch that is
    /// incomplete, corrupt, from an epoch above `epoch` or too large for a full disk, and discards everything from that
    /// batch on.
    fn append_fetched(
        &mut self,
        epoch: LeaderEpoch,
        records: &Bytes,
    ) -> io::Result<Vec<(Offset, ControlRecord)>>;
    /// Removes all records from `end` on.
    fn truncate_to(&mut self, end: Offset) -> io::Result<()>;
    /// Reads batches from `offset` on, at most `bytes_max` bytes. The first batch is returned whole even if it is
    /// larger. The last one may be cut off.
    fn read(&mut self, offset: Offset, bytes_max: usize) -> io::Result<Bytes>;

    /// An offset below which the records are known to be committed, also after a restart. Any lower bound will do.
    fn committed_offset(&self) -> Offset;
    /// The batch with the record before `end`, if the log has it.
    fn batch_before(&mut self, end: Offset) -> io::Result<Option<BatchId>>;
    /// The first batch of fetched records, if it is complete and intact.
    fn first_batch(&self, records: &Bytes) -> Option<BatchId>;
    /// Whether the downloaded snapshot can be a later state of this log, which belongs to node `own`.
    fn is_download_related(&mut self, own: NodeId) -> io::Result<bool>;

    /// The oldest snapshot, which may be the initial one written by formatting (checkpoint 0-0).
    fn earliest_snapshot(&self) -> Option<SnapshotId>;
    fn latest_snapshot(&self) -> Option<SnapshotId>;
    /// `None` if this node does not have the snapshot.
    fn snapshot_size(&self, id: SnapshotId) -> io::Result<Option<u64>>;
    /// Called before a download begins. If this returns false, the node writes a new snapshot soon.
    fn is_snapshot_intact(&self, _id: SnapshotId) -> bool {
        true
    }
    fn read_snapshot(&self, id: SnapshotId, position: u64, bytes_max: usize) -> io::Result<Bytes>;
    /// Creates an empty file for the download of a snapshot. An earlier download is dropped.
    fn begin_download(&mut self, id: SnapshotId) -> io::Result<()>;
    fn write_download(&mut self, position: u64, bytes: &Bytes) -> io::Result<()>;
    fn drop_download(&mut self) -> io::Result<()>;
    /// Installs the downloaded snapshot, resets the log to start at the snapshot's end offset, and removes older
    /// snapshots. All of these changes are durable when the call returns. Returns the snapshot's control records.
    fn finish_download(&mut self) -> io::Result<Vec<ControlRecord>>;
}
