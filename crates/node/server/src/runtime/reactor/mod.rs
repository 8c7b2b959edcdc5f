//! The event loop of one actor. Each turn waits for events, passes them to the actor, and carries
//! out the effects that it returns.
//!
//! The steps of a turn: wait in epoll → pass frames and messages to `step` → call `end_of_turn` → carry out the effects
//! → write once to each connection.

mod accepting;
mod admission;
mod dialing;
mod effects;
mod flushing;
mod memory;
#[cfg(test)]
mod memory_tests;
mod moving;
#[cfg(test)]
mod queue_tests;
mod sockets;
#[cfg(test)]
pub(crate) mod tests;
mod throttling;
mod timers;
#[cfg(test)]
mod tls_tests;

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use actor::event::{ActorId, ConnectionId, Effect, Event};
use metadata::configs::Properties;
use platform::{FileSystem, Time};
use rustix::event::Timespec;
use rustix::event::epoll::{self, CreateFlags, EventFlags};

use crate::disks::disk::Disk;
use crate::network::acceptor::Acceptor;
use crate::network::connection::TcpConnection;
use crate::network::connections::Connections;
use crate::network::dial::Dials;
use crate::network::mailboxes::{Mail, Mailboxes};
use crate::network::request_memory::{HeldBytes, RequestMemory};
use crate::network::transport::Transport;
use crate::observability::activity_limiter::ActivityLimiter;
use crate::observability::log_limiter::LogLimiter;
use crate::observability::metrics::{Scrape, Traffic};
use crate::system::clock::{Clock, ThreadClock};
use crate::system::mailbox::{Receiver, Sender};
use memory::StarvedConnections;

/// The actor of a thread: a shard or the quorum.
pub trait Actor {
    fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>);
    /// Called after all events of this turn have been passed to `step`. The actor can now complete any work that it
    /// deferred in case more events arrived.
    fn end_of_turn(&mut self, now: Time, effects: &mut Vec<Effect>);
}

/// A message to the main thread.
#[derive(Debug)]
pub enum Notice {
    Stopped(ActorId),
    Fatal(String),
    /// The node can serve clients.
    Ready,
    /// A node that was ready has stopped serving, or serves again.
    Serving(bool),
    Watch(actor::event::Watch),
    /// Replaces the source's findings of one kind.
    Findings(actor::findings::Source, &'static str, Vec<actor::findings::Finding>),
    /// Other brokers have taken over the partitions that this node led.
    Left,
    /// All actions of `Stage::Stopping` have run.
    ServicesStopped,
    Metrics(ActorId, Box<(actor::metrics::Metrics, Traffic)>),
    /// A signal asks for a clean shutdown.
    Stop,
    /// This broker's dynamic configs have changed. Carries the complete effective configuration, including the values
    /// from the configuration file.
    Reconfigured(Arc<Properties>),
    /// The `connection_creation_rate` quotas have changed. Host names in them have not been resolved to IP addresses
    /// yet.
    ConnectionQuotas(quota::AddressRates, quota::Windows),
    /// A client has sent an OAuth token with an unknown key. Carries the JWKS URL.
    FetchKeys(String),
    /// The SCRAM credentials or the ACLs are loaded or have changed.
    Permissions(Arc<actor::event::Permissions>),
    /// The listeners of other nodes that this node depends on.
    Peers(Vec<actor::event::PeerListener>),
    /// The committed metadata up to this offset, for backups and mirrors.
    Metadata(i64, Arc<metadata::image::MetadataImage>),
    /// A shard has a question for the schema registry.
    CheckSchema(ActorId, Box<actor::schemas::SchemaQuestion>),
    /// A shard wants the text of all metrics.
    ScrapeForShard(ActorId),
    /// A service has failed, or has recovered.
    ServicesChanged,
    /// What the mirror service has just reported.
    MirrorReport(Arc<str>),
    /// An HTTP client wants to read all metrics.
    Scrape(std::sync::mpsc::Sender<Arc<Scrape>>),
}

#[derive(Clone, Debug)]
pub struct Settings {
    /// `socket.request.max.bytes`.
    pub frame_max: usize,
    /// The largest number of unanswered frames of one connection.
    pub unanswered_max: usize,
    /// `connections.max.idle.ms`.
    pub idle_us: u64,
    /// The limit for the unanswered requests of one connection, in bytes. Above it, no further request is read until
    /// some are answered.
    pub held_max: usize,
    /// While request memory is scarce, a connection is closed if a partially received request makes no progress for
    /// this long.
    pub stalled_after_us: u64,
    /// The memory budget for requests, shared by all of the node's connections.
    pub request_memory: Arc<RequestMemory>,
    pub transport: Arc<Transport>,
    pub events: Arc<crate::observability::event_log::EventLog>,
    /// `None` without tiered storage.
    pub remote_store: Option<Arc<crate::disks::remote_store::RemoteStore>>,
}

impl Settings {
    /// The largest frame that an accepted connection may send now.
    fn frame_max_of(&self, connection: &TcpConnection) -> usize {
        match connection.awaits_login() {
            true => self.frame_max.min(self.transport.login_frame_max),
            false => self.frame_max,
        }
    }

