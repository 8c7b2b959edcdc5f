//! Brings the copy of one partition up to date, from where the last backup ends.
//!
//! A copy is begun again from the log start if it cannot be continued safely: retention has overtaken it, or the
//! cleaner has removed records that it has not seen, and that were old enough to include a tombstone or a marker.

use std::ops::Range;

use futures_util::{StreamExt, TryStreamExt, stream};
use records::{Batch, Batches};

use super::Settings;
use super::cut::{Cut, PartitionCut};
use super::packer::Packer;
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::manifest::{Extent, LogCopy, PartitionBackup};
use crate::repository::Repository;
use crate::source::{Fetched, Location, Source};

/// This many small extents in a row are written again as one, so that a manifest stays small.
const MERGE_COUNT: usize = 16;
/// The default of `delete.retention.ms`. A copy that takes longer can miss a tombstone, as any consumer can.
const DRAFT_AGE_MAX_MS: i64 = 86_400_000;
const UNFINISHED: &str = "the copy has not reached the end of the log yet";
/// The first attempt continues the last backup, and the second begins at the pin. Later ones do without the pin.
const PINNED_ATTEMPTS: u32 = 2;
const RESTARTS_MAX: u32 = 5;
const STALL_TIMEOUT_MS: i64 = 30_000;
const STALL_BACKOFF_MS: i64 = 20;

pub struct Copier<'a, S, B> {
    pub repository: &'a Repository<B>,
    pub source: &'a S,
    pub settings: &'a Settings,
    pub packer: Packer<'a>,
    /// The time of the backup.
    pub time_ms: i64,
    /// After this monotonic time, each partition copies only a little. The next backup continues from there.
    pub deadline_ms: i64,
    pub cut: Option<&'a Cut>,
}

/// A copy while it grows. The packer has its batches from the last extent to `offset`.
struct Progress {
    copy: LogCopy,
    offset: i64,
    last_epoch: i32,
    /// False if the copy continues one that was finished earlier.
    may_have_gaps: bool,
    /// During these wall times, the cleaner cannot have removed a tombstone or a marker after the end of such a copy.
    harmless_gaps_ms: Range<i64>,
}

enum Ending {
    CaughtUp,
    OutOfTime,
    /// The copy has to begin again at the log start.
    Restart,
    /// The cluster has lost records that the last backup has.
    KeepsBase,
}

