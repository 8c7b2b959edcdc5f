//! Measures the rates and the commit latency of the metadata log from its offsets. As in Kafka, they cover the last 30
//! to 60 seconds.

use std::collections::VecDeque;

use actor::metrics::LogActivity;
use types::Offset;

const WINDOW_US: u64 = 30_000_000;

#[derive(Debug)]
pub(super) struct LogMeter {
    log_end: Offset,
    /// The end and the time of each append of this leader that is not committed yet.
    uncommitted: VecDeque<(Offset, u64)>,
    /// The number of the current window on the monotonic clock.
    window: u64,
    current: LogActivity,
    previous: LogActivity,
}

impl LogMeter {
    pub fn new(log_end: Offset) -> LogMeter {
        let idle = LogActivity::default();
        LogMeter { log_end, uncommitted: VecDeque::new(), window: 0, current: idle, previous: idle }
    }

    /// A snapshot moves the end of the log without a fetch of records.
    pub fn on_snapshot_loaded(&mut self, log_end: Offset) {
        self.log_end = log_end;
    }

    pub fn observe(&mut self, now_us: u64, is_leader: bool, log_end: Offset, high_watermark: Offset) {
        self.roll(now_us);
        // After a truncation, the difference is negative.
        let records = u64::try_from(log_end.0 - self.log_end.0).unwrap_or(0);
        self.log_end = log_end;
        if !is_leader {
            self.current.fetched_records += records;
            self.uncommitted.clear();
            return;
        }
        if records > 0 {
            self.current.appended_records += records;
            self.uncommitted.push_back((log_end, now_us));
        }
        while let Some((_, appended_us)) = self.uncommitted.pop_front_if(|(end, _)| *end <= high_watermark) {
            self.current.commits += 1;
            self.current.commit_latency_us += now_us.saturating_sub(appended_us);
        }
    }

    pub fn recent(&mut self, now_us: u64) -> LogActivity {
        self.roll(now_us);
        LogActivity {
            duration_us: WINDOW_US + now_us % WINDOW_US,
            appended_records: self.previous.appended_records + self.current.appended_records,
            fetched_records: self.previous.fetched_records + self.current.fetched_records,
            commits: self.previous.commits + self.current.commits,
            commit_latency_us: self.previous.commit_latency_us + self.current.commit_latency_us,
        }
    }

    fn roll(&mut self, now_us: u64) {
        let window = now_us / WINDOW_US;
        if window == self.window {
            return;
        }
        let ended = std::mem::take(&mut self.current);
        self.previous = if window == self.window + 1 { ended } else { LogActivity::default() };
        self.window = window;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_times_each_append_until_its_commit() {
        let mut meter = LogMeter::new(Offset(10));
        for (now_us, end, high_watermark) in [(100, 13, 10), (200, 14, 10), (500, 14, 13), (900, 15, 14)] {
            meter.observe(now_us, true, Offset(end), Offset(high_watermark));
        }
        // Another leader commits the last append.
        meter.observe(5000, false, Offset(15), Offset(15));
        meter.observe(9000, true, Offset(15), Offset(15));
        let activity = meter.recent(WINDOW_US);
        assert_eq!((activity.appended_records, activity.commits, activity.commit_latency_us), (5, 2, 1100));
        assert_eq!(meter.recent(2 * WINDOW_US).appended_records, 0);
    }

    #[test]
    fn truncations_and_snapshots_are_not_fetched_records() {
        let mut meter = LogMeter::new(Offset(10));
        meter.observe(1, false, Offset(8), Offset(0));
        meter.observe(2, false, Offset(11), Offset(0));
        meter.on_snapshot_loaded(Offset(1000));
        meter.observe(3, false, Offset(1001), Offset(0));
        assert_eq!(meter.recent(4).fetched_records, 4);
        assert_eq!(meter.recent(2 * WINDOW_US).fetched_records, 0);
    }
}
