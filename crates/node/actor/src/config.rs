//! The configuration of a node: its identity, listeners, log directories, settings and limits. It is fixed while the
//! node runs, and all its actors share it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use metadata::configs::Properties;
use metadata::configs::unsupported::has_variable;
use metadata::image::{ConfigResource, MetadataImage};
use types::{NodeId, Uuid};

use crate::authentication::TokenKey;
use crate::authorizer::Authorizer;
use crate::cluster_event::RecentEvents;
use crate::dynamic_configs::DynamicConfigs;
use crate::event::{DiskFailure, ListenerId};
use crate::loggers::Levels;

/// The replication factor of an internal topic whose setting is unset. The controller then chooses it.
pub const UNSET_FACTOR: i16 = -1;

/// An address at which clients or other nodes connect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// The name from the property `listeners`, in upper case: `PLAINTEXT`, `CONTROLLER`, …
    pub name: Arc<str>,
    /// `PLAINTEXT`, `SSL`, `SASL_PLAINTEXT`, `SASL_SSL`.
    pub security_protocol: Arc<str>,
    /// The address that other nodes and clients are told to use.
    pub advertised_host: Arc<str>,
    pub advertised_port: u16,
    /// Whether the listener is in `controller.listener.names`.
    pub is_controller: bool,
}

impl Listener {
    /// Whether clients have to log in with SASL.
    pub fn requires_login(&self) -> bool {
        self.security_protocol.starts_with("SASL_")
    }
}

/// A usable entry of `log.dirs`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDirectoryConfig {
    pub path: PathBuf,
    /// The `directory.id` in its meta.properties.
    pub id: Uuid,
}

/// Everything about the node that is fixed while it runs.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    pub node_id: NodeId,
    pub cluster_id: Arc<str>,
    pub is_broker: bool,
    pub is_controller: bool,
    pub rack: Option<Arc<str>>,
    pub listeners: Vec<Listener>,
    pub log_directories: Vec<LogDirectoryConfig>,
    /// Entries of `log.dirs` that could not be used when the node started. The node cannot tell which replicas they
    /// hold.
    pub unusable_log_directories: Vec<PathBuf>,
    /// The directory with `__cluster_metadata-0`; normally the first log directory.
    pub metadata_log_directory: PathBuf,
    pub shards: u16,
    /// The properties from the configuration file and from `--override`, not parsed: name to value.
    pub properties: Arc<BTreeMap<String, String>>,
    pub settings: Settings,
    pub limits: Limits,
}

impl NodeConfig {
    /// The name of the inter-broker listener: `inter.broker.listener.name` if it is set, otherwise the value of
    /// `security.inter.broker.protocol`.
    pub fn inter_broker_listener(&self) -> &str {
        let given =
            |name: &str| self.properties.get(name).map(String::as_str).filter(|value| !value.is_empty());
        given("inter.broker.listener.name")
            .or_else(|| given("security.inter.broker.protocol"))
            .unwrap_or("PLAINTEXT")
    }

    pub fn listener(&self, id: ListenerId) -> Option<&Listener> {
        self.listeners.get(usize::from(id.0))
    }

    /// Returns this broker's cordoned log directories, in which no new replicas are placed (KIP-1066).
    /// `cordoned.log.dirs` is read from the broker's dynamic configs, with the configuration file as the fallback.
    pub fn cordoned_directories(&self, image: &MetadataImage) -> Vec<Uuid> {
        const NAME: &str = "cordoned.log.dirs";
        let set = image.properties(&ConfigResource::broker(self.node_id.0)).get(NAME);
        let dynamic = set.filter(|text| has_variable(text)).map(|_| DynamicConfigs::new(image, self));
        let set = dynamic.as_ref().map_or(set, |dynamic| dynamic.broker.get(NAME));
        let value = set.or_else(|| self.properties.get(NAME)).map_or("", |value| value.trim());
        let is_named =
            |path: &Path| value.split(',').any(|item| item.trim() == "*" || Path::new(item.trim()) == path);
        let all = self.log_directories.iter();
        let mut ids: Vec<Uuid> = all.filter(|one| is_named(&one.path)).map(|one| one.id).collect();
        ids.sort();
        ids
    }

