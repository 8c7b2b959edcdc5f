//! A downloaded range of a segment that consists of whole batches.

use std::ops::Range;

use bytes::Bytes;
use records::Batches;
use types::Offset;

/// A search scans at most about this many bytes of batch headers.
const MARK_INTERVAL: usize = 16 << 10;

/// No CRC covers the base offset of a batch. A wrong one overlaps a neighbour, which for the first and the last batch of a
/// block may be in another block. This stands in for those neighbours.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Edges {
    /// The offset index has this offset for the block, so a batch ends with it.
    pub indexed: Option<Offset>,
    /// The download ends with the base offset of the next block.
    pub has_next: bool,
}

impl Edges {
    pub fn extra_bytes(self) -> u64 {
        if self.has_next { size_of::<i64>() as u64 } else { 0 }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Block {
    bytes: Bytes,
    /// The base offsets and positions of some batches.
    marks: Vec<(Offset, usize)>,
    /// From the first batch to the offset after the last.
    pub offsets: Range<Offset>,
    /// The base offsets of the batches with a wrong CRC. They are never served: a share group would give up on them.
    pub corrupt: Vec<Offset>,
}

/// Consecutive batches of a block.
pub(super) struct Selection {
    pub bytes: Bytes,
    pub end_offset: Offset,
    /// The position after the batches, as a part of the block: from 0 to 1.
    pub progress: f32,
    pub has_transactions: bool,
    /// The selection is empty because its first batch has a wrong CRC.
    pub is_corrupt: bool,
}

impl Block {
    /// Fails unless the bytes are whole batches in order, within `offsets`.
    pub fn new(
        mut bytes: Bytes,
        mut offsets: Range<Offset>,
        edges: Edges,
        has_valid_crcs: bool,
    ) -> Result<Block, String> {
        if let Some(next) = bytes.last_chunk().filter(|_| edges.has_next) {
            offsets.end = offsets.end.min(Offset(i64::from_be_bytes(*next)));
            bytes.truncate(bytes.len() - edges.extra_bytes() as usize);
        }
        let mut first_two = Batches::new(&bytes).flatten();
        if let (Some(first), Some(indexed)) = (first_two.next(), edges.indexed) {
            let next = first_two.next().map_or(offsets.end, |second| second.base_offset());
            if (first.next_offset()..next).contains(&indexed) {
                return Err(format!("a batch has the unexpected offset {}", first.base_offset()));
            }
        }
        let mut marks: Vec<(Offset, usize)> = Vec::new();
        let mut end_offset = offsets.start;
        let mut position = 0;
        let mut corrupt = Vec::new();
        for batch in Batches::new(&bytes) {
            let batch = batch.map_err(|error| error.to_string())?;
            if batch.base_offset() < end_offset
                || batch.last_offset_delta() < 0
                || batch.last_offset() >= offsets.end
            {
                return Err(format!("a batch has the unexpected offset {}", batch.base_offset()));
            }
            if marks.last().is_none_or(|last| position - last.1 >= MARK_INTERVAL) {
                marks.push((batch.base_offset(), position));
            }
            if !has_valid_crcs && batch.verify_crc().is_err() {
                corrupt.push(batch.base_offset());
            }
            end_offset = batch.next_offset();
            position += batch.bytes().len();
        }
        if position != bytes.len() {
            return Err("a batch is cut off, or the offset index is wrong".to_owned());
        }
        let first_offset = marks.first().map_or(end_offset, |mark| mark.0);
        Ok(Block { bytes, marks, offsets: first_offset..end_offset, corrupt })
    }

    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// The batches from the one with `offsets.start` on that end within `offsets`, up to `bytes_max`. With
    /// `at_least_one`, the first may be larger.
    pub fn select(&self, offsets: Range<Offset>, bytes_max: u64, at_least_one: bool) -> Selection {
        let mark = self.marks.partition_point(|mark| mark.0 <= offsets.start).saturating_sub(1);
        let mut start = self.marks.get(mark).map_or(0, |mark| mark.1);
        let mut end = start;
        let mut end_offset = offsets.start;
        let mut has_transactions = false;
        let mut is_corrupt = false;
        for batch in Batches::new(&self.bytes[start..]).flatten() {
            let next = end + batch.bytes().len();
            if batch.last_offset() < offsets.start {
                (start, end) = (next, next);
                continue;
            }
            let fits = (next - start) as u64 <= bytes_max || at_least_one && start == end;
            if batch.last_offset() >= offsets.end || !fits {
                break;
            }
            if self.corrupt.binary_search(&batch.base_offset()).is_ok() {
                is_corrupt = start == end;
                break;
            }
            end = next;
            end_offset = batch.next_offset();
            has_transactions |= batch.is_transactional();
        }
        let progress = if end == self.size() { 1.0 } else { (end as f32 / self.size() as f32).min(0.99) };
        Selection { bytes: self.bytes.slice(start..end), end_offset, progress, has_transactions, is_corrupt }
    }
}
