//! The log's share of the file descriptors. Its owner counts them, and has idle files closed.

use super::Log;
use crate::error::Result;
use crate::segment::{CloseResult, Segment};

/// Bounds the average cost of the count that follows the opening of a file.
const SEGMENTS_COUNTED_PER_OPEN: usize = 64;

impl Log {
    /// True if the log has opened any files since this method was last called.
    pub fn take_opened(&mut self) -> bool {
        self.folder.files_opened.take()
    }

    /// True if, since this method was last called, opening a file has failed because the process or the machine has too
    /// many open files.
    pub fn take_out_of_files(&mut self) -> bool {
        self.folder.out_of_files.take()
    }

    /// Number of open segment files. In a log with many segments it can be a little too high.
    pub fn open_files(&self) -> usize {
        if (self.folder.uncounted_files.get() + 1) * SEGMENTS_COUNTED_PER_OPEN >= self.segments.len() {
            self.count_files();
        }
        self.folder.counted_files.get() + self.folder.uncounted_files.get()
    }

    fn count_files(&self) {
        self.folder.counted_files.set(self.segments.iter().map(Segment::open_files).sum());
        self.folder.uncounted_files.set(0);
    }

    /// Closes files that were not used since the last call of this function or of `free_files`. Returns true if some of
    /// them stay open because they are unsynced. They can be closed after a flush.
    pub fn close_idle_files(&mut self) -> bool {
        let unsynced = |segment: &mut Segment| segment.close_if_idle() == CloseResult::Unsynced;
        let has_unsynced = self.segments.iter_mut().fold(false, |any, segment| unsynced(segment) | any);
        self.count_files();
        has_unsynced
    }

    /// As `close_idle_files`, but syncs the unsynced files and closes them too. Blocks.
    pub fn free_files(&mut self) -> Result<()> {
        let folder = &self.folder;
        let closed = self.segments.iter_mut().try_for_each(|segment| segment.sync_and_close_if_idle(folder));
        self.count_files();
        closed
    }
}
