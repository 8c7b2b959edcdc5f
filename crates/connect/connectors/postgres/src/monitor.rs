//! Watches the slot, whose log fills the server's disk if the connector falls behind, and repeats the audit.

use std::collections::BTreeSet;
use std::time::Duration;

use connect_api::{Gauge, Metrics, Result};
use connect_cdc::is_refusal;
use tokio::time::Instant;

use crate::audit::{self, Moment};
use crate::database::Database;
use crate::feed::Feed;
use crate::watch::Watch;
use crate::{publication, slot, unpublished};

const RETAINED_BYTES_WARNING: u64 = 4 << 30;
/// An audit reads the catalog of all captured tables, so it is rarer than a reading of the slot.
const READINGS_PER_AUDIT: u32 = 3;
/// A changed table brings the next audit forward, but audits must take only a small part of the task's time.
const AUDIT_PAUSE_MIN: Duration = Duration::from_secs(1);
const AUDIT_PAUSE_FACTOR: u32 = 20;

pub struct Monitor {
    lag: Gauge,
    retained: Gauge,
    next_reading: Instant,
    next_audit: Option<Instant>,
    earliest_audit: Instant,
    watch: Watch,
}

impl Monitor {
    pub fn new(metrics: &Metrics, slot: &str) -> Monitor {
        Monitor {
            lag: metrics.gauge("postgres_slot_lag_bytes", &[("slot", slot)]),
            retained: metrics.gauge("postgres_slot_retained_bytes", &[("slot", slot)]),
            next_reading: Instant::now(),
            next_audit: Some(Instant::now()),
            earliest_audit: Instant::now(),
            watch: Watch::default(),
        }
    }

    /// Updates the warnings of the audit if that is due. A task that does not follow the log needs only one audit.
    /// The only error is a refusal.
    pub async fn audit(&mut self, database: &mut Database, feed: &mut Feed, repeats: bool) -> Result<()> {
        let Some(mut due) = self.next_audit else { return Ok(()) };
        if feed.has_changed_table {
            due = due.min(self.earliest_audit);
        }
        let start = Instant::now();
        // A snapshot closes only the gaps that are known when it begins.
        let may_start_snapshot = feed.emitter.has_signals() && feed.position.snapshot.is_none();
        if start < due && !may_start_snapshot {
            return Ok(());
        }
        let setup = database.setup.clone();
        // The audit names the tables that stay outside the publication, and the next one tries again.
        let mut refused = BTreeSet::new();
        if repeats {
            match publication::extend(database).await {
                Ok(tables) => refused = tables,
                Err(error) => {
                    setup.health.note(format_args!("Cannot add tables to the publication: {error}"))
                }
            }
        }
        let mut outcome = audit::run(database, Moment::Running).await;
        if repeats && outcome.is_ok() {
            outcome = unpublished::check(database, feed.emitter.coverage(), &refused).await.and(outcome);
        }
        if repeats && outcome.is_ok() {
            outcome = self.watch.check(database, feed.emitter.coverage()).await.and(outcome);
        }
        feed.has_changed_table = false;
        self.earliest_audit = Instant::now() + AUDIT_PAUSE_MIN.max(start.elapsed() * AUDIT_PAUSE_FACTOR);
        let interval = setup.millis("status.update.interval.ms") * READINGS_PER_AUDIT;
        self.next_audit = (repeats || outcome.is_err()).then(|| Instant::now() + interval);
        let mut findings = match outcome {
            Ok(findings) => findings,
            Err(error) if is_refusal(&error) => return Err(error),
            // A locked table delays the audit, and the task's own queries report a lost connection.
            Err(error) if error.is_retriable() => return Ok(()),
            Err(error) => {
                setup
                    .health
                    .warn("audit", format_args!("Cannot check the tables and the publication: {error}"));
                return Ok(());
            }
        };
        findings.push(("audit", None));
        for (key, warning) in findings {
            match warning {
                Some(warning) => setup.health.warn(key, warning),
                None => setup.health.clear_warning(key),
            }
        }
        Ok(())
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
        let setup = &database.setup;
        if slot.is_unreserved || retained > RETAINED_BYTES_WARNING {
            let amount = if slot.is_unreserved { "max_slot_wal_keep_size" } else { "4 GiB" };
            let warning = format!(
                "The slot {} keeps more log than {amount}. Watch the server's disk, and look for old transactions \
                 in pg_stat_activity.",
                setup.slot
            );
            setup.health.warn("retained_log", warning);
        } else {
            setup.health.clear_warning("retained_log");
        }
        Ok(())
    }
}
