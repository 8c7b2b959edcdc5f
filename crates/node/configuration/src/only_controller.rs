//! Tells whether a node is the whole quorum of its cluster.

use std::io::ErrorKind;
use std::net::UdpSocket;

use metadata::configs::StaticConfig;

/// Whether this node is the only controller of its cluster. Only such a node may format its own directories. Any other
/// node must be formatted by the operator, because a voter that has lost the record of its vote must not vote again in
/// the same epoch.
pub fn is_only_controller(config: &StaticConfig) -> bool {
    if !config.roles.controller {
        return false;
    }
    if !config.voters.is_empty() {
        return config.voters.iter().all(|voter| voter.id == config.node_id);
    }
    let is_controller = |listener: &String| config.controller_listener_names.contains(listener);
    let own = |port: u16| config.listeners.iter().any(|one| one.port == port && is_controller(&one.name));
    config.bootstrap_servers.len() <= 1
        && config.bootstrap_servers.iter().all(|(host, port)| own(*port) && !is_other_machine(config, host))
}

/// Whether `host` definitely refers to another machine. That is the case if no listener of this node uses that host
/// name, and none of its addresses is local.
fn is_other_machine(config: &StaticConfig, host: &str) -> bool {
    let all = [&config.listeners, &config.advertised_listeners, &config.advertised_controller_listeners];
    if all.into_iter().flatten().any(|listener| listener.host.eq_ignore_ascii_case(host)) {
        return false;
    }
    // Binding succeeds only for a local address, so it serves as the test. No packet is sent.
    UdpSocket::bind((host, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}
