//! When a thread commits, and what it does when a write or a commit fails.
//!
//! Stores are saved only after a commit has succeeded. So one remedy covers an aborted transaction, a fenced producer
//! and a commit whose outcome is unknown: drop the tasks, and open them again from what Kafka says is committed.

use client::ErrorCode;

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
    failing_since_ms: Option<i64>,
}

impl Commits {
    /// `interval_ms` is `commit.interval.ms`. After `timeout_ms` (`task.timeout.ms`) without an answer from the
    /// cluster, the thread fails.
    pub fn new(now_ms: i64, interval_ms: i64, retry_backoff_ms: i64, timeout_ms: i64) -> Commits {
        let due_ms = now_ms.saturating_add(interval_ms);
        Commits { interval_ms, retry_backoff_ms, timeout_ms, due_ms, failing_since_ms: None }
    }

    /// When work that is not committed must be committed.
    pub fn due_ms(&self) -> i64 {
        self.due_ms
    }

    /// Whether the last attempt has failed.
    pub fn is_failing(&self) -> bool {
        self.failing_since_ms.is_some()
    }

    /// Whether to commit now. `is_wanted` says that a processor or a full buffer asks for an early commit.
    pub fn is_due(&self, now_ms: i64, is_wanted: bool) -> bool {
        now_ms >= self.due_ms || (is_wanted && !self.is_failing())
    }

    /// A commit has succeeded.
    pub fn on_committed(&mut self, now_ms: i64) {
        (self.due_ms, self.failing_since_ms) = (now_ms.saturating_add(self.interval_ms), None);
    }

    /// Chooses the remedy for an error.
    pub fn on_failure(&mut self, now_ms: i64, failed: Failed, error: &client::Error) -> Remedy {
        let is_overdue = now_ms - *self.failing_since_ms.get_or_insert(now_ms) > self.timeout_ms;
        self.due_ms = now_ms + self.retry_backoff_ms;
        if !is_fencing(error) && (is_overdue || !error.is_retriable()) {
            return Remedy::Fail;
        }
        match failed {
            Failed::Write => Remedy::StartOver,
            Failed::Offsets => Remedy::CommitLater,
        }
    }
}

/// Whether the error says that the member or the producer is outdated. A new generation or producer mends that.
pub fn is_fencing(error: &client::Error) -> bool {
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
    error.code().is_some_and(|code| of_member.contains(&code) || of_producer.contains(&code))
}

/// Whether the group has moved on to a generation or epoch that the member may be about to learn.
pub fn is_outdated_generation(error: &client::Error) -> bool {
    matches!(error.code(), Some(ErrorCode::IllegalGeneration | ErrorCode::StaleMemberEpoch))
}

/// Whether the error is about a record itself, so that the application's handler may skip the record.
pub fn is_about_record(error: &client::Error) -> bool {
    use ErrorCode::*;
    matches!(error.code(), Some(MessageTooLarge | RecordListTooLarge | InvalidRecord | InvalidTimestamp))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedies_depend_on_what_is_lost_and_for_how_long() {
        let broker = |code| client::Error::Broker(code, None);
        let silence = || client::Error::TimedOut(String::new());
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
