//! Follows the cluster's metadata: which partitions this shard tracks, which of them it leads, and where their records
//! are in `__remote_log_metadata`.

use actor::message::PermitKind;
use tiering::read::Cache;
use tiering::{METADATA_TOPIC, metadata_partition};
use types::TopicIdPartition;

use super::Remote;
use super::job::JobKind;
use super::reads::KEPT_BYTES;
use super::settings::Settings;
use super::status::Activity;
use super::tracked::{Leadership, Tracked};
use crate::cluster::{Cluster, shard_of};
use crate::partitions::{Partitions, Slot};
use crate::runtime::Turn;

/// How soon the creation of `__remote_log_metadata` is tried again.
const CREATION_RETRY_MS: i64 = 5_000;

impl Remote {
    fn start(&mut self, cluster: &Cluster) {
        if self.settings.is_none() {
            let settings = Settings::new(cluster);
            self.cache = Cache::new(settings.shard_cache_bytes.unwrap_or(KEPT_BYTES));
            self.settings = Some(Box::new(settings));
        }
    }

    /// Called when a partition is opened, or gets a new leader epoch or configuration. `begins` says that this node
    /// begins to lead it.
    pub fn assign(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        slot: Slot,
        begins: bool,
    ) {
        let Some(partition) = partitions.at(slot).filter(|_| !cluster.is_stopping) else { return };
        let id = partition.id;
        let leads = partition.replica.is_leader();
        // A topic whose tiering was turned off may still have segments to delete.
        let was_tiered = partition.config.remote_log_delete_on_disable
            && cluster.node.settings.remote_key_prefix.is_some();
        if !self.partitions.contains_key(&id) {
            if !partition.log.stored.is_tiered() && !was_tiered {
                return;
            }
            let topic = partition.topic.clone();
            self.start(cluster);
            self.partitions.insert(id, Tracked::new(topic));
            self.attach_to_feed(turn, id);
        }
        let Some(tracked) = self.partitions.get_mut(&id) else { return };
        tracked.needs_check = true;
        if begins || leads != tracked.leadership.is_some() {
            self.set_leadership(turn.now.monotonic_us, id, leads);
        }
        self.due.insert(id);
    }

    /// Ends the partition's jobs, and begins a new term if this shard leads it.
    pub(super) fn set_leadership(&mut self, now_us: u64, id: TopicIdPartition, leads: bool) {
        self.release_slot(id, JobKind::Copy);
        self.release_slot(id, JobKind::Expire);
        let term = self.new_id();
        let first_round = if leads { self.read_to_end(&id) } else { 0 };
        let Some(tracked) = self.partitions.get_mut(&id) else {
            debug_assert!(false, "only a tracked partition has a leadership");
            return;
        };
        for activity in [Activity::Gap, Activity::Copy, Activity::Expire] {
            tracked.problems.clear(activity);
        }
        tracked.leadership = leads.then(|| {
            Box::new(Leadership {
                term,
                first_round,
                last_abandoned_us: now_us,
                copy: Default::default(),
                expiry: Default::default(),
            })
        });
    }

    /// Makes a partition load its segments from the start of its feed.
    pub(super) fn attach_to_feed(&mut self, turn: &Turn, id: TopicIdPartition) {
        let Some(tracked) = self.partitions.get_mut(&id) else { return };
        tracked.unload();
        tracked.feed = self.metadata_topic.map(|(_, count)| metadata_partition(&id, count));
        let leads = tracked.leadership.is_some();
        match tracked.feed {
            Some(partition) => self.feed(partition).join(id),
            None => self.next_round_us = 0,
        }
        self.set_leadership(turn.now.monotonic_us, id, leads);
    }

    pub fn untrack(&mut self, cluster: &Cluster, id: &TopicIdPartition) {
        let Some(tracked) = self.partitions.remove(id).filter(|_| !cluster.is_stopping) else { return };
        if let Some(feed) = tracked.feed.and_then(|partition| self.feeds.get_mut(&partition)) {
            feed.leave(id);
        }
        self.release_slot(*id, JobKind::Copy);
        self.release_slot(*id, JobKind::Expire);
        self.lookups.wake(id);
    }

    /// Called for each metadata image, after its partitions are assigned.
    pub fn on_image(&mut self, turn: &mut Turn, cluster: &Cluster) {
        let has_store = cluster.node.settings.remote_key_prefix.is_some();
        if cluster.is_stopping || !has_store && self.settings.is_none() {
            return;
        }
        let topic = cluster.topic_by_name(METADATA_TOPIC).filter(|topic| topic.partition_count() > 0);
        let topic = topic.map(|topic| (topic.id(), topic.partition_count()));
        if topic.is_none() && self.settings.is_none() {
            return;
        }
        self.start(cluster);
        if let Some(settings) = &mut self.settings {
            settings.update(cluster);
        }
        self.grant_permits(turn, cluster, PermitKind::Upload);
        self.grant_permits(turn, cluster, PermitKind::RemoteDeletion);
        self.rpcs.on_image(turn, cluster);
        if std::mem::replace(&mut self.metadata_topic, topic) != topic {
            self.feeds.clear();
            for id in self.partitions.keys().copied().collect::<Vec<_>>() {
                if self.partitions[&id].is_topic_deleted {
                    self.untrack(cluster, &id);
                } else {
                    self.attach_to_feed(turn, id);
                }
            }
        }
        for partition in 0..topic.map_or(0, |(_, count)| count) {
            if self.sweeps(cluster, partition) && !self.feeds.contains_key(&partition) {
                self.feed(partition).read_to_end();
            }
        }
    }

    /// True if this shard removes the objects of deleted topics for a partition of `__remote_log_metadata`, which is
    /// the task of its leader.
    pub(super) fn sweeps(&self, cluster: &Cluster, partition: i32) -> bool {
        let Some((topic_id, _)) = self.metadata_topic else { return false };
        let id = TopicIdPartition { topic_id, partition };
        self.settings().has_store
            && shard_of(&id, cluster.node.shards) == cluster.shard
            && cluster.leader_of(&id).is_some_and(|(leader, _)| leader == cluster.node.node_id)
    }

    /// The periodic work: all feeds are read, and then all partitions are checked.
    pub fn begin_round(&mut self, turn: &mut Turn, cluster: &Cluster, partitions: &Partitions) {
        let mut interval_ms = self.settings().interval_ms;
        if self.lacks_metadata_topic(partitions) {
            interval_ms = interval_ms.min(CREATION_RETRY_MS);
        }
        self.next_round_us = turn.after_ms(interval_ms);
        for partition in self.feeds.keys().copied().collect::<Vec<_>>() {
            if self.feed(partition).is_unused()
                && !self.sweeps(cluster, partition)
                && !self.deletions.needs_feed(partition)
            {
                self.feeds.remove(&partition);
            } else {
                self.feed(partition).read_to_end();
            }
        }
        for tracked in self.partitions.values_mut() {
            tracked.needs_check = true;
        }
        self.forget_counters(cluster);
        self.review_problems(turn);
    }

    /// Whether a log is tiered although `__remote_log_metadata` does not exist. The caller has it created before each round.
    pub fn lacks_metadata_topic(&self, partitions: &Partitions) -> bool {
        self.metadata_topic.is_none() && partitions.iter().any(|partition| partition.log.stored.is_tiered())
    }
}
