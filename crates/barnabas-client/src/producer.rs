//! The producer. Records are collected in one batch per partition. One task sends the batches in order, and sends a
//! batch again after an error that may be temporary.

#![deny(missing_debug_implementations)]

mod accumulator;
mod batch;
mod config;
mod leaders;
mod lookup;
mod outcomes;
mod partitioner;
mod sender;
mod shutdown;
#[cfg(test)]
mod tests;
mod transactional;
mod whole_batch;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use protocol::ErrorCode;
use records::record_size;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, timeout_at};
use types::NodeId;

use accumulator::{Accumulator, Rules};
pub use batch::Completion;
pub use config::{Acks, Partitioning, ProducerConfig};
use leaders::Node;
pub use outcomes::Delivery;
use outcomes::{Failures, Mark};
pub use partitioner::{Partitioner, murmur2, partition_of_key, usual_partitions};
use shutdown::Handle;
pub use transactional::{
    AbortableError, FatalError, Transaction, TransactionError, TransactionalConfig, TransactionalProducer,
};
pub use whole_batch::{BatchCompletion, BatchOutcome, ProducerBatch};

use crate::config::{RACK, RACK_AWARE, require_rack};
use crate::metrics::Meter;
use crate::properties::resolved;
use crate::random::Random;
use crate::{
    ClientKind, Cluster, Error, ProducerMetrics, ProducerRecord, Properties, TopicMetadata, check_properties,
};

/// Sends records. Clones are handles to the same producer.
///
/// Every record that `send` accepts is either sent or reported as failed through its `Delivery`, even if `try_close` is
/// never called. When the last clone is dropped, a background task starts sending the remaining records immediately,
/// for up to `delivery.timeout.ms`. If the runtime is dropped before that task finishes, as happens at the end of
/// `main`, dropping the runtime blocks until the records are sent, with the same time limit. Dropping a producer whose
/// runtime has already shut down blocks in the same way. Records are lost if the process ends first (through `exit`, a
/// signal or `Runtime::shutdown_background`), so call `try_close` or `try_flush` first. With `acks=0`, a record counts as
/// sent once it has been handed to the operating system.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(cluster: Cluster) -> Result<(), Error> {
/// let producer = Producer::new(cluster, ProducerConfig::default());
/// let delivery = producer.send(ProducerRecord::to("orders").key("7").value("tea")).await?;
/// println!("written at offset {}", delivery.wait().await?.offset);
/// producer.try_close().await?;
/// # Ok(())
/// # }
/// ```
pub struct Producer {
    handle: Arc<Handle>,
    /// This clone has reported the failures up to here.
    reported: Mutex<Mark>,
}

impl Clone for Producer {
    fn clone(&self) -> Producer {
        Producer::with_handle(Arc::clone(&self.handle))
    }
}

struct Inner {
    cluster: Cluster,
    config: ProducerConfig,
    state: Mutex<Accumulator>,
    nodes: Mutex<BTreeMap<NodeId, Node>>,
    /// Free bytes of `buffer.memory`.
    memory: Semaphore,
    wake: Notify,
    /// Notified whenever the outcome of a batch is known.
    idle: Notify,
    requesting_identity: AtomicBool,
    refreshing: AtomicBool,
    /// False once the sending task has ended, or its runtime.
    has_sender: AtomicBool,
    failures: Mutex<Failures>,
    /// Whether unsent records are dropped when the runtime ends.
    ends_with_runtime: AtomicBool,
    random: Random,
    meter: Meter<ProducerMetrics>,
}

impl std::fmt::Debug for Producer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Producer").field("config", &self.inner().config).finish_non_exhaustive()
    }
}

