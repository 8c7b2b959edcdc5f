//! Audit entries for the metadata changes that clients ask for. The node that decides a request emits them together
//! with the answer: one entry for each resource, with its result. They name configs, but never contain their values,
//! nor any part of a credential or of a token's secret. The same requests yield the events of `change_events`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use actor::audit::{AuditEntry, AuditKind};
use actor::cluster_event::sender;
use actor::event::{Effect, ShardId};
use actor::response_error::first_error;
use actor::turn::Turn;
use metadata::acl::{describe_entry, describe_pattern};
use metadata::controller::acl_record;
use metadata::image::ConfigResource;
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::delete_acls_response::DeleteAclsMatchingAcl;
use protocol::{ErrorCode, Request, Response, Str};
use raft::RoleName;
use types::Uuid;

use super::authorization::Principal;
use super::change_events;
use crate::node::Quorum;
use crate::rpc::caller::Caller;

/// Identifies a request until it is answered: a shard with its work id, or a connection with its sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RequestId {
    Shard(ShardId, u64),
    Connection(u64, u64),
}

impl RequestId {
    fn of(caller: &Caller) -> Option<RequestId> {
        match caller {
            Caller::Shard { context, .. } if context.acts_as_node => None,
            Caller::Shard { shard, id, .. } => Some(RequestId::Shard(*shard, id.0)),
            Caller::Connection(call, _) | Caller::Enveloped(call, ..) => {
                Some(RequestId::Connection(call.connection.0, call.sequence))
            }
            Caller::ProducerIds(_) => None,
        }
    }
}

/// The unanswered requests that may change the metadata.
#[derive(Debug, Default)]
pub(crate) struct AuditedRequests(BTreeMap<RequestId, Asked>);

#[derive(Debug)]
struct Asked {
    principal: Arc<str>,
    address: IpAddr,
    client_id: Option<Arc<str>>,
    request: Request,
    is_decided_here: bool,
}

impl AuditedRequests {
    /// Drops a request that gets no answer.
    pub fn forget(&mut self, caller: &Caller) {
        RequestId::of(caller).and_then(|id| self.0.remove(&id));
    }
}

/// What a request has done to one resource.
struct Change {
    resource: String,
    /// Empty if the API and the resource say everything.
    detail: String,
    error_code: i16,
}

impl Quorum {
    /// Keeps a request that this node decides or forwards until `audit_answer`, if it asks for a change.
    pub(crate) fn audit_request(&mut self, caller: &Caller, principal: &Principal, request: &Request) {
        if asks_for_change(request)
            && let Some(id) = RequestId::of(caller)
        {
            let asked = Asked {
                principal: Arc::clone(&principal.name),
                address: principal.address,
                client_id: principal.client_id.clone(),
                request: request.clone(),
                is_decided_here: self.replica.raft().role() == RoleName::Leader,
            };
            self.audited.0.insert(id, asked);
        }
    }

    pub(crate) fn audit_answer(&mut self, caller: &Caller, response: &Response, turn: &mut Turn<'_>) {
        let asked = RequestId::of(caller).and_then(|id| self.audited.0.remove(&id));
        let Some(Asked { principal, address, client_id, request, is_decided_here }) = asked else { return };
        // The forwarding broker reports the change too, because clients cannot ask a dedicated controller for its events.
        change_events::report(&sender(&principal, address, client_id.as_deref()), &request, response, turn);
        if !is_decided_here || !self.node.settings.is_audited {
            return;
        }
        for Change { resource, detail, error_code } in changes(&request, response) {
            let mut details = vec![("api", request.api_key().to_string()), ("resource", resource)];
            details.extend((!detail.is_empty()).then_some(("change", detail)));
            details.push((
                "result",
                if error_code == 0 { "OK" } else { ErrorCode::from(error_code).name() }.into(),
            ));
            let (kind, principal, address) =
                (AuditKind::Change, Arc::clone(&principal), address.to_canonical());
            turn.effects.push(Effect::Audit(Box::new(AuditEntry { kind, principal, address, details })));
        }
    }
}

fn asks_for_change(request: &Request) -> bool {
    match request {
        Request::CreateTopics(request) => !request.validate_only,
        Request::CreatePartitions(request) => !request.validate_only,
        Request::AlterConfigs(request) => !request.validate_only,
        Request::IncrementalAlterConfigs(request) => !request.validate_only,
        Request::AlterClientQuotas(request) => !request.validate_only,
        Request::UpdateFeatures(request) => !request.validate_only,
        // Of the other requests that brokers forward, these three change nothing or come from nodes.
        Request::DescribeQuorum(_)
        | Request::ListPartitionReassignments(_)
        | Request::AllocateProducerIds(_) => false,
        request => request.api_key().is_forwarded(),
    }
}

fn changes(request: &Request, response: &Response) -> Vec<Change> {
    let listed = topic_changes(response)
        .or_else(|| config_changes(request, response))
        .or_else(|| security_changes(request, response));
    listed.filter(|changes| !changes.is_empty() || !first_error(response).is_error()).unwrap_or_else(|| {
        let (resource, detail) = single_resource(request, response);
        vec![Change { resource, detail, error_code: first_error(response).code() }]
    })
}

