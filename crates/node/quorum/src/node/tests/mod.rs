//! Tests that format, start, stop, crash and restart a single node on an in-memory file system.

mod authorization;
mod bootstrap;
mod clocks;
mod dead_broker_detection;
mod local_broker;
mod other_clusters;
mod recovery;
mod resend;
mod security;

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use actor::audit::AuditEntry;
use actor::authorizer::Authorizer;
use actor::config::{Limits, Listener, LogDirectoryConfig, NodeConfig, Settings};
use actor::event::{ActorId, Address, ConnectionId, Effect, Event, ListenerId, ShardId};
use actor::message::{Message, RequestContext, WorkId};
use actor::turn::Turn;
use metadata::configs::StaticConfig;
use metadata::features::MetadataVersion;
use metadata::image::MetadataImage;
use platform::memory::MemoryFileSystem;
use platform::{FileSystem, Random, Time};
use protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use protocol::messages::delete_topics_request::DeleteTopicsRequest;
use protocol::{ApiKey, ErrorCode, Request, RequestHeader, Response, ResponseHeader, Str, Writer};
use raft::{Endpoint, ReplicaKey, VersionRange, Voter};
use types::{LeaderEpoch, NodeId, Offset, Uuid};

use super::{Quorum, QuorumOptions};
use crate::log::format::{FormatOptions, InitialVoters, bootstrap, format};

const DIRECTORY: &str = "/data";
const DYNAMIC: (&str, &str) = ("controller.quorum.bootstrap.servers", "localhost:9093");

fn directory_id() -> Uuid {
    Uuid::from_halves(0x1234_5678_9abc_4def, 0x0123_4567_89ab_cdef)
}

fn formatted() -> Arc<MemoryFileSystem> {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    format_directory(&*file_system);
    file_system
}

fn format_directory(file_system: &dyn FileSystem) {
    format_with(file_system, true);
}

fn format_with(file_system: &dyn FileSystem, dynamic: bool) {
    let version = MetadataVersion::LATEST_PRODUCTION;
    let endpoint = Endpoint { listener: "CONTROLLER".into(), host: "localhost".into(), port: 9093 };
    let voter = Voter {
        key: ReplicaKey::new(NodeId(1), directory_id()),
        endpoints: vec![endpoint],
        supported: VersionRange::OURS,
    };
    let options = FormatOptions {
        node_id: NodeId(1),
        cluster_id: "AAAAAAAAAAAAAAAAAAAAAw".into(),
        directories: vec![(PathBuf::from(DIRECTORY), directory_id())],
        metadata_directory: PathBuf::from(DIRECTORY),
        voters: if dynamic { InitialVoters::Dynamic(vec![voter]) } else { InitialVoters::None },
        records: bootstrap(version, &[]),
        metadata_version: version,
        wall_ms: 1,
    };
    format(file_system, &options).unwrap();
}

fn node(shards: u16, properties: &[(&str, &str)]) -> (Arc<NodeConfig>, Arc<StaticConfig>) {
    let given: BTreeMap<String, String> = [
        ("process.roles", "broker,controller"),
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
        ("controller.listener.names", "CONTROLLER"),
        ("log.dirs", DIRECTORY),
    ]
    .iter()
    .chain(properties)
    .map(|&(name, value)| (name.to_owned(), value.to_owned()))
    .collect();
    let listener = |name: &str, port, is_controller| Listener {
        name: name.into(),
        security_protocol: "PLAINTEXT".into(),
        advertised_host: "localhost".into(),
        advertised_port: port,
        is_controller,
    };
    let config = StaticConfig::parse(&given).unwrap();
    let authorizer = Authorizer::from_properties(&given).map(Arc::new);
    let node = NodeConfig {
        node_id: NodeId(1),
        cluster_id: "AAAAAAAAAAAAAAAAAAAAAw".into(),
        is_broker: true,
        is_controller: true,
        rack: None,
        listeners: vec![listener("PLAINTEXT", 9092, false), listener("CONTROLLER", 9093, true)],
        log_directories: vec![LogDirectoryConfig { path: PathBuf::from(DIRECTORY), id: directory_id() }],
        unusable_log_directories: Vec::new(),
        metadata_log_directory: PathBuf::from(DIRECTORY),
        shards,
        properties: Arc::new(given),
        settings: Settings { is_audited: authorizer.is_some(), authorizer, ..Settings::default() },
        limits: Limits::default(),
    };
    (Arc::new(node), Arc::new(config))
}

