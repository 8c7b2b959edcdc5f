//! Refuses a node that would collide with another one, and options that its existing file contradicts. These checks
//! come before anything is written, so the corrected command works.

use cluster_jobs::BrokerStatus;

use super::new_file;
use super::node::{Node, identity};
use super::settings::{bracketed, is_loopback};
use crate::ToolExit;
use crate::connecting::key_values;
use crate::jobs::session::{Session, plain};

pub fn directories(node: &Node, cluster_id: &str) -> Result<(), ToolExit> {
    for directory in node.directories() {
        let identity = identity(directory);
        let other = |key: &str, own: &str| identity.get(key).filter(|value| *value != own);
        let owner = match (other("cluster.id", cluster_id), other("node.id", &node.id().to_string())) {
            (Some(cluster), _) => format!("another cluster, {cluster}"),
            (None, Some(id)) => format!("node {id}"),
            (None, None) => continue,
        };
        let remedy = remedy(node, "--data", "log.dirs");
        return Err(ToolExit::error(format!("The directory {directory} belongs to {owner}. {remedy}")));
    }
    Ok(())
}

pub fn address(node: &Node, brokers: &[BrokerStatus]) -> Result<(), ToolExit> {
    let remedy = remedy(node, "--port", "listeners");
    for other in brokers.iter().filter(|other| other.id != node.id()) {
        if let Some(address) = other.address.as_deref().filter(|address| is_advertised(node, address)) {
            return Err(ToolExit::error(format!("Broker {} has the address {address}. {remedy}", other.id)));
        }
    }
    // A node that has been formatted may be the one that listens.
    if node.directory_id().is_none()
        && let Some(port) = node.open_port()
    {
        return Err(ToolExit::error(format!("Another program listens on port {port}. {remedy}")));
    }
    Ok(())
}

/// Whether one of the node's listeners, also that of its controller, has this `host:port`.
pub fn is_advertised(node: &Node, address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':') else { return false };
    let mut listeners =
        node.config.advertised_listeners.iter().chain(&node.config.advertised_controller_listeners);
    listeners.any(|own| {
        let is_same_host = bracketed(&own.host) == host || is_loopback(&own.host) && is_loopback(host);
        is_same_host && port.parse() == Ok(own.port)
    })
}

fn remedy(node: &Node, option: &str, setting: &str) -> String {
    if node.new_files.is_empty() {
        format!("Change {setting} in {}.", node.file.display())
    } else {
        format!("Choose another with {option}.")
    }
}

/// The options that shape a new file may be repeated once it exists, if it has their values.
pub fn options(session: &mut Session<'_>, node: &Node) -> Result<(), ToolExit> {
    let parsed = session.parsed;
    let config = &node.config;
    let file = node.file.display();
    let has_host =
        |host: &str| config.advertised_listeners.iter().any(|one| bracketed(&one.host) == bracketed(host));
    let has_port = |port: u16| config.listeners.first().is_some_and(|one| one.port == port);
    let settings = key_values(&parsed.values("config"), false).map_err(plain)?;
    for (option, agrees) in [
        ("host", parsed.value("host")?.is_none_or(has_host)),
        ("port", new_file::port(parsed)?.is_none_or(has_port)),
        ("data", new_file::log_dirs(parsed, node.id())? == config.log_dirs.join(",")),
        ("rack", parsed.value("rack")? == config.str("broker.rack")),
        ("config", settings.iter().all(|(key, value)| config.given.get(key) == Some(value))),
    ] {
        if parsed.has(option) && !agrees {
            return Err(ToolExit::error(format!(
                "--{option} differs from {file}, which exists already. Edit that file, or delete it."
            )));
        }
    }
    for option in ["secrets", "ca-key"].into_iter().filter(|option| parsed.has(option)) {
        session.line.note(&format!("--{option} has no effect, because {file} exists already."));
    }
    Ok(())
}
