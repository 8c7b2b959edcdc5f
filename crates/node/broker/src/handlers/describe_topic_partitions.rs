//! DescribeTopicPartitions: topics page by page, with the eligible leader replicas of each partition
//! (KIP-966).

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::describe_topic_partitions_request::DescribeTopicPartitionsRequest;
use protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
use protocol::{ErrorCode, Response, Str};

use super::Broker;
use crate::cluster::{PartitionState, is_internal, unknown_name};
use crate::runtime::Answer;

pub(crate) fn handle(broker: &Broker, call: &Call, request: DescribeTopicPartitionsRequest) -> Answer {
    if !is_cursor_valid(&request) {
        return Answer::Response(Response::DescribeTopicPartitions(refuse_all(request)));
    }
    let limit = broker
        .cluster
        .node
        .settings
        .max_request_partition_size_limit
        .min(request.response_partition_limit)
        .max(1);
    let mut remaining = limit as usize;
    let wanted: BTreeSet<Str> = request.topics.into_iter().map(|topic| topic.name).collect();
    let wants_all = wanted.is_empty();
    let (first_name, first_index) = match &request.cursor {
        Some(cursor) => (&*cursor.topic_name, cursor.partition_index),
        None => ("", 0),
    };
    let all = wants_all.then(|| broker.cluster.topic_names_from(first_name)).into_iter().flatten().cloned();
    let names = all.chain(wanted.into_iter().filter(|name| **name >= *first_name));
    let mut response = DescribeTopicPartitionsResponse::default();
    let mut unauthorized = Vec::new();
    for name in names {
        let first = if *name == *first_name { first_index } else { 0 };
        // A request for all topics must not reveal a topic that the client may not describe.
        if wants_all && !broker.is_authorized(call, Operation::Describe, Resource::Topic(&name)) {
            continue;
        }
        if !wants_all && let Err(error) = broker.authorize(call, Operation::Describe, Resource::Topic(&name))
        {
            unauthorized.push(refuse(name, error));
            continue;
        }
        if remaining == 0 {
            response.next_cursor = Some(Cursor { topic_name: name, partition_index: 0 });
            break;
        }
        let Some(topic) = broker.cluster.topic_by_name(&name) else {
            response.topics.push(DescribeTopicPartitionsResponseTopic {
                is_internal: is_internal(&name),
                topic_authorized_operations: broker.authorized_operations(call, Resource::Topic(&name)),
                ..refuse(name.clone(), unknown_name(&name))
            });
            continue;
        };
        let mut described = DescribeTopicPartitionsResponseTopic {
            name: Some(name.clone()),
            topic_id: topic.id(),
            is_internal: topic.is_internal(),
            topic_authorized_operations: broker.authorized_operations(call, Resource::Topic(&name)),
            ..Default::default()
        };
        for (index, state) in topic.partitions().filter(|(index, _)| *index >= first) {
            if remaining == 0 {
                response.next_cursor = Some(Cursor { topic_name: name.clone(), partition_index: index });
                break;
            }
            remaining -= 1;
            described.partitions.push(partition(broker, index, state));
        }
        response.topics.push(described);
        if response.next_cursor.is_some() {
            break;
        }
    }
    response.topics.extend(unauthorized);
    Answer::Response(Response::DescribeTopicPartitions(response))
}

/// Whether the cursor is valid. If the request lists topics, the list must contain the cursor's topic.
fn is_cursor_valid(request: &DescribeTopicPartitionsRequest) -> bool {
    request.cursor.as_ref().is_none_or(|cursor| {
        let topics = &request.topics;
        let is_wanted = topics.is_empty() || topics.iter().any(|topic| topic.name == cursor.topic_name);
        is_wanted && cursor.partition_index >= 0
    })
}

/// Builds the response to a request with an invalid cursor. The response has no top-level error code, so the error is
/// set on each requested topic. A request for all topics therefore gets an empty response, as in Kafka.
fn refuse_all(request: DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let topics = request.topics.into_iter().map(|topic| refuse(topic.name, ErrorCode::InvalidRequest));
    DescribeTopicPartitionsResponse { topics: topics.collect(), ..Default::default() }
}

fn refuse(name: Str, error: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        error_code: error.code(),
        name: Some(name),
        topic_authorized_operations: i32::MIN,
        ..Default::default()
    }
}

fn partition(
    broker: &Broker,
    index: i32,
    state: &PartitionState,
) -> DescribeTopicPartitionsResponsePartition {
    let offline = broker.cluster.offline_replicas(state);
    let has_leader = broker.cluster.is_alive(state.leader);
    DescribeTopicPartitionsResponsePartition {
        error_code: if has_leader { ErrorCode::None } else { ErrorCode::LeaderNotAvailable }.code(),
        partition_index: index,
        leader_id: if has_leader { state.leader } else { -1 },
        leader_epoch: state.leader_epoch,
        replica_nodes: state.replicas.clone(),
        isr_nodes: state.in_sync_replicas.clone(),
        eligible_leader_replicas: Some(state.eligible_leader_replicas.clone()),
        last_known_elr: Some(state.last_known_elr.clone()),
        offline_replicas: offline,
    }
}
