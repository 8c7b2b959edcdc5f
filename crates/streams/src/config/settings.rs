//! Reads the properties of an application into typed settings. Each key takes effect, gets a warning, or is refused.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use client::{ClientConfig, ConsumerConfig, IsolationLevel, ProducerConfig, Properties, TransactionalConfig};
use settings::{Value, did_you_mean};
use streams_state::StateOptions;
use streams_topology::{ErrorHandler, TaskConfig, TimestampExtractor};

use super::clients::{self, Client, refused};
use super::tables::{FIXED, IDLE, OF_CLASSIC_GROUPS, WORKING};
use crate::RunError;
use crate::rules::assignor::Options;
use crate::rules::handover::Host;

const TOPIC_PREFIX: &str = "topic.";
const TAG_PREFIX: &str = "client.tag.";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Classic,
    Streams,
}

/// The settings of one kind of consumer.
pub struct Reading {
    pub cluster: ClientConfig,
    pub config: ConsumerConfig,
}

pub struct Settings {
    pub application_id: String,
    pub protocol: Protocol,
    pub threads: usize,
    pub host: Option<Host>,
    pub tags: BTreeMap<String, String>,
    pub assignor: Options,
    pub state_dir: PathBuf,
    pub state: StateOptions,
    pub task: TaskConfig,
    pub topic_configs: BTreeMap<String, String>,
    pub replication_factor: i16,
    pub additional_retention_ms: i64,
    pub commit_interval_ms: i64,
    pub poll_ms: i64,
    pub purge_interval_ms: i64,
    pub cleanup_delay_ms: i64,
    pub task_timeout_ms: i64,
    pub main: Reading,
    pub restore: Reading,
    pub global: Reading,
    pub admin_cluster: ClientConfig,
    pub producer_cluster: ClientConfig,
    pub producer: ProducerConfig,
    /// Set with `exactly_once_v2`.
    pub transaction_timeout: Option<Duration>,
    pub warnings: Vec<String>,
}

/// The checked values of the keys in `WORKING`, with their defaults.
struct Values<'a> {
    given: &'a Properties,
    parsed: BTreeMap<&'static str, Value>,
}

impl Settings {
    pub fn is_exactly_once(&self) -> bool {
        self.transaction_timeout.is_some()
    }

    pub fn read(properties: &Properties) -> Result<Settings, RunError> {
        let (properties, variable_warnings) = client::resolve_properties(properties).map_err(refused)?;
        let properties = &*properties;
        let values = Values::parse(properties)?;
        let is_exactly_once = values.text("processing.guarantee") == "exactly_once_v2";
        let is_streams = values.text("group.protocol").eq_ignore_ascii_case("streams");
        let mut warnings: Vec<String> = properties
            .iter()
            .filter_map(|(key, value)| warning(key, value, is_streams, properties))
            .chain(variable_warnings)
            .collect();
        let commit_interval_ms = match is_exactly_once && !properties.contains_key("commit.interval.ms") {
            true => 100,
            false => values.number("commit.interval.ms"),
        };
        let [main, mut restore, global] = [clients::MAIN, clients::RESTORE, clients::GLOBAL]
            .map(|client| reading(&client, properties, is_exactly_once, &mut warnings));
        // A changelog may have aborted records from a time when the application ran with exactly once.
        restore.iter_mut().for_each(|restore| restore.config.isolation_level = IsolationLevel::ReadCommitted);
        let (of_producer, producer_cluster) = clients::PRODUCER.read(properties, &mut warnings)?;
        let transaction_timeout =
            transaction_timeout(&of_producer, is_exactly_once, commit_interval_ms, &mut warnings)?;
        let settings = Settings {
            application_id: values.text("application.id").to_owned(),
            protocol: if is_streams { Protocol::Streams } else { Protocol::Classic },
            threads: values.size("num.stream.threads"),
            host: values.host()?,
            tags: prefixed(properties, TAG_PREFIX),
            assignor: values.assignor(),
            state_dir: values.state_dir(),
            state: values.state(),
            task: values.task()?,
            topic_configs: prefixed(properties, TOPIC_PREFIX),
            replication_factor: values.number("replication.factor") as i16,
            additional_retention_ms: values.number("windowstore.changelog.additional.retention.ms"),
            commit_interval_ms,
            poll_ms: values.number("poll.ms"),
            purge_interval_ms: values.number("repartition.purge.interval.ms"),
            cleanup_delay_ms: values.number("state.cleanup.delay.ms"),
            task_timeout_ms: values.number("task.timeout.ms"),
            main: main?,
            restore: restore?,
            global: global?,
            admin_cluster: clients::ADMIN.read(properties, &mut warnings)?.1,
            producer_cluster,
            producer: ProducerConfig::from_properties(&of_producer).map_err(refused)?,
            transaction_timeout,
            warnings: Vec::from_iter(warnings.into_iter().collect::<std::collections::BTreeSet<_>>()),
        };
        settings.check().map(|()| settings)
    }

