//! Messages between the actors of a node. They are plain data. Messages between the same two actors arrive in
//! order.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use metadata::image::{Delta, MetadataImage};
use protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::{Request, Response, Str};
use quota::Limit;
use storage::Marker;
use types::{ProducerEpoch, ProducerId, TopicIdPartition};

use crate::call::Call;
use crate::event::{ConnectionId, DirectoryIndex, ListenerId};
use crate::fetch_part::{FetchPart, PartitionFetchResult, ReplicaFetchPart};
use crate::loggers::Levels;

/// Identifies a piece of work that waits in an actor, for example for the answer to a message. The answer has the same
/// id. An actor never uses an id twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WorkId(pub u64);

/// Where a request comes from, for handlers and the controller.
#[derive(Clone, Debug)]
pub struct RequestContext {
    pub connection: ConnectionId,
    pub listener: ListenerId,
    pub peer: SocketAddr,
    pub client_id: Option<Arc<str>>,
    /// Always `User:ANONYMOUS`, because there is no authentication yet.
    pub principal: Arc<str>,
    pub api_version: i16,
}

impl RequestContext {
    /// The context of a request that this broker itself sends to the controller or to a coordinator.
    pub fn for_own_request(api_version: i16) -> RequestContext {
        RequestContext {
            connection: ConnectionId::default(),
            listener: ListenerId::default(),
            peer: SocketAddr::from(([0, 0, 0, 0], 0)),
            client_id: None,
            principal: Arc::from("User:ANONYMOUS"),
            api_version,
        }
    }
}

/// The producer ids `first..first + count`, which one shard may hand out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdBlock {
    pub first: ProducerId,
    pub count: i32,
}

/// The position of a partition in a request: the topic's index, then the partition's index.
pub type PartitionPlace = (u32, u32);

/// A message from one actor to another.
#[derive(Debug)]
pub enum Message {
    /// Shard to quorum: a request that the controller decides. `ControllerReply` follows once its records are
    /// committed and every shard has sent `ImageApplied` for them.
    ControllerRequest { id: WorkId, context: RequestContext, request: Box<Request> },
    /// Quorum to shard: the answer to a `ControllerRequest`.
    ControllerReply { id: WorkId, response: Box<Response> },
    /// Quorum to every shard: the metadata as of `offset`. `changes` is `None` for the first image and after
    /// a snapshot.
    Image {
        image: Arc<MetadataImage>,
        changes: Option<Arc<Delta>>,
        offset: i64,
        /// `kraft.version`. It is not part of the image, because no metadata record contains it.
        kraft_version: i16,
    },
    /// Shard to quorum: the image of `offset` is in use, and logs are created and deleted accordingly.
    ImageApplied { offset: i64 },
    /// Shard to quorum: asks for producer ids. `ProducerIds` follows.
    AllocateProducerIds,
    /// Quorum to shard: a block of producer ids. `None` if none could be allocated now; the shard may ask
    /// again.
    ProducerIds { block: Option<ProducerIdBlock> },
    /// Shard to quorum and to other shards: this log directory has failed.
    DirectoryFailed { directory: DirectoryIndex },
    /// Shard to shard: one part of a request, for partitions of the receiver. `PartReply` follows. The sender joins the
    /// replies and answers the client.
    Part {
        id: WorkId,
        part: Part,
        /// The offset of the newest metadata image that the sender has seen.
        image: i64,
        /// The `request_percentage` quota that pays for the receiver's work.
        payer: Option<Arc<Limit>>,
    },
    /// Shard to shard: the answer to a `Part`.
    PartReply { id: WorkId, reply: PartReply },
    /// Shard to shard: a partition of the sender has changed, and a fetch of the receiver waits for such a change. Sent
    /// at most once for each `FetchPart` or `ReplicaFetchPart`.
    FetchWake { id: WorkId },
    /// From the actor that has changed log levels to all others: the levels of this process's loggers.
    LogLevels(Arc<Levels>),
    /// Shard to shard: a fetch of the sender no longer waits. The receiver stops watching partitions for it.
    CancelFetchWatch { id: WorkId },
    /// Shard to shard: a fetch session that a follower has with the sender is over.
    SessionEnded { session: i32 },
    /// Shard to all other shards: the amounts that clients of the sender have used since its last report.
    QuotaUsage(Arc<[(Limit, f64)]>),
    /// Shard to shard 0, which keeps the telemetry of all clients. `TelemetryReply` follows.
    TelemetryRequest { call: Call, client: Box<telemetry::Client>, request: Box<Request> },
    /// Shard 0 to shard: the answer to a `TelemetryRequest`.
    TelemetryReply { call: Call, response: Box<Response> },
    /// Between a shard and shard 0, which limits how many logs the node cleans at the same time.
    CleanerPermit(PermitMessage),
    /// Shard to shard 0, which writes the checkpoint files of the log directories: the entries of one shard.
    Checkpoint(CheckpointPart),
    /// Shard 0 to shard: the file of recovery points in this log directory has the receiver's entries of this
    /// `CheckpointPart::sequence` or later ones. It has no entries of logs that had been deleted when these were sent.
    RecoveryPointsWritten { directory: DirectoryIndex, sequence: u64 },
}

