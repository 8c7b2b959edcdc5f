//! The broker configs of tiered storage, as they apply to one shard.

use std::collections::BTreeSet;
use std::sync::Arc;

use actor::config::NodeConfig;
use platform::Random;
use replication::Throttle;

use crate::cluster::{Cluster, shard_of};

/// A call may stall for `barnabas.remote.request.timeout.ms`, and as long as its bytes need at this rate: a store is
/// silent while it joins the parts of an upload.
const SLOWEST_BYTES_PER_MS: u64 = 2 << 10;

pub(super) struct Settings {
    pub has_store: bool,
    pub key_prefix: Arc<str>,
    pub cache_bytes: u64,
    pub request_timeout_ms: i64,
    pub interval_ms: i64,
    pub list_offsets_timeout_ms: i64,
    /// How many uploads, deletions and downloads of this shard may run at the same time.
    pub copies_max: usize,
    pub deletions_max: usize,
    pub downloads_max: usize,
    pub copy_throttle: Throttle,
    pub fetch_throttle: Throttle,
    backoff_ms: i64,
    backoff_ms_max: i64,
    jitter: f64,
}

impl Settings {
    pub fn new(node: &NodeConfig, cluster: &Cluster) -> Settings {
        let throttle = |windows, seconds| {
            Throttle::new(number(cluster, windows) as u64, number(cluster, seconds) as u64)
        };
        let mut settings = Settings {
            has_store: node.settings.remote_key_prefix.is_some(),
            key_prefix: node.settings.remote_key_prefix.clone().unwrap_or_default(),
            cache_bytes: number(cluster, "barnabas.remote.cache.bytes") as u64,
            request_timeout_ms: number(cluster, "barnabas.remote.request.timeout.ms"),
            interval_ms: number(cluster, "remote.log.manager.task.interval.ms"),
            list_offsets_timeout_ms: 0,
            copies_max: 1,
            deletions_max: 1,
            downloads_max: 1,
            copy_throttle: throttle(
                "remote.log.manager.copy.quota.window.num",
                "remote.log.manager.copy.quota.window.size.seconds",
            ),
            fetch_throttle: throttle(
                "remote.log.manager.fetch.quota.window.num",
                "remote.log.manager.fetch.quota.window.size.seconds",
            ),
            backoff_ms: number(cluster, "remote.log.manager.task.retry.backoff.ms"),
            backoff_ms_max: number(cluster, "remote.log.manager.task.retry.backoff.max.ms"),
            jitter: cluster.value("remote.log.manager.task.retry.jitter").text().parse().unwrap_or(0.0),
        };
        settings.update(node, cluster);
        settings
    }

    /// Reads the settings that can change while the node runs.
    pub fn update(&mut self, node: &NodeConfig, cluster: &Cluster) {
        let per_shard = |name| (number(cluster, name) as usize).div_ceil(node.shards.into());
        self.copies_max = per_shard("remote.log.manager.copier.thread.pool.size");
        self.deletions_max = per_shard("remote.log.manager.expiration.thread.pool.size");
        // One consumer should reach its full rate whatever the number of shards is.
        self.downloads_max = number(cluster, "remote.log.reader.threads") as usize;
        self.list_offsets_timeout_ms = number(cluster, "remote.list.offsets.request.timeout.ms");
        let share = |name| match number(cluster, name) {
            i64::MAX => i64::MAX as u64,
            rate => (rate as u64 / leading_shards(node, cluster)).max(1),
        };
        self.copy_throttle.set_rate(share("remote.log.manager.copy.max.bytes.per.second"));
        self.fetch_throttle.set_rate(share("remote.log.manager.fetch.max.bytes.per.second"));
    }

    /// The timeout of a call that moves this many bytes.
    pub fn timeout_ms(&self, bytes: u64) -> i64 {
        self.request_timeout_ms.saturating_add((bytes / SLOWEST_BYTES_PER_MS) as i64)
    }

    /// The backoff after this many earlier failures in a row.
    pub fn backoff_ms(&self, failures: u32, random: &mut Random) -> i64 {
        let ms = backoff::exponential(self.backoff_ms, self.backoff_ms_max, failures);
        let spread = (ms as f64 * self.jitter) as i64;
        (ms - spread).saturating_add(random.below(2 * spread as u64 + 1) as i64)
    }
}

fn number(cluster: &Cluster, name: &str) -> i64 {
    cluster.value(name).as_i64().expect("the config is a number")
}

/// The number of this node's shards that lead a tiered partition. They share a byte rate.
fn leading_shards(node: &NodeConfig, cluster: &Cluster) -> u64 {
    let mut shards = BTreeSet::new();
    for topic in cluster.image.tiered_topics().filter_map(|name| cluster.topic_by_name(name)) {
        let led = topic.partitions().filter(|(_, state)| state.leader == node.node_id.0);
        shards.extend(led.map(|(index, _)| shard_of(&topic.partition(index), node.shards)));
    }
    shards.len().max(1) as u64
}
