//! The broker configs of tiered storage.

use std::sync::Arc;

use platform::Random;

use super::Remote;
use crate::cluster::Cluster;
use crate::runtime::NodeThrottle;

/// A call may stall for `barnabas.remote.request.timeout.ms`, and as long as its bytes need at this rate: a store is
/// silent while it joins the parts of an upload.
const SLOWEST_BYTES_PER_MS: u64 = 2 << 10;
const CACHE_BYTES: &str = "barnabas.remote.cache.bytes";

pub(super) struct Settings {
    pub has_store: bool,
    pub key_prefix: Arc<str>,
    /// `barnabas.remote.cache.bytes`, if it is set.
    pub shard_cache_bytes: Option<u64>,
    pub request_timeout_ms: i64,
    pub interval_ms: i64,
    pub list_offsets_timeout_ms: i64,
    /// How many downloads of this shard may run at the same time. The cache limits those of the node.
    pub downloads_max: usize,
    pub copy_throttle: NodeThrottle,
    pub fetch_throttle: NodeThrottle,
    backoff_ms: i64,
    backoff_ms_max: i64,
    jitter: f64,
}

impl Settings {
    pub fn new(cluster: &Cluster) -> Settings {
        let node = &cluster.node;
        let throttle = |windows, seconds| {
            NodeThrottle::new(node.shards, cluster.number(windows), cluster.number(seconds))
        };
        let mut settings = Settings {
            has_store: node.settings.remote_key_prefix.is_some(),
            key_prefix: node.settings.remote_key_prefix.clone().unwrap_or_default(),
            shard_cache_bytes: node
                .properties
                .contains_key(CACHE_BYTES)
                .then(|| number(cluster, CACHE_BYTES) as u64),
            request_timeout_ms: number(cluster, "barnabas.remote.request.timeout.ms"),
            interval_ms: number(cluster, "remote.log.manager.task.interval.ms"),
            list_offsets_timeout_ms: 0,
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
        settings.update(cluster);
        settings
    }

    /// Reads the settings that can change while the node runs.
    pub fn update(&mut self, cluster: &Cluster) {
        self.downloads_max = number(cluster, "remote.log.reader.threads") as usize;
        self.list_offsets_timeout_ms = number(cluster, "remote.list.offsets.request.timeout.ms");
        self.copy_throttle.set_rate(Some(number(cluster, "remote.log.manager.copy.max.bytes.per.second")));
        self.fetch_throttle.set_rate(Some(number(cluster, "remote.log.manager.fetch.max.bytes.per.second")));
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

impl Remote {
    pub fn copy_throttle(&mut self) -> Option<&mut NodeThrottle> {
        Some(&mut self.settings.as_mut()?.copy_throttle)
    }

    pub fn fetch_throttle(&mut self) -> Option<&mut NodeThrottle> {
        Some(&mut self.settings.as_mut()?.fetch_throttle)
    }
}

fn number(cluster: &Cluster, name: &str) -> i64 {
    cluster.value(name).as_i64().expect("the config is a number")
}
