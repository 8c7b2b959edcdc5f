//! Threads with runtimes of their own. The code of plugins runs only on these.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::LocalSet;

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

/// Runs `work` on a new runtime, which ends with it. Nothing that it has spawned runs afterwards. A panic becomes an
/// error only in a program that unwinds; the released binary aborts.
pub fn block_on<T>(work: impl Future<Output = T>) -> Result<T, Error> {
    let runtime = Builder::new_current_thread().enable_all().build().map_err(no_resources)?;
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        let _context = runtime.enter();
        LocalSet::new().block_on(&runtime, work)
    }));
    runtime.shutdown_background();
    outcome
        .map_err(|_| Error::Failed("A plugin has panicked. The worker's output has the message.".to_owned()))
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
                let outcome = block_on(async {
                    tokio::select! {
                        outcome = work() => Some(outcome),
                        () = answer.closed() => None,
                    }
                });
                drop(permit);
                if let Some(outcome) = outcome.unwrap_or_else(|error| Some(Err(error))) {
                    let _ = answer.send(outcome);
                }
            })?;
            answered.await.map_err(|error| Error::Failed(error.to_string()))?
        };
        let late = |_| Error::TimedOut(format!("Request timed out. The worker was {action}."));
        tokio::time::timeout(REQUEST_TIME_MAX, served).await.map_err(late)?
    }
}