fn topic_changes(response: &Response) -> Option<Vec<Change>> {
    let change = |name: &str, error_code| Change {
        resource: format!("Topic:{name}"),
        detail: String::new(),
        error_code,
    };
    Some(match response {
        Response::CreateTopics(reply) => {
            reply.topics.iter().map(|one| change(&one.name, one.error_code)).collect()
        }
        Response::CreatePartitions(reply) => {
            reply.results.iter().map(|one| change(&one.name, one.error_code)).collect()
        }
        Response::DeleteTopics(reply) => {
            let name =
                |name: &Option<Str>, id: Uuid| name.as_ref().map_or_else(|| id.to_string(), Str::to_string);
            reply.responses.iter().map(|one| change(&name(&one.name, one.topic_id), one.error_code)).collect()
        }
        Response::ElectLeaders(reply) => {
            let topics = reply.replica_election_results.iter().filter(|one| !one.partition_result.is_empty());
            topics
                .map(|one| change(&one.topic, first(one.partition_result.iter().map(|it| it.error_code))))
                .collect()
        }
        Response::AlterPartitionReassignments(reply) => {
            let topics = reply.responses.iter();
            topics
                .map(|one| change(&one.name, first(one.partitions.iter().map(|it| it.error_code))))
                .collect()
        }
        _ => return None,
    })
}

fn config_changes(request: &Request, response: &Response) -> Option<Vec<Change>> {
    // This is a macro because the two APIs have the same fields but different types.
    macro_rules! of_configs {
        ($request:expr, $reply:expr) => {{
            let asked =
                $request.resources.iter().map(|one| ((one.resource_type, &one.resource_name), &one.configs));
            let asked: BTreeMap<_, _> = asked.collect();
            let results = $reply.responses.iter().map(|one| {
                let configs =
                    asked.get(&(one.resource_type, &one.resource_name)).into_iter().copied().flatten();
                let resource = format!("{}:{}", config_type_name(one.resource_type), one.resource_name);
                Change {
                    resource,
                    detail: list(configs.map(|config| &config.name)),
                    error_code: one.error_code,
                }
            });
            results.collect()
        }};
    }
    Some(match (request, response) {
        (Request::AlterConfigs(request), Response::AlterConfigs(reply)) => of_configs!(request, reply),
        (Request::IncrementalAlterConfigs(request), Response::IncrementalAlterConfigs(reply)) => {
            of_configs!(request, reply)
        }
        (_, Response::AlterClientQuotas(reply)) => {
            let changes = reply.entries.iter().map(|one| {
                let parts = one.entity.iter().map(|part| {
                    format!("{}={}", part.entity_type, part.entity_name.as_deref().unwrap_or("<default>"))
                });
                Change {
                    resource: format!("Quota:{}", list(parts)),
                    detail: String::new(),
                    error_code: one.error_code,
                }
            });
            changes.collect()
        }
        _ => return None,
    })
}

fn security_changes(request: &Request, response: &Response) -> Option<Vec<Change>> {
    let change = |creation: &AclCreation, error_code| {
        let acl = acl_record(creation, Uuid::ZERO);
        Change { resource: describe_pattern(&acl), detail: describe_entry(&acl), error_code }
    };
    Some(match (request, response) {
        (Request::CreateAcls(request), Response::CreateAcls(reply)) => request
            .creations
            .iter()
            .zip(&reply.results)
            .map(|(one, result)| change(one, result.error_code))
            .collect(),
        (_, Response::DeleteAcls(reply)) => {
            let filters = reply.filter_results.iter();
            let deleted = filters.flat_map(|one| one.matching_acls.iter().map(|acl| (acl, one.error_code)));
            deleted.map(|(acl, error_code)| change(&as_creation(acl), error_code)).collect()
        }
        (_, Response::AlterUserScramCredentials(reply)) => {
            let change = |user, error_code| Change {
                resource: format!("User:{user}"),
                detail: String::new(),
                error_code,
            };
            reply.results.iter().map(|one| change(&one.user, one.error_code)).collect()
        }
        _ => return None,
    })
}

/// The resource and the detail of a request that has a single result.
fn single_resource(request: &Request, response: &Response) -> (String, String) {
    match (request, response) {
        (Request::UnregisterBroker(request), _) => (format!("Broker:{}", request.broker_id), String::new()),
        (Request::UnregisterController(request), _) => {
            (format!("Controller:{}", request.controller_id), String::new())
        }
        (Request::AddRaftVoter(request), _) => (format!("Voter:{}", request.voter_id), String::new()),
        (Request::RemoveRaftVoter(request), _) => (format!("Voter:{}", request.voter_id), String::new()),
        (Request::UpdateFeatures(request), _) => {
            let levels = request
                .feature_updates
                .iter()
                .map(|one| format!("{}={}", one.feature, one.max_version_level));
            ("Features".to_owned(), list(levels))
        }
        (_, Response::CreateDelegationToken(reply)) => (
            format!("DelegationToken:{}", reply.token_id),
            format!("owner {}:{}", reply.principal_type, reply.principal_name),
        ),
        // These requests identify the token by its secret.
        (Request::RenewDelegationToken(_) | Request::ExpireDelegationToken(_), _) => {
            ("DelegationToken".to_owned(), String::new())
        }
        _ => ("Cluster:kafka-cluster".to_owned(), String::new()),
    }
}

pub(super) fn as_creation(acl: &DeleteAclsMatchingAcl) -> AclCreation {
    AclCreation {
        resource_type: acl.resource_type,
        resource_name: acl.resource_name.clone(),
        resource_pattern_type: acl.pattern_type,
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation,
        permission_type: acl.permission_type,
    }
}

fn config_type_name(resource_type: i8) -> &'static str {
    match resource_type {
        ConfigResource::TOPIC => "Topic",
        ConfigResource::BROKER => "Broker",
        ConfigResource::BROKER_LOGGER => "BrokerLogger",
        ConfigResource::CLIENT_METRICS => "ClientMetrics",
        ConfigResource::GROUP => "Group",
        _ => "Unknown",
    }
}

fn first(mut error_codes: impl Iterator<Item = i16>) -> i16 {
    error_codes.find(|code| *code != 0).unwrap_or(0)
}

fn list(items: impl Iterator<Item = impl ToString>) -> String {
    items.map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}
