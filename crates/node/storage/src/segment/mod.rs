//! One segment of a log: a `.log` file with batches, and the indexes to find a batch in it.

mod abort_check;
mod digests;
mod entry_file;
mod folder;
mod index;
mod index_check;
mod lookup;
mod scan;
mod state;
mod tail;
mod time_index;
mod timestamps;
mod transaction_index;
mod trust;
mod verifier;

pub(crate) use abort_check::AbortCheck;
pub use digests::Digests;
pub(crate) use digests::is_cleaned;
pub(crate) use folder::Folder;
pub(crate) use index::{IndexEntry, OffsetIndex};
pub(crate) use index_check::{IndexCheck, IndexContent};
pub(crate) use scan::{OLD_FORMAT, Scan, Scanned, Window, rewrite};
pub(crate) use state::{CloseResult, CutOff, Segment};
pub use tail::TailBudget;
pub(crate) use time_index::TimeIndex;
pub(crate) use timestamps::TimestampOffset;
pub use transaction_index::AbortedTransaction;
pub(crate) use transaction_index::TransactionIndex;
pub(crate) use trust::{Hole, SegmentDamage, Span, Trust};
pub(crate) use verifier::{CUT_OFF, Cursor, Verifier};
