//! The recent usage of an account, for metrics. No decision depends on it.

use crate::Windows;

/// The recent usage of an account in one actor, or the sum of several actors.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Usage {
    /// The amount in each second.
    pub rate: f64,
    /// How often a client had to wait.
    pub throttles: u64,
    /// The sum of those waits.
    pub throttle_ms: u64,
    /// The balance of the bucket. Each shard has a copy of the bucket, so balances are not added up.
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

/// The sums of the current period and of the one before it. A period is half as long as all windows together.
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

    /// Drops the sums of older periods. Returns the seconds that the remaining sums cover.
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
