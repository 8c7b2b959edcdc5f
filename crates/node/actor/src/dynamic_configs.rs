//! Resolves the variables (`config.providers`) in this node's dynamic configs. The cluster metadata stores the
//! unresolved text, and each node resolves it against its own environment and files. As in Kafka, variables are
//! resolved whenever a per-node or cluster-wide config is set, and keep their values until the next time that happens.

use std::sync::Arc;

use metadata::configs::broker::{definition, validate_dynamic};
use metadata::configs::dynamic::validate_broker_change;
use metadata::configs::unsupported::has_variable;
use metadata::configs::{ConfigLayers, ConfigSource, Entry, Properties, StaticConfig};
use metadata::image::{ConfigResource, MetadataImage};

use crate::config::NodeConfig;

/// The prefix of `config.providers` and of the configs of each provider.
const PROVIDERS: &str = "config.providers";

/// The per-node and cluster-wide dynamic configs, with their variables resolved.
#[derive(Debug, Default)]
pub struct DynamicConfigs {
    pub broker: Arc<Properties>,
    pub cluster: Arc<Properties>,
    /// Warnings about variables that cannot be resolved on this node, and about the configs that are not applied.
    pub warnings: Vec<String>,
}

impl DynamicConfigs {
    pub fn new(image: &MetadataImage, node: &NodeConfig) -> DynamicConfigs {
        let mut configs = DynamicConfigs::resolved(image, node);
        configs.remove_invalid(&node.properties);
        configs
    }

    /// An older Kafka may have stored a value that is invalid now. As in Kafka 4, the other configs stay in force.
    fn remove_invalid(&mut self, file: &Properties) {
        while !(self.broker.is_empty() && self.cluster.is_empty()) {
            let merged = ConfigLayers { broker: &self.broker, cluster: &self.cluster, file }.merged();
            let Err(error) = StaticConfig::parse(&merged) else { return };
            let Some(name) = error.name else { return };
            let mut layers = [&mut self.broker, &mut self.cluster].into_iter();
            let Some(layer) = layers.find(|layer| layer.contains_key(&name)) else { return };
            Arc::make_mut(layer).remove(&name);
            self.warnings.push(format!(
                "the dynamic config {name} is not applied. Change or delete it with `barnabas configs`: {}",
                error.message
            ));
        }
    }

    fn resolved(image: &MetadataImage, node: &NodeConfig) -> DynamicConfigs {
        let [broker, cluster] =
            unresolved_layers(image, node).map(|layer| layer.cloned().unwrap_or_default());
        if !broker.values().chain(cluster.values()).any(|text| has_variable(text)) {
            return DynamicConfigs { broker, cluster, warnings: Vec::new() };
        }
        let providers = providers(image.layers(node.node_id.0, &node.properties));
        let mut warnings = Vec::new();
        let mut in_force = |layer: &Properties| Arc::new(in_force(layer, &providers, node, &mut warnings));
        let (broker, cluster) = (in_force(&broker), in_force(&cluster));
        DynamicConfigs { broker, cluster, warnings }
    }

    pub fn layers<'a>(&'a self, node: &'a NodeConfig) -> ConfigLayers<'a> {
        ConfigLayers { broker: &self.broker, cluster: &self.cluster, file: &node.properties }
    }

    /// Validates new dynamic configs for this node (if `per_broker` is true) or for the whole cluster. `wanted` is the
    /// complete new set, not just the changes. On failure, returns the error message for the client. As in Kafka, there
    /// are two steps. First, each config is checked on its own, using only the providers defined in `wanted`. Then
    /// `wanted` is checked together with the node's other configs, using their providers as well.
    pub fn validate(
        &self,
        node: &NodeConfig,
        mut wanted: Properties,
        per_broker: bool,
    ) -> Result<(), String> {
        let resolve = node.settings.resolve_variables;
        resolve(&mut wanted)?;
        wanted.retain(|name, _| !name.starts_with(PROVIDERS));
        validate_dynamic(&wanted, per_broker).map_err(|error| error.message)?;
        let layers = self.layers(node);
        let none = Properties::new();
        let others = match per_broker {
            true => ConfigLayers { broker: &none, ..layers },
            false => ConfigLayers { cluster: &none, ..layers },
        };
        wanted.extend(providers(others));
        resolve(&mut wanted)?;
        wanted.retain(|name, _| !name.starts_with(PROVIDERS));
        validate_broker_change(layers, &wanted, per_broker).map_err(|error| error.message)?;
        let changed = match per_broker {
            true => ConfigLayers { broker: &wanted, ..layers },
            false => ConfigLayers { cluster: &wanted, ..layers },
        };
        (node.settings.check_key_stores)(&layers.merged(), &changed.merged())
    }
}

/// Returns the per-node and cluster-wide dynamic configs as they were set, with their variables unresolved.
pub fn unresolved_layers<'a>(
    image: &'a MetadataImage,
    node: &NodeConfig,
) -> [Option<&'a Arc<Properties>>; 2] {
    [ConfigResource::broker(node.node_id.0), ConfigResource::cluster()].map(|one| image.configs.get(&one))
}

/// Replaces the resolved value of each synonym with the original, unresolved text. The value of the entry itself stays
/// resolved.
pub fn show_unresolved_synonyms(entries: &mut [Entry], set: ConfigLayers<'_>) {
    for synonym in entries.iter_mut().flat_map(|entry| &mut entry.synonyms) {
        let layer = match synonym.source {
            ConfigSource::DynamicBroker => set.broker,
            ConfigSource::DynamicDefaultBroker => set.cluster,
            _ => continue,
        };
        if let (Some(value), Some(text)) = (&mut synonym.value, layer.get(&synonym.name)) {
            value.clone_from(text);
        }
    }
}

fn providers(layers: ConfigLayers<'_>) -> Properties {
    let mut all = layers.merged();
    all.retain(|name, _| name.starts_with(PROVIDERS));
    all
}

/// Resolves the variables in one config layer. The layer's own providers are tried first, and then the providers of all
/// layers. A config is omitted if its variables do not resolve to a valid value. Kafka differs here: it only uses the
/// merged providers of all layers, so it applies none of a broker's configs if the broker defines different providers
/// than the cluster.
fn in_force(
    layer: &Properties,
    providers: &Properties,
    node: &NodeConfig,
    warnings: &mut Vec<String>,
) -> Properties {
    let resolve = node.settings.resolve_variables;
    let mut values = layer.clone();
    let mut resolved = resolve(&mut values);
    if values.iter().any(|(name, text)| has_variable(text) && !name.starts_with(PROVIDERS)) {
        values.extend(providers.clone());
        resolved = resolve(&mut values);
    }
    let is_resolved = resolved.is_ok();
    warnings.extend(resolved.unwrap_or_else(|message| vec![message]));
    let mut in_force = layer.clone();
    in_force.retain(|name, text| {
        if !has_variable(text) || name.starts_with(PROVIDERS) {
            return true;
        }
        let value = values.remove(name).unwrap_or_default();
        let fault = definition(name).and_then(|row| row.parse(&value).err());
        *text = value;
        match fault {
            Some(error) => warnings.push(format!("{name} is not applied: {}", error.message)),
            None if !is_resolved && has_variable(text) => warnings.push(format!("{name} is not applied")),
            None => return true,
        }
        false
    });
    in_force
}
