//! Metrics of the cluster's backups, as this node knows them.

use std::io;
use std::time::UNIX_EPOCH;

use super::BackupStatus;
use super::text::Exposition;

pub fn write(status: &BackupStatus, out: &mut Exposition<'_>) -> io::Result<()> {
    let now_ms = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
    // Counting from 1970 makes every alert on the age fire while there is no backup.
    let age_ms = now_ms.saturating_sub(status.complete_ms.unwrap_or(0)).max(0);
    let help = "Age of the newest complete backup. While this node knows of none, the time since 1970.";
    out.gauge("barnabas_backup_age_seconds", help, age_ms as f64 / 1000.0)?;
    let help = "The configured time from one backup to the next.";
    out.gauge("barnabas_backup_interval_seconds", help, status.interval_ms as f64 / 1000.0)?;
    let help = "Partitions that are not up to date in the newest backup.";
    out.gauge("barnabas_backup_partitions_behind", help, status.partitions_behind)?;
    let help = "Bytes of records that this node has written to the backups.";
    out.counter("barnabas_backup_uploaded_bytes_total", help, status.uploaded_bytes)?;
    let help = "Failed steps and incomplete backups. The node's log has the causes.";
    out.counter("barnabas_backup_failures_total", help, status.failures)
}
