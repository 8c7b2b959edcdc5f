//! What the herder answers. `Serialize` gives the bodies of Kafka's REST API.

use client::Properties;
use connect_worker::{ConnectorType, TaskId};
use serde::{Serialize, Serializer};

use crate::State;
use crate::rules::status::Status;

/// A connector's config and its tasks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConnectorInfo {
    /// The name of the connector.
    pub name: String,
    /// The config as it is stored: variables are not resolved, and secrets are not masked.
    pub config: Properties,
    /// The tasks.
    pub tasks: Vec<TaskId>,
    /// `None` if this worker does not have the connector's class.
    #[serde(rename = "type", serialize_with = "type_or_unknown")]
    pub kind: Option<ConnectorType>,
    /// The warnings of the validation, in the answer to a change of the config.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A task's config.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TaskInfo {
    /// The task.
    pub id: TaskId,
    /// The config as it is stored: variables are not resolved, and secrets are not masked.
    pub config: Properties,
}

/// The state of a connector instance or of a task. Times have the form `2026-01-31T12:00:00.000Z`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct InstanceStatus {
    /// The number of the task. `None` for the connector instance.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<u32>,
    /// The state.
    #[serde(with = "crate::rules::status::state_name")]
    pub state: State,
    /// `host:port` of the worker that has reported the state.
    pub worker_id: String,
    /// The cause of a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace: Option<String>,
    /// The version of the plugin.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Whether it has failed, and only the operator may restart it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub permanent: bool,
    /// The attempts that have failed since the last success.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retrying: Option<RetryStatus>,
    /// What puts data at risk.
    #[serde(flatten)]
    pub warnings: Warnings,
    /// When a task has last delivered a record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_progress: Option<String>,
}

/// The warnings in a status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Warnings {
    /// Those that count in metrics and alerts.
    #[serde(rename = "warnings", skip_serializing_if = "Vec::is_empty")]
    pub open: Vec<String>,
    /// The id of each open warning.
    #[serde(rename = "warning_ids", skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<String>,
    /// Those that an operator has acknowledged, and that have not got worse since.
    #[serde(rename = "acknowledged_warnings", skip_serializing_if = "Vec::is_empty")]
    pub acknowledged: Vec<String>,
}

/// A warning that a request has acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AcknowledgedWarning {
    /// Its id in the status.
    pub id: String,
    /// Its text in the status.
    pub text: String,
}

/// A series of failed attempts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RetryStatus {
    /// When the first attempt failed.
    pub since: String,
    /// Why the last attempt failed.
    pub cause: String,
}

impl InstanceStatus {
    pub(crate) fn new(id: Option<u32>, status: Status, warnings: Warnings) -> InstanceStatus {
        let permanent = status.is_permanent();
        let Status { state, trace, worker_id, version, health, .. } = status;
        let retrying =
            health.retrying.map(|retry| RetryStatus { since: time_text(retry.since_ms), cause: retry.cause });
        let last_progress = health.last_progress_ms.map(time_text);
        InstanceStatus { id, state, worker_id, trace, version, permanent, retrying, warnings, last_progress }
    }

    /// Leaves only the fields that Kafka has. Its workers refuse others in the answer to a request that they forward.
    pub(crate) fn remove_health(&mut self) {
        self.permanent = false;
        self.retrying = None;
        self.warnings = Warnings::default();
        self.last_progress = None;
    }
}

/// RFC 3339 in UTC, with milliseconds.
fn time_text(ms: i64) -> String {
    format!("{:.3}", jiff::Timestamp::from_millisecond(ms).unwrap_or_default())
}

/// The states of a connector and its tasks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "StatusBody")]
pub struct ConnectorStatus {
    /// The name of the connector.
    pub name: String,
    /// The connector instance.
    pub connector: InstanceStatus,
    /// The tasks, by number.
    pub tasks: Vec<InstanceStatus>,
    /// `None` if this worker does not have the connector's class.
    pub kind: Option<ConnectorType>,
}

/// Some clients read `connector` as a map of strings, so the other values stand beside it.
#[derive(Serialize)]
struct StatusBody {
    name: String,
    connector: InstanceStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    connector_health: Option<ConnectorHealth>,
    tasks: Vec<InstanceStatus>,
    #[serde(rename = "type", serialize_with = "type_or_unknown")]
    kind: Option<ConnectorType>,
}

#[derive(Default, PartialEq, Serialize)]
struct ConnectorHealth {
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    permanent: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    retrying: Option<RetryStatus>,
    #[serde(flatten)]
    warnings: Warnings,
}

impl From<ConnectorStatus> for StatusBody {
    fn from(ConnectorStatus { name, mut connector, tasks, kind }: ConnectorStatus) -> StatusBody {
        let health = ConnectorHealth {
            permanent: std::mem::take(&mut connector.permanent),
            retrying: connector.retrying.take(),
            warnings: std::mem::take(&mut connector.warnings),
        };
        let connector_health = (health != ConnectorHealth::default()).then_some(health);
        StatusBody { name, connector, connector_health, tasks, kind }
    }
}

/// Whether the worker can handle requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// The worker is reading the internal topics or joining its group for the first time (503).
    Starting,
    /// The worker is ready (200).
    Healthy,
    /// The worker has lost its group, and the text says why (500).
    Unhealthy(String),
}

/// This worker's place in its group, for metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupInfo {
    /// The URL of the leader. `None` outside the group, and in standalone mode.
    pub leader_url: Option<String>,
    /// Whether this worker is the leader.
    pub is_leader: bool,
    /// The generation of the group.
    pub generation: i32,
    /// Whether a rebalance is under way.
    pub is_rebalancing: bool,
    /// The number of rebalances that this worker has completed.
    pub rebalances: u64,
    /// The URLs of all workers, if this worker is the leader.
    pub worker_urls: Vec<String>,
}

fn type_or_unknown<S: Serializer>(kind: &Option<ConnectorType>, out: S) -> Result<S::Ok, S::Error> {
    match kind {
        Some(kind) => kind.serialize(out),
        None => out.serialize_str("unknown"),
    }
}
