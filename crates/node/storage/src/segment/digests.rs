//! Sums up the batches that a scan verifies, so that a command can compare the replicas of a partition.

use std::ops::Range;

use protocol::extensions::repair::{Digest, digest_offsets};
use records::Batch;
use types::Offset;

#[derive(Debug)]
pub struct Digests {
    offsets: Vec<i64>,
    /// One for each of the `offsets` that the scan has passed.
    taken: Vec<Digest>,
    sum: Digest,
    next_offset: Offset,
    /// Whether a batch or a gap can only come from compaction.
    shows_compaction: bool,
}

impl Digests {
    pub fn new(offsets: Range<Offset>) -> Digests {
        Digests {
            offsets: digest_offsets(offsets.start.0, offsets.end.0),
            taken: Vec::new(),
            sum: Digest::default(),
            next_offset: offsets.start,
            shows_compaction: false,
        }
    }

    /// A batch that comes a second time, after the cleaner has merged its segment, is ignored.
    pub(crate) fn add(&mut self, batch: &Batch<'_>, is_first_of_segment: bool) {
        if batch.next_offset() <= self.next_offset {
            return;
        }
        // A loss can leave a gap too, but only between segments.
        self.shows_compaction |=
            is_cleaned(batch) || batch.base_offset() > self.next_offset && !is_first_of_segment;
        self.skip_to(batch.base_offset());
        self.sum.hash = self.sum.hash.wrapping_add(hash(batch));
        self.sum.cleaned = self.sum.cleaned.wrapping_add(is_cleaned(batch).into());
        self.next_offset = batch.next_offset();
    }

    /// Called when no batch is left below `offset`.
    pub fn skip_to(&mut self, offset: Offset) {
        let missing_below = |end: i64| self.sum.missing + end.saturating_sub(self.next_offset.0).max(0);
        while let Some(&at) = self.offsets.get(self.taken.len()).filter(|at| **at <= offset.0) {
            self.taken.push(Digest { missing: missing_below(at), ..self.sum });
        }
        self.sum.missing = missing_below(offset.0);
        self.next_offset = self.next_offset.max(offset);
    }

    pub fn range(&self) -> Option<Range<Offset>> {
        Some(Offset(*self.offsets.first()?)..Offset(*self.offsets.last()?))
    }

    pub fn at(&self, offset: Offset) -> Option<Digest> {
        self.taken.get(self.offsets.binary_search(&offset.0).ok()?).copied()
    }

    pub fn shows_compaction(&self) -> bool {
        self.shows_compaction
    }
}

/// Whether a cleaner has removed records from the batch, or has set the time at which it will.
pub(crate) fn is_cleaned(batch: &Batch<'_>) -> bool {
    batch.record_count() <= batch.last_offset_delta() || batch.delete_horizon_ms().is_some()
}

/// The checksum, with the fields that it leaves out. `discard-damaged` recreates a marker on each replica, with other bytes.
fn hash(batch: &Batch<'_>) -> i64 {
    let checksum = if batch.is_control() { 0 } else { batch.crc() };
    let rest = u64::from(checksum) << 32 | u64::from(batch.leader_epoch().0.cast_unsigned());
    let mixed = (batch.base_offset().0.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ rest)
        .wrapping_mul(0xbf58_476d_1ce4_e5b9);
    (mixed ^ mixed >> 31).cast_signed()
}
