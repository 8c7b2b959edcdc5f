//! Protects a node that has no other clock to compare with. It trusts a jump forward only after an hour, which is time to
//! correct a wrong clock. A start long after the node's last write may be such a jump too.

use platform::{CLOCK_JUMP_MAX_MS, ClusterClock, Time};

use super::monotonic_ms;

const STOP_MS_MAX: i64 = 86_400_000;

#[derive(Debug, Default)]
pub(super) struct OwnClock {
    /// The lead of the trusted time over the monotonic clock.
    offset_ms: Option<i64>,
    /// Since when the wall clock is far ahead of it.
    ahead_since_ms: Option<i64>,
}

impl OwnClock {
    pub fn on_start(&mut self, last_write_ms: i64, now: Time) {
        if now.wall_ms.saturating_sub(last_write_ms) > STOP_MS_MAX {
            self.offset_ms = Some(last_write_ms.saturating_sub(monotonic_ms(now)));
        }
    }

    pub fn poll(&mut self, now: Time) -> ClusterClock {
        let now_ms = monotonic_ms(now);
        let shown_ms = now.wall_ms.saturating_sub(now_ms);
        let offset_ms = self.offset_ms.get_or_insert(shown_ms);
        let is_ahead = shown_ms.saturating_sub(*offset_ms) > CLOCK_JUMP_MAX_MS;
        if !is_ahead || now_ms - *self.ahead_since_ms.get_or_insert(now_ms) >= CLOCK_JUMP_MAX_MS {
            *offset_ms = shown_ms;
            self.ahead_since_ms = None;
        }
        ClusterClock::Guarded { offset_ms: *offset_ms }
    }
}
