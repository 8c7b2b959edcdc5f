//! Invariant: a pass of the cleaner does what `docs/concepts/compaction.md` says. The files of a replica before a pass are
//! compared with its files afterwards: which segments were cleaned, why each record is gone, what should be gone, and
//! which headers stay. A pass that is abandoned, or that a crash ends, is checked only by `compaction`.

use std::collections::BTreeMap;

use broker::PassStatus;
use storage::Log;

use super::compaction::Config;
use crate::log_contents::{Kind, LogContents, StoredBatch, StoredRecord};

/// The most segments that a pass may merge into one.
const MERGED_MAX: usize = 16;

/// A replica at the beginning of a pass.
pub struct Pass {
    pub status: PassStatus,
    pub config: Config,
    pub first_dirty_offset: i64,
    pub first_segment_base: i64,
    pub start_offset: i64,
    pub truncation_count: u32,
    pub before: LogContents,
}

impl Pass {
    /// Checks a pass that has cleaned `log` below the offset `end`.
    pub fn check(&self, log: &Log, after: &LogContents, end: i64) -> Result<(), String> {
        self.check_range(end)?;
        self.check_merges(after)?;
        let mut newest = BTreeMap::new();
        for record in self.before.visible_records().filter(|record| record.offset < end) {
            newest.insert(record.key, record.offset);
        }
        for batch in &self.before.batches {
            let kept = after.batch_at(batch.base_offset);
            if batch.base_offset >= end {
                check_unchanged(batch, kept, end)?;
            } else if batch.next_offset > log.start_offset().0 {
                self.check_horizon(batch, kept)?;
                self.check_records(batch, kept, &newest, end, log.start_offset().0)?;
            }
        }
        self.check_headers(after)?;
        self.check_producer_headers(log, after)
    }

    /// Checks that retention has waited for the pass, which still runs.
    pub fn check_retention_waits(&self, log: &Log) -> Result<(), String> {
        let base = log.first_segment_base().0;
        if log.truncation_count() == self.truncation_count && base != self.first_segment_base {
            return Err(format!("the segments before offset {base} were deleted during a pass"));
        }
        Ok(())
    }

    /// Checks that the pass was allowed to clean the segments that have offsets below `end`.
    fn check_range(&self, end: i64) -> Result<(), String> {
        if self.status.is_moving {
            return Err("it was cleaned while it moved to another log directory".to_owned());
        }
        let bases = || self.before.segments.iter().map(|segment| segment.base_offset);
        let Some(segments_end) = bases().find(|base| *base >= end) else {
            return Err(format!("the active segment was cleaned up to offset {end}"));
        };
        let high_watermark = self.status.high_watermark.0;
        if segments_end > high_watermark {
            return Err(format!(
                "it was cleaned up to {segments_end}, past the high watermark {high_watermark}"
            ));
        }
        // As in Kafka, the last stable offset is never below the log start offset.
        let open = self.before.first_open_offset().map(|open| open.max(self.start_offset));
        if let Some(open) = open.filter(|open| *open < segments_end) {
            return Err(format!("it was cleaned up to {segments_end}, past the open transaction at {open}"));
        }
        // The clean part is left out. It was old enough at an earlier pass, and the clock may have jumped back since.
        let dirty = self.first_dirty_offset..segments_end;
        for batch in self.before.batches.iter().filter(|batch| dirty.contains(&batch.base_offset)) {
            let age_ms = self.status.expiry_ms - batch.max_timestamp;
            if self.config.min_lag_ms > 0 && age_ms < self.config.min_lag_ms && !batch.records.is_empty() {
                let offset = batch.base_offset;
                return Err(format!(
                    "offset {offset} was cleaned after {age_ms} ms, within min.compaction.lag.ms"
                ));
            }
        }
        Ok(())
    }

    fn check_merges(&self, after: &LogContents) -> Result<(), String> {
        for pair in after.segments.windows(2) {
            let offsets = pair[0].base_offset..pair[1].base_offset;
            let merged = self.before.segments.iter().filter(|segment| offsets.contains(&segment.base_offset));
            let count = merged.clone().count();
            let bytes: usize = merged.map(|segment| segment.bytes).sum();
            if count > MERGED_MAX || count > 1 && bytes > self.config.segment_bytes {
                return Err(format!("{count} segments with {bytes} bytes were merged into {offsets:?}"));
            }
        }
        Ok(())
    }

    /// Whether the pass may remove the batch's tombstones, or the batch if it is a marker.
    fn has_expired(&self, batch: &StoredBatch) -> bool {
        self.status.are_replicas_in_sync
            && batch.delete_horizon_ms.is_some_and(|horizon_ms| horizon_ms <= self.status.expiry_ms)
    }

