//! Clocks, and how a thread that waits is woken.

use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::task::Wake;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use client::boxed;
use tokio::sync::{Notify, oneshot};
use tokio::task::AbortHandle;

use crate::rules::millis;

/// Milliseconds on a clock that never jumps.
pub fn now_ms() -> i64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    millis(START.elapsed())
}

/// Milliseconds since 1970.
pub fn wall_ms() -> i64 {
    millis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// A duration of this many milliseconds, or of none if the number is negative.
pub fn duration(ms: i64) -> Duration {
    Duration::from_millis(ms.max(0).unsigned_abs())
}

/// Locks a mutex even if a panic has poisoned it: the instance must still be able to stop.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Wakes one loop. A wake-up that comes while the loop is busy ends its next wait.
#[derive(Debug, Default)]
pub struct Signal(Notify);

impl Signal {
    pub fn raise(&self) {
        self.0.notify_one();
    }

    /// Waits for a wake-up, at most until this time of `now_ms`.
    pub async fn wait_until(&self, time_ms: i64) {
        let _ = tokio::time::timeout(duration(time_ms.saturating_sub(now_ms())), self.0.notified()).await;
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.raise();
    }
}

/// A request that runs beside a loop, and wakes the loop when it has a result. Dropping this cancels it.
pub struct Pending<T> {
    result: oneshot::Receiver<T>,
    task: AbortHandle,
}

impl<T: Send + 'static> Pending<T> {
    pub fn spawn(signal: &Arc<Signal>, work: impl Future<Output = T> + Send + 'static) -> Pending<T> {
        let ((sender, result), signal) = (oneshot::channel(), Arc::clone(signal));
        let task = tokio::spawn(boxed(async move {
            let _ = sender.send(work.await);
            signal.raise();
        }));
        Pending { result, task: task.abort_handle() }
    }

    /// Takes the result and empties `place`, if the request has ended.
    pub fn take(place: &mut Option<Pending<T>>) -> Option<T> {
        let result = place.as_mut()?.result.try_recv().ok()?;
        *place = None;
        Some(result)
    }
}

impl<T> Drop for Pending<T> {
    fn drop(&mut self) {
        self.task.abort();
    }
}
