//! Encodes the output of a thread's tasks into batches, hands those to the sender, and follows their outcomes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::raw::{BatchOutcome, ProducerBatch};
use client::{Cluster, TransactionalConfig, partition_of_key};
use client::{ErrorCode, GroupMetadata, Header, ProducerRecord, TopicPartition, boxed};
use foldhash::HashMap;
use streams_topology::{Outlet, Output, Partitions, Response, Task};
use tokio::sync::{mpsc, oneshot};

use super::Trouble;
use super::refusals::ask_handler;
use super::sender::{self, Command, Offsets};
use crate::instance::{Shared, spawn_with_runtime};
use crate::rules::commits::{Failed, is_about_record};
use crate::rules::millis;
use crate::signal::{Signal, lock, now_ms, wall_ms};
use crate::{RunError, lookups};

/// The thread stops processing while this many bytes are not acknowledged.
const UNACKNOWLEDGED_BYTES_MAX: usize = 4 << 20;
/// How often a call that waits for the brokers looks at their progress.
const CONGESTION_PAUSE: Duration = Duration::from_millis(1);
/// The most bytes that a record's lengths and its batch's header add to its key, value and headers.
const RECORD_OVERHEAD_MAX: usize = 128;

/// What the sender has reported.
#[derive(Default)]
struct Outcomes {
    unacknowledged_bytes: usize,
    /// For each partition, the offset after its last acknowledged record.
    next_offsets: BTreeMap<TopicPartition, i64>,
    /// Records that the broker has refused for what they are. The application's handler decides about them.
    refused: Vec<(ProducerRecord, client::Error)>,
    failure: Option<client::Error>,
}

/// The batches that are being filled for one topic.
struct Filling {
    batches: Vec<Option<ProducerBatch>>,
    /// The partition of records without a key. It changes with each batch.
    sticky: usize,
    counted_at_ms: i64,
}

/// The partition that takes the records without a key after `current`.
fn next_sticky(cluster: &Cluster, topic: &str, current: usize, count: usize) -> usize {
    let in_rack = cluster.next_partition_in_rack(topic, current as i32, count as i32);
    in_rack.map_or((current + 1) % count, |partition| partition as usize)
}

/// A record on its way into a batch.
#[derive(Clone, Copy)]
struct Fields<'a> {
    topic: &'a Arc<str>,
    timestamp: Option<i64>,
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
    headers: &'a [Header],
}

pub struct Writer {
    shared: Arc<Shared>,
    topics: HashMap<Arc<str>, Filling>,
    /// When the oldest record in `topics` was written.
    filling_since_ms: Option<i64>,
    pipe: Pipe,
    /// Closes when the sender has ended.
    sender: oneshot::Receiver<()>,
    /// Why a task could not write in the middle of its call.
    trouble: Option<Trouble>,
}

/// The way to the sender.
struct Pipe {
    commands: mpsc::UnboundedSender<Command>,
    outcomes: Arc<Mutex<Outcomes>>,
    signal: Arc<Signal>,
    /// The records and bytes handed over since `take_totals`.
    totals: (u64, u64),
}

impl Writer {
    pub fn new(shared: &Arc<Shared>, thread: usize, signal: &Arc<Signal>) -> Result<Writer, RunError> {
        let (commands, receiver) = mpsc::unbounded_channel();
        let pipe = Pipe { commands, outcomes: Arc::default(), signal: Arc::clone(signal), totals: (0, 0) };
        let settings = &shared.settings;
        let cluster = shared.client_of(&settings.producer_cluster, thread, "producer");
        let config = settings.producer.clone();
        let transactional = settings.transaction_timeout.map(|timeout| {
            let id = format!("{}-{}-{thread}", settings.application_id, shared.profile.process_name());
            let mut transactional = TransactionalConfig::new(id);
            (transactional.transaction_timeout, transactional.producer) = (timeout, config.clone());
            transactional
        });
        let (outcomes, signal) = (Arc::clone(&pipe.outcomes), Arc::clone(signal));
        let sender = spawn_with_runtime(&format!("streams-{thread}-sender"), async move {
            let outcome = match transactional {
                Some(config) => sender::send_exactly_once(cluster, config, receiver).await,
                None => sender::send_at_least_once(cluster, config, receiver).await,
            };
            if let Err(error) = outcome {
                lock(&outcomes).failure.get_or_insert(error);
                signal.raise();
            }
        })?;
        Ok(Writer {
            shared: Arc::clone(shared),
            topics: HashMap::default(),
            filling_since_ms: None,
            pipe,
            sender,
            trouble: None,
        })
    }

