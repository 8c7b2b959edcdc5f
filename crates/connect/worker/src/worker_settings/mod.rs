//! The worker's settings, read from Kafka's worker properties.

mod keys;
#[cfg(test)]
mod tests;

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use client::{ClientKind, Cluster, Properties, check_properties};
use settings::definition::{self, Text};
use settings::{Definition, Value};

use crate::clients::{self, OverridePolicy};
use crate::secrets::{Providers, Secrets};
use crate::supervisor::RestartDelays;
use crate::topics::NewTopic;
use crate::{AllowedPaths, Error, InternalTopic, NodeRegistry, allowed_paths};

const PROTOCOL: &str = "security.protocol";
/// A crash repeats a source's records since its last commit, and a commit costs it one small record. Sinks keep Kafka's
/// default, because some close their files at each commit.
const SOURCE_FLUSH_INTERVAL: Duration = Duration::from_secs(5);

/// Whether a worker is alone or part of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Offsets are in a file.
    Standalone,
    /// Offsets are in a topic.
    Distributed,
}

/// `exactly.once.source.support`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExactlyOnce {
    /// No transactions.
    Disabled,
    /// The leader writes the config topic in transactions, and sources do not use them yet.
    Preparing,
    /// Each source task writes its records and offsets in transactions.
    Enabled,
}

/// Where the offsets of sources are.
#[derive(Clone, Debug)]
pub(crate) enum OffsetStorage {
    File(PathBuf),
    Topic(InternalTopic),
}

/// The settings of a worker.
#[derive(Clone)]
pub struct WorkerSettings {
    /// Standalone or distributed.
    pub mode: Mode,
    /// All worker properties, with their variables resolved.
    pub properties: Properties,
    /// `group.id`, in distributed mode.
    pub group_id: Option<String>,
    /// `exactly.once.source.support`.
    pub exactly_once: ExactlyOnce,
    /// Whether new sources use transactions where they can, although `exactly_once` is `Disabled`.
    pub prefers_transactions: bool,
    /// `topic.tracking.enable`.
    pub tracks_topics: bool,
    /// `topic.tracking.allow.reset`.
    pub allows_topic_reset: bool,
    /// `task.shutdown.graceful.timeout.ms`.
    pub graceful_timeout: Duration,
    /// Warnings about properties that take no effect.
    pub warnings: Vec<String>,
    /// The paths that configs from the REST API may name.
    pub allowed_paths: AllowedPaths,
    /// The registry of the node in which the worker runs.
    pub node_registry: Option<NodeRegistry>,
    pub(crate) creates_topics: bool,
    pub(crate) tasks_max: usize,
    pub(crate) flush_interval: Duration,
    pub(crate) source_flush_interval: Duration,
    pub(crate) flush_timeout: Duration,
    pub(crate) header_converter: String,
    pub(crate) offset_storage: OffsetStorage,
    pub(crate) override_policy: OverridePolicy,
    pub(crate) providers: Providers,
    /// None if failed connectors and tasks wait for a restart by the user.
    pub(crate) restart_delays: Option<RestartDelays>,
    /// The values of the variables in the worker's properties.
    pub(crate) secrets: Secrets,
}

impl fmt::Debug for WorkerSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WorkerSettings").field("mode", &self.mode).finish_non_exhaustive()
    }
}

impl WorkerSettings {
    /// Reads and checks the properties. `is_read_elsewhere` is true for the names that the herder or the REST server
    /// reads. Every other name that the worker does not know gets a warning.
    pub fn read(
        properties: &Properties,
        mode: Mode,
        is_read_elsewhere: &dyn Fn(&str) -> bool,
    ) -> Result<WorkerSettings, Error> {
        let providers = Providers::new(properties)?;
        let resolved = providers.resolve(properties)?;
        let secrets = resolved.secrets;
        let mut settings = WorkerSettings::of_values(resolved.values, mode, providers, secrets.clone())
            .map_err(|error| secrets.scrub_error(error))?;
        settings.warnings.extend(resolved.warnings);
        settings.warnings.extend(keys::warnings(properties, mode, is_read_elsewhere));
        let of_clients = settings.check_clients(is_read_elsewhere);
        settings.warnings.extend(of_clients.map_err(|error| secrets.scrub_error(error))?);
        Ok(settings)
    }

