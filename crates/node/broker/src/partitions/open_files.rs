//! Tracks how many log files a shard has open. When there are too many, it chooses which partition has to close files.
//!
//! Eviction uses the second-chance algorithm. Partitions with open files form a queue. To free a slot, the partition at
//! the front closes any files that it has not used since it was last at the front, and then moves to the back. Busy
//! files therefore stay open, and using a file only costs setting a flag.

use std::collections::VecDeque;

use super::table::Slot;

#[derive(Debug)]
pub(crate) struct OpenFiles {
    /// The number of files that the shard may have open.
    max: usize,
    /// The number of open files above which partitions start closing files. It normally equals `max`, but is higher if
    /// the last attempt to close files found all of them in use.
    bound: usize,
    total: usize,
    /// The number of open files per partition, indexed by slot.
    counts: Vec<Count>,
    queue: VecDeque<Slot>,
    /// The number of files opened since the end of the last turn.
    opened: usize,
    /// The number of files that were closed so that others could be opened.
    pub closed_for_others: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Count {
    files: usize,
    is_queued: bool,
}

impl Default for OpenFiles {
    fn default() -> OpenFiles {
        OpenFiles {
            max: usize::MAX,
            bound: usize::MAX,
            total: 0,
            counts: Vec::new(),
            queue: VecDeque::new(),
            opened: 0,
            closed_for_others: 0,
        }
    }
}

impl OpenFiles {
    pub fn total(&self) -> usize {
        self.total
    }

    pub fn max(&self) -> usize {
        self.max
    }

    pub fn queued(&self) -> usize {
        self.queue.len()
    }

    /// True if more than 7/8 of `max` files are open. Idle files are then closed in advance, after a flush if they need
    /// one.
    pub fn is_nearly_full(&self) -> bool {
        self.total > self.max - self.max / 8
    }

    pub fn set_max(&mut self, max: usize) {
        (self.max, self.bound) = (max, max);
    }

    pub fn is_exceeded(&self) -> bool {
        self.total > self.bound
    }

    /// Called when no file could be closed. Raises the threshold for closing files, so that the shard does not retry
    /// for every file that it opens in this turn.
    pub fn raise_bound(&mut self) {
        self.bound = self.bound.max(self.total.saturating_add(self.max / 16));
    }

    pub fn take_opened(&mut self) -> usize {
        std::mem::take(&mut self.opened)
    }

    /// Updates the number of open files of a partition.
    pub fn set(&mut self, slot: Slot, files: usize) {
        let index = slot.index();
        if self.counts.len() <= index {
            self.counts.resize(index + 1, Count::default());
        }
        let Some(count) = self.counts.get_mut(index) else { return };
        self.opened += files.saturating_sub(count.files);
        self.total = self.total - count.files + files;
        count.files = files;
        if files > 0 && !count.is_queued {
            count.is_queued = true;
            self.queue.push_back(slot);
        }
    }

    /// Pops the next partition whose files are candidates for closing. `set` puts it back in the queue.
    pub fn next(&mut self) -> Option<Slot> {
        let slot = self.queue.pop_front()?;
        if let Some(count) = self.counts.get_mut(slot.index()) {
            count.is_queued = false;
        }
        Some(slot)
    }
}
