//! A byte rate of the whole node. As with quotas, each shard has a copy of the throttle, and reports its transfers to the
//! others. A late report only lengthens the next pause, so the average rate holds.

use replication::{Throttle, UNLIMITED};

use super::{Timer, Turn};

/// How long a shard collects its usage before it reports it. Each shard thus receives at most 500 reports of a kind per
/// second, however many shards there are.
pub(crate) fn report_delay_us(shards: u16) -> u64 {
    2000 * u64::from(shards.saturating_sub(1))
}

pub(crate) struct NodeThrottle {
    shards: u16,
    node: Throttle,
    /// This shard's transfers since the node was last below its rate. They may always have an equal share of the rate.
    /// Otherwise the shard whose pauses end first could take all of it.
    own: Throttle,
    unreported_bytes: u64,
}

impl NodeThrottle {
    /// The rate is measured over `windows` windows of `seconds` each.
    pub fn new(shards: u16, windows: i32, seconds: i32) -> NodeThrottle {
        let count = |value: i32| u64::try_from(value).unwrap_or(1);
        let node = Throttle::new(count(windows), count(seconds));
        NodeThrottle { shards: shards.max(1), own: node.clone(), node, unreported_bytes: 0 }
    }

    /// `None` and a negative rate mean no limit.
    pub fn set_rate(&mut self, bytes_per_second: Option<i64>) {
        let rate = bytes_per_second.and_then(|rate| u64::try_from(rate).ok()).unwrap_or(UNLIMITED);
        self.node.set_rate(rate);
        self.own.set_rate(rate.div_ceil(self.shards.into()));
    }

    /// Until when this shard must not begin a transfer.
    pub fn exceeded_until(&mut self, now_us: u64) -> Option<u64> {
        let node_until_us = self.node.exceeded_until(now_us)?;
        if self.shards == 1 {
            return Some(node_until_us);
        }
        Some(node_until_us.min(self.own.exceeded_until(now_us)?))
    }

    /// Like `exceeded_until`, but without the shard's own share. One large transfer on each shard would be a long burst.
    pub fn node_exceeded_until(&mut self, now_us: u64) -> Option<u64> {
        self.node.exceeded_until(now_us)
    }

    /// Counts a transfer that never waits, such as that of an in-sync replica. As in Kafka, such transfers delay the
    /// others for no longer than the time over which the rate is measured.
    pub fn record_unthrottled(&mut self, turn: &mut Turn, bytes: u64) {
        let now_us = turn.now.monotonic_us;
        let pause_us = self.node.exceeded_until(now_us).map_or(0, |until_us| until_us - now_us);
        if pause_us < self.node.span_us() {
            self.record(turn, bytes);
        }
    }

    pub fn record(&mut self, turn: &mut Turn, bytes: u64) {
        if !self.node.is_limited() || bytes == 0 {
            return;
        }
        let now_us = turn.now.monotonic_us;
        if self.shards > 1 {
            if self.node.exceeded_until(now_us).is_none() {
                self.own.reset();
            }
            self.own.record(now_us, bytes);
            self.unreported_bytes += bytes;
            turn.timers.set_if_unset(Timer::TransferReport, now_us + report_delay_us(self.shards));
        }
        self.node.record(now_us, bytes);
    }

    pub fn take_unreported_bytes(&mut self) -> u64 {
        std::mem::take(&mut self.unreported_bytes)
    }

    /// Counts the transfers of another shard.
    pub fn on_report(&mut self, now_us: u64, bytes: u64) {
        self.node.record(now_us, bytes);
    }
}

#[cfg(test)]
mod tests {
    use platform::{Random, Time};

    use super::*;
    use crate::runtime::TurnState;

    /// Returns the bytes per second of each busy shard. A report takes no time, so the first shard is always the first
    /// to see the node below its rate.
    fn rates(shards: u16, busy: usize) -> Vec<u64> {
        const SECONDS: u64 = 100;
        let mut state = TurnState::new(Random::new(1));
        let mut throttles: Vec<_> = (0..busy).map(|_| NodeThrottle::new(shards, 11, 1)).collect();
        for throttle in &mut throttles {
            throttle.set_rate(Some(64_000));
        }
        let mut sent = vec![0; busy];
        for monotonic_us in (0..SECONDS * 1_000_000).step_by(10_000) {
            for shard in 0..busy {
                if throttles[shard].exceeded_until(monotonic_us).is_some() {
                    continue;
                }
                let now = Time { monotonic_us, wall_ms: 0 };
                throttles[shard].record(&mut state.begin(now, &mut Vec::new()), 2000);
                let bytes = throttles[shard].take_unreported_bytes();
                for other in (0..busy).filter(|other| *other != shard) {
                    throttles[other].on_report(monotonic_us, bytes);
                }
                sent[shard] += 2000 / SECONDS;
            }
        }
        sent
    }

    #[test]
    fn in_sync_traffic_above_the_rate_leaves_no_long_pause() {
        let mut state = TurnState::new(Random::new(1));
        let mut throttle = NodeThrottle::new(4, 11, 1);
        throttle.set_rate(Some(1000));
        let mut now = Time { monotonic_us: 0, wall_ms: 0 };
        for _ in 0..3600 {
            now.monotonic_us += 1_000_000;
            throttle.record_unthrottled(&mut state.begin(now, &mut Vec::new()), 3000);
        }
        assert!(throttle.exceeded_until(now.monotonic_us).is_some());
        assert_eq!(throttle.exceeded_until(now.monotonic_us + 15_000_000), None);
    }

    #[test]
    fn the_busy_shards_share_the_rate_and_none_starves() {
        for (shards, busy) in [(1, 1), (2, 1), (2, 2), (16, 1), (16, 3), (16, 16)] {
            let rates = rates(shards, busy);
            let total: u64 = rates.iter().sum();
            assert!((60_000..70_000).contains(&total), "{shards} shards: {rates:?}");
            let share = 64_000 / u64::from(shards);
            assert!(rates.iter().all(|rate| *rate > share * 9 / 10), "{shards} shards: {rates:?}");
        }
    }
}