    /// The limit for the unanswered requests of a connection. Before a login, one request reaches it.
    fn held_max_of(&self, connection: &TcpConnection) -> usize {
        if connection.awaits_login() { 1 } else { self.held_max }
    }
}

pub struct Reactor<A> {
    pub actor: A,
    pub id: ActorId,
    pub clock: Clock,
    pub settings: Settings,
    pub file_system: Arc<dyn FileSystem>,
    pub disk: Disk,
    pub own: Sender<Mail>,
    pub mailbox: Receiver<Mail>,
    pub mailboxes: Mailboxes,
    pub notices: std::sync::mpsc::Sender<Notice>,
    /// The processor time of the thread that runs the actor, for the watcher.
    pub thread_clock: ThreadClock,
    epoll: OwnedFd,
    /// Set while the thread runs other shards too: those whose ids differ from this one's by a multiple of it.
    thread_count: Option<usize>,
    last_turn_end_us: u64,
    connections: Connections,
    dials: Dials,
    secure_dials: BTreeMap<ConnectionId, dialing::SecureDial>,
    /// Connections to read in the next turn, because their TLS session holds input.
    buffered_input: Vec<ConnectionId>,
    /// The listeners of this thread. The entry of a closed listener is `None`.
    acceptors: Vec<Option<Acceptor>>,
    effects: Vec<Effect>,
    /// Whether the actor has had an event since its last `end_of_turn`.
    has_deferred_work: bool,
    dirty: Vec<ConnectionId>,
    /// The actors for which this thread has queued messages without waking them.
    to_wake: Vec<ActorId>,
    receivers_on_this_thread: Vec<usize>,
    wake_at_us: Option<u64>,
    next_sweep_us: u64,
    scratch: Vec<u8>,
    traffic: Traffic,
    /// The request bytes that this thread holds now, and the amount that it last reported to the node.
    held: HeldBytes,
    reported_held: HeldBytes,
    /// The time at which the actor had finished producing the current effects. Response times are measured up to this
    /// point.
    decided_us: u64,
    /// Connections that wait for request memory.
    starved: StarvedConnections,
    throttling: throttling::Throttling,
    /// When paused listeners resume accepting connections.
    resume_accepting_us: Option<u64>,
    /// When to look at the connection limits again. It is set only while they are reached.
    review_limits_us: Option<u64>,
    is_refusal_reported: bool,
    /// Rate-limits the actor's log messages.
    actor_log_limiter: LogLimiter,
    /// Rate-limits log messages about rejected and closed connections.
    network_log_limiter: LogLimiter,
    /// Limits the lines about requests that the authorizer has refused.
    refusal_log_limiter: LogLimiter,
    activity_limiter: ActivityLimiter,
    stopped: bool,
}

const MAILBOX: u64 = u64::MAX;
/// epoll tokens from this value up to `MAILBOX` identify listeners.
const LISTENERS: u64 = u64::MAX - (1 << 16);
const SCRATCH: usize = 64 << 10;
/// The maximum number of mailbox messages handled per turn, so that they cannot starve the sockets.
const MAIL_PER_TURN: usize = 4096;
pub const EVENTS_PER_TURN: usize = 1024;

/// Everything that a new `Reactor` needs.
pub struct ReactorOptions<A> {
    pub actor: A,
    /// The effects that the actor emitted when it was created, which the reactor must carry out.
    pub effects: Vec<Effect>,
    pub id: ActorId,
    pub clock: Clock,
    pub settings: Settings,
    pub file_system: Arc<dyn FileSystem>,
    pub disk: Disk,
    pub own: Sender<Mail>,
    pub mailbox: Receiver<Mail>,
    pub mailboxes: Mailboxes,
    pub notices: std::sync::mpsc::Sender<Notice>,
}

impl<A: Actor> Reactor<A> {
    pub fn new(options: ReactorOptions<A>) -> io::Result<Reactor<A>> {
        let epoll = epoll::create(CreateFlags::CLOEXEC)?;
        options.mailbox.register(&epoll, MAILBOX)?;
        Ok(Reactor {
            actor: options.actor,
            id: options.id,
            clock: options.clock,
            settings: options.settings,
            file_system: options.file_system,
            disk: options.disk,
            own: options.own,
            mailbox: options.mailbox,
            mailboxes: options.mailboxes,
            notices: options.notices,
            thread_clock: ThreadClock::default(),
            epoll,
            thread_count: None,
            last_turn_end_us: options.clock.now().monotonic_us,
            connections: Connections::default(),
            dials: Dials::default(),
            secure_dials: BTreeMap::new(),
            buffered_input: Vec::new(),
            acceptors: Vec::new(),
            effects: options.effects,
            has_deferred_work: false,
            dirty: Vec::new(),
            to_wake: Vec::new(),
            receivers_on_this_thread: Vec::new(),
            // The first tick starts the actor.
            wake_at_us: Some(0),
            next_sweep_us: 0,
            scratch: vec![0; SCRATCH],
            traffic: Traffic::default(),
            held: HeldBytes::default(),
            reported_held: HeldBytes::default(),
            decided_us: 0,
            starved: StarvedConnections::default(),
            throttling: throttling::Throttling::default(),
            resume_accepting_us: None,
            review_limits_us: None,
            is_refusal_reported: false,
            actor_log_limiter: LogLimiter::default(),
            network_log_limiter: LogLimiter::default(),
            refusal_log_limiter: LogLimiter::default(),
            activity_limiter: ActivityLimiter::default(),
            stopped: false,
        })
    }

