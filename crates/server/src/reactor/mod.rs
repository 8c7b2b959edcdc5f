//! The event loop of one thread with one actor. Each turn waits for events, passes them to the actor, and carries
//! out the effects that it returns.
//!
//! A turn: epoll → frames and messages into `step` → `end_of_turn` → effects → one write for each connection.

mod accepting;
mod dialing;
mod effects;
mod flushing;
mod memory;
#[cfg(test)]
mod memory_tests;
mod sockets;
#[cfg(test)]
mod tests;
mod throttling;
mod timers;

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::Arc;

use actor::event::{ActorId, ConnectionId, Effect, Event, ListenerId};
use metadata::configs::Properties;
use platform::{FileSystem, Time};
use rustix::event::Timespec;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};

use crate::acceptor::Acceptor;
use crate::address_quotas::AddressQuotas;
use crate::clock::Clock;
use crate::connection::TcpConnection;
use crate::connections::Connections;
use crate::dial::Dials;
use crate::disk::Disk;
use crate::limits::Slot;
use crate::log_limiter::LogLimiter;
use crate::mailbox::{Receiver, Sender};
use crate::mailboxes::Mailboxes;
use crate::metrics::{Scrape, Traffic};
use crate::request_memory::{HeldBytes, RequestMemory};
use memory::StarvedConnections;

/// The actor of a thread: a shard or the quorum.
pub trait Actor {
    fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>);
    /// All events of this turn were passed to `step`. Work that waited for more events can be completed now.
    fn end_of_turn(&mut self, now: Time, effects: &mut Vec<Effect>);
}

/// A message to a thread.
pub enum Mail {
    Event(Event),
    /// A connection that another thread has accepted for this one.
    Accepted {
        socket: TcpStream,
        peer: SocketAddr,
        listener: ListenerId,
        slot: Slot,
    },
    /// This thread accepts the connections of these listeners and distributes them.
    Listen(Vec<Acceptor>),
    /// A listener must be closed. The thread that accepts for it gets this message, and informs the others.
    StopListening(ListenerId),
    /// New quotas for the connections that this thread accepts.
    AddressQuotas(Box<AddressQuotas>),
    /// The next piece of this connection's output is in the page cache.
    Warmed(ConnectionId),
    /// The addresses of a host that is dialed.
    Resolved(ConnectionId, Result<Vec<SocketAddr>, String>),
}

/// A message to the main thread.
#[derive(Debug)]
pub enum Notice {
    Stopped(ActorId),
    Fatal(String),
    /// The node can serve clients.
    Ready,
    /// Other brokers have taken over the partitions that this node led.
    Left,
    Metrics(ActorId, Box<(actor::metrics::Metrics, Traffic)>),
    /// A signal asks for a clean shutdown.
    Stop,
    /// The dynamic configs of this broker have changed. These are all effective configs, including those of its
    /// file.
    Reconfigured(Arc<Properties>),
    /// The quotas for new connections have changed. Their host names are not resolved yet.
    ConnectionQuotas(quota::AddressRates, quota::Windows),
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
    /// While memory is scarce, a connection is closed if its request makes no progress for this long.
    pub stalled_after_us: u64,
    /// The request memory, which all connections of the node share.
    pub request_memory: Arc<RequestMemory>,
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
    epoll: OwnedFd,
    connections: Connections,
    dials: Dials,
    /// The listeners of this thread. The entry of a closed listener is `None`.
    acceptors: Vec<Option<Acceptor>>,
    effects: Vec<Effect>,
    dirty: Vec<ConnectionId>,
    wake_at_us: Option<u64>,
    next_sweep_us: u64,
    scratch: Vec<u8>,
    traffic: Traffic,
    /// The bytes of requests that this thread holds, and those that it has last reported to the node.
    held: HeldBytes,
    reported_held: HeldBytes,
    /// The time when the actor had decided on the current effects.
    decided_us: u64,
    /// Connections that wait for request memory.
    starved: StarvedConnections,
    throttling: throttling::Throttling,
    /// The time when paused listeners accept again.
    resume_accepting_us: Option<u64>,
    /// Limits the actor's log lines.
    actor_log_limiter: LogLimiter,
    /// Limits the log lines about refused and closed connections.
    network_log_limiter: LogLimiter,
    stopped: bool,
}

const MAILBOX: u64 = u64::MAX;
/// Tokens from this value up to `MAILBOX` are listeners.
const LISTENERS: u64 = u64::MAX - (1 << 16);
const SCRATCH: usize = 64 << 10;
/// The largest number of messages that are taken in one turn, so that sockets get their share.
const MAIL_PER_TURN: usize = 4096;