    fn early_removal(&self, what: &str, offset: i64, batch: &StoredBatch) -> String {
        let reason = match batch.delete_horizon_ms {
            Some(horizon_ms) if horizon_ms <= self.status.expiry_ms => "while a replica was out of sync",
            _ => "before its delete horizon",
        };
        format!("the {what} at offset {offset} was removed {reason}")
    }

    fn check_horizon(&self, batch: &StoredBatch, kept: Option<&StoredBatch>) -> Result<(), String> {
        let offset = batch.base_offset;
        if batch.is_marker() && kept.is_none() && !self.has_expired(batch) {
            return Err(self.early_removal("marker", offset, batch));
        }
        let horizon_ms = kept.and_then(|kept| kept.delete_horizon_ms);
        let Some(horizon_ms) = horizon_ms.filter(|horizon_ms| Some(*horizon_ms) != batch.delete_horizon_ms)
        else {
            return Ok(());
        };
        if batch.kind == (Kind::Marker { ends_batches: true }) {
            return Err(format!(
                "the marker at offset {offset} got a delete horizon before its last batch was gone"
            ));
        }
        if horizon_ms < self.status.expiry_ms.saturating_add(self.config.delete_retention_ms) {
            let after_ms = horizon_ms - self.status.expiry_ms;
            return Err(format!(
                "the delete horizon of offset {offset} is only {after_ms} ms after the pass"
            ));
        }
        Ok(())
    }

    /// `newest` has the offset of each key's last visible record below `end`.
    fn check_records(
        &self,
        batch: &StoredBatch,
        kept: Option<&StoredBatch>,
        newest: &BTreeMap<u8, i64>,
        end: i64,
        log_start: i64,
    ) -> Result<(), String> {
        let kept: &[StoredRecord] = kept.map_or(&[], |kept| &kept.records);
        if let Some(record) = kept.iter().find(|record| !batch.records.contains(record)) {
            return Err(format!("{record:?} was not in the log before the pass"));
        }
        for record in batch.records.iter().filter(|record| record.offset >= log_start) {
            let newer = newest.get(&record.key).filter(|newest| **newest > record.offset);
            let is_expired = record.value.is_none() && record.offset < end && self.has_expired(batch);
            let is_dead = batch.kind == Kind::Aborted || is_expired;
            if kept.contains(record) {
                // A pass knows only the keys of the dirty part.
                let is_replaced = newer.is_some_and(|newer| *newer >= self.first_dirty_offset);
                if is_dead || is_replaced {
                    return Err(format!(
                        "{record:?} of a batch that is {:?} should have been removed",
                        batch.kind
                    ));
                }
            } else if !is_dead && newer.is_none() {
                return Err(match record.value {
                    None => self.early_removal("tombstone", record.offset, batch),
                    Some(_) => format!("{record:?} was removed, and no newer record replaces it"),
                });
            }
        }
        Ok(())
    }

    fn check_headers(&self, after: &LogContents) -> Result<(), String> {
        let mut previous: Option<&StoredBatch> = None;
        for batch in &self.before.batches {
            let offset = batch.base_offset;
            let begins_epoch = previous.is_none_or(|previous| previous.leader_epoch != batch.leader_epoch);
            previous = Some(batch);
            if after.batch_at(offset).is_some() {
                continue;
            }
            if begins_epoch {
                return Err(format!(
                    "the first header of leader epoch {} at {offset} is gone",
                    batch.leader_epoch
                ));
            }
            if after.segments.iter().any(|segment| segment.base_offset == batch.next_offset) {
                return Err(format!("the last header of a segment, at {offset}, is gone"));
            }
        }
        Ok(())
    }

    /// Checks that another replica can learn from the cleaned log what this one remembers of its producers.
    fn check_producer_headers(&self, log: &Log, after: &LogContents) -> Result<(), String> {
        for (id, entry) in log.producers().entries() {
            let mut needed: Vec<i64> = entry.batches().iter().map(|batch| batch.first_offset().0).collect();
            if needed.is_empty() {
                // Only a marker tells the epoch of a producer that has no batch in it.
                let mut own = self.before.batches.iter().filter(|batch| batch.producer_id == id.0);
                let marker = own.rfind(|batch| batch.producer_epoch == entry.epoch.0);
                needed.extend(marker.map(|marker| marker.base_offset));
            }
            let is_gone = |at: &i64| self.before.batch_at(*at).is_some() && after.batch_at(*at).is_none();
            if let Some(offset) = needed.into_iter().find(is_gone) {
                return Err(format!("the header at {offset}, one of the last of producer {id}, is gone"));
            }
        }
        Ok(())
    }
}

fn check_unchanged(batch: &StoredBatch, kept: Option<&StoredBatch>, end: i64) -> Result<(), String> {
    match kept {
        Some(kept) if kept.records == batch.records && kept.delete_horizon_ms == batch.delete_horizon_ms => {
            Ok(())
        }
        _ => Err(format!("a pass that ends at offset {end} has changed {batch:?} to {kept:?}")),
    }
}
