//! Applies a new metadata image: opens, creates and deletes logs, starts and ends leaderships, and updates
//! configurations.

mod ack;
mod config_warnings;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use actor::event::{DirectoryIndex, Level, ShardId};
use actor::message::Message;
use metadata::configs::TopicConfig;
use metadata::image::{ConfigResource, Delta, MetadataImage};
use platform::{Planted, is_planted};
use replication::{LeadershipChange, ReplicaState};
use storage::{DirectoryKind, Opened};
use types::{Offset, TopicIdPartition, TopicPartition, Uuid};

use crate::log::{ReplicaLog, storage_config};
use crate::partition::{Partition, PartitionOptions};
use crate::partitions::Slot;
use crate::routing::shard_of;
use crate::shard::{Shard, Turn};

/// The configuration in force for a topic, in the form for the broker and in the form for its logs.
#[derive(Clone)]
pub(crate) struct TopicConfigs {
    pub config: Arc<TopicConfig>,
    pub for_log: Arc<storage::LogConfig>,
}

/// The state that a shard keeps from one metadata image to the next.
#[derive(Default)]
pub(crate) struct ImageState {
    /// Messages from shards that have a newer image than this shard, in order of arrival.
    pub from_newer_images: Vec<(ShardId, Message)>,
    pub ack: ack::PendingAck,
    /// The configuration that was read last, with its topic: partitions of a topic are usually configured one
    /// after the other.
    pub topic_configs: Option<(Uuid, TopicConfigs)>,
    pub warned_configs: config_warnings::WarnedConfigs,
}

impl Shard {
    pub(crate) fn on_image(
        &mut self,
        turn: &mut Turn,
        image: Arc<MetadataImage>,
        changes: Option<Arc<Delta>>,
        offset: i64,
    ) {
        let first = self.cluster.offset() < 0;
        let old = self.cluster.replace(image, offset);
        self.image.topic_configs = None;
        self.update_peer_addresses(turn);
        self.transactions.on_image(turn, &self.cluster);
        self.coordinators.on_image(&self.cluster);
        self.update_active_brokers(turn);
        self.recheck_deletions();
        self.update_throttles();
        if first {
            self.start_timers(turn);
            self.rename_strays(turn);
        }
        match changes {
            Some(changes) if !first => self.apply(turn, &old, &changes),
            _ => {
                let changes = Delta::between(&old, &self.cluster.image);
                self.apply(turn, &old, &changes);
            }
        }
        self.remove_old_checkpoints(turn);
        self.configure_cleaner(turn);
        self.logs.lost.on_image();
        self.on_image_applied(turn, offset);
    }

    fn apply(&mut self, turn: &mut Turn, old: &MetadataImage, changes: &Delta) {
        for topic_id in &changes.topics_deleted {
            self.logs.moves.forget_topic(*topic_id);
            let opened = self.partitions.of_topic(*topic_id).map(|(id, _)| *id);
            let unopened = self.logs.found.keys().copied().filter(|id| id.topic_id == *topic_id);
            let gone: Vec<_> = opened.chain(unopened).collect();
            gone.into_iter().for_each(|id| self.delete_partition(turn, &id));
        }
        let topics = changes.topics_deleted.iter().filter_map(|id| old.topics.by_id(*id));
        let mut deleted = Vec::new();
        for topic in topics {
            deleted.push((topic.name.clone(), topic.id));
            let name: Arc<str> = Arc::from(&*topic.name);
            for &partition in topic.partitions.keys() {
                self.logs.checkpoints.on_log_removed(TopicPartition { topic: Arc::clone(&name), partition });
            }
        }
        if !changes.topics_deleted.is_empty() {
            self.image.ack.deletes_topics = true;
            self.logs.checkpoints.deletions_offset = self.cluster.offset();
            self.rewrite_checkpoints(turn);
        }
        self.remove_offsets_of_topics(turn, &deleted);
        for (&topic_id, partitions) in &changes.partitions {
            for &partition in partitions {
                let id = TopicIdPartition { topic_id, partition };
                if shard_of(&id, self.node.shards) == self.id {
                    self.assign_partition(turn, id);
                }
            }
        }
        self.on_broker_configs_changed(turn, old, changes);
        for resource in &changes.configs {
            match resource.resource_type {
                ConfigResource::TOPIC => {
                    let Some(topic_id) = self.cluster.topic_by_name(&resource.name).map(|topic| topic.id())
                    else {
                        continue;
                    };
                    let slots: Vec<Slot> = self.partitions.of_topic(topic_id).map(|(_, slot)| slot).collect();
                    self.reconfigure(turn, slots);
                }
                ConfigResource::BROKER => self.reconfigure(turn, self.partitions.all_slots()),
                _ => {}
            }
        }
        self.recheck_throttled(turn);
    }

