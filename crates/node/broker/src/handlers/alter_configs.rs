//! AlterConfigs and IncrementalAlterConfigs, which are forwarded to the controller. The broker first validates any
//! changes to its own configs, because the controller knows neither the broker's configuration file nor which configs
//! the broker can change at runtime.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ActorId;
use actor::requests::alter_configs::{LocallyAnsweredResource, add_local_answers, malformed};
use actor::requests::broker_loggers;
use metadata::configs::Properties;
use metadata::image::ConfigResource;
use protocol::messages::{AlterConfigsResponse, IncrementalAlterConfigsResponse};
use protocol::{ErrorCode, Request, Response, Str};

use super::{Broker, controller};
use crate::runtime::{Answer, Turn};
use crate::subsystems::controller::ControllerWait;

/// The type and name of a resource.
type Key = (i8, Str);

/// The operation of IncrementalAlterConfigs that removes a config.
const DELETE: i8 = 1;

pub(crate) fn handle(broker: &mut Broker, turn: &mut Turn, call: Call, mut request: Request) -> Answer {
    let repeated = repeated(&request);
    let mut answered = take_unauthorized(broker, &call, &mut request);
    answered.extend({
        let own = (ActorId::Shard(broker.cluster.shard), &*broker.cluster.node);
        broker_loggers::alter_loggers(&mut broker.loggers, &mut request, own, turn.effects)
    });
    let mut keep = |resource: Key, malformed: Option<String>, wanted: &dyn Fn(Properties) -> Properties| {
        let message = repeated
            .contains(&resource)
            .then(|| "Each resource must appear at most once.".to_owned())
            .or(malformed)
            .or_else(|| find_fault(broker, resource.0, &resource.1, wanted));
        let kept = message.is_none();
        let (resource_type, name) = resource;
        answered.extend(message.map(|message| {
            let error = Some((ErrorCode::InvalidRequest, message));
            LocallyAnsweredResource { resource_type, name, error }
        }));
        kept
    };
    let (remaining, response) = match &mut request {
        Request::AlterConfigs(request) => {
            request.resources.retain(|one| {
                let given = one.configs.iter().map(|config| (&config.name, config.value.as_ref()));
                let malformed = malformed(given.clone().map(|(name, value)| (name, value.is_some())));
                keep((one.resource_type, one.resource_name.clone()), malformed, &|_| {
                    let given = given.clone();
                    given.filter_map(|(name, value)| Some((name.to_string(), value?.to_string()))).collect()
                })
            });
            (request.resources.len(), Response::AlterConfigs(AlterConfigsResponse::default()))
        }
        Request::IncrementalAlterConfigs(request) => {
            request.resources.retain(|one| {
                let given = one.configs.iter();
                let malformed = malformed(given.map(|config| {
                    (&config.name, config.value.is_some() || config.config_operation == DELETE)
                }));
                keep((one.resource_type, one.resource_name.clone()), malformed, &|mut properties| {
                    for config in &one.configs {
                        let given = config.value.as_deref().unwrap_or_default();
                        change(&mut properties, &config.name, config.config_operation, given);
                    }
                    properties
                })
            });
            let response = IncrementalAlterConfigsResponse::default();
            (request.resources.len(), Response::IncrementalAlterConfigs(response))
        }
        _ => return Answer::Close,
    };
    match (answered.is_empty(), remaining) {
        (true, _) => controller::forward(broker, turn, call, request),
        (false, 0) => Answer::Response(add_local_answers(response, answered)),
        (false, _) => controller::forward_as(broker, turn, call, request, |call| {
            ControllerWait::Configs(call, answered)
        }),
    }
}

