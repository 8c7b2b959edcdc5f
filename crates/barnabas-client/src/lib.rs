//! A client for Barnabas and Apache Kafka, on tokio.
//!
//! A [`Cluster`] holds the connections. A [`Producer`] writes records through it, a [`Consumer`] reads them, and an
//! [`Admin`] manages topics. A [`TransactionalProducer`] writes records and offsets atomically.
//! A [`ShareConsumer`] takes records from a queue, and [`DeadLetters`] has those that its group has given up.
//! The module [`raw`] has the low-level parts.
//!
//! ```no_run
#![doc = include_str!("../examples/produce.rs")]
//! ```

#![deny(missing_docs, unnameable_types)]

#[cfg(not(feature = "sasl"))]
mod absent;
mod acl;
mod admin;
mod background;
mod boxed;
mod cluster;
mod config;
mod connection;
mod consumer;
mod coordinator;
mod dead_letters;
mod error;
#[cfg(test)]
mod fuzz;
mod keys;
mod librdkafka;
mod metadata;
mod metrics;
mod producer;
mod properties;
mod random;
pub mod raw;
mod record;
mod retry;
mod security;
mod share;
mod tables;
#[cfg(test)]
mod test_broker;
mod throttle;
mod warnings;

pub use acl::{Acl, AclFilter, AclOperation, AclPermission, PatternType, ResourcePattern, ResourceType};
#[doc(hidden)]
pub use admin::attempt;
pub use admin::{
    Admin, ConfigChange, ConfigEntry, ConfigResource, ConfigSource, GroupDescription, GroupFilter,
    GroupListing, MemberDescription, PartitionLag, ShareOffset,
};
#[doc(hidden)]
pub use boxed::boxed;
pub use cluster::Cluster;
pub use config::ClientConfig;
pub use consumer::{
    Assignor, Committed, Consumer, ConsumerConfig, EARLIEST, GroupMetadata, GroupProtocol, IsolationLevel,
    LATEST, Listed, ListedOffset, OffsetReset, OffsetStore, Pattern, Rebalance, RecordStream, list_offsets,
};
pub use dead_letters::{DeadLetter, DeadLetters, LetterFilter, LetterId, LetterPage, Original, Resent};
pub use error::{Error, Reason};
#[doc(hidden)]
pub use keys::check_as_in_java;
pub use keys::{ClientKind, check_properties, property_names};
#[doc(hidden)]
pub use librdkafka::{
    java_tls_properties, remove_names as remove_librdkafka_names,
    remove_producer_names as remove_librdkafka_producer_names, security_names as librdkafka_security_names,
    translate as translate_properties, with_jaas_line,
};
pub use metadata::{Broker, Metadata, PartitionMetadata, TopicMetadata};
pub use metrics::{ConsumerMetrics, ProducerMetrics, Timing};
pub use producer::{
    AbortableError, Acks, Completion, Delivery, FatalError, Partitioner, Partitioning, Producer,
    ProducerConfig, Transaction, TransactionError, TransactionalConfig, TransactionalProducer, murmur2,
    partition_of_key,
};
pub use properties::{Properties, parse_properties, resolve_properties};
pub use record::{ConsumerRecord, Header, ProducerRecord, RecordMetadata};
pub use security::Security;
pub use share::{
    AcknowledgeType, Acknowledged, AcknowledgementMode, AcquireMode, CommitResults, DELIVER_AFTER,
    DELIVER_AT, ShareConsumer, ShareConsumerConfig, ShareRecord,
};

// Types from other crates that appear in this crate's API, re-exported so that applications need not depend on those
// crates.
pub use bytes::Bytes;
pub use protocol::{self, ApiKey, ApiRequest, ErrorCode, Str, messages};
pub use records::{Codec, Compression, TimestampType};
pub use types::{NodeId, TopicPartition, Uuid};
