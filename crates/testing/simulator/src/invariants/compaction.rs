//! Invariant: compaction removes only the records that it is allowed to remove. The newest record of every key
//! survives, no reader gets an older record after a newer one, and a deleted key does not come back, even on a replica
//! that was away for longer than `delete.retention.ms`. `Expiry` has the two exceptions.
//!
//! One idempotent producer writes all records with the keys below `KEYS`, so its sequence numbers define their order.
//! They must survive every fault, so the topic has `flush.messages=1` in runs where disks can lose unsynced data. With
//! `compact,delete` any of them may be gone, and only `cleaner_passes` checks what the cleaner removes.

use std::collections::BTreeMap;

use broker::PassStatus;
use platform::Random;
use records::Batch;
use types::{ProducerId, TopicIdPartition};

use super::cleaner_passes::Pass;
use super::cleaner_rate;
use super::compacted_transactions::Outcomes;
use crate::log_contents::LogContents;
use crate::replicas::PartitionState;
use crate::world::MachineIndex;

pub const TOPIC: &str = "compacted";
pub const KEYS: u64 = 40;
/// A producer id so high that no node ever assigns it during a run.
pub const PRODUCER: ProducerId = ProducerId(1 << 40);
/// `retention.ms`. It has an effect only with `compact,delete`.
pub const RETENTION_MS: i64 = 3000;

/// The configuration of the compacted topic.
#[derive(Clone, Copy, Debug, Default)]
pub struct Config {
    /// True for `cleanup.policy=compact,delete`.
    pub deletes: bool,
    pub segment_bytes: usize,
    pub segment_ms: Option<i64>,
    pub index_interval_bytes: usize,
    pub dirty_ratio: f64,
    pub min_lag_ms: i64,
    pub max_lag_ms: i64,
    pub delete_retention_ms: i64,
}

impl Config {
    pub fn draw(random: &mut Random) -> Config {
        let mut config = Config {
            segment_ms: None,
            deletes: random.one_in(6),
            segment_bytes: [600, 1500, 4000][random.below(3) as usize],
            index_interval_bytes: [100, 4096][random.below(2) as usize],
            dirty_ratio: [0.1, 0.5][random.below(2) as usize],
            min_lag_ms: [0, 0, 500][random.below(3) as usize],
            max_lag_ms: [1500, i64::MAX][random.below(2) as usize],
            delete_retention_ms: [0, 0, 300, 1000, i64::MAX][random.below(5) as usize],
        };
        // With a segment for nearly each batch, more than 16 of them fit into a merged one.
        if config.segment_bytes == 4000 && random.one_in(2) {
            config.segment_ms = Some(30);
        }
        config
    }
}

/// A place in the log: for transactions the offset of a marker, and for tombstones a sequence number of `PRODUCER`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Position {
    pub offset: i64,
    sequence: usize,
}

impl Position {
    /// The position after the last marker and the last batch of `PRODUCER` below an offset.
    fn in_log(log: &LogContents, below: i64) -> Position {
        let mut position = Position::default();
        for batch in log.batches.iter().take_while(|batch| batch.base_offset < below) {
            if batch.is_marker() {
                position.offset = batch.base_offset;
            } else if batch.producer_id == PRODUCER.0 {
                position.sequence = batch.last_sequence as usize + 1;
            }
        }
        position
    }

    fn raise(&mut self, to: Position) {
        self.offset = self.offset.max(to.offset);
        self.sequence = self.sequence.max(to.sequence);
    }
}

/// Which tombstones and markers a replica may have missed. The cleaner waits only for the replicas that its node knows
/// to be out of sync. So it cannot wait for a replica that is assigned later and brings older records along, from an
/// earlier assignment or from another leader. Nor can a node wait whose metadata is out of date.
#[derive(Default)]
pub struct Expiry {
    /// Tombstones and markers below this position may have expired on some replica.
    allowed: Position,
    /// Tombstones and markers below this position may have expired before every replica had them.
    pub unprotected: Position,
}

/// The records that have been produced to the simulation's compacted topic.
#[derive(Default)]
pub struct History {
    pub partition: Option<TopicIdPartition>,
    pub config: Config,
    pub expiry: Expiry,
    pub transactions: Outcomes,
    /// The pass over the topic that each machine has begun last.
    pub passes: BTreeMap<MachineIndex, Pass>,
    /// The step that each shard has begun last, over any log. The key is the machine and the actor.
    pub steps: BTreeMap<(MachineIndex, usize), cleaner_rate::Step>,
    /// When a client last sent a batch to the topic.
    pub written_at: u64,
    /// Since when the cleaner has had settings that do not slow it down.
    pub unthrottled_since: Option<u64>,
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

    /// Notes that a pass has begun. `log` is `None` if its files cannot be read. `newest` is the partition's state in the
    /// newest image.
    pub fn on_pass(
        &mut self,
        status: &PassStatus,
        log: Option<&LogContents>,
        newest: Option<&PartitionState>,
    ) {
        if !status.are_replicas_in_sync {
            return;
        }
        let position = match log {
            Some(log) => Position::in_log(log, status.high_watermark.0),
            None => Position { offset: status.high_watermark.0, sequence: self.records.len() },
        };
        self.expiry.allowed.raise(position);
        let is_outdated = newest.is_some_and(|newest| {
            newest.partition_epoch > status.partition_epoch && newest.in_sync.len() < newest.replicas.len()
        });
        if is_outdated {
            self.expiry.unprotected.raise(position);
        }
    }

    /// Notes a change of a partition's replicas.
    pub fn reassigned(&mut self, id: &TopicIdPartition, before: &PartitionState, after: &PartitionState) {
        let adds_replica = after.replicas.iter().any(|machine| !before.replicas.contains(machine));
        if self.partition == Some(*id) && adds_replica {
            self.expiry.unprotected.raise(self.expiry.allowed);
        }
    }

    /// Checks the next batch read from the compacted log against the records that were produced.
    pub fn check_batch(&self, scan: &mut Scan, batch: &Batch<'_>) -> Result<(), String> {
        batch.verify_crc().map_err(|error| error.to_string())?;
        if batch.producer_id() != PRODUCER || self.config.deletes {
            return Ok(());
        }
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
        let tombstones_expire = self.config.delete_retention_ms < i64::MAX;
        for ((key, value), missing) in skipped.iter().zip(scan.next_sequence..) {
            if self.newest[key] == missing && (value.is_some() || !tombstones_expire) {
                return Err(format!("record {missing}, the newest of key {key}, is missing"));
            }
        }
        (scan.next_sequence, scan.removed) = (sequence, scan.removed + skipped.len());
        Ok(())
    }

    /// Checks that no record has outlived its tombstone. The log must not have changed during the scan.
    pub fn check_deleted_keys(&self, scan: &Scan) -> Result<(), String> {
        for (key, read) in &scan.newest {
            let protected_from = self.expiry.unprotected.sequence.max(read + 1);
            if (protected_from..scan.next_sequence).contains(&self.newest[key]) {
                return Err(format!("key {key} was deleted, and has its record {read} again"));
            }
        }
        Ok(())
    }
}
