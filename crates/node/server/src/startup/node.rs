//! Creates and runs a node from its configuration.

use std::io::{ErrorKind, IsTerminal};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use actor::event::{Effect, Event, ListenerId, ShardId};
use anyhow::{Context, Result};
use broker::{Directories, Shard, ShardLogs, ShardOptions};
use configuration::{ConfigurationValues, ValueSource};
use metadata::configs::{SecurityProtocol, StaticConfig};
use platform::{FileSystem, OsFileSystem, Random, Time};
use quorum::{Quorum, QuorumOptions};
use storage::{LogDirectory, OpenError};

use crate::disks::directories::{self, Opened};
use crate::disks::first_start::require_formatting;
use crate::disks::mounts::MountFiles;
use crate::disks::remote_store::RemoteStore;
use crate::network::acceptor::Acceptor;
use crate::network::dynamic_listeners::DynamicListeners;
use crate::network::limits::ConnectionLimits;
use crate::network::listeners::binds;
pub use crate::network::listeners::{bind_listener, connection_bounds};
use crate::network::request_memory::RequestMemory;
use crate::network::sasl_listeners::Logins;
use crate::network::transport::Transport;
use crate::observability::event_log::EventLog;
use crate::observability::output;
use crate::runtime::http::MetricsListener;
use crate::runtime::reactor::{Actor, Settings};
use crate::runtime::services::{NodeHandle, StartServices};
use crate::runtime::watcher::Timeouts;
use crate::startup::node_config::node_config;
use crate::startup::process::{self, Node, ProcessEnd};
use crate::system::clock::Clock;
use crate::system::open_files;

impl Actor for Shard {
    fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) {
        Shard::step(self, now, event, effects);
    }

    fn end_of_turn(&mut self, now: Time, effects: &mut Vec<Effect>) {
        Shard::end_of_turn(self, now, effects);
    }
}

impl Actor for Quorum {
    fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) {
        Quorum::step(self, now, event, effects);
    }

    /// Does nothing. Commits arrive one at a time, so the quorum completes all its work in `step`.
    fn end_of_turn(&mut self, _: Time, _: &mut Vec<Effect>) {}
}

/// Runs the node in this process until a signal stops it. If the configuration is invalid, the error names the
/// offending value and where it was set.
/// `on_ready` is called once the node serves requests.
pub fn run(
    given: &ConfigurationValues,
    services: StartServices<'_>,
    on_ready: &dyn Fn(),
) -> Result<ProcessEnd> {
    crate::observability::logging::start();
    crate::observability::logging::abort_on_panic();
    crate::system::systemd::feed_watchdog().context("cannot reach systemd's watchdog at NOTIFY_SOCKET")?;
    run_as(false, given, services, on_ready)
}

/// Runs the node for a test, until [`NodeHandle::stop`]. It announces nothing, and leaves signals and panics to the test.
pub fn run_as_guest(
    given: &ConfigurationValues,
    services: StartServices<'_>,
    on_ready: &dyn Fn(),
) -> Result<ProcessEnd> {
    run_as(true, given, services, on_ready)
}

fn run_as(
    is_guest: bool,
    given: &ConfigurationValues,
    services: StartServices<'_>,
    on_ready: &dyn Fn(),
) -> Result<ProcessEnd> {
    let config = given.check()?;
    let (transport, key_warnings) = Transport::open(&config)?;
    let transport = Arc::new(transport);
    for warning in given.warnings().into_iter().chain(key_warnings) {
        warn(&warning);
    }
    let logins = Logins::load(&config)?;
    logins.warnings().iter().chain(&logins.mechanism_warnings(&config)).for_each(|warning| warn(warning));
    let clock = Clock::start();
    let file_system: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
    let mut random = Random::new(seed()?);
    open_files::raise();
    let limits = Arc::clone(&transport.limits);
    limits.set(connection_bounds(&config)?);
    let listeners = Listeners::bind(&config, &limits).map_err(advise_second_node)?;
    require_formatting(&config, given.file_name(), &*file_system, &MountFiles::of_system())?;
    let remote_store = crate::disks::remote_store::start(&config)?;
    let opened =
        directories::open(&config, &file_system, &mut random, clock.now()).map_err(advise_second_node)?;
    let formatted = opened.formatted;
    let config = Arc::new(config);
    let handle = NodeHandle::new(Arc::clone(&config), &listeners.ports);
    let node = Arc::clone(&handle);
    crate::observability::audit::start(&handle.config, Box::new(move || node.own_login()))?;
    let options = ActorOptions {
        config: &config,
        events: Arc::clone(&handle.events),
        opened,
        ports: &listeners.ports,
        random: &mut random,
        now: clock.now(),
        file_system: &file_system,
    };
    let actors = Actors::open(options)?;
    let shard_count = actors.shards.len();
    let http =
        bind_metrics_listener(&config, given)?.map(|socket| MetricsListener::new(socket, &config, &logins));
    let http = http.transpose()?;
    let metrics_url = http.as_ref().and_then(MetricsListener::url);
    let services = services(&handle)?;
    let node = Node {
        shards: actors.shards,
        quorum: actors.quorum,
        quorum_effects: actors.quorum_effects,
        file_system,
        clock,
        settings: settings(&handle, transport, remote_store),
        controller_listeners: listeners.controllers,
        client_listeners: listeners.clients,
        node_id: config.node_id,
        dynamic_listeners: DynamicListeners::new(&config.listeners, limits),
        logins,
        timeouts: Timeouts {
            early_fencing_ms: config.i64("barnabas.early.fencing.timeout.ms") as u64,
            session_ms: config.i64("broker.session.timeout.ms") as u64,
        },
        http,
        handle: Some(handle),
        is_guest,
    };
    let end = process::run(node, |addresses| {
        if !is_guest {
            announce(
                &config,
                &Announcement { addresses, formatted, metrics_url, services, shards: shard_count },
            );
        }
        on_ready();
    });
    crate::observability::audit::finish();
    Ok(end?)
}

