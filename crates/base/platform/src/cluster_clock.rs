//! The time by which data ages. One wrong clock must delete nothing, so a node also goes by the median of the cluster's
//! clocks (decision 0039).

use crate::Time;

/// Clocks that differ by more than this disagree.
pub const CLOCK_SKEW_MAX_MS: i64 = 60_000;
/// A node without another clock trusts a longer jump of its own only after this time.
pub const CLOCK_JUMP_MAX_MS: i64 = 3_600_000;

/// What a node knows of the other nodes' clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClusterClock {
    /// The node has heard of no other clock.
    #[default]
    Alone,
    /// The same, but a jump of the node's own clock counts only when it has lasted.
    Guarded {
        /// The lead of the last trusted time over the monotonic clock.
        offset_ms: i64,
    },
    /// The node has just started, and has heard of too few clocks.
    Awaited,
    Known {
        /// The median's lead over the monotonic clock. A jump of the wall clock does not move it.
        median_offset_ms: i64,
        /// Whether any node's clock disagrees with the median.
        has_skew: bool,
    },
}

impl ClusterClock {
    /// The time up to which ages count. Every deletion by age must use it in place of `Time::wall_ms`.
    pub fn expiry_ms(self, now: Time) -> i64 {
        self.median_ms(now).min(now.wall_ms)
    }

    /// Lengthens a period that is measured on the wall clock, so that it ends by `expiry_ms`.
    pub fn extend_ms(self, now: Time, period_ms: i64) -> i64 {
        period_ms.saturating_add(now.wall_ms.saturating_sub(self.expiry_ms(now)))
    }

    /// The time for a timestamp from which an age will count. A clock that is far behind would make new data look old
    /// to the other nodes, so the median replaces it.
    pub fn stamp(self, now: Time) -> Time {
        let median_ms = self.median_ms(now);
        let is_behind = median_ms.saturating_sub(now.wall_ms) > CLOCK_SKEW_MAX_MS;
        if is_behind { Time { wall_ms: median_ms, ..now } } else { now }
    }

    /// Whether the clock of a node may be wrong, and so may explain an odd timestamp.
    pub fn is_in_doubt(self, now: Time) -> bool {
        matches!(self, ClusterClock::Awaited | ClusterClock::Known { has_skew: true, .. })
            || self.median_ms(now).abs_diff(now.wall_ms) > CLOCK_SKEW_MAX_MS.unsigned_abs()
    }

    fn median_ms(self, now: Time) -> i64 {
        match self {
            ClusterClock::Alone => now.wall_ms,
            ClusterClock::Guarded { offset_ms } => {
                let trusted_ms = offset_ms.saturating_add_unsigned(now.monotonic_ms());
                if now.wall_ms.saturating_sub(trusted_ms) > CLOCK_JUMP_MAX_MS {
                    trusted_ms
                } else {
                    now.wall_ms
                }
            }
            // At the Unix epoch nothing is old.
            ClusterClock::Awaited => 0,
            ClusterClock::Known { median_offset_ms, .. } => {
                median_offset_ms.saturating_add_unsigned(now.monotonic_ms())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The monotonic clock shows 7 s.
    fn check(clock: ClusterClock, wall_ms: i64, expiry_ms: i64, stamp_ms: i64, is_in_doubt: bool) {
        let now = Time { monotonic_us: 7_000_000, wall_ms };
        assert_eq!(clock.expiry_ms(now), expiry_ms);
        assert_eq!(clock.extend_ms(now, 5), 5 + wall_ms - expiry_ms);
        assert_eq!(clock.stamp(now).wall_ms, stamp_ms);
        assert_eq!(clock.is_in_doubt(now), is_in_doubt);
    }

    #[test]
    fn ages_end_at_the_earlier_time_and_never_begin_far_in_the_past() {
        let known = |has_skew| ClusterClock::Known { median_offset_ms: 493_000, has_skew };
        check(ClusterClock::Alone, 900_000, 900_000, 900_000, false);
        check(ClusterClock::Awaited, 900_000, 0, 900_000, true);
        check(known(false), 560_000, 500_000, 560_000, false);
        check(known(false), 560_001, 500_000, 560_001, true);
        check(known(false), 440_000, 440_000, 440_000, false);
        check(known(false), 439_999, 439_999, 500_000, true);
        check(known(true), 500_000, 500_000, 500_000, true);
    }
}
