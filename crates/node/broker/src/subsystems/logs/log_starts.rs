//! Checkpoints a log start offset as soon as records are deleted. Until then the replica reports the old one, so
//! DeleteRecords is answered only when no crash can bring the records back.

use std::collections::BTreeMap;

use types::{Offset, TopicIdPartition};

use super::{LogDirectories, OpenLogs};
use crate::partitions::Slot;
use crate::runtime::{Timer, Turn};

/// The deletions of this interval share one checkpoint.
const INTERVAL_MS: i64 = 20;
/// A checkpoint that takes this many intervals may lack space, which the deleted segments can give.
const INTERVALS_UNTIL_RETENTION: u32 = 50;

/// The logs whose start offset is not on the disk yet.
pub(super) type NewLogStarts = BTreeMap<TopicIdPartition, NewStart>;

#[derive(Default)]
pub(super) struct NewStart {
    /// The `CheckpointPart::sequence` of the checkpoint that is being written, and the offset in it.
    checkpoint: Option<(u64, Offset)>,
    intervals: u32,
}

impl OpenLogs<'_> {
    /// Called when DeleteRecords or the leader has moved the log start offset, which was `before`.
    pub fn on_records_deleted(&mut self, turn: &mut Turn, slot: Slot, before: Offset) {
        self.flush_deleted_records(slot);
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        let has_moved = partition.log.log_start_offset() > before;
        if has_moved && partition.mirror.is_none() && self.cluster.layers().has_safe_defaults() {
            partition.stored_start_offset.get_or_insert(before);
            self.logs.new_starts.entry(partition.id).or_default();
            turn.timers.set_if_unset(Timer::NewLogStarts, turn.after_ms(INTERVAL_MS));
        }
        // A follower's start also moves with its leader's retention, whose records have long left the journal.
        let is_recent = partition.log.log_start_offset() >= partition.log.stored.active_segment_base();
        if has_moved && is_recent {
            self.logs.erase_from_journal(partition.directory);
        }
        self.roll_deleted(turn, slot);
    }

    /// Lets retention remove the deleted records of the active segment.
    pub(super) fn roll_deleted(&mut self, turn: &mut Turn, slot: Slot) {
        let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
            return;
        };
        match partition.log.stored.roll_deleted(turn.now.wall_ms) {
            Ok(true) => {
                self.logs.erase_from_journal(partition.directory);
                self.logs.disk.request_flush(partition.directory, slot);
            }
            Ok(false) => {}
            Err(error) if error.is_directory_failed() => self.on_log_error(turn, slot, &error),
            // The next retention check tries again.
            Err(_) => {}
        }
    }
}

impl LogDirectories<'_> {
    pub fn store_log_starts(&mut self, turn: &mut Turn) {
        for (id, mut new) in std::mem::take(&mut self.logs.new_starts) {
            let Some(slot) = self.partitions.slot(&id) else { continue };
            let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
                continue;
            };
            let start = partition.log.log_start_offset();
            let checkpoints = &mut self.logs.checkpoints;
            let written = new
                .checkpoint
                .take_if(|(sequence, _)| checkpoints.has_written(partition.directory, *sequence));
            if let Some((_, stored)) = written {
                partition.stored_start_offset = (stored < start).then_some(stored);
                self.partitions.mark_changed(slot);
                self.request_resume(slot);
                if stored >= start {
                    continue;
                }
            } else if new.checkpoint.is_none() && partition.log.flushed_offset() >= start {
                new.checkpoint = Some((checkpoints.require_all(), start));
            }
            new.intervals = new.intervals.saturating_add(1);
            if new.intervals == INTERVALS_UNTIL_RETENTION {
                self.open_logs().apply_retention_to(turn, slot);
            }
            self.logs.new_starts.insert(id, new);
            turn.timers.set_if_unset(Timer::NewLogStarts, turn.after_ms(INTERVAL_MS));
        }
        self.checkpoint_truncations(turn);
    }
}
