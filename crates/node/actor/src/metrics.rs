//! The counters and gauges of one actor. They are plain data and are copied when read. The server sums the metrics of
//! all actors and assigns the metric names. Updating a counter during a request costs a single addition, and the
//! per-partition, per-group and per-topic rows are only built when the metrics are read.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use metadata::image::MetadataImage;
use protocol::{ApiKey, ErrorCode, Response, Str};

use crate::authentication::LoginCounts;
use crate::event::ListenerId;
use crate::legacy_clients::LegacyClients;
use crate::response_error::first_error;

/// Traffic counters for one topic, or summed over all topics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TopicCounts {
    pub messages_in: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub bytes_rejected: u64,
    /// As in Kafka, the four request counters are incremented once for each partition in a request.
    pub produce_requests: u64,
    pub fetch_requests: u64,
    pub failed_produce_requests: u64,
    pub failed_fetch_requests: u64,
}

impl TopicCounts {
    pub fn add(&mut self, other: &TopicCounts) {
        self.messages_in += other.messages_in;
        self.bytes_in += other.bytes_in;
        self.bytes_out += other.bytes_out;
        self.bytes_rejected += other.bytes_rejected;
        self.produce_requests += other.produce_requests;
        self.fetch_requests += other.fetch_requests;
        self.failed_produce_requests += other.failed_produce_requests;
        self.failed_fetch_requests += other.failed_fetch_requests;
    }
}

/// Transaction metrics. See `server/observability/metrics/transactions` for the meaning of each field.
#[derive(Clone, Copy, Debug, Default)]
pub struct TransactionCounts {
    pub verifications: u64,
    pub verification_us: u64,
    pub verification_failures: u64,
    pub partitions_with_late_transactions: u64,
    pub producer_ids: u64,
    pub transactional_ids: u64,
    pub marker_retries: u64,
    pub completion_retries: u64,
    pub load_ms_max: u64,
}

impl TransactionCounts {
    fn add(&mut self, other: &TransactionCounts) {
        self.verifications += other.verifications;
        self.verification_us += other.verification_us;
        self.verification_failures += other.verification_failures;
        self.partitions_with_late_transactions += other.partitions_with_late_transactions;
        self.producer_ids += other.producer_ids;
        self.transactional_ids += other.transactional_ids;
        self.marker_retries += other.marker_retries;
        self.completion_retries += other.completion_retries;
        self.load_ms_max = self.load_ms_max.max(other.load_ms_max);
    }
}

/// Metrics of share groups. See `server/observability/metrics/shares` for the meaning of each field.
#[derive(Clone, Debug, Default)]
pub struct ShareMetrics {
    /// The acknowledged offsets, by the number of their acknowledge type.
    pub acknowledgements: [u64; 5],
    pub dead_letters: u64,
    pub dead_letter_failures: u64,
    pub state_writes: u64,
    pub stored_states: u64,
    pub sessions: u64,
    pub session_partitions: u64,
    pub waiting_fetches: u64,
    pub partitions: Vec<SharePartitionRow>,
}

impl ShareMetrics {
    fn add(&mut self, other: &mut ShareMetrics) {
        self.acknowledgements.iter_mut().zip(other.acknowledgements).for_each(|(sum, count)| *sum += count);
        self.dead_letters += other.dead_letters;
        self.dead_letter_failures += other.dead_letter_failures;
        self.state_writes += other.state_writes;
        self.stored_states += other.stored_states;
        self.sessions += other.sessions;
        self.session_partitions += other.session_partitions;
        self.waiting_fetches += other.waiting_fetches;
        self.partitions.append(&mut other.partitions);
    }
}

/// The metrics of one share partition that this node leads and has in memory.
#[derive(Clone, Debug)]
pub struct SharePartitionRow {
    pub group: Str,
    pub topic: Str,
    pub partition: i32,
    pub sizes: share_partition::Sizes,
    /// The offsets below the high watermark that are not complete.
    pub lag: i64,
    pub lock_timeouts: u64,
}

