//! Deleted records do not come back: after a restart, a log starts no earlier than the checkpoint file on the disk says.
//! With the safe defaults, the start that DeleteRecords has confirmed holds on every later leader that is elected cleanly.
//! Only committed records are deleted, so a log never starts after its high watermark.

use std::collections::BTreeMap;

use broker::shard::inspection::ReplicaStatus;
use types::TopicIdPartition;

use crate::world::MachineIndex;

#[derive(Default)]
pub struct LogStarts {
    /// The log start offsets that were in the checkpoint files when each node last started, for logs that are not open
    /// yet.
    checkpointed: BTreeMap<(MachineIndex, TopicIdPartition), i64>,
    deleted: BTreeMap<TopicIdPartition, i64>,
    highest: BTreeMap<TopicIdPartition, i64>,
}

impl LogStarts {
    /// Records the log start offsets in a node's checkpoint files, just before the node starts.
    pub fn restart(&mut self, machine: MachineIndex, checkpointed: Vec<(TopicIdPartition, i64)>) {
        self.checkpointed.retain(|(other, _), _| *other != machine);
        self.checkpointed.extend(checkpointed.into_iter().map(|(id, start)| ((machine, id), start)));
    }

    pub fn on_deleted(&mut self, id: TopicIdPartition, low_watermark: i64) {
        self.deleted.insert(id, low_watermark);
    }

    pub fn note(&mut self, now: &ReplicaStatus<'_>) {
        let highest = self.highest.entry(now.id).or_default();
        *highest = now.log_start_offset.0.max(*highest);
    }

    /// The latest start that a replica of the partition has had.
    pub fn highest(&self, id: &TopicIdPartition) -> i64 {
        self.highest.get(id).copied().unwrap_or(0)
    }

    /// A replica that is reassigned away before it has opened its log gets a new log if it is assigned back.
    pub fn on_replicas(&mut self, id: &TopicIdPartition, replicas: &[MachineIndex]) {
        self.checkpointed.retain(|(machine, other), _| other != id || replicas.contains(machine));
    }

    /// Checks the replica that serves consumers.
    pub fn check_deleted(&self, machine: MachineIndex, now: &ReplicaStatus<'_>) -> Result<(), String> {
        let ReplicaStatus { id, log_start_offset, .. } = now;
        match self.deleted.get(id) {
            Some(deleted) if log_start_offset.0 < *deleted => Err(format!(
                "{id} starts at {log_start_offset} on node {machine}, but the records below {deleted} were deleted"
            )),
            _ => Ok(()),
        }
    }

    /// Checks that a replica's log start offset is not below the checkpointed one. Applies only the first time that the
    /// log is seen open after its node has started.
    pub fn check(&mut self, machine: MachineIndex, now: &ReplicaStatus<'_>) -> Result<(), String> {
        let start = now.log_start_offset.0;
        match self.checkpointed.remove(&(machine, now.id)) {
            Some(checkpointed) if start < checkpointed => Err(format!(
                "{} on node {machine} starts at {start} after a restart, but its checkpoint file has {checkpointed}",
                now.id
            )),
            _ => Ok(()),
        }
    }
}

pub fn check_high_watermark(machine: MachineIndex, status: &ReplicaStatus<'_>) -> Result<(), String> {
    let ReplicaStatus { id, log_start_offset, high_watermark, .. } = status;
    if log_start_offset <= high_watermark {
        return Ok(());
    }
    Err(format!(
        "{id} on node {machine} starts at {log_start_offset}, past its high watermark {high_watermark}"
    ))
}