/// If `error` says that a port or log directory is already in use, appends advice on running a second node with
/// `--port` and `--data`.
fn advise_second_node(error: anyhow::Error) -> anyhow::Error {
    if error.downcast_ref::<std::io::Error>().is_some_and(|error| error.kind() == ErrorKind::AddrInUse) {
        return anyhow::anyhow!(
            "{error:#}. Stop the program that has this port, or choose another with --port PORT (a single node also \
             uses PORT+1). A second node needs its own --data DIR too"
        );
    }
    match error.downcast_ref() {
        Some(OpenError::Locked { .. }) => anyhow::anyhow!("{error:#} A second node needs its own --data DIR"),
        _ => error,
    }
}

fn seed() -> Result<u64> {
    let mut bytes = [0u8; 8];
    platform::fill_random(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}

fn settings(node: &NodeHandle, transport: Arc<Transport>, remote_store: Option<RemoteStore>) -> Settings {
    let config = &*node.config;
    Settings {
        frame_max: config.i32("socket.request.max.bytes") as usize,
        unanswered_max: 16,
        // With a negative value, idle connections are never closed.
        idle_us: u64::try_from(config.i64("connections.max.idle.ms"))
            .map_or(u64::MAX, |ms| ms.saturating_mul(1000)),
        held_max: (config.i32("socket.request.max.bytes") as usize).saturating_mul(2),
        stalled_after_us: 5_000_000,
        request_memory: RequestMemory::new(request_memory_max(config)),
        transport,
        events: Arc::clone(&node.events),
        remote_store: remote_store.map(Arc::new),
    }
}

/// The request memory limit: `barnabas.request.memory.max.bytes`, or Kafka's `queued.max.request.bytes` if only that is
/// set.
fn request_memory_max(config: &StaticConfig) -> usize {
    const SETTING: &str = "barnabas.request.memory.max.bytes";
    match config.i64("queued.max.request.bytes") {
        queued if queued > 0 && !config.is_given(SETTING) => queued as usize,
        _ => config.i64(SETTING) as usize,
    }
}

struct Listeners {
    clients: Vec<Acceptor>,
    controllers: Vec<Acceptor>,
    /// The bound port for each entry of the `listeners` config.
    ports: Vec<u16>,
}

impl Listeners {
    fn bind(config: &StaticConfig, limits: &Arc<ConnectionLimits>) -> Result<Listeners> {
        let mut listeners = Listeners { clients: Vec::new(), controllers: Vec::new(), ports: Vec::new() };
        for (index, bind) in binds(config).iter().enumerate() {
            let (acceptors, port) = bind_listener(config, bind, ListenerId(index as u16), limits)?;
            listeners.ports.push(port);
            match bind.is_controller {
                true => listeners.controllers.extend(acceptors),
                false => listeners.clients.extend(acceptors),
            }
        }
        Ok(listeners)
    }
}

/// The inputs needed to create a node's actors.
struct ActorOptions<'a> {
    config: &'a Arc<StaticConfig>,
    events: Arc<EventLog>,
    opened: Opened,
    /// The bound port of each entry of `listeners`.
    ports: &'a [u16],
    random: &'a mut Random,
    now: Time,
    file_system: &'a Arc<dyn FileSystem>,
}

struct Actors {
    shards: Vec<Shard>,
    quorum: Quorum,
    quorum_effects: Vec<Effect>,
    /// The metadata log directory, if it is not one of `log.dirs`. It is kept here so that it stays locked while the
    /// node runs.
    _metadata_only: Option<LogDirectory>,
}