/// The metrics of one partition that has a replica on this node.
#[derive(Clone, Debug)]
pub struct PartitionRow {
    pub topic: Str,
    pub partition: i32,
    pub counts: TopicCounts,
    pub leader: i32,
    pub is_leader: bool,
    /// Whether the replica on this node is in the in-sync set.
    pub is_in_sync: bool,
    pub replicas: u32,
    pub in_sync_replicas: u32,
    pub min_in_sync_replicas: u32,
    pub is_offline: bool,
    pub size: u64,
    pub segments: u64,
    pub log_start_offset: i64,
    pub log_end_offset: i64,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    /// `None` unless this replica follows a leader.
    pub follower_lag: Option<i64>,
}

impl PartitionRow {
    pub fn is_under_replicated(&self) -> bool {
        self.is_leader && self.in_sync_replicas < self.replicas
    }

    pub fn is_under_min_in_sync(&self) -> bool {
        self.is_leader && self.in_sync_replicas < self.min_in_sync_replicas.min(self.replicas)
    }

    pub fn is_at_min_in_sync(&self) -> bool {
        self.is_leader && self.in_sync_replicas == self.min_in_sync_replicas.min(self.replicas)
    }
}

/// Counters for a shard's group coordinators.
#[derive(Clone, Copy, Debug, Default)]
pub struct GroupCounts {
    pub classic_rebalances: u64,
    pub consumer_rebalances: u64,
    pub streams_rebalances: u64,
    pub share_rebalances: u64,
    pub offset_commits: u64,
    pub offset_expirations: u64,
    pub offset_deletions: u64,
    /// The number of `__consumer_offsets` partitions whose coordinator is loaded and serving requests.
    pub active_partitions: u64,
    pub loading_partitions: u64,
    pub load_ms_max: u64,
}

impl GroupCounts {
    fn add(&mut self, other: &GroupCounts) {
        self.classic_rebalances += other.classic_rebalances;
        self.consumer_rebalances += other.consumer_rebalances;
        self.streams_rebalances += other.streams_rebalances;
        self.share_rebalances += other.share_rebalances;
        self.offset_commits += other.offset_commits;
        self.offset_expirations += other.offset_expirations;
        self.offset_deletions += other.offset_deletions;
        self.active_partitions += other.active_partitions;
        self.loading_partitions += other.loading_partitions;
        self.load_ms_max = self.load_ms_max.max(other.load_ms_max);
    }
}

/// The metrics of one group that this node coordinates.
#[derive(Clone, Debug)]
pub struct GroupRow {
    pub group: Str,
    /// The group type, for example `consumer`.
    pub protocol: &'static str,
    /// The state as in DescribeGroups, for example `Stable`.
    pub state: &'static str,
    pub members: u64,
    /// Topic, partition, committed offset.
    pub offsets: Vec<(Str, i32, i64)>,
}

/// The traffic of one set of outgoing connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerTraffic {
    pub requests: u64,
    pub responses: u64,
    pub outgoing_bytes: u64,
    pub incoming_bytes: u64,
}

/// What the metadata log has done in the last `duration_us`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogActivity {
    pub duration_us: u64,
    pub appended_records: u64,
    pub fetched_records: u64,
    /// The leader's appends that were committed, and the sum of their latencies.
    pub commits: u64,
    pub commit_latency_us: u64,
}

/// The state of the quorum and of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumRow {
    /// `leader`, `follower`, `candidate`, …
    pub state: &'static str,
    /// The node id of the leader, or -1 if it is not known.
    pub leader: i32,
    /// The node for which this one has voted in the epoch, or -1.
    pub vote: i32,
    pub epoch: i32,
    pub high_watermark: i64,
    pub log_end_offset: i64,
    pub log_end_epoch: i32,
    pub voters: u64,
    pub is_observer: bool,
    pub is_active_controller: bool,
    pub metadata_version: i16,
    /// The last offset that is committed and applied.
    pub last_applied_offset: i64,
    pub active_brokers: u64,
    pub fenced_brokers: u64,
    pub stopping_brokers: u64,
    pub topics: u64,
    pub partitions: u64,
    pub offline_partitions: u64,
    pub preferred_replica_imbalance: u64,
    pub unclean_elections: u64,
    pub activity: LogActivity,
    pub traffic: PeerTraffic,
}

