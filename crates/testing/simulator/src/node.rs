//! A machine, and the node that runs on it: one quorum actor and some shards, all production code. Each start creates
//! a new node on the same files.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use actor::config::{Limits, Listener, LogDirectoryConfig, NodeConfig, Settings};
use actor::event::{ActorId, Effect, Event, ShardId};
use broker::{Directories, Shard, ShardLogs, ShardOptions, open_directories, start_directories};
use metadata::configs::StaticConfig;
use metadata::features::{
    ELIGIBLE_LEADER_REPLICAS_VERSION, MetadataVersion, SHARE_DEAD_LETTERS, SHARE_VERSION,
};
use platform::memory::MemoryFileSystem;
use platform::{FileSystem, Random, Time};
use quorum::format::{FormatOptions, InitialVoters, bootstrap, format};
use quorum::{Quorum, QuorumOptions};
use raft::{Endpoint, ReplicaKey, VersionRange, Voter};
use types::{NodeId, TopicIdPartition, Uuid};

use crate::clock::{Clock, NORMAL_PACE};
use crate::faults::Fault;
use crate::invariants::durability::Death;
use crate::world::MachineIndex;

pub const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAAAw";
pub const CLIENT_PORT: u16 = 9092;
pub const CONTROLLER_PORT: u16 = 9093;

/// `broker.session.timeout.ms`.
pub const BROKER_SESSION_MS: u64 = 2500;

/// Largest number of controllers that vote; any further controllers are observers.
pub const VOTERS_MAX: usize = 7;

/// Largest number of log directories on a machine.
pub const DIRECTORIES_MAX: usize = 3;

/// The maximum number of times that a machine's disk is formatted in a run.
pub const FORMATS_MAX: usize = 2;

