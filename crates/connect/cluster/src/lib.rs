//! Decides which worker runs which connector, and keeps their configs and states. `Herder` is the handle behind the
//! REST API, in standalone and in distributed mode. `rules` has the formats and the decisions, without I/O. The other
//! modules carry the decisions out.
//!
//! A job is a connector instance or one of its tasks. In distributed mode, `POST /connectors` takes these
//! steps:
//!
//! 1. `herder/changes` has the worker validate the config. If another worker leads the group, crate `connect`
//!    forwards the request there.
//! 2. `leader` appends the config to the config topic, which every worker replays (`rules/config_state`).
//! 3. The workers rebalance (`group`), and the leader's incremental cooperative assignor (`rules/assignor`)
//!    gives the new job to one of them. There `local` starts it in crate `connect-worker`.
//! 4. The connector computes its task configs. `publisher` writes them through the leader, and another
//!    rebalance assigns the tasks. `events` writes each job's state to the status topic.

#![deny(missing_docs)]

mod answers;
mod config;
mod error;
mod events;
mod failures;
mod fencing;
mod group;
mod health;
mod herder;
mod leader;
mod lifecycle;
mod local;
mod publisher;
mod rules;
mod shared;
mod surroundings;
mod warnings;

pub use answers::{
    AcknowledgedWarning, ConnectorInfo, ConnectorStatus, GroupInfo, Health, InstanceStatus, RetryStatus,
    TaskInfo, Warnings,
};
pub use config::DistributedConfig;
pub use connect_worker::{ConnectorType, State, TargetState, TaskId};
pub use error::Error;
pub use herder::Herder;
pub use surroundings::{
    InternalAnswer, InternalRequest, SIGNATURE_ALGORITHM_HEADER, SIGNATURE_HEADER, Signature, Surroundings,
};