impl Actors {
    fn open(options: ActorOptions<'_>) -> Result<Actors> {
        let ActorOptions { config, events, opened, ports, random, now, file_system } = options;
        let mut node = node_config(config, &opened.identity, ports);
        node.limits.open_files = open_files::share(open_files::limit(), node.shards);
        node.settings.events = Some(events);
        let node = Arc::new(node);
        let (directories, found) = Directories::of(opened.starts, node.shards);
        for started in &directories.0 {
            if started.replayed.bytes > 0 {
                let path = started.directory.path().display();
                let bytes = started.replayed.bytes;
                crate::observability::logging::write_activity(&format!(
                    "after a crash, {bytes} bytes are replayed from the journal in {path}"
                ));
            }
            started.replayed.warnings.iter().chain(&started.losses).for_each(|loss| warn(loss));
        }
        for error in directories.0.iter().flat_map(|started| &started.points.unreadable) {
            warn(&format!(
                "{error}. The node starts without these offsets. If they are log start offsets, deleted records may be \
                 readable again. Check the disk"
            ));
        }
        let replicas = found.iter().map(Vec::len).sum();
        if let Some(text) = open_files::warning(open_files::limit(), node.shards, replicas) {
            warn(&text);
        }
        let previous_broker_epoch = directories.previous_broker_epoch(&node.unusable_log_directories);
        let directories = Arc::new(directories);
        let shards = found.into_iter().enumerate().map(|(index, found)| {
            let logs = ShardLogs { directories: Arc::clone(&directories), found };
            Shard::new(ShardOptions {
                id: ShardId(index as u16),
                node: Arc::clone(&node),
                random: random.fork(),
                logs,
            })
        });
        let shards = shards.collect();
        let options = QuorumOptions {
            node,
            config: Arc::clone(config),
            file_system: Arc::clone(file_system),
            random: random.fork(),
            previous_broker_epoch,
        };
        let mut quorum_effects = Vec::new();
        let quorum = Quorum::open(options, now, &mut quorum_effects)?;
        Ok(Actors { shards, quorum, quorum_effects, _metadata_only: opened.metadata_only })
    }
}

/// Writes a warning to stderr. Nothing happens if stderr is closed.
pub fn warn(text: &str) {
    output::STDERR.print(format!("barnabas: warning: {text}\n").as_bytes());
}

/// Binds the metrics listener. If the built-in default port is taken, for example by another node, the OS picks a free
/// port, which is printed at startup.
fn bind_metrics_listener(config: &StaticConfig, given: &ConfigurationValues) -> Result<Option<TcpListener>> {
    let address = config.str("barnabas.metrics.listener").unwrap_or_default();
    if address.is_empty() {
        return Ok(None);
    }
    match TcpListener::bind(address) {
        Ok(listener) => Ok(Some(listener)),
        Err(_) if given.place("barnabas.metrics.listener") == Some(&ValueSource::Default) => {
            let bound = TcpListener::bind("127.0.0.1:0");
            Ok(bound.inspect_err(|error| warn(&format!("metrics are not served: {error}"))).ok())
        }
        Err(error) => Err(error).with_context(|| format!("barnabas.metrics.listener={address}")),
    }
}

struct Announcement<'a> {
    addresses: &'a [SocketAddr],
    formatted: bool,
    metrics_url: Option<String>,
    services: Vec<String>,
    shards: usize,
}

fn announce(config: &StaticConfig, announcement: &Announcement<'_>) {
    let mut addresses: Vec<String> = announcement.addresses.iter().map(SocketAddr::to_string).collect();
    if addresses.is_empty() {
        addresses = config.listeners.iter().map(|one| format!("{}:{}", one.host, one.port)).collect();
    }
    let shards = text::plural(announcement.shards, "shard");
    let mut text = format!(
        "Barnabas {} is ready on {} (node {}, {shards})\n",
        env!("CARGO_PKG_VERSION"),
        addresses.join(", "),
        config.node_id
    );
    let new = if announcement.formatted { ", new" } else { "" };
    text += &format!("  data      {}{new}\n", config.log_dirs.join(", "));
    if let Some(url) = &announcement.metrics_url {
        text += &format!("  metrics   {url}\n");
    }
    let secure = || config.listeners.iter().filter(|one| one.protocol != SecurityProtocol::Plaintext);
    let is_plain = |address: &&SocketAddr| secure().all(|one| one.port != address.port());
    if let Some(first) = announcement.addresses.iter().find(is_plain) {
        let server = if first.ip().is_unspecified() {
            format!("localhost:{}", first.port())
        } else {
            first.to_string()
        };
        text += &configuration::example_commands::first_steps(&server, false);
    } else if !announcement.addresses.is_empty() {
        text += "  clients   need their security settings: give the tools --command-config FILE, or set BARNABAS_COMMAND_CONFIG\n";
    }
    text += configuration::example_commands::BUILD_NOTE;
    if std::io::stdout().is_terminal() {
        text += "  stop      Ctrl-C\n";
    }
    text.extend(announcement.services.iter().map(|line| format!("{line}\n")));
    output::announce(&text);
}
