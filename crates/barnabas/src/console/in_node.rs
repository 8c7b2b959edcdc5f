//! The console of a node, from the node's `barnabas.console.*` settings.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, Result, bail, ensure};
use client::Properties;
use console::Alerts;
use gateway::Target;
use metadata::configs::{Listener, StaticConfig};
use server::configuration::{ConfigurationValues, ValueSource};
use server::node::warn;
use server::services::NodeHandle;

use super::{AUTO, Plan, bind, check_address, https, read_properties};

const LISTENER: &str = "barnabas.console.listener";
const SECURITY: &str = "barnabas.console.security";
const CLIENT_FILE: &str = "barnabas.console.client.file";
const ALERTS_FILE: &str = "barnabas.alerts.file";

#[derive(Default)]
pub struct NodeConsole {
    socket: Mutex<Option<TcpListener>>,
    /// Whether nobody has asked for the console. A node whose listeners do not suit it then starts without it.
    is_default: bool,
}

impl NodeConsole {
    /// Replaces `auto` by the address that is bound, so that other nodes find it in this node's configs.
    pub fn reserve(given: &mut ConfigurationValues) -> Result<NodeConsole> {
        let is_default = given.place(LISTENER) == Some(&ValueSource::Default);
        let config =
            given.check().ok().filter(|config| setting(config, LISTENER).is_some_and(|it| it == AUTO));
        let Some(config) = config.filter(|config| config.roles.broker) else {
            return Ok(NodeConsole { is_default, ..NodeConsole::default() });
        };
        let metrics =
            setting(&config, "barnabas.metrics.listener").and_then(|it| it.rsplit(':').next()?.parse().ok());
        let reserved: Vec<u16> =
            config.listeners.iter().map(|listener| listener.port).chain(metrics).collect();
        let Ok(socket) = bind(AUTO, &reserved) else {
            return Ok(NodeConsole { is_default, ..NodeConsole::default() });
        };
        given.add_override(&format!("{LISTENER}={}", socket.local_addr()?))?;
        Ok(NodeConsole { socket: Mutex::new(Some(socket)), is_default })
    }

    /// Fails as the start would, and returns the warnings.
    pub fn check(config: &StaticConfig) -> Result<Vec<String>> {
        let node = NodeHandle::new(
            Arc::new(config.clone()),
            &config.listeners.iter().map(|it| it.port).collect::<Vec<_>>(),
        );
        plan(&node)?.map_or_else(|| Ok(unused(config)), |plan| plan.check().context(LISTENER))
    }

    /// Returns the line that announces the console.
    pub fn start(&self, node: &Arc<NodeHandle>) -> Result<Vec<String>> {
        let reserved = self.socket.lock().unwrap_or_else(PoisonError::into_inner).take();
        let plan = match plan(node) {
            Ok(Some(plan)) => plan,
            Ok(None) => {
                unused(&node.config).iter().for_each(|warning| warn(warning));
                return Ok(Vec::new());
            }
            Err(_) if self.is_default && unused(&node.config).is_empty() => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        plan.check().context(LISTENER)?.iter().for_each(|warning| warn(warning));
        let socket = reserved.map_or_else(|| bind(&plan.address, &[]), Ok).context(LISTENER)?;
        let keys = plan.keys.clone();
        let (server, url) = plan.start(socket)?;
        if let Some(keys) = keys {
            let (listener, keys) = (listener(node)?.clone(), Mutex::new(keys));
            node.watch(move |node| {
                let new = node.ssl_properties(&listener);
                if std::mem::replace(&mut *keys.lock().unwrap_or_else(PoisonError::into_inner), new.clone())
                    != new
                {
                    match https(new) {
                        Ok(security) => server.replace_security(security),
                        Err(error) => tracing::error!("the console keeps its certificates: {error:#}"),
                    }
                }
            });
        }
        Ok(vec![format!("Console: {url}")])
    }
}

fn setting<'a>(config: &'a StaticConfig, name: &str) -> Option<&'a str> {
    config.str(name).filter(|value| !value.is_empty())
}

/// Warnings about the settings that only a node with a console uses.
fn unused(config: &StaticConfig) -> Vec<String> {
    let needs_console =
        |key: &&String| *key == ALERTS_FILE || key.starts_with("barnabas.console.") && *key != LISTENER;
    config
        .given
        .keys()
        .filter(needs_console)
        .map(|key| format!("{key} has no effect without {LISTENER}"))
        .collect()
}