struct Node {
    file_system: Arc<MemoryFileSystem>,
    quorum: Quorum,
    now_ms: u64,
    images: Vec<(Arc<MetadataImage>, i64)>,
    kraft_version: i16,
    errors: Vec<((ApiKey, i16), u64)>,
    replies: Vec<Response>,
    audit: Vec<AuditEntry>,
    events: Vec<String>,
    frames: Vec<bytes::Bytes>,
    dialed: Vec<(ConnectionId, Address)>,
    ready: bool,
    stopped: bool,
    wake_up_us: Option<u64>,
    last_work: WorkId,
    /// If true, the simulated shards do not report that they have applied a metadata image.
    slow_shards: bool,
    /// If `Some`, flush effects are queued here instead of being carried out.
    held_flushes: Option<VecDeque<Effect>>,
    /// The number of effects still to be carried out before the simulated process dies.
    effects_left: usize,
}

impl Node {
    fn new() -> Node {
        Node::start(&formatted(), 1, 1)
    }

    fn start(kept: &Arc<MemoryFileSystem>, shards: u16, now_ms: u64) -> Node {
        Node::start_in(kept, shards, now_ms, &[DYNAMIC], usize::MAX)
    }

    fn start_in(
        kept: &Arc<MemoryFileSystem>,
        shards: u16,
        now_ms: u64,
        properties: &[(&str, &str)],
        effects_left: usize,
    ) -> Node {
        let (node, config) = node(shards, properties);
        let file_system: Arc<dyn FileSystem> = kept.clone();
        let random = Random::new(now_ms);
        let options = QuorumOptions { node, config, file_system, random, previous_broker_epoch: -1 };
        let mut effects = Vec::new();
        let quorum = Quorum::open(options, time(now_ms), &mut effects).unwrap();
        let mut started = Node {
            file_system: Arc::clone(kept),
            quorum,
            now_ms,
            images: Vec::new(),
            kraft_version: -1,
            errors: Vec::new(),
            replies: Vec::new(),
            audit: Vec::new(),
            events: Vec::new(),
            frames: Vec::new(),
            dialed: Vec::new(),
            ready: false,
            stopped: false,
            wake_up_us: None,
            last_work: WorkId(0),
            slow_shards: false,
            held_flushes: None,
            effects_left,
        };
        started.carry_out(effects);
        started
    }

    fn step(&mut self, event: Event) {
        if self.effects_left == 0 {
            return;
        }
        let effects = self.effects_of(event);
        self.carry_out(effects);
    }

