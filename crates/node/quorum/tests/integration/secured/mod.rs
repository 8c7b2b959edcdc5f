//! A controller whose listener uses SASL, on files in memory, and its clients.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use actor::authentication::TokenKey;
use actor::config::{Limits, Listener, NodeConfig, Settings};
use actor::event::{ConnectionId, Effect, Event, ListenerId};
use bytes::Bytes;
use metadata::configs::StaticConfig;
use metadata::features::MetadataVersion;
use platform::memory::MemoryFileSystem;
use platform::{FileSystem, Random, Time};
use protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use protocol::records::metadata::{MetadataRecord, UserScramCredentialRecord};
use protocol::{Chunk, Reader, Request, Response, ResponseHeader};
use quorum::format::{FormatOptions, InitialVoters, bootstrap, format};
use quorum::{Quorum, QuorumOptions};
use testkit::login_frames;
use types::{NodeId, Uuid};

const DIRECTORY: &str = "/data";
const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAAAw";
pub const SECRET: &str = "the secret of the cluster";
/// The controller elects itself.
pub const ALONE: &str = "1@localhost:1";
/// The other voters never answer, so the controller does not learn what is committed.
pub const WITHOUT_MAJORITY: &str = "1@localhost:1,2@localhost:2,3@localhost:3";

/// Files that were formatted with the SCRAM-SHA-256 user `admin`, whose password is `first`.
pub fn formatted() -> MemoryFileSystem {
    let keys = sasl::ScramHash::Sha256.credential(b"first", b"salt", 4096);
    let mut records = bootstrap(MetadataVersion::LATEST_PRODUCTION, &[]);
    records.push(MetadataRecord::UserScramCredential(UserScramCredentialRecord {
        name: "admin".into(),
        mechanism: 1,
        salt: keys.salt.into(),
        stored_key: keys.stored_key.into(),
        server_key: keys.server_key.into(),
        iterations: 4096,
    }));
    let options = FormatOptions {
        node_id: NodeId(1),
        cluster_id: CLUSTER.into(),
        directories: vec![(PathBuf::from(DIRECTORY), Uuid([9; 16]))],
        metadata_directory: PathBuf::from(DIRECTORY),
        voters: InitialVoters::None,
        records,
        metadata_version: MetadataVersion::LATEST_PRODUCTION,
        wall_ms: 1,
    };
    let files = MemoryFileSystem::new(1);
    format(&files, &options).unwrap();
    files
}

