//! Packs a source's records into batches, sends them, and follows their outcomes. Whole batches spare the producer a
//! lock, a clock and a callback for each record.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use client::raw::{BatchCompletion, BatchOutcome, ProducerBatch};
use client::{
    ClientKind, Cluster, ErrorCode, Producer, ProducerConfig, ProducerRecord, RecordMetadata, TopicPartition,
    Transaction,
};
use connect_api::{Error, Position, Record, Result, SourceOffset, SourcePartition};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::compaction::Compaction;
use super::submitted::{BatchId, Submitted};
use super::topic::Topic;
use super::transaction_error;
use crate::FailedRecord;
use crate::config::TopicCreation;
use crate::health::{RetriedStep, SLOW};
use crate::pipeline::Encoded;
use crate::task::TaskRun;
use crate::tolerance::{Failure, Stage};

/// The most bytes that a record needs beside its key, value and headers, and that a header needs beside its texts.
const RECORD_OVERHEAD: usize = 31;
const HEADER_OVERHEAD: usize = 10;
const BATCH_OVERHEAD: usize = 61;
/// A producer has at most five batches of a partition on their way. One more keeps it busy; further ones only take memory.
const QUEUED_BATCHES: usize = 6;
/// A user who raises `buffer.memory` wants a longer queue, so a partition may fill at least this part of it.
const BUFFER_PARTS: usize = 8;
const UNACKNOWLEDGED: &str = "Kafka does not acknowledge the task's records. Check that the brokers are up, and that the partitions have leaders and enough in-sync replicas.";

/// Where batches go.
pub enum Target<'a, 'b> {
    Producer(&'a Producer),
    Transaction(&'a mut Transaction<'b>),
}

pub struct Output<'a> {
    run: &'a TaskRun<'a>,
    cluster: Cluster,
    config: ProducerConfig,
    creation: TopicCreation,
    pub compaction: Compaction<'a>,
    /// The offsets topic of an exactly-once task. Its records would keep the task's successor from reading offsets.
    pub forbidden_topic: Option<Arc<str>>,
    topics: Vec<Topic>,
    topic_numbers: BTreeMap<Arc<str>, usize>,
    last_topic: usize,
    /// By the number of the topic and the partition.
    open: BTreeMap<(usize, i32), (ProducerBatch, Flight)>,
    open_bytes: usize,
    /// When `linger.ms` ends for the open batches.
    pub due: Option<Instant>,
    flights: BTreeMap<BatchId, Flight>,
    flight_bytes: usize,
    /// The last outcome, or the first batch after a time without any in flight.
    waiting_since: Instant,
    slow_delivery: Option<RetriedStep>,
    outcomes: mpsc::UnboundedReceiver<(BatchId, BatchOutcome)>,
    report: mpsc::UnboundedSender<(BatchId, BatchOutcome)>,
    pub submitted: Submitted<SourcePartition, SourceOffset>,
    /// The records with a known fate. None if the task does not want them.
    pub acknowledgements: Option<Vec<(Option<Position>, Option<RecordMetadata>)>>,
}

/// What is kept of a batch until its outcome is known.
struct Flight {
    id: BatchId,
    partition: i32,
    /// The size of the batch, once it is sent.
    bytes: usize,
    /// The records without an outcome. A batch that was split has several outcomes.
    remaining: usize,
    /// The position and the timestamp of each of them, if the task wants acknowledgements.
    records: VecDeque<(Option<Position>, i64)>,
}