    /// Runs until the actor has stopped, on a thread of its own.
    pub fn run(mut self) -> io::Result<()> {
        self.move_to_this_thread(None);
        let mut events = Vec::with_capacity(EVENTS_PER_TURN);
        while !self.stopped {
            self.wait(&mut events)?;
            self.turn(self.clock.now(), &mut events);
        }
        Ok(())
    }

    pub fn move_to_this_thread(&mut self, thread_count: Option<usize>) {
        self.thread_clock.follow_this_thread();
        self.thread_count = thread_count;
    }

    pub fn has_stopped(&self) -> bool {
        self.stopped
    }

    pub fn epoll(&self) -> &OwnedFd {
        &self.epoll
    }

    /// Sleeps until a turn is due.
    pub fn wait(&self, events: &mut Vec<epoll::Event>) -> io::Result<()> {
        let timeout_us = self.prepare_to_sleep().map(|due_us| due_us.saturating_sub(self.last_turn_end_us));
        wait_for_events(&self.epoll, events, timeout_us)
    }

    /// Returns the time at which the turn has ended.
    pub fn turn(&mut self, now: Time, events: &mut Vec<epoll::Event>) -> Time {
        self.traffic.idle_us += now.monotonic_us.saturating_sub(self.last_turn_end_us);
        self.traffic.queued_requests = 0;
        self.mailbox.on_awake();
        self.on_mail(now);
        for event in events.drain(..) {
            self.on_event(now, event.data.u64(), event.flags);
        }
        if !self.buffered_input.is_empty() {
            self.read_buffered_input(now);
        }
        self.on_time(now);
        self.actor.end_of_turn(now, &mut self.effects);
        self.has_deferred_work = false;
        while !self.effects.is_empty() || !self.dirty.is_empty() {
            self.run_effects(now);
            // If a socket write fails during this flush, the actor is notified and may emit more effects.
            self.flush(now);
        }
        self.report_held();
        let end = self.clock.now();
        self.last_turn_end_us = end.monotonic_us;
        end
    }

