//! A thread that runs shards until its pool is retired. With several shards it waits in an epoll instance that contains
//! theirs, and a message between two of them costs no system call.

use std::collections::VecDeque;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};

use super::policy::{OVERLOAD_PERCENT, OVERLOAD_WINDOW_US};
use super::{Pool, Shards};
use crate::runtime::reactor::{Actor, EVENTS_PER_TURN, Notice, Reactor, wait_for_events};

/// Shards that keep sending each other messages get this many turns each before the sockets are polled again.
const TURNS_PER_POLL: usize = 3;
/// The next pool may take the wake-up that tells this thread of its retirement.
const SLEEP_MAX_US: u64 = 5_000_000;

/// What the scheduler sees of a thread. Each has its own cache line.
#[derive(Default)]
#[repr(align(128))]
pub struct Activity {
    busy_us: AtomicU64,
    /// 0 between turns.
    turn_start_us: AtomicU64,
}

impl Activity {
    pub fn take_busy_us(&self) -> u64 {
        self.busy_us.swap(0, Ordering::Relaxed)
    }

    pub fn turn_duration(&self, now_us: u64) -> Duration {
        match self.turn_start_us.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            start_us => Duration::from_micros(now_us.saturating_sub(start_us)),
        }
    }

    fn begin_turn(&self, now_us: u64) {
        self.turn_start_us.store(now_us.max(1), Ordering::Relaxed);
    }

    fn end_turn(&self, duration_us: u64) {
        self.turn_start_us.store(0, Ordering::Relaxed);
        self.busy_us.fetch_add(duration_us, Ordering::Relaxed);
    }
}

/// A shard of this thread.
#[derive(Default)]
struct Member {
    shard: usize,
    is_queued: bool,
    /// How often the shard has moved to the end of the queue since its last turn.
    postponements: usize,
    /// Whether the shard's own epoll instance has events.
    has_events: bool,
    due_us: Option<u64>,
}

pub struct Worker<A> {
    shards: Arc<Shards<A>>,
    pool: Arc<Pool>,
    index: usize,
    /// `None` with a single shard.
    epoll: Option<OwnedFd>,
    members: Vec<Member>,
    /// The indexes of the members that have work.
    queue: VecDeque<usize>,
    window_start_us: u64,
    window_busy_us: u64,
}

impl<A: Actor> Worker<A> {
    pub fn new(shards: Arc<Shards<A>>, pool: Arc<Pool>, index: usize) -> io::Result<Worker<A>> {
        let own = (index..shards.limits.shards).step_by(pool.threads.len());
        let members: Vec<_> = own.map(|shard| Member { shard, ..Member::default() }).collect();
        let epoll = (members.len() > 1).then(|| epoll::create(CreateFlags::CLOEXEC)).transpose()?;
        let queue = VecDeque::new();
        Ok(Worker { shards, pool, index, epoll, members, queue, window_start_us: 0, window_busy_us: 0 })
    }

    pub fn run(mut self) {
        let shards = Arc::clone(&self.shards);
        // Waiting for a shard that an earlier thread is blocked in counts as a turn.
        self.activity().begin_turn(shards.clock.now().monotonic_us);
        let result = match self.epoll.take() {
            Some(epoll) => self.run_several(&shards, &epoll),
            None => self.run_one(&shards),
        };
        self.activity().end_turn(0);
        // This thread has queued messages without waking their receivers.
        for member in &self.members {
            shards.mailboxes[member.shard].wake();
        }
        if let Err(error) = result {
            let _ = shards.notices.send(Notice::Fatal(format!("shard-{}: {error}", self.index)));
        }
    }

    fn activity(&self) -> &Activity {
        &self.pool.threads[self.index]
    }

    fn is_retired(&self) -> bool {
        self.pool.is_retired.load(Ordering::SeqCst)
    }

