//! The log's part in compaction: how far the cleaner has come, and the pass that is running.
//!
//! Invariants:
//! - Only a finished pass or the cleaner's checkpoint raises `first_dirty_offset`, and never into the active segment.
//! - While the file `CLEANING_RESTART` exists, the checkpoint does not count.
//! - A log has at most one pass, which ends when records are removed in any other way.

mod dirty;
mod pass;

use platform::OpenMode;
use types::Offset;

pub use dirty::Cleanable;
pub use pass::CleaningStep;

use crate::error::{AtPath, Result};
use crate::names::CLEANING_RESTART;
use crate::removal;
use crate::segment::Folder;

#[derive(Debug)]
pub(super) struct CleaningProgress {
    /// The first offset that the cleaner has not processed yet (see `Log::first_dirty_offset`).
    first_dirty_offset: Offset,
    running_pass: Option<Box<pass::RunningPass>>,
    has_restart_file: bool,
}

impl CleaningProgress {
    pub(super) fn new(has_restart_file: bool) -> CleaningProgress {
        CleaningProgress { first_dirty_offset: Offset::ZERO, running_pass: None, has_restart_file }
    }

    pub(super) fn has_restart_file(&self) -> bool {
        self.has_restart_file
    }

    pub(super) fn on_truncated(&mut self, active_base: Offset) {
        self.first_dirty_offset = self.first_dirty_offset.min(active_base);
    }

    pub(super) fn on_reset(&mut self, offset: Offset) {
        self.first_dirty_offset = offset;
    }

    /// Makes the next pass begin at the start of the log.
    pub(super) fn restart(&mut self) {
        self.first_dirty_offset = Offset::ZERO;
    }

    /// As `restart`, but also after a crash. Blocks for a sync.
    pub(super) fn restart_durably(&mut self, folder: &Folder) -> Result<()> {
        let created = folder.file_system.open(&folder.path.join(CLEANING_RESTART), OpenMode::CreateOrOpen);
        created
            .and_then(|_| folder.file_system.sync_directory(&folder.path))
            .at_path(|| folder.path.clone())?;
        self.has_restart_file = true;
        self.restart();
        Ok(())
    }

    fn on_pass_done(&mut self, folder: &Folder, first_dirty_offset: Offset) -> Result<()> {
        self.first_dirty_offset = first_dirty_offset;
        if std::mem::take(&mut self.has_restart_file) {
            let path = folder.path.join(CLEANING_RESTART);
            removal::unless_missing(folder.file_system.remove_file(&path), &path)?;
        }
        Ok(())
    }
}