impl Producer {
    /// Must be called inside a tokio runtime, which runs the sending task. If that runtime ends, the next call to `send`
    /// or `flush` moves the task to the caller's runtime.
    pub fn new(cluster: Cluster, mut config: ProducerConfig) -> Producer {
        let client = cluster.config();
        if client.partitioner_rack_aware && config.partitioning != Partitioning::Default {
            (client.warn)(&format!("The configuration '{RACK_AWARE}' has no effect with partitioner.class."));
        }
        config.partitioner = config.partitioner.or_else(|| client.default_partitioner.clone());
        if (config.ignore_keys || config.partitioning != Partitioning::Default)
            && config.partitioner.take().is_some()
        {
            (client.warn)(
                "The configuration 'partitioner' has no effect with partitioner.class or partitioner.ignore.keys.",
            );
        }
        let free = config.buffer_bytes_max.min(Semaphore::MAX_PERMITS);
        let inner = Arc::new(Inner::new(cluster, config.workable(), free));
        inner.keep_sending();
        Producer::with_handle(Arc::new(Handle(inner)))
    }

    /// Like `new`, with this `ProducerConfig::partitioner`.
    pub fn with_partitioner(cluster: Cluster, config: ProducerConfig, partitioner: Partitioner) -> Producer {
        Producer::new(cluster, ProducerConfig { partitioner: Some(partitioner), ..config })
    }

    fn with_handle(handle: Arc<Handle>) -> Producer {
        let reported = Mutex::new(handle.0.last_reported());
        Producer { handle, reported }
    }

    /// Like `new`, from Kafka's producer properties. Warnings about properties without effect go to
    /// `ClientConfig::warn`.
    pub fn from_properties(mut cluster: Cluster, properties: &Properties) -> Result<Producer, Error> {
        // The properties may ask for the rack that the cluster already has.
        let mut with_rack = properties.clone();
        with_rack.entry(RACK.to_owned()).or_insert_with(|| cluster.config().client_rack.clone());
        let config = ProducerConfig::from_properties(&with_rack)?;
        for warning in check_properties(&[ClientKind::Producer], properties)? {
            (cluster.config().warn)(&warning);
        }
        let mut client = cluster.config().clone();
        client.read_rack(&*resolved(properties)?)?;
        require_rack(client.partitioner_rack_aware, &client.client_rack)?;
        // The other producers of this cluster keep their rack.
        if client.partitioner_rack() != cluster.config().partitioner_rack() {
            cluster = Cluster::new(client);
        }
        Ok(Producer::new(cluster, config))
    }

    fn inner(&self) -> &Arc<Inner> {
        &self.handle.0
    }

    /// Queues the record. Waits for missing metadata or memory, for `max.block.ms` at most. `Delivery::wait`
    /// returns whether the record was acknowledged.
    ///
    /// If the future is dropped before it is ready, the record is not sent, and is dropped with it. Keep a clone to try
    /// again. The same holds for `send_with` and `send_batch`, whose completion is then not called.
    pub async fn send(&self, record: ProducerRecord) -> Result<Delivery, Error> {
        let (completion, delivery) = Delivery::channel(&record.topic, self.inner().cluster.config().warn);
        self.send_with(record, completion).await.map(|()| delivery)
    }

    /// Like `send`, but calls `completion` with the outcome of the record. If `send_with` returns an error,
    /// `completion` is not called.
    pub async fn send_with(&self, mut record: ProducerRecord, completion: Completion) -> Result<(), Error> {
        let inner = self.inner();
        inner.keep_sending();
        // Few records wait, and the others need not read the clock.
        let mut known_deadline = None;
        let mut deadline = || *known_deadline.get_or_insert_with(|| Instant::now() + inner.config.max_block);
        let topic = match inner.cluster.last_known_topic(&record.topic) {
            Some(topic) => topic,
            None => inner.find_topic(&record.topic, deadline()).await?,
        };
        if let (None, Some(partitioner)) = (record.partition, &inner.config.partitioner) {
            record.partition = partitioner.partition(&record, &topic)?;
        }
        let headers: Vec<records::RecordHeader<'_>> = record
            .headers
            .iter()
            .map(|header| records::RecordHeader {
                key: header.key.as_bytes(),
                value: header.value.as_deref(),
            })
            .collect();
        let size = record_size(record.key.as_deref(), record.value.as_deref(), &headers);
        inner.check_size(size)?;
        let topic = match record.partition {
            Some(partition) if topic.partition(partition).is_none() => {
                inner.find_partition(&record.topic, partition, deadline()).await?
            }
            _ => topic,
        };
        inner.reserve(size, deadline).await?;
        inner.enqueue(&record, &topic, size, completion)
    }

