//! Decides whether a copy is still a prefix of its source, as a follower does after a change of leader (KIP-320).

use std::ops::Range;

use crate::Position;

/// What the source's leader says of a partition.
#[derive(Clone, Debug)]
pub struct SourceLog {
    /// From the log start offset to the high watermark.
    pub offsets: Range<i64>,
    /// Its response to OffsetForLeaderEpoch for the copy's last epoch. `None` if the copy has no record.
    pub epoch_end: Option<Position>,
    /// It has another record than the copy at the copy's last offset.
    pub has_other_record: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alignment {
    /// The next fetch begins here. It is beyond the copy's end if the source has deleted the records in between.
    From(i64),
    /// The copy has records that the source lacks.
    Diverged,
}

pub fn align(copy: Position, source: &SourceLog) -> Alignment {
    if copy.end_offset <= source.offsets.start {
        return Alignment::From(source.offsets.start);
    }
    let is_prefix = match source.epoch_end {
        // A topic of message format 0 or 1 has no epochs. Its copy has the one that the conversion has given it.
        Some(end) if end.epoch < 0 && copy.epoch == records::legacy::FIRST_EPOCH.0 => {
            source.offsets.end >= copy.end_offset
        }
        // The high watermark of a new leader can be too low for a while, but its epochs are right.
        Some(end) => end.epoch == copy.epoch && end.end_offset >= copy.end_offset,
        None => source.offsets.end >= copy.end_offset,
    };
    if is_prefix && !source.has_other_record { Alignment::From(copy.end_offset) } else { Alignment::Diverged }
}