    fn effects_of(&mut self, event: Event) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.quorum.step(time(self.now_ms), event, &mut effects);
        effects
    }

    fn tick_after(&mut self, ms: u64) {
        self.now_ms += ms;
        self.step(Event::Tick);
    }

    fn carry_out(&mut self, effects: Vec<Effect>) {
        let mut queue = VecDeque::from(effects);
        while let Some(effect) = queue.pop_front() {
            let Some(effects_left) = self.effects_left.checked_sub(1) else { return };
            self.effects_left = effects_left;
            if let (Effect::Flush { .. }, Some(held)) = (&effect, &mut self.held_flushes) {
                held.push_back(effect);
                continue;
            }
            match effect {
                Effect::Flush { token, files, directories, .. } => {
                    files.iter().for_each(|file| file.sync().unwrap());
                    directories.iter().for_each(|path| self.file_system.sync_directory(path).unwrap());
                    queue.extend(self.effects_of(Event::DiskDone { token, result: Ok(()) }));
                }
                Effect::Send {
                    to: ActorId::Shard(shard),
                    message: Message::Image { image, offset, kraft_version, .. },
                } => {
                    self.images.push((image, offset));
                    self.kraft_version = kraft_version;
                    if !self.slow_shards {
                        queue.extend(self.effects_of(image_applied(shard, offset)));
                    }
                }
                Effect::Send { message: Message::ControllerReply { response, .. }, .. } => {
                    self.replies.push(*response);
                }
                Effect::Reply { chunks, .. } => {
                    for chunk in chunks {
                        let protocol::Chunk::Bytes(bytes) = chunk else { panic!("a file") };
                        self.frames.push(bytes);
                    }
                }
                Effect::Audit(entry) => self.audit.push(*entry),
                Effect::Metrics(metrics) => self.errors = metrics.errors.into_iter().collect(),
                Effect::Dial { connection, address, .. } => self.dialed.push((connection, address)),
                Effect::ClusterEvent(event) => self.events.push(event.text),
                Effect::Ready => self.ready = true,
                Effect::Stopped => self.stopped = true,
                Effect::Fatal { reason } => panic!("{reason}"),
                Effect::WakeAt { monotonic_us } => self.wake_up_us = Some(monotonic_us),
                _ => {}
            }
        }
    }

    /// Opens a connection to the controller's listener.
    fn open(&mut self, connection: ConnectionId) {
        let peer = "127.0.0.1:1".parse().unwrap();
        self.step(Event::ConnectionOpened { connection, listener: ListenerId(1), peer, local: peer });
    }

    /// Sends one request on a connection of the controller's listener and returns the answer.
    fn call(&mut self, connection: ConnectionId, api_version: i16, request: Request) -> Response {
        let api_key = request.api_key();
        self.step(frame(connection, api_version, &request));
        let answer = self.frames.pop().unwrap_or_else(|| panic!("no answer to {api_key:?}"));
        let mut reader = protocol::Reader::new(answer.slice(4..));
        ResponseHeader::decode(&mut reader, api_key, api_version).unwrap();
        Response::decode(api_key, api_version, &mut reader).unwrap()
    }

    fn delete_topic(&mut self, name: &str) {
        let request = DeleteTopicsRequest {
            topic_names: vec![Str::from(name.to_owned())],
            timeout_ms: 1000,
            ..Default::default()
        };
        self.ask(5, Request::DeleteTopics(request));
    }

    fn create_topic(&mut self, name: &str) {
        let topic = CreatableTopic {
            name: Str::from(name.to_owned()),
            num_partitions: 3,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false };
        self.ask(7, Request::CreateTopics(request));
    }

    fn ask(&mut self, api_version: i16, request: Request) {
        let context = RequestContext {
            connection: ConnectionId(1),
            listener: ListenerId(0),
            peer: "127.0.0.1:1".parse().unwrap(),
            client_id: None,
            principal: "User:ANONYMOUS".into(),
            api_version,
            acts_as_node: false,
            is_token_authenticated: false,
        };
        self.ask_for_client(context, request);
    }

    /// Sends the request as a shard does for one of its clients.
    fn ask_for_client(&mut self, context: RequestContext, request: Request) {
        let request = Box::new(request);
        self.last_work.0 += 1;
        let message = Message::ControllerRequest { id: self.last_work, context, request };
        self.step(Event::Message { from: ActorId::Shard(ShardId(0)), message });
    }

    fn topics(&self) -> Vec<String> {
        let (image, _) = self.images.last().expect("an image");
        let mut names: Vec<_> = image.topics.iter().map(|topic| topic.name.to_string()).collect();
        names.sort();
        names
    }
}

fn frame(connection: ConnectionId, api_version: i16, request: &Request) -> Event {
    let api_key = request.api_key().code();
    let header = RequestHeader { api_key, api_version, correlation_id: 1, client_id: None };
    let mut writer = Writer::new();
    header.encode(&mut writer).unwrap();
    request.encode(api_version, &mut writer).unwrap();
    Event::Frame { connection, bytes: writer.into_bytes().unwrap() }
}

fn image_applied(shard: ShardId, offset: i64) -> Event {
    Event::Message { from: ActorId::Shard(shard), message: Message::ImageApplied { offset } }
}

fn time(now_ms: u64) -> Time {
    Time { monotonic_us: now_ms * 1000, wall_ms: 1_700_000_000_000 + now_ms as i64 }
}

