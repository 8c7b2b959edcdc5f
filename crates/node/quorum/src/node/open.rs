//! Opens the quorum: reads the newest snapshot, the log after it and the quorum-state file, then starts the subsystems.

use std::io;
use std::path::Path;
use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::{Effect, Level};
use actor::loggers::Loggers;
use actor::turn::Turn;
use metadata::configs::StaticConfig;
use metadata::features::SAFE_DEFAULTS;
use platform::{FileSystem, Random, Time};
use raft::{Destination, Endpoint, QuorumState, ReplicaKey, Settings};
use storage::MetaProperties;
use types::{NodeId, Uuid};

use super::Quorum;
use crate::log::load::{
    OpenError, controller_listener, load, metadata_log_config, read_bootstrap, static_voters,
};
use crate::log::loss::Loss;
use crate::log::metadata_log::{MetadataLog, directory_of};
use crate::log::recovery::StoppedLog;
use crate::subsystems::controller_channel::ControllerChannel;
use crate::subsystems::events::ClusterEvents;
use crate::subsystems::health::clocks::Clocks;
use crate::subsystems::health::{Isolation, NodeHealth};
use crate::subsystems::images::Images;
use crate::subsystems::listener::{Listener, early_credentials};
use crate::subsystems::local_broker::{LocalBroker, UnexplainedTopics};
use crate::subsystems::replica::Replica;

/// For the first start on data of Kafka or of a release without the safe defaults.
const NEW_DEFAULTS: &str = "this broker has other defaults than before. Unless flush.messages or flush.ms is set, it syncs \
    each record before the acknowledgement, and acks=1 waits for the followers. Once all nodes are upgraded, new topics \
    get three replicas unless default.replication.factor is set. Existing topics keep their replicas, and the cluster \
    keeps a stored min.insync.replicas: check that it is 2. To keep the old defaults, set barnabas.defaults=kafka";

/// Everything that `Quorum::open` needs.
#[derive(Debug)]
pub struct QuorumOptions {
    pub node: Arc<NodeConfig>,
    pub config: Arc<StaticConfig>,
    pub file_system: Arc<dyn FileSystem>,
    pub random: Random,
    /// The broker epoch recorded in the log directories' clean-shutdown files (KIP-966), or -1 unless all directories
    /// agree on it.
    pub previous_broker_epoch: i64,
}

impl Quorum {
    /// Opens a formatted metadata directory and starts the quorum. The caller must carry out `effects` before
    /// it passes the first event.
    pub fn open(options: QuorumOptions, now: Time, effects: &mut Vec<Effect>) -> Result<Quorum, OpenError> {
        let QuorumOptions { node, config, file_system, mut random, previous_broker_epoch } = options;
        let directory = node.metadata_log_directory.clone();
        let stopped = StoppedLog {
            file_system: &file_system,
            directory: &directory,
            config: &config,
            wall_ms: now.wall_ms,
        };
        let mut clocks = Clocks::new(node.node_id.0);
        if let Some(written_ms) = last_write_ms(&*file_system, &directory) {
            clocks.on_start(written_ms, now);
        }
        let mut lost_end = None;
        let mut log = MetadataLog::open_checked(
            Arc::clone(&file_system),
            &directory,
            metadata_log_config(&config),
            now.wall_ms,
            &mut |loss| {
                lost_end = Some(loss.expected_end);
                on_loss(loss, stopped, node.node_id, effects)
            },
        )?;
        let bootstrap = read_bootstrap(&*file_system, &directory)?;
        let (loader, applied, quorum) = load(&mut log, static_voters(&config))?;
        let early_credentials =
            early_credentials::read(&node, &mut log, (loader.head(), applied), &bootstrap)?;
        let is_registered = loader.head().cluster.broker(node.node_id.0).is_some();
        let has_safe_defaults = loader.head().layers(node.node_id.0, &config.given).has_safe_defaults();
        let previous = loader.head().cluster.broker(node.node_id.0);
        if has_safe_defaults && previous.is_some_and(|broker| !broker.features.contains_key(SAFE_DEFAULTS)) {
            effects.push(Effect::Log { level: Level::Warning, text: NEW_DEFAULTS.to_owned() });
        }
        let unexplained_topics = UnexplainedTopics::open(&node, &*file_system, &mut log, is_registered)?;
        let durable = log.quorum_state()?.map(|bytes| QuorumState::decode(&bytes)).transpose()?;
        let settings = settings(&node, &config, directory_id(&*file_system, &directory)?);
        let options = raft::StartOptions { settings, random: random.fork(), quorum, durable };
        let incarnation_id = random.uuid();
        let loggers = Loggers::new(node.settings.log_levels.clone());
        let mut replica =
            Replica::start(Arc::clone(&node), &config, log, lost_end, options, random.fork(), now)?;
        if has_safe_defaults && node.is_controller {
            replica.distrust_new_log()?;
        }
        let controller_channel =
            ControllerChannel::new(node.node_id, config.i64("broker.session.timeout.ms"), &mut random);
        let mut quorum = Quorum {
            local_broker: LocalBroker::new(
                Arc::clone(&node),
                Arc::clone(&config),
                incarnation_id,
                previous_broker_epoch,
                unexplained_topics,
            ),
            health: NodeHealth::new(Arc::clone(&node), Arc::clone(&config)),
            clocks,
            isolation: Isolation::new(Arc::clone(&node), &config),
            listener: Listener::new(Arc::clone(&node), early_credentials),
            replica,
            images: Images::new(Arc::clone(&node), Arc::clone(&config), loader, applied),
            schedule: Default::default(),
            events: ClusterEvents::new(node.node_id),
            elections: Default::default(),
            voter_removals: Vec::new(),
            announced_voters: Default::default(),
            node,
            config,
            random,
            active: None,
            bootstrap,
            waiting: Vec::new(),
            delayed_answers: Vec::new(),
            acl_changes: Vec::new(),
            findings: Default::default(),
            audited: Default::default(),
            client_requests: Default::default(),
            controller_channel,
            loggers,
            stopping: false,
            has_ended: false,
        };
        quorum.run_until_idle(&mut Turn { now, effects });
        Ok(quorum)
    }
}

