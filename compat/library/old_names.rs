//! Code as users wrote it for the first release, with the crates `client`, `protocol`, `records` and `types`.
//! `cargo xtask library` checks that it still compiles.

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

/// This match has no wildcard, so a new kind of error would break it.
pub fn code(error: Error) -> Option<protocol::ErrorCode> {
    match error {
        Error::Broker(code, _) => Some(code),
        Error::Config(_) | Error::Disconnected(_) | Error::TimedOut(_) => None,
        Error::Unsupported(_) | Error::Malformed(_) | Error::Unwritable(_) => None,
    }
}
