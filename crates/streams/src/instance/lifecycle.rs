//! Starts and stops the threads of an instance, and derives its status from theirs.

use std::collections::{BTreeMap, VecDeque};
use std::panic::AssertUnwindSafe;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::oneshot;

use super::Shared;
use crate::metrics::{Metrics, ThreadMetrics};
use crate::signal::lock;
use crate::thread::{self, Control};
use crate::{Error, Panic, Reaction, RunError, Status, global, warnings};

/// The number of the global thread. Stream threads count from 1, as in Kafka.
const GLOBAL: usize = 0;
/// As much stack as a main thread has: a record goes through all processors of a subtopology in nested calls.
const STACK_BYTES: usize = 8 << 20;

pub struct Life {
    status: Status,
    threads: BTreeMap<usize, (Arc<Control>, ThreadMetrics)>,
    failed_threads: u64,
    is_stopping: bool,
    has_failed: bool,
    error: Option<RunError>,
    /// The changes of the status that the listener has not seen yet.
    untold: VecDeque<(Status, Status)>,
    is_telling: bool,
    /// Dropping this ends the background thread.
    background: Option<oneshot::Sender<()>>,
}

impl Life {
    pub fn with_background_thread() -> Result<(Handle, Life), RunError> {
        let (alive, ended) = oneshot::channel();
        let handle = start_runtime("streams-background", async move { _ = ended.await })?;
        let life = Life {
            status: Status::Created,
            threads: BTreeMap::new(),
            failed_threads: 0,
            is_stopping: false,
            has_failed: false,
            error: None,
            untold: VecDeque::new(),
            is_telling: false,
            background: Some(alive),
        };
        Ok((handle, life))
    }

    /// The global thread stops last, because the last commits of the others may read its stores.
    fn stop(&mut self, error: Option<RunError>) {
        self.is_stopping = true;
        self.has_failed |= error.is_some();
        self.error = self.error.take().or(error);
        let first = if self.stream_threads().next().is_some() { GLOBAL + 1 } else { GLOBAL };
        self.threads.range(first..).for_each(|(_, (control, _))| control.stop());
    }

    fn stream_threads(&self) -> impl DoubleEndedIterator<Item = (&usize, &(Arc<Control>, ThreadMetrics))> {
        self.threads.range(GLOBAL + 1..)
    }

    fn derived_status(&self, has_global_stores_ready: bool) -> Status {
        let is_running =
            has_global_stores_ready && self.stream_threads().all(|(_, (_, metrics))| metrics.is_running);
        match (self.is_stopping, self.threads.is_empty(), self.has_failed) {
            _ if self.status.has_ended() => self.status,
            (false, ..) if is_running => Status::Running,
            (false, ..) => Status::Rebalancing,
            (true, false, false) => Status::Stopping,
            (true, false, true) => Status::Failing,
            (true, true, false) => Status::Stopped,
            (true, true, true) => Status::Failed,
        }
    }
}

