//! Invariant: a topic that validates schemas has no record with an id that the registry lacks, however slow or
//! unavailable the registry is. It has each acknowledged record of an idempotent producer once, in order.
//!
//! The registry gives out the even ids in turn, and never an odd one. A value is its id, and then the sequence number of
//! its record.

use std::collections::BTreeMap;

use records::Batch;
use types::{ProducerId, TopicIdPartition};

pub const TOPIC: &str = "validated";

#[derive(Default)]
pub struct SchemaIds {
    pub has_registry: bool,
    pub partition: Option<TopicIdPartition>,
    /// The highest id that is registered.
    pub newest: i32,
    /// The number of acknowledged records of each producer.
    pub acknowledged: BTreeMap<ProducerId, i32>,
}

pub fn value(id: i32, sequence: i32) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes(), &sequence.to_be_bytes()].concat()
}

impl SchemaIds {
    pub fn is_registered(&self, id: i32) -> bool {
        id % 2 == 0 && id <= self.newest
    }

    /// Checks all batches of a replica. Only the leader must have every acknowledged record.
    pub fn check<'a>(&self, batches: impl Iterator<Item = Batch<'a>>, is_leader: bool) -> Result<(), String> {
        let mut counts: BTreeMap<ProducerId, i32> = BTreeMap::new();
        for batch in batches {
            let data = batch.data(1 << 20).map_err(|error| error.to_string())?;
            for record in batch.records(&data) {
                let record = record.map_err(|error| error.to_string())?;
                let id = record
                    .value
                    .and_then(|value| value.get(1..)?.first_chunk())
                    .map(|id| i32::from_be_bytes(*id));
                let Some(id) = id.filter(|id| self.is_registered(*id)) else {
                    return Err(format!("the record at {} has the unknown schema id {id:?}", record.offset));
                };
                let count = counts.entry(batch.producer_id()).or_default();
                if record.value != Some(&value(id, *count)) {
                    return Err(format!(
                        "the record at {} is not record {count} of its producer",
                        record.offset
                    ));
                }
                *count += 1;
            }
        }
        let is_lost =
            |(producer, count): &(&ProducerId, &i32)| is_leader && counts.get(producer) < Some(count);
        match self.acknowledged.iter().find(is_lost) {
            Some((producer, count)) => {
                Err(format!("some of the {count} acknowledged records of {producer:?} are lost"))
            }
            None => Ok(()),
        }
    }
}
