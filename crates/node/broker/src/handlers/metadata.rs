//! Metadata: the brokers, the topics, and the leader of each partition. Requested topics that do not exist
//! may be created.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use protocol::messages::metadata_response::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use protocol::{ErrorCode, Response, Str};
use types::Uuid;

use super::Broker;
use crate::cluster::{PartitionState, Topic, is_internal, unknown_name};
use crate::runtime::{Answer, Turn};

/// The value of the authorized operations if the client did not ask for them.
const NOT_REQUESTED: i32 = i32::MIN;

pub(crate) fn handle(broker: &mut Broker, turn: &mut Turn, call: Call, request: MetadataRequest) -> Answer {
    if let Some(refused) = refuse_topic_ids(&call, &request) {
        return Answer::Response(Response::Metadata(refused));
    }
    let mut response = describe(broker, &call, &request);
    let allows_creation = request.allow_auto_topic_creation || call.api_version < 4;
    if allows_creation && request.topics.is_some() && broker.cluster.node.settings.auto_create_topics_enable {
        let names = topics_to_create(broker, &call, &mut response);
        super::topic_creation::create(broker, turn, &call, &names);
    }
    Answer::Response(Response::Metadata(response))
}

/// Refuses requests by topic id before version 12. Versions 10 and 11 already have a field for the id, but do not
/// support it in requests.
fn refuse_topic_ids(call: &Call, request: &MetadataRequest) -> Option<MetadataResponse> {
    let topics = request.topics.as_ref()?;
    let is_by_id = |topic: &MetadataRequestTopic| topic.name.is_none() || !topic.topic_id.is_zero();
    if call.api_version >= 12 || !topics.iter().any(is_by_id) {
        return None;
    }
    let topics = topics.iter().map(|topic| MetadataResponseTopic {
        error_code: ErrorCode::InvalidRequest.code(),
        name: Some(topic.name.clone().unwrap_or_default()),
        topic_id: topic.topic_id,
        topic_authorized_operations: NOT_REQUESTED,
        ..Default::default()
    });
    Some(MetadataResponse {
        topics: topics.collect(),
        controller_id: -1,
        cluster_authorized_operations: NOT_REQUESTED,
        ..Default::default()
    })
}

fn describe(broker: &Broker, call: &Call, request: &MetadataRequest) -> MetadataResponse {
    let listener = broker.listener_name(call);
    let alive = broker.cluster.alive_endpoints(listener);
    // In version 0 an empty list requests all topics. Later versions use null for that.
    let wanted = request.topics.as_ref().filter(|topics| call.api_version > 0 || !topics.is_empty());
    let mut topics: Vec<MetadataResponseTopic> = match wanted {
        Some(wanted) => {
            let describe = |wanted: &MetadataRequestTopic| {
                describe_topic(broker, call, wanted.name.as_ref(), wanted.topic_id)
            };
            wanted.iter().map(describe).collect()
        }
        None => {
            let is_authorized = |topic: &Topic<'_>| {
                broker.is_authorized(call, Operation::Describe, Resource::Topic(topic.name()))
            };
            broker.cluster.topics().filter(is_authorized).map(|topic| known_topic(broker, topic)).collect()
        }
    };
    if request.include_topic_authorized_operations {
        // As in Kafka, a topic that does not exist has authorized operations too.
        for topic in
            topics.iter_mut().filter(|topic| topic.error_code != ErrorCode::TopicAuthorizationFailed.code())
        {
            if let Some(name) = &topic.name {
                topic.topic_authorized_operations = broker.authorized_operations(call, Resource::Topic(name));
            }
        }
    }
    MetadataResponse {
        cluster_id: Some(Str::from(&*broker.cluster.node.cluster_id)),
        controller_id: alive.first().map_or(-1, |endpoint| endpoint.node.0),
        brokers: alive
            .into_iter()
            .map(|endpoint| MetadataResponseBroker {
                node_id: endpoint.node.0,
                host: endpoint.host,
                port: i32::from(endpoint.port),
                rack: endpoint.rack,
            })
            .collect(),
        topics,
        cluster_authorized_operations: match request.include_cluster_authorized_operations {
            true => broker.cluster_operations(call),
            false => NOT_REQUESTED,
        },
        ..Default::default()
    }
}

fn describe_topic(broker: &Broker, call: &Call, name: Option<&Str>, id: Uuid) -> MetadataResponseTopic {
    let by_name = name.filter(|_| id.is_zero());
    // Authorize before looking up the topic, so that a client without Describe permission cannot find out whether the
    // topic exists.
    let authorized = match by_name {
        Some(name) => broker.authorize(call, Operation::Describe, Resource::Topic(name)),
        None => broker.permissions().authorize_topic_id(call, Operation::Describe, id),
    };
    if let Err(error) = authorized {
        return refuse_topic(name, id, error);
    }
    let (found, error) = match by_name {
        Some(name) => (broker.cluster.topic_by_name(name), unknown_name(name)),
        None => (broker.cluster.topic_by_id(id), ErrorCode::UnknownTopicId),
    };
    match found {
        Some(topic) => known_topic(broker, topic),
        None => MetadataResponseTopic {
            is_internal: name.is_some_and(|name| is_internal(name)),
            ..refuse_topic(name, id, error)
        },
    }
}

fn refuse_topic(name: Option<&Str>, id: Uuid, error: ErrorCode) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: error.code(),
        name: id.is_zero().then(|| name.cloned().unwrap_or_default()),
        topic_id: id,
        topic_authorized_operations: NOT_REQUESTED,
        ..Default::default()
    }
}

fn known_topic(broker: &Broker, topic: Topic<'_>) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: 0,
        name: Some(topic.name().clone()),
        topic_id: topic.id(),
        is_internal: topic.is_internal(),
        partitions: topic.partitions().map(|(index, state)| partition(broker, index, state)).collect(),
        topic_authorized_operations: NOT_REQUESTED,
    }
}

fn partition(broker: &Broker, index: i32, state: &PartitionState) -> MetadataResponsePartition {
    let offline = broker.cluster.offline_replicas(state);
    let has_leader = broker.cluster.is_alive(state.leader);
    MetadataResponsePartition {
        error_code: if has_leader { ErrorCode::None } else { ErrorCode::LeaderNotAvailable }.code(),
        partition_index: index,
        leader_id: if has_leader { state.leader } else { -1 },
        leader_epoch: state.leader_epoch,
        replica_nodes: state.replicas.clone(),
        isr_nodes: state.in_sync_replicas.clone(),
        offline_replicas: offline,
    }
}

/// Returns the names of requested topics that do not exist and that the client may create. Topics that the client may
/// not create get an authorization error in the response.
fn topics_to_create(broker: &Broker, call: &Call, response: &mut MetadataResponse) -> Vec<Str> {
    let may_create = |name: &str| match broker.is_authorized(call, Operation::Create, Resource::Cluster) {
        true => Ok(()),
        false => broker.authorize(call, Operation::Create, Resource::Topic(name)),
    };
    let mut names = Vec::new();
    for topic in &mut response.topics {
        let is_missing = topic.error_code == ErrorCode::UnknownTopicOrPartition.code();
        let Some(name) = topic.name.as_ref().filter(|_| is_missing && topic.topic_id.is_zero()) else {
            continue;
        };
        match may_create(name) {
            Ok(()) => names.push(name.clone()),
            Err(error) => {
                (topic.error_code, topic.topic_authorized_operations) = (error.code(), NOT_REQUESTED)
            }
        }
    }
    names.sort();
    names.dedup();
    names
}
