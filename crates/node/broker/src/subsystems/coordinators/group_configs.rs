//! Reads the configuration of consumer, share and streams groups: the feature levels, the broker's configs, and the
//! configs of single groups (`kafka-configs.sh --entity-type groups`).

use actor::event::Level;
use coordinator::group::{Assignor, GroupConfig, GroupSettings, ProtocolConfig};
use metadata::configs::Properties;
use metadata::features::{GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION};

use crate::cluster::Cluster;
use crate::runtime::Turn;

const ASSIGNORS: &str = "group.consumer.assignors";

/// A per-group config, with the names of the broker configs that supply its default, minimum and maximum.
struct Setting {
    name: &'static str,
    default: &'static str,
    min: Option<&'static str>,
    max: Option<&'static str>,
    field: fn(&mut GroupSettings) -> &mut i32,
}

struct Protocol {
    name: &'static str,
    feature: &'static str,
    max_size: &'static str,
    settings: &'static [Setting],
}

const CONSUMER: Protocol = Protocol {
    name: "consumer",
    feature: GROUP_VERSION,
    max_size: "group.consumer.max.size",
    settings: &[
        Setting {
            name: "consumer.session.timeout.ms",
            default: "group.consumer.session.timeout.ms",
            min: Some("group.consumer.min.session.timeout.ms"),
            max: Some("group.consumer.max.session.timeout.ms"),
            field: |settings| &mut settings.session_timeout_ms,
        },
        Setting {
            name: "consumer.heartbeat.interval.ms",
            default: "group.consumer.heartbeat.interval.ms",
            min: Some("group.consumer.min.heartbeat.interval.ms"),
            max: Some("group.consumer.max.heartbeat.interval.ms"),
            field: |settings| &mut settings.heartbeat_interval_ms,
        },
        Setting {
            name: "consumer.assignment.interval.ms",
            default: "group.consumer.assignment.interval.ms",
            min: Some("group.consumer.min.assignment.interval.ms"),
            max: Some("group.consumer.max.assignment.interval.ms"),
            field: |settings| &mut settings.assignment_interval_ms,
        },
    ],
};

const SHARE: Protocol = Protocol {
    name: "share",
    feature: SHARE_VERSION,
    max_size: "group.share.max.size",
    settings: &[
        Setting {
            name: "share.session.timeout.ms",
            default: "group.share.session.timeout.ms",
            min: Some("group.share.min.session.timeout.ms"),
            max: Some("group.share.max.session.timeout.ms"),
            field: |settings| &mut settings.session_timeout_ms,
        },
        Setting {
            name: "share.heartbeat.interval.ms",
            default: "group.share.heartbeat.interval.ms",
            min: Some("group.share.min.heartbeat.interval.ms"),
            max: Some("group.share.max.heartbeat.interval.ms"),
            field: |settings| &mut settings.heartbeat_interval_ms,
        },
        Setting {
            name: "share.assignment.interval.ms",
            default: "group.share.assignment.interval.ms",
            min: Some("group.share.min.assignment.interval.ms"),
            max: Some("group.share.max.assignment.interval.ms"),
            field: |settings| &mut settings.assignment_interval_ms,
        },
    ],
};

const STREAMS: Protocol = Protocol {
    name: "streams",
    feature: STREAMS_VERSION,
    max_size: "group.streams.max.size",
    settings: &[
        Setting {
            name: "streams.session.timeout.ms",
            default: "group.streams.session.timeout.ms",
            min: Some("group.streams.min.session.timeout.ms"),
            max: Some("group.streams.max.session.timeout.ms"),
            field: |settings| &mut settings.session_timeout_ms,
        },
        Setting {
            name: "streams.heartbeat.interval.ms",
            default: "group.streams.heartbeat.interval.ms",
            min: Some("group.streams.min.heartbeat.interval.ms"),
            max: Some("group.streams.max.heartbeat.interval.ms"),
            field: |settings| &mut settings.heartbeat_interval_ms,
        },
        Setting {
            name: "streams.assignment.interval.ms",
            default: "group.streams.assignment.interval.ms",
            min: Some("group.streams.min.assignment.interval.ms"),
            max: Some("group.streams.max.assignment.interval.ms"),
            field: |settings| &mut settings.assignment_interval_ms,
        },
        Setting {
            name: "streams.initial.rebalance.delay.ms",
            default: "group.streams.initial.rebalance.delay.ms",
            min: None,
            max: None,
            field: |settings| &mut settings.initial_rebalance_delay_ms,
        },
        Setting {
            name: "streams.num.standby.replicas",
            default: "group.streams.num.standby.replicas",
            min: None,
            max: Some("group.streams.max.standby.replicas"),
            field: |settings| &mut settings.standby_replicas,
        },
    ],
};

