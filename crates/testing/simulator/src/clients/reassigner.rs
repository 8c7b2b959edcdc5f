//! A simulated operator who reassigns partitions under load: it adds and removes replicas, and cancels and lists
//! reassignments. It sends one request at a time, to any node.

use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ListPartitionReassignmentsRequest,
};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::TopicIdPartition;

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::MachineIndex;

/// A request to reassign one partition.
pub struct Reassignment {
    id: TopicIdPartition,
    /// The new replicas. `None` cancels the running reassignment.
    target: Option<Vec<MachineIndex>>,
    /// The replicas before the request. `None` if another reassignment was running.
    before: Option<Vec<MachineIndex>>,
}

impl Reassignment {
    /// Creates a reassignment and reserves its partition, so that no other client reassigns it until the response
    /// arrives.
    pub fn new(
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        target: Option<Vec<MachineIndex>>,
    ) -> Reassignment {
        let partition = api.model.partitions.get(&id).filter(|partition| !partition.is_reassigning());
        let before = partition.map(|partition| partition.replicas.clone());
        api.log_line(|| format!("reassigns {id} to {target:?}"));
        api.model.reassignments.reserve(id);
        Reassignment { id, target, before }
    }

    pub fn request(&self, name: Str, allows_change: bool) -> AlterPartitionReassignmentsRequest {
        let node = |machine: &MachineIndex| *machine as i32 + 1;
        let replicas = self.target.as_ref().map(|target| target.iter().map(node).collect());
        let partition = ReassignablePartition { partition_index: self.id.partition, replicas };
        AlterPartitionReassignmentsRequest {
            timeout_ms: 10_000,
            allow_replication_factor_change: allows_change,
            topics: vec![ReassignableTopic { name, partitions: vec![partition] }],
        }
    }

    /// Records the result in the model. Returns the error code.
    pub fn answered(
        &self,
        api: &mut ClientContext<'_>,
        response: &AlterPartitionReassignmentsResponse,
    ) -> ErrorCode {
        let first = response.responses.first().and_then(|topic| topic.partitions.first());
        let code = match (response.error_code, first) {
            (0, Some(partition)) => partition.error_code,
            (0, None) => ErrorCode::UnknownServerError.code(),
            (code, _) => code,
        };
        api.count_error(ApiKey::AlterPartitionReassignments, code);
        let all = &mut api.model.reassignments;
        all.answered(&self.id);
        match (ErrorCode::from(code), &self.target) {
            (ErrorCode::None, Some(target)) => {
                all.accepted(self.id, target, self.before.as_deref());
                api.coverage.count("transition", "reassignment asked for");
            }
            (ErrorCode::None, None) => {
                all.cancelled(self.id);
                api.coverage.count("transition", "reassignment cancelled");
            }
            (
                ErrorCode::InvalidReplicaAssignment
                | ErrorCode::InvalidReplicationFactor
                | ErrorCode::UnknownTopicOrPartition,
                _,
            ) => {}
            // An error does not prove that the reassignment was not applied. A node may forward the request twice, and
            // the second attempt then fails because the first one succeeded.
            _ => all.mark_unclear(self.id),
        }
        ErrorCode::from(code)
    }

    /// Called when the connection closes before the response arrives. Marks the reassignment's outcome as unknown.
    pub fn unanswered(&self, api: &mut ClientContext<'_>) {
        api.model.reassignments.answered(&self.id);
        api.model.reassignments.mark_unclear(self.id);
    }
}

/// The name of this client in violation reports.
const NAME: &str = "the reassigner";

#[derive(Default)]
pub struct Reassigner {
    exchange: Exchange<Option<Reassignment>>,
}

impl Reassigner {
    pub fn new() -> Reassigner {
        Reassigner::default()
    }

    fn draw_target(api: &mut ClientContext<'_>) -> Vec<MachineIndex> {
        let mut machines = api.model.members();
        let count = (1 + api.random.below(3) as usize).min(machines.len());
        let drawn =
            (0..count).map(|_| machines.swap_remove(api.random.below(machines.len() as u64) as usize));
        drawn.collect()
    }

    fn alter(&mut self, api: &mut ClientContext<'_>) {
        let chosen = api.choose_partition().filter(|(_, id)| !api.model.reassignments.is_pending(id));
        let Some((name, id)) = chosen else { return self.list(api) };
        let has_pending_request =
            api.model.partitions.get(&id).is_some_and(|partition| partition.is_reassigning());
        // Where unclean elections are allowed, a cancellation may put a replica in sync that lacks committed records.
        let may_cancel = has_pending_request && !api.model.survival.is_topic_given_up(id.topic_id);
        let cancels = may_cancel && !api.random.one_in(4);
        let target = (!cancels).then(|| Self::draw_target(api));
        let allows_change = !api.random.one_in(4);
        let reassignment = Reassignment::new(api, id, target);
        self.send(api, reassignment.request(name, allows_change), Some(reassignment));
    }

    fn list(&mut self, api: &mut ClientContext<'_>) {
        self.send(api, ListPartitionReassignmentsRequest { timeout_ms: 10_000, topics: None }, None);
    }

    fn send(
        &mut self,
        api: &mut ClientContext<'_>,
        request: impl Into<Request>,
        reassignment: Option<Reassignment>,
    ) {
        let request = request.into();
        // Use the newest version that Kafka 4.3 has, because version 0 cannot specify whether the replication factor
        // may change.
        let version = request.api_key().previous_stable_versions().max;
        self.exchange.send(api, version, request, reassignment);
    }
}

impl Program for Reassigner {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
        }
        if self.exchange.is_waiting() {
            return;
        }
        match api.model.faults_ended || api.random.one_in(5) {
            true => self.list(api),
            false => self.alter(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(reassignment) = self.exchange.answered(api, &reply, NAME) else { return };
        match (&reply.response, reassignment) {
            (Response::AlterPartitionReassignments(response), Some(reassignment)) => {
                reassignment.answered(api, response);
            }
            (Response::ListPartitionReassignments(response), None) => {
                api.count_error(ApiKey::ListPartitionReassignments, response.error_code);
            }
            _ => api.model.violation(format!("{NAME} got a response to a request that it did not send")),
        }
        let delay = if api.model.faults_ended { 800_000 } else { 250_000 };
        api.wake_in_about(delay);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if let Some(Some(reassignment)) = self.exchange.on_closed() {
            reassignment.unanswered(api);
        }
        api.wake_in_about(50_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn name(&self) -> &'static str {
        "reassigner"
    }
}
