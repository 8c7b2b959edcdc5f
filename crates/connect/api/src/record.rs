//! Records between a task and the converters. Transforms see a [`Record`]; sources and sinks see it with its place in
//! the other system or in Kafka.

use std::sync::Arc;

use client::{ConsumerRecord, Str, TimestampType, TopicPartition};

use crate::{Data, Position, SourceOffset, SourcePartition};

/// A header. A record can have several headers with the same name.
#[derive(Clone, Debug, PartialEq)]
pub struct Header {
    /// The name.
    pub key: Str,
    /// The value and its schema.
    pub data: Data,
}

impl Header {
    /// A header with this name.
    pub fn new(key: impl Into<Str>, data: impl Into<Data>) -> Header {
        Header { key: key.into(), data: data.into() }
    }
}

/// What source and sink records have in common.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The topic. Clone one `Arc` for all records.
    pub topic: Arc<str>,
    /// In a source, `None` lets the producer choose.
    pub partition: Option<i32>,
    /// Milliseconds since 1970. In a source, `None` is the time of sending.
    pub timestamp: Option<i64>,
    /// The key and its schema.
    pub key: Data,
    /// The value and its schema.
    pub value: Data,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

impl Record {
    /// A record without key, partition, timestamp and headers.
    #[inline]
    pub fn new(topic: Arc<str>, value: impl Into<Data>) -> Record {
        let value = value.into();
        Record { topic, partition: None, timestamp: None, key: Data::NULL, value, headers: Vec::new() }
    }

    /// The same record with this key.
    pub fn with_key(mut self, key: impl Into<Data>) -> Record {
        self.key = key.into();
        self
    }

    /// The same record with one more header.
    pub fn with_header(mut self, key: impl Into<Str>, data: impl Into<Data>) -> Record {
        self.headers.push(Header::new(key, data));
        self
    }

    /// The last header with this name.
    pub fn header(&self, key: &str) -> Option<&Data> {
        self.headers.iter().rfind(|header| &*header.key == key).map(|header| &header.data)
    }

    /// The source record that stands at `offset` of `partition` in the other system.
    #[inline]
    pub fn at(self, partition: &SourcePartition, offset: SourceOffset) -> SourceRecord {
        let position = Some(Position { partition: partition.clone(), offset });
        SourceRecord { record: Some(self), position, transaction_end: None }
    }
}

/// How a source ends its transaction, with `transaction.boundary=connector`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionEnd {
    /// The records and offsets of the transaction become visible.
    Commit,
    /// The records and offsets of the transaction are discarded.
    Abort,
}

/// One item of a source's poll. Each part may be absent.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SourceRecord {
    /// What is written to Kafka. `None` writes nothing, as for a heartbeat that only moves the offset.
    pub record: Option<Record>,
    /// Where the task resumes once this record and all earlier ones of the same source partition are written.
    pub position: Option<Position>,
    /// Ends the transaction after this record. It counts only if the context's `defines_transactions` is true.
    pub transaction_end: Option<TransactionEnd>,
}

impl SourceRecord {
    /// Moves the offset and writes no record.
    pub fn offset_only(partition: &SourcePartition, offset: SourceOffset) -> SourceRecord {
        let position = Some(Position { partition: partition.clone(), offset });
        SourceRecord { record: None, position, transaction_end: None }
    }

    /// Ends the transaction and writes no record.
    pub fn end_transaction(end: TransactionEnd) -> SourceRecord {
        SourceRecord { record: None, position: None, transaction_end: Some(end) }
    }
}

impl From<Record> for SourceRecord {
    /// A record of a source that cannot resume, such as a socket.
    fn from(record: Record) -> SourceRecord {
        SourceRecord { record: Some(record), position: None, transaction_end: None }
    }
}

/// Where a sink's record stands in Kafka. Transforms do not change it, so offsets are tracked by it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The topic and partition that the record was read from.
    pub partition: TopicPartition,
    /// The record's offset.
    pub offset: i64,
    /// Whether the producer or the broker set the timestamp.
    pub timestamp_type: TimestampType,
}

/// A record for a sink.
#[derive(Clone, Debug)]
pub struct SinkRecord {
    /// The record after converters and transforms.
    pub record: Record,
    /// Its place in Kafka.
    pub origin: Origin,
    /// The record as it was read, for the dead letter topic. The worker sets it only if the sink can report records.
    pub raw: Option<Arc<ConsumerRecord>>,
}
