//! Finds the error code under which a response is counted in the metrics. This is the first error anywhere in the
//! response. The partitions in Metadata and DescribeTopicPartitions are left out: their codes describe the cluster,
//! and the request has succeeded.

use protocol::{ErrorCode, Response};

/// The error codes of the partitions of some topics. This is a macro because the topics of most responses have the
/// same fields but different types.
macro_rules! partition_errors {
    ($topics:expr) => {
        $topics.flat_map(|topic| &topic.partitions).map(|partition| partition.error_code)
    };
}

/// `ErrorCode::None` if everything succeeded, or if the response has no error code.
pub fn first_error(response: &Response) -> ErrorCode {
    let code = match response {
        Response::Produce(_) | Response::Fetch(_) | Response::ListOffsets(_) | Response::Metadata(_) => {
            data(response)
        }
        Response::Vote(_)
        | Response::BeginQuorumEpoch(_)
        | Response::EndQuorumEpoch(_)
        | Response::FetchSnapshot(_)
        | Response::DescribeQuorum(_) => quorum(response),
        _ => group(response)
            .or_else(|| transaction(response))
            .or_else(|| share(response))
            .or_else(|| administration(response))
            .or_else(|| security(response))
            .or_else(|| node(response))
            .or_else(|| client(response))
            .unwrap_or(0),
    };
    ErrorCode::from(code)
}

fn data(response: &Response) -> i16 {
    match response {
        Response::Produce(answer) => {
            let partitions = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
            first(partitions.map(|partition| partition.error_code))
        }
        Response::Fetch(answer) => {
            let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        Response::ListOffsets(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            first(partitions.map(|partition| partition.error_code))
        }
        Response::Metadata(answer) => first(answer.topics.iter().map(|topic| topic.error_code)),
        _ => 0,
    }
}

fn quorum(response: &Response) -> i16 {
    match response {
        Response::Vote(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        Response::BeginQuorumEpoch(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        Response::EndQuorumEpoch(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        Response::FetchSnapshot(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        Response::DescribeQuorum(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        _ => 0,
    }
}

fn group(response: &Response) -> Option<i16> {
    Some(match response {
        Response::OffsetCommit(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            first(partitions.map(|partition| partition.error_code))
        }
        Response::OffsetFetch(answer) => {
            // A response has topics up to version 7, and groups from version 8 on.
            let groups = answer
                .groups
                .iter()
                .map(|group| top_level_or_first(group.error_code, partition_errors!(group.topics.iter())));
            top_level_or_first(answer.error_code, partition_errors!(answer.topics.iter()).chain(groups))
        }
        Response::FindCoordinator(answer) => {
            top_level_or_first(answer.error_code, answer.coordinators.iter().map(|one| one.error_code))
        }
        Response::JoinGroup(answer) => answer.error_code,
        Response::SyncGroup(answer) => answer.error_code,
        Response::Heartbeat(answer) => answer.error_code,
        Response::LeaveGroup(answer) => {
            top_level_or_first(answer.error_code, answer.members.iter().map(|member| member.error_code))
        }
        Response::StreamsGroupHeartbeat(answer) => answer.error_code,
        Response::StreamsGroupDescribe(answer) => first(answer.groups.iter().map(|group| group.error_code)),
        Response::ConsumerGroupHeartbeat(answer) => answer.error_code,
        Response::ConsumerGroupDescribe(answer) => first(answer.groups.iter().map(|group| group.error_code)),
        Response::ListGroups(answer) => answer.error_code,
        Response::DescribeGroups(answer) => first(answer.groups.iter().map(|group| group.error_code)),
        Response::DeleteGroups(answer) => first(answer.results.iter().map(|group| group.error_code)),
        Response::OffsetDelete(answer) => {
            top_level_or_first(answer.error_code, partition_errors!(answer.topics.iter()))
        }
        _ => return None,
    })
}

fn share(response: &Response) -> Option<i16> {
    // This is a macro because the responses of the share coordinator have the same fields but different types.
    macro_rules! of_states {
        ($answer:expr) => {
            first($answer.results.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code))
        };
    }
    Some(match response {
        Response::ShareGroupHeartbeat(answer) => answer.error_code,
        Response::ShareGroupDescribe(answer) => first(answer.groups.iter().map(|group| group.error_code)),
        Response::ShareFetch(answer) => {
            let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
            let codes = partitions.flat_map(|one| [one.error_code, one.acknowledge_error_code]);
            top_level_or_first(answer.error_code, codes)
        }
        Response::ShareAcknowledge(answer) => {
            let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|one| one.error_code))
        }
        Response::DescribeShareGroupOffsets(answer) => first(
            answer
                .groups
                .iter()
                .map(|group| top_level_or_first(group.error_code, partition_errors!(group.topics.iter()))),
        ),
        Response::AlterShareGroupOffsets(answer) => {
            top_level_or_first(answer.error_code, partition_errors!(answer.responses.iter()))
        }
        Response::DeleteShareGroupOffsets(answer) => {
            top_level_or_first(answer.error_code, answer.responses.iter().map(|topic| topic.error_code))
        }
        Response::InitializeShareGroupState(answer) => of_states!(answer),
        Response::ReadShareGroupState(answer) => of_states!(answer),
        Response::WriteShareGroupState(answer) => of_states!(answer),
        Response::DeleteShareGroupState(answer) => of_states!(answer),
        Response::ReadShareGroupStateSummary(answer) => of_states!(answer),
        _ => return None,
    })
}

fn transaction(response: &Response) -> Option<i16> {
    Some(match response {
        Response::InitProducerId(answer) => answer.error_code,
        Response::AddPartitionsToTxn(answer) => {
            let batched = answer.results_by_transaction.iter().flat_map(|result| &result.topic_results);
            let topics = answer.results_by_topic_v3_and_below.iter().chain(batched);
            let partitions = topics.flat_map(|topic| &topic.results_by_partition);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.partition_error_code))
        }
        Response::AddOffsetsToTxn(answer) => answer.error_code,
        Response::TxnOffsetCommit(answer) => first(
            answer.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code),
        ),
        Response::EndTxn(answer) => answer.error_code,
        Response::WriteTxnMarkers(answer) => {
            let topics = answer.markers.iter().flat_map(|marker| &marker.topics);
            first(topics.flat_map(|topic| &topic.partitions).map(|partition| partition.error_code))
        }
        Response::DescribeTransactions(answer) => {
            first(answer.transaction_states.iter().map(|one| one.error_code))
        }
        Response::ListTransactions(answer) => answer.error_code,
        Response::DescribeProducers(answer) => first(partition_errors!(answer.topics.iter())),
        _ => return None,
    })
}

