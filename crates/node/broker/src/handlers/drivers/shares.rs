//! Runs the queues and RPCs of share groups, and delivers what they have completed.

use std::collections::BTreeMap;

use actor::authorizer::{Operation, Resource};
use coordinator::group::GroupCoordinator;
use protocol::{ErrorCode, Response};
use types::{LeaderEpoch, TopicIdPartition};

use crate::handlers::Broker;
use crate::handlers::share_responses::refusal;
use crate::partitions::Slot;
use crate::runtime::{LocalPart, Turn};
use crate::subsystems::shares::{Completed, RunningLookup, RunningTask, ShareCall};

impl Broker {
    /// Returns whether anything has happened that may complete a waiting request.
    pub(crate) fn run_shares(&mut self, turn: &mut Turn) -> bool {
        if self.shares.is_idle() {
            return false;
        }
        let mut has_progress = false;
        for rpc in self.shares.take_finished_rpcs(turn, &self.cluster) {
            has_progress = true;
            let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
            self.shares.on_rpc_done(turn, logs, &mut self.remote, rpc);
            self.deliver_share_results(turn);
        }
        let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
        has_progress |= self.shares.run_queues(turn, logs, &mut self.remote, &mut self.controller);
        self.deliver_share_results(turn);
        for rpc in self.shares.take_unsent_rpcs() {
            has_progress = true;
            if let Some(LocalPart { to, id, part }) =
                self.shares.route_rpc(turn, &self.cluster, &mut self.controller, rpc)
            {
                self.send_part(turn, to, id, part);
            }
        }
        has_progress
    }

    pub(crate) fn run_share_timers(&mut self, turn: &mut Turn) {
        let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
        self.shares.on_tick(turn, logs, &mut self.remote, &mut self.controller);
        self.deliver_share_results(turn);
    }

    pub(crate) fn deliver_share_results(&mut self, turn: &mut Turn) {
        while let Some(completed) = self.shares.poll() {
            match completed {
                Completed::Call(complete) => {
                    let call = complete.call;
                    let answer = self.share_response(complete);
                    self.answer(turn, call, answer);
                }
                Completed::Refused(call) => {
                    self.answer(turn, call, refusal(&call, ErrorCode::ShareSessionLimitReached, None))
                }
                Completed::Offsets(call, response) => {
                    self.answer(turn, call, Response::DescribeShareGroupOffsets(response).into())
                }
                Completed::Task(task) => self.report_share_task(turn, &task),
                Completed::Lookup(lookup) => self.report_lookup(turn, &lookup),
            }
        }
    }

    /// The slot of the group coordinator that has asked for a result, unless it has been unloaded since.
    fn waiting_coordinator(&self, (partition, epoch): (TopicIdPartition, LeaderEpoch)) -> Option<Slot> {
        self.partitions
            .slot(&partition)
            .filter(|slot| self.coordinators.group_leader_epoch(*slot) == Some(epoch))
    }

    fn report_lookup(&mut self, turn: &mut Turn, lookup: &RunningLookup) {
        if let Some(slot) = self.waiting_coordinator(lookup.coordinator) {
            self.drive::<GroupCoordinator>(turn, slot, |coordinator, context, effects| {
                coordinator.on_bounds(lookup.group.as_ref(), &lookup.bounds, context, effects);
            });
        }
    }

    fn report_share_task(&mut self, turn: &mut Turn, task: &RunningTask) {
        if let Some(slot) = self.waiting_coordinator(task.coordinator) {
            self.drive::<GroupCoordinator>(turn, slot, |coordinator, context, effects| {
                coordinator.on_share_task_done(&task.group, &task.errors, context, effects);
            });
        }
    }

    /// Ends the fetches that have lost the permission for their group or for one of their topics.
    pub(crate) fn authorize_waiting_share_fetches(&mut self, turn: &mut Turn) {
        for id in self.shares.waiting_calls() {
            let refused = self.shares.waiting_call(id).map(|call| self.refused_partitions(call));
            let Some(refused) = refused.filter(|refused| !refused.is_empty()) else { continue };
            let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
            self.shares.refuse_partitions_of(turn, logs, &mut self.remote, id, &refused);
            self.deliver_share_results(turn);
        }
    }

    /// The partitions of a running fetch that its client may not read, each with its error.
    fn refused_partitions(&self, pending: &ShareCall) -> BTreeMap<TopicIdPartition, ErrorCode> {
        let mut refused = BTreeMap::new();
        let Some(fetched) = pending.fetched_partitions() else { return refused };
        let of_group =
            self.authorize(&pending.call, Operation::Read, Resource::Group(&pending.session.group));
        for id in fetched {
            let verdict = of_group.and_then(|()| {
                self.permissions().authorize_topic_id(&pending.call, Operation::Read, id.topic_id)
            });
            if let Err(error) = verdict {
                refused.insert(*id, error);
            }
        }
        refused
    }
}
