//! Invariant: compaction does not change the outcome of a transaction, on any replica. An aborted record never becomes
//! visible, a committed one stays until a later committed one replaces it, and in the end no transaction is open. This
//! holds although markers expire and replicas are away for longer than `delete.retention.ms`.
//!
//! The value of a transactional record is the number of its transaction. Records below `unprotected` are not checked
//! (see `compaction::Expiry`).

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::fetch_response::AbortedTransaction;
use records::Batches;

use crate::log_contents::{Kind, LogContents, StoredRecord, decode_batch};

/// What the transactional producer of the compacted topic has been told.
#[derive(Default)]
pub struct Outcomes {
    /// Whether the open transaction is going to commit. `None` unless the producer has written a record and has not yet
    /// asked to end its transaction.
    pub open_commits: Option<bool>,
    /// Whether the transactions that begin before this time commit.
    pub forced_result: Option<(bool, u64)>,
    pub asked_to_commit: BTreeSet<u32>,
    /// For each key, the offset of the newest record whose commit was acknowledged.
    pub committed: BTreeMap<u8, i64>,
}

impl Outcomes {
    fn check_visible(&self, records: &[StoredRecord], unprotected: i64) -> Result<(), String> {
        let is_aborted = |record: &&StoredRecord| {
            record.offset >= unprotected
                && record.value.is_none_or(|number| !self.asked_to_commit.contains(&number))
        };
        match records.iter().find(is_aborted) {
            Some(record) => Err(format!("{record:?} of an aborted transaction is visible")),
            None => Ok(()),
        }
    }

    /// Checks the records of a `read_committed` fetch, which it filters as a consumer does.
    pub fn check_fetched(
        &self,
        bytes: &[u8],
        aborted: &[AbortedTransaction],
        unprotected: i64,
    ) -> Result<(), String> {
        let mut aborted = aborted.to_vec();
        for batch in Batches::new(bytes).flatten().filter(|batch| batch.is_transactional()) {
            let (batch, outcome) = decode_batch(&batch)?;
            let has_begun = |one: &AbortedTransaction| {
                one.producer_id == batch.producer_id && one.first_offset < batch.next_offset
            };
            if outcome == Some(Kind::Aborted) {
                aborted.retain(|one| !has_begun(one));
            } else if !aborted.iter().any(has_begun) {
                self.check_visible(&batch.records, unprotected)?;
            }
        }
        Ok(())
    }

    pub fn check_log(&self, log: &LogContents, unprotected: i64) -> Result<(), String> {
        let mut committed = log.batches.iter().filter(|batch| batch.kind == Kind::Committed);
        committed.try_for_each(|batch| self.check_visible(&batch.records, unprotected))
    }

    /// Checks the log of an in-sync replica at the end of the run. Retention has deleted the offsets below `log_start`.
    pub fn check_end(&self, log: &LogContents, log_start: i64, unprotected: i64) -> Result<(), String> {
        let from = log_start.max(unprotected);
        if let Some(open) = log.first_open_offset().filter(|open| *open >= from) {
            return Err(format!("the transaction at offset {open} is still open at the end"));
        }
        for (key, offset) in self.committed.iter().filter(|(_, offset)| **offset >= from) {
            if !log.visible_records().any(|record| record.key == *key && record.offset >= *offset) {
                return Err(format!("key {key} has lost the record that was committed at offset {offset}"));
            }
        }
        Ok(())
    }
}
