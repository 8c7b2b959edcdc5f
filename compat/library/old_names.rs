//! Code as users wrote it for the first release, with the crates `client`, `protocol`, `records` and `types`.
//! `cargo xtask interop library` checks that it still compiles.

pub use client::{
    Acks, Admin, Assignor, Broker, ClientConfig, Cluster, Committed, Completion, Connection, Consumer,
    ConsumerConfig, ConsumerRecord, CoordinatorKind, Delivery, EARLIEST, Error, Header, IsolationLevel,
    LATEST, ListedOffset, Metadata, OffsetReset, PartitionMetadata, Partitioning, Pattern, Producer,
    ProducerConfig, ProducerRecord, Properties, Rebalance, RecordMetadata, TimestampType, TopicMetadata,
    iso_duration, list_offsets, murmur2, parse_properties, partition_of_key,
};

pub fn producer(cluster: Cluster, compression: records::Compression) -> Producer {
    Producer::new(cluster, ProducerConfig { compression, ..Default::default() })
}

pub fn consumer(cluster: Cluster, partition: types::TopicPartition) -> Consumer {
    let mut consumer = Consumer::new(cluster, ConsumerConfig { auto_commit: false, ..Default::default() });
    consumer.assign([partition]);
    consumer
}

pub fn versions_before(key: protocol::ApiKey) -> protocol::Versions {
    key.versions_before()
}

pub fn is_partial(text: records::RecordText) -> bool {
    match text {
        records::RecordText::Default => false,
        records::RecordText::Partial => true,
    }
}

/// This match has no wildcard, so a new kind of error would break it.
pub fn code(error: Error) -> Option<protocol::ErrorCode> {
    match error {
        Error::Broker(code, _) => Some(code),
        Error::Config(_) | Error::Disconnected(_) | Error::TimedOut(_) => None,
        Error::Unsupported(_) | Error::Malformed(_) | Error::Unwritable(_) => None,
    }
}

/// These patterns have no `..`. A new field would break them, as it would break a literal that lists all fields.
pub fn client_config(old: ClientConfig) -> Cluster {
    let ClientConfig {
        bootstrap_servers: _, of_controllers: _, client_id: _, request_timeout: _, connect_timeout: _,
        retry_backoff: _, retry_backoff_max: _, metadata_max_age: _, frame_bytes_max: _, warn: _,
    } = old;
    // A generic parameter would break this call.
    Cluster::new(Default::default())
}

pub fn producer_config(old: ProducerConfig) {
    let ProducerConfig {
        acks: _, batch_bytes: _, linger: _, buffer_bytes_max: _, max_block: _, max_request_bytes: _, max_in_flight: _,
        retries: _, delivery_timeout: _, request_timeout: _, compression: _, idempotence: _, partitioning: _,
        ignore_keys: _,
    } = old;
}

pub fn consumer_config(old: ConsumerConfig) {
    let ConsumerConfig {
        group_id: _, group_instance_id: _, session_timeout: _, heartbeat_interval: _, max_poll_interval: _,
        max_poll_records: _, auto_commit: _, auto_commit_interval: _, offset_reset: _, isolation_level: _,
        fetch_min_bytes: _, fetch_max_bytes: _, fetch_max_wait: _, max_partition_fetch_bytes: _, check_crcs: _,
        allow_auto_create_topics: _, exclude_internal_topics: _, assignors: _, client_rack: _,
    } = old;
}