/// Settings that all machines of a run share.
pub struct Cluster {
    pub id: &'static str,
    pub nodes: usize,
    /// True if the voters are listed in the configuration. Otherwise they are written to the disk when it is formatted.
    pub names_voters: bool,
    pub metadata_version: MetadataVersion,
    /// Level of `eligible.leader.replicas.version` at the beginning.
    pub eligible_leaders: i16,
    /// Whether the run has a queue, which needs the level of `share.version` with dead letters.
    pub has_queue: bool,
    pub group_drills: Option<crate::clients::group_drills::Setup>,
    /// How many logs of a directory are synced individually at shutdown. Any further logs are covered by one sync of
    /// the whole directory.
    pub logs_synced_alone: usize,
    /// How many connections and open files a shard may have.
    pub open_files: usize,
    /// How many bytes the metadata log grows between two snapshots. The log before a snapshot is deleted. If this is
    /// `None`, the log is never deleted.
    pub snapshot_bytes: Option<u64>,
    pub has_schema_registry: bool,
    pub has_periodic_elections: bool,
    /// Otherwise the nodes have `barnabas.defaults=kafka`.
    pub has_safe_defaults: bool,
    pub balancer: Option<crate::balancing::Setup>,
    /// Empty in a run without tiered storage.
    pub tiering_properties: Vec<(&'static str, String)>,
    pub settings: Settings,
}

/// Machines count from 0, node ids from 1.
fn node_id(machine: MachineIndex) -> NodeId {
    NodeId(machine as i32 + 1)
}

pub fn host(machine: MachineIndex) -> String {
    format!("node{}", machine + 1)
}

/// In the runs with the rack-aware replica selector, each machine has its own.
pub fn rack(machine: MachineIndex) -> String {
    format!("rack{}", machine + 1)
}

/// A simulated computer: its disk, its clocks, and its node if one is running.
pub struct Machine {
    index: MachineIndex,
    cluster: Arc<Cluster>,
    /// How many times the disk has been formatted.
    formats: usize,
    pub files: MemoryFileSystem,
    pub directories: Vec<PathBuf>,
    pub shards: u16,
    config: Arc<NodeConfig>,
    properties: Arc<StaticConfig>,
    pub node: Option<Node>,
    /// How many times a node has been started on this machine.
    pub lives: u32,
    pub clock: Clock,
    /// The speed of the machine's clocks when no fault affects them, in millionths of the simulation's speed.
    pub own_pace: u64,
    /// The worst way in which the node went down since it was last ready.
    pub death: Option<Death>,
    /// The last start came after a clean stop, and so had to remove the clean-shutdown files.
    pub started_after_stop: bool,
    /// The log directory that the node cannot use until its next restart.
    pub lost_directory: Option<PathBuf>,
    /// The node started without recovery points and is not ready yet.
    pub lacks_recovery_points: bool,
    /// Any file may be damaged, also the journal (see `file_damage`).
    pub has_damaged_files: bool,
    /// A log directory was once unusable, so its journal may be from before an earlier power loss.
    pub has_lost_directory: bool,
    /// For each log, the offset up to which it was on the disk at the last power loss.
    pub durable: BTreeMap<TopicIdPartition, i64>,
    /// If true, the crash that is planned inside a file system call is a power loss. Otherwise it only kills the
    /// process.
    pub halt_loses_power: bool,
    /// The end time of each ongoing fault.
    pub faults: BTreeMap<Fault, u64>,
    pub slow_flush: bool,
    /// True while write calls may be slow. The calling actor is blocked until its write completes.
    pub slow_write: bool,
    /// Messages to and from other nodes are lost, together with their connections.
    pub loses_messages: bool,
    /// The number of whole-directory syncs that had been made at the time a shard last stopped.
    pub sync_everything_calls: u64,
}

/// The index of an actor within its node: 0 is the quorum, and the shards follow.
pub fn actor_of(id: ActorId) -> usize {
    match id {
        ActorId::Quorum => 0,
        ActorId::Shard(ShardId(shard)) => usize::from(shard) + 1,
    }
}

/// The actor with this index. The inverse of `actor_of`.
pub fn id_of(actor: usize) -> ActorId {
    match actor.checked_sub(1) {
        None => ActorId::Quorum,
        Some(shard) => ActorId::Shard(ShardId(shard as u16)),
    }
}

/// One life of a node, from its start until it goes down. The vectors have one entry for each actor.
pub struct Node {
    pub life: u32,
    pub quorum: Quorum,
    pub shards: Vec<Shard>,
    pub is_ready: bool,
    pub findings: actor::findings::NodeFindings,
    /// For each actor, whether the event that ends its turn is already scheduled.
    pub turn_pending: Vec<bool>,
    /// When each actor wants to be woken, on the machine's own clock.
    pub wake_at: Vec<u64>,
    /// For each actor, the time until which a fault stalls it. Its events wait in `deferred`.
    pub stalled_until: Vec<Option<u64>>,
    /// For each actor, whether it is blocked in a write call. Its events wait in `deferred`.
    pub writing: Vec<bool>,
    pub deferred: Vec<VecDeque<Event>>,
    /// Arrival time of the last message, for each pair of sender and receiver.
    pub pairs: BTreeMap<(usize, usize), u64>,
    /// For each actor, the time at which its disk worker will have finished all queued jobs.
    pub disk_free: Vec<u64>,
    pub is_stopping: bool,
    /// The handover of the leaderships is over, and the shards are told to stop.
    pub has_left: bool,
    /// Shards that have stopped.
    pub stopped: BTreeSet<usize>,
    /// True if a disk fault has happened since the node started.
    pub disk_failed: bool,
    pub watcher: crate::watcher::Watcher,
}

/// Id of a log directory. It differs each time the disk is formatted.
fn directory_id(machine: MachineIndex, formats: usize, at: usize) -> Uuid {
    let format = formats.saturating_sub(1) as i64;
    Uuid::from_halves(
        0x1234_5678_9abc_4def + machine as i64,
        0x0123_4567_89ab_cde0 + at as i64 + (format << 8),
    )
}

/// Path of a log directory, by its index.
pub fn directory_path(at: usize) -> PathBuf {
    PathBuf::from(format!("/data{at}"))
}

/// Returns the index of the log directory with this id. Ids from before the disk was reformatted are recognized too.
pub fn directory_of(machine: MachineIndex, id: Uuid) -> Option<usize> {
    (0..DIRECTORIES_MAX).find(|at| (1..=FORMATS_MAX).any(|format| directory_id(machine, format, *at) == id))
}

fn voter(machine: MachineIndex) -> Voter {
    let endpoint = Endpoint { listener: "CONTROLLER".into(), host: host(machine), port: CONTROLLER_PORT };
    Voter {
        key: ReplicaKey::new(node_id(machine), directory_id(machine, 1, 0)),
        endpoints: vec![endpoint],
        supported: VersionRange::OURS,
    }
}

impl Machine {
    /// Creates a machine with an empty disk. `format` prepares the disk for a node.
    pub fn new(
        index: MachineIndex,
        files: MemoryFileSystem,
        shards: u16,
        directories: usize,
        cluster: Arc<Cluster>,
    ) -> Machine {
        let directories: Vec<PathBuf> = (0..directories).map(directory_path).collect();
        let given = properties(index, &directories, &cluster);
        let properties = Arc::new(StaticConfig::parse(&given).expect("the properties are valid"));
        let config = Arc::new(node_config(index, shards, given, &cluster));
        Machine {
            index,
            cluster,
            formats: 0,
            files,
            directories,
            shards,
            config,
            properties,
            node: None,
            lives: 0,
            clock: Clock::new(NORMAL_PACE),
            own_pace: NORMAL_PACE,
            death: None,
            started_after_stop: false,
            lost_directory: None,
            lacks_recovery_points: false,
            has_damaged_files: false,
            has_lost_directory: false,
            durable: BTreeMap::new(),
            halt_loses_power: false,
            faults: BTreeMap::new(),
            slow_flush: false,
            slow_write: false,
            loses_messages: false,
            sync_everything_calls: 0,
        }
    }