    fn check(&self) -> Result<(), RunError> {
        let text = if let Some(tag) = self.assignor.tags.iter().find(|tag| !self.tags.contains_key(*tag)) {
            format!("rack.aware.assignment.tags names the tag {tag}, so {TAG_PREFIX}{tag} must be set.")
        } else if self.protocol == Protocol::Streams && self.main.config.group_instance_id.is_some() {
            "A streams group has no static members. Remove group.instance.id, or set group.protocol=classic."
                .to_owned()
        } else if self.replication_factor == 0 {
            "replication.factor must be at least 1, or -1 for the brokers' default.".to_owned()
        } else {
            return Ok(());
        };
        Err(RunError::Config(text))
    }
}

fn reading(
    client: &Client,
    all: &Properties,
    is_exactly_once: bool,
    warnings: &mut Vec<String>,
) -> Result<Reading, RunError> {
    let (own, cluster) = client.read(all, warnings)?;
    let mut config = ConsumerConfig::from_properties(&own).map_err(refused)?;
    if is_exactly_once && config.isolation_level != IsolationLevel::ReadCommitted {
        config.isolation_level = IsolationLevel::ReadCommitted;
        warnings.extend(
            own.get("isolation.level")
                .map(|_| idle("isolation.level", "exactly_once_v2 reads only committed records")),
        );
    }
    Ok(Reading { cluster, config })
}

fn transaction_timeout(
    of_producer: &Properties,
    is_exactly_once: bool,
    commit_interval_ms: i64,
    warnings: &mut Vec<String>,
) -> Result<Option<Duration>, RunError> {
    const KEY: &str = "transaction.timeout.ms";
    if !is_exactly_once {
        warnings
            .extend(of_producer.get(KEY).map(|_| idle(KEY, "it needs processing.guarantee=exactly_once_v2")));
        return Ok(None);
    }
    let mut properties = of_producer.clone();
    properties.entry(KEY.to_owned()).or_insert_with(|| {
        // A longer interval may have been chosen before the application had transactions.
        if commit_interval_ms < 10_000 { 10_000 } else { commit_interval_ms.saturating_add(10_000) }
            .to_string()
    });
    properties.insert("transactional.id".to_owned(), "any".to_owned());
    let timeout = TransactionalConfig::from_properties(&properties).map_err(refused)?.transaction_timeout;
    if crate::rules::millis(timeout) <= commit_interval_ms {
        return Err(RunError::Config(format!(
            "{KEY} ({}) must be larger than commit.interval.ms ({commit_interval_ms}), or every transaction times out.",
            timeout.as_millis()
        )));
    }
    Ok(Some(timeout))
}

fn prefixed(properties: &Properties, prefix: &str) -> BTreeMap<String, String> {
    properties
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone())))
        .collect()
}

fn idle(key: &str, reason: &str) -> String {
    format!("The configuration '{key}' has no effect: {reason}.")
}

/// The warning for a key that neither Streams nor a client uses. The clients warn about their own keys.
fn warning(key: &str, value: &str, is_streams: bool, all: &Properties) -> Option<String> {
    let name = clients::unprefixed(key).unwrap_or(key);
    let known =
        || WORKING.iter().chain(IDLE.iter().map(|(row, _)| row)).map(|row| row.name).chain(clients::names());
    if let Some((row, reason)) = IDLE.iter().find(|(row, _)| row.name == key) {
        return (row.default_text() != Some(value.trim())).then(|| idle(key, reason));
    }
    if is_streams && OF_CLASSIC_GROUPS.contains(&name) {
        return Some(idle(key, "with group.protocol=streams the group's configs on the broker count"));
    }
    if FIXED.contains(&name) && key != "group.protocol" {
        return Some(idle(key, "Streams sets it itself"));
    }
    let is_free =
        [TOPIC_PREFIX, TAG_PREFIX, "config.providers."].iter().any(|prefix| key.starts_with(prefix));
    if is_free || name != key || known().any(|known| known == key) {
        return None;
    }
    let meant = did_you_mean(&key.to_lowercase(), known());
    // In a file, a secret over several lines turns into unknown names if a `\` is missing.
    let has_secret =
        all.keys().any(|key| key.ends_with("sasl.jaas.config") || key.ends_with("ssl.keystore.key"));
    if has_secret && meant.is_none() && !key.contains('.') {
        return Some(
            "A line is not a setting. If it continues a value, end the line before it with \\.".to_owned(),
        );
    }
    let hint = meant.map_or_else(String::new, |meant| format!(" Did you mean '{meant}'?"));
    Some(format!(
        "The configuration '{key}' isn't a known config. Only your processors and serdes can use it.{hint}"
    ))
}

