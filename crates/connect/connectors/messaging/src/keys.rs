//! Keys and checks that the connectors of several systems share.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connect_api::{Bytes, Config, ConfigDef, ConfigError, Error, Health, Properties, Result, Value};

/// Accepts the keys of Confluent's licence.
pub fn with_licence_keys(keys: ConfigDef) -> ConfigDef {
    let names = ["confluent.license", "confluent.topic", "confluent.topic.*"];
    keys.without_effect(&names, "The connector needs no licence.")
}

pub fn milliseconds(config: &Config, name: &str) -> Duration {
    Duration::from_millis(config.integer(name).unsigned_abs())
}

pub fn seconds(config: &Config, name: &str) -> Duration {
    Duration::from_secs(config.integer(name).unsigned_abs())
}

/// A time limit that the original's 0 turns off. It becomes a minute, because every wait needs an end.
pub fn limit(time: Duration) -> Duration {
    if time.is_zero() { Duration::from_secs(60) } else { time }
}

/// The result of a connector's `validate`. The error is shown at the key that its message names first.
pub fn errors<T>(keys: &ConfigDef, checked: Result<T>) -> Vec<ConfigError> {
    let Err(error) = checked else { return Vec::new() };
    let mut words = error.message().split([' ', ':', ',']).map(|word| word.trim_end_matches('.'));
    let name = words.find(|word| keys.get(word).is_some()).unwrap_or("connector.class");
    vec![ConfigError::about(name, error.message())]
}

/// Logs what validation says of the configuration.
pub fn note(warnings: Vec<String>, health: &Health) {
    for warning in warnings {
        health.note(warning);
    }
}

/// A key whose value is a JSON object of strings.
pub fn string_map(config: &Config, name: &str) -> Result<BTreeMap<String, String>> {
    match config.string(name) {
        "" => Ok(BTreeMap::new()),
        text => serde_json::from_str(text).map_err(|why| {
            Error::config(format_args!(r#"{name} must be a JSON object such as {{"a": "b"}}: {why}"#))
        }),
    }
}

/// A warning for each name in the JSON object `map` that the list `list` lacks. There is none if the list is not set.
pub fn unmatched(config: &Config, map: &str, list: &str) -> Vec<String> {
    let Some(listed) = config.originals().get(list).filter(|listed| !listed.trim().is_empty()) else {
        return Vec::new();
    };
    let listed: BTreeSet<&str> = listed.split(',').map(str::trim).collect();
    let names = string_map(config, map).unwrap_or_default().into_keys();
    names
        .filter(|name| !listed.contains(name.as_str()))
        .map(|name| format!("{map} has {name:?}, which is not in {list}, so that entry has no effect."))
        .collect()
}

/// The configurations of at most `tasks_max` tasks. The items of the list `name` are dealt out in turn, but every task
/// gets the items for which `is_shared` holds.
pub fn divide(
    config: &Config,
    name: &str,
    tasks_max: usize,
    is_shared: impl Fn(&str) -> bool,
) -> Vec<Properties> {
    let (shared, dealt): (Vec<&str>, Vec<&str>) =
        config.list(name).iter().map(String::as_str).partition(|item| is_shared(item));
    let count = if shared.is_empty() { tasks_max.min(dealt.len()) } else { tasks_max };
    let task = |number| {
        let items: Vec<&str> = dealt.iter().skip(number).step_by(count).chain(&shared).copied().collect();
        let mut properties = config.originals().clone();
        properties.insert(name.to_owned(), items.join(","));
        properties
    };
    (0..count).map(task).collect()
}

/// The body of a message. A tombstone has an empty one.
pub fn payload(value: &Value) -> Result<Bytes> {
    match value {
        Value::Null => Ok(Bytes::new()),
        Value::Bytes(bytes) => Ok(bytes.clone()),
        Value::String(text) => Ok(text.as_bytes_ref().clone()),
        other => Err(not_bytes("value", other)),
    }
}

/// The error for a key or a value that the other system needs as bytes.
pub fn not_bytes(part: &str, value: &Value) -> Error {
    Error::data(format_args!(
        "The record's {part} must be a string or bytes, but is {}. Set {part}.converter to the StringConverter or \
         the ByteArrayConverter.",
        value.java_class()
    ))
}