    /// Opens or creates the log if this node is a replica, and starts or ends the leadership.
    fn assign_partition(&mut self, turn: &mut Turn, id: TopicIdPartition) {
        let Some(topic) = self.cluster.topic_by_id(id.topic_id) else { return };
        let Some(state) = topic.state(id.partition).cloned() else { return };
        let name = topic.name().clone();
        let Some(position) = state.replicas.iter().position(|&node| node == self.node.node_id.0) else {
            return self.delete_partition(turn, &id);
        };
        let directory = state.directories.get(position).copied().unwrap_or(Uuid::ZERO);
        if self.partitions.slot(&id).is_none()
            && (self.is_lost(turn, id, &state, directory) || !self.add_partition(turn, id, &name, directory))
        {
            return;
        }
        let Some(slot) = self.partitions.slot(&id) else { return };
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        let before = partition.replica.in_sync_replicas.clone();
        let assigned = partition.assign(turn.now, &state);
        let begins = assigned == LeadershipChange::BeginsToLead;
        let leads = partition.replica.is_leader();
        if assigned == LeadershipChange::Stale {
            return;
        }
        if partition.propose_any_expansion() {
            self.request_alteration(id);
        }
        if assigned == LeadershipChange::Leads {
            self.on_in_sync_set_changed(turn, slot, &before);
        }
        if leads || assigned == LeadershipChange::NewLeader || begins {
            self.partitions.mark_changed(slot);
        }
        if assigned == LeadershipChange::NewLeader && is_planted(Planted::TruncatedToHighWatermark) {
            self.truncate_to_high_watermark(turn, slot);
        }
        self.follow(slot);
        self.resume_move(turn, &id);
        self.check_recorded_directory(id, directory);
        // With `flush.messages=1`, the records that the log already has count as stored only after a flush.
        self.schedule_flush(turn, slot, 0, false);
        self.assign_coordinator(turn, slot, begins, leads);
    }

    /// Opens or creates the log. Returns false if that is not possible.
    fn add_partition(&mut self, turn: &mut Turn, id: TopicIdPartition, name: &str, directory: Uuid) -> bool {
        // During the shutdown, no log is opened: it would not be synced any more, and the next start would not recover
        // it after a clean shutdown.
        if self.stopping {
            return false;
        }
        let partition = TopicPartition { topic: Arc::from(name), partition: id.partition };
        let TopicConfigs { config, for_log } = self.configs_of(id.topic_id, name);
        let found = self.logs.found.remove(&id);
        let was_found = found.is_some();
        let wanted =
            self.logs.moves.take_chosen_directory(&id).filter(|index| !self.logs.disk.failed.contains(index));
        let index = found.as_ref().map(|found| found.directory).or(wanted);
        let index = index.or_else(|| self.directory_for(directory));
        let Some(index) = index.filter(|index| !self.logs.disk.failed.contains(index)) else { return false };
        let directories = self.logs.directories.clone();
        let started = directories.at(index);
        let now_ms = turn.now.wall_ms;
        let open = || match &found {
            Some(found) => started.directory.open_log(
                &found.found,
                Arc::clone(&for_log),
                &started.points,
                started.clean,
                now_ms,
            ),
            None => started
                .directory
                .create_log(&partition, Some(id.topic_id), Arc::clone(&for_log), now_ms)
                .map(|log| (log, Opened::default())),
        };
        let mut opened = open();
        if matches!(&opened, Err(error) if error.is_out_of_files()) && self.make_room_for_files(turn) {
            opened = open();
        }
        match opened {
            Ok((log, opened)) => {
                if opened.truncated_bytes > 0 || opened.removed_segments > 0 {
                    let text = format!(
                        "{partition}: recovery removed {} bytes and {} segments from the end of the log",
                        opened.truncated_bytes, opened.removed_segments
                    );
                    turn.log(Level::Warning, text);
                }
                if let Some(unsure) = log.first_uncertain_offset() {
                    let text = format!(
                        "{partition}: records are missing at offset {unsure}, because they were compacted or lost \
                         in a crash; later records are kept"
                    );
                    turn.log(Level::Warning, text);
                }
                // If the log is created now, an offset in the checkpoint file can only belong to an earlier partition
                // of the same name, so it is ignored.
                let checkpointed =
                    was_found.then(|| started.points.high_watermarks.get(&partition).copied()).flatten();
                let high_watermark = checkpointed.unwrap_or(Offset::ZERO);
                let lag_max_ms = u64::try_from(self.node.settings.replica_lag_time_max_ms).unwrap_or(0);
                let lag_max_us = lag_max_ms.saturating_mul(1000);
                let mut replica = ReplicaState::new(self.node.node_id, high_watermark, lag_max_us);
                replica.brokers = self.replication.active_brokers.clone();
                let mut added = Partition::new(PartitionOptions {
                    id,
                    topic: protocol::Str::from(name),
                    directory: index,
                    log: ReplicaLog { stored: log },
                    config,
                    replica,
                });
                if !was_found {
                    added.awaits_recovery_points = self.awaited_recovery_points(index, &partition);
                }
                self.cleaner.on_configured(&added);
                self.partitions.insert(added);
                true
            }
            Err(error) => {
                if error.is_directory_failed() {
                    self.fail_directory(turn, index, error.to_string());
                } else {
                    // The log stays in `found`, so that a later attempt uses the same checkpointed offsets.
                    self.logs.found.extend(found.map(|found| (id, found)));
                    let first = self.logs.missing.insert(id);
                    if first {
                        turn.log(
                            Level::Error,
                            format!("{partition} is offline, because its log cannot be opened; trying again: {error}"),
                        );
                    }
                }
                false
            }
        }
    }

