//! Drops the tombstones among change events for a sink that would refuse them. The delete has its own event, so nothing is
//! lost. A user who sets `behavior.on.null.values` gets all tombstones treated that way.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use connect_api::{SinkOffsets, SinkRecord, TopicPartition, Value};

use crate::change_events::member;
use crate::config::ConnectorConfig;

const KEY: &str = "behavior.on.null.values";
/// This sink lacks the key, and refuses every tombstone.
const AIVEN_HTTP_CLASS: &str = "io.aiven.kafka.connect.http.HttpSinkConnector";
/// The tombstone of a delete event comes within this time, unless the source writes none.
const TOMBSTONE_WAIT: Duration = Duration::from_secs(60);

pub struct Tombstones {
    is_enabled: bool,
    /// The partitions whose last value was a change event. A delete has its offset and its arrival, until its tombstone.
    after_event: BTreeMap<TopicPartition, Option<(i64, Instant)>>,
}

impl Tombstones {
    pub fn new(config: &ConnectorConfig) -> Tombstones {
        let is_unset = config.plugin.config_def().get(KEY).is_some() && !config.values().contains_key(KEY);
        Tombstones {
            is_enabled: is_unset || &*config.plugin.class == AIVEN_HTTP_CLASS,
            after_event: BTreeMap::new(),
        }
    }

    /// Takes each batch after its transforms. Returns the number of dropped records.
    pub fn drop_redundant(&mut self, batch: &mut Vec<SinkRecord>) -> usize {
        if !self.is_enabled {
            return 0;
        }
        let is_null = |record: &SinkRecord| record.record.value.value.is_null();
        let mut redundant = Vec::new();
        for (index, record) in batch.iter().enumerate() {
            let partition = &record.origin.partition;
            if is_null(record) {
                if let Some(delete) = self.after_event.get_mut(partition) {
                    *delete = None;
                    redundant.push(index);
                }
                continue;
            }
            // Only the last of a run of values matters, which spares the search in the others.
            if batch.get(index + 1).is_some_and(|next| !is_null(next) && next.origin.partition == *partition)
            {
                continue;
            }
            if let Some(is_delete) = change_event(&record.record.value.value) {
                let delete = is_delete.then(|| (record.origin.offset, Instant::now()));
                self.after_event.insert(partition.clone(), delete);
            } else {
                self.after_event.remove(partition);
            }
        }
        let mut index = 0;
        batch.retain(|_| {
            index += 1;
            redundant.binary_search(&(index - 1)).is_err()
        });
        redundant.len()
    }

    /// Keeps a commit from separating a delete event from its tombstone, which the next task would then refuse.
    pub fn hold(&self, offsets: &mut SinkOffsets) {
        for (partition, delete) in &self.after_event {
            if let (Some((held, since)), Some(offset)) = (delete, offsets.get_mut(partition))
                && since.elapsed() < TOMBSTONE_WAIT
            {
                *offset = (*offset).min(*held);
            }
        }
    }

    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.after_event.retain(|partition, _| !partitions.contains(partition));
    }
}

/// Whether a change event is a delete. `None` for any other value. A row with `__deleted` counts as an event.
fn change_event(value: &Value) -> Option<bool> {
    let text = match value {
        Value::String(text) => &**text,
        Value::Bytes(bytes) => str::from_utf8(bytes).ok()?,
        _ => {
            let event = member(value, "schema").and(member(value, "payload")).unwrap_or(value);
            if let Some(flag) = member(event, "__deleted") {
                return Some(flag.to_string() == "true");
            }
            member(event, "after").or_else(|| member(event, "before"))?;
            return Some(member(event, "op")?.as_str()? == "d");
        }
    };
    let is_event =
        text.contains(r#""__deleted":"#) || (text.contains(r#""op":""#) && text.contains(r#""after":"#));
    is_event.then(|| text.contains(r#""op":"d""#) || text.contains(r#""__deleted":"true""#))
}

#[cfg(test)]
mod tests {
    use connect_api::{Data, Map, Origin, Record, TimestampType};

    use super::*;

    fn partition() -> TopicPartition {
        TopicPartition { topic: "t".into(), partition: 0 }
    }

    fn at(offset: i64, value: Value) -> SinkRecord {
        let origin = Origin { partition: partition(), offset, timestamp_type: TimestampType::CreateTime };
        SinkRecord { record: Record::new("t".into(), Data::schemaless(value)), origin, raw: None }
    }

    #[test]
    fn only_a_tombstone_among_change_events_is_dropped_and_committed_with_its_event() {
        let row = |members: &[(&str, &str)]| Value::Map(Map::from_iter(members.iter().copied()));
        for (value, is_event) in [
            (row(&[("op", "d")]), false),
            (row(&[("op", "d"), ("before", "")]), true),
            (row(&[("__deleted", "true")]), true),
            (r#"{"after":null,"op":"d"}"#.into(), true),
        ] {
            let mut tombstones = Tombstones { is_enabled: true, after_event: BTreeMap::new() };
            let committed = |tombstones: &Tombstones, offset| {
                let mut offsets = SinkOffsets::from([(partition(), offset)]);
                tombstones.hold(&mut offsets);
                offsets[&partition()]
            };
            assert_eq!(tombstones.drop_redundant(&mut vec![at(0, Value::Null), at(1, value.clone())]), 0);
            assert_eq!(committed(&tombstones, 2), if is_event { 1 } else { 2 });
            let mut batch = vec![at(2, Value::Null), at(3, value), at(4, Value::Null)];
            tombstones.drop_redundant(&mut batch);
            let kept = Vec::from_iter(batch.iter().map(|record| record.origin.offset));
            assert_eq!(kept, if is_event { &[3][..] } else { &[2, 3, 4] });
            assert_eq!(committed(&tombstones, 5), 5);
        }
    }
}
