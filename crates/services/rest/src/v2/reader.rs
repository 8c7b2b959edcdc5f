//! The consumer inside an instance.
//!
//! A read returns the records of one poll. Those that exceed its `max_bytes` stay in `unsent`, and the consumer's
//! positions are then ahead of what the caller has got. So the positions are moved back before anything that may commit
//! them. The records of a response that has met a closed connection return to `unsent`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use barnabas_http::{DoubtfulResponse, Hangup};
use barnabas_schema_client::{Error, Lookups, Registry};
use client::{Cluster, Committed, Consumer, ConsumerConfig, ConsumerRecord, Pattern, TopicPartition, boxed};
use gateway::ApiError;
use tokio::time::Instant;

use crate::errors::{ILLEGAL_STATE, UNREADABLE_RECORD};
use crate::formats::{Format, write_json};
use crate::lookup;
use crate::with_schema::{self, Parts};

/// Unsent records are fetched again after this time, because a member must poll to give up partitions.
const UNSENT_TIME_MAX: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub enum Source {
    Nothing,
    Topics(Vec<String>),
    Pattern(Pattern),
    /// The caller has assigned the partitions.
    Partitions,
}

/// How an instance answers its reads.
#[derive(Clone)]
pub struct Reads {
    pub format: Format,
    /// The longest time that a read waits for records.
    pub wait_max: Duration,
    /// The most bytes of keys and values in a response.
    pub bytes_max: usize,
    /// Set if the format has a schema.
    pub registry: Option<Registry>,
}

pub struct Reader {
    cluster: Cluster,
    options: ConsumerConfig,
    consumer: Consumer,
    source: Source,
    unsent: VecDeque<ConsumerRecord>,
    /// The last response with its records, if its client may have gone.
    doubtful: Option<(DoubtfulResponse, Vec<ConsumerRecord>)>,
    polled: Instant,
    pub reads: Reads,
}

impl Reader {
    pub fn new(cluster: Cluster, mut options: ConsumerConfig, reads: Reads) -> Reader {
        options.client_rack.clone_from(&cluster.config().client_rack);
        let consumer = Consumer::new(cluster.clone(), options.clone());
        Reader {
            cluster,
            options,
            consumer,
            source: Source::Nothing,
            unsent: VecDeque::new(),
            doubtful: None,
            polled: Instant::now(),
            reads,
        }
    }

    /// Takes the records of the last response back if it was lost. Call it before any other method.
    pub async fn settle(&mut self) {
        let Some((response, records)) = &mut self.doubtful else { return };
        if response.is_lost().await {
            for record in records.drain(..).rev() {
                self.unsent.push_front(record);
            }
        }
        self.doubtful = None;
    }

    /// The consumer, with its positions right after the records that the caller has got.
    pub fn consumer(&mut self) -> &mut Consumer {
        let mut first = BTreeMap::new();
        for ConsumerRecord { topic, partition, offset, .. } in std::mem::take(&mut self.unsent) {
            first.entry(TopicPartition { topic, partition }).or_insert(offset);
        }
        first.into_iter().for_each(|(partition, offset)| self.consumer.seek(&partition, offset));
        &mut self.consumer
    }

    /// The offsets after the records that the caller has got. Unlike `consumer`, this keeps the unsent records.
    pub fn positions(&self) -> BTreeMap<TopicPartition, Committed> {
        let mut positions = self.consumer.positions();
        for ConsumerRecord { topic, partition, offset, .. } in self.unsent.iter().rev() {
            let position = Committed { offset: *offset, leader_epoch: None, metadata: String::new() };
            positions.insert(TopicPartition { topic: topic.clone(), partition: *partition }, position);
        }
        positions
    }

    pub async fn commit(&mut self, offsets: &BTreeMap<TopicPartition, Committed>) -> Result<(), ApiError> {
        // The client would wait for a missing partition to appear.
        for TopicPartition { topic, partition } in offsets.keys() {
            if self.cluster.known_topic(topic).is_none_or(|known| known.partition(*partition).is_none()) {
                lookup::partition(&lookup::topic(&self.cluster, topic, false).await?, *partition)?;
                self.cluster.refresh(Some(&[topic])).await?;
            }
        }
        Ok(self.consumer.commit(offsets).await?)
    }

