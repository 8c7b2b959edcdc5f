//! The timers of a shard's periodic tasks. There is one for each kind of task, however many partitions the shard has.

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    Retention,
    RetentionEvents,
    ExpireProducers,
    Housekeeping,
    RemoveNextFiles,
    FlushByTime,
    JournalRelease,
    RecoveryPoints,
    RecoveryPointsSoon,
    FailedCheckpoints,
    LogStarts,
    CleanerOffsets,
    HighWatermarks,
    InSync,
    HangingTransactions,
    Findings,
    QuotaReport,
    TransferReport,
    SyncReport,
    Probes,
    ShutdownCheck,
    Isolation,
    LateFollowers,
    NewLogStarts,
    Trust,
    Scan,
    Repair,
    Shrinking,
}

#[derive(Default)]
pub(crate) struct Timers {
    due: BTreeMap<Timer, u64>,
}

impl Timers {
    pub fn next(&self) -> Option<u64> {
        self.due.values().min().copied()
    }

    /// Schedules a check for due flushes no later than `due_us`.
    pub fn flush_by(&mut self, due_us: u64) {
        let due = self.due.entry(Timer::FlushByTime).or_insert(due_us);
        *due = due_us.min(*due);
    }

    pub fn take_due(&mut self, now_us: u64) -> Option<Timer> {
        let kind = self.due.iter().find(|(_, due)| **due <= now_us).map(|(kind, _)| *kind)?;
        self.due.remove(&kind);
        Some(kind)
    }

    pub fn set(&mut self, kind: Timer, due_us: u64) {
        self.due.insert(kind, due_us);
    }

    pub fn set_if_unset(&mut self, kind: Timer, due_us: u64) {
        self.due.entry(kind).or_insert(due_us);
    }
}

/// The earlier of two optional deadlines.
pub(crate) fn earlier(one: Option<u64>, other: Option<u64>) -> Option<u64> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.min(other)),
        _ => one.or(other),
    }
}