impl<S: Source, B: Bucket> Copier<'_, S, B> {
    pub async fn copy(&mut self, location: &Location, base: &PartitionBackup) -> Result<PartitionBackup> {
        let copied = self.try_copy(location, base).await;
        self.packer.discard();
        copied
    }

    fn cut_of(&self, location: &Location) -> Option<PartitionCut> {
        self.cut?.get(&location.id).copied()
    }

    async fn try_copy(&mut self, location: &Location, base: &PartitionBackup) -> Result<PartitionBackup> {
        if location.leader < 0 {
            return Err(Error::Cluster("the partition has no leader".to_owned()));
        }
        // The other nodes would end the round, and all that this node has copied would be lost.
        if self.source.monotonic_ms() >= self.deadline_ms + self.settings.overtime_ms() {
            return Ok(PartitionBackup { problem: Some(UNFINISHED.to_owned()), ..base.clone() });
        }
        let mut continued = self.continuation(location, base);
        let has_gone_back = match &mut continued {
            Some(progress) => self.retry_lost(location, progress).await,
            None => false,
        };
        let mut kept = Some(&base.copy);
        for attempt in 0..RESTARTS_MAX {
            let mut log = self.source.offsets(location).await?;
            let mut target = log.end;
            if let Some(cut) = self.cut_of(location) {
                target = target.min(cut.end.offset);
                if attempt < PINNED_ATTEMPTS {
                    log.start = log.start.min(cut.start_offset);
                }
            }
            let usable = continued
                .take()
                .filter(|progress| progress.offset >= log.start && progress.copy.consistent_from <= log.end);
            let mut progress = usable.unwrap_or_else(|| {
                let copy = LogCopy { start_offset: log.start, begun_ms: self.time_ms, ..LogCopy::default() };
                Progress::after(copy, true)
            });
            // A fetch reports an earlier start if an earlier pin is left.
            progress.copy.start_offset = progress.copy.start_offset.max(log.start);
            if !progress.may_have_gaps && merges_from_bucket(location) {
                self.merge_from_bucket(&mut progress).await;
            }
            // A merge is finished in any case, or a slow backup would lose ground.
            let floor = if progress.may_have_gaps || has_gone_back { 0 } else { base.copy.end_offset() };
            match self.extend(location, &mut progress, floor..target, kept).await? {
                Ending::Restart => self.packer.discard(),
                Ending::KeepsBase => {
                    self.packer.discard();
                    continued = kept.take().map(|copy| Progress::after(copy.clone(), false));
                }
                ending => return Ok(self.finish(location, progress, ending, base)),
            }
        }
        Err(Error::Cluster("retention deletes its records faster than they can be copied".to_owned()))
    }

    /// What remains of the last backup. `None` if the copy begins at the log start.
    fn continuation(&self, location: &Location, base: &PartitionBackup) -> Option<Progress> {
        // A copy that a wrong clock has dated far ahead has an unknown age, and counts as old.
        let age_ms = |copy: &LogCopy, now_ms: i64| now_ms.saturating_sub(copy.begun_ms).saturating_abs();
        if let Some(draft) = &base.draft {
            let is_old = age_ms(draft, self.source.wall_ms()) > DRAFT_AGE_MAX_MS;
            let is_useless = draft.extents.is_empty() || location.is_compacted && is_old;
            return (!is_useless).then(|| Progress::after(draft.clone(), true));
        }
        let mut copy = base.copy.clone();
        // The bucket would keep every old value of a compacted topic, also those that a tombstone was meant to erase.
        let bytes_max = copy.first_bytes.map_or(u64::MAX, |first| first.saturating_mul(2));
        let has_doubled = copy.bytes() > bytes_max.max(self.settings.small_extent_bytes());
        let is_old = age_ms(&copy, self.time_ms) > self.settings.retention_ms;
        if location.is_compacted && (has_doubled || is_old) {
            return None;
        }
        if !merges_from_bucket(location) {
            copy.extents.truncate(first_to_merge(&copy.extents, self.settings.small_extent_bytes()));
        }
        let mut progress = Progress::after(copy, false);
        if location.is_compacted
            && let Some(as_of_ms) = base.as_of_ms
        {
            // All later records were committed after `as_of_ms`. Half of the time is left for clocks that differ.
            let safe_ms = base.delete_retention_ms.min(location.delete_retention_ms) / 2;
            progress.harmless_gaps_ms = as_of_ms..as_of_ms.saturating_add(safe_ms);
        }
        (!progress.copy.extents.is_empty()).then_some(progress)
    }

    /// Goes back to the first lost records that are repaired or discarded by now. Returns false if there are none.
    async fn retry_lost(&self, location: &Location, progress: &mut Progress) -> bool {
        for offsets in Vec::from_iter(progress.copy.lost()) {
            if let Ok(Fetched::Batches { .. }) = self.source.fetch(location, offsets.start, -1, true).await {
                let mut copy = std::mem::take(&mut progress.copy);
                copy.extents.retain(|extent| extent.end_offset < offsets.end);
                *progress = Progress::after(copy, progress.may_have_gaps);
                return true;
            }
        }
        false
    }

    /// Moves the last small extents into the packer. A later backup does that if time is short or a read fails.
    async fn merge_from_bucket(&mut self, progress: &mut Progress) {
        if self.source.monotonic_ms() >= self.deadline_ms - self.settings.interval_ms / 2 {
            return;
        }
        let extents = &mut progress.copy.extents;
        let first = first_to_merge(extents, self.settings.small_extent_bytes());
        let reads = stream::iter(&extents[first..]).map(|extent| self.repository.batches(extent));
        let Ok(pieces) = reads.buffered(MERGE_COUNT).try_collect::<Vec<_>>().await else { return };
        for (old, bytes) in extents.split_off(first).into_iter().zip(pieces) {
            self.packer.append(&bytes);
            if self.packer.is_full() {
                extents.extend(self.packer.end_extent(old.end_offset, old.last_epoch));
                self.packer.end_object().await;
            }
        }
    }

    /// Fetches up to `target`, or until the deadline if `floor` is reached. It gives up no records that `kept` has.
    async fn extend(
        &mut self,
        location: &Location,
        progress: &mut Progress,
        Range { start: floor, end: target }: Range<i64>,
        kept: Option<&LogCopy>,
    ) -> Result<Ending> {
        let mut stalls_at_ms = self.source.monotonic_ms() + STALL_TIMEOUT_MS;
        let mut fetched_bytes = 0;
        let cut = self.cut_of(location);
        loop {
            let offset = progress.offset;
            let waits = offset < target.max(progress.copy.consistent_from);
            let fetched = self.source.fetch(location, offset, progress.last_epoch, waits).await?;
            // A copy that is long enough may still have diverged. Only a real response rules that out.
            let is_confirmed = !matches!(fetched, Fetched::Throttled);
            match fetched {
                Fetched::Throttled => {}
                Fetched::OutOfRange => return Ok(Ending::Restart),
                Fetched::Lost { end_offset } => {
                    let has_offset = |copy: &LogCopy| {
                        (copy.start_offset..copy.end_offset()).contains(&offset)
                            && !copy.lost().any(|lost| lost.contains(&offset))
                    };
                    if kept.is_some_and(has_offset) {
                        return Ok(Ending::KeepsBase);
                    }
                    progress.copy.extents.extend(self.packer.end_extent(offset, progress.last_epoch));
                    let last_epoch = progress.copy.extents.last().map_or(0, |extent| extent.last_epoch);
                    progress.copy.extents.push(Extent::lost(end_offset, last_epoch));
                    progress.offset = end_offset;
                    // The lost batches may have begun another epoch.
                    progress.last_epoch = -1;
                }
                Fetched::Diverged { epoch, end_offset } => {
                    tracing::warn!(
                        "{}-{} has lost its records from offset {end_offset} on. Only earlier backups still have them",
                        location.topic,
                        location.id.0.partition
                    );
                    self.packer.discard();
                    if !progress.truncate(epoch, end_offset) {
                        return Ok(Ending::Restart);
                    }
                    continue;
                }
                Fetched::Batches { bytes, log_start_offset, last_stable_offset, high_watermark } => {
                    fetched_bytes += bytes.len() as u64;
                    progress.follow_start(log_start_offset, cut);
                    let replaced_below = match cut {
                        // The cleaner has used only records whose transactions had ended at the cut.
                        Some(cut) if last_stable_offset <= cut.last_stable_offset => {
                            cut.end.offset.min(high_watermark)
                        }
                        _ => high_watermark,
                    };
                    if !self.append(progress, &bytes, cut, replaced_below).await? {
                        return Ok(Ending::Restart);
                    }
                }
            }
            let now_ms = self.source.monotonic_ms();
            if is_confirmed && progress.offset >= target.max(progress.copy.consistent_from) {
                return Ok(Ending::CaughtUp);
            } else if progress.offset > offset {
                // A fetch reads only one segment. With one fetch for each backup, a copy of even a small compacted
                // partition could stay behind the cleaner forever.
                let is_small = fetched_bytes < self.settings.small_extent_bytes();
                let overtime_ms = if is_small { self.settings.overtime_ms() } else { 0 };
                if now_ms >= self.deadline_ms + overtime_ms && progress.offset >= floor {
                    return Ok(Ending::OutOfTime);
                }
                stalls_at_ms = now_ms + STALL_TIMEOUT_MS;
            } else if now_ms >= stalls_at_ms.min(self.deadline_ms + self.settings.grace_ms()) {
                return Err(Error::Cluster(format!("its leader returns no records at offset {offset}")));
            } else {
                self.source.sleep(STALL_BACKOFF_MS).await;
            }
        }
    }

    /// Returns false if the batches cannot continue the copy. What the cleaner has removed from them is replaced by
    /// records below `replaced_below`.
    async fn append(
        &mut self,
        progress: &mut Progress,
        bytes: &[u8],
        cut: Option<PartitionCut>,
        replaced_below: i64,
    ) -> Result<bool> {
        for batch in Batches::new(bytes) {
            if cut.is_some_and(|cut| progress.offset >= cut.end.offset.max(progress.copy.consistent_from)) {
                break;
            }
            let batch = batch.and_then(|batch| batch.verify_crc().map(|()| batch));
            let offset = progress.offset;
            let batch = batch.map_err(|error| {
                Error::Cluster(format!("the batch at offset {offset} is damaged: {error}"))
            })?;
            // Only the first batch of a log may begin before the requested offset.
            if batch.next_offset().0 <= offset || batch.base_offset().0 < offset && progress.last_epoch >= 0 {
                return Ok(false);
            }
            if has_gap(&batch, offset) {
                if !progress.may_have_gaps && !progress.harmless_gaps_ms.contains(&self.source.wall_ms()) {
                    return Ok(false);
                }
                progress.copy.consistent_from = progress.copy.consistent_from.max(replaced_below);
            }
            self.packer.append(batch.bytes());
            progress.offset = batch.next_offset().0;
            progress.last_epoch = batch.leader_epoch().0;
            if self.packer.is_full() {
                progress.copy.extents.extend(self.packer.end_extent(progress.offset, progress.last_epoch));
                self.packer.end_object().await;
            }
        }
        Ok(true)
    }

    fn finish(
        &mut self,
        location: &Location,
        progress: Progress,
        ending: Ending,
        base: &PartitionBackup,
    ) -> PartitionBackup {
        let mut copy = progress.copy;
        copy.extents.extend(self.packer.end_extent(progress.offset, progress.last_epoch));
        copy.extents.retain(|extent| extent.end_offset > copy.start_offset);
        if matches!(ending, Ending::CaughtUp) {
            let bytes = copy.bytes();
            copy.first_bytes.get_or_insert(bytes);
            let problem = copy.lost().next().map(|lost| {
                format!(
                    "it lacks the offsets {} to {}, which are damaged on all replicas. A restore needs --skip-damaged",
                    lost.start,
                    lost.end - 1
                )
            });
            return PartitionBackup {
                copy,
                as_of_ms: Some(self.time_ms),
                delete_retention_ms: location.delete_retention_ms,
                draft: None,
                problem,
            };
        }
        let problem = Some(UNFINISHED.to_owned());
        if copy.is_consistent() && copy.end_offset() >= base.copy.end_offset() {
            return PartitionBackup { copy, draft: None, problem, ..*base };
        }
        PartitionBackup { copy: base.copy.clone(), draft: Some(copy), problem, ..*base }
    }
}

