//! NaN and infinity on their way through `serde_json`, which writes them as null without an error. Here they are
//! refused, or get the names that they have in the JSON forms of Avro and Protobuf.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod read;
mod write;

pub use read::from_value;
pub use write::NonFinite;

const NAN: &str = "NaN";
const INFINITY: &str = "Infinity";
const NEG_INFINITY: &str = "-Infinity";
