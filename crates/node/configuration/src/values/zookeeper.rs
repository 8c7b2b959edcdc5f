//! Files that were written for a Kafka with ZooKeeper. Such a file is refused with the changes that make it a single
//! node's, and `--single-node` makes the same changes. They are never made unasked, because the three files of one
//! cluster would become three clusters.

use std::path::Path;

use super::defaults::{ADVERTISED, Address, BOOTSTRAP_SERVERS, LISTENERS, PROTOCOL_MAP, ROLES, next_port};
use super::{ConfigurationValues, Invalid, ValueSource};
use crate::example_commands::{program, quoted};

const FLAG: ValueSource = ValueSource::Flag("--single-node");
/// Keys whose values move into `node.id` and the listeners.
pub(crate) const REPLACED: [&str; 5] =
    ["broker.id", "host.name", "port", "advertised.host.name", "advertised.port"];

struct Changes {
    remove: Vec<String>,
    set: Vec<(&'static str, String)>,
}

impl ConfigurationValues {
    /// Applies `--single-node`. This must run after every source has been added.
    pub fn make_single_node(&mut self) -> Result<(), Invalid> {
        if self.values.contains_key(ROLES) {
            let message =
                format!("{FLAG} is for a file that was written for ZooKeeper, and so has no {ROLES}");
            return Err(self.invalid(ROLES, message));
        }
        let Changes { remove, set } = self.single_node_changes();
        self.values.retain(|key, _| !remove.contains(key));
        self.values.extend(set.into_iter().map(|(key, value)| (key.to_owned(), (value, FLAG))));
        Ok(())
    }

    /// Refuses a configuration that was written for a ZooKeeper-based Kafka (before version 4), or for ZooKeeper
    /// itself.
    pub(crate) fn refuse_zookeeper(&self) -> Result<(), Invalid> {
        let is_given = |key: &str| self.values.contains_key(key);
        if is_given(ROLES) {
            return Ok(());
        }
        if is_given("zookeeper.connect") {
            return Err(self.invalid("zookeeper.connect", self.zookeeper_advice()));
        }
        if is_given("clientPort") || is_given("dataDir") || self.source.ends_with("zookeeper.properties") {
            let message = format!(
                "this file is for ZooKeeper, and there is no ZooKeeper any more: the nodes store the cluster's metadata \
                 themselves. Start a node with server.properties instead, or without a file: {} server",
                program()
            );
            return Err(Invalid { place: self.source.clone(), message });
        }
        Ok(())
    }

    fn zookeeper_advice(&self) -> String {
        let Changes { remove, set } = self.single_node_changes();
        let program = program();
        let mut text = "zookeeper.connect: ZooKeeper is no longer supported.".to_owned();
        if matches!(self.place("zookeeper.connect"), Some(ValueSource::File(..))) {
            let file = quoted(Path::new(&self.source));
            text += &format!(" To run this file as a single node:\n  {program} server {file} --single-node");
        }
        text += "\nFor a single node without that flag, remove:\n";
        let replaced = set.iter().map(|(key, _)| *key).filter(|key| self.values.contains_key(*key));
        for key in remove.iter().map(String::as_str).chain(replaced) {
            text += &format!("  {key} ({})\n", self.place_text(Some(key)));
        }
        text += "and add:\n";
        for (key, value) in &set {
            text += &format!("  {key}={value}\n");
        }
        text + &format!(
            "Each such node is a cluster of its own. For several nodes, see: {program} cluster --help. Data from a \
             cluster with ZooKeeper must be migrated with Kafka 3.9 first"
        )
    }

    /// The listener and the advertised listener that the keys from before `listeners` describe.
    pub(crate) fn listener_of_host_and_port(&self) -> (String, Option<String>) {
        let host = self.filled("host.name").unwrap_or_default();
        let port = self.filled("port").unwrap_or("9092");
        let advertised_host = self.filled("advertised.host.name");
        let advertised_port = self.filled("advertised.port");
        let advertised =
            format!("PLAINTEXT://{}:{}", advertised_host.unwrap_or(host), advertised_port.unwrap_or(port));
        let is_advertised = advertised_host.or(advertised_port).is_some();
        (format!("PLAINTEXT://{host}:{port}"), is_advertised.then_some(advertised))
    }