    /// Describes a failure, with the path of its log directory.
    pub fn describe_failure(&self, failure: &DiskFailure) -> String {
        match self.log_directories.get(usize::from(failure.directory.0)) {
            Some(directory) => format!("log directory {}: {}", directory.path.display(), failure.reason),
            None => failure.to_string(),
        }
    }
}

/// A function that substitutes config variables in the given properties, using the providers that `config.providers`
/// defines in those properties. A variable that has no value is left unchanged, and the function returns a message
/// about it. Fails if a provider cannot be used or cannot read a file.
pub type ResolveVariables = fn(&mut BTreeMap<String, String>) -> Result<Vec<String>, String>;

/// The parsed configuration file properties that the actors use. Fields are named after the Kafka configs, with
/// underscores instead of dots.
#[derive(Clone, Debug)]
pub struct Settings {
    pub auto_create_topics_enable: bool,
    pub unstable_feature_versions_enable: bool,
    pub num_partitions: i32,
    pub offsets_topic_num_partitions: i32,
    pub offsets_topic_replication_factor: i16,
    pub offsets_topic_segment_bytes: i32,
    pub offsets_topic_compression_codec: i8,
    pub offsets_retention_minutes: i32,
    pub offsets_retention_check_interval_ms: i64,
    pub offset_metadata_max_bytes: i32,
    pub offsets_commit_timeout_ms: i32,
    pub group_min_session_timeout_ms: i32,
    pub group_max_session_timeout_ms: i32,
    pub group_initial_rebalance_delay_ms: i32,
    pub group_max_size: i32,
    pub request_timeout_ms: i32,
    pub fetch_max_bytes: i32,
    pub max_incremental_fetch_session_cache_slots: i32,
    pub max_request_partition_size_limit: i32,
    pub log_retention_check_interval_ms: i64,
    pub log_flush_offset_checkpoint_interval_ms: i64,
    pub log_flush_start_offset_checkpoint_interval_ms: i64,
    pub replica_high_watermark_checkpoint_interval_ms: i64,
    /// `barnabas.truncated.retention.ms` and `barnabas.truncated.retention.bytes`.
    pub truncated_retention_ms: i64,
    pub truncated_retention_bytes: i64,
    pub replica_lag_time_max_ms: i64,
    /// `barnabas.early.fencing.timeout.ms`
    pub early_fencing_timeout_ms: i64,
    pub replica_fetch_max_bytes: i32,
    pub replica_fetch_response_max_bytes: i32,
    pub replica_fetch_min_bytes: i32,
    pub replica_fetch_wait_max_ms: i32,
    pub replica_fetch_backoff_ms: i32,
    pub replica_socket_timeout_ms: i32,
    /// 0 turns the journals of the log directories off.
    pub log_journal_max_bytes: u64,
    /// 0 turns the background scan of the logs off.
    pub log_scan_bytes_per_second: i64,
    pub log_scan_interval_ms: i64,
    /// Written and verified batches are served without a verification for once to twice this time. No config sets it.
    pub log_trust_ms: i64,
    pub alter_log_dirs_replication_quota_window_num: i32,
    pub alter_log_dirs_replication_quota_window_size_seconds: i32,
    pub replication_quota_window_num: i32,
    pub replication_quota_window_size_seconds: i32,
    pub quota_windows: quota::Windows,
    pub controller_quota_windows: quota::Windows,
    /// Returns the CPU time used by the calling thread, for the `request_percentage` quota. The server provides this
    /// function, because actors have no clock. In tests and in the simulator it returns a constant.
    pub thread_time_ns: fn() -> u64,
    /// Fills a buffer with unpredictable bytes, for the nonces of logins. The server provides this function, because
    /// an actor's own generator is seeded. In tests and in the simulator it leaves the buffer as it is.
    pub fill_secure_random: fn(&mut [u8]),
    pub connection_failed_authentication_delay_ms: i32,
    /// `None` if delegation tokens are disabled.
    pub delegation_token_key: Option<TokenKey>,
    /// Whether ApiVersions lists the APIs of client telemetry.
    pub offers_telemetry: bool,
    pub telemetry_max_bytes: i32,
    /// Whether the node keeps an audit log.
    pub is_audited: bool,
    /// `None` if `authorizer.class.name` is not set. Every client may then do everything.
    pub authorizer: Option<Arc<Authorizer>>,
    /// Whether `replica.selector.class` names Kafka's selector that prefers replicas in the consumer's rack.
    pub replica_selector_rack_aware: bool,
    /// What the keys of this cluster's objects begin with. `None` if the node has no tiered storage.
    pub remote_key_prefix: Option<Arc<str>>,
    pub producer_id_expiration_ms: i32,
    pub producer_id_expiration_check_interval_ms: i32,
    pub unstable_api_versions_enable: bool,
    pub transaction_two_phase_commit_enable: bool,
    pub transaction_max_timeout_ms: i32,
    pub transaction_remove_expired_transaction_cleanup_interval_ms: i32,
    pub transaction_partition_verification_enable: bool,
    pub transaction_state_log_num_partitions: i32,
    pub transaction_state_log_replication_factor: i16,
    pub transaction_state_log_min_isr: i32,
    pub transaction_state_log_segment_bytes: i32,
    pub transactional_id_expiration_ms: i32,
    pub add_partitions_to_txn_retry_backoff_ms: i32,
    pub add_partitions_to_txn_retry_backoff_max_ms: i32,
    pub transaction_abort_timed_out_transaction_cleanup_interval_ms: i32,
    /// The log levels at the start of the process.
    pub log_levels: Levels,
    /// `None` in tests and in the simulator.
    pub events: Option<Arc<dyn RecentEvents>>,
    /// Resolves variables in dynamic configs. The server provides this function, because it reads environment variables
    /// and files, which actors may not do.
    pub resolve_variables: ResolveVariables,
    /// Checks the key stores for a dynamic change from the first effective configuration to the second. The server
    /// provides this function too.
    pub check_key_stores: fn(&Properties, &Properties) -> Result<(), String>,
    /// Measures the CPU time in milliseconds and the resident bytes of the process. The server provides this too.
    pub process_usage: fn() -> Option<(u64, u64)>,
}