    /// Tries again to open or create the logs for which this failed, for example because the disk was full.
    pub(crate) fn add_missing_partitions(&mut self, turn: &mut Turn) {
        for id in std::mem::take(&mut self.logs.missing) {
            self.assign_partition(turn, id);
            match self.partitions.get(&id) {
                Some(partition) => {
                    turn.log(Level::Info, format!("{} is online again: its log is open", partition.name()))
                }
                // The log still cannot be opened, which is already logged. The next round tries again, unless the topic
                // is deleted.
                None if self.cluster.topic_by_id(id.topic_id).is_some() => drop(self.logs.missing.insert(id)),
                None => {}
            }
        }
    }

    /// The log directory that the controller has assigned. If it has assigned none, the available directory with the
    /// fewest logs; cordoned directories are chosen last.
    fn directory_for(&self, id: Uuid) -> Option<DirectoryIndex> {
        let count = |index: DirectoryIndex| self.partitions.iter().filter(|at| at.directory == index).count();
        let usable = |index: &DirectoryIndex| !self.logs.disk.failed.contains(index);
        match self.logs.directories.index_of(id) {
            Some(index) => Some(index),
            None => {
                let usable = self.logs.directories.indexes().filter(usable);
                usable.min_by_key(|&index| (self.is_cordoned(index), count(index), index))
            }
        }
    }

    fn delete_partition(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        let Some(slot) = self.partitions.slot(id) else { return self.delete_unopened(turn, id) };
        self.unfollow(slot);
        if let Some(partition) = self.partitions.at_mut(slot) {
            // Without a leader, the calls below refuse all waiting requests.
            partition.replica.leader = types::NodeId::NONE;
        }
        self.complete_produces(turn, slot);
        self.complete_deletions(turn, slot);
        self.abandon_coordinator(turn, slot);
        self.wake_watchers(turn, slot);
        self.cancel_move(turn, id);
        self.cleaner.forget(id);
        let Some(partition) = self.partitions.remove(id) else { return };
        self.logs.checkpoints.on_log_removed(partition.log.stored.partition().clone());
        if is_planted(Planted::DeletedDirectoryReused) {
            return;
        }
        let directories = self.logs.directories.clone();
        let started = directories.at(partition.directory);
        let delay_ms = partition.config.file_delete_delay_ms;
        let unique = self.unique_name();
        let renamed = started.directory.rename_partition(partition.log.stored, DirectoryKind::Delete, unique);
        self.remove_later(turn, partition.directory, renamed, delay_ms);
    }

