//! Lookups for read_committed consumers: where the first open transaction begins, and which transactions were aborted.

use types::{Offset, ProducerId};

use super::Log;
use crate::error::{Error, ReadError};
use crate::names::TRANSACTION_INDEX;
use crate::segment::{AbortedTransaction, Folder, Segment};

/// The first guess at how many offsets a read covers.
const FIRST_SPAN: i64 = 256;

impl Log {
    /// The first offset of the oldest unstable transaction. A transaction is unstable while it is open or its marker is
    /// not yet below the high watermark. If its first records have been deleted, the log start offset is returned
    /// instead.
    pub fn first_unstable_offset(&self) -> Option<Offset> {
        self.producers.first_unstable_offset().map(|first| first.max(self.start_offset))
    }

    /// The producers with an open transaction, each with the offset of its first record.
    pub fn open_transactions(&self) -> impl Iterator<Item = (ProducerId, Offset)> {
        self.producers.open_transactions()
    }

    /// Records below this offset are neither part of an open transaction nor above the high watermark.
    #[inline]
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        self.first_unstable_offset().map_or(high_watermark, |first| first.min(high_watermark))
    }

    /// Informs the log of the current high watermark. A completed transaction stops holding back the last stable offset
    /// once its marker is below the high watermark. This must also be called after the log was opened or truncated,
    /// because all completed transactions then count as unstable again.
    pub fn on_high_watermark(&mut self, high_watermark: Offset) {
        self.producers.on_high_watermark(high_watermark);
    }

    /// Returns the aborted transactions that overlap the result of a `read`. `from` and `upper_bound` are the arguments
    /// of that read, and `size` is the number of bytes that it returned. Limiting the list to these bytes means that a
    /// consumer that lags far behind does not receive the aborted transactions of the whole log with each fetch.
    pub fn aborted_in_read(
        &mut self,
        from: Offset,
        size: u64,
        upper_bound: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let first = self.segment_of(from);
        if self.next_segment_with_aborts(first).is_none() {
            return Ok(Vec::new());
        }
        let next_base = self.segments.get(first + 1).map_or(upper_bound, |next| next.base);
        let (segment, folder) = self.segment(first)?;
        let Some(start) = segment.find_batch(folder, from)? else {
            // This segment has no batch at or after `from`, so the read began in a later one. Return all aborted
            // transactions up to `upper_bound`.
            return self.aborted_transactions(from, upper_bound);
        };
        let end_position = u64::from(start.position) + size;
        let is_after_read = |segment: &mut Segment, folder: &Folder, offset| {
            // If the lookup fails, keep the transaction in the list. An unnecessary entry does no harm.
            let found = segment.find_batch(folder, offset).ok().flatten();
            found.is_some_and(|batch| u64::from(batch.position) >= end_position)
        };
        // Reading all later entries of the segment for each fetch would make catching up quadratic.
        let mut end = upper_bound.min(next_base);
        let mut span = FIRST_SPAN;
        while span < end.0.saturating_sub(from.0) {
            if is_after_read(segment, folder, from.plus(span)) {
                end = from.plus(span);
            }
            span = span.saturating_mul(4);
        }
        let mut aborted = self.aborted_transactions(from, end)?;
        let (segment, folder) = self.segment(first)?;
        let count = aborted.partition_point(|one| {
            one.first_offset <= from || !is_after_read(segment, folder, one.first_offset)
        });
        aborted.truncate(count);
        Ok(aborted)
    }

    /// The aborted transactions that overlap `from..upper_bound`, sorted by first offset.
    pub fn aborted_transactions(
        &mut self,
        from: Offset,
        upper_bound: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let mut touching = Vec::new();
        let mut next = self.segment_of(from);
        'segments: while let Some(index) = self.next_segment_with_aborts(next) {
            next = index + 1;
            let Segment { base, transaction_index, trust, .. } = &self.segments[index];
            if trust.damaged_index() == Some(TRANSACTION_INDEX) {
                return Err(ReadError::Damaged { offset: from });
            }
            let entries = match transaction_index.entries_for(&self.folder, *base, from..upper_bound) {
                Ok(entries) => entries,
                Err(error @ Error::OutOfResources { .. }) => return Err(error.into()),
                Err(_) => {
                    self.suspect_segment(*base);
                    return Err(ReadError::Damaged { offset: from });
                }
            };
            for aborted in entries {
                if aborted.last_offset >= from && aborted.first_offset < upper_bound {
                    touching.push(aborted);
                }
                // All transactions with a later marker began at or after `aborted.last_stable_offset`, so none of them
                // overlaps the range.
                if aborted.last_stable_offset >= upper_bound {
                    break 'segments;
                }
            }
        }
        touching.sort_by_key(|aborted| aborted.first_offset);
        Ok(touching)
    }

    /// The first segment from `first` on that has a transaction index, or should have one.
    fn next_segment_with_aborts(&self, first: usize) -> Option<usize> {
        let has_aborts = |index: &usize| {
            let segment = &self.segments[*index];
            !segment.transaction_index.is_empty() || segment.trust.damaged_index() == Some(TRANSACTION_INDEX)
        };
        if self.integrity.may_have_damage() {
            return (first..self.segments.len()).find(has_aborts);
        }
        let bases = self.segments_with_aborts.range(self.segments.get(first)?.base..);
        bases.map(|base| self.segment_of(*base)).find(has_aborts)
    }
}
