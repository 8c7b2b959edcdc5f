//! The layers that a config value can come from, ordered by precedence, and the entries of DescribeConfigs.

use std::collections::BTreeMap;

use super::definition::Definition;
use super::registry::{self, Scope};
use super::synonyms;

/// The layer that a config value comes from, with its number in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigSource {
    DynamicTopic = 1,
    DynamicBroker = 2,
    DynamicDefaultBroker = 3,
    StaticBroker = 4,
    Default = 5,
    DynamicBrokerLogger = 6,
    ClientMetrics = 7,
    Group = 8,
}

/// One of the names under which a config can be set, and the value that is set under this name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synonym {
    pub name: String,
    /// `None` if the value is secret.
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// One config as returned by DescribeConfigs.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    pub name: String,
    /// `None` if the value is null or secret.
    pub value: Option<String>,
    pub source: ConfigSource,
    pub read_only: bool,
    pub sensitive: bool,
    /// The values of the config and all its synonyms, in order of precedence with the defaults last. May be empty if
    /// the config is not set.
    pub synonyms: Vec<Synonym>,
    /// The config's definition, or `None` if its name is unknown.
    pub definition: Option<&'static Definition>,
}

pub type Properties = BTreeMap<String, String>;

/// The sources of a broker's configs: its own dynamic configs, the cluster-wide dynamic defaults, and its configuration
/// file.
#[derive(Clone, Copy, Debug)]
pub struct ConfigLayers<'a> {
    pub broker: &'a Properties,
    pub cluster: &'a Properties,
    pub file: &'a Properties,
}

impl<'a> ConfigLayers<'a> {
    /// All values of `name` and its synonyms in order of precedence, the defaults last.
    pub(crate) fn synonyms(&self, name: &str, sensitive: bool) -> Vec<Synonym> {
        let names = synonyms::of_broker_config(name);
        let mut all = Vec::new();
        let layers = [
            (self.broker, ConfigSource::DynamicBroker),
            (self.cluster, ConfigSource::DynamicDefaultBroker),
            (self.file, ConfigSource::StaticBroker),
        ];
        for (layer, source) in layers {
            for name in &names {
                if let Some(value) = layer.get(name) {
                    let value = (!sensitive).then(|| value.clone());
                    all.push(Synonym { name: name.clone(), value, source });
                }
            }
        }
        for name in names.iter().filter(|name| !registry::is_dynamic_only(name)) {
            let default = registry::lookup(Scope::Broker, name).and_then(Definition::default_text);
            if let Some(text) = default {
                let value = (!sensitive).then(|| text.to_owned());
                all.push(Synonym { name: name.clone(), value, source: ConfigSource::Default });
            }
        }
        // As in Kafka, the list starts at the first entry for the requested name, and synonyms that rank above that
        // entry are omitted. If the requested name has no entry, the list is empty.
        all.into_iter().skip_while(|synonym| synonym.name != name).collect()
    }

    /// Flattens the layers into the broker's effective configs. A value in a higher layer also hides the values that
    /// lower layers set under any of its synonyms.
    pub fn merged(&self) -> Properties {
        let mut merged = self.file.clone();
        for (name, value) in self.cluster.iter().chain(self.broker) {
            if synonyms::without_listener_prefix(name).is_none() {
                synonyms::of_broker_config(name).iter().for_each(|synonym| drop(merged.remove(synonym)));
            }
            merged.insert(name.clone(), value.clone());
        }
        merged
    }

    /// The effective value of the broker config `name`. Values of its synonyms do not count.
    pub fn broker_value(&self, name: &str) -> Option<&'a str> {
        let value = [self.broker, self.cluster, self.file].into_iter().find_map(|layer| layer.get(name));
        value
            .map(String::as_str)
            .or_else(|| registry::lookup(Scope::Broker, name).and_then(Definition::default_text))
    }

    /// Returns the value that a topic inherits for a config that it does not set, and the layer that provides it. A
    /// higher layer wins even if it uses a different unit. For example, a dynamic `log.retention.ms` overrides
    /// `log.retention.hours` in the file.
    pub fn topic_default(&self, definition: &Definition) -> (Option<String>, ConfigSource) {
        let synonyms = synonyms::of_topic_config(definition.name);
        let layers = [
            (self.broker, ConfigSource::DynamicBroker),
            (self.cluster, ConfigSource::DynamicDefaultBroker),
            (self.file, ConfigSource::StaticBroker),
        ];
        for (layer, source) in layers {
            for (name, scale) in synonyms {
                if let Some(text) = layer.get(*name) {
                    return (Some(scaled(definition, text, *scale)), source);
                }
            }
        }
        (definition.default_text().map(str::to_owned), ConfigSource::Default)
    }
}

fn scaled(definition: &Definition, text: &str, scale: i64) -> String {
    let number: Option<i64> = text.trim().parse().ok();
    match number {
        Some(number) if scale != 1 && number >= 0 => number.saturating_mul(scale).to_string(),
        Some(number) if definition.name == "retention.ms" && number < 0 => "-1".to_owned(),
        _ => text.to_owned(),
    }
}
