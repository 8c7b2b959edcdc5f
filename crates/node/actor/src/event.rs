//! Events go into an actor's `step`, and effects come out: an actor has no other contact with the outside.
//! Every frame of an accepted connection gets exactly one `Reply` or `NoReply`, in the order of the frames,
//! unless the connection is closed first.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use metadata::configs::Properties;
use metadata::controller::Planning;
use metadata::image::Acls;
use platform::{File, FileSlice};
use storage::{Cleaning, Commit};
use tiering::store::{StoreCall, StoreReply};

use crate::audit::AuditEntry;
use crate::authentication::SaslUpdate;
use crate::cluster_event::ClusterEvent;
use crate::config::Listener;
use crate::findings::{Finding, Report};
use crate::integrity::IntegrityJob;
use crate::loggers::Levels;
use crate::message::Message;
use crate::metrics::Metrics;
use crate::schemas::{SchemaAnswer, SchemaQuestion};
use protocol::records::metadata::UserScramCredentialRecord;
use protocol::{Chunk, Str};

/// The part of the metadata image that says who may log in, and what they may do.
pub struct Permissions {
    /// By the user and the number of the mechanism.
    pub scram: Arc<BTreeMap<(Str, i8), UserScramCredentialRecord>>,
    pub acls: Arc<Acls>,
}

impl std::fmt::Debug for Permissions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Permissions").finish_non_exhaustive()
    }
}

/// Identifies a connection within one actor. Ids are never reused. Accepted connections get their ids from the server,
/// in the range below `DIALED`. Outgoing (dialed) connections get their ids from the actor, starting at `DIALED`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// The id of a dialed connection consists of a counter in the low `LANE_SHIFT` bits and a *lane* in the bits above. A
/// lane is a range of ids; each component of an actor that dials connections has its own.
const LANE_SHIFT: u32 = 48;

impl ConnectionId {
    /// Ids from this value upwards belong to outgoing (dialed) connections.
    pub const DIALED: u64 = 1 << 63;
    /// The number of lanes per actor. A lane is a separate range of ids for outgoing connections.
    pub const LANES: u8 = 64;

    /// The id of the `number`th outgoing connection in `lane`. Each lane has its own range of ids.
    pub const fn dialed(lane: u8, number: u64) -> ConnectionId {
        let lane = (lane % ConnectionId::LANES) as u64;
        ConnectionId(ConnectionId::DIALED | lane << LANE_SHIFT | number & ((1 << LANE_SHIFT) - 1))
    }

    pub const fn is_dialed(self) -> bool {
        self.0 >= ConnectionId::DIALED
    }

    /// The `lane` that was passed to `ConnectionId::dialed` to build this id.
    pub const fn lane(self) -> u8 {
        (self.0 >> LANE_SHIFT) as u8 % ConnectionId::LANES
    }
}

/// Where a peer listens: a host name or an IP address, and a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    pub host: Arc<str>,
    pub port: u16,
}

impl Address {
    pub fn new(host: &str, port: u16) -> Address {
        Address { host: Arc::from(host), port }
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// A listener of another node that this node must be able to connect to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerListener {
    pub is_controller: bool,
    pub node: i32,
    pub address: Address,
    /// The epoch of a broker, which changes when it restarts. 0 for a controller.
    pub epoch: i64,
    /// False for a controller that does not lead, because only the leader knows whether it is up.
    pub is_running: bool,
}

/// One of a node's shards, counted from 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShardId(pub u16);

/// The index of a listener in `NodeConfig::listeners`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListenerId(pub u16);

/// The index of a log directory in `NodeConfig::log_directories`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirectoryIndex(pub u16);

/// Matches an actor's flush or file write with the `Event::DiskDone` that reports its result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DiskToken(pub u64);

/// An actor of a node, as sender or receiver of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ActorId {
    /// The actor that runs raft, the controller and the metadata log.
    Quorum,
    Shard(ShardId),
}

