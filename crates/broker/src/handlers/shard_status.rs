//! The state of the tiered topics on this broker, for the console and health checks. Kafka's protocol has no request for
//! it, so it is a read-only config of the broker, which DescribeConfigs returns only if a request asks for nothing else.
//! Each shard adds the config once for each of its tiered topics, and for each deleted one that it removes, with the value
//! `TOPIC,REMOTE_BYTES,REMOTE_SEGMENTS,LAG_BYTES,LAG_SEGMENTS,LOADING_PARTITIONS,FAILING_PARTITIONS:PROBLEM`.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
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

const NAME: &str = "barnabas.remote.status";
/// A string of the protocol has at most 32,767 bytes.
const PROBLEM_BYTES_MAX: usize = 2000;

/// The resource of a request that asks for the status.
pub(crate) fn asked_for(request: &DescribeConfigsRequest) -> Option<&DescribeConfigsResource> {
    let [resource] = request.resources.as_slice() else { return None };
    let is_status = resource.resource_type == ConfigResource::BROKER
        && matches!(resource.configuration_keys.as_deref(), Some([name]) if name == NAME);
    is_status.then_some(resource)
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
    // A topic that is deleted or no longer tiered may still have objects, which the metadata topic lists.
    if broker.cluster.topic_by_name(METADATA_TOPIC).is_none()
        && broker.cluster.image.tiered_topics().next().is_none()
    {
        return Answer::Response(empty);
    }
    let Some(context) = broker.requests.context(&call) else { return Answer::Close };
    let id = broker.requests.begin_gather(turn, call, empty, broker.cluster.node.shards.into());
    for to in (0..broker.cluster.node.shards).map(ShardId) {
        broker.send_part(turn, to, id, Part::TieredStatus { context: context.clone() });
    }
    Answer::Later
}

/// The part of one shard. It has only the topics that the client may describe.
pub(crate) fn describe(broker: &Broker, context: &RequestContext) -> Response {
    let access = broker.cluster.access_of(context.client(), ApiKey::DescribeConfigs);
    let mut configs = Vec::new();
    for (topic, statistics) in broker.remote.statistics(&broker.partitions) {
        if access.allows(Operation::Describe, Resource::Topic(&topic)) {
            configs.push(DescribeConfigsResourceResult {
                name: Str::from_static(NAME),
                value: Some(value(&topic, &statistics).into()),
                read_only: true,
                config_source: 0,
                ..Default::default()
            });
        }
    }
    response(DescribeConfigsResult { configs, ..Default::default() })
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