    fn of_values(
        properties: Properties,
        mode: Mode,
        providers: Providers,
        secrets: Secrets,
    ) -> Result<WorkerSettings, Error> {
        let of_mode = if mode == Mode::Standalone { keys::STANDALONE } else { keys::DISTRIBUTED };
        let rows = keys::COMMON.iter().chain(of_mode);
        let values = rows.map(|row| Ok((row.name, parse(row, row.name, &properties)?)));
        let values: Vec<(&str, Value)> = values.collect::<Result<_, Error>>()?;
        let value = |name: &str| values.iter().find(|(known, _)| *known == name).map(|(_, value)| value);
        let text = |name| value(name).map(Value::text);
        let flag = |name| value(name).and_then(Value::as_bool).unwrap_or_default();
        let time =
            |name| Duration::from_millis(value(name).and_then(Value::as_i64).unwrap_or(0).unsigned_abs());
        let allowed = value("connector.client.config.override.allowlist").and_then(Value::as_list);
        let policy = text("connector.client.config.override.policy").unwrap_or_default();
        Ok(WorkerSettings {
            mode,
            group_id: text("group.id"),
            exactly_once: match text("exactly.once.source.support").map(|one| one.to_lowercase()).as_deref() {
                Some("enabled") => ExactlyOnce::Enabled,
                Some("preparing") => ExactlyOnce::Preparing,
                _ => ExactlyOnce::Disabled,
            },
            prefers_transactions: false,
            tracks_topics: flag("topic.tracking.enable"),
            allows_topic_reset: flag("topic.tracking.allow.reset"),
            graceful_timeout: time("task.shutdown.graceful.timeout.ms"),
            warnings: Vec::new(),
            tasks_max: value("worker.tasks.max").and_then(Value::as_i64).unwrap_or(0) as usize,
            creates_topics: flag("topic.creation.enable"),
            flush_interval: time("offset.flush.interval.ms"),
            source_flush_interval: if properties.contains_key("offset.flush.interval.ms") {
                time("offset.flush.interval.ms")
            } else {
                SOURCE_FLUSH_INTERVAL
            },
            allowed_paths: AllowedPaths::new(
                value(allowed_paths::KEY).and_then(Value::as_list).unwrap_or_default(),
            ),
            node_registry: None,
            flush_timeout: time("offset.flush.timeout.ms"),
            header_converter: text("header.converter").unwrap_or_default(),
            offset_storage: match text("offset.storage.file.filename") {
                Some(path) => OffsetStorage::File(path.into()),
                None => OffsetStorage::Topic(internal_topic(&properties, "offset.storage", 25)?),
            },
            override_policy: OverridePolicy::new(&policy, allowed.unwrap_or_default())?,
            providers,
            restart_delays: flag("auto.restart.enable").then(|| RestartDelays {
                first: time("auto.restart.delay.ms"),
                max: time("auto.restart.delay.max.ms"),
            }),
            secrets,
            properties,
        })
    }

    /// Checks the properties of all clients, and returns their warnings.
    fn check_clients(&self, is_read_elsewhere: &dyn Fn(&str) -> bool) -> Result<Vec<String>, Error> {
        let is_enabled = |value: &String| !value.trim().eq_ignore_ascii_case("disabled");
        if self.mode == Mode::Standalone
            && self.properties.get("exactly.once.source.support").is_some_and(is_enabled)
        {
            let text = "A standalone worker cannot run sources exactly once. Remove exactly.once.source.support, or run a distributed worker.";
            return Err(Error::Invalid(text.to_owned()));
        }
        let mut top_level = self.client_properties(ClientKind::Admin, "check");
        // The client refuses a misspelled name of a security setting, so it must see those names.
        let is_security = |name: &str| settings::did_you_mean(&name.to_lowercase(), [PROTOCOL]).is_some();
        let misspelled = self
            .properties
            .iter()
            .filter(|(name, _)| is_security(name) && !name.ends_with(".security.protocol"));
        top_level.extend(misspelled.map(|(name, value)| (name.clone(), value.clone())));
        let mut warnings = check_properties(&[ClientKind::Admin], &top_level)?;
        for kind in [ClientKind::Producer, ClientKind::Consumer, ClientKind::Admin] {
            let prefix = clients::prefix(kind);
            let mut own = clients::with_prefix(&self.properties, prefix);
            own.retain(|name, _| !is_read_elsewhere(&format!("{prefix}{name}")));
            if let Some(protocol) = self.properties.get(PROTOCOL).filter(|_| kind == ClientKind::Admin) {
                own.entry(PROTOCOL.to_owned()).or_insert_with(|| protocol.clone());
            }
            let found = clients::check(kind, own);
            let found = found.map_err(|error| Error::from(error).during(format_args!("{prefix}*")))?;
            warnings.extend(found.into_iter().map(|warning| format!("{prefix}*: {warning}")));
        }
        let has = |name: &str| {
            self.properties.get(name).is_some_and(|value| !value.eq_ignore_ascii_case("PLAINTEXT"))
        };
        if has(PROTOCOL) && !self.properties.keys().any(|name| name.ends_with("er.security.protocol")) {
            warnings.push("The producers and consumers of connectors do not inherit security.protocol. Set producer.security.protocol and consumer.security.protocol with their ssl.* and sasl.*, or override them in each connector.".to_owned());
        }
        Ok(warnings)
    }

