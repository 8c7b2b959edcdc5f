//! Periodic work on all logs: retention, and removal of the files of deleted segments and partitions.

use std::collections::VecDeque;
use std::path::Path;

use actor::event::{DirectoryIndex, Level};
use storage::Removal;

use super::LogDirectories;
use crate::partitions::Slot;
use crate::runtime::{Timer, Turn};
use crate::subsystems::findings::date;

const REMOVAL_STEP_MS: i64 = 50;
const REMOVALS_PER_STEP_MIN: usize = 4;
/// This many steps end before `remove_files` runs again.
const REMOVAL_STEPS_MAX: usize = 150;
/// Longer than a series of steps, so that a directory that is in use is tried once in each series.
const IN_USE_RETRY_MS: i64 = REMOVAL_STEP_MS * REMOVAL_STEPS_MAX as i64;
/// After an upgrade no log has a manifest, and their syncs must not hold up those that producers wait for.
const MANIFESTS_PER_ROUND_MAX: usize = 32;
const SLOW_REMOVAL_WARNING_MS: i64 = 600_000;

/// The segments of many partitions often expire together, and removing a file can take milliseconds. So the shard removes
/// them in steps, and serves requests in between.
#[derive(Default)]
pub(crate) struct Removals {
    /// The partitions whose turn has not come yet.
    slots: VecDeque<Slot>,
    per_step: usize,
    next_warning_us: u64,
    next_in_use_notice_us: u64,
}

