//! The tenant's requests that need a permission on the cluster.

use actor::authorizer::Operation::*;
use actor::authorizer::Resource::{Cluster, Group, Topic};
use metadata::acl::{self, ANY, MATCH};
use metadata::configs::group::{DEAD_LETTER_COPIES, DEAD_LETTER_TOPIC};
use metadata::image::ConfigResource;
use protocol::messages::*;

use super::{NO_PARTITION, NO_PRODUCER, OF_GROUP, OWN, Probe, Subject, describe_configs, set_config};
use crate::clients::raft_requests::{STRANGE_DIRECTORY, add_voter, remove_voter};
use crate::commands::ClientContext;

pub(super) fn ask_broker(api: &mut ClientContext<'_>) -> Probe {
    let describes = [(Describe, Cluster)];
    let describes_configs = [(DescribeConfigs, Cluster)];
    let acts = [(ClusterAction, Cluster)];
    match api.random.below(12) {
        0..3 => {
            let request = DescribeAclsRequest {
                resource_type_filter: acl::TOPIC,
                resource_name_filter: Some(OWN.into()),
                pattern_type_filter: MATCH,
                principal_filter: None,
                host_filter: None,
                operation: ANY,
                permission_type: ANY,
            };
            Probe::new(request, 1..=3, &describes)
        }
        3 => Probe::new(DescribeLogDirsRequest { topics: Some(Vec::new()) }, 3..=4, &describes),
        4 => Probe::new(DescribeUserScramCredentialsRequest { users: None }, 0..=0, &describes),
        5 => Probe::new(DescribeClientQuotasRequest::default(), 0..=1, &describes_configs),
        6 => Probe::new(ListConfigResourcesRequest::default(), 0..=0, &describes_configs),
        7 => Probe::new(describe_configs(ConfigResource::BROKER, ""), 1..=4, &describes_configs),
        8 => Probe::new(AddPartitionsToTxnRequest::default(), 4..=5, &acts),
        9 => {
            use read_share_group_state_summary_request::*;
            let topics =
                vec![ReadStateSummaryData { partitions: vec![Default::default()], ..Default::default() }];
            Probe::new(ReadShareGroupStateSummaryRequest { group_id: OWN.into(), topics }, 0..=0, &acts)
        }
        10 => {
            use write_txn_markers_request::*;
            let topics =
                vec![WritableTxnMarkerTopic { name: OWN.into(), partition_indexes: vec![NO_PARTITION] }];
            let markers = vec![WritableTxnMarker { producer_id: NO_PRODUCER, topics, ..Default::default() }];
            Probe::new(WriteTxnMarkersRequest { markers }, 1..=1, &acts).or((Alter, Cluster))
        }
        _ => {
            let request =
                DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
            Probe::new(request, 0..=1, &[])
        }
    }
}

pub(super) fn ask_controller(api: &mut ClientContext<'_>, subject: Subject) -> Probe {
    let configures = (AlterConfigs, Group(subject.group));
    match api.random.below(11) {
        // The ACL is not valid.
        0 => {
            Probe::new(CreateAclsRequest { creations: vec![Default::default()] }, 1..=3, &[(Alter, Cluster)])
        }
        1 => {
            let request = ElectLeadersRequest { topic_partitions: Some(Vec::new()), ..Default::default() };
            Probe::new(request, 1..=2, &[(Alter, Cluster)])
        }
        2 => {
            let request = ListPartitionReassignmentsRequest { topics: Some(Vec::new()), timeout_ms: 1000 };
            Probe::new(request, 0..=0, &[(Describe, Cluster)])
        }
        3 => {
            let request = AlterClientQuotasRequest { entries: vec![Default::default()], validate_only: true };
            Probe::new(request, 0..=1, &[(AlterConfigs, Cluster)])
        }
        4 => {
            let request = set_config(ConfigResource::BROKER, "", ("log.retention.bytes", "-1"));
            Probe::new(request, 0..=1, &[(AlterConfigs, Cluster)])
        }
        5 => {
            let request = set_config(OF_GROUP, subject.group, (DEAD_LETTER_TOPIC, subject.topic));
            Probe::new(request, 1..=1, &[configures, (Write, Topic(subject.topic))])
        }
        6 => {
            let resource = alter_configs_request::AlterConfigsResource {
                resource_type: OF_GROUP,
                resource_name: subject.group.into(),
                configs: Vec::new(),
            };
            Probe::new(
                AlterConfigsRequest { resources: vec![resource], validate_only: true },
                0..=2,
                &[configures],
            )
        }
        7 => Probe::new(DescribeQuorumRequest::default(), 0..=2, &[(Describe, Cluster)]),
        // No voter has a negative id.
        8 => Probe::new(add_voter(-1, STRANGE_DIRECTORY), 0..=0, &[(Alter, Cluster)]),
        9 => Probe::new(remove_voter(-1, STRANGE_DIRECTORY), 0..=0, &[(Alter, Cluster)]),
        _ => {
            let request = set_config(OF_GROUP, subject.group, (DEAD_LETTER_COPIES, "true"));
            Probe::new(request, 1..=1, &[configures, (Alter, Cluster)])
        }
    }
}