    /// Formats the log directories for the cluster. An added broker is not given the list of voters, only the bootstrap
    /// addresses from which it can learn them.
    pub fn format(&mut self) {
        self.formats += 1;
        let (index, formats, cluster) = (self.index, self.formats, &self.cluster);
        let named = self.directories.iter().enumerate();
        let named: Vec<(PathBuf, Uuid)> =
            named.map(|(at, path)| (path.clone(), directory_id(index, formats, at))).collect();
        let version = cluster.metadata_version;
        let mut levels = vec![(ELIGIBLE_LEADER_REPLICAS_VERSION.into(), cluster.eligible_leaders)];
        levels.extend(cluster.has_queue.then(|| (SHARE_VERSION.into(), SHARE_DEAD_LETTERS)));
        let options = FormatOptions {
            node_id: node_id(index),
            cluster_id: cluster.id.into(),
            directories: named.clone(),
            metadata_directory: self.directories[0].clone(),
            voters: match cluster.names_voters || index >= cluster.nodes {
                true => InitialVoters::None,
                false => InitialVoters::Dynamic((0..cluster.nodes.min(VOTERS_MAX)).map(voter).collect()),
            },
            records: bootstrap(version, &levels),
            metadata_version: version,
            wall_ms: 1,
        };
        // A single node would take files from 1970 for a jump of its clock, and delete nothing by age.
        self.files.set_time(crate::clock::EPOCH_MS);
        format(&self.files, &options).expect("formatting a disk without faults");
        self.files.sync_directory(Path::new("/")).expect("syncing a disk without faults");
        let log_directories = named.into_iter().map(|(path, id)| LogDirectoryConfig { path, id }).collect();
        self.config = Arc::new(NodeConfig { log_directories, ..NodeConfig::clone(&self.config) });
    }

    /// Gives new ids to all log directories but that of the metadata log. The node must be down.
    pub fn renew_directory_ids(&mut self) {
        let mut config = NodeConfig::clone(&self.config);
        for (at, directory) in config.log_directories.iter_mut().enumerate().skip(1) {
            let id = directory_id(self.index, self.formats + 1, at);
            let path = directory.path.join("meta.properties");
            let old = self.files.read(&path).expect("the directory is formatted");
            let new = String::from_utf8_lossy(&old).replace(&directory.id.to_string(), &id.to_string());
            self.files.write_atomically(&path, new.as_bytes()).expect("the disk has no fault");
            directory.id = id;
        }
        self.config = Arc::new(config);
    }

    /// Replaces the disk with an empty one.
    pub fn empty(&mut self, files: MemoryFileSystem) {
        self.files = files;
        self.durable.clear();
        self.death = None;
        self.sync_everything_calls = 0;
    }

    /// Returns the node if `life` is still its current life, which means that it has not gone down since.
    pub fn node_in_life(&mut self, life: u32) -> Option<&mut Node> {
        self.node.as_mut().filter(|node| node.life == life)
    }

    /// Whether clients can connect.
    pub fn serves(&self) -> bool {
        self.node.as_ref().is_some_and(|node| node.is_ready && !node.is_stopping)
    }

