//! A node's parsed configuration file. All values are typed, each listener's security protocol is resolved, and the
//! constraints between settings have been checked.

use std::collections::BTreeMap;

use super::definition::{DefaultValue, Definition};
use super::error::ConfigError;
use super::listener::{
    Listener, ListenerSecurity, SecurityProtocol, Voter, parse_listeners, parse_security_map,
};
use super::listener::{parse_host_port, parse_voter};
use super::registry::{self, Scope, lookup};
use super::safe_defaults;
use super::static_rules;
use super::suggestion::did_you_mean;
use super::synonyms::of_broker_config;
use super::tables::kafka_44;
use super::topic_policy::TopicPolicy;
use super::unsupported::is_of_plugin;
use super::value::{Value, split_list};

const HEARTBEAT_INTERVAL: &str = "broker.heartbeat.interval.ms";
const SESSION_TIMEOUT: &str = "broker.session.timeout.ms";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    pub broker: bool,
    pub controller: bool,
}

/// A complete and valid configuration. A setting that is not in the file has its default value.
#[derive(Clone)]
pub struct StaticConfig {
    /// The values from the file. If the file sets `node.id` or `broker.id`, this contains both, with the same value.
    /// `barnabas.remote.url` adds `remote.log.storage.system.enable=true`.
    pub given: BTreeMap<String, String>,
    values: BTreeMap<&'static str, Value>,
    pub roles: Roles,
    pub node_id: i32,
    pub listeners: Vec<Listener>,
    /// The listeners that a broker advertises to clients. An empty host stands for the name of this host.
    pub advertised_listeners: Vec<Listener>,
    /// The controller listeners that are advertised to other nodes.
    pub advertised_controller_listeners: Vec<Listener>,
    pub controller_listener_names: Vec<String>,
    pub inter_broker_listener: String,
    pub listener_security: ListenerSecurity,
    pub voters: Vec<Voter>,
    pub bootstrap_servers: Vec<(String, u16)>,
    pub log_dirs: Vec<String>,
    /// The operator's rules for topics, which the controller enforces.
    pub topic_policy: TopicPolicy,
}

/// Shows no values, because some are passwords.
impl std::fmt::Debug for StaticConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.given.keys()).finish()
    }
}

impl StaticConfig {
    /// The replication factor of the topics of services. -1 lets the topics of a small cluster grow with it.
    pub fn service_replication_factor(&self) -> i16 {
        const OF_OFFSETS: &str = "offsets.topic.replication.factor";
        let controllers = self.voters.len().max(self.bootstrap_servers.len());
        let grows = safe_defaults::are_on(self.str(safe_defaults::DEFAULTS))
            && !self.is_given("default.replication.factor");
        if self.is_given(OF_OFFSETS) || self.roles.controller && controllers >= 3 {
            self.i32(OF_OFFSETS) as i16
        } else if grows {
            -1
        } else if self.roles.controller {
            controllers.max(1) as i16
        } else {
            safe_defaults::REPLICAS as i16
        }
    }

    /// Parses the values of a configuration file. Unknown names are not an error; [`unknown_names`] finds them.
    pub fn parse(given: &BTreeMap<String, String>) -> Result<StaticConfig, ConfigError> {
        let mut given = with_id_synonyms(given)?;
        if given.get("barnabas.remote.url").is_some_and(|url| !url.trim().is_empty()) {
            given.entry("remote.log.storage.system.enable".to_owned()).or_insert_with(|| "true".to_owned());
        }
        let values = parse_values(&given)?;
        let mut config = StaticConfig {
            given,
            values,
            roles: Roles::default(),
            node_id: 0,
            listeners: Vec::new(),
            advertised_listeners: Vec::new(),
            advertised_controller_listeners: Vec::new(),
            controller_listener_names: Vec::new(),
            inter_broker_listener: String::new(),
            listener_security: ListenerSecurity::new(),
            voters: Vec::new(),
            bootstrap_servers: Vec::new(),
            log_dirs: Vec::new(),
            topic_policy: TopicPolicy::default(),
        };
        config.resolve_identity();
        config.resolve_security()?;
        static_rules::check_values(&config)?;
        config.resolve_listeners()?;
        static_rules::check_roles(&config)?;
        static_rules::check_groups(&config)?;
        config.topic_policy = TopicPolicy::of(&config)?;
        Ok(config)
    }