impl Shared {
    /// Changes the threads, and tells the listener about the new status. The listener runs without the lock, so it may
    /// use the instance; it sees the changes in their order.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut Life) -> T) -> T {
        let mut life = lock(&self.life);
        let result = change(&mut life);
        let (old, new) = (life.status, life.derived_status(self.has_global_stores_ready()));
        if old != new {
            life.status = new;
            life.untold.push_back((old, new));
        }
        if new.has_ended() {
            (*lock(&self.state), life.background) = (None, None);
        }
        if !std::mem::replace(&mut life.is_telling, true) {
            while let Some((old, new)) = life.untold.pop_front() {
                drop(life);
                tracing::info!("{} goes from {old:?} to {new:?}", self.client_id);
                let tell = || self.listeners.status.iter().for_each(|listener| listener(old, new));
                let _ = std::panic::catch_unwind(AssertUnwindSafe(tell));
                life = lock(&self.life);
            }
            life.is_telling = false;
        }
        self.life_changed.notify_all();
        result
    }

    pub(super) fn start_threads(self: &Arc<Self>) {
        let global = (!self.has_global_stores_ready()).then_some(GLOBAL);
        let count = if self.topics.subtopologies.is_empty() { 0 } else { self.settings.threads };
        self.change(|life| {
            if let Err(error) =
                global.into_iter().chain(1..=count).try_for_each(|number| self.start_thread(life, number))
            {
                life.stop(Some(error));
            }
        });
    }

    fn start_thread(self: &Arc<Self>, life: &mut Life, number: usize) -> Result<(), RunError> {
        let control = Arc::new(Control::default());
        let (shared, own) = (Arc::clone(self), Arc::clone(&control));
        spawn(&format!("streams-{number}"), move || {
            let failure = match number {
                GLOBAL => on_own_runtime(global::run(&shared, &own)).err().map(|error| {
                    tracing::error!("The thread of the global stores has failed: {error}");
                    (error, Reaction::StopInstance)
                }),
                _ => thread::run(&shared, number, &own),
            };
            if matches!(failure, Some((_, Reaction::ReplaceThread))) {
                // An error that comes again at once must not keep a core and the brokers busy.
                std::thread::sleep(shared.settings.main.cluster.retry_backoff);
            }
            shared.on_thread_end(number, failure, own.must_stop.load(Ordering::Acquire));
        })?;
        life.threads.insert(
            number,
            (control, ThreadMetrics { name: self.thread_name(number), ..Default::default() }),
        );
        Ok(())
    }

    fn on_thread_end(
        self: &Arc<Self>,
        number: usize,
        failure: Option<(RunError, Reaction)>,
        was_stopped: bool,
    ) {
        self.change(|life| {
            life.threads.remove(&number);
            if life.is_stopping {
                life.stop(None);
            }
            let Some((error, reaction)) = failure else { return };
            life.failed_threads += 1;
            let outcome = match reaction {
                Reaction::ReplaceThread if life.is_stopping => Err(error),
                Reaction::ReplaceThread if was_stopped => Ok(()),
                Reaction::ReplaceThread => self.start_thread(life, number),
                _ => Err(error),
            };
            outcome.unwrap_or_else(|error| life.stop(Some(error)));
        });
    }

    /// Asks the program what to do about a thread's error.
    pub fn react(&self, thread: usize, error: &RunError) -> Reaction {
        tracing::error!("{} has failed: {error}", self.thread_name(thread));
        let decide =
            self.listeners.failure.as_ref().filter(|_| !matches!(error, RunError::ShutdownRequested));
        let decided =
            decide.and_then(|decide| std::panic::catch_unwind(AssertUnwindSafe(|| decide(error))).ok());
        decided.unwrap_or(Reaction::StopInstance)
    }

    pub fn add_thread(self: &Arc<Self>) -> Result<String, RunError> {
        self.change(|life| {
            if life.is_stopping || self.topics.subtopologies.is_empty() {
                return Err(RunError::Lifecycle(
                    "The instance has stopped, or its topology has no tasks.".to_owned(),
                ));
            }
            let number = (1..).find(|number| !life.threads.contains_key(number)).unwrap_or_default();
            self.start_thread(life, number).map(|()| self.thread_name(number))
        })
    }

    pub fn remove_thread(&self) -> Option<String> {
        let (number, control) = self.change(|life| {
            let (number, (control, _)) =
                life.stream_threads().rfind(|(_, (one, _))| !one.must_stop.load(Ordering::Acquire))?;
            control.stop();
            Some((*number, Arc::clone(control)))
        })?;
        self.wait(None, |life| {
            life.threads.get(&number).is_none_or(|(other, _)| !Arc::ptr_eq(other, &control))
        });
        Some(self.thread_name(number))
    }

    pub(super) fn wake_threads(&self) {
        lock(&self.life).threads.values().for_each(|(control, _)| control.link.thread.raise());
    }

    pub fn stop(&self) {
        self.change(|life| life.stop(None));
    }

    /// Ends the instance without waiting for its threads.
    pub fn give_up(&self, error: RunError) {
        self.change(|life| {
            life.stop(Some(error));
            std::mem::take(&mut life.threads).values().for_each(|(control, _)| control.stop());
        });
    }

    fn wait(&self, time_limit: Option<Duration>, is_done: impl Fn(&Life) -> bool) {
        let (life, goes_on) = (lock(&self.life), |life: &mut Life| !is_done(life));
        match time_limit {
            Some(limit) => drop(self.life_changed.wait_timeout_while(life, limit, goes_on)),
            None => drop(self.life_changed.wait_while(life, goes_on).unwrap_or_else(PoisonError::into_inner)),
        }
    }

    /// Waits until the listener has seen a status that `is_awaited` accepts, or the end.
    pub fn wait_for(&self, time_limit: Option<Duration>, is_awaited: impl Fn(Status) -> bool) -> Status {
        self.wait(time_limit, |life| {
            !life.is_telling && (life.status.has_ended() || is_awaited(life.status))
        });
        self.status()
    }

    /// The error that has ended the instance. Only the first caller gets the error itself.
    pub fn outcome(&self) -> Result<(), RunError> {
        let mut life = lock(&self.life);
        let again = life.has_failed.then(|| RunError::Lifecycle("The instance has failed.".to_owned()));
        life.error.take().or(again).map_or(Ok(()), Err)
    }

    pub fn status(&self) -> Status {
        lock(&self.life).status
    }

    pub fn on_metrics(&self, thread: usize, metrics: ThreadMetrics) {
        self.change(|life| life.threads.get_mut(&thread).map(|(_, old)| *old = metrics));
    }

    pub fn metrics(&self) -> Metrics {
        let stores = self.state().map(|state| state.store_sizes()).unwrap_or_default();
        let health = self.health();
        let life = lock(&self.life);
        let threads = life.stream_threads().map(|(_, (_, metrics))| metrics.clone()).collect();
        Metrics { status: life.status, health, threads, failed_threads: life.failed_threads, stores }
    }
}

fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<(), RunError> {
    let thread = std::thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(|| {
        let _printing = warnings::print_by_default();
        work();
    });
    thread.map(drop).map_err(|error| RunError::Lifecycle(format!("Cannot start a thread: {error}")))
}

fn new_runtime() -> Result<Runtime, RunError> {
    let runtime = Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| RunError::Lifecycle(format!("Cannot start a thread's event loop: {error}")))
}

/// Runs `work` on a new runtime on this thread.
pub fn on_own_runtime(work: impl Future<Output = Result<(), RunError>>) -> Result<(), RunError> {
    new_runtime()?.block_on(catching_panics(work))
}

/// Runs `work` on a new thread with a runtime. The result closes when the work has ended.
pub fn spawn_with_runtime(
    name: &str,
    work: impl Future<Output = ()> + Send + 'static,
) -> Result<oneshot::Receiver<()>, RunError> {
    let (alive, ended) = oneshot::channel();
    start_runtime(name, async move {
        work.await;
        drop(alive);
    })?;
    Ok(ended)
}

/// The runtime is created and dropped on its own thread, because the caller may be inside another runtime.
fn start_runtime(name: &str, work: impl Future<Output = ()> + Send + 'static) -> Result<Handle, RunError> {
    let (sender, receiver) = std::sync::mpsc::channel();
    spawn(name, move || match new_runtime() {
        Ok(runtime) => {
            let _ = sender.send(Ok(runtime.handle().clone()));
            runtime.block_on(work);
        }
        Err(error) => drop(sender.send(Err(error))),
    })?;
    receiver.recv().map_err(|error| RunError::Lifecycle(error.to_string()))?
}

/// Turns a panic of the application's code into `RunError::Panic`, also one that a task has caught with its record.
pub async fn catching_panics(work: impl Future<Output = Result<(), RunError>>) -> Result<(), RunError> {
    match AssertUnwindSafe(work).catch_unwind().await {
        Err(payload) => Err(RunError::Panic(Panic::from(payload).message().to_owned())),
        Ok(Err(RunError::Topology(Error::Failed(failed)))) if Panic::has_caused(&*failed.source) => {
            Err(RunError::Panic(failed.to_string()))
        }
        Ok(outcome) => outcome,
    }
}
