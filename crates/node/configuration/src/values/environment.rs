//! Values from environment variables: `KAFKA_LOG_DIRS` sets `log.dirs`, as in Kafka's container image.

use std::collections::BTreeMap;

use metadata::configs::{Scope, did_you_mean, lookup, registry};

use super::{ConfigurationValues, Invalid, PROVIDER, ValueSource};

/// Environment variables that are known not to be settings. They are used by Kafka's scripts or by Barnabas itself, or
/// Kubernetes sets them for a service named `kafka`. An entry that ends with `_` is a prefix and matches every name
/// that starts with it.
const OTHERS: [&str; 17] = [
    "BARNABAS_APPLY_FILE",
    "BARNABAS_COMMAND_CONFIG",
    "BARNABAS_LOG",
    "BARNABAS_LOG_FORMAT",
    "KAFKA_CREATE_TOPICS",
    "KAFKA_CREATE_TOPICS_SEPARATOR",
    "KAFKA_DEBUG",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HOME",
    "KAFKA_JMX_",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_",
    "KAFKA_OPTS",
    "KAFKA_PORT",
    "KAFKA_SERVICE_",
    "KAFKA_VERSION",
];

impl ConfigurationValues {
    /// Adds settings from environment variables. In a variable's name, `__` stands for `_` and `___` for `-`.
    /// `BARNABAS_SHARDS` sets `barnabas.shards`. Variables that match no setting, such as `KAFKA_HEAP_OPTS`, are
    /// ignored, with a warning if the name looks like a misspelled setting.
    pub fn add_environment(&mut self, variables: impl IntoIterator<Item = (String, String)>) {
        for (name, value) in variables {
            self.note_java_monitoring(&name, &value);
            let Some(key) = environment_key(&name) else { continue };
            if is_setting(&key) {
                self.values.insert(key, (value, ValueSource::Environment(name)));
            } else if ["connect.enable", "connect.group.id", "connect.listeners"].contains(&key.as_str()) {
                // Many other programs have variables that begin with KAFKA_CONNECT_.
                self.read_warnings
                    .push(format!("{name}: no effect. Set {key} in the node's properties file"));
            } else if let Some(meant) = similar_setting(&name, &key) {
                let place = ValueSource::Environment(name);
                let text = format!("{place}: unknown configuration {key} (did you mean {meant}?)");
                self.read_warnings.push(text);
            }
        }
    }
}

/// The environment of this process. A value that is not UTF-8 is an error only if it is for a setting.
pub fn environment_variables() -> Result<BTreeMap<String, String>, Invalid> {
    let mut variables = BTreeMap::new();
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy().into_owned();
        if let Ok(value) = value.into_string() {
            variables.insert(name, value);
        } else if environment_key(&name).is_some_and(|key| is_setting(key.trim_start_matches("cfg."))) {
            let place = ValueSource::Environment(name).to_string();
            return Err(Invalid { place, message: "the value must be text in UTF-8".to_owned() });
        }
    }
    Ok(variables)
}

pub(crate) fn is_setting(key: &str) -> bool {
    let prefixes = [PROVIDER, "listener.name.", "rsm.config.", "rlmm.config."];
    lookup(Scope::Broker, key).is_some() || prefixes.iter().any(|prefix| key.starts_with(prefix))
}

/// Suggests the setting that a misspelled environment variable was meant to set. Returns `None` for variables that are
/// known to have another purpose.
fn similar_setting(name: &str, key: &str) -> Option<&'static str> {
    let is_other = |other: &&str| name == *other || (other.ends_with('_') && name.starts_with(*other));
    if OTHERS.iter().any(is_other) {
        return None;
    }
    did_you_mean(key, registry::all(Scope::Broker).map(|row| row.name))
}

pub(crate) fn environment_key(name: &str) -> Option<String> {
    let (prefix, rest) = match (name.strip_prefix("KAFKA_"), name.strip_prefix("BARNABAS_")) {
        (Some(rest), _) => ("", rest),
        (_, Some(rest)) => ("barnabas.", rest),
        _ => return None,
    };
    Some(format!("{prefix}{}", dotted(rest)))
}

/// A variable's name in the form of a setting's key.
pub(crate) fn dotted(name: &str) -> String {
    let lower = name.to_ascii_lowercase();
    lower.replace("___", "-").replace("__", "\u{0}").replace('_', ".").replace('\u{0}', "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelled_variable_causes_a_warning() {
        for (name, meant) in [
            ("KAFKA_NUM_PARTITONS", Some("num.partitions")),
            ("KAFKA_LISTENER", Some("listeners")),
            ("KAFKA_CFG_LISTENERS", Some("listeners")),
            ("BARNABAS_SHARD", Some("barnabas.shards")),
            ("KAFKA_NUM_PARTITIONS", None),
            ("KAFKA_HEAP_OPTS", None),
            ("KAFKA_OPTS", None),
            ("KAFKA_HOME", None),
            ("KAFKA_JMX_PORT", None),
            ("KAFKA_JMX_OPTS", None),
            ("KAFKA_LOG4J_OPTS", None),
            ("KAFKA_LOG4J_ROOT_LOGLEVEL", None),
            ("KAFKA_GC_LOG_OPTS", None),
            ("KAFKA_DEBUG", None),
            ("KAFKA_SERVICE_HOST", None),
            ("KAFKA_PORT_9092_TCP_ADDR", None),
            ("KAFKA_SOMETHING_OF_MINE", None),
            ("BARNABAS_APPLY_FILE", None),
            ("BARNABAS_LOG", None),
            ("BARNABAS_LOG_FORMAT", None),
            ("NUM_PARTITONS", None),
        ] {
            let mut given = ConfigurationValues::default();
            given.add_environment([(name.to_owned(), "3".to_owned())]);
            let key = environment_key(name).unwrap_or_default();
            let expected = meant.map(|meant| {
                format!("environment variable {name}: unknown configuration {key} (did you mean {meant}?)")
            });
            assert_eq!(given.read_warnings, expected.into_iter().collect::<Vec<_>>(), "{name}");
        }
    }
}
