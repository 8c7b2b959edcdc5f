//! Lists the configs that Barnabas does not support. Most are ignored, with a warning if they are set. Some are
//! rejected, because ignoring them would make the node less secure than its configuration suggests. Every config that
//! is not listed here takes effect; `tests/integration/every_config.rs` verifies that some code reads it.

use std::collections::BTreeMap;

use super::authorizer;
use super::entry::{ConfigLayers, Properties};
use super::error::ConfigError;
use super::registry::{Scope, lookup};
use super::static_config::StaticConfig;
use super::synonyms::{of_broker_config, without_listener_prefix};
use super::tables::kafka_44::{self, BROKER_LACKING};
use super::tiered_topic;
use super::topic_config::TopicConfig;

/// The ignored broker configs, grouped by the reason given in the warning. A trailing `*` matches every name with that
/// prefix.
const BROKER: &[(&str, &[&str])] = &[
    (
        "barnabas.shards limits the number of threads",
        &[
            "background.threads",
            "num.io.threads",
            "num.network.threads",
            "num.recovery.threads.per.data.dir",
            "num.replica.alter.log.dirs.threads",
            "num.replica.fetchers",
        ],
    ),
    ("transactions are loaded in pieces of 1 MiB", &["transaction.state.log.load.buffer.size"]),
    (
        "Barnabas reads and writes the records of groups without extra threads or buffers",
        &[
            "group.coordinator.append.linger.ms",
            "group.coordinator.background.threads",
            "group.coordinator.cached.buffer.max.bytes",
            "group.coordinator.threads",
            "offsets.load.buffer.size",
            "share.coordinator.append.linger.ms",
            "share.coordinator.cached.buffer.max.bytes",
            "share.coordinator.load.buffer.size",
            "share.coordinator.threads",
        ],
    ),
    (
        "a fetch waits for its own maximum time, and the download continues for the next one",
        &["remote.fetch.max.wait.ms"],
    ),
    ("remote reads wait for their turn, and are never refused", &["remote.log.reader.max.pending.tasks"]),
    ("the indexes of remote segments are cached in memory, with their data", &["remote.log.index.*"]),
    (
        "the shards do this work of tiered storage without extra threads",
        &["remote.log.manager.follower.thread.pool.size", "remote.log.manager.thread.pool.size"],
    ),
    (
        "tiered storage is built in, without plugins or their clients",
        &[
            "remote.log.metadata.custom.metadata.max.bytes",
            "remote.log.metadata.manager.class.path",
            "remote.log.metadata.manager.listener.name",
            "remote.log.storage.manager.class.path",
        ],
    ),
    (
        "the settings of __remote_log_metadata always start with rlmm.config.",
        &["remote.log.metadata.manager.impl.prefix"],
    ),
    ("Java classes are not supported", &["group.share.persister.class.name", "security.providers"]),
    (
        "the Kerberos library gets new tickets from the keytab",
        &["sasl.kerberos.kinit.cmd", "sasl.kerberos.min.time.before.relogin", "sasl.kerberos.ticket.renew.*"],
    ),
    ("ACLs decide what a user may do, not the scopes of a token", &["sasl.oauthbearer.scope.claim.name"]),
    (
        "metrics are served on barnabas.metrics.listener",
        &["kafka.metrics.*", "metric.reporters", "metrics.*"],
    ),
    (
        "finished requests are removed immediately",
        &[
            "delete.records.purgatory.purge.interval.requests",
            "fetch.purgatory.purge.interval.requests",
            "producer.purgatory.purge.interval.requests",
            "share.fetch.purgatory.purge.interval.requests",
        ],
    ),
    (
        "replica.socket.timeout.ms and controller.quorum.request.timeout.ms limit how long a node waits for another one",
        &["controller.socket.timeout.ms", "socket.connection.setup.timeout.*"],
    ),
    ("barnabas.request.memory.max.bytes limits the waiting requests", &["queued.max.requests"]),
    ("the operating system chooses the size", &["replica.socket.receive.buffer.bytes"]),
    ("files are not preallocated", &["log.preallocate"]),
    ("a listener opens as soon as the node can serve it", &["early.start.listeners"]),
    ("a broker tries to register until it succeeds", &["initial.broker.registration.timeout.ms"]),
    (
        "a broker keeps running and reports the failed directory until the controller knows it",
        &["log.dir.failure.timeout.ms"],
    ),
    ("metadata records are appended immediately", &["controller.quorum.append.linger.ms"]),
    (
        "it is only for developers of Kafka",
        &[
            "controller.performance.*",
            "internal.metadata.*",
            "log.initial.task.delay.ms",
            "server.max.startup.time.ms",
        ],
    ),
];

const TOPIC: &[(&str, &[&str])] = &[("files are not preallocated", &["preallocate"])];

