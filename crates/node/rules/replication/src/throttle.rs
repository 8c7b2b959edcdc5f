//! Limits the rate of replication (KIP-73). The rate is the number of bytes transferred in the most recent time
//! windows, divided by their duration. The limit is enforced after the fact: a single response can exceed it, and then
//! nothing is sent until the rate has dropped below the limit again.

use std::collections::VecDeque;

/// The throttle rate that means "no limit".
pub const UNLIMITED: u64 = i64::MAX as u64;

/// A rate limit. `record` counts the transferred bytes; `exceeded_until` says whether to wait before the next transfer.
/// Times are monotonic microseconds.
#[derive(Clone, Debug)]
pub struct Throttle {
    bytes_per_s: u64,
    window_us: u64,
    windows_max: u64,
    /// The start time of each window, and the number of bytes transferred in it.
    windows: VecDeque<(u64, u64)>,
}

impl Throttle {
    /// The rate is measured over `windows` windows of `window_s` seconds each.
    pub fn new(windows: u64, window_s: u64) -> Throttle {
        Throttle {
            bytes_per_s: UNLIMITED,
            window_us: window_s.max(1).saturating_mul(1_000_000),
            windows_max: windows.max(1),
            windows: VecDeque::new(),
        }
    }

    pub fn set_rate(&mut self, bytes_per_s: u64) {
        self.bytes_per_s = bytes_per_s;
    }

    /// Forgets all transfers.
    pub fn reset(&mut self) {
        self.windows.clear();
    }

    pub fn is_limited(&self) -> bool {
        self.bytes_per_s < UNLIMITED
    }

    /// The time over which the rate is measured.
    pub fn span_us(&self) -> u64 {
        self.window_us.saturating_mul(self.windows_max)
    }

    /// Removes the windows that are too old to count. No window is removed while the limit is exceeded, because the
    /// pause must be long enough to make up for all excess bytes.
    fn drop_old(&mut self, now_us: u64) {
        let age_max = self.span_us();
        while self.over_until(now_us).is_none()
            && self.windows.front().is_some_and(|(began, _)| began.saturating_add(age_max) <= now_us)
        {
            self.windows.pop_front();
        }
        // The old windows that remain count as one, so that a long excess takes no memory.
        while self.windows.get(1).is_some_and(|(began, _)| began.saturating_add(age_max) <= now_us) {
            let Some((_, bytes)) = self.windows.remove(1) else { break };
            self.windows[0].1 = self.windows[0].1.saturating_add(bytes);
        }
    }

    fn over_until(&self, now_us: u64) -> Option<u64> {
        let &(first, _) = self.windows.front()?;
        let sum: u128 = self.windows.iter().map(|(_, bytes)| u128::from(*bytes)).sum();
        let elapsed = now_us.saturating_sub(first).max(self.window_us);
        if sum * 1_000_000 <= u128::from(self.bytes_per_s) * u128::from(elapsed) {
            return None;
        }
        let needed = (sum * 1_000_000).checked_div(u128::from(self.bytes_per_s));
        let needed = needed.and_then(|us| u64::try_from(us).ok()).unwrap_or(u64::MAX);
        Some(first.saturating_add(needed).max(now_us.saturating_add(1000)))
    }

    pub fn record(&mut self, now_us: u64, bytes: u64) {
        if !self.is_limited() || bytes == 0 {
            return;
        }
        self.drop_old(now_us);
        match self.windows.back_mut() {
            Some((began, sum)) if now_us < began.saturating_add(self.window_us) => {
                *sum = sum.saturating_add(bytes);
            }
            _ => self.windows.push_back((now_us, bytes)),
        }
    }

    /// If the rate exceeds the limit, returns the time at which it will be back within the limit, assuming no further
    /// transfers. Otherwise returns `None`.
    pub fn exceeded_until(&mut self, now_us: u64) -> Option<u64> {
        if !self.is_limited() {
            return None;
        }
        self.drop_old(now_us);
        self.over_until(now_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;

    #[test]
    fn a_sender_that_waits_keeps_the_rate() {
        for (rate, answer) in [(10_000, 4000), (1_000_000, 10_000), (1000, 30_000)] {
            let mut throttle = Throttle::new(11, 1);
            throttle.set_rate(rate);
            let (mut now, mut sent) = (5 * SECOND, 0);
            let begin = now;
            while now < begin + 300 * SECOND {
                match throttle.exceeded_until(now) {
                    Some(until) => {
                        assert!(until > now);
                        now = until;
                    }
                    None => {
                        throttle.record(now, answer);
                        sent += answer;
                        now += 1000;
                    }
                }
            }
            let wanted = rate * 300;
            assert!(sent <= wanted + wanted / 20 + answer, "{rate}: {sent}");
            assert!(sent >= wanted - wanted / 20, "{rate}: {sent}");
        }
    }

    #[test]
    fn a_long_excess_is_remembered_in_few_windows() {
        let mut throttle = Throttle::new(11, 1);
        throttle.set_rate(100);
        for second in 0..1000 {
            throttle.record(second * SECOND, 200);
        }
        assert_eq!(throttle.exceeded_until(1000 * SECOND), Some(2000 * SECOND));
        assert!(throttle.windows.len() <= 12);
    }

    #[test]
    fn the_limit_can_be_changed() {
        let mut throttle = Throttle::new(11, 1);
        throttle.record(0, u64::MAX);
        assert_eq!(throttle.exceeded_until(0), None, "without a limit");
        throttle.set_rate(100);
        throttle.record(0, 100);
        assert_eq!(throttle.exceeded_until(10), None, "a window can have this many bytes");
        throttle.record(10, 100);
        assert_eq!(throttle.exceeded_until(10), Some(2 * SECOND));
        assert_eq!(throttle.exceeded_until(2 * SECOND), None);
        throttle.set_rate(0);
        assert_eq!(throttle.exceeded_until(2 * SECOND), Some(u64::MAX));
        throttle.set_rate(UNLIMITED);
        assert_eq!(throttle.exceeded_until(10), None);
    }
}
