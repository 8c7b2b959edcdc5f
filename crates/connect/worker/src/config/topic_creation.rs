//! `topic.creation.*`: the settings with which a source creates its topics. The first group that matches a topic wins.

use client::Properties;
use connect_api::{ConfigDef, ConfigError, ConfigValue, Key, Regex, Result, Width};

use super::ConnectorConfig;
use super::keys::{aliases, placed};
use crate::topics::NewTopic;

const DEFAULT: &str = "default";
const OWN_KEYS: [&str; 4] = ["include", "exclude", "replication.factor", "partitions"];

pub struct TopicCreation(Vec<Group>);

struct Group {
    /// None for the default group, which takes every topic.
    include: Option<Vec<Regex>>,
    exclude: Vec<Regex>,
    settings: NewTopic,
}

/// The listed groups and then the default group. None at all if the config has no rules.
pub fn group_names(values: &Properties) -> Vec<String> {
    let mut names = aliases(values, "topic.creation.groups");
    if names.is_empty() && !values.keys().any(|name| name.starts_with("topic.creation.default.")) {
        return names;
    }
    names.retain(|name| name != DEFAULT);
    names.push(DEFAULT.to_owned());
    names
}

/// Adds the keys of each group.
pub fn with_groups(mut definition: ConfigDef, values: &Properties) -> ConfigDef {
    for name in group_names(values) {
        let count = |key: Key, label: &str| {
            let key =
                key.validator(check_count).display(format!("{label} for Topics in {name}"), Width::Long);
            if name == DEFAULT { key } else { key.optional() }
        };
        let patterns = |key, label: &str| {
            let key = Key::list(key).default("").validator(Regex::validator);
            key.display(format!("{label} Topic Pattern for {name}"), Width::Long)
        };
        let keys = [
            patterns("include", "Inclusion").doc("Regular expressions for the topics of this group."),
            patterns("exclude", "Exclusion")
                .doc("Regular expressions for the topics that are not in this group."),
            count(Key::short("replication.factor"), "Replication Factor").doc("-1 is the broker's default."),
            count(Key::int("partitions"), "Partition Count").doc("-1 is the broker's default."),
        ];
        let group = format!("Topic Creation: {name}");
        let keys = keys.into_iter().zip(1..).map(|(key, order)| placed(key.low(), &group, order));
        let own = keys.fold(ConfigDef::new(), ConfigDef::key).pattern("*", "A setting of the topics.");
        definition = definition.embed(&format!("topic.creation.{name}."), &own);
    }
    definition
}

fn check_count(key: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    let Some(count) = value.and_then(ConfigValue::as_i64).filter(|count| *count < 1 && *count != -1) else {
        return Ok(());
    };
    let rule = match key {
        "partitions" => "Number of partitions must be positive",
        _ => {
            "Replication factor must be positive and not larger than the number of brokers in the Kafka cluster"
        }
    };
    Err(ConfigError::invalid(key, count, format_args!("{rule}, or -1 to use the broker's default")))
}

impl TopicCreation {
    pub fn new(config: &ConnectorConfig) -> Result<TopicCreation> {
        let names =
            group_names(config.values()).into_iter().filter(|_| config.shared.settings.creates_topics);
        Ok(TopicCreation(names.map(|name| Group::new(config, &name)).collect::<Result<_>>()?))
    }

    /// None leaves the creation to the broker.
    pub fn settings_of(&self, topic: &str) -> Option<&NewTopic> {
        let any = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.matches(topic).unwrap_or(false));
        let takes = |group: &&Group| {
            group.include.as_ref().is_none_or(|include| any(include) && !any(&group.exclude))
        };
        self.0.iter().find(takes).map(|group| &group.settings)
    }
}

impl Group {
    fn new(config: &ConnectorConfig, name: &str) -> Result<Group> {
        let key = |group: &str, key: &str| format!("topic.creation.{group}.{key}");
        let patterns = |list| {
            config.common.list(&key(name, list)).iter().map(|one| Regex::new(one)).collect::<Result<Vec<_>>>()
        };
        // A group without a count of its own takes that of the default group.
        let holder = |count| {
            Some(key(name, count))
                .filter(|own| config.common.is_set(own))
                .unwrap_or_else(|| key(DEFAULT, count))
        };
        let mut configs = config.common.with_prefix(&key(name, ""));
        configs.retain(|name, _| !OWN_KEYS.contains(&name.as_str()));
        let settings = NewTopic {
            partitions: config.common.integer(&holder("partitions")) as i32,
            replication_factor: config.common.integer(&holder("replication.factor")) as i16,
            replication_key: holder("replication.factor"),
            configs,
        };
        let include = (name != DEFAULT).then(|| patterns("include")).transpose()?;
        Ok(Group { include, exclude: patterns("exclude")?, settings })
    }
}
