//! What the services report about themselves, for the metrics and the health status.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// The state of a service's process, for the metrics and the health status.
#[derive(Clone, Debug, Default)]
pub struct ServiceStatus {
    /// `None` before the first use, and until a restart.
    pub pid: Option<u32>,
    /// The memory that counts towards the limit, at a recent check.
    pub memory_bytes: u64,
    pub memory_bytes_max: u64,
    pub failures: u64,
    /// The reason of the last failure, until a new process has run for a while.
    pub failure: Option<String>,
}

/// What the node knows of the cluster's backups. It outlives the process of the service, so the age keeps growing.
#[derive(Clone, Debug, Default)]
pub struct BackupStatus {
    pub interval_ms: i64,
    /// The time of the newest complete backup.
    pub complete_ms: Option<i64>,
    pub partitions_behind: usize,
    pub uploaded_bytes: u64,
    pub failures: u64,
    /// The last failure, until another backup is complete.
    pub failure: Option<String>,
    /// What the shards tell clients.
    pub report: Arc<str>,
}

/// The last report of the mirror service.
#[derive(Clone, Debug)]
pub struct MirrorStatus {
    pub received: Instant,
    /// Lines for clients, which the node does not read.
    pub report: Arc<str>,
    pub gauges: BTreeMap<String, MirrorGauges>,
    pub failure: Option<String>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct MirrorGauges {
    pub lag_records: i64,
    pub lag_ms: i64,
    pub skipped_records: i64,
    pub problem_count: usize,
}
