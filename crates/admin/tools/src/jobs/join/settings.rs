//! Derives the properties of a new node from those of a broker that runs. What belongs to that broker's machine is
//! replaced or left out. Brokers never reveal passwords, so those come from the operator.

use std::collections::BTreeMap;
use std::net::IpAddr;

use client::Properties;

use crate::ToolExit;

/// Each node has its own value of these.
const OWN_KEYS: [&str; 13] = [
    "node.id",
    "broker.id",
    "process.roles",
    "broker.rack",
    "listeners",
    "advertised.listeners",
    "early.start.listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "cordoned.log.dirs",
    "controller.quorum.auto.join.enable",
    "barnabas.shards",
];
/// Services, and what reads or writes files of the other machine. The values that a broker shows are resolved already.
const LOCAL_PREFIXES: [&str; 8] = [
    "barnabas.alerts.",
    "barnabas.audit.file",
    "barnabas.connect.",
    "barnabas.console.",
    "barnabas.metrics.",
    "barnabas.schema.registry.",
    "config.providers",
    "connect.",
];

/// The settings in the file of a running broker. The value of a password is `None`.
pub type Template = BTreeMap<String, Option<String>>;

#[derive(Clone, Debug, Default)]
pub struct NewNode {
    pub id: i32,
    pub host: String,
    /// The port of the first listener. The others follow it.
    pub port: Option<u16>,
    /// The ports of the broker and the controller that the node replaces.
    pub old_port: Option<u16>,
    pub old_controller_port: Option<u16>,
    pub rack: Option<String>,
    pub log_dirs: String,
    pub is_controller: bool,
    pub is_only_controller: bool,
    /// The controllers of a dynamic quorum.
    pub quorum_servers: Option<String>,
}

pub struct Derived {
    pub properties: Properties,
    /// The keys that the operator still has to give.
    pub missing: Vec<String>,
    /// The settings of the other broker that the new one does without.
    pub left_out: Vec<String>,
}

struct Listener<'a> {
    name: &'a str,
    host: &'a str,
    port: u16,
}

fn parse_listeners(text: &str) -> impl Iterator<Item = Listener<'_>> {
    text.split(',').filter_map(|entry| {
        let (name, address) = entry.trim().split_once("://")?;
        let (host, port) = address.rsplit_once(':')?;
        Some(Listener { name, host, port: port.parse().ok()? })
    })
}

