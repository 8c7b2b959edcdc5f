//! The low-level parts on which Streams, Connect and the tools are built: single connections, whole batches, reading
//! without a group, and assignments. Most programs need none of them, and they may change in any release.

pub use crate::cluster::CoordinatorKind;
pub use crate::connection::Connection;
pub use crate::consumer::{Assignments, GroupOffsets, LogEvents, Member, PartitionReader, PositionReset};
pub use crate::producer::{BatchCompletion, BatchOutcome, ProducerBatch, usual_partitions};
