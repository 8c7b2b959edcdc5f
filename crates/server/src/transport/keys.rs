//! The key stores and the node's own login for each secure listener. New connections use the newest keys; a connection
//! that is open keeps its own. If a store cannot be loaded while the node runs, the old keys stay in use.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, RwLock};

use anyhow::{Context, Result};
use metadata::configs::{Properties, SecurityProtocol, StaticConfig};
use tls::{ClientTls, ServerTls};

use super::reload::FileVersions;

/// The keys of all secure listeners that this node opens or connects to, by the listener's name.
pub struct KeyRing {
    listeners: RwLock<BTreeMap<String, Arc<ListenerKeys>>>,
    /// Held while stores are loaded, so that a reload never replaces the keys of a newer configuration.
    loading: Mutex<()>,
    /// The listeners of other brokers and of controllers. They do not change while the node runs.
    of_brokers: (String, SecurityProtocol),
    of_controllers: (String, SecurityProtocol),
}

/// What a connection to another node needs.
#[derive(Default)]
pub struct Route {
    pub tls: Option<Arc<ClientTls>>,
    pub login: Option<Arc<sasl::Login>>,
}

/// A certificate in a listener's stores, for the metrics.
#[derive(Debug)]
pub struct Certificate {
    pub listener: String,
    pub subject: String,
    pub not_after_ms: i64,
}

/// The settings from which the keys of one listener are loaded.
#[derive(Clone, Default, PartialEq, Eq)]
struct KeySettings {
    /// The `ssl.*` settings, if the listener has TLS.
    ssl: Option<Properties>,
    /// The advertised host, if this node opens the listener.
    served_as: Option<String>,
    /// Whether this node connects to this listener of other nodes.
    is_dialed: bool,
    /// The `sasl.*` settings of the node's own login, if it connects to the listener and the listener has SASL.
    login: Option<Properties>,
}

struct ListenerKeys {
    settings: KeySettings,
    server: Option<Arc<ServerTls>>,
    /// An error does not prevent the start, because a single node never connects to another one.
    route: Result<Route, String>,
    files: Mutex<FileVersions>,
}

impl ListenerKeys {
    fn load(name: &str, settings: KeySettings, warnings: &mut Vec<String>) -> Result<Arc<ListenerKeys>> {
        // The versions are read before the files, so that a change in between causes another load.
        let files = FileVersions::read(store_files(&settings));
        let mut found = Vec::new();
        let mut server = None;
        if let (Some(ssl), Some(host)) = (&settings.ssl, &settings.served_as) {
            let keys = ServerTls::load(ssl).with_context(|| format!("listener {name}"))?;
            found.extend(keys.warnings.iter().cloned());
            found.extend(Some(host).filter(|host| !host.is_empty()).and_then(|host| keys.host_warning(host)));
            server = Some(Arc::new(keys));
        }
        let route = load_route(&settings).map_err(|error| format!("{error:#}"));
        match &route {
            Ok(Route { tls: Some(tls), .. }) if server.is_none() => {
                found.extend(tls.warnings.iter().cloned())
            }
            Ok(_) => {}
            Err(error) => found.push(format!("this node cannot connect to other nodes: {error}")),
        }
        warnings.extend(found.iter().map(|text| format!("listener {name}: {text}")));
        Ok(Arc::new(ListenerKeys { settings, server, route, files: Mutex::new(files) }))
    }

    /// Checks that `new` has the same subjects and host names, unless the settings allow a change.
    fn check_replacement(&self, name: &str, new: &ListenerKeys) -> Result<()> {
        let (Some(old), Some(server), Some(ssl)) = (&self.server, &new.server, &new.settings.ssl) else {
            return Ok(());
        };
        old.check_replacement(server, ssl).with_context(|| format!("listener {name}"))
    }
}

fn store_files(settings: &KeySettings) -> Vec<PathBuf> {
    let location = |name: &str| settings.ssl.as_ref()?.get(name).map(|path| PathBuf::from(path.trim()));
    ["ssl.keystore.location", "ssl.truststore.location"].into_iter().filter_map(location).collect()
}

