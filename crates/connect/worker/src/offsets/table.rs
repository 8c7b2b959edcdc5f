//! The stored offsets of sources in memory. A key is `["connector",{partition}]`, and a value is `{offset}`.
//!
//! Kafka finds a key by its bytes, and writes the fields of a partition in the order of the connector's map. So the table
//! keeps the bytes of each key as it has found them, and a new key gets the order of Java's `HashMap`.

use std::collections::BTreeMap;

use client::Bytes;
use connect_api::{JsonMap, java};
use serde_json::{Value, json};

/// Partitions with their offsets, by a key that is equal for equal partitions.
pub type Found = BTreeMap<Bytes, (Option<JsonMap>, JsonMap)>;

/// The offsets of all connectors.
#[derive(Default)]
pub struct OffsetTable(BTreeMap<String, BTreeMap<Bytes, Vec<Stored>>>);

/// One spelling of a key, with its value.
struct Stored {
    key: Bytes,
    value: Bytes,
    /// Spellings lie in different partitions of the topic, so only their times say which one is newer.
    timestamp: i64,
}

impl OffsetTable {
    /// Applies a stored record. A key that is not an offset's key is ignored, as in Kafka.
    pub fn apply(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) {
        let Ok((connector, partition)) = serde_json::from_slice::<(String, Option<JsonMap>)>(key) else {
            return;
        };
        let usual = usual_key(&connector, partition.as_ref());
        let partitions = self.0.entry(connector).or_default();
        let spellings = partitions.entry(usual.clone()).or_default();
        spellings.retain(|stored| stored.key != key);
        // The copies keep a large fetch response from staying in memory.
        let stored = |value| Stored {
            key: Bytes::copy_from_slice(key),
            value: Bytes::copy_from_slice(value),
            timestamp,
        };
        spellings.extend(value.map(stored));
        if spellings.is_empty() {
            partitions.remove(&usual);
        }
    }

    fn spellings(&self, connector: &str, usual: &Bytes) -> &[Stored] {
        self.0.get(connector).and_then(|partitions| partitions.get(usual)).map_or(&[], Vec::as_slice)
    }

    /// The records that store or delete an offset: one for each spelling of its key.
    pub fn records(
        &self,
        connector: &str,
        partition: Option<&JsonMap>,
        offset: Option<&JsonMap>,
    ) -> Vec<(Bytes, Option<Bytes>)> {
        let usual = usual_key(connector, partition);
        let value = offset.map(|offset| Bytes::from(in_hash_order(offset).to_string()));
        match self.spellings(connector, &usual) {
            [] => vec![(usual, value)],
            known => known.iter().map(|stored| (stored.key.clone(), value.clone())).collect(),
        }
    }

    /// The offsets of a connector, or those of some usual keys. Fails with the key of a value that is not an offset, because a source that ignored it
    /// would start again from its beginning.
    pub fn of_connector(&self, connector: &str, only: Option<&[Bytes]>) -> Result<Found, String> {
        let mut found = BTreeMap::new();
        let all = self.0.get(connector).filter(|_| only.is_none()).into_iter().flat_map(BTreeMap::keys);
        for usual in all.chain(only.unwrap_or_default()) {
            let Some(newest) = self.spellings(connector, usual).iter().max_by_key(|stored| stored.timestamp)
            else {
                continue;
            };
            let damaged = |_| String::from_utf8_lossy(&newest.key).into_owned();
            let (_, partition): (String, _) = serde_json::from_slice(usual).map_err(damaged)?;
            let offset: Option<JsonMap> = serde_json::from_slice(&newest.value).map_err(damaged)?;
            found.extend(offset.map(|offset| (usual.clone(), (partition, offset))));
        }
        Ok(found)
    }

    /// The partitions of a connector, also those whose value is damaged.
    pub fn partitions(&self, connector: &str) -> Vec<Option<JsonMap>> {
        let keys = self.0.get(connector).into_iter().flat_map(BTreeMap::keys);
        keys.filter_map(|key| serde_json::from_slice::<(String, _)>(key).ok()).map(|key| key.1).collect()
    }

    /// All keys with their values.
    pub fn entries(&self) -> Vec<(Bytes, Bytes)> {
        let all = self.0.values().flat_map(BTreeMap::values).flatten();
        all.map(|stored| (stored.key.clone(), stored.value.clone())).collect()
    }
}

pub fn usual_key(connector: &str, partition: Option<&JsonMap>) -> Bytes {
    json!([connector, partition.map(in_hash_order)]).to_string().into()
}

/// Orders fields by their bucket in a `HashMap`. The order within a bucket depends on the connector's code, so here the
/// names decide it.
fn in_hash_order(fields: &JsonMap) -> Value {
    let bucket = |name: &str| java::bucket(java::string_hash(name), fields.len());
    let mut sorted: Vec<(&String, &Value)> = fields.iter().collect();
    sorted.sort_by_key(|(name, _)| (bucket(name), *name));
    Value::Object(sorted.into_iter().map(|(name, value)| (name.clone(), value.clone())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::offsets::java_file;

    #[test]
    fn new_keys_have_the_bytes_of_kafka() {
        for (key, value) in java_file::decode(include_bytes!("../../testdata/offsets.bin")).unwrap() {
            let (connector, partition): (String, JsonMap) = serde_json::from_slice(&key).unwrap();
            let reversed: JsonMap = partition.into_iter().rev().collect();
            let offset: JsonMap = serde_json::from_slice(&value).unwrap();
            let records = OffsetTable::default().records(&connector, Some(&reversed), Some(&offset));
            assert_eq!(records, [(key, Some(value))]);
        }
    }

    #[test]
    fn every_spelling_of_a_key_is_written_and_the_newest_is_read() {
        let keys = [r#"["c",{"b":1,"a":2}]"#, r#"["c", {"a":2,"b":1}]"#];
        let mut table = OffsetTable::default();
        table.apply(keys[0].as_bytes(), Some(br#"{"at":9}"#), 20);
        table.apply(keys[1].as_bytes(), Some(br#"{"at":5}"#), 10);
        table.apply(b"not JSON", Some(b"{}"), 0);
        let (partition, offset) = table.of_connector("c", None).unwrap().pop_first().unwrap().1;
        assert_eq!(Value::Object(offset), json!({"at": 9}));
        let tombstones = table.records("c", partition.as_ref(), None);
        assert_eq!(tombstones, keys.map(|key| (Bytes::from(key), None)));
        tombstones.iter().for_each(|(key, _)| table.apply(key, None, 30));
        assert_eq!(table.entries(), []);
        table.apply(keys[0].as_bytes(), Some(b"7"), 40);
        assert_eq!(table.of_connector("c", None), Err(keys[0].to_owned()));
    }
}