fn administration(response: &Response) -> Option<i16> {
    Some(match response {
        Response::CreateTopics(answer) => first(answer.topics.iter().map(|topic| topic.error_code)),
        Response::DeleteTopics(answer) => first(answer.responses.iter().map(|topic| topic.error_code)),
        Response::CreatePartitions(answer) => first(answer.results.iter().map(|topic| topic.error_code)),
        Response::DeleteRecords(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            first(partitions.map(|partition| partition.error_code))
        }
        Response::DescribeConfigs(answer) => first(answer.results.iter().map(|one| one.error_code)),
        Response::AlterConfigs(answer) => first(answer.responses.iter().map(|one| one.error_code)),
        Response::IncrementalAlterConfigs(answer) => first(answer.responses.iter().map(|one| one.error_code)),
        Response::ListConfigResources(answer) => answer.error_code,
        Response::ElectLeaders(answer) => {
            let topics = answer.replica_election_results.iter();
            let partitions = topics.flat_map(|topic| &topic.partition_result);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        Response::AlterPartitionReassignments(answer) => {
            top_level_or_first(answer.error_code, partition_errors!(answer.responses.iter()))
        }
        Response::ListPartitionReassignments(answer) => answer.error_code,
        Response::UpdateFeatures(answer) => {
            top_level_or_first(answer.error_code, answer.results.iter().map(|feature| feature.error_code))
        }
        Response::DescribeTopicPartitions(answer) => {
            first(answer.topics.iter().map(|topic| topic.error_code))
        }
        _ => return None,
    })
}

fn security(response: &Response) -> Option<i16> {
    Some(match response {
        Response::DescribeAcls(answer) => answer.error_code,
        Response::CreateAcls(answer) => first(answer.results.iter().map(|one| one.error_code)),
        Response::DeleteAcls(answer) => first(answer.filter_results.iter().map(|one| one.error_code)),
        Response::DescribeUserScramCredentials(answer) => {
            top_level_or_first(answer.error_code, answer.results.iter().map(|one| one.error_code))
        }
        Response::AlterUserScramCredentials(answer) => first(answer.results.iter().map(|one| one.error_code)),
        Response::SaslHandshake(answer) => answer.error_code,
        Response::SaslAuthenticate(answer) => answer.error_code,
        Response::CreateDelegationToken(answer) => answer.error_code,
        Response::RenewDelegationToken(answer) => answer.error_code,
        Response::ExpireDelegationToken(answer) => answer.error_code,
        Response::DescribeDelegationToken(answer) => answer.error_code,
        _ => return None,
    })
}

fn node(response: &Response) -> Option<i16> {
    Some(match response {
        Response::ApiVersions(answer) => answer.error_code,
        Response::DescribeCluster(answer) => answer.error_code,
        Response::DescribeLogDirs(answer) => {
            top_level_or_first(answer.error_code, answer.results.iter().map(|one| one.error_code))
        }
        Response::BrokerRegistration(answer) => answer.error_code,
        Response::BrokerHeartbeat(answer) => answer.error_code,
        Response::UnregisterBroker(answer) => answer.error_code,
        Response::UnregisterController(answer) => answer.error_code,
        Response::StreamsGroupTopologyDescriptionUpdate(answer) => answer.error_code,
        Response::AllocateProducerIds(answer) => answer.error_code,
        Response::ControllerRegistration(answer) => answer.error_code,
        Response::AssignReplicasToDirs(answer) => {
            let topics = answer.directories.iter().flat_map(|directory| &directory.topics);
            top_level_or_first(answer.error_code, partition_errors!(topics))
        }
        Response::AlterReplicaLogDirs(answer) => first(partition_errors!(answer.results.iter())),
        Response::OffsetForLeaderEpoch(answer) => first(partition_errors!(answer.topics.iter())),
        Response::AlterPartition(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            top_level_or_first(answer.error_code, partitions.map(|partition| partition.error_code))
        }
        Response::AddRaftVoter(answer) => answer.error_code,
        Response::RemoveRaftVoter(answer) => answer.error_code,
        Response::UpdateRaftVoter(answer) => answer.error_code,
        Response::Envelope(answer) => answer.error_code,
        _ => return None,
    })
}

fn client(response: &Response) -> Option<i16> {
    Some(match response {
        Response::DescribeClientQuotas(answer) => answer.error_code,
        Response::AlterClientQuotas(answer) => first(answer.entries.iter().map(|entry| entry.error_code)),
        Response::GetTelemetrySubscriptions(answer) => answer.error_code,
        Response::PushTelemetry(answer) => answer.error_code,
        _ => return None,
    })
}

fn first(mut errors: impl Iterator<Item = i16>) -> i16 {
    errors.find(|error| *error != 0).unwrap_or(0)
}

fn top_level_or_first(top_level: i16, errors: impl Iterator<Item = i16>) -> i16 {
    first(std::iter::once(top_level).chain(errors))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A response whose only error is at the end of a path of lists. Each list has a successful element first.
    macro_rules! failed {
        ($api:ident $(. $list:ident)*) => {{
            let mut response = Response::$api(Default::default());
            if let Response::$api(part) = &mut response {
                $(
                    part.$list.resize_with(2, Default::default);
                    let part = &mut part.$list[1];
                )*
                part.error_code = ErrorCode::InvalidRequest.code();
            }
            response
        }};
    }

    #[test]
    fn errors_are_found_at_every_level_of_a_response() {
        for response in [
            failed!(OffsetFetch),
            failed!(OffsetFetch.topics.partitions),
            failed!(OffsetFetch.groups),
            failed!(OffsetFetch.groups.topics.partitions),
            failed!(OffsetDelete),
            failed!(OffsetDelete.topics.partitions),
            failed!(OffsetForLeaderEpoch.topics.partitions),
            failed!(DescribeShareGroupOffsets.groups),
            failed!(DescribeShareGroupOffsets.groups.topics.partitions),
            failed!(AlterShareGroupOffsets.responses.partitions),
            failed!(DeleteShareGroupOffsets.responses),
            failed!(DescribeProducers.topics.partitions),
            failed!(AlterPartitionReassignments),
            failed!(AlterPartitionReassignments.responses.partitions),
            failed!(AlterReplicaLogDirs.results.partitions),
            failed!(AssignReplicasToDirs.directories.topics.partitions),
            failed!(ListConfigResources),
            failed!(DescribeClientQuotas),
            failed!(AlterClientQuotas.entries),
            failed!(GetTelemetrySubscriptions),
            failed!(PushTelemetry),
        ] {
            assert_eq!(first_error(&response), ErrorCode::InvalidRequest, "{response:?}");
        }
    }

    #[test]
    fn the_state_of_a_described_partition_is_no_error() {
        assert_eq!(first_error(&failed!(Metadata.topics.partitions)), ErrorCode::None);
        assert_eq!(first_error(&failed!(DescribeTopicPartitions.topics.partitions)), ErrorCode::None);
    }
}
