//! Messages between the actors of a node. They are plain data. Messages between the same two actors arrive in
//! order.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use metadata::image::{Delta, MetadataImage};
use protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::{ApiKey, Request, Response, Str};
use quota::Limit;
use storage::Marker;
use types::{ProducerEpoch, ProducerId, TopicIdPartition};

use crate::authorizer::Client;
use crate::call::Call;
use crate::event::{ConnectionId, DirectoryIndex, ListenerId};
use crate::fetch_part::{FetchPart, PartitionFetchResult, ReplicaFetchPart, SessionChange};
use crate::isolation::{ClientKey, ControllerSilence};
use crate::loggers::Levels;
use crate::metrics::TopicCounts;
use crate::served_apis::served_versions;
use crate::share_part::{ShareAcknowledgePart, ShareFetchPart, ShareFetchReply, ShareSessionKey};

/// Identifies a pending operation in an actor, for example one that is waiting for the reply to a message. The reply
/// carries the same id. An actor never reuses an id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WorkId(pub u64);

/// Tells handlers and the controller where a request came from.
#[derive(Clone, Debug)]
pub struct RequestContext {
    pub connection: ConnectionId,
    pub listener: ListenerId,
    pub peer: SocketAddr,
    pub client_id: Option<Arc<str>>,
    pub principal: Arc<str>,
    /// Whether the client has logged in with a delegation token.
    pub is_token_authenticated: bool,
    pub api_version: i16,
    /// True if the node itself makes the request, and not one of its clients. Its own controller authorizes no such
    /// request, and another node's controller authorizes it for the principal with which this node has logged in.
    pub acts_as_node: bool,
}

