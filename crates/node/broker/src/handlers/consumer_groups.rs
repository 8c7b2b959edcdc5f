//! ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848): checks that the protocol is switched on and that the
//! client may see the topics, and passes the request to the shard of the group.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::consumer_group_describe_response::DescribedGroup;
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
};
use protocol::{ErrorCode, Request, Response, Str};

use super::Broker;
use super::groups::split;
use crate::runtime::{Answer, Turn};
use crate::subsystems::coordinators::refuse_group_request;

/// Kafka's message for a group that the client may not see.
pub(super) const HIDDEN_GROUP: &str =
    "The group has described topic(s) that the client is not authorized to describe.";

pub(crate) fn heartbeat(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: ConsumerGroupHeartbeatRequest,
) -> Answer {
    let mut topics = request.subscribed_topic_names.iter().flatten();
    let checked = check_enabled(broker)
        .and_then(|()| broker.authorize(&call, Operation::Read, Resource::Group(&request.group_id)))
        .and_then(|()| {
            topics.try_for_each(|name| broker.authorize(&call, Operation::Describe, Resource::Topic(name)))
        });
    if let Err(error) = checked {
        return refuse(&call, request.into(), error);
    }
    let requests = vec![(request.group_id.clone(), request.into())];
    split(broker, turn, call, Response::ConsumerGroupHeartbeat(Default::default()), requests)
}

pub(crate) fn describe(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: ConsumerGroupDescribeRequest,
) -> Answer {
    if let Err(error) = check_enabled(broker) {
        return refuse(&call, request.into(), error);
    }
    let one = |id: &Str| {
        (id.clone(), ConsumerGroupDescribeRequest { group_ids: vec![id.clone()], ..request }.into())
    };
    let requests = request.group_ids.iter().map(one).collect();
    split(broker, turn, call, Response::ConsumerGroupDescribe(Default::default()), requests)
}

/// Hides each group whose assignment has a topic that the client may not describe.
pub(super) fn finish_describe(
    broker: &Broker,
    call: &Call,
    mut response: ConsumerGroupDescribeResponse,
) -> Response {
    for group in &mut response.groups {
        let assignments =
            group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
        let is_visible = assignments
            .flat_map(|assignment| &assignment.topic_partitions)
            .all(|topic| broker.is_authorized(call, Operation::Describe, Resource::Topic(&topic.topic_name)));
        if !is_visible {
            *group = DescribedGroup {
                group_id: group.group_id.clone(),
                error_code: ErrorCode::TopicAuthorizationFailed.code(),
                error_message: Some(Str::from_static(HIDDEN_GROUP)),
                ..Default::default()
            };
        }
    }
    Response::ConsumerGroupDescribe(response)
}

fn check_enabled(broker: &Broker) -> Result<(), ErrorCode> {
    if broker.coordinators.group_config().consumer.is_enabled {
        Ok(())
    } else {
        Err(ErrorCode::UnsupportedVersion)
    }
}

pub(super) fn refuse(call: &Call, request: Request, error: ErrorCode) -> Answer {
    refuse_group_request(request, call.api_version, error).expect("it is a request about a group").into()
}
