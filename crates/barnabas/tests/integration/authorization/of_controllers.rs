//! The requests of the table that controllers serve. Those that could change the cluster are only validated, or name
//! something that does not exist, so that each client finds the same state.

use client::messages::*;
use client::{Bytes, Str, Uuid};
use metadata::acl::{ALLOW, ANY, LITERAL};

use super::node::{all_acls, creation, entry};
use super::of_brokers::UNKNOWN_ID;
use super::table::{Case, Facts, GROUP, TOPIC, case};
use crate::message;

const METADATA_TOPIC: &str = "__cluster_metadata";

/// The requests that both brokers and controllers serve.
pub fn shared_cases(facts: &Facts) -> Vec<Case> {
    [of_logins(), of_topics(facts), of_configs(), of_the_cluster(), of_security()]
        .into_iter()
        .flatten()
        .collect()
}

fn of_logins() -> Vec<Case> {
    let software = || "test".into();
    vec![
        case(
            "",
            message!(ApiVersionsRequest {
                client_software_name: software(),
                client_software_version: software()
            }),
        ),
        case("", SaslHandshakeRequest { mechanism: "PLAIN".into() }),
        case("", SaslAuthenticateRequest::default()),
    ]
}

fn of_topics(facts: &Facts) -> Vec<Case> {
    let deletion = |name: Option<&str>, topic_id| {
        let topics = vec![delete_topics_request::DeleteTopicState { name: name.map(Into::into), topic_id }];
        message!(DeleteTopicsRequest { topics, timeout_ms: 60_000 })
    };
    let growth = |name: &str| {
        let topics = vec![create_partitions_request::CreatePartitionsTopic {
            name: name.into(),
            count: 2,
            assignments: None,
        }];
        CreatePartitionsRequest { topics, timeout_ms: 60_000, validate_only: true }
    };
    vec![
        case("Create Topic:made, DescribeConfigs Topic:made", creation("made", true)),
        case("Create Cluster, DescribeConfigs Topic:made", creation("made", true)),
        case("Create Topic:orders", creation(TOPIC, true)).note("existing topic"),
        case("Describe Topic:orders", deletion(Some(TOPIC), Uuid::ZERO)).note("without Delete"),
        case("Delete Topic:missing, Describe Topic:missing", deletion(Some("missing"), Uuid::ZERO))
            .note("missing topic"),
        case("Describe Topic:orders", deletion(None, facts.topic_id)).note("by id, without Delete"),
        case("Delete Cluster", deletion(Some("missing"), Uuid::ZERO)).note("missing topic"),
        case("Delete Topic:*", deletion(None, UNKNOWN_ID)).note("missing id"),
        case("Alter Topic:orders", growth(TOPIC)),
        case("Alter Topic:missing", growth("missing")).note("missing topic"),
    ]
}

pub fn alteration(
    resource_type: i8,
    name: &str,
    config: &str,
    value: &str,
) -> IncrementalAlterConfigsRequest {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let configs =
        vec![AlterableConfig { name: config.into(), config_operation: 0, value: Some(value.into()) }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: name.into(), configs }];
    IncrementalAlterConfigsRequest { resources, validate_only: true }
}

fn of_configs() -> Vec<Case> {
    let description = |resource_type, name: &str| {
        let configuration_keys = Some(vec!["retention.ms".into()]);
        let resource = describe_configs_request::DescribeConfigsResource {
            resource_type,
            resource_name: name.into(),
            configuration_keys,
        };
        message!(DescribeConfigsRequest { resources: vec![resource] })
    };
    let replacement = |resource_type, name: &str| {
        let resource = message!(alter_configs_request::AlterConfigsResource {
            resource_type,
            resource_name: name.into()
        });
        AlterConfigsRequest { resources: vec![resource], validate_only: true }
    };
    vec![
        case("DescribeConfigs Topic:orders", description(2, TOPIC)).note("topic"),
        case("AlterConfigs Topic:missing", description(2, "missing")).note("missing topic, implied"),
        case("DescribeConfigs Cluster", description(4, "1")).note("broker"),
        case("DescribeConfigs Cluster", description(8, "1")).note("logger"),
        case("DescribeConfigs Cluster", description(16, "metrics")).note("client metrics"),
        case("DescribeConfigs Group:readers", description(32, GROUP)).note("group"),
        case("AlterConfigs Topic:orders", replacement(2, TOPIC)).note("topic"),
        case("AlterConfigs Cluster", replacement(4, "1")).note("broker"),
        case("AlterConfigs Topic:orders", alteration(2, TOPIC, "retention.ms", "1")).note("topic"),
        case("AlterConfigs Topic:missing", alteration(2, "missing", "retention.ms", "1"))
            .note("missing topic"),
        case("AlterConfigs Cluster", alteration(4, "", "log.retention.ms", "1")).note("broker"),
        case("AlterConfigs Cluster", alteration(16, "metrics", "interval.ms", "1000")).note("client metrics"),
        case("AlterConfigs Group:readers", alteration(32, GROUP, "consumer.session.timeout.ms", "50000"))
            .note("group"),
    ]
}

