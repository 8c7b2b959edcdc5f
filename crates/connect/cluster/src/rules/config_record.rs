//! The records of the config topic in Kafka's format: a key of text and a value of JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::Properties;
use connect_worker::TargetState;
use serde_json::{Value, json};

use super::job::{Job, NAME_BYTES_MAX};
use super::session_key::SessionKey;

/// What a request to restart a connector covers (KIP-745).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Restart {
    pub include_tasks: bool,
    pub only_failed: bool,
    /// The request is no order to restart, so permanent failures stay. Kafka's workers ignore this field.
    pub keeps_permanent: bool,
}

impl Restart {
    pub fn covers(self, job: &Job, has_failed: bool) -> bool {
        (job.task.is_none() || self.include_tasks) && (has_failed || !self.only_failed)
    }
}

/// One record. The first field is the name of the connector, and `None` is a tombstone. The type has no `Debug`,
/// because configs hold secrets.
#[derive(Clone, PartialEq)]
pub enum ConfigRecord {
    Connector(String, Option<Properties>),
    Target(String, Option<TargetState>),
    /// The config of a task. It takes effect with the next `Commit`.
    Task(String, u32, Properties),
    /// The number of tasks.
    Commit(String, u32),
    /// The producers of all earlier tasks are fenced, and this many tasks may now have producers (KIP-618).
    TaskCount(String, u32),
    Restart(String, Restart),
    SessionKey(SessionKey),
    LogLevel {
        logger: String,
        level: String,
    },
}

/// Why a record is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    #[error("its value is not JSON")]
    NotJson,
    #[error("its key or value does not have the format of Kafka Connect")]
    Format,
}

impl ConfigRecord {
    /// The records that give a connector these tasks.
    pub fn task_set(connector: &str, tasks: Vec<Properties>) -> Vec<ConfigRecord> {
        let commit = ConfigRecord::Commit(connector.to_owned(), tasks.len() as u32);
        let tasks = tasks.into_iter().zip(0..);
        tasks
            .map(|(config, task)| ConfigRecord::Task(connector.to_owned(), task, config))
            .chain([commit])
            .collect()
    }

    pub fn connector(&self) -> Option<&str> {
        match self {
            ConfigRecord::Connector(name, _)
            | ConfigRecord::Target(name, _)
            | ConfigRecord::Task(name, ..)
            | ConfigRecord::Commit(name, _)
            | ConfigRecord::TaskCount(name, _)
            | ConfigRecord::Restart(name, _) => Some(name),
            ConfigRecord::SessionKey(_) | ConfigRecord::LogLevel { .. } => None,
        }
    }

    pub fn encode(&self) -> (String, Option<Vec<u8>>) {
        let (key, value) = match self {
            ConfigRecord::Connector(name, config) => {
                (format!("connector-{name}"), config.as_ref().map(|config| json!({ "properties": config })))
            }
            ConfigRecord::Target(name, state) => (format!("target-state-{name}"), state.map(target_value)),
            ConfigRecord::Task(name, task, config) => {
                (format!("task-{name}-{task}"), Some(json!({ "properties": config })))
            }
            ConfigRecord::Commit(name, count) => (format!("commit-{name}"), Some(json!({ "tasks": count }))),
            ConfigRecord::TaskCount(name, count) => {
                (format!("tasks-fencing-{name}"), Some(json!({ "task-count": count })))
            }
            ConfigRecord::Restart(name, restart) => {
                let mut value =
                    json!({ "include-tasks": restart.include_tasks, "only-failed": restart.only_failed });
                if restart.keeps_permanent {
                    value["keep-permanent"] = json!(true);
                }
                (format!("restart-connector-{name}"), Some(value))
            }
            ConfigRecord::SessionKey(SessionKey { key, algorithm, created_ms }) => (
                "session-key".to_owned(),
                Some(
                    json!({ "key": STANDARD.encode(key), "algorithm": algorithm, "creation-timestamp": created_ms }),
                ),
            ),
            ConfigRecord::LogLevel { logger, level } => {
                (format!("logger-cluster-{logger}"), Some(json!({ "level": level })))
            }
        };
        (key, value.map(|value| value.to_string().into_bytes()))
    }

    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<ConfigRecord, Unreadable> {
        let value = parse_value(value)?;
        let record = read(&String::from_utf8_lossy(key), &value);
        record
            .filter(|record| record.connector().is_none_or(|name| name.len() <= NAME_BYTES_MAX))
            .ok_or(Unreadable::Format)
    }
}

/// A tombstone is `Value::Null`.
pub fn parse_value(value: Option<&[u8]>) -> Result<Value, Unreadable> {
    value.map_or(Ok(Value::Null), |bytes| serde_json::from_slice(bytes).map_err(|_| Unreadable::NotJson))
}

fn target_value(state: TargetState) -> Value {
    // Workers before Kafka 3.5 read only `state`, and do not know STOPPED.
    let (old, new) = match state {
        TargetState::Started => ("STARTED", "STARTED"),
        TargetState::Paused => ("PAUSED", "PAUSED"),
        TargetState::Stopped => ("PAUSED", "STOPPED"),
    };
    json!({ "state": old, "state.v2": new })
}

fn read(key: &str, value: &Value) -> Option<ConfigRecord> {
    let after = |prefix: &str| key.strip_prefix(prefix).map(str::to_owned);
    let count = |field: &str| u32::try_from(i32::try_from(value[field].as_i64()?).ok()?).ok();
    Some(if let Some(name) = after("connector-") {
        let config = if value.is_null() { None } else { Some(properties(&value["properties"])?) };
        ConfigRecord::Connector(name, config)
    } else if let Some(name) = after("target-state-") {
        ConfigRecord::Target(name, if value.is_null() { None } else { Some(target(value)?) })
    } else if let Some(task) = after("task-") {
        let job = Job::parse_task(&task)?;
        ConfigRecord::Task(job.connector, job.task?, properties(&value["properties"])?)
    } else if let Some(name) = after("commit-") {
        ConfigRecord::Commit(name, count("tasks")?)
    } else if let Some(name) = after("tasks-fencing-") {
        ConfigRecord::TaskCount(name, count("task-count")?)
    } else if let Some(name) = after("restart-connector-") {
        let flag = |field: &str| value.as_object().map(|_| value[field] == true);
        ConfigRecord::Restart(
            name,
            Restart {
                include_tasks: flag("include-tasks")?,
                only_failed: flag("only-failed")?,
                keeps_permanent: flag("keep-permanent")?,
            },
        )
    } else if let Some(logger) = after("logger-cluster-") {
        ConfigRecord::LogLevel { logger, level: value["level"].as_str()?.to_owned() }
    } else if key == "session-key" {
        ConfigRecord::SessionKey(SessionKey {
            key: STANDARD.decode(value["key"].as_str()?).ok().filter(|key| !key.is_empty())?,
            algorithm: value["algorithm"].as_str()?.to_owned(),
            created_ms: value["creation-timestamp"].as_i64()?,
        })
    } else {
        return None;
    })
}

fn target(value: &Value) -> Option<TargetState> {
    match value["state.v2"].as_str().or(value["state"].as_str())? {
        "STARTED" => Some(TargetState::Started),
        "PAUSED" => Some(TargetState::Paused),
        "STOPPED" => Some(TargetState::Stopped),
        _ => None,
    }
}

/// Reads a config. Java's connectors may give a key the value null, which means that the key is not set.
pub fn properties(value: &Value) -> Option<Properties> {
    let set = value.as_object()?.iter().filter(|(_, value)| !value.is_null());
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Some(set.map(|(key, value)| (key.clone(), text(value))).collect())
}
