//! Reads and checks a node's configuration. Values come from the file, then from the environment, then from
//! `--override`; a later source overrides an earlier one. Every error names the value's source, the key and the allowed
//! values.

pub(crate) mod defaults;
pub(crate) mod environment;
mod explain;
mod flags;
mod java_monitoring;
mod likely_mistakes;
mod log_dir_names;
mod open_listeners;
mod resolve_values;
pub mod secrets;
mod shared_ports;
pub(crate) mod zookeeper;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use metadata::configs::{Scope, StaticConfig, lookup, unknown_names, unsupported};
use text::properties;

use crate::log_directories::absolute;
use crate::{audit_topic, metrics_security, remote_store};
pub use environment::environment_variables;
use java_monitoring::JavaMonitoring;
pub use open_listeners::{is_loopback, open_listeners_warning};
pub use resolve_values::resolve_variables;
use secrets::{Line, StrayLines};

const METRICS_LISTENER: &str = "barnabas.metrics.listener";
/// The settings that decide which security protocol a listener has.
const PROTOCOL_KEYS: [&str; 5] = [
    "listener.security.protocol.map",
    "listeners",
    "inter.broker.listener.name",
    "security.inter.broker.protocol",
    "controller.listener.names",
];
/// The key prefix of config provider settings. It is followed by a provider name that the operator chooses.
const PROVIDER: &str = "config.providers.";
const HEARTBEAT_INTERVAL: &str = "broker.heartbeat.interval.ms";

/// The source of a value, such as a line of the file or an environment variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ValueSource {
    File(PathBuf, usize),
    Environment(String),
    Override,
    /// `--port`, `--data` or `--single-node`.
    Flag(&'static str),
    /// The built-in configuration of a node that is started without a file.
    Default,
}

impl ValueSource {
    /// The precedence of this source. A value from a source with a higher rank overrides a value from a source with a
    /// lower rank.
    fn rank(&self) -> u8 {
        match self {
            ValueSource::Default => 0,
            ValueSource::File(..) => 1,
            ValueSource::Environment(_) => 2,
            ValueSource::Override => 3,
            ValueSource::Flag(_) => 4,
        }
    }
}

impl fmt::Display for ValueSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ValueSource::File(path, line) => write!(f, "{}:{line}", path.display()),
            ValueSource::Environment(name) => write!(f, "environment variable {name}"),
            ValueSource::Override => write!(f, "--override"),
            ValueSource::Flag(name) => write!(f, "{name}"),
            ValueSource::Default => write!(f, "default configuration"),
        }
    }
}

/// A configuration error that prevents the node from starting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {message}")]
pub struct Invalid {
    /// Where the invalid value was set. Names the whole file if no single line is at fault.
    pub place: String,
    pub message: String,
}

/// The values of a configuration, each with its source.
#[derive(Clone, Default)]
pub struct ConfigurationValues {
    pub(crate) source: String,
    pub(crate) values: BTreeMap<String, (String, ValueSource)>,
    /// For each value in the file that Java would decode differently than Barnabas does, the value that Java would get.
    pub(crate) java_values: BTreeMap<String, String>,
    /// Warnings about lines of the file that are suspicious or not valid UTF-8, variables without a value, and
    /// environment variables that look like a misspelled setting.
    pub(crate) read_warnings: Vec<String>,
    /// For each setting whose value contains a variable that could not be resolved, the reason why.
    pub(crate) unresolved: BTreeMap<String, String>,
    /// The environment variables that would have opened the metrics of a JVM.
    pub(crate) java_monitoring: BTreeMap<String, JavaMonitoring>,
    /// Whether this is the built-in configuration, used when the node starts without a configuration file.
    pub(crate) is_built_in: bool,
}

/// Shows no values, because some are passwords.
impl fmt::Debug for ConfigurationValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

impl ConfigurationValues {
    pub fn file(path: &Path, bytes: &[u8]) -> Result<ConfigurationValues, Invalid> {
        let source = path.display().to_string();
        let entries = properties::parse(bytes)
            .map_err(|error| Invalid { place: source.clone(), message: error.to_string() })?;
        let mut given = ConfigurationValues { source, ..ConfigurationValues::default() };
        let mut stray_lines = StrayLines::default();
        for entry in entries {
            let place = ValueSource::File(path.to_owned(), entry.line);
            if let Line::Stray(warning) = stray_lines.classify(&entry) {
                given.read_warnings.extend(warning.map(|text| format!("{place}: {text}")));
                continue;
            }
            given
                .read_warnings
                .extend(text::mistakes::warning(&entry).map(|text| format!("{place}: {text}")));
            if entry.is_latin_1 {
                let text = "is not valid UTF-8 and is read as Latin-1, as in Kafka. Save the file as UTF-8";
                given.read_warnings.push(format!("{place}: {} {text}", entry.key));
            }
            match entry.java_value {
                Some(value) => given.java_values.insert(entry.key.clone(), value),
                None => given.java_values.remove(&entry.key),
            };
            given.values.insert(entry.key, (entry.value.trim().to_owned(), place));
        }
        Ok(given)
    }