/// A failed disk operation. Normally the whole log directory is then considered lost, and nothing in it is retried. The
/// exception is a file write that fails with `is_out_of_resources`: the directory stays in use, and the file is written
/// again at its next scheduled time.
#[derive(Clone, Debug, thiserror::Error)]
#[error("log directory {}: {reason}", directory.0)]
pub struct DiskFailure {
    pub directory: DirectoryIndex,
    pub reason: String,
    /// True if the disk is full or the process has reached its open file limit. In that case, the failed operation has
    /// changed nothing.
    pub is_out_of_resources: bool,
}

/// Something that happened outside the actor.
#[derive(Debug)]
pub enum Event {
    ConnectionOpened {
        connection: ConnectionId,
        listener: ListenerId,
        peer: SocketAddr,
        local: SocketAddr,
    },
    /// The client has presented a valid TLS certificate, which maps to this principal (`User:…`). Follows
    /// `ConnectionOpened` before the first frame.
    ClientCertificate {
        connection: ConnectionId,
        principal: Arc<str>,
    },
    /// The connection has ended. Nothing more is written to it.
    ConnectionClosed {
        connection: ConnectionId,
    },
    /// The server has ended a connection before its first request, and usually without a `ConnectionOpened`.
    ConnectionRejected {
        peer: SocketAddr,
        why: crate::client_counts::Rejection,
    },
    /// A connection that this actor dialed is established.
    Dialed {
        connection: ConnectionId,
    },
    /// A connection that this actor dialed could not be established or authenticated. No other event about it follows.
    DialFailed {
        connection: ConnectionId,
        reason: String,
    },
    /// The answer to `Effect::CountRetransmissions`: how many segments this side has sent again since it connected.
    Retransmissions {
        connection: ConnectionId,
        count: u32,
    },
    /// One whole request, or on a dialed connection one whole response, without its size prefix.
    Frame {
        connection: ConnectionId,
        bytes: Bytes,
    },
    /// A message from another actor on this node. Messages between the same two actors arrive in the order in which
    /// they were sent.
    Message {
        from: ActorId,
        message: Message,
    },
    /// An `Effect::Flush`, `Effect::CommitJournal` or `Effect::WriteFile` is done or has failed.
    DiskDone {
        token: DiskToken,
        result: Result<(), DiskFailure>,
    },
    /// An `Effect::Clean` is done.
    Cleaned(Box<Cleaning>),
    /// An `Effect::Integrity` is done.
    IntegrityDone(Box<IntegrityJob>),
    /// An `Effect::Plan` is done.
    Planned(Box<Planning>),
    /// The answer to an `Effect::Store`.
    Stored(Box<StoreReply>),
    /// The answer to an `Effect::Scrape`. `None` if an actor has not reported its metrics in time.
    Scraped(Option<Box<str>>),
    /// The answer to an `Effect::CheckSchema`.
    SchemaChecked(Box<(SchemaQuestion, SchemaAnswer)>),
    /// Tells a shard which of the node's services have failed recently: the name of each, and the reason.
    ServiceFailures(Arc<[(&'static str, String)]>),
    /// All findings of this node, after each change.
    Findings(Arc<[Report]>),
    /// Gives a shard the lines in which the mirror service reports to clients.
    MirrorReport(Arc<str>),
    /// Gives a shard the text in which the node reports its backups to clients.
    BackupReport(Arc<str>),
    /// Gives a shard the text that tells clients where the node's services listen.
    ServiceAddresses(Arc<str>),
    /// Tells a shard roughly how many sockets the whole node has open. The logs get the remaining file descriptors.
    OpenSockets(usize),
    /// The time requested with `Effect::WakeAt` has been reached. Early or extra ticks are harmless.
    Tick,
    /// The server is about to open a new listener at runtime. Such a listener is not included in
    /// `NodeConfig::listeners`.
    ListenerOpened {
        id: ListenerId,
        listener: Arc<Listener>,
    },
    /// The mechanisms of the SASL listeners or the keys of an OAuth provider, at the start and after each change.
    Sasl(SaslUpdate),
    /// Tells the quorum how long a ping has waited for a shard, and for how much of that time the shard's thread has not
    /// run. It is repeated while the shard is late, and the last one has zeros. See `Effect::Watch`.
    ShardDelay {
        shard: ShardId,
        waited_ms: i64,
        blocked_ms: i64,
    },
    /// Asks for the metrics. `Effect::Metrics` follows.
    ReadMetrics,
    /// Asks the quorum, before anything is shut down, to move the partition leaderships of this broker to other
    /// brokers. `Effect::Left` follows.
    Leave,
    /// Asks the actor to flush, write checkpoints and close the logs. `Effect::Stopped` follows.
    Shutdown,
}

/// An action that the actor asks the server to perform.
#[derive(Debug)]
pub enum Effect {
    /// Send the response to the connection's oldest unanswered frame. `chunks` includes the size prefix and can be
    /// written to the socket as is.
    Reply {
        connection: ConnectionId,
        chunks: Vec<Chunk>,
    },
    /// The oldest unanswered frame gets no response (acks=0).
    NoReply {
        connection: ConnectionId,
    },
    /// Connect to a peer. `Event::Dialed` or `Event::DialFailed` follows, unless `Effect::Close` comes first, or
    /// `Event::ConnectionClosed` if the TLS handshake fails. The server logs in where the listener asks for it.
    /// Responses arrive as `Event::Frame`, and the end of the connection as `Event::ConnectionClosed`.
    Dial {
        connection: ConnectionId,
        address: Address,
        /// Whether the connection only shows that the address accepts connections. It then needs no TLS and no login.
        is_probe: bool,
    },
    /// Send a request on a dialed connection. `chunks` includes the size prefix and can be written to the socket as is.
    Request {
        connection: ConnectionId,
        chunks: Vec<Chunk>,
    },
    /// Ask the kernel about a dialed connection. `Event::Retransmissions` follows, if it is open and the kernel tells.
    CountRetransmissions {
        connection: ConnectionId,
    },
    /// Write all earlier replies, then close the connection. No event about the connection follows.
    Close {
        connection: ConnectionId,
    },
    /// Pass no frame of this connection to the actor before this time, because the client is over its quota.
    /// Replies are still written. The time replaces that of an earlier `Mute`, so the current time ends a mute.
    Mute {
        connection: ConnectionId,
        until_monotonic_us: u64,
    },
    /// The client on a SASL listener has logged in. Until then the server accepts only small frames from it.
    /// The actor emits this before the reply that tells the client.
    Authenticated {
        connection: ConnectionId,
        principal: Arc<str>,
    },
    Audit(Box<AuditEntry>),
    /// A client's OAuth token names a key that the actor does not have. Fetch the keys at this JWKS URL again soon.
    FetchKeys {
        url: String,
    },
    /// The SCRAM credentials or the ACLs are loaded or have changed. The server needs them for HTTP.
    Permissions(Arc<Permissions>),
    /// The committed metadata up to this offset. Only a node that makes backups reports it.
    Metadata(i64, Arc<metadata::image::MetadataImage>),
    /// The voters or the active brokers have changed. The server checks that new connections to them work.
    Peers(Vec<PeerListener>),
    /// Replace the quotas that limit the rate of new connections.
    ConnectionQuotas(quota::AddressRates, quota::Windows),
    Send {
        to: ActorId,
        message: Message,
    },
    /// Sync these files, then these directories if they still exist, on a disk worker. `Event::DiskDone` follows.
    Flush {
        token: DiskToken,
        directory: DirectoryIndex,
        files: Vec<Arc<dyn File>>,
        directories: Vec<PathBuf>,
    },
    /// Run the commit on a disk worker that does nothing else, so that it waits for no `Flush`.
    /// `Event::DiskDone` follows.
    CommitJournal {
        token: DiskToken,
        directory: DirectoryIndex,
        commit: Commit,
    },
    /// Call `FileSystem::write_atomically` on a disk worker. `Event::DiskDone` follows. One worker does all
    /// writes to the same path, in order.
    WriteFile {
        token: DiskToken,
        directory: DirectoryIndex,
        path: PathBuf,
        content: Bytes,
    },
    /// Call `Cleaning::run` with `bytes` on a worker that does no flushes. `Event::Cleaned` follows.
    Clean {
        cleaning: Box<Cleaning>,
        bytes: u64,
    },
    /// Call `IntegrityJob::run` on a worker that does no flushes. `Event::IntegrityDone` follows.
    Integrity(Box<IntegrityJob>),
    /// Read this range into the page cache, on a worker that does no flushes. `Event::DiskDone` follows, without an error.
    Prefetch {
        token: DiskToken,
        slice: FileSlice,
    },
    /// Start writing this range to the disk, and drop what is written from the page cache. It is only advice.
    Uncache(FileSlice),
    /// Start writing this range to the disk, and keep it cached. It is only advice.
    WriteBack(FileSlice),
    /// Call `Planning::run` on a worker that does no flushes. `Event::Planned` follows.
    Plan(Box<Planning>),
    /// Call the object store, on another thread. Exactly one `Event::Stored` follows, unless the node stops.
    Store(Box<StoreCall>),
    /// Write the metrics of the whole node as text, on another thread. Exactly one `Event::Scraped` follows, unless the
    /// node stops.
    Scrape,
    /// Ask the schema registry, on another thread. Exactly one `Event::SchemaChecked` follows, unless the node stops.
    CheckSchema(Box<SchemaQuestion>),
    /// Send `Event::Tick` at this monotonic time. This replaces the time of an earlier `WakeAt`.
    WakeAt {
        monotonic_us: u64,
    },
    Metrics(Box<Metrics>),
    /// Replace this actor's findings of one kind.
    Findings {
        kind: &'static str,
        findings: Vec<Finding>,
    },
    /// A message for the operator. The server writes it to the log.
    Log {
        level: Level,
        text: String,
    },
    /// The server logs the event, counts it, and lists it in the console.
    ClusterEvent(Box<ClusterEvent>),
    /// A warning that a client can cause as often as it likes. The server logs one example of each kind in a period.
    WarnAboutClient {
        text: String,
    },
    /// The authorizer has refused an operation. The server writes the text to `kafka.authorizer.logger`.
    LogRefusal {
        text: String,
    },
    /// This broker's dynamic configs have changed. `properties` holds all effective configs, with dynamic values
    /// overriding the configuration file. The server applies the ones that it uses.
    Reconfigured {
        properties: Arc<Properties>,
    },
    /// Replace the current log levels with these.
    LogLevels(Arc<Levels>),
    /// The node cannot continue. The server prints the reason and ends the process with status 1.
    Fatal {
        reason: String,
    },
    /// Emitted once by the quorum, when this broker is registered and unfenced and its shards have the metadata image.
    /// Clients may now connect.
    Ready,
    /// Emitted by the quorum of a node without a broker, after `Ready`, when it has lost or regained the quorum's leader.
    Serving(bool),
    /// Emitted by the quorum when the server should watch the shards' threads, or no longer.
    Watch(Watch),
    /// Emitted by the quorum in response to `Event::Leave`, when the broker may stop.
    Left,
    /// The actor has closed everything that it owned.
    Stopped,
}

/// What the server does about shards that hang.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Watch {
    /// Nothing, because no other node could take over.
    #[default]
    Off,
    /// It sends `Event::ShardDelay`.
    On,
    /// It also ends all client connections, and new ones, so that the clients look for other leaders.
    ReleaseClients,
}

/// The severity of a log message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Debug,
    Info,
    Warning,
    Error,
}
