//! The configuration of the share coordinator, with Kafka's defaults.

/// Kafka's `share.coordinator.*` configs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareConfig {
    /// How long a request waits for the replication of its records.
    pub write_timeout_ms: i32,
    pub updates_per_snapshot: usize,
    /// A share partition gets a new snapshot when its last one is this old, so that it does not pin the log.
    pub cold_snapshot_interval_ms: i32,
    pub prune_interval_ms: i32,
}

impl Default for ShareConfig {
    fn default() -> ShareConfig {
        ShareConfig {
            write_timeout_ms: 5_000,
            updates_per_snapshot: 500,
            cold_snapshot_interval_ms: 300_000,
            prune_interval_ms: 300_000,
        }
    }
}
