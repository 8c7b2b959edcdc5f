//! Runs a node's process: starts its threads, opens the listeners when the node is ready, and shuts it down on a
//! signal.
//!
//! The lifecycle is: start → quorum and shards run → `Ready` → client listeners open → SIGTERM, SIGINT or SIGHUP →
//! other brokers take over leadership → shards stop → quorum stops.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use actor::event::{ActorId, Effect, Event};
use actor::findings::{Finding, NodeFindings, Source};
use actor::schemas::SchemaQuestion;
use metadata::configs::Properties;
use platform::FileSystem;

use crate::disks::disk::{Disk, JournalThreads};
use crate::network::acceptor::Acceptor;
use crate::network::address_quotas::QuotaResolver;
use crate::network::dynamic_listeners::{BoundListener, DynamicListeners};
use crate::network::mailboxes::{Mail, Mailboxes};
use crate::network::peer_check::{NEW_CONNECTIONS_FAIL, PeerCheck};
use crate::network::sasl_listeners::Logins;
use crate::network::transport::Transport;
use crate::observability::metrics::{EXPORTER_NAMES, LeaderClient, Scrape, ScrapeCollector};
use crate::runtime::http::{MetricsListener, MetricsService};
use crate::runtime::reactor::{Actor, Notice, Reactor, ReactorOptions, Settings};
use crate::runtime::scheduler;
use crate::runtime::scrape_for_shard::scrape_for_shard;
use crate::runtime::services::{NodeHandle, Stage};
use crate::runtime::watcher::{Timeouts, Watcher};
use crate::system::clock::Clock;
use crate::system::cores::CORES;
use crate::system::mailbox::{Receiver, Sender, mailbox};

/// A configured node that is not running yet. `S` is the type of its shards, `Q` that of its quorum.
pub struct Node<S, Q> {
    pub shards: Vec<S>,
    pub quorum: Q,
    /// The effects that were returned when the quorum was opened. They are carried out before the quorum gets its first
    /// event.
    pub quorum_effects: Vec<Effect>,
    pub file_system: Arc<dyn FileSystem>,
    pub clock: Clock,
    pub settings: Settings,
    /// The listeners in both lists are already bound. Controller listeners accept connections immediately, and client
    /// listeners once the node is ready.
    pub controller_listeners: Vec<Acceptor>,
    pub client_listeners: Vec<Acceptor>,
    pub node_id: i32,
    pub dynamic_listeners: DynamicListeners,
    pub logins: Logins,
    pub timeouts: Timeouts,
    /// Serves metrics and health checks, if configured.
    pub http: Option<MetricsListener>,
    pub handle: Option<Arc<NodeHandle>>,
    /// Whether the node is a guest in a test's process, and leaves the signals alone.
    pub is_guest: bool,
}

/// How a node's process ended.
#[derive(Debug, PartialEq, Eq)]
pub enum ProcessEnd {
    /// A signal stopped the node. Everything was flushed and closed.
    Stopped,
    /// The node failed.
    Failed(String),
}

/// If startup takes longer than this, a message is logged.
const SLOW_START: Duration = Duration::from_secs(10);
/// If shutdown takes longer than this, the process exits without completing it.
const SHUTDOWN_MAX: Duration = Duration::from_secs(300);
/// The interval between log lines about a shutdown that is in progress.
const SHUTDOWN_LOG_INTERVAL: Duration = Duration::from_secs(3);

