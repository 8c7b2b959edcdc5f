//! The status reports for a diagnosis: the clients, the metrics and the release of a broker. They name users, topics and
//! groups, so they need more than monitoring does.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::{Effect, ShardId};
use actor::message::Part;
use actor::requests::describe_configs::refuse;
use metadata::image::ConfigResource;
use protocol::extensions::clients;
use protocol::extensions::status::{CLIENTS, METRICS, RELEASE, config, only_key, pieces};
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResult;
use protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use protocol::{ErrorCode, Response};

use super::Broker;
use crate::runtime::{Answer, Turn};

/// `None` if the request asks for something else.
pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: &DescribeConfigsRequest,
) -> Option<Answer> {
    let [resource] = request.resources.as_slice() else { return None };
    let key =
        only_key(resource, ConfigResource::BROKER).filter(|key| [CLIENTS, METRICS, RELEASE].contains(key))?;
    for operation in [Operation::Describe, Operation::DescribeConfigs] {
        if let Err(error) = broker.authorize(&call, operation, Resource::Cluster) {
            return Some(response(refuse(resource, error)).into());
        }
    }
    if key == RELEASE {
        let configs = vec![config(RELEASE, env!("CARGO_PKG_VERSION").to_owned())];
        return Some(response(DescribeConfigsResult { configs, ..empty(resource) }).into());
    }
    if key == CLIENTS {
        let shards = broker.cluster.node.shards;
        let id = broker.requests.begin_gather(turn, call, response(empty(resource)), shards.into());
        for to in (0..shards).map(ShardId) {
            broker.send_part(turn, to, id, Part::Clients);
        }
    } else {
        // The requests that arrive during a scrape share its result.
        if broker.requests.awaiting_scrape.is_empty() {
            turn.effects.push(Effect::Scrape);
        }
        broker.requests.awaiting_scrape.push((call, empty(resource)));
    }
    Some(Answer::Later)
}

/// The part of one shard.
pub(crate) fn clients(broker: &mut Broker) -> Response {
    let table = broker.recent_clients();
    let rows = table.rows().map(|(client, activity)| config(CLIENTS, clients::encode(client, activity)));
    response(DescribeConfigsResult { configs: rows.collect(), ..Default::default() })
}

impl Broker {
    pub(crate) fn on_scraped(&mut self, turn: &mut Turn, text: Option<&str>) {
        let configs = pieces(METRICS, text.unwrap_or_default());
        for (call, mut result) in std::mem::take(&mut self.requests.awaiting_scrape) {
            result.configs.clone_from(&configs);
            if text.is_none() {
                result.error_code = ErrorCode::RequestTimedOut.code();
                result.error_message =
                    Some("a thread of the broker did not report its metrics in time".into());
            }
            self.answer(turn, call, response(result).into());
        }
    }
}

fn empty(resource: &DescribeConfigsResource) -> DescribeConfigsResult {
    DescribeConfigsResult {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.detached(),
        error_message: None,
        ..Default::default()
    }
}

fn response(result: DescribeConfigsResult) -> Response {
    Response::DescribeConfigs(DescribeConfigsResponse { results: vec![result], ..Default::default() })
}