fn options(files: &MemoryFileSystem, voters: &str) -> QuorumOptions {
    let given: BTreeMap<String, String> = [
        ("process.roles", "controller"),
        ("node.id", "1"),
        ("controller.quorum.voters", voters),
        ("listeners", "CONTROLLER://:1"),
        ("controller.listener.names", "CONTROLLER"),
        ("listener.security.protocol.map", "CONTROLLER:SASL_PLAINTEXT"),
        ("log.dirs", DIRECTORY),
        ("delegation.token.max.lifetime.ms", "50000"),
        ("delegation.token.expiry.time.ms", "20000"),
        ("delegation.token.expiry.check.interval.ms", "100000"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
    let listener = Listener {
        name: "CONTROLLER".into(),
        security_protocol: "SASL_PLAINTEXT".into(),
        advertised_host: "localhost".into(),
        advertised_port: 1,
        is_controller: true,
    };
    let config = Arc::new(StaticConfig::parse(&given).unwrap());
    let node = Arc::new(NodeConfig {
        node_id: NodeId(1),
        cluster_id: CLUSTER.into(),
        is_broker: false,
        is_controller: true,
        rack: None,
        listeners: vec![listener],
        log_directories: Vec::new(),
        unusable_log_directories: Vec::new(),
        metadata_log_directory: PathBuf::from(DIRECTORY),
        shards: 0,
        properties: Arc::new(given),
        settings: Settings { delegation_token_key: TokenKey::new(SECRET), ..Settings::default() },
        limits: Limits::default(),
    });
    let file_system = Arc::new(files.clone());
    QuorumOptions { node, config, file_system, random: Random::new(1), previous_broker_epoch: -1 }
}

pub struct Controller {
    files: MemoryFileSystem,
    quorum: Quorum,
    pub now: Time,
    wake_at_us: u64,
    last_connection: u64,
    /// The frames that clients have not read yet.
    pub replies: VecDeque<Bytes>,
    pub closed: Vec<ConnectionId>,
}

impl Controller {
    pub fn start(files: &MemoryFileSystem, voters: &str) -> Controller {
        let (now, mut effects) = (Time { monotonic_us: 0, wall_ms: 0 }, Vec::new());
        let quorum = Quorum::open(options(files, voters), now, &mut effects).unwrap();
        let (files, replies, closed) = (files.clone(), VecDeque::new(), Vec::new());
        let mut controller =
            Controller { files, quorum, now, wake_at_us: 0, last_connection: 0, replies, closed };
        controller.carry_out(effects);
        controller.step(login_frames::mechanisms("CONTROLLER"));
        controller
    }

    pub fn step(&mut self, event: Event) {
        let mut effects = Vec::new();
        self.quorum.step(self.now, event, &mut effects);
        self.carry_out(effects);
    }

    fn carry_out(&mut self, effects: Vec<Effect>) {
        let mut done = Vec::new();
        for effect in effects {
            match effect {
                Effect::Flush { token, files, directories, .. } => {
                    files.iter().for_each(|file| file.sync().unwrap());
                    directories.iter().for_each(|path| self.files.sync_directory(path).unwrap());
                    done.push(token);
                }
                Effect::Reply { chunks, .. } => {
                    let bytes =
                        |chunk| if let Chunk::Bytes(bytes) = chunk { bytes } else { panic!("a file") };
                    self.replies.push_back(chunks.into_iter().flat_map(bytes).collect());
                }
                Effect::Close { connection } => self.closed.push(connection),
                Effect::WakeAt { monotonic_us } => self.wake_at_us = monotonic_us,
                Effect::Fatal { reason } => panic!("{reason}"),
                _ => {}
            }
        }
        done.into_iter().for_each(|token| self.step(Event::DiskDone { token, result: Ok(()) }));
    }

    /// The controller gets a tick only if it has asked for one.
    pub fn pass(&mut self, ms: u32) {
        self.now.monotonic_us += u64::from(ms) * 1000;
        self.now.wall_ms += i64::from(ms);
        if self.wake_at_us <= self.now.monotonic_us {
            self.wake_at_us = u64::MAX;
            self.step(Event::Tick);
        }
    }

    pub fn connect(&mut self) -> ConnectionId {
        self.last_connection += 1;
        let (connection, peer) = (ConnectionId(self.last_connection), "127.0.0.1:5".parse().unwrap());
        self.step(Event::ConnectionOpened { connection, listener: ListenerId(0), peer, local: peer });
        connection
    }

    /// Waits for the answer to a failed login, but for no other.
    pub fn ask(&mut self, connection: ConnectionId, version: i16, request: impl Into<Request>) -> Response {
        let request = request.into();
        let api_key = request.api_key();
        self.step(Event::Frame { connection, bytes: login_frames::frame(1, version, request) });
        if self.replies.is_empty() {
            self.pass(100);
            assert!(self.closed.contains(&connection), "no answer to {api_key:?}");
        }
        let mut reader = Reader::new(self.replies.pop_front().unwrap().slice(4..));
        ResponseHeader::decode(&mut reader, api_key, version).unwrap();
        Response::decode(api_key, version, &mut reader).unwrap()
    }

    /// Logs in as a user of PLAIN.
    pub fn user(&mut self, name: &str) -> ConnectionId {
        let options = format!("username=\"{name}\" password=\"the-password-of-{name}\"");
        self.log_in("PLAIN", &format!("plain.PlainLoginModule required {options}")).unwrap()
    }

    /// `None` if the login fails.
    pub fn scram(&mut self, name: &str, password: &str, is_token: bool) -> Option<ConnectionId> {
        let options = format!("username=\"{name}\" password=\"{password}\" tokenauth={is_token}");
        self.log_in("SCRAM-SHA-256", &format!("scram.ScramLoginModule required {options}"))
    }

    fn log_in(&mut self, mechanism: &str, module: &str) -> Option<ConnectionId> {
        let jaas = format!("org.apache.kafka.common.security.{module};");
        let properties =
            [("sasl.mechanism".to_owned(), mechanism.to_owned()), ("sasl.jaas.config".to_owned(), jaas)];
        let mut exchange = sasl::Login::new(&properties.into()).unwrap().begin("localhost").unwrap();
        let connection = self.connect();
        self.ask(connection, 1, SaslHandshakeRequest { mechanism: mechanism.into() });
        let mut from_server = Bytes::new();
        while let Some(token) = exchange.step(&from_server).unwrap() {
            match self.ask(connection, 2, SaslAuthenticateRequest { auth_bytes: token.into() }) {
                Response::SaslAuthenticate(answer) if answer.error_code == 0 => {
                    from_server = answer.auth_bytes
                }
                _ => return None,
            }
        }
        Some(connection)
    }
}
