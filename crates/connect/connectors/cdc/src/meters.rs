//! The metrics of a task.

use connect_api::{Gauge, Metrics};

use crate::Operation;
use crate::envelope::now_ns;

pub(crate) struct Meters {
    pub connected: Gauge,
    pub snapshot_running: Gauge,
    pub incremental_tables: Gauge,
    pub transactions: Gauge,
    pub skipped: Gauge,
    events: [Gauge; 5],
    behind: Gauge,
}

impl Meters {
    pub fn new(metrics: &Metrics) -> Meters {
        let gauge = |name| metrics.gauge(name, &[]);
        Meters {
            connected: gauge("changes_connected"),
            snapshot_running: gauge("changes_snapshot_running"),
            incremental_tables: gauge("changes_incremental_snapshot_tables"),
            transactions: gauge("changes_transactions_total"),
            skipped: gauge("changes_events_skipped_total"),
            events: Operation::CODES.map(|code| metrics.gauge("changes_events_total", &[("op", code)])),
            behind: gauge("changes_behind_source_seconds"),
        }
    }

    pub fn count(&self, operation: Operation) {
        self.events[operation as usize].add(1.0);
    }

    pub fn on_commit(&self, time_us: i64) {
        self.transactions.add(1.0);
        self.behind.set((now_ns() / 1000).saturating_sub(time_us).max(0) as f64 / 1e6);
    }
}
