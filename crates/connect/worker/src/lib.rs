//! Runs the connectors and tasks of one Kafka Connect worker: `docs/connect/offsets-and-errors.md`. A herder tells the [`Worker`]
//! what to run, and hears from it through [`Event`]s. This crate knows nothing of other workers.
//!
//! Every connector and every task has a thread of its own, so one that hangs holds up no other. The interface takes
//! configs with their `${variables}`, and never gives out their values.

#![deny(missing_docs)]

mod allowed_paths;
mod change_events;
mod clients;
mod config;
mod connector;
mod error;
mod event;
mod health;
mod hidden_fields;
mod instance;
mod memory;
mod metrics;
mod node_registry;
mod offsets;
mod open_transactions;
mod own_clients;
mod panics;
mod pipeline;
mod secrets;
mod sink;
mod source;
mod supervisor;
mod task;
#[cfg(test)]
mod testing;
mod threads;
mod tolerance;
mod topic_log;
mod topics;
mod worker;
mod worker_settings;

pub use allowed_paths::AllowedPaths;
pub use client::Properties;
pub use config::{ConfigInfos, check_config_size, unmasked_name};
pub use connect_api::{Warning, WarningKind, WarningOrigin};
pub use error::Error;
pub use event::{ConnectorType, Event, Events, State, Status, TargetState, TaskId, WriteCheck};
pub use health::{HealthReport, Retrying};
pub use hidden_fields::{HiddenField, Neighbours};
pub use memory::{KnownTopic, TaskMemory};
pub use metrics::{FailedRecord, TaskGauge, TaskMetrics};
pub use node_registry::NodeRegistry;
pub use offsets::{ConnectorOffset, replace_private_file};
pub use open_transactions::OpenTransactions;
pub use panics::abort_on_panic_in_this_thread;
pub use topic_log::{InternalTopic, TopicLog};
pub use topics::{NewTopic, topic_failure};
pub use worker::Worker;
pub use worker_settings::{ExactlyOnce, Mode, WorkerSettings};

/// Locks a mutex, also if a plugin has panicked while its thread held it.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