impl RequestContext {
    pub fn client(&self) -> Client<'_> {
        Client { principal: &self.principal, address: self.peer.ip() }
    }

    /// Names the client in an event.
    pub fn sender(&self) -> String {
        crate::cluster_event::sender(&self.principal, self.peer.ip(), self.client_id.as_deref())
    }

    /// The context of a request that this broker itself sends to the controller or to a coordinator.
    pub fn for_own_request(api_version: i16) -> RequestContext {
        RequestContext {
            connection: ConnectionId::default(),
            listener: ListenerId::default(),
            peer: SocketAddr::from(([0, 0, 0, 0], 0)),
            client_id: None,
            principal: Arc::from("User:ANONYMOUS"),
            api_version,
            acts_as_node: true,
            is_token_authenticated: false,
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
    /// Shard to quorum: a request for the controller to handle. `ControllerReply` follows once the resulting metadata
    /// records are committed and every shard has sent `ImageApplied` for them.
    ControllerRequest { id: WorkId, context: RequestContext, request: Box<Request> },
    /// Quorum to every shard: the findings of an active controller that is no broker, after each change.
    ControllerFindings(Arc<[crate::findings::Report]>),
    /// Any shard to the first one, which raises a finding if the refusal repeats.
    RequestRefused(Box<crate::findings::RefusedRequest>),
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
    /// Shard to quorum: the shard has applied the metadata image at `offset`, and has created and deleted logs to match
    /// it.
    ImageApplied { offset: i64 },
    /// Shard to quorum: the logs of replicas whose partitions have no leader, for the active controller.
    LogReports(Vec<metadata::controller::LogReport>),
    /// Shard to quorum: the sizes of the shard's replicas, once for each survey of the balancer.
    Sizes(metadata::controller::SizeReport),
    /// Shard 0 to the quorum and to the other shards: which brokers this one can reach.
    Links(Arc<metadata::controller::LinkReport>),
    /// Shard 0 to quorum: how many of the latest probes the links to the other brokers have lost.
    Losses(metadata::controller::LossReport),
    /// Quorum to every shard: the comparison of the nodes' clocks has changed.
    ClusterClock(platform::ClusterClock),
    /// Quorum to every shard: this broker may have been replaced as leader. `None` when that is over.
    ControllerSilence(Option<Arc<ControllerSilence>>),
    /// Shard to the quorum and to the other shards: the sender's partitions that may have another leader.
    IsolatedPartitions(Arc<BTreeSet<TopicIdPartition>>),
    /// Shard to the other shards: this client must ask another broker.
    ClientSentAway(ClientKey),
    /// Quorum to shard: the broker is about to give up its leaderships. `ShutdownPrepared` follows.
    PrepareShutdown,
    /// Shard to quorum: the followers have the acknowledged records, or the time for that is over.
    ShutdownPrepared,
    /// Shard to quorum: asks for producer ids. `ProducerIds` follows.
    AllocateProducerIds,
    /// Quorum to shard: a block of producer ids. `None` if none could be allocated now; the shard may ask
    /// again.
    ProducerIds { block: Option<ProducerIdBlock> },
    /// Shard to quorum and to other shards: this log directory has failed.
    DirectoryFailed { directory: DirectoryIndex },
    /// Shard to quorum: a write has failed because the disk is full. It is repeated while writes fail.
    DiskFull { directory: DirectoryIndex },
    /// Shard to quorum: how long a sync has held up requests. It is repeated until the sync ends, and then says 0.
    SyncDelay { directory: DirectoryIndex, waited_ms: i64 },
    /// Shard to shard: the part of a request that concerns the receiving shard's partitions. `PartReply` follows. The
    /// sender merges the replies and answers the client.
    Part {
        id: WorkId,
        part: Part,
        /// The offset of the newest metadata image that the sender has seen.
        image: i64,
        /// The `request_percentage` quota to which the receiving shard charges its CPU time for this part.
        payer: Option<Arc<Limit>>,
    },
    /// Shard to shard: the answer to a `Part`.
    PartReply { id: WorkId, reply: PartReply },
    /// Shard to shard: wakes a fetch that is waiting on the receiving shard, because one of its partitions has changed
    /// on the sending shard. Sent at most once for each `FetchPart` or `ReplicaFetchPart`.
    FetchWake { id: WorkId },
    /// The current log levels of this process. An actor that changes a level sends this message to all other actors.
    LogLevels(Arc<Levels>),
    /// Shard to shard: a fetch on the sending shard is no longer waiting, so the receiver can stop watching partitions
    /// for it. `served` is what the response has of the receiver's partitions, for their metrics.
    CancelFetchWatch { id: WorkId, served: Vec<(TopicIdPartition, TopicCounts)> },
    /// Shard to shard: partitions of a consumer's session on the receiving shard have changed.
    SessionChanged { session: i32, changes: Vec<SessionChange> },
    /// Shard to shard: what a response in a consumer's session has of the receiver's partitions.
    SessionServed { session: i32, served: Vec<(TopicIdPartition, TopicCounts)> },
    /// Shard to shard: a consumer's session on the sending shard has ended.
    CancelSessionWatch { session: i32 },
    /// Shard to shard: a follower's fetch session on the sending shard has ended.
    SessionEnded { session: i32 },
    /// Shard to shard: a share session on the sending shard has ended, so its member's records are released.
    ShareSessionEnded(Box<ShareSessionKey>),
    /// Shard to all other shards: how much of a resource the sending shard uses now.
    Usage(NodeResource, usize),
    /// Shard to all other shards: the bytes that the sending shard has moved under a throttle since its previous report.
    Transferred(Transfer, u64),
    /// Shard to all other shards: how much of each quota the sending shard's clients have used since the previous
    /// report.
    QuotaUsage(Arc<[quota::Report]>),
    /// Shard to shard 0, which keeps the telemetry of all clients. `TelemetryReply` follows.
    TelemetryRequest { call: Call, client: Box<telemetry::Client>, request: Box<Request> },
    /// Shard 0 to shard: the answer to a `TelemetryRequest`.
    TelemetryReply { call: Call, response: Box<Response> },
    /// Exchanged between a shard and shard 0, which hands out permits to limit how many jobs of a kind the node runs
    /// concurrently.
    Permit(PermitKind, PermitMessage),
    /// Shard to shard 0: the sender's checkpoint entries. Shard 0 writes the checkpoint files of the log directories
    /// for all shards.
    Checkpoint(CheckpointPart),
    /// Shard 0 to shard: the recovery point checkpoint in this log directory has been written. It contains the entries
    /// that the receiver sent with this `CheckpointPart::sequence`, or newer entries. Logs that were already deleted
    /// when the receiver sent those entries no longer appear in the file.
    RecoveryPointsWritten { directory: DirectoryIndex, sequence: u64 },
}

impl Message {
    /// Whether a receiver that sleeps must be woken. The other messages matter only when it next does something.
    pub fn is_urgent(&self) -> bool {
        match self {
            Message::CancelFetchWatch { .. }
            | Message::SessionServed { .. }
            | Message::CancelSessionWatch { .. } => false,
            // A shard gives up memory as soon as another one begins to read.
            Message::Usage(resource, _) => *resource == NodeResource::RemoteCache,
            _ => true,
        }
    }
}

/// What the shards use under a limit of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeResource {
    /// The bytes of batches that wait for a transaction coordinator.
    TransactionBytes,
    /// The bytes of batches that wait for the schema registry.
    ValidationBytes,
    FetchSessions,
    ShareSessions,
    /// 1 for a shard that reads from the object store.
    RemoteCache,
}