    fn resolve_identity(&mut self) {
        let roles = self.list("process.roles");
        let has = |name: &str| roles.iter().any(|role| role == name);
        self.roles = Roles { broker: has("broker"), controller: has("controller") };
        self.node_id = self.i32("node.id");
        self.voters = self.list("controller.quorum.voters").iter().filter_map(|v| parse_voter(v)).collect();
        let servers = self.list("controller.quorum.bootstrap.servers");
        self.bootstrap_servers = servers.iter().filter_map(|server| parse_host_port(server)).collect();
        self.controller_listener_names =
            self.list("controller.listener.names").iter().map(|name| name.to_ascii_uppercase()).collect();
        self.log_dirs = match self.given.get("log.dirs") {
            Some(_) => self.list("log.dirs").to_vec(),
            None => self.list("log.dir").to_vec(),
        };
    }

    /// Determines the security protocol of each listener. Without `listener.security.protocol.map`, controller
    /// listeners use PLAINTEXT, unless a listener of this node is named SSL, SASL_PLAINTEXT or SASL_SSL.
    fn resolve_security(&mut self) -> Result<(), ConfigError> {
        let text = self.str("listener.security.protocol.map").unwrap_or_default().to_owned();
        let mut map = parse_security_map(&text)?;
        if !self.given.contains_key("listener.security.protocol.map") {
            let names = self.list("listeners").iter().filter_map(|listener| listener.split_once("://"));
            let secured = |name: &str| {
                let name = name.to_ascii_uppercase();
                matches!(SecurityProtocol::parse(&name), Some(p) if p != SecurityProtocol::Plaintext)
            };
            let any_secured = names.map(|(name, _)| name).any(secured)
                || self.controller_listener_names.iter().any(|name| secured(name));
            if !any_secured {
                for name in &self.controller_listener_names {
                    map.entry(name.clone()).or_insert(SecurityProtocol::Plaintext);
                }
            }
        }
        self.listener_security = map;
        self.inter_broker_listener = static_rules::inter_broker_listener(self)?;
        Ok(())
    }

    fn resolve_listeners(&mut self) -> Result<(), ConfigError> {
        self.listeners = parse_listeners("listeners", self.list("listeners"), &self.listener_security)?;
        let given = self.values.get("advertised.listeners").and_then(Value::as_list).map(<[String]>::to_vec);
        let advertised = match given {
            Some(items) => parse_listeners("advertised.listeners", &items, &self.listener_security)?,
            None => self.listeners.clone(),
        };
        let (controllers, brokers): (Vec<_>, Vec<_>) = advertised
            .into_iter()
            .partition(|listener| self.controller_listener_names.contains(&listener.name));
        self.advertised_listeners = brokers;
        let advertised_or_bound = |name: &String| {
            let advertised = controllers.iter().find(|listener| listener.name == *name);
            advertised.or_else(|| self.listeners.iter().find(|listener| listener.name == *name)).cloned()
        };
        self.advertised_controller_listeners =
            self.controller_listener_names.iter().filter_map(advertised_or_bound).collect();
        Ok(())
    }

    pub fn value(&self, name: &str) -> Option<&Value> {
        self.values.get(name)
    }

    /// Whether the file contains this setting.
    pub fn is_given(&self, name: &str) -> bool {
        self.given.contains_key(name)
    }

    /// # Panics
    /// If the tables have no integer config of this name with a default, which is a bug.
    pub fn i64(&self, name: &str) -> i64 {
        self.optional_i64(name).unwrap_or_else(|| panic!("{name} is not an integer config"))
    }

    /// # Panics
    /// In the same cases as [`StaticConfig::i64`], and if the value has more than 32 bits.
    pub fn i32(&self, name: &str) -> i32 {
        i32::try_from(self.i64(name)).unwrap_or_else(|_| panic!("{name} is not an INT config"))
    }

    /// The interval between heartbeats to the controller. If the session timeout is set below its default and the
    /// interval is not set, the default interval is scaled down by the same factor. Otherwise the session could expire
    /// between two heartbeats.
    pub fn heartbeat_interval_ms(&self) -> i64 {
        let interval = self.i64(HEARTBEAT_INTERVAL);
        if self.is_given(HEARTBEAT_INTERVAL) {
            return interval;
        }
        interval.min(self.i64(SESSION_TIMEOUT) * 2 / 9).max(1)
    }