/// Runs the node until a signal stops it. `on_ready` is called with the addresses of the client listeners once they
/// are open.
pub fn run<S, Q>(node: Node<S, Q>, on_ready: impl FnOnce(&[SocketAddr])) -> io::Result<ProcessEnd>
where
    S: Actor + Send + 'static,
    Q: Actor + Send + 'static,
{
    let (notices, inbox) = mpsc::channel();
    let Node {
        shards,
        quorum,
        quorum_effects,
        file_system,
        clock,
        settings,
        controller_listeners,
        client_listeners,
        node_id,
        dynamic_listeners,
        mut logins,
        timeouts,
        http,
        handle,
        is_guest,
    } = node;
    let (quorum_sender, quorum_receiver) = mailbox()?;
    let shard_mailboxes: Vec<_> = shards.iter().map(|_| mailbox()).collect::<io::Result<_>>()?;
    let mailboxes = Mailboxes {
        quorum: quorum_sender.clone(),
        shards: shard_mailboxes.iter().map(|(sender, _)| sender.clone()).collect(),
    };
    let transport = Arc::clone(&settings.transport);
    transport.watch_files();
    let spawner = Spawner {
        clock,
        settings,
        file_system,
        journal_threads: JournalThreads::default(),
        mailboxes: mailboxes.clone(),
        notices: notices.clone(),
    };
    let mut reactors = Vec::new();
    for (index, (shard, mail)) in shards.into_iter().zip(shard_mailboxes).enumerate() {
        let id = ActorId::Shard(actor::event::ShardId(index as u16));
        reactors.push(spawner.reactor(&format!("shard-{index}"), id, (shard, Vec::new()), mail)?);
    }
    let quorum_mailbox = (quorum_sender, quorum_receiver);
    let quorum = spawner.reactor("quorum", ActorId::Quorum, (quorum, quorum_effects), quorum_mailbox)?;
    let mut thread_clocks: Vec<_> = reactors.iter().map(|reactor| reactor.thread_clock.clone()).collect();
    thread_clocks.push(quorum.thread_clock.clone());
    let threads = vec![spawner.spawn_shards(reactors)?, spawner.spawn("quorum", || quorum.run())?];
    logins.publish(&mailboxes);
    for acceptor in &controller_listeners {
        acceptor.listen()?;
    }
    mailboxes.post(ActorId::Quorum, Mail::Listen(controller_listeners));
    let ready = Arc::new(std::sync::atomic::AtomicBool::new(false));
    let http = http.map(|listener| MetricsService::start(listener, notices.clone(), Arc::clone(&ready)));
    let http = http.transpose()?;
    if let Some(handle) = &handle {
        handle.attach(notices.clone());
    }
    let findings = notices.clone();
    let peer_check = PeerCheck::new(Arc::clone(&transport), move |finding| {
        let _ =
            findings.send(Notice::Findings(Source::Server, NEW_CONNECTIONS_FAIL, Vec::from_iter(finding)));
    });
    if !is_guest {
        watch_signals(notices)?;
    }
    let scrape_collector = ScrapeCollector::default();
    let supervisor = Supervisor {
        watcher: Watcher::new(&mailboxes, thread_clocks, clock, timeouts),
        mailboxes,
        inbox,
        ready,
        node_id,
        dynamic_listeners,
        logins,
        transport,
        peer_check,
        pending_configs: None,
        findings: NodeFindings::new(node_id),
        scrape_collector,
        leader_client: None,
        http,
        handle,
    };
    supervisor.watch(client_listeners, on_ready, threads)
}

/// Starts the threads that run actors.
struct Spawner {
    clock: Clock,
    settings: Settings,
    file_system: Arc<dyn FileSystem>,
    journal_threads: JournalThreads,
    mailboxes: Mailboxes,
    notices: mpsc::Sender<Notice>,
}

impl Spawner {
    fn reactor<A: Actor>(
        &self,
        name: &str,
        id: ActorId,
        (actor, effects): (A, Vec<Effect>),
        (own, mailbox): (Sender<Mail>, Receiver<Mail>),
    ) -> io::Result<Reactor<A>> {
        let options = ReactorOptions {
            actor,
            effects,
            id,
            clock: self.clock,
            settings: self.settings.clone(),
            file_system: Arc::clone(&self.file_system),
            disk: Disk::start(name, self.journal_threads.clone())?,
            own,
            mailbox,
            mailboxes: self.mailboxes.clone(),
            notices: self.notices.clone(),
        };
        Reactor::new(options)
    }

    fn spawn_shards<A: Actor + Send + 'static>(
        &self,
        mut reactors: Vec<Reactor<A>>,
    ) -> io::Result<JoinHandle<()>> {
        if reactors.len() == 1 {
            return self.spawn("shard-0", move || reactors.remove(0).run());
        }
        self.spawn("shard-scheduler", move || scheduler::run(reactors, *CORES))
    }

    fn spawn(
        &self,
        name: &'static str,
        run: impl FnOnce() -> io::Result<()> + Send + 'static,
    ) -> io::Result<JoinHandle<()>> {
        let notices = self.notices.clone();
        thread::Builder::new().name(name.to_owned()).spawn(move || {
            if let Err(error) = run() {
                let _ = notices.send(Notice::Fatal(format!("{name}: {error}")));
            }
        })
    }
}

