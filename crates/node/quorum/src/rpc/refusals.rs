//! Builds responses that reject a whole request with a single error, for requests that this node is not responsible for
//! or cannot handle right now. The responses are laid out like Kafka's, so that clients find the error where they
//! expect it.

use std::collections::BTreeSet;

use actor::authentication::ANONYMOUS;
use actor::requests::{describe_configs, tokens};
use protocol::messages as m;
use protocol::{ErrorCode, Request, Response, Str};

/// Builds a response that rejects `request` with `error`. Returns `None` for requests that the controller does not
/// handle.
pub(crate) fn refusal(request: &Request, error: ErrorCode) -> Option<Response> {
    let code = error.code();
    let text = || Some(Str::from(error.message()));
    Some(match request {
        Request::CreateTopics(request) => {
            let topic = |one: &m::create_topics_request::CreatableTopic| {
                m::create_topics_response::CreatableTopicResult {
                    name: one.name.clone(),
                    error_code: code,
                    error_message: text(),
                    ..Default::default()
                }
            };
            let topics = request.topics.iter().map(topic).collect();
            Response::CreateTopics(m::CreateTopicsResponse { topics, ..Default::default() })
        }
        Request::DeleteTopics(request) => Response::DeleteTopics(delete_topics(request, code)),
        Request::CreatePartitions(request) => {
            let result = |one: &m::create_partitions_request::CreatePartitionsTopic| {
                m::create_partitions_response::CreatePartitionsTopicResult {
                    name: one.name.clone(),
                    error_code: code,
                    error_message: text(),
                }
            };
            let results = request.topics.iter().map(result).collect();
            Response::CreatePartitions(m::CreatePartitionsResponse { results, ..Default::default() })
        }
        Request::AlterConfigs(request) => {
            let resource = |one: &m::alter_configs_request::AlterConfigsResource| {
                m::alter_configs_response::AlterConfigsResourceResponse {
                    error_code: code,
                    error_message: text(),
                    resource_type: one.resource_type,
                    resource_name: one.resource_name.clone(),
                }
            };
            let responses = request.resources.iter().map(resource).collect();
            Response::AlterConfigs(m::AlterConfigsResponse { responses, ..Default::default() })
        }
        Request::IncrementalAlterConfigs(request) => {
            let resource = |one: &m::incremental_alter_configs_request::AlterConfigsResource| {
                m::incremental_alter_configs_response::AlterConfigsResourceResponse {
                    error_code: code,
                    error_message: text(),
                    resource_type: one.resource_type,
                    resource_name: one.resource_name.clone(),
                }
            };
            let responses = request.resources.iter().map(resource).collect();
            Response::IncrementalAlterConfigs(m::IncrementalAlterConfigsResponse {
                responses,
                ..Default::default()
            })
        }
        Request::DescribeConfigs(request) => {
            let results = request.resources.iter().map(|one| describe_configs::refuse(one, error)).collect();
            Response::DescribeConfigs(m::DescribeConfigsResponse { results, ..Default::default() })
        }
        other => {
            return tokens::refusal(other, ANONYMOUS, error).or_else(|| other_refusal(other, code, text));
        }
    })
}

fn delete_topics(request: &m::DeleteTopicsRequest, code: i16) -> m::DeleteTopicsResponse {
    let result = |name: Option<Str>, topic_id| m::delete_topics_response::DeletableTopicResult {
        name,
        topic_id,
        error_code: code,
        ..Default::default()
    };
    let named = request.topic_names.iter().map(|name| result(Some(name.clone()), types::Uuid::ZERO));
    let topics = request.topics.iter().map(|topic| result(topic.name.clone(), topic.topic_id));
    m::DeleteTopicsResponse { responses: named.chain(topics).collect(), ..Default::default() }
}

