//! The records of Kafka's internal topics as JSON, for kafka-dump-log and the console. The decoders interpret the
//! schema files of the protocol crate, and do no I/O.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod decoders;
mod json;
mod schema;
#[rustfmt::skip]
mod schemas;

pub use decoders::{CoordinatorDecoder, Decoded, FramedDecoder};
pub use json::Source;
