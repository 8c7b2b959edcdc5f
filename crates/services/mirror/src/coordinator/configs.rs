//! Chooses the configs that a copy gets from its source.

use std::collections::BTreeMap;

use client::{ConfigChange, Properties};
use metadata::configs::{Scope, lookup};
use mirror_rules::topic_configs::{TIERING_ENABLE, is_local};
use protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Config;

use crate::Settings;

const SET_ON_TOPIC: i8 = 1;
const DEFAULT: i8 = 5;
/// These decide which records a topic keeps, so this cluster's defaults must not replace the source's.
const ALWAYS_COPIED: [&str; 4] = ["cleanup.policy", "delete.retention.ms", "retention.bytes", "retention.ms"];
/// A mere default of the source does not lower what this cluster promises to producers.
const OF_DURABILITY: [&str; 3] = ["flush.messages", "flush.ms", "min.insync.replicas"];

/// The configs that a copy gets.
#[derive(Default)]
pub struct CopiedConfigs {
    pub values: Properties,
    /// What the source calls its defaults. The copy gets those that differ from this cluster's.
    defaults: Properties,
    /// The settings of the topic that this release does not have or accept.
    pub unknown: Vec<String>,
    pub is_tiered: bool,
    /// What a copy gets when it becomes tiered like its source.
    tiering: Properties,
}

/// A value that the source's brokers give all their topics is copied too.
pub fn select(configs: &[Config], settings: &Settings) -> CopiedConfigs {
    let mut copied = CopiedConfigs::default();
    for config in configs {
        let name = config.name.as_str();
        let Some(value) = config.value.as_deref() else { continue };
        copied.is_tiered |= name == TIERING_ENABLE && value == "true";
        // A controller of an earlier release refuses the copy lag, even if it is the default.
        let is_copy_lag = name.starts_with("remote.copy.lag.") && config.config_source != DEFAULT;
        if (name == TIERING_ENABLE || name.starts_with("local.retention.") || is_copy_lag)
            && settings.topic_properties.matches(name)
        {
            copied.tiering.insert(name.to_owned(), value.to_owned());
        }
        let is_default = config.config_source == DEFAULT && !ALWAYS_COPIED.contains(&name);
        if !is_copied(name, settings) || is_default && OF_DURABILITY.contains(&name) {
            continue;
        }
        let values = if is_default { &mut copied.defaults } else { &mut copied.values };
        match lookup(Scope::Topic, name)
            .map(|definition| definition.parse(value).and_then(|value| definition.validate(&value)))
        {
            Some(Ok(())) => drop(values.insert(name.to_owned(), value.to_owned())),
            _ if config.config_source == SET_ON_TOPIC => copied.unknown.push(format!("{name}={value}")),
            _ => {}
        }
    }
    // Before Kafka 4, one config stands for both limits of a timestamp, unless they are set themselves.
    if let Some(value) = value_of(configs, "message.timestamp.difference.max.ms") {
        for name in ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"] {
            if is_copied(name, settings) && !copied.values.contains_key(name) {
                copied.defaults.insert(name.to_owned(), value.to_owned());
            }
        }
    }
    copied
}

fn is_copied(name: &str, settings: &Settings) -> bool {
    !is_local(name) && settings.topic_properties.matches(name)
}

fn value_of<'a>(configs: &'a [Config], name: &str) -> Option<&'a str> {
    configs.iter().find(|config| config.name == name)?.value.as_deref()
}

/// The changes that tier a copy whose source is tiered. Tiering is never turned off, because that deletes records.
pub(super) fn tiering_changes(current: &[Config], copied: &CopiedConfigs) -> Vec<ConfigChange> {
    let is_wanted = copied.is_tiered && copied.tiering.contains_key(TIERING_ENABLE);
    if !is_wanted || value_of(current, TIERING_ENABLE) == Some("true") {
        return Vec::new();
    }
    let mut wanted = copied.tiering.clone();
    let total = |name: &str| copied.values.get(name).map(String::as_str).or(value_of(current, name));
    let local = |name: &str| copied.tiering.get(name).map(String::as_str).or(value_of(current, name));
    wanted.extend(lowered_local_limits(total, local));
    wanted.iter().map(|(name, value)| ConfigChange::set(name, value)).collect()
}

/// Whether the copy compacts, and its source no longer does.
pub(super) fn ends_compaction(current: &[Config], copied: &CopiedConfigs) -> bool {
    value_of(current, "cleanup.policy").is_some_and(|policy| policy.contains("compact"))
        && copied.values.get("cleanup.policy").is_some_and(|policy| !policy.contains("compact"))
}

