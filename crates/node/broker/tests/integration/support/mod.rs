//! A node in one thread for tests: shards over files in memory, a fake quorum, and a client that sends
//! encoded frames. Messages and disk jobs are handled immediately, in order.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use actor::authorizer::Authorizer;
use actor::config::{Limits, Listener, LogDirectoryConfig, NodeConfig, Settings};
use actor::event::{ActorId, ConnectionId, DiskToken, Effect, Event, ListenerId, ShardId};
use actor::loggers::Levels;
use actor::message::{Message, ProducerIdBlock};
use actor::schemas::SchemaQuestion;
use broker::{Directories, Shard, ShardLogs, ShardOptions};
use bytes::Bytes;
use metadata::configs::Properties;
use metadata::image::{Loader, MetadataImage};
use platform::memory::MemoryFileSystem;
use platform::{FileSystem, Random, Time};
use protocol::messages::create_topics_response::{CreatableTopicResult, CreateTopicsResponse};
use protocol::records::metadata::*;
use protocol::{ApiKey, Chunk, Request, Response};
use records::{BatchBuilder, BatchOptions};
use storage::{LogDirectory, MetaProperties};
use types::{NodeId, ProducerEpoch, ProducerId, Uuid};

pub mod acls;
pub mod frames;
mod logins;

use frames::{bytes_of, correlation_id, decode_response, encode_request};

pub const DIRECTORY: &str = "/data";

/// The shards, the fake quorum and the clients of a test.
pub struct Node {
    pub files: MemoryFileSystem,
    pub shards: Vec<Shard>,
    pub now: Time,
    pub replies: BTreeMap<ConnectionId, VecDeque<Bytes>>,
    pub closed: Vec<ConnectionId>,
    pub muted_until: BTreeMap<ConnectionId, u64>,
    /// The number of waiting fetches, according to the shards' most recent metrics.
    pub waiting_fetches: u64,
    /// The number of messages that would have woken their receiver.
    pub urgent_messages: usize,
    /// The number of file ranges in the last response.
    pub file_ranges: usize,
    /// The bytes that consumers got, summed over the partitions in those metrics.
    pub partition_bytes_out: u64,
    pub silences: usize,
    pub log: Vec<String>,
    pub activity: Vec<String>,
    pub stopped: usize,
    /// While this is set, disk jobs are kept in `held`.
    pub hold_disk: bool,
    pub held: Vec<(usize, Effect)>,
    pub flushes: usize,
    pub commits: usize,
    /// `barnabas.log.journal.max.bytes` from the next start on.
    pub journal_bytes: u64,
    pub findings: actor::findings::NodeFindings,
    /// The questions to the schema registry, each with its shard.
    pub schema_questions: Vec<(usize, SchemaQuestion)>,
    /// If false, `Effect::Fatal` fails the test.
    pub fatal_allowed: bool,
    pub fatal: Vec<String>,
    /// Acknowledged images: shard and offset, in order.
    pub applied: Vec<(usize, i64)>,
    /// The last broker configuration that was passed to the server.
    pub reconfigured: Option<Arc<Properties>>,
    pub log_levels: Option<Arc<Levels>>,
    /// A change to this field takes effect when the node next starts.
    pub offsets_topic_compression_codec: i8,
    disk_worked: bool,
    limits: Limits,
    loader: Loader,
    offset: i64,
    next_producer_id: i64,
    next_connection: u64,
    next_topic: u64,
    correlation: i32,
    sent: BTreeMap<(ConnectionId, i32), (ApiKey, i16)>,
    mail: VecDeque<(ActorId, ActorId, Message)>,
    wake_at: Vec<u64>,
    shard_of_connection: BTreeMap<ConnectionId, usize>,
}

/// Fakes a config provider `env` whose only variable is `MINUTE`.
fn resolve_variables(values: &mut Properties) -> Result<Vec<String>, String> {
    match values.get("config.providers").map(String::as_str) {
        None => return Ok(Vec::new()),
        Some("env") => {}
        Some(other) => return Err(format!("no provider {other}")),
    }
    values.values_mut().for_each(|value| *value = value.replace("${env:MINUTE}", "60000"));
    let left = values.iter().filter(|(_, value)| value.contains("${"));
    Ok(left.map(|(name, value)| format!("{name}: the variable {value} is not replaced")).collect())
}

