//! What an instance tells the program's listeners, and what they can answer.

use client::TopicPartition;

use crate::TaskId;

/// The status of an instance.
///
/// Rebalancing <-> Running; both -> Stopping -> Stopped, or -> Failing -> Failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// No thread has started yet.
    Created,
    /// A thread waits for its tasks or restores their stores. The tasks that are ready process records meanwhile.
    Rebalancing,
    /// All active tasks process records.
    Running,
    /// The threads commit and leave the group.
    Stopping,
    /// The instance has stopped without an error.
    Stopped,
    /// A thread has failed, and the others commit and leave the group.
    Failing,
    /// The instance has stopped because of an error.
    Failed,
}

impl Status {
    /// Whether the instance has stopped for good.
    pub fn has_ended(self) -> bool {
        matches!(self, Status::Stopped | Status::Failed)
    }
}

/// What happens after a stream thread has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaction {
    /// A new thread starts at the committed offsets.
    ReplaceThread,
    /// This instance stops. The other instances take its tasks.
    StopInstance,
    /// All instances of the application stop.
    StopApplication,
}

/// How far a store is in restoring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreStep {
    /// The store begins to read its changelog.
    Start,
    /// The store has applied more records.
    Batch,
    /// The store of an active task is complete. A standby never gets here.
    End,
}

/// The progress of one store of one task.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RestoreProgress {
    /// What has happened.
    pub step: RestoreStep,
    /// The task.
    pub task: TaskId,
    /// The name of the store.
    pub store: String,
    /// The partition that the store reads.
    pub changelog: TopicPartition,
    /// Whether the task is a standby.
    pub is_standby: bool,
    /// The offset at which the store began: its checkpoint, or the start of the changelog.
    pub from: i64,
    /// The next offset to read.
    pub position: i64,
    /// The offset to reach.
    pub end: i64,
    /// The number of records applied since `from`.
    pub records: u64,
}