    /// Drops the batches that are not handed over, aborts the transaction, and waits until no record is on its way.
    pub async fn close(self) {
        drop(self.pipe);
        let _ = self.sender.await;
    }

    /// Runs a call of a task and writes its output, also after the task has failed: that may be a dead letter.
    pub fn serve<T>(
        place: &mut Option<Box<Writer>>,
        task: &mut Task,
        call: impl FnOnce(&mut Task) -> streams_topology::Result<T>,
    ) -> Result<T, Trouble> {
        let writer = place.take().expect("a thread with a running task has a writer");
        let (writer, outcome) = task.with_outlet(writer, call);
        let writer = place.insert(writer);
        // This comes before the task's own error, which it has caused, because it may have a remedy.
        if let Some(trouble) = writer.trouble.take() {
            return Err(trouble);
        }
        task.drain_output(|output| writer.write(output))?;
        Ok(outcome?)
    }

    /// Keeps the first trouble for `serve`, and tries nothing after it.
    fn attempt<T>(&mut self, call: impl FnOnce(&mut Writer) -> Result<T, Trouble>) -> Option<T> {
        if self.trouble.is_some() {
            return None;
        }
        call(self).map_err(|trouble| self.trouble = Some(trouble)).ok()
    }

    fn write(&mut self, output: Output<'_>) -> Result<(), Trouble> {
        let Output { topic, timestamp, key, value, headers, .. } = output;
        let fields = Fields { topic, timestamp, key, value, headers };
        if output.partition.is_some() {
            return self.append(fields, output.partition);
        }
        match output.partitions(self.partition_count(topic)?).map_err(RunError::from)? {
            Partitions::Any => self.append(fields, None),
            Partitions::One(partition) => self.append(fields, Some(partition)),
            Partitions::Several(all) => {
                all.into_iter().try_for_each(|partition| self.append(fields, Some(partition)))
            }
        }
    }

    #[inline]
    fn partition_count(&mut self, topic: &Arc<str>) -> Result<i32, Trouble> {
        match self.topics.get(topic) {
            Some(filling) => Ok(filling.batches.len() as i32),
            None => self.count_partitions(topic),
        }
    }

    /// Blocks the thread while the background thread asks the cluster, because a task cannot wait in the middle of its
    /// output. This happens once for each topic and `metadata.max.age.ms`.
    #[cold]
    fn count_partitions(&mut self, topic: &Arc<str>) -> Result<i32, Trouble> {
        let (sender, receiver) = std::sync::mpsc::channel();
        let (shared, name) = (Arc::clone(&self.shared), Arc::clone(topic));
        self.shared.background.spawn(boxed(async move {
            let ask = || lookups::sink_partitions(&shared.sinks, &name);
            let _ = sender.send(lookups::retrying(shared.settings.producer.max_block, ask).await);
        }));
        let ended = || Err(client::Error::Disconnected("the instance has ended".into()));
        let count = receiver
            .recv()
            .unwrap_or_else(|_| ended())
            .map_err(|error| Trouble::Commit(Failed::Write, error))?;
        let sticky = self.shared.sinks.next_partition_in_rack(topic, -1, count).unwrap_or(0) as usize;
        let filling =
            Filling { batches: (0..count).map(|_| None).collect(), sticky, counted_at_ms: now_ms() };
        self.topics.insert(Arc::clone(topic), filling);
        Ok(count)
    }

