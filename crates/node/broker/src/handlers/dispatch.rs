//! The APIs that a broker's listeners serve, and the handler of each.

use actor::call::Call;
use actor::config::Settings;
use actor::served_apis::ServedApis;
use metadata::features::Release;
use protocol::{ApiKey, Listener, Request, Versions};

use super::Broker;
use crate::handlers;
use crate::runtime::{Answer, Turn};

/// The APIs of a broker's listeners.
const SERVED: ServedApis = ServedApis::new(
    Listener::Broker,
    &[
        ApiKey::Produce,
        ApiKey::Fetch,
        ApiKey::ListOffsets,
        ApiKey::Metadata,
        ApiKey::OffsetCommit,
        ApiKey::OffsetFetch,
        ApiKey::FindCoordinator,
        ApiKey::JoinGroup,
        ApiKey::Heartbeat,
        ApiKey::LeaveGroup,
        ApiKey::SyncGroup,
        ApiKey::DescribeGroups,
        ApiKey::ListGroups,
        ApiKey::SaslHandshake,
        ApiKey::ApiVersions,
        ApiKey::CreateTopics,
        ApiKey::DeleteTopics,
        ApiKey::DeleteRecords,
        ApiKey::InitProducerId,
        ApiKey::OffsetForLeaderEpoch,
        ApiKey::AddPartitionsToTxn,
        ApiKey::AddOffsetsToTxn,
        ApiKey::EndTxn,
        ApiKey::WriteTxnMarkers,
        ApiKey::TxnOffsetCommit,
        ApiKey::DescribeAcls,
        ApiKey::CreateAcls,
        ApiKey::DeleteAcls,
        ApiKey::DescribeConfigs,
        ApiKey::AlterConfigs,
        ApiKey::AlterReplicaLogDirs,
        ApiKey::DescribeLogDirs,
        ApiKey::SaslAuthenticate,
        ApiKey::CreatePartitions,
        ApiKey::CreateDelegationToken,
        ApiKey::RenewDelegationToken,
        ApiKey::ExpireDelegationToken,
        ApiKey::DescribeDelegationToken,
        ApiKey::DeleteGroups,
        ApiKey::ElectLeaders,
        ApiKey::IncrementalAlterConfigs,
        ApiKey::AlterPartitionReassignments,
        ApiKey::ListPartitionReassignments,
        ApiKey::OffsetDelete,
        ApiKey::DescribeClientQuotas,
        ApiKey::AlterClientQuotas,
        ApiKey::DescribeUserScramCredentials,
        ApiKey::AlterUserScramCredentials,
        ApiKey::DescribeQuorum,
        ApiKey::UpdateFeatures,
        ApiKey::DescribeCluster,
        ApiKey::DescribeProducers,
        ApiKey::UnregisterBroker,
        ApiKey::DescribeTransactions,
        ApiKey::ListTransactions,
        ApiKey::ConsumerGroupHeartbeat,
        ApiKey::ConsumerGroupDescribe,
        ApiKey::GetTelemetrySubscriptions,
        ApiKey::PushTelemetry,
        ApiKey::ListConfigResources,
        ApiKey::DescribeTopicPartitions,
        ApiKey::ShareGroupHeartbeat,
        ApiKey::ShareGroupDescribe,
        ApiKey::ShareFetch,
        ApiKey::ShareAcknowledge,
        ApiKey::AddRaftVoter,
        ApiKey::RemoveRaftVoter,
        ApiKey::InitializeShareGroupState,
        ApiKey::ReadShareGroupState,
        ApiKey::WriteShareGroupState,
        ApiKey::DeleteShareGroupState,
        ApiKey::ReadShareGroupStateSummary,
        ApiKey::StreamsGroupHeartbeat,
        ApiKey::StreamsGroupDescribe,
        ApiKey::DescribeShareGroupOffsets,
        ApiKey::AlterShareGroupOffsets,
        ApiKey::DeleteShareGroupOffsets,
        ApiKey::StreamsGroupTopologyDescriptionUpdate,
        ApiKey::UnregisterController,
    ],
);

/// The APIs that a broker's listeners serve, with their versions, ordered by API key.
pub fn served() -> impl Iterator<Item = (ApiKey, Versions)> {
    SERVED.versions()
}

/// The APIs of a broker with these settings.
pub(crate) fn served_with(settings: &Settings, release: Release) -> ServedApis {
    SERVED.with_unstable(settings.unstable_api_versions_enable).in_release(release)
}

