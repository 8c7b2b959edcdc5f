//! Watches the slot, whose log fills the server's disk if the connector falls behind.

use std::time::Duration;

use connect_api::{Gauge, Metrics, Result};
use tokio::time::Instant;

use crate::database::Database;
use crate::feed::Feed;
use crate::slot;

const RETAINED_BYTES_WARNING: u64 = 4 << 30;
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

pub struct Monitor {
    lag: Gauge,
    retained: Gauge,
    next_reading: Instant,
    next_warning: Instant,
}

impl Monitor {
    pub fn new(metrics: &Metrics, slot: &str) -> Monitor {
        Monitor {
            lag: metrics.gauge("postgres_slot_lag_bytes", &[("slot", slot)]),
            retained: metrics.gauge("postgres_slot_retained_bytes", &[("slot", slot)]),
            next_reading: Instant::now(),
            next_warning: Instant::now(),
        }
    }

    /// Reads the slot if that is due.
    pub async fn tick(&mut self, database: &mut Database, feed: &mut Feed) -> Result<()> {
        let now = Instant::now();
        if now < self.next_reading {
            return Ok(());
        }
        let interval = database.setup.millis("status.update.interval.ms");
        let xmin_interval =
            Some(database.setup.millis("xmin.fetch.interval.ms")).filter(|interval| !interval.is_zero());
        self.next_reading = now + interval.min(xmin_interval.unwrap_or(interval));
        let Some(slot) = slot::read(database).await?.filter(|slot| slot.invalidation.is_none()) else {
            return Ok(());
        };
        let retained = slot.log_end.0.saturating_sub(slot.restart.0);
        self.lag.set(slot.log_end.0.saturating_sub(slot.confirmed.0) as f64);
        self.retained.set(retained as f64);
        feed.xmin = xmin_interval.and(slot.xmin);
        if (slot.is_unreserved || retained > RETAINED_BYTES_WARNING) && now >= self.next_warning {
            self.next_warning = now + WARNING_INTERVAL;
            tracing::warn!(
                "The slot {} keeps {} MiB of log. Watch the server's disk and max_slot_wal_keep_size, \
                 and look for old transactions in pg_stat_activity.",
                database.setup.slot,
                retained >> 20
            );
        }
        Ok(())
    }
}