fn last_write_ms(file_system: &dyn FileSystem, directory: &Path) -> Option<i64> {
    let directory = directory_of(directory);
    let entries = file_system.read_directory(&directory).ok()?;
    entries.iter().filter_map(|entry| file_system.modified_ms(&directory.join(&entry.name)).ok()).max()
}

/// The id of the directory that holds the metadata log. It need not be one of `log.dirs`.
fn directory_id(file_system: &dyn FileSystem, directory: &Path) -> io::Result<Uuid> {
    let meta =
        MetaProperties::read(file_system, directory).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(meta.and_then(|meta| meta.directory_id).unwrap_or(Uuid::ZERO))
}

/// The advertised endpoints of this node's controller listeners.
pub(super) fn controller_endpoints(node: &NodeConfig) -> Vec<Endpoint> {
    let endpoint = |listener: &actor::config::Listener| Endpoint {
        listener: listener.name.to_string(),
        host: listener.advertised_host.to_string(),
        port: listener.advertised_port,
    };
    node.listeners.iter().filter(|listener| listener.is_controller).map(endpoint).collect()
}

fn settings(node: &NodeConfig, config: &StaticConfig, directory_id: Uuid) -> Settings {
    let ms = |name: &str| u64::try_from(config.i64(name)).unwrap_or(0);
    let bytes = |name: &str| i32::try_from(config.i64(name)).unwrap_or(i32::MAX);
    let mut settings = Settings::new(ReplicaKey::new(node.node_id, directory_id), controller_endpoints(node));
    settings.is_controller = node.is_controller;
    settings.listener = controller_listener(config);
    settings.auto_join = config.bool("controller.quorum.auto.join.enable");
    settings.election_timeout_ms = ms("controller.quorum.election.timeout.ms");
    settings.fetch_timeout_ms = ms("controller.quorum.fetch.timeout.ms");
    settings.election_backoff_ms_max = ms("controller.quorum.election.backoff.max.ms");
    // A voter that starts as the follower of a lost leader asks for votes after one fetch timeout.
    settings.empty_log_wait_ms = settings.fetch_timeout_ms + settings.election_timeout_ms;
    settings.request_timeout_ms = ms("controller.quorum.request.timeout.ms");
    settings.retry_backoff_ms = ms("controller.quorum.retry.backoff.ms");
    settings.fetch_bytes_max = bytes("controller.quorum.fetch.max.bytes");
    settings.fetch_snapshot_bytes_max = bytes("controller.quorum.fetch.snapshot.max.bytes");
    settings.bootstrap_servers = bootstrap_servers(config);
    settings
}

/// Returns the nodes to contact in order to discover the leader. Servers that are configured without a node id get the
/// placeholder ids -2, -3 and so on.
fn bootstrap_servers(config: &StaticConfig) -> Vec<Destination> {
    let fixed = config.voters.iter().map(|voter| (voter.id, voter.host.clone(), voter.port));
    let named = (2..).zip(&config.bootstrap_servers).map(|(n, (host, port))| (-n, host.clone(), *port));
    let servers: Vec<(i32, String, u16)> =
        if config.bootstrap_servers.is_empty() { fixed.collect() } else { named.collect() };
    servers.into_iter().map(|(id, host, port)| Destination { id: NodeId(id), host, port }).collect()
}

fn on_loss(loss: &Loss, log: StoppedLog<'_>, own: NodeId, effects: &mut Vec<Effect>) -> io::Result<()> {
    let text = loss.describe(&directory_of(log.directory));
    if !log.summary()?.voters.ids().eq([own]) {
        let text = format!(
            "{text}. Missing records are copied from the active controller. If no controller has them, restore the \
             cluster from a backup"
        );
        effects.push(Effect::Log { level: Level::Warning, text });
        return Ok(());
    }
    let replace = "replace this node, as the manual describes for a lost disk";
    Err(io::Error::other(match &loss.later_voters {
        Some(voters) if !voters.ids().eq([own]) => format!(
            "{text}. The other controllers were added after that offset, so this node would lead without them. While \
             they run, {replace}"
        ),
        _ => format!(
            "{text}, and names no other controller. This node would lose the topics and other changes of those \
             records. If the cluster has other controllers, {replace}. Otherwise restore it from a backup, or take a \
             broker's copy with `barnabas recover-quorum FILE --from LOG_DIR`. To give the records up, run that \
             command without --from"
        ),
    }))
}
