//! Reads the location of tiered storage's object store from a node's configuration.

use metadata::configs::{Scope, StaticConfig, lookup};
use object_stores::{Location, TIERING_PREFIX};

/// `None` if tiered storage is off. A node that is only a controller needs the switch, but no store.
pub fn location(config: &StaticConfig) -> object_stores::Result<Option<Location>> {
    if config.roles.broker { Location::of_tiering(&config.given) } else { Ok(None) }
}

/// Whether Kafka would pass this key to the plugin for remote storage. [`warnings`] judges such keys.
pub(crate) fn is_plugin_key(config: &StaticConfig, name: &str) -> bool {
    let prefix = config.str("remote.log.storage.manager.impl.prefix");
    prefix.is_some_and(|prefix| name.starts_with(prefix)) && lookup(Scope::Broker, name).is_none()
}

/// A sentence for each setting of the store that has no effect.
pub(crate) fn warnings(config: &StaticConfig) -> Vec<String> {
    match location(config) {
        Ok(Some(location)) => return location.warnings().to_vec(),
        // The error stops the node.
        Err(_) => return Vec::new(),
        Ok(None) => {}
    }
    let mut names = Vec::new();
    for (name, value) in &config.given {
        let is_of_store = name.starts_with(TIERING_PREFIX) && lookup(Scope::Broker, name).is_some();
        let is_used =
            is_of_store || name == "remote.log.storage.manager.class.name" || is_plugin_key(config, name);
        if is_used && !value.is_empty() && name != "barnabas.remote.url" {
            names.push(name.as_str());
        }
    }
    let why = match config.roles.broker {
        true => "tiered storage is off. Set barnabas.remote.url to turn it on",
        false => "only brokers use the object store",
    };
    if names.is_empty() {
        return Vec::new();
    }
    vec![metadata::configs::unsupported::no_effect_warning(&names, why)]
}
