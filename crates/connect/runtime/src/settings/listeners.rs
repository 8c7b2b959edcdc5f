//! The addresses of the REST API, their TLS, and the URL that the worker advertises.
//!
//! A caller can make a connector read and write files. So without `listeners` only loopback is bound, unless the worker
//! advertises another host.

use std::fmt;
use std::net::{IpAddr, SocketAddr, TcpListener, ToSocketAddrs};

use client::Properties;

use super::{list, value};

pub const TLS_PREFIX: &str = "listeners.https.";
pub const ADMIN_TLS_PREFIX: &str = "admin.listeners.https.";
const DEFAULT_PORT: u16 = 8083;
const FURTHER_PORTS: u16 = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    pub has_tls: bool,
    /// Empty means all addresses. An IPv6 address has no brackets.
    pub host: String,
    pub port: u16,
    /// Whether it comes from `admin.listeners`.
    pub is_admin: bool,
}

impl Listener {
    fn parse(url: &str, is_admin: bool) -> Option<Listener> {
        let (scheme, address) = url.split_once("://")?;
        let has_tls = ["http", "https"].iter().position(|it| it.eq_ignore_ascii_case(scheme))? == 1;
        let (host, port) = address.trim_end_matches('/').rsplit_once(':')?;
        Some(Listener { has_tls, host: plain_host(host)?, port: port.parse().ok()?, is_admin })
    }

    pub fn is_on_loopback(&self) -> bool {
        is_loopback(&self.host)
    }

    fn is_on_all_addresses(&self) -> bool {
        self.host.is_empty() || self.host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
    }

    fn bind(&self, further_ports: u16) -> std::io::Result<TcpListener> {
        let mut addresses: Vec<SocketAddr> = match self.host.as_str() {
            "" => vec![([0u16; 8], self.port).into(), ([0u8; 4], self.port).into()],
            host => {
                let mut found: Vec<SocketAddr> = (host, self.port).to_socket_addrs()?.collect();
                // As in Java, a name stands for its IPv4 address. A port that is taken there is an error.
                found.sort_by_key(SocketAddr::is_ipv6);
                found.into_iter().take(1).collect()
            }
        };
        let further = (1..=further_ports)
            .filter_map(|step| Some(SocketAddr::new(addresses.first()?.ip(), self.port.checked_add(step)?)));
        addresses.extend(further.collect::<Vec<_>>());
        TcpListener::bind(&addresses[..])
    }
}

impl fmt::Display for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, host) = (if self.has_tls { "https" } else { "http" }, &self.host);
        let (open, close) = if host.contains(':') { ("[", "]") } else { ("", "") };
        write!(f, "{scheme}://{open}{host}{close}:{}", self.port)
    }
}

fn plain_host(host: &str) -> Option<String> {
    let host = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-._:".contains(character);
    let is_valid = host.chars().all(is_allowed) && (!host.contains(':') || host.parse::<IpAddr>().is_ok());
    is_valid.then(|| host.to_owned())
}

pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|it| it.to_canonical().is_loopback())
}

pub struct Listeners {
    pub all: Vec<Listener>,
    /// Whether `/admin` is served beside the other paths, because `admin.listeners` is not set.
    pub has_admin_paths: bool,
    /// The `ssl.*` settings of `listeners`, which also apply to requests to other workers.
    pub tls: Properties,
    pub admin_tls: Properties,
    /// Whether `listeners` is not set.
    pub is_default: bool,
    /// The position of the advertised listener in `all`.
    advertised: usize,
    advertised_host: Option<String>,
    advertised_port: Option<u16>,
}

/// The bound listeners.
pub struct Sockets {
    pub all: Vec<(Listener, TcpListener)>,
    pub advertised: Listener,
}

impl Listeners {
    pub fn read(properties: &Properties) -> Result<Listeners, String> {
        let invalid = |key: &str, expected: &str| {
            format!("{key} must be {expected}, not '{}'", value(properties, key).unwrap_or_default())
        };
        let urls = |key: &str, is_admin: bool| {
            let parsed = list(properties, key).into_iter().map(|url| Listener::parse(url, is_admin));
            parsed.collect::<Option<Vec<_>>>().ok_or_else(|| invalid(key, "URLs such as http://0.0.0.0:8083"))
        };
        let (host_key, port_key) = ("rest.advertised.host.name", "rest.advertised.port");
        let host = value(properties, host_key).map(plain_host);
        let advertised_host =
            host.map(|it| it.ok_or_else(|| invalid(host_key, "a host name"))).transpose()?;
        let port = value(properties, port_key).map(|port| port.parse().ok().filter(|port| *port > 0));
        let advertised_port = port.map(|it| it.ok_or_else(|| invalid(port_key, "a port"))).transpose()?;
        let mut all = urls("listeners", false)?;
        let is_default = all.is_empty();
        if is_default {
            let host = if advertised_host.as_deref().is_none_or(is_loopback) { "127.0.0.1" } else { "" };
            all.push(Listener { has_tls: false, host: host.to_owned(), port: DEFAULT_PORT, is_admin: false });
        }
        let scheme_key = "rest.advertised.listener";
        let advertised = match value(properties, scheme_key).map(str::to_ascii_lowercase) {
            None => Some(all.iter().position(|it| !it.has_tls).unwrap_or(0)),
            Some(scheme) => all.iter().position(|it| scheme == if it.has_tls { "https" } else { "http" }),
        };
        let advertised =
            advertised.ok_or_else(|| invalid(scheme_key, "the scheme of one of the listeners"))?;
        all.extend(urls("admin.listeners", true)?);
        Ok(Listeners {
            all,
            has_admin_paths: !properties.contains_key("admin.listeners"),
            tls: tls(properties, TLS_PREFIX),
            admin_tls: tls(properties, ADMIN_TLS_PREFIX),
            is_default,
            advertised,
            advertised_host,
            advertised_port,
        })
    }

