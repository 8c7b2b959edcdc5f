//! The DSL of Barnabas Streams: streams, tables, windows and joins. A [`StreamsBuilder`] turns calls into a topology
//! whose names, internal topics and records equal those of the same program on the JVM. `docs/streams/dsl.md` is the
//! manual.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(missing_docs)]

mod aggregate;
mod buffered;
mod builder;
mod graph;
mod join;
mod nulls;
mod options;
mod step;
mod stream;
mod suppress;
mod table;
mod throttle;
mod windows;

pub use aggregate::{
    CogroupedKStream, KGroupedStream, KGroupedTable, WindowedCogroupedKStream, WindowedKStream,
};
pub use builder::StreamsBuilder;
pub use graph::Optimization;
pub use options::{
    Consumed, Grouped, Joined, Materialized, Produced, Repartitioned, StreamJoined, TableJoined,
};
pub use stream::{BranchedKStream, KStream, Terminal};
pub use suppress::{Suppressed, WindowedKey};
pub use table::{GlobalKTable, KTable};
pub use windows::{FixedWindows, JoinWindows, SessionWindows, SlidingWindows, TimeWindows};
