//! A simulated operator who adds a broker to the cluster and may remove it again. It moves partitions to the added
//! broker, later drains that broker, and unregisters it once it has stopped. The operator sends one request at a time,
//! to any node. In the runs with the balancer, it leaves most of that to the controller.

use balancer::state::Intent;
use protocol::messages::{ListPartitionReassignmentsRequest, UnregisterBrokerRequest};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::TopicIdPartition;

use super::Program;
use super::balancer_operator::has_stuck_move;
use super::exchange::Exchange;
use super::reassigner::Reassignment;
use crate::commands::{BrokerAction, ClientContext, Reply};
use crate::invariants::added_broker::{AddedBroker, Stage};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::MachineIndex;

enum AwaitedReply {
    Reassign(Reassignment),
    Unregister,
    List,
}

/// The name of this client in violation reports.
const NAME: &str = "the broker operator";

#[derive(Default)]
pub struct BrokerOperator {
    exchange: Exchange<AwaitedReply>,
}

impl BrokerOperator {
    pub fn new() -> BrokerOperator {
        BrokerOperator::default()
    }

    fn send(&mut self, api: &mut ClientContext<'_>, request: impl Into<Request>, pending: AwaitedReply) {
        let request = request.into();
        let version = request.api_key().previous_stable_versions().max;
        self.exchange.send(api, version, request, pending);
    }

    fn list(&mut self, api: &mut ClientContext<'_>) {
        let request = ListPartitionReassignmentsRequest { timeout_ms: 10_000, topics: None };
        self.send(api, request, AwaitedReply::List);
    }

    fn reassign(
        &mut self,
        api: &mut ClientContext<'_>,
        (name, id): (Str, TopicIdPartition),
        target: Option<Vec<MachineIndex>>,
    ) {
        let reassignment = Reassignment::new(api, id, target);
        self.send(api, reassignment.request(name, true), AwaitedReply::Reassign(reassignment));
    }

    /// Reassigns one more partition to the added broker, either in place of an existing replica or as an extra one.
    fn give(&mut self, api: &mut ClientContext<'_>, machine: MachineIndex) {
        let chosen = api.choose_partition().filter(|(_, id)| !api.model.reassignments.is_pending(id));
        let Some((name, id)) = chosen else { return self.list(api) };
        let Some(partition) = api.model.partitions.get(&id) else { return self.list(api) };
        if partition.replicas.contains(&machine) || partition.is_reassigning() {
            return self.list(api);
        }
        let mut target = partition.replicas.clone();
        if api.random.one_in(2) {
            target.swap_remove(api.random.below(target.len() as u64) as usize);
        }
        let place = api.random.below(target.len() as u64 + 1) as usize;
        target.insert(place, machine);
        self.reassign(api, (name, id), Some(target));
    }

    /// Removes the added broker from the replicas of one partition. Another machine may become a replica instead.
    fn take(&mut self, api: &mut ClientContext<'_>, machine: MachineIndex) {
        let held = api.model.added_broker.iter().flat_map(|added_broker| &added_broker.held);
        let held = held.filter(|(id, _)| !api.model.reassignments.is_pending(id));
        let held: Vec<_> = held.map(|(id, name)| (name.clone(), *id)).collect();
        let chosen = held.get(api.random.below(held.len().max(1) as u64) as usize).cloned();
        let Some((name, id)) = chosen else { return self.list(api) };
        let Some(partition) = api.model.partitions.get(&id).cloned() else { return self.list(api) };
        // If a reassignment is already running, wait for it to finish or cancel it. As in Kafka, setting a new target
        // would keep parts of the running reassignment.
        if partition.is_reassigning() {
            let is_leaving = partition.removing.contains(&machine) && !partition.adding.contains(&machine);
            return match is_leaving && !api.random.one_in(8) {
                true => self.list(api),
                false => self.reassign(api, (name, id), None),
            };
        }
        let mut target: Vec<_> = partition.replicas.iter().copied().filter(|one| *one != machine).collect();
        if target.is_empty() || api.random.one_in(2) {
            let other = api.random.below(api.model.nodes as u64) as usize;
            if !target.contains(&other) {
                target.push(other);
            }
        }
        self.reassign(api, (name, id), Some(target));
    }

    /// Moves replicas off the added broker, and stops it when it has none left.
    fn drain(&mut self, api: &mut ClientContext<'_>, added_broker: (MachineIndex, bool)) {
        let (machine, holds) = added_broker;
        let image =
            api.model.newest_image.clone().filter(|_| api.model.balancing.is_used).map(|(_, image)| image);
        let intent = image.as_ref().map(|image| image.balancer_state().intent(machine as i32 + 1));
        let is_registered = api.model.added_broker.as_ref().is_some_and(|broker| broker.is_fenced.is_some());
        let awaits_balancer =
            is_registered && intent.is_some_and(|intent| !matches!(intent, Some(Intent::Removed(_))));
        if !holds && !awaits_balancer {
            api.change_added_broker(BrokerAction::Stop);
            return self.list(api);
        }
        // A broker with a damaged log cannot be drained, because no other replica can copy that log.
        let held = api.model.added_broker.iter().flat_map(|broker| broker.held.keys());
        let is_hindered = image.as_ref().is_some_and(|image| has_stuck_move(api.model, image));
        if held.into_iter().any(|id| api.model.is_damaged(id.topic_id))
            || (is_hindered && api.model.faults_ended)
        {
            api.change_added_broker(BrokerAction::CancelDrain);
            return self.list(api);
        }
        if image.is_some() { self.list(api) } else { self.take(api, machine) }
    }

