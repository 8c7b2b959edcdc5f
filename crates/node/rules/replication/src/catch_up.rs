//! Decides which bytes of a copy count against a throttle: only those that bring it closer to its original than it has
//! ever been. New records are free, so a throttled copy ends whatever the partition's inflow is.

#[derive(Clone, Copy, Debug, Default)]
pub struct CatchUp {
    /// In offsets.
    lowest_lag: Option<u64>,
}

impl CatchUp {
    /// The copy has advanced by `offsets` with these `bytes`, and now lags by `lag` offsets.
    pub fn chargeable_bytes(&mut self, bytes: u64, offsets: u64, lag: u64) -> u64 {
        let before = self.lowest_lag.unwrap_or(u64::MAX);
        self.lowest_lag = Some(before.min(lag));
        let gained = before.saturating_sub(lag).min(offsets);
        let share = (u128::from(bytes) * u128::from(gained)).checked_div(offsets.into());
        share.map_or(0, |share| share as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Throttle;

    /// Seconds until a copy of 10,000 records of 1 kB has caught up, at 100 kB per second, with fetches of 100 records.
    fn seconds(inflow_per_second: u64) -> u64 {
        let mut throttle = Throttle::new(2, 1);
        throttle.set_rate(100_000);
        let mut catch_up = CatchUp::default();
        let mut copied = 0;
        let mut now_us = 0;
        loop {
            let end = 10_000 + inflow_per_second * now_us / 1_000_000;
            let offsets = (end - copied).min(100);
            copied += offsets;
            if copied == end {
                return now_us / 1_000_000;
            }
            let bytes = catch_up.chargeable_bytes(offsets * 1000, offsets, end - copied);
            throttle.record(now_us, bytes);
            let pause_end = if bytes > 0 { throttle.exceeded_until(now_us) } else { None };
            now_us = pause_end.unwrap_or(now_us + 1000);
        }
    }

    #[test]
    fn the_backlog_is_copied_at_the_rate_whatever_the_inflow_is() {
        for inflow in [0, 50, 100, 1000, 20_000] {
            assert!((97..=110).contains(&seconds(inflow)), "{inflow}: {}", seconds(inflow));
        }
    }
}