    /// The shards of this thread that have got messages. The caller must give each a turn.
    pub fn take_receivers_on_this_thread(&mut self) -> impl Iterator<Item = usize> {
        self.receivers_on_this_thread.drain(..)
    }

    fn step(&mut self, now: Time, event: Event) {
        self.has_deferred_work = true;
        self.actor.step(now, event, &mut self.effects);
    }

    /// Returns the time of the next turn, unless an event comes first.
    pub fn prepare_to_sleep(&self) -> Option<u64> {
        // Effects cause events too: a response lets the next frame in, and a failed write closes its connection.
        if self.has_deferred_work || !self.buffered_input.is_empty() || !self.mailbox.prepare_to_sleep() {
            return Some(0);
        }
        let sweep = (!self.connections.is_empty()).then_some(self.next_sweep_us);
        let starved = self.starved.next_recheck(self.last_turn_end_us);
        let log_limits = [&self.actor_log_limiter, &self.network_log_limiter, &self.refusal_log_limiter]
            .map(LogLimiter::next_due_us);
        let wanted = [self.wake_at_us, sweep, starved, self.resume_accepting_us, self.throttling.due_us];
        let reviews = [self.review_limits_us, self.activity_limiter.next_due_us()];
        wanted.into_iter().chain(log_limits).chain(reviews).flatten().min()
    }

    fn on_event(&mut self, now: Time, token: u64, flags: EventFlags) {
        match token {
            MAILBOX => {}
            _ if token >= LISTENERS => self.accept(now, (token - LISTENERS) as usize),
            _ => self.on_socket(now, ConnectionId(token), flags),
        }
    }

    fn on_mail(&mut self, now: Time) {
        for taken in 0.. {
            if taken == MAIL_PER_TURN {
                self.mailbox.keep_awake();
                return;
            }
            match self.mailbox.take() {
                None => return,
                Some(Mail::Event(event)) => self.step(now, event),
                Some(Mail::Accepted(socket, arrival)) => self.open(now, socket, arrival, None),
                Some(Mail::Moved(connection, introduction)) => self.on_moved(now, *connection, &introduction),
                Some(Mail::AcceptSecured(arrival, handshake)) => {
                    self.on_accept_secured(now, arrival, *handshake)
                }
                Some(Mail::DialSecured(id, handshake)) => self.on_dial_secured(now, id, *handshake),
                Some(Mail::LoginPrepared(id, exchange)) => {
                    self.continue_login(now, id, |login| login.on_prepared((*exchange)?))
                }
                Some(Mail::Ping(answered_us)) => {
                    answered_us.store(self.clock.now().monotonic_us.max(1), Ordering::Relaxed)
                }
                Some(Mail::Listen(acceptors)) => self.listen(acceptors),
                Some(Mail::AddressQuotas(quotas)) => self.throttling.addresses = *quotas,
                Some(Mail::StopListening(listener)) => self.stop_listening(now, listener),
                Some(Mail::Resolved(id, found)) => {
                    let progress = self.dials.on_resolved(id, found, &self.epoll);
                    self.on_dial(now, id, progress);
                }
                Some(Mail::Warmed { id, has_read_disk }) => {
                    if let Some(connection) = self.connections.get_mut(id) {
                        connection.warming = false;
                        connection.output.on_warmed(has_read_disk);
                        mark_dirty(connection, &mut self.dirty);
                    }
                }
            }
        }
    }
}

/// Fills the spare capacity of `events`.
pub fn wait_for_events(
    epoll: &OwnedFd,
    events: &mut Vec<epoll::Event>,
    timeout_us: Option<u64>,
) -> io::Result<()> {
    let timeout = timeout_us
        .map(|us| Timespec { tv_sec: (us / 1_000_000) as i64, tv_nsec: (us % 1_000_000 * 1000) as _ });
    match epoll::wait(epoll, rustix::buffer::spare_capacity(events), timeout.as_ref()) {
        Ok(_) | Err(rustix::io::Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn mark_dirty(connection: &mut TcpConnection, dirty: &mut Vec<ConnectionId>) {
    if !connection.dirty {
        connection.dirty = true;
        dirty.push(connection.id);
    }
}
