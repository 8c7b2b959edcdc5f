//! Runs the shards on as few threads as their load allows (decision 0036). With `n` threads, shard `i` runs on thread
//! `i % n`. To change `n`, the scheduler replaces all threads, so one that is blocked keeps only the shard that it is in.

mod policy;
#[cfg(test)]
mod tests;
mod worker;

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::{self, Thread};
use std::time::Duration;

use self::policy::{Limits, Sample};
use self::worker::{Activity, Worker};
use crate::network::mailboxes::Mail;
use crate::runtime::reactor::{Actor, Notice, Reactor};
use crate::system::clock::Clock;
use crate::system::mailbox::Sender;

/// A turn that takes longer no longer holds up the other shards of its thread.
const STALL: Duration = Duration::from_millis(100);
/// How long the load must be low before the shards move to fewer threads.
const PERIOD_US: u64 = 2_000_000;

/// What the scheduler and all its threads share.
struct Shards<A> {
    /// Locked by the thread that runs the shard. `None` once the shard has stopped.
    reactors: Vec<Mutex<Option<Reactor<A>>>>,
    mailboxes: Vec<Sender<Mail>>,
    running: AtomicUsize,
    limits: Limits,
    clock: Clock,
    scheduler: Thread,
    notices: mpsc::Sender<Notice>,
}

/// The threads that run the shards until the next change.
struct Pool {
    threads: Vec<Activity>,
    is_overloaded: AtomicBool,
    is_retired: AtomicBool,
}

/// Returns when all shards have stopped.
pub fn run<A: Actor + Send + 'static>(reactors: Vec<Reactor<A>>, cores: usize) -> io::Result<()> {
    let Some(first) = reactors.first() else { return Ok(()) };
    let clock = first.clock;
    let limits = Limits { shards: reactors.len(), cores: cores.min(reactors.len()) };
    let shards = Arc::new(Shards {
        mailboxes: first.mailboxes.shards.clone(),
        notices: first.notices.clone(),
        running: AtomicUsize::new(limits.shards),
        reactors: reactors.into_iter().map(|reactor| Mutex::new(Some(reactor))).collect(),
        limits,
        clock,
        scheduler: thread::current(),
    });
    // The shards begin by opening their logs, which is worth all cores.
    let mut pool = start_pool(&shards, limits.cores, None)?;
    let mut period_start_us = clock.now().monotonic_us;
    let mut retry_at_us = None;
    while shards.running.load(Ordering::SeqCst) > 0 {
        thread::park_timeout(STALL);
        let now_us = clock.now().monotonic_us;
        let Some(sample) = pool.sample(now_us, now_us - period_start_us) else { continue };
        period_start_us = now_us;
        let wanted = policy::threads_for(limits, &sample);
        if wanted == pool.threads.len() || retry_at_us.is_some_and(|at_us| now_us < at_us) {
            continue;
        }
        match start_pool(&shards, wanted, Some(&pool)) {
            Ok(started) => {
                pool = started;
                retry_at_us = None;
                tracing::debug!("the shards now run on {}", text::plural(wanted, "thread"));
            }
            Err(error) => {
                // An attempt takes all threads that are left for a moment, so it must be rare.
                if retry_at_us.replace(now_us + PERIOD_US).is_some() {
                    continue;
                }
                tracing::warn!(
                    "cannot adapt the number of threads to the load: {error}. Raise the limits for threads and open files"
                );
            }
        }
    }
    Ok(())
}

/// After an error, the `previous` pool goes on.
fn start_pool<A: Actor + Send + 'static>(
    shards: &Arc<Shards<A>>,
    count: usize,
    previous: Option<&Pool>,
) -> io::Result<Arc<Pool>> {
    let pool = Arc::new(Pool {
        threads: (0..count).map(|_| Activity::default()).collect(),
        is_overloaded: AtomicBool::new(false),
        is_retired: AtomicBool::new(false),
    });
    let mut starts = Vec::with_capacity(count);
    for index in 0..count {
        let worker = Worker::new(Arc::clone(shards), Arc::clone(&pool), index)?;
        let (start, started) = mpsc::channel();
        thread::Builder::new().name(format!("shard-{index}")).spawn(move || {
            if started.recv().is_ok() {
                worker.run();
            }
        })?;
        starts.push(start);
    }
    if let Some(previous) = previous {
        previous.is_retired.store(true, Ordering::SeqCst);
        for mailbox in &shards.mailboxes {
            mailbox.wake();
        }
    }
    for start in starts {
        let _ = start.send(());
    }
    Ok(pool)
}

impl Pool {
    /// Ends the period that has lasted `elapsed_us`, if there is something to decide.
    fn sample(&self, now_us: u64, elapsed_us: u64) -> Option<Sample> {
        let is_stalled = self.threads.iter().any(|thread| thread.turn_duration(now_us) >= STALL);
        let is_overloaded = self.is_overloaded.swap(false, Ordering::Relaxed);
        if !is_stalled && !is_overloaded && elapsed_us < PERIOD_US {
            return None;
        }
        let busy = self.threads.iter().map(|thread| thread.take_busy_us() as f64 / elapsed_us.max(1) as f64);
        Some(Sample { busy: busy.collect(), is_stalled, is_overloaded })
    }
}
