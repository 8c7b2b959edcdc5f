//! The group APIs. A request goes to the shard that owns the group's partition of `__consumer_offsets`. A request that
//! names several groups is split into one request for each group.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::delete_groups_request::DeleteGroupsRequest;
use protocol::messages::describe_groups_request::DescribeGroupsRequest;
use protocol::messages::list_groups_request::ListGroupsRequest;
use protocol::messages::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use protocol::messages::offset_delete_request::{OffsetDeleteRequest, OffsetDeleteRequestPartition};
use protocol::messages::offset_delete_response::{
    OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use protocol::messages::offset_fetch_request::OffsetFetchRequest;
use protocol::messages::{JoinGroupResponse, ListGroupsResponse, OffsetCommitRequest, SyncGroupResponse};
use protocol::{ErrorCode, Request, Response, Str};

use super::Broker;
use super::coordinated::CoordinatorRequests;
use crate::cluster::InternalTopic;
use crate::runtime::{Answer, Turn};
use crate::subsystems::coordinators::refuse_group_request;

/// The first SyncGroup version that must name the protocol (KIP-559).
const SYNC_NAMES_PROTOCOL_SINCE: i16 = 5;
/// From this version on, a JoinGroup error response has a null protocol name. Earlier versions use an empty string.
const NULL_PROTOCOL_SINCE: i16 = 7;
/// The first OffsetFetch version that can name several groups.
const FETCHES_SEVERAL_GROUPS_SINCE: i16 = 8;

/// Handles a request about one group.
pub(crate) fn one(broker: &mut Broker, turn: &mut Turn, call: Call, request: Request) -> Answer {
    if let Request::SyncGroup(request) = &request
        && call.api_version >= SYNC_NAMES_PROTOCOL_SINCE
        && (request.protocol_type.is_none() || request.protocol_name.is_none())
    {
        let error_code = ErrorCode::InconsistentGroupProtocol.code();
        return Answer::Response(Response::SyncGroup(SyncGroupResponse { error_code, ..Default::default() }));
    }
    let mut request = request;
    let group = match &request {
        Request::JoinGroup(request) => &request.group_id,
        Request::SyncGroup(request) => &request.group_id,
        Request::Heartbeat(request) => &request.group_id,
        Request::LeaveGroup(request) => &request.group_id,
        Request::OffsetCommit(request) => &request.group_id,
        Request::OffsetFetch(request) => &request.group_id,
        _ => return Answer::Close,
    };
    let group = group.clone();
    let empty = match &mut request {
        Request::OffsetFetch(_) => Response::OffsetFetch(Default::default()),
        Request::OffsetCommit(request) => match refuse_topics(broker, &call, request) {
            Some(refused) if request.topics.is_empty() => return Answer::Response(refused),
            refused => refused.unwrap_or(Response::OffsetCommit(Default::default())),
        },
        _ => Response::Heartbeat(Default::default()),
    };
    split(broker, turn, call, empty, vec![(group, request)])
}

/// Removes from the request the topics that the client may not read, and returns a response with errors for them. If
/// the client is not authorized for the group itself, nothing is removed, because the group error then applies to all
/// topics.
fn refuse_topics(broker: &Broker, call: &Call, request: &mut OffsetCommitRequest) -> Option<Response> {
    if !broker.cluster.has_authorizer()
        || !broker.is_authorized(call, Operation::Read, Resource::Group(&request.group_id))
    {
        return None;
    }
    let mut refused = OffsetCommitResponse::default();
    request.topics.retain(|topic| {
        let Err(error) =
            broker.permissions().authorize_topic(call, Operation::Read, topic.topic_id, &topic.name)
        else {
            return true;
        };
        let result =
            |partition_index| OffsetCommitResponsePartition { partition_index, error_code: error.code() };
        let partitions = topic.partitions.iter().map(|one| result(one.partition_index)).collect();
        refused.topics.push(OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions,
        });
        false
    });
    (!refused.topics.is_empty()).then_some(Response::OffsetCommit(refused))
}

pub(crate) fn finish_join(api_version: i16, mut response: JoinGroupResponse) -> Response {
    // As in Kafka, a response with GROUP_AUTHORIZATION_FAILED has no member id. Responses with other errors have one.
    if response.error_code == ErrorCode::GroupAuthorizationFailed.code() {
        response.member_id = Str::default();
    }
    if response.error_code != 0 && api_version >= NULL_PROTOCOL_SINCE {
        response.protocol_name = None;
    }
    Response::JoinGroup(response)
}

/// A client that may not describe the cluster sees only the groups that it may describe.
pub(crate) fn finish_list(broker: &Broker, call: &Call, mut response: ListGroupsResponse) -> Response {
    if !broker.is_authorized(call, Operation::Describe, Resource::Cluster) {
        response.groups.retain(|group| {
            broker.is_authorized(call, Operation::Describe, Resource::Group(&group.group_id))
        });
    }
    Response::ListGroups(response)
}

