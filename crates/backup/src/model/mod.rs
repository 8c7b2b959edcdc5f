//! The real writers in one thread, against a simulated bucket and cluster. A seed decides the order of all steps, and the
//! faults: crashes, stalls, failed calls, lost responses, late writes, elections, retention and compaction.

mod cases;
mod invariants;
mod partition;
mod restores;
mod world;

use std::cell::Cell;

/// Bugs that the model must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// The copy of a compacted partition goes on over records that the cleaner has removed.
    GapsIgnored,
    /// A sweep spares only the objects of the newest backup.
    OnlyNewestSpared,
    /// The copy goes on after an unclean election.
    DivergenceIgnored,
}

thread_local! {
    static PLANTED: Cell<Option<Planted>> = const { Cell::new(None) };
}

pub fn is_planted(bug: Planted) -> bool {
    PLANTED.get() == Some(bug)
}
