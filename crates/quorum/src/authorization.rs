//! Authorizes requests at the controller, as Kafka's `ControllerApis` does. A client's request is checked against that
//! client's principal, even if a broker forwarded it. If a required cluster permission is missing, the whole request is
//! rejected. For other requests, only the topics or configs that the client may not change are removed.

use std::sync::Arc;

use actor::authorizer::{Operation, Resource, owner_of_configs};
use protocol::messages as m;
use protocol::{ApiKey, ErrorCode, Request, Response};

use super::Quorum;
use super::refusals::refusal;
use super::reply::Caller;

#[cfg(not(test))]
pub(crate) use actor::authorizer::authorize;
#[cfg(test)]
pub(crate) use tests::authorize;

/// The sender of a request: a client with this principal, or this node itself, which needs no authorization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Principal {
    Client(Arc<str>),
    ThisNode,
}

impl Principal {
    pub fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        match self {
            Principal::Client(name) => authorize(name, operation, resource),
            Principal::ThisNode => true,
        }
    }

    /// Whether the client may call the API. Some APIs need permission for an operation on the cluster.
    pub fn may_call(&self, api_key: ApiKey) -> bool {
        cluster_operation(api_key).is_none_or(|operation| self.may(operation, Resource::Cluster))
    }
}

impl Quorum {
    /// Finds out whether a request comes from a client or from this node itself.
    pub(super) fn principal(&self, caller: &Caller, api_key: ApiKey) -> Principal {
        match caller {
            // A request from a shard is made on behalf of a client if its API is one that brokers forward. Any other
            // request from a shard comes from the node itself.
            Caller::Shard { context, .. } if api_key.is_forwarded() => {
                Principal::Client(Arc::clone(&context.principal))
            }
            Caller::Shard { .. } | Caller::ProducerIds(_) => Principal::ThisNode,
            Caller::Enveloped(_, _, inner) => Principal::Client(Arc::clone(&inner.principal)),
            Caller::Connection(call, _) => {
                let connection = self.connections.get(&call.connection);
                Principal::Client(connection.map_or_else(|| Arc::from(""), |one| Arc::clone(&one.principal)))
            }
        }
    }
}

/// The error responses for the unauthorized parts of a request, that is, the topics and configs that the client may not
/// create or change.
#[derive(Debug, Default)]
pub(super) struct RefusedParts(Vec<Response>);

impl RefusedParts {
    /// Removes from the request the topics and configs that the client may not create or change, and returns
    /// the errors for them.
    pub fn take_from(request: &mut Request, principal: &Principal) -> RefusedParts {
        let mut refused = RefusedParts::default();
        let mut may_configure = |operation, resource_type, name: &str, part: &dyn Fn() -> Request| {
            let owner = owner_of_configs(resource_type, name);
            let may = principal.may(operation, owner);
            if !may {
                refused.0.extend(refusal(&part(), owner.refusal()));
            }
            may
        };
        match request {
            Request::CreateTopics(request) if !principal.may(Operation::Create, Resource::Cluster) => {
                let may_not = |name: &str| !principal.may(Operation::Create, Resource::Topic(name));
                let topics = request.topics.extract_if(.., |topic| may_not(&topic.name)).collect();
                let part = m::CreateTopicsRequest { topics, ..Default::default() };
                refused.0.extend(refusal(&part.into(), ErrorCode::TopicAuthorizationFailed));
            }
            Request::CreatePartitions(request) => {
                let may_not = |name: &str| !principal.may(Operation::Alter, Resource::Topic(name));
                let topics = request.topics.extract_if(.., |topic| may_not(&topic.name)).collect();
                let part = m::CreatePartitionsRequest { topics, ..Default::default() };
                refused.0.extend(refusal(&part.into(), ErrorCode::TopicAuthorizationFailed));
            }
            Request::AlterConfigs(request) => request.resources.retain(|one| {
                let part = || m::AlterConfigsRequest { resources: vec![one.clone()], ..Default::default() };
                may_configure(Operation::AlterConfigs, one.resource_type, &one.resource_name, &|| {
                    part().into()
                })
            }),
            Request::IncrementalAlterConfigs(request) => request.resources.retain(|one| {
                let resources = || vec![one.clone()];
                let part =
                    || m::IncrementalAlterConfigsRequest { resources: resources(), ..Default::default() };
                may_configure(Operation::AlterConfigs, one.resource_type, &one.resource_name, &|| {
                    part().into()
                })
            }),
            Request::DescribeConfigs(request) => request.resources.retain(|one| {
                let part =
                    || m::DescribeConfigsRequest { resources: vec![one.clone()], ..Default::default() };
                may_configure(Operation::DescribeConfigs, one.resource_type, &one.resource_name, &|| {
                    part().into()
                })
            }),
            _ => {}
        }
        refused
    }

    /// Merges the errors for the unauthorized parts of a request into `response`, which covers only the authorized
    /// parts.
    pub fn add_to(self, mut response: Response) -> Response {
        for refused in self.0 {
            match (&mut response, refused) {
                (Response::CreateTopics(all), Response::CreateTopics(one)) => all.topics.extend(one.topics),
                (Response::CreatePartitions(all), Response::CreatePartitions(one)) => {
                    all.results.extend(one.results);
                }
                (Response::AlterConfigs(all), Response::AlterConfigs(one)) => {
                    all.responses.extend(one.responses);
                }
                (Response::IncrementalAlterConfigs(all), Response::IncrementalAlterConfigs(one)) => {
                    all.responses.extend(one.responses);
                }
                (Response::DescribeConfigs(all), Response::DescribeConfigs(one)) => {
                    all.results.extend(one.results);
                }
                (response, refused) => {
                    unreachable!("the parts of a response have one type, not {response:?} and {refused:?}")
                }
            }
        }
        response
    }
}

/// Returns the cluster permission that is required to call an API, as in Kafka's `ControllerApis`. Returns `None` for
/// APIs that need no permission or are authorized per resource.
const fn cluster_operation(api_key: ApiKey) -> Option<Operation> {
    Some(match api_key {
        ApiKey::Fetch
        | ApiKey::FetchSnapshot
        | ApiKey::Vote
        | ApiKey::BeginQuorumEpoch
        | ApiKey::EndQuorumEpoch
        | ApiKey::UpdateRaftVoter
        | ApiKey::Envelope
        | ApiKey::AlterPartition
        | ApiKey::BrokerRegistration
        | ApiKey::BrokerHeartbeat
        | ApiKey::ControllerRegistration
        | ApiKey::AllocateProducerIds
        | ApiKey::AssignReplicasToDirs => Operation::ClusterAction,
        ApiKey::DescribeAcls
        | ApiKey::DescribeQuorum
        | ApiKey::DescribeUserScramCredentials
        | ApiKey::ListPartitionReassignments => Operation::Describe,
        ApiKey::CreateAcls
        | ApiKey::DeleteAcls
        | ApiKey::ElectLeaders
        | ApiKey::AlterPartitionReassignments
        | ApiKey::AlterUserScramCredentials
        | ApiKey::UpdateFeatures
        | ApiKey::DescribeCluster
        | ApiKey::UnregisterBroker
        | ApiKey::AddRaftVoter
        | ApiKey::RemoveRaftVoter => Operation::Alter,
        ApiKey::AlterClientQuotas => Operation::AlterConfigs,
        _ => return None,
    })
}

#[cfg(test)]
#[path = "authorization_tests.rs"]
mod tests;
