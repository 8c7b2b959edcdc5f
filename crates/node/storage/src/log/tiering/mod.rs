//! What tiered storage (KIP-405) needs of a log. The log start offset of a tiered log may lie below its first segment:
//! the records in between are only in the object store.
//!
//! Invariants:
//! - Local retention deletes only below `uploaded_end`. A truncation takes that permission back.
//! - The leader epochs reach back to the log start offset, unless `lacks_remote_epochs`.

mod start;
mod uploads;

use types::Offset;

pub use start::TieredStart;
pub use uploads::{SegmentFiles, SegmentSummary};

#[derive(Debug, Default)]
pub(super) struct Tiering {
    /// See `Log::uploaded_end`.
    uploaded_end: Offset,
    /// The segments below this offset were past the copy lag at the last `review_copy_lag`.
    copy_lag_end: Offset,
    /// See `Log::is_start_unrecorded`.
    is_start_unrecorded: bool,
    lacks_remote_epochs: bool,
}

impl Tiering {
    /// True if a tiered log lacks the epochs of its first remote records. Its epoch checkpoint is then not written,
    /// because the next start would take the first entry for the log start offset.
    pub(super) fn lacks_remote_epochs(&self) -> bool {
        self.lacks_remote_epochs
    }

    pub(super) fn set_start_unrecorded(&mut self, is_unrecorded: bool) {
        self.is_start_unrecorded = is_unrecorded;
    }

    pub(super) fn on_start_moved(&mut self, has_unknown_epochs: bool) {
        self.lacks_remote_epochs &= has_unknown_epochs;
    }

    pub(super) fn on_truncated(&mut self) {
        self.uploaded_end = Offset::ZERO;
    }

    /// Called when the log starts with its local records from now on.
    pub(super) fn forget_remote_records(&mut self) {
        self.uploaded_end = Offset::ZERO;
        self.lacks_remote_epochs = false;
    }
}
