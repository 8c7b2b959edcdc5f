//! A stream thread. It has its own tokio runtime, connections, producer and group member, and runs this loop:
//!
//! follow the group -> open and restore tasks -> process -> write -> commit -> wait if there was nothing to do.
//!
//! Each step does a bounded amount of work, so tasks that restore or move do not stop the others.
//!
//! `tasks` opens the stores of new tasks, and `restoring` replays each changelog from the store's checkpoint.
//! Standby tasks stay in that step. A running task takes the input with the lowest timestamp first. Its
//! writes to a store stay in memory and yield changelog records, which `writer` encodes with the output and
//! `sender` produces. A store reaches the disk only after a commit (`commit`), so it is never ahead of the
//! last one.

mod commit;
mod offsets;
mod refusals;
mod restoring;
mod sender;
mod tasks;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::raw::{GroupOffsets, PartitionReader};
use client::{Cluster, TopicPartition, boxed};

use self::tasks::Slot;
pub use self::tasks::feed;
use self::writer::Writer;
use crate::instance::{Shared, catching_panics, on_own_runtime};
use crate::member::{self, Link};
use crate::metrics::ThreadMetrics;
use crate::rules::commits::{Commits, Failed};
use crate::rules::handover::{Assignment, Change, Ending};
use crate::rules::millis;
use crate::signal::{Pending, now_ms, wall_ms};
use crate::{Reaction, RunError, TaskId};

/// The shortest time between two updates of a thread's metrics.
const PUBLISH_INTERVAL_MS: i64 = 100;
/// How long a thread that ends waits for its member to leave the group.
const LEAVE_TIME_MAX: Duration = Duration::from_secs(5);

/// How the instance reaches a thread.
#[derive(Debug, Default)]
pub struct Control {
    pub link: Arc<Link>,
    pub must_stop: AtomicBool,
}

impl Control {
    pub fn stop(&self) {
        self.must_stop.store(true, Ordering::Release);
        self.link.thread.raise();
    }
}

/// Why a step of the loop has not finished.
enum Trouble {
    /// `Commits` knows a remedy.
    Commit(Failed, client::Error),
    Fatal(RunError),
}

impl<E: Into<RunError>> From<E> for Trouble {
    fn from(error: E) -> Trouble {
        Trouble::Fatal(error.into())
    }
}

struct Thread {
    shared: Arc<Shared>,
    number: usize,
    link: Arc<Link>,
    /// For lookups, which must not wait behind fetches.
    cluster: Cluster,
    /// For the offsets of changelogs. Their reader shares its metadata, and so reads from the leader that gave the end.
    of_restore: Cluster,
    offsets: Arc<GroupOffsets>,
    inputs: PartitionReader,
    changelogs: PartitionReader,
    /// Created when the first active task is assigned, and again after a failure.
    writer: Option<Box<Writer>>,
    has_assignment: bool,
    slots: BTreeMap<TaskId, Slot>,
    commits: Commits,
    /// The committed offsets of repartition topics below which records can be deleted.
    purgeable: BTreeMap<TopicPartition, i64>,
    purging: Option<Pending<()>>,
    purge_at_ms: i64,
    checkpoint_at_ms: i64,
    metrics: ThreadMetrics,
    publish_at_ms: i64,
}

/// Runs a stream thread until it is stopped or fails. Returns the error, and what the application wants done about it.
pub fn run(shared: &Arc<Shared>, number: usize, control: &Control) -> Option<(RunError, Reaction)> {
    let (mut member, mut failure) = (None, None);
    let outcome = on_own_runtime(async {
        let mut thread = Thread::new(shared, number, &control.link);
        while !shared.has_global_stores_ready() && !control.must_stop.load(Ordering::Acquire) {
            control.link.thread.wait_until(i64::MAX).await;
        }
        control.link.handover().alive_at_ms = now_ms();
        let cluster = Cluster::new(shared.client_of(&shared.settings.main.cluster, number, "consumer"));
        let running =
            member::run(Arc::clone(shared), Arc::clone(&control.link), shared.profile_of(number), cluster);
        let (ended, end) = std::sync::mpsc::channel::<()>();
        shared.background.spawn(boxed(async move { drop((running.await, ended)) }));
        member = Some(end);
        failure = catching_panics(thread.run(control)).await.err();
        thread.close().await;
        Ok(())
    });
    let failure = failure.or(outcome.err()).map(|error| {
        let reaction = shared.react(number, &error);
        (error, reaction)
    });
    let is_for_all = matches!(failure, Some((_, Reaction::StopApplication)));
    control.link.tell(|handover| {
        handover.ending = Some(if is_for_all { Ending::ShutDownApplication } else { Ending::Leave })
    });
    // If the coordinator does not answer, it removes the member when its session expires.
    let time_limit = if is_for_all { shared.settings.main.cluster.request_timeout } else { LEAVE_TIME_MAX };
    member.map(|end| end.recv_timeout(time_limit));
    failure
}

