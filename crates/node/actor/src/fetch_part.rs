//! The types with which one shard reads partitions on behalf of another shard's fetch: the requested partitions and
//! their results.

use std::cmp::Ordering;

use protocol::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, LeaderIdAndEpoch, PartitionData,
};
use protocol::{ErrorCode, Records, Str};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition, Uuid};

/// A topic as the request identifies it: by id from version 13 on, by name before. The other field is empty.
#[derive(Clone, Debug, Default, Eq)]
pub struct TopicKey {
    pub id: Uuid,
    pub name: Str,
}

impl TopicKey {
    #[inline]
    pub fn compare(&self, id: Uuid, name: &Str) -> Ordering {
        // Empty names point to no memory, and comparing them sends glibc's `memcmp` down a slow path of AVX-512.
        self.id.cmp(&id).then_with(|| if id.is_zero() { self.name.cmp(name) } else { Ordering::Equal })
    }
}

impl Ord for TopicKey {
    #[inline]
    fn cmp(&self, other: &TopicKey) -> Ordering {
        self.compare(other.id, &other.name)
    }
}

impl PartialOrd for TopicKey {
    fn partial_cmp(&self, other: &TopicKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for TopicKey {
    #[inline]
    fn eq(&self, other: &TopicKey) -> bool {
        self.cmp(other).is_eq()
    }
}

/// The parameters of a fetch for one partition.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionFetch {
    pub topic: TopicKey,
    pub partition: i32,
    pub fetch_offset: i64,
    pub max_bytes: i32,
    pub current_leader_epoch: i32,
    pub last_fetched_epoch: i32,
    pub log_start_offset: i64,
}

/// The part of a fetch for one shard. For a follower that has a session and uses topic ids, `ReplicaFetchPart` is used
/// instead.
#[derive(Debug)]
pub struct FetchPart {
    pub items: Vec<(u32, TopicIdPartition, PartitionFetch)>,
    pub conditions: FetchConditions,
    pub watch: Watch,
}

/// What the receiver of a `FetchPart` does when one of the partitions changes later.
#[derive(Clone, Copy, Debug)]
pub enum Watch {
    Nothing,
    /// It sends `FetchWake`, unless the fetch has ended.
    Fetch,
    /// It sends `SessionChanged` for the consumer's session with this id, even after the fetch has ended.
    Session(i32),
}

/// A partition of a consumer's session has changed since its last read.
#[derive(Debug)]
pub struct SessionChange {
    pub id: TopicIdPartition,
    /// The fetch offset is where the last read has ended.
    pub item: PartitionFetch,
    /// The result of reading `item`, if the sender has done so.
    pub outcome: Option<PartitionFetchResult>,
    /// The monotonic time in microseconds of that read.
    pub read_at_us: u64,
}

/// The part of a follower's fetch that is sent to one shard. It covers the session's partitions that this shard owns.
#[derive(Clone, Debug)]
pub struct ReplicaFetchPart {
    pub session: i32,
    /// Whether this is the first time that the receiving shard gets a fetch in this session.
    pub is_new: bool,
    /// Partitions that are new in the session, or whose fetch offset has changed.
    pub items: Vec<(TopicIdPartition, PartitionFetch)>,
    pub forgotten: Vec<TopicIdPartition>,
    pub conditions: FetchConditions,
    /// Whether the receiver must send `FetchWake` when there is something new for the follower.
    pub watch: bool,
}

/// The fields of a fetch that apply to all its partitions.
#[derive(Clone, Debug, PartialEq)]
pub struct FetchConditions {
    pub api_version: i16,
    /// The fetching replica, or -1 for a consumer.
    pub replica_id: i32,
    /// The broker epoch of the replica, or -1 if the request does not have it.
    pub broker_epoch: i64,
    /// True on the first read for this fetch; a fetch that has to wait reads its partitions again later. Only the first
    /// read updates the leader's view of the follower, because later reads carry no new information about the follower.
    pub is_first_read: bool,
    pub max_bytes: i32,
    pub read_committed: bool,
    /// True if the read must end at a batch boundary. Set for consumers with a byte quota, which would otherwise be
    /// charged for a partial last batch that they cannot use.
    pub needs_whole_batches: bool,
    /// The consumer's rack. Set only if the leader is allowed to redirect the consumer to a replica in that rack
    /// (KIP-392).
    pub client_rack: Option<Str>,
}

impl FetchConditions {
    /// Returns the conditions for each shard when `shares` shards read in parallel. Every shard gets an equal share of
    /// `max_bytes`.
    pub fn split_between(&self, shares: usize) -> FetchConditions {
        let shares = i32::try_from(shares.max(1)).unwrap_or(i32::MAX);
        FetchConditions { max_bytes: self.max_bytes / shares, ..self.clone() }
    }

