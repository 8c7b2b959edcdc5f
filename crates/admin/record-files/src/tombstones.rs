//! Finds the partitions for tombstones. A tombstone deletes its key only from its own partition, and producers differ in
//! the partition that they choose for a key. So it goes to each partition that has a value with its key.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;
use client::raw::usual_partitions;
use client::{Admin, ConsumerRecord, Error, ProducerRecord, partition_of_key};

use crate::existing::Existing;
use crate::warnings::warn_once;
use crate::{Numbered, Warnings};

/// The search of a topic with more offsets takes long enough to be announced.
const SMALL_TOPIC_OFFSETS: i64 = 1_000_000;

/// The tombstones of an input that name no partition.
#[derive(Default)]
pub struct Tombstones {
    /// The partitions that have each key.
    partitions: HashMap<Bytes, BTreeSet<i32>>,
    /// Whether the input has values too, which a later tombstone of the input must reach.
    has_values: bool,
    /// The keys of each line: one, or the same key in several versions of its schema.
    lines: BTreeMap<usize, Vec<Bytes>>,
}

impl Tombstones {
    /// Takes each record of the input, before any is sent.
    pub fn note(&mut self, (line, record): &Numbered) {
        match key_to_delete(record) {
            Some(key) => {
                self.partitions.entry(key.clone()).or_default();
                self.lines.entry(*line).or_default().push(key.clone());
            }
            None => self.has_values = true,
        }
    }

    /// Searches a topic with `count` partitions for the keys. The error is a text for the user.
    pub async fn locate(
        &mut self,
        admin: &Admin,
        topic: &str,
        count: i32,
        warnings: &Warnings,
    ) -> Result<(), String> {
        if self.partitions.is_empty() || count == 1 {
            return Ok(());
        }
        if let Err(error) = Box::pin(self.search(admin, topic, count, warnings)).await {
            return Err(self.refusal(&error.to_string(), count));
        }
        if !self.has_values && self.is_any_missing() {
            warn_once!(
                warnings,
                "The topic has no value with the key of a tombstone, so that deletes nothing. Check the key's spelling \
                 and format."
            );
        }
        for (key, partitions) in &mut self.partitions {
            if self.has_values {
                partitions.insert(partition_of_key(key, count));
            } else if partitions.len() > 1 {
                warn_once!(warnings, "A key is in the partitions {partitions:?}, so each gets a tombstone.");
            }
        }
        Ok(())
    }

    fn is_any_missing(&self) -> bool {
        self.lines.values().any(|keys| keys.iter().all(|key| self.partitions[key].is_empty()))
    }

    /// Says that the search has failed, and how to do without it.
    pub fn refusal(&self, cause: &str, count: i32) -> String {
        let remedy = match Vec::from_iter(self.partitions.keys().take(2))[..] {
            [key] if !self.has_values => {
                let [java, librdkafka, sarama] = usual_partitions(key, count);
                format!(
                    "Name the key's --partition: Java's producer chooses {java}, librdkafka (Python, .NET) \
                     {librdkafka}, and Sarama {sarama}"
                )
            }
            _ => "Add --keep-partitions or --partition".to_owned(),
        };
        format!(
            "a tombstone must go to the partition that has its key, and the topic cannot be searched for that: {}. {remedy}",
            cause.trim_end_matches('.')
        )
    }

    /// Empty if the producer chooses the partition.
    pub(crate) fn partitions_of(&self, record: &ProducerRecord) -> Vec<i32> {
        key_to_delete(record)
            .and_then(|key| self.partitions.get(key))
            .into_iter()
            .flatten()
            .copied()
            .collect()
    }

    async fn search(
        &mut self,
        admin: &Admin,
        topic: &str,
        count: i32,
        warnings: &Warnings,
    ) -> Result<(), Error> {
        let existing = Existing::describe(admin, topic).await?;
        let offsets: i64 = existing.ranges.values().map(|range| range.end - range.start).sum();
        if offsets > SMALL_TOPIC_OFFSETS {
            warn_once!(
                warnings,
                "The topic has up to {offsets} records, which are searched for the keys to delete. --partition skips that."
            );
        }
        // The key may also be from before the topic has gained partitions, or from any partitioner.
        let mut ranges = BTreeMap::new();
        for partition in 0..count {
            let offline = || Error::Disconnected(format!("partition {partition} is not available").into());
            ranges.insert(partition, existing.ranges.get(&partition).ok_or_else(offline)?.clone());
        }
        let has_several_keys = self.partitions.len() > 1;
        let mut wants_more = |record: &ConsumerRecord| {
            if record.value.is_some()
                && let Some(found) = record.key.as_ref().and_then(|key| self.partitions.get_mut(key))
            {
                found.insert(record.partition);
                return has_several_keys;
            }
            true
        };
        existing.read(ranges, &mut wants_more).await
    }
}

fn key_to_delete(record: &ProducerRecord) -> Option<&Bytes> {
    if record.value.is_none() && record.partition.is_none() { record.key.as_ref() } else { None }
}