    /// Unregisters the added broker after it has stopped. If a partition still needs that broker, restarts it instead.
    fn unregister(&mut self, api: &mut ClientContext<'_>, machine: MachineIndex) {
        let Some(AddedBroker { is_fenced: Some(true), held, is_eligible, .. }) = &api.model.added_broker
        else {
            return self.list(api);
        };
        let needs_it = |id: &TopicIdPartition| {
            let partition = api.model.partitions.get(id);
            partition.is_some_and(|partition| {
                partition.leader.is_none() || partition.in_sync.iter().all(|one| *one == machine)
            })
        };
        if held.keys().any(needs_it) {
            api.change_added_broker(BrokerAction::RestartToDrain);
            return self.list(api);
        }
        if api.model.balancing.is_used {
            return if held.is_empty() { self.list(api) } else { self.take(api, machine) };
        }
        // Sometimes unregister the broker while partitions still list it as a replica. This is harmless as long as it
        // is not eligible to become their leader.
        if !held.is_empty() && (*is_eligible || !api.random.one_in(4)) {
            return self.take(api, machine);
        }
        self.send_unregister(api, machine);
    }

    fn send_unregister(&mut self, api: &mut ClientContext<'_>, machine: MachineIndex) {
        if let Some(added_broker) = &mut api.model.added_broker {
            added_broker.unregister_requested = true;
        }
        let broker_id = machine as i32 + 1;
        api.log_line(|| format!("unregisters broker {broker_id}"));
        self.send(api, UnregisterBrokerRequest { broker_id }, AwaitedReply::Unregister);
    }

    /// Keeps moving partitions to the broker. Occasionally the operator unregisters the broker by mistake, and the
    /// broker has to restart. That mistake is simulated only in runs where disks lose no data, because after such a
    /// restart the controller, like Kafka's, would not notice lost records.
    fn enlarge(&mut self, api: &mut ClientContext<'_>, (machine, holds): (MachineIndex, bool)) {
        if api.model.faults_ended {
            return if holds { self.list(api) } else { self.give(api, machine) };
        }
        // A reassignment pins its topic, which would leave the balancer little to do.
        if api.model.balancing.is_used && !api.random.one_in(8) {
            return self.list(api);
        }
        match api.random.below(40) {
            0 if api.model.is_lossless => {
                api.coverage.count("node added", "to be unregistered while it lives");
                self.send_unregister(api, machine);
            }
            0..20 => self.give(api, machine),
            _ => self.list(api),
        }
    }

    /// Called while the broker is unregistered. Removes the broker from partitions that still list it. Then the
    /// operator may start the broker again, if `starts_again` is set, or try to move a partition to it, which must
    /// fail.
    fn on_unregistered(&mut self, api: &mut ClientContext<'_>, (machine, holds): (MachineIndex, bool)) {
        match (holds, api.model.faults_ended) {
            (true, _) => self.take(api, machine),
            (false, _) if api.model.added_broker.as_ref().is_some_and(|one| one.starts_again) => {
                if api.random.one_in(4) {
                    api.change_added_broker(BrokerAction::Start);
                }
                self.list(api);
            }
            (false, false) if api.random.one_in(2) => self.give(api, machine),
            (false, _) => self.list(api),
        }
    }
}

impl Program for BrokerOperator {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
        }
        if self.exchange.is_waiting() {
            return;
        }
        let Some(added_broker) = &api.model.added_broker else { return };
        let (machine, holds) = (added_broker.machine, !added_broker.held.is_empty());
        if added_broker.must_reregister && matches!(added_broker.stage, Stage::Running | Stage::Draining) {
            api.change_added_broker(BrokerAction::Reregister);
            return self.list(api);
        }
        match added_broker.stage {
            Stage::Running if added_broker.takes_replicas() => self.enlarge(api, (machine, holds)),
            Stage::Draining => self.drain(api, (machine, holds)),
            Stage::Stopped => self.unregister(api, machine),
            Stage::Unregistered => self.on_unregistered(api, (machine, holds)),
            Stage::Off | Stage::Running | Stage::Stopping => self.list(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, NAME) else { return };
        match (&reply.response, pending) {
            (Response::AlterPartitionReassignments(response), AwaitedReply::Reassign(reassignment)) => {
                reassignment.answered(api, response);
            }
            (Response::UnregisterBroker(response), AwaitedReply::Unregister) => {
                api.count_error(ApiKey::UnregisterBroker, response.error_code);
                if ErrorCode::from(response.error_code) == ErrorCode::None {
                    api.coverage.count("node added", "unregistered");
                }
            }
            (Response::ListPartitionReassignments(response), AwaitedReply::List) => {
                api.count_error(ApiKey::ListPartitionReassignments, response.error_code);
            }
            _ => api.model.violation(format!("{NAME} got a response to a request that it did not send")),
        }
        let is_at_rest = api.model.added_broker.as_ref().is_none_or(AddedBroker::is_at_rest);
        api.wake_in_about(if api.model.faults_ended && is_at_rest { 800_000 } else { 100_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if let Some(AwaitedReply::Reassign(reassignment)) = self.exchange.on_closed() {
            reassignment.unanswered(api);
        }
        api.wake_in_about(50_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn name(&self) -> &'static str {
        "broker operator"
    }
}
