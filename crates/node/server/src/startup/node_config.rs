//! Converts the checked configuration into the broker's typed settings.

use std::sync::Arc;

use actor::authentication::TokenKey;
use actor::authorizer::Authorizer;
use actor::config::{Limits, NodeConfig, Settings};
use configuration::log_directories::metadata_log_directory;
use configuration::resolve_variables;
use metadata::configs::StaticConfig;
use metadata::configs::unsupported::RACK_AWARE_SELECTOR;
use types::NodeId;

use crate::disks::directories::Identity;
use crate::network::listeners::listener;

/// Creates the settings of a node. `ports` are the bound ports, one for each entry of `binds`.
pub fn node_config(config: &StaticConfig, identity: &Identity, ports: &[u16]) -> NodeConfig {
    NodeConfig {
        node_id: NodeId(config.node_id),
        cluster_id: Arc::from(identity.cluster_id.as_str()),
        is_broker: config.roles.broker,
        is_controller: config.roles.controller,
        rack: config.str("broker.rack").map(Arc::from),
        listeners: config.listeners.iter().zip(ports).map(|(l, port)| listener(config, l, *port)).collect(),
        log_directories: identity.log_directories.clone(),
        unusable_log_directories: identity.unusable_log_directories.clone(),
        metadata_log_directory: metadata_log_directory(config),
        shards: shards(config),
        properties: Arc::new(config.given.clone()),
        settings: settings(config),
        limits: Limits::default(),
    }
}

fn internal_factor(config: &StaticConfig, name: &str) -> i16 {
    if config.is_given(name) { config.i32(name) as i16 } else { actor::config::UNSET_FACTOR }
}

/// The number of shards, from `barnabas.shards`. If that is 0, there is one shard per core available to this process.
fn shards(config: &StaticConfig) -> u16 {
    match u16::try_from(config.i64("barnabas.shards")) {
        Ok(shards) if shards > 0 => shards,
        _ => u16::try_from(*crate::system::cores::CORES).unwrap_or(u16::MAX),
    }
}

