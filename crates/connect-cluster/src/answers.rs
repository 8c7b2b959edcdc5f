//! What the herder answers. `Serialize` gives the bodies of Kafka's REST API.

use client::Properties;
use serde::Serialize;

use crate::State;

/// Whether a connector reads from Kafka or writes to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ConnectorType {
    /// Writes to Kafka.
    Source,
    /// Reads from Kafka.
    Sink,
    /// This worker does not have the connector's class.
    Unknown,
}

/// Names a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TaskName {
    /// The name of the connector.
    pub connector: String,
    /// The number of the task, from 0.
    pub task: u32,
}

/// A connector's config and its tasks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConnectorInfo {
    /// The name of the connector.
    pub name: String,
    /// The config as it is stored: variables are not resolved, and secrets are not masked.
    pub config: Properties,
    /// The tasks.
    pub tasks: Vec<TaskName>,
    /// Source or sink.
    #[serde(rename = "type")]
    pub kind: ConnectorType,
}

/// A task's config.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TaskInfo {
    /// The task.
    pub id: TaskName,
    /// The config as it is stored: variables are not resolved, and secrets are not masked.
    pub config: Properties,
}

/// The state of a connector instance or of a task.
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
}

/// The states of a connector and its tasks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConnectorStatus {
    /// The name of the connector.
    pub name: String,
    /// The connector instance.
    pub connector: InstanceStatus,
    /// The tasks, by number.
    pub tasks: Vec<InstanceStatus>,
    /// Source or sink.
    #[serde(rename = "type")]
    pub kind: ConnectorType,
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
