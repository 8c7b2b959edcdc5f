//! Replication quotas (KIP-73). They apply to the partitions listed in a topic's `*.replication.throttled.replicas`
//! while the follower is out of sync. The configured rate is for the whole broker, and is divided evenly among the
//! shards that have throttled partitions.

use std::collections::BTreeSet;

use actor::config::NodeConfig;
use actor::event::ShardId;
use metadata::image::{ConfigResource, MetadataImage};
use replication::Throttle;
use types::TopicIdPartition;

use crate::routing::shard_of;
use crate::shard::Shard;

const LEADER_RATE: &str = "leader.replication.throttled.rate";
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const MOVE_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";

pub(crate) struct Throttles {
    pub leader: Throttle,
    pub follower: Throttle,
    /// Partitions whose fetching is paused by the follower throttle.
    pub held: BTreeSet<TopicIdPartition>,
}

impl Throttles {
    pub fn new(node: &NodeConfig) -> Throttles {
        let settings = &node.settings;
        let throttle = || {
            new_throttle(
                settings.replication_quota_window_num,
                settings.replication_quota_window_size_seconds,
            )
        };
        Throttles { leader: throttle(), follower: throttle(), held: BTreeSet::new() }
    }
}

/// The throttle for moves between log directories.
pub(crate) fn move_throttle(node: &NodeConfig) -> Throttle {
    let settings = &node.settings;
    new_throttle(
        settings.alter_log_dirs_replication_quota_window_num,
        settings.alter_log_dirs_replication_quota_window_size_seconds,
    )
}

fn new_throttle(windows: i32, seconds: i32) -> Throttle {
    let count = |value: i32| u64::try_from(value).unwrap_or(1);
    Throttle::new(count(windows), count(seconds))
}

/// Whether a list of `partition:broker` entries contains this replica. `*` contains all.
pub(crate) fn is_listed(list: &[String], partition: i32, node: i32) -> bool {
    let of = |item: &String| {
        let (at, broker) = item.split_once(':')?;
        Some((at.trim().parse::<i32>().ok()?, broker.trim().parse::<i32>().ok()?))
    };
    list.iter().any(|item| item.trim() == "*" || of(item) == Some((partition, node)))
}

impl Shard {
    /// Recomputes this shard's throttle rates after a metadata change, which may have changed a configured rate or the
    /// set of shards that share it.
    pub(crate) fn update_throttles(&mut self) {
        let image = &self.cluster.image;
        let node = self.node.node_id.0;
        let rate = |name| {
            let layers = [ConfigResource::broker(node), ConfigResource::cluster()];
            let given = layers.iter().find_map(|layer| image.properties(layer).get(name));
            given.and_then(|value| value.trim().parse::<i64>().ok())
        };
        // Divide the rate for directory moves among all shards, because a shard cannot tell which other shards have
        // moves in progress.
        let moves = rate(MOVE_RATE).and_then(|rate| u64::try_from(rate).ok());
        let shards = u64::from(self.node.shards.max(1));
        let move_rate = moves.filter(|rate| *rate < replication::UNLIMITED).map(|rate| rate.div_ceil(shards));
        self.logs.moves.throttle.set_rate(move_rate.unwrap_or(replication::UNLIMITED));
        let rates = [rate(LEADER_RATE), rate(FOLLOWER_RATE)];
        if rates == [None, None]
            && !self.replication.throttles.leader.is_limited()
            && !self.replication.throttles.follower.is_limited()
        {
            return;
        }
        let (leading, following) = throttled_shards(image, node, self.node.shards);
        let share = |rate: Option<i64>, shards: BTreeSet<ShardId>| match rate.map(u64::try_from) {
            None | Some(Err(_)) => replication::UNLIMITED,
            Some(Ok(rate)) if rate >= replication::UNLIMITED => rate,
            Some(Ok(rate)) => rate.div_ceil(shards.len().max(1) as u64),
        };
        let [leader, follower] = rates;
        self.replication.throttles.leader.set_rate(share(leader, leading));
        self.replication.throttles.follower.set_rate(share(follower, following));
    }
}

/// Finds the shards of this node that lead throttled partitions, and the shards that follow throttled partitions.
fn throttled_shards(image: &MetadataImage, node: i32, shards: u16) -> (BTreeSet<ShardId>, BTreeSet<ShardId>) {
    let (mut leading, mut following) = (BTreeSet::new(), BTreeSet::new());
    for (resource, properties) in image.configs.iter() {
        let list = |name| -> Vec<String> {
            let items = properties.get(name).map(|value| value.split(',').map(str::to_owned).collect());
            items.unwrap_or_default()
        };
        if resource.resource_type != ConfigResource::TOPIC {
            continue;
        }
        let (leaders, followers) = (list(LEADER_REPLICAS), list(FOLLOWER_REPLICAS));
        let Some(topic) = image.topics.by_name(&resource.name) else { continue };
        for (&partition, state) in topic.partitions.iter() {
            let shard = shard_of(&TopicIdPartition { topic_id: topic.id, partition }, shards);
            let lags = |replica: &i32| !state.in_sync_replicas.contains(replica);
            let is_led = state.leader == node;
            if is_led && state.replicas.iter().any(lags) && is_listed(&leaders, partition, node) {
                leading.insert(shard);
            }
            if !is_led
                && state.replicas.contains(&node)
                && lags(&node)
                && is_listed(&followers, partition, node)
            {
                following.insert(shard);
            }
        }
    }
    (leading, following)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttled_replica_lists_are_parsed() {
        for (list, partition, node, expected) in [
            (&["*"][..], 3, 1, true),
            (&["0:1", "1:2"], 1, 2, true),
            (&["0:1", "1:2"], 1, 1, false),
            (&[], 0, 1, false),
            (&["none", "0"], 0, 1, false),
        ] {
            let list: Vec<String> = list.iter().map(|item| (*item).to_owned()).collect();
            assert_eq!(is_listed(&list, partition, node), expected, "{list:?}");
        }
    }
}
