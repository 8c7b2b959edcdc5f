//! Handles changed configs: passes dynamic broker configs to the server, and warns of configs that have no effect.
//! Shard 0 does this for the whole node.

use std::collections::BTreeSet;
use std::sync::Arc;

use actor::event::{Effect, Level};
use metadata::configs::{Properties, Scope, unknown_names, unsupported};
use metadata::image::{ConfigResource, Delta, MetadataImage};

use super::ImageState;
use crate::cluster::Cluster;
use crate::runtime::Turn;

pub(super) fn on_broker_configs_changed(
    turn: &mut Turn,
    cluster: &Cluster,
    images: &mut ImageState,
    old: &MetadataImage,
    changes: &Delta,
) {
    if cluster.shard.0 != 0 {
        return;
    }
    let node = cluster.node.node_id.0;
    let own = [ConfigResource::cluster(), ConfigResource::broker(node)];
    for resource in &changes.configs {
        match Scope::from_wire(resource.resource_type) {
            Some(Scope::Broker) if own.contains(resource) => {
                warn_of_broker_configs(turn, cluster, old, resource)
            }
            Some(Scope::Broker) | None => {}
            Some(scope) => warn_of_configs(turn, cluster, images, scope, resource),
        }
    }
    if own.iter().any(|resource| changes.configs.contains(resource)) {
        cluster.dynamic.warnings.iter().for_each(|text| turn.log(Level::Warning, text.clone()));
        warn_of_overridden_minimum(turn, cluster, old);
        let properties = cluster.layers().merged();
        turn.effects.push(Effect::Reconfigured { properties: Arc::new(properties) });
    }
}

/// A cluster's first start copies `min.insync.replicas` from the file to the cluster's defaults (KIP-966). So this
/// value of the file can be overridden although nobody has set a dynamic config.
fn warn_of_overridden_minimum(turn: &mut Turn, cluster: &Cluster, old: &MetadataImage) {
    const NAME: &str = "min.insync.replicas";
    let minimum = |properties: &Properties| properties.get(NAME)?.trim().parse::<i32>().ok();
    let defaults = ConfigResource::cluster();
    let controllers_ignore_file = !cluster.node.is_controller
        && cluster.image.has_default_minimum(&Properties::new(), cluster.layers());
    if let Some(in_file) = minimum(cluster.layers().file)
        && let Some(stored) = minimum(cluster.image.properties(&defaults))
        && (stored != in_file || controllers_ignore_file)
        && minimum(old.properties(&defaults)) != Some(stored)
    {
        let stored = if stored == in_file { 2 } else { stored };
        let text = format!(
            "{NAME}={in_file} has no effect, because the cluster has stored the default {stored}. To change that: \
             barnabas configs --alter --entity-type brokers --entity-default --add-config {NAME}={in_file} \
             --bootstrap-server HOST:PORT"
        );
        turn.log(Level::Warning, text);
    }
}

/// Warns whenever a broker config that has no effect gets a new value. Unlike topic configs, these change rarely,
/// so repeats cannot flood the log.
fn warn_of_broker_configs(
    turn: &mut Turn,
    cluster: &Cluster,
    old: &MetadataImage,
    resource: &ConfigResource,
) {
    let (before, now) = (old.properties(resource), cluster.image.properties(resource));
    let is_new = |(name, value): &(&String, &String)| before.get(*name) != Some(*value);
    let new: Properties =
        now.iter().filter(is_new).map(|(name, value)| (name.clone(), value.clone())).collect();
    for (why, names) in unsupported::ignored(Scope::Broker, &new) {
        turn.log(Level::Warning, unsupported::no_effect_warning(&names, why));
    }
    let has_variable = |name: &str| new.get(name).is_some_and(|text| unsupported::has_variable(text));
    for (name, why) in unsupported::WITHOUT_VARIABLES.iter().filter(|(name, _)| has_variable(name)) {
        turn.log(
            Level::Warning,
            format!("{name} contains a variable, which is not replaced in this config: {why}"),
        );
    }
    for (name, meant) in unknown_names(&new) {
        let hint = meant.map_or_else(String::new, |meant| format!(" (did you mean {meant}?)"));
        turn.log(Level::Warning, format!("unknown configuration {name}{hint}"));
    }
}

/// Warns about configs that have no effect, on topics and other resources. Each config is reported only once, for
/// the first resource that sets it, because applications may create thousands of topics.
fn warn_of_configs(
    turn: &mut Turn,
    cluster: &Cluster,
    images: &mut ImageState,
    scope: Scope,
    resource: &ConfigResource,
) {
    let properties = cluster.image.properties(resource);
    for (why, mut names) in unsupported::ignored_of_resource(scope, properties, cluster.layers()) {
        names.retain(|name| images.warned_configs.insert((scope, (*name).to_owned())));
        if !names.is_empty() {
            let text =
                format!("{}: {}; logged once", resource.name, unsupported::no_effect_warning(&names, &why));
            turn.log(Level::Warning, text);
        }
    }
}

/// Configs that were logged as having no effect.
pub(crate) type WarnedConfigs = BTreeSet<(Scope, String)>;
