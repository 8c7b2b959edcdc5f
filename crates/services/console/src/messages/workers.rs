//! Runs heavy work off the thread that answers requests, and tells the work when its caller has gone.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use gateway::ApiError;
use protocol::ErrorCode;
use tokio::sync::Semaphore;

/// All requests of the process together take at most this many cores from the broker.
static WORKERS: Semaphore = Semaphore::const_new(2);

/// The request that waits for some work.
#[derive(Clone, Debug, Default)]
pub struct Caller(Arc<AtomicBool>);

impl Caller {
    /// Whether the result is no longer needed. Work checks this between its records.
    pub fn has_gone(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// The caller has gone when the result is dropped.
    pub fn wait(&self) -> Waiting {
        Waiting(self.clone())
    }
}

pub struct Waiting(Caller);

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.0.store(true, Ordering::Relaxed);
    }
}

pub async fn on_worker<T: Send + 'static>(
    work: impl FnOnce(&Caller) -> T + Send + 'static,
) -> Result<T, ApiError> {
    let permit = WORKERS.acquire().await;
    let caller = Caller::default();
    let _waiting = caller.wait();
    let done = tokio::task::spawn_blocking(move || {
        // The permit moves along, because the work goes on until its next check.
        let _permit = permit;
        work(&caller)
    });
    done.await.map_err(|error| ApiError::of_code(ErrorCode::UnknownServerError, error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_learns_that_its_request_was_dropped() {
        let (report, mut reports) = tokio::sync::mpsc::unbounded_channel();
        let request = on_worker(move |caller| {
            report.send(caller.clone()).unwrap();
            // Runs until the test has ended.
            while !report.is_closed() {
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
        });
        let mut request = Box::pin(request);
        let caller = tokio::select! {
            _ = &mut request => unreachable!("the work has not ended"),
            caller = reports.recv() => caller.unwrap(),
        };
        assert!(!caller.has_gone());
        drop(request);
        assert!(caller.has_gone());
    }
}