fn load_route(settings: &KeySettings) -> Result<Route> {
    let tls = settings.ssl.as_ref().filter(|_| settings.is_dialed).map(ClientTls::load).transpose()?;
    let login = settings.login.as_ref().map(sasl::Login::new).transpose()?;
    Ok(Route { tls: tls.map(Arc::new), login: login.map(Arc::new) })
}

impl KeyRing {
    /// Loads the keys of all secure listeners. Also returns warnings, such as about an expired certificate.
    pub fn load(config: &StaticConfig) -> Result<(KeyRing, Vec<String>)> {
        let mut warnings = Vec::new();
        let mut listeners = BTreeMap::new();
        for (name, settings) in key_settings(config) {
            let keys = ListenerKeys::load(&name, settings, &mut warnings)?;
            listeners.insert(name, keys);
        }
        let with_protocol = |name: &str| (name.to_owned(), protocol_of(config, name));
        let ring = KeyRing {
            listeners: RwLock::new(listeners),
            loading: Mutex::new(()),
            of_brokers: with_protocol(&config.inter_broker_listener),
            of_controllers: with_protocol(controller_listener(config)),
        };
        Ok((ring, warnings))
    }

    fn get(&self, listener: &str) -> Option<Arc<ListenerKeys>> {
        self.listeners.read().unwrap_or_else(PoisonError::into_inner).get(listener).cloned()
    }

    fn all(&self) -> BTreeMap<String, Arc<ListenerKeys>> {
        self.listeners.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The keys with which a listener accepts connections.
    pub fn server(&self, listener: &str) -> Option<Arc<ServerTls>> {
        self.get(listener)?.server.clone()
    }

    /// What a connection to a controller, or else to a broker, needs. Never falls back to a weaker protocol.
    pub fn route(&self, to_controller: bool) -> Result<Route, String> {
        let (name, protocol) = if to_controller { &self.of_controllers } else { &self.of_brokers };
        if *protocol == SecurityProtocol::Plaintext {
            return Ok(Route::default());
        }
        match self.get(name).as_ref().map(|keys| &keys.route) {
            Some(Err(error)) => Err(error.clone()),
            Some(Ok(Route { tls, login }))
                if tls.is_some() == protocol.has_tls() && login.is_some() == protocol.has_sasl() =>
            {
                Ok(Route { tls: tls.clone(), login: login.clone() })
            }
            _ => Err(format!("listener {name} has no settings for {}", protocol.name())),
        }
    }

    pub fn has_files(&self) -> bool {
        self.all().values().any(|keys| !store_files(&keys.settings).is_empty())
    }

    pub fn certificates(&self) -> Vec<Certificate> {
        let mut all = Vec::new();
        for (listener, keys) in self.all() {
            all.extend(keys.server.iter().flat_map(|server| &server.certificates).map(|facts| Certificate {
                listener: listener.clone(),
                subject: facts.subject.clone(),
                not_after_ms: facts.not_after_ms,
            }));
        }
        all
    }

    /// Loads the keys of each listener that is new or whose settings have changed.
    pub fn apply(&self, config: &StaticConfig) {
        let _loading = self.loading.lock().unwrap_or_else(PoisonError::into_inner);
        for (name, settings) in key_settings(config) {
            if self.get(&name).is_none_or(|old| old.settings != settings) {
                // `check_change` has compared the certificates before the change was accepted.
                self.replace(&name, settings, None);
            }
        }
    }

    /// Loads the keys of each listener whose files have changed and have then stayed the same since the last call.
    pub fn reload_changed_files(&self) {
        let _loading = self.loading.lock().unwrap_or_else(PoisonError::into_inner);
        for (name, old) in self.all() {
            if old.files.lock().unwrap_or_else(PoisonError::into_inner).has_settled_change() {
                self.replace(&name, old.settings.clone(), Some(&old));
            }
        }
    }

    /// Loads and installs a listener's keys, and logs the result. They must be a valid replacement of `old`.
    fn replace(&self, name: &str, settings: KeySettings, old: Option<&ListenerKeys>) {
        let mut warnings = Vec::new();
        let loaded = ListenerKeys::load(name, settings, &mut warnings).and_then(|new| {
            old.map_or(Ok(()), |old| old.check_replacement(name, &new))?;
            let had_route = self.get(name).is_some_and(|current| current.route.is_ok());
            match &new.route {
                Err(error) if had_route => anyhow::bail!("listener {name}: {error}"),
                _ => Ok(new),
            }
        });
        match loaded {
            Ok(new) => {
                self.listeners.write().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned(), new);
                tracing::info!("listener {name}: new connections use the new keys");
                warnings.iter().for_each(|text| tracing::warn!("{text}"));
            }
            Err(error) => tracing::error!("the new keys are not used: {error:#}"),
        }
    }
}

