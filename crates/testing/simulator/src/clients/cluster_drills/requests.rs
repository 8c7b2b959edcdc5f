//! The requests that several scripts send.

use protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{CreateTopicsRequest, IncrementalAlterConfigsRequest, MetadataRequest};

use crate::world::MachineIndex;

pub const TIMEOUT_MS: i32 = 5000;

pub fn broker_ids(machines: &[MachineIndex]) -> Vec<i32> {
    machines.iter().map(|machine| *machine as i32 + 1).collect()
}

/// A topic with one partition.
pub fn topic(name: &str, replicas: &[MachineIndex]) -> CreatableTopic {
    let assignments =
        vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: broker_ids(replicas) }];
    CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments,
        configs: Vec::new(),
    }
}

pub fn create(topics: Vec<CreatableTopic>) -> CreateTopicsRequest {
    CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false }
}

pub fn describe(name: &str) -> MetadataRequest {
    let topics = Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]);
    MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }
}

pub fn set_config(
    resource_type: i8,
    resource: &str,
    name: &str,
    value: &str,
) -> IncrementalAlterConfigsRequest {
    let configs = vec![AlterableConfig { name: name.into(), config_operation: 0, value: Some(value.into()) }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: resource.into(), configs }];
    IncrementalAlterConfigsRequest { resources, validate_only: false }
}
