//! Runs what may take long on other threads. Each kind of request has its own queue, so a list or a producer's look-up never
//! waits for a check. Work stops when its deadline passes, its caller has gone, or its future is dropped.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use gateway::ApiError;
use tokio::sync::Semaphore;

use crate::api::Request;

/// Includes the time in the queue.
const WORK_TIME: Duration = Duration::from_secs(30);
/// A queue works on one larger body at a time, which bounds the memory and leaves threads for the others.
const SMALL_BODY_BYTES_MAX: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// Parses no schema.
    List,
    /// Parses schemas, but compares none.
    LookUp,
    Check,
    /// The leader decides one change at a time.
    Change,
}

impl Kind {
    pub fn of_read(request: &Request) -> Kind {
        if request.path().first() == Some(&"compatibility") {
            Kind::Check
        } else if request.method == Method::POST || request.text("format").is_some() {
            Kind::LookUp
        } else {
            Kind::List
        }
    }
}

struct Queue {
    threads: Arc<Semaphore>,
    large_bodies: Arc<Semaphore>,
}

pub struct Workers {
    /// In the order of `Kind`.
    queues: [Queue; 4],
    work_time: Duration,
}

impl Workers {
    pub fn new() -> Workers {
        let queue = |threads| Queue {
            threads: Arc::new(Semaphore::new(threads)),
            large_bodies: Arc::new(Semaphore::new(1)),
        };
        Workers { queues: [4, 4, 2, 1].map(queue), work_time: WORK_TIME }
    }

    /// A panic of `work` continues in the caller, where the server turns it into the status 500.
    pub async fn run<T: Send + 'static>(
        &self,
        kind: Kind,
        body_bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let queue = &self.queues[kind as usize];
        let (_cancel_on_drop, work) = schemas::cancellable(work);
        let running = async {
            let mut permits = Vec::new();
            if body_bytes > SMALL_BODY_BYTES_MAX {
                permits.push(Arc::clone(&queue.large_bodies).acquire_owned().await);
            }
            permits.push(Arc::clone(&queue.threads).acquire_owned().await);
            let thread = tokio::task::spawn_blocking(move || {
                // Cancelled work keeps its place until it has really ended.
                let _permits = permits;
                work()
            });
            thread.await
        };
        match gateway::unless_abandoned(tokio::time::timeout(self.work_time, running)).await? {
            Ok(Ok(result)) => Ok(result),
            Ok(Err(error)) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_) => Err(ApiError::new(503, "The registry has stopped.")),
            },
            Err(_) => Err(ApiError::new(
                50002,
                format!(
                    "The request was stopped after {} s. Its schemas are too complex, or the registry is busy.",
                    self.work_time.as_secs()
                ),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    fn block_on(test: impl Future<Output = ()>) {
        tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(test);
    }

    fn until_cancelled() {
        while !schemas::is_cancelled() {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn endless_checks_hold_up_no_other_kind_and_no_small_check() {
        block_on(async {
            let workers = Workers::new();
            let large = || workers.run(Kind::Check, usize::MAX, until_cancelled);
            let others = async {
                workers.run(Kind::Check, 0, || ()).await.unwrap();
                let reads = async {
                    for kind in [Kind::List, Kind::LookUp, Kind::Change] {
                        workers.run(kind, usize::MAX, || ()).await.unwrap();
                    }
                };
                tokio::select! {
                    biased;
                    _ = workers.run(Kind::Check, 0, until_cancelled) => panic!("the check has ended"),
                    () = reads => {}
                }
            };
            tokio::select! {
                biased;
                _ = async { tokio::join!(large(), large(), large()) } => panic!("the checks have ended"),
                () = others => {}
            }
        });
    }

    #[test]
    fn a_deadline_and_a_panic_free_the_thread() {
        block_on(async {
            let mut workers = Workers { work_time: Duration::from_millis(20), ..Workers::new() };
            assert_eq!(workers.run(Kind::Change, 0, until_cancelled).await.unwrap_err().code, 50002);
            workers.work_time = WORK_TIME;
            let panicking = pin!(workers.run(Kind::Change, usize::MAX, || -> u8 { panic!("on purpose") }));
            assert_eq!(barnabas_http::catch_panic(panicking).await.unwrap_err(), "on purpose");
            assert_eq!(workers.run(Kind::Change, usize::MAX, || 7).await.unwrap(), 7);
        });
    }
}
