//! What the settings of all services share: addresses, and the listener whose TLS and logins they get.

use std::net::{Ipv4Addr, TcpListener};

use anyhow::{Context, Result, bail};
use client::Properties;
use metadata::configs::{Listener, StaticConfig};
use server::configuration::ConfigurationValues;
use server::services::NodeHandle;

pub const AUTO: &str = "auto";
/// Clients expect the schema registry and Connect here, so `auto` gives these ports to no other service.
const WELL_KNOWN_PORTS: [u16; 2] = [8081, 8083];

/// The value of a setting, unless it is empty.
pub fn setting<'a>(config: &'a StaticConfig, name: &str) -> Option<&'a str> {
    config.str(name).filter(|value| !value.is_empty())
}

/// Replaces `auto` or any free port of loopback in the setting `key` by the address that is bound, so that other nodes
/// and clients find it in this node's configs.
pub fn reserve(given: &mut ConfigurationValues, key: &str, first_port: u16) -> Result<Option<TcpListener>> {
    let Some(address) = given.values().remove(key).filter(|value| value == AUTO || value == "127.0.0.1:0")
    else {
        return Ok(None);
    };
    let Some(config) = given.check().ok().filter(|config| config.roles.broker) else { return Ok(None) };
    let of_services =
        ["barnabas.metrics.listener", "barnabas.console.listener", "barnabas.schema.registry.listener"];
    let of_services = of_services.map(|key| setting(&config, key)?.rsplit(':').next()?.parse().ok());
    let of_listeners = config.listeners.iter().map(|listener| listener.port);
    let reserved: Vec<u16> = of_listeners.chain(of_services.into_iter().flatten()).collect();
    let Ok(socket) = bind(&address, first_port, &reserved) else { return Ok(None) };
    given.add_override(&format!("{key}={}", socket.local_addr()?))?;
    Ok(Some(socket))
}

/// Binds `host:port`. `auto` takes the first free port of loopback from `first_port` on that is not `reserved`.
pub fn bind(address: &str, first_port: u16, reserved: &[u16]) -> Result<TcpListener> {
    if !address.eq_ignore_ascii_case(AUTO) {
        check_address(address)?;
        return TcpListener::bind(address).with_context(|| format!("cannot listen on {address}"));
    }
    let is_for_another =
        |port: &u16| reserved.contains(port) || *port != first_port && WELL_KNOWN_PORTS.contains(port);
    let ports = (first_port..first_port + 100).filter(|port| !is_for_another(port)).chain([0]);
    ports
        .filter_map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok())
        .next()
        .context("no port is free")
}

/// Returns the host of a valid address.
pub fn check_address(address: &str) -> Result<&str> {
    match address.rsplit_once(':') {
        _ if address.eq_ignore_ascii_case(AUTO) => Ok("127.0.0.1"),
        Some((host, port)) if !host.is_empty() && !host.contains("//") && port.parse::<u16>().is_ok() => {
            Ok(host)
        }
        _ => bail!("'{address}' is neither auto nor host:port, such as 127.0.0.1:8080"),
    }
}

pub fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|ip| ip.to_canonical().is_loopback())
}

pub fn read_properties(path: &std::path::Path) -> Result<Properties> {
    let bytes = std::fs::read(path).with_context(|| path.display().to_string())?;
    let mut properties = client::parse_properties(&bytes).with_context(|| path.display().to_string())?;
    properties.values_mut().for_each(|value| value.truncate(value.trim_end().len()));
    Ok(properties)
}

/// A listener that protects comes first, so that a service does not open a plain one that is meant for brokers.
pub fn safest_listener(node: &NodeHandle) -> Result<&Listener> {
    let danger = |listener: &&Listener| (!listener.protocol.has_sasl(), !listener.protocol.has_tls());
    node.client_listeners().min_by_key(danger).context("this node has no listener for clients")
}

/// Whether the listener accepts only clients with a certificate.
pub fn needs_certificate(node: &NodeHandle, listener: &Listener) -> bool {
    let is_required = |mode: &String| mode.trim().eq_ignore_ascii_case("required");
    listener.protocol.has_tls()
        && node.ssl_properties(listener).get("ssl.client.auth").is_some_and(is_required)
}

/// The connections of callers trust what the listener trusts. They never get the node's own key or login.
pub fn caller_properties(node: &NodeHandle, listener: &Listener, address: &str) -> Properties {
    let mut properties = Properties::new();
    if listener.protocol.has_tls() {
        properties = node.ssl_properties(listener);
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
    properties
}
