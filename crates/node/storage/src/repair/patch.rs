//! Collects the batches of other replicas for ranges of offsets. It takes only intact batches of this log's history.

use std::io::IoSlice;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use platform::File;
use records::{Batch, Batches};
use types::{LeaderEpoch, Offset};

use crate::error::{AtPath, Result};
use crate::leader_epochs::LeaderEpochs;
use crate::segment::is_cleaned;

/// What a response has brought.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatchProgress {
    /// No usable batch at the wanted offset.
    Nothing,
    More,
    Filled,
    /// The copy is complete, but the cleaner or a loss has made it differ from the damaged batches. It is dropped.
    Differs,
}

/// A range of offsets to fetch, within one segment.
#[derive(Debug)]
pub(crate) struct Gap {
    pub(crate) offsets: Range<Offset>,
    /// The size that the copy must have. Replicas have the same batches unless one has removed some.
    pub(crate) size: Option<u64>,
    /// A copy of another size will do if it has every offset. The file may have been cut off.
    pub(crate) accepts_complete_copy: bool,
    /// A rewrite without a copy would lose the bytes that the disk refuses to read now, or the sign that some are missing.
    pub(crate) needs_copy: bool,
    /// That of the log's last batch before the gap: -1 if it is unknown, and `i64::MAX` if there is none.
    pub(crate) timestamp_before: i64,
    /// `Fault::doubted_epoch`, and whether the copy has it.
    pub(crate) doubted_epoch: Option<LeaderEpoch>,
    pub(crate) is_epoch_confirmed: bool,
    /// The copy's place in the patch file, once it is complete.
    pub(crate) copy: Option<Range<u64>>,
}

#[derive(Debug)]
pub struct Patch {
    pub(crate) file: Arc<dyn File>,
    pub(crate) path: PathBuf,
    pub(crate) gaps: Vec<Gap>,
    /// New abort markers for those in the gaps, in order, with their offsets.
    pub(crate) abort_markers: Vec<(Offset, Vec<u8>)>,
    epochs: LeaderEpochs,
    /// The records below it are deleted, so no replica has to have them.
    start_offset: Offset,
    /// The index of the gap that is being fetched, its next offset, and the place of its batches so far.
    current: usize,
    next_offset: Offset,
    written: Range<u64>,
    has_skipped: bool,
    has_every_offset: bool,
    oldest_timestamp: i64,
    recent_from_ms: Option<i64>,
    has_seen_compaction: bool,
}

impl Patch {
    pub(crate) fn new(
        (file, path): (Arc<dyn File>, PathBuf),
        gaps: Vec<Gap>,
        epochs: LeaderEpochs,
        start_offset: Offset,
    ) -> Patch {
        let mut patch = Patch {
            file,
            path,
            gaps,
            abort_markers: Vec::new(),
            epochs,
            start_offset,
            current: 0,
            next_offset: start_offset,
            written: 0..0,
            has_skipped: false,
            has_every_offset: true,
            oldest_timestamp: i64::MAX,
            recent_from_ms: None,
            has_seen_compaction: false,
        };
        patch.begin_gap(0);
        patch
    }

    /// What is left to fetch of the current gap. `None` after the last one.
    pub fn wanted(&self) -> Option<Range<Offset>> {
        Some(self.next_offset..self.gaps.get(self.current)?.offsets.end)
    }

    pub fn can_be_applied(&self) -> bool {
        let loses_bytes = |gap: &Gap| gap.copy.is_none() && gap.needs_copy;
        let has_copy = self.gaps.iter().any(|gap| gap.copy.is_some());
        // Without gaps, the rewrite only rebuilds the indexes.
        self.gaps.is_empty() || has_copy && !self.gaps.iter().any(loses_bytes)
    }

    pub fn covers(&self, offsets: &Range<Offset>) -> bool {
        let mut copied = self.gaps.iter().filter(|gap| gap.copy.is_some());
        copied.any(|gap| gap.offsets.start <= offsets.start && offsets.end <= gap.offsets.end)
    }

    /// Takes the records of a fetch from the start of `wanted`. A batch with the same offset and epoch as in this log is
    /// the same batch, also if its source does not know yet that it is committed.
    pub fn add(&mut self, records: &[u8]) -> Result<PatchProgress> {
        let Some(Range { start: from, end }) = self.wanted() else { return Ok(PatchProgress::Nothing) };
        self.has_seen_compaction |= shows_compaction(records, from);
        let mut taken = Vec::new();
        let mut next = from;
        let mut batches = Batches::new(records).map_while(|batch| batch.ok()).peekable();
        while let Some(batch) = batches.next() {
            let base = batch.base_offset();
            // The source may not verify its offsets. The next batch confirms a gap, if necessary in another response.
            if base > next
                && batches.peek().map_or(next > from, |later| later.base_offset() < batch.next_offset())
            {
                break;
            }
            // A batch may begin before the log does.
            let is_first = next == self.start_offset && self.gaps[self.current].offsets.start <= base;
            let is_in_order = (base >= next || is_first) && batch.next_offset() > next.max(base);
            if !is_in_order || !self.is_intact(&batch) || base < end && end < batch.next_offset() {
                break;
            }
            self.has_every_offset &= base <= next;
            next = batch.next_offset().min(end);
            if base < end {
                taken.extend_from_slice(batch.bytes());
                self.oldest_timestamp = self.oldest_timestamp.min(batch.max_timestamp());
                let gap = &mut self.gaps[self.current];
                gap.is_epoch_confirmed = gap.doubted_epoch == Some(batch.leader_epoch());
            }
            if next == end {
                break;
            }
        }
        if next == from {
            return Ok(PatchProgress::Nothing);
        }
        self.write(&taken)?;
        Ok(self.move_to(next))
    }