    /// Adds an `--override` argument of the form `key=value`.
    pub fn add_override(&mut self, text: &str) -> Result<(), Invalid> {
        let Some((key, value)) = text.split_once('=') else {
            let message = format!("'{}' is not in the form key=value", secrets::without_value(text));
            return Err(Invalid { place: ValueSource::Override.to_string(), message });
        };
        self.values.insert(key.trim().to_owned(), (value.trim().to_owned(), ValueSource::Override));
        Ok(())
    }

    /// The value of a key, unless it is empty.
    pub(crate) fn filled(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(|(value, _)| value.trim()).filter(|value| !value.is_empty())
    }

    pub(crate) fn invalid(&self, key: &str, message: String) -> Invalid {
        Invalid { place: self.place_text(Some(key)), message }
    }

    /// The name of the configuration file, for use in commands that messages suggest. A node that was started without a
    /// file gets the placeholder `FILE`, because it needs a file before it can be formatted.
    pub fn file_name(&self) -> &str {
        if self.is_built_in { "FILE" } else { &self.source }
    }

    pub fn values(&self) -> BTreeMap<String, String> {
        self.values.iter().map(|(key, (value, _))| (key.clone(), value.clone())).collect()
    }

    /// The source of a config's value. The value may be set under the config's own name or a synonym.
    pub fn place(&self, key: &str) -> Option<&ValueSource> {
        let synonyms = match key {
            "broker.id" => vec!["node.id".to_owned()],
            "node.id" => vec!["broker.id".to_owned()],
            _ => metadata::configs::synonyms::of_broker_config(key),
        };
        let place = |name: &str| self.values.get(name).map(|(_, place)| place);
        place(key).or_else(|| synonyms.iter().find_map(|synonym| place(synonym)))
    }

    pub fn check(&self) -> Result<StaticConfig, Invalid> {
        self.refuse_zookeeper()?;
        self.refuse_swallowed_secret()?;
        let mut config = StaticConfig::parse(&self.values()).map_err(|error| self.explain(&error))?;
        // Make the paths of log directories absolute, as Kafka does. The parent of a log directory has to be synced
        // too, and it cannot be derived from a relative path such as `data`.
        for folder in &mut config.log_dirs {
            *folder = absolute(folder).display().to_string();
        }
        unsupported::refuse(&config).map_err(|error| Invalid {
            place: self.place_text(error.name.as_deref()),
            message: error.message,
        })?;
        remote_store::location(&config).map_err(|error| {
            let message = error.to_string();
            Invalid { place: self.place_of_first_key(&message), message }
        })?;
        audit_topic::check(&config).map_err(|error| self.explain(&error))?;
        metrics_security::listener(&config).map_err(|error| self.explain(&error))?;
        let listener = config.str(METRICS_LISTENER).unwrap_or_default();
        let is_address = listener.rsplit_once(':').is_some_and(|(host, port)| {
            !host.is_empty() && !host.contains("//") && port.parse::<u16>().is_ok()
        });
        if !listener.is_empty() && !is_address {
            let message = format!(
                "Invalid value {listener} for configuration {METRICS_LISTENER}: expected host:port, for example 127.0.0.1:9464"
            );
            return Err(Invalid { place: self.place_text(Some(METRICS_LISTENER)), message });
        }
        self.refuse_shared_ports(&config)?;
        Ok(config)
    }

    /// Chooses which source to blame in the error message when the settings in `names` contradict each other. The
    /// source with the highest rank is blamed, because the file may have been valid until the environment overrode one
    /// of its values. If several sources have that rank, the first is blamed. If none of the settings was given, the
    /// error names the file as a whole.
    fn place_set_last<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> String {
        let places = names.into_iter().filter_map(|name| self.place(name));
        let last = places.reduce(|last, place| if place.rank() > last.rank() { place } else { last });
        last.map_or_else(|| self.source.clone(), ValueSource::to_string)
    }