impl Values<'_> {
    fn parse(given: &Properties) -> Result<Values<'_>, RunError> {
        if let Some(key) =
            ["application.id", "bootstrap.servers"].into_iter().find(|key| !given.contains_key(*key))
        {
            return Err(RunError::Config(format!(
                "Missing required configuration \"{key}\" which has no default value."
            )));
        }
        let mut parsed = BTreeMap::new();
        for row in WORKING.iter().chain(IDLE.iter().map(|(row, _)| row)) {
            if let Some(text) = given.get(row.name).map(String::as_str).or(row.default_text()) {
                parsed.insert(row.name, row.parse(text).map_err(|error| RunError::Config(error.message))?);
            }
        }
        Ok(Values { given, parsed })
    }

    fn text(&self, key: &str) -> &str {
        self.parsed.get(key).and_then(Value::as_str).unwrap_or_default()
    }

    fn number(&self, key: &str) -> i64 {
        self.parsed.get(key).and_then(Value::as_i64).expect("the table has a default for every number")
    }

    /// -1 means no limit.
    fn size(&self, key: &str) -> usize {
        usize::try_from(self.number(key)).unwrap_or(usize::MAX)
    }

    /// The key itself, unless only its older name is given.
    fn newer<'k>(&self, key: &'k str, older: &'k str) -> &'k str {
        if self.given.contains_key(older) && !self.given.contains_key(key) { older } else { key }
    }

    fn host(&self) -> Result<Option<Host>, RunError> {
        let text = self.text("application.server");
        let refusal = || {
            RunError::Config(format!(
                "Invalid value {text} for configuration application.server: write host:port"
            ))
        };
        (!text.is_empty()).then(|| Host::parse(text).ok_or_else(refusal)).transpose()
    }

    fn assignor(&self) -> Options {
        Options {
            acceptable_lag: self.number("acceptable.recovery.lag"),
            warmups_max: self.size("max.warmup.replicas"),
            standbys: self.size("num.standby.replicas"),
            tags: self
                .parsed
                .get("rack.aware.assignment.tags")
                .and_then(Value::as_list)
                .unwrap_or_default()
                .to_vec(),
            probing_interval_ms: self.number("probing.rebalance.interval.ms"),
        }
    }

    fn state_dir(&self) -> PathBuf {
        match self.text("state.dir") {
            "" => std::env::temp_dir().join("kafka-streams"),
            path => path.into(),
        }
    }

    fn state(&self) -> StateOptions {
        StateOptions {
            cache_bytes: self.size(self.newer("statestore.cache.max.bytes", "cache.max.bytes.buffering")),
            uncommitted_bytes: self.size("statestore.uncommitted.max.bytes"),
            read_cache_bytes: self.size("statestore.read.cache.max.bytes"),
        }
    }

    /// Looks up the class of a key by its name without the package. The first choice is the default.
    fn class<T: Clone>(&self, key: &str, choices: &[(&str, T)]) -> Result<T, RunError> {
        let class = self.given.get(key).map_or(choices[0].0, |class| class.trim());
        let chosen = choices.iter().find(|(name, _)| class.rsplit('.').next() == Some(name));
        chosen.map(|(_, value)| value.clone()).ok_or_else(|| {
            let names = Vec::from_iter(choices.iter().map(|(name, _)| *name)).join(", ");
            RunError::Config(format!(
                "Invalid value {class} for configuration {key}: use one of {names}, or give a closure to the Config."
            ))
        })
    }

    fn task(&self) -> Result<TaskConfig, RunError> {
        let handler = |key, fails, resumes| {
            self.class(key, &[(fails, ErrorHandler::Fail), (resumes, ErrorHandler::Resume)])
        };
        let extractors = [
            ("FailOnInvalidTimestamp", TimestampExtractor::FailOnInvalid),
            ("LogAndSkipOnInvalidTimestamp", TimestampExtractor::LogAndSkip),
            ("UsePartitionTimeOnInvalidTimestamp", TimestampExtractor::UsePartitionTime),
            ("WallclockTimestampExtractor", TimestampExtractor::WallClock),
        ];
        Ok(TaskConfig {
            max_task_idle_ms: self.number("max.task.idle.ms"),
            timestamps: self.class("default.timestamp.extractor", &extractors)?,
            on_deserialization_error: handler(
                self.newer("deserialization.exception.handler", "default.deserialization.exception.handler"),
                "LogAndFailExceptionHandler",
                "LogAndContinueExceptionHandler",
            )?,
            on_processing_error: handler(
                "processing.exception.handler",
                "LogAndFailProcessingExceptionHandler",
                "LogAndContinueProcessingExceptionHandler",
            )?,
            handles_global_errors: self.parsed["processing.exception.handler.global.enabled"].as_bool()
                == Some(true),
            on_production_error: handler(
                self.newer("production.exception.handler", "default.production.exception.handler"),
                "DefaultProductionExceptionHandler",
                "LogAndContinueProductionExceptionHandler",
            )?,
            dead_letter_topic: Some(self.text("errors.dead.letter.queue.topic.name"))
                .filter(|name| !name.is_empty())
                .map(Into::into),
            settings: self.given.clone(),
        })
    }
}