#[test]
fn a_restarted_node_is_ready_at_once_and_has_the_acknowledged_topics() {
    for shards in [1, 3] {
        let file_system = formatted();
        let mut first = Node::start(&file_system, shards, 1);
        assert!(first.ready);
        assert_eq!(first.images.last().unwrap().0.cluster.controllers.len(), 1);
        first.create_topic("one");
        let [Response::CreateTopics(reply)] = &first.replies[..] else { panic!("{:?}", first.replies) };
        assert_eq!(reply.topics[0].error_code, 0, "{:?}", reply.topics[0]);
        assert_eq!(first.topics(), ["one"]);
        file_system.crash_keeping_nothing();

        let mut second = Node::start(&file_system, shards, 100);
        assert!(second.ready, "{:?}", second.quorum);
        assert_eq!(second.topics(), ["one"]);
        let has_this_registration = |image: &MetadataImage| {
            let broker = image.cluster.brokers.values().next();
            broker.is_some_and(|broker| broker.incarnation_id == second.quorum.local_broker.incarnation_id())
        };
        assert!(
            second.images.iter().all(|(image, _)| has_this_registration(image)),
            "an image has the registration of the last process"
        );
        let Quorum { replica, images, .. } = &mut second.quorum;
        replica.take_snapshot(images.head(), images.applied(), 1).unwrap();
        second.create_topic("two");
        second.step(Event::Shutdown);
        assert!(second.stopped);

        let third = Node::start(&file_system, shards, 200);
        assert!(third.ready);
        assert_eq!(third.topics(), ["one", "two"]);
    }
}

#[test]
fn an_answer_waits_until_every_shard_has_applied_its_records() {
    let mut node = Node::start(&formatted(), 2, 1);
    node.slow_shards = true;
    node.create_topic("one");
    assert!(node.replies.is_empty());
    let offset = node.images.last().unwrap().1;
    node.step(image_applied(ShardId(0), offset));
    assert!(node.replies.is_empty());
    node.step(image_applied(ShardId(1), offset));
    assert_eq!(node.replies.len(), 1);
}

/// The deletion must be published first. The new topic may be on a different shard than the deleted topic of the same
/// name, and the old directory has to be removed before the new one is created.
#[test]
fn a_topic_is_deleted_and_created_again_in_different_images() {
    let mut node = Node::start(&formatted(), 2, 1);
    node.create_topic("one");
    node.slow_shards = true;
    node.held_flushes = Some(VecDeque::new());
    // Creating `two` starts a flush. Deleting and recreating `one` share the next flush, so they are committed
    // together.
    node.create_topic("two");
    node.delete_topic("one");
    node.create_topic("one");
    let before = node.images.len();
    while let Some(held) = node.held_flushes.replace(VecDeque::new()).filter(|held| !held.is_empty()) {
        let running = node.held_flushes.take();
        node.carry_out(held.into());
        node.held_flushes = running;
    }
    for (turn, expected) in [&["two"][..], &["one", "two"]].into_iter().enumerate() {
        // Each image is counted twice, once per shard. In the first iteration, the latest image has only the topic
        // `two`.
        assert_eq!(node.images.len(), before + 2 * (turn + 2));
        assert_eq!(node.topics(), expected);
        let offset = node.images.last().unwrap().1;
        for shard in [ShardId(0), ShardId(1)] {
            node.step(image_applied(shard, offset));
        }
    }
    assert_eq!(node.replies.len(), 4);
}

/// Otherwise a power loss could keep a topic's log and lose its record, and the next start would take the log for a stray.
#[test]
fn shards_learn_of_a_committed_topic_only_when_this_node_has_flushed_it() {
    let mut node = Node::new();
    node.held_flushes = Some(VecDeque::new());
    node.create_topic("one");
    // In a larger quorum, the other voters can commit a record before this node has flushed it.
    let commit = raft::Output::HighWatermark(raft::RaftLog::end_offset(node.quorum.replica.log()));
    node.quorum.replica.on_output(commit, &mut Turn { now: time(1), effects: &mut Vec::new() }).unwrap();
    node.step(Event::Tick);
    assert!(node.topics().is_empty());
    let held = node.held_flushes.take().unwrap();
    node.carry_out(held.into());
    assert_eq!(node.topics(), ["one"]);
}

#[test]
fn a_single_node_asks_for_no_wake_up() {
    let mut node = Node::new();
    assert!(node.ready);
    // The balancer first looks at what it has stored for the safe defaults.
    for _ in 0..3 {
        node.now_ms += 100;
        node.wake_up_us = None;
        node.step(Event::Tick);
    }
    assert_eq!(node.wake_up_us, None);
    assert_eq!(node.kraft_version, 1, "the shards know the kraft.version");
}