/// Everything that a new `Reactor` needs.
pub struct ReactorOptions<A> {
    pub actor: A,
    /// Effects of creating the actor.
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
        epoll::add(&epoll, options.mailbox.fd(), EventData::new_u64(MAILBOX), EventFlags::IN)?;
        let ReactorOptions {
            actor,
            effects,
            id,
            clock,
            settings,
            file_system,
            disk,
            own,
            mailbox,
            mailboxes,
            notices,
        } = options;
        Ok(Reactor {
            actor,
            id,
            clock,
            settings,
            file_system,
            disk,
            own,
            mailbox,
            mailboxes,
            notices,
            epoll,
            connections: Connections::default(),
            dials: Dials::default(),
            acceptors: Vec::new(),
            effects,
            dirty: Vec::new(),
            wake_at_us: None,
            next_sweep_us: 0,
            scratch: vec![0; SCRATCH],
            traffic: Traffic::default(),
            held: HeldBytes::default(),
            reported_held: HeldBytes::default(),
            decided_us: 0,
            starved: StarvedConnections::default(),
            throttling: throttling::Throttling::default(),
            resume_accepting_us: None,
            actor_log_limiter: LogLimiter::default(),
            network_log_limiter: LogLimiter::default(),
            stopped: false,
        })
    }

    /// Runs until the actor has stopped.
    pub fn run(mut self) -> io::Result<()> {
        let mut events = Vec::with_capacity(1024);
        // The first tick starts the actor.
        self.wake_at_us = Some(0);
        while !self.stopped {
            events.clear();
            let before_us = self.clock.now().monotonic_us;
            let timeout = self.timeout(before_us);
            match epoll::wait(&self.epoll, rustix::buffer::spare_capacity(&mut events), timeout.as_ref()) {
                Ok(_) | Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
            let now = self.clock.now();
            self.traffic.idle_us += now.monotonic_us.saturating_sub(before_us);
            for event in &events {
                self.on_event(now, event.data.u64(), event.flags);
            }
            self.on_time(now);
            self.actor.end_of_turn(now, &mut self.effects);
            while !self.effects.is_empty() || !self.dirty.is_empty() {
                self.run_effects(now);
                // If a socket fails here, the actor is informed and may cause more effects.
                self.flush(now);
            }
            self.report_held();
        }
        Ok(())
    }

    fn timeout(&self, now_us: u64) -> Option<Timespec> {
        let sweep = (!self.connections.is_empty()).then_some(self.next_sweep_us);
        let starved = self.starved.next_recheck(now_us);
        let log_limits = [self.actor_log_limiter.next_due_us(), self.network_log_limiter.next_due_us()];
        let wanted = [self.wake_at_us, sweep, starved, self.resume_accepting_us, self.throttling.due_us];
        let next = wanted.into_iter().chain(log_limits).flatten().min()?;
        let wait_us = next.saturating_sub(now_us);
        Some(Timespec { tv_sec: (wait_us / 1_000_000) as i64, tv_nsec: (wait_us % 1_000_000 * 1000) as _ })
    }

    fn on_event(&mut self, now: Time, token: u64, flags: EventFlags) {
        match token {
            MAILBOX => self.on_mail(now),
            _ if token >= LISTENERS => self.accept(now, (token - LISTENERS) as usize),
            _ => self.on_socket(now, ConnectionId(token), flags),
        }
    }

    fn on_mail(&mut self, now: Time) {
        self.mailbox.reset();
        for taken in 0.. {
            if taken == MAIL_PER_TURN {
                self.mailbox.wake();
                return;
            }
            match self.mailbox.take() {
                None => return,
                Some(Mail::Event(event)) => self.actor.step(now, event, &mut self.effects),
                Some(Mail::Accepted { socket, peer, listener, slot }) => {
                    self.open(now, socket, peer, listener, slot)
                }
                Some(Mail::Listen(acceptors)) => self.listen(acceptors),
                Some(Mail::AddressQuotas(quotas)) => self.throttling.addresses = *quotas,
                Some(Mail::StopListening(listener)) => self.stop_listening(now, listener),
                Some(Mail::Resolved(id, found)) => {
                    let progress = self.dials.on_resolved(id, found, &self.epoll);
                    self.on_dial(now, id, progress);
                }
                Some(Mail::Warmed(id)) => {
                    if let Some(connection) = self.connections.get_mut(id) {
                        connection.warming = false;
                        connection.output.on_warmed();
                        mark_dirty(connection, &mut self.dirty);
                    }
                }
            }
        }
    }
}

fn mark_dirty(connection: &mut TcpConnection, dirty: &mut Vec<ConnectionId>) {
    if !connection.dirty {
        connection.dirty = true;
        dirty.push(connection.id);
    }
}