    /// Returns a warning if the broker's heartbeat interval is more than half of its session timeout. Kafka logs the
    /// same warning.
    pub fn heartbeat_warning(&self) -> Option<String> {
        let (interval, session) = (self.heartbeat_interval_ms(), self.i64(SESSION_TIMEOUT));
        (interval * 2 > session).then(|| {
            format!(
                "{HEARTBEAT_INTERVAL} is {interval}, more than half of {SESSION_TIMEOUT} ({session}): a live broker may be \
                 fenced"
            )
        })
    }

    pub fn optional_i64(&self, name: &str) -> Option<i64> {
        self.values.get(name).and_then(Value::as_i64)
    }

    /// # Panics
    /// If the tables have no boolean config of this name.
    pub fn bool(&self, name: &str) -> bool {
        let value = self.values.get(name).and_then(Value::as_bool);
        value.unwrap_or_else(|| panic!("{name} is not a boolean config"))
    }

    /// The value of a list. Empty if the value is null.
    pub fn list(&self, name: &str) -> &[String] {
        self.values.get(name).and_then(Value::as_list).unwrap_or_default()
    }

    /// The value of a string, class or password. `None` if the value is null.
    pub fn str(&self, name: &str) -> Option<&str> {
        self.values.get(name).and_then(Value::as_str)
    }
}

/// Makes `node.id` and its old name `broker.id` agree, by copying whichever is set to the other.
fn with_id_synonyms(given: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>, ConfigError> {
    let mut all = given.clone();
    match (given.get("node.id"), given.get("broker.id")) {
        (Some(node), Some(broker)) if node != broker => {
            let message = "You must set `node.id` to the same value as `broker.id`.";
            return Err(ConfigError::about("node.id", message));
        }
        (Some(node), None) => drop(all.insert("broker.id".to_owned(), node.clone())),
        (None, Some(broker)) => drop(all.insert("node.id".to_owned(), broker.clone())),
        _ => {}
    }
    Ok(all)
}

fn parse_values(given: &BTreeMap<String, String>) -> Result<BTreeMap<&'static str, Value>, ConfigError> {
    let mut values = BTreeMap::new();
    for row in registry::all(Scope::Broker).filter(|row| !registry::is_dynamic_only(row.name)) {
        if let Some(value) = parse_value(row, given)? {
            values.insert(row.name, value);
        }
    }
    Ok(values)
}

fn parse_value(
    row: &'static Definition,
    given: &BTreeMap<String, String>,
) -> Result<Option<Value>, ConfigError> {
    let text = given.get(row.name).filter(|text| !kafka_44::is_invalid(row.name, text));
    match (text, row.default) {
        (Some(text), _) => row.parse(text).map(Some),
        (None, DefaultValue::Text(text)) => row.parse(text).map(Some),
        (None, DefaultValue::Null) => Ok(None),
        (None, DefaultValue::Required) => {
            let message =
                format!("Missing required configuration \"{}\" which has no default value.", row.name);
            Err(ConfigError::about(row.name, message))
        }
    }
}

/// Returns the unknown names, each with the known name that was probably meant.
pub fn unknown_names(given: &BTreeMap<String, String>) -> Vec<(String, Option<&'static str>)> {
    let is_known = |name: &String| {
        let plain = of_broker_config(name).iter().any(|name| lookup(Scope::Broker, name).is_some());
        plain || name.starts_with("config.providers.") || is_of_plugin(name)
    };
    given
        .keys()
        .filter(|name| !is_known(name))
        .map(|name| (name.clone(), did_you_mean(name, registry::all(Scope::Broker).map(|row| row.name))))
        .collect()
}

