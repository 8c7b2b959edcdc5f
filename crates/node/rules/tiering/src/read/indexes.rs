//! The offset index and the time index of a remote segment, reduced to what reads by block need.

use std::ops::Range;

use types::Offset;

use super::block::Edges;

/// A thinned time index has at most this many entries.
const TIME_ENTRIES_MAX: usize = 1024;

/// Divides a segment into blocks. Each begins at an entry of the offset index, so it consists of whole batches.
#[derive(Clone, Debug)]
pub(super) struct BlockTable {
    /// The last entry is the end of the segment.
    starts: Vec<BlockStart>,
}

#[derive(Clone, Copy, Debug)]
struct BlockStart {
    position: u32,
    /// From this offset on, no batch of an earlier block is needed.
    offset: Offset,
    /// False while only the index says so, which has no checksum.
    is_confirmed: bool,
    /// What the index says: the last offset of the first batch, or in Kafka's indexes of one soon after it.
    indexed: Option<Offset>,
}

impl BlockTable {
    pub fn new(index: &[u8], base: Offset, size: u32, block_bytes: u32) -> BlockTable {
        let mut starts = vec![BlockStart { position: 0, offset: base, is_confirmed: true, indexed: None }];
        for &[a, b, c, d, e, f, g, h] in index.as_chunks::<8>().0 {
            let offset = base.plus(u32::from_be_bytes([a, b, c, d]).into());
            let position = u32::from_be_bytes([e, f, g, h]);
            let last = starts[starts.len() - 1];
            // Blocks follow multiples of their size, as the chunks of compressed objects do.
            if position / block_bytes > last.position / block_bytes && position < size && offset > last.offset
            {
                starts.push(BlockStart { position, offset, is_confirmed: false, indexed: Some(offset) });
            }
        }
        starts.push(BlockStart {
            position: size,
            offset: Offset(i64::MAX),
            is_confirmed: false,
            indexed: None,
        });
        BlockTable { starts }
    }

    /// The block in which the search for an offset begins.
    pub fn block_of(&self, offset: Offset) -> usize {
        self.starts.partition_point(|start| start.offset <= offset).saturating_sub(1)
    }

    pub fn range(&self, block: usize) -> Option<Range<u64>> {
        Some(self.starts.get(block)?.position.into()..self.starts.get(block + 1)?.position.into())
    }

    pub fn edges(&self, block: usize) -> Edges {
        Edges {
            indexed: self.starts.get(block).and_then(|start| start.indexed),
            has_next: block + 2 < self.starts.len(),
        }
    }

    /// Corrects the table with the offsets that a block really has. The index has the last offset of a batch, so a
    /// reader that continues with the next block would otherwise look into this one again. A damaged index would make
    /// it skip records.
    pub fn set_offsets(&mut self, block: usize, offsets: Range<Offset>) {
        if !self.starts[block].is_confirmed {
            self.starts[block].offset = offsets.start.max(self.starts[block - 1].offset);
        }
        let end = offsets.end.max(self.starts[block].offset);
        self.starts[block + 1].offset = end;
        self.starts[block + 1].is_confirmed = true;
        for later in &mut self.starts[block + 2..] {
            later.offset = later.offset.max(end);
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
