//! OffsetForLeaderEpoch: the end offset of a leader epoch. Followers and clients use it to find out which of
//! their records the leader does not have (KIP-101, KIP-320).

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::message::PartitionOperation;
use protocol::Response;
use protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
use protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};
use types::{LeaderEpoch, TopicIdPartition};

use super::Broker;
use super::parts::push_operation;
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: OffsetForLeaderEpochRequest,
) -> Answer {
    let mut response = OffsetForLeaderEpochResponse::default();
    let mut parts = Vec::new();
    let is_authorized_broker = broker.is_authorized(&call, Operation::ClusterAction, Resource::Cluster);
    for (t, topic) in request.topics.into_iter().enumerate() {
        let authorized = match is_authorized_broker {
            true => Ok(()),
            false => broker.authorize(&call, Operation::Describe, Resource::Topic(&topic.topic)),
        };
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for (p, wanted) in topic.partitions.iter().enumerate() {
            let mut answer = empty_answer(wanted.partition);
            match authorized.and_then(|()| broker.cluster.resolve_name(&topic.topic, wanted.partition)) {
                Err(error) => answer.error_code = error.code(),
                Ok((id, owner)) => {
                    let operation = PartitionOperation::EpochEnd {
                        leader_epoch: wanted.leader_epoch,
                        current_leader_epoch: wanted.current_leader_epoch,
                    };
                    push_operation(&mut parts, owner, (t as u32, p as u32), id, operation);
                }
            }
            answers.push(answer);
        }
        response.topics.push(OffsetForLeaderTopicResult { topic: topic.topic, partitions: answers });
    }
    broker.scatter(turn, call, Response::OffsetForLeaderEpoch(response), parts)
}

fn empty_answer(partition: i32) -> EpochEndOffset {
    EpochEndOffset { partition, leader_epoch: -1, end_offset: -1, error_code: 0 }
}

/// Returns the end offset of an epoch in a partition of this shard.
pub(crate) fn end_of(
    broker: &Broker,
    id: &TopicIdPartition,
    leader_epoch: i32,
    current_leader_epoch: i32,
) -> EpochEndOffset {
    let mut answer = empty_answer(id.partition);
    let found = match broker.partitions.get(id) {
        None => Err(broker.cluster.missing_partition_error(id)),
        Some(partition) => partition
            .check_leader(current_leader_epoch)
            .map(|()| partition.end_of_epoch(LeaderEpoch(leader_epoch))),
    };
    match found {
        Err(error) => answer.error_code = error.code(),
        Ok((epoch, end)) => (answer.leader_epoch, answer.end_offset) = (epoch.0, end.0),
    }
    answer
}
