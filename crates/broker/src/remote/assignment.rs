//! Follows the cluster's metadata: which partitions this shard tracks, which of them it leads, and where their records
//! are in `__remote_log_metadata`.

use actor::config::NodeConfig;
use actor::message::RequestContext;
use protocol::Str;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use tiering::read::Cache;
use tiering::{METADATA_TOPIC, metadata_partition};
use types::TopicIdPartition;

use super::job::JobKind;
use super::settings::Settings;
use super::status::Activity;
use super::tracked::{Leadership, Tracked};
use crate::handlers::topic_creation;
use crate::partitions::Slot;
use crate::routing::shard_of;
use crate::shard::{Shard, Turn};

/// How soon the creation of `__remote_log_metadata` is tried again.
const CREATION_RETRY_MS: i64 = 5_000;

/// The CreateTopics entry of `__remote_log_metadata`.
pub(crate) fn metadata_topic(node: &NodeConfig) -> CreatableTopic {
    let given = |name: &str| -> Option<i32> {
        node.properties.get(&format!("rlmm.config.remote.log.metadata.topic.{name}"))?.trim().parse().ok()
    };
    // A small cluster that lowers only the factor of its offsets gets tiered storage all the same.
    let factor =
        given("replication.factor").unwrap_or(node.settings.offsets_topic_replication_factor.min(3).into());
    let min_in_sync = given("min.isr").unwrap_or(factor.min(2));
    let config =
        |name, value: &str| CreatableTopicConfig { name: Str::from_static(name), value: Some(value.into()) };
    CreatableTopic {
        name: Str::from_static(METADATA_TOPIC),
        num_partitions: given("num.partitions").unwrap_or(50),
        replication_factor: i16::try_from(factor).unwrap_or(i16::MAX),
        configs: vec![
            config("cleanup.policy", "delete"),
            // Replicas delete their segments because of these records, so a power failure must not lose them.
            config("flush.messages", "1"),
            config("min.insync.replicas", &min_in_sync.to_string()),
            config("remote.storage.enable", "false"),
            config("retention.bytes", "-1"),
            config("retention.ms", "-1"),
            config("unclean.leader.election.enable", "false"),
        ],
        ..Default::default()
    }
}

impl Shard {
    pub(super) fn start_remote(&mut self) {
        if self.remote.settings.is_none() {
            let settings = Settings::new(&self.node, &self.cluster);
            self.remote.cache = Cache::new(settings.cache_bytes);
            self.remote.settings = Some(Box::new(settings));
        }
    }

    /// Called when a partition is opened, or gets a new leader epoch or configuration. `begins` says that this node
    /// begins to lead it.
    pub(crate) fn assign_remote(&mut self, turn: &Turn, slot: Slot, begins: bool) {
        let Some(partition) = self.partitions.at(slot).filter(|_| !self.stopping) else { return };
        let id = partition.id;
        let leads = partition.replica.is_leader();
        // A topic whose tiering was turned off may still have segments to delete.
        let was_tiered =
            partition.config.remote_log_delete_on_disable && self.node.settings.remote_key_prefix.is_some();
        if !self.remote.partitions.contains_key(&id) {
            if !partition.log.stored.is_tiered() && !was_tiered {
                return;
            }
            let topic = partition.topic.clone();
            self.start_remote();
            self.remote.partitions.insert(id, Tracked::new(topic));
            self.attach_to_feed(turn, id);
        }
        let Some(tracked) = self.remote.partitions.get_mut(&id) else { return };
        tracked.needs_check = true;
        if begins || leads != tracked.leadership.is_some() {
            self.set_leadership(turn.now.monotonic_us, id, leads);
        }
        self.remote.due.insert(id);
    }

