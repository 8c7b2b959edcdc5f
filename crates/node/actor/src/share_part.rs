//! The types with which the shard of a share session has other shards acquire and acknowledge records.

use protocol::messages::share_fetch_response::AcquiredRecords;
use protocol::{ErrorCode, Records, Str};
use share_partition::{Acknowledgement, Demand};
use types::TopicIdPartition;

use crate::event::ConnectionId;

/// Identifies a share session on the shard of its connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShareSessionKey {
    pub connection: ConnectionId,
    pub group: Str,
    pub member: Str,
}

/// The part of a ShareFetch for one shard.
#[derive(Debug)]
pub struct ShareFetchPart {
    pub session: ShareSessionKey,
    pub partitions: Vec<TopicIdPartition>,
    pub demand: Demand,
    pub min_bytes: u64,
    /// Until when the receiver waits for records, in monotonic microseconds.
    pub deadline_us: u64,
    /// True if the receiver acquires nothing, and only replies when it could. The next part of the same connection
    /// replaces a part that waits, which then gets no reply.
    pub is_probe: bool,
    /// Returned in the reply, so that the sender can ignore the replies to earlier probes.
    pub step: u32,
}

/// The answer to a `ShareFetchPart`.
#[derive(Debug)]
pub struct ShareFetchReply {
    pub step: u32,
    /// What is left of the part's demand.
    pub demand: Demand,
    /// The partitions with records or with an error.
    pub results: Vec<(TopicIdPartition, Result<Acquired, ErrorCode>)>,
}

/// The records that a member has acquired in one partition.
#[derive(Debug)]
pub struct Acquired {
    pub records: Records,
    pub ranges: Vec<AcquiredRecords>,
}

/// The acknowledgements of a request for one shard. The reply follows when they are stored.
#[derive(Debug)]
pub struct ShareAcknowledgePart {
    pub session: ShareSessionKey,
    pub partitions: Vec<(TopicIdPartition, Vec<Acknowledgement>)>,
}
