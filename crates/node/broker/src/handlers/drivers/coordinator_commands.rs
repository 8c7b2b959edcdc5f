//! Turns requests and deleted topics into calls of the group, transaction and share coordinators.

use actor::message::{RequestContext, TransactionalProducer};
use coordinator::group::GroupCoordinator;
use coordinator::share::{Command, ShareCoordinator};
use coordinator::transaction::TransactionCoordinator;
use protocol::{ErrorCode, Request, Str};
use types::{ProducerEpoch, ProducerId, TopicIdPartition, Uuid};

use crate::cluster::InternalTopic;
use crate::handlers::Broker;
use crate::runtime::{Origin, Turn};
use crate::subsystems::coordinators::{
    GroupReplyOptions, group_command, is_fenced_mirror_commit, refuse_group_request, transaction_command,
};
use crate::subsystems::transactions::{Payload, TransactionalWrite};

impl Broker {
    /// Runs a group request on one of this shard's partitions. A transactional offset commit has to pass
    /// `transactions::admission` first.
    pub(crate) fn run_group_request(
        &mut self,
        turn: &mut Turn,
        origin: Origin,
        partition: TopicIdPartition,
        context: RequestContext,
        request: Request,
    ) {
        if is_fenced_mirror_commit(&self.cluster, &context, &request) {
            let refusal = refuse_group_request(request, context.api_version, ErrorCode::PolicyViolation);
            return self.answer_origin(turn, origin, refusal.expect("it is a request about a group"));
        }
        let Request::TxnOffsetCommit(request) = request else {
            return self.run_group_command(turn, origin, &partition, &context, request);
        };
        let producer = TransactionalProducer {
            transactional_id: request.transactional_id.clone(),
            id: ProducerId(request.producer_id),
            epoch: ProducerEpoch(request.producer_epoch),
        };
        let content = Payload::Offsets { partition, context, request: Box::new(request) };
        self.admit(turn, TransactionalWrite { origin, producer, content });
    }

    /// Passes a request to the group coordinator of one partition of this shard.
    pub(super) fn run_group_command(
        &mut self,
        turn: &mut Turn,
        origin: Origin,
        partition: &TopicIdPartition,
        context: &RequestContext,
        request: Request,
    ) {
        let slot = self.partitions.slot(partition);
        let change = slot.and_then(|slot| {
            self.coordinators.prepare_group_change(turn, &self.cluster, slot, context, &request)
        });
        let options = match change {
            Some(change) => GroupReplyOptions::Reported(Box::new(change)),
            None => GroupReplyOptions::new(&request, context, self.cluster.has_authorizer()),
        };
        if let Some(command) = group_command(request) {
            self.run_command::<GroupCoordinator>(turn, (origin, options), partition, context, &command);
        }
    }

    /// Runs a request on the transaction coordinator of one of this shard's partitions.
    pub(crate) fn run_transaction_request(
        &mut self,
        turn: &mut Turn,
        origin: Origin,
        partition: &TopicIdPartition,
        context: &RequestContext,
        request: Request,
    ) {
        let partition_of = |group: &str| InternalTopic::ConsumerOffsets.partition_of(&self.cluster, group);
        let command = transaction_command(request, |group| partition_of(group).map_or(-1, |id| id.partition));
        self.run_command::<TransactionCoordinator>(turn, (origin, ()), partition, context, &command);
    }

    /// Runs a request on the share coordinator of one of this shard's partitions.
    pub(crate) fn run_share_state_request(
        &mut self,
        turn: &mut Turn,
        origin: Origin,
        partition: &TopicIdPartition,
        context: &RequestContext,
        request: &Request,
    ) {
        let command = Command::from_request(request).expect("it is a request to a share coordinator");
        self.run_command::<ShareCoordinator>(turn, (origin, ()), partition, context, &command);
    }

    /// Removes the committed offsets of deleted topics, which are given by name and id.
    pub(crate) fn remove_offsets_of_topics(&mut self, turn: &mut Turn, deleted: &[(Str, Uuid)]) {
        if deleted.is_empty() {
            return;
        }
        for slot in self.coordinators.group_slots() {
            self.drive::<GroupCoordinator>(turn, slot, |coordinator, context, effects| {
                coordinator.on_topics_deleted(deleted, context, effects);
            });
        }
        for slot in self.coordinators.loaded_share_slots() {
            self.drive::<ShareCoordinator>(turn, slot, ShareCoordinator::on_topics_deleted);
        }
    }

    pub(crate) fn start_groups_in_added_partitions(&mut self, turn: &mut Turn) {
        for slot in self.coordinators.group_slots() {
            self.drive::<GroupCoordinator>(turn, slot, GroupCoordinator::on_partitions_added);
        }
    }
}
