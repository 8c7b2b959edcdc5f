//! From the configuration to a listener: the address that it binds, the address that it advertises, and its limits.

use std::net::{IpAddr, ToSocketAddrs};
use std::sync::Arc;

use actor::config::Listener;
use actor::event::ListenerId;
use anyhow::{Context, Result};
use configuration::is_loopback;
use metadata::configs::{Listener as Address, StaticConfig};

use crate::network::acceptor::{Acceptor, ConnectionOwner, ListenerOptions};
use crate::network::limits::{ConnectionBounds, ConnectionLimits};
use crate::network::transport::ListenerSecurity;
use crate::system::open_files;

/// The address that a listener binds. With port 0, the system chooses the port.
#[derive(Clone, Debug)]
pub struct Bind {
    pub host: String,
    pub port: u16,
    pub is_controller: bool,
    pub security: Arc<ListenerSecurity>,
}

/// Returns one address for each entry of `listeners`, in the order of `NodeConfig::listeners`.
pub fn binds(config: &StaticConfig) -> Vec<Bind> {
    let bind = |address: &Address| Bind {
        host: address.host.clone(),
        port: address.port,
        is_controller: config.controller_listener_names.contains(&address.name),
        security: ListenerSecurity::new(&address.name, address.protocol),
    };
    config.listeners.iter().map(bind).collect()
}

/// Binds the sockets of one listener. Returns them and their port.
pub fn bind_listener(
    config: &StaticConfig,
    bind: &Bind,
    id: ListenerId,
    limits: &Arc<ConnectionLimits>,
) -> Result<(Vec<Acceptor>, u16)> {
    let backlog = config.i32("socket.listen.backlog.size");
    // A negative size lets the system choose. A small send buffer halves the cost of a fetch, because the TCP
    // acknowledgements are then handled on the reading client's own processor. A small receive buffer, however, makes a
    // produce request ten percent more expensive, so the receive buffer size is only set if it was configured
    // explicitly.
    let size = |name: &str| usize::try_from(config.i32(name)).ok();
    let send = size("socket.send.buffer.bytes");
    let is_receive_given = config.is_given("socket.receive.buffer.bytes");
    let receive = if is_receive_given { size("socket.receive.buffer.bytes") } else { None };
    let owner = if bind.is_controller { ConnectionOwner::Quorum } else { ConnectionOwner::Shards };
    let Bind { host, port, security, .. } = bind;
    let client_listeners =
        config.listeners.iter().filter(|one| !config.controller_listener_names.contains(&one.name));
    let is_for_nodes =
        bind.is_controller || (security.name == config.inter_broker_listener && client_listeners.count() > 1);
    let options = ListenerOptions { id, host, port: *port, backlog, owner, is_for_nodes, limits, security };
    let acceptors = Acceptor::bind(options).context("cannot open a listener (listeners)")?;
    acceptors.iter().try_for_each(|acceptor| acceptor.set_buffers(send, receive))?;
    let port = acceptors.first().and_then(|a| a.address().ok()).map_or(bind.port, |a| a.port());
    Ok((acceptors, port))
}

pub fn connection_bounds(config: &StaticConfig) -> Result<ConnectionBounds> {
    let mut overrides = std::collections::BTreeMap::new();
    let name = "max.connections.per.ip.overrides";
    let text = config.str(name).unwrap_or_default();
    for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let Some((host, count)) = entry.rsplit_once(':') else { continue };
        let count = count.trim().parse().with_context(|| format!("{name}: {entry}"))?;
        let host = host.trim().trim_start_matches('[').trim_end_matches(']');
        let found = (host, 0).to_socket_addrs().with_context(|| format!("{name}: cannot resolve {host}"))?;
        overrides.extend(found.map(|address| (address.ip(), count)));
    }
    let files = open_files::limit();
    let rate = config.i32("max.connection.creation.rate");
    Ok(ConnectionBounds {
        total_max: config.i32("max.connections") as usize,
        open_files_max: Some(open_files::connections_max(files)),
        spare_files: open_files::spare_for_nodes(files),
        per_ip_max: config.i32("max.connections.per.ip") as usize,
        overrides,
        per_second_max: (rate != i32::MAX).then_some(rate as u32),
    })
}

/// The listener as it is advertised to clients and other nodes.
pub fn listener(config: &StaticConfig, bound: &Address, port: u16) -> Listener {
    let is_controller = config.controller_listener_names.contains(&bound.name);
    let advertised =
        if is_controller { &config.advertised_controller_listeners } else { &config.advertised_listeners };
    let advertised = advertised.iter().find(|address| address.name == bound.name).unwrap_or(bound);
    let host = match advertised.host.as_str() {
        "" => host_name(),
        host if is_controller && is_wildcard(host) => {
            controller_host(config).unwrap_or_else(|| host.to_owned())
        }
        host => host.to_owned(),
    };
    Listener {
        name: Arc::from(bound.name.as_str()),
        security_protocol: Arc::from(bound.protocol.name()),
        advertised_host: Arc::from(host),
        // With port 0 the system chooses the port, and that port is advertised.
        advertised_port: if advertised.port == 0 { port } else { advertised.port },
        is_controller,
    }
}

fn is_wildcard(host: &str) -> bool {
    host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
}

/// The name of a controller that listens on `0.0.0.0`. If it announced that address as the leader's, each follower
/// would connect to itself.
fn controller_host(config: &StaticConfig) -> Option<String> {
    let is_routable = |host: &str| !is_wildcard(host) && !is_loopback(host);
    match config.voters.iter().find(|voter| voter.id == config.node_id) {
        Some(own) if is_routable(&own.host) => Some(own.host.clone()),
        // The wildcard works among the nodes of one machine, whose name may not resolve.
        _ => Some(host_name()).filter(|name| (name.as_str(), 0).to_socket_addrs().is_ok()),
    }
}

/// The host name of this machine, under which other machines can reach it.
fn host_name() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    if name.is_empty() || name == "(none)" { "localhost".to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_on_all_addresses_announces_its_name_among_the_voters() {
        for (listeners, host) in [("C://0.0.0.0:1", "two"), ("C://[::]:1", "two"), ("C://other:1", "other")] {
            let settings = [
                ("process.roles", "controller"),
                ("node.id", "2"),
                ("controller.listener.names", "C"),
                ("controller.quorum.voters", "1@one:1,2@two:1"),
                ("listeners", listeners),
            ];
            let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let config = StaticConfig::parse(&settings.into()).unwrap();
            assert_eq!(&*listener(&config, &config.listeners[0], 1).advertised_host, host);
        }
    }
}
