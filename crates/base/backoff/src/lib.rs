//! Exponential backoff: the delay doubles with each failure, up to a limit.
//!
//! This crate has no clock and no random numbers, so the deterministic core can use it.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(missing_docs)]

use std::time::Duration;

/// A length of time: a `Duration`, or a number in the caller's unit.
pub trait Delay: Copy + Ord {
    /// Twice the length, or the largest value if that overflows.
    fn doubled(self) -> Self;
}

impl Delay for Duration {
    fn doubled(self) -> Duration {
        self.saturating_mul(2)
    }
}

impl Delay for u64 {
    fn doubled(self) -> u64 {
        self.saturating_mul(2)
    }
}

impl Delay for i64 {
    fn doubled(self) -> i64 {
        self.saturating_mul(2)
    }
}

/// Returns `initial` × 2^`retries`, but at most `max`. For callers that count their retries themselves.
pub fn exponential<D: Delay>(initial: D, max: D, retries: u32) -> D {
    // After 128 doublings every positive delay has saturated.
    (0..retries.min(128)).fold(initial, |delay, _| delay.doubled()).min(max)
}

/// The delays of one series of retries.
#[derive(Clone, Copy, Debug)]
pub struct Backoff<D = Duration> {
    initial: D,
    max: D,
    retries: u32,
}

impl<D: Delay> Backoff<D> {
    /// A series that starts at `initial` and never exceeds `max`.
    pub const fn new(initial: D, max: D) -> Backoff<D> {
        Backoff { initial, max, retries: 0 }
    }

    /// Counts a failure, and returns how long to wait before the next attempt.
    pub fn next_delay(&mut self) -> D {
        let delay = exponential(self.initial, self.max, self.retries);
        self.retries = self.retries.saturating_add(1);
        delay
    }

    /// The number of delays since the start or the last `reset`.
    pub fn retries(&self) -> u32 {
        self.retries
    }

    /// Starts the series again, after a success.
    pub fn reset(&mut self) {
        self.retries = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_limit_and_start_again() {
        let mut backoff = Backoff::new(100_u64, 500);
        assert_eq!([(); 5].map(|()| backoff.next_delay()), [100, 200, 400, 500, 500]);
        assert_eq!(backoff.retries(), 5);
        backoff.reset();
        assert_eq!(backoff.next_delay(), 100);
    }

    #[test]
    fn no_number_of_retries_overflows() {
        assert_eq!(exponential(Duration::from_nanos(1), Duration::MAX, u32::MAX), Duration::MAX);
        assert_eq!(exponential(1, i64::MAX, u32::MAX), i64::MAX);
        assert_eq!(exponential(0, u64::MAX, u32::MAX), 0);
    }

    #[test]
    fn the_limit_wins_over_a_larger_initial_delay() {
        assert_eq!(exponential(1000_u64, 10, 0), 10);
    }
}