    async fn flush(&self) {
        let inner = self.inner();
        inner.keep_sending();
        let _skip_linger = inner.skip_linger();
        let until = inner.state().next_number();
        inner.wait_until(|state| state.is_done_before(until)).await;
    }

    /// Sends all queued records and waits for their outcomes. Fails, with the first error, if a record of any clone has
    /// failed since this clone's last `try_flush`. So give each task its own clone. A new clone starts with the failures
    /// that no clone has reported.
    ///
    /// This method is cancel safe, like `try_close`: the records are still sent, and the next call returns the failures.
    pub async fn try_flush(&self) -> Result<(), Error> {
        self.flush().await;
        self.take_failures()
    }

    /// Refuses further records from every clone, and then does what `try_flush` does.
    pub async fn try_close(&self) -> Result<(), Error> {
        self.inner().stop_accepting();
        self.try_flush().await
    }

    /// What the producer and its clones have done so far, and what they hold now.
    pub fn metrics(&self) -> ProducerMetrics {
        let inner = self.inner();
        let counts = inner.meter.counts().clone();
        ProducerMetrics {
            requests_in_flight: inner.nodes().values().map(|node| node.in_flight).sum(),
            buffer_total_bytes: inner.config.buffer_bytes_max,
            buffer_available_bytes: inner.memory.available_permits(),
            ..counts
        }
    }

    /// The partitions of the topic. Fetched from the cluster if they are not known; the broker may create the
    /// topic.
    pub async fn partitions_for(&self, topic: &str) -> Result<Arc<TopicMetadata>, Error> {
        let cluster = &self.inner().cluster;
        let expiry = cluster.expiry_of(topic, cluster.config().metadata_max_age);
        match cluster.known_topic(topic) {
            Some(known) if expiry.is_none_or(|expiry| Instant::now() < expiry) => Ok(known),
            _ => self.inner().find_topic(topic, Instant::now() + self.inner().config.max_block).await,
        }
    }
}

/// While this value exists, batches are sent without waiting for `linger.ms`.
struct SkipLinger<'a>(&'a Inner);

impl Drop for SkipLinger<'_> {
    fn drop(&mut self) {
        self.0.state().skip_linger -= 1;
    }
}

impl Inner {
    /// `free` is the number of bytes of `buffer.memory` that are available initially.
    fn new(cluster: Cluster, config: ProducerConfig, free: usize) -> Inner {
        Inner {
            cluster,
            config,
            state: Mutex::default(),
            nodes: Mutex::default(),
            memory: Semaphore::new(free),
            wake: Notify::new(),
            idle: Notify::new(),
            requesting_identity: AtomicBool::new(false),
            refreshing: AtomicBool::new(false),
            has_sender: AtomicBool::new(false),
            failures: Mutex::default(),
            ends_with_runtime: AtomicBool::new(false),
            random: Random::new(),
            meter: Meter::default(),
        }
    }

