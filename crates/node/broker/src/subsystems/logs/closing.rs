//! Closes the logs when a shard shuts down. Shard 0 finishes last, because it writes the checkpoint
//! files for all shards and then the clean-shutdown files.

use std::collections::BTreeMap;

use actor::event::{DirectoryIndex, Effect, Level, ShardId};
use actor::message::{CheckpointKind, Message};

use super::LogDirectories;
use super::checkpoints::KINDS;
use super::directories::StartedDirectory;
use crate::runtime::Turn;

impl LogDirectories<'_> {
    /// Closes all logs, and takes their partitions offline.
    pub fn close_all_logs(&mut self, turn: &mut Turn) {
        let mut not_closed = self.close_logs(turn);
        not_closed.extend(self.sync_names_before_stop(turn));
        not_closed.extend(self.unrecovered_directories());
        not_closed.into_iter().for_each(|directory| self.stop_uncleanly(turn, directory));
        self.send_final_checkpoint_parts(turn);
        // Requests can still arrive during shutdown, including through other shards. Make them fail, so that clients
        // look for the new leader.
        for slot in self.partitions.all_slots() {
            if let Some(partition) = self.partitions.at_mut(slot) {
                partition.offline = true;
            }
        }
    }

    /// Returns the directories that contain a log which was found at startup and still needs recovery.
    fn unrecovered_directories(&self) -> Vec<DirectoryIndex> {
        self.logs.found.values().filter(|found| !found.is_clean).map(|found| found.directory).collect()
    }

    /// Closes all logs. If many logs of a directory need a sync, the directory is synced as a whole instead, if its
    /// file system can do that. Returns the directories with a log that could not be closed.
    fn close_logs(&mut self, turn: &mut Turn) -> Vec<DirectoryIndex> {
        let limit = |started: &StartedDirectory| match started.directory.can_sync_volume() {
            true => self.cluster.node.limits.logs_synced_alone,
            false => usize::MAX,
        };
        let limits: Vec<usize> = self.logs.directories.0.iter().map(limit).collect();
        let synced_alone = |directory: DirectoryIndex| limits[usize::from(directory.0)];
        let mut not_closed = Vec::new();
        let mut synced: BTreeMap<DirectoryIndex, usize> = BTreeMap::new();
        for slot in self.partitions.all_slots() {
            let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
                continue;
            };
            let directory = partition.directory;
            let started = self.logs.directories.at(directory);
            let closed = partition.log.stored.close_with(turn.now.wall_ms, |plan| {
                let count = synced.entry(directory).or_default();
                *count += usize::from(!plan.is_empty());
                if *count > synced_alone(directory) { Ok(()) } else { started.directory.sync(plan) }
            });
            if let Err(error) = closed {
                not_closed.push(directory);
                self.open_logs().on_log_error(turn, slot, &error);
            }
        }
        not_closed.extend(self.fail_unsynced_directories(turn));
        synced.retain(|directory, count| {
            *count > synced_alone(*directory) && !self.logs.disk.failed.contains(directory)
        });
        for directory in synced.into_keys() {
            if let Err(error) = self.logs.directories.at(directory).directory.sync_everything() {
                not_closed.push(directory);
                turn.log(Level::Error, error.to_string());
            }
        }
        not_closed
    }

    /// Called when a log in this directory could not be closed, for example because the disk is full. Prevents the
    /// clean-shutdown file from being written, so that the logs are recovered at the next startup.
    fn stop_uncleanly(&mut self, turn: &mut Turn, directory: DirectoryIndex) {
        self.logs.take_directory_offline(self.cluster, self.partitions, directory);
        if self.cluster.shard != ShardId(0) {
            turn.send(ShardId(0), Message::DirectoryFailed { directory });
        }
    }

    /// When all shards have closed their logs, shard 0 writes the checkpoint files, then the clean-shutdown files.
    pub(super) fn finish_stopping(&mut self, turn: &mut Turn) {
        if !self.cluster.is_stopping
            || self.logs.stopped
            || self.cluster.shard != ShardId(0)
            || self.logs.disk.is_busy()
            || !self.has_all_final_checkpoint_parts()
        {
            return;
        }
        self.logs.stopped = true;
        if let Err(error) = self.write_last_files() {
            turn.log(
                Level::Error,
                format!("not everything could be saved at shutdown, so the next start checks the logs and takes longer: \
                     {error}"),
            );
        }
        turn.effects.push(Effect::Stopped);
    }

    fn write_last_files(&self) -> storage::Result<()> {
        let good = self.logs.directories.indexes().filter(|index| !self.logs.disk.failed.contains(index));
        let good = Vec::from_iter(good.map(|index| self.logs.directories.at(index)));
        good.iter().try_for_each(|started| started.directory.close_journal())?;
        for kind in KINDS {
            for (directory, entries) in self.checkpoint_entries(kind).unwrap_or_default() {
                let started = self.logs.directories.at(directory);
                match kind {
                    CheckpointKind::RecoveryPoint => started.directory.write_recovery_points(&entries)?,
                    CheckpointKind::LogStart => started.directory.write_start_offsets(&entries)?,
                    CheckpointKind::FirstDirty => started.directory.write_first_dirty_offsets(&entries)?,
                    CheckpointKind::HighWatermark => started.directory.write_high_watermarks(&entries)?,
                }
            }
        }
        for started in good {
            // If the node stops before it has received any metadata image, write back the broker epoch from the
            // previous shutdown.
            let epoch = if self.cluster.offset() < 0 {
                started.previous_broker_epoch
            } else {
                self.cluster.broker_epoch()
            };
            started.directory.write_clean_shutdown(epoch)?;
        }
        Ok(())
    }
}
