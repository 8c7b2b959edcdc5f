//! Lookups for read_committed consumers: where the first open transaction begins, and which transactions were aborted.

use types::{Offset, ProducerId};

use super::Log;
use crate::error::Result;
use crate::segment::AbortedTransaction;

impl Log {
    /// The first offset of the oldest transaction that is open, or whose marker is not below the high watermark. If the
    /// beginning of that transaction is deleted, this is the log start offset.
    pub fn first_unstable_offset(&self) -> Option<Offset> {
        self.producers.first_unstable_offset().map(|first| first.max(self.start_offset))
    }

    /// The producers with an open transaction, each with the offset of its first record.
    pub fn open_transactions(&self) -> impl Iterator<Item = (ProducerId, Offset)> {
        self.producers.open_transactions()
    }

    /// Records below this offset are neither part of an open transaction nor above the high watermark.
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        self.first_unstable_offset().map_or(high_watermark, |first| first.min(high_watermark))
    }

    /// Tells the log the high watermark. Ended transactions whose marker is below it no longer hold back the last
    /// stable offset. Must also be called after the log was opened or truncated, because all ended transactions then
    /// hold back the last stable offset again.
    pub fn on_high_watermark(&mut self, high_watermark: Offset) {
        self.producers.on_high_watermark(high_watermark);
    }

    /// The aborted transactions that overlap `from..upper_bound`, sorted by first offset.
    pub fn aborted_transactions(&self, from: Offset, upper_bound: Offset) -> Result<Vec<AbortedTransaction>> {
        let mut touching = Vec::new();
        'segments: for segment in self.segments.iter().skip(self.segment_of(from)) {
            if segment.transaction_index.is_empty() {
                continue;
            }
            for aborted in segment.transaction_index.entries(&self.folder, segment.base)? {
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
}