#[test]
fn a_single_voter_runs_its_periodic_tasks_for_a_fenced_broker() {
    use protocol::messages::broker_registration_request::{BrokerRegistrationRequest, Feature};
    let mut node = Node::new();
    let (image, _) = node.images.last().unwrap();
    let names = image.features.keys().map(|name| Str::from(name.to_string())).chain(["kraft.version".into()]);
    let features = names.map(|name| Feature { name, min_supported_version: 0, max_supported_version: 999 });
    let registration = BrokerRegistrationRequest {
        broker_id: 2,
        cluster_id: "AAAAAAAAAAAAAAAAAAAAAw".into(),
        features: features.collect(),
        log_dirs: vec![Uuid([7; 16])],
        ..Default::default()
    };
    node.ask(3, Request::BrokerRegistration(registration));
    let (image, _) = node.images.last().unwrap();
    assert!(image.cluster.broker(2).unwrap().fenced);
    // The no-op record is due after `metadata.max.idle.interval.ms`.
    assert!(node.wake_up_us.is_some_and(|at| at <= 501_000), "{:?}", node.wake_up_us);
}

#[test]
fn a_controller_listener_answers_in_the_order_of_the_requests() {
    let mut node = Node::new();
    let connection = ConnectionId(7);
    node.open(connection);
    let requests = [
        (
            ApiKey::ApiVersions,
            4,
            Request::ApiVersions(protocol::messages::ApiVersionsRequest {
                client_software_name: "test".into(),
                client_software_version: "1".into(),
                ..Default::default()
            }),
        ),
        (ApiKey::DescribeQuorum, 2, Request::DescribeQuorum(describe_quorum())),
        (
            ApiKey::DescribeCluster,
            1,
            Request::DescribeCluster(protocol::messages::DescribeClusterRequest {
                include_cluster_authorized_operations: true,
                endpoint_type: 2,
                ..Default::default()
            }),
        ),
        // A controller refuses these requests, because they ask for the endpoints of brokers.
        (ApiKey::DescribeCluster, 0, Request::DescribeCluster(Default::default())),
        (ApiKey::DescribeCluster, 1, Request::DescribeCluster(Default::default())),
    ];
    for (correlation_id, (api_key, api_version, request)) in (0..).zip(&requests) {
        let mut writer = Writer::new();
        let header = RequestHeader {
            api_key: api_key.code(),
            api_version: *api_version,
            correlation_id,
            client_id: None,
        };
        header.encode(&mut writer).unwrap();
        request.encode(*api_version, &mut writer).unwrap();
        node.step(Event::Frame { connection, bytes: writer.into_bytes().unwrap() });
    }
    assert_eq!(node.frames.len(), 5);
    for ((api_key, api_version, _), frame) in requests.iter().zip(&node.frames) {
        let mut reader = protocol::Reader::new(frame.slice(4..));
        ResponseHeader::decode(&mut reader, *api_key, *api_version).unwrap();
        match Response::decode(*api_key, *api_version, &mut reader).unwrap() {
            Response::ApiVersions(reply) => {
                let levels: Vec<_> =
                    reply.finalized_features.iter().map(|f| (f.name.as_str(), f.max_version_level)).collect();
                assert!(levels.contains(&("metadata.version", 30)) && levels.contains(&("kraft.version", 1)));
            }
            Response::DescribeQuorum(reply) => {
                let partition = &reply.topics[0].partitions[0];
                assert_eq!((partition.error_code, partition.leader_id), (0, 1));
                assert_eq!(partition.current_voters[0].replica_directory_id, directory_id());
                assert!(partition.high_watermark > 0);
                assert_eq!(reply.nodes[0].listeners[0].port, 9093);
            }
            Response::DescribeCluster(reply) if reply.error_code != 0 => {
                let errors = [ErrorCode::InvalidRequest, ErrorCode::MismatchedEndpointType];
                assert_eq!(reply.error_code, errors[*api_version as usize].code());
            }
            Response::DescribeCluster(reply) => {
                assert_eq!((reply.error_code, reply.controller_id, reply.brokers[0].port), (0, 1, 9093));
                assert_eq!(reply.cluster_authorized_operations, 8096);
            }
            other => panic!("{other:?}"),
        }
    }
    node.step(Event::ReadMetrics);
    let refused = [ErrorCode::InvalidRequest, ErrorCode::MismatchedEndpointType];
    let refused = refused.map(|error| ((ApiKey::DescribeCluster, error.code()), 1));
    assert_eq!(node.errors, refused, "the metrics count the errors");
}

