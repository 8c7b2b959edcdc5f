//! StreamsGroupHeartbeat and StreamsGroupDescribe (KIP-1071): checks that the protocol is switched on and that the
//! client may use the topics of the topology, and passes the request to the shard of the group.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use metadata::configs::topic::validate_name;
use protocol::messages::streams_group_describe_response::DescribedGroup;
use protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, StreamsGroupTopologyDescriptionUpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse,
};
use protocol::{ErrorCode, Response, Str};

use super::Broker;
use super::consumer_groups::refuse;
use super::groups::split;
use crate::cluster::is_internal;
use crate::runtime::{Answer, Turn};

/// Collects the names of all topics in the given subtopologies. This is a macro because requests and responses use
/// different types with the same fields.
macro_rules! topics_of {
    ($subtopologies:expr) => {
        BTreeSet::from_iter($subtopologies.flat_map(|one| {
            let internal = one.repartition_source_topics.iter().chain(&one.state_changelog_topics);
            let named = one.source_topics.iter().chain(&one.repartition_sink_topics);
            named.chain(internal.map(|topic| &topic.name)).map(Str::as_str)
        }))
    };
}

pub(crate) fn heartbeat(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: StreamsGroupHeartbeatRequest,
) -> Answer {
    if let Err((error, error_message)) = check_heartbeat(broker, &call, &request) {
        let response =
            StreamsGroupHeartbeatResponse { error_code: error.code(), error_message, ..Default::default() };
        return Response::StreamsGroupHeartbeat(response).into();
    }
    let requests = vec![(request.group_id.clone(), request.into())];
    split(broker, turn, call, Response::StreamsGroupHeartbeat(Default::default()), requests)
}

fn check_heartbeat(
    broker: &Broker,
    call: &Call,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<(), (ErrorCode, Option<Str>)> {
    if !broker.coordinators.group_config().streams.is_enabled {
        return Err((ErrorCode::UnsupportedVersion, None));
    }
    broker
        .authorize(call, Operation::Read, Resource::Group(&request.group_id))
        .map_err(|error| (error, None))?;
    let topics = topics_of!(request.topology.iter().flat_map(|topology| &topology.subtopologies));
    check_names(&topics).map_err(|message| (ErrorCode::StreamsInvalidTopology, Some(message.into())))?;
    let authorize = |name| broker.authorize(call, Operation::Describe, Resource::Topic(name));
    topics.into_iter().try_for_each(authorize).map_err(|error| (error, None))
}

fn check_names(topics: &BTreeSet<&str>) -> Result<(), String> {
    let internal: Vec<&str> = topics.iter().copied().filter(|name| is_internal(name)).collect();
    let invalid: Vec<&str> = topics.iter().copied().filter(|name| validate_name(name).is_err()).collect();
    if !internal.is_empty() {
        return Err(format!(
            "Use of Kafka internal topics {} in a Kafka Streams topology is prohibited.",
            internal.join(",")
        ));
    }
    if !invalid.is_empty() {
        // Truncate the list of names, because the message must fit into a protocol string.
        return Err(format!("Topic names {:.1000} are not valid topic names.", invalid.join(",")));
    }
    Ok(())
}

pub(crate) fn describe(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: StreamsGroupDescribeRequest,
) -> Answer {
    if !broker.coordinators.group_config().streams.is_enabled {
        return refuse(&call, request.into(), ErrorCode::UnsupportedVersion);
    }
    let of_group = |id: &Str| StreamsGroupDescribeRequest { group_ids: vec![id.clone()], ..request };
    let requests = request.group_ids.iter().map(|id| (id.clone(), of_group(id).into())).collect();
    split(broker, turn, call, Response::StreamsGroupDescribe(Default::default()), requests)
}

/// Kafka stores the description of a topology (KIP-1331) only with a Java plugin. This is its answer without one.
pub(crate) fn update_description(
    broker: &Broker,
    call: &Call,
    request: &StreamsGroupTopologyDescriptionUpdateRequest,
) -> Answer {
    let (error, message) = match broker.authorize(call, Operation::Read, Resource::Group(&request.group_id)) {
        Ok(()) => (
            ErrorCode::UnsupportedVersion,
            "The broker has no streams group topology description plugin configured.",
        ),
        Err(error) => (error, error.message()),
    };
    let (error_code, error_message) = (error.code(), Some(Str::from_static(message)));
    let response =
        StreamsGroupTopologyDescriptionUpdateResponse { error_code, error_message, ..Default::default() };
    Response::StreamsGroupTopologyDescriptionUpdate(response).into()
}

/// Hides each group whose topology has a topic that the client may not describe.
pub(super) fn finish_describe(
    broker: &Broker,
    call: &Call,
    mut response: StreamsGroupDescribeResponse,
) -> Response {
    for group in &mut response.groups {
        let topics =
            topics_of!(group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten()));
        if topics.iter().all(|name| broker.is_authorized(call, Operation::Describe, Resource::Topic(name))) {
            continue;
        }
        let error = ErrorCode::TopicAuthorizationFailed;
        let error_message =
            Some("The described group uses topics that the client is not authorized to describe.".into());
        let group_id = group.group_id.clone();
        *group = DescribedGroup { group_id, error_code: error.code(), error_message, ..Default::default() };
    }
    Response::StreamsGroupDescribe(response)
}
