//! Why an application does not start, or stops.

use std::fmt;

use crate::rules;

/// An error of the runtime.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// A setting is missing or has a bad value.
    #[error("{0}")]
    Config(String),
    /// The topology is invalid, or a processor, a serde or a store has failed.
    #[error(transparent)]
    Topology(#[from] streams_topology::Error),
    /// The cluster has refused a request, or has not answered within `task.timeout.ms`.
    #[error(transparent)]
    Cluster(#[from] client::Error),
    /// Topics that the topology reads do not exist.
    #[error("Source topics do not exist: {0}. Create them before you start the application.")]
    MissingSourceTopics(String),
    /// The partition counts of topics do not fit the topology.
    #[error("{0}")]
    Partitions(String),
    /// This instance cannot be a member of the application's group.
    #[error("{0}")]
    Group(String),
    /// Another instance has asked all instances to stop.
    #[error("Another instance has failed, and has asked all instances of the application to stop.")]
    ShutdownRequested,
    /// A thread has panicked. If the application's code has panicked on a record, the text names the record.
    #[error("A stream thread has panicked: {0}")]
    Panic(String),
    /// The call needs an instance that runs, or the instance could not start or stop.
    #[error("{0}")]
    Lifecycle(String),
}

/// `main` prints a returned error with `Debug`, and people should see the message there.
impl fmt::Debug for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<streams_state::Error> for RunError {
    fn from(error: streams_state::Error) -> RunError {
        RunError::Topology(error.into())
    }
}

impl From<rules::Error> for RunError {
    fn from(error: rules::Error) -> RunError {
        match error {
            rules::Error::Broker(code, text) => client::Error::Broker(code, text).into(),
            rules::Error::Unanswered(text) => client::Error::TimedOut(text).into(),
            rules::Error::Unsupported(api) => client::Error::Unsupported(api).into(),
            rules::Error::Unusable(text) => client::Error::Config(text).into(),
            rules::Error::Tls(text) => client::Error::Tls(text.into()).into(),
            rules::Error::MissingSourceTopics(names) => RunError::MissingSourceTopics(names),
            rules::Error::Partitions(text) => RunError::Partitions(text),
            rules::Error::Group(text) => RunError::Group(text),
            rules::Error::ShutdownRequested => RunError::ShutdownRequested,
        }
    }
}

/// An error of a request or a lookup, as the rules take it.
pub(crate) fn for_rules(error: impl Into<RunError>) -> rules::Error {
    match error.into() {
        RunError::Cluster(client::Error::Broker(code, text)) => rules::Error::Broker(code, text),
        RunError::Cluster(client::Error::Unsupported(api)) => rules::Error::Unsupported(api),
        RunError::Cluster(client::Error::Tls(reason)) => rules::Error::Tls(reason.to_string()),
        RunError::Cluster(error) if error.is_retriable() => rules::Error::Unanswered(error.to_string()),
        RunError::MissingSourceTopics(names) => rules::Error::MissingSourceTopics(names),
        RunError::Partitions(text) => rules::Error::Partitions(text),
        other => rules::Error::Unusable(other.to_string()),
    }
}
