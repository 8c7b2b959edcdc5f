//! When a thread commits, and what it does when a write or a commit fails.
//!
//! Stores are saved only after a commit has succeeded. So one remedy covers an aborted transaction, a fenced producer
//! and a commit whose outcome is unknown: drop the tasks, and open them again from what Kafka says is committed.

use protocol::ErrorCode;

use crate::Error;

/// What has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failed {
    /// Records may be lost, or the transaction is.
    Write,
    /// All records are written, but the offsets are not committed. This happens only without transactions.
    Offsets,
}

/// What the thread does after a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Go on. The next commit covers the same records.
    CommitLater,
    /// Drop the active tasks and the producer, and start again at the committed offsets.
    StartOver,
    /// The thread ends with the error.
    Fail,
}

/// The commit schedule of one thread.
#[derive(Clone, Debug)]
pub struct Commits {
    interval_ms: i64,
    retry_backoff_ms: i64,
    timeout_ms: i64,
    due_ms: i64,
    /// When the failures began, and the latest error.
    failing: Option<(i64, Error)>,
}

impl Commits {
    /// `interval_ms` is `commit.interval.ms`. After `timeout_ms` (`task.timeout.ms`) without an answer from the
    /// cluster, the thread fails.
    pub fn new(now_ms: i64, interval_ms: i64, retry_backoff_ms: i64, timeout_ms: i64) -> Commits {
        let due_ms = now_ms.saturating_add(interval_ms);
        Commits { interval_ms, retry_backoff_ms, timeout_ms, due_ms, failing: None }
    }

    /// When work that is not committed must be committed.
    pub fn due_ms(&self) -> i64 {
        self.due_ms
    }

    /// The error of the last attempt, if it has failed.
    pub fn failure(&self) -> Option<&Error> {
        self.failing.as_ref().map(|(_, error)| error)
    }

    /// Whether to commit now. `is_wanted` says that a processor or a full buffer asks for an early commit.
    pub fn is_due(&self, now_ms: i64, is_wanted: bool) -> bool {
        now_ms >= self.due_ms || (is_wanted && self.failing.is_none())
    }

    /// A commit has succeeded, or the work whose commit has failed is gone.
    pub fn on_committed(&mut self, now_ms: i64) {
        (self.due_ms, self.failing) = (now_ms.saturating_add(self.interval_ms), None);
    }

    /// Chooses the remedy for an error.
    pub fn on_failure(&mut self, now_ms: i64, failed: Failed, error: &Error) -> Remedy {
        let since_ms = self.failing.take().map_or(now_ms, |(since_ms, _)| since_ms);
        self.failing = Some((since_ms, error.clone()));
        let is_overdue = now_ms - since_ms > self.timeout_ms;
        self.due_ms = now_ms + self.retry_backoff_ms;
        if !error.code().is_some_and(is_fencing) && (is_overdue || !error.is_retriable()) {
            return Remedy::Fail;
        }
        match failed {
            Failed::Write => Remedy::StartOver,
            Failed::Offsets => Remedy::CommitLater,
        }
    }
}

/// Whether the error says that the member or the producer is outdated. A new generation or producer mends that.
pub fn is_fencing(code: ErrorCode) -> bool {
    use ErrorCode::*;
    let of_member = [
        UnknownMemberId,
        IllegalGeneration,
        StaleMemberEpoch,
        FencedMemberEpoch,
        RebalanceInProgress,
        GroupIdNotFound,
    ];
    let of_producer = [
        ProducerFenced,
        InvalidProducerEpoch,
        InvalidProducerIdMapping,
        UnknownProducerId,
        OutOfOrderSequenceNumber,
        InvalidTxnState,
        TransactionAbortable,
    ];
    of_member.contains(&code) || of_producer.contains(&code)
}

/// Whether the group has moved on to a generation or epoch that the member may be about to learn.
pub fn is_outdated_generation(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::IllegalGeneration | ErrorCode::StaleMemberEpoch)
}

/// Whether the error is about a record itself, so that the application's handler may skip the record.
pub fn is_about_record(code: ErrorCode) -> bool {
    use ErrorCode::*;
    matches!(code, MessageTooLarge | RecordListTooLarge | InvalidRecord | InvalidTimestamp)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedies_depend_on_what_is_lost_and_for_how_long() {
        let broker = |code| Error::Broker(code, None);
        let silence = || Error::Unanswered(String::new());
        for (failed, error, at_once, after_timeout) in [
            (
                Failed::Offsets,
                broker(ErrorCode::RebalanceInProgress),
                Remedy::CommitLater,
                Remedy::CommitLater,
            ),
            (Failed::Offsets, silence(), Remedy::CommitLater, Remedy::Fail),
            (Failed::Write, silence(), Remedy::StartOver, Remedy::Fail),
            (Failed::Write, broker(ErrorCode::ProducerFenced), Remedy::StartOver, Remedy::StartOver),
            (Failed::Write, broker(ErrorCode::TopicAuthorizationFailed), Remedy::Fail, Remedy::Fail),
        ] {
            let mut commits = Commits::new(0, 100, 10, 1000);
            assert!(commits.is_due(0, true) && !commits.is_due(99, false));
            assert_eq!(commits.on_failure(50, failed, &error), at_once, "{error}");
            assert!(!commits.is_due(59, true) && commits.is_due(60, false));
            assert_eq!(commits.on_failure(1051, failed, &error), after_timeout, "{error}");
            commits.on_committed(2000);
            assert_eq!(commits.on_failure(9000, failed, &error), at_once, "{error}");
        }
    }
}