/// Checks a dynamic change of the node's configuration from `old` to `new`: changed stores must load, and must be valid
/// replacements. Returns the message for the client otherwise.
pub fn check_change(old: &Properties, new: &Properties) -> Result<(), String> {
    let settings = |all| StaticConfig::parse(all).map(|config| key_settings(&config)).unwrap_or_default();
    let old = settings(old);
    for (name, wanted) in settings(new).into_iter().filter(|(name, wanted)| old.get(name) != Some(wanted)) {
        let load = |settings: KeySettings| ListenerKeys::load(&name, settings, &mut Vec::new());
        let new = load(wanted).map_err(|error| format!("{error:#}"))?;
        // The old files may be gone. Then nothing is left to compare with.
        let Some(Ok(old)) = old.get(&name).cloned().map(load) else { continue };
        old.check_replacement(&name, &new).map_err(|error| format!("{error:#}"))?;
        if let (Ok(_), Err(error)) = (&old.route, &new.route) {
            return Err(format!("listener {name}: {error}"));
        }
    }
    Ok(())
}

fn protocol_of(config: &StaticConfig, listener: &str) -> SecurityProtocol {
    config.listener_security.get(listener).copied().unwrap_or(SecurityProtocol::Plaintext)
}

/// The listener at which this node connects to controllers.
fn controller_listener(config: &StaticConfig) -> &str {
    config.controller_listener_names.first().map_or("", String::as_str)
}

/// The settings of each secure listener that this node opens or connects to.
fn key_settings(config: &StaticConfig) -> BTreeMap<String, KeySettings> {
    let mut all: BTreeMap<String, KeySettings> = BTreeMap::new();
    for listener in &config.listeners {
        let mut advertised =
            config.advertised_listeners.iter().chain(&config.advertised_controller_listeners);
        let advertised = advertised.find(|one| one.name == listener.name).unwrap_or(listener);
        all.entry(listener.name.clone()).or_default().served_as = Some(advertised.host.clone());
    }
    let to_controllers = (controller_listener(config), "sasl.mechanism.controller.protocol");
    let to_brokers = (config.inter_broker_listener.as_str(), "sasl.mechanism.inter.broker.protocol");
    for (name, mechanism) in [to_controllers].into_iter().chain(config.roles.broker.then_some(to_brokers)) {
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
    let is_relevant = |name: &str| name.contains("sasl.") || name.contains("ssl.");
    let mut all = JAVA_OPTIONS.clone();
    all.extend(
        config.given.iter().filter(|(name, _)| is_relevant(name)).map(|(a, b)| (a.clone(), b.clone())),
    );
    sasl::listener_properties(&all, listener, mechanism)
}

/// The `ssl.*` settings of a listener, without their prefix. As in Kafka (KIP-684), a SASL_SSL listener asks for client
/// certificates only if `ssl.client.auth` has its prefix.
fn ssl_properties(all: &Properties, listener: &str, protocol: SecurityProtocol) -> Properties {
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
