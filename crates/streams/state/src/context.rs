//! What is known about the record that causes a write. A cache keeps it until it forwards the write.

use std::sync::Arc;

use client::Header;

/// Where a record was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordMetadata {
    /// The name of the topic.
    pub topic: Arc<str>,
    /// The partition of the topic.
    pub partition: i32,
    /// The record's place in the partition.
    pub offset: i64,
}

/// Everything about a record except its key and value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordContext {
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The headers.
    pub headers: Vec<Header>,
    /// None if a punctuator made the record.
    pub metadata: Option<RecordMetadata>,
}

impl RecordContext {
    /// Sets the metadata. It leaves the topic's reference count alone if it can, because all threads share that count.
    #[inline]
    pub fn set_metadata(&mut self, topic: &Arc<str>, partition: i32, offset: i64) {
        match &mut self.metadata {
            Some(own) if Arc::ptr_eq(&own.topic, topic) => (own.partition, own.offset) = (partition, offset),
            own => *own = Some(RecordMetadata { topic: topic.clone(), partition, offset }),
        }
    }

    pub(crate) fn copy_from(&mut self, other: &RecordContext) {
        self.timestamp = other.timestamp;
        if self.headers != other.headers {
            self.headers.clone_from(&other.headers);
        }
        match &other.metadata {
            Some(metadata) => self.set_metadata(&metadata.topic, metadata.partition, metadata.offset),
            None => self.metadata = None,
        }
    }
}
