//! Copies the records of some partitions: the same partition, timestamp, key, value and headers. The source offset is that
//! of the last copied record.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use client::{Consumer, ConsumerRecord, ErrorCode};
use connect_api::{
    Acknowledgement, Bytes, Config, Data, Error, Gauge, Header, Position, Record, Result, Schema,
    SourceContext, SourceOffset, SourcePartition, SourceRecord, SourceTask, TopicPartition, Type,
};
use tokio::time::sleep;

use super::ASSIGNED;
use super::sync_writer::{SyncState, SyncWriter};
use crate::clients::Side;
use crate::flow::{self, now_ms};
use crate::formats::OffsetPair;
use crate::policy::Policy;
use crate::positions::{OFFSET, source_partition};

pub struct CopyTask {
    consumer: Consumer,
    poll_wait: Duration,
    /// Sorted by partition.
    copies: Vec<PartitionCopy>,
    index_of: HashMap<SourcePartition, usize>,
    /// Acknowledgements come in runs of one partition.
    last_acknowledged: usize,
    syncs: Option<SyncWriter>,
}

struct PartitionCopy {
    partition: TopicPartition,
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
            partition,
            sync: SyncState::default(),
            record_count: gauge("mirror_record_count"),
            byte_count: gauge("mirror_byte_count"),
            record_age_ms: gauge("mirror_record_age_ms"),
            latency_ms: gauge("mirror_replication_latency_ms"),
        }
    }

    fn has(&self, record: &ConsumerRecord) -> bool {
        self.partition.partition == record.partition && self.partition.topic == record.topic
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
        copy.at(&self.source_partition, SourceOffset::number(OFFSET, record.offset))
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
        let mut consumer = Side::Source.consumer(&config, "replication-consumer")?;
        consumer.assign(partitions.iter().cloned());
        let policy = flow::policy(&config);
        let copies: Vec<_> = partitions
            .into_iter()
            .map(|partition| PartitionCopy::new(partition, &policy, &context))
            .collect();
        let sources: Vec<SourcePartition> = copies.iter().map(|copy| copy.source_partition.clone()).collect();
        for (copy, stored) in copies.iter().zip(context.offsets.get_all(&sources).await?) {
            if let Some(last) = stored.and_then(|stored| stored.get_i64(OFFSET)).filter(|last| *last >= 0) {
                consumer.seek(&copy.partition, last.saturating_add(1));
            }
        }
        Ok(CopyTask {
            consumer,
            poll_wait: flow::poll_wait(&config),
            copies,
            index_of: sources.into_iter().zip(0..).collect(),
            last_acknowledged: 0,
            syncs: config
                .boolean("emit.offset-syncs.enabled")
                .then(|| SyncWriter::new(&config))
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
            other => other?,
        };
        let (now, mut index) = (now_ms(), 0);
        let mut converted = Vec::with_capacity(records.len());
        for record in records {
            if !self.copies[index].has(&record) {
                let partition = TopicPartition { topic: record.topic.clone(), partition: record.partition };
                let Ok(found) = self.copies.binary_search_by(|copy| copy.partition.cmp(&partition)) else {
                    continue;
                };
                index = found;
            }
            converted.push(self.copies[index].convert(record, now));
        }
        Ok(converted)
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
                &copy.partition,
                &mut copy.sync,
                OffsetPair { upstream, downstream: written.offset },
            );
        }
    }

    async fn committed(&mut self, _: &[Position]) -> Result<()> {
        if let Some(syncs) = &self.syncs {
            self.copies.iter_mut().for_each(|copy| syncs.sync_last(&copy.partition, &mut copy.sync));
        }
        Ok(())
    }

    async fn stop(&mut self) {
        if let Some(syncs) = self.syncs.take() {
            self.copies.iter_mut().for_each(|copy| syncs.sync_last(&copy.partition, &mut copy.sync));
            syncs.close().await;
        }
    }
}
