//! What a writer needs from the cluster and from the clock. The model test has its own implementation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use metadata::image::MetadataImage;
use protocol::Str;
use protocol::extensions::cut::Commits;
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::manifest::PartitionId;

/// A partition with its leader.
#[derive(Clone, Debug, PartialEq)]
pub struct Location {
    pub id: PartitionId,
    pub topic: Str,
    pub leader: i32,
    pub leader_epoch: i32,
    pub is_compacted: bool,
    pub is_tiered: bool,
    pub is_mirrored: bool,
    /// Fetches see the log as `Source::pin` has kept it.
    pub is_pinned: bool,
    /// The cleaner keeps a new tombstone or transaction marker at least this long.
    pub delete_retention_ms: i64,
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.topic, self.id.0.partition)
    }
}

/// A high watermark, and the leader epoch of the batch before it, or -1.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct End {
    pub offset: i64,
    pub last_epoch: i32,
}

pub enum Fetched {
    /// The last batch may be incomplete.
    Batches {
        bytes: Bytes,
        log_start_offset: i64,
        /// The cleaner has looked at no record from here on.
        last_stable_offset: i64,
        high_watermark: i64,
    },
    /// The leader's log differs from the copy after this epoch and offset, because of an unclean election.
    Diverged {
        epoch: i32,
        end_offset: i64,
    },
    OutOfRange,
    /// No replica can read the records from the requested offset up to this one.
    Lost {
        end_offset: i64,
    },
    /// A quota has emptied the response, so it says nothing about the log.
    Throttled,
}

#[allow(async_fn_in_trait)]
pub trait Source {
    fn wall_ms(&self) -> i64;
    fn monotonic_ms(&self) -> i64;
    /// The time up to which this broker counts ages. Unlike `wall_ms`, one wrong clock cannot move it ahead.
    async fn expiry_ms(&self, node: i32) -> Result<i64>;
    async fn sleep(&self, ms: i64);
    async fn cluster_id(&self) -> Result<String>;
    /// Has every change that was committed before the call. So a node that is cut off cannot save stale metadata.
    async fn metadata(&self) -> Result<MetadataImage>;
    /// Succeeds if the topic exists.
    async fn create_identity_topic(&self) -> Result<()>;
    /// From the log start offset to the high watermark.
    async fn offsets(&self, location: &Location) -> Result<Range<i64>>;
    /// Keeps the cleaner and DeleteRecords from taking what the logs have now. 0 ms ends that. Gives the range from the
    /// log start to the last stable offset. This and the next two fail unless all partitions answer soon, with
    /// `Error::Refused` if a retry is useless.
    async fn pin(&self, locations: &[Location], ms: i64) -> Result<BTreeMap<PartitionId, Range<i64>>>;
    async fn ends(&self, locations: &[Location]) -> Result<BTreeMap<PartitionId, End>>;
    /// Returns the producers that may be committing.
    async fn commits(&self, coordinators: &[Location], command: Commits) -> Result<BTreeSet<i64>>;
    /// Reads below the high watermark. `last_epoch` is the leader epoch of the batch before `offset`, or -1.
    /// With `waits`, records are known to exist, and the broker may take a moment to get them.
    async fn fetch(&self, location: &Location, offset: i64, last_epoch: i32, waits: bool) -> Result<Fetched>;
}
