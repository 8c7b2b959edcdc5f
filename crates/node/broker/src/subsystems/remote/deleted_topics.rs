//! Removes the objects of deleted topics. A broker that sees a tiered topic being deleted records that for each of its
//! partitions in `__remote_log_metadata`. The partition's last leader then deletes the segments. So does the leader
//! of the metadata, which finds the record also after a restart, unless it is a broker of Kafka.
//!
//! That a topic is merely unknown is never a reason: the metadata of the cluster may be old, or lost.

use std::collections::BTreeMap;

use metadata::image::{ConfigResource, MetadataImage};
use protocol::{ErrorCode, Str};
use tiering::{Change, MetadataRecord, metadata_partition};
use types::{TopicIdPartition, Uuid};

use super::Remote;
use super::job::JobId;
use super::rpcs::{Ask, Purpose, Rpc, describe_error};
use super::status::of_partition;
use super::tracked::Tracked;
use crate::cluster::{Cluster, shard_of};
use crate::runtime::Turn;

/// The states of Kafka's record for the deletion of a partition.
const DELETION_MARKED: i8 = 0;
const DELETION_STARTED: i8 = 1;
pub(super) const DELETION_FINISHED: i8 = 2;

const RETRY_MS: i64 = 1_000;
/// Writes fail for a moment whenever the leader of the metadata changes, which is not worth an alert.
const QUIET_FAILURES: u32 = 5;

/// The deletions that this shard has seen, but not yet recorded.
#[derive(Debug, Default)]
pub(super) struct Deletions {
    waiting: BTreeMap<TopicIdPartition, Unrecorded>,
    sent: BTreeMap<TopicIdPartition, Unrecorded>,
    not_before_us: u64,
    /// The deleted partitions that this shard has led. Once the deletion is recorded, they have their feed and the round
    /// that reads the record.
    led: BTreeMap<TopicIdPartition, Option<(i32, u64)>>,
}

#[derive(Debug)]
struct Unrecorded {
    topic: Str,
    failures: u32,
    last_error: ErrorCode,
}

impl Deletions {
    /// Why deletions cannot be recorded, each with its topic.
    pub fn problems(&self) -> impl Iterator<Item = (&Str, String)> {
        let failing = self.waiting.iter().chain(&self.sent).filter(|(_, one)| one.failures > QUIET_FAILURES);
        failing.map(|(id, one)| {
            let text =
                format!("its objects cannot be deleted yet: {}", describe_error("write to", one.last_error));
            (&one.topic, of_partition(&one.topic, id, true, &text))
        })
    }

    pub fn next_deadline(&self) -> Option<u64> {
        (!self.waiting.is_empty()).then_some(self.not_before_us)
    }

    pub fn needs_feed(&self, feed: i32) -> bool {
        self.led.values().flatten().any(|(partition, _)| *partition == feed)
    }
}

impl Remote {
    pub(super) fn on_deletion_recorded(&mut self, turn: &Turn, id: TopicIdPartition, rpc: &Rpc) {
        let Some(mut deletion) = self.deletions.sent.remove(&id) else { return };
        if rpc.error.is_error() {
            deletion.failures = deletion.failures.saturating_add(1);
            deletion.last_error = rpc.error;
            self.deletions.waiting.insert(id, deletion);
            self.deletions.not_before_us = turn.after_ms(RETRY_MS);
        } else if self.deletions.led.contains_key(&id) {
            let feed = rpc.partition.partition;
            let round = self.feed(feed).read_to_end();
            self.deletions.led.insert(id, Some((feed, round)));
        }
    }

