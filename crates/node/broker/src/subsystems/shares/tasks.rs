//! Runs the tasks of group coordinators: it has share coordinators create, reset or delete the state of a group's
//! partitions, and reports the results together.

use std::collections::BTreeMap;

use actor::message::WorkId;
use coordinator::group::ShareTask;
use coordinator::share::Operation;
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, TopicIdPartition};

use super::config::Start;
use super::rpcs::{Ask, Purpose, Rpc};
use super::{Completed, Shares};
use crate::cluster::Cluster;
use crate::runtime::Turn;

/// Members wait for their first assignment meanwhile. Without an answer, the first fetch chooses the start.
const START_TIMEOUT_MS: i64 = 2_000;

pub(super) type Tasks = BTreeMap<WorkId, RunningTask>;

pub(crate) struct RunningTask {
    /// The partition of `__consumer_offsets` whose coordinator waits, with the epoch of that coordinator.
    pub coordinator: (TopicIdPartition, LeaderEpoch),
    pub group: Str,
    rpc_count: usize,
    /// In monotonic microseconds.
    deadline_us: u64,
    pub errors: Vec<(TopicIdPartition, ErrorCode)>,
}

impl Shares {
    pub fn start_task(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        coordinator: (TopicIdPartition, LeaderEpoch),
        task: ShareTask,
    ) {
        let (id, ShareTask { group, operations, timeout_ms }) = (turn.new_work(), task);
        let running = RunningTask {
            coordinator,
            group: group.clone(),
            rpc_count: operations.len(),
            deadline_us: turn.after_ms(timeout_ms.into()),
            errors: Vec::new(),
        };
        self.tasks.insert(id, running);
        let starts_now = self.config.of(&group).start == Start::Subscription;
        for (partition, operation) in operations {
            if let Operation::Initialize { state_epoch, start_offset: ..0 } = operation
                && starts_now
                && let Some(topic) = cluster.topic_by_id(partition.topic_id)
            {
                let ask = Ask::EndOffset(topic.name().clone());
                let mut rpc = Rpc::new(turn, group.clone(), partition, ask, Purpose::Start(id, state_epoch));
                rpc.deadline_us = turn.after_ms(START_TIMEOUT_MS);
                self.rpcs.push(rpc);
            } else {
                self.send_operation(turn, id, partition, operation);
            }
        }
    }

    pub(super) fn on_start_found(&mut self, turn: &Turn, id: WorkId, state_epoch: i32, rpc: Rpc) {
        let start_offset = if rpc.outcome.error.is_error() { -1 } else { rpc.offset };
        self.send_operation(turn, id, rpc.partition, Operation::Initialize { state_epoch, start_offset });
    }

    fn send_operation(&mut self, turn: &Turn, id: WorkId, partition: TopicIdPartition, operation: Operation) {
        let Some(task) = self.tasks.get(&id) else { return };
        let mut rpc = Rpc::new(turn, task.group.clone(), partition, Ask::State(operation), Purpose::Task(id));
        rpc.deadline_us = task.deadline_us;
        self.rpcs.push(rpc);
    }

    pub(super) fn on_task_rpc_done(&mut self, id: WorkId, rpc: &Rpc) {
        let Some(task) = self.tasks.get_mut(&id) else {
            debug_assert!(false, "a task waits for all its RPCs");
            return;
        };
        task.errors.push((rpc.partition, rpc.outcome.error));
        if task.errors.len() == task.rpc_count
            && let Some(task) = self.tasks.remove(&id)
        {
            self.completed.push_back(Completed::Task(task));
        }
    }
}