    /// The offsets file of a standalone worker.
    pub fn offsets_file(&self) -> Option<&std::path::Path> {
        match &self.offset_storage {
            OffsetStorage::File(path) => Some(path),
            OffsetStorage::Topic(_) => None,
        }
    }

    /// The top-level client properties for one of the worker's own clients. Its `client.id` ends with `purpose`.
    pub fn client_properties(&self, kind: ClientKind, purpose: &str) -> Properties {
        let has_protocol = self.properties.contains_key(PROTOCOL);
        // Without a protocol, `ssl.*` is for the HTTPS listener, as in Kafka.
        let has_https = ["listeners", "admin.listeners"].iter().any(|name| {
            self.properties.get(*name).is_some_and(|value| value.to_lowercase().contains("https"))
        });
        let mut properties = self.properties.clone();
        properties.retain(|name, _| {
            keys::is_for_client(kind, name) && (has_protocol || !has_https || !name.starts_with("ssl."))
        });
        let base = self.properties.get("client.id").filter(|id| !id.is_empty()).or(self.group_id.as_ref());
        let id = format!("{}-{purpose}", base.map_or("connect", String::as_str));
        properties.insert("client.id".to_owned(), id);
        properties
    }

    /// A handle to the worker's Kafka cluster, whose warnings go to the log. Use it on one runtime only.
    pub fn cluster(&self, purpose: &str) -> Result<Cluster, Error> {
        clients::cluster(&self.client_properties(ClientKind::Admin, purpose))
    }

    /// Reads `<prefix>.topic`, `.partitions` and `.replication.factor`. Other names under the prefix are settings of the
    /// topic. `partitions` is the default. The topic of `config.storage` always has one partition.
    pub fn internal_topic(&self, prefix: &str, partitions: i32) -> Result<InternalTopic, Error> {
        internal_topic(&self.properties, prefix, partitions)
    }
}

fn parse(row: &Definition, name: &str, properties: &Properties) -> Result<Value, Error> {
    let text = properties.get(name).map(String::as_str).or(row.default_text()).ok_or_else(|| {
        Error::Invalid(format!("Missing required configuration \"{name}\" which has no default value."))
    })?;
    row.parse(text).map_err(|error| Error::Invalid(error.message.replacen(row.name, name, 1)))
}

fn internal_topic(properties: &Properties, prefix: &str, partitions: i32) -> Result<InternalTopic, Error> {
    let count = |row: Definition, default: i32| {
        let name = format!("{prefix}.{}", row.name);
        if !properties.contains_key(&name) {
            return Ok(default);
        }
        match parse(&row, &name, properties)?.as_i64().unwrap_or(0) {
            count @ (-1 | 1..) => Ok(count as i32),
            count => Err(Error::Invalid(format!(
                "Invalid value {count} for configuration {name}: The value must be positive, or -1 to use the broker's default"
            ))),
        }
    };
    let key = format!("{prefix}.topic");
    let name =
        parse(&definition::string("<topic>", definition::REQUIRED).non_empty(), &key, properties)?.text();
    let mut configs = clients::with_prefix(properties, &format!("{prefix}."));
    configs
        .retain(|name, _| !["topic", "partitions", "replication.factor", "file.filename"].contains(&&**name));
    configs.insert("cleanup.policy".to_owned(), "compact".to_owned());
    let is_ordered = prefix == "config.storage";
    let creation = NewTopic {
        partitions: if is_ordered { 1 } else { count(definition::int("partitions", Text("")), partitions)? },
        replication_factor: count(definition::short("replication.factor", Text("")), 3)? as i16,
        replication_key: format!("{prefix}.replication.factor"),
        configs,
    };
    Ok(InternalTopic { name, key, is_ordered, creation })
}
