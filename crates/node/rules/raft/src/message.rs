//! The requests and responses exchanged by quorum nodes. The fields that are the same in every message (partition,
//! cluster id and version) are left out. The `quorum` crate converts these types to and from Kafka protocol messages.

use bytes::Bytes;
use types::{LeaderEpoch, NodeId, Offset, Uuid};

use crate::code::RaftErrorCode;
use crate::log::{EpochEnd, SnapshotId};
use crate::voters::{Endpoint, ReplicaKey, VersionRange};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Request {
    Vote(VoteRequest),
    BeginQuorumEpoch(BeginQuorumEpochRequest),
    EndQuorumEpoch(EndQuorumEpochRequest),
    Fetch(FetchRequest),
    FetchSnapshot(FetchSnapshotRequest),
    AddVoter(AddVoterRequest),
    RemoveVoter(RemoveVoterRequest),
    UpdateVoter(UpdateVoterRequest),
    /// `known_topic` is true if the request names `__cluster_metadata`-0.
    DescribeQuorum {
        known_topic: bool,
    },
    /// Asks a node that wants to become a voter which kraft.version levels it supports.
    ApiVersions,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VoteRequest {
    pub candidate: ReplicaKey,
    pub epoch: LeaderEpoch,
    pub last_epoch: LeaderEpoch,
    pub last_offset: Offset,
    pub pre_vote: bool,
    /// The voter that the request is meant for. None in version 0 of the request.
    pub voter: Option<ReplicaKey>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BeginQuorumEpochRequest {
    pub leader: NodeId,
    pub epoch: LeaderEpoch,
    pub endpoints: Vec<Endpoint>,
    pub voter: Option<ReplicaKey>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EndQuorumEpochRequest {
    pub leader: NodeId,
    pub epoch: LeaderEpoch,
    pub endpoints: Vec<Endpoint>,
    /// The preferred successors, ordered so that the voter with the longest log comes first.
    pub candidates: Vec<ReplicaKey>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FetchRequest {
    pub replica: ReplicaKey,
    pub epoch: LeaderEpoch,
    pub offset: Offset,
    pub last_epoch: LeaderEpoch,
    pub max_wait_ms: i32,
    pub max_bytes: i32,
    /// The high watermark known to the sender, or -1. If the leader's high watermark is higher, the leader responds
    /// immediately. For request versions without this field, it is set to the maximum offset, so that it never triggers
    /// an immediate response.
    pub high_watermark: Offset,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FetchSnapshotRequest {
    pub replica: ReplicaKey,
    pub epoch: LeaderEpoch,
    pub id: SnapshotId,
    pub position: i64,
    pub max_bytes: i32,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AddVoterRequest {
    pub voter: ReplicaKey,
    pub endpoints: Vec<Endpoint>,
    pub ack_when_committed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RemoveVoterRequest {
    pub voter: ReplicaKey,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UpdateVoterRequest {
    pub epoch: LeaderEpoch,
    pub voter: ReplicaKey,
    pub endpoints: Vec<Endpoint>,
    pub supported: VersionRange,
}

/// A response to any kind of request. `top` is the top-level error code, and `code` is the partition's error code.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Answer {
    pub top: RaftErrorCode,
    pub code: RaftErrorCode,
    pub leader: Option<NodeId>,
    pub epoch: LeaderEpoch,
    /// The leader's address on the listener that received the request.
    pub endpoint: Option<Endpoint>,
    pub body: Body,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Body {
    /// The response has no body, only a top-level error.
    Nothing,
    Vote {
        granted: bool,
    },
    BeginQuorumEpoch,
    EndQuorumEpoch,
    Fetch(Fetched),
    FetchSnapshot(SnapshotChunk),
    AddVoter,
    RemoveVoter,
    UpdateVoter,
    DescribeQuorum(Box<QuorumDescription>),
    ApiVersions {
        kraft_version: Option<VersionRange>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Fetched {
    /// The leader's high watermark, or -1 if it is unknown.
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
    pub diverging: Option<EpochEnd>,
    pub snapshot: Option<SnapshotId>,
    pub records: Bytes,
}

impl Fetched {
    pub fn nothing(high_watermark: Option<Offset>, log_start_offset: Offset) -> Fetched {
        let high_watermark = high_watermark.unwrap_or(Offset(-1));
        Fetched { high_watermark, log_start_offset, diverging: None, snapshot: None, records: Bytes::new() }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SnapshotChunk {
    pub id: SnapshotId,
    pub size: i64,
    pub position: i64,
    pub bytes: Bytes,
}

/// The content of a DescribeQuorum answer. Timestamps are in milliseconds since the Unix epoch, -1 for never.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct QuorumDescription {
    pub high_watermark: Offset,
    pub voters: Vec<ReplicaDescription>,
    pub observers: Vec<ReplicaDescription>,
    pub nodes: Vec<(NodeId, Vec<Endpoint>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplicaDescription {
    pub key: ReplicaKey,
    pub log_end_offset: Offset,
    pub last_fetch_timestamp: i64,
    pub last_caught_up_timestamp: i64,
}

/// A node to send requests to. Bootstrap servers have the ids -2, -3 and so on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Destination {
    pub id: NodeId,
    pub host: String,
    pub port: u16,
}

impl ReplicaKey {
    /// The key of a replica whose directory id is unknown.
    pub fn without_directory(id: NodeId) -> ReplicaKey {
        ReplicaKey::new(id, Uuid::ZERO)
    }
}
