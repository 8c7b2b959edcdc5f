//! What any subsystem may ask of the log directories while it reads or writes a log: flushes, retention, and file
//! descriptors. `failures` adds the reporting of errors.

use actor::event::Level;
use platform::ClusterClock;
use types::Offset;

use super::Logs;
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions, Slot};
use crate::runtime::Turn;

const NEARLY_FULL_BYTES: u64 = 1 << 30;

/// The partitions, with the disks under their logs. It cannot create, move or delete a log's directory.
pub(crate) struct OpenLogs<'a> {
    pub(super) logs: &'a mut Logs,
    pub cluster: &'a Cluster,
    pub partitions: &'a mut Partitions,
}

impl OpenLogs<'_> {
    /// Has the log flushed at the end of the turn, or after the running flush of its directory.
    pub fn request_flush(&mut self, slot: Slot) {
        if let Some(partition) = self.partitions.at(slot) {
            self.logs.disk.request_flush(partition.directory, slot);
        }
    }

    /// Called when records were appended: requests a flush now or sets a timer for it. A flush is also requested when
    /// many bytes are above the recovery point, because recovery after a crash reads them all.
    pub fn schedule_flush(&mut self, turn: &mut Turn, slot: Slot, bytes: u64, rolled: bool) {
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        partition.recovery_bytes += bytes;
        let is_large = partition.recovery_bytes >= self.cluster.node.limits.background_flush_bytes;
        if is_large || rolled {
            self.logs.disk.request_flush(partition.directory, slot);
        }
        let is_due = partition.log.stored.is_flush_due(turn.now.wall_ms);
        if is_due && partition.flushes_before_ack() {
            self.logs.journaling.wanted.entry(partition.directory).or_default().insert(slot);
        } else if is_due {
            self.logs.disk.request_flush(partition.directory, slot);
        } else if partition.config.flush_ms != i64::MAX && partition.unflushed_since_us.is_none() {
            partition.unflushed_since_us = Some(turn.now.monotonic_us);
            turn.timers.flush_by(turn.after_ms(partition.config.flush_ms));
        }
    }

    /// Called when the log start offset has moved. It is checkpointed only as far as the log is flushed.
    pub fn flush_deleted_records(&mut self, slot: Slot) {
        let Some(partition) = self.partitions.at(slot) else { return };
        if partition.log.flushed_offset() < partition.log.log_start_offset() {
            self.logs.disk.request_flush(partition.directory, slot);
        }
    }

    /// Applies retention to one log. A log that is being cleaned is skipped, because deleting segments would force the
    /// cleaning pass to start over. Returns `RetentionResult::future_timestamp`.
    pub fn apply_retention_to(&mut self, turn: &mut Turn, slot: Slot) -> Option<(Offset, i64)> {
        let partition = self.partitions.at_mut(slot)?;
        if partition.offline || partition.log.stored.is_being_cleaned() {
            return None;
        }
        let start_offset = partition.log.stored.start_offset();
        let high_watermark = partition.replica.high_watermark();
        let mut expiry_ms = self.cluster.clock.expiry_ms(turn.now);
        // After a long stop, a single node must not wait an hour for the space that it needs.
        if matches!(self.cluster.clock, ClusterClock::Guarded { .. })
            && expiry_ms < turn.now.wall_ms
            && let Ok((total, usable)) = self.logs.directories.at(partition.directory).directory.space()
            && usable < (total / 20).min(NEARLY_FULL_BYTES)
        {
            expiry_ms = turn.now.wall_ms;
        }
        let log = &mut partition.log.stored;
        let retained = match log.apply_retention_until(turn.now.wall_ms, expiry_ms, high_watermark) {
            Ok(retained) => retained,
            Err(error) => {
                self.on_log_error(turn, slot, &error);
                return None;
            }
        };
        partition.retention_awaits_flush = retained.awaits_flush;
        partition.future_timestamp = retained.future_timestamp;
        if retained.awaits_flush {
            self.logs.disk.request_flush(partition.directory, slot);
        }
        if retained.deleted_segments > 0 {
            let which = if partition.log.stored.is_tiered() { "local retention" } else { "retention" };
            let segments = text::plural(retained.deleted_segments, "segment");
            let start = partition.log.local_start_offset();
            let text = format!("{}: {which} deleted {segments}, below offset {start}", partition.name());
            turn.log(Level::Info, text);
            if partition.log.stored.recovery_point() < partition.log.local_start_offset() {
                // Until the next flush, recovery would begin below the log start offset.
                self.logs.disk.request_flush(partition.directory, slot);
            }
            self.partitions.mark_changed(slot);
            if let Some(after_size) = retained.start_after_size {
                self.note_retention(turn, slot, start_offset, after_size, retained.newest_expired_ms);
            }
        }
        if retained.lacks_space {
            let name = self.partitions.at(slot)?.name();
            let text = format!(
                "{name}: retention waits for space for a producer snapshot. Free some space, or delete a topic"
            );
            self.log_resource_error(turn, text);
        }
        retained.future_timestamp
    }

    /// Runs `work` on a partition's files. If it fails for lack of file descriptors, closes idle files and retries.
    /// This can happen even when the shard is within its own limit, because the process as a whole may have reached its
    /// limit. Returns `None` if the partition does not exist.
    pub fn with_files<T, E>(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        mut work: impl FnMut(&mut Partition) -> Result<T, E>,
    ) -> Option<Result<T, E>> {
        let partition = self.partitions.at_mut(slot)?;
        let result = work(partition);
        if result.is_ok() || !partition.take_out_of_files() || !self.free_file_descriptors(turn) {
            return Some(result);
        }
        Some(work(self.partitions.at_mut(slot)?))
    }

    pub fn free_file_descriptors(&mut self, turn: &mut Turn) -> bool {
        let text = "the limit of open files is reached, idle files are closed. Raise the limit with `ulimit -n` in \
                    the shell that starts the node, or with LimitNOFILE= in its systemd unit";
        self.log_resource_error(turn, text.to_owned());
        self.partitions.close_half()
    }
}
