//! A single-threaded cluster for tests. It contains the shards of several nodes on in-memory file systems, the
//! connections between them, and a fake controller that publishes metadata images and answers AlterPartition. Events
//! are handled immediately and in order. A stopped node does not run and cannot be reached.

pub mod bucket;
pub mod committed;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use crate::support::KAFKAS_DEFAULTS;
use actor::config::{Limits, Listener, LogDirectoryConfig, NodeConfig, Settings};
use actor::event::{ActorId, ConnectionId, Effect, Event, ListenerId, ShardId};
use actor::message::{Message, ProducerIdBlock};
use broker::{Directories, Shard, ShardLogs, ShardOptions};
use bytes::Bytes;
use metadata::image::{Loader, MetadataImage, UNASSIGNED};
use platform::memory::MemoryFileSystem;
use platform::{FileSystem, Random, Time};
use protocol::messages::{
    AlterPartitionRequest, AlterPartitionResponse, AssignReplicasToDirsRequest, AssignReplicasToDirsResponse,
    alter_partition_request, alter_partition_response,
};
use protocol::records::metadata::*;
use protocol::{ApiKey, ErrorCode, Request, Response};
use storage::{LogDirectory, MetaProperties};
use types::{NodeId, ProducerId, Uuid};

use crate::support::frames::{bytes_of, correlation_id, decode_response, encode_request};

/// The log directories of a node. A cluster uses the first or both.
pub const DIRECTORIES: [&str; 2] = ["/data", "/data-2"];
const FIRST_PORT: u16 = 9000;

/// One end of a connection: node, shard, connection.
type End = (i32, usize, ConnectionId);

pub struct Member {
    pub files: MemoryFileSystem,
    pub shards: Vec<Shard>,
    pub is_up: bool,
    wake_at: Vec<u64>,
}

/// The nodes, the fake controller and the clients of a test.
pub struct Cluster {
    pub nodes: BTreeMap<i32, Member>,
    pub now: Time,
    pub log: Vec<(i32, String)>,
    pub activity: Vec<(i32, String)>,
    /// The AlterPartition requests sent to the controller, each with the id of the sending node.
    pub asked: Vec<(i32, AlterPartitionRequest)>,
    /// While this is set, the controller does not answer.
    pub hold_controller: bool,
    /// Errors for the controller to return in upcoming AlterPartition responses, one error per partition.
    pub refusals: VecDeque<ErrorCode>,
    /// If set, only these nodes receive metadata images.
    pub image_receivers: Option<BTreeSet<i32>>,
    /// Log directories that are unavailable at the next start: node and index in `DIRECTORIES`.
    pub lost: BTreeSet<(i32, usize)>,
    pub properties: Vec<(String, String)>,
    pub settings: Settings,
    pub racks: bool,
    /// If true, no `Effect::Prefetch` completes.
    pub reads_hang: bool,
    pub bucket: bucket::Bucket,
    /// The findings by node, shard and kind.
    pub raised: BTreeMap<(i32, usize, &'static str), Vec<actor::findings::Finding>>,
    /// For each node, the size of the last range that it has dropped from the page cache.
    pub uncached: BTreeMap<i32, u64>,
    /// The same for the ranges that it has begun to write, but keeps cached.
    pub written_back: BTreeMap<i32, u64>,
    /// The number of checkpoint files that each node has written.
    pub checkpoint_writes: BTreeMap<i32, u64>,
    /// The first node that logs this text is killed before it gets another event.
    pub kill_after_logging: Option<&'static str>,
    /// While this is `Some`, flushes are collected here and do not run.
    held_flushes: Option<Vec<(i32, usize, Effect)>>,
    shards: u16,
    directories: usize,
    metadata_version: i16,
    loader: Loader,
    offset: i64,
    links: BTreeMap<End, End>,
    events: VecDeque<(i32, usize, Event)>,
    mail: VecDeque<(i32, ActorId, ActorId, Message)>,
    replies: BTreeMap<ConnectionId, VecDeque<Bytes>>,
    clients: BTreeMap<ConnectionId, (i32, usize)>,
    sent: BTreeMap<(ConnectionId, i32), (ApiKey, i16)>,
    next_connection: u64,
    correlation: i32,
    next_producer_id: i64,
}

pub fn directory_id(node: i32) -> Uuid {
    directory_ids(node)[0]
}

pub fn directory_ids(node: i32) -> [Uuid; 2] {
    [900, 901].map(|at| Uuid::from_halves(i64::from(node), at))
}

impl Cluster {
    /// A cluster of the nodes 1 to `nodes`.
    pub fn new(nodes: i32, shards: u16) -> Cluster {
        Cluster::with(nodes, shards, Settings::default(), false)
    }