    /// Whether the node has this listener. Only nodes with the controller role have the controller listener.
    pub fn has_listener(&self, listener: u16) -> bool {
        usize::from(listener) < self.config.listeners.len()
    }

    /// The longest time between two retention checks, allowing for a slow clock on this machine.
    pub fn retention_check_ms(&self) -> i64 {
        self.cluster.settings.log_retention_check_interval_ms * 6 / 5 + 500
    }

    /// Whether a disk fault has happened since the node last started.
    pub fn disk_failed(&self) -> bool {
        self.node.as_ref().is_some_and(|node| node.disk_failed)
    }

    /// Starts a node from the files on the machine's disk. The initial effects of its quorum actor are added to
    /// `effects`.
    pub fn start(&self, now: Time, random: &mut Random, effects: &mut Vec<Effect>) -> Result<Node, String> {
        let files: Arc<dyn FileSystem> = Arc::new(self.files.clone());
        let (opened, mut all_lost) =
            open_directories(&files, &self.directories).map_err(|error| error.to_string())?;
        let (starts, lost_in_reading) = start_directories(opened);
        all_lost.extend(lost_in_reading);
        if let Some(one) = all_lost.iter().find(|one| self.lost_directory.as_ref() != Some(&one.path)) {
            return Err(one.error.to_string());
        }
        let lost: Vec<PathBuf> = all_lost.into_iter().map(|one| one.path).collect();
        let (directories, found) = Directories::of(starts, self.shards);
        if !self.has_damaged_files
            && let Some(warning) = directories.0.iter().flat_map(|started| &started.replayed.warnings).next()
        {
            return Err(format!("a false alarm: {warning}"));
        }
        let directories = Arc::new(directories);
        let previous_broker_epoch = directories.previous_broker_epoch(&lost);
        let mut config = NodeConfig::clone(&self.config);
        config.log_directories.retain(|directory| !lost.contains(&directory.path));
        config.unusable_log_directories = lost;
        let config = Arc::new(config);
        let shards = found.into_iter().enumerate().map(|(index, found)| {
            Shard::new(ShardOptions {
                id: ShardId(index as u16),
                node: config.clone(),
                random: random.fork(),
                logs: ShardLogs { directories: directories.clone(), found },
            })
        });
        let shards: Vec<Shard> = shards.collect();
        let options = QuorumOptions {
            node: config,
            config: self.properties.clone(),
            file_system: files,
            random: random.fork(),
            previous_broker_epoch,
        };
        let quorum = Quorum::open(options, now, effects).map_err(|error| error.to_string())?;
        let actors = shards.len() + 1;
        Ok(Node {
            life: self.lives,
            quorum,
            shards,
            is_ready: false,
            findings: actor::findings::NodeFindings::new(self.config.node_id.0),
            turn_pending: vec![false; actors],
            wake_at: vec![u64::MAX; actors],
            stalled_until: vec![None; actors],
            writing: vec![false; actors],
            deferred: (0..actors).map(|_| VecDeque::new()).collect(),
            pairs: BTreeMap::new(),
            disk_free: vec![0; actors],
            is_stopping: false,
            has_left: false,
            stopped: BTreeSet::new(),
            disk_failed: false,
            watcher: Default::default(),
        })
    }
}

impl Node {
    /// Whether the actor is stalled, so that its events have to be deferred.
    pub fn is_held_up(&self, actor: usize) -> bool {
        self.stalled_until[actor].is_some() || self.writing[actor]
    }

    pub fn step(&mut self, actor: usize, now: Time, event: Event, effects: &mut Vec<Effect>) {
        match actor.checked_sub(1) {
            None => self.quorum.step(now, event, effects),
            Some(shard) => self.shards[shard].step(now, event, effects),
        }
    }

