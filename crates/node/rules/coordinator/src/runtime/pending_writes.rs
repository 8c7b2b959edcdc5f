//! Tracks uncommitted writes, with the changes that they will make and the requests that are waiting for them. A failed
//! write changes nothing. If a write is not replicated in time, its requests get an error, but the write remains in the
//! log and still takes effect if it is committed later.

use std::collections::VecDeque;

use types::ProducerId;

use super::log::WriteId;

/// An uncommitted write. It holds one state change per record, and the action to run when the write is committed or
/// fails.
#[derive(Debug)]
pub(crate) struct PendingWrite<Change, Completion> {
    pub changes: Vec<Change>,
    pub producer: Option<ProducerId>,
    pub completion: Completion,
    /// When the request that is waiting for this write times out, in monotonic microseconds.
    pub deadline_us: u64,
}

/// The writes that are not committed yet, oldest first. All have the same timeout, so their deadlines are in the
/// same order.
#[derive(Debug)]
pub(crate) struct PendingWrites<Change, Completion> {
    next_id: u64,
    pending: VecDeque<(WriteId, PendingWrite<Change, Completion>)>,
    /// The number of writes at the front of the queue that have timed out. Their requests have already been answered.
    overdue: usize,
}

impl<Change, Completion> Default for PendingWrites<Change, Completion> {
    fn default() -> PendingWrites<Change, Completion> {
        PendingWrites { next_id: 0, pending: VecDeque::new(), overdue: 0 }
    }
}

impl<Change, Completion: Default> PendingWrites<Change, Completion> {
    pub fn add(&mut self, write: PendingWrite<Change, Completion>) -> WriteId {
        let id = WriteId(self.next_id);
        self.next_id += 1;
        self.pending.push_back((id, write));
        id
    }

    pub fn last_mut(&mut self) -> Option<&mut PendingWrite<Change, Completion>> {
        self.pending.back_mut().map(|(_, write)| write)
    }

    pub fn iter(&self) -> impl Iterator<Item = &PendingWrite<Change, Completion>> {
        self.pending.iter().map(|(_, write)| write)
    }

    /// The newest write that belongs to a transaction.
    pub fn last_transactional(&self) -> Option<WriteId> {
        self.pending.iter().rfind(|(_, write)| write.producer.is_some()).map(|(id, _)| *id)
    }

    /// Whether this write or an earlier one is still pending.
    pub fn has_any_up_to(&self, id: WriteId) -> bool {
        self.pending.front().is_some_and(|(first, _)| *first <= id)
    }

    pub fn take_all(&mut self) -> Vec<PendingWrite<Change, Completion>> {
        self.overdue = 0;
        std::mem::take(&mut self.pending).into_iter().map(|(_, write)| write).collect()
    }

    /// Removes and returns the oldest write, which has just been committed. Its id must be `id`.
    pub fn take_committed(&mut self, id: WriteId) -> PendingWrite<Change, Completion> {
        let (first, write) = self.pending.pop_front().expect("a write is finished once");
        assert_eq!(first, id, "writes are committed in order");
        self.overdue = self.overdue.saturating_sub(1);
        write
    }

    /// Takes out a write that could not be appended. Earlier writes may still wait for their commit.
    pub fn take_failed(&mut self, id: WriteId) -> PendingWrite<Change, Completion> {
        let at = self.pending.iter().rposition(|(other, _)| *other == id).expect("a write is finished once");
        self.overdue -= usize::from(at < self.overdue);
        self.pending.remove(at).expect("it was found").1
    }

    /// The time at which the next pending write times out.
    pub fn next_deadline(&self) -> Option<u64> {
        debug_assert!(self.overdue <= self.pending.len(), "only pending writes are overdue");
        self.pending.get(self.overdue).map(|(_, write)| write.deadline_us)
    }

    /// Takes the `Completion` of the next write that has timed out, if any. The write itself stays in the queue,
    /// because it may still be committed.
    pub fn take_overdue(&mut self, now_us: u64) -> Option<Completion> {
        let (_, write) =
            self.pending.get_mut(self.overdue).filter(|(_, write)| write.deadline_us <= now_us)?;
        self.overdue += 1;
        Some(std::mem::take(&mut write.completion))
    }
}