impl Default for Settings {
    /// Kafka's defaults.
    fn default() -> Settings {
        Settings {
            auto_create_topics_enable: true,
            unstable_feature_versions_enable: false,
            num_partitions: 1,
            offsets_topic_num_partitions: 50,
            offsets_topic_replication_factor: 3,
            offsets_topic_segment_bytes: 100 << 20,
            offsets_topic_compression_codec: 0,
            offsets_retention_minutes: 7 * 24 * 60,
            offsets_retention_check_interval_ms: 600_000,
            offset_metadata_max_bytes: 4096,
            offsets_commit_timeout_ms: 5000,
            group_min_session_timeout_ms: 6000,
            group_max_session_timeout_ms: 1_800_000,
            group_initial_rebalance_delay_ms: 3000,
            group_max_size: i32::MAX,
            request_timeout_ms: 30_000,
            fetch_max_bytes: 55 << 20,
            max_incremental_fetch_session_cache_slots: 1000,
            max_request_partition_size_limit: 2000,
            log_retention_check_interval_ms: 300_000,
            log_flush_offset_checkpoint_interval_ms: 60_000,
            log_flush_start_offset_checkpoint_interval_ms: 60_000,
            replica_high_watermark_checkpoint_interval_ms: 5000,
            truncated_retention_ms: 72 * 3_600_000,
            truncated_retention_bytes: 10 << 30,
            replica_lag_time_max_ms: 30_000,
            early_fencing_timeout_ms: 1000,
            replica_fetch_max_bytes: 1 << 20,
            replica_fetch_response_max_bytes: 10 << 20,
            replica_fetch_min_bytes: 1,
            replica_fetch_wait_max_ms: 500,
            replica_fetch_backoff_ms: 1000,
            replica_socket_timeout_ms: 30_000,
            log_journal_max_bytes: 256 << 20,
            log_scan_bytes_per_second: 8 << 20,
            log_scan_interval_ms: 604_800_000,
            log_trust_ms: 60_000,
            alter_log_dirs_replication_quota_window_num: 11,
            alter_log_dirs_replication_quota_window_size_seconds: 1,
            replication_quota_window_num: 11,
            replication_quota_window_size_seconds: 1,
            quota_windows: quota::Windows::default(),
            controller_quota_windows: quota::Windows::default(),
            thread_time_ns: || 0,
            fill_secure_random: |_| {},
            connection_failed_authentication_delay_ms: 100,
            delegation_token_key: None,
            offers_telemetry: true,
            telemetry_max_bytes: 1 << 20,
            is_audited: false,
            authorizer: None,
            replica_selector_rack_aware: false,
            remote_key_prefix: None,
            producer_id_expiration_ms: 86_400_000,
            producer_id_expiration_check_interval_ms: 600_000,
            unstable_api_versions_enable: false,
            transaction_two_phase_commit_enable: false,
            transaction_max_timeout_ms: 900_000,
            transaction_remove_expired_transaction_cleanup_interval_ms: 3_600_000,
            transaction_partition_verification_enable: true,
            transaction_state_log_num_partitions: 50,
            transaction_state_log_replication_factor: 3,
            transaction_state_log_min_isr: 2,
            transaction_state_log_segment_bytes: 100 << 20,
            transactional_id_expiration_ms: 604_800_000,
            add_partitions_to_txn_retry_backoff_ms: 20,
            add_partitions_to_txn_retry_backoff_max_ms: 100,
            transaction_abort_timed_out_transaction_cleanup_interval_ms: 10_000,
            log_levels: Levels::new(),
            events: None,
            resolve_variables: |_| Ok(Vec::new()),
            check_key_stores: |_, _| Ok(()),
            process_usage: || None,
        }
    }
}