    pub async fn committed(
        &mut self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Committed>, ApiError> {
        Ok(self.consumer.committed(partitions).await?)
    }

    pub fn assignment(&self) -> impl Iterator<Item = &TopicPartition> {
        self.consumer.assignment()
    }

    /// The subscribed topics. Those of a pattern are known after the first read.
    pub fn topics(&self) -> Vec<String> {
        match &self.source {
            Source::Topics(topics) => topics.clone(),
            Source::Pattern(pattern) => {
                let known = self.cluster.metadata().topics.into_values();
                known
                    .filter(|topic| !topic.is_internal && pattern.matches(&topic.name))
                    .map(|topic| topic.name.clone())
                    .collect()
            }
            Source::Nothing | Source::Partitions => Vec::new(),
        }
    }

    pub fn subscribe(&mut self, source: Source) -> Result<(), ApiError> {
        if matches!(self.source, Source::Partitions) {
            return Err(both_sources());
        }
        match &source {
            Source::Topics(topics) => self.consumer().subscribe(topics.clone())?,
            Source::Pattern(pattern) => self.consumer().subscribe_pattern(pattern.clone())?,
            Source::Nothing | Source::Partitions => return Ok(()),
        }
        self.source = source;
        Ok(())
    }

    /// Partitions that stay keep their positions.
    pub async fn assign(&mut self, partitions: BTreeSet<TopicPartition>) -> Result<(), ApiError> {
        if matches!(self.source, Source::Topics(_) | Source::Pattern(_)) {
            return Err(both_sources());
        }
        let positions = self.consumer().positions();
        if self.options.auto_commit {
            self.consumer.commit(&positions).await?;
        }
        self.consumer.reassign(partitions);
        self.source = Source::Partitions;
        Ok(())
    }

    /// Commits if the instance does that by itself, and leaves the group. The reader is then like a new one.
    pub async fn unsubscribe(&mut self) {
        let new = Reader::new(self.cluster.clone(), self.options.clone(), self.reads.clone());
        let mut old = std::mem::replace(self, new);
        old.consumer();
        // The task goes on if the request is dropped.
        let _ = tokio::spawn(boxed(old.consumer.try_close())).await;
    }

    /// A JSON array of the next records, as soon as there are any. Their keys and values have at most `bytes_max` bytes,
    /// unless the first record is larger.
    pub async fn read(
        &mut self,
        format: Format,
        wait: Duration,
        bytes_max: usize,
    ) -> Result<Vec<u8>, ApiError> {
        if matches!(self.source, Source::Nothing) {
            return Err(ApiError::new(
                ILLEGAL_STATE,
                "This instance has no subscription and no partitions yet.",
            ));
        }
        if self.unsent.is_empty() || self.polled.elapsed() > UNSENT_TIME_MAX {
            self.unsent = self.consumer().poll(wait).await?.into();
            self.polled = Instant::now();
        }
        let mut bytes = 0;
        let fitting = self.unsent.iter().enumerate().take_while(|(index, record)| {
            bytes += [&record.key, &record.value].into_iter().flatten().map(|data| data.len()).sum::<usize>();
            *index == 0 || bytes <= bytes_max
        });
        let mut count = fitting.count();
        let mut decoded = Vec::new();
        if let Some(registry) = self.reads.registry.as_ref().filter(|_| count > 0) {
            let records = self.unsent.iter().take(count).cloned().collect();
            decoded = with_schema::decode(&Arc::new(Lookups::new(registry.clone())), None, records).await?;
            count = decoded.len();
        }
        self.take(count, format, &decoded)
    }

    /// Writes up to `count` unsent records. An unreadable one ends the array, and fails the next read.
    fn take(&mut self, count: usize, format: Format, decoded: &[Parts]) -> Result<Vec<u8>, ApiError> {
        let mut out = b"[".to_vec();
        let mut written = 0;
        for (index, record) in self.unsent.iter().take(count).enumerate() {
            let start = out.len();
            if index > 0 {
                out.push(b',');
            }
            if let Err(cause) = write_record(record, decoded.get(index), format, &mut out) {
                if index == 0 {
                    return Err(unreadable(record, format, cause));
                }
                out.truncate(start);
                break;
            }
            written += 1;
        }
        out.push(b']');
        let sent = self.unsent.drain(..written);
        if written > 0 {
            self.doubtful = Hangup::current().doubtful_response().map(|response| (response, sent.collect()));
        }
        Ok(out)
    }
}

/// Fails if the key or the value does not have the format, with the cause if its schema gives one.
fn write_record<'a>(
    record: &ConsumerRecord,
    decoded: Option<&'a Parts>,
    format: Format,
    out: &mut Vec<u8>,
) -> Result<(), Option<&'a Error>> {
    out.extend_from_slice(br#"{"topic":"#);
    write_json(&*record.topic, out);
    let parts = [(&br#","key":"#[..], &record.key), (br#","value":"#, &record.value)];
    for (side, (field, data)) in parts.into_iter().enumerate() {
        out.extend_from_slice(field);
        match (data, decoded.and_then(|parts| parts[side].as_ref())) {
            (_, Some(Ok(part))) if part.format == format => out.extend_from_slice(&part.json),
            (_, Some(outcome)) => return Err(outcome.as_ref().err()),
            (Some(bytes), None) if !bytes.is_empty() || format != Format::Json => {
                format.write(bytes, out).then_some(()).ok_or(None)?;
            }
            // Confluent's proxy reads no bytes as null in JSON.
            _ => out.extend_from_slice(b"null"),
        }
    }
    out.extend_from_slice(br#","partition":"#);
    write_json(&record.partition, out);
    out.extend_from_slice(br#","offset":"#);
    write_json(&record.offset, out);
    out.push(b'}');
    Ok(())
}

fn unreadable(record: &ConsumerRecord, format: Format, cause: Option<&Error>) -> ApiError {
    if let Some(error) = cause.filter(|error| with_schema::is_of_registry(error)) {
        return error.clone().into();
    }
    let ConsumerRecord { topic, partition, offset, .. } = record;
    let cause = cause.map(|error| format!(" ({error})")).unwrap_or_default();
    let text = format!(
        "The key or the value at offset {offset} of {topic}-{partition} does not have the format {}{cause}. Move the \
         position past it, or read with an instance of the format binary.",
        format.name()
    );
    ApiError::new(UNREADABLE_RECORD, text)
}

fn both_sources() -> ApiError {
    let text = "An instance has either a subscription or assigned partitions. Delete its subscription first.";
    ApiError::new(ILLEGAL_STATE, text)
}
