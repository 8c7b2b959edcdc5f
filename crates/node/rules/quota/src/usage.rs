//! Tracks the recent usage of a quota account for metrics. Throttling does not depend on it.

use crate::Windows;

/// The recent usage of an account in one actor, or the sum of several actors.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Usage {
    /// The average usage per second.
    pub rate: f64,
    /// The number of times that a client was throttled.
    pub throttles: u64,
    /// The total throttle time, in milliseconds.
    pub throttle_ms: u64,
    /// The token bucket's balance. It is not summed across shards, because each shard has a copy of the same bucket.
    pub balance: f64,
}

impl Usage {
    pub fn add(&mut self, other: &Usage) {
        self.rate += other.rate;
        self.throttles += other.throttles;
        self.throttle_ms += other.throttle_ms;
        self.balance = other.balance;
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    amount: f64,
    throttles: u64,
    throttle_ms: u64,
}

/// Usage totals for the current period and the previous one. A period is half the total length of the quota windows.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct History {
    period: u64,
    current: Sums,
    previous: Sums,
}

impl History {
    pub fn record(&mut self, now_us: u64, windows: Windows, amount: f64, throttle_ms: u32) {
        self.advance(now_us, windows);
        self.current.amount += amount;
        self.current.throttles += u64::from(throttle_ms > 0);
        self.current.throttle_ms += u64::from(throttle_ms);
    }

    pub fn usage(mut self, now_us: u64, windows: Windows, balance: f64) -> Usage {
        let seconds = self.advance(now_us, windows);
        Usage {
            rate: (self.previous.amount + self.current.amount) / seconds,
            throttles: self.previous.throttles + self.current.throttles,
            throttle_ms: self.previous.throttle_ms + self.current.throttle_ms,
            balance,
        }
    }

    /// Advances to the period that contains `now_us`, dropping totals older than the previous period. Returns how many
    /// seconds the remaining totals cover.
    fn advance(&mut self, now_us: u64, windows: Windows) -> f64 {
        let period_us = (windows.total_seconds() * 1e6) as u64 / 2;
        let period = now_us / period_us;
        if period > self.period {
            let previous = if period == self.period + 1 { self.current } else { Sums::default() };
            *self = History { period, current: Sums::default(), previous };
        }
        (period_us + now_us % period_us) as f64 / 1e6
    }
}
