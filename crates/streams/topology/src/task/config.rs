//! The settings of tasks, and the handlers of their errors.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::{Bytes, Header, Outage, ProducerRecord, RecordContext, TaskId, TimestampExtractor, catch_panic};

/// The settings that all tasks of an application share.
#[derive(Clone, Debug, Default)]
pub struct TaskConfig {
    /// How long a task waits for an input that has no more records, before it processes the others
    /// (`max.task.idle.ms`). With -1 it does not even wait for records that the broker already has.
    pub max_task_idle_ms: i64,
    /// The extractor of the sources that have none of their own.
    pub timestamps: TimestampExtractor,
    /// Decides about records that a source cannot read.
    pub on_deserialization_error: ErrorHandler,
    /// Decides about the errors and panics of closures, processors and punctuators.
    pub on_processing_error: ErrorHandler,
    /// Whether `on_processing_error` also decides for global stores, whose tasks fail otherwise.
    pub handles_global_errors: bool,
    /// Decides about records that a sink cannot serialize, or that the broker refuses.
    pub on_production_error: ErrorHandler,
    /// The topic to which the handlers `Fail` and `Resume` copy the input record. It must exist.
    pub dead_letter_topic: Option<Arc<str>>,
    /// What processors get from `setting`.
    pub settings: BTreeMap<String, String>,
}

impl TaskConfig {
    /// Asks the handler of the failure's stage. The task of a global store has no producer, and so no dead letters.
    pub fn handle(&self, failure: &Failure) -> Response {
        let handler = match failure.stage {
            Stage::Deserialization => &self.on_deserialization_error,
            Stage::Processing if failure.task.is_global() && !self.handles_global_errors => {
                &ErrorHandler::Fail
            }
            Stage::Processing => &self.on_processing_error,
            Stage::Serialization | Stage::Production => &self.on_production_error,
        };
        let mut response = match handler {
            // Otherwise the panic would come back to this handler, as an error of each node upstream.
            ErrorHandler::Custom(decide) => catch_panic(|| Ok(decide(failure))).unwrap_or_else(|panic| {
                tracing::error!(
                    target: "streams_topology::task::config",
                    "the error handler of task {} has {panic}",
                    failure.task
                );
                Response::fail()
            }),
            _ if Outage::has_caused(failure.error) => Response { resumes: false, dead_letters: Vec::new() },
            _ => Response {
                resumes: matches!(handler, ErrorHandler::Resume),
                dead_letters: self.dead_letter_topic.iter().map(|topic| failure.dead_letter(topic)).collect(),
            },
        };
        if failure.task.is_global() {
            response.dead_letters.clear();
        }
        response
    }
}

/// Decides whether a task goes on after an error.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// let on_processing_error = ErrorHandler::custom(|failure| match Panic::has_caused(failure.error) {
///     true => Response::fail(),
///     false => Response::resume().with_dead_letter(failure.dead_letter("orders-dead")),
/// });
/// let config = TaskConfig { on_processing_error, ..TaskConfig::default() };
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone, Default)]
pub enum ErrorHandler {
    /// The task stops, and the record's offset is not committed.
    #[default]
    Fail,
    /// The node drops the record. What nodes upstream have written to stores stays.
    Resume,
    /// A function decides.
    Custom(Arc<dyn Fn(&Failure) -> Response + Send + Sync>),
}

impl ErrorHandler {
    /// Lets a function decide.
    pub fn custom(decide: impl Fn(&Failure) -> Response + Send + Sync + 'static) -> ErrorHandler {
        ErrorHandler::Custom(Arc::new(decide))
    }
}

impl fmt::Debug for ErrorHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ErrorHandler::Fail => "Fail",
            ErrorHandler::Resume => "Resume",
            ErrorHandler::Custom(_) => "Custom",
        })
    }
}

/// What a task was doing when an error happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// A source read a record.
    Deserialization,
    /// A processor or a punctuator ran.
    Processing,
    /// A sink serialized a record.
    Serialization,
    /// The producer sent a record.
    Production,
}

/// An error, with the record that caused it.
#[derive(Clone, Copy, Debug)]
pub struct Failure<'a> {
    /// What the task was doing.
    pub stage: Stage,
    /// The error.
    pub error: &'a (dyn std::error::Error + Send + Sync + 'static),
    /// The task.
    pub task: TaskId,
    /// The name of the node.
    pub node: &'a str,
    /// The record's timestamp, headers and origin.
    pub context: &'a RecordContext,
    /// The key as it was read. None also if a punctuator, a cache or a buffer has forwarded the record.
    pub key: Option<&'a Bytes>,
    /// The value as it was read.
    pub value: Option<&'a Bytes>,
}

impl Failure<'_> {
    /// A copy of the input record for a dead-letter topic, with the JVM's headers `__streams.errors.*`. The header
    /// `exception` has the stage, and `stacktrace` has the node and the chain of the error's causes.
    pub fn dead_letter(&self, topic: &str) -> ProducerRecord {
        let error: &(dyn std::error::Error + 'static) = self.error;
        let causes = std::iter::successors(error.source(), |error| error.source()).take(32);
        let trace = causes
            .fold(format!("{error}\nin {}", self.node), |text, cause| format!("{text}\ncaused by: {cause}"));
        let metadata = self.context.metadata.as_ref();
        let details = [
            ("exception", Some(format!("{:?}Error", self.stage))),
            ("message", Some(error.to_string())),
            ("stacktrace", Some(trace)),
            ("topic", metadata.map(|at| at.topic.to_string())),
            ("partition", Some(metadata.map_or(-1, |at| at.partition).to_string())),
            ("offset", Some(metadata.map_or(-1, |at| at.offset).to_string())),
        ];
        let details = details.map(|(name, text)| Header {
            key: format!("__streams.errors.{name}"),
            value: text.map(Bytes::from),
        });
        ProducerRecord {
            topic: topic.into(),
            partition: None,
            timestamp: Some(self.context.timestamp).filter(|timestamp| *timestamp >= 0),
            key: self.key.cloned(),
            value: self.value.cloned(),
            headers: self.context.headers.iter().cloned().chain(details).collect(),
        }
    }
}

/// The decision of an error handler.
#[derive(Clone, Debug, Default)]
pub struct Response {
    /// Whether the task goes on.
    pub resumes: bool,
    /// Records to send, also if the task stops.
    pub dead_letters: Vec<ProducerRecord>,
}

impl Response {
    /// Drops the record and goes on.
    pub fn resume() -> Response {
        Response { resumes: true, dead_letters: Vec::new() }
    }

    /// Stops the task.
    pub fn fail() -> Response {
        Response::default()
    }

    /// Also sends this record.
    pub fn with_dead_letter(mut self, record: ProducerRecord) -> Response {
        self.dead_letters.push(record);
        self
    }
}
