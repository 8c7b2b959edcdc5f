//! What a shard reports about the tiered partitions of one topic.

/// The statistics of one topic on one shard. Those of several shards add up.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicStatistics {
    pub counters: Counters,
    pub gauges: Gauges,
    /// Why uploads, deletions or reads of a partition fail at present, with the partition's name.
    pub problem: Option<String>,
}

/// Totals since the node has started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    pub copy_requests: u64,
    pub copy_errors: u64,
    pub copy_bytes: u64,
    pub fetch_requests: u64,
    pub fetch_errors: u64,
    pub fetch_bytes: u64,
    pub delete_requests: u64,
    pub delete_errors: u64,
    pub build_aux_state_requests: u64,
    pub build_aux_state_errors: u64,
}

/// Sums over the partitions that the shard leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Gauges {
    /// Closed segments that are not uploaded yet.
    pub copy_lag_bytes: u64,
    pub copy_lag_segments: u64,
    /// Remote segments that have expired and are not deleted yet.
    pub delete_lag_bytes: u64,
    pub delete_lag_segments: u64,
    pub remote_bytes: u64,
    pub remote_segments: u64,
    /// Partitions whose list of remote segments is not read yet. This also counts followers.
    pub loading_partitions: u64,
    /// Partitions that have a `TopicStatistics::problem`. This also counts followers.
    pub failing_partitions: u64,
}