    /// Ends the partition's jobs, and begins a new term if this shard leads it.
    pub(super) fn set_leadership(&mut self, now_us: u64, id: TopicIdPartition, leads: bool) {
        self.remote.release_slot(id, JobKind::Copy);
        self.remote.release_slot(id, JobKind::Expire);
        let term = self.remote.new_id();
        let first_round = if leads { self.remote.read_to_end(&id) } else { 0 };
        let Some(tracked) = self.remote.partitions.get_mut(&id) else { return };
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
        let Some(tracked) = self.remote.partitions.get_mut(&id) else { return };
        tracked.unload();
        tracked.feed = self.remote.metadata_topic.map(|(_, count)| metadata_partition(&id, count));
        let leads = tracked.leadership.is_some();
        match tracked.feed {
            Some(partition) => self.remote.feed(partition).join(id),
            None => self.remote.next_round_us = 0,
        }
        self.set_leadership(turn.now.monotonic_us, id, leads);
    }

    pub(crate) fn untrack_remote(&mut self, id: &TopicIdPartition) {
        let Some(tracked) = self.remote.partitions.remove(id).filter(|_| !self.stopping) else { return };
        if let Some(feed) = tracked.feed.and_then(|partition| self.remote.feeds.get_mut(&partition)) {
            feed.leave(id);
        }
        self.remote.release_slot(*id, JobKind::Copy);
        self.remote.release_slot(*id, JobKind::Expire);
        self.remote.lookups.wake(id);
    }

    /// Called for each metadata image, after its partitions are assigned.
    pub(crate) fn configure_remote(&mut self, turn: &mut Turn) {
        let has_store = self.node.settings.remote_key_prefix.is_some();
        if self.stopping || !has_store && self.remote.settings.is_none() {
            return;
        }
        let topic = self.cluster.topic_by_name(METADATA_TOPIC).filter(|topic| topic.partition_count() > 0);
        let topic = topic.map(|topic| (topic.id(), topic.partition_count()));
        if topic.is_none() && self.remote.settings.is_none() {
            return;
        }
        self.start_remote();
        if let Some(settings) = &mut self.remote.settings {
            settings.update(&self.node, &self.cluster);
        }
        self.remote.rpcs.on_image(turn, &self.cluster);
        if std::mem::replace(&mut self.remote.metadata_topic, topic) != topic {
            self.remote.feeds.clear();
            self.remote.partitions.retain(|_, tracked| !tracked.is_topic_deleted);
            for id in self.remote.partitions.keys().copied().collect::<Vec<_>>() {
                self.attach_to_feed(turn, id);
            }
        }
        for partition in 0..topic.map_or(0, |(_, count)| count) {
            if self.sweeps(partition) && !self.remote.feeds.contains_key(&partition) {
                self.remote.feed(partition).read_to_end();
            }
        }
    }

    /// True if this shard removes the objects of deleted topics for a partition of `__remote_log_metadata`, which is
    /// the task of its leader.
    pub(super) fn sweeps(&self, partition: i32) -> bool {
        let Some((topic_id, _)) = self.remote.metadata_topic else { return false };
        let id = TopicIdPartition { topic_id, partition };
        self.remote.settings().has_store
            && shard_of(&id, self.node.shards) == self.id
            && self.cluster.leader_of(&id).is_some_and(|(leader, _)| leader == self.node.node_id)
    }

    /// The periodic work: all feeds are read, and then all partitions are checked.
    pub(super) fn begin_remote_round(&mut self, turn: &mut Turn) {
        let mut interval_ms = self.remote.settings().interval_ms;
        if self.remote.metadata_topic.is_none()
            && self.partitions.iter().any(|one| one.log.stored.is_tiered())
        {
            let context = RequestContext::for_own_request(0);
            topic_creation::create_as(self, turn, context, &[Str::from_static(METADATA_TOPIC)]);
            interval_ms = interval_ms.min(CREATION_RETRY_MS);
        }
        self.remote.next_round_us = turn.after_ms(interval_ms);
        for partition in self.remote.feeds.keys().copied().collect::<Vec<_>>() {
            if self.remote.feed(partition).is_unused()
                && !self.sweeps(partition)
                && !self.remote.deletions.needs_feed(partition)
            {
                self.remote.feeds.remove(&partition);
            } else {
                self.remote.feed(partition).read_to_end();
            }
        }
        for tracked in self.remote.partitions.values_mut() {
            tracked.needs_check = true;
        }
        self.forget_remote_counters();
        self.remote.review_problems(turn);
    }
}
