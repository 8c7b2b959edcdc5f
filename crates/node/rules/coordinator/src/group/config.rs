//! The configuration of the group coordinator, with Kafka's defaults.

use std::collections::BTreeMap;

use protocol::Str;

use super::Assignor;

/// Kafka's `group.*` and `offset*` configs. Durations are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`
    pub initial_rebalance_delay_ms: i32,
    /// `group.max.size`
    pub max_size: usize,
    /// How long a new member's first JoinGroup may wait. Not configurable, as in Kafka.
    pub new_member_join_timeout_ms: i32,
    /// `offsets.commit.timeout.ms`: how long a request waits for the replication of its records.
    pub write_timeout_ms: i32,
    /// `offset.metadata.max.bytes`, counted in UTF-16 code units as in Java.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`
    pub offsets_retention_ms: i64,
    /// Whether an offset outlives `offsets_retention_ms` while the log still has its record.
    pub keeps_needed_offsets: bool,
    /// Whether groups get start offsets in new and empty partitions.
    pub gives_starts: bool,
    /// `offsets.retention.check.interval.ms`
    pub offsets_retention_check_interval_ms: i64,
    /// `group.consumer.*`
    pub consumer: ProtocolConfig,
    /// `group.streams.*`
    pub streams: ProtocolConfig,
    /// `group.share.*`
    pub share: ProtocolConfig,
    /// `group.share.initialize.retry.interval.ms`: how long one attempt to create the states of partitions may take.
    pub share_initialize_timeout_ms: i32,
    /// `group.consumer.assignors`. The first one is the default.
    pub assignors: Vec<Assignor>,
    /// Whether `group.consumer.migration.policy` lets a classic group with members become a consumer group.
    pub may_upgrade: bool,
    /// Whether `group.consumer.migration.policy` lets a consumer group with members become a classic group.
    pub may_downgrade: bool,
    /// `group.consumer.regex.refresh.interval.ms`
    pub regex_refresh_interval_ms: u64,
}

impl Default for GroupConfig {
    fn default() -> GroupConfig {
        GroupConfig {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: i32::MAX as usize,
            new_member_join_timeout_ms: 300_000,
            write_timeout_ms: 5_000,
            offset_metadata_max: 4_096,
            offsets_retention_ms: 7 * 24 * 60 * 60 * 1000,
            keeps_needed_offsets: false,
            gives_starts: false,
            offsets_retention_check_interval_ms: 600_000,
            consumer: ProtocolConfig::default(),
            streams: ProtocolConfig::default(),
            share: ProtocolConfig { max_size: 200, ..ProtocolConfig::default() },
            share_initialize_timeout_ms: 30_000,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            may_upgrade: true,
            may_downgrade: true,
            regex_refresh_interval_ms: 600_000,
        }
    }
}

/// The configuration of all consumer groups, all share groups, or all streams groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProtocolConfig {
    /// Whether the protocol's feature is finalized and `group.coordinator.rebalance.protocols` lists the protocol.
    pub is_enabled: bool,
    pub max_size: usize,
    pub defaults: GroupSettings,
    /// The effective settings of groups that override `defaults`, by group id.
    pub by_group: BTreeMap<Str, GroupSettings>,
}

/// The settings that each group can change with its own configs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    pub assignment_interval_ms: i32,
    /// Only streams groups use this.
    pub initial_rebalance_delay_ms: i32,
    /// Only streams groups use this.
    pub standby_replicas: i32,
    /// Only share groups use this: whether `share.auto.offset.reset` is set.
    pub has_own_start: bool,
}

impl ProtocolConfig {
    pub fn of(&self, group_id: &str) -> GroupSettings {
        *self.by_group.get(group_id).unwrap_or(&self.defaults)
    }
}

impl Default for ProtocolConfig {
    fn default() -> ProtocolConfig {
        let defaults = GroupSettings {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
            initial_rebalance_delay_ms: 3_000,
            standby_replicas: 0,
            has_own_start: false,
        };
        ProtocolConfig { is_enabled: true, max_size: i32::MAX as usize, defaults, by_group: BTreeMap::new() }
    }
}
