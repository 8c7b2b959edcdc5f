//! Copies the records of some partitions: the same partition, timestamp, key, value and headers. The source offset is that
//! of the last copied record.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use client::{Cluster, Consumer, ConsumerRecord, ErrorCode, OffsetReset};
use connect_api::{
    Acknowledgement, Bytes, Config, Data, Error, Gauge, Header, Position, Record, Result, Schema,
    SourceContext, SourcePartition, SourceRecord, SourceTask, TopicPartition, Type,
};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::cursor::Cursor;
use super::sync_writer::{SyncState, SyncWriter};
use super::watch::watch;
use super::{ASSIGNED, reads_committed};
use crate::clients::Side;
use crate::flow::{self, now_ms};
use crate::formats::OffsetPair;
use crate::policy::Policy;
use crate::positions::{OFFSET, source_partition};

const METADATA_TIME_MAX: Duration = Duration::from_secs(10);

pub struct CopyTask {
    consumer: Consumer,
    /// It shares the metadata with which the consumer fetches.
    cluster: Cluster,
    reset: OffsetReset,
    _watching: JoinSet<()>,
    poll_wait: Duration,
    /// Sorted by partition.
    copies: Vec<PartitionCopy>,
    index_of: HashMap<SourcePartition, usize>,
    /// Acknowledgements come in runs of one partition.
    last_acknowledged: usize,
    syncs: Option<SyncWriter>,
}

struct PartitionCopy {
    cursor: Cursor,
    source_partition: SourcePartition,
    remote_topic: Arc<str>,
    sync: SyncState,
    record_count: Gauge,
    byte_count: Gauge,
    record_age_ms: Gauge,
    latency_ms: Gauge,
}

impl PartitionCopy {
    fn new(partition: TopicPartition, policy: &Policy, context: &SourceContext) -> PartitionCopy {
        let (topic, index) = (policy.remote_topic(&partition.topic), partition.partition.to_string());
        let labels = [
            ("source", &*policy.source),
            ("target", &policy.target),
            ("topic", &topic),
            ("partition", &index),
        ];
        let gauge = |name| context.metrics.gauge(name, &labels);
        PartitionCopy {
            source_partition: source_partition("cluster", &policy.source, &partition),
            remote_topic: topic.as_str().into(),
            cursor: Cursor::new(partition, gauge("mirror_missed_offsets"), context),
            sync: SyncState::default(),
            record_count: gauge("mirror_record_count"),
            byte_count: gauge("mirror_byte_count"),
            record_age_ms: gauge("mirror_record_age_ms"),
            latency_ms: gauge("mirror_replication_latency_ms"),
        }
    }

    fn has(&self, record: &ConsumerRecord) -> bool {
        self.cursor.partition.partition == record.partition && *self.cursor.topic() == record.topic
    }

    fn convert(&self, record: ConsumerRecord, now_ms: i64) -> SourceRecord {
        self.byte_count.add(record.value.as_ref().map_or(0, Bytes::len) as f64);
        self.record_age_ms.set(now_ms.saturating_sub(record.timestamp) as f64);
        let optional = |bytes: Option<Bytes>| Data::new(Schema::optional(Type::Bytes), bytes);
        let copy = Record {
            topic: self.remote_topic.clone(),
            partition: Some(record.partition),
            timestamp: Some(record.timestamp).filter(|timestamp| *timestamp >= 0),
            key: optional(record.key),
            value: Data::new(Schema::of(Type::Bytes), record.value),
            headers: record
                .headers
                .into_iter()
                .map(|header| Header::new(header.key, optional(header.value)))
                .collect(),
        };
        copy.at(&self.source_partition, self.cursor.offset(record.offset))
    }
}

fn parse_partition(text: &String) -> Result<TopicPartition> {
    let parsed = text.rsplit_once('-').and_then(|(topic, index)| Some((topic.into(), index.parse().ok()?)));
    let (topic, partition) =
        parsed.ok_or_else(|| Error::config(format_args!("{ASSIGNED} has '{text}', not topic-partition")))?;
    Ok(TopicPartition { topic, partition })
}

impl SourceTask for CopyTask {
    const WANTS_ACKNOWLEDGEMENTS: bool = true;

