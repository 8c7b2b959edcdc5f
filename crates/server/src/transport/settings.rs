//! Picks from the node's configuration the settings of each secure listener that the node opens or connects to.

use std::collections::BTreeMap;
use std::sync::LazyLock;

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

/// The `ssl.*` settings of a listener, without their prefix. As in Kafka (KIP-684), a SASL_SSL listener asks for client
/// certificates only if `ssl.client.auth` has its prefix.
pub fn ssl_properties(all: &Properties, listener: &str, protocol: SecurityProtocol) -> Properties {
    let prefix = format!("listener.name.{listener}.");
    let general = all.iter().map(|(name, value)| (name.as_str(), value));
    let general = general.filter(|(name, _)| !(protocol.has_sasl() && *name == "ssl.client.auth"));
    let own = all.iter().filter_map(|(name, value)| {
        let (start, rest) = name.split_at_checked(prefix.len())?;
        start.eq_ignore_ascii_case(&prefix).then_some((rest, value))
    });
    let ssl = general.chain(own).filter(|(name, _)| name.starts_with("ssl."));
    ssl.map(|(name, value)| (name.to_owned(), value.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_overrides_the_general_setting() {
        let all: Properties = [
            ("ssl.client.auth", "required"),
            ("ssl.keystore.location", "general"),
            ("listener.name.a.ssl.keystore.location", "own"),
            ("listener.name.b.ssl.client.auth", "requested"),
            ("log.dirs", "data"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
        for (listener, protocol, expected) in [
            ("A", SecurityProtocol::Ssl, &["required", "own"][..]),
            ("A", SecurityProtocol::SaslSsl, &["own"]),
            ("B", SecurityProtocol::SaslSsl, &["requested", "general"]),
        ] {
            let values: Vec<String> = ssl_properties(&all, listener, protocol).into_values().collect();
            assert_eq!(values, expected, "{listener} {protocol:?}");
        }
    }
}
