//! Limits how often a processor scans its store for closed windows: once in each second of the wall clock, as on the
//! JVM. The JVM's internal settings change the interval, and the test driver sets them to zero.

use streams_topology::TaskContext;

pub(crate) const AGGREGATION_SETTING: &str = "__emit.interval.ms.kstreams.windowed.aggregation__";
pub(crate) const JOIN_SETTING: &str = "__emit.interval.ms.kstreams.outer.join.spurious.results.fix__";

#[derive(Clone, Default)]
pub(crate) struct Throttle {
    interval_ms: i64,
    next_ms: i64,
}

impl Throttle {
    pub fn new(context: &TaskContext, setting: &str) -> Throttle {
        let interval_ms = context.setting(setting).and_then(|text| text.trim().parse().ok());
        Throttle { interval_ms: interval_ms.unwrap_or(1000), next_ms: 0 }
    }

    /// Whether a scan may run now. If so, the next interval starts.
    pub fn allows(&mut self, context: &TaskContext) -> bool {
        let now = context.wall_clock_time();
        let is_allowed = now >= self.next_ms;
        if is_allowed {
            self.next_ms = now.saturating_add(self.interval_ms);
        }
        is_allowed
    }
}
