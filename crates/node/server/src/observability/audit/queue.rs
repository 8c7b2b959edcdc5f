//! The entries that wait for one destination of the audit log. Any thread pushes, and the destination's writer takes.
//! The lock is never held while a destination is written.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actor::audit::{AuditEntry, AuditKind};

/// The memory that an entry needs besides its texts, roughly.
const ENTRY_BYTES: usize = 256;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub written: u64,
    /// Entries that were dropped, because the queue was full.
    pub lost: u64,
    /// Entries that are queued, or that the writer has taken and not yet written.
    pub waiting: u64,
}

/// All that was pushed since the writer took the last batch.
#[derive(Default)]
pub struct Batch {
    /// Each entry with its time in milliseconds since 1970.
    pub entries: Vec<(i64, Arc<AuditEntry>)>,
    pub lost: u64,
    bytes: usize,
}

#[derive(Default)]
struct State {
    batch: Batch,
    counts: Counts,
    /// Whether a thread waits in `drain`, and no write has failed since it began to wait.
    is_draining: bool,
}

pub struct Queue {
    state: Mutex<State>,
    changed: Condvar,
    bytes_max: usize,
}

impl Queue {
    pub fn new(bytes_max: usize) -> Queue {
        Queue { state: Mutex::default(), changed: Condvar::new(), bytes_max }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues the entry, or counts it as lost. The last quarter of the queue is for changes of metadata, so that a flood
    /// of failed logins cannot hide them.
    pub fn push(&self, time_ms: i64, entry: &Arc<AuditEntry>) {
        let texts: usize = entry.details.iter().map(|(_, text)| text.len()).sum();
        let bytes = ENTRY_BYTES + entry.principal.len() + texts;
        let limit = if entry.kind == AuditKind::Change { self.bytes_max } else { self.bytes_max / 4 * 3 };
        let mut state = self.state();
        let is_first = state.batch.entries.is_empty();
        if !is_first && state.batch.bytes + bytes > limit {
            state.batch.lost += 1;
            state.counts.lost += 1;
            return;
        }
        state.batch.entries.push((time_ms, Arc::clone(entry)));
        state.batch.bytes += bytes;
        state.counts.waiting += 1;
        drop(state);
        if is_first {
            self.changed.notify_all();
        }
    }

    /// Waits for an entry, and takes all that are queued.
    pub fn take(&self) -> Batch {
        let waited = self.changed.wait_while(self.state(), |state| state.batch.entries.is_empty());
        std::mem::take(&mut waited.unwrap_or_else(PoisonError::into_inner).batch)
    }

    pub fn on_written(&self, count: u64) {
        let mut state = self.state();
        state.counts.written += count;
        state.counts.waiting -= count;
        self.changed.notify_all();
    }

    pub fn on_failure(&self) {
        self.state().is_draining = false;
        self.changed.notify_all();
    }

    /// Lets the writer rest. A drain ends the rest.
    pub fn rest(&self, duration: Duration) {
        drop(self.changed.wait_timeout_while(self.state(), duration, |state| !state.is_draining));
    }

    /// Waits until all entries are written, a write fails, or the time is over. Returns the number of entries that
    /// still wait.
    pub fn drain(&self, duration: Duration) -> u64 {
        let mut state = self.state();
        state.is_draining = true;
        self.changed.notify_all();
        let is_pending = |state: &mut State| state.is_draining && state.counts.waiting > 0;
        let waited = self.changed.wait_timeout_while(state, duration, is_pending);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        state.is_draining = false;
        state.counts.waiting
    }

    pub fn counts(&self) -> Counts {
        self.state().counts
    }
}
