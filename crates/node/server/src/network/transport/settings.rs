//! Picks from the node's configuration the settings of each secure listener that the node opens or connects to.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use configuration::ssl_properties;
use metadata::configs::{Properties, SecurityProtocol, StaticConfig};

/// The settings from which the keys of one listener are loaded.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct KeySettings {
    /// The `ssl.*` settings, if the listener has TLS.
    pub ssl: Option<Properties>,
    /// The advertised host, if this node opens the listener.
    pub served_as: Option<String>,
    /// Whether this node connects to this listener of other nodes.
    pub is_dialed: bool,
    /// The `sasl.*` settings of the node's own login, if it connects to the listener and the listener has SASL.
    pub login: Option<Properties>,
}

pub fn protocol_of(config: &StaticConfig, listener: &str) -> SecurityProtocol {
    config.listener_security.get(listener).copied().unwrap_or(SecurityProtocol::Plaintext)
}

/// The listener at which this node connects to controllers.
pub fn controller_listener(config: &StaticConfig) -> &str {
    config.controller_listener_names.first().map_or("", String::as_str)
}

/// The listeners of other nodes that this node connects to, each with the key that names its SASL mechanism.
pub fn dialed_listeners(config: &StaticConfig) -> impl Iterator<Item = (&str, &str)> {
    let to_controllers = (controller_listener(config), "sasl.mechanism.controller.protocol");
    let to_brokers = (config.inter_broker_listener.as_str(), "sasl.mechanism.inter.broker.protocol");
    [to_controllers].into_iter().chain(config.roles.broker.then_some(to_brokers))
}

/// The settings of each secure listener that this node opens or connects to.
pub fn key_settings(config: &StaticConfig) -> BTreeMap<String, KeySettings> {
    let mut all: BTreeMap<String, KeySettings> = BTreeMap::new();
    for listener in &config.listeners {
        let mut advertised =
            config.advertised_listeners.iter().chain(&config.advertised_controller_listeners);
        let advertised = advertised.find(|one| one.name == listener.name).unwrap_or(listener);
        all.entry(listener.name.clone()).or_default().served_as = Some(advertised.host.clone());
    }
    for (name, mechanism) in dialed_listeners(config) {
        let settings = all.entry(name.to_owned()).or_default();
        settings.is_dialed = true;
        if protocol_of(config, name).has_sasl() {
            settings.login = Some(login_properties(config, name, config.str(mechanism).unwrap_or_default()));
        }
    }
    for (name, settings) in &mut all {
        let protocol = protocol_of(config, name);
        settings.ssl = protocol.has_tls().then(|| ssl_properties(&config.given, name, protocol));
    }
    all.retain(|_, settings| settings.ssl.is_some() || settings.login.is_some());
    all
}

/// The settings with which this node logs in at a listener of other nodes.
fn login_properties(config: &StaticConfig, listener: &str, mechanism: &str) -> Properties {
    // Like Kafka, the node reads its JAAS file once. `Logins::load` reports a file that cannot be read.
    static JAVA_OPTIONS: LazyLock<Properties> =
        LazyLock::new(|| sasl::java_options_from_environment().unwrap_or_default());
    let mut all = JAVA_OPTIONS.clone();
    all.extend(security_settings(&config.given));
    sasl::listener_properties(&all, listener, mechanism)
}

/// The `sasl.*` and `ssl.*` settings, with and without prefixes.
pub fn security_settings(all: &Properties) -> Properties {
    let relevant = all.iter().filter(|(name, _)| name.contains("sasl.") || name.contains("ssl."));
    relevant.map(|(name, value)| (name.clone(), value.clone())).collect()
}