fn watch_signals(notices: mpsc::Sender<Notice>) -> io::Result<()> {
    use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
    let mut signals = signal_hook::iterator::Signals::new([SIGINT, SIGTERM])?;
    // Also stop on SIGHUP, which means that the terminal was closed. Leave the signal alone if it is ignored, so that a
    // node started with `nohup` keeps running.
    if !is_ignored(SIGHUP) {
        signals.add_signal(SIGHUP)?;
    }
    thread::Builder::new().name("signals".to_owned()).stack_size(128 << 10).spawn(move || {
        for _ in signals.forever() {
            let _ = notices.send(Notice::Stop);
        }
    })?;
    Ok(())
}

/// Whether the parent process has set this signal to be ignored.
fn is_ignored(signal: libc::c_int) -> bool {
    let mut action = std::mem::MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: no new action is passed, so the call only writes the current action to `action`, which is large enough
    // for it. A zeroed `sigaction` is a valid value.
    unsafe {
        libc::sigaction(signal, std::ptr::null(), action.as_mut_ptr()) == 0
            && action.assume_init().sa_sigaction == libc::SIG_IGN
    }
}

/// The step of the shutdown that the process waits for.
#[derive(Debug)]
enum Awaited {
    Services,
    /// Waiting for other brokers to take over the partitions that this node leads.
    LeadershipTransfer,
    Stopped(BTreeSet<ActorId>),
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let actors = match self {
            Awaited::Services => return f.write_str("Connect or the schema registry to stop"),
            Awaited::LeadershipTransfer => {
                return f.write_str("other brokers to take over this node's partitions");
            }
            Awaited::Stopped(actors) => actors,
        };
        let names: Vec<String> = actors
            .iter()
            .map(|actor| match actor {
                ActorId::Quorum => "the quorum".to_owned(),
                ActorId::Shard(shard) => format!("shard {}", shard.0),
            })
            .collect();
        match names.split_last() {
            Some((last, others)) if !others.is_empty() => {
                write!(f, "{} and {last} to close their logs", others.join(", "))
            }
            _ => write!(f, "{} to close its logs", names.concat()),
        }
    }
}

impl Awaited {
    fn is_pending(&self) -> bool {
        !matches!(self, Awaited::Stopped(actors) if actors.is_empty())
    }
}

/// The state of the main thread, which handles `Notice` messages from the other threads.
struct Supervisor {
    watcher: Watcher,
    mailboxes: Mailboxes,
    inbox: mpsc::Receiver<Notice>,
    ready: Arc<std::sync::atomic::AtomicBool>,
    node_id: i32,
    dynamic_listeners: DynamicListeners,
    logins: Logins,
    transport: Arc<Transport>,
    peer_check: PeerCheck,
    /// Dynamic configs that arrived before the node was ready.
    pending_configs: Option<Arc<Properties>>,
    findings: NodeFindings,
    scrape_collector: ScrapeCollector,
    /// `None` before the first scrape.
    leader_client: Option<Arc<LeaderClient>>,
    http: Option<MetricsService>,
    handle: Option<Arc<NodeHandle>>,
}

