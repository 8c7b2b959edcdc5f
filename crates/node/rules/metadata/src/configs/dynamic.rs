//! Validates changes of dynamic broker configs against their current values. A thread pool can at most be halved or
//! doubled in one step.

use super::broker::validate_dynamic;
use super::entry::{ConfigLayers, Properties};
use super::error::ConfigError;
use super::listener::Listener;
use super::registry::{Scope, lookup};
use super::static_config::StaticConfig;
use super::tables::kafka_44;
use super::tiered_topic::check_copy_lag;
use super::topic_config::TopicConfig;
use super::unsupported;

const THREADS: &[&str] = &[
    "num.io.threads",
    "num.network.threads",
    "num.replica.fetchers",
    "num.recovery.threads.per.data.dir",
    "background.threads",
];

/// Checks whether a thread pool of `current` threads may be resized to `new` threads. The error message is Kafka's.
pub fn validate_resize(name: &str, new: i64, current: i64) -> Result<(), ConfigError> {
    if new == current {
        return Ok(());
    }
    let why = if THREADS.contains(&name) {
        let prefix = format!("Dynamic thread count update validation failed for {name}={new}, value");
        if new <= 0 {
            format!("{prefix} should be at least 1")
        } else if new < current / 2 {
            format!("{prefix} should be at least half the current value {current}")
        } else if new > current.saturating_mul(2) {
            format!("{prefix} should not be greater than double the current value {current}")
        } else {
            return Ok(());
        }
    } else if name == "log.cleaner.threads" {
        if new < current / 2 {
            format!("Log cleaner threads cannot be reduced to less than half the current value {current}")
        } else if new > current.saturating_mul(2) {
            format!("Log cleaner threads cannot be increased to more than double the current value {current}")
        } else {
            return Ok(());
        }
    } else {
        return Ok(());
    };
    Err(invalid_dynamic(name, &why))
}

/// Validates a change to the listeners. A listener that is advertised to clients cannot be removed, and no listener may
/// change its security protocol.
fn validate_listeners(
    advertised: &[Listener],
    old: &StaticConfig,
    new: &StaticConfig,
) -> Result<(), ConfigError> {
    let has = |config: &StaticConfig, name: &str| config.listeners.iter().any(|one| one.name == name);
    if advertised.iter().any(|one| has(old, &one.name) && !has(new, &one.name)) {
        let names = |listeners: &[Listener]| -> String {
            let names = listeners.iter().map(|listener| format!("ListenerName({})", listener.name));
            names.collect::<Vec<_>>().join(", ")
        };
        let why = format!(
            "Advertised listeners 'Set({})' must be a subset of listeners 'Set({})'",
            names(advertised),
            names(&new.listeners)
        );
        return Err(invalid_dynamic("listeners", &why));
    }
    let security = |config: &StaticConfig, name: &str| config.listener_security.get(name).copied();
    let mut both =
        old.listeners.iter().filter(|one| new.listeners.iter().any(|other| other.name == one.name));
    match both.find(|one| security(old, &one.name) != security(new, &one.name)) {
        Some(listener) => {
            let name = &listener.name;
            let why =
                format!("Security protocol cannot be updated for existing listener ListenerName({name})");
            Err(invalid_dynamic("listener.security.protocol.map", &why))
        }
        None => Ok(()),
    }
}

/// Creates the error for an invalid dynamic config, with Kafka's message.
fn invalid_dynamic(name: &str, why: &str) -> ConfigError {
    let message = format!(
        "Invalid value org.apache.kafka.common.config.ConfigException: {why} for configuration Invalid dynamic \
         configuration"
    );
    ConfigError::about(name, message)
}

