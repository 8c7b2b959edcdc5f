//! The nodes of a secured cluster, their addresses, and where their files go.
//!
//! With one host, the folder has the layout of `barnabas cluster`, and the properties have absolute paths. With several
//! hosts, each has a folder of its own that is moved to its machine, so its properties have relative paths.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};

/// Every node is a controller, and a larger quorum only gets slower.
pub const NODES_MAX: u16 = 7;

pub const ADMIN_FILE: &str = "admin.properties";
pub const AUTHORITY_FILE: &str = "ca.pem";
pub const AUTHORITY_KEY_FILE: &str = "ca.key";

pub struct Plan {
    /// Absolute.
    pub folder: PathBuf,
    /// Never empty.
    pub nodes: Vec<Node>,
    pub is_on_one_machine: bool,
}

pub struct Node {
    pub id: u16,
    /// In lower case, without brackets.
    pub host: String,
    /// The port for clients. The controller has the next one.
    pub port: u16,
    /// The folder with the node's files, on this machine.
    pub folder: PathBuf,
}

impl Plan {
    pub fn new(folder: &Path, hosts: &[String], count: Option<u16>, first_port: u16) -> Result<Plan> {
        let hosts: Vec<String> = hosts.iter().map(|host| checked_host(host)).collect::<Result<_>>()?;
        let count = node_count(&hosts, count)?;
        let folder = std::path::absolute(folder).context("--folder needs a path")?;
        // `log.dirs` is a list, and properties are text.
        let is_usable = folder.to_str().is_some_and(|path| !path.contains(','));
        ensure!(is_usable, "{} has a comma or is not UTF-8. Choose another --folder", folder.display());
        let is_on_one_machine = hosts.len() == 1;
        let node = |(id, host): (u16, &String)| {
            let port = first_port.saturating_add(if is_on_one_machine { (id - 1) * 2 } else { 0 });
            ensure!(port < u16::MAX, "there is no port above 65535. Choose a lower --port");
            let folder =
                if is_on_one_machine { folder.clone() } else { folder.join(format!("barnabas-{id}")) };
            Ok(Node { id, host: host.clone(), port, folder })
        };
        let nodes = (1..=count).zip(hosts.iter().cycle()).map(node).collect::<Result<_>>()?;
        Ok(Plan { folder, nodes, is_on_one_machine })
    }

    /// The path of one of a node's files, as its properties name it.
    pub fn path_in_properties(&self, name: &str) -> String {
        if self.is_on_one_machine { self.folder.join(name).display().to_string() } else { name.to_owned() }
    }

    pub fn bootstrap_servers(&self) -> String {
        self.nodes.iter().map(Node::address).collect::<Vec<_>>().join(",")
    }
}

impl Node {
    pub fn properties_name(&self) -> String {
        format!("node-{}.properties", self.id)
    }

    pub fn key_store_name(&self) -> String {
        format!("node-{}.pem", self.id)
    }

    pub fn data_name(&self) -> String {
        format!("node-{}", self.id)
    }

    /// The host, in brackets if it is an IPv6 address.
    pub fn bracketed_host(&self) -> String {
        if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() }
    }

    pub fn address(&self) -> String {
        format!("{}:{}", self.bracketed_host(), self.port)
    }

    pub fn controller_address(&self) -> String {
        format!("{}:{}", self.bracketed_host(), self.port + 1)
    }

    pub fn is_on_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    }
}

fn checked_host(given: &str) -> Result<String> {
    let Ok(name) = tls::server_name(text::trim(given)) else {
        bail!("--host '{given}' is neither a DNS name nor an IP address. A port belongs in --port");
    };
    let host = name.to_str().trim_end_matches('.').to_ascii_lowercase();
    if host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified()) {
        bail!(
            "clients cannot connect to {host}. Give --host the name or address that they use for this machine"
        );
    }
    Ok(host)
}

fn node_count(hosts: &[String], count: Option<u16>) -> Result<u16> {
    let repeated = hosts.iter().enumerate().find(|(at, host)| hosts[..*at].contains(host));
    if let Some((_, host)) = repeated {
        bail!("--host {host} is given twice. For several nodes on one machine, give it once and add --nodes");
    }
    match (u16::try_from(hosts.len()).unwrap_or(u16::MAX), count) {
        (1, Some(count)) => Ok(count),
        (hosts, Some(count)) if hosts != count => {
            bail!("{hosts} hosts make {hosts} nodes, not {count}. Leave out --nodes, or give only one --host")
        }
        (hosts, _) if hosts > NODES_MAX => {
            bail!(
                "every node is a controller, so give at most {NODES_MAX} hosts. More brokers can join later"
            )
        }
        (hosts, _) => Ok(hosts),
    }
}
