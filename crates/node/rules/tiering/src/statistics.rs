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

impl TopicStatistics {
    /// Adds the statistics of another shard or topic. Of two problems, the first is kept.
    pub fn add(&mut self, other: &TopicStatistics) {
        self.counters.add(&other.counters);
        self.gauges.add(&other.gauges);
        if self.problem.is_none() {
            self.problem.clone_from(&other.problem);
        }
    }
}

impl Counters {
    fn add(&mut self, other: &Counters) {
        self.copy_requests += other.copy_requests;
        self.copy_errors += other.copy_errors;
        self.copy_bytes += other.copy_bytes;
        self.fetch_requests += other.fetch_requests;
        self.fetch_errors += other.fetch_errors;
        self.fetch_bytes += other.fetch_bytes;
        self.delete_requests += other.delete_requests;
        self.delete_errors += other.delete_errors;
        self.build_aux_state_requests += other.build_aux_state_requests;
        self.build_aux_state_errors += other.build_aux_state_errors;
    }
}

impl Gauges {
    fn add(&mut self, other: &Gauges) {
        self.copy_lag_bytes += other.copy_lag_bytes;
        self.copy_lag_segments += other.copy_lag_segments;
        self.delete_lag_bytes += other.delete_lag_bytes;
        self.delete_lag_segments += other.delete_lag_segments;
        self.remote_bytes += other.remote_bytes;
        self.remote_segments += other.remote_segments;
        self.loading_partitions += other.loading_partitions;
        self.failing_partitions += other.failing_partitions;
    }
}