/// Builds the error response for the request types that `refusal` does not cover itself. Most of these responses have a
/// single top-level error.
fn other_refusal(request: &Request, error_code: i16, text: impl Fn() -> Option<Str>) -> Option<Response> {
    let error_message = text();
    Some(match request {
        Request::CreateAcls(request) => {
            let result =
                |_: &_| m::create_acls_response::AclCreationResult { error_code, error_message: text() };
            let results = request.creations.iter().map(result).collect();
            Response::CreateAcls(m::CreateAclsResponse { results, ..Default::default() })
        }
        Request::DeleteAcls(request) => {
            let result = |_: &_| m::delete_acls_response::DeleteAclsFilterResult {
                error_code,
                error_message: text(),
                ..Default::default()
            };
            let filter_results = request.filters.iter().map(result).collect();
            Response::DeleteAcls(m::DeleteAclsResponse { filter_results, ..Default::default() })
        }
        Request::ElectLeaders(request) => {
            // Version 0 has only the errors of the partitions.
            let partition = |&partition_id: &i32| m::elect_leaders_response::PartitionResult {
                partition_id,
                error_code,
                error_message: text(),
            };
            let topic = |one: &m::elect_leaders_request::TopicPartitions| {
                m::elect_leaders_response::ReplicaElectionResult {
                    topic: one.topic.clone(),
                    partition_result: one.partitions.iter().map(partition).collect(),
                }
            };
            Response::ElectLeaders(m::ElectLeadersResponse {
                error_code,
                replica_election_results: request.topic_partitions.iter().flatten().map(topic).collect(),
                ..Default::default()
            })
        }
        Request::AlterPartitionReassignments(_) => {
            Response::AlterPartitionReassignments(m::AlterPartitionReassignmentsResponse {
                error_code,
                error_message,
                ..Default::default()
            })
        }
        Request::ListPartitionReassignments(_) => {
            Response::ListPartitionReassignments(m::ListPartitionReassignmentsResponse {
                error_code,
                error_message,
                ..Default::default()
            })
        }
        Request::UpdateFeatures(_) => Response::UpdateFeatures(m::UpdateFeaturesResponse {
            error_code,
            error_message,
            ..Default::default()
        }),
        Request::UnregisterBroker(_) => Response::UnregisterBroker(m::UnregisterBrokerResponse {
            error_code,
            error_message,
            ..Default::default()
        }),
        Request::UnregisterController(_) => Response::UnregisterController(m::UnregisterControllerResponse {
            error_code,
            error_message,
            ..Default::default()
        }),
        Request::AllocateProducerIds(_) => {
            Response::AllocateProducerIds(m::AllocateProducerIdsResponse { error_code, ..Default::default() })
        }
        Request::AlterPartition(_) => {
            Response::AlterPartition(m::AlterPartitionResponse { error_code, ..Default::default() })
        }
        Request::AssignReplicasToDirs(_) => Response::AssignReplicasToDirs(m::AssignReplicasToDirsResponse {
            error_code,
            ..Default::default()
        }),
        Request::BrokerRegistration(_) => {
            Response::BrokerRegistration(m::BrokerRegistrationResponse { error_code, ..Default::default() })
        }
        Request::BrokerHeartbeat(_) => {
            Response::BrokerHeartbeat(m::BrokerHeartbeatResponse { error_code, ..Default::default() })
        }
        Request::ControllerRegistration(_) => {
            Response::ControllerRegistration(m::ControllerRegistrationResponse {
                error_code,
                error_message,
                ..Default::default()
            })
        }
        Request::AddRaftVoter(_) => Response::AddRaftVoter(m::AddRaftVoterResponse {
            error_code,
            error_message,
            ..Default::default()
        }),
        Request::RemoveRaftVoter(_) => Response::RemoveRaftVoter(m::RemoveRaftVoterResponse {
            error_code,
            error_message,
            ..Default::default()
        }),
        Request::DescribeQuorum(_) => {
            Response::DescribeQuorum(m::DescribeQuorumResponse { error_code, ..Default::default() })
        }
        Request::Envelope(_) => Response::Envelope(m::EnvelopeResponse { error_code, ..Default::default() }),
        Request::DescribeCluster(_) => Response::DescribeCluster(m::DescribeClusterResponse {
            error_code,
            error_message,
            ..Default::default()
        }),
        Request::DescribeAcls(_) => Response::DescribeAcls(m::DescribeAclsResponse {
            error_code,
            error_message,
            ..Default::default()
        }),
        Request::DescribeUserScramCredentials(_) => {
            Response::DescribeUserScramCredentials(m::DescribeUserScramCredentialsResponse {
                error_code,
                error_message,
                ..Default::default()
            })
        }
        Request::Fetch(_) => Response::Fetch(m::FetchResponse { error_code, ..Default::default() }),
        Request::FetchSnapshot(_) => {
            Response::FetchSnapshot(m::FetchSnapshotResponse { error_code, ..Default::default() })
        }
        Request::Vote(_) => Response::Vote(m::VoteResponse { error_code, ..Default::default() }),
        Request::BeginQuorumEpoch(_) => {
            Response::BeginQuorumEpoch(m::BeginQuorumEpochResponse { error_code, ..Default::default() })
        }
        Request::EndQuorumEpoch(_) => {
            Response::EndQuorumEpoch(m::EndQuorumEpochResponse { error_code, ..Default::default() })
        }
        Request::UpdateRaftVoter(_) => {
            Response::UpdateRaftVoter(m::UpdateRaftVoterResponse { error_code, ..Default::default() })
        }
        Request::AlterClientQuotas(request) => {
            let entry = |one: &m::alter_client_quotas_request::EntryData| {
                let entity = one.entity.iter().map(|part| m::alter_client_quotas_response::EntityData {
                    entity_type: part.entity_type.clone(),
                    entity_name: part.entity_name.clone(),
                });
                m::alter_client_quotas_response::EntryData {
                    error_code,
                    error_message: text(),
                    entity: entity.collect(),
                }
            };
            let entries = request.entries.iter().map(entry).collect();
            Response::AlterClientQuotas(m::AlterClientQuotasResponse { entries, ..Default::default() })
        }
        Request::AlterUserScramCredentials(request) => {
            let deleted = request.deletions.iter().map(|one| &one.name);
            let users: BTreeSet<&Str> =
                deleted.chain(request.upsertions.iter().map(|one| &one.name)).collect();
            let result =
                |user: &Str| m::alter_user_scram_credentials_response::AlterUserScramCredentialsResult {
                    user: user.clone(),
                    error_code,
                    error_message: text(),
                };
            let results = users.into_iter().map(result).collect();
            Response::AlterUserScramCredentials(m::AlterUserScramCredentialsResponse {
                results,
                ..Default::default()
            })
        }
        _ => return None,
    })
}

