//! The thread on which all consumers of the process talk to their group coordinators. An application may block its own
//! runtime for longer than a session lasts, so the heartbeats and their connections must not run there.
//!
//! Each task here has a companion on the application's runtime. The companion passes the task's warnings to
//! `ClientConfig::warn`, which may block or use thread-local state, and aborts the task when that runtime shuts down.

use std::io;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll};

use tokio::runtime::{Builder, Handle};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinError, JoinHandle};

use crate::boxed::{BoxFuture, boxed};
use crate::{Cluster, Error};

/// The most warnings of one task that wait for a blocked runtime. Retries repeat them, so further ones are dropped.
const WARNINGS_MAX: usize = 32;

tokio::task_local! {
    static WARNINGS: mpsc::Sender<String>;
}

/// Starts a task that runs until it ends, is aborted, or the current runtime shuts down. Warnings go to `cluster`'s
/// callback. The task itself must use a handle from `Cluster::for_group` or `Cluster::for_share_groups`.
pub fn spawn<T: Send + 'static>(
    cluster: &Cluster,
    work: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    spawn_from(&Handle::current(), cluster, boxed(work))
}

/// Like `spawn`, for a caller that may be outside of the application's runtime.
pub fn spawn_from<T: Send + 'static>(
    application: &Handle,
    cluster: &Cluster,
    work: BoxFuture<'static, T>,
) -> JoinHandle<T> {
    let warn = cluster.config().warn;
    let runtime = runtime().unwrap_or_else(|error| {
        warn(&format!("The heartbeat thread could not start, so blocking work can cost a consumer its membership: {error}"));
        application.clone()
    });
    let (sender, warnings) = mpsc::channel(WARNINGS_MAX);
    let task = runtime.spawn(boxed(WARNINGS.scope(sender, work)));
    let companion = Companion { task: task.abort_handle(), warnings, warn };
    application.spawn(boxed(companion.run()));
    task
}

/// Makes a request in the background and waits for it. Dropping the future aborts the request.
pub async fn call<T: Send + 'static>(
    cluster: &Cluster,
    request: impl Future<Output = Result<T, Error>> + Send + 'static,
) -> Result<T, Error> {
    Task(spawn(cluster, request)).await.map_err(|error| Error::Disconnected(error.to_string().into()))?
}

/// `ClientConfig::warn` for the tasks of `spawn`.
pub fn warn(text: &str) {
    if WARNINGS.try_with(|sender| drop(sender.try_send(text.to_owned()))).is_err() {
        crate::warnings::log(text);
    }
}

/// For a warning that cannot wait for the application's runtime. The callback gets a thread of its own, because it may
/// block or panic.
pub fn warn_at_once(warn: fn(&str), text: String) {
    tokio::task::spawn_blocking(move || warn(&text));
}

/// Starts the thread at the first call. It then stays for the life of the process.
fn runtime() -> io::Result<Handle> {
    static RUNTIME: Mutex<Option<(u32, Handle)>> = Mutex::new(None);
    let mut started = RUNTIME.lock().unwrap_or_else(PoisonError::into_inner);
    let process_id = std::process::id();
    if let Some((owner, handle)) = &*started
        && *owner == process_id
    {
        return Ok(handle.clone());
    }
    // A forked child inherits the handle without its thread. A drop could touch what it shares with the parent.
    std::mem::forget(started.take());
    let (sender, receiver) = std::sync::mpsc::channel();
    // The thread builds its runtime itself, because an async caller could not drop one after a failure.
    let run = move || match Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => {
            let _ = sender.send(Ok(runtime.handle().clone()));
            runtime.block_on(std::future::pending::<()>());
        }
        Err(error) => drop(sender.send(Err(error))),
    };
    std::thread::Builder::new().name("kafka-heartbeat".to_owned()).spawn(run)?;
    let handle = receiver.recv().map_err(io::Error::other)??;
    *started = Some((process_id, handle.clone()));
    Ok(handle)
}

struct Companion {
    task: AbortHandle,
    warnings: mpsc::Receiver<String>,
    warn: fn(&str),
}

impl Companion {
    /// Ends with the task, which owns the sender.
    async fn run(mut self) {
        while let Some(text) = self.warnings.recv().await {
            (self.warn)(&text);
        }
    }
}

impl Drop for Companion {
    fn drop(&mut self) {
        self.task.abort();
        // The program may be exiting right after a failed commit.
        while !std::thread::panicking()
            && let Ok(text) = self.warnings.try_recv()
        {
            (self.warn)(&text);
        }
    }
}

/// A task that is aborted when this is dropped.
#[derive(Debug)]
pub struct Task<T>(pub JoinHandle<T>);

impl<T> Task<T> {
    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl<T> Future for Task<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context)
    }
}

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
