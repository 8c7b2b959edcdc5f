//! What the tools do with both clusters, or with single partitions.

mod ends;
mod follow;
mod preflight;
mod reader;
mod verify;

use std::time::Duration;

pub use crate::coordinator::acls::adopt as adopt_acls;
pub use ends::{PartitionEnd, partition_ends};
pub use follow::{Candidate, Discard, discard, discards, examine};
pub use preflight::{Preflight, preflight};
pub(crate) use verify::compare_partitions;
pub use verify::{Comparison, compare};

/// How long a tool waits for a partition that has no leader.
const RETRY_TIME: Duration = Duration::from_secs(10);
