//! Decides which records of each batch the cleaner keeps. The filter must be given all batches of a log in order,
//! starting with the first segment.
//!
//! Removing a tombstone or a marker takes two passes (KIP-534). The first pass finds that no earlier record depends on
//! it any more, and writes a delete horizon into its batch. A later pass removes it once that time has passed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use records::{Batch, Compression, RebuildError, Record, retain};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::KeyMap;
use crate::config::LogConfig;

/// The part of a batch that the cleaner keeps.
pub(crate) enum Kept {
    Nothing,
    Everything,
    Changed(Vec<u8>),
}

/// A producer that has not expired.
pub(crate) struct ActiveProducer {
    pub(crate) epoch: ProducerEpoch,
    /// The offset of the oldest batch that the producer may still retry. `None` if the producer has no batch in this
    /// epoch.
    pub(crate) recent_from: Option<Offset>,
    /// True if none of the producer's remembered batches is committed. A truncation may remove them all, so the header
    /// of its last batch before them has to stay. `recent_from` then follows the batches that the pass maps.
    pub(crate) is_uncommitted: bool,
}

pub(crate) struct Filter {
    pub(crate) config: Arc<LogConfig>,
    pub(crate) start_offset: Offset,
    pub(crate) producers: BTreeMap<ProducerId, ActiveProducer>,
    /// The delete horizon that this pass sets.
    pub(crate) delete_horizon_ms: i64,
    /// Delete horizons up to this time count as expired.
    pub(crate) now_ms: i64,
    /// False if this pass keeps all tombstones and markers.
    pub(crate) removes_expired: bool,
    pub(crate) seen: Seen,
}

/// What the filter has learned from the batches so far.
#[derive(Default)]
pub(crate) struct Seen {
    leader_epoch: Option<LeaderEpoch>,
    /// The number of the next record, counted in the same way as in the key map.
    records: u32,
    /// The producers with a transactional batch since their last marker.
    transactions: BTreeSet<ProducerId>,
    /// The offset of the first batch in the supposedly clean part of the log that has a tombstone but no delete
    /// horizon. Such a batch has never been in the key map of any pass, which shows that the cleaner's checkpoint was
    /// wrong.
    pub(crate) first_missed_offset: Option<Offset>,
}

impl Filter {
    /// Must be called for each dirty batch, in order, before the first call of `apply`.
    pub(crate) fn on_mapped(&mut self, batch: &Batch<'_>) {
        if let Some(producer) = self.producers.get_mut(&batch.producer_id())
            && producer.is_uncommitted
            && !batch.is_control()
        {
            producer.recent_from = Some(batch.base_offset());
        }
    }

    /// Decides what to keep of a batch. `is_last` is true for the last batch of the cleaned segment.
    pub(crate) fn apply(
        &mut self,
        batch: &Batch<'_>,
        map: &KeyMap,
        is_aborted: bool,
        is_last: bool,
    ) -> Result<Kept, RebuildError> {
        if batch.base_offset() >= map.offsets.end {
            return Ok(Kept::Everything);
        }
        let first = self.seen.records;
        let numbers = first..first.saturating_add(batch.record_count().unsigned_abs());
        if map.is_numbered(batch, is_aborted) {
            self.seen.records = numbers.end;
        }
        // Some batches must keep their header even if all their records are removed. A replica that fetches this log
        // needs the headers to learn where each leader epoch begins and which sequence numbers the producers have
        // reached. The last batch of a segment is needed because recovery would treat a gap at the end of the segment
        // as possible data loss.
        let begins_epoch = self.seen.leader_epoch.replace(batch.leader_epoch()) != Some(batch.leader_epoch());
        let needs_header = is_last || begins_epoch || self.has_producer_state(batch);
        if batch.is_control() {
            return self.filter_marker(batch, needs_header);
        }
        if batch.is_transactional() {
            self.seen.transactions.insert(batch.producer_id());
        }
        let kept = if is_aborted { Kept::Nothing } else { self.filter_committed(batch, numbers, map)? };
        match kept {
            Kept::Nothing if needs_header && batch.record_count() == 0 => Ok(Kept::Everything),
            Kept::Nothing if needs_header => self.encode(batch, &[], None),
            kept => Ok(kept),
        }
    }