    fn skip_linger(&self) -> SkipLinger<'_> {
        self.state().skip_linger += 1;
        self.wake.notify_one();
        SkipLinger(self)
    }

    /// Waits until the condition holds, checking it again each time a batch completes.
    async fn wait_until(&self, condition: impl Fn(&Accumulator) -> bool) {
        loop {
            let completed = self.idle.notified();
            tokio::pin!(completed);
            completed.as_mut().enable();
            if condition(&self.state()) {
                break;
            }
            completed.await;
        }
    }

    fn state(&self) -> MutexGuard<'_, Accumulator> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, Node>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn rules(&self) -> Rules {
        Rules {
            linger: self.config.linger,
            batch_bytes: self.config.batch_bytes,
            idempotence: self.config.idempotence,
            compression: self.config.compression,
        }
    }

    fn check_size(&self, size: usize) -> Result<(), Error> {
        // Include the batch header in the size, as Kafka does.
        let size = size + records::HEADER_SIZE;
        let limits = [
            (self.config.max_request_bytes, "max.request.size"),
            (self.config.buffer_bytes_max, "buffer.memory"),
        ];
        match limits.into_iter().find(|(limit, _)| size > *limit) {
            None => Ok(()),
            Some((limit, name)) => {
                let text = match name {
                    "max.request.size" => format!(
                        "The message is {size} bytes when serialized which is larger than {limit}, which is the value of the {name} configuration."
                    ),
                    _ => format!(
                        "The message is {size} bytes when serialized which is larger than the total memory buffer you have configured with the {name} configuration."
                    ),
                };
                Err(Error::Broker(ErrorCode::MessageTooLarge, Some(text)))
            }
        }
    }

    /// Reserves buffer memory. While there is not enough free memory, batches are sent without waiting for `linger.ms`.
    async fn reserve(&self, size: usize, deadline: impl FnOnce() -> Instant) -> Result<(), Error> {
        let permits = u32::try_from(size).unwrap_or(u32::MAX);
        if let Ok(taken) = self.memory.try_acquire_many(permits) {
            taken.forget();
            return Ok(());
        }
        let _skip_linger = self.skip_linger();
        let start = Instant::now();
        let acquired = timeout_at(deadline(), self.memory.acquire_many(permits)).await;
        self.meter.counts().bufferpool_wait_time.add(start.elapsed());
        match acquired {
            Ok(Ok(taken)) => {
                taken.forget();
                Ok(())
            }
            _ => Err(Error::TimedOut(format!(
                "Failed to allocate {size} bytes within the configured max blocking time {} ms. Total memory: {} bytes. Available memory: {} bytes. Poolable size: {} bytes",
                self.config.max_block.as_millis(),
                self.config.buffer_bytes_max,
                self.memory.available_permits(),
                self.config.batch_bytes
            ))),
        }
    }

    /// Adds the record to a batch. The caller must already have reserved `size` bytes of `buffer.memory`.
    fn enqueue(
        &self,
        record: &ProducerRecord,
        topic: &TopicMetadata,
        size: usize,
        completion: Completion,
    ) -> Result<(), Error> {
        let timestamp = record.timestamp.unwrap_or_else(now_ms);
        let mut state = self.state();
        let partition = match record.partition {
            Some(partition) => partition,
            None => self.choose_partition(&mut state, record, topic, size),
        };
        let Some((batch, is_new)) = state.batch(&record.topic, partition, size, Instant::now, self.rules())
        else {
            self.memory.add_permits(size);
            let text = "Cannot perform operation after producer has been closed";
            return Err(Error::Unwritable(text.to_owned()));
        };
        batch.append(record, timestamp, size, completion);
        if is_new || batch.is_full(self.config.batch_bytes) {
            drop(state);
            self.wake.notify_one();
        }
        Ok(())
    }

    fn choose_partition(
        &self,
        state: &mut Accumulator,
        record: &ProducerRecord,
        topic: &TopicMetadata,
        size: usize,
    ) -> i32 {
        let partitions = topic.partitions.len() as i32;
        let by_key = self.config.partitioning == Partitioning::Default
            && !self.config.ignore_keys
            && self.config.partitioner.is_none();
        if let Some(key) = record.key.as_ref().filter(|_| by_key) {
            return partition_of_key(key, partitions);
        }
        if partitions == 1 {
            return 0;
        }
        let sticky = &mut state.topics.entry(Arc::clone(&record.topic)).or_default().sticky;
        let has_leader = |partition| topic.partition(partition).is_some_and(|one| one.leader.is_some());
        if self.config.partitioning == Partitioning::Default
            && let Some(current) = sticky.stay(self.config.batch_bytes, size, has_leader)
        {
            return current;
        }
        let mut available = match self.config.partitioning {
            Partitioning::Default => self.cluster.partitions_in_rack(topic),
            Partitioning::RoundRobin => Vec::new(),
        };
        if available.is_empty() {
            available = (0..partitions).filter(|partition| has_leader(*partition)).collect();
        }
        if available.is_empty() {
            available = (0..partitions).collect();
        }
        match self.config.partitioning {
            Partitioning::RoundRobin => sticky.round_robin(&available),
            Partitioning::Default => sticky.next(&available, self.config.batch_bytes, size, &self.random),
        }
    }
}

/// Milliseconds since 1970.
fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}
