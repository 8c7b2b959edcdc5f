//! The configs that the leader of a share partition follows: the broker's defaults, and those of single groups.

use std::collections::BTreeMap;

use actor::event::Level;
use metadata::configs::Properties;
use metadata::configs::group::{DEAD_LETTER_COPIES, DEAD_LETTER_TOPIC};
use metadata::features::{SHARE_DEAD_LETTERS, SHARE_VERSION};
use metadata::image::{ConfigResource, MetadataImage};
use protocol::Str;
use share_partition::Settings;

use super::Shares;
use crate::cluster::Cluster;
use crate::runtime::Turn;

const ASSIGNORS: &str = "group.share.assignors";

/// `share.auto.offset.reset`: where a group begins in a partition that it has never read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Start {
    /// At the end of the log when the first member subscribes. If that is unknown, as with `Latest`.
    Subscription,
    /// At the end of the log when the first member fetches.
    #[default]
    Latest,
    Earliest,
    /// At the first record that is at most this many milliseconds old.
    Since(i64),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ShareGroupConfig {
    pub settings: Settings,
    pub start: Start,
    pub reads_committed: bool,
    pub dead_letter_topic: Option<Str>,
    /// Whether a dead letter has the key and the value of its record.
    pub copies_records: bool,
}

#[derive(Debug, Default)]
pub(crate) struct ShareGroups {
    pub is_enabled: bool,
    pub sessions_max: usize,
    defaults: ShareGroupConfig,
    by_group: BTreeMap<Str, ShareGroupConfig>,
}

impl ShareGroups {
    pub fn read(cluster: &Cluster) -> ShareGroups {
        let own = cluster.group_configs().map(|(group, own)| (group.clone(), read_group(cluster, own)));
        ShareGroups {
            is_enabled: cluster.image.feature_level(SHARE_VERSION) > 0,
            sessions_max: cluster.number("group.share.max.share.sessions") as usize,
            defaults: read_group(cluster, &Properties::new()),
            by_group: own.collect(),
        }
    }

    pub fn with_dead_letters(&self) -> impl Iterator<Item = &Str> {
        self.by_group.iter().filter(|(_, config)| config.dead_letter_topic.is_some()).map(|(group, _)| group)
    }

    pub fn of(&self, group: &str) -> &ShareGroupConfig {
        self.by_group.get(group).unwrap_or(&self.defaults)
    }
}

fn read_group(cluster: &Cluster, own: &Properties) -> ShareGroupConfig {
    let text = |name: &str| own.get(name).map(|text| text.trim());
    let flag = |name: &str| text(name).map(|text| text.eq_ignore_ascii_case("true"));
    let number = |name: &str| text(name).and_then(|text| text.parse::<i64>().ok());
    // The broker's limits may have changed since the group's value was set.
    let bounded = |name: &str, [default, min, max]: [&str; 3]| match number(name) {
        Some(given) => given.max(cluster.number(min).into()).min(cluster.number(max).into()) as i32,
        None => cluster.number(default),
    };
    let dead_letter_topic = text(DEAD_LETTER_TOPIC)
        .filter(|name| !name.is_empty() && cluster.image.feature_level(SHARE_VERSION) >= SHARE_DEAD_LETTERS);
    let layers = cluster.layers();
    let settings = Settings {
        lock_duration_ms: bounded("share.record.lock.duration.ms", LOCK_DURATION),
        delivery_limit: bounded("share.delivery.count.limit", DELIVERY_LIMIT) as i16,
        retries_for_ever: dead_letter_topic.is_none()
            && !own.contains_key("share.delivery.count.limit")
            && layers.has_safe_default_for(DELIVERY_LIMIT[0]),
        locks_max: bounded("share.partition.max.record.locks", LOCKS).into(),
        allows_renewal: flag("share.renew.acknowledge.enable").unwrap_or(true),
        has_dead_letters: dead_letter_topic.is_some(),
        retry_delay_ms: number("barnabas.share.retry.delay.ms").unwrap_or(0),
        retry_delay_ms_max: number("barnabas.share.retry.delay.max.ms")
            .unwrap_or(Settings::default().retry_delay_ms_max),
        has_delivery_times: flag("barnabas.share.delivery.times.enable").unwrap_or(false),
        orders_keys: flag("barnabas.share.key.order.enable").unwrap_or(false),
    };
    let default_start = if layers.has_safe_defaults() { Start::Subscription } else { Start::Latest };
    ShareGroupConfig {
        settings,
        start: text("share.auto.offset.reset").map_or(default_start, parse_start),
        reads_committed: layers.shares_committed_records(own),
        dead_letter_topic: dead_letter_topic.map(Str::from),
        copies_records: flag(DEAD_LETTER_COPIES).unwrap_or(false),
    }
}

/// The broker configs with the default, the minimum and the maximum of a group config.
const LOCK_DURATION: [&str; 3] = [
    "group.share.record.lock.duration.ms",
    "group.share.min.record.lock.duration.ms",
    "group.share.max.record.lock.duration.ms",
];
const DELIVERY_LIMIT: [&str; 3] = [
    "group.share.delivery.count.limit",
    "group.share.min.delivery.count.limit",
    "group.share.max.delivery.count.limit",
];
const LOCKS: [&str; 3] = [
    "group.share.partition.max.record.locks",
    "group.share.min.partition.max.record.locks",
    "group.share.max.partition.max.record.locks",
];

fn parse_start(text: &str) -> Start {
    match text.strip_prefix("by_duration:").and_then(settings::java::parse_duration_ms) {
        Some(age_ms) => Start::Since(age_ms),
        None if text == "earliest" => Start::Earliest,
        None => Start::Latest,
    }
}

impl Shares {
    /// Warns of Java classes in `group.share.assignors`, once for the node, when share groups are switched on.
    pub(super) fn warn_of_share_classes(&self, turn: &mut Turn, cluster: &Cluster, old: &MetadataImage) {
        if cluster.shard.0 != 0 || !self.config.is_enabled || old.feature_level(SHARE_VERSION) > 0 {
            return;
        }
        let built_in = ["simple", "org.apache.kafka.coordinator.group.assignor.SimpleAssignor"];
        for name in cluster.list(ASSIGNORS).iter().filter(|name| !built_in.contains(&name.as_str())) {
            let text =
                format!("{name} in {ASSIGNORS} has no effect: Java classes are not supported. Use simple");
            turn.log(Level::Warning, text);
        }
    }
}

/// Warns of each group whose new topic for dead letters has no effect at the cluster's `share.version`.
pub(super) fn warn_of_unused_dead_letter_topics(turn: &mut Turn, cluster: &Cluster, old: &MetadataImage) {
    let level = cluster.image.feature_level(SHARE_VERSION);
    for (group, own) in cluster.group_configs().filter(|_| cluster.shard.0 == 0 && level < SHARE_DEAD_LETTERS)
    {
        let before =
            old.properties(&ConfigResource::new(ConfigResource::GROUP, group.clone())).get(DEAD_LETTER_TOPIC);
        let is_new = |name: &&String| before != Some(name) || old.feature_level(SHARE_VERSION) != level;
        if own.get(DEAD_LETTER_TOPIC).filter(is_new).is_some_and(|name| !name.trim().is_empty()) {
            let advice = "run kafka-features.sh upgrade --feature share.version=2";
            turn.log(Level::Warning, format!("{group}: {DEAD_LETTER_TOPIC} has no effect yet: {advice}"));
        }
    }
}
