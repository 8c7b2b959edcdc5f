//! Reads the records that a topic already has, because they tell how to write to it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use barnabas_schema_client::SchemaId;
use barnabas_schema_client::wire::{Framed, VALUE_HEADER};
use client::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use client::{
    AclOperation, Admin, Cluster, Consumer, ConsumerConfig, ConsumerRecord, EARLIEST, Error, ErrorCode,
    IsolationLevel, LATEST, OffsetReset, TopicPartition, list_offsets,
};
use tokio::time::{Instant, timeout};

const POLL_TIMEOUT: Duration = Duration::from_millis(100);
const STALL_TIMEOUT: Duration = Duration::from_secs(15);
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(3);
/// The last offsets may be markers of transactions, tombstones, or records that lack their schema by mistake.
const SAMPLE_OFFSETS: i64 = 10;
/// An open transaction may commit later.
const ISOLATION: IsolationLevel = IsolationLevel::ReadUncommitted;

/// The offsets that a topic has now.
pub(crate) struct Existing {
    cluster: Cluster,
    topic: Arc<str>,
    may_read: bool,
    /// Only the partitions that are online.
    pub ranges: BTreeMap<i32, Range<i64>>,
}

impl Existing {
    pub async fn describe(admin: &Admin, topic: &str) -> Result<Existing, Error> {
        let request = MetadataRequest {
            topics: Some(vec![MetadataRequestTopic { name: Some(topic.into()), ..Default::default() }]),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let described = admin.call(&request).await?.topics.pop().unwrap_or_default();
        let at = |timestamp| -> Vec<_> {
            let online = described.partitions.iter().filter(|partition| partition.leader_id >= 0);
            let numbers = online.map(|partition| partition.partition_index);
            numbers.map(|partition| (TopicPartition { topic: topic.into(), partition }, timestamp)).collect()
        };
        let starts = list_offsets(&admin.cluster, ISOLATION, &at(EARLIEST)).await;
        let ends = list_offsets(&admin.cluster, ISOLATION, &at(LATEST)).await;
        let ranges = ends.into_iter().filter_map(|(partition, end)| {
            Some((partition.partition, starts.get(&partition)?.as_ref().ok()?.offset..end.ok()?.offset))
        });
        // The number is negative if the broker does not tell.
        let operations = described.topic_authorized_operations;
        Ok(Existing {
            cluster: admin.cluster.with_own_connections(),
            topic: topic.into(),
            may_read: operations < 0 || operations & (1 << AclOperation::Read as i8) != 0,
            ranges: ranges.collect(),
        })
    }

    /// Passes the records of these ranges to `wants_more`, which can end the reading of the record's partition.
    pub async fn read(
        &self,
        mut ranges: BTreeMap<i32, Range<i64>>,
        wants_more: &mut (dyn FnMut(&ConsumerRecord) -> bool + Send),
    ) -> Result<(), Error> {
        ranges.retain(|_, range| !range.is_empty());
        // An attempt would be logged as denied.
        if !self.may_read && !ranges.is_empty() {
            let text = "you lack the permission Read on the topic".to_owned();
            return Err(Error::Broker(ErrorCode::TopicAuthorizationFailed, Some(text)));
        }
        let of = |partition: &i32| TopicPartition { topic: Arc::clone(&self.topic), partition: *partition };
        let mut consumer = Consumer::new(self.cluster.clone(), consumer_config());
        consumer.assign(ranges.keys().map(of));
        for (partition, range) in &ranges {
            consumer.seek(&of(partition), range.start);
        }
        let mut progress_at = Instant::now();
        while let Some(&first) = ranges.keys().next() {
            if progress_at.elapsed() > STALL_TIMEOUT {
                let silence = Error::TimedOut(format!("partition {first} gives no records"));
                return Err(consumer.retried_error(&of(&first)).cloned().unwrap_or(silence));
            }
            for record in consumer.poll(POLL_TIMEOUT).await? {
                if !wants_more(&record) {
                    ranges.entry(record.partition).and_modify(|range| range.end = range.start);
                }
            }
            ranges.retain(|partition, range| {
                let position = consumer.position(&of(partition)).unwrap_or(range.start);
                if position > range.start {
                    progress_at = Instant::now();
                    range.start = position;
                }
                if range.is_empty() {
                    consumer.pause(&of(partition), true);
                }
                !range.is_empty()
            });
        }
        Ok(())
    }
}

fn consumer_config() -> ConsumerConfig {
    ConsumerConfig {
        auto_commit: false,
        offset_reset: OffsetReset::Earliest,
        isolation_level: ISOLATION,
        max_poll_records: 10_000,
        fetch_max_bytes: 8 << 20,
        fetch_max_wait: POLL_TIMEOUT,
        allow_auto_create_topics: false,
        ..ConsumerConfig::default()
    }
}

/// Whether one of the last values in the topic's fullest partition has a schema id. `None` if no readable value tells.
pub async fn has_schema_ids(admin: &Admin, topic: &str) -> Option<bool> {
    let sample = async {
        let existing = Existing::describe(admin, topic).await.ok()?;
        let (partition, range) = existing.ranges.iter().max_by_key(|(_, range)| range.end - range.start)?;
        let last = range.start.max(range.end - SAMPLE_OFFSETS)..range.end;
        let mut has_schema = None;
        let mut look = |record: &ConsumerRecord| {
            has_schema = has_schema.max(has_schema_id(record));
            true
        };
        existing.read([(*partition, last)].into(), &mut look).await.ok()?;
        has_schema
    };
    timeout(SAMPLE_TIMEOUT, Box::pin(sample)).await.ok()?
}

/// `None` if the value may as well be a `Long`.
fn has_schema_id(record: &ConsumerRecord) -> Option<bool> {
    if record.headers.iter().any(|header| header.key == VALUE_HEADER) {
        return Some(true);
    }
    let value = record.value.as_deref()?;
    // Other binary data can begin with a zero too. Registries count their ids from 1, and stay far below this limit.
    let has_prefix =
        Framed::read(None, value).is_ok_and(|framed| matches!(framed.id, SchemaId::Id(1..0x100_0000)));
    if has_prefix && value.len() == size_of::<i64>() { None } else { Some(has_prefix) }
}