/// The topic configs that take effect only while the topic is tiered, and the reason given in the warning.
const OF_TIERED_TOPICS: [&str; 2] = ["local.retention.bytes", "local.retention.ms"];
const NOT_TIERED: &str = "the topic is not tiered. Set remote.storage.enable=true, or limit it with retention.ms and retention.bytes";

const COPY_LAG: [&str; 2] = ["remote.copy.lag.bytes", "remote.copy.lag.ms"];
const UNKNOWN: &str = "not known to Barnabas, and kept only for a rollback";

const TRUST_HEADER: &str = "barnabas.compression.trust.header";
const NEEDS_KEYS: &str = "the topic is compacted, so its batches are decompressed to check their keys";

/// Name prefixes of the settings that Kafka passes to its plugins. These settings have no entry in the config tables.
const PLUGINS: &[&str] = &["authorizer.", "log4j", "metrics.", "rlmm.config.", "rsm.config."];

/// The settings of Kafka's plugin for the metadata of tiered storage that take effect.
const METADATA_TOPIC: &[&str] = &[
    "rlmm.config.remote.log.metadata.topic.min.isr",
    "rlmm.config.remote.log.metadata.topic.num.partitions",
    "rlmm.config.remote.log.metadata.topic.replication.factor",
];

pub(super) fn is_of_plugin(name: &str) -> bool {
    PLUGINS.iter().any(|beginning| name.starts_with(beginning))
}

/// The reason why a config has no effect. `None` if it takes effect or is unknown.
pub fn reason_without_effect(scope: Scope, name: &str) -> Option<&'static str> {
    let rows = match scope {
        Scope::Broker => BROKER,
        Scope::Topic => TOPIC,
        Scope::Group | Scope::ClientMetrics => &[],
    };
    let matches_name = |pattern: &&str| match pattern.strip_suffix('*') {
        Some(beginning) => name.starts_with(beginning),
        None => name == *pattern,
    };
    if scope == Scope::Broker && without_listener_prefix(name).is_some() {
        let all = "it applies to all listeners: set it without the prefix";
        let plain = of_broker_config(name).pop().filter(|plain| lookup(scope, plain).is_some())?;
        return reason_without_effect(scope, &plain).or((!is_of_listener(&plain)).then_some(all));
    }
    if scope == Scope::Broker && lookup(scope, name).is_none() {
        if METADATA_TOPIC.contains(&name) {
            return None;
        }
        return is_of_plugin(name).then_some("Java classes are not supported");
    }
    if scope == Scope::Broker && BROKER_LACKING.iter().any(|row| row.name == name) {
        return Some("Barnabas lacks this feature of Kafka 4.4");
    }
    rows.iter().find(|(_, patterns)| patterns.iter().any(matches_name)).map(|(why, _)| *why)
}

/// Whether each listener can have its own value of this setting.
fn is_of_listener(name: &str) -> bool {
    let is_of_node = name.starts_with("sasl.mechanism.") || name == "sasl.server.max.receive.size";
    !is_of_node && ["sasl.", "ssl.", "connections.max.reauth.ms"].iter().any(|start| name.starts_with(start))
}

/// The dynamic configs that do not support variables (`config.providers`), each with a description of what happens if a
/// variable is used. DescribeConfigs still shows the resolved value for them.
pub const WITHOUT_VARIABLES: &[(&str, &str)] = &[
    ("follower.replication.throttled.rate", "no limit is applied"),
    ("leader.replication.throttled.rate", "no limit is applied"),
    ("min.insync.replicas", "brokers use its value, but the controller uses 1"),
    ("replica.alter.log.dirs.io.max.bytes.per.second", "no limit is applied"),
    ("unclean.leader.election.enable", "the controller uses false"),
];

/// Whether the value might contain a `${...}` variable for `config.providers` to resolve.
pub fn has_variable(text: &str) -> bool {
    text.contains("${")
}

/// Whether a value is the same as the default.
fn is_default(scope: Scope, name: &str, text: &str) -> bool {
    let Some(row) = lookup(scope, name) else { return false };
    match (row.parse(text), row.default_text().map(|text| row.parse(text))) {
        (Ok(given), Some(Ok(default))) => given == default,
        _ => text.is_empty(),
    }
}

