//! Drops the tombstone of a delete event for a sink that would refuse it. The sink has got the event, so nothing is lost.
//! Any other tombstone goes on: after compaction, it is all that is left of a delete.
//! A user who sets `behavior.on.null.values` gets all tombstones treated that way.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::{Duration, Instant};

use connect_api::{SinkOffsets, SinkRecord, TopicPartition, Value};

use crate::change_events::member;
use crate::config::ConnectorConfig;

const KEY: &str = "behavior.on.null.values";
/// This sink lacks the key, and refuses every tombstone.
const AIVEN_HTTP_CLASS: &str = "io.aiven.kafka.connect.http.HttpSinkConnector";
/// The tombstone of a delete event comes within this time, unless the source writes none.
const TOMBSTONE_WAIT: Duration = Duration::from_secs(60);
/// A tombstone comes within this many offsets of its delete event. Other producers may write between the two.
const TOMBSTONE_DISTANCE_MAX: usize = 1000;

pub struct Tombstones {
    is_enabled: bool,
    deletes: BTreeMap<TopicPartition, Deletes>,
}

/// The delete events of a partition whose tombstones have not come.
#[derive(Default)]
struct Deletes {
    /// By the hash of the key, since the key itself would keep its whole fetch in memory.
    offsets: HashMap<u64, i64>,
    /// The offset and the arrival of the partition's last record, if that is a delete event.
    last: Option<(i64, Instant)>,
}

impl Deletes {
    fn add(&mut self, record: &SinkRecord) {
        let offset = record.origin.offset;
        // A source may write no tombstones.
        if self.offsets.len() >= 2 * TOMBSTONE_DISTANCE_MAX {
            self.offsets.retain(|_, earlier| earlier.abs_diff(offset) <= TOMBSTONE_DISTANCE_MAX as u64);
        }
        self.offsets.insert(key_hash(record), offset);
        self.last = Some((offset, Instant::now()));
    }

    /// Takes any other record. Returns whether the previous record of its key was a delete event.
    fn remove(&mut self, record: &SinkRecord) -> bool {
        self.last = None;
        !self.offsets.is_empty() && self.offsets.remove(&key_hash(record)).is_some()
    }
}

fn key_hash(record: &SinkRecord) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(&record.record.key.value)
}

impl Tombstones {
    pub fn new(config: &ConnectorConfig) -> Tombstones {
        let is_unset = config.plugin.config_def().get(KEY).is_some() && !config.values().contains_key(KEY);
        Tombstones {
            is_enabled: is_unset || &*config.plugin.class == AIVEN_HTTP_CLASS,
            deletes: BTreeMap::new(),
        }
    }

    /// Takes each batch after its transforms. Returns the number of dropped records.
    pub fn drop_redundant(&mut self, batch: &mut Vec<SinkRecord>) -> usize {
        if !self.is_enabled {
            return 0;
        }
        let count = batch.len();
        batch.retain(|record| {
            let partition = &record.origin.partition;
            let value = &record.record.value.value;
            if is_delete_event(value) {
                self.deletes.entry(partition.clone()).or_default().add(record);
                return true;
            }
            let follows_delete =
                self.deletes.get_mut(partition).is_some_and(|deletes| deletes.remove(record));
            !(follows_delete && value.is_null())
        });
        count - batch.len()
    }

    /// Keeps a commit from separating a delete event from its tombstone, which the next task would then refuse.
    pub fn hold(&self, offsets: &mut SinkOffsets) {
        for (partition, deletes) in &self.deletes {
            if let (Some((held, since)), Some(offset)) = (&deletes.last, offsets.get_mut(partition))
                && since.elapsed() < TOMBSTONE_WAIT
            {
                *offset = (*offset).min(*held);
            }
        }
    }

    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.deletes.retain(|partition, _| !partitions.contains(partition));
    }
}

/// A row with `__deleted` counts as an event.
fn is_delete_event(value: &Value) -> bool {
    let text = match value {
        Value::String(text) => &**text,
        Value::Bytes(bytes) => str::from_utf8(bytes).unwrap_or_default(),
        _ => {
            let event = member(value, "schema").and(member(value, "payload")).unwrap_or(value);
            if let Some(flag) = member(event, "__deleted") {
                return flag.to_string() == "true";
            }
            return member(event, "op").and_then(Value::as_str) == Some("d")
                && member(event, "after").or_else(|| member(event, "before")).is_some();
        }
    };
    text.contains(r#""__deleted":"true""#)
        || text.contains(r#""__deleted":true"#)
        || (text.contains(r#""op":"d""#) && text.contains(r#""after":"#))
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

    /// Each word is a create, a delete or a tombstone, and its key.
    #[test]
    fn a_tombstone_is_dropped_only_after_the_delete_of_its_own_key() {
        let many = String::from_iter((0..2500).map(|key| format!("d{key} ")));
        for (words, dropped) in [
            ("c1 c2 t1 c3", 0),
            ("d2 t1", 0),
            ("d1 c1 t1", 0),
            ("d1 t1 t1", 1),
            ("d1 c2 d3 t1 t3", 2),
            (format!("{many}t0 t1500 t2499").as_str(), 2),
        ] {
            let mut tombstones = Tombstones { is_enabled: true, deletes: BTreeMap::new() };
            let mut count = 0;
            for (offset, word) in (0..).zip(words.split(' ')) {
                let (kind, key) = word.split_at(1);
                let event = Value::from(format!(r#"{{"after":null,"op":"{kind}"}}"#));
                let mut record = at(offset, if kind == "t" { Value::Null } else { event });
                record.record.key = Data::schemaless(Value::Map(Map::from_iter([("id", key)])));
                count += tombstones.drop_redundant(&mut vec![record]);
            }
            assert_eq!(count, dropped, "{words:.20}");
        }
    }

    #[test]
    fn only_the_tombstone_of_a_change_event_is_dropped_and_committed_with_its_event() {
        let row = |members: &[(&str, &str)]| Value::Map(Map::from_iter(members.iter().copied()));
        for (value, is_event) in [
            (row(&[("op", "d")]), false),
            (row(&[("op", "d"), ("before", "")]), true),
            (row(&[("__deleted", "true")]), true),
            (r#"{"after":null,"op":"d"}"#.into(), true),
        ] {
            let mut tombstones = Tombstones { is_enabled: true, deletes: BTreeMap::new() };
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