/// Calls the handler of a request.
pub(crate) fn dispatch(broker: &mut Broker, turn: &mut Turn, call: Call, request: Request) -> Answer {
    match request {
        Request::Produce(request) => handlers::produce::handle(broker, turn, call, request),
        Request::Fetch(request) => handlers::fetch::handle(broker, turn, call, request),
        Request::ListOffsets(request) => handlers::list_offsets::handle(broker, turn, call, request),
        Request::Metadata(request) => handlers::metadata::handle(broker, turn, call, request),
        Request::ApiVersions(request) => handlers::api_versions::handle(broker, &call, &request),
        Request::InitProducerId(request) => handlers::init_producer_id::handle(broker, turn, call, request),
        Request::OffsetForLeaderEpoch(request) => {
            handlers::offset_for_leader_epoch::handle(broker, turn, call, request)
        }
        Request::DeleteRecords(request) => handlers::delete_records::handle(broker, turn, call, request),
        Request::WriteTxnMarkers(request) => handlers::write_txn_markers::handle(broker, turn, call, request),
        Request::DescribeProducers(request) => {
            handlers::describe_producers::handle(broker, turn, call, request)
        }
        Request::DescribeCluster(request) => handlers::describe_cluster::handle(broker, &call, &request),
        Request::DescribeTopicPartitions(request) => {
            handlers::describe_topic_partitions::handle(broker, &call, request)
        }
        Request::DescribeConfigs(request) => handlers::describe_configs::handle(broker, turn, call, request),
        Request::ListConfigResources(request) => {
            handlers::list_config_resources::handle(broker, &call, &request)
        }
        Request::AlterReplicaLogDirs(request) => {
            handlers::alter_replica_log_dirs::handle(broker, turn, call, request)
        }
        Request::DescribeLogDirs(request) => handlers::describe_log_dirs::handle(broker, turn, call, request),
        Request::DescribeClientQuotas(request) => {
            handlers::describe_client_quotas::handle(broker, &call, &request)
        }
        request @ (Request::GetTelemetrySubscriptions(_) | Request::PushTelemetry(_)) => {
            broker.handle_telemetry(turn, call, request)
        }
        Request::DescribeUserScramCredentials(request) => handlers::scram::handle(broker, &call, &request),
        Request::AddPartitionsToTxn(request) => {
            handlers::add_partitions_to_txn::handle(broker, turn, call, request)
        }
        Request::AddOffsetsToTxn(request) => handlers::transactions::add_offsets(broker, turn, call, request),
        Request::TxnOffsetCommit(request) => handlers::txn_offset_commit::handle(broker, turn, call, request),
        Request::EndTxn(request) => handlers::transactions::end(broker, turn, call, request),
        Request::ListTransactions(request) => handlers::transactions::list(broker, turn, call, request),
        Request::DescribeTransactions(request) => {
            handlers::transactions::describe(broker, turn, call, request)
        }
        Request::DescribeAcls(request) => handlers::describe_acls::handle(broker, &call, &request),
        Request::FindCoordinator(request) => handlers::find_coordinator::handle(broker, turn, call, request),
        Request::ConsumerGroupHeartbeat(request) => {
            handlers::consumer_groups::heartbeat(broker, turn, call, request)
        }
        Request::ConsumerGroupDescribe(request) => {
            handlers::consumer_groups::describe(broker, turn, call, request)
        }
        Request::StreamsGroupHeartbeat(request) => {
            handlers::streams_groups::heartbeat(broker, turn, call, request)
        }
        Request::StreamsGroupDescribe(request) => {
            handlers::streams_groups::describe(broker, turn, call, request)
        }
        Request::StreamsGroupTopologyDescriptionUpdate(request) => {
            handlers::streams_groups::update_description(broker, &call, &request)
        }
        Request::ShareFetch(request) => handlers::share_fetch::fetch(broker, turn, call, request),
        Request::ShareAcknowledge(request) => handlers::share_fetch::acknowledge(broker, turn, call, request),
        Request::ShareGroupHeartbeat(request) => {
            handlers::share_groups::heartbeat(broker, turn, call, request)
        }
        Request::ShareGroupDescribe(request) => handlers::share_groups::describe(broker, turn, call, request),
        Request::DescribeShareGroupOffsets(request) => {
            handlers::share_offsets::describe(broker, turn, call, request)
        }
        Request::AlterShareGroupOffsets(request) => {
            handlers::share_offsets::alter(broker, turn, call, request)
        }
        Request::DeleteShareGroupOffsets(request) => {
            handlers::share_offsets::delete(broker, turn, call, request)
        }
        request @ (Request::InitializeShareGroupState(_)
        | Request::ReadShareGroupState(_)
        | Request::WriteShareGroupState(_)
        | Request::DeleteShareGroupState(_)
        | Request::ReadShareGroupStateSummary(_)) => {
            handlers::share_state::handle(broker, turn, call, &request)
        }
        Request::ListGroups(request) => handlers::groups::list(broker, turn, call, request),
        Request::DescribeGroups(request) => handlers::groups::describe(broker, turn, call, request),
        Request::DeleteGroups(request) => handlers::groups::delete(broker, turn, call, request),
        Request::OffsetDelete(request) => handlers::groups::offset_delete(broker, turn, call, request),
        Request::OffsetFetch(request) => handlers::groups::offset_fetch(broker, turn, call, request),
        request @ (Request::JoinGroup(_)
        | Request::SyncGroup(_)
        | Request::Heartbeat(_)
        | Request::LeaveGroup(_)
        | Request::OffsetCommit(_)) => handlers::groups::one(broker, turn, call, request),
        request @ (Request::AlterConfigs(_) | Request::IncrementalAlterConfigs(_)) => {
            handlers::alter_configs::handle(broker, turn, call, request)
        }
        request @ (Request::CreateDelegationToken(_)
        | Request::RenewDelegationToken(_)
        | Request::ExpireDelegationToken(_)
        | Request::DescribeDelegationToken(_)) => handlers::tokens::handle(broker, turn, call, request),
        request => handlers::controller::forward(broker, turn, call, request),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_served_api_is_an_api_of_brokers() {
        for (api_key, _) in served() {
            assert!(api_key.listeners().broker, "{api_key:?}");
        }
    }
}
