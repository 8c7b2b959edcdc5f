//! FindCoordinator: returns the broker that coordinates a group, a transactional id or a share partition. The topic of
//! a coordinator is created by the first request that needs it.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::find_coordinator_request::FindCoordinatorRequest;
use protocol::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
use protocol::{ErrorCode, Response, Str};

use super::Broker;
use crate::cluster::{Cluster, Endpoint, InternalTopic};
use crate::runtime::{Answer, Turn};

/// The first version that can name several keys.
const SEVERAL_KEYS_SINCE: i16 = 4;
/// The first FindCoordinator version that supports the key type for share groups.
const SHARE_KEYS_SINCE: i16 = 6;

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: FindCoordinatorRequest,
) -> Answer {
    let keys =
        if call.api_version >= SEVERAL_KEYS_SINCE { request.coordinator_keys } else { vec![request.key] };
    let listener = broker.listener_name(&call).to_owned();
    let topic = topic_of_keys(request.key_type, call.api_version);
    let authorized: Vec<_> = keys.iter().map(|key| authorize(broker, &call, request.key_type, key)).collect();
    let find = |key, authorized: &Result<(), ErrorCode>| {
        authorized.and(topic).and_then(|topic| find(&broker.cluster, topic, key, &listener))
    };
    let coordinators: Vec<_> = keys
        .iter()
        .zip(&authorized)
        .map(|(key, authorized)| coordinator(key, find(key, authorized)))
        .collect();
    if let Ok(topic) = topic
        && broker.cluster.topic_by_name(topic.name()).is_none()
        && authorized.iter().any(Result::is_ok)
    {
        super::topic_creation::create_internal(broker, turn, &call, topic);
    }
    Answer::Response(Response::FindCoordinator(response(&call, coordinators)))
}

/// Checks that the client is authorized to look up the coordinator for `key`.
fn authorize(broker: &Broker, call: &Call, key_type: i8, key: &str) -> Result<(), ErrorCode> {
    match key_type {
        0 => broker.authorize(call, Operation::Describe, Resource::Group(key)),
        1 => broker.authorize(call, Operation::Describe, Resource::TransactionalId(key)),
        2 if call.api_version >= SHARE_KEYS_SINCE => {
            broker.authorize(call, Operation::ClusterAction, Resource::Cluster)?;
            if is_share_key(key) { Ok(()) } else { Err(ErrorCode::InvalidRequest) }
        }
        _ => Ok(()),
    }
}

/// Whether the key has the form `group:topic id:partition`. The group id may have colons too.
fn is_share_key(key: &str) -> bool {
    let mut parts = key.rsplitn(3, ':');
    parts.next().is_some_and(|partition| partition.parse::<i32>().is_ok())
        && parts.next().is_some_and(|topic_id| topic_id.parse::<types::Uuid>().is_ok())
        && parts.next().is_some_and(|group| !group.trim().is_empty())
}

/// Returns the internal topic for a key type. The types are 0 for group ids, 1 for transactional ids and 2 for share
/// partitions.
fn topic_of_keys(key_type: i8, version: i16) -> Result<InternalTopic, ErrorCode> {
    match key_type {
        0 => Ok(InternalTopic::ConsumerOffsets),
        1 => Ok(InternalTopic::TransactionState),
        2 if version >= SHARE_KEYS_SINCE => Ok(InternalTopic::ShareGroupState),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

fn find(cluster: &Cluster, topic: InternalTopic, key: &str, listener: &str) -> Result<Endpoint, ErrorCode> {
    let partition = topic.partition_of(cluster, key).ok_or(ErrorCode::CoordinatorNotAvailable)?;
    let (leader, _) = cluster.leader_of(&partition).ok_or(ErrorCode::CoordinatorNotAvailable)?;
    let mut endpoints = cluster.endpoints(&[leader], listener);
    endpoints.pop().ok_or(ErrorCode::CoordinatorNotAvailable)
}

fn coordinator(key: &Str, found: Result<Endpoint, ErrorCode>) -> Coordinator {
    let key = key.clone();
    match found {
        Ok(endpoint) => Coordinator {
            key,
            node_id: endpoint.node.0,
            host: endpoint.host,
            port: i32::from(endpoint.port),
            error_code: 0,
            error_message: None,
        },
        Err(error) => Coordinator {
            key,
            node_id: -1,
            host: Str::default(),
            port: -1,
            error_code: error.code(),
            error_message: Some(Str::from_static(error.message())),
        },
    }
}

/// Builds the response. Versions before 4 have no list of coordinators, and describe a single coordinator in top-level
/// fields instead.
fn response(call: &Call, mut coordinators: Vec<Coordinator>) -> FindCoordinatorResponse {
    if call.api_version >= SEVERAL_KEYS_SINCE {
        return FindCoordinatorResponse { coordinators, ..Default::default() };
    }
    match coordinators.pop() {
        Some(one) => FindCoordinatorResponse {
            error_code: one.error_code,
            error_message: one.error_message,
            node_id: one.node_id,
            host: one.host,
            port: one.port,
            ..Default::default()
        },
        None => FindCoordinatorResponse::default(),
    }
}
