//! DescribeProducers: the active idempotent and transactional producers of partitions.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::message::PartitionOperation;
use protocol::messages::describe_producers_request::DescribeProducersRequest;
use protocol::messages::describe_producers_response::{
    DescribeProducersResponse, PartitionResponse, TopicResponse,
};
use protocol::{ErrorCode, Response, Str};
use types::TopicIdPartition;

use super::Broker;
use super::parts::push_operation;
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: DescribeProducersRequest,
) -> Answer {
    let mut response = DescribeProducersResponse::default();
    let mut parts = Vec::new();
    for (t, topic) in request.topics.into_iter().enumerate() {
        let authorized = broker.authorize(&call, Operation::Read, Resource::Topic(&topic.name));
        let mut answers = Vec::with_capacity(topic.partition_indexes.len());
        for (p, &index) in topic.partition_indexes.iter().enumerate() {
            let mut answer = PartitionResponse { partition_index: index, ..Default::default() };
            match authorized.and_then(|()| broker.cluster.resolve_name(&topic.name, index)) {
                Err(error) => fail(&mut answer, error),
                Ok((id, owner)) => {
                    let place = (t as u32, p as u32);
                    push_operation(&mut parts, owner, place, id, PartitionOperation::DescribeProducers);
                }
            }
            answers.push(answer);
        }
        response.topics.push(TopicResponse { name: topic.name, partitions: answers });
    }
    broker.scatter(turn, call, Response::DescribeProducers(response), parts)
}

fn fail(answer: &mut PartitionResponse, error: ErrorCode) {
    answer.error_code = error.code();
    answer.error_message = Some(Str::from_static(error.message()));
}

/// Describes the producers of a partition of this shard.
pub(crate) fn describe(broker: &Broker, id: &TopicIdPartition) -> PartitionResponse {
    let mut answer = PartitionResponse { partition_index: id.partition, ..Default::default() };
    match broker.partitions.get(id) {
        None => fail(&mut answer, broker.cluster.missing_partition_error(id)),
        Some(partition) if partition.offline => fail(&mut answer, ErrorCode::KafkaStorageError),
        // Leadership is not required: a follower answers from the records that it has replicated.
        Some(partition) => answer.active_producers = partition.log.active_producers(),
    }
    answer
}