    /// The check follows the lock, so no turn of this thread comes after the first one of its successor.
    fn lock<'a>(&self, shards: &'a Shards<A>, member: usize) -> Option<MutexGuard<'a, Option<Reactor<A>>>> {
        // A successor with a single shard never releases the lock, so this thread must not block on it.
        let reactor = &shards.reactors[self.members[member].shard];
        let mut backoff = Duration::from_micros(50);
        loop {
            let guard = reactor.try_lock().ok();
            if self.is_retired() {
                return None;
            }
            if guard.is_some() {
                return guard;
            }
            std::thread::sleep(backoff);
            backoff = (backoff * 2).min(Duration::from_millis(2));
        }
    }

    fn run_one(&self, shards: &Shards<A>) -> io::Result<()> {
        let Some(mut guard) = self.lock(shards, 0) else { return Ok(()) };
        let Some(reactor) = guard.as_mut() else { return Ok(()) };
        reactor.move_to_this_thread(None);
        self.activity().end_turn(0);
        let mut events = Vec::with_capacity(EVENTS_PER_TURN);
        while !self.is_retired() && !reactor.has_stopped() {
            reactor.wait(&mut events)?;
            let now = shards.clock.now();
            self.activity().begin_turn(now.monotonic_us);
            let end_us = reactor.turn(now, &mut events).monotonic_us;
            self.activity().end_turn(end_us - now.monotonic_us);
        }
        drop_if_stopped(shards, &mut guard);
        Ok(())
    }

    fn run_several(&mut self, shards: &Shards<A>, epoll: &OwnedFd) -> io::Result<()> {
        for member in 0..self.members.len() {
            let Some(mut guard) = self.lock(shards, member) else { return Ok(()) };
            let Some(reactor) = guard.as_mut() else { continue };
            reactor.move_to_this_thread(Some(self.pool.threads.len()));
            epoll::add(epoll, reactor.epoll(), EventData::new_u64(member as u64), EventFlags::IN)?;
            self.enqueue(member);
        }
        let mut events = Vec::with_capacity(EVENTS_PER_TURN);
        while shards.running.load(Ordering::Relaxed) > 0 {
            let now_us = self.run_turns(shards, &mut events)?;
            if self.is_retired() {
                break;
            }
            let due_us = self.members.iter().filter_map(|member| member.due_us).min().unwrap_or(u64::MAX);
            let timeout_us = if self.queue.is_empty() { due_us.saturating_sub(now_us) } else { 0 };
            wait_for_events(epoll, &mut events, Some(timeout_us.min(SLEEP_MAX_US)))?;
            for event in events.drain(..) {
                let member = event.data.u64() as usize;
                self.members[member].has_events = true;
                self.enqueue(member);
            }
        }
        Ok(())
    }

    fn enqueue(&mut self, member: usize) {
        if !std::mem::replace(&mut self.members[member].is_queued, true) {
            self.queue.push_back(member);
        }
    }

    /// The shards in the queue are likely to have messages for the same receiver, which then needs only one turn, and
    /// sends a consumer only one response.
    fn enqueue_last(&mut self, member: usize) {
        let postponements_max = self.members.len();
        let receiver = &mut self.members[member];
        if receiver.is_queued && receiver.postponements < postponements_max {
            receiver.postponements += 1;
            receiver.is_queued = false;
            self.queue.retain(|queued| *queued != member);
        }
        self.enqueue(member);
    }

    /// Returns the time at which the last turn has ended.
    fn run_turns(&mut self, shards: &Shards<A>, events: &mut Vec<epoll::Event>) -> io::Result<u64> {
        let mut now = shards.clock.now();
        for member in 0..self.members.len() {
            if self.members[member].due_us.is_some_and(|due_us| due_us <= now.monotonic_us) {
                self.enqueue(member);
            }
        }
        self.activity().end_turn(0);
        for _ in 0..TURNS_PER_POLL * self.members.len() {
            let Some(member) = self.queue.pop_front() else { break };
            self.members[member].is_queued = false;
            self.members[member].postponements = 0;
            self.members[member].due_us = None;
            let Some(mut guard) = self.lock(shards, member) else { break };
            let Some(reactor) = guard.as_mut() else { continue };
            if std::mem::take(&mut self.members[member].has_events) {
                wait_for_events(reactor.epoll(), events, Some(0))?;
                // An actor may compare the time of a request with that of earlier events on other threads.
                now = shards.clock.now();
            }
            let start_us = now.monotonic_us;
            self.activity().begin_turn(start_us);
            now = reactor.turn(now, events);
            self.members[member].due_us = reactor.prepare_to_sleep();
            for shard in reactor.take_receivers_on_this_thread() {
                self.enqueue_last(shard / self.pool.threads.len());
            }
            drop_if_stopped(shards, &mut guard);
            self.count_turn(start_us, now.monotonic_us);
        }
        Ok(now.monotonic_us)
    }

    /// Asks for more threads when this one is overloaded.
    fn count_turn(&mut self, start_us: u64, end_us: u64) {
        self.activity().end_turn(end_us - start_us);
        // A long sleep must not hide the beginning of a burst.
        if start_us - self.window_start_us >= OVERLOAD_WINDOW_US {
            self.window_start_us = start_us;
            self.window_busy_us = 0;
        }
        self.window_busy_us += end_us - start_us;
        let is_overloaded = self.window_busy_us * 100 >= OVERLOAD_WINDOW_US * OVERLOAD_PERCENT;
        if is_overloaded && self.pool.threads.len() < self.shards.limits.cores {
            self.window_busy_us = 0;
            self.pool.is_overloaded.store(true, Ordering::Relaxed);
            self.shards.scheduler.unpark();
        }
    }
}

/// Dropping a reactor closes its sockets and its epoll instance.
fn drop_if_stopped<A: Actor>(shards: &Shards<A>, reactor: &mut Option<Reactor<A>>) {
    if reactor.as_ref().is_some_and(Reactor::has_stopped) {
        *reactor = None;
        shards.running.fetch_sub(1, Ordering::SeqCst);
        shards.scheduler.unpark();
    }
}