fn settings(config: &StaticConfig) -> Settings {
    Settings {
        auto_create_topics_enable: config.bool("auto.create.topics.enable"),
        unstable_feature_versions_enable: config.bool("unstable.feature.versions.enable"),
        num_partitions: config.i32("num.partitions"),
        offsets_topic_num_partitions: config.i32("offsets.topic.num.partitions"),
        offsets_topic_replication_factor: internal_factor(config, "offsets.topic.replication.factor"),
        offsets_topic_segment_bytes: config.i32("offsets.topic.segment.bytes"),
        offsets_topic_compression_codec: config.i32("offsets.topic.compression.codec") as i8,
        offsets_retention_minutes: config.i32("offsets.retention.minutes"),
        offsets_retention_check_interval_ms: config.i64("offsets.retention.check.interval.ms"),
        offset_metadata_max_bytes: config.i32("offset.metadata.max.bytes"),
        offsets_commit_timeout_ms: config.i32("offsets.commit.timeout.ms"),
        group_min_session_timeout_ms: config.i32("group.min.session.timeout.ms"),
        group_max_session_timeout_ms: config.i32("group.max.session.timeout.ms"),
        group_initial_rebalance_delay_ms: config.i32("group.initial.rebalance.delay.ms"),
        group_max_size: config.i32("group.max.size"),
        request_timeout_ms: config.i32("request.timeout.ms"),
        fetch_max_bytes: config.i32("fetch.max.bytes"),
        max_incremental_fetch_session_cache_slots: config.i32("max.incremental.fetch.session.cache.slots"),
        remote_key_prefix: configuration::remote_store::location(config)
            .ok()
            .flatten()
            .map(|it| it.key_prefix().into()),
        max_request_partition_size_limit: config.i32("max.request.partition.size.limit"),
        log_retention_check_interval_ms: config.i64("log.retention.check.interval.ms"),
        log_flush_offset_checkpoint_interval_ms: config.i64("log.flush.offset.checkpoint.interval.ms"),
        log_flush_start_offset_checkpoint_interval_ms: config
            .i64("log.flush.start.offset.checkpoint.interval.ms"),
        replica_high_watermark_checkpoint_interval_ms: config
            .i64("replica.high.watermark.checkpoint.interval.ms"),
        alter_log_dirs_replication_quota_window_num: config
            .i32("alter.log.dirs.replication.quota.window.num"),
        alter_log_dirs_replication_quota_window_size_seconds: config
            .i32("alter.log.dirs.replication.quota.window.size.seconds"),
        replication_quota_window_num: config.i32("replication.quota.window.num"),
        replication_quota_window_size_seconds: config.i32("replication.quota.window.size.seconds"),
        quota_windows: quota::Windows {
            count: config.i32("quota.window.num"),
            size_seconds: config.i32("quota.window.size.seconds"),
        },
        controller_quota_windows: quota::Windows {
            count: config.i32("controller.quota.window.num"),
            size_seconds: config.i32("controller.quota.window.size.seconds"),
        },
        thread_time_ns: crate::system::clock::thread_time_ns,
        fill_secure_random: |bytes| platform::fill_random(bytes).expect("the system has random numbers"),
        connection_failed_authentication_delay_ms: config.i32("connection.failed.authentication.delay.ms"),
        delegation_token_key: config.str("delegation.token.secret.key").and_then(TokenKey::new),
        offers_telemetry: config.str("barnabas.metrics.listener").is_some_and(|address| !address.is_empty()),
        telemetry_max_bytes: config.i32("telemetry.max.bytes"),
        is_audited: crate::observability::audit::is_configured(config),
        authorizer: Authorizer::from_properties(&config.given).map(Arc::new),
        early_fencing_timeout_ms: config.i64("barnabas.early.fencing.timeout.ms"),
        truncated_retention_ms: config.i64("barnabas.truncated.retention.ms"),
        truncated_retention_bytes: config.i64("barnabas.truncated.retention.bytes"),
        replica_lag_time_max_ms: config.i64("replica.lag.time.max.ms"),
        replica_fetch_max_bytes: config.i32("replica.fetch.max.bytes"),
        replica_fetch_response_max_bytes: config.i32("replica.fetch.response.max.bytes"),
        replica_fetch_min_bytes: config.i32("replica.fetch.min.bytes"),
        replica_fetch_wait_max_ms: config.i32("replica.fetch.wait.max.ms"),
        replica_fetch_backoff_ms: config.i32("replica.fetch.backoff.ms"),
        log_journal_max_bytes: match config.i64("barnabas.log.journal.max.bytes") {
            0 => 0,
            bytes => bytes.unsigned_abs().max(storage::Journal::BYTES_MIN),
        },
        log_scan_bytes_per_second: config.i64("barnabas.log.scan.bytes.per.second"),
        log_trust_ms: Settings::default().log_trust_ms,
        log_scan_interval_ms: config.i64("barnabas.log.scan.interval.ms"),
        replica_socket_timeout_ms: config.i32("replica.socket.timeout.ms"),
        replica_selector_rack_aware: config
            .str("replica.selector.class")
            .is_some_and(|class| class.trim() == RACK_AWARE_SELECTOR),
        producer_id_expiration_ms: config.i32("producer.id.expiration.ms"),
        producer_id_expiration_check_interval_ms: config.i32("producer.id.expiration.check.interval.ms"),
        unstable_api_versions_enable: config.bool("unstable.api.versions.enable"),
        transaction_two_phase_commit_enable: config.bool("transaction.two.phase.commit.enable"),
        transaction_max_timeout_ms: config.i32("transaction.max.timeout.ms"),
        transaction_remove_expired_transaction_cleanup_interval_ms: config
            .i32("transaction.remove.expired.transaction.cleanup.interval.ms"),
        transaction_partition_verification_enable: config.bool("transaction.partition.verification.enable"),
        transaction_state_log_num_partitions: config.i32("transaction.state.log.num.partitions"),
        transaction_state_log_replication_factor: internal_factor(
            config,
            "transaction.state.log.replication.factor",
        ),
        transaction_state_log_min_isr: config.i32("transaction.state.log.min.isr"),
        transaction_state_log_segment_bytes: config.i32("transaction.state.log.segment.bytes"),
        transactional_id_expiration_ms: config.i32("transactional.id.expiration.ms"),
        add_partitions_to_txn_retry_backoff_ms: config.i32("add.partitions.to.txn.retry.backoff.ms"),
        add_partitions_to_txn_retry_backoff_max_ms: config.i32("add.partitions.to.txn.retry.backoff.max.ms"),
        transaction_abort_timed_out_transaction_cleanup_interval_ms: config
            .i32("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
        log_levels: crate::observability::logging::initial_levels(),
        events: None,
        resolve_variables,
        check_key_stores: crate::network::transport::check_change,
        process_usage: crate::observability::metrics::process_usage,
    }
}