impl Supervisor {
    fn watch(
        mut self,
        clients: Vec<Acceptor>,
        on_ready: impl FnOnce(&[SocketAddr]),
        threads: Vec<JoinHandle<()>>,
    ) -> io::Result<ProcessEnd> {
        let mut waiting = Some((clients, on_ready));
        let (mut warn_after, mut warn_at) = (SLOW_START, Instant::now() + SLOW_START);
        let mut quota_resolver = QuotaResolver::default();
        loop {
            let notice = match &waiting {
                Some(_) => self.next_before(warn_at),
                None => self.inbox.recv().map_err(|_| mpsc::RecvTimeoutError::Disconnected),
            };
            if matches!(notice, Err(mpsc::RecvTimeoutError::Timeout)) {
                tracing::warn!(
                    "the node is still starting. After a crash it waits for its previous session to end \
                     (broker.session.timeout.ms). It also needs a majority of the controllers, and time to read its logs"
                );
                warn_after *= 2;
                warn_at = Instant::now() + warn_after;
                continue;
            }
            match notice.map_err(io::Error::other)? {
                Notice::Ready => {
                    if let Some((clients, on_ready)) = waiting.take() {
                        self.open(clients, on_ready)?;
                    }
                    if let Some(properties) = self.pending_configs.take() {
                        self.reconfigure(&properties);
                    }
                }
                Notice::Reconfigured(properties) => {
                    // This comes first, so that no listener opens with the users of the old configuration.
                    self.logins.reconfigure(&properties, &self.mailboxes);
                    if let Some(handle) = &self.handle {
                        handle.reconfigure(&properties);
                    }
                    if let Some(http) = &mut self.http {
                        http.reconfigure(&properties, &self.logins);
                    }
                    // New keys apply at once, because the node may need them to become ready.
                    self.transport.apply(&properties);
                    self.peer_check.on_credentials_changed();
                    match waiting {
                        Some(_) => self.pending_configs = Some(properties),
                        None => self.reconfigure(&properties),
                    }
                }
                Notice::Findings(source, kind, findings) => self.set_findings(source, kind, findings),
                Notice::ServicesChanged => self.publish_service_statuses(),
                Notice::MirrorReport(report) => {
                    for shard in self.mailboxes.actors().filter(|id| *id != ActorId::Quorum) {
                        self.mailboxes.post(shard, Mail::Event(Event::MirrorReport(Arc::clone(&report))));
                    }
                }
                Notice::ScrapeForShard(shard) => {
                    scrape_for_shard(self.handle.clone(), &self.mailboxes, shard)
                }
                Notice::FetchKeys(url) => self.logins.fetch_keys(&url),
                Notice::CheckSchema(shard, question) => self.check_schema(shard, *question),
                Notice::ConnectionQuotas(rates, windows) => {
                    // Send the quotas to shard 0 only, because its thread accepts all client connections.
                    if let Some(first) = self.mailboxes.shards.first() {
                        quota_resolver.resolve(rates, windows, first.clone());
                    }
                }
                Notice::Stop => return self.stop(threads),
                Notice::Serving(serves) => self.ready.store(serves, std::sync::atomic::Ordering::Release),
                Notice::Watch(watch) => self.watcher.set(watch)?,
                Notice::Left | Notice::ServicesStopped => {}
                Notice::Fatal(reason) => return Ok(ProcessEnd::Failed(reason)),
                Notice::Stopped(actor) => {
                    return Ok(ProcessEnd::Failed(format!("{actor:?} stopped unexpectedly")));
                }
                Notice::Peers(listeners) => self.peer_check.set_listeners(listeners),
                Notice::Permissions(permissions) => {
                    self.transport.roles.set_acls(Arc::clone(&permissions.acls));
                    self.peer_check.set_permissions(&permissions);
                    if let Some(http) = &self.http {
                        http.set_permissions(permissions);
                    }
                }
                Notice::Metadata(offset, image) => {
                    if let Some(handle) = &self.handle {
                        handle.set_metadata(offset, image);
                    }
                }
                Notice::Scrape(reply) => {
                    let (node_id, listeners) = (self.node_id, self.dynamic_listeners.names());
                    let certificates = self.transport.keys.certificates();
                    let events = self.handle.as_ref().map(|node| node.events.counts()).unwrap_or_default();
                    let services =
                        self.handle.as_ref().map(|node| node.service_statuses()).unwrap_or_default();
                    let backups = self.handle.as_ref().and_then(|node| node.backups());
                    let about = Scrape {
                        node_id,
                        listeners,
                        certificates,
                        events,
                        services,
                        backups,
                        mirrors: self.handle.as_ref().and_then(|node| node.mirrors()),
                        findings: self.findings.all(),
                        ..self.new_scrape()
                    };
                    if self.scrape_collector.begin(reply, self.mailboxes.shard_count() + 1, about) {
                        self.mailboxes
                            .actors()
                            .for_each(|to| self.mailboxes.post(to, Mail::Event(Event::ReadMetrics)));
                    }
                }
                Notice::Metrics(actor, collected) => {
                    self.scrape_collector.add(actor, collected.0, collected.1)
                }
            }
        }
    }