/// The traffic that has a throttle of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transfer {
    ToFollowers,
    FromLeaders,
    BetweenDirectories,
    Upload,
    Download,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PermitKind {
    Cleaning,
    Upload,
    RemoteDeletion,
}

/// A shard requests a permit for one job, shard 0 grants it, and the shard releases it afterwards.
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
    /// A request about share partitions that belong to one partition of `__share_group_state`.
    ShareState {
        partition: TopicIdPartition,
        context: RequestContext,
        request: Box<Request>,
    },
    ShareFetch(Box<ShareFetchPart>),
    ShareAcknowledge(Box<ShareAcknowledgePart>),
    /// Asks every shard what the share partitions of these groups are doing.
    ShareActivity {
        context: RequestContext,
        groups: Vec<protocol::Str>,
    },
    /// Asks every shard for the state of its tiered topics.
    TieredStatus {
        context: RequestContext,
    },
    /// Asks every shard for its clients with old request versions.
    LegacyClients,
    /// Asks every shard for the recent activity of its clients.
    Clients,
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
    ShareFetch(Box<ShareFetchReply>),
    ShareAcknowledge(Vec<(TopicIdPartition, Result<(), share_partition::Refusal>)>),
    Response(Box<Response>),
}

#[derive(Debug)]
pub struct ProducePart {
    pub acks: i16,
    pub timeout_ms: i32,
    pub api_version: i16,
    /// The client's connection, on the shard that sends the part.
    pub connection: ConnectionId,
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
    /// Who asks, for the event.
    pub sender: String,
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
    /// The error code that resulted from a `PartitionOperation::Move`.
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
    /// True if the file must be written immediately. This is needed after a topic is deleted, for example, because a
    /// stale entry would be applied to a new topic with the same name.
    pub at_once: bool,
    /// True if the shard is waiting for `RecoveryPointsWritten`, for example after truncating a log. The shard does not
    /// append to that log until the message arrives.
    pub awaited: bool,
    /// How many `CheckpointPart`s with recovery points the shard has sent so far, including this one.
    pub sequence: u64,
    /// The offset of the metadata image that the shard has applied. The entries exclude topics that are deleted as of
    /// that image.
    pub image_offset: i64,
    /// The offset of the most recently applied metadata image in which topics were deleted.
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
    /// A follower answers too, from its own log.
    pub allows_follower: bool,
    pub current_leader_epoch: i32,
    pub api_version: i16,
    /// How long a lookup in the object store may take. 0 leaves that to the broker.
    pub timeout_ms: i32,
}

impl OffsetLookup {
    /// A lookup that this node makes as a client of the partition's leader.
    pub fn own(timestamp: i64, current_leader_epoch: i32) -> OffsetLookup {
        OffsetLookup {
            timestamp,
            read_committed: false,
            is_client: true,
            allows_follower: false,
            current_leader_epoch,
            api_version: served_versions(ApiKey::ListOffsets).max,
            timeout_ms: 0,
        }
    }
}