/// Most tests choose which topics sync, because they complete each sync themselves.
pub const KAFKAS_DEFAULTS: (&str, &str) = ("barnabas.defaults", "kafka");

fn config(shards: u16, properties: &[(&str, &str)]) -> NodeConfig {
    NodeConfig {
        node_id: NodeId(1),
        cluster_id: "5L6g3nShT-eMCtK--X86sw".into(),
        is_broker: true,
        is_controller: true,
        rack: None,
        listeners: vec![Listener {
            name: "PLAINTEXT".into(),
            security_protocol: "PLAINTEXT".into(),
            advertised_host: "localhost".into(),
            advertised_port: 9092,
            is_controller: false,
        }],
        log_directories: vec![LogDirectoryConfig { path: PathBuf::from(DIRECTORY), id: Uuid([9; 16]) }],
        unusable_log_directories: Vec::new(),
        metadata_log_directory: PathBuf::from(DIRECTORY),
        shards,
        properties: Arc::new(
            [KAFKAS_DEFAULTS].iter().chain(properties).map(|(k, v)| (k.to_string(), v.to_string())).collect(),
        ),
        settings: Settings {
            group_initial_rebalance_delay_ms: 0,
            offsets_topic_replication_factor: 1,
            offsets_topic_num_partitions: 5,
            resolve_variables,
            ..Settings::default()
        },
        limits: Limits::default(),
    }
}

impl Node {
    pub fn new(shards: u16) -> Node {
        Node::with_properties(shards, &[])
    }

    pub fn with_properties(shards: u16, properties: &[(&str, &str)]) -> Node {
        Node::with(shards, properties, Limits::default())
    }

