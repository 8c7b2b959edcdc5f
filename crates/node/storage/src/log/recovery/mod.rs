//! Opens a log: finds its end, and after a crash the part of it that is whole. It has no state once the log is open.

mod closed_end;
mod damaged_tail;
mod gaps;
mod legacy_segments;
mod open;
mod recover;
mod small_files;

pub use closed_end::Loss;
pub(crate) use closed_end::find_loss;
pub use open::{LogOptions, Opened};
pub(super) use recover::next_offset;
