//! Tiered storage (KIP-405) without I/O: the records of `__remote_log_metadata`, the list of a partition's remote
//! segments, what to upload and delete, and the layout of the objects.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod chain;
mod error;
#[cfg(test)]
mod format_tests;
pub mod layout;
#[cfg(test)]
mod model_tests;
pub mod read;
mod record;
mod remote_log;
mod retention;
mod segment;
mod statistics;
pub mod store;
mod upload;

pub use chain::{Chain, Lineage, Link, epoch_at};
pub use error::FormatError;
pub use record::metadata_partition;
pub use remote_log::RemoteLog;
pub use retention::LeaderView;
pub use segment::{Change, MetadataRecord, RemoteSegment, SegmentState};
pub use statistics::{Counters, Gauges, TopicStatistics};
pub use upload::Upload;

/// The topic that lists the remote segments of all partitions.
pub const METADATA_TOPIC: &str = "__remote_log_metadata";
