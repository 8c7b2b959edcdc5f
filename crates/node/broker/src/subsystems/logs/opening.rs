//! Opens or creates the logs of the replicas that the metadata assigns to this shard.

use std::collections::BTreeSet;
use std::sync::Arc;

use actor::event::{DirectoryIndex, Level};
use metadata::configs::TopicConfig;
use mirror_rules::state::Phase;
use replication::ReplicaState;
use storage::{KeepLimits, Kept, LogConfig, Opened};
use types::{Offset, TopicIdPartition, TopicPartition, Uuid};

use super::{LogDirectories, RecoveryOffsets};
use crate::partitions::{Partition, PartitionOptions, ReplicaLog};
use crate::runtime::Turn;

/// A topic's effective configuration in two forms: one used by the broker and one used by the topic's logs.
#[derive(Clone)]
pub(crate) struct TopicConfigs {
    pub config: Arc<TopicConfig>,
    pub for_log: Arc<storage::LogConfig>,
}

impl LogDirectories<'_> {
    /// A mirror continues at the end of its leader's log, so a leader that kept a gap would never fill it. After a
    /// failover has begun, nothing is copied again.
    fn config_for_recovery(&self, topic_id: Uuid, config: &Arc<LogConfig>) -> Arc<LogConfig> {
        match self.cluster.image.mirrors().read_only_phase(topic_id) {
            None | Some(Phase::Stopping) => Arc::clone(config),
            Some(_) => Arc::new(LogConfig { is_mirror: true, ..LogConfig::clone(config) }),
        }
    }

    /// Opens or creates the log. Returns `None` if that is not possible.
    pub fn open_partition(
        &mut self,
        turn: &mut Turn,
        id: TopicIdPartition,
        name: &str,
        directory: Uuid,
        configs: TopicConfigs,
    ) -> Option<Partition> {
        // Do not open logs during shutdown. Such a log would never be synced, and the next startup would skip its
        // recovery because the shutdown was marked as clean.
        debug_assert!(!self.cluster.is_stopping, "no log is opened during shutdown");
        let partition = TopicPartition { topic: Arc::from(name), partition: id.partition };
        let TopicConfigs { config, for_log } = configs;
        let found = self.logs.found.remove(&id);
        let was_found = found.is_some();
        let wanted =
            self.logs.moves.take_chosen_directory(&id).filter(|index| !self.logs.disk.failed.contains(index));
        let index = found.as_ref().map(|found| found.directory).or(wanted);
        let index = index.or_else(|| self.directory_for(directory));
        let index = index.filter(|index| !self.logs.disk.failed.contains(index))?;
        let directories = self.logs.directories.clone();
        let started = directories.at(index);
        let now_ms = turn.now.wall_ms;
        let for_recovery = self.config_for_recovery(id.topic_id, &for_log);
        let open = || match &found {
            Some(found) => started.directory.open_log(
                &found.found,
                Arc::clone(&for_recovery),
                &started.points,
                found.is_clean,
                now_ms,
            ),
            None => started
                .directory
                .create_log(&partition, Some(id.topic_id), Arc::clone(&for_log), now_ms)
                .map(|log| (log, Opened::default())),
        };
        let mut opened = open();
        if matches!(&opened, Err(error) if error.is_out_of_files())
            && self.open_logs().free_file_descriptors(turn)
        {
            opened = open();
        }
        match opened {
            Ok((mut log, opened)) => {
                log.expire_loaded_producers(self.cluster.clock.expiry_ms(turn.now));
                report(turn, &partition, &opened, self.cluster.keep_limits());
                if let Some(unsure) = log.first_uncertain_offset() {
                    let text = format!(
                        "{partition}: records are missing at offset {unsure}, because they were compacted or lost \
                         in a crash; later records are kept"
                    );
                    turn.log(Level::Warning, text);
                }
                // Ignore checkpointed offsets for a newly created log. They can only belong to an earlier partition
                // with the same name.
                let checkpointed =
                    was_found.then(|| started.points.high_watermarks.get(&partition).copied()).flatten();
                let high_watermark = checkpointed.unwrap_or(Offset::ZERO);
                let lag_max_ms =
                    u64::try_from(self.cluster.node.settings.replica_lag_time_max_ms).unwrap_or(0);
                let lag_max_us = lag_max_ms.saturating_mul(1000);
                let replica = ReplicaState::new(self.cluster.node.node_id, high_watermark, lag_max_us);
                let mut added = Partition::new(PartitionOptions {
                    id,
                    topic: protocol::Str::from(name),
                    directory: index,
                    log: ReplicaLog::new(log, self.partitions.tails.clone()),
                    config,
                    replica,
                });
                // A kill can come between a truncation and its checkpoints, and a power loss can shorten the log.
                if !was_found {
                    added.awaits_recovery_points = self.awaited_recovery_points(index, &partition);
                } else if RecoveryOffsets::of(&added).are_behind(&started.points, &partition) {
                    added.awaits_recovery_points = Some(self.logs.checkpoints.require_recovery_points());
                }
                Some(added)
            }
            Err(error) => {
                if error.is_directory_failed() {
                    self.open_logs().fail_directory(turn, index, error.to_string());
                } else {
                    // Put the log back into `found`, so that the next attempt to open it uses the same checkpointed
                    // offsets.
                    self.logs.found.extend(found.map(|found| (id, found)));
                    if error.is_disk_full() {
                        self.open_logs().report_full_disk(turn, index);
                    }
                    let first = self.logs.missing.insert(id);
                    if first {
                        turn.log(
                            Level::Error,
                            format!("{partition} is offline, because its log cannot be opened; trying again: {error}"),
                        );
                    }
                }
                None
            }
        }
    }

    /// Returns the log directory that the controller has assigned. If there is no assignment, picks the available
    /// directory with the fewest logs, using a cordoned directory only as a last resort.
    pub(super) fn directory_for(&self, id: Uuid) -> Option<DirectoryIndex> {
        let count = |index: DirectoryIndex| self.partitions.iter().filter(|at| at.directory == index).count();
        let usable = |index: &DirectoryIndex| !self.logs.disk.failed.contains(index);
        match self.logs.directories.index_of(id) {
            Some(index) => Some(index),
            None => {
                let usable = self.logs.directories.indexes().filter(usable);
                usable.min_by_key(|&index| (self.logs.is_cordoned(self.cluster, index), count(index), index))
            }
        }
    }

    /// The replicas whose logs could not be opened. Call `on_open_retried` for each after the next attempt.
    pub fn take_missing(&mut self) -> BTreeSet<TopicIdPartition> {
        std::mem::take(&mut self.logs.missing)
    }

    /// Returns whether the log is open now.
    pub fn on_open_retried(&mut self, turn: &mut Turn, id: TopicIdPartition) -> bool {
        let partition = self.partitions.get(&id);
        match partition {
            Some(partition) => {
                turn.log(Level::Info, format!("{} is online again: its log is open", partition.name()))
            }
            None if self.logs.reports.deferred.contains(&id) => {}
            // The log still cannot be opened, and the error has already been reported. Try again in the next round,
            // unless the topic has been deleted.
            None if self.cluster.topic_by_id(id.topic_id).is_some() => drop(self.logs.missing.insert(id)),
            None => {}
        }
        partition.is_some()
    }
}