/// The controller refuses a local retention that is above the total one, and a copy lag that is above either.
fn lowered_local_limits<'a>(
    total: impl Fn(&str) -> Option<&'a str>,
    local: impl Fn(&str) -> Option<&'a str>,
) -> Properties {
    let number = |text: Option<&str>| text?.parse::<i64>().ok();
    let mut lowered = Properties::new();
    for unit in ["ms", "bytes"] {
        let local_name = format!("local.retention.{unit}");
        let total = number(total(&format!("retention.{unit}"))).filter(|total| *total >= 0);
        let retention = number(local(&local_name));
        if let (Some(total), Some(retention)) = (total, retention)
            && (retention == -1 || retention > total)
        {
            lowered.insert(local_name, total.to_string());
        }
        let lag_name = format!("remote.copy.lag.{unit}");
        let limit = total.into_iter().chain(retention.filter(|retention| *retention >= 0)).min();
        if let (Some(limit), Some(lag)) = (limit, number(local(&lag_name)))
            && lag > limit
        {
            lowered.insert(lag_name, limit.to_string());
        }
    }
    lowered
}

/// The changes for the source's mere defaults, and the other changes.
pub(super) fn differences(
    current: &[Config],
    copied: &CopiedConfigs,
    settings: &Settings,
) -> [Vec<ConfigChange>; 2] {
    let mut wanted = copied.values.clone();
    if value_of(current, TIERING_ENABLE) == Some("true") {
        let total = |name: &str| copied.values.get(name).map(String::as_str);
        wanted.extend(lowered_local_limits(total, |name| value_of(current, name)));
    }
    for config in current {
        if let Some(value) = copied.defaults.get(config.name.as_str())
            && (config.config_source == SET_ON_TOPIC || config.value.as_deref() != Some(value))
        {
            wanted.insert(config.name.to_string(), value.clone());
        }
    }
    let own = current.iter().filter(|config| config.config_source == SET_ON_TOPIC);
    let own: BTreeMap<&str, &str> =
        own.filter_map(|config| Some((config.name.as_str(), config.value.as_deref()?))).collect();
    let changed = wanted.iter().filter(|(name, value)| own.get(name.as_str()) != Some(&value.as_str()));
    let removed = own.keys().filter(|name| is_copied(name, settings) && !wanted.contains_key(**name));
    let mut defaults = Vec::new();
    let mut others = Vec::new();
    for (name, value) in changed {
        let changes = if copied.defaults.contains_key(name) { &mut defaults } else { &mut others };
        changes.push(ConfigChange::set(name, value));
    }
    others.extend(removed.map(|name| ConfigChange::delete(*name)));
    [defaults, others]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_gets_the_copy_lag_and_keeps_it_within_its_retention() {
        const LAG: &str = "remote.copy.lag.ms";
        let config = |name: &str, value: &str, config_source| Config {
            name: name.into(),
            value: Some(value.into()),
            config_source,
            ..Default::default()
        };
        let tiered = |retention_ms| {
            [(TIERING_ENABLE, "true"), (LAG, "50"), ("retention.ms", retention_ms)]
                .map(|(name, value)| config(name, value, SET_ON_TOPIC))
        };
        let settings = Settings::parse(&Properties::new()).unwrap();
        let source = [&tiered("90")[..], &[config("remote.copy.lag.bytes", "-1", DEFAULT)]].concat();
        let changes = tiering_changes(&[], &select(&source, &settings));
        let expected = [ConfigChange::set(LAG, "50"), ConfigChange::set(TIERING_ENABLE, "true")];
        assert_eq!(format!("{changes:?}"), format!("{expected:?}"));

        let changes = differences(&tiered("90"), &select(&tiered("20"), &settings), &settings).concat();
        let expected = [ConfigChange::set(LAG, "20"), ConfigChange::set("retention.ms", "20")];
        assert_eq!(format!("{changes:?}"), format!("{expected:?}"));
    }

    #[test]
    fn a_copy_gets_the_defaults_of_the_source_that_differ() {
        let defaults = |rows: &[(&str, &str)]| -> Vec<Config> {
            let config = |&(name, value): &(&str, &str)| Config {
                name: name.into(),
                value: Some(value.into()),
                config_source: DEFAULT,
                ..Default::default()
            };
            rows.iter().map(config).collect()
        };
        let after = "message.timestamp.after.max.ms";
        let source = [
            ("segment.ms", "5"),
            ("max.message.bytes", "7"),
            ("min.insync.replicas", "1"),
            ("message.timestamp.difference.max.ms", "9"),
        ];
        let own =
            [("segment.ms", "6"), ("max.message.bytes", "7"), ("min.insync.replicas", "2"), (after, "8")];
        let settings = Settings::parse(&Properties::new()).unwrap();
        let changes =
            differences(&defaults(&own), &select(&defaults(&source), &settings), &settings).concat();
        let expected = [ConfigChange::set(after, "9"), ConfigChange::set("segment.ms", "5")];
        assert_eq!(format!("{changes:?}"), format!("{expected:?}"));
    }
}
