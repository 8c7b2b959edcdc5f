//! The report `status::EVENTS`: the node's recent events, without those about a topic or group that the user may not see.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::cluster_event::{RecentEvent, Subject};
use actor::requests::describe_configs::refuse;
use metadata::image::ConfigResource;
use protocol::extensions::status::{self, EVENTS, KeptEvent};
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResult;

use super::{Broker, describe_configs};

pub(super) fn is_asked_for(resource: &DescribeConfigsResource) -> bool {
    status::only_key(resource, ConfigResource::BROKER) == Some(EVENTS)
}

pub(super) fn describe(
    broker: &Broker,
    call: &Call,
    resource: DescribeConfigsResource,
    now_ms: i64,
) -> DescribeConfigsResult {
    for operation in [Operation::Describe, Operation::DescribeConfigs] {
        if let Err(error) = broker.authorize(call, operation, Resource::Cluster) {
            return refuse(&resource, error);
        }
    }
    let may_see = |subject: &Subject| {
        let (operation, resource) = subject.permission();
        broker.is_authorized(call, operation, resource)
    };
    // This value also tells a broker without events from one that does not know the key.
    let mut configs = vec![status::config(EVENTS, now_ms.to_string())];
    for recent in broker.cluster.node.settings.events.iter().flat_map(|events| events.recent()) {
        let RecentEvent { sequence, time_ms, event } = &*recent;
        if event.subjects.iter().all(may_see) {
            let kept = KeptEvent {
                sequence: sequence.cast_signed(),
                time_ms: *time_ms,
                kind: event.kind.name().to_owned(),
                text: event.text.clone(),
            };
            configs.push(status::config(EVENTS, kept.encode()));
        }
    }
    describe_configs::result(resource, configs)
}