    pub fn with(shards: u16, properties: &[(&str, &str)], limits: Limits) -> Node {
        let files = MemoryFileSystem::new(7);
        let mut directory = LogDirectory::open(Arc::new(files.clone()), DIRECTORY.as_ref()).unwrap();
        let meta = MetaProperties {
            cluster_id: "5L6g3nShT-eMCtK--X86sw".into(),
            node_id: NodeId(1),
            directory_id: Some(Uuid([9; 16])),
        };
        directory.write_meta(meta).unwrap();
        drop(directory);
        let mut node = Node {
            files,
            shards: Vec::new(),
            now: Time { monotonic_us: 1_000_000, wall_ms: 1_700_000_000_000 },
            replies: BTreeMap::new(),
            closed: Vec::new(),
            muted_until: BTreeMap::new(),
            waiting_fetches: 0,
            urgent_messages: 0,
            file_ranges: 0,
            partition_bytes_out: 0,
            silences: 0,
            log: Vec::new(),
            activity: Vec::new(),
            stopped: 0,
            hold_disk: false,
            held: Vec::new(),
            flushes: 0,
            commits: 0,
            journal_bytes: 1 << 20,
            findings: actor::findings::NodeFindings::new(1),
            schema_questions: Vec::new(),
            fatal_allowed: false,
            fatal: Vec::new(),
            applied: Vec::new(),
            reconfigured: None,
            log_levels: None,
            offsets_topic_compression_codec: 0,
            disk_worked: false,
            limits,
            loader: Loader::new(MetadataImage::default()),
            offset: 0,
            next_producer_id: 0,
            next_connection: 0,
            next_topic: 0,
            correlation: 0,
            sent: BTreeMap::new(),
            mail: VecDeque::new(),
            wake_at: Vec::new(),
            shard_of_connection: BTreeMap::new(),
        };
        node.start(shards, properties);
        node.commit(vec![
            MetadataRecord::FeatureLevel(FeatureLevelRecord {
                name: "metadata.version".into(),
                feature_level: 30,
            }),
            MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                broker_id: 1,
                broker_epoch: 1,
                end_points: vec![register_broker_record::BrokerEndpoint {
                    name: "PLAINTEXT".into(),
                    host: "localhost".into(),
                    port: 9092,
                    security_protocol: 0,
                }],
                fenced: false,
                log_dirs: vec![Uuid([9; 16])],
                ..Default::default()
            }),
        ]);
        node
    }

    fn start(&mut self, shards: u16, properties: &[(&str, &str)]) {
        let directory = LogDirectory::open(Arc::new(self.files.clone()), DIRECTORY.as_ref()).unwrap();
        let (directories, found) = Directories::start(vec![directory], shards).unwrap();
        let directories = Arc::new(directories);
        let mut node = NodeConfig { limits: self.limits.clone(), ..config(shards, properties) };
        node.settings.offsets_topic_compression_codec = self.offsets_topic_compression_codec;
        node.settings.log_journal_max_bytes = self.journal_bytes;
        node.settings.authorizer = Authorizer::from_properties(&node.properties).map(Arc::new);
        let node = Arc::new(node);
        self.shards = (0..shards)
            .zip(found)
            .map(|(id, found)| {
                Shard::new(ShardOptions {
                    id: ShardId(id),
                    node: node.clone(),
                    random: Random::new(u64::from(id) + 1),
                    logs: ShardLogs { directories: directories.clone(), found },
                })
            })
            .collect();
        self.wake_at = vec![u64::MAX; usize::from(shards)];
        self.mail.clear();
        self.held.clear();
        self.shard_of_connection.clear();
        self.stopped = 0;
    }

    /// Starts new shards on the same files and stops them before they receive metadata.
    pub fn start_and_stop(&mut self, shards: u16) {
        self.shards.clear();
        self.start(shards, &[]);
        self.stop();
    }

    pub fn stop(&mut self) {
        (0..self.shards.len()).for_each(|shard| self.step(shard, Event::Shutdown));
        self.run();
    }

    /// Starts new shards on the same files and metadata. With `crash`, unsynced data may be lost.
    pub fn restart(&mut self, shards: u16, crash: bool) {
        self.restart_and_then(shards, crash, |_| {});
    }

    /// Calls `before_image` between the start and the first metadata image, which opens the logs.
    pub fn restart_and_then(&mut self, shards: u16, crash: bool, before_image: impl FnOnce(&mut Node)) {
        self.shards.clear();
        if crash {
            self.files.crash();
        }
        self.start(shards, &[]);
        before_image(self);
        let image = Arc::new(self.loader.head().clone());
        for shard in 0..usize::from(shards) {
            let message =
                Message::Image { image: image.clone(), changes: None, offset: self.offset, kraft_version: 1 };
            self.mail.push_back((ActorId::Quorum, ActorId::Shard(ShardId(shard as u16)), message));
        }
        self.run();
    }

    /// Publishes controller records to every shard.
    pub fn commit(&mut self, records: Vec<MetadataRecord>) {
        for record in records {
            self.loader.apply(&record, self.offset).unwrap();
            self.offset += 1;
        }
        let (image, delta) = self.loader.publish();
        let (image, delta) = (Arc::new(image), Arc::new(delta));
        for shard in 0..self.shards.len() {
            let message = Message::Image {
                image: image.clone(),
                changes: Some(delta.clone()),
                offset: self.offset,
                kraft_version: 1,
            };
            self.mail.push_back((ActorId::Quorum, ActorId::Shard(ShardId(shard as u16)), message));
        }
        self.run();
    }

    /// Forgets all metadata, so that the next start has no topics.
    pub fn forget_metadata(&mut self) {
        self.loader = Loader::new(MetadataImage::default());
    }

    pub fn create_topic(&mut self, name: &str, partitions: i32, configs: &[(&str, &str)]) -> Uuid {
        let (id, records) = self.topic_records(name, partitions, configs);
        self.commit(records);
        id
    }

    pub fn topic_records(
        &mut self,
        name: &str,
        partitions: i32,
        configs: &[(&str, &str)],
    ) -> (Uuid, Vec<MetadataRecord>) {
        self.next_topic += 1;
        let id = Uuid::from_halves(self.next_topic as i64, 77);
        let mut records = vec![MetadataRecord::Topic(TopicRecord { name: name.into(), topic_id: id })];
        records.extend((0..partitions).map(|partition_id| {
            MetadataRecord::Partition(PartitionRecord {
                partition_id,
                topic_id: id,
                replicas: vec![1],
                isr: vec![1],
                leader: 1,
                leader_epoch: 0,
                partition_epoch: 0,
                directories: vec![Uuid([9; 16])],
                ..Default::default()
            })
        }));
        records.extend(configs.iter().map(|(key, value)| {
            MetadataRecord::Config(ConfigRecord {
                resource_type: 2,
                resource_name: name.into(),
                name: (*key).into(),
                value: Some((*value).into()),
            })
        }));
        (id, records)
    }

    pub fn delete_topic(&mut self, topic_id: Uuid) {
        self.commit(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id })]);
    }

    /// Connects a client to a shard.
    pub fn connect(&mut self, shard: usize) -> ConnectionId {
        self.next_connection += 1;
        let connection = ConnectionId(self.next_connection);
        self.shard_of_connection.insert(connection, shard);
        self.step(
            shard,
            Event::ConnectionOpened {
                connection,
                listener: ListenerId(0),
                peer: "127.0.0.1:50000".parse().unwrap(),
                local: "127.0.0.1:9092".parse().unwrap(),
            },
        );
        connection
    }

    pub fn disconnect(&mut self, connection: ConnectionId) {
        let shard = self.shard_of_connection[&connection];
        self.step(shard, Event::ConnectionClosed { connection });
        self.run();
    }

    pub fn count_waiting_fetches(&mut self) -> u64 {
        self.waiting_fetches = 0;
        self.partition_bytes_out = 0;
        for shard in 0..self.shards.len() {
            self.step(shard, Event::ReadMetrics);
        }
        self.run();
        self.waiting_fetches
    }

    /// Sends a request without ending the turn.
    pub fn send(&mut self, connection: ConnectionId, version: i16, request: impl Into<Request>) {
        let request = request.into();
        self.correlation += 1;
        let bytes = encode_request(self.correlation, version, &request);
        self.sent.insert((connection, self.correlation), (request.api_key(), version));
        self.send_bytes(connection, bytes);
    }

    pub fn send_bytes(&mut self, connection: ConnectionId, bytes: Bytes) {
        let shard = self.shard_of_connection[&connection];
        self.step(shard, Event::Frame { connection, bytes });
    }

    /// Sends a request and returns its response.
    pub fn call(&mut self, connection: ConnectionId, version: i16, request: impl Into<Request>) -> Response {
        self.send(connection, version, request);
        self.run();
        self.take_reply(connection).expect("an answer")
    }

    pub fn take_reply(&mut self, connection: ConnectionId) -> Option<Response> {
        let frame = self.replies.get_mut(&connection)?.pop_front()?;
        let sent = self.sent.remove(&(connection, correlation_id(&frame)));
        let (api_key, version) = sent.expect("a request");
        Some(decode_response(&frame, api_key, version))
    }

    pub fn step(&mut self, shard: usize, event: Event) {
        let mut effects = Vec::new();
        self.shards[shard].step(self.now, event, &mut effects);
        self.carry_out(shard, effects);
    }

    /// Runs turns until nothing is left to do.
    pub fn run(&mut self) {
        loop {
            while let Some((from, to, message)) = self.mail.pop_front() {
                match to {
                    ActorId::Quorum => self.quorum(from, message),
                    ActorId::Shard(shard) => {
                        self.step(usize::from(shard.0), Event::Message { from, message })
                    }
                }
            }
            for shard in 0..self.shards.len() {
                if self.wake_at[shard] <= self.now.monotonic_us {
                    self.wake_at[shard] = u64::MAX;
                    self.step(shard, Event::Tick);
                }
                let mut effects = Vec::new();
                self.shards[shard].end_of_turn(self.now, &mut effects);
                self.carry_out(shard, effects);
            }
            let due = self.wake_at.iter().any(|&at| at <= self.now.monotonic_us);
            if self.mail.is_empty() && !due && !std::mem::take(&mut self.disk_worked) {
                return;
            }
        }
    }

    /// Delivers the oldest message from one shard to another, or else ends the receiver's turn.
    pub fn advance(&mut self, from: u16, to: u16) {
        let (from, receiver) = (ActorId::Shard(ShardId(from)), ActorId::Shard(ShardId(to)));
        let position = self.mail.iter().position(|mail| (mail.0, mail.1) == (from, receiver));
        if let Some((_, _, message)) = position.and_then(|position| self.mail.remove(position)) {
            return self.step(usize::from(to), Event::Message { from, message });
        }
        let mut effects = Vec::new();
        self.shards[usize::from(to)].end_of_turn(self.now, &mut effects);
        self.carry_out(usize::from(to), effects);
    }

    /// Holds back the messages that are on their way between the actors until `meanwhile` is done.
    pub fn overtake_messages(&mut self, meanwhile: impl FnOnce(&mut Node)) {
        let held = std::mem::take(&mut self.mail);
        meanwhile(self);
        self.mail.extend(held);
        self.run();
    }

    pub fn pass(&mut self, ms: u64) {
        self.now.monotonic_us += ms * 1000;
        self.now.wall_ms += ms as i64;
        self.run();
    }

    pub fn release_disk(&mut self) {
        self.hold_disk = false;
        self.release_jobs(usize::MAX);
    }

    /// Completes the first `count` disk jobs in `held`. Any new jobs that they trigger may be held in turn.
    pub fn release_jobs(&mut self, count: usize) {
        let holds = std::mem::take(&mut self.hold_disk);
        let count = count.min(self.held.len());
        let jobs: Vec<_> = self.held.drain(..count).collect();
        for (shard, effect) in jobs {
            self.carry_out(shard, vec![effect]);
        }
        self.hold_disk = holds;
        self.run();
    }

    fn carry_out(&mut self, shard: usize, effects: Vec<Effect>) {
        let own = ActorId::Shard(ShardId(shard as u16));
        for effect in effects {
            match effect {
                Effect::Reply { connection, chunks } => {
                    self.file_ranges = chunks.iter().filter(|chunk| matches!(chunk, Chunk::File(_))).count();
                    self.replies.entry(connection).or_default().push_back(bytes_of(chunks));
                }
                Effect::NoReply { .. } => self.silences += 1,
                Effect::Close { connection } => self.closed.push(connection),
                Effect::Send { to, message } => {
                    self.urgent_messages += usize::from(message.is_urgent());
                    self.mail.push_back((own, to, message));
                }
                Effect::Flush { .. }
                | Effect::CommitJournal { .. }
                | Effect::WriteFile { .. }
                | Effect::Clean { .. }
                    if self.hold_disk =>
                {
                    self.held.push((shard, effect))
                }
                Effect::Flush { token, files, directories, .. } => {
                    self.flushes += 1;
                    files.iter().for_each(|file| file.sync().unwrap());
                    directories.iter().for_each(|path| self.files.sync_directory(path).unwrap());
                    self.disk_done(shard, token);
                }
                Effect::CommitJournal { token, commit, .. } => {
                    self.commits += 1;
                    commit.run().unwrap();
                    self.disk_done(shard, token);
                }
                Effect::WriteFile { token, path, content, .. } => {
                    self.files.write_atomically(&path, &content).unwrap();
                    self.disk_done(shard, token);
                }
                Effect::Integrity(mut job) => {
                    job.run();
                    self.step(shard, Event::IntegrityDone(job));
                }
                Effect::Clean { mut cleaning, bytes } => {
                    cleaning.run(bytes);
                    self.disk_worked = true;
                    self.step(shard, Event::Cleaned(cleaning));
                }
                Effect::Findings { kind, findings } => {
                    let source = actor::findings::Source::Actor(ActorId::Shard(ShardId(shard as u16)));
                    self.findings.set(source, kind, findings);
                }
                Effect::Scrape => self.step(shard, Event::Scraped(None)),
                Effect::CheckSchema(question) => self.schema_questions.push((shard, *question)),
                Effect::WakeAt { monotonic_us } => self.wake_at[shard] = monotonic_us,
                Effect::ClusterEvent(event) if event.kind.is_activity() => self.activity.push(event.text),
                Effect::ClusterEvent(event) => self.log.push(event.text),
                Effect::Log { text, .. } | Effect::LogRefusal { text } => self.log.push(text),
                Effect::Stopped => self.stopped += 1,
                Effect::Fatal { reason } if self.fatal_allowed => self.fatal.push(reason),
                Effect::Fatal { reason } => panic!("{reason}"),
                Effect::Metrics(metrics) => {
                    self.waiting_fetches += metrics.purgatory_fetch;
                    self.partition_bytes_out +=
                        metrics.partitions.iter().map(|row| row.counts.bytes_out).sum::<u64>();
                }
                Effect::Reconfigured { properties } => self.reconfigured = Some(properties),
                Effect::LogLevels(levels) => self.log_levels = Some(levels),
                Effect::Mute { connection, until_monotonic_us } => {
                    self.muted_until.insert(connection, until_monotonic_us);
                }
                Effect::ConnectionQuotas(..)
                | Effect::Ready
                | Effect::Watch(_)
                | Effect::Serving(_)
                | Effect::Left => {}
                Effect::Authenticated { .. }
                | Effect::Peers(_)
                | Effect::FetchKeys { .. }
                | Effect::Audit(_) => {}
                Effect::Permissions(_) | Effect::Metadata(..) | Effect::WarnAboutClient { .. } => {}
                Effect::Dial { .. } | Effect::Request { .. } | Effect::Plan(_) => {}
                Effect::CountRetransmissions { .. } => {}
                Effect::Prefetch { token, .. } => self.disk_done(shard, token),
                Effect::Uncache(_) | Effect::WriteBack(_) | Effect::Store(_) => {}
            }
        }
    }

    fn disk_done(&mut self, shard: usize, token: DiskToken) {
        self.disk_worked = true;
        self.step(shard, Event::DiskDone { token, result: Ok(()) });
    }

    fn quorum(&mut self, from: ActorId, message: Message) {
        let reply = match message {
            Message::AllocateProducerIds => {
                let first = ProducerId(self.next_producer_id);
                self.next_producer_id += 3;
                Message::ProducerIds { block: Some(ProducerIdBlock { first, count: 3 }) }
            }
            Message::ControllerRequest { id, request, .. } => {
                let Request::CreateTopics(request) = *request else { panic!("not for this quorum") };
                let mut topics = Vec::new();
                for topic in &request.topics {
                    let partitions = if topic.num_partitions == -1 { 1 } else { topic.num_partitions };
                    self.create_topic(&topic.name, partitions, &[]);
                    topics.push(CreatableTopicResult { name: topic.name.clone(), ..Default::default() });
                }
                let response = CreateTopicsResponse { topics, ..Default::default() };
                Message::ControllerReply { id, response: Box::new(Response::CreateTopics(response)) }
            }
            Message::ImageApplied { offset } => {
                let ActorId::Shard(shard) = from else { return };
                return self.applied.push((usize::from(shard.0), offset));
            }
            _ => return,
        };
        self.mail.push_back((ActorId::Quorum, from, reply));
    }
}

/// A batch of records with these values.
pub fn batch(values: &[&str]) -> Bytes {
    batch_of(values, ProducerId::NONE, ProducerEpoch::NONE, -1)
}

pub fn batch_of(
    values: &[&str],
    producer_id: ProducerId,
    producer_epoch: ProducerEpoch,
    base_sequence: i32,
) -> Bytes {
    let options = BatchOptions { producer_id, producer_epoch, base_sequence, ..Default::default() };
    let mut batch = BatchBuilder::new(options);
    for value in values {
        batch.append(1_700_000_000_000, Some(b"key"), Some(value.as_bytes()), &[]).unwrap();
    }
    batch.build().unwrap()
}

/// The values of all whole batches, with their offsets.
pub fn values(bytes: &[u8]) -> Vec<(i64, String)> {
    let mut values = Vec::new();
    for batch in records::Batches::new(bytes) {
        let batch = batch.unwrap();
        batch.verify_crc().unwrap();
        let data = batch.data(1 << 20).unwrap();
        for record in batch.records(&data) {
            let record = record.unwrap();
            values.push((record.offset.0, String::from_utf8(record.value.unwrap().to_vec()).unwrap()));
        }
    }
    values
}