    /// A scrape with the parts that follow from the node's configuration.
    fn new_scrape(&mut self) -> Scrape {
        let Some(node) = &self.handle else { return Scrape::default() };
        let leader_client = self.leader_client.get_or_insert_with(|| {
            let listener = node.config.inter_broker_listener.clone();
            let node = Arc::clone(node);
            Arc::new(LeaderClient::new(listener, Box::new(move || node.own_login())))
        });
        Scrape {
            has_exporter_names: node.config.bool(EXPORTER_NAMES),
            directories: configuration::log_directories::paths(&node.config),
            leader_client: Some(Arc::clone(leader_client)),
            ..Scrape::default()
        }
    }

    /// Returns the next notice, or `Timeout` if none arrives before `at`. The deadline is absolute, so repeated calls
    /// do not extend it.
    fn next_before(&self, at: Instant) -> Result<Notice, mpsc::RecvTimeoutError> {
        self.inbox.recv_timeout(at.saturating_duration_since(Instant::now()))
    }

    fn open(&self, clients: Vec<Acceptor>, on_ready: impl FnOnce(&[SocketAddr])) -> io::Result<()> {
        let addresses: Vec<SocketAddr> = clients.iter().map(|a| a.address()).collect::<io::Result<_>>()?;
        for address in &addresses {
            self.watcher.add_client_port(address.port());
        }
        // This comes before the first client, which would otherwise learn that the node has no services.
        if let Some(services) = self.handle.as_ref().and_then(|node| node.service_addresses.get()) {
            for shard in self.mailboxes.actors().filter(|id| *id != ActorId::Quorum) {
                self.mailboxes.post(shard, Mail::Event(Event::ServiceAddresses(Arc::clone(services))));
            }
        }
        for acceptor in &clients {
            acceptor.listen()?;
        }
        if let Some(first) = self.mailboxes.shards.first() {
            first.send(Mail::Listen(clients));
        }
        self.ready.store(true, std::sync::atomic::Ordering::Release);
        on_ready(&addresses);
        self.handle.iter().for_each(|handle| handle.reach(Stage::Ready));
        Ok(())
    }

    fn set_findings(&mut self, source: Source, kind: &'static str, findings: Vec<Finding>) {
        if !self.findings.set(source, kind, findings) {
            return;
        }
        let all: Arc<[_]> = self.findings.all().into();
        for actor in self.mailboxes.actors() {
            self.mailboxes.post(actor, Mail::Event(Event::Findings(Arc::clone(&all))));
        }
    }

    /// The shards answer the health checks of clients.
    fn publish_service_statuses(&self) {
        let statuses = self.handle.iter().flat_map(|node| node.service_statuses());
        let of_services = statuses.filter_map(|(name, status)| Some((name, status.failure?)));
        let of_backups = self.handle.iter().filter_map(|node| Some(("backups", node.backups()?.failure?)));
        let of_mirrors = self.handle.iter().filter_map(|node| Some(("mirrors", node.mirrors()?.failure?)));
        let failures: Arc<[_]> = of_services.chain(of_backups).chain(of_mirrors).collect();
        let backups = self.handle.as_ref().and_then(|node| node.backups());
        for shard in self.mailboxes.actors().filter(|id| *id != ActorId::Quorum) {
            self.mailboxes.post(shard, Mail::Event(Event::ServiceFailures(Arc::clone(&failures))));
            if let Some(backups) = &backups {
                self.mailboxes.post(shard, Mail::Event(Event::BackupReport(Arc::clone(&backups.report))));
            }
        }
    }

    fn check_schema(&self, shard: ActorId, question: SchemaQuestion) {
        let (mailboxes, asked) = (self.mailboxes.clone(), question.clone());
        let reply =
            move |answer| mailboxes.post(shard, Mail::Event(Event::SchemaChecked(Box::new((asked, answer)))));
        if let Some(handle) = &self.handle {
            handle.check_schema(question, Box::new(reply));
        }
    }

