//! Finds the partitions that may have another leader without this broker knowing it (decision 0038). Such a partition is
//! *isolated*, and takes no writes. This runs only while the quorum reports that the controllers are silent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actor::event::ShardId;
use actor::isolation::ControllerSilence;
use actor::message::Message;
use metadata::image::ConfigResource;
use types::{NodeId, TopicIdPartition};

use super::Replication;
use crate::cluster::{Cluster, shard_of};
use crate::partitions::{Partition, Partitions};
use crate::runtime::{Timer, Turn};

const CHECK_INTERVAL_MS: i64 = 250;
/// A check that is this late shows that the shard was paused.
const PAUSE_US: u64 = 1_000_000;

#[derive(Default)]
pub(super) struct Isolation {
    silence: Option<Arc<ControllerSilence>>,
    check_at_us: u64,
    /// Before this time, the followers' fetches may be unread.
    listens_until_us: u64,
    /// This shard's isolated partitions, and when each had last heard from a follower at the last check.
    own: BTreeMap<TopicIdPartition, Option<u64>>,
    /// The isolated partitions of each shard that has any.
    by_shard: BTreeMap<ShardId, Arc<BTreeSet<TopicIdPartition>>>,
}

impl Replication {
    /// Whether any partition of this broker is isolated.
    #[inline]
    pub fn has_isolated(&self) -> bool {
        !self.isolation.by_shard.is_empty()
    }

    pub fn is_isolated(&self, cluster: &Cluster, id: &TopicIdPartition) -> bool {
        self.isolation.by_shard.get(&shard_of(id, cluster.node.shards)).is_some_and(|ids| ids.contains(id))
    }

    pub fn on_isolated_partitions(&mut self, shard: ShardId, ids: Arc<BTreeSet<TopicIdPartition>>) {
        if ids.is_empty() {
            self.isolation.by_shard.remove(&shard);
        } else {
            self.isolation.by_shard.insert(shard, ids);
        }
    }

    pub fn on_controller_silence(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        silence: Option<Arc<ControllerSilence>>,
    ) {
        let was_silent = std::mem::replace(&mut self.isolation.silence, silence).is_some();
        if self.isolation.silence.is_none() {
            self.set_isolated(turn, cluster, partitions, BTreeMap::new());
        } else if !was_silent {
            // The first check waits, because this message may have overtaken the fetches that arrived during a stall.
            self.schedule_isolation_check(turn);
        }
    }

    fn schedule_isolation_check(&mut self, turn: &mut Turn) {
        self.isolation.check_at_us = turn.after_ms(CHECK_INTERVAL_MS);
        turn.timers.set(Timer::Isolation, self.isolation.check_at_us);
    }

    pub fn check_isolation(&mut self, turn: &mut Turn, cluster: &Cluster, partitions: &mut Partitions) {
        let Some(silence) = self.isolation.silence.clone() else { return };
        let now_us = turn.now.monotonic_us;
        // A working follower fetches at least this often, however short the session timeout is.
        let settings = &cluster.node.settings;
        let fetch_gap_ms = 2
            * (i64::from(settings.replica_fetch_wait_max_ms) + i64::from(settings.replica_fetch_backoff_ms));
        if now_us > self.isolation.check_at_us + PAUSE_US {
            self.isolation.listens_until_us = turn.after_ms(fetch_gap_ms);
        }
        self.schedule_isolation_check(turn);
        let silence_max_us = silence.session_timeout_ms.max(fetch_gap_ms).unsigned_abs().saturating_mul(1000);
        let is_recent =
            |heard_us: Option<u64>| heard_us.is_some_and(|at| now_us.saturating_sub(at) < silence_max_us);
        let mut isolated = BTreeMap::new();
        for partition in partitions.iter().filter(|partition| partition.replica.is_leader()) {
            let heard_us =
                partition.replica.follower_heard_us(|node| self.session_fetches_us.get(&node).copied());
            let is_alone = match self.isolation.own.get(&partition.id) {
                None => !is_recent(heard_us) && now_us >= self.isolation.listens_until_us,
                // One fetch proves nothing: when a link returns, TCP delivers the one from before it broke.
                Some(before_us) => !is_recent(*before_us) || heard_us <= *before_us,
            };
            if is_alone && may_have_successor(cluster, partition, &silence.dead_brokers) {
                isolated.insert(partition.id, heard_us);
            }
        }
        self.set_isolated(turn, cluster, partitions, isolated);
    }

    fn set_isolated(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        isolated: BTreeMap<TopicIdPartition, Option<u64>>,
    ) {
        let before = std::mem::replace(&mut self.isolation.own, isolated);
        if before.keys().eq(self.isolation.own.keys()) {
            return;
        }
        let ids: Arc<BTreeSet<_>> = Arc::new(self.isolation.own.keys().copied().collect());
        for id in before.keys().chain(ids.iter()) {
            let Some(slot) = partitions.slot(id) else { continue };
            let Some(partition) = partitions.at_mut(slot) else { continue };
            partition.is_isolated = ids.contains(id);
            // Writes that wait for the followers fail now, because they would hold up their connections.
            partitions.mark_changed(slot);
        }
        turn.send_quorum(Message::IsolatedPartitions(Arc::clone(&ids)));
        for shard in (0..cluster.node.shards).map(ShardId).filter(|shard| *shard != cluster.shard) {
            turn.send(shard, Message::IsolatedPartitions(Arc::clone(&ids)));
        }
        self.on_isolated_partitions(cluster.shard, ids);
    }
}

/// Whether a controller could have elected another replica.
fn may_have_successor(cluster: &Cluster, partition: &Partition, dead_brokers: &BTreeSet<NodeId>) -> bool {
    let Some(state) = cluster.image.topics.partition(partition.id.topic_id, partition.id.partition) else {
        return false;
    };
    let is_electable = |node: NodeId| {
        // The controller may have made a change of the ISR whose response this leader has missed, and the image may
        // lack one that it knows.
        partition.replica.is_in_maximal_set(node)
            || state.in_sync_replicas.contains(&node.0)
            || state.eligible_leader_replicas.contains(&node.0)
            || allows_unclean_election(cluster, &partition.topic)
    };
    let followers = partition.replica.followers().iter().map(|follower| follower.node);
    followers.filter(|node| !dead_brokers.contains(node)).any(is_electable)
}

fn allows_unclean_election(cluster: &Cluster, topic: &str) -> bool {
    const NAME: &str = "unclean.leader.election.enable";
    match cluster.image.properties(&ConfigResource::topic(topic)).get(NAME) {
        Some(text) => text.trim().eq_ignore_ascii_case("true"),
        None => cluster.value(NAME).as_bool() == Some(true),
    }
}