/// Removes from the request the brokers and loggers that the client may not alter, and returns errors for them. The
/// controller authorizes brokers again, but validating their configs here reads files and resolves variables, and the
/// messages would tell a stranger about both.
fn take_unauthorized(broker: &Broker, call: &Call, request: &mut Request) -> Vec<LocallyAnsweredResource> {
    let mut refused = Vec::new();
    let mut keep = |resource_type: i8, name: &Str| {
        let is_local = matches!(resource_type, ConfigResource::BROKER | ConfigResource::BROKER_LOGGER);
        let error = is_local
            .then(|| broker.authorize(call, Operation::AlterConfigs, Resource::Cluster).err())
            .flatten();
        refused.extend(error.map(|error| LocallyAnsweredResource {
            resource_type,
            name: name.clone(),
            error: Some((error, error.message().to_owned())),
        }));
        error.is_none()
    };
    match request {
        Request::AlterConfigs(request) => {
            request.resources.retain(|one| keep(one.resource_type, &one.resource_name))
        }
        Request::IncrementalAlterConfigs(request) => {
            request.resources.retain(|one| keep(one.resource_type, &one.resource_name));
        }
        _ => {}
    }
    refused
}

/// The resources that the request names more than once.
fn repeated(request: &Request) -> BTreeSet<Key> {
    let mut seen = BTreeSet::new();
    let mut is_repeated = |key: &Key| !seen.insert(key.clone());
    match request {
        Request::AlterConfigs(request) => {
            let keys = request.resources.iter().map(|one| (one.resource_type, one.resource_name.clone()));
            keys.filter(&mut is_repeated).collect()
        }
        Request::IncrementalAlterConfigs(request) => {
            let keys = request.resources.iter().map(|one| (one.resource_type, one.resource_name.clone()));
            keys.filter(&mut is_repeated).collect()
        }
        _ => BTreeSet::new(),
    }
}

/// Validates a change to broker configs. Returns an error message if this broker cannot accept it.
fn find_fault(
    broker: &Broker,
    resource_type: i8,
    name: &Str,
    wanted: &dyn Fn(Properties) -> Properties,
) -> Option<String> {
    // Any broker forwards changes of the balancer's state and of mirrors, which only the controller can judge.
    let is_state = ConfigResource::new(resource_type, name.clone()).is_pseudo_broker();
    if resource_type != ConfigResource::BROKER || is_state {
        return None;
    }
    let node = broker.cluster.node.node_id.0;
    match name.parse::<i32>() {
        _ if name.is_empty() => {}
        Ok(id) if id == node => {}
        Ok(_) => return Some(format!("Unexpected broker id, expected {node}, but received {name}")),
        // The resource name is not a numeric broker id. Leave it to the controller, which rejects it with its own
        // message.
        Err(_) => return None,
    }
    let image = &broker.cluster.image;
    let present = image.properties(&ConfigResource::new(resource_type, name.clone())).clone();
    broker.cluster.dynamic.validate(&broker.cluster.node, wanted(present), !name.is_empty()).err()
}

/// Applies one operation of IncrementalAlterConfigs to `properties`. Ignores unknown operations, which the controller
/// refuses.
fn change(properties: &mut Properties, name: &str, operation: i8, given: &str) {
    let items = |text: &str| -> Vec<String> {
        text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
    };
    let mut list = properties.get(name).map(|text| items(text)).unwrap_or_default();
    match operation {
        0 => drop(properties.insert(name.to_owned(), given.to_owned())),
        DELETE => drop(properties.remove(name)),
        2 => {
            let new: Vec<String> = items(given).into_iter().filter(|item| !list.contains(item)).collect();
            list.extend(new);
            properties.insert(name.to_owned(), list.join(","));
        }
        3 => {
            let removed = items(given);
            list.retain(|item| !removed.contains(item));
            properties.insert(name.to_owned(), list.join(","));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_change_the_present_value() {
        for (present, operation, given, expected) in [
            (None, 0, "a", Some("a")),
            (Some("a"), 0, "b", Some("b")),
            (Some("a"), 1, "", None),
            (None, 2, "a", Some("a")),
            (Some("a"), 2, "a,b", Some("a,b")),
            (Some("a, b"), 3, "a", Some("b")),
            (Some("a"), 9, "b", Some("a")),
        ] {
            let mut properties = Properties::new();
            properties.extend(present.map(|value| ("name".to_owned(), value.to_owned())));
            change(&mut properties, "name", operation, given);
            assert_eq!(
                properties.get("name").map(String::as_str),
                expected,
                "{present:?} {operation} {given}"
            );
        }
    }
}
