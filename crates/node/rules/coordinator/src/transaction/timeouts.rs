//! The deadlines of open transactions. They use wall-clock time, because they are computed from start times stored in
//! the log.

use std::collections::BTreeSet;

use protocol::Str;

/// The open transactions with a timeout, by deadline.
#[derive(Debug, Default)]
pub(crate) struct Timeouts {
    by_deadline: BTreeSet<(i64, Str)>,
    /// When to look for expired transactions, in monotonic microseconds.
    next_check_us: Option<u64>,
}

impl Timeouts {
    /// Called when the transaction deadline of a transactional id changes from `old` to `new`.
    pub fn update(&mut self, id: &Str, old: Option<i64>, new: Option<i64>) {
        if old == new {
            return;
        }
        if let Some(deadline) = old {
            let was_listed = self.by_deadline.remove(&(deadline, id.clone()));
            debug_assert!(was_listed, "every deadline is listed");
        }
        if let Some(deadline) = new {
            self.by_deadline.insert((deadline, id.clone()));
        }
    }

    /// The transactions whose deadline has passed, oldest first.
    pub fn expired(&self, now_ms: i64) -> impl Iterator<Item = &Str> {
        self.by_deadline.iter().take_while(move |(deadline, _)| *deadline < now_ms).map(|(_, id)| id)
    }

    /// Schedules the next timeout check, unless one is already scheduled. Cancels it if no open transaction can time
    /// out.
    pub fn schedule(&mut self, next_check_us: u64) {
        if self.by_deadline.is_empty() {
            self.next_check_us = None;
        } else if self.next_check_us.is_none() {
            self.next_check_us = Some(next_check_us);
        }
    }

    /// Cancels a check that is due immediately. Called after a failed write, because an immediate retry would only fail
    /// again.
    pub fn cancel_immediate_check(&mut self, now_us: u64) {
        self.next_check_us.take_if(|at| *at == now_us);
    }

    pub fn next_check_us(&self) -> Option<u64> {
        self.next_check_us
    }

    /// Returns true if a timeout check is due, and clears its scheduled time.
    pub fn begin_check(&mut self, now_us: u64) -> bool {
        self.next_check_us.take_if(|at| *at <= now_us).is_some()
    }
}