    pub fn tls_of(&self, listener: &Listener) -> &Properties {
        if listener.is_admin { &self.admin_tls } else { &self.tls }
    }

    /// Whether each caller of the listener needs a client certificate.
    pub fn needs_certificate(&self, listener: &Listener) -> bool {
        listener.has_tls
            && value(self.tls_of(listener), "ssl.client.auth")
                .is_some_and(|it| it.eq_ignore_ascii_case("required"))
    }

    /// With `may_move`, the default listener takes the next free port if its own is taken.
    pub fn bind(&self, may_move: bool) -> Result<Sockets, String> {
        let mut sockets = Vec::new();
        for listener in &self.all {
            let moves = may_move && self.is_default && !listener.is_admin && listener.is_on_loopback();
            sockets.push(listener.bind(if moves { FURTHER_PORTS } else { 0 }).map_err(|error| {
                let key = if listener.is_admin { "admin.listeners" } else { "listeners" };
                format!("cannot listen on {listener}: {error}. Choose another address in {key}")
            })?);
        }
        self.adopt(sockets)
    }

    /// Takes a bound socket for each listener.
    pub fn adopt(&self, sockets: Vec<TcpListener>) -> Result<Sockets, String> {
        if sockets.len() != self.all.len() {
            return Err("the listeners have changed since the node's start. Restart the node".to_owned());
        }
        let mut all = Vec::new();
        for (listener, socket) in self.all.iter().zip(sockets) {
            let port = socket.local_addr().map_err(|error| format!("{listener}: {error}"))?.port();
            all.push((Listener { port, ..listener.clone() }, socket));
        }
        let bound = &all[self.advertised].0;
        let own_host = || if bound.is_on_all_addresses() { address_of_machine() } else { bound.host.clone() };
        let host = self.advertised_host.clone().unwrap_or_else(own_host);
        let advertised = Listener { host, port: self.advertised_port.unwrap_or(bound.port), ..bound.clone() };
        Ok(Sockets { all, advertised })
    }
}

/// As in Kafka, one key with the prefix hides all `ssl.*` keys without it.
fn tls(properties: &Properties, prefix: &str) -> Properties {
    let prefix = if properties.keys().any(|key| key.starts_with(prefix)) { prefix } else { "" };
    let own = properties
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone())));
    let mut tls: Properties = own.filter(|(key, _)| key.starts_with("ssl.")).collect();
    // Kafka would hide this key too, and a caller would then need no certificate.
    if let Some((key, mode)) = properties.get_key_value("ssl.client.auth").filter(|_| prefix == TLS_PREFIX) {
        tls.entry(key.clone()).or_insert_with(|| mode.clone());
    }
    tls
}

/// The address of the machine's name, as Java advertises it.
fn address_of_machine() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let addresses = (name.as_str(), 0).to_socket_addrs().into_iter().flatten().map(|address| address.ip());
    addresses
        .min_by_key(|it| (it.is_loopback(), it.is_ipv6()))
        .map_or_else(|| name.clone(), |it| it.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::properties;

    #[test]
    fn only_loopback_is_bound_unless_the_settings_name_more() {
        for (lines, expected) in [
            ("", "http://127.0.0.1:8083"),
            ("rest.advertised.host.name=localhost", "http://127.0.0.1:8083"),
            ("rest.advertised.host.name=worker-1", "http://:8083"),
            ("listeners=HTTP://:1/ , https://[::1]:2,", "http://:1 https://[::1]:2"),
            ("admin.listeners=http://a:3", "http://127.0.0.1:8083 http://a:3"),
            ("listeners=PLAINTEXT://:1", "listeners must be URLs"),
            ("listeners=http://a", "listeners must be URLs"),
            ("listeners=http://a:65536", "listeners must be URLs"),
            ("rest.advertised.host.name=a:1", "rest.advertised.host.name must be a host name"),
            ("rest.advertised.port=0", "rest.advertised.port must be a port"),
            ("rest.advertised.listener=HTTPS", "rest.advertised.listener must be the scheme"),
        ] {
            let shown = |it: Listeners| it.all.iter().map(Listener::to_string).collect::<Vec<_>>().join(" ");
            let found = Listeners::read(&properties(lines)).map_or_else(|error| error, shown);
            assert!(found.starts_with(expected), "{lines}: {found}");
        }
    }

    #[test]
    fn the_advertised_url_has_the_bound_port_unless_another_is_set() {
        let bind = |lines: &str| Listeners::read(&properties(lines)).unwrap().bind(false).unwrap();
        let both = "listeners=https://127.0.0.1:0,http://localhost:0\n";
        let sockets = bind(both);
        assert_eq!(sockets.advertised.to_string(), format!("http://localhost:{}", sockets.all[1].0.port));
        let named = "rest.advertised.listener=https\nrest.advertised.host.name=a\nrest.advertised.port=1";
        assert_eq!(bind(&format!("{both}{named}")).advertised.to_string(), "https://a:1");
    }

    #[test]
    fn prefixed_tls_keys_hide_the_others_but_not_the_need_for_a_certificate() {
        let all = properties("ssl.a=1\nssl.client.auth=required\nlisteners.https.ssl.b=2");
        assert_eq!(tls(&all, TLS_PREFIX), properties("ssl.b=2\nssl.client.auth=required"));
        assert_eq!(tls(&all, ADMIN_TLS_PREFIX), properties("ssl.a=1\nssl.client.auth=required"));
    }
}