/// Parses a value in the form `host:number,…`, such as that of `max.connections.per.ip.overrides`.
pub(crate) fn parse_overrides(name: &str, text: &str) -> Result<BTreeMap<String, i32>, ConfigError> {
    let mut map = BTreeMap::new();
    for entry in split_list(text) {
        let parsed =
            entry.rsplit_once(':').and_then(|(host, count)| Some((host, count.trim().parse().ok()?)));
        let Some((host, count)) = parsed else {
            let message =
                format!("Error parsing configuration property '{name}': {entry} is not host:number");
            return Err(ConfigError::about(name, message));
        };
        map.insert(host.to_owned(), count);
    }
    Ok(map)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base() -> BTreeMap<String, String> {
        [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.quorum.voters", "1@localhost:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("log.dirs", "/tmp/x"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
    }

    #[test]
    fn files_are_validated_as_by_kafka() {
        let mut wrong = Vec::new();
        for line in include_str!("../../testdata/static-configs.tsv").lines().filter(|l| !l.starts_with('#'))
        {
            let mut fields = line.split('\t');
            let (changes, verdict, message) =
                (fields.next().unwrap(), fields.next().unwrap(), fields.next().unwrap_or(""));
            let mut given = base();
            for (name, value) in changes.split(';').filter_map(|change| change.split_once('=')) {
                match value {
                    "-" => drop(given.remove(name)),
                    value => drop(given.insert(name.to_owned(), value.to_owned())),
                }
            }
            let outcome = match StaticConfig::parse(&given) {
                Ok(_) => ("ok", String::new()),
                Err(error) => ("error", error.message),
            };
            if outcome != (verdict, message.to_owned()) {
                wrong.push(format!("{line}\n    ours: {outcome:?}"));
            }
        }
        assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
    }

    #[test]
    fn listeners_are_resolved() {
        let mut given = base();
        given.insert("advertised.listeners".to_owned(), "PLAINTEXT://a.example:19092".to_owned());
        let config = StaticConfig::parse(&given).unwrap();
        assert_eq!(config.advertised_listeners.len(), 1);
        assert_eq!(config.advertised_listeners[0].host, "a.example");
        assert_eq!(config.advertised_controller_listeners[0].port, 9093);
        assert_eq!(config.inter_broker_listener, "PLAINTEXT");
        assert_eq!(config.i32("num.partitions"), 1);
        assert_eq!(config.voters[0].id, 1);
    }

    #[test]
    fn heartbeats_come_often_enough_for_the_session() {
        for (changes, interval, warned) in [
            (&[][..], 2000, false),
            (&[("broker.session.timeout.ms", "300")], 66, false),
            (&[("broker.session.timeout.ms", "3")], 1, false),
            (&[("broker.session.timeout.ms", "60000")], 2000, false),
            (&[("broker.heartbeat.interval.ms", "4500")], 4500, false),
            (&[("broker.heartbeat.interval.ms", "4501")], 4501, true),
            (&[("broker.session.timeout.ms", "300"), ("broker.heartbeat.interval.ms", "2000")], 2000, true),
        ] {
            let mut given = base();
            given.extend(changes.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
            let config = StaticConfig::parse(&given).unwrap();
            assert_eq!(
                (config.heartbeat_interval_ms(), config.heartbeat_warning().is_some()),
                (interval, warned),
                "{changes:?}"
            );
        }
    }

    /// Barnabas 0.4.0 did not know these keys, so it started with any value.
    #[test]
    fn an_invalid_value_of_a_key_of_kafka_44_is_only_a_warning() {
        for (name, text) in [
            ("group.streams.num.warmup.replicas", "-1"),
            ("sasl.oauthbearer.allow.unverified.issuer", "yes"),
            ("max.decompressed.message.bytes", "0"),
            ("log.remote.copy.lag.ms", "1h"),
        ] {
            let mut given = base();
            given.insert(name.to_owned(), text.to_owned());
            let config = StaticConfig::parse(&given).unwrap();
            assert_eq!(config.value(name), StaticConfig::parse(&base()).unwrap().value(name));
            let ignored = crate::configs::unsupported::ignored(Scope::Broker, &given);
            assert_eq!(Vec::from_iter(ignored.into_values()), [[name]]);
        }
    }

    #[test]
    fn unknown_names_are_found() {
        let mut given = base();
        for name in
            ["listener", "listener.name.plaintext.sasl.jaas.config", "zookeeper.connect", "barnabas.shard"]
        {
            given.insert(name.to_owned(), "x".to_owned());
        }
        assert_eq!(
            unknown_names(&given),
            [
                ("barnabas.shard".to_owned(), Some("barnabas.shards")),
                ("listener".to_owned(), Some("listeners")),
                ("zookeeper.connect".to_owned(), None),
            ]
        );
    }
}
