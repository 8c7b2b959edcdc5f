//! Kafka's wire protocol and the schemas of its internal records, without I/O. `cargo xtask codegen` generates the
//! messages from `schemas/`: one struct per message, covering all its versions. Request handling does not belong in
//! this crate.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod api;
pub mod api_versions;
mod error;
mod error_code;
#[doc(hidden)]
pub mod extensions;
#[rustfmt::skip]
#[allow(clippy::all, unused_imports, unused_variables)]
pub(crate) mod generated;
mod header;
mod legacy;
mod message;
mod reader;
mod record_set;
mod string;
mod writer;

pub mod records;

pub use api::{Listener, ListenerSet, Versions};
pub use error::{DecodeError, EncodeError};
pub use error_code::ErrorCode;
pub use generated::api::{ApiKey, Request, Response};
pub use generated::{data, messages};
pub use header::{RequestHeader, ResponseHeader};
#[doc(hidden)]
pub use legacy::LATEST_AND_EARLIEST;
pub use message::{ApiRequest, Message, Part};
pub use reader::Reader;
pub use record_set::{Records, RecordsPart};
pub use string::Str;
pub use writer::{Chunk, Writer};