    /// Each node has two log directories.
    pub fn with_two_directories(nodes: i32, shards: u16) -> Cluster {
        Cluster::made(nodes, shards, 2, Settings::default(), false, 30)
    }

    /// Each node has two log directories. The metadata version is so old that the controller does not record
    /// the directories of replicas.
    pub fn with_two_unrecorded_directories(nodes: i32, shards: u16) -> Cluster {
        Cluster::made(nodes, shards, 2, Settings::default(), false, 16)
    }

    pub fn with(nodes: i32, shards: u16, settings: Settings, racks: bool) -> Cluster {
        Cluster::made(nodes, shards, 1, settings, racks, 30)
    }

    fn made(
        nodes: i32,
        shards: u16,
        directories: usize,
        settings: Settings,
        racks: bool,
        metadata_version: i16,
    ) -> Cluster {
        let settings =
            Settings { group_initial_rebalance_delay_ms: 0, offsets_topic_num_partitions: 2, ..settings };
        let mut cluster = Cluster {
            nodes: BTreeMap::new(),
            now: Time { monotonic_us: 1_000_000, wall_ms: 1_700_000_000_000 },
            log: Vec::new(),
            activity: Vec::new(),
            asked: Vec::new(),
            hold_controller: false,
            reads_hang: false,
            refusals: VecDeque::new(),
            image_receivers: None,
            lost: BTreeSet::new(),
            raised: BTreeMap::new(),
            uncached: BTreeMap::new(),
            written_back: BTreeMap::new(),
            checkpoint_writes: BTreeMap::new(),
            properties: Vec::new(),
            settings,
            racks,
            bucket: Default::default(),
            kill_after_logging: None,
            held_flushes: None,
            shards,
            directories,
            metadata_version,
            loader: Loader::new(MetadataImage::default()),
            offset: 0,
            links: BTreeMap::new(),
            events: VecDeque::new(),
            mail: VecDeque::new(),
            replies: BTreeMap::new(),
            clients: BTreeMap::new(),
            sent: BTreeMap::new(),
            next_connection: 0,
            correlation: 0,
            next_producer_id: 0,
        };
        for node in 1..=nodes {
            let files = MemoryFileSystem::new(node as u64);
            for (path, id) in DIRECTORIES.iter().zip(directory_ids(node)).take(directories) {
                let mut directory = LogDirectory::open(Arc::new(files.clone()), path.as_ref()).unwrap();
                let meta = MetaProperties {
                    cluster_id: "5L6g3nShT-eMCtK--X86sw".into(),
                    node_id: NodeId(node),
                    directory_id: Some(id),
                };
                directory.write_meta(meta).unwrap();
            }
            let member = Member { files, shards: Vec::new(), is_up: false, wake_at: Vec::new() };
            cluster.nodes.insert(node, member);
            cluster.start(node);
        }
        let level = FeatureLevelRecord { name: "metadata.version".into(), feature_level: metadata_version };
        let mut records = vec![MetadataRecord::FeatureLevel(level)];
        records.extend((1..=nodes).map(|node| cluster.registration(node, i64::from(node) + 10)));
        cluster.commit(records);
        cluster
    }