    fn append(&mut self, fields: Fields<'_>, partition: Option<i32>) -> Result<(), Trouble> {
        let Fields { topic, key, value, headers, .. } = fields;
        let Some(filling) = self.topics.get_mut(topic) else {
            self.count_partitions(topic)?;
            return self.append(fields, partition);
        };
        let config = &self.shared.settings.producer;
        let size_of = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers_size: usize =
            headers.iter().map(|one| one.key.len() + size_of(one.value.as_deref()) + 10).sum();
        let size = size_of(key) + size_of(value) + headers_size + RECORD_OVERHEAD_MAX;
        let bytes_max = config.max_request_bytes.min(config.buffer_bytes_max);
        if size > bytes_max {
            return self.refuse_as_too_large(fields, partition, size);
        }
        let (count, index) =
            (filling.batches.len(), partition.map_or(filling.sticky, |number| number as usize));
        let Some(place) = filling.batches.get_mut(index) else {
            let text = format!(
                "A record is meant for partition {} of {topic}, which has {count} partitions.",
                index as i32
            );
            return Err(RunError::Partitions(text).into());
        };
        let of_batch = || TopicPartition { topic: Arc::clone(topic), partition: index as i32 };
        if let Some(full) = place.take_if(|batch| batch.size() + size > config.batch_bytes.min(bytes_max)) {
            self.pipe.send(of_batch(), full);
            if index == filling.sticky {
                filling.sticky = next_sticky(&self.shared.sinks, topic, index, count);
            }
        }
        let batch = place.get_or_insert_with(|| {
            self.filling_since_ms.get_or_insert_with(now_ms);
            ProducerBatch::new(of_batch(), config.compression, self.shared.settings.is_exactly_once(), 1024)
        });
        let timestamp = fields.timestamp.unwrap_or_else(wall_ms);
        batch.append(timestamp, key, value, headers).map_err(|error| RunError::from(error).into())
    }

    /// The record never reaches the producer, so the handler can skip it without losing the transaction.
    #[cold]
    fn refuse_as_too_large(
        &mut self,
        fields: Fields<'_>,
        partition: Option<i32>,
        size: usize,
    ) -> Result<(), Trouble> {
        let record = ProducerRecord {
            topic: Arc::clone(fields.topic),
            partition,
            timestamp: fields.timestamp,
            key: fields.key.map(client::Bytes::copy_from_slice),
            value: fields.value.map(client::Bytes::copy_from_slice),
            headers: fields.headers.to_vec(),
        };
        let text = format!(
            "The record has about {size} bytes, which is more than max.request.size or buffer.memory allows."
        );
        lock(&self.pipe.outcomes)
            .refused
            .push((record, client::Error::Broker(ErrorCode::MessageTooLarge, Some(text))));
        Ok(())
    }

    /// Returns the failure of a write, and asks the application's handler about refused records.
    pub fn check(&mut self) -> Result<(), Trouble> {
        loop {
            let refused = {
                let mut outcomes = lock(&self.pipe.outcomes);
                outcomes
                    .failure
                    .clone()
                    .map_or(Ok(()), |error| Err(Trouble::Commit(Failed::Write, error)))?;
                std::mem::take(&mut outcomes.refused)
            };
            if refused.is_empty() {
                return Ok(());
            }
            refused.into_iter().try_for_each(|(record, error)| self.on_refused(record, error))?;
        }
    }

    fn on_refused(&mut self, record: ProducerRecord, error: client::Error) -> Result<(), Trouble> {
        let Response { resumes, dead_letters } = ask_handler(&self.shared, &record, &error);
        for letter in &dead_letters {
            let (key, value) = (letter.key.as_deref(), letter.value.as_deref());
            let count = self.partition_count(&letter.topic)?;
            let fields = Fields {
                topic: &letter.topic,
                timestamp: letter.timestamp,
                key,
                value,
                headers: &letter.headers,
            };
            self.append(fields, letter.partition.or_else(|| key.map(|key| partition_of_key(key, count))))?;
        }
        let text = format!("Cannot write a record to {}: {error}", record.topic);
        let error = client::Error::Broker(error.code().unwrap_or(ErrorCode::InvalidRecord), Some(text));
        if resumes { Ok(()) } else { Err(RunError::from(error).into()) }
    }

    /// Whether the tasks must wait for the brokers.
    pub fn is_congested(&self) -> bool {
        lock(&self.pipe.outcomes).unacknowledged_bytes >= UNACKNOWLEDGED_BYTES_MAX
    }

    /// When the batches must be handed over because of `linger.ms`.
    pub fn due_ms(&self) -> Option<i64> {
        self.filling_since_ms.map(|since| since.saturating_add(millis(self.shared.settings.producer.linger)))
    }

    /// Hands over the batches if they have lingered long enough. An idle thread with no batch on its way has nothing
    /// to wait for, and hands them over at once.
    pub fn hand_over_due(&mut self, now_ms: i64, is_idle: bool) {
        let is_free = || is_idle && lock(&self.pipe.outcomes).unacknowledged_bytes == 0;
        if self.due_ms().is_some_and(|due| now_ms >= due || is_free()) {
            self.hand_over();
        }
    }