/// Returns a node and a Vote request from a candidate in a new epoch.
fn node_and_vote_request(file_system: &Arc<MemoryFileSystem>) -> (Node, Event) {
    format_directory(&**file_system);
    let mut node = Node::start(file_system, 1, 1);
    let event = vote_request(&mut node);
    (node, event)
}

/// Opens a connection, and returns a Vote request on it that ends this node's leadership.
fn vote_request(node: &mut Node) -> Event {
    let connection = ConnectionId(7);
    node.open(connection);
    let vote = raft::VoteRequest {
        candidate: ReplicaKey::new(NodeId(2), directory_id()),
        epoch: LeaderEpoch(50),
        last_epoch: LeaderEpoch(49),
        last_offset: Offset(1000),
        pre_vote: false,
        voter: Some(ReplicaKey::new(NodeId(1), directory_id())),
    };
    let request =
        crate::rpc::wire_requests::to_wire(raft::Request::Vote(vote), "AAAAAAAAAAAAAAAAAAAAAw", 1000);
    frame(connection, 2, &request)
}

#[test]
fn a_vote_that_cannot_be_written_is_not_sent() {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    let (mut node, event) = node_and_vote_request(&file_system);
    file_system.break_path(Path::new("/data/__cluster_metadata-0"));
    let effects = node.effects_of(event);
    assert!(effects.iter().any(|effect| matches!(effect, Effect::Fatal { .. })), "{effects:?}");
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::Reply { .. })), "{effects:?}");
}

/// A node that votes in a new epoch persists the epoch and the vote in a single write.
#[test]
fn a_vote_in_a_new_epoch_is_one_write() {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    let (mut node, event) = node_and_vote_request(&file_system);
    file_system.start_trace();
    let effects = node.effects_of(event);
    assert!(effects.iter().any(|effect| matches!(effect, Effect::Reply { .. })), "{effects:?}");
    let trace = file_system.take_trace();
    let renames = trace.iter().filter(|call| call.operation == platform::memory::Operation::Rename);
    assert_eq!(renames.count(), 1, "{trace:?}");
}

fn describe_quorum() -> protocol::messages::DescribeQuorumRequest {
    use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
    protocol::messages::DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: Str::from_static("__cluster_metadata"),
            partitions: vec![PartitionData { partition_index: 0 }],
        }],
    }
}

#[test]
fn formatted_snapshots_are_read_back() {
    let file_system = MemoryFileSystem::new(1);
    format_directory(&file_system);
    let content =
        crate::log::snapshot_file::read(&file_system, &Path::new(DIRECTORY).join("bootstrap.checkpoint"))
            .unwrap();
    assert_eq!(content.records, bootstrap(MetadataVersion::LATEST_PRODUCTION, &[]));
    let path = Path::new(DIRECTORY).join("__cluster_metadata-0/00000000000000000000-0000000000.checkpoint");
    let content = crate::log::snapshot_file::read(&file_system, &path).unwrap();
    assert_eq!(content.controls.len(), 2);
}

