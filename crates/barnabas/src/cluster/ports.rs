//! The ports of the consoles, registries and Connect workers whose settings leave the choice open. Nodes that start
//! together would race for them, so `cluster start` chooses them, and keeps them in `node-N.ports`.
//!
//! The properties files stay as they are, so a node can still move to another port when a program has taken its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use client::Properties;

use super::folder::{CONNECT, CONSOLE, Folder, Node, REGISTRY, Service};
use super::nodes::try_port;
use crate::services::read_properties;

const SERVICES: [Service; 3] = [CONSOLE, REGISTRY, CONNECT];
/// The services of a node that was just killed end a moment after it.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

pub struct Ports<'a> {
    folder: &'a Folder,
    /// By the node, and by the key of the listener.
    kept: BTreeMap<(u16, &'static str), u16>,
    /// The ports that the settings of any node name.
    configured: BTreeSet<u16>,
    release_deadline: Instant,
}

impl Ports<'_> {
    pub fn read<'a>(folder: &'a Folder, nodes: &[Node]) -> Ports<'a> {
        let mut kept = BTreeMap::new();
        let mut configured = BTreeSet::new();
        for &Node { id, .. } in nodes {
            let settings = settings(folder, id);
            for (_, addresses) in settings.iter().filter(|(key, _)| key.contains("listener")) {
                configured.extend(addresses.split(',').filter_map(port_of));
            }
            let stored = read_properties(&folder.ports(id)).unwrap_or_default();
            for service in SERVICES.iter().filter(|service| service.chooses_port(&settings)) {
                if let Some(port) = stored.get(service.listener_key).and_then(|address| port_of(address)) {
                    kept.insert((id, service.listener_key), port);
                }
            }
        }
        Ports { folder, kept, configured, release_deadline: Instant::now() + RELEASE_TIMEOUT }
    }

    /// The arguments that give a stopped node its ports.
    pub fn assign(&mut self, id: u16) -> Result<Vec<OsString>> {
        let mut arguments = Vec::new();
        let mut lines = String::new();
        let settings = settings(self.folder, id);
        for service in SERVICES.iter().filter(|service| service.chooses_port(&settings)) {
            let port = self.choose(id, service)?;
            let setting = format!("{}={}127.0.0.1:{port}", service.listener_key, service.scheme);
            lines.push_str(&format!("{setting}\n"));
            arguments.extend(["--override".into(), setting.into()]);
        }
        let path = self.folder.ports(id);
        fs::write(&path, lines).with_context(|| path.display().to_string())?;
        Ok(arguments)
    }

    /// Whether the end of a node's log says that one of its assigned ports was taken before the node could bind it.
    pub fn has_lost_race(&self, id: u16, log_end: &str) -> bool {
        let last_line = log_end.lines().last().unwrap_or_default();
        let mut ports = SERVICES.iter().filter_map(|service| self.kept.get(&(id, service.listener_key)));
        last_line.contains("cannot listen on") && ports.any(|port| last_line.contains(&format!(":{port}:")))
    }

    fn choose(&mut self, id: u16, service: &Service) -> Result<u16> {
        let earlier = self.kept.remove(&(id, service.listener_key));
        let port = match earlier {
            Some(port) if self.is_unclaimed(port) && self.becomes_free(port) => port,
            _ => self.first_free(service)?,
        };
        if let Some(earlier) = earlier.filter(|earlier| *earlier != port) {
            eprintln!("{} of node {id}: port {earlier} is taken, so it moves to port {port}.", service.name);
        }
        self.kept.insert((id, service.listener_key), port);
        Ok(port)
    }

    fn first_free(&self, service: &Service) -> Result<u16> {
        // Clients expect each kind of service at its usual port.
        let is_for_another =
            |port| port != service.first_port && SERVICES.iter().any(|other| other.first_port == port);
        let is_free =
            |port: &u16| !is_for_another(*port) && self.is_unclaimed(*port) && try_port(*port).is_ok();
        (service.first_port..=u16::MAX).find(is_free).context("there are no free ports")
    }

    fn is_unclaimed(&self, port: u16) -> bool {
        !self.configured.contains(&port) && self.kept.values().all(|kept| *kept != port)
    }

    fn becomes_free(&self, port: u16) -> bool {
        while try_port(port).is_err() {
            if Instant::now() > self.release_deadline {
                return false;
            }
            thread::sleep(Duration::from_millis(50));
        }
        true
    }
}

/// The node's file with the environment. If they are invalid, the node says why when it starts.
fn settings(folder: &Folder, id: u16) -> Properties {
    let given = crate::node::given(Some(&folder.properties(id)), &Default::default());
    given.map(|given| given.values()).unwrap_or_default()
}

fn port_of(address: &str) -> Option<u16> {
    address.trim().trim_end_matches('/').rsplit_once(':')?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_node_keeps_its_ports_while_they_are_free() {
        let path = std::env::temp_dir().join(format!("barnabas-kept-ports-{}", std::process::id()));
        let folder = Folder::new(path.clone());
        folder.create(2, 19092).unwrap();
        folder.add_service(1, &CONNECT).unwrap();
        let nodes = folder.nodes().unwrap();
        let assigned =
            |id| Ports::read(&folder, &nodes).assign(id).unwrap().join(" ".as_ref()).into_string().unwrap();

        let console = testkit::free_port();
        let worker = testkit::free_port();
        let stored = format!(
            "barnabas.console.listener=127.0.0.1:{console}\nconnect.listeners=http://127.0.0.1:{worker}\n"
        );
        fs::write(folder.ports(1), stored).unwrap();
        let of_console = format!("--override barnabas.console.listener=127.0.0.1:{console} ");
        let of_worker = format!("--override connect.listeners=http://127.0.0.1:{worker}");
        assert_eq!(assigned(1), format!("{of_console}{of_worker}"));
        // The second time, it reads the file that it has written.
        assert_eq!(assigned(1), format!("{of_console}{of_worker}"));

        let _other = TcpListener::bind(("127.0.0.1", console)).unwrap();
        let moved = assigned(1);
        assert!(!moved.contains(&of_console) && moved.ends_with(&of_worker), "{moved}");

        let edited = fs::read_to_string(folder.properties(2)).unwrap().replace("=auto", "=0.0.0.0:7000");
        fs::write(folder.properties(2), edited).unwrap();
        assert_eq!(assigned(2), "");
        fs::remove_dir_all(path).unwrap();
    }
}