    pub fn hand_over(&mut self) {
        self.filling_since_ms = None;
        for (topic, filling) in &mut self.topics {
            for (partition, place) in (0..).zip(&mut filling.batches) {
                let Some(batch) = place.take() else { continue };
                self.pipe.send(TopicPartition { topic: Arc::clone(topic), partition }, batch);
            }
            filling.sticky = next_sticky(&self.shared.sinks, topic, filling.sticky, filling.batches.len());
        }
        let oldest_ms = now_ms().saturating_sub(millis(self.shared.admin.config().metadata_max_age));
        self.topics.retain(|_, filling| filling.counted_at_ms >= oldest_ms);
    }

    /// Waits until every record is acknowledged or skipped by the handler.
    pub async fn flush(&mut self) -> Result<(), Trouble> {
        loop {
            // The check comes after the count, so that it sees the outcome of every batch that the count lacks.
            let is_quiet = lock(&self.pipe.outcomes).unacknowledged_bytes == 0;
            self.check()?;
            if self.filling_since_ms.is_some() {
                self.hand_over();
            } else if is_quiet {
                return Ok(());
            } else {
                self.pipe.signal.wait_until(i64::MAX).await;
            }
        }
    }

    /// Commits the transaction, after `flush`.
    pub async fn commit(&mut self, offsets: Offsets, member: GroupMetadata) -> Result<(), Trouble> {
        let (reply, replied) = oneshot::channel();
        let _ = self.pipe.commands.send(Command::Commit(offsets, member, reply));
        if let Ok(outcome) = replied.await {
            return outcome.map_err(|refusal| Trouble::Commit(Failed::Write, refusal));
        }
        loop {
            self.check()?;
            self.pipe.signal.wait_until(i64::MAX).await;
        }
    }

    /// The offsets after the records that were acknowledged since the last call.
    pub fn take_next_offsets(&mut self) -> BTreeMap<TopicPartition, i64> {
        std::mem::take(&mut lock(&self.pipe.outcomes).next_offsets)
    }

    /// The records and bytes that were handed over since the last call.
    pub fn take_totals(&mut self) -> (u64, u64) {
        std::mem::take(&mut self.pipe.totals)
    }
}

impl Outlet for Writer {
    fn held_bytes_max(&self) -> usize {
        self.shared.settings.producer.buffer_bytes_max
    }

    fn write_blocking(&mut self, output: Output<'_>) -> bool {
        let written = self.attempt(|writer| {
            while writer.is_congested() {
                writer.check()?;
                std::thread::sleep(CONGESTION_PAUSE);
            }
            writer.write(output)
        });
        written.is_some()
    }

    fn partitions_of(&mut self, topic: &Arc<str>) -> Option<i32> {
        self.attempt(|writer| writer.partition_count(topic))
    }
}

impl Pipe {
    fn send(&mut self, partition: TopicPartition, batch: ProducerBatch) {
        self.totals = (self.totals.0 + batch.len() as u64, self.totals.1 + batch.size() as u64);
        // The producer may split the batch, so each record carries an equal share of the bytes.
        let share = batch.size().div_ceil(batch.len().max(1));
        lock(&self.outcomes).unacknowledged_bytes += share * batch.len();
        let (outcomes, signal) = (Arc::clone(&self.outcomes), Arc::clone(&self.signal));
        let is_transactional = batch.is_transactional();
        let completion = move |outcome| {
            lock(&outcomes).add(&partition, outcome, share, is_transactional);
            signal.raise();
        };
        // If the sender has ended, it leaves its error in `outcomes`.
        let _ = self.commands.send(Command::Send(batch, Arc::new(completion)));
    }
}

impl Outcomes {
    fn add(
        &mut self,
        partition: &TopicPartition,
        outcome: BatchOutcome,
        share: usize,
        is_transactional: bool,
    ) {
        match outcome {
            BatchOutcome::Written { records, next_offset } => {
                self.unacknowledged_bytes -= records * share;
                if let Some(offset) = next_offset {
                    let known = self.next_offsets.entry(partition.clone()).or_insert(offset);
                    *known = offset.max(*known);
                }
            }
            // A transaction cannot be committed without one of its records, so there is nothing to ask the handler.
            BatchOutcome::Failed { error, records }
                if is_transactional || records.is_empty() || !error.code().is_some_and(is_about_record) =>
            {
                self.failure.get_or_insert(error);
            }
            BatchOutcome::Failed { records, .. } => {
                self.unacknowledged_bytes -= records.len() * share;
                self.refused.extend(records);
            }
        }
    }
}
