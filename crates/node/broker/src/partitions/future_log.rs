//! The copy of a replica that is being moved to another log directory.

use actor::event::DirectoryIndex;
use storage::{FlushedTo, Log};
use types::Offset;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Copying,
    Flushing,
    Assigning,
    Assigned,
}

/// The copy of a replica's log that is built in the target directory during a move. It replaces the original when the
/// move completes.
#[derive(Debug)]
pub(crate) struct FutureLog {
    pub directory: DirectoryIndex,
    pub log: Log,
    pub stage: Stage,
    /// The flush that has ended `Stage::Flushing`.
    pub flushed: Option<FlushedTo>,
    /// True while a disk worker reads the next chunk of the original.
    pub awaits_chunk: bool,
    /// True if a repair has replaced the original with a log that may lack tombstones for the copied records.
    pub must_restart: bool,
}

impl FutureLog {
    /// How many offsets the copy lacks of a log that ends at `end`.
    pub fn lag(&self, end: Offset) -> i64 {
        (end.0 - self.log.end_offset().0).max(0)
    }
}