    pub fn end_of_turn(&mut self, actor: usize, now: Time, effects: &mut Vec<Effect>) {
        if let Some(shard) = actor.checked_sub(1) {
            self.shards[shard].end_of_turn(now, effects);
        }
    }
}

fn properties(index: MachineIndex, paths: &[PathBuf], cluster: &Cluster) -> BTreeMap<String, String> {
    let directories: Vec<_> = paths.iter().map(|path| path.display().to_string()).collect();
    let all = |with_id: bool| {
        let one = |machine| {
            let id = if with_id { format!("{}@", node_id(machine).0) } else { String::new() };
            format!("{id}{}:{CONTROLLER_PORT}", host(machine))
        };
        (0..cluster.nodes).map(one).collect::<Vec<_>>().join(",")
    };
    let quorum = match cluster.names_voters {
        true => ("controller.quorum.voters", all(true)),
        false => ("controller.quorum.bootstrap.servers", all(false)),
    };
    let host = host(index);
    let plain = format!("PLAINTEXT://{host}:{CLIENT_PORT}");
    let (roles, listeners) = match index < cluster.nodes {
        true => ("broker,controller", format!("{plain},CONTROLLER://{host}:{CONTROLLER_PORT}")),
        false => ("broker", plain),
    };
    let mut given = vec![
        ("process.roles", roles.into()),
        ("node.id", node_id(index).0.to_string()),
        quorum,
        ("listeners", listeners),
        ("controller.listener.names", "CONTROLLER".into()),
        ("log.dirs", directories.join(",")),
        // shorter than the defaults, since a run is short
        ("broker.session.timeout.ms", BROKER_SESSION_MS.to_string()),
        ("barnabas.early.fencing.timeout.ms", cluster.settings.early_fencing_timeout_ms.to_string()),
        ("broker.heartbeat.interval.ms", "400".into()),
        ("barnabas.unclean.recovery.timeout.ms", "3000".into()),
        (
            "delegation.token.expiry.check.interval.ms",
            crate::clients::token_holder::CHECK_INTERVAL_MS.to_string(),
        ),
    ];
    given.extend(crate::balancing::Setup::controller_properties(cluster.balancer));
    given.extend(crate::clients::application::broker_properties());
    given.extend(crate::clients::invalid_requests::policies::broker_properties());
    given.extend(cluster.group_drills.into_iter().flat_map(|setup| setup.broker_properties()));
    given.extend(
        cluster.has_schema_registry.then(|| ("confluent.schema.registry.url", "http://registry".into())),
    );
    given.extend(crate::clients::queues::broker_properties().filter(|_| cluster.has_queue));
    given.extend((!cluster.has_safe_defaults).then(|| ("barnabas.defaults", "kafka".into())));
    given.extend(cluster.tiering_properties.clone());
    if cluster.has_periodic_elections {
        given.extend(crate::invariants::periodic_elections::controller_properties());
    }
    if let Some(bytes) = cluster.snapshot_bytes {
        given.push(("metadata.log.max.record.bytes.between.snapshots", bytes.to_string()));
        given.push(("metadata.max.retention.bytes", bytes.to_string()));
    }
    given.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// The configuration without the log directories, whose ids exist only after formatting. Machines past
/// `cluster.nodes` are brokers without the controller role.
fn node_config(
    index: MachineIndex,
    shards: u16,
    given: BTreeMap<String, String>,
    cluster: &Cluster,
) -> NodeConfig {
    let listener = |name: &str, port, is_controller| Listener {
        name: name.into(),
        security_protocol: "PLAINTEXT".into(),
        advertised_host: host(index).into(),
        advertised_port: port,
        is_controller,
    };
    // The balancer can lose a rack only where brokers share one.
    let shared_rack = cluster.balancer.map(|_| rack(index % 2));
    let rack = cluster.settings.replica_selector_rack_aware.then(|| rack(index)).or(shared_rack);
    let is_controller = index < cluster.nodes;
    let controllers = is_controller.then(|| listener("CONTROLLER", CONTROLLER_PORT, true));
    NodeConfig {
        node_id: node_id(index),
        cluster_id: cluster.id.into(),
        is_broker: true,
        is_controller,
        rack: rack.map(Into::into),
        listeners: [listener("PLAINTEXT", CLIENT_PORT, false)].into_iter().chain(controllers).collect(),
        metadata_log_directory: directory_path(0),
        log_directories: Vec::new(),
        unusable_log_directories: Vec::new(),
        shards,
        properties: Arc::new(given),
        settings: cluster.settings.clone(),
        limits: Limits {
            background_flush_bytes: 20_000,
            copy_bytes_per_response: 1000,
            // The logs of a run are short. Small pieces let requests and new images arrive during a load.
            coordinator_load_bytes: 1000,
            logs_synced_alone: cluster.logs_synced_alone,
            open_files: cluster.open_files,
            ..Limits::default()
        },
    }
}