impl LogDirectories<'_> {
    pub fn apply_retention(&mut self, turn: &mut Turn) {
        let mut held_up = Vec::new();
        for slot in self.partitions.all_slots() {
            self.roll_for_upload(turn, slot);
            // A crash, a full disk or an earlier release may have left this undone.
            self.open_logs().roll_deleted(turn, slot);
            held_up.extend(self.open_logs().apply_retention_to(turn, slot).map(|future| (slot, future)));
        }
        self.logs.request_erasures();
        if self.cluster.clock.is_in_doubt(turn.now) {
            // The producers may be right. The quorum reports the wrong clock of a node.
            return;
        }
        let Some(&(slot, (base, timestamp))) = held_up.first() else { return };
        let Some(partition) = self.partitions.at(slot) else { return };
        let date = date(timestamp);
        let others = and_more(held_up.len() - 1);
        let text = format!(
            "{}{others}: segment {:020} has a record of {date}, so retention.ms deletes neither it \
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
            Err(error) => self.open_logs().on_log_error(turn, slot, &error),
        }
    }

    /// Starts to remove the files of deleted segments and partitions whose deletion delay has passed. It also closes
    /// idle files, removes the truncated records that were kept long enough, and logs the reads that have failed.
    pub fn remove_files(&mut self, turn: &mut Turn) {
        let now_ms = turn.now.wall_ms;
        let has_due_files = |slot: &Slot| self.has_due_files(*slot, now_ms);
        let slots = VecDeque::from_iter(self.partitions.all_slots().into_iter().filter(has_due_files));
        let count = slots.len().max(self.logs.deleted_directories.len());
        self.logs.removals.slots = slots;
        self.logs.removals.per_step = count.div_ceil(REMOVAL_STEPS_MAX).max(REMOVALS_PER_STEP_MIN);
        self.remove_next_files(turn);
        let mut failed_reads = Vec::new();
        let mut manifests = 0;
        for slot in self.partitions.all_slots() {
            let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
                continue;
            };
            if let Some(error) = partition.log.take_read_error() {
                failed_reads.push((partition.name(), error));
            }
            if partition.log.stored.is_flush_incomplete() {
                // An earlier flush could not finish because the disk was full. Retry it, since space may have been
                // freed.
                self.logs.disk.request_flush(partition.directory, slot);
            }
            if manifests < MANIFESTS_PER_ROUND_MAX && partition.log.stored.needs_manifest() {
                manifests += 1;
                self.logs.disk.request_flush(partition.directory, slot);
            }
            self.close_idle_files(slot);
        }
        self.open_logs().remove_kept_records(turn);
        if let [(name, error), others @ ..] = failed_reads.as_slice() {
            turn.log(Level::Error, format!("{name}{}: a read has failed: {error}", and_more(others.len())));
        }
    }

    fn has_due_files(&self, slot: Slot, now_ms: i64) -> bool {
        let due_ms = self.partitions.at(slot).and_then(|partition| partition.log.stored.next_removal_ms());
        due_ms.is_some_and(|due_ms| due_ms <= now_ms)
    }

    /// Removes the due files of a few partitions, and schedules the next step if more remain.
    pub fn remove_next_files(&mut self, turn: &mut Turn) {
        let now_ms = turn.now.wall_ms;
        let per_step = self.logs.removals.per_step;
        for _ in 0..per_step {
            let Some(slot) = self.logs.removals.slots.pop_front() else { break };
            let Some(partition) =
                self.partitions.at_mut_unless_removed(slot).filter(|partition| !partition.offline)
            else {
                continue;
            };
            let directory = partition.directory;
            match partition.log.stored.remove_deleted(now_ms) {
                Ok(false) => {}
                Ok(true) => self.warn_of_slow_removals(turn, directory),
                Err(error) => {
                    self.open_logs().on_log_error(turn, slot, &error);
                    continue;
                }
            }
            if self.has_due_files(slot, now_ms) {
                // The removal was postponed. Other partitions come first, because their files may no longer wait.
                self.logs.removals.slots.push_back(slot);
            }
        }
        let due = self.logs.deleted_directories.extract_if(.., |(when, _, _)| *when <= now_ms);
        for (when, directory, path) in Vec::from_iter(due.take(per_step)) {
            let log_directory = &self.logs.directories.at(directory).directory;
            match log_directory.discard_directory(&path, now_ms.saturating_sub(when)) {
                Ok(Removal::Done) => {}
                Ok(Removal::Blocked) => self.warn_of_slow_removals(turn, directory),
                Ok(Removal::Postponed) => self.logs.deleted_directories.push((when, directory, path)),
                Ok(Removal::InUse) => {
                    self.note_directory_in_use(turn, &path);
                    self.logs.deleted_directories.push((now_ms + IN_USE_RETRY_MS, directory, path));
                }
                Err(error) => self.open_logs().fail_directory(turn, directory, error.to_string()),
            }
        }
        let has_due_directory = self.logs.deleted_directories.iter().any(|(when, _, _)| *when <= now_ms);
        if has_due_directory || !self.logs.removals.slots.is_empty() {
            turn.timers.set(Timer::RemoveNextFiles, turn.after_ms(REMOVAL_STEP_MS));
        }
    }

    fn note_directory_in_use(&mut self, turn: &mut Turn, path: &Path) {
        if turn.now.monotonic_us < self.logs.removals.next_in_use_notice_us {
            return;
        }
        self.logs.removals.next_in_use_notice_us = turn.after_ms(SLOW_REMOVAL_WARNING_MS);
        let text = format!(
            "{} is removed later, because a file in it is still open, for example for a slow consumer",
            path.display()
        );
        turn.log(Level::Info, text);
    }

    fn warn_of_slow_removals(&mut self, turn: &mut Turn, directory: DirectoryIndex) {
        if turn.now.monotonic_us < self.logs.removals.next_warning_us {
            return;
        }
        self.logs.removals.next_warning_us = turn.after_ms(SLOW_REMOVAL_WARNING_MS);
        let path = self.logs.directories.at(directory).directory.path().display();
        let text = format!(
            "deleted files in {path} have waited a minute for their space to be freed, so requests now wait for that. \
             Use larger segments, or mount the volume without `discard`"
        );
        turn.log(Level::Warning, text);
    }
}

fn and_more(count: usize) -> String {
    if count == 0 { String::new() } else { format!(" (and {count} more)") }
}
