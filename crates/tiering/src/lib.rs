//! Tiered storage (KIP-405) without I/O: the records of `__remote_log_metadata`, the list of a partition's remote
//! segments, what to upload and delete, and the layout of the objects.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod error;
#[cfg(test)]
mod format_tests;
pub mod layout;
mod record;
mod segment;
mod statistics;
pub mod store;

pub use error::FormatError;
pub use record::metadata_partition;
pub use segment::{Change, MetadataRecord, RemoteSegment, SegmentState};
pub use statistics::{Counters, Gauges, TopicStatistics};

/// The topic that lists the remote segments of all partitions.
pub const METADATA_TOPIC: &str = "__remote_log_metadata";
