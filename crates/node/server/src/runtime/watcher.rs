//! A thread that watches the actors' threads, because a blocked thread cannot report itself (decision 0020). It pings
//! them, tells the quorum which shards are late, and closes the clients' connections of a stalled node. It runs only
//! while the cluster has other nodes.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use actor::event::{ActorId, Event, Watch};

use crate::network::client_sockets;
use crate::network::mailboxes::{Mail, Mailboxes};
use crate::system::clock::{Clock, ThreadClock};

#[derive(Clone, Copy, Debug, Default)]
pub struct Timeouts {
    /// `barnabas.early.fencing.timeout.ms`
    pub early_fencing_ms: u64,
    /// `broker.session.timeout.ms`
    pub session_ms: u64,
}

enum Order {
    Watch(Watch),
    ClientPort(u16),
}

/// The main thread's handle. The watcher ends when it is dropped.
pub struct Watcher {
    orders: mpsc::Sender<Order>,
    unstarted: Option<Box<WatcherThread>>,
}

impl Watcher {
    /// `threads` are those of `mailboxes.actors()`.
    pub fn new(
        mailboxes: &Mailboxes,
        threads: Vec<ThreadClock>,
        clock: Clock,
        timeouts: Timeouts,
    ) -> Watcher {
        let (orders, inbox) = mpsc::channel();
        let watched = mailboxes.actors().zip(threads).map(|(id, thread)| Watched::new(id, thread));
        let thread = WatcherThread {
            inbox,
            mailboxes: mailboxes.clone(),
            clock,
            timeouts,
            watched: watched.collect(),
            watch: Watch::Off,
            client_ports: BTreeSet::new(),
            is_releasing: false,
        };
        Watcher { orders, unstarted: Some(Box::new(thread)) }
    }

    pub fn set(&mut self, watch: Watch) -> io::Result<()> {
        if let Some(thread) = self.unstarted.take_if(|_| watch != Watch::Off) {
            thread::Builder::new().name("watcher".to_owned()).stack_size(256 << 10).spawn(|| thread.run())?;
        }
        let _ = self.orders.send(Order::Watch(watch));
        Ok(())
    }

    pub fn add_client_port(&self, port: u16) {
        let _ = self.orders.send(Order::ClientPort(port));
    }
}

/// One actor's thread. Its delays grow by at most two intervals per round, so that a pause of the whole process is no stall.
struct Watched {
    id: ActorId,
    thread_clock: ThreadClock,
    processor_time: Option<(i64, i64)>,
    /// The thread stores the time at which it takes the ping; 0 until then.
    answered_us: Arc<AtomicU64>,
    asked_us: Option<u64>,
    waited_ms: u64,
    /// The last part of `waited_ms`, in which the thread has not run.
    blocked_ms: u64,
    was_late: bool,
}

impl Watched {
    fn new(id: ActorId, thread_clock: ThreadClock) -> Watched {
        Watched {
            id,
            thread_clock,
            processor_time: None,
            answered_us: Arc::default(),
            asked_us: None,
            waited_ms: 0,
            blocked_ms: 0,
            was_late: false,
        }
    }

    /// Returns how long the last ping has waited, and whether it has been answered.
    fn update(&mut self, elapsed_ms: u64) -> (u64, bool) {
        let before = std::mem::replace(&mut self.processor_time, self.thread_clock.read());
        let Some(asked_us) = self.asked_us else { return (0, true) };
        self.waited_ms += elapsed_ms;
        match self.answered_us.swap(0, Ordering::Relaxed) {
            0 => {
                let has_run = before != self.processor_time || before.is_none();
                self.blocked_ms = if has_run { 0 } else { self.blocked_ms + elapsed_ms };
                (self.waited_ms, false)
            }
            answered_us => {
                self.blocked_ms = 0;
                ((answered_us.saturating_sub(asked_us) / 1000).min(std::mem::take(&mut self.waited_ms)), true)
            }
        }
    }
}

struct WatcherThread {
    inbox: mpsc::Receiver<Order>,
    mailboxes: Mailboxes,
    clock: Clock,
    timeouts: Timeouts,
    watched: Vec<Watched>,
    watch: Watch,
    client_ports: BTreeSet<u16>,
    is_releasing: bool,
}

