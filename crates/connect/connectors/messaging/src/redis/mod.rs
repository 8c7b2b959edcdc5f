//! Redis' own sink and stream source, and the sink that Confluent documents.

pub(crate) mod client;
pub(crate) mod commands;
mod limited;
pub(crate) mod offsets;
mod refused;
pub(crate) mod server;
pub(crate) mod sinks;
pub(crate) mod source;
pub(crate) mod stream;
mod writer;

pub use sinks::{CacheSink, RedisSink};
pub use source::StreamSource;
