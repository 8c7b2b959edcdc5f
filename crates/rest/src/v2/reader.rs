//! The consumer inside an instance.
//!
//! A read returns the records of one poll. Those that exceed its `max_bytes` stay in `unsent`, and the consumer's
//! positions are then ahead of what the caller has got. So the positions are moved back before anything that may commit
//! them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use client::{Cluster, Committed, Consumer, ConsumerOptions, ConsumerRecord, Pattern, TopicPartition};
use gateway::ApiError;
use tokio::time::Instant;

use crate::errors::{ILLEGAL_STATE, UNREADABLE_RECORD};
use crate::formats::{Format, write_json};
use crate::lookup;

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

pub struct Reader {
    cluster: Cluster,
    options: ConsumerOptions,
    consumer: Consumer,
    source: Source,
    unsent: VecDeque<ConsumerRecord>,
    polled: Instant,
}

impl Reader {
    pub fn new(cluster: Cluster, options: ConsumerOptions) -> Reader {
        let consumer = Consumer::with_options(cluster.clone(), options.clone());
        Reader {
            cluster,
            options,
            consumer,
            source: Source::Nothing,
            unsent: VecDeque::new(),
            polled: Instant::now(),
        }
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
        if self.options.config.auto_commit {
            self.consumer.commit(&positions).await?;
        }
        self.consumer.reassign(partitions);
        self.source = Source::Partitions;
        Ok(())
    }

    /// Commits if the instance does that by itself, and leaves the group. The reader is then like a new one.
    pub async fn unsubscribe(&mut self) {
        let mut old = std::mem::replace(self, Reader::new(self.cluster.clone(), self.options.clone()));
        old.consumer();
        // The task goes on if the request is dropped.
        let _ = tokio::spawn(old.consumer.close()).await;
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
        let (mut out, mut bytes) = (b"[".to_vec(), 0);
        while let Some(record) = self.unsent.front() {
            let (start, is_first) = (out.len(), out.len() == 1);
            bytes += [&record.key, &record.value].into_iter().flatten().map(|data| data.len()).sum::<usize>();
            if !is_first {
                out.push(b',');
            }
            if (bytes > bytes_max && !is_first) || !write_record(record, format, &mut out) {
                if is_first {
                    return Err(unreadable(record, format));
                }
                out.truncate(start);
                break;
            }
            self.unsent.pop_front();
        }
        out.push(b']');
        Ok(out)
    }
}

/// Returns false if the key or the value does not have the format.
fn write_record(record: &ConsumerRecord, format: Format, out: &mut Vec<u8>) -> bool {
    out.extend_from_slice(br#"{"topic":"#);
    write_json(&*record.topic, out);
    for (field, data) in [(&br#","key":"#[..], &record.key), (br#","value":"#, &record.value)] {
        out.extend_from_slice(field);
        match data {
            Some(bytes) if !bytes.is_empty() || format != Format::Json => {
                if !format.write(bytes, out) {
                    return false;
                }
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
    true
}

fn unreadable(ConsumerRecord { topic, partition, offset, .. }: &ConsumerRecord, format: Format) -> ApiError {
    let text = format!(
        "The key or the value at offset {offset} of {topic}-{partition} does not have the format {}. Move the position \
         past it, or read with an instance of the format binary.",
        format.name()
    );
    ApiError::new(UNREADABLE_RECORD, text)
}

fn both_sources() -> ApiError {
    let text = "An instance has either a subscription or assigned partitions. Delete its subscription first.";
    ApiError::new(ILLEGAL_STATE, text)
}