#[test]
fn a_static_quorum_has_kraft_version_0() {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    format_with(&*file_system, false);
    let quorum = ("controller.quorum.voters", "1@localhost:9093");
    for start in 1..3 {
        let mut node = Node::start_in(&file_system, 1, start, &[quorum], usize::MAX);
        assert!(node.ready);
        node.create_topic(&format!("topic-{start}"));
        assert_eq!(node.topics().len() as u64, start);
        assert_eq!((node.quorum.replica.raft().quorum().kraft_version(), node.kraft_version), (0, 0));
        file_system.crash_keeping_nothing();
    }
    let path = Path::new(DIRECTORY).join("__cluster_metadata-0/quorum-state");
    let text = String::from_utf8(file_system.read(&path).unwrap()).unwrap();
    assert!(text.contains(r#""currentVoters":[{"voterId":1}],"data_version":0"#), "{text}");
}

#[test]
fn acknowledged_topics_survive_a_crash_after_any_effect() {
    for effects_left in 0..80 {
        let file_system = Arc::new(MemoryFileSystem::new(effects_left as u64));
        format_directory(&*file_system);
        let mut answered = Vec::new();
        let mut node = Node::start_in(&file_system, 2, 1, &[DYNAMIC], effects_left);
        for name in ["a", "b", "c", "d"] {
            node.create_topic(name);
            if node.replies.len() > answered.len() {
                answered.push(name);
            }
        }
        drop(node);
        file_system.crash();
        let node = Node::start(&file_system, 2, 100);
        assert!(node.ready);
        let topics = node.topics();
        assert!(
            answered.iter().all(|name| topics.iter().any(|topic| topic == name)),
            "{effects_left}: {topics:?}"
        );
    }
}

#[test]
fn a_directory_with_new_ancestors_stays_formatted_after_a_power_loss() {
    let files = MemoryFileSystem::new(1);
    let directory = PathBuf::from("/var/lib/new/data");
    let version = MetadataVersion::LATEST_PRODUCTION;
    let options = FormatOptions {
        node_id: NodeId(1),
        cluster_id: "AAAAAAAAAAAAAAAAAAAAAw".into(),
        directories: vec![(directory.clone(), directory_id())],
        metadata_directory: directory.clone(),
        voters: InitialVoters::None,
        records: bootstrap(version, &[]),
        metadata_version: version,
        wall_ms: 1,
    };
    format(&files, &options).unwrap();
    files.crash_keeping_nothing();
    assert!(files.exists(&directory.join("meta.properties")));

    // The first calls create four directories and sync their four parents.
    for call in 1..8 {
        let files = MemoryFileSystem::new(1);
        files.plan_fault(call, platform::memory::Fault::Error);
        assert!(format(&files, &options).is_err(), "call {call}");
    }
}

fn fetched_batch(node: &Node) -> bytes::Bytes {
    let record =
        raft::ControlRecord::LeaderChange { leader: NodeId(2), voters: Vec::new(), granting: Vec::new() };
    let end = raft::RaftLog::end_offset(node.quorum.replica.log());
    crate::log::batches::control_batch(&[record], end, LeaderEpoch(50), 1).unwrap()
}

#[test]
fn a_failed_write_of_fetched_records_is_fatal() {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    let (mut node, _) = node_and_vote_request(&file_system);
    let batch = fetched_batch(&node);
    file_system.break_path(Path::new("/data/__cluster_metadata-0"));
    let appended = raft::RaftLog::append_fetched(node.quorum.replica.log_mut(), LeaderEpoch(50), &batch);
    assert!(appended.unwrap_err().to_string().contains("Input/output error"));
}

#[test]
fn a_full_disk_and_invalid_fetched_records_are_logged_once_and_survived() {
    for (is_full, cause) in [(true, "out of disk space"), (false, "corrupt")] {
        let file_system = Arc::new(MemoryFileSystem::new(1));
        let (mut node, vote) = node_and_vote_request(&file_system);
        node.step(vote);
        let batch = fetched_batch(&node);
        let mut fetched = batch.to_vec();
        if is_full {
            file_system.set_capacity(0);
        } else {
            *fetched.last_mut().unwrap() ^= 1;
        }
        let append = |node: &mut Node, bytes| {
            raft::RaftLog::append_fetched(node.quorum.replica.log_mut(), LeaderEpoch(50), &bytes)
                .unwrap()
                .len()
        };
        let mut effects = Vec::new();
        for _ in 0..3 {
            assert_eq!(append(&mut node, fetched.clone().into()), 0);
            node.quorum.step(time(node.now_ms), Event::Tick, &mut effects);
        }
        let names_cause =
            |effect: &&Effect| matches!(effect, Effect::Log { text, .. } if text.contains(cause));
        assert_eq!(effects.iter().filter(names_cause).count(), 1, "{effects:?}");
        file_system.set_capacity(u64::MAX);
        assert_eq!(append(&mut node, batch), 1);
    }
}
