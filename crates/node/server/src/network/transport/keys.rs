//! The key stores and the node's own login for each secure listener. New connections use the newest keys; a connection
//! that is open keeps its own. If a store cannot be loaded while the node runs, the old keys stay in use.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use anyhow::{Context, Result, bail};
use metadata::configs::{Properties, SecurityProtocol, StaticConfig};
use tls::{ClientTls, FileVersions, ServerTls};

use super::settings::{KeySettings, controller_listener, key_settings, protocol_of};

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

struct ListenerKeys {
    settings: KeySettings,
    server: Option<Arc<ServerTls>>,
    /// An error does not prevent the start, because a single node never connects to another one.
    route: Result<Route, String>,
    files: Mutex<FileVersions>,
}

impl ListenerKeys {
    fn load(name: &str, settings: KeySettings, warnings: &mut Vec<String>) -> Result<Arc<ListenerKeys>> {
        let files = FileVersions::of_stores(settings.ssl.as_ref().unwrap_or(&Properties::new()));
        let mut found = Vec::new();
        let mut server = None;
        if let (Some(ssl), Some(host)) = (&settings.ssl, &settings.served_as) {
            let keys = ServerTls::load(ssl).with_context(|| format!("listener {name}"))?;
            found.extend(keys.warnings.iter().cloned());
            found.extend(Some(host).filter(|host| !host.is_empty()).and_then(|host| keys.host_warning(host)));
            server = Some(Arc::new(keys));
        }
        let route = load_route(&settings).map_err(|error| format!("{error:#}"));
        if let (Ok(Route { tls: Some(client), .. }), None) = (&route, &server) {
            found.extend(client.warnings.iter().cloned());
        }
        let keys = ListenerKeys { settings, server, route, files: Mutex::new(files) };
        found.extend(keys.connection_fault());
        warnings.extend(found.iter().map(|text| format!("listener {name}: {text}")));
        Ok(Arc::new(keys))
    }

    /// Says why nodes with these keys could not connect to each other.
    fn connection_fault(&self) -> Option<String> {
        let fault = match (&self.route, &self.server, &self.settings.served_as) {
            (Err(error), ..) => error.clone(),
            (Ok(Route { tls: Some(client), .. }), Some(server), Some(host)) if !host.is_empty() => {
                tls::trial_handshake(client, server, host).err()?.to_string()
            }
            _ => return None,
        };
        Some(format!("nodes cannot connect to each other with these settings: {fault}"))
    }

    /// Checks that a change to `new` does not cut this node off from the others.
    fn check_connections(&self, name: &str, new: &ListenerKeys) -> Result<()> {
        match new.connection_fault() {
            Some(fault) if self.connection_fault().is_none() => bail!("listener {name}: {fault}"),
            _ => Ok(()),
        }
    }

    /// Checks that `new` has the same subjects and host names, unless the settings allow a change.
    fn check_replacement(&self, name: &str, new: &ListenerKeys) -> Result<()> {
        let (Some(old), Some(server), Some(ssl)) = (&self.server, &new.server, &new.settings.ssl) else {
            return Ok(());
        };
        old.check_replacement(server, ssl).with_context(|| format!("listener {name}"))
    }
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

    /// The user as which this node logs in with a password at a controller, or else at a broker.
    pub fn user(&self, to_controller: bool) -> Option<String> {
        let (name, _) = if to_controller { &self.of_controllers } else { &self.of_brokers };
        let user_info = sasl::user_info(self.get(name)?.settings.login.as_ref()?).ok()?;
        user_info.split_once(':').map(|(user, _)| user.to_owned())
    }

    pub fn has_files(&self) -> bool {
        self.all().values().any(|keys| !keys.files.lock().unwrap_or_else(PoisonError::into_inner).is_empty())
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
            self.get(name).map_or(Ok(()), |current| current.check_connections(name, &new))?;
            Ok(new)
        });
        match loaded {
            Ok(new) => {
                self.listeners.write().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned(), new);
                // This is the only level that operators see by default, and they wait for this line.
                tracing::warn!("listener {name}: new connections use the new keys");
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
        let checked = old.check_replacement(&name, &new).and_then(|()| old.check_connections(&name, &new));
        checked.map_err(|error| format!("{error:#}"))?;
    }
    Ok(())
}
