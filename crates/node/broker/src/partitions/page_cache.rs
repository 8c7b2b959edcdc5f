//! Keeps a replica that is being moved out of the page cache, on both sides. Otherwise the copy of a large log would
//! evict the recent records of all other partitions, and their consumers would read from the disk.

use actor::event::Effect;
use platform::FileSlice;
use storage::Log;
use types::Offset;

use crate::runtime::Turn;

/// About this much of the end of a log stays cached, because consumers are likely to read it.
const RECENT_BYTES: u128 = 32 << 20;
/// A smaller copy is left to the kernel's own writeback.
const WRITEBACK_MIN_BYTES: u64 = 1 << 20;

/// Called for the original log, which ends at `end`, when its copy has reached `offset`. Drops what is before that
/// offset in its segment, unless it is recent.
pub(crate) fn uncache_old_records(turn: &mut Turn, log: &mut Log, offset: Offset, end: Offset) {
    if !is_recent(log, offset, end) {
        turn.effects.extend(segment_before(log, offset, end).map(Effect::Uncache));
    }
}

/// The same for the copy. Its recent records are written at the pace of the move too, or the kernel would write those
/// of many moves in one burst, which stalls the appends of all partitions on that disk.
pub(crate) fn write_back_copy(turn: &mut Turn, log: &mut Log, offset: Offset, end: Offset) {
    if log.size() >= WRITEBACK_MIN_BYTES {
        let effect = if is_recent(log, offset, end) { Effect::WriteBack } else { Effect::Uncache };
        turn.effects.extend(segment_before(log, offset, end).map(effect));
    }
}

fn is_recent(log: &Log, offset: Offset, end: Offset) -> bool {
    let distance = |from: Offset, to: Offset| u128::try_from(to.0.saturating_sub(from.0)).unwrap_or(0);
    let offsets = distance(log.local_start_offset(), log.end_offset());
    u128::from(log.size()) * distance(offset, end) <= RECENT_BYTES * offsets
}

fn segment_before(log: &mut Log, offset: Offset, end: Offset) -> Option<FileSlice> {
    // An error shows again when the records themselves are read.
    let slice = log.read(offset, 1, end, true).ok()?.slice?;
    (slice.position > 0).then_some(FileSlice { position: 0, size: slice.position, file: slice.file })
}
