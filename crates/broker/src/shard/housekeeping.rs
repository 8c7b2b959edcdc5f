//! Periodic work on all logs: retention, and removal of the files of deleted segments and partitions.

use actor::event::Level;
use platform::{Planted, is_planted};
use types::Offset;

use super::{Shard, Turn};
use crate::partitions::Slot;

impl Shard {
    pub(crate) fn apply_retention(&mut self, turn: &mut Turn) {
        let mut held_up = Vec::new();
        for slot in self.partitions.all_slots() {
            self.roll_for_upload(turn, slot);
            held_up.extend(self.apply_retention_to(turn, slot).map(|future| (slot, future)));
        }
        let Some(&(slot, (base, timestamp))) = held_up.first() else { return };
        let Some(partition) = self.partitions.at(slot) else { return };
        let seconds = timestamp.saturating_sub(turn.now.wall_ms) / 1000;
        let others = match held_up.len() - 1 {
            0 => String::new(),
            count => format!(" (and {count} more)"),
        };
        let text = format!(
            "{}{others}: segment {:020} has a timestamp {seconds} s in the future, so retention.ms deletes neither it \
             nor later segments until then. Check the producers' clocks, or lower message.timestamp.after.max.ms",
            partition.name(),
            base.0
        );
        turn.log(Level::Warning, text);
    }

    fn roll_for_upload(&mut self, turn: &mut Turn, slot: Slot) {
        let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
            return;
        };
        match partition.log.stored.roll_for_upload(turn.now.wall_ms) {
            Ok(true) => self.logs.disk.request_flush(partition.directory, slot),
            Ok(false) => {}
            Err(error) => self.on_log_error(turn, slot, &error),
        }
    }

    /// Applies retention to one log. A log that is being cleaned is skipped, because deleting segments would force the
    /// cleaning pass to start over. Returns `RetentionResult::future_timestamp`.
    pub(crate) fn apply_retention_to(&mut self, turn: &mut Turn, slot: Slot) -> Option<(Offset, i64)> {
        let partition = self.partitions.at_mut(slot)?;
        let waits = partition.log.stored.is_being_cleaned() && !is_planted(Planted::RetentionDuringPass);
        if partition.offline || waits {
            return None;
        }
        let high_watermark = partition.replica.high_watermark();
        let retained = match partition.log.stored.apply_retention(turn.now.wall_ms, high_watermark) {
            Ok(retained) => retained,
            Err(error) => {
                self.on_log_error(turn, slot, &error);
                return None;
            }
        };
        partition.retention_awaits_flush = retained.awaits_flush;
        if retained.awaits_flush {
            self.logs.disk.request_flush(partition.directory, slot);
        }
        if retained.deleted_segments > 0 {
            let which = if partition.log.stored.is_tiered() { "local retention" } else { "retention" };
            let segments = text::plural(retained.deleted_segments, "segment");
            let text = format!("{}: {which} deleted {segments}", partition.name());
            turn.log(Level::Info, text);
            if partition.log.stored.recovery_point() < partition.log.local_start_offset() {
                // Until the next flush, recovery would begin below the log start offset.
                self.logs.disk.request_flush(partition.directory, slot);
            }
            self.partitions.mark_changed(slot);
        }
        retained.future_timestamp
    }

    /// Called when the log start offset has moved. It is checkpointed only as far as the log is flushed.
    pub(crate) fn flush_deleted_records(&mut self, slot: Slot) {
        let Some(partition) = self.partitions.at(slot) else { return };
        if partition.log.flushed_offset() < partition.log.log_start_offset() {
            self.logs.disk.request_flush(partition.directory, slot);
        }
    }

    /// Removes the files of deleted segments and partitions once their deletion delay has passed, and closes idle
    /// files.
    pub(crate) fn remove_files(&mut self, turn: &mut Turn) {
        let now_ms = turn.now.wall_ms;
        for slot in self.partitions.all_slots() {
            let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
                continue;
            };
            let log = &mut partition.log.stored;
            let removed = match log.next_removal_ms() {
                Some(due) if due <= now_ms => log.remove_deleted(now_ms),
                _ => Ok(()),
            };
            if log.is_flush_incomplete() {
                // An earlier flush could not finish because the disk was full. Retry it, since space may have been
                // freed.
                self.logs.disk.request_flush(partition.directory, slot);
            }
            if let Err(error) = removed {
                self.on_log_error(turn, slot, &error);
            }
            self.close_idle_files(slot);
        }
        let (due, later) = std::mem::take(&mut self.logs.deleted_directories)
            .into_iter()
            .partition(|(when, _, _)| *when <= now_ms);
        self.logs.deleted_directories = later;
        let due: Vec<_> = due;
        for (_, directory, path) in due {
            if let Err(error) = self.logs.directories.at(directory).directory.discard_directory(&path) {
                self.fail_directory(turn, directory, error.to_string());
            }
        }
    }
}
