//! The errors of topologies, stores and tasks.

use std::sync::Arc;

use crate::{RecordMetadata, Stage, StateError, TaskId};

/// Any error of a user's code.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
/// The result of a processor or a serde. An error goes to the application's error handler.
pub type Outcome = std::result::Result<(), BoxError>;
/// A result with this crate's error.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// What can go wrong.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The topology cannot work as it is defined.
    #[error("invalid topology: {0}")]
    Topology(String),
    /// A call is not allowed with these arguments, or at this time.
    #[error("{0}")]
    Usage(String),
    /// A serde refused a value or its bytes.
    #[error("cannot {action} a {part} of {topic}: {source}")]
    Serde {
        /// "serialize" or "deserialize".
        action: &'static str,
        /// "key" or "value".
        part: &'static str,
        /// The topic, or the store's changelog.
        topic: String,
        /// The serde's error.
        source: BoxError,
    },
    /// A store or its directory failed.
    #[error(transparent)]
    State(#[from] StateError),
    /// A query found no part of the store on this instance. That can change with the next rebalance.
    #[error("{0}")]
    NotAvailable(String),
    /// A task has stopped. It processes and commits nothing more.
    #[error(transparent)]
    Failed(#[from] Failed),
}

/// The error of a serde or a processor whose outside service is down. The record may be right, so `ErrorHandler::Resume`
/// does not skip it, and it gets no dead letter.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Outage(#[source] pub BoxError);

impl Outage {
    /// Whether an outage is among the causes of `error`.
    pub fn has_caused(error: &(dyn std::error::Error + 'static)) -> bool {
        std::iter::successors(Some(error), |error| error.source()).take(32).any(|error| error.is::<Outage>())
    }
}

/// The error that stopped a task, and where it happened.
#[derive(Clone, Debug, thiserror::Error)]
#[error("task {task} failed in {node}{}: {source}{}", place(metadata.as_ref()), self.advice())]
pub struct Failed {
    /// The task.
    pub task: TaskId,
    /// What the task was doing.
    pub stage: Stage,
    /// The name of the node.
    pub node: Arc<str>,
    /// Where the record was read.
    pub metadata: Option<RecordMetadata>,
    /// The error of the processor or serde.
    pub source: Arc<dyn std::error::Error + Send + Sync>,
}

impl Failed {
    /// A record that a source cannot read stops every later start too, so the message names the way past it.
    fn advice(&self) -> &'static str {
        match (self.stage, self.source.downcast_ref()) {
            (Stage::Deserialization, Some(Error::Serde { .. })) if !Outage::has_caused(&*self.source) => {
                ". To skip such records, set deserialization.exception.handler=LogAndContinueExceptionHandler"
            }
            _ => "",
        }
    }
}

/// Where a record was read, as a part of a sentence.
pub(crate) fn place(metadata: Option<&RecordMetadata>) -> String {
    metadata.map_or(String::new(), |at| format!(" at offset {} of {}-{}", at.offset, at.topic, at.partition))
}
