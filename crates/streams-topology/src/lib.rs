//! The base of Barnabas Streams: serdes, the Processor API, typed stores, topologies, tasks and the test driver.
//!
//! A [`Topology`] is a graph of sources, processors and sinks. A [`Task`] runs one partition of one part of it, without
//! a network or a clock: the runtime and the [`TestDriver`] give it records and the time, and take its output.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod driver;
mod error;
mod processor;
mod record;
pub mod serdes;
mod stores;
mod task;
mod topology;

pub use bytes::Bytes;
pub use client::{ConsumerRecord, Header, ProducerRecord, TopicPartition};
pub use driver::{TestDriver, TestInputTopic, TestOutputTopic};
pub use error::{BoxError, Error, Failed, Outage, Outcome, Result};
pub use processor::{
    Context, FixedKeyContext, FixedKeyProcessor, FixedKeyRecord, Processor, ProcessorNode, PunctuationType,
    Schedule, TaskContext, from_fn,
};
pub use record::{Change, Headers, Item, Record, Session, Timestamped, Windowed};
pub use serdes::{Data, Destination, Json, Origin, Serde, SerdeOf};
pub use stores::{KeyValueStore, Queries, Query, Rows, SessionStore, Stores, VersionedStore, WindowStore};
pub use streams_state::{
    Error as StateError, Put, RecordContext, RecordMetadata, State, StateOptions, StoreKind, StoreSize,
    StoreSpec, TaskId, Version, is_legal_name,
};
pub use task::{
    Changelog, Commit, CustomExtractor, ErrorHandler, Failure, Input, Output, Partitions, Response, Stage,
    Task, TaskConfig, TaskMetrics, TimestampExtractor,
};
pub use topology::{
    InternalTopic, OffsetReset, Plan, Sink, SinkNode, SinkTopic, Source, Subtopology, Topics, Topology,
};