pub fn is_loopback(host: &str) -> bool {
    host == "localhost"
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

pub fn bracketed(host: &str) -> String {
    if host.contains(':') && !host.starts_with('[') { format!("[{host}]") } else { host.to_owned() }
}

/// A key store names the host of its node, so no other node can use it.
pub fn is_key_store(key: &str) -> bool {
    key.contains("ssl.keystore.") && !key.ends_with(".type") || key.ends_with("ssl.key.password")
}

/// `is_free` says whether nothing listens on a port of this machine.
pub fn derive(
    template: &Template,
    node: &NewNode,
    is_free: impl Fn(u16) -> bool,
) -> Result<Derived, ToolExit> {
    let mut derived = Derived { properties: Properties::new(), missing: Vec::new(), left_out: Vec::new() };
    for (key, value) in template.iter().filter(|(key, _)| !OWN_KEYS.contains(&key.as_str())) {
        match value {
            _ if LOCAL_PREFIXES.iter().any(|prefix| key.starts_with(prefix)) => {
                derived.left_out.push(key.clone())
            }
            Some(value) if !is_key_store(key) => drop(derived.properties.insert(key.clone(), value.clone())),
            _ => derived.missing.push(key.clone()),
        }
    }
    let properties = &mut derived.properties;
    if let Some(servers) = &node.quorum_servers {
        properties.remove("controller.quorum.voters");
        properties.insert("controller.quorum.bootstrap.servers".to_owned(), servers.clone());
    }
    let (listeners, advertised) = listeners(template, node, is_free)?;
    let roles = match (node.is_only_controller, node.is_controller) {
        (true, _) => "controller",
        (false, true) => "broker,controller",
        (false, false) => "broker",
    };
    for (key, value) in [
        ("node.id", node.id.to_string()),
        ("process.roles", roles.to_owned()),
        ("log.dirs", node.log_dirs.clone()),
        ("listeners", listeners),
        ("advertised.listeners", advertised),
    ] {
        properties.insert(key.to_owned(), value);
    }
    properties.extend(node.rack.clone().map(|rack| ("broker.rack".to_owned(), rack)));
    Ok(derived)
}

/// The values of `listeners` and `advertised.listeners`.
fn listeners(
    template: &Template,
    node: &NewNode,
    is_free: impl Fn(u16) -> bool,
) -> Result<(String, String), ToolExit> {
    let value = |key: &str| template.get(key).and_then(Option::as_deref);
    let controller_names =
        Vec::from_iter(value("controller.listener.names").unwrap_or_default().split(',').map(str::trim));
    let is_of_controller = |name: &str| controller_names.iter().any(|other| other.eq_ignore_ascii_case(name));
    let all = parse_listeners(value("listeners").unwrap_or("PLAINTEXT://:9092"));
    let (of_controller, mut wanted): (Vec<_>, Vec<_>) = all.partition(|one| is_of_controller(one.name));
    // With several listeners, the old port may be that of any of them.
    let old_port = if wanted.len() == 1 { node.old_port } else { None };
    if node.is_only_controller {
        wanted.clear();
    }
    let mut fixed_port = None;
    if node.is_controller {
        let other = Listener { name: controller_names[0], host: "", port: 9093 };
        wanted.push(of_controller.into_iter().next().unwrap_or(other));
        // The other voters of a static quorum have this node's address in their files.
        let voters =
            value("controller.quorum.voters").filter(|_| node.quorum_servers.is_none()).unwrap_or_default();
        let own = voters.split(',').find_map(|voter| voter.trim().strip_prefix(&format!("{}@", node.id)));
        fixed_port = own.and_then(|address| address.rsplit_once(':')?.1.parse::<u16>().ok());
    }
    let host = bracketed(&node.host);
    let mut ports = Vec::from_iter(fixed_port);
    let mut bound = Vec::new();
    let mut advertised = Vec::new();
    for (position, listener) in wanted.iter().enumerate() {
        let old_port = if is_of_controller(listener.name) { node.old_controller_port } else { old_port };
        let port = match (fixed_port.filter(|_| is_of_controller(listener.name)), node.port) {
            (Some(port), _) => Some(port),
            (None, Some(port)) if position == 0 => Some(port),
            (None, first) => (first.or(old_port).unwrap_or(listener.port).max(1)..=u16::MAX)
                .find(|port| !ports.contains(port) && is_free(*port)),
        };
        let port = port.ok_or_else(|| ToolExit::error("No port is free. Choose a lower --port."))?;
        ports.push(port);
        // A listener that the other broker keeps to its own machine must not become public here.
        let (bound_host, advertised_host) = match listener.host {
            _ if is_loopback(&host) => (host.as_str(), host.as_str()),
            own if is_loopback(own) => (own, own),
            "" | "0.0.0.0" | "[::]" => (listener.host, host.as_str()),
            _ => (host.as_str(), host.as_str()),
        };
        bound.push(format!("{}://{bound_host}:{port}", listener.name));
        advertised.push(format!("{}://{advertised_host}:{port}", listener.name));
    }
    Ok((bound.join(","), advertised.join(",")))
}

/// The lines of a properties file. Java's own format would escape every colon, which is hard to read.
pub fn to_text(properties: &Properties) -> String {
    let is_plain =
        |text: &str| text.chars().all(|c| matches!(c, ' '..='~') && c != '\\') && text.trim() == text;
    let mut text = String::new();
    for (key, value) in properties {
        if is_plain(value) && key.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c)) {
            text += &format!("{key}={value}\n");
        } else {
            text += &text::properties::write([(key.as_str(), value.as_str())]);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn template(text: &str) -> Template {
        let entry = |entry: &str| {
            entry
                .split_once('=')
                .map_or((entry.into(), None), |(key, value)| (key.into(), Some(value.into())))
        };
        format!("controller.listener.names=C {text}").split(' ').map(entry).collect()
    }

    fn node(host: &str) -> NewNode {
        NewNode { id: 4, host: host.to_owned(), log_dirs: "/d".to_owned(), ..NewNode::default() }
    }

    #[test]
    fn listeners_follow_those_of_the_other_broker() {
        let voter = NewNode { is_controller: true, port: Some(70), ..node("h") };
        let successor =
            NewNode { port: None, old_port: Some(30), old_controller_port: Some(40), ..voter.clone() };
        for (text, node, bound, advertised) in [
            ("listeners=A://:10,C://:11", successor, "A://:30,C://:40", "A://h:30,C://h:40"),
            ("listeners=A://:10,C://:11", node("h"), "A://:10", "A://h:10"),
            (
                "listeners=A://old:10,B://127.0.0.1:12",
                node("::2"),
                "A://[::2]:10,B://127.0.0.1:12",
                "A://[::2]:10,B://127.0.0.1:12",
            ),
            (
                "listeners=A://:20,B://:21",
                node("localhost"),
                "A://localhost:22,B://localhost:23",
                "A://localhost:22,B://localhost:23",
            ),
            ("listeners=C://:11,A://:10", voter.clone(), "A://:70,C://:71", "A://h:70,C://h:71"),
            (
                "listeners=A://:10 controller.quorum.voters=14@x:1,4@h:55",
                voter,
                "A://:70,C://:55",
                "A://h:70,C://h:55",
            ),
        ] {
            let properties =
                derive(&template(text), &node, |port| ![20, 21].contains(&port)).unwrap().properties;
            assert_eq!(
                [&properties["listeners"], &properties["advertised.listeners"]],
                [bound, advertised],
                "{text}"
            );
        }
    }

    #[test]
    fn only_the_settings_of_the_whole_cluster_are_copied() {
        let text = "node.id=1 broker.rack=x num.partitions=3 ssl.keystore.type=PEM ssl.keystore.location=/k sasl.jaas.config \
                    barnabas.audit.file=/a controller.quorum.voters=1@a:1";
        let node = NewNode { quorum_servers: Some("b:2".to_owned()), ..node("h") };
        let derived = derive(&template(text), &node, |_| true).unwrap();
        assert_eq!(derived.missing, ["sasl.jaas.config", "ssl.keystore.location"]);
        assert_eq!(derived.left_out, ["barnabas.audit.file"]);
        let expected = "advertised.listeners=PLAINTEXT://h:9092 controller.listener.names=C controller.quorum.bootstrap.servers=b:2 \
                        listeners=PLAINTEXT://:9092 log.dirs=/d node.id=4 num.partitions=3 process.roles=broker ssl.keystore.type=PEM ";
        assert_eq!(to_text(&derived.properties).replace('\n', " "), expected);
    }

    #[test]
    fn any_value_is_read_back_unchanged() {
        let properties = Properties::from(
            [("a b", "x"), ("c", " é\n\\"), ("d", "u=\"v\"; #")]
                .map(|(key, value)| (key.into(), value.into())),
        );
        assert_eq!(client::parse_properties(to_text(&properties).as_bytes()).unwrap(), properties);
    }
}
