//! The built-in configuration of a node that is started without a file. If the environment or `--override` sets
//! `listeners`, the related settings are derived from that value, so changing `listeners` alone is enough to start on
//! another port.

use std::path::Path;

use super::{ConfigurationValues, ValueSource};

pub const LISTENERS: &str = "listeners";
pub const ADVERTISED: &str = "advertised.listeners";
pub const CONTROLLER_NAMES: &str = "controller.listener.names";
pub const VOTERS: &str = "controller.quorum.voters";
pub const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
pub const ROLES: &str = "process.roles";
pub const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const CLIENTS: &str = "PLAINTEXT://localhost:9092";

/// One entry of `listeners`.
#[derive(Clone, Copy, Debug)]
pub struct Address<'a> {
    pub name: &'a str,
    /// The host name or IP address. An IPv6 address keeps its brackets.
    pub host: &'a str,
    pub port: u16,
}

impl<'a> Address<'a> {
    pub fn parse(text: &'a str) -> Option<Address<'a>> {
        let (name, address) = text.trim().split_once("://")?;
        let (host, port) = address.rsplit_once(':')?;
        Some(Address { name, host, port: port.parse().ok()? })
    }

    /// The address to advertise for this listener. A node without a configuration file is meant for clients on the same
    /// machine, so wildcard addresses are advertised as 127.0.0.1. So is `localhost`, which could otherwise also
    /// resolve to `::1`.
    fn advertised(&self) -> String {
        let host = match self.host {
            "" | "localhost" | "0.0.0.0" | "[::]" => "127.0.0.1",
            host => host,
        };
        format!("{}://{host}:{}", self.name, self.port)
    }
}

impl ConfigurationValues {
    /// The configuration of a single node that only this machine can reach. Its data is stored under `data`.
    pub fn standard(data: &Path) -> ConfigurationValues {
        let mut given = ConfigurationValues {
            source: ValueSource::Default.to_string(),
            is_built_in: true,
            ..ConfigurationValues::default()
        };
        let data = data.display().to_string();
        for (key, value) in [
            (ROLES, "broker,controller"),
            ("node.id", "1"),
            (BOOTSTRAP_SERVERS, "localhost:9093"),
            (CONTROLLER_NAMES, "CONTROLLER"),
            ("log.dirs", data.as_str()),
            // Do not delay a new group's first rebalance to wait for more members, so that the first consumer gets
            // records immediately.
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.streams.initial.rebalance.delay.ms", "0"),
            ("barnabas.metrics.listener", "127.0.0.1:9464"),
            ("barnabas.console.listener", "auto"),
        ] {
            given.set_default(key, value.to_owned());
        }
        given.derive_listeners();
        given
    }

    /// Derives the defaults that depend on `listeners`, if the node has no configuration file. Explicitly set values
    /// are kept, except that a controller listener is added to `listeners` if it has none. Does nothing if `listeners`
    /// is invalid, because `check` reports that error.
    pub(super) fn derive_listeners(&mut self) {
        if !self.is_built_in {
            return;
        }
        let values = self.values();
        let value = |key: &str| values.get(key).map_or("", String::as_str);
        let has_role = |role: &str| value(ROLES).split(',').any(|one| one.trim() == role);
        let text = if self.is_default(LISTENERS) { CLIENTS } else { value(LISTENERS) };
        let Some(mut listeners) = text.split(',').map(Address::parse).collect::<Option<Vec<_>>>() else {
            return;
        };
        let name = value(CONTROLLER_NAMES).split(',').next().unwrap_or_default().trim();
        if has_role("controller") && !name.is_empty() {
            let own = listeners.iter().find(|listener| listener.name.eq_ignore_ascii_case(name)).copied();
            let Address { host, port, .. } = own.unwrap_or_else(|| {
                let added = Address { name, host: "localhost", port: next_port(&listeners) };
                listeners.push(added);
                added
            });
            let host = if matches!(host, "" | "0.0.0.0" | "[::]") { "localhost" } else { host };
            self.set_default(BOOTSTRAP_SERVERS, format!("{host}:{port}"));
        }
        let entry =
            |listener: &Address<'_>| format!("{}://{}:{}", listener.name, listener.host, listener.port);
        let all = listeners.iter().map(entry).collect::<Vec<_>>().join(",");
        let advertised: Vec<String> = listeners.iter().map(Address::advertised).collect();
        match self.values.get_mut(LISTENERS) {
            Some((text, place)) if *place != ValueSource::Default => *text = all,
            _ => self.set_default(LISTENERS, all),
        }
        self.set_default(ADVERTISED, advertised.join(","));
    }

