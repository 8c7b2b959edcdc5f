//! The configuration of a topic's logs. Fields are named after Kafka's settings.

use records::{Codec, Compression, TimestampType};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    pub segment_bytes: u32,
    pub segment_ms: i64,
    pub segment_jitter_ms: i64,
    pub segment_index_bytes: u32,
    pub index_interval_bytes: u32,
    /// A flush is due after this many appended records; `i64::MAX` means never.
    pub flush_messages: i64,
    /// A flush is due this long after the previous flush; `i64::MAX` means never.
    pub flush_ms: i64,
    /// -1 means no limit.
    pub retention_ms: i64,
    /// Whether the age of a segment counts from its last append, if that is later than its timestamps.
    pub keeps_backfills: bool,
    /// -1 means no limit.
    pub retention_bytes: i64,
    /// Set for a tiered log. It replaces the two limits above, which the leader then applies to the log start offset.
    pub local_retention: Option<Retention>,
    /// Set if the uploads of a tiered log are delayed (KIP-1241). A segment waits until it has this age, or until this
    /// many bytes follow it.
    pub copy_lag: Option<Retention>,
    pub file_delete_delay_ms: i64,
    pub max_message_bytes: u32,
    /// `cleanup.policy` contains `delete`.
    pub delete: bool,
    /// `cleanup.policy` contains `compact`.
    pub compact: bool,
    pub max_compaction_lag_ms: i64,
    /// `None` keeps the producer's compression.
    pub compression: Option<Compression>,
    pub message_timestamp_type: TimestampType,
    pub message_timestamp_before_max_ms: i64,
    pub message_timestamp_after_max_ms: i64,
    /// A broker setting: how long the state of a producer is kept after its last batch.
    pub producer_id_expiration_ms: i64,
    /// Largest size that a batch may reach when it is decompressed for validation.
    pub decompressed_bytes_max: usize,
    /// `max.decompressed.message.bytes`, unless it is the default. It applies only to appends of clients, so that a
    /// lower limit cannot stop the cleaner or lookups at records that are stored already.
    pub decompressed_record_bytes_max: Option<u32>,
    /// Whether to trust the header of a compressed batch and skip decompressing its records, unless a validation rule
    /// needs them.
    pub trust_compressed: bool,
    /// Whether another cluster has the records too. Recovery then truncates at any gap that a crash may have made.
    pub is_mirror: bool,
}

/// The limits of a log's age and size. -1 means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    pub ms: i64,
    pub bytes: i64,
}

impl Default for LogConfig {
    /// Kafka's defaults.
    fn default() -> LogConfig {
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 604_800_000,
            segment_jitter_ms: 0,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            retention_ms: 604_800_000,
            retention_bytes: -1,
            keeps_backfills: false,
            local_retention: None,
            copy_lag: None,
            file_delete_delay_ms: 60_000,
            max_message_bytes: 1_048_588,
            delete: true,
            compact: false,
            max_compaction_lag_ms: i64::MAX,
            compression: None,
            message_timestamp_type: TimestampType::CreateTime,
            message_timestamp_before_max_ms: i64::MAX,
            message_timestamp_after_max_ms: 3_600_000,
            producer_id_expiration_ms: 86_400_000,
            decompressed_bytes_max: 1 << 30,
            decompressed_record_bytes_max: None,
            trust_compressed: false,
            is_mirror: false,
        }
    }
}

impl LogConfig {
    /// Age at which a segment is rolled, before jitter is subtracted.
    pub(crate) fn roll_ms(&self) -> i64 {
        if self.compact { self.segment_ms.min(self.max_compaction_lag_ms) } else { self.segment_ms }
    }

    /// The limits for the segments on the disk.
    pub(crate) fn disk_retention(&self) -> Retention {
        self.local_retention.unwrap_or(Retention { ms: self.retention_ms, bytes: self.retention_bytes })
    }

    pub(crate) fn target_codec(&self) -> Option<Codec> {
        self.compression.map(Compression::codec)
    }
}