/// Returns the configs that are set but have no effect, grouped by the reason why. For a topic, `given` must have all
/// of its configs.
pub fn ignored(scope: Scope, given: &Properties) -> BTreeMap<&'static str, Vec<&str>> {
    let mut found: BTreeMap<&'static str, Vec<&str>> = BTreeMap::new();
    for (name, text) in given.iter().filter(|(name, text)| !is_default(scope, name, text)) {
        if let Some(why) = reason_without_effect(scope, name) {
            found.entry(why).or_default().push(name);
        } else if scope == Scope::Broker && kafka_44::is_invalid(name, text) {
            found.entry("the value is invalid, so the default applies").or_default().push(name);
        } else if scope == Scope::Topic
            && OF_TIERED_TOPICS.contains(&name.as_str())
            && !tiered_topic::is_enabled(given)
        {
            found.entry(NOT_TIERED).or_default().push(name);
        } else if scope == Scope::Topic && name == TRUST_HEADER && is_compacted(given) {
            found.entry(NEEDS_KEYS).or_default().push(name);
        }
    }
    found
}

/// Like [`ignored`], for the stored configs of a topic, group or subscription. Another release of Kafka may have stored
/// names and values that the controller would refuse.
pub fn ignored_of_resource<'a>(
    scope: Scope,
    stored: &'a Properties,
    layers: ConfigLayers<'_>,
) -> BTreeMap<String, Vec<&'a str>> {
    let known = ignored(scope, stored).into_iter().map(|(why, names)| (why.to_owned(), names));
    let mut found: BTreeMap<String, Vec<&str>> = known.collect();
    for (name, text) in stored {
        let why = match lookup(scope, name).map(|row| row.parse(text)) {
            None => Some(UNKNOWN.to_owned()),
            // Groups clamp a value that is out of range, so it has an effect.
            Some(Err(error)) if scope == Scope::Topic => Some(error.message),
            Some(Ok(_))
                if COPY_LAG.contains(&name.as_str())
                    && text.trim() != "0"
                    && !is_default(scope, name, text) =>
            {
                reason_without_delay(&TopicConfig::effective(stored, layers)).map(str::to_owned)
            }
            Some(_) => None,
        };
        if let Some(why) = why {
            found.entry(why).or_default().push(name);
        }
    }
    found
}

fn reason_without_delay(config: &TopicConfig) -> Option<&'static str> {
    if !config.remote_storage_enable {
        Some("the topic is not tiered")
    } else if config.remote_copy_lag_ms == 0 {
        Some("remote.copy.lag.ms is 0, so segments are uploaded at once. Set it to -1 or to an age")
    } else if config.remote_copy_lag_bytes == 0 {
        Some("remote.copy.lag.bytes is 0, so segments are uploaded at once. Set it to -1 or to a size")
    } else {
        None
    }
}

fn is_compacted(given: &Properties) -> bool {
    given.get("cleanup.policy").is_some_and(|policies| policies.contains("compact"))
}

/// Formats the warning for names that [`ignored`] has returned.
pub fn no_effect_warning(names: &[&str], why: &str) -> String {
    let verb = if names.len() == 1 { "has" } else { "have" };
    format!("{} {verb} no effect: {why}", names.join(", "))
}

/// Rejects security settings that Barnabas does not support. A node that ignored them would be less secure than its
/// operator expects. The error says what to do.
pub fn refuse(config: &StaticConfig) -> Result<(), ConfigError> {
    for (name, class) in &config.given {
        // The name without its listener prefix, if it has one.
        let plain = of_broker_config(name).pop().unwrap_or_default();
        let refused = CLASSES
            .iter()
            .find(|(refused, allowed, _)| *refused == plain && !allowed.contains(&class.trim()));
        if let Some((_, _, advice)) = refused.filter(|_| !class.trim().is_empty()) {
            return Err(ConfigError::about(name, format!("{name} is {class}, but {advice}")));
        }
    }
    authorizer::refuse(config)
}

/// Whether this is one of the settings in `CLASSES`, which name Java classes. For these, [`refuse`] accepts only the
/// default and the built-in classes.
pub fn is_refused(name: &str) -> bool {
    CLASSES.iter().any(|(refused, ..)| *refused == name)
}

