//! The retry policy: how often a request is repeated, and after what backoff.
//!
//! The caller decides which failures are retriable and does the waiting, because it knows its protocol, its deadline and
//! how it is stopped.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use backoff::Backoff;

/// The retries that are left for one request. Copy an unused value for each request, or `reset` it.
#[derive(Clone, Copy, Debug)]
pub struct Retries {
    retries_max: u64,
    backoff: Backoff,
    has_jitter: bool,
}

impl Retries {
    /// The backoff doubles from `initial_backoff` up to `backoff_max`. If the two are equal, it is constant.
    pub fn new(retries_max: u64, initial_backoff: Duration, backoff_max: Duration) -> Retries {
        Retries { retries_max, backoff: Backoff::new(initial_backoff, backoff_max), has_jitter: false }
    }

    /// Shortens each backoff at random by up to a half, so that throttled clients do not return together.
    pub fn with_jitter(self) -> Retries {
        Retries { has_jitter: true, ..self }
    }

    /// Counts a failure, and returns how long to wait before the next attempt. `None` if the retries are used up.
    pub fn next_backoff(&mut self) -> Option<Duration> {
        if u64::from(self.backoff.retries()) >= self.retries_max {
            return None;
        }
        let backoff = self.backoff.next_delay();
        if !self.has_jitter {
            return Some(backoff);
        }
        let thousandths = 500 + (RandomState::new().hash_one(0) % 501) as u32;
        Some(backoff / 1000 * thousandths)
    }

    /// Starts again with all retries and the initial backoff.
    pub fn reset(&mut self) {
        self.backoff.reset();
    }
}
