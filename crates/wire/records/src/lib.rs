//! Record batches of format v2: reading, building, validating and compressing them. The crate does no I/O.
//!
//! `Header`, `Batch` and `Batches` read a buffer in place. `Batch::data` returns the uncompressed records, without a
//! copy if they are not compressed. `validate` checks what a producer has sent, and `rebuild` encodes a batch again.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod compression;
pub mod control;
pub mod legacy;

mod batch;
mod builder;
mod crc;
mod error;
mod header;
mod patch;
mod rebuild;
mod record;
mod refusal;
mod retain;
mod validate;
mod varint;
mod walk;

pub use batch::{Batch, Batches};
pub use builder::{BatchBuilder, BatchOptions, record_size};
pub use compression::{Codec, Compression};
pub use crc::crc32c;
pub use error::{BatchError, BuildError, RecordError};
pub use header::{HEADER_SIZE, Header, LOG_OVERHEAD, MAGIC, NO_SEQUENCE, NO_TIMESTAMP, TimestampType};
pub use patch::PatchedHeader;
pub use rebuild::{RebuildError, RebuildOptions, rebuild};
pub use record::{Record, RecordHeader, RecordHeaders, Records};
pub use refusal::{LimitedRefusal, RecordClass, RecordFault, RecordRefusal, Refusal};
pub use retain::retain;
pub use validate::{Rules, Validated, validate, validate_limited};
