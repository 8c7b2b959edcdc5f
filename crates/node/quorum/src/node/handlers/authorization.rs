//! Authorizes requests at the controller, as Kafka's `ControllerApis` does. A client's request is checked against that
//! client's principal, even if a broker forwarded it. If a required cluster permission is missing, the whole request is
//! rejected. For other requests, only the topics or configs that the client may not change are removed.
//!
//! Until a controller has loaded the ACLs it serves only super users, so the nodes of a quorum must be super users.

use std::net::IpAddr;
use std::sync::Arc;

use actor::authorizer::{Access, Authorizer, Client, Operation, Refusals, Resource, owner_of_configs};
use actor::requests::alter_configs::{LocallyAnsweredResource, add_local_answers};
use actor::turn::Turn;
use metadata::configs::Properties;
use metadata::image::{Acls, ConfigResource, MetadataImage};
use protocol::messages as m;
use protocol::{ApiKey, ErrorCode, Request, Response, Str};

use super::{dead_letter_access, mirrored_topics};
use crate::node::Quorum;
use crate::rpc::caller::Caller;
use crate::rpc::refusals::refusal;
use crate::rpc::{envelope, wire};

/// The operation of IncrementalAlterConfigs that removes a config.
const DELETE: i8 = 1;

/// The sender of one request, with the ACLs that decide about it.
#[derive(Debug)]
pub(crate) struct Principal {
    pub name: Arc<str>,
    pub address: IpAddr,
    pub client_id: Option<Arc<str>>,
    api_key: ApiKey,
    /// `None` if the node has no authorizer, or if the request is the node's own.
    authorizer: Option<Arc<Authorizer>>,
    acls: Arc<Acls>,
    pub refusals: Refusals,
}

impl Principal {
    pub fn access(&self) -> Access<'_> {
        Access {
            authorizer: self.authorizer.as_deref(),
            acls: &self.acls,
            client: Client { principal: &self.name, address: self.address },
            api_key: self.api_key,
            refusals: &self.refusals,
        }
    }

    /// Whether the client may do the operation. A refusal is reported.
    pub fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.access().check(operation, resource).is_ok()
    }

    /// Whether the client may call the API. Some APIs need permission for an operation on the cluster.
    pub fn may_call(&self) -> bool {
        cluster_operation(self.api_key).is_none_or(|operation| self.may(operation, Resource::Cluster))
    }
}

impl Quorum {
    /// Finds the sender of a request. The active controller also applies ACLs that are not committed yet, so no change
    /// follows a revocation in the log that the revocation forbids.
    pub(crate) fn principal(&self, caller: &Caller, api_key: ApiKey) -> Principal {
        let unknown = || (Arc::default(), IpAddr::from([0; 4]));
        let (name, address) = match caller {
            Caller::Shard { context, .. } => (Arc::clone(&context.principal), context.peer.ip()),
            Caller::Enveloped(_, _, inner) => (Arc::clone(&inner.principal), inner.address),
            Caller::Connection(call, _) => {
                let connection = self.listener.connection(call.connection);
                connection.map_or_else(unknown, |one| (Arc::clone(&one.principal), one.peer.ip()))
            }
            Caller::ProducerIds(_) => unknown(),
        };
        let authorizer = self.node.settings.authorizer.clone().filter(|_| !caller.is_this_node());
        Principal {
            name,
            address,
            client_id: self.listener.client_id(caller).cloned(),
            api_key,
            authorizer,
            acls: Arc::clone(&self.newest_image().acls),
            refusals: Refusals::default(),
        }
    }

    /// The image that authorizes requests. That of the active controller has the changes that are not committed yet.
    pub(crate) fn newest_image(&self) -> &MetadataImage {
        self.active.as_ref().map_or(self.images.head(), |active| active.image())
    }

    /// Whether this node's ACLs may be too old for the request. That never matters for a super user, nor for a client
    /// of this node's broker, which serves clients only with a current image. A forwarded request is left to the
    /// leader.
    pub(crate) fn lacks_acls_for(&self, caller: &Caller, principal: &Principal) -> bool {
        let Some(authorizer) = &principal.authorizer else { return false };
        let is_loaded = self.replica.is_loaded(self.images.applied());
        let is_for_leader = matches!(caller, Caller::Enveloped(..))
            && self.replica.raft().leader() != Some(self.node.node_id);
        (!is_loaded || is_for_leader) && !caller.is_own() && !authorizer.is_super_user(&principal.name)
    }

    /// Answers with an error after which the sender tries again. An authorization error would stop another node.
    pub(crate) fn refuse_without_acls(
        &mut self,
        caller: Caller,
        request: &Request,
        principal: &Principal,
        turn: &mut Turn<'_>,
    ) {
        if let Caller::Enveloped(call, listener, _) = caller {
            return self.answer(
                Caller::Connection(call, listener),
                envelope::refuse(ErrorCode::NotController),
                turn,
            );
        }
        if let Some(operation) = cluster_operation(principal.api_key) {
            let reason = "this controller has not loaded the ACLs yet and serves only super.users";
            principal.refusals.add(
                principal.access().client,
                principal.api_key,
                operation,
                Resource::Cluster,
                reason,
            );
        }
        let is_for_raft = wire::to_raft(request, caller.version(), &self.node.cluster_id).is_some();
        let error = if is_for_raft { ErrorCode::UnknownServerError } else { ErrorCode::NotController };
        self.answer_refusal(caller, request, error, turn);
    }
}

