//! Waits for a condition by checking it again and again. An attempt is never interrupted, and the first one is made
//! even if the timeout is zero.

use std::fmt::Display;
use std::time::{Duration, Instant};

/// How long to wait, and how long to pause between attempts.
#[derive(Clone, Copy)]
pub struct Wait {
    timeout: Duration,
    interval: Duration,
}

/// What an attempt may return: `bool`, `Option` or `Result`. The last error says why a wait has failed.
pub trait Attempt {
    type Value;
    type Error: Display;

    fn into_result(self) -> Result<Self::Value, Self::Error>;
}

/// [`Wait::until`] with the usual timeout.
#[track_caller]
pub fn wait_until<A: Attempt>(attempt: impl FnMut() -> A) -> A::Value {
    Wait::LONG.until(attempt)
}

/// [`Wait::until_async`] with the usual timeout.
#[cfg(feature = "async")]
#[track_caller]
pub fn wait_until_async<A: Attempt>(attempt: impl AsyncFnMut() -> A) -> impl Future<Output = A::Value> {
    Wait::LONG.until_async(attempt)
}

impl Wait {
    /// Long enough for an unoptimized node on a busy machine.
    pub const LONG: Wait = Wait::new(Duration::from_secs(120));
    pub const MINUTE: Wait = Wait::new(Duration::from_secs(60));

    pub const fn new(timeout: Duration) -> Wait {
        Wait { timeout, interval: Duration::from_millis(10) }
    }

    pub const fn every_ms(self, interval_ms: u64) -> Wait {
        Wait { interval: Duration::from_millis(interval_ms), ..self }
    }

    /// Repeats `attempt` until it succeeds. Returns its last error after the timeout.
    pub fn retry<A: Attempt>(self, mut attempt: impl FnMut() -> A) -> Result<A::Value, A::Error> {
        let start = Instant::now();
        loop {
            match attempt().into_result() {
                Err(_) if start.elapsed() < self.timeout => std::thread::sleep(self.interval),
                result => return result,
            }
        }
    }

    /// Repeats `attempt` until it succeeds. Panics after the timeout.
    #[track_caller]
    pub fn until<A: Attempt>(self, attempt: impl FnMut() -> A) -> A::Value {
        match self.retry(attempt) {
            Ok(value) => value,
            Err(error) => panic!("timed out after {:?}: {error}", self.timeout),
        }
    }

    /// Like [`Wait::until`], but other tasks of the runtime run meanwhile.
    #[cfg(feature = "async")]
    #[track_caller]
    pub fn until_async<A: Attempt>(
        self,
        mut attempt: impl AsyncFnMut() -> A,
    ) -> impl Future<Output = A::Value> {
        // `track_caller` does not reach into a future.
        let caller = std::panic::Location::caller();
        async move {
            let start = Instant::now();
            loop {
                match attempt().await.into_result() {
                    Ok(value) => return value,
                    Err(error) => assert!(start.elapsed() < self.timeout, "timed out at {caller}: {error}"),
                }
                tokio::time::sleep(self.interval).await;
            }
        }
    }
}

impl<T, E: Display> Attempt for Result<T, E> {
    type Value = T;
    type Error = E;

    fn into_result(self) -> Result<T, E> {
        self
    }
}

impl<T> Attempt for Option<T> {
    type Value = T;
    type Error = &'static str;

    fn into_result(self) -> Result<T, &'static str> {
        self.ok_or("the condition does not hold")
    }
}

impl Attempt for bool {
    type Value = ();
    type Error = &'static str;

    fn into_result(self) -> Result<(), &'static str> {
        self.then_some(()).into_result()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic = "timed out after 30ms: the condition does not hold"]
    fn a_condition_that_never_holds_fails_the_test() {
        Wait::new(Duration::from_millis(30)).until(|| false);
    }
}