/// Logs what was converted, removed or missing when a log was opened.
fn report(turn: &mut Turn, partition: &TopicPartition, opened: &Opened, limits: KeepLimits) {
    if opened.converted_segments > 0 {
        let segments = text::plural(opened.converted_segments, "segment");
        turn.log(Level::Info, format!("{partition}: converted {segments} to message format 2"));
    }
    if let Some(error) = &opened.conversion_error {
        let text = format!(
            "{partition}: a segment of message format 0 or 1 is unreadable until a later start converts it: {error}"
        );
        turn.log(Level::Error, text);
    }
    if opened.truncated_bytes > 0 || opened.removed_segments > 0 {
        let text = format!(
            "{partition}: recovery removed {} and {} from the end of the log{}",
            text::plural(opened.truncated_bytes, "byte"),
            text::plural(opened.removed_segments, "segment"),
            describe_kept(&opened.kept, limits)
        );
        turn.log(Level::Warning, text);
    }
    if let Some(first) = opened.missing_segments.first() {
        let text = format!(
            "{partition}: the log lacks all or part of {}, starting at offset {first}. Readers wait there until the \
             records are copied from another replica",
            text::plural(opened.missing_segments.len(), "segment file")
        );
        turn.log(Level::Error, text);
    }
}

/// Sentences on where removed records are, to end a line of the log.
pub(crate) fn describe_kept(kept: &Kept, limits: KeepLimits) -> String {
    let mut text = String::new();
    if let Some(files) = &kept.files {
        let time = match limits.retention_ms {
            ms @ ..7_200_000 => format!("{} s", ms / 1000),
            ms => format!("{} hours", ms / 3_600_000),
        };
        text += &format!(
            ". The removed records from offset {} on ({} bytes) are kept for {time}. Read them with `barnabas \
             kafka-dump-log --print-data-log --files {}`",
            files.first_offset,
            files.bytes,
            files.first_path.display()
        );
        if files.count > 1 {
            text += &format!("; that directory has {} files", files.count);
        }
    }
    if let Some(failure) = &kept.failure {
        let which = if kept.files.is_some() { "Some" } else { "The" };
        text += &format!(". {which} removed records are not kept: {failure}");
    }
    text
}