    /// The source of the first setting that a message names and that is set.
    fn place_of_first_key(&self, message: &str) -> String {
        let mut words = message.split_whitespace().map(|word| word.trim_end_matches(['.', ',']));
        self.place_text(words.find(|word| self.values.contains_key(*word)))
    }

    fn place_text(&self, name: Option<&str>) -> String {
        name.and_then(|name| self.place(name)).map_or_else(|| self.source.clone(), ValueSource::to_string)
    }

    /// Returns warnings of one line each, about unknown names, settings that have no effect, and valid values that are
    /// probably a mistake.
    pub fn warnings(&self) -> Vec<String> {
        // A ZooKeeper configuration gets its own error. Skip the warnings, which would only list the ZooKeeper settings
        // as unknown.
        if self.refuse_zookeeper().is_err() {
            return Vec::new();
        }
        let checked = StaticConfig::parse(&self.values()).ok();
        // The node's Connect worker and its object store judge their own settings.
        let is_of_store =
            |name: &str| checked.as_ref().is_some_and(|config| remote_store::is_plugin_key(config, name));
        let of_store = checked.iter().flat_map(remote_store::warnings);
        let of_store = of_store.map(|text| format!("{}: {text}", self.place_of_first_key(&text)));
        let mut unknown = unknown_names(&self.values());
        let has_own_warning = |name: &str| is_of_store(name) || self.is_of_cruise_control(name);
        unknown.retain(|(name, _)| !name.starts_with("connect.") && !has_own_warning(name));
        let unknown = unknown.into_iter().map(|(name, meant)| {
            let place = self.values.get(&name).map_or_else(String::new, |(_, place)| place.to_string());
            let hint = meant.map_or_else(String::new, |meant| format!(" (did you mean {meant}?)"));
            format!("{place}: unknown configuration {name}{hint}")
        });
        let heartbeats = checked.as_ref().and_then(|config| config.heartbeat_warning());
        let place = self.place_text(Some(HEARTBEAT_INTERVAL));
        let heartbeats = heartbeats.map(|text| format!("{place}: {text}"));
        let read_warnings = self.read_warnings.iter().cloned();
        let mistakes = checked.iter().flat_map(|config| {
            [
                self.stale_addresses(config),
                self.unreachable_listeners(config),
                self.too_many_replicas(config),
                self.too_many_shards(config),
                self.authorizer_mistakes(config),
                self.unserved_metrics(config),
            ]
        });
        let open = checked.as_ref().and_then(|config| open_listeners_warning(config, &config.listeners));
        let open = open.map(|text| format!("{}: {text}", self.place_text(Some("listeners"))));
        read_warnings
            .chain(unknown)
            .chain(self.without_effect(has_own_warning))
            .chain(self.java_monitoring_warnings())
            .chain(of_store)
            .chain(heartbeats)
            .chain(mistakes.flatten())
            .chain(open)
            .collect()
    }

    /// Returns warnings about settings that have no effect, grouped into one line per reason. Built-in values are
    /// skipped, and so are the keys that `is_skipped` names.
    fn without_effect(&self, is_skipped: impl Fn(&str) -> bool) -> Vec<String> {
        let chosen =
            self.values.iter().filter(|(key, (_, place))| *place != ValueSource::Default && !is_skipped(key));
        let chosen: BTreeMap<String, String> =
            chosen.map(|(key, (value, _))| (key.clone(), value.clone())).collect();
        let warning = |(why, names): (&str, Vec<&str>)| {
            format!(
                "{}: {}",
                self.place_text(names.first().copied()),
                unsupported::no_effect_warning(&names, why)
            )
        };
        unsupported::ignored(Scope::Broker, &chosen).into_iter().map(warning).collect()
    }
}

