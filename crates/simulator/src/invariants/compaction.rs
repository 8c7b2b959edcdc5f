//! Invariant: compaction removes only the records that it is allowed to remove. The newest record of every key
//! survives, a deleted key does not come back, and no reader gets an older record after a newer one. Transactions in a
//! compacted topic are checked by `exactly_once`.
//!
//! A single idempotent producer writes all records of the topic, so its sequence numbers define their order. These
//! records must survive every fault, so the topic has `flush.messages=1` in runs where disks can lose unsynced data.

use std::collections::BTreeMap;

use records::Batch;
use types::TopicIdPartition;

pub const TOPIC: &str = "compacted";
pub const KEYS: u64 = 40;

/// The records that have been produced to the simulation's compacted topic.
#[derive(Default)]
pub struct History {
    pub partition: Option<TopicIdPartition>,
    /// Whether tombstones can expire, because `delete.retention.ms` is shorter than the run.
    pub tombstones_expire: bool,
    /// The key and value of each produced record, indexed by producer sequence number.
    records: Vec<(u8, Option<[u8; 4]>)>,
    /// For each key, the sequence number of the latest record produced.
    newest: BTreeMap<u8, usize>,
}

/// The state of one scan through a log from its beginning.
#[derive(Default)]
pub struct Scan {
    next_sequence: usize,
    /// How many produced records the scan has found to be removed from the log.
    pub removed: usize,
    /// For each key, the sequence number of the latest record that this scan has read.
    newest: BTreeMap<u8, usize>,
}

impl History {
    pub fn next_sequence(&self) -> usize {
        self.records.len()
    }

    /// Adds the next record for `key` to the history. Returns the value to produce: its sequence number, or `None` for
    /// a tombstone.
    pub fn add(&mut self, key: u8, is_tombstone: bool) -> Option<[u8; 4]> {
        let value = (!is_tombstone).then_some((self.records.len() as u32).to_be_bytes());
        self.newest.insert(key, self.records.len());
        self.records.push((key, value));
        value
    }

    /// Checks the next batch read from the compacted log against the records that were produced.
    pub fn check_batch(&self, scan: &mut Scan, batch: &Batch<'_>) -> Result<(), String> {
        batch.verify_crc().map_err(|error| error.to_string())?;
        let data = batch.data(1 << 20).map_err(|error| error.to_string())?;
        for record in batch.records(&data) {
            let record = record.map_err(|error| error.to_string())?;
            let sequence =
                (i64::from(batch.base_sequence()) + record.offset.0 - batch.base_offset().0) as usize;
            let sent = self.records.get(sequence).filter(|(key, value)| {
                record.key == Some(&[*key]) && record.value == value.as_ref().map(|value| &value[..])
            });
            let (key, _) = sent.ok_or_else(|| format!("record {sequence} was not sent as {record:?}"))?;
            self.skip_to(scan, sequence)?;
            scan.newest.insert(*key, sequence);
            scan.next_sequence += 1;
        }
        self.skip_to(scan, batch.last_sequence() as usize + 1)
    }

    /// Checks that compaction was allowed to remove the records between the scan's position and `sequence`.
    fn skip_to(&self, scan: &mut Scan, sequence: usize) -> Result<(), String> {
        let Some(skipped) = self.records.get(scan.next_sequence..sequence) else {
            return Err(format!("record {sequence} comes where record {} is next", scan.next_sequence));
        };
        for ((key, value), missing) in skipped.iter().zip(scan.next_sequence..) {
            if self.newest[key] == missing && (value.is_some() || !self.tombstones_expire) {
                return Err(format!("record {missing}, the newest of key {key}, is missing"));
            }
        }
        (scan.next_sequence, scan.removed) = (sequence, scan.removed + skipped.len());
        Ok(())
    }

    /// Checks that no record has outlived its tombstone. The log must not have changed during the scan.
    pub fn check_deleted_keys(&self, scan: &Scan) -> Result<(), String> {
        match scan
            .newest
            .iter()
            .find(|(key, read)| (**read + 1..scan.next_sequence).contains(&self.newest[key]))
        {
            Some((key, read)) => Err(format!("key {key} was deleted, and has its record {read} again")),
            None => Ok(()),
        }
    }
}
