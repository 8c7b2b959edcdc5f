//! A remote segment, and the changes that `__remote_log_metadata` records about it.

use smallvec::SmallVec;
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition, Uuid};

/// The life of a remote segment. Only a segment in `CopyFinished` may be read.
///
/// ```text
/// CopyStarted ──> CopyFinished ──> DeleteStarted ──> DeleteFinished
///      └───────────────────────────────^
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SegmentState {
    CopyStarted = 0,
    CopyFinished = 1,
    DeleteStarted = 2,
    DeleteFinished = 3,
}

/// One attempt to upload a segment. Each attempt has its own id, and so its own objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteSegment {
    pub id: Uuid,
    pub start_offset: Offset,
    /// The last offset, inclusive.
    pub end_offset: Offset,
    pub max_timestamp_ms: i64,
    pub size: u32,
    pub state: SegmentState,
    /// True if the segment is known to have no abort markers (KIP-1058).
    pub is_transaction_index_empty: bool,
    /// Each leader epoch of the segment's records with its first offset, in order.
    pub epochs: SmallVec<(LeaderEpoch, Offset), 1>,
    /// What Kafka's storage plugin has stored with the segment.
    pub custom_metadata: Option<Box<[u8]>>,
}

/// A record of `__remote_log_metadata`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataRecord {
    pub topic: String,
    pub partition: TopicIdPartition,
    pub broker: NodeId,
    pub event_ms: i64,
    pub change: Change,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// An upload begins.
    Add(RemoteSegment),
    Update {
        id: Uuid,
        state: SegmentState,
        custom_metadata: Option<Box<[u8]>>,
    },
    /// Kafka defines this record, but its brokers never write it.
    PartitionDeletion {
        state: i8,
    },
}