/// The settings whose value is a class name. Each entry lists the built-in classes, and the advice to give if any other
/// class is configured.
const CLASSES: &[(&str, &[&str], &str)] = &[
    (
        authorizer::CLASS_NAME,
        &[authorizer::STANDARD_AUTHORIZER],
        "Java classes are not supported: use org.apache.kafka.metadata.authorizer.StandardAuthorizer, which is built in",
    ),
    (
        "create.topic.policy.class.name",
        &[],
        "Java classes are not supported: remove this setting, and use barnabas.policy.topic.* to restrict topics",
    ),
    (
        "alter.config.policy.class.name",
        &[],
        "Java classes are not supported: remove this setting, and use barnabas.policy.topic.configs to restrict configs",
    ),
    (
        "client.quota.callback.class",
        &[],
        "Java classes are not supported: remove this setting, and set quotas with kafka-configs",
    ),
    (
        "principal.builder.class",
        &["org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        "Java classes are not supported: remove this setting",
    ),
    (
        "replica.selector.class",
        &[RACK_AWARE_SELECTOR],
        "Java classes are not supported: use org.apache.kafka.common.replica.RackAwareReplicaSelector, which is built in, \
         or remove this setting",
    ),
];

/// The class name for `replica.selector.class` that Barnabas implements natively.
pub const RACK_AWARE_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configs::registry;

    #[test]
    fn every_pattern_matches_a_config() {
        let scopes = [(Scope::Broker, BROKER), (Scope::Topic, TOPIC)];
        for (scope, rows) in scopes {
            for pattern in rows.iter().flat_map(|(_, patterns)| patterns.iter()) {
                let beginning = pattern.strip_suffix('*');
                let matches_name = |name: &str| beginning.map_or(name == *pattern, |it| name.starts_with(it));
                assert!(registry::all(scope).any(|row| matches_name(row.name)), "{pattern}");
            }
        }
    }

    #[test]
    fn local_retention_has_no_effect_unless_the_topic_is_tiered() {
        for (configs, expected) in [
            ("local.retention.ms=5", &["local.retention.ms"][..]),
            ("local.retention.ms=5 local.retention.bytes=-1 remote.storage.enable=false", &OF_TIERED_TOPICS),
            ("local.retention.ms=-2 retention.ms=5", &[]),
            ("local.retention.ms=5 local.retention.bytes=5 remote.storage.enable=TRUE", &[]),
        ] {
            let pairs = configs.split(' ').map(|pair| pair.split_once('=').unwrap());
            let given: Properties = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
            assert_eq!(
                ignored(Scope::Topic, &given).remove(NOT_TIERED).unwrap_or_default(),
                expected,
                "{configs}"
            );
        }
    }

    #[test]
    fn a_copy_lag_needs_tiering_and_the_other_lag() {
        let properties = |text: &str| -> Properties {
            let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
            pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
        };
        for (file, topic, expected) in [
            ("", "remote.copy.lag.ms=5", Some("the topic is not tiered")),
            ("", "remote.copy.lag.ms=0 remote.copy.lag.bytes=-1", None),
            ("", "remote.storage.enable=true remote.copy.lag.ms=5", None),
            ("", "remote.storage.enable=true remote.copy.lag.bytes=5", Some("remote.copy.lag.ms is 0")),
            ("log.remote.copy.lag.ms=-1", "remote.storage.enable=true remote.copy.lag.bytes=5", None),
            ("log.remote.copy.lag.ms=-1", "remote.storage.enable=true remote.copy.lag.bytes=0", None),
            (
                "log.remote.copy.lag.bytes=0",
                "remote.storage.enable=true remote.copy.lag.ms=5",
                Some("remote.copy.lag.bytes is 0"),
            ),
        ] {
            let none = Properties::new();
            let layers = ConfigLayers { broker: &none, cluster: &none, file: &properties(file) };
            let why = ignored_of_resource(Scope::Topic, &properties(topic), layers).into_keys().next();
            assert_eq!(why.as_deref().and_then(|why| why.split(',').next()), expected, "{file} {topic}");
        }
    }

    #[test]
    fn a_compacted_topic_cannot_trust_headers() {
        for (policy, is_ignored) in [("delete", false), ("delete,compact", true)] {
            let pairs = [(TRUST_HEADER, "true"), ("cleanup.policy", policy)];
            let given = Properties::from_iter(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            assert_eq!(ignored(Scope::Topic, &given).contains_key(NEEDS_KEYS), is_ignored, "{policy}");
        }
    }

    #[test]
    fn settings_without_effect_are_found() {
        for (name, value, why) in [
            ("num.io.threads", "8", None),
            ("num.io.threads", " 8", None),
            ("num.io.threads", "9", Some("barnabas.shards")),
            ("num.partitions", "9", None),
            ("security.providers", "x", Some("Java classes")),
            ("security.providers", "", None),
            ("listener.name.a.ssl.keystore.location", "/x", None),
            ("listener.name.a.fetch.max.bytes", "5000", Some("all listeners")),
            ("rsm.config.bucket", "x", Some("Java classes")),
            ("listener.name.a.plain.sasl.jaas.config", "x", None),
            ("listener.name.a.sasl.mechanism.controller.protocol", "PLAIN", Some("all listeners")),
            ("listener.name.a.no.such.name", "x", None),
            ("no.such.name", "x", None),
        ] {
            let given = Properties::from([(name.to_owned(), value.to_owned())]);
            let found = ignored(Scope::Broker, &given);
            match (found.first_key_value(), why) {
                (None, None) => {}
                (Some((reason, names)), Some(part)) => {
                    assert!(names == &[name] && reason.contains(part), "{name}: {reason}");
                }
                (found, _) => panic!("{name}={value}: {found:?}"),
            }
        }
    }
}