impl<'a> Output<'a> {
    pub fn new(run: &'a TaskRun<'a>, cluster: Cluster, mut config: ProducerConfig) -> Result<Output<'a>> {
        config.max_request_bytes = config.max_request_bytes.min(config.buffer_bytes_max);
        config.batch_bytes = config.batch_bytes.min(config.max_request_bytes);
        let (report, outcomes) = mpsc::unbounded_channel();
        Ok(Output {
            run,
            cluster,
            config,
            creation: TopicCreation::new(run.connector)?,
            compaction: Compaction::new(run),
            forbidden_topic: None,
            topics: Vec::new(),
            topic_numbers: BTreeMap::new(),
            last_topic: 0,
            open: BTreeMap::new(),
            open_bytes: 0,
            due: None,
            flights: BTreeMap::new(),
            flight_bytes: 0,
            waiting_since: Instant::now(),
            slow_delivery: None,
            outcomes,
            report,
            submitted: Submitted::default(),
            acknowledgements: None,
        })
    }

    /// The most bytes that the record takes in a batch, or why Kafka cannot take it.
    #[inline]
    pub fn measure(&self, record: &Record, encoded: &Encoded) -> Result<usize, Box<Failure>> {
        let length = |bytes: &Option<client::Bytes>| bytes.as_ref().map_or(0, |bytes| bytes.len());
        let headers =
            encoded.headers.iter().map(|header| HEADER_OVERHEAD + header.key.len() + length(&header.value));
        let size = RECORD_OVERHEAD + length(&encoded.key) + length(&encoded.value) + headers.sum::<usize>();
        let text = match (record.partition, record.timestamp) {
            (Some(partition @ ..0), _) => format!("Invalid partition: {partition}"),
            (_, Some(timestamp @ ..0)) => format!("Invalid timestamp: {timestamp}"),
            _ if size + BATCH_OVERHEAD <= self.config.max_request_bytes => return Ok(size),
            _ => format!(
                "The message is {} bytes when serialized which is larger than {}. Raise producer.override.max.request.size and the topic's max.message.bytes.",
                size + BATCH_OVERHEAD,
                self.config.max_request_bytes
            ),
        };
        Err(produce_failure(text))
    }

    /// Counts a record that is not sent.
    pub fn skip(&mut self, position: Option<Position>) {
        if let Some(acknowledgements) = &mut self.acknowledgements {
            acknowledgements.push((position.clone(), None));
        }
        if let Some(Position { partition, offset }) = position {
            self.submitted.push(partition, offset, None);
        }
    }

    /// Chooses the record's topic and partition. Returns None if `prepare` must run first.
    #[inline]
    pub fn place(
        &mut self,
        record: &Record,
        encoded: &Encoded,
        row_hash: Option<u32>,
    ) -> Option<(usize, i32)> {
        let is_last = |topic: &Topic| Arc::ptr_eq(&topic.name, &record.topic) || topic.name == record.topic;
        if !self.topics.get(self.last_topic).is_some_and(is_last) {
            self.last_topic = *self.topic_numbers.get(&record.topic)?;
        }
        let topic = &mut self.topics[self.last_topic];
        let row_hash = row_hash.map(u32::to_be_bytes);
        let key = encoded.key.as_deref().or(row_hash.as_ref().map(|bytes| &bytes[..]));
        if topic.uncompared.is_some() {
            topic.compare(self.run, key.is_some() && record.partition.is_none());
        }
        let partition = record.partition.unwrap_or_else(|| topic.choose_partition(key, &self.config));
        (partition < topic.partitions).then_some((self.last_topic, partition))
    }

    /// Creates or finds the record's topic, and waits for its partition.
    pub async fn prepare(&mut self, record: &Record, target: &mut Target<'_, '_>) -> Result<()> {
        let name = &record.topic;
        if self.forbidden_topic.as_ref() == Some(name) {
            let text = "Source tasks may not produce to their own offsets topics when exactly-once support is enabled";
            return Err(Error::failed(text));
        }
        // The wait may be long, and the earlier records need not share it.
        self.send_open(target).await?;
        if let Some(settings) = self.creation.settings_of(name) {
            let id = format!("connector-adminclient-{}", self.run.id);
            settings.ensure(&self.run.connector.client(ClientKind::Admin, &id)?, name).await?;
        }
        let partition = record.partition.unwrap_or(0);
        let missing = format!(
            "The task waits for partition {partition} of the topic {name}. Check that the brokers are up. Create the topic, or set topic.creation.default.partitions and topic.creation.default.replication.factor."
        );
        let look_up = async {
            if self.creation.settings_of(name).is_none() {
                self.compaction.create_topic(record).await?;
            }
            Ok::<_, Error>(Topic::look_up(&self.cluster, name, partition).await?)
        };
        let topic = self.run.instance.health.while_slow(missing, look_up).await?;
        match self.topic_numbers.get(name) {
            Some(number) => self.topics[*number] = topic,
            None => {
                self.topic_numbers.insert(Arc::clone(name), self.topics.len());
                self.topics.push(topic);
            }
        }
        Ok(())
    }

    /// Adds a record to the open batch of its place. Returns false and does nothing if that batch is full.
    #[inline]
    pub fn append(
        &mut self,
        place: (usize, i32),
        (encoded, size): (&Encoded, usize),
        timestamp: i64,
        position: &mut Option<Position>,
        is_transactional: bool,
    ) -> Result<bool> {
        let (batch, flight) = self.open.entry(place).or_insert_with(|| {
            let (topic, partition) = (&self.topics[place.0], place.1);
            self.due.get_or_insert_with(|| Instant::now() + self.config.linger);
            let at = TopicPartition { topic: Arc::clone(&topic.name), partition };
            let capacity = topic.batch_bytes.min(self.config.buffer_bytes_max / topic.partitions as usize);
            let flight = Flight {
                id: self.submitted.new_batch(),
                partition,
                bytes: 0,
                remaining: 0,
                records: VecDeque::new(),
            };
            (ProducerBatch::new(at, self.config.compression, is_transactional, capacity), flight)
        });
        if flight.remaining > 0 && batch.size() + size > self.config.batch_bytes {
            return Ok(false);
        }
        batch.append(timestamp, encoded.key.as_deref(), encoded.value.as_deref(), &encoded.headers)?;
        flight.remaining += 1;
        self.open_bytes += size;
        if self.acknowledgements.is_some() {
            flight.records.push_back((position.clone(), timestamp));
        }
        if let Some(Position { partition, offset }) = position.take() {
            self.submitted.push(partition, offset, Some(flight.id));
        }
        Ok(true)
    }

    /// Whether the open batches have lingered long enough, or hold too much memory.
    pub fn must_send(&self) -> bool {
        self.open_bytes > self.config.buffer_bytes_max || self.due.is_some_and(|due| due <= Instant::now())
    }

    pub async fn send_open(&mut self, target: &mut Target<'_, '_>) -> Result<()> {
        while let Some((place, _)) = self.open.first_key_value() {
            self.send(*place, target).await?;
        }
        Ok(())
    }

    /// Sends the open batch of one place. Waits while the producer's memory is full.
    pub async fn send(&mut self, place: (usize, i32), target: &mut Target<'_, '_>) -> Result<()> {
        let Some((batch, flight)) = self.open.remove(&place) else { return Ok(()) };
        if self.open.is_empty() {
            (self.due, self.open_bytes) = (None, 0);
        }
        let topic = &mut self.topics[place.0];
        topic.on_batch(place.1, batch.size(), &self.cluster, &self.config);
        self.run.track(&topic.name);
        let (id, bytes, report) = (flight.id, batch.size(), self.report.clone());
        let completion: BatchCompletion = Arc::new(move |outcome| drop(report.send((id, outcome))));
        let health = &self.run.instance.health;
        match target {
            Target::Producer(producer) => {
                health.while_slow(UNACKNOWLEDGED, producer.send_batch(batch, completion)).await?;
            }
            Target::Transaction(transaction) => {
                let sent = health.while_slow(UNACKNOWLEDGED, transaction.send_batch(batch, completion)).await;
                sent.map_err(|error| transaction_error(error.reason()))?;
            }
        }
        if self.flights.is_empty() {
            self.waiting_since = Instant::now();
        }
        self.flights.insert(id, Flight { bytes, ..flight });
        self.flight_bytes += bytes;
        if topic.looked_up.elapsed() > self.cluster.config().metadata_max_age {
            let look_up = Topic::look_up(&self.cluster, &topic.name, 0);
            *topic = health.while_slow(UNACKNOWLEDGED, look_up).await?;
        }
        Ok(())
    }

    /// Drops the records that an aborted transaction has not sent.
    pub fn discard_open(&mut self) {
        let unsent = std::mem::take(&mut self.open).into_values().map(|(_, flight)| flight);
        let records =
            std::mem::take(&mut self.flights).into_values().chain(unsent).flat_map(|flight| flight.records);
        if let Some(acknowledgements) = &mut self.acknowledgements {
            acknowledgements.iter_mut().for_each(|(_, metadata)| *metadata = None);
            acknowledgements.extend(records.map(|(position, _)| (position, None)));
        }
        (self.due, self.open_bytes, self.flight_bytes) = (None, 0, 0);
    }

    /// Whether more bytes wait for their outcomes than the producer needs to be busy.
    fn is_far_ahead(&self) -> bool {
        let of_partition =
            (QUEUED_BATCHES * self.config.batch_bytes).max(self.config.buffer_bytes_max / BUFFER_PARTS);
        let partitions = || self.topics.iter().map(|topic| topic.partitions as usize).sum();
        self.flight_bytes > of_partition && self.flight_bytes > of_partition.saturating_mul(partitions())
    }

    fn end_flight(&mut self, id: BatchId) {
        self.flight_bytes -= self.flights.remove(&id).map_or(0, |flight| flight.bytes);
    }

    /// Takes in the outcomes that have arrived, and waits for more while the source is far ahead of the brokers. With
    /// `waits`, it waits for all. Without a producer, a record that has failed is never skipped.
    pub async fn take_outcomes(&mut self, producer: Option<&Producer>, waits: bool) -> Result<()> {
        while !self.flights.is_empty() {
            let waits = waits || self.is_far_ahead();
            let health = &self.run.instance.health;
            let next = match waits {
                true => health.while_slow(UNACKNOWLEDGED, self.outcomes.recv()).await,
                false => self.outcomes.try_recv().ok(),
            };
            let Some((id, outcome)) = next else {
                if self.waiting_since.elapsed() > SLOW {
                    health.retrying(&mut self.slow_delivery, UNACKNOWLEDGED);
                }
                break;
            };
            self.waiting_since = Instant::now();
            self.slow_delivery = None;
            match outcome {
                _ if !self.flights.contains_key(&id) => {}
                BatchOutcome::Written { records, next_offset } => {
                    self.settle(id, records, Some(next_offset.map_or(-1, |next| next - records as i64)));
                }
                BatchOutcome::Failed { error, records } => {
                    let handled = self.on_failure(id, &error, records, producer).await;
                    if handled.is_err() {
                        self.on_refusal(id, producer.is_some() && is_of_record(&error));
                    }
                    handled?;
                }
            }
        }
        self.submitted.advance();
        Ok(())
    }

    /// The task fails, and its offsets stay before this batch. So it sends no more. Without a transaction the batches in
    /// flight may be written, and each restart would write them again before it meets the same bad record.
    fn on_refusal(&mut self, id: BatchId, would_repeat: bool) {
        self.end_flight(id);
        self.open.clear();
        self.run.instance.forbids_restart.fetch_or(would_repeat, Ordering::Relaxed);
    }

    /// The next `count` records of a batch are written from `first_offset` on, or are skipped.
    fn settle(&mut self, id: BatchId, count: usize, first_offset: Option<i64>) {
        let Some(flight) = self.flights.get_mut(&id) else { return };
        if let Some(acknowledgements) = &mut self.acknowledgements {
            let records = flight.records.drain(..count.min(flight.records.len())).zip(0..);
            acknowledgements.extend(records.map(|((position, timestamp), index)| {
                let offset = first_offset.map(|first| if first < 0 { first } else { first + index });
                (
                    position,
                    offset.map(|offset| RecordMetadata { partition: flight.partition, offset, timestamp }),
                )
            }));
        }
        if first_offset.is_some() {
            self.run.instance.meter.update(|totals| totals.records_out += count as u64);
            self.run.instance.health.on_progress();
        }
        flight.remaining = flight.remaining.saturating_sub(count);
        if flight.remaining == 0 {
            self.end_flight(id);
            self.submitted.settle(id);
        }
    }

    /// A broker refuses a whole batch for one bad record. If bad records may be skipped, each is sent again alone.
    async fn on_failure(
        &mut self,
        id: BatchId,
        error: &client::Error,
        records: Vec<(ProducerRecord, client::Error)>,
        producer: Option<&Producer>,
    ) -> Result<()> {
        let tolerance = &self.run.tolerance;
        let give_up = |record: Option<&ProducerRecord>, error: &client::Error, may_skip| {
            let text = |bytes: &Option<client::Bytes>| {
                bytes.as_ref().map(|bytes| String::from_utf8_lossy(bytes).into_owned())
            };
            let record = record.map_or_else(FailedRecord::default, |record| FailedRecord {
                topic: Some(tolerance.text(&record.topic)),
                partition: record.partition,
                key: tolerance.content(|| text(&record.key)),
                value: tolerance.content(|| text(&record.value)),
                ..Default::default()
            });
            let error = format!(
                "Could not write to the topic '{}': {error}{}",
                record.topic.as_deref().unwrap_or_default(),
                crate::topics::record_advice(error)
            );
            tolerance.give_up(&produce_failure(error), record, may_skip)
        };
        let Some(producer) =
            producer.filter(|_| tolerance.skips && is_of_record(error) && !records.is_empty())
        else {
            return give_up(records.first().map(|(record, _)| record), error, false);
        };
        for (record, _) in records {
            let written = async { producer.send(record.clone()).await?.wait().await }.await;
            if let Err(error) = &written {
                give_up(Some(&record), error, is_of_record(error))?;
            }
            self.settle(id, 1, written.ok().map(|metadata| metadata.offset));
        }
        Ok(())
    }
}

/// Whether other records can be written in spite of this error.
fn is_of_record(error: &client::Error) -> bool {
    use ErrorCode::{InvalidRecord, InvalidTimestamp, MessageTooLarge, RecordListTooLarge};
    matches!(error.code(), Some(InvalidRecord | InvalidTimestamp | MessageTooLarge | RecordListTooLarge))
}

fn produce_failure(text: String) -> Box<Failure> {
    Stage::KafkaProduce.failure(&"org.apache.kafka.clients.producer.KafkaProducer".into(), Error::data(text))
}