impl Progress {
    fn after(copy: LogCopy, may_have_gaps: bool) -> Progress {
        let last_epoch = copy.extents.last().map_or(-1, |extent| extent.last_epoch);
        Progress { offset: copy.end_offset(), last_epoch, copy, may_have_gaps, harmless_gaps_ms: 0..0 }
    }

    /// Keeps what was deleted after the cut, if the leader still had the last record of the copy to compare it.
    fn follow_start(&mut self, log_start_offset: i64, cut: Option<PartitionCut>) {
        let start = match cut {
            Some(cut) if self.offset > log_start_offset => log_start_offset.min(cut.start_offset),
            _ => log_start_offset,
        };
        self.copy.start_offset = self.copy.start_offset.max(start);
    }

    /// Drops what the leader does not have. Returns false if the rest is of no use.
    fn truncate(&mut self, epoch: i32, end_offset: i64) -> bool {
        let before = self.offset;
        let mut copy = std::mem::take(&mut self.copy);
        copy.extents.retain(|extent| extent.end_offset <= end_offset && extent.last_epoch <= epoch);
        *self = Progress::after(copy, self.may_have_gaps);
        !self.copy.extents.is_empty() && self.copy.is_consistent() && self.offset < before
    }
}

/// A merge from the log needs no requests to the bucket. But the cleaner may have changed old batches, and those of a
/// tiered log may be in a store that is down.
fn merges_from_bucket(location: &Location) -> bool {
    location.is_compacted || location.is_tiered
}