fn of_the_cluster() -> Vec<Case> {
    use alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
    let (timeout_ms, cluster_id) = (60_000, || Some(Str::from("other")));
    let topic_partitions =
        Some(vec![elect_leaders_request::TopicPartitions { topic: TOPIC.into(), partitions: vec![0] }]);
    let partitions = vec![ReassignablePartition { partition_index: 0, replicas: None }];
    let topics = vec![ReassignableTopic { name: TOPIC.into(), partitions }];
    let quorum = describe_quorum_request::TopicData {
        topic_name: METADATA_TOPIC.into(),
        partitions: vec![Default::default()],
    };
    let entity = vec![alter_client_quotas_request::EntityData {
        entity_type: "user".into(),
        entity_name: Some("a".into()),
    }];
    let entries = vec![alter_client_quotas_request::EntryData { entity, ops: Vec::new() }];
    vec![
        case("Alter Cluster", ElectLeadersRequest { election_type: 0, topic_partitions, timeout_ms }),
        case("Alter Cluster", message!(AlterPartitionReassignmentsRequest { topics, timeout_ms })),
        case("Describe Cluster", ListPartitionReassignmentsRequest { topics: None, timeout_ms }),
        case("Describe Cluster", DescribeQuorumRequest { topics: vec![quorum] }),
        case("Alter Cluster", message!(UpdateFeaturesRequest { timeout_ms, validate_only: true })),
        case("Alter Cluster", UnregisterBrokerRequest { broker_id: 9 }),
        case("Alter Cluster", message!(AddRaftVoterRequest { cluster_id: cluster_id(), timeout_ms })),
        case("Alter Cluster", message!(RemoveRaftVoterRequest { cluster_id: cluster_id() })),
        case("AlterConfigs Cluster", AlterClientQuotasRequest { entries, validate_only: true }),
    ]
}

fn of_security() -> Vec<Case> {
    let filter = delete_acls_request::DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: Some("spare".into()),
        pattern_type_filter: LITERAL,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let deletions = vec![alter_user_scram_credentials_request::ScramCredentialDeletion {
        name: "a".into(),
        mechanism: 1,
    }];
    let token = message!(CreateDelegationTokenRequest {
        owner_principal_type: Some("User".into()),
        owner_principal_name: Some("owner".into()),
        max_lifetime_ms: -1,
    });
    vec![
        case("Describe Cluster", all_acls()),
        case("Alter Cluster", CreateAclsRequest { creations: vec![entry(ALLOW, "a", "Read Topic:spare")] }),
        case("Alter Cluster", DeleteAclsRequest { filters: vec![filter] }),
        case("Describe Cluster", DescribeUserScramCredentialsRequest::default()),
        case("Alter Cluster", message!(AlterUserScramCredentialsRequest { deletions })),
        case("CreateTokens User:User:owner", token),
        case("", RenewDelegationTokenRequest::default()),
        case("", ExpireDelegationTokenRequest::default()),
        case("DescribeTokens User:User:owner", DescribeDelegationTokenRequest { owners: None }),
    ]
}

/// The requests that only controllers serve, or serve in their own way.
pub fn cases() -> Vec<Case> {
    let (cluster_id, broker_id, as_node) = (|| Some(Str::from("other")), 9, "ClusterAction Cluster");
    let envelope = EnvelopeRequest {
        request_data: super::wire::encode(7, &creation("made", true).into()),
        request_principal: Some(Bytes::from_static(b"\0\0\x05User\x06admin\0\0")),
        client_host_address: Bytes::from_static(&[127, 0, 0, 1]),
    };
    let cluster =
        message!(DescribeClusterRequest { include_cluster_authorized_operations: true, endpoint_type: 2 });
    vec![
        case("Alter Cluster", cluster),
        case(as_node, alteration(8, "1", "root", "INFO")).note("logger"),
        case(as_node, envelope),
        case(as_node, message!(FetchRequest { cluster_id: cluster_id() })),
        case(as_node, message!(FetchSnapshotRequest { cluster_id: cluster_id() })),
        case(as_node, message!(VoteRequest { cluster_id: cluster_id() })),
        case(as_node, message!(BeginQuorumEpochRequest { cluster_id: cluster_id() })),
        case(as_node, message!(EndQuorumEpochRequest { cluster_id: cluster_id() })),
        case(as_node, message!(UpdateRaftVoterRequest { cluster_id: cluster_id() })),
        case(as_node, message!(BrokerRegistrationRequest { broker_id, cluster_id: "other".into() })),
        case(as_node, message!(BrokerHeartbeatRequest { broker_id })),
        case(as_node, message!(AlterPartitionRequest { broker_id })),
        case(as_node, message!(AllocateProducerIdsRequest { broker_id })),
        case(as_node, message!(AssignReplicasToDirsRequest { broker_id })),
        case(as_node, message!(ControllerRegistrationRequest { controller_id: 9 })),
    ]
}