pub(super) fn update(config: &mut GroupConfig, cluster: &Cluster) {
    config.consumer = CONSUMER.read(cluster);
    config.streams = STREAMS.read(cluster);
    config.gives_starts = cluster.layers().has_safe_defaults();
    config.keeps_needed_offsets = cluster.layers().has_safe_default_for("offsets.retention.minutes");
    // The list of protocols does not apply to share groups.
    config.share =
        ProtocolConfig { is_enabled: cluster.image.feature_level(SHARE_VERSION) > 0, ..SHARE.read(cluster) };
    config.share_initialize_timeout_ms = cluster.number("group.share.initialize.retry.interval.ms");
    config.assignors = cluster.list(ASSIGNORS).iter().filter_map(|name| assignor(name)).collect();
    if config.assignors.is_empty() {
        config.assignors = GroupConfig::default().assignors;
    }
    let policy = cluster.value("group.consumer.migration.policy").text().to_ascii_lowercase();
    config.may_upgrade = matches!(policy.as_str(), "bidirectional" | "upgrade");
    config.may_downgrade = matches!(policy.as_str(), "bidirectional" | "downgrade");
    config.regex_refresh_interval_ms = cluster.number("group.consumer.regex.refresh.interval.ms") as u64;
}

impl Protocol {
    fn read(&self, cluster: &Cluster) -> ProtocolConfig {
        let is_listed =
            cluster.list("group.coordinator.rebalance.protocols").iter().any(|name| name == self.name);
        let mut defaults = ProtocolConfig::default().defaults;
        for setting in self.settings {
            *(setting.field)(&mut defaults) = cluster.number(setting.default);
        }
        ProtocolConfig {
            is_enabled: is_listed && cluster.image.feature_level(self.feature) > 0,
            max_size: cluster.number(self.max_size) as usize,
            defaults,
            by_group: cluster
                .group_configs()
                .map(|(group, own)| (group.clone(), self.overridden(defaults, own, cluster)))
                .collect(),
        }
    }

    /// Applies a group's config overrides, clamped to the broker's limits, which may have changed since the overrides
    /// were set.
    fn overridden(&self, mut settings: GroupSettings, own: &Properties, cluster: &Cluster) -> GroupSettings {
        for setting in self.settings {
            let Some(given) = own.get(setting.name).and_then(|text| text.trim().parse::<i32>().ok()) else {
                continue;
            };
            let min = setting.min.map_or(0, |name| cluster.number(name));
            let max = setting.max.map_or(i32::MAX, |name| cluster.number(name));
            *(setting.field)(&mut settings) = given.max(min).min(max);
        }
        settings.has_own_start = own.contains_key("share.auto.offset.reset");
        settings
    }
}

/// Warns about custom Java classes in `group.consumer.assignors`, which are not supported. Only shard 0 warns, so
/// that each warning appears once per node.
pub(crate) fn warn_of_unknown_assignors(turn: &mut Turn, cluster: &Cluster) {
    if cluster.shard.0 != 0 {
        return;
    }
    for name in cluster.list(ASSIGNORS).iter().filter(|name| assignor(name).is_none()) {
        let text = format!(
            "{name} in {ASSIGNORS} has no effect: Java classes are not supported. Use uniform or range"
        );
        turn.log(Level::Warning, text);
    }
}

/// Finds an assignor by its name or by the name of Kafka's class.
fn assignor(name: &str) -> Option<Assignor> {
    match name.strip_prefix("org.apache.kafka.coordinator.group.assignor.") {
        Some(class) => Assignor::from_name(&class.strip_suffix("Assignor")?.to_ascii_lowercase()),
        None => Assignor::from_name(name),
    }
}