    /// Applies changes to the listeners and the connection limits. The first shard accepts the connections for all
    /// shards. Every shard is told about a new listener before it gets a connection from that listener.
    fn reconfigure(&mut self, properties: &Properties) {
        let changes = self.dynamic_listeners.apply(properties);
        if let Some(first) = self.mailboxes.shards.first() {
            changes.closed.into_iter().for_each(|id| first.send(Mail::StopListening(id)));
        }
        let shards = || self.mailboxes.actors().filter(|id| *id != ActorId::Quorum);
        for bound in changes.bound {
            if let Err(error) = self.dynamic_listeners.listen(&bound) {
                tracing::error!("listener {} cannot be opened: {error}", bound.listener.name);
                continue;
            }
            let BoundListener { id, listener, acceptors, port } = bound;
            self.watcher.add_client_port(port);
            for to in shards() {
                let listener = Arc::clone(&listener);
                self.mailboxes.post(to, Mail::Event(Event::ListenerOpened { id, listener }));
            }
            if let Some(first) = self.mailboxes.shards.first() {
                first.send(Mail::Listen(acceptors));
            }
        }
    }

    /// Shuts the node down. First, other brokers take over the leadership of its partitions. Then the shards stop. The
    /// quorum stops last, so that it still receives the shards' final messages.
    fn stop(mut self, threads: Vec<JoinHandle<()>>) -> io::Result<ProcessEnd> {
        self.watcher.set(actor::event::Watch::Off)?;
        self.ready.store(false, std::sync::atomic::Ordering::Release);
        let shards: BTreeSet<ActorId> = self.mailboxes.actors().filter(|id| *id != ActorId::Quorum).collect();
        if let Some(handle) = self.handle.clone() {
            // This thread stays free to say what takes long, and to obey a second signal.
            std::thread::Builder::new()
                .name("stop-services".to_owned())
                .spawn(move || handle.stop_services())?;
            if let Some(failure) = self.wait_for(Awaited::Services) {
                return Ok(failure);
            }
        }
        crate::observability::audit::drain();
        self.mailboxes.post(ActorId::Quorum, Mail::Event(Event::Leave));
        if let Some(failure) = self.wait_for(Awaited::LeadershipTransfer) {
            return Ok(failure);
        }
        for step in [shards, BTreeSet::from([ActorId::Quorum])] {
            step.iter().for_each(|to| self.mailboxes.post(*to, Mail::Event(Event::Shutdown)));
            if let Some(failure) = self.wait_for(Awaited::Stopped(step)) {
                return Ok(failure);
            }
        }
        for thread in threads {
            let _ = thread.join();
        }
        Ok(ProcessEnd::Stopped)
    }

    fn wait_for(&self, mut awaited: Awaited) -> Option<ProcessEnd> {
        let started = Instant::now();
        let mut warn_at = started + SHUTDOWN_LOG_INTERVAL;
        while awaited.is_pending() {
            match self.next_before(warn_at) {
                Ok(Notice::Left) if matches!(awaited, Awaited::LeadershipTransfer) => return None,
                Ok(Notice::ServicesStopped) if matches!(awaited, Awaited::Services) => return None,
                Ok(Notice::Stopped(actor)) => {
                    if let Awaited::Stopped(actors) = &mut awaited {
                        actors.remove(&actor);
                    }
                }
                Ok(Notice::Fatal(reason)) => return Some(ProcessEnd::Failed(reason)),
                Ok(Notice::Stop) => {
                    let reason =
                        "second signal received: exiting now, logs will be recovered at the next start";
                    return Some(ProcessEnd::Failed(reason.to_owned()));
                }
                Ok(_) => {}
                Err(_) => {
                    warn_at += SHUTDOWN_LOG_INTERVAL;
                    if started.elapsed() >= SHUTDOWN_MAX {
                        return Some(ProcessEnd::Failed(format!(
                            "the shutdown did not finish in time, still waiting for {awaited}"
                        )));
                    }
                    tracing::warn!(
                        "the node is still shutting down and waits for {awaited}; a second signal ends it immediately"
                    );
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests;