/// A replica with damaged batches, now or since the node started.
#[derive(Clone, Debug)]
pub struct DamagedLog {
    pub topic: Str,
    pub partition: i32,
    pub directory: PathBuf,
    pub offsets: std::ops::Range<i64>,
    pub is_repaired: bool,
}

/// Log cleaner metrics. The `last_*` fields describe each shard's most recent pass.
#[derive(Clone, Debug, Default)]
pub struct CleanerMetrics {
    pub passes: u64,
    pub read_bytes: u64,
    pub written_bytes: u64,
    pub last_bytes_before: u64,
    pub last_bytes_after: u64,
    pub last_duration_ms: u64,
    pub last_map_used_percent: u64,
    pub max_dirty_percent: u64,
    pub max_compaction_delay_ms: u64,
    pub since_last_run_ms: u64,
    /// For each log directory: the number of logs that cannot be cleaned, and their dirty bytes.
    pub uncleanable: BTreeMap<PathBuf, (u64, u64)>,
}

impl CleanerMetrics {
    fn add(&mut self, other: CleanerMetrics) {
        self.passes += other.passes;
        self.read_bytes += other.read_bytes;
        self.written_bytes += other.written_bytes;
        self.last_bytes_before += other.last_bytes_before;
        self.last_bytes_after += other.last_bytes_after;
        self.last_duration_ms = self.last_duration_ms.max(other.last_duration_ms);
        self.last_map_used_percent = self.last_map_used_percent.max(other.last_map_used_percent);
        self.max_dirty_percent = self.max_dirty_percent.max(other.max_dirty_percent);
        self.max_compaction_delay_ms = self.max_compaction_delay_ms.max(other.max_compaction_delay_ms);
        self.since_last_run_ms = self.since_last_run_ms.max(other.since_last_run_ms);
        for (path, (count, bytes)) in other.uncleanable {
            let sums = self.uncleanable.entry(path).or_default();
            *sums = (sums.0 + count, sums.1 + bytes);
        }
    }
}

/// An actor's metrics: counters since it started, and gauges of its current state.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    pub all_topics: TopicCounts,
    pub transactions: TransactionCounts,
    pub shares: ShareMetrics,
    pub bytes_received: u64,
    pub flushes: u64,
    /// The number of ISR shrinks and ISR expansions in the partitions that this node leads.
    pub isr_shrinks: u64,
    pub isr_expands: u64,
    /// The number of ISR changes that the controller rejected and that are not retried.
    pub in_sync_refusals: u64,
    /// Bytes of records that this node has copied from leaders, and bytes that followers have read from this node.
    pub replication_bytes_in: u64,
    pub replication_bytes_out: u64,
    /// Responses that have an error at their top level or in any partition, by API and error code.
    pub errors: BTreeMap<(ApiKey, i16), u64>,
    /// The server reports these for each thread, so `add` does not sum them.
    pub logins: BTreeMap<ListenerId, LoginCounts>,
    pub offline_log_directories: u64,
    /// Replicas of this node that have no open log, and therefore no row in `partitions`.
    pub replicas_without_log: u64,
    /// The number of open log files, the limit on that number, and the number of files closed to stay within it.
    pub log_files: u64,
    pub log_files_max: u64,
    pub log_files_closed_for_others: u64,
    pub cleaner: CleanerMetrics,
    pub damaged_logs: Vec<DamagedLog>,
    /// Tiered storage, by the name of the topic.
    pub remote: BTreeMap<Str, tiering::TopicStatistics>,
    pub quotas: BTreeMap<quota::Account, quota::Usage>,
    pub legacy_clients: LegacyClients,
    pub telemetry: Option<telemetry::Snapshot>,
    pub purgatory_produce: u64,
    pub purgatory_fetch: u64,
    pub purgatory_gather: u64,
    pub purgatory_controller: u64,
    pub fetch_sessions: u64,
    pub fetch_session_partitions: u64,
    pub fetch_session_evictions: u64,
    pub partitions: Vec<PartitionRow>,
    pub groups: Vec<GroupRow>,
    pub group_counts: GroupCounts,
    /// Whether this broker is cut off from its peers, which may have taken over its partitions and groups.
    pub is_isolated: bool,
    pub quorum: Option<QuorumRow>,
    /// Only the quorum reports the metadata.
    pub image: Option<Arc<MetadataImage>>,
}