    /// Called for a deleted topic, before its logs are removed. The replicas of a partition and those of its metadata
    /// all record the deletion, so that it is lost only if all of them stop within that moment.
    pub fn note_deleted_topic(&mut self, cluster: &Cluster, old: &MetadataImage, topic_id: Uuid) {
        let Some((metadata_id, count)) = self.metadata_topic.filter(|_| !cluster.is_stopping) else {
            return;
        };
        let Some(topic) = old.topics.by_id(topic_id) else { return };
        let configs = old.properties(&ConfigResource::topic(&topic.name));
        let is_set =
            |name: &&str| configs.get(*name).is_some_and(|text| text.trim().eq_ignore_ascii_case("true"));
        let was_tiered = ["remote.storage.enable", "remote.log.delete.on.disable"].iter().any(is_set);
        let node = cluster.node.node_id.0;
        for (&partition, state) in topic.partitions.iter() {
            let id = TopicIdPartition { topic_id, partition };
            let metadata = old.topics.partition(metadata_id, metadata_partition(&id, count));
            let is_witness =
                state.replicas.contains(&node) || metadata.is_some_and(|one| one.replicas.contains(&node));
            let is_own = shard_of(&id, cluster.node.shards) == cluster.shard;
            if was_tiered && is_witness && is_own || self.partitions.contains_key(&id) {
                let deletion =
                    Unrecorded { topic: topic.name.clone(), failures: 0, last_error: ErrorCode::None };
                self.deletions.waiting.insert(id, deletion);
            }
            if self.partitions.get(&id).is_some_and(|tracked| tracked.leadership.is_some()) {
                self.deletions.led.insert(id, None);
            }
        }
    }

    pub(super) fn record_topic_deletions(&mut self, turn: &Turn, cluster: &Cluster) {
        if self.deletions.next_deadline().is_none_or(|deadline| deadline > turn.now.monotonic_us) {
            return;
        }
        let waiting = std::mem::take(&mut self.deletions.waiting);
        let Some((_, count)) = self.metadata_topic else { return };
        for (id, deletion) in waiting {
            let record = MetadataRecord {
                topic: deletion.topic.to_string(),
                partition: id,
                broker: cluster.node.node_id,
                event_ms: turn.now.wall_ms,
                change: Change::PartitionDeletion { state: DELETION_MARKED },
            };
            self.deletions.sent.insert(id, deletion);
            let ask = Ask::append(std::iter::once(record));
            self.send_rpc(metadata_partition(&id, count), ask, Purpose::TopicDeletion(id));
        }
    }

    /// Called when a feed has reached its end. Tracks exactly those deleted partitions that this shard must remove.
    pub(super) fn adopt_deleted_partitions(&mut self, turn: &Turn, cluster: &Cluster, feed: i32) {
        let sweeps = self.sweeps(cluster, feed);
        let Some(state) = self.feeds.get(&feed) else { return };
        let led = &mut self.deletions.led;
        let is_read = |(partition, round): (i32, u64)| partition == feed && round <= state.completed_round();
        led.retain(|id, place| !place.is_some_and(is_read) || state.deleted.contains_key(id));
        let is_ours =
            |id: &TopicIdPartition| (sweeps || led.contains_key(id)) && state.deleted.contains_key(id);
        let is_adopted =
            |id: &TopicIdPartition| self.partitions.get(id).is_some_and(|one| one.is_topic_deleted);
        let ended: Vec<_> = state.all_members().filter(|id| is_adopted(id) && !is_ours(id)).collect();
        let is_new = |id: &TopicIdPartition| {
            is_ours(id) && cluster.topic_by_id(id.topic_id).is_none() && !self.partitions.contains_key(id)
        };
        let new: Vec<_> =
            state.deleted.iter().filter(|(id, _)| is_new(id)).map(|(id, name)| (*id, name.clone())).collect();
        for id in ended {
            self.untrack(cluster, &id);
        }
        for (id, topic) in new {
            let mut tracked = Tracked::new(topic);
            tracked.is_topic_deleted = true;
            self.partitions.insert(id, tracked);
            self.attach_to_feed(turn, id);
            self.set_leadership(turn.now.monotonic_us, id, true);
        }
    }

    /// Records that a deleted partition has no segments left. It waits for a while first, because the partition's
    /// leader may have begun an upload just before it learned of the deletion.
    pub(super) fn finish_deleted_partition(&mut self, turn: &Turn, cluster: &Cluster, job: JobId) {
        let Some(tracked) = self.partitions.get(&job.partition) else { return };
        let Some(leadership) = &tracked.leadership else { return };
        let waited_ms = (turn.now.monotonic_us.saturating_sub(leadership.last_abandoned_us) / 1000) as i64;
        if tracked.is_topic_deleted
            && tracked.remote.segments().is_empty()
            && waited_ms > self.settings().request_timeout_ms
        {
            let changes =
                [DELETION_STARTED, DELETION_FINISHED].map(|state| Change::PartitionDeletion { state });
            self.write_for_job(turn, cluster, job, changes.into());
        }
    }
}