    /// Whether `key` is unset or still has its built-in value, meaning that neither the environment nor `--override`
    /// has set it.
    fn is_default(&self, key: &str) -> bool {
        self.values.get(key).is_none_or(|(_, place)| *place == ValueSource::Default)
    }

    fn set_default(&mut self, key: &str, value: String) {
        if self.is_default(key) {
            self.values.insert(key.to_owned(), (value, ValueSource::Default));
        }
    }
}

/// Returns the first port after the last listener's port that is not used by any listener. Returns 0 if the last
/// listener has port 0, which lets the system choose.
pub fn next_port(listeners: &[Address<'_>]) -> u16 {
    let last = listeners.last().map_or(0, |listener| listener.port);
    let is_free = |port: &u16| !listeners.iter().any(|listener| listener.port == *port);
    match last {
        0 => 0,
        last => (last..=u16::MAX).chain((1..last).rev()).find(is_free).unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies `overrides` to the built-in configuration. Returns the resulting `listeners`, `advertised.listeners` and
    /// `controller.quorum.bootstrap.servers`.
    fn derived(overrides: &[&str]) -> [String; 3] {
        let mut given = ConfigurationValues::standard(Path::new("/d"));
        overrides.iter().for_each(|text| given.add_override(text).unwrap());
        given.resolve().unwrap();
        given.check().unwrap();
        let values = given.values();
        [LISTENERS, ADVERTISED, BOOTSTRAP_SERVERS].map(|key| values.get(key).cloned().unwrap_or_default())
    }

    #[test]
    fn defaults_follow_the_listeners() {
        for (overrides, listeners, advertised, controllers) in [
            (
                &[][..],
                "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
                "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
                "localhost:9093",
            ),
            (
                &["listeners=PLAINTEXT://127.0.0.1:22092"],
                "PLAINTEXT://127.0.0.1:22092,CONTROLLER://localhost:22093",
                "PLAINTEXT://127.0.0.1:22092,CONTROLLER://127.0.0.1:22093",
                "localhost:22093",
            ),
            (
                &["listeners=controller://[::1]:7, PLAINTEXT://localhost:8"],
                "controller://[::1]:7,PLAINTEXT://localhost:8",
                "controller://[::1]:7,PLAINTEXT://127.0.0.1:8",
                "[::1]:7",
            ),
            (
                &["listeners=PLAINTEXT://:65535"],
                "PLAINTEXT://:65535,CONTROLLER://localhost:65534",
                "PLAINTEXT://127.0.0.1:65535,CONTROLLER://127.0.0.1:65534",
                "localhost:65534",
            ),
            (
                &["listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://10.0.0.7:9093"],
                "PLAINTEXT://0.0.0.0:9092,CONTROLLER://10.0.0.7:9093",
                "PLAINTEXT://127.0.0.1:9092,CONTROLLER://10.0.0.7:9093",
                "10.0.0.7:9093",
            ),
            (
                &["listeners=PLAINTEXT://:1,CONTROLLER://:2", "advertised.listeners=PLAINTEXT://a.example:3"],
                "PLAINTEXT://:1,CONTROLLER://:2",
                "PLAINTEXT://a.example:3",
                "localhost:2",
            ),
            (
                &["listeners=PLAINTEXT://localhost:0"],
                "PLAINTEXT://localhost:0,CONTROLLER://localhost:0",
                "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
                "localhost:0",
            ),
            (
                &["controller.listener.names=C"],
                "PLAINTEXT://localhost:9092,C://localhost:9093",
                "PLAINTEXT://127.0.0.1:9092,C://127.0.0.1:9093",
                "localhost:9093",
            ),
            (
                &["process.roles=broker", "controller.quorum.bootstrap.servers=c:9093"],
                "PLAINTEXT://localhost:9092",
                "PLAINTEXT://127.0.0.1:9092",
                "c:9093",
            ),
        ] {
            assert_eq!(derived(overrides), [listeners, advertised, controllers], "{overrides:?}");
        }
    }

    #[test]
    fn an_environment_variable_moves_the_node_too() {
        let mut given = ConfigurationValues::standard(Path::new("/d"));
        given.add_environment([("KAFKA_LISTENERS".to_owned(), "PLAINTEXT://localhost:3".to_owned())]);
        given.resolve().unwrap();
        let config = given.check().unwrap();
        assert_eq!(config.advertised_listeners[0].port, 3);
        assert!(crate::is_only_controller(&config));
        // A bootstrap server on another host is a different controller, even if it has the same port.
        let mut joining = config.clone();
        joining.bootstrap_servers[0].0 = "203.0.113.7".into();
        assert!(!crate::is_only_controller(&joining));
    }
}
