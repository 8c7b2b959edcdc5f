//! Finds the logs that are due for cleaning. Logs past `max.compaction.lag.ms` come first, then the dirtiest.

use storage::Cleanable;
use types::TopicIdPartition;

use super::Cleaner;
use crate::partitions::Partition;
use crate::runtime::Turn;
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

impl Partition {
    /// Whether the cleaner may work on this log. A log that is moving to another log directory is skipped, because the
    /// copy could miss a tombstone or a transaction marker.
    pub(super) fn may_be_cleaned(&self) -> bool {
        self.config.cleanup_policy.compact
            && !self.offline
            && self.future.is_none()
            && !self.log.stored.has_damage()
            && !self.log.stored.is_being_repaired()
            && self.awaits_recovery_points.is_none()
    }
}

impl Cleaner {
    pub(super) fn search_logs_to_clean(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &Remote) {
        let (mut due, mut ratio_max, mut overdue_ms_max) = (Vec::new(), 0.0, 0);
        for id in Vec::from_iter(self.compacted.iter().copied()) {
            let Some(cleanable) = self.cleanable(turn, logs, remote, &id) else { continue };
            if let Some(bytes) = self.uncleanable.get_mut(&id) {
                *bytes = cleanable.dirty_bytes;
                continue;
            }
            let (ratio, is_overdue) = (cleanable.dirty_ratio(), cleanable.overdue_ms > 0);
            (ratio_max, overdue_ms_max) = (ratio.max(ratio_max), cleanable.overdue_ms.max(overdue_ms_max));
            let is_dirty =
                logs.partitions.get(&id).is_some_and(|at| ratio > at.config.min_cleanable_dirty_ratio);
            if is_dirty || is_overdue || self.unfinished.contains(&id) {
                due.push((is_overdue, ratio, id));
            }
        }
        due.sort_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
        self.due = due.into_iter().map(|(_, _, id)| id).collect();
        self.next_search_us = turn.after_ms(self.settings.backoff_ms);
        self.metrics.max_dirty_percent = (ratio_max * 100.0) as u64;
        self.metrics.max_compaction_delay_ms = overdue_ms_max.unsigned_abs();
    }

    /// Returns the part of this partition's log that a pass could clean right now.
    pub(super) fn cleanable(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &Remote,
        id: &TopicIdPartition,
    ) -> Option<Cleanable> {
        if remote.may_have_copies(id) {
            return None;
        }
        let (slot, now_ms) = (logs.partitions.slot(id)?, turn.now.wall_ms);
        let partition = logs.partitions.at_mut(slot).filter(|partition| partition.may_be_cleaned())?;
        let log = &mut partition.log.stored;
        let rolled = log.roll_if_overdue(now_ms);
        let has_rolled = matches!(rolled, Ok(true));
        let min_lag_ms = match partition.config.min_compaction_lag_ms {
            0 => 0,
            lag_ms => logs.cluster.clock.extend_ms(turn.now, lag_ms),
        };
        let found =
            rolled.and_then(|_| log.cleanable(partition.replica.high_watermark(), min_lag_ms, now_ms));
        if has_rolled {
            logs.request_flush(slot);
        }
        found.inspect_err(|error| self.on_cleaning_failed(turn, logs, id, error)).ok()?
    }
}