/// Whether any part of an answer has the error NOT_CONTROLLER. The node that sent the request then looks for the active
/// controller.
pub(crate) fn says_not_controller(response: &Response) -> bool {
    let not_controller = ErrorCode::NotController.code();
    match response {
        Response::CreateTopics(r) => r.topics.iter().any(|one| one.error_code == not_controller),
        Response::DeleteTopics(r) => r.responses.iter().any(|one| one.error_code == not_controller),
        Response::CreatePartitions(r) => r.results.iter().any(|one| one.error_code == not_controller),
        Response::AlterConfigs(r) => r.responses.iter().any(|one| one.error_code == not_controller),
        Response::IncrementalAlterConfigs(r) => {
            r.responses.iter().any(|one| one.error_code == not_controller)
        }
        Response::CreateAcls(r) => r.results.iter().any(|one| one.error_code == not_controller),
        Response::DeleteAcls(r) => r.filter_results.iter().any(|one| one.error_code == not_controller),
        Response::AlterClientQuotas(r) => r.entries.iter().any(|one| one.error_code == not_controller),
        Response::AlterUserScramCredentials(r) => {
            r.results.iter().any(|one| one.error_code == not_controller)
        }
        Response::CreateDelegationToken(r) => r.error_code == not_controller,
        Response::RenewDelegationToken(r) => r.error_code == not_controller,
        Response::ExpireDelegationToken(r) => r.error_code == not_controller,
        Response::ElectLeaders(r) => r.error_code == not_controller,
        Response::AlterPartitionReassignments(r) => r.error_code == not_controller,
        Response::ListPartitionReassignments(r) => r.error_code == not_controller,
        Response::UpdateFeatures(r) => r.error_code == not_controller,
        Response::UnregisterBroker(r) => r.error_code == not_controller,
        Response::UnregisterController(r) => r.error_code == not_controller,
        Response::AllocateProducerIds(r) => r.error_code == not_controller,
        Response::AlterPartition(r) => r.error_code == not_controller,
        Response::AssignReplicasToDirs(r) => r.error_code == not_controller,
        Response::BrokerRegistration(r) => r.error_code == not_controller,
        Response::BrokerHeartbeat(r) => r.error_code == not_controller,
        Response::ControllerRegistration(r) => r.error_code == not_controller,
        Response::Envelope(r) => r.error_code == not_controller,
        Response::AddRaftVoter(r) => is_not_leader(r.error_code),
        Response::RemoveRaftVoter(r) => is_not_leader(r.error_code),
        Response::DescribeQuorum(r) => {
            let partitions = r.topics.iter().flat_map(|topic| &topic.partitions);
            is_not_leader(r.error_code) || partitions.into_iter().any(|one| is_not_leader(one.error_code))
        }
        _ => false,
    }
}