fn plan(node: &Arc<NodeHandle>) -> Result<Option<Plan>> {
    let config = &node.config;
    let Some(address) = setting(config, LISTENER) else { return Ok(None) };
    check_address(address).context(LISTENER)?;
    ensure!(
        config.roles.broker,
        "{LISTENER}: only a broker has a console, because the console is its client"
    );
    let listener = listener(node)?;
    let own_address = node.address(&listener.name).unwrap_or_default();
    let mut target = target(node, listener, &own_address)?;
    let (for_metrics, for_login) = (Arc::clone(node), Arc::clone(node));
    target.metrics = Some(Arc::new(move |out| for_metrics.metrics(out)));
    target.own_login = Some(Arc::new(move || for_login.own_login().map_err(|error| error.to_string())));
    let alerts = setting(config, ALERTS_FILE).map(|path| Alerts::read(Path::new(path))).transpose();
    let history_folder = config.log_dirs.first().filter(|_| config.bool("barnabas.console.history"));
    Ok(Some(Plan {
        address: address.to_owned(),
        own_host: own_address.rsplit_once(':').map(|(host, _)| host.to_owned()),
        targets: vec![target],
        keys: listener.protocol.has_tls().then(|| node.ssl_properties(listener)),
        hosts: config.list("barnabas.console.hosts").to_vec(),
        peers: config
            .list("barnabas.console.peers")
            .iter()
            .map(|url| url.trim_end_matches('/').to_owned())
            .collect(),
        is_read_only: config.bool("barnabas.console.read.only"),
        history_folder: history_folder.map(PathBuf::from),
        alerts: alerts.map_err(anyhow::Error::msg).context(ALERTS_FILE)?,
        node_id: Some(config.node_id),
    }))
}

/// A listener that protects comes first, so that the console does not open a plain one that is meant for brokers.
fn listener(node: &NodeHandle) -> Result<&Listener> {
    let all: Vec<&Listener> = node.client_listeners().collect();
    let Some(name) = setting(&node.config, SECURITY) else {
        let best =
            all.iter().min_by_key(|listener| (!listener.protocol.has_sasl(), !listener.protocol.has_tls()));
        return best.copied().with_context(|| format!("{LISTENER}: this node has no listener for clients"));
    };
    all.iter().copied().find(|listener| listener.name.eq_ignore_ascii_case(name)).with_context(|| {
        let names: Vec<&str> = all.iter().map(|listener| listener.name.as_str()).collect();
        format!("{SECURITY}={name} must name a listener for clients. Choose one of: {}", names.join(", "))
    })
}

/// The connections of callers trust what the listener trusts. They never get the node's own key or login.
fn target(node: &NodeHandle, listener: &Listener, address: &str) -> Result<Target> {
    let mut properties = Properties::new();
    let mut needs_certificate = false;
    if listener.protocol.has_tls() {
        properties = node.ssl_properties(listener);
        needs_certificate =
            properties.get("ssl.client.auth").is_some_and(|it| it.trim().eq_ignore_ascii_case("required"));
        properties.retain(|key, _| {
            key.starts_with("ssl.truststore.") || key == "ssl.endpoint.identification.algorithm"
        });
    }
    if listener.protocol.has_sasl() {
        let all = node.properties();
        let own = all.get(&format!("listener.name.{}.sasl.enabled.mechanisms", listener.name.to_lowercase()));
        let mechanisms = own.or_else(|| all.get("sasl.enabled.mechanisms")).map_or("GSSAPI", String::as_str);
        properties.insert("sasl.mechanism".to_owned(), mechanisms.to_owned());
    }
    properties.insert("security.protocol".to_owned(), listener.protocol.name().to_owned());
    properties.insert("bootstrap.servers".to_owned(), address.to_owned());
    if let Some(path) = setting(&node.config, CLIENT_FILE) {
        let given = read_properties(Path::new(path)).context(CLIENT_FILE)?;
        if given.keys().any(|key| key.starts_with("ssl.truststore.")) {
            properties.retain(|key, _| !key.starts_with("ssl.truststore."));
        }
        properties.extend(given);
    }
    if needs_certificate && !properties.keys().any(|key| key.starts_with("ssl.keystore.")) {
        bail!(
            "{LISTENER}: listener {} needs a client certificate, and only its user has the key. Name a listener with SASL \
             in {SECURITY}",
            listener.name
        );
    }
    Target::new("Barnabas", properties).with_context(|| format!("{LISTENER}: listener {}", listener.name))
}