/// A shard requests the permit to clean one log, shard 0 grants it, and the shard releases it.
#[derive(Clone, Copy, Debug)]
pub enum PermitMessage {
    Request,
    Grant,
    Release,
}

/// A part of a request, for the shard that owns the partitions in it.
#[derive(Debug)]
pub enum Part {
    Produce(ProducePart),
    Fetch(FetchPart),
    ReplicaFetch(ReplicaFetchPart),
    DeleteRecords(DeletePart),
    Markers(MarkerPart),
    /// Operations of one request, each on one partition.
    Partitions(Vec<(PartitionPlace, TopicIdPartition, PartitionOperation)>),
    /// A request about groups that belong to one partition of `__consumer_offsets`.
    Group {
        partition: TopicIdPartition,
        context: RequestContext,
        request: Box<Request>,
    },
    /// A request about transactional ids that belong to one partition of `__transaction_state`.
    Transaction {
        partition: TopicIdPartition,
        context: RequestContext,
        request: Box<Request>,
    },
    /// Asks every shard for the sizes of its partitions.
    DescribeLogDirs(DescribeLogDirsRequest),
}

/// The answer to a `Part` of the same kind.
#[derive(Debug)]
pub enum PartReply {
    Produce(Vec<(PartitionPlace, PartitionProduceResponse)>),
    Fetch(Vec<(u32, PartitionFetchResult)>),
    ReplicaFetch(Vec<(TopicIdPartition, PartitionFetchResult)>),
    Partitions(Vec<(PartitionPlace, PartitionOutcome)>),
    Response(Box<Response>),
}

#[derive(Debug)]
pub struct ProducePart {
    pub acks: i16,
    pub timeout_ms: i32,
    pub api_version: i16,
    /// The producer of the transactional batches, if the request has any.
    pub producer: Option<TransactionalProducer>,
    pub items: Vec<ProduceItem>,
}

/// A producer that writes within a transaction.
#[derive(Clone, Debug)]
pub struct TransactionalProducer {
    pub transactional_id: Str,
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
}

#[derive(Debug)]
pub struct DeletePart {
    pub timeout_ms: i32,
    /// Each partition with the new start offset of its log; -1 stands for the high watermark.
    pub items: Vec<(PartitionPlace, TopicIdPartition, i64)>,
}

/// Markers that end transactions. The answer is a `PartReply::Produce`.
#[derive(Debug)]
pub struct MarkerPart {
    pub timeout_ms: i32,
    pub items: Vec<(PartitionPlace, TopicIdPartition, Marker)>,
}

#[derive(Debug)]
pub struct ProduceItem {
    pub place: PartitionPlace,
    pub partition: TopicIdPartition,
    pub records: Bytes,
}

/// An operation on one partition. The partition's shard answers it without waiting.
#[derive(Debug)]
pub enum PartitionOperation {
    ListOffset(OffsetLookup),
    EpochEnd {
        leader_epoch: i32,
        current_leader_epoch: i32,
    },
    /// Move the replica to another log directory.
    Move {
        directory: DirectoryIndex,
    },
    DescribeProducers,
}

/// The result of a `PartitionOperation`.
#[derive(Debug)]
pub enum PartitionOutcome {
    ListOffset(protocol::messages::list_offsets_response::ListOffsetsPartitionResponse),
    EpochEnd(protocol::messages::offset_for_leader_epoch_response::EpochEndOffset),
    DeleteRecords(protocol::messages::delete_records_response::DeleteRecordsPartitionResult),
    /// The error code of a `Move`.
    Moves(i16),
    DescribeProducers(protocol::messages::describe_producers_response::PartitionResponse),
}

/// The entries of one shard for one kind of checkpoint file, in all log directories.
#[derive(Debug)]
pub struct CheckpointPart {
    pub kind: CheckpointKind,
    pub entries: Vec<(DirectoryIndex, Arc<str>, i32, i64)>,
    /// True if the shard has closed its logs and sends no more entries.
    pub last: bool,
    /// True if the file must be written at once, for example because a topic was deleted: an entry that outlives its
    /// topic would be applied to the next topic of the same name.
    pub at_once: bool,
    /// True if the shard waits for `RecoveryPointsWritten`, for example because a log was truncated. It appends nothing
    /// to that log before.
    pub awaited: bool,
    /// How many parts with recovery points the shard has sent, including this one.
    pub sequence: u64,
    /// The offset of the image that the shard has applied. Topics that this image has deleted are not among
    /// the entries.
    pub image_offset: i64,
    /// The offset of the last applied image that has deleted topics.
    pub deletions_offset: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckpointKind {
    RecoveryPoint,
    LogStart,
    HighWatermark,
    FirstDirty,
}

/// The parameters of ListOffsets for one partition.
#[derive(Clone, Copy, Debug)]
pub struct OffsetLookup {
    pub timestamp: i64,
    pub read_committed: bool,
    pub is_client: bool,
    pub current_leader_epoch: i32,
    pub api_version: i16,
}