impl Thread {
    fn new(shared: &Arc<Shared>, number: usize, link: &Arc<Link>) -> Thread {
        let settings = &shared.settings;
        let cluster = Cluster::new(shared.client_of(&settings.main.cluster, number, "consumer"));
        let of_restore =
            Cluster::new(shared.client_of(&settings.restore.cluster, number, "restore-consumer"));
        let (now, backoff_ms) = (now_ms(), millis(cluster.config().retry_backoff));
        Thread {
            shared: Arc::clone(shared),
            number,
            link: Arc::clone(link),
            offsets: Arc::new(GroupOffsets::new(cluster.clone(), &settings.application_id)),
            inputs: PartitionReader::new(&cluster, settings.main.config.clone()),
            changelogs: PartitionReader::new(&of_restore, settings.restore.config.clone()),
            cluster,
            of_restore,
            writer: None,
            has_assignment: false,
            slots: BTreeMap::new(),
            commits: Commits::new(now, settings.commit_interval_ms, backoff_ms, settings.task_timeout_ms),
            purgeable: BTreeMap::new(),
            purging: None,
            purge_at_ms: now.saturating_add(settings.purge_interval_ms),
            checkpoint_at_ms: now,
            metrics: ThreadMetrics { name: shared.thread_name(number), ..Default::default() },
            publish_at_ms: now,
        }
    }

    async fn run(&mut self, control: &Control) -> Result<(), RunError> {
        loop {
            let failure = self.link.handover().failure.take();
            if failure.is_some() || control.must_stop.load(Ordering::Acquire) {
                let finished = self.finish().await;
                return failure.map_or(finished, |error| Err(error.into()));
            }
            match self.round().await {
                Ok(true) => tokio::task::yield_now().await,
                Ok(false) => self.wait().await,
                Err(trouble) => self.recover(trouble).await?,
            }
        }
    }

    /// One pass of the loop. Returns whether there may be more to do at once.
    async fn round(&mut self) -> Result<bool, Trouble> {
        let mut is_busy = self.follow_group().await?;
        is_busy |= self.advance_tasks()?;
        is_busy |= self.restore()?;
        is_busy |= self.process().await?;
        if let Some(writer) = &mut self.writer {
            writer.check()?;
            writer.hand_over_due(now_ms(), !is_busy);
        }
        is_busy |= self.commit_if_due().await?;
        self.purge();
        self.publish();
        Ok(is_busy)
    }

    async fn follow_group(&mut self) -> Result<bool, RunError> {
        let (change, hosts) = {
            let mut handover = self.link.handover();
            handover.alive_at_ms = now_ms();
            (handover.take_change(), handover.hosts.take())
        };
        hosts.into_iter().for_each(|hosts| self.shared.on_hosts(hosts));
        match change {
            None => return Ok(false),
            Some(Change::Assign(assignment)) => self.assign(assignment).await?,
            Some(Change::Lose) => {
                tracing::warn!(
                    "{} is no longer in its group. It drops its tasks and joins again.",
                    self.metrics.name
                );
                self.start_over().await;
                self.assign(Assignment::default()).await?;
                self.has_assignment = false;
            }
        }
        self.link.tell(|handover| handover.on_applied());
        self.publish_at_ms = i64::MIN;
        Ok(true)
    }

    async fn wait(&mut self) {
        let now = now_ms();
        let running = || self.slots.values().filter_map(Slot::running).filter(|_| !self.is_held_up());
        let of_tasks = running()
            .filter_map(|task| task.next_deadline())
            .min()
            .map(|wall| now.saturating_add(wall.saturating_sub(wall_ms())));
        let of_commit = self
            .slots
            .values()
            .filter_map(Slot::running)
            .any(|task| task.needs_commit())
            .then(|| self.commits.due_ms());
        let of_writer = self.writer.as_deref().and_then(Writer::due_ms);
        let latest = now.saturating_add(
            self.shared
                .settings
                .poll_ms
                .clamp(1, i64::from(self.shared.profile.rebalance_timeout_ms / 2).max(1)),
        );
        let until = [of_tasks, of_commit, of_writer].into_iter().flatten().fold(latest, i64::min);
        tokio::select! {
            () = self.link.thread.wait_until(until) => {}
            () = self.inputs.wait() => {}
            () = self.changelogs.wait() => {}
        }
        self.metrics.idle_ms += (now_ms() - now).unsigned_abs();
    }

    /// Drops what is not committed. Without transactions the last records are still sent: they may be dead letters.
    async fn close(mut self) {
        if let Some(writer) = self.writer.as_mut().filter(|_| !self.shared.settings.is_exactly_once()) {
            writer.hand_over();
        }
        self.start_over().await;
    }

    fn publish(&mut self) {
        let is_stable = {
            let handover = self.link.handover();
            handover.is_stable && handover.is_settled()
        };
        let is_running = is_stable && self.has_assignment && self.slots.values().all(Slot::is_ready);
        if now_ms() < self.publish_at_ms && is_running == self.metrics.is_running {
            return;
        }
        self.publish_at_ms = now_ms() + PUBLISH_INTERVAL_MS;
        let (records, bytes) = self.writer.as_deref_mut().map_or((0, 0), Writer::take_totals);
        self.metrics.records_produced += records;
        self.metrics.bytes_produced += bytes;
        self.metrics.is_running = is_running;
        let tasks =
            self.slots.iter().map(|(id, slot)| slot.status(*id, &self.inputs, &self.changelogs)).collect();
        self.shared.on_metrics(self.number, ThreadMetrics { tasks, ..self.metrics.clone() });
    }
}
