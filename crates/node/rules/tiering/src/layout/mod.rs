//! The objects of a remote segment, as Aiven's open storage plugin for Kafka lays them out: `.log` has the batches,
//! `.indexes` the joined indexes, and `.rsm-manifest` says where each part lies. Barnabas writes the plain form, and
//! also reads the compressed one.

mod chunks;
mod keys;
mod manifest;

pub use chunks::{DECOMPRESSED_BYTES_MAX, StoredRange, decompress};
pub use keys::{ObjectKeys, ObjectKind, ParsedKey, parse_key};
pub use manifest::{IndexKind, Manifest};
