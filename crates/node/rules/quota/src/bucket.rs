//! A token bucket. Its balance grows at the rate of the quota, and shrinks by what the client uses. A negative balance
//! is a debt, and the client waits until the debt is paid.

/// The values of `quota.window.num` and `quota.window.size.seconds`, or of the controller's equivalent settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Windows {
    pub count: i32,
    pub size_seconds: i32,
}

impl Default for Windows {
    fn default() -> Windows {
        Windows { count: 11, size_seconds: 1 }
    }
}

impl Windows {
    /// The length of one quota window, in seconds.
    pub fn window_seconds(self) -> f64 {
        f64::from(self.size_seconds.max(1))
    }

    /// The total length of all quota windows, in seconds. A client can accumulate at most this many seconds' worth of
    /// unused quota.
    pub fn total_seconds(self) -> f64 {
        self.window_seconds() * f64::from(self.count.max(1))
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Bucket {
    pub balance: f64,
    /// The refill rate, in tokens per second.
    pub rate: f64,
    refilled_us: u64,
}

impl Bucket {
    /// Creates a bucket that initially holds `seconds` seconds' worth of tokens.
    pub fn new(now_us: u64, rate: f64, seconds: f64) -> Bucket {
        Bucket { balance: rate * seconds, rate, refilled_us: now_us }
    }

    /// Adds the tokens earned since the last refill, up to the bucket's capacity.
    pub fn refill(&mut self, now_us: u64, windows: Windows) {
        let seconds = now_us.saturating_sub(self.refilled_us) as f64 / 1e6;
        self.balance = (self.balance + seconds * self.rate).min(self.rate * windows.total_seconds());
        self.refilled_us = self.refilled_us.max(now_us);
    }

    /// The seconds until a negative balance is back at zero, or 0 if the balance is not negative.
    pub fn debt_seconds(&self) -> f64 {
        (-self.balance / self.rate).max(0.0)
    }
}
