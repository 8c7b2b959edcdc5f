//! State that every shard has a part of, for the console and health checks. Kafka's protocol has no request for it, so
//! each kind is a read-only config of the broker, which DescribeConfigs returns only if a request asks for nothing else.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::legacy_clients::{LegacyRequest, Usage};
use actor::message::{Part, RequestContext};
use actor::requests::describe_configs::refuse;
use metadata::image::ConfigResource;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};
use protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use protocol::{ApiKey, Response, Str};
use tiering::{METADATA_TOPIC, TopicStatistics};

use super::Broker;
use crate::runtime::{Answer, Turn};

/// Once for each tiered topic of a shard, and for each deleted one that it removes, with the value
/// `TOPIC,REMOTE_BYTES,REMOTE_SEGMENTS,LAG_BYTES,LAG_SEGMENTS,LOADING_PARTITIONS,FAILING_PARTITIONS:PROBLEM`.
const TIERED_TOPICS: &str = "barnabas.remote.status";
/// Once for each client and old request version. Tabs separate the request with its version, the count, the time of the last
/// request, the host, the principal and the client id.
const LEGACY_CLIENTS: &str = "barnabas.legacy.clients";
/// A string of the protocol has at most 32,767 bytes.
const PROBLEM_BYTES_MAX: usize = 2000;

/// The resource of a request that asks for the status.
pub(crate) fn asked_for(request: &DescribeConfigsRequest) -> Option<&DescribeConfigsResource> {
    let [resource] = request.resources.as_slice() else { return None };
    let is_status = resource.resource_type == ConfigResource::BROKER
        && (names_only(resource, TIERED_TOPICS) || names_only(resource, LEGACY_CLIENTS));
    is_status.then_some(resource)
}

fn names_only(resource: &DescribeConfigsResource, key: &str) -> bool {
    matches!(resource.configuration_keys.as_deref(), Some([name]) if name == key)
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
    let asks_for_topics = names_only(resource, TIERED_TOPICS);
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
            configs.push(config(TIERED_TOPICS, value(&topic, &statistics)));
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
        // Only the last field may contain the separator.
        let principal = principal.replace('\t', " ");
        let value =
            format!("{api_key} v{version}\t{count}\t{last_seen_ms}\t{host}\t{principal}\t{client_id}");
        configs.push(config(LEGACY_CLIENTS, value));
    }
    response(DescribeConfigsResult { configs, ..Default::default() })
}

fn config(name: &'static str, value: String) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult {
        name: Str::from_static(name),
        value: Some(value.into()),
        read_only: true,
        config_source: 0,
        ..Default::default()
    }
}

fn value(topic: &str, statistics: &TopicStatistics) -> String {
    let gauges = &statistics.gauges;
    let problem = statistics.problem.as_deref().unwrap_or_default();
    format!(
        "{topic},{},{},{},{},{},{}:{}",
        gauges.remote_bytes,
        gauges.remote_segments,
        gauges.copy_lag_bytes,
        gauges.copy_lag_segments,
        gauges.loading_partitions,
        gauges.failing_partitions,
        &problem[..problem.floor_char_boundary(PROBLEM_BYTES_MAX)]
    )
}

fn response(result: DescribeConfigsResult) -> Response {
    Response::DescribeConfigs(DescribeConfigsResponse { results: vec![result], ..Default::default() })
}
