//! The offset index and the time index of a remote segment, reduced to what reads by block need.

use std::ops::Range;

use types::Offset;

/// A thinned time index has at most this many entries.
const TIME_ENTRIES_MAX: usize = 1024;

/// Divides a segment into blocks. Each begins at an entry of the offset index, so it consists of whole batches.
#[derive(Clone, Debug)]
pub(super) struct BlockTable {
    /// The position of each block, and an offset from which on no batch of an earlier block is needed. The last entry
    /// is the end of the segment.
    starts: Vec<(u32, Offset)>,
}

impl BlockTable {
    pub fn new(index: &[u8], base: Offset, size: u32, block_bytes: u32) -> BlockTable {
        let mut starts = vec![(0, base)];
        for &[a, b, c, d, e, f, g, h] in index.as_chunks::<8>().0 {
            let offset = base.plus(u32::from_be_bytes([a, b, c, d]).into());
            let position = u32::from_be_bytes([e, f, g, h]);
            let (last_position, last_offset) = starts[starts.len() - 1];
            // Blocks follow multiples of their size, as the chunks of compressed objects do.
            if position / block_bytes > last_position / block_bytes && position < size && offset > last_offset
            {
                starts.push((position, offset));
            }
        }
        starts.push((size, Offset(i64::MAX)));
        BlockTable { starts }
    }

    /// The block in which the search for an offset begins.
    pub fn block_of(&self, offset: Offset) -> usize {
        self.starts.partition_point(|start| start.1 <= offset).saturating_sub(1)
    }

    pub fn range(&self, block: usize) -> Option<Range<u64>> {
        Some(self.starts.get(block)?.0.into()..self.starts.get(block + 1)?.0.into())
    }

    /// Notes where a block ends. The index has the last offset of a batch, so without this a reader that continues with
    /// the next block would look into this one again.
    pub fn set_end(&mut self, block: usize, end: Offset) {
        let first = self.starts.get(block).map_or(end, |start| start.1);
        if let Some(next) = self.starts.get_mut(block + 1) {
            next.1 = end.min(next.1).max(first);
        }
    }

    pub fn memory_size(&self) -> usize {
        size_of_val(self.starts.as_slice())
    }
}

/// Some entries of a time index: the largest timestamp so far, and the offset at which it was reached.
#[derive(Clone, Debug)]
pub(super) struct TimeTable(Vec<(i64, Offset)>);

impl TimeTable {
    pub fn new(index: &[u8], base: Offset) -> TimeTable {
        let entries = index.as_chunks::<12>().0;
        let mut kept: Vec<(i64, Offset)> = Vec::new();
        for &[a, b, c, d, e, f, g, h, i, j, k, l] in
            entries.iter().step_by(entries.len().div_ceil(TIME_ENTRIES_MAX).max(1))
        {
            let timestamp = i64::from_be_bytes([a, b, c, d, e, f, g, h]);
            if kept.last().is_none_or(|last| timestamp > last.0) {
                kept.push((timestamp, base.plus(u32::from_be_bytes([i, j, k, l]).into())));
            }
        }
        TimeTable(kept)
    }

    /// An offset before which all records are older than `timestamp`.
    pub fn search_from(&self, timestamp: i64) -> Option<Offset> {
        let older = self.0.partition_point(|entry| entry.0 < timestamp);
        Some(self.0.get(older.checked_sub(1)?)?.1)
    }

    pub fn memory_size(&self) -> usize {
        size_of_val(self.0.as_slice())
    }
}