    pub fn registration(&self, node: i32, broker_epoch: i64) -> MetadataRecord {
        MetadataRecord::RegisterBroker(RegisterBrokerRecord {
            broker_id: node,
            broker_epoch,
            end_points: vec![register_broker_record::BrokerEndpoint {
                name: "PLAINTEXT".into(),
                host: "127.0.0.1".into(),
                port: FIRST_PORT + node as u16,
                security_protocol: 0,
            }],
            rack: self.racks.then(|| format!("rack-{node}").into()),
            fenced: false,
            log_dirs: match self.metadata_version {
                17.. => directory_ids(node)[..self.directories].to_vec(),
                _ => Vec::new(),
            },
            ..Default::default()
        })
    }

    fn config(&self, node: i32) -> NodeConfig {
        let all =
            DIRECTORIES.iter().map(PathBuf::from).zip(directory_ids(node)).take(self.directories).enumerate();
        let (lost, usable): (Vec<_>, Vec<_>) =
            all.partition(|(place, _)| self.lost.contains(&(node, *place)));
        NodeConfig {
            node_id: NodeId(node),
            cluster_id: "5L6g3nShT-eMCtK--X86sw".into(),
            is_broker: true,
            is_controller: false,
            rack: None,
            listeners: vec![Listener {
                name: "PLAINTEXT".into(),
                security_protocol: "PLAINTEXT".into(),
                advertised_host: "127.0.0.1".into(),
                advertised_port: FIRST_PORT + node as u16,
                is_controller: false,
            }],
            log_directories: usable
                .into_iter()
                .map(|(_, (path, id))| LogDirectoryConfig { path, id })
                .collect(),
            unusable_log_directories: lost.into_iter().map(|(_, (path, _))| path).collect(),
            metadata_log_directory: PathBuf::from(DIRECTORIES[0]),
            shards: self.shards,
            properties: Arc::new(
                [(KAFKAS_DEFAULTS.0.into(), KAFKAS_DEFAULTS.1.into())]
                    .into_iter()
                    .chain(self.properties.iter().cloned())
                    .collect(),
            ),
            settings: self.settings.clone(),
            limits: Limits::default(),
        }
    }

    /// Starts a node on its existing files and sends it the metadata image.
    pub fn start(&mut self, node: i32) {
        let config = Arc::new(self.config(node));
        let shards = self.shards;
        let usable: Vec<PathBuf> = config.log_directories.iter().map(|one| one.path.clone()).collect();
        let member = self.nodes.get_mut(&node).unwrap();
        let open = |path: &PathBuf| LogDirectory::open(Arc::new(member.files.clone()), path).unwrap();
        let opened = usable.iter().map(open).collect();
        let (directories, found) = Directories::start(opened, shards).unwrap();
        let directories = Arc::new(directories);
        // A node that restarts later draws other ids.
        let elapsed_us = self.now.monotonic_us - 1_000_000;
        let shard = |(id, found): (u16, _)| {
            Shard::new(ShardOptions {
                id: ShardId(id),
                node: config.clone(),
                random: Random::new(u64::from(id) + 100 * node as u64 + elapsed_us),
                logs: ShardLogs { directories: directories.clone(), found },
            })
        };
        member.shards = (0..shards).zip(found).map(shard).collect();
        member.wake_at = vec![u64::MAX; usize::from(shards)];
        member.is_up = true;
        if self.offset > 0 {
            let image = Arc::new(self.loader.head().clone());
            for shard in 0..shards {
                let message = Message::Image {
                    image: image.clone(),
                    changes: None,
                    offset: self.offset,
                    kraft_version: 1,
                };
                self.mail.push_back((node, ActorId::Quorum, ActorId::Shard(ShardId(shard)), message));
            }
        }
    }

    /// Stops a node like `kill -9`. With `crash`, unsynced data may be lost.
    pub fn kill(&mut self, node: i32, crash: bool) {
        let member = self.nodes.get_mut(&node).unwrap();
        member.is_up = false;
        member.shards.clear();
        if crash {
            member.files.crash();
        }
        self.events.retain(|(at, _, _)| *at != node);
        self.mail.retain(|(at, _, _, _)| *at != node);
        let ends: Vec<End> = self.links.keys().filter(|end| end.0 == node).copied().collect();
        for end in ends {
            self.close(end);
        }
    }