    fn single_node_changes(&self) -> Changes {
        let value = |key: &str| self.filled(key);
        // With -1, ZooKeeper generated an id.
        let id = value("node.id").or(value("broker.id")).filter(|id| *id != "-1").unwrap_or("1");
        let (listener, advertised) = self.listener_of_host_and_port();
        let clients = value(LISTENERS).map_or(listener, str::to_owned);
        let addresses: Vec<Address<'_>> = clients.split(',').filter_map(Address::parse).collect();
        let controller = format!("localhost:{}", next_port(&addresses));
        let mut set = vec![
            (ROLES, "broker,controller".to_owned()),
            ("node.id", id.to_owned()),
            (LISTENERS, format!("{clients},CONTROLLER://{controller}")),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            (BOOTSTRAP_SERVERS, controller),
        ];
        if value(ADVERTISED).is_none() {
            set.extend(advertised.map(|listener| (ADVERTISED, listener)));
        }
        // Kafka maps a controller's listener to PLAINTEXT by default only if no listener is secured.
        if let Some(map) = value(PROTOCOL_MAP) {
            set.push((PROTOCOL_MAP, format!("{map},CONTROLLER:PLAINTEXT")));
        } else if addresses.iter().any(|address| address.name != "PLAINTEXT") {
            let own: String = addresses.iter().map(|address| format!("{0}:{0},", address.name)).collect();
            set.push((PROTOCOL_MAP, format!("{own}CONTROLLER:PLAINTEXT")));
        }
        let is_obsolete = |key: &&String| key.starts_with("zookeeper.") || REPLACED.contains(&key.as_str());
        Changes { remove: self.values.keys().filter(is_obsolete).cloned().collect(), set }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> ConfigurationValues {
        ConfigurationValues::file(Path::new("f"), text.as_bytes()).unwrap()
    }

    #[test]
    fn the_advice_and_the_flag_give_the_same_valid_node() {
        for (lines, id, port, advertised) in [
            ("broker.id=0\nzookeeper.connection.timeout.ms=18000", 0, 9092, None),
            ("broker.id=-1\nport=9095\nadvertised.host.name=one", 1, 9095, Some("one")),
            ("listeners=PLAINTEXT://:9093\nadvertised.listeners=PLAINTEXT://two:9093", 1, 9093, Some("two")),
            ("listeners=PLAINTEXT://:1,SSL://:2", 1, 1, None),
            (
                "listeners=IN://:1\ninter.broker.listener.name=IN\nlistener.security.protocol.map=IN:PLAINTEXT",
                1,
                1,
                None,
            ),
        ] {
            let text = format!("zookeeper.connect=localhost:2181\n{lines}\n");
            let advice = file(&text).check().unwrap_err().to_string();
            assert!(advice.starts_with("f:1: zookeeper.connect: "), "{advice}");
            assert!(advice.contains(" server f --single-node\n"), "{advice}");
            let kept = text.lines().zip(1..).filter(|(_, number)| !advice.contains(&format!("(f:{number})")));
            let added = advice.lines().filter(|line| line.starts_with("  ") && line.contains('='));
            let edited: Vec<&str> = kept.map(|(line, _)| line).chain(added).collect();

            let mut given = file(&text);
            given.make_single_node().unwrap();
            assert_eq!(given.values(), file(&edited.join("\n")).values(), "{advice}");
            let config = given.check().unwrap();
            assert_eq!((config.node_id, config.listeners[0].port), (id, port), "{lines}");
            assert!(advertised.is_none_or(|host| config.advertised_listeners[0].host == host), "{lines}");
            assert!(crate::is_only_controller(&config), "{lines}");
        }
    }

    #[test]
    fn the_flag_does_not_split_a_node_off_its_quorum() {
        let refusal = file("process.roles=broker").make_single_node().unwrap_err().to_string();
        assert!(refusal.starts_with("f:1: --single-node is for a file that was written for"), "{refusal}");
    }
}