fn is_not_leader(code: i16) -> bool {
    matches!(ErrorCode::from(code), ErrorCode::NotLeaderOrFollower | ErrorCode::NotController)
}

/// Returns a copy of `response` with every error code set to `error`. The copy is sent instead if the request's records
/// were not written, or were not committed in time.
pub(crate) fn refused_with(response: &Response, error: ErrorCode) -> Response {
    let code = error.code();
    let mut response = response.clone();
    match &mut response {
        Response::CreateTopics(reply) => reply.topics.iter_mut().for_each(|one| one.error_code = code),
        Response::DeleteTopics(reply) => reply.responses.iter_mut().for_each(|one| one.error_code = code),
        Response::CreatePartitions(reply) => reply.results.iter_mut().for_each(|one| one.error_code = code),
        Response::AlterConfigs(reply) => reply.responses.iter_mut().for_each(|one| one.error_code = code),
        Response::IncrementalAlterConfigs(reply) => {
            reply.responses.iter_mut().for_each(|one| one.error_code = code)
        }
        Response::ElectLeaders(reply) => {
            reply.error_code = code;
            // Version 0 has only the errors of the partitions.
            let partitions =
                reply.replica_election_results.iter_mut().flat_map(|topic| &mut topic.partition_result);
            partitions.for_each(|partition| partition.error_code = code);
        }
        Response::UpdateFeatures(reply) => reply.error_code = code,
        Response::UnregisterBroker(reply) => reply.error_code = code,
        Response::UnregisterController(reply) => reply.error_code = code,
        Response::AllocateProducerIds(reply) => reply.error_code = code,
        Response::BrokerRegistration(reply) => reply.error_code = code,
        Response::BrokerHeartbeat(reply) => reply.error_code = code,
        Response::ControllerRegistration(reply) => reply.error_code = code,
        Response::AlterPartition(reply) => reply.error_code = code,
        Response::AssignReplicasToDirs(reply) => reply.error_code = code,
        Response::AlterPartitionReassignments(reply) => reply.error_code = code,
        Response::CreateAcls(reply) => reply.results.iter_mut().for_each(|one| one.error_code = code),
        Response::DeleteAcls(reply) => reply.filter_results.iter_mut().for_each(|one| one.error_code = code),
        Response::AlterClientQuotas(reply) => reply.entries.iter_mut().for_each(|one| one.error_code = code),
        Response::CreateDelegationToken(reply) => (reply.error_code, reply.hmac) = (code, Default::default()),
        Response::RenewDelegationToken(reply) => reply.error_code = code,
        Response::ExpireDelegationToken(reply) => reply.error_code = code,
        Response::AlterUserScramCredentials(reply) => {
            reply.results.iter_mut().for_each(|result| result.error_code = code)
        }
        _ => {}
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_election_has_its_error_in_each_partition() {
        let codes = |response: &Response| {
            let Response::ElectLeaders(reply) = response else { panic!("{response:?}") };
            let partitions = reply.replica_election_results.iter().flat_map(|topic| &topic.partition_result);
            Vec::from_iter(partitions.map(|one| ErrorCode::from(one.error_code)))
        };
        let topic = m::elect_leaders_request::TopicPartitions { topic: "one".into(), partitions: vec![0, 1] };
        let request = m::ElectLeadersRequest { topic_partitions: Some(vec![topic]), ..Default::default() };
        let timed_out = refusal(&Request::ElectLeaders(request), ErrorCode::RequestTimedOut).unwrap();
        assert_eq!(codes(&timed_out), [ErrorCode::RequestTimedOut; 2]);
        let disk_full = refused_with(&timed_out, ErrorCode::KafkaStorageError);
        assert_eq!(codes(&disk_full), [ErrorCode::KafkaStorageError; 2]);
    }
}
