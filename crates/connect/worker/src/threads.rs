//! Threads with runtimes of their own. The code of plugins runs only on these.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::LocalSet;

use crate::panics::{OnPanic, Panic};
use crate::{Error, lock};

/// The time limit of a request. Kafka's REST API gives up after 90 seconds.
pub const REQUEST_TIME_MAX: Duration = Duration::from_secs(80);
/// The most requests of one kind that run side by side.
const REQUESTS_MAX: usize = 32;

pub fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<(), Error> {
    let thread = std::thread::Builder::new().name(name.replace('\0', "")).spawn(work);
    thread.map(drop).map_err(no_resources)
}

fn no_resources(error: std::io::Error) -> Error {
    Error::Failed(format!(
        "The worker could not start a thread: {error}. Raise the limits of threads and open files, or add workers."
    ))
}

/// Runs `work` on a new runtime, which ends with it. Nothing that it has spawned runs afterwards.
pub fn block_on<T>(work: impl Future<Output = T>) -> Result<T, Error> {
    let runtime = Builder::new_current_thread().enable_all().build().map_err(no_resources)?;
    let outcome = runtime.block_on(work);
    runtime.shutdown_background();
    Ok(outcome)
}

/// The same for the code of plugins. A panic ends `work`, also one in a task or a blocking call that it has spawned.
pub fn run_plugin<T>(work: impl Future<Output = T>) -> Result<Result<T, Panic>, Error> {
    let (report, mut panics) = mpsc::channel(1);
    let on_panic = OnPanic::Report(report);
    on_panic.clone().apply();
    let mut builder = Builder::new_current_thread();
    builder.enable_all().on_thread_start(move || on_panic.clone().apply());
    let runtime = builder.build().map_err(no_resources)?;
    let watched = async {
        tokio::select! {
            // `work` must not see what a panic has left behind.
            biased;
            Some(panic) = panics.recv() => Err(panic),
            outcome = work => Ok(outcome),
        }
    };
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        let _context = runtime.enter();
        LocalSet::new().block_on(&runtime, watched)
    }));
    runtime.shutdown_background();
    // A program can replace the hook that reports panics.
    let unknown = || Panic { location: "an unknown place".to_owned(), message: "see the log".to_owned() };
    Ok(outcome.unwrap_or_else(|_| Err(panics.try_recv().unwrap_or_else(|_| unknown()))))
}

/// The worker's own thread, which follows the offsets topic and times the stops. It ends when this is dropped.
pub struct Background {
    pub runtime: Handle,
    /// Each kind of request has its own limit, so that slow reads of offsets hold up no validation and no fencing.
    requests: Mutex<BTreeMap<&'static str, Arc<Semaphore>>>,
    _alive: oneshot::Sender<()>,
}

impl Background {
    pub fn start() -> Result<Background, Error> {
        let (alive, dropped) = oneshot::channel::<()>();
        let (started, runtime) = std::sync::mpsc::channel();
        spawn("connect-worker", move || {
            OnPanic::Abort.apply();
            let outcome = block_on(async {
                let _ = started.send(Ok(Handle::current()));
                let _ = dropped.await;
            });
            let _ = outcome.map_err(|error| started.send(Err(error)));
        })?;
        let runtime = runtime.recv().map_err(|error| Error::Failed(error.to_string()))??;
        Ok(Background { runtime, requests: Mutex::default(), _alive: alive })
    }

    /// Serves one request on a new thread. The work ends when the caller's future is dropped, or at the time limit.
    pub async fn request<T: Send + 'static, F: Future<Output = Result<T, Error>>>(
        &self,
        action: &'static str,
        work: impl FnOnce() -> F + Send + 'static,
    ) -> Result<T, Error> {
        let permits = Arc::clone(
            lock(&self.requests).entry(action).or_insert_with(|| Semaphore::new(REQUESTS_MAX).into()),
        );
        let served = async {
            let permit = permits.acquire_owned().await;
            let (mut answer, answered) = oneshot::channel();
            spawn("connect-request", move || {
                let outcome = run_plugin(async {
                    tokio::select! {
                        biased;
                        () = answer.closed() => None,
                        outcome = async { work().await } => Some(outcome),
                    }
                });
                drop(permit);
                let outcome = match outcome {
                    Ok(Ok(Some(outcome))) => outcome,
                    Ok(Ok(None)) => return,
                    // The message stays out, because the secrets of the config are not known here.
                    Ok(Err(Panic { location, .. })) => Err(Error::Failed(format!(
                        "The worker has panicked at {location} while it was {action}. This is a bug. The worker's log has the details."
                    ))),
                    Err(error) => Err(error),
                };
                let _ = answer.send(outcome);
            })?;
            answered.await.map_err(|error| Error::Failed(error.to_string()))?
        };
        let late = |_| Error::TimedOut(format!("Request timed out. The worker was {action}."));
        tokio::time::timeout(REQUEST_TIME_MAX, served).await.map_err(late)?
    }
}