/// Returns errors for topics that the client may not read, and for partitions that do not exist. The group's shard
/// handles all other partitions.
pub(crate) fn offset_delete(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    mut request: OffsetDeleteRequest,
) -> Answer {
    let mut response = OffsetDeleteResponse::default();
    for topic in &mut request.topics {
        let found = broker.cluster.topic_by_name(&topic.name);
        let authorized = broker.authorize(&call, Operation::Read, Resource::Topic(&topic.name));
        let exists = |partition: i32| {
            authorized.is_ok() && found.is_some_and(|found| found.state(partition).is_some())
        };
        let (known, unknown): (Vec<_>, Vec<_>) =
            std::mem::take(&mut topic.partitions).into_iter().partition(|one| exists(one.partition_index));
        topic.partitions = known;
        if !unknown.is_empty() {
            let refused = |one: OffsetDeleteRequestPartition| OffsetDeleteResponsePartition {
                partition_index: one.partition_index,
                error_code: authorized.err().unwrap_or(ErrorCode::UnknownTopicOrPartition).code(),
            };
            let partitions = unknown.into_iter().map(refused).collect();
            response.topics.push(OffsetDeleteResponseTopic { name: topic.name.clone(), partitions });
        }
    }
    request.topics.retain(|topic| !topic.partitions.is_empty());
    // Send the request to the group's shard even if no partitions are left in it. The shard may return a group-level
    // error, which takes precedence over the partition errors.
    let requests = vec![(request.group_id.clone(), Request::OffsetDelete(request))];
    split(broker, turn, call, Response::OffsetDelete(response), requests)
}

/// Merges the response from the group's shard into `all`. A group-level error replaces all per-partition results.
pub(crate) fn merge_offset_delete(all: &mut OffsetDeleteResponse, part: OffsetDeleteResponse) {
    if part.error_code != 0 {
        *all = part;
        return;
    }
    for topic in part.topics {
        match all.topics.iter_mut().find(|known| known.name == topic.name) {
            Some(known) => known.partitions.extend(topic.partitions),
            None => all.topics.push(topic),
        }
    }
}

pub(crate) fn describe(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: DescribeGroupsRequest,
) -> Answer {
    let one = |group: &Str| {
        let request = DescribeGroupsRequest { groups: vec![group.clone()], ..request };
        (group.clone(), Request::DescribeGroups(request))
    };
    let requests = request.groups.iter().map(one).collect();
    split(broker, turn, call, Response::DescribeGroups(Default::default()), requests)
}

pub(crate) fn delete(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: DeleteGroupsRequest,
) -> Answer {
    let one = |group: &Str| {
        (group.clone(), Request::DeleteGroups(DeleteGroupsRequest { groups_names: vec![group.clone()] }))
    };
    let requests = request.groups_names.iter().map(one).collect();
    split(broker, turn, call, Response::DeleteGroups(Default::default()), requests)
}

pub(crate) fn offset_fetch(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: OffsetFetchRequest,
) -> Answer {
    if call.api_version < FETCHES_SEVERAL_GROUPS_SINCE {
        return one(broker, turn, call, Request::OffsetFetch(request));
    }
    let require_stable = request.require_stable;
    let one = |group: protocol::messages::offset_fetch_request::OffsetFetchRequestGroup| {
        let id = group.group_id.clone();
        let request = OffsetFetchRequest { groups: vec![group], require_stable, ..Default::default() };
        (id, Request::OffsetFetch(request))
    };
    let requests = request.groups.into_iter().map(one).collect();
    split(broker, turn, call, Response::OffsetFetch(Default::default()), requests)
}

/// Lists the groups of all partitions of `__consumer_offsets` that this node leads.
pub(crate) fn list(broker: &mut Broker, turn: &mut Turn, call: Call, request: ListGroupsRequest) -> Answer {
    let empty = Response::ListGroups(Default::default());
    let mut parts = CoordinatorRequests::new(InternalTopic::ConsumerOffsets, empty);
    parts.push_for_all(broker, &request.into());
    parts.send(broker, turn, call)
}

/// Returns the permission that the client needs on the group in order to make this request.
const fn operation(request: &Request) -> Operation {
    match request {
        Request::OffsetFetch(_)
        | Request::DescribeGroups(_)
        | Request::ConsumerGroupDescribe(_)
        | Request::StreamsGroupDescribe(_)
        | Request::ShareGroupDescribe(_)
        | Request::DescribeShareGroupOffsets(_) => Operation::Describe,
        Request::OffsetDelete(_) | Request::DeleteShareGroupOffsets(_) | Request::DeleteGroups(_) => {
            Operation::Delete
        }
        _ => Operation::Read,
    }
}

/// Sends each request to the shard of its group. Refuses groups that this node does not coordinate, and groups that the
/// client may not use.
pub(super) fn split(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    response: Response,
    requests: Vec<(Str, Request)>,
) -> Answer {
    let mut parts = CoordinatorRequests::new(InternalTopic::ConsumerOffsets, response);
    let mut described = BTreeSet::new();
    for (group, request) in requests {
        // A description can be large, so a group that is named several times is described once.
        if matches!(
            request,
            Request::ConsumerGroupDescribe(_)
                | Request::StreamsGroupDescribe(_)
                | Request::ShareGroupDescribe(_)
                | Request::DescribeShareGroupOffsets(_)
        ) && !described.insert(group.clone())
        {
            continue;
        }
        let authorized = broker.authorize(&call, operation(&request), Resource::Group(&group));
        match authorized.and_then(|()| parts.partition_of(broker, &group)) {
            Ok(id) => parts.push(id, request),
            Err(error) => {
                if let Some(refused) = refuse_group_request(request, call.api_version, error) {
                    super::merge(&mut parts.response, refused);
                }
            }
        }
    }
    parts.send(broker, turn, call)
}