    /// Deletes the log of a partition that could not be opened, because the next topic of the same name needs
    /// the name of its directory.
    fn delete_unopened(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        self.logs.missing.remove(id);
        let Some(log) = self.logs.found.remove(id) else { return };
        self.logs.checkpoints.on_log_removed(log.found.partition.clone());
        let directories = self.logs.directories.clone();
        let started = directories.at(log.directory);
        let delay_ms = self.cluster.topic_config(&log.found.partition.topic).file_delete_delay_ms;
        let unique = self.unique_name();
        let renamed = started.directory.rename_directory(&log.found, DirectoryKind::Delete, unique);
        self.remove_later(turn, log.directory, renamed, delay_ms);
    }

    /// Schedules the removal of a deleted log. `renamed` is its new path.
    fn remove_later(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        renamed: storage::Result<PathBuf>,
        delay_ms: i64,
    ) {
        match renamed {
            Ok(path) => {
                self.logs.deleted_directories.push((
                    turn.now.wall_ms.saturating_add(delay_ms),
                    directory,
                    path,
                ));
                self.image.ack.renamed_in.insert(directory);
            }
            Err(error) => {
                self.fail_directory(turn, directory, error.to_string());
            }
        }
    }

    /// Renames the logs of partitions that have no replica on this node, and keeps them, as Kafka does. This runs
    /// before any log is created: if a topic was deleted and created again before a crash, the new topic must not find
    /// the old records under its name.
    fn rename_strays(&mut self, turn: &mut Turn) {
        self.choose_originals(turn);
        let node = self.node.node_id.0;
        let is_known = |id: &TopicIdPartition| {
            let state = self.cluster.topic_by_id(id.topic_id).and_then(|topic| topic.state(id.partition));
            state.is_some_and(|state| state.replicas.contains(&node))
        };
        let (known, strays): (BTreeMap<_, _>, BTreeMap<_, _>) =
            std::mem::take(&mut self.logs.found).into_iter().partition(|(id, _)| is_known(id));
        self.logs.found = known;
        self.sort_out_futures(turn);
        for stray in strays.into_values().chain(std::mem::take(&mut self.logs.without_topic_id)) {
            let unique = self.unique_name();
            let started = self.logs.directories.at(stray.directory);
            let text = match started.directory.rename_directory(&stray.found, DirectoryKind::Stray, unique) {
                Ok(path) => format!(
                    "{}: this node has no replica of this partition any more, because the topic was deleted or \
                     the replica was reassigned; its directory is renamed to {}",
                    stray.found.partition,
                    path.display()
                ),
                Err(error) => error.to_string(),
            };
            turn.log(Level::Warning, text);
        }
    }

    pub(crate) fn unique_name(&mut self) -> Uuid {
        Uuid(self.random.bytes16())
    }

    fn configs_of(&mut self, topic_id: Uuid, name: &str) -> TopicConfigs {
        if let Some((id, configs)) = &self.image.topic_configs
            && *id == topic_id
        {
            return configs.clone();
        }
        let config = Arc::new(self.cluster.topic_config(name));
        let for_log = storage_config(&config, self.cluster.producer_id_expiration_ms());
        let configs = TopicConfigs { config, for_log: Arc::new(for_log) };
        self.image.topic_configs = Some((topic_id, configs.clone()));
        configs
    }

    /// Applies the current configuration to these partitions.
    fn reconfigure(&mut self, turn: &mut Turn, slots: Vec<Slot>) {
        for slot in slots {
            let Some(partition) = self.partitions.at(slot) else { continue };
            let (topic_id, name) = (partition.id.topic_id, partition.topic.clone());
            let TopicConfigs { config, for_log } = self.configs_of(topic_id, &name);
            if let Some(partition) = self.partitions.at_mut(slot) {
                partition.replica.min_in_sync_replicas =
                    usize::try_from(config.min_insync_replicas).unwrap_or(1);
                if let Some(future) = &mut partition.future {
                    future.log.set_config(Arc::clone(&for_log));
                }
                partition.log.stored.set_config(for_log);
                partition.config = config;
                self.cleaner.on_configured(partition);
                partition.update_throttled();
                partition.advance_high_watermark(turn.now);
                self.partitions.mark_changed(slot);
                self.schedule_flush(turn, slot, 0, false);
            }
        }
    }
}
