//! Follows the transactions of a segment, and compares its abort markers with the entries of its transaction index.
//!
//! An entry is judged only by what the batches prove. Compaction, deletion and discarded damage remove the beginning
//! or the marker of a transaction, so only the batches after the last gap prove that a transaction is open.

use std::collections::BTreeMap;

use records::Batch;
use records::control::ControlType;
use types::{Offset, ProducerId};

use super::AbortedTransaction;

#[derive(Debug, Default)]
pub(crate) struct AbortCheck {
    /// The entries whose markers are yet to come, by the offsets of these.
    listed: BTreeMap<Offset, AbortedTransaction>,
    /// The entries for earlier segments. Releases up to 0.4 left them here when they split a segment of an old format.
    pub(crate) inherited: Vec<AbortedTransaction>,
    /// The first offset of each open transaction.
    open: BTreeMap<ProducerId, Offset>,
    /// The lowest offset at which a producer's transaction can have begun, and that for all other producers.
    earliest: BTreeMap<ProducerId, Offset>,
    earliest_of_others: Offset,
    /// The first offset of each open transaction that is neither deleted nor before a gap.
    proven: BTreeMap<ProducerId, Offset>,
    log_start: Offset,
    next_offset: Offset,
    has_wrong_entry: bool,
}

impl AbortCheck {
    /// `open` has the transactions that are open at `base`, if they are known.
    pub(crate) fn new(
        base: Offset,
        log_start: Offset,
        open: Option<BTreeMap<ProducerId, Offset>>,
    ) -> AbortCheck {
        let mut proven = open.clone().unwrap_or_default();
        proven.retain(|_, first| *first >= log_start);
        AbortCheck {
            earliest_of_others: if open.is_some() { base } else { Offset::ZERO },
            earliest: open.clone().unwrap_or_default(),
            open: open.unwrap_or_default(),
            proven,
            log_start,
            next_offset: base,
            ..AbortCheck::default()
        }
    }

    /// Takes the content of the index.
    pub(crate) fn list(&mut self, index: &[u8]) {
        for entry in AbortedTransaction::decode_each(index) {
            match entry {
                Some(entry) if entry.last_offset < self.next_offset => self.inherited.push(entry),
                Some(entry) => drop(self.listed.insert(entry.last_offset, entry)),
                None => self.has_wrong_entry = true,
            }
        }
    }

    /// Whether the batches so far contradict the index. After the last one, `is_complete` tells that too.
    pub(crate) fn has_wrong_entry(&self) -> bool {
        self.has_wrong_entry
    }

    pub(crate) fn is_complete(&self) -> bool {
        !self.has_wrong_entry && self.listed.is_empty()
    }

    /// Returns the right entry for an abort marker.
    pub(crate) fn on_batch(&mut self, batch: &Batch<'_>) -> Option<AbortedTransaction> {
        if batch.base_offset() > self.next_offset {
            self.proven.clear();
        }
        self.next_offset = batch.next_offset();
        let producer_id = batch.producer_id();
        if !batch.is_control() {
            if batch.is_transactional() {
                self.open.entry(producer_id).or_insert(batch.base_offset());
                if batch.base_offset() >= self.log_start {
                    self.proven.entry(producer_id).or_insert(batch.base_offset());
                }
            }
            return None;
        }
        let last_offset = batch.last_offset();
        let first_offset = self.open.remove(&producer_id);
        let latest = self.proven.remove(&producer_id);
        let earliest = self.earliest.insert(producer_id, self.next_offset).unwrap_or(self.earliest_of_others);
        let listed = self.listed.remove(&last_offset);
        match control_type(batch) {
            Some(ControlType::Abort) => {}
            // The cleaner has emptied the marker, after all records of its transaction.
            None => return listed,
            Some(_) => {
                self.has_wrong_entry |= listed.is_some();
                return None;
            }
        }
        let stable_max = self.proven.values().min().copied().unwrap_or(self.next_offset);
        let is_right = |entry: &AbortedTransaction| {
            entry.producer_id == producer_id
                && (earliest..=latest.unwrap_or(last_offset)).contains(&entry.first_offset)
                && entry.last_stable_offset <= stable_max
        };
        if listed.as_ref().is_some_and(is_right) {
            return listed;
        }
        self.has_wrong_entry |= listed.is_some() || latest.is_some();
        let last_stable_offset = self.open.values().min().copied().unwrap_or(self.next_offset);
        Some(AbortedTransaction { producer_id, first_offset: first_offset?, last_offset, last_stable_offset })
    }
}

fn control_type(marker: &Batch<'_>) -> Option<ControlType> {
    let key = marker.records(marker.payload()).next()?.ok()?.key?;
    ControlType::from_key(key).ok()
}
