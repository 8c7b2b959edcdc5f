//! Runs the tasks of group coordinators: it has share coordinators create, reset or delete the state of a group's
//! partitions, and reports the results together.

use std::collections::BTreeMap;

use actor::message::WorkId;
use coordinator::group::ShareTask;
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, TopicIdPartition};

use super::rpcs::{Ask, Purpose, Rpc};
use crate::partitions::Slot;
use crate::shard::{Shard, Turn};

pub(super) type Tasks = BTreeMap<WorkId, RunningTask>;

pub(super) struct RunningTask {
    /// The partition of `__consumer_offsets` whose coordinator waits, with the epoch of that coordinator.
    coordinator: (TopicIdPartition, LeaderEpoch),
    group: Str,
    rpc_count: usize,
    errors: Vec<(TopicIdPartition, ErrorCode)>,
}

impl Shard {
    pub(crate) fn start_share_task(&mut self, turn: &Turn, slot: Slot, task: ShareTask) {
        let partition = self.partitions.at(slot).expect("a coordinator has a partition");
        let coordinator = (partition.id, self.coordinators.groups.partitions[&slot].leader_epoch);
        let (id, ShareTask { group, operations, timeout_ms }) = (self.new_work(), task);
        let running = RunningTask {
            coordinator,
            group: group.clone(),
            rpc_count: operations.len(),
            errors: Vec::new(),
        };
        self.shares.tasks.insert(id, running);
        for (partition, operation) in operations {
            let mut rpc = Rpc::new(turn, group.clone(), partition, Ask::State(operation), Purpose::Task(id));
            rpc.deadline_us = turn.after_ms(timeout_ms.into());
            self.shares.rpcs.push(rpc);
        }
    }

    pub(super) fn on_task_rpc_done(&mut self, turn: &mut Turn, id: WorkId, rpc: &Rpc) {
        let Some(task) = self.shares.tasks.get_mut(&id) else { return };
        task.errors.push((rpc.partition, rpc.outcome.error));
        if task.errors.len() == task.rpc_count
            && let Some(task) = self.shares.tasks.remove(&id)
            && let Some(slot) = self.partitions.slot(&task.coordinator.0)
            && self
                .coordinators
                .groups
                .partitions
                .get(&slot)
                .is_some_and(|at| at.leader_epoch == task.coordinator.1)
        {
            self.report_share_task(turn, slot, &task.group, &task.errors);
        }
    }
}