    fn has_producer_state(&self, batch: &Batch<'_>) -> bool {
        self.producers.get(&batch.producer_id()).is_some_and(|producer| match producer.recent_from {
            Some(from) => !batch.is_control() && batch.last_offset() >= from,
            None => batch.is_control() && batch.producer_epoch() == producer.epoch,
        })
    }

    fn filter_marker(&mut self, batch: &Batch<'_>, is_needed: bool) -> Result<Kept, RebuildError> {
        // Kafka's cleaner can leave behind control batches that contain no record. Such a batch does not end a
        // transaction.
        let is_empty = batch.record_count() == 0;
        let ends_batches = !is_empty && self.seen.transactions.remove(&batch.producer_id());
        if ends_batches || is_needed || !batch.is_transactional() {
            return Ok(Kept::Everything);
        }
        if is_empty || self.is_expired(batch) {
            return Ok(Kept::Nothing);
        }
        if batch.delete_horizon_ms().is_some() {
            return Ok(Kept::Everything);
        }
        let data = batch.data(self.config.decompressed_bytes_max)?;
        let records = batch.records(&data).collect::<Result<Vec<_>, _>>()?;
        self.encode(batch, &records, Some(self.delete_horizon_ms))
    }

    fn filter_committed(
        &mut self,
        batch: &Batch<'_>,
        numbers: Range<u32>,
        map: &KeyMap,
    ) -> Result<Kept, RebuildError> {
        let is_mapped = batch.base_offset() >= map.offsets.start && batch.last_offset() < map.offsets.end;
        if is_mapped && batch.base_offset() >= self.start_offset {
            if !numbers.clone().any(|number| map.is_newest(number)) {
                return Ok(Kept::Nothing);
            }
            if numbers.clone().all(|number| map.is_newest(number) && !map.is_tombstone(number)) {
                return Ok(Kept::Everything);
            }
        }
        self.filter_records(batch, numbers, map)
    }

    fn filter_records(
        &mut self,
        batch: &Batch<'_>,
        numbers: Range<u32>,
        map: &KeyMap,
    ) -> Result<Kept, RebuildError> {
        let data = batch.data(self.config.decompressed_bytes_max)?;
        let is_expired = self.is_expired(batch);
        let mut kept = Vec::with_capacity(numbers.len().min(1024));
        for (record, number) in batch.records(&data).zip(numbers.clone()) {
            let record = record?;
            let is_newest = match record.offset < map.offsets.start {
                true => record.key.is_some_and(|key| !map.contains(key)),
                false => map.is_newest(number),
            };
            let is_deleted = record.offset < self.start_offset || is_expired && record.value.is_none();
            let is_unmapped = record.offset >= map.offsets.end;
            if is_unmapped || is_newest && !is_deleted {
                kept.push(record);
            }
        }
        if kept.is_empty() {
            return Ok(Kept::Nothing);
        }
        let mut horizon = batch.delete_horizon_ms();
        if horizon.is_none() && kept.iter().any(|record| record.value.is_none()) {
            if batch.last_offset() < map.offsets.start {
                self.seen.first_missed_offset.get_or_insert(batch.base_offset());
            } else if batch.last_offset() < map.offsets.end {
                horizon = Some(self.delete_horizon_ms);
            }
        }
        if kept.len() == numbers.len() && horizon == batch.delete_horizon_ms() {
            return Ok(Kept::Everything);
        }
        self.encode(batch, &kept, horizon)
    }

    fn is_expired(&self, batch: &Batch<'_>) -> bool {
        self.removes_expired && batch.delete_horizon_ms().is_some_and(|horizon| horizon <= self.now_ms)
    }

    fn encode(
        &self,
        batch: &Batch<'_>,
        records: &[Record<'_>],
        delete_horizon_ms: Option<i64>,
    ) -> Result<Kept, RebuildError> {
        let codec = batch.codec().unwrap_or_default();
        let of_topic = self.config.compression.filter(|compression| compression.codec() == codec);
        let compression = of_topic.unwrap_or(Compression::new(codec));
        Ok(Kept::Changed(retain(batch, records, compression, delete_horizon_ms)?))
    }
}