    /// Goes on without the records below `offset`, which an operator has given up. Abort markers are recreated,
    /// because without one a consumer would drop the producer's later transactions too.
    pub fn skip_to(&mut self, offset: Offset) -> Result<PatchProgress> {
        let Some(wanted) = self.wanted() else { return Ok(PatchProgress::Nothing) };
        let skipped = wanted.start..offset.clamp(wanted.start.plus(1), wanted.end);
        let markers = self.abort_markers.iter().filter(|(offset, _)| skipped.contains(offset));
        self.write(&Vec::from_iter(markers.flat_map(|(_, bytes)| bytes).copied()))?;
        self.has_skipped = true;
        Ok(self.move_to(skipped.end))
    }

    fn write(&mut self, batches: &[u8]) -> Result<()> {
        self.file.write_at(&mut [IoSlice::new(batches)], self.written.end).at_path(|| self.path.clone())?;
        self.written.end += batches.len() as u64;
        Ok(())
    }

    /// Takes a copy of any size for the current gap.
    pub fn accept_any_size(&mut self) {
        self.has_skipped = true;
    }

    /// Takes copies that are compacted differently, if the batches at the gap are from this time or later. No cleaner
    /// may have removed a tombstone or a marker that is as recent.
    pub fn accept_recent(&mut self, from_ms: i64) {
        self.recent_from_ms = Some(from_ms);
    }

    /// Whether a response has shown that this log or its source was compacted, whatever the topic's policy is now.
    pub fn has_seen_compaction(&self) -> bool {
        self.has_seen_compaction
    }

    /// Whether a copy has another size than what it replaces.
    pub(crate) fn differs(&self) -> bool {
        self.gaps
            .iter()
            .any(|gap| gap.copy.as_ref().is_some_and(|copy| Some(copy.end - copy.start) != gap.size))
    }

    /// Leaves the current gap without a copy.
    pub fn leave_gap(&mut self) {
        self.begin_gap(self.current + 1);
    }

    fn is_intact(&self, batch: &Batch<'_>) -> bool {
        let epoch = batch.leader_epoch();
        let is_ours = self.epochs.epoch_of(batch.last_offset()).is_none_or(|own| own == epoch);
        let is_doubted = self.gaps[self.current].doubted_epoch == Some(epoch);
        (is_ours || is_doubted || epoch == LeaderEpoch::NONE) && batch.verify_crc().is_ok()
    }

    fn move_to(&mut self, offset: Offset) -> PatchProgress {
        self.next_offset = offset;
        let gap = &mut self.gaps[self.current];
        if offset < gap.offsets.end {
            return PatchProgress::More;
        }
        let is_recent =
            self.recent_from_ms.is_some_and(|from| gap.timestamp_before.min(self.oldest_timestamp) >= from);
        let has_any_size =
            self.has_skipped || is_recent || gap.accepts_complete_copy && self.has_every_offset;
        if !has_any_size && gap.size.is_some_and(|size| size != self.written.end - self.written.start) {
            // A copy that has every offset differs only if this log was compacted.
            self.has_seen_compaction |= self.has_every_offset;
            self.begin_gap(self.current);
            return PatchProgress::Differs;
        }
        gap.copy = Some(self.written.clone());
        self.written.start = self.written.end;
        self.begin_gap(self.current + 1);
        PatchProgress::Filled
    }

    fn begin_gap(&mut self, index: usize) {
        self.current = index;
        self.written.end = self.written.start;
        self.has_skipped = false;
        self.has_every_offset = true;
        self.oldest_timestamp = i64::MAX;
        while let Some(gap) = self.gaps.get_mut(self.current) {
            self.next_offset = gap.offsets.start.max(self.start_offset);
            if self.next_offset < gap.offsets.end {
                return;
            }
            gap.copy = Some(self.written.clone());
            self.current += 1;
        }
    }
}

/// A single gap can also come from a loss.
fn shows_compaction(records: &[u8], mut next: Offset) -> bool {
    let mut gaps = 0;
    for batch in Batches::new(records).map_while(|batch| batch.ok()) {
        gaps += usize::from(batch.base_offset() > next);
        if gaps > 1 || is_cleaned(&batch) {
            return true;
        }
        next = batch.next_offset();
    }
    false
}