    async fn start(config: Config, context: SourceContext) -> Result<CopyTask> {
        let mut partitions = config.list(ASSIGNED).iter().map(parse_partition).collect::<Result<Vec<_>>>()?;
        partitions.sort();
        let (cluster, mut options) = Side::Source.consumer_parts(&config, "replication-consumer")?;
        let reset = std::mem::replace(&mut options.offset_reset, OffsetReset::None);
        let mut consumer = Consumer::new(cluster.clone(), options);
        consumer.assign(partitions.iter().cloned());
        let mut watching = JoinSet::new();
        watching.spawn_local(watch(
            cluster.clone(),
            partitions.clone(),
            reads_committed(&config),
            context.health().clone(),
        ));
        let policy = flow::policy(&config);
        let mut copies: Vec<_> = partitions
            .into_iter()
            .map(|partition| PartitionCopy::new(partition, &policy, &context))
            .collect();
        let sources: Vec<SourcePartition> = copies.iter().map(|copy| copy.source_partition.clone()).collect();
        for (copy, stored) in copies.iter_mut().zip(context.offsets.get_all(&sources).await?) {
            copy.cursor.start(stored, reset, &mut consumer);
        }
        Ok(CopyTask {
            consumer,
            cluster,
            reset,
            _watching: watching,
            poll_wait: flow::poll_wait(&config),
            copies,
            index_of: sources.into_iter().zip(0..).collect(),
            last_acknowledged: 0,
            syncs: config
                .boolean("emit.offset-syncs.enabled")
                .then(|| SyncWriter::new(&config, context.health().clone()))
                .transpose()?,
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let records = match self.consumer.poll(self.poll_wait).await {
            // The other topics go on.
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                sleep(self.poll_wait / 10).await;
                return Err(Error::retriable(error));
            }
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                self.on_out_of_range()?;
                Vec::new()
            }
            other => other?,
        };
        let now = now_ms();
        let mut converted = Vec::with_capacity(records.len());
        let mut records = records.into_iter();
        // The consumer returns the same partition again if it has fetched more of it.
        let mut dropped = Vec::new();
        while let Some(first) = records.as_slice().first() {
            let partition = TopicPartition { topic: first.topic.clone(), partition: first.partition };
            let Ok(index) = self.copies.binary_search_by(|copy| copy.cursor.partition.cmp(&partition)) else {
                records.next();
                continue;
            };
            let count = records.as_slice().iter().take_while(|record| self.copies[index].has(record)).count();
            if dropped.contains(&index) || !self.check_run(index, first).await {
                dropped.push(index);
                records.by_ref().take(count).for_each(drop);
                continue;
            }
            let copy = &mut self.copies[index];
            copy.cursor.on_read(&records.as_slice()[count - 1]);
            converted.extend(records.by_ref().take(count).map(|record| copy.convert(record, now)));
        }
        let mut corrected = self.check_cursors();
        if corrected.is_empty() {
            return Ok(converted);
        }
        // These offsets lie before the records.
        corrected.append(&mut converted);
        Ok(corrected)
    }

    fn acknowledged(&mut self, acknowledgement: Acknowledgement<'_>) {
        let (Some(position), Some(written)) = (acknowledgement.position, acknowledgement.metadata) else {
            return;
        };
        if self.copies[self.last_acknowledged].source_partition != position.partition {
            let Some(index) = self.index_of.get(&position.partition) else { return };
            self.last_acknowledged = *index;
        }
        let copy = &mut self.copies[self.last_acknowledged];
        copy.record_count.add(1.0);
        copy.latency_ms.set(now_ms().saturating_sub(written.timestamp) as f64);
        // With acks=0, the offset of the copy is unknown.
        if let (Some(syncs), Some(upstream), 0..) =
            (&self.syncs, position.offset.get_i64(OFFSET), written.offset)
        {
            syncs.on_copied(
                &copy.cursor.partition,
                &mut copy.sync,
                OffsetPair { upstream, downstream: written.offset },
            );
        }
    }

    async fn committed(&mut self, _: &[Position]) -> Result<()> {
        if let Some(syncs) = &self.syncs {
            self.copies.iter_mut().for_each(|copy| syncs.sync_last(&copy.cursor.partition, &mut copy.sync));
        }
        Ok(())
    }

    async fn stop(&mut self) {
        if let Some(syncs) = self.syncs.take() {
            self.copies.iter_mut().for_each(|copy| syncs.sync_last(&copy.cursor.partition, &mut copy.sync));
            syncs.close().await;
        }
    }
}

impl CopyTask {
    fn on_out_of_range(&mut self) -> Result<()> {
        for PartitionCopy { cursor, .. } in &mut self.copies {
            if let Some(topic) = self.cluster.known_topic(cursor.topic()) {
                cursor.check_topic(topic.id, &mut self.consumer);
            }
            if !cursor.on_out_of_range(self.reset, &mut self.consumer) {
                let partition = &cursor.partition;
                let cause = match self.consumer.truncation_offset(partition) {
                    Some(offset) => format!("has lost its records from offset {offset} on"),
                    None => "no longer has the next record to copy".to_owned(),
                };
                let text = format!(
                    "{partition} {cause}, and auto.offset.reset is none. Set the connector's offset or that key, and \
                     restart the task."
                );
                // A partition that has become shorter grows again, and a restart would then skip its new records.
                return Err(Error::failed(text).permanent());
            }
        }
        Ok(())
    }

    /// Whether to copy the records of a partition that begin with `first`. Otherwise the consumer has gone back.
    async fn check_run(&mut self, index: usize, first: &ConsumerRecord) -> bool {
        let cursor = &mut self.copies[index].cursor;
        // The consumer may have dropped the metadata since its fetch.
        let is_same_topic = match timeout(METADATA_TIME_MAX, self.cluster.topic(cursor.topic())).await {
            Ok(Ok(topic)) => cursor.check_topic(topic.id, &mut self.consumer),
            // These are the last records of a deleted topic.
            Ok(Err(error)) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => true,
            _ => {
                self.consumer.seek_with_epoch(&cursor.partition, first.offset, first.leader_epoch);
                return false;
            }
        };
        if is_same_topic {
            cursor.on_position(first.offset);
        }
        is_same_topic
    }

    /// Follows the partitions that have no records too. Returns the offsets that must be stored again.
    fn check_cursors(&mut self) -> Vec<SourceRecord> {
        let mut corrected = Vec::new();
        for PartitionCopy { cursor, source_partition, .. } in &mut self.copies {
            let Some(topic) = self.cluster.known_topic(cursor.topic()) else { continue };
            cursor.check_topic(topic.id, &mut self.consumer);
            if let Some(position) = self.consumer.position(&cursor.partition) {
                cursor.on_position(position);
            }
            let offset = cursor.take_corrected_offset();
            corrected.extend(offset.map(|offset| SourceRecord::offset_only(source_partition, offset)));
        }
        corrected
    }
}
