//! DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets: answers for the topics that the
//! client may not use, and passes the others to the shard of the group.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use coordinator::group::{described_share_topic, refused_share_alteration, refused_share_deletion};
use protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestTopic;
use protocol::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponseTopic,
};
use protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
};
use protocol::{Response, Str};
use types::Uuid;

use super::Broker;
use super::consumer_groups::refuse;
use super::groups::split;
use super::share_groups::check_enabled;
use crate::runtime::{Answer, Turn};

/// Lists the partitions to describe. Only a group that names no topics needs its coordinator for that, as in Kafka.
/// `Shares::describe_offsets` then fills in their offsets.
pub(crate) fn describe(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: DescribeShareGroupOffsetsRequest,
) -> Answer {
    if let Err(error) = check_enabled(broker) {
        return refuse(&call, request.into(), error);
    }
    let (mut response, mut requests) = (DescribeShareGroupOffsetsResponse::default(), Vec::new());
    for group in request.groups {
        let group_id = group.group_id.clone();
        match &group.topics {
            Some(topics) if broker.is_authorized(&call, Operation::Describe, Resource::Group(&group_id)) => {
                let topics = topics.iter().map(|topic| named_topic(broker, &call, topic)).collect();
                response.groups.push(DescribeShareGroupOffsetsResponseGroup {
                    group_id,
                    topics,
                    ..Default::default()
                });
            }
            _ => requests.push((group_id, DescribeShareGroupOffsetsRequest { groups: vec![group] }.into())),
        }
    }
    split(broker, turn, call, Response::DescribeShareGroupOffsets(response), requests)
}

fn named_topic(
    broker: &Broker,
    call: &Call,
    topic: &DescribeShareGroupOffsetsRequestTopic,
) -> DescribeShareGroupOffsetsResponseTopic {
    let authorized = broker.authorize(call, Operation::Describe, Resource::Topic(&topic.topic_name));
    let found = broker.cluster.topic_by_name(&topic.topic_name).filter(|_| authorized.is_ok());
    let topic_id = found.map_or(Uuid::ZERO, |found| found.id());
    let mut described =
        described_share_topic(topic.topic_name.clone(), topic_id, topic.partitions.iter().copied());
    if let Err(error) = authorized {
        for one in &mut described.partitions {
            (one.error_code, one.error_message) = (error.code(), Some(Str::from_static(error.message())));
        }
    }
    described
}

pub(crate) fn alter(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    mut request: AlterShareGroupOffsetsRequest,
) -> Answer {
    if let Err(error) = check_enabled(broker) {
        return refuse(&call, request.into(), error);
    }
    let mut response = AlterShareGroupOffsetsResponse::default();
    request.topics.retain(|topic| {
        let authorized = broker.authorize(&call, Operation::Read, Resource::Topic(&topic.topic_name));
        authorized.map_err(|error| response.responses.push(refused_share_alteration(topic, error))).is_ok()
    });
    let requests = vec![(request.group_id.clone(), request.into())];
    split(broker, turn, call, Response::AlterShareGroupOffsets(response), requests)
}

pub(crate) fn delete(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    mut request: DeleteShareGroupOffsetsRequest,
) -> Answer {
    if let Err(error) = check_enabled(broker) {
        return refuse(&call, request.into(), error);
    }
    let mut response = DeleteShareGroupOffsetsResponse::default();
    request.topics.retain(|topic| {
        let authorized = broker.authorize(&call, Operation::Read, Resource::Topic(&topic.topic_name));
        authorized
            .map_err(|error| response.responses.push(refused_share_deletion(&topic.topic_name, error)))
            .is_ok()
    });
    let requests = vec![(request.group_id.clone(), request.into())];
    split(broker, turn, call, Response::DeleteShareGroupOffsets(response), requests)
}