/// The names of configs that occur in a message.
fn names_in(message: &str) -> impl Iterator<Item = &str> {
    let words = message.split(|one: char| !one.is_ascii_alphanumeric() && !matches!(one, '.' | '-' | '_'));
    words.map(|word| word.trim_matches('.')).filter(|word| lookup(Scope::Broker, word).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> ConfigurationValues {
        ConfigurationValues::file(Path::new("server.properties"), text.as_bytes()).unwrap()
    }

    fn standard_text() -> String {
        let standard = ConfigurationValues::standard(Path::new("/d"));
        standard.values().iter().map(|(key, value)| format!("{key}={value}\n")).collect()
    }

    #[test]
    fn the_default_configuration_is_valid() {
        let given = ConfigurationValues::standard(Path::new("/data"));
        assert_eq!(given.warnings(), [""; 0]);
        let config = given.check().unwrap();
        assert_eq!((config.node_id, config.log_dirs), (1, vec!["/data".to_owned()]));
    }

    #[test]
    fn an_error_names_file_line_key_and_what_is_allowed() {
        let standard = standard_text();
        let given = file(&format!("num.partitions=abc\n{standard}"));
        let error = given.check().unwrap_err().to_string();
        assert!(error.starts_with("server.properties:1: "), "{error}");
        assert!(error.contains("num.partitions") && error.contains("abc"), "{error}");
    }

    #[test]
    fn the_metrics_listener_must_be_an_address() {
        let mut given = ConfigurationValues::standard(Path::new("/d"));
        for (value, good) in [
            ("", true),
            ("127.0.0.1:1", true),
            ("localhost:9464", true),
            ("[::1]:9464", true),
            ("9464", false),
            (":9464", false),
            ("http://x:1", false),
            ("x:70000", false),
        ] {
            given.add_override(&format!("{METRICS_LISTENER}={value}")).unwrap();
            assert_eq!(given.check().is_ok(), good, "{value}");
        }
    }

    #[test]
    fn security_settings_that_are_not_supported_are_refused() {
        let standard = standard_text();
        for (key, value, advice) in [
            (
                "authorizer.class.name",
                "kafka.security.authorizer.AclAuthorizer",
                "StandardAuthorizer, which is built in",
            ),
            (
                "listener.name.plaintext.authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "applies to all listeners",
            ),
            ("create.topic.policy.class.name", "com.example.Policy", "barnabas.policy.topic.*"),
            ("alter.config.policy.class.name", "com.example.Policy", "barnabas.policy.topic.configs"),
            ("client.quota.callback.class", "com.example.Quotas", "remove this setting"),
            ("principal.builder.class", "com.example.Builder", "remove this setting"),
            ("replica.selector.class", "com.example.Selector", "RackAwareReplicaSelector, which is built in"),
            ("remote.log.storage.system.enable", "true", "Set barnabas.remote.url"),
        ] {
            let error = file(&format!("{key}={value}\n{standard}")).check().unwrap_err().to_string();
            assert!(error.starts_with(&format!("server.properties:1: {key} is {value}")), "{error}");
            assert!(error.contains(advice), "{error}");
        }
        for harmless in [
            "authorizer.class.name=",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
            "principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
            "remote.log.storage.system.enable=false",
        ] {
            assert_eq!(file(&format!("{harmless}\n{standard}")).check().map(|_| ()), Ok(()), "{harmless}");
        }
    }

    #[test]
    fn settings_without_effect_cause_one_warning_for_each_reason() {
        let given = file(
            "num.io.threads=16\nnum.network.threads=3\nlog.preallocate=true\nnum.replica.fetchers=4\n\
             listener.name.internal.ssl.client.auth=required\n",
        );
        assert_eq!(
            given.warnings(),
            [
                "server.properties:1: num.io.threads, num.replica.fetchers have no effect: barnabas.shards limits \
                 the number of threads",
                "server.properties:3: log.preallocate has no effect: files are not preallocated",
            ]
        );
    }

    #[test]
    fn log_dirs_become_absolute_paths() {
        let config = ConfigurationValues::standard(Path::new("data")).check().unwrap();
        assert_eq!(config.log_dirs, [std::env::current_dir().unwrap().join("data").display().to_string()]);
    }

    #[test]
    fn a_later_source_overrides_an_earlier_one() {
        let mut given = file("num.partitions=1\nnum.partitions=2\n");
        assert_eq!(given.values()["num.partitions"], "2");
        let variables = [
            ("KAFKA_NUM_PARTITIONS", "3"),
            ("KAFKA_HEAP_OPTS", "-Xmx1g"),
            ("BARNABAS_SHARDS", "4"),
            ("KAFKA_CONFIG_PROVIDERS_ENV_CLASS", "X"),
            ("HOME", "/"),
        ];
        given.add_environment(variables.map(|(k, v)| (k.to_owned(), v.to_owned())));
        assert_eq!(given.values()["num.partitions"], "3");
        assert_eq!(given.values()["barnabas.shards"], "4");
        assert_eq!(given.values()["config.providers.env.class"], "X");
        assert_eq!(given.values().len(), 3);
        given.add_override("num.partitions=5").unwrap();
        assert_eq!(given.values()["num.partitions"], "5");
        assert!(given.add_override("num.partitions").is_err());
    }

    #[test]
    fn an_error_names_what_has_overridden_the_file() {
        let standard = standard_text();
        for (variable, value, text) in [
            ("KAFKA_NUM_PARTITIONS", "abc", "num.partitions"),
            // Each of the following values is valid in isolation, but conflicts with another setting.
            ("KAFKA_BROKER_ID", "7", "same value as `broker.id`"),
            ("KAFKA_LISTENERS", "SSL://:9092,CONTROLLER://:9093", "SSL"),
            ("KAFKA_REPLICA_FETCH_WAIT_MAX_MS", "60000", "replica.socket.timeout.ms"),
        ] {
            let mut given = file(&format!("num.partitions=1\n{standard}replica.socket.timeout.ms=30000\n"));
            given.add_environment([(variable.to_owned(), value.to_owned())]);
            let error = given.check().unwrap_err().to_string();
            assert!(
                error.starts_with(&format!("environment variable {variable}: ")) && error.contains(text),
                "{error}"
            );
        }
    }

    #[test]
    fn an_error_names_the_place_of_a_synonym() {
        let standard: String = ConfigurationValues::standard(Path::new("/d"))
            .values()
            .iter()
            .filter(|(key, _)| *key != "node.id")
            .map(|(k, v)| format!("{k}={v}\n"))
            .collect();
        let error = |id: &str, change: &dyn Fn(&mut ConfigurationValues)| {
            let mut given = file(&format!("num.partitions=1\nnode.id={id}\n{standard}"));
            change(&mut given);
            given.check().unwrap_err().to_string()
        };
        let variable = |name: &str, value: &str| {
            let variable = (name.to_owned(), value.to_owned());
            move |given: &mut ConfigurationValues| given.add_environment([variable.clone()])
        };
        let message = "Invalid value x for configuration node.id: Not a number of type INT";
        assert_eq!(error("x", &|_| ()), format!("server.properties:2: {message}"));
        let environment = error("1", &variable("KAFKA_NODE_ID", "x"));
        assert_eq!(environment, format!("environment variable KAFKA_NODE_ID: {message}"));
        let overridden = error("1", &|given| given.add_override("node.id=x").unwrap());
        assert_eq!(overridden, format!("--override: {message}"));
        let hours = error("1", &variable("KAFKA_LOG_RETENTION_HOURS", "0"));
        assert!(
            hours.starts_with("environment variable KAFKA_LOG_RETENTION_HOURS: log.retention.ms"),
            "{hours}"
        );
    }

    #[test]
    fn an_error_about_listeners_names_what_was_set_last() {
        let text = |listeners: &str| {
            format!(
                "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\n\
                 listeners={listeners}\ncontroller.listener.names=CONTROLLER\n"
            )
        };
        const LISTENERS: &str = "PLAINTEXT://:9092,CONTROLLER://:9093";
        assert!(file(&text(LISTENERS)).check().is_ok());
        for (listeners, variable, value, place) in [
            (
                LISTENERS,
                "CONTROLLER_LISTENER_NAMES",
                "FOO",
                "environment variable KAFKA_CONTROLLER_LISTENER_NAMES",
            ),
            (
                LISTENERS,
                "SECURITY_INTER_BROKER_PROTOCOL",
                "SSL",
                "environment variable KAFKA_SECURITY_INTER_BROKER_PROTOCOL",
            ),
            // The file's value is invalid on its own, so the error must point to the file rather than the environment
            // variable.
            ("PLAINTEXT:9092", "CONTROLLER_LISTENER_NAMES", "CONTROLLER", "server.properties:4"),
        ] {
            let mut given = file(&text(listeners));
            given.add_environment([(format!("KAFKA_{variable}"), value.to_owned())]);
            assert_eq!(given.check().unwrap_err().place, place, "{variable}={value}");
        }
    }

    #[test]
    fn heartbeats_too_rare_for_the_session_cause_a_warning() {
        let mut given = ConfigurationValues::standard(Path::new("/data"));
        given.add_override("broker.session.timeout.ms=300").unwrap();
        assert_eq!(given.warnings(), [""; 0]);
        given.add_override("broker.heartbeat.interval.ms=200").unwrap();
        let warnings = given.warnings();
        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].contains("broker.heartbeat.interval.ms is 200, more than half"), "{warnings:?}");
    }

    #[test]
    fn a_warning_about_an_unknown_name_suggests_a_known_one() {
        assert_eq!(
            file("\nlog.dir.s=/x\n").warnings(),
            ["server.properties:2: unknown configuration log.dir.s (did you mean log.dirs?)"]
        );
    }
}
