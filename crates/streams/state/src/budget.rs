//! Limits on memory that all stores of a process share.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A number of bytes that several holders share.
#[derive(Debug)]
pub(crate) struct Budget {
    pub limit: usize,
    used: AtomicUsize,
    holders: AtomicUsize,
}

impl Budget {
    pub fn new(limit: usize) -> Arc<Budget> {
        Arc::new(Budget { limit, used: AtomicUsize::new(0), holders: AtomicUsize::new(0) })
    }

    #[inline]
    pub fn is_exceeded(&self) -> bool {
        self.used.load(Relaxed) > self.limit
    }
}

/// The three budgets of a process.
pub(crate) struct Budgets {
    /// Writes that are not in the changelog yet.
    pub cache: Arc<Budget>,
    /// Writes that are not on disk yet.
    pub unsaved: Arc<Budget>,
    /// Copies of rows that are on disk.
    pub copies: Arc<Budget>,
}

/// The part of a budget that one holder uses. Dropping it gives the bytes back.
#[derive(Debug)]
pub(crate) struct Share {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Share {
    pub fn new(budget: &Arc<Budget>) -> Share {
        budget.holders.fetch_add(1, Relaxed);
        Share { budget: budget.clone(), bytes: 0 }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Replaces something of `old` bytes with something of `new` bytes.
    #[inline]
    pub fn exchange(&mut self, old: usize, new: usize) {
        if old != new {
            self.bytes = self.bytes + new - old;
            self.budget.used.fetch_add(new.wrapping_sub(old), Relaxed);
        }
    }

    pub fn clear(&mut self) {
        self.exchange(self.bytes, 0);
    }

    pub fn has_capacity_for(&self, bytes: usize) -> bool {
        self.budget.used.load(Relaxed) + bytes <= self.budget.limit
    }

    /// Whether the budget is nearly used up, and this holder has more than an equal part of it.
    pub fn crowds_others(&self) -> bool {
        let limit = self.budget.limit;
        !self.has_capacity_for(limit / 8) && self.bytes > limit / self.budget.holders.load(Relaxed)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.clear();
        self.budget.holders.fetch_sub(1, Relaxed);
    }
}
