//! The base of Barnabas Streams: serdes, the Processor API, typed stores, topologies, tasks and the test driver.
//!
//! A [`Topology`] is a graph of sources, processors and sinks. A task runs one partition of one part of it, without
//! a network or a clock: the runtime and the [`TestDriver`] give it records and the time, and take its output.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod driver;
mod error;
mod panic;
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
pub use panic::Panic;
pub use processor::{
    Context, FixedKeyContext, FixedKeyProcessor, FixedKeyRecord, Processor, ProcessorNode, PunctuationType,
    Schedule, TaskContext, from_fn,
};
pub use record::{Change, Headers, Item, Record, Session, Timestamped, Windowed};
pub use serdes::{Data, Destination, Json, Origin, Serde, SerdeOf};
pub use stores::{KeyValueStore, Query, Rows, SessionStore, Stores, VersionedStore, WindowStore};
pub use streams_state::{
    Error as StateError, Put, RecordContext, RecordMetadata, StateOptions, StoreKind, StoreSize, StoreSpec,
    TaskId, Version,
};
pub use task::{
    CustomExtractor, ErrorHandler, Failure, Response, Stage, TaskConfig, TaskMetrics, TimestampExtractor,
};
pub use topology::{OffsetReset, Sink, SinkTopic, Source, Topics, Topology};
// For the runtime and the DSL. `barnabas-streams` re-exports this whole crate, and its users need none of these,
// so their definitions are `doc(hidden)`.
pub use {
    panic::catch_panic,
    processor::NullPart,
    stores::Queries,
    streams_state::{State, is_legal_name},
    task::{Changelog, Commit, Input, Outlet, Output, Partitions, Task},
    topology::{InternalTopic, Plan, SinkNode, Subtopology},
};
