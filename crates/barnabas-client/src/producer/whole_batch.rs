//! Batches that the application fills itself. They cost no allocation, lock or callback for each record, which
//! matters to programs that write millions of small records a second.

use std::sync::Arc;

use bytes::Bytes;
use records::{Batch, BatchBuilder, BatchOptions, Compression, RecordHeader};
use tokio::time::Instant;
use types::TopicPartition;

use super::Producer;
use super::batch::PendingBatch;
use crate::{Error, Header, ProducerRecord};

/// Records for one partition, already encoded. `Producer::send_batch` sends them.
///
/// ```
/// # use barnabas_client::{raw::*, *};
/// # async fn example(producer: Producer, completion: BatchCompletion) -> Result<(), Error> {
/// let partition = TopicPartition { topic: "orders".into(), partition: 0 };
/// let mut batch = ProducerBatch::new(partition, Compression::NONE, false, 16384);
/// batch.append(1_700_000_000_000, None, Some(b"tea"), &[])?;
/// producer.send_batch(batch, completion).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct ProducerBatch {
    partition: TopicPartition,
    builder: BatchBuilder,
    is_transactional: bool,
}

/// What became of the records of a `ProducerBatch`.
///
/// ```
/// # use barnabas_client::{raw::*, *};
/// fn report(outcome: BatchOutcome) {
///     match outcome {
///         BatchOutcome::Written { records, .. } => println!("{records} written"),
///         BatchOutcome::Failed { error, records } => eprintln!("{} lost: {error}", records.len()),
///     }
/// }
/// ```
#[derive(Debug)]
pub enum BatchOutcome {
    /// The broker has acknowledged the records.
    Written {
        /// How many records this outcome covers.
        records: usize,
        /// The offset after the last record, if the broker reported it.
        next_offset: Option<i64>,
    },
    /// The records have failed after all retries.
    Failed {
        /// The error of the first record.
        error: Error,
        /// Each record with its own error.
        records: Vec<(ProducerRecord, Error)>,
    },
}

/// Called with the outcome of a batch. If the broker finds the batch too large, the producer splits it, and calls
/// this once for each part.
///
/// ```
/// # use barnabas_client::{raw::*, *};
/// let completion: BatchCompletion = std::sync::Arc::new(|outcome| println!("{outcome:?}"));
/// ```
pub type BatchCompletion = Arc<dyn Fn(BatchOutcome) + Send + Sync>;

impl ProducerBatch {
    /// An empty batch with memory for `capacity` bytes. A batch for a `Transaction` must be transactional, and any
    /// other batch must not.
    pub fn new(
        partition: TopicPartition,
        compression: Compression,
        is_transactional: bool,
        capacity: usize,
    ) -> ProducerBatch {
        let options = BatchOptions { compression, transactional: is_transactional, ..Default::default() };
        ProducerBatch { partition, builder: BatchBuilder::with_capacity(options, capacity), is_transactional }
    }

    /// Adds a record. `timestamp` is in milliseconds since 1970.
    #[inline]
    pub fn append(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header],
    ) -> Result<(), Error> {
        let headers: Vec<RecordHeader<'_>> = headers
            .iter()
            .map(|header| RecordHeader { key: header.key.as_bytes(), value: header.value.as_deref() })
            .collect();
        self.builder
            .append(timestamp, key, value, &headers)
            .map_err(|error| Error::Unwritable(error.to_string()))
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        self.builder.record_count().unsigned_abs() as usize
    }

    /// Whether the batch has no records.
    pub fn is_empty(&self) -> bool {
        self.builder.is_empty()
    }

    /// Whether the batch is meant for a `Transaction`.
    pub fn is_transactional(&self) -> bool {
        self.is_transactional
    }

    /// The size in bytes before compression.
    #[inline]
    pub fn size(&self) -> usize {
        self.builder.size()
    }
}

impl Producer {
    /// Queues a whole batch behind the partition's earlier records. The batch does not wait for `linger.ms`. Waits for
    /// missing metadata or memory, for `max.block.ms` at most. If this returns an error, or the batch is empty,
    /// `completion` is not called.
    pub async fn send_batch(&self, batch: ProducerBatch, completion: BatchCompletion) -> Result<(), Error> {
        let ProducerBatch { partition, builder, is_transactional } = batch;
        let (inner, size) = (self.inner(), builder.size());
        if builder.is_empty() {
            return Ok(());
        }
        inner.keep_sending();
        if is_transactional != inner.state().transaction.is_some() {
            let text = "A batch must be transactional if it is sent in a transaction, and only then.";
            return Err(Error::Unwritable(text.to_owned()));
        }
        inner.check_size(size - records::HEADER_SIZE)?;
        let deadline = Instant::now() + inner.config.max_block;
        let known = inner.cluster.last_known_topic(&partition.topic);
        if known.is_none_or(|topic| topic.partition(partition.partition).is_none()) {
            inner.find_partition(&partition.topic, partition.partition, deadline).await?;
        }
        inner.reserve(size, || deadline).await?;
        let whole = Whole { partition: partition.clone(), completion };
        let create = |number| PendingBatch::whole(number, Instant::now(), builder, whole);
        if !inner.state().push(&partition.topic, partition.partition, create) {
            inner.memory.add_permits(size);
            return Err(Error::Unwritable(
                "Cannot perform operation after producer has been closed".to_owned(),
            ));
        }
        inner.wake.notify_one();
        Ok(())
    }
}

/// Reports the outcome of a queued `ProducerBatch`.
#[derive(Clone)]
pub struct Whole {
    partition: TopicPartition,
    completion: BatchCompletion,
}

impl Whole {
    pub fn succeed(self, count: i32, base_offset: i64) {
        let next_offset = (base_offset >= 0).then(|| base_offset.saturating_add(count.into()));
        (self.completion)(BatchOutcome::Written { records: count.unsigned_abs() as usize, next_offset });
    }

    pub fn fail(self, built: Result<Bytes, Error>, of_record: &dyn Fn(usize) -> Error) {
        let records = built.ok().and_then(|built| self.decode(&built)).unwrap_or_default();
        let records = records.into_iter().enumerate().map(|(index, record)| (record, of_record(index)));
        (self.completion)(BatchOutcome::Failed { error: of_record(0), records: records.collect() });
    }

    fn decode(&self, built: &Bytes) -> Option<Vec<ProducerRecord>> {
        let batch = Batch::exact(built).ok()?;
        let data = batch.data(usize::MAX).ok()?;
        let header = |header: RecordHeader<'_>| Header {
            key: String::from_utf8_lossy(header.key).into_owned(),
            value: header.value.map(Bytes::copy_from_slice),
        };
        let records = batch.records(&data).map(|record| {
            let record = record.ok()?;
            Some(ProducerRecord {
                topic: Arc::clone(&self.partition.topic),
                partition: Some(self.partition.partition),
                timestamp: Some(record.timestamp),
                key: record.key.map(Bytes::copy_from_slice),
                value: record.value.map(Bytes::copy_from_slice),
                headers: record.headers.iter().map(header).collect(),
            })
        });
        records.collect()
    }
}