    /// Tells the other end of a connection that it is closed.
    fn close(&mut self, end: End) {
        if let Some(other) = self.links.remove(&end) {
            self.links.remove(&other);
            if self.nodes[&other.0].is_up {
                self.events.push_back((other.0, other.1, Event::ConnectionClosed { connection: other.2 }));
            }
        }
    }

    /// Publishes controller records to the nodes.
    pub fn commit(&mut self, records: Vec<MetadataRecord>) {
        self.publish(records);
        self.run();
    }

    fn publish(&mut self, records: Vec<MetadataRecord>) {
        for record in records {
            self.loader.apply(&record, self.offset).unwrap();
            self.offset += 1;
        }
        let (image, delta) = self.loader.publish();
        let (image, delta) = (Arc::new(image), Arc::new(delta));
        let image_receivers = self.image_receivers.clone();
        for (&node, _) in self.nodes.iter().filter(|(_, member)| member.is_up) {
            if image_receivers.as_ref().is_some_and(|image_receivers| !image_receivers.contains(&node)) {
                continue;
            }
            for shard in 0..self.shards {
                let message = Message::Image {
                    image: image.clone(),
                    changes: image_receivers.is_none().then(|| delta.clone()),
                    offset: self.offset,
                    kraft_version: 1,
                };
                self.mail.push_back((node, ActorId::Quorum, ActorId::Shard(ShardId(shard)), message));
            }
        }
    }

    /// Sends the current metadata to all nodes, also to those that `image_receivers` has left out.
    pub fn publish_to_all(&mut self) {
        self.image_receivers = None;
        let image = Arc::new(self.loader.head().clone());
        for (&node, _) in self.nodes.iter().filter(|(_, member)| member.is_up) {
            for shard in 0..self.shards {
                let message = Message::Image {
                    image: image.clone(),
                    changes: None,
                    offset: self.offset,
                    kraft_version: 1,
                };
                self.mail.push_back((node, ActorId::Quorum, ActorId::Shard(ShardId(shard)), message));
            }
        }
        self.run();
    }

    /// Creates a topic with one partition. The first replica is the leader.
    pub fn create_topic(&mut self, name: &str, replicas: &[i32], configs: &[(&str, &str)]) -> Uuid {
        let id = Uuid::from_halves(self.offset, 77);
        let mut records = vec![
            MetadataRecord::Topic(TopicRecord { name: name.into(), topic_id: id }),
            MetadataRecord::Partition(PartitionRecord {
                partition_id: 0,
                topic_id: id,
                replicas: replicas.to_vec(),
                isr: replicas.to_vec(),
                leader: replicas[0],
                leader_epoch: 0,
                partition_epoch: 0,
                // If the nodes have several directories, the controller assigns none, and the broker chooses one.
                directories: match (self.metadata_version, self.directories) {
                    (..17, _) => Vec::new(),
                    (_, 1) => replicas.iter().map(|&node| directory_id(node)).collect(),
                    _ => vec![UNASSIGNED; replicas.len()],
                },
                ..Default::default()
            }),
        ];
        records.extend(configs.iter().map(|(key, value)| {
            MetadataRecord::Config(ConfigRecord {
                resource_type: 2,
                resource_name: name.into(),
                name: (*key).into(),
                value: Some((*value).into()),
            })
        }));
        self.commit(records);
        id
    }