/// Whether the cleaner has removed records of the batch, or between `offset` and the batch.
fn has_gap(batch: &Batch<'_>, offset: i64) -> bool {
    batch.base_offset().0 > offset || batch.record_count() <= batch.last_offset_delta()
}

/// The index from which the extents are merged, or their number. An extent is merged only into one of at least four
/// times its size, so each byte is written only a few times.
fn first_to_merge(extents: &[Extent], small_bytes: u64) -> usize {
    let mut first = extents.len();
    let mut bytes = 0;
    let is_small = |extent: &Extent| extent.size < small_bytes && !extent.is_lost();
    for (index, extent) in extents.iter().enumerate().rev().take_while(|(_, extent)| is_small(extent)) {
        bytes += extent.size;
        if extents.len() - index >= MERGE_COUNT && extent.size * 4 <= bytes {
            first = index;
        }
    }
    first
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::ObjectId;

    #[test]
    fn a_slow_partition_keeps_few_extents_and_is_written_few_times() {
        let extent =
            |size| Extent { object: ObjectId(0, 0), position: 0, size, end_offset: 0, last_epoch: 0 };
        let mut extents: Vec<Extent> = Vec::new();
        let mut written = 0;
        // A year of backups, five minutes apart.
        let backups = 105_000;
        for _ in 0..backups {
            let merged = extents.split_off(first_to_merge(&extents, 2 << 20));
            let size = merged.iter().map(|extent| extent.size).sum::<u64>() + 1000;
            written += size;
            extents.push(extent(size));
            assert!(extents.len() < 80, "{}", extents.len());
        }
        assert!(written < 7 * backups * 1000, "{written}");
    }
}