impl WatcherThread {
    fn run(mut self) {
        let interval_us = (self.timeouts.early_fencing_ms * 200).max(1000);
        let mut last_us = self.clock.now().monotonic_us;
        loop {
            let wait_us = (last_us + interval_us).saturating_sub(self.clock.now().monotonic_us);
            let wait = if self.watch == Watch::Off { Duration::MAX } else { Duration::from_micros(wait_us) };
            match self.inbox.recv_timeout(wait) {
                Ok(Order::ClientPort(port)) => drop(self.client_ports.insert(port)),
                Ok(Order::Watch(watch)) => self.watch = watch,
                Err(mpsc::RecvTimeoutError::Disconnected) => return,
                Err(mpsc::RecvTimeoutError::Timeout) => {
                    let now_us = self.clock.now().monotonic_us;
                    self.ping_all(now_us, (now_us - last_us).min(2 * interval_us) / 1000);
                    self.release_clients_if_stalled();
                    last_us = now_us;
                }
            }
        }
    }

    fn ping_all(&mut self, now_us: u64, elapsed_ms: u64) {
        for watched in &mut self.watched {
            let (waited_ms, is_answered) = watched.update(elapsed_ms);
            if is_answered {
                watched.asked_us = Some(now_us);
                self.mailboxes.post(watched.id, Mail::Ping(Arc::clone(&watched.answered_us)));
            }
            let ActorId::Shard(shard) = watched.id else { continue };
            // Short delays are not worth waking the quorum for.
            let is_late = waited_ms > self.timeouts.early_fencing_ms / 50;
            if std::mem::replace(&mut watched.was_late, is_late) || is_late {
                let waited_ms = if is_late { waited_ms as i64 } else { 0 };
                let event = Event::ShardDelay { shard, waited_ms, blocked_ms: watched.blocked_ms as i64 };
                self.mailboxes.post(ActorId::Quorum, Mail::Event(event));
            }
        }
    }

    /// Whether the clients are better off elsewhere, although the quorum has not said so.
    fn is_hung(&self) -> bool {
        let Some((quorum, shards)) = self.watched.split_last() else { return false };
        let Timeouts { early_fencing_ms, session_ms } = self.timeouts;
        let shard_ms = shards.iter().map(|shard| shard.blocked_ms).max().unwrap_or(0);
        // A blocked quorum sends no heartbeats, so its node is fenced without knowing it: early if a shard does not answer
        // the controller's probe, and otherwise when the session ends.
        quorum.blocked_ms >= 2 * early_fencing_ms
            && (shard_ms >= 2 * early_fencing_ms || quorum.blocked_ms >= session_ms)
    }

    fn release_clients_if_stalled(&mut self) {
        let releases = self.watch == Watch::ReleaseClients || self.is_hung();
        let begins = !std::mem::replace(&mut self.is_releasing, releases);
        if !releases {
            return;
        }
        // The sockets come first, because the log may be on the disk that hangs.
        match client_sockets::shut_down(&self.client_ports) {
            Ok(count) if begins => tracing::warn!(
                "this node is stalled, so it has closed its {count} client connections and closes new ones until it works again"
            ),
            Err(error) if begins => {
                tracing::warn!("this node is stalled, but cannot close its client connections: {error}");
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use super::*;

    /// The delays of a thread that answers no ping, after five rounds of 200 ms.
    fn delays(spins: bool) -> (u64, u64) {
        let stop = Arc::new(AtomicBool::new(false));
        let stops = Arc::clone(&stop);
        let clock = ThreadClock::default();
        let followed = clock.clone();
        let thread = thread::spawn(move || {
            followed.follow_this_thread();
            while !stops.load(Ordering::SeqCst) {
                if !spins {
                    thread::park();
                }
            }
        });
        let mut watched = Watched::new(ActorId::Quorum, clock.clone());
        watched.asked_us = Some(1);
        let mut rounds = 0;
        while rounds < 5 || (!spins && watched.blocked_ms < 1000) {
            while spins && clock.read() == watched.processor_time {
                thread::yield_now();
            }
            thread::sleep(Duration::from_millis(2));
            assert!(!watched.update(200).1);
            rounds += 1;
            assert!(rounds < 5000, "a parked thread uses the processor");
        }
        stop.store(true, Ordering::SeqCst);
        thread.thread().unpark();
        thread.join().unwrap();
        (watched.waited_ms.min(1000), watched.blocked_ms)
    }

    #[test]
    fn a_busy_thread_is_late_and_a_waiting_one_is_blocked() {
        assert_eq!(delays(true), (1000, 0));
        assert_eq!(delays(false), (1000, 1000));
    }
}