/// Limits of one shard. The configuration file cannot change them.
#[derive(Clone, Debug)]
pub struct Limits {
    /// A connection with more than twice this many unanswered frames is closed. The server stops reading a connection
    /// long before that.
    pub queued_requests: usize,
    /// The maximum number of fetches that may wait for records at the same time. Any further fetch is answered
    /// immediately.
    pub purgatory_rows: usize,
    /// The maximum number of topics that a single Metadata request may auto-create.
    pub auto_created_topics: usize,
    /// After this many appended bytes, a partition is flushed in the background, so that a recovery after a crash has
    /// less to read.
    pub background_flush_bytes: u64,
    /// What replicas that catch up may add to a response while new records share it. Producers wait for two responses.
    pub copy_bytes_per_response: u64,
    /// A coordinator that loads its log replays this many bytes in one turn, but at least one batch.
    pub coordinator_load_bytes: u64,
    /// At shutdown, up to this many logs per log directory are synced individually. If there are more, the log
    /// directory is synced as a whole.
    pub logs_synced_alone: usize,
    /// The maximum number of file descriptors for the shard, counting both its connections and its open log files.
    pub open_files: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            queued_requests: 128,
            purgatory_rows: 1 << 20,
            auto_created_topics: 100,
            background_flush_bytes: 64 << 20,
            copy_bytes_per_response: 256 << 10,
            coordinator_load_bytes: 1 << 20,
            logs_synced_alone: 16,
            open_files: usize::MAX,
        }
    }
}