    pub fn is_from_replica(&self) -> bool {
        self.replica_id >= 0
    }

    /// Whether only the leader may answer this fetch. From version 11 on, consumers can send their rack, and may read
    /// from any replica (KIP-392).
    pub fn must_ask_leader(&self) -> bool {
        self.is_from_replica() || self.api_version < 11
    }
}

/// The result of reading one partition for a fetch. Some fields also determine whether the fetch is answered without
/// waiting for more records.
#[derive(Debug)]
pub struct PartitionFetchResult {
    pub error: ErrorCode,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    pub log_start_offset: i64,
    pub records: Records,
    /// Size of the records in bytes.
    pub size: u64,
    pub aborted: Vec<AbortedTransaction>,
    /// Set if the log of the fetching replica has diverged: the last epoch that both logs can have in common, and its
    /// end offset in the leader's log.
    pub diverging: Option<(LeaderEpoch, Offset)>,
    /// The current leader, if `error` says that this node does not lead the partition.
    pub leader: Option<(NodeId, LeaderEpoch)>,
    /// A replica nearer to the consumer, from which it should fetch instead (KIP-392).
    pub preferred_read_replica: Option<NodeId>,
    /// True if the follower should get this result at once, because the log start offset has moved.
    pub concerns_follower: bool,
    /// True if the returned records are not in the newest segment, or if a batch was left out. The log then
    /// has more records than these, so the response need not wait for new ones.
    pub has_more: bool,
}

impl PartitionFetchResult {
    pub fn failed(error: ErrorCode) -> PartitionFetchResult {
        PartitionFetchResult {
            error,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            records: Records::Empty,
            size: 0,
            aborted: Vec::new(),
            diverging: None,
            leader: None,
            preferred_read_replica: None,
            concerns_follower: false,
            has_more: false,
        }
    }

    /// Whether the fetch must be answered at once.
    pub fn is_urgent(&self) -> bool {
        self.error.is_error() || self.redirects_fetcher() || self.concerns_follower || self.has_more
    }

    /// The offset from which a consumer's fetch would find nothing, as long as the partition does not change. `None` if
    /// the next fetch must read the partition in any case.
    pub fn end_offset(&self, item: &PartitionFetch, conditions: &FetchConditions) -> Option<i64> {
        if self.error.is_error() || self.redirects_fetcher() {
            return None;
        }
        let visible = if conditions.read_committed { self.last_stable_offset } else { self.high_watermark };
        Some(visible.max(item.fetch_offset))
    }

    /// Whether the result tells the fetcher to truncate its diverged log or to fetch from another replica.
    pub fn redirects_fetcher(&self) -> bool {
        self.diverging.is_some() || self.preferred_read_replica.is_some()
    }

    pub fn into_data(self, partition_index: i32, read_committed: bool) -> PartitionData {
        PartitionData {
            partition_index,
            error_code: self.error.code(),
            high_watermark: self.high_watermark,
            last_stable_offset: self.last_stable_offset,
            log_start_offset: self.log_start_offset,
            aborted_transactions: (read_committed && !self.error.is_error()).then_some(self.aborted),
            diverging_epoch: self.diverging.map_or(EpochEndOffset::default(), |(epoch, end)| {
                EpochEndOffset { epoch: epoch.0, end_offset: end.0 }
            }),
            current_leader: self.leader.map_or(LeaderIdAndEpoch::default(), |(leader, epoch)| {
                LeaderIdAndEpoch { leader_id: leader.0, leader_epoch: epoch.0 }
            }),
            preferred_read_replica: self.preferred_read_replica.map_or(-1, |node| node.0),
            records: self.records,
            ..Default::default()
        }
    }
}
