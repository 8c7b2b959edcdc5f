//! Writes a snapshot of the committed state once enough bytes have been applied or enough time has passed, and removes
//! old snapshots. The condition is only checked when records arrive, because an idle log does not need a new snapshot.

use actor::event::{Effect, Level};
use actor::turn::Turn;
use metadata::configs::StaticConfig;
use metadata::image::{Loader, MetadataImage};
use platform::ClusterClock;
use raft::{ControlRecord, SnapshotId};
use types::Offset;

use super::Replica;
use crate::log::snapshot_file::{self, Content};

/// Decides when a snapshot is due, and which old ones are removed.
#[derive(Debug)]
pub(super) struct SnapshotSchedule {
    bytes_max: u64,
    interval_ms: i64,
    retention_bytes: u64,
    retention_ms: i64,
    /// The number of metadata log bytes applied since the last snapshot.
    bytes: u64,
    /// Wall-clock time of the last snapshot.
    last_ms: i64,
    /// The largest timestamp in the batch that was applied last.
    last_timestamp: i64,
    clock: ClusterClock,
}

impl SnapshotSchedule {
    pub fn new(config: &StaticConfig, now_ms: i64) -> SnapshotSchedule {
        let size = |name: &str| u64::try_from(config.i64(name)).unwrap_or(u64::MAX);
        SnapshotSchedule {
            bytes_max: size("metadata.log.max.record.bytes.between.snapshots"),
            interval_ms: config.i64("metadata.log.max.snapshot.interval.ms"),
            retention_bytes: size("metadata.max.retention.bytes"),
            retention_ms: config.i64("metadata.max.retention.ms"),
            bytes: 0,
            last_ms: now_ms,
            last_timestamp: 0,
            clock: ClusterClock::Awaited,
        }
    }

    fn is_due(&self, now_ms: i64) -> bool {
        let by_time = self.interval_ms > 0 && now_ms.saturating_sub(self.last_ms) >= self.interval_ms;
        self.bytes > 0 && (self.bytes >= self.bytes_max || by_time)
    }
}

impl Replica {
    pub fn set_cluster_clock(&mut self, clock: ClusterClock) {
        self.snapshot_schedule.clock = clock;
    }

    pub fn on_batch_applied(&mut self, bytes: u64, timestamp: i64) {
        self.snapshot_schedule.bytes = self.snapshot_schedule.bytes.saturating_add(bytes);
        self.snapshot_schedule.last_timestamp = timestamp;
    }

    /// Called when `loader` has the records below `applied`, which are committed and durable.
    pub fn on_applied(
        &mut self,
        loader: &Loader,
        applied: Offset,
        turn: &mut Turn<'_>,
    ) -> Result<(), String> {
        let written = self.log.set_committed_offset(applied);
        written.map_err(|error| format!("cannot write the committed offset of the metadata log: {error}"))?;
        self.take_snapshot_if_due(loader, applied, turn);
        Ok(())
    }

    fn take_snapshot_if_due(&mut self, loader: &Loader, applied: Offset, turn: &mut Turn<'_>) {
        let damaged = self.log.damaged_snapshot();
        if loader.in_transaction() || damaged.is_none() && !self.snapshot_schedule.is_due(turn.now.wall_ms) {
            return;
        }
        if let Some(path) = damaged {
            let text = format!("{} is damaged, so a new snapshot is written. Check the disk", path.display());
            turn.effects.push(Effect::Log { level: Level::Error, text });
        }
        self.snapshot_schedule.bytes = 0;
        self.snapshot_schedule.last_ms = turn.now.wall_ms;
        let taken = self.take_snapshot(loader.head(), applied, turn.now.wall_ms);
        let expiry_ms = self.snapshot_schedule.clock.expiry_ms(turn.now);
        if let Err(reason) = taken.and_then(|()| self.remove_old_snapshots(expiry_ms)) {
            // A failed snapshot is not fatal, because the log still has all records and the next attempt may succeed.
            turn.effects.push(Effect::Log {
                level: Level::Error,
                text: format!("metadata snapshot failed, trying again later: {reason}"),
            });
        }
    }

    pub fn take_snapshot(&mut self, image: &MetadataImage, end: Offset, now_ms: i64) -> Result<(), String> {
        debug_assert!(end <= self.committed_and_durable(), "a snapshot cannot be truncated");
        let id = SnapshotId { end_offset: end, epoch: self.log.epoch_before(end) };
        if self.log.snapshots().contains(&id) {
            return Ok(());
        }
        let last = Offset(end.0 - 1);
        let quorum = self.raft.quorum();
        let version = quorum.kraft_version_at(last);
        let controls = match version {
            0 => Vec::new(),
            _ => vec![
                ControlRecord::KraftVersion(version),
                ControlRecord::Voters(quorum.voters_at(last).clone()),
            ],
        };

        let content = Content {
            last_contained_log_timestamp: self.snapshot_schedule.last_timestamp,
            controls,
            records: image.snapshot_records(),
        };
        let bytes = snapshot_file::encode(&content, image.metadata_version(), id.epoch, now_ms)
            .map_err(|error| error.to_string())?;
        self.log.add_snapshot(id, &bytes).map_err(|error| error.to_string())
    }

    /// Removes old snapshots while the log is too large or the oldest snapshot is too old. The newest snapshot is
    /// always kept.
    fn remove_old_snapshots(&mut self, expiry_ms: i64) -> Result<(), String> {
        while let [oldest, _, ..] = self.log.snapshots() {
            let oldest = *oldest;
            let size = self.log.size().map_err(|error| error.to_string())?;
            let is_large = size > self.snapshot_schedule.retention_bytes;
            let timestamp = self.log.snapshot_timestamp(oldest).map_err(|error| error.to_string())?;
            let is_old = expiry_ms.saturating_sub(timestamp) > self.snapshot_schedule.retention_ms;
            if !is_large && !is_old {
                break;
            }
            self.log.drop_oldest_snapshot().map_err(|error| error.to_string())?;
        }
        self.log.remove_deleted().map_err(|error| error.to_string())
    }
}