/// The error responses for the unauthorized parts of a request, that is, the topics and configs that the client may not
/// create or change.
#[derive(Debug, Default)]
pub(crate) struct RefusedParts(Vec<Response>);

impl RefusedParts {
    /// Removes from the request the topics and configs that the client may not create or change, and returns
    /// the errors for them.
    pub fn take_from(request: &mut Request, principal: &Principal, image: &MetadataImage) -> RefusedParts {
        let mut refused = RefusedParts::default();
        let mut may_configure = |operation, resource_type, name: &str, part: &dyn Fn() -> Request| {
            let owner = owner_of_configs(resource_type, name);
            // As in Kafka, the levels of a controller's loggers are reserved for those who may act as a node.
            let is_level =
                (operation, resource_type) == (Operation::AlterConfigs, ConfigResource::BROKER_LOGGER);
            // The balancer's jobs move replicas, for which Kafka asks for Alter. Mirrors create ACLs, which needs it too.
            let is_job = operation == Operation::AlterConfigs
                && ConfigResource::new(resource_type, name).is_pseudo_broker();
            let may = principal.may(if is_level { Operation::ClusterAction } else { operation }, owner)
                && (!is_job || principal.may(Operation::Alter, owner));
            if !may {
                refused.0.extend(refusal(&part(), owner.refusal()));
            }
            may
        };
        match request {
            Request::CreateTopics(request)
                if !principal.access().allows(Operation::Create, Resource::Cluster) =>
            {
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
        refused.take_mirrored_topics(request, principal);
        refused.take_dead_letters(request, principal, image);
        refused.0.extend(mirrored_topics::take_refused(request, principal, image));
        refused
    }

    /// Removes the new topics that a mirror would fill, unless the client may manage mirrors.
    fn take_mirrored_topics(&mut self, request: &mut Request, principal: &Principal) {
        let Request::CreateTopics(request) = request else { return };
        let is_refused = |topic: &mut m::create_topics_request::CreatableTopic| {
            topic.configs.iter().any(|config| config.name == mirror_rules::state::CREATION_KEY)
                && !principal.may(Operation::Alter, Resource::Cluster)
        };
        let topics: Vec<_> = request.topics.extract_if(.., is_refused).collect();
        if !topics.is_empty() {
            let part = m::CreateTopicsRequest { topics, ..Default::default() };
            self.0.extend(refusal(&part.into(), ErrorCode::ClusterAuthorizationFailed));
        }
    }

    /// Removes the groups whose configs of dead letters the client may not set.
    fn take_dead_letters(&mut self, request: &mut Request, principal: &Principal, image: &MetadataImage) {
        let mut answers = Vec::new();
        let mut keep =
            |resource_type: i8, name: &Str, given: Vec<(&str, Option<&str>)>, kept: &Properties| {
                let is_group = resource_type == ConfigResource::GROUP;
                let error =
                    is_group.then(|| dead_letter_access::check(principal, &given, kept).err()).flatten();
                let is_allowed = error.is_none();
                answers.extend((!is_allowed).then(|| LocallyAnsweredResource {
                    resource_type,
                    name: name.clone(),
                    error,
                }));
                is_allowed
            };
        let response = match request {
            Request::AlterConfigs(request) => {
                request.resources.retain(|one| {
                    let given = one.configs.iter().map(|config| (&*config.name, config.value.as_deref()));
                    keep(one.resource_type, &one.resource_name, given.collect(), &Properties::new())
                });
                Response::AlterConfigs(Default::default())
            }
            Request::IncrementalAlterConfigs(request) => {
                request.resources.retain(|one| {
                    let given = one.configs.iter().map(|config| {
                        (&*config.name, config.value.as_deref().filter(|_| config.config_operation != DELETE))
                    });
                    let kept =
                        image.properties(&ConfigResource::new(one.resource_type, one.resource_name.clone()));
                    keep(one.resource_type, &one.resource_name, given.collect(), kept)
                });
                Response::IncrementalAlterConfigs(Default::default())
            }
            _ => return,
        };
        self.0.extend((!answers.is_empty()).then(|| add_local_answers(response, answers)));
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
                    unreachable!(
                        "the parts of a response have one type, not {:?} and {:?}",
                        response.api_key(),
                        refused.api_key()
                    )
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
        | ApiKey::UnregisterController
        | ApiKey::AddRaftVoter
        | ApiKey::RemoveRaftVoter => Operation::Alter,
        ApiKey::AlterClientQuotas => Operation::AlterConfigs,
        _ => return None,
    })
}
