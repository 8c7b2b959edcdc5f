//! PostgreSQL's log leaves out a large value that an update has not changed, and change events have a placeholder for
//! it. A sink that does not know the placeholder would store it in place of the value.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use client::{Cluster, Consumer, ConsumerConfig, ConsumerRecord, TopicPartition};
use connect_api::{AcceptedLosses, Loss, Record, Result, Value};

use crate::change_events;
use crate::metrics::now_ms;
use crate::pipeline::Pipeline;

const PLACEHOLDER: &[u8] = b"__debezium_unavailable_value";
/// The time that a source gets to write the delete. A later one is found after the task's automatic restart.
const DELETE_DELAY_MS: i64 = 5000;
/// Far below the default of `max.poll.interval.ms`.
const SEARCH_MS_MAX: i64 = 60_000;
const POLL_WAIT: Duration = Duration::from_millis(100);

pub struct Placeholders {
    is_accepted: bool,
    searches: BTreeMap<TopicPartition, Search>,
}

/// Reads ahead of the sink. It stays, so that a partition with many placeholders is read only once more.
struct Search {
    consumer: Consumer,
    first_offset: i64,
    /// The offset of the last delete of each key, by the key's hash.
    deletes: HashMap<u64, i64>,
    hasher: RandomState,
    /// When the consumer was last at the end of the partition.
    at_end_ms: i64,
}

impl Placeholders {
    pub fn new(accepted: AcceptedLosses) -> Placeholders {
        Placeholders { is_accepted: accepted.contains(Loss::UnavailableValue), searches: BTreeMap::new() }
    }

    #[inline]
    pub fn is_refused(&self, record: &Record) -> bool {
        !self.is_accepted && has_placeholder(&record.value.value)
    }

    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.searches.retain(|partition, _| !partitions.contains(partition));
    }

    /// Whether this record or a later one deletes its key.
    pub async fn is_deleted_later(
        &mut self,
        raw: &ConsumerRecord,
        partition: &TopicPartition,
        cluster: &Cluster,
        pipeline: &mut Pipeline,
    ) -> Result<bool> {
        let Some(key) = &raw.key else { return Ok(false) };
        if self.searches.get(partition).is_some_and(|search| !search.has_read(partition, raw.offset)) {
            self.searches.remove(partition);
        }
        let search = self
            .searches
            .entry(partition.clone())
            .or_insert_with(|| Search::new(cluster, partition, raw.offset));
        let key = search.hasher.hash_one(key);
        let started_ms = now_ms();
        let due_ms = raw.timestamp.min(started_ms) + DELETE_DELAY_MS;
        while search.deletes.get(&key).is_none_or(|offset| *offset < raw.offset) {
            if search.at_end_ms >= due_ms || now_ms() - started_ms > SEARCH_MS_MAX {
                return Ok(false);
            }
            search.read(partition, pipeline).await?;
        }
        Ok(true)
    }
}

impl Search {
    fn new(cluster: &Cluster, partition: &TopicPartition, first_offset: i64) -> Search {
        let config = ConsumerConfig { allow_auto_create_topics: false, ..ConsumerConfig::default() };
        let mut consumer = Consumer::new(cluster.with_own_connections(), config);
        consumer.assign([partition.clone()]);
        consumer.seek(partition, first_offset);
        Search { consumer, first_offset, deletes: HashMap::new(), hasher: RandomState::new(), at_end_ms: 0 }
    }

    fn has_read(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.first_offset <= offset && self.consumer.position(partition) > Some(offset)
    }

    async fn read(&mut self, partition: &TopicPartition, pipeline: &mut Pipeline) -> Result<()> {
        for raw in self.consumer.poll(POLL_WAIT).await? {
            let Some(key) = &raw.key else { continue };
            // The sink handles a bad record when it gets there.
            if raw.value.is_none()
                || pipeline.decode(&raw).await.is_ok_and(|record| change_events::is_delete(&record))
            {
                self.deletes.insert(self.hasher.hash_one(key), raw.offset);
            }
        }
        if self.consumer.lag(partition) == Some(0) {
            self.at_end_ms = now_ms();
        }
        Ok(())
    }
}

/// `value` is a change event or its row.
fn has_placeholder(value: &Value) -> bool {
    let is_in =
        |name: &[u8], value: &Value| is_placeholder(value) || (name == b"after" && has_placeholder(value));
    match value {
        Value::Struct(fields) => fields.iter().any(|(field, value)| is_in(field.name.as_bytes_ref(), value)),
        Value::Map(map) => map
            .iter()
            .any(|(key, value)| matches!(key, Value::String(name) if is_in(name.as_bytes_ref(), value))),
        _ => false,
    }
}

fn is_placeholder(value: &Value) -> bool {
    match value {
        Value::String(text) => text.as_bytes_ref() == PLACEHOLDER,
        Value::Bytes(bytes) => bytes == PLACEHOLDER,
        Value::Array(items) => items.first().is_some_and(is_placeholder),
        _ => false,
    }
}