impl Metrics {
    /// Returns the error, if the response has one.
    #[inline]
    pub fn count_error(&mut self, api_key: ApiKey, response: &Response) -> Option<ErrorCode> {
        let error = first_error(response);
        if error == ErrorCode::None {
            return None;
        }
        *self.errors.entry((api_key, error.code())).or_default() += 1;
        Some(error)
    }

    /// Merges another actor's metrics into these: sums the counters and moves its rows over.
    pub fn add(&mut self, mut other: Metrics) {
        self.all_topics.add(&other.all_topics);
        self.transactions.add(&other.transactions);
        self.shares.add(&mut other.shares);
        self.bytes_received += other.bytes_received;
        self.flushes += other.flushes;
        self.isr_shrinks += other.isr_shrinks;
        self.isr_expands += other.isr_expands;
        self.in_sync_refusals += other.in_sync_refusals;
        self.replication_bytes_in += other.replication_bytes_in;
        self.replication_bytes_out += other.replication_bytes_out;
        for (key, count) in other.errors {
            *self.errors.entry(key).or_default() += count;
        }
        // Every shard reports the same directories, so take the maximum instead of the sum.
        self.offline_log_directories = self.offline_log_directories.max(other.offline_log_directories);
        self.replicas_without_log += other.replicas_without_log;
        self.log_files += other.log_files;
        self.log_files_max = self.log_files_max.saturating_add(other.log_files_max);
        self.log_files_closed_for_others += other.log_files_closed_for_others;
        self.cleaner.add(other.cleaner);
        self.damaged_logs.extend(other.damaged_logs);
        for (topic, statistics) in &other.remote {
            self.remote.entry(topic.clone()).or_default().add(statistics);
        }
        for (request, usage) in other.legacy_clients.0 {
            self.legacy_clients.add(request, usage);
        }
        for (account, usage) in other.quotas {
            self.quotas.entry(account).or_default().add(&usage);
        }
        self.telemetry = self.telemetry.take().or(other.telemetry);
        self.purgatory_produce += other.purgatory_produce;
        self.purgatory_fetch += other.purgatory_fetch;
        self.purgatory_gather += other.purgatory_gather;
        self.purgatory_controller += other.purgatory_controller;
        self.fetch_sessions += other.fetch_sessions;
        self.fetch_session_partitions += other.fetch_session_partitions;
        self.fetch_session_evictions += other.fetch_session_evictions;
        self.partitions.append(&mut other.partitions);
        self.groups.append(&mut other.groups);
        self.group_counts.add(&other.group_counts);
        self.is_isolated |= other.is_isolated;
        self.quorum = self.quorum.take().or(other.quorum);
        self.image = self.image.take().or(other.image);
    }

    /// Sorts the partition rows by topic and partition, and the group rows by group id.
    pub fn sort(&mut self) {
        self.partitions.sort_unstable_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        self.groups.sort_unstable_by(|a, b| a.group.cmp(&b.group));
        self.shares
            .partitions
            .sort_by_cached_key(|row| (row.group.clone(), row.topic.clone(), row.partition));
    }
}
