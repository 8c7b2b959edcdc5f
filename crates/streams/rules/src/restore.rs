//! Which part of its changelog a store must read.
//!
//! The ends must be looked up after the task's committed offsets: a transaction that has committed those offsets has
//! written its changelog records before, so they are below the ends.

/// A partition of a changelog, as the cluster describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Log {
    /// The first offset.
    pub start: i64,
    /// The high watermark. Records of open transactions count, so that a reader waits for their outcome.
    pub end: i64,
    /// Set if the changelog is also an input of the task. It is the committed offset, or `start` without one. The store
    /// must not get later records before the task processes them.
    pub limit: Option<i64>,
}

/// The progress of one store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restoring {
    /// The offset at which this restore began.
    pub from: i64,
    /// The next offset to read.
    pub position: i64,
    /// An active task may start when `position` has reached this offset.
    pub end: i64,
    is_limited: bool,
}

impl Restoring {
    /// `None` if the store does not fit the log and must be wiped: it has missed deleted records, or has records that
    /// the log has not.
    pub fn begin(checkpoint: Option<i64>, log: Log) -> Option<Restoring> {
        let end = log.limit.map_or(log.end, |limit| limit.clamp(log.start.min(log.end), log.end));
        let from = checkpoint.unwrap_or(log.start.min(end));
        let restoring = Restoring { from, position: from, end, is_limited: log.limit.is_some() };
        (checkpoint.is_none() || (log.start..=end).contains(&from)).then_some(restoring)
    }

    /// Takes the answer to a later lookup of a standby. Only a limit is news: without one, the store has read on since
    /// the lookup, and may be beyond its end.
    pub fn with_newer(self, log: Log) -> Option<Restoring> {
        if self.is_limited { Restoring::begin(Some(self.position), log) } else { Some(self) }
    }

    /// Takes fetched records, given by their offsets, and the reader's position after them. Returns how many of them
    /// the store gets.
    pub fn advance(&mut self, offsets: impl Iterator<Item = i64>, position: i64) -> usize {
        let limit = if self.is_limited { self.end } else { i64::MAX };
        self.position = self.position.max(position.min(limit));
        offsets.take_while(|offset| *offset < limit).count()
    }

    /// Whether the store has everything that was committed when the restore began.
    pub fn is_done(&self) -> bool {
        self.position >= self.end
    }

    /// Whether a task in this role reads on. A standby follows its changelog beyond the end.
    pub fn reads_on(&self, is_standby: bool) -> bool {
        !self.is_done() || (is_standby && !self.is_limited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stores_that_do_not_fit_their_log_are_wiped() {
        for (checkpoint, limit, expected) in [
            (None, None, Some((10, 20))),
            (Some(15), None, Some((15, 20))),
            (Some(20), None, Some((20, 20))),
            (Some(9), None, None),
            (Some(21), None, None),
            (Some(12), Some(15), Some((12, 15))),
            (Some(16), Some(15), None),
            (None, Some(5), Some((10, 10))),
            (None, Some(25), Some((10, 20))),
        ] {
            let found = Restoring::begin(checkpoint, Log { start: 10, end: 20, limit });
            assert_eq!(found.map(|one| (one.position, one.end)), expected, "{checkpoint:?} {limit:?}");
        }
    }

    #[test]
    fn a_later_lookup_only_moves_a_limit() {
        for (limit, later_limit, expected) in
            [(None, None, Some((30, 20))), (Some(5), Some(8), Some((5, 8))), (Some(5), Some(3), None)]
        {
            let mut restoring = Restoring::begin(None, Log { start: 0, end: 20, limit }).unwrap();
            restoring.advance(0..30, 30);
            let later = restoring.with_newer(Log { start: 0, end: 25, limit: later_limit });
            assert_eq!(later.map(|one| (one.position, one.end)), expected);
        }
    }

    #[test]
    fn an_input_topic_is_restored_only_up_to_the_committed_offset() {
        for (limit, expected) in [(Some(3), (2, 3, false)), (None, (4, 7, true))] {
            let mut restoring = Restoring::begin(None, Log { start: 0, end: 5, limit }).unwrap();
            let taken = restoring.advance([0, 2, 3, 5].into_iter(), 7);
            assert_eq!((taken, restoring.position, restoring.reads_on(true)), expected);
            assert!(!restoring.reads_on(false));
        }
    }
}
