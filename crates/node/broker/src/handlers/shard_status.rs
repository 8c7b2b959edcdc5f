//! The status reports that every shard has a part of.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::legacy_clients::{LegacyRequest, Usage};
use actor::message::{Part, RequestContext};
use actor::requests::describe_configs::refuse;
use metadata::image::ConfigResource;
use protocol::extensions::status::{
    LEGACY_CLIENTS, LegacyClient, TIERED_TOPICS, TieredTopic, config, only_key,
};
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResult;
use protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use protocol::{ApiKey, Response};
use tiering::{METADATA_TOPIC, TopicStatistics};

use super::Broker;
use crate::runtime::{Answer, Turn};

/// The resource of a request that asks for the status.
pub(crate) fn asked_for(request: &DescribeConfigsRequest) -> Option<&DescribeConfigsResource> {
    let [resource] = request.resources.as_slice() else { return None };
    matches!(only_key(resource, ConfigResource::BROKER)?, TIERED_TOPICS | LEGACY_CLIENTS).then_some(resource)
}

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    resource: &DescribeConfigsResource,
) -> Answer {
    if let Err(error) = broker.authorize(&call, Operation::Describe, Resource::Cluster) {
        return Answer::Response(response(refuse(resource, error)));
    }
    let empty = response(DescribeConfigsResult {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.detached(),
        error_message: None,
        ..Default::default()
    });
    let asks_for_topics = only_key(resource, ConfigResource::BROKER) == Some(TIERED_TOPICS);
    // A topic that is deleted or no longer tiered may still have objects, which the metadata topic lists.
    if asks_for_topics
        && broker.cluster.topic_by_name(METADATA_TOPIC).is_none()
        && broker.cluster.image.tiered_topics().next().is_none()
    {
        return Answer::Response(empty);
    }
    let Some(context) = broker.requests.context(&call) else { return Answer::Close };
    let id = broker.requests.begin_gather(turn, call, empty, broker.cluster.node.shards.into());
    for to in (0..broker.cluster.node.shards).map(ShardId) {
        let part = if asks_for_topics {
            Part::TieredStatus { context: context.clone() }
        } else {
            Part::LegacyClients
        };
        broker.send_part(turn, to, id, part);
    }
    Answer::Later
}

/// The part of one shard. It has only the topics that the client may describe.
pub(crate) fn tiered_topics(broker: &Broker, context: &RequestContext) -> Response {
    let access = broker.cluster.access_of(context.client(), ApiKey::DescribeConfigs);
    let mut configs = Vec::new();
    for (topic, statistics) in broker.remote.statistics(&broker.partitions) {
        if access.allows(Operation::Describe, Resource::Topic(&topic)) {
            configs.push(config(TIERED_TOPICS, tiered_topic(statistics).encode(&topic)));
        }
    }
    response(DescribeConfigsResult { configs, ..Default::default() })
}

pub(crate) fn legacy_clients(turn: &mut Turn) -> Response {
    let now_ms = turn.now.wall_ms;
    turn.metrics.legacy_clients.expire(now_ms);
    let mut configs = Vec::new();
    for (request, Usage { count, last_seen_ms }) in &turn.metrics.legacy_clients.0 {
        let LegacyRequest { client_id, principal, host, api_key, version } = request;
        let client = LegacyClient {
            request: &format!("{api_key} v{version}"),
            count: *count,
            last_seen_ms: *last_seen_ms,
            host: &host.to_string(),
            principal,
            client_id,
        };
        configs.push(config(LEGACY_CLIENTS, client.encode()));
    }
    response(DescribeConfigsResult { configs, ..Default::default() })
}

fn tiered_topic(TopicStatistics { gauges, problem, .. }: TopicStatistics) -> TieredTopic {
    TieredTopic {
        remote_bytes: gauges.remote_bytes as i64,
        remote_segments: gauges.remote_segments as i64,
        upload_lag_bytes: gauges.copy_lag_bytes as i64,
        upload_lag_segments: gauges.copy_lag_segments as i64,
        loading_replicas: gauges.loading_partitions as usize,
        failing_replicas: gauges.failing_partitions as usize,
        failure: problem,
    }
}

fn response(result: DescribeConfigsResult) -> Response {
    Response::DescribeConfigs(DescribeConfigsResponse { results: vec![result], ..Default::default() })
}
