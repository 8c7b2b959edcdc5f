//! Avro, Protobuf and JSON Schema as a schema registry and its clients need them: parsing, the stored text, compatibility,
//! values, and the schema ids in records.
//!
//! The crate does no I/O: a schema reaches another one only through the [`Import`]s that the caller gives. All work on a
//! schema or a value has a limit of depth, steps and memory, and ends with an error at that limit.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod avro;
mod cancellation;
mod compatibility;
mod exact_numbers;
mod json;
pub mod json_size;
mod json_text;
mod protobuf;
mod readable;
mod schema;
mod search;
pub mod wire;

pub use avro::varint;
pub use cancellation::{CancelOnDrop, cancellable, is_cancelled};
pub use compatibility::{Level, Policy, Refusal};
pub use readable::decimal::show as decimal_text;
pub use schema::{Format, IMPORTS_MAX, Import, Schema, TEXT_BYTES_MAX};
pub use search::Difference;

/// Why a schema or a value is refused. The text says where and why.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The schema is invalid, or exceeds a limit.
    #[error("{0}")]
    Schema(String),
    /// The value or its bytes do not fit the schema, or exceed a limit.
    #[error("{0}")]
    Value(String),
}

/// The deepest nesting of a value.
const VALUE_DEPTH_MAX: usize = 100;

/// The memory in bytes that the JSON of an encoded value may take. A few bytes can stand for many values.
fn decoded_bytes_max(encoded: &[u8]) -> usize {
    encoded.len().saturating_mul(1024).clamp(8 << 20, 256 << 20)
}

/// About the memory that one JSON value takes, without its text.
const VALUE_BYTES: usize = 100;

/// The beginning of a user's text, for a message.
fn excerpt(text: impl ToString) -> String {
    let mut text = text.to_string();
    if let Some((end, _)) = text.char_indices().nth(200) {
        text.replace_range(end.., "...");
    }
    text
}
