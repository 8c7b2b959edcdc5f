//! Errors of a log directory. One that has failed takes its replicas offline; one that lacks space or file descriptors stays.

use actor::cluster_event::EventKind;
use actor::event::{DirectoryIndex, DiskFailure, Effect, Level, ShardId};
use actor::message::Message;

use super::disk_health::disk_report_interval_ms;
use super::open_logs::OpenLogs;
use super::{FetchChange, Logs};
use crate::cluster::Cluster;
use crate::partitions::{Partitions, Slot};
use crate::runtime::Turn;

impl OpenLogs<'_> {
    pub fn on_log_error(&mut self, turn: &mut Turn, slot: Slot, error: &storage::Error) {
        if error.is_directory_failed() {
            self.fail_directory_of(turn, slot, error.to_string());
        } else {
            turn.log(Level::Error, error.to_string());
        }
    }

    pub fn fail_directory_of(&mut self, turn: &mut Turn, slot: Slot, reason: String) {
        if let Some(directory) = self.partitions.at(slot).map(|partition| partition.directory) {
            self.fail_directory(turn, directory, reason);
        }
    }

    /// Takes a log directory offline after a failed operation on it.
    pub fn fail_directory(&mut self, turn: &mut Turn, directory: DirectoryIndex, reason: String) {
        self.on_directory_failed(turn, &DiskFailure { directory, reason, is_out_of_resources: false });
    }

    /// Takes the log directory offline and notifies the other shards and the quorum actor. Does nothing if the
    /// directory is already offline.
    pub(super) fn on_directory_failed(&mut self, turn: &mut Turn, failure: &DiskFailure) {
        if !self.logs.take_directory_offline(self.cluster, self.partitions, failure.directory) {
            return;
        }
        turn.report(EventKind::LogDirectoryFailed, self.cluster.node.describe_failure(failure));
        turn.send_quorum(Message::DirectoryFailed { directory: failure.directory });
        for other in (0..self.cluster.node.shards).map(ShardId).filter(|other| *other != self.cluster.shard) {
            turn.send(other, Message::DirectoryFailed { directory: failure.directory });
        }
        let all = self.cluster.node.log_directories.len();
        if self.logs.disk.failed.len() >= all {
            let reason = match all {
                1 => "the only log directory has failed".to_owned(),
                _ => format!("all {all} log directories have failed"),
            };
            turn.effects.push(Effect::Fatal { reason });
        }
    }

    /// Logs an error that may occur for many requests, for example a full disk. Logs at most one such message a minute.
    /// Truncated records that were kept aside then give up their space at once, if the disk needs it.
    pub fn log_resource_error(&mut self, turn: &mut Turn, text: String) {
        if turn.now.monotonic_us >= self.logs.next_resource_error_log_us {
            self.logs.next_resource_error_log_us = turn.after_ms(60_000);
            turn.log(Level::Error, text);
            self.remove_kept_records(turn);
        }
    }

    pub fn report_full_disk(&mut self, turn: &mut Turn, directory: DirectoryIndex) {
        let Some(interval_ms) = disk_report_interval_ms(self.cluster) else { return };
        let next_us = self.logs.health.next_full_report_us.entry(directory).or_default();
        if turn.now.monotonic_us >= *next_us {
            *next_us = turn.after_ms(interval_ms);
            turn.send_quorum(Message::DiskFull { directory });
        }
    }

    /// Removes the kept records that are over their limits, or whose space the disk needs.
    pub(super) fn remove_kept_records(&mut self, turn: &mut Turn) {
        let limits = self.cluster.keep_limits_at(turn.now);
        for slot in self.partitions.all_slots() {
            let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
                continue;
            };
            match partition.log.stored.remove_kept_records(limits, turn.now.wall_ms) {
                Ok(removed) if removed.bytes == 0 => {}
                Ok(removed) => {
                    let (level, why) = match removed.for_space {
                        true => (Level::Warning, "the disk is nearly full"),
                        false => (Level::Info, "they are over their limit of time or size"),
                    };
                    let name = partition.name();
                    let bytes = removed.bytes;
                    turn.log(
                        level,
                        format!("{name}: deleted {bytes} bytes of truncated records, because {why}"),
                    );
                }
                Err(error) => {
                    self.log_resource_error(
                        turn,
                        format!("cannot delete truncated records, trying again: {error}"),
                    );
                }
            }
        }
    }
}

impl Logs {
    /// Takes the log directory and its replicas offline. Returns false if it was offline already.
    pub fn take_directory_offline(
        &mut self,
        cluster: &Cluster,
        partitions: &mut Partitions,
        directory: DirectoryIndex,
    ) -> bool {
        if !self.disk.failed.insert(directory) {
            return false;
        }
        self.disk.wanted.remove(&directory);
        self.forget_moves_of(cluster, partitions, directory);
        for slot in partitions.all_slots() {
            if let Some(partition) = partitions.at_mut(slot).filter(|at| at.directory == directory) {
                partition.offline = true;
                if let Some(leader) = partition.following.take() {
                    self.fetch_changes.push(FetchChange::Stop { id: partition.id, leader });
                }
                partitions.mark_changed(slot);
            }
        }
        true
    }
}