    /// Changes the leader and the in-sync replicas.
    pub fn elect(&mut self, topic_id: Uuid, leader: i32, in_sync: &[i32]) {
        self.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id,
            partition_id: 0,
            leader,
            isr: Some(in_sync.to_vec()),
            ..Default::default()
        })]);
    }

    pub fn fence(&mut self, node: i32, fenced: bool) {
        let broker_epoch = self.loader.head().cluster.broker(node).unwrap().epoch;
        self.commit(vec![MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
            broker_id: node,
            broker_epoch,
            fenced: if fenced { 1 } else { -1 },
            ..Default::default()
        })]);
    }

    pub fn image(&self) -> &MetadataImage {
        self.loader.head()
    }

    pub fn in_sync(&self, topic_id: Uuid) -> Vec<i32> {
        let mut in_sync = self.loader.head().topics.partition(topic_id, 0).unwrap().in_sync_replicas.clone();
        in_sync.sort();
        in_sync
    }

    /// The metrics of all shards of a node.
    pub fn metrics(&mut self, node: i32) -> actor::metrics::Metrics {
        let (mut effects, mut sum) = (Vec::new(), actor::metrics::Metrics::default());
        for shard in &mut self.nodes.get_mut(&node).unwrap().shards {
            shard.step(self.now, Event::ReadMetrics, &mut effects);
        }
        for effect in effects {
            let Effect::Metrics(metrics) = effect else { panic!("{effect:?}") };
            sum.add(*metrics);
        }
        sum
    }

    pub fn topic_id(&self, name: &str) -> Uuid {
        self.loader.head().topics.id(name).unwrap()
    }

    pub fn connect(&mut self, node: i32, shard: usize) -> ConnectionId {
        let connection = self.accept(node, shard);
        self.clients.insert(connection, (node, shard));
        self.run();
        connection
    }

    fn accept(&mut self, node: i32, shard: usize) -> ConnectionId {
        self.next_connection += 1;
        let connection = ConnectionId(self.next_connection);
        let opened = Event::ConnectionOpened {
            connection,
            listener: ListenerId(0),
            peer: "127.0.0.1:50000".parse().unwrap(),
            local: "127.0.0.1:9092".parse().unwrap(),
        };
        self.events.push_back((node, shard, opened));
        connection
    }

    /// Sends a request. Returns a clone of the frame's handle, with which a test can check whether the node still holds
    /// on to the frame's memory.
    pub fn send(&mut self, connection: ConnectionId, version: i16, request: impl Into<Request>) -> Bytes {
        let request = request.into();
        self.correlation += 1;
        let bytes = encode_request(self.correlation, version, &request);
        self.sent.insert((connection, self.correlation), (request.api_key(), version));
        let (node, shard) = self.clients[&connection];
        self.events.push_back((node, shard, Event::Frame { connection, bytes: bytes.clone() }));
        self.run();
        bytes
    }

    pub fn call(&mut self, connection: ConnectionId, version: i16, request: impl Into<Request>) -> Response {
        self.send(connection, version, request);
        self.take_reply(connection).expect("an answer")
    }

    pub fn take_reply(&mut self, connection: ConnectionId) -> Option<Response> {
        let frame = self.replies.get_mut(&connection)?.pop_front()?;
        let sent = self.sent.remove(&(connection, correlation_id(&frame)));
        let (api_key, version) = sent.expect("a request");
        Some(decode_response(&frame, api_key, version))
    }

    pub fn send_from_quorum(&mut self, node: i32, message: impl Fn() -> Message) {
        for shard in (0..self.shards).map(ShardId) {
            self.mail.push_back((node, ActorId::Quorum, ActorId::Shard(shard), message()));
        }
        self.run();
    }

    /// Makes all flushes and checkpoints hang until `release_flushes`.
    /// Moves the wall clock a month ahead, after every shard has learned the right time from its quorum.
    pub fn set_clock_ahead(&mut self) {
        for member in self.nodes.values_mut() {
            for shard in &mut member.shards {
                shard.step(self.now, crate::wrong_clock::median_is(self.now), &mut Vec::new());
            }
        }
        self.now.wall_ms += crate::wrong_clock::MONTH_MS;
    }

    pub fn hold_flushes(&mut self) {
        self.held_flushes = Some(Vec::new());
    }

    pub fn release_flushes(&mut self) {
        for (node, shard, flush) in self.held_flushes.take().unwrap_or_default() {
            self.carry_out(node, shard, vec![flush]);
        }
        self.run();
    }

    /// Handles events until none are left at the current time.
    pub fn run(&mut self) {
        loop {
            let mut busy = false;
            self.events.extend(self.bucket.take_timeouts(self.now));
            while let Some((node, shard, event)) = self.events.pop_front() {
                self.step(node, shard, event);
                busy = true;
            }
            while let Some((node, from, to, message)) = self.mail.pop_front() {
                busy = true;
                match to {
                    ActorId::Quorum => self.quorum(node, from, message),
                    ActorId::Shard(shard) => {
                        self.step(node, usize::from(shard.0), Event::Message { from, message });
                    }
                }
            }
            let nodes: Vec<i32> = self.nodes.iter().filter(|(_, one)| one.is_up).map(|(id, _)| *id).collect();
            for node in nodes {
                for shard in 0..usize::from(self.shards) {
                    busy |= self.end_turn(node, shard);
                }
            }
            if !busy && self.events.is_empty() && self.mail.is_empty() {
                return;
            }
        }
    }

    fn end_turn(&mut self, node: i32, shard: usize) -> bool {
        let now = self.now;
        let member = self.nodes.get_mut(&node).unwrap();
        let due = member.wake_at[shard] <= now.monotonic_us;
        if due {
            member.wake_at[shard] = u64::MAX;
            self.step(node, shard, Event::Tick);
        }
        let mut effects = Vec::new();
        self.nodes.get_mut(&node).unwrap().shards[shard].end_of_turn(now, &mut effects);
        let busy = due || effects.iter().any(|effect| !matches!(effect, Effect::WakeAt { .. }));
        self.carry_out(node, shard, effects);
        busy || self.nodes[&node].wake_at[shard] <= now.monotonic_us
    }

    /// Advances the clock by `ms`, stopping at each wake-up time that a shard has requested.
    pub fn pass(&mut self, ms: u64) {
        let end = self.now.monotonic_us + ms * 1000;
        loop {
            let wake_ups = self.nodes.values().filter(|one| one.is_up).flat_map(|one| one.wake_at.iter());
            let next = wake_ups.copied().min().unwrap_or(u64::MAX).max(self.now.monotonic_us + 1);
            let at = next.min(end);
            self.now.wall_ms += ((at - self.now.monotonic_us) / 1000) as i64;
            self.now.monotonic_us = at;
            self.run();
            if at == end {
                return;
            }
        }
    }

    fn step(&mut self, node: i32, shard: usize, event: Event) {
        let has_logged = |text: &str| self.log.iter().any(|(at, line)| *at == node && line.contains(text));
        if self.kill_after_logging.take_if(|text| has_logged(text)).is_some() {
            self.kill(node, false);
        }
        let now = self.now;
        let member = self.nodes.get_mut(&node).unwrap();
        if !member.is_up {
            return;
        }
        let mut effects = Vec::new();
        member.shards[shard].step(now, event, &mut effects);
        self.carry_out(node, shard, effects);
    }

    fn carry_out(&mut self, node: i32, shard: usize, effects: Vec<Effect>) {
        let own = ActorId::Shard(ShardId(shard as u16));
        for effect in effects {
            match effect {
                Effect::Dial { connection, address, .. } => {
                    let to = i32::from(address.port - FIRST_PORT);
                    if !self.nodes.get(&to).is_some_and(|member| member.is_up) {
                        let reason = "refused".to_owned();
                        self.events.push_back((node, shard, Event::DialFailed { connection, reason }));
                        continue;
                    }
                    // Connect to a different shard on purpose, because a follower's connection does not necessarily
                    // reach the shard that owns its partitions.
                    let to_shard = (shard + 1) % usize::from(self.shards);
                    let accepted = self.accept(to, to_shard);
                    self.links.insert((node, shard, connection), (to, to_shard, accepted));
                    self.links.insert((to, to_shard, accepted), (node, shard, connection));
                    self.events.push_back((node, shard, Event::Dialed { connection }));
                }
                Effect::Request { connection, chunks } | Effect::Reply { connection, chunks } => {
                    let bytes = bytes_of(chunks);
                    match self.links.get(&(node, shard, connection)) {
                        Some(&(to, to_shard, connection)) => {
                            let bytes = bytes.slice(4..);
                            self.events.push_back((to, to_shard, Event::Frame { connection, bytes }));
                        }
                        None => self.replies.entry(connection).or_default().push_back(bytes),
                    }
                }
                Effect::Close { connection } => self.close((node, shard, connection)),
                Effect::Send { to, message } => self.mail.push_back((node, own, to, message)),
                Effect::Flush { .. } | Effect::CommitJournal { .. } | Effect::WriteFile { .. }
                    if self.held_flushes.is_some() =>
                {
                    self.held_flushes.get_or_insert_default().push((node, shard, effect));
                }
                Effect::Flush { token, files, directories, .. } => {
                    files.iter().for_each(|file| file.sync().unwrap());
                    let files = &self.nodes[&node].files;
                    directories.iter().for_each(|path| files.sync_directory_if_exists(path).unwrap());
                    self.events.push_back((node, shard, Event::DiskDone { token, result: Ok(()) }));
                }
                Effect::CommitJournal { token, commit, .. } => {
                    commit.run().unwrap();
                    self.events.push_back((node, shard, Event::DiskDone { token, result: Ok(()) }));
                }
                Effect::WriteFile { token, path, content, .. } => {
                    self.nodes[&node].files.write_atomically(&path, &content).unwrap();
                    *self.checkpoint_writes.entry(node).or_default() += 1;
                    self.events.push_back((node, shard, Event::DiskDone { token, result: Ok(()) }));
                }
                Effect::Integrity(mut job) => {
                    job.run();
                    self.events.push_back((node, shard, Event::IntegrityDone(job)));
                }
                Effect::Clean { mut cleaning, bytes } => {
                    cleaning.run(bytes);
                    self.events.push_back((node, shard, Event::Cleaned(cleaning)));
                }
                Effect::WakeAt { monotonic_us } => {
                    self.nodes.get_mut(&node).unwrap().wake_at[shard] = monotonic_us;
                }
                Effect::Store(call) => {
                    let reply = self.bucket.call(self.now, node, shard, *call);
                    self.events.extend(reply.map(|reply| (node, shard, Event::Stored(Box::new(reply)))));
                }
                Effect::Prefetch { .. } if self.reads_hang => {}
                Effect::Prefetch { token, .. } => {
                    self.events.push_back((node, shard, Event::DiskDone { token, result: Ok(()) }));
                }
                Effect::Findings { kind, findings } => {
                    drop(self.raised.insert((node, shard, kind), findings))
                }
                Effect::Uncache(slice) => drop(self.uncached.insert(node, slice.size)),
                Effect::WriteBack(slice) => drop(self.written_back.insert(node, slice.size)),
                Effect::ClusterEvent(event) if event.kind.is_activity() => {
                    self.activity.push((node, event.text))
                }
                Effect::ClusterEvent(event) => self.log.push((node, event.text)),
                Effect::Log { text, .. } => self.log.push((node, text)),
                Effect::Fatal { reason } => panic!("{node}: {reason}"),
                _ => {}
            }
        }
    }

    fn quorum(&mut self, node: i32, from: ActorId, message: Message) {
        let reply = match message {
            Message::AllocateProducerIds => {
                self.next_producer_id = self.next_producer_id.max(self.image().next_producer_id);
                let first = ProducerId(self.next_producer_id);
                self.next_producer_id += 1000;
                Message::ProducerIds { block: Some(ProducerIdBlock { first, count: 1000 }) }
            }
            Message::ControllerRequest { id, request, .. } => {
                let request = match *request {
                    Request::AlterPartition(request) => request,
                    Request::AssignReplicasToDirs(request) => {
                        let response = Box::new(Response::AssignReplicasToDirs(self.assign(request)));
                        let reply = Message::ControllerReply { id, response };
                        return self.mail.push_back((node, ActorId::Quorum, from, reply));
                    }
                    _ => return,
                };
                self.asked.push((node, request.clone()));
                if self.hold_controller {
                    return;
                }
                let response = Box::new(Response::AlterPartition(self.alter(request)));
                Message::ControllerReply { id, response }
            }
            _ => return,
        };
        self.mail.push_back((node, ActorId::Quorum, from, reply));
    }

    fn assign(&mut self, request: AssignReplicasToDirsRequest) -> AssignReplicasToDirsResponse {
        use protocol::messages::assign_replicas_to_dirs_response::{DirectoryData, PartitionData, TopicData};
        let mut response = AssignReplicasToDirsResponse::default();
        let mut records = Vec::new();
        for directory in request.directories {
            let mut topics = Vec::new();
            for topic in directory.topics {
                let mut partitions = Vec::new();
                for asked in topic.partitions {
                    let partition_id = asked.partition_index;
                    let known = self.loader.head().topics.partition(topic.topic_id, partition_id).unwrap();
                    let of = |(node, id): (&i32, &Uuid)| match *node == request.broker_id {
                        true => directory.id,
                        false => *id,
                    };
                    let directories = known.replicas.iter().zip(&known.directories).map(of).collect();
                    records.push(MetadataRecord::PartitionChange(PartitionChangeRecord {
                        topic_id: topic.topic_id,
                        partition_id,
                        directories: Some(directories),
                        ..Default::default()
                    }));
                    partitions.push(PartitionData { partition_index: partition_id, error_code: 0 });
                }
                topics.push(TopicData { topic_id: topic.topic_id, partitions });
            }
            response.directories.push(DirectoryData { id: directory.id, topics });
        }
        self.publish(records);
        response
    }

    fn alter(&mut self, request: AlterPartitionRequest) -> AlterPartitionResponse {
        let mut response = AlterPartitionResponse::default();
        let mut records = Vec::new();
        for topic in request.topics {
            let mut partitions = Vec::new();
            for asked in topic.partitions {
                let head = self.loader.head();
                let known = head.topics.partition(topic.topic_id, asked.partition_index).unwrap();
                let isr: Vec<i32> = asked.new_isr_with_epochs.iter().map(|one| one.broker_id).collect();
                let eligible = |one: &alter_partition_request::BrokerState| {
                    let broker = head.cluster.broker(one.broker_id).filter(|broker| broker.is_active());
                    broker.is_some_and(|broker| one.broker_epoch == -1 || broker.epoch == one.broker_epoch)
                };
                let refused = match self.refusals.pop_front() {
                    Some(error) => error,
                    None if asked.leader_epoch < known.leader_epoch => ErrorCode::FencedLeaderEpoch,
                    None if asked.partition_epoch < known.partition_epoch => ErrorCode::InvalidUpdateVersion,
                    None if !asked.new_isr_with_epochs.iter().all(eligible) => ErrorCode::IneligibleReplica,
                    None => ErrorCode::None,
                };
                let mut answer = alter_partition_response::PartitionData {
                    partition_index: asked.partition_index,
                    error_code: refused.code(),
                    ..Default::default()
                };
                if refused == ErrorCode::None {
                    answer.leader_id = known.leader;
                    answer.leader_epoch = known.leader_epoch;
                    answer.partition_epoch = known.partition_epoch;
                    answer.isr = isr.clone();
                    if isr != known.in_sync_replicas[..] {
                        answer.partition_epoch += 1;
                        records.push(MetadataRecord::PartitionChange(PartitionChangeRecord {
                            topic_id: topic.topic_id,
                            partition_id: asked.partition_index,
                            isr: Some(isr),
                            ..Default::default()
                        }));
                    }
                }
                partitions.push(answer);
            }
            response
                .topics
                .push(alter_partition_response::TopicData { topic_id: topic.topic_id, partitions });
        }
        self.publish(records);
        response
    }
}
