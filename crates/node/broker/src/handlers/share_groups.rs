//! ShareGroupHeartbeat and ShareGroupDescribe (KIP-932): checks that share groups are switched on and that the client
//! may see the topics, and passes the request to the shard of the group.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
};
use protocol::{ErrorCode, Response, Str};

use super::Broker;
use super::consumer_groups::refuse;
use super::groups::split;
use crate::runtime::{Answer, Turn};

/// The length of a UUID with dashes.
const MEMBER_ID_MAX: usize = 36;

pub(super) fn is_member_id(id: &str) -> bool {
    !id.is_empty() && id.chars().nth(MEMBER_ID_MAX).is_none()
}

pub(super) fn check_enabled(broker: &Broker) -> Result<(), ErrorCode> {
    if broker.shares.is_enabled() { Ok(()) } else { Err(ErrorCode::UnsupportedVersion) }
}

pub(crate) fn heartbeat(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: ShareGroupHeartbeatRequest,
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
    if !is_member_id(&request.member_id) {
        return Answer::Response(Response::ShareGroupHeartbeat(ShareGroupHeartbeatResponse {
            error_code: ErrorCode::InvalidRequest.code(),
            error_message: Some(Str::from_static("The member id must have 1 to 36 characters.")),
            ..Default::default()
        }));
    }
    let requests = vec![(request.group_id.clone(), request.into())];
    split(broker, turn, call, Response::ShareGroupHeartbeat(Default::default()), requests)
}

pub(crate) fn describe(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: ShareGroupDescribeRequest,
) -> Answer {
    if let Err(error) = check_enabled(broker) {
        return refuse(&call, request.into(), error);
    }
    let one =
        |id: &Str| (id.clone(), ShareGroupDescribeRequest { group_ids: vec![id.clone()], ..request }.into());
    let requests = request.group_ids.iter().map(one).collect();
    split(broker, turn, call, Response::ShareGroupDescribe(Default::default()), requests)
}

/// Hides each group whose assignment has a topic that the client may not describe.
pub(super) fn finish_describe(
    broker: &Broker,
    call: &Call,
    mut response: ShareGroupDescribeResponse,
) -> Response {
    for group in &mut response.groups {
        let mut topics = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
        if !topics
            .all(|topic| broker.is_authorized(call, Operation::Describe, Resource::Topic(&topic.topic_name)))
        {
            *group = DescribedGroup {
                group_id: group.group_id.clone(),
                error_code: ErrorCode::TopicAuthorizationFailed.code(),
                error_message: Some(Str::from_static(super::consumer_groups::HIDDEN_GROUP)),
                ..Default::default()
            };
        }
    }
    Response::ShareGroupDescribe(response)
}
