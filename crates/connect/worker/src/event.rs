//! What the worker tells its herder: states, topics in use, and questions.

use std::fmt;

use serde::Serialize;
use tokio::sync::{mpsc, oneshot};

/// A task of a connector. It prints as `name-3`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct TaskId {
    /// The name of the connector.
    pub connector: String,
    /// The number of the task, from 0.
    pub task: u32,
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.connector, self.task)
    }
}

/// What the user wants a connector to do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TargetState {
    /// The connector and its tasks run.
    #[default]
    Started,
    /// The tasks stay assigned, and move no records.
    Paused,
    /// The connector has no tasks.
    Stopped,
}

/// What a connector or a task does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// No worker runs it.
    Unassigned,
    /// It runs.
    Running,
    /// It waits to be resumed.
    Paused,
    /// The connector is stopped. Tasks never have this state.
    Stopped,
    /// It has ended with an error.
    Failed,
    /// It starts again.
    Restarting,
}

impl State {
    /// The name in the REST API and in the status topic.
    pub fn name(self) -> &'static str {
        match self {
            State::Unassigned => "UNASSIGNED",
            State::Running => "RUNNING",
            State::Paused => "PAUSED",
            State::Stopped => "STOPPED",
            State::Failed => "FAILED",
            State::Restarting => "RESTARTING",
        }
    }
}

/// The direction in which a connector moves records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ConnectorType {
    /// Into Kafka.
    Source,
    /// Out of Kafka.
    Sink,
}

/// A state with its details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The state.
    pub state: State,
    /// The cause of `State::Failed`, or of a permanent failure.
    pub trace: Option<String>,
    /// The instance has failed, and only the operator may restart it. Its last status, `Unassigned`, says so too.
    pub is_permanent: bool,
    /// The version of the connector's plugin, if its class is known.
    pub version: Option<String>,
}

/// The two checks before an exactly-once source task may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteCheck {
    /// Before the task gets its producer: this worker must still have the task, and the leader must have fenced the
    /// former generation of tasks.
    Fence,
    /// After the task has got its producer: the generation of tasks and the task's owner must be unchanged.
    Verify,
}

/// A message from the worker. Events of one connector or task arrive in order.
#[derive(Debug)]
pub enum Event {
    /// A connector has a new state. `Unassigned` follows each stop. `Restarting` follows `Failed` when the worker
    /// restarts the connector by itself.
    Connector {
        /// The name of the connector.
        name: String,
        /// Its new state.
        status: Status,
    },
    /// A task has a new state, under the same rules.
    Task {
        /// The task.
        id: TaskId,
        /// Its new state.
        status: Status,
    },
    /// A task has stopped. It may have found warnings while it did so. Its `Unassigned` follows.
    Ended {
        /// The task.
        id: TaskId,
        /// Its last health.
        health: crate::HealthReport,
    },
    /// A connector has started or resumed, or wants new tasks. The herder calls `Worker::task_configs`.
    Reconfigure {
        /// The name of the connector.
        connector: String,
    },
    /// A task has read or written its first record of a topic, or the topic has changed.
    TopicUsed {
        /// The task.
        id: TaskId,
        /// The topic.
        topic: String,
        /// What later runs must know of it.
        known: Option<crate::KnownTopic>,
    },
    /// A task has learned where a hidden field is. The herder gives that to `Worker::recall_hidden_field` in all workers.
    FieldHidden {
        /// The field.
        field: crate::HiddenField,
        /// The fields around it.
        neighbours: crate::Neighbours,
    },
    /// An exactly-once source task starts, and waits for the outcome of a check.
    MayWrite {
        /// The task.
        id: TaskId,
        /// What the herder must check.
        check: WriteCheck,
        /// The task fails if this gets an error or is dropped.
        answer: oneshot::Sender<Result<(), String>>,
    },
}

/// The events of one worker.
pub type Events = mpsc::UnboundedReceiver<Event>;