/// Checks new dynamic configs. `wanted` replaces all dynamic configs of the broker (`per_broker`) or of the cluster,
/// and the other layers stay unchanged. On an error, clients get INVALID_REQUEST with its message.
pub fn validate_broker_change(
    layers: ConfigLayers<'_>,
    wanted: &Properties,
    per_broker: bool,
) -> Result<(), ConfigError> {
    validate_dynamic(wanted, per_broker)?;
    // `validate_dynamic` skips these configs, because only a new value of theirs must be valid.
    let stored = if per_broker { layers.broker } else { layers.cluster };
    for row in kafka_44::BROKER {
        if let Some(text) = wanted.get(row.name)
            && stored.get(row.name) != Some(text)
        {
            row.parse(text)?;
        }
    }
    let (broker, cluster) = if per_broker { (wanted, layers.cluster) } else { (layers.broker, wanted) };
    let after = ConfigLayers { broker, cluster, file: layers.file };
    let new = StaticConfig::parse(&after.merged())?;
    if let Ok(old) = StaticConfig::parse(&layers.merged()) {
        // Take the advertised listeners from the file alone, because a node registers its addresses only at startup.
        // `old` may include listeners that were added at runtime, which would wrongly count as advertised if
        // `advertised.listeners` is not set.
        let started = StaticConfig::parse(layers.file);
        let advertised = started.map(|config| config.advertised_listeners).unwrap_or_default();
        validate_listeners(&advertised, &old, &new)?;
        // Skip this check if the current configs already contain an unsupported setting, perhaps left by a Kafka
        // broker, so that the setting does not block other changes.
        if unsupported::refuse(&old).is_ok() {
            unsupported::refuse(&new)?;
        }
    }
    // A conflict that the file has already must not block other changes.
    let lag_error =
        |layers| check_copy_lag(&TopicConfig::effective(&Properties::new(), layers), "log.").err();
    if let Some(error) = lag_error(after)
        && lag_error(layers).as_ref() != Some(&error)
    {
        return Err(invalid_dynamic(error.name.as_deref().unwrap_or_default(), &error.message));
    }
    let number = |layers: &ConfigLayers<'_>, name: &str| {
        let row = lookup(Scope::Broker, name)?;
        row.parse(layers.broker_value(name)?).ok()?.as_i64()
    };
    for name in THREADS.iter().copied().chain(["log.cleaner.threads"]) {
        if let (Some(new), Some(current)) = (number(&after, name), number(&layers, name)) {
            validate_resize(name, new, current)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thread_pools_are_at_most_halved_or_doubled() {
        for (name, new, allowed) in [
            ("num.io.threads", 4, true),
            ("num.io.threads", 16, true),
            ("num.io.threads", 17, false),
            ("num.io.threads", 3, false),
            ("log.cleaner.threads", 17, false),
            ("log.cleaner.io.buffer.size", 900, true),
        ] {
            assert_eq!(validate_resize(name, new, 8).is_ok(), allowed, "{name} {new}");
        }
    }

    #[test]
    fn only_listeners_that_are_not_advertised_can_be_removed() {
        let text = |listeners: &str| -> Properties {
            let map = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,NEW:PLAINTEXT,TLS:SSL";
            [
                ("process.roles", "broker,controller"),
                ("node.id", "1"),
                ("controller.quorum.voters", "1@localhost:9093"),
                ("controller.listener.names", "CONTROLLER"),
                ("advertised.listeners", "PLAINTEXT://a:9092"),
                ("listener.security.protocol.map", map),
                ("listeners", listeners),
            ]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into()
        };
        let (one, two) =
            ("PLAINTEXT://:9092,CONTROLLER://:9093", "PLAINTEXT://:9092,CONTROLLER://:9093,NEW://:9094");
        for (before, after, message) in [
            (one, two, None),
            (two, one, None),
            (one, "PLAINTEXT://:9092,CONTROLLER://:9093,TLS://:9094", None),
            (
                two,
                "CONTROLLER://:9093,NEW://:9094",
                Some(
                    "Advertised listeners 'Set(ListenerName(PLAINTEXT))' must be a subset of listeners \
                     'Set(ListenerName(CONTROLLER), ListenerName(NEW))'",
                ),
            ),
        ] {
            let (file, none) = (text(before), Properties::new());
            let layers = ConfigLayers { broker: &none, cluster: &none, file: &file };
            let wanted = Properties::from([("listeners".to_owned(), after.to_owned())]);
            match (validate_broker_change(layers, &wanted, true), message) {
                (Ok(()), None) => {}
                (Err(error), Some(part)) => assert!(error.message.contains(part), "{}", error.message),
                (outcome, _) => panic!("{before} {after}: {outcome:?}"),
            }
        }
    }

    /// Without `advertised.listeners`, only the listeners in the configuration file are advertised to clients, so a
    /// listener that was added dynamically can be removed again.
    #[test]
    fn a_listener_that_was_added_at_run_time_can_be_removed() {
        let text = |pairs: &[(&str, &str)]| -> Properties {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let one = "PLAINTEXT://:9092,INNER://:9091,CONTROLLER://:9093";
        let two = format!("{one},NEW://:9094");
        let file = text(&[
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.quorum.voters", "1@localhost:9093"),
            ("controller.listener.names", "CONTROLLER"),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,INNER:PLAINTEXT,CONTROLLER:PLAINTEXT,NEW:PLAINTEXT",
            ),
            ("listeners", one),
        ]);
        let (none, added) = (Properties::new(), text(&[("listeners", &two)]));
        // A dynamic `listeners` value that dates from before INNER was added to the configuration file.
        let fewer = text(&[("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093")]);
        let mut fewer_and_retention = fewer.clone();
        fewer_and_retention.insert("log.retention.ms".to_owned(), "5000".to_owned());
        for (current_configs, wanted, allowed) in [
            (&none, &added, true),
            (&added, &text(&[("listeners", one)]), true),
            (&added, &none, true),
            (&fewer, &fewer_and_retention, true),
            (&added, &text(&[("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093,NEW://:9094")]), false),
        ] {
            let layers = ConfigLayers { broker: current_configs, cluster: &none, file: &file };
            let outcome = validate_broker_change(layers, wanted, true);
            assert_eq!(outcome.is_ok(), allowed, "{current_configs:?} {wanted:?}: {outcome:?}");
        }
    }

    #[test]
    fn changes_of_dynamic_configs_are_validated() {
        let text = |pairs: &[(&str, &str)]| -> Properties {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let file = text(&[
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.quorum.voters", "1@localhost:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("log.dirs", "/tmp/a"),
        ]);
        let (broker, cluster) = (text(&[("num.io.threads", "12")]), text(&[]));
        let layers = ConfigLayers { broker: &broker, cluster: &cluster, file: &file };
        for (name, value, per_broker, message) in [
            ("num.io.threads", "24", true, None),
            ("num.io.threads", "25", true, Some("should not be greater than double the current value 12")),
            // Accepted, because the broker's own value, 12, stays in effect.
            ("num.io.threads", "100", false, None),
            ("num.network.threads", "100", false, Some("greater than double the current value 3")),
            ("num.partitions", "9", true, Some("Cannot update these configs dynamically: [num.partitions]")),
            ("foo.bar", "9", true, None),
            ("listeners", "X://:1", true, Some("No security protocol defined for listener X")),
            (
                "listeners",
                "PLAINTEXT://:9092,CONTROLLER://:9093,NEW://:9094",
                true,
                Some("No security protocol defined"),
            ),
            ("listener.name.a.principal.builder.class", "x", true, Some("Java classes are not supported")),
            ("principal.builder.class", "x", true, Some("Java classes are not supported")),
            ("log.retention.ms", "0", true, Some("log.retention.ms must be unlimited (-1) or")),
            ("log.retention.ms", "5000", true, None),
            ("log.remote.copy.lag.ms", "604800000", false, None),
            (
                "log.remote.copy.lag.ms",
                "604800001",
                false,
                Some(
                    "Invalid value 604800001 for configuration log.remote.copy.lag.ms: Value must not exceed \
                     log.local.retention.ms (effective value: 604800000) for configuration Invalid dynamic",
                ),
            ),
            ("max.decompressed.message.bytes", "0", false, Some("Value must be at least 1")),
            ("group.streams.num.warmup.replicas", "3", true, None),
            ("group.share.assignor.offload.enable", "no", false, None),
            ("errors.deadletterqueue.topic.name.prefix", "x.", false, None),
            ("cordoned.log.dirs", "/x", true, Some("Missing entries : /x")),
            ("cordoned.log.dirs", "/tmp/a", true, None),
        ] {
            let outcome = validate_broker_change(layers, &text(&[(name, value)]), per_broker);
            match (outcome, message) {
                (Ok(()), None) => {}
                (Err(error), Some(part)) => assert!(error.message.contains(part), "{}", error.message),
                (outcome, _) => panic!("{name}={value}: {outcome:?}"),
            }
        }
        // Barnabas 0.4.0 has stored this value, which must not block other changes.
        let stored = ("max.decompressed.message.bytes", "0");
        let layers = ConfigLayers { cluster: &text(&[stored]), ..layers };
        assert_eq!(
            validate_broker_change(layers, &text(&[stored, ("log.retention.ms", "5")]), false),
            Ok(())
        );
    }
}
