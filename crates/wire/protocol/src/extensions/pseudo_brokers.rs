//! Brokers that do not exist, whose dynamic configs hold the state of the balancer and of the mirrors. So the state needs
//! no record type that Kafka lacks, no broker applies it, and Kafka's tools do not list it. Clients read it with
//! DescribeConfigs and change it with IncrementalAlterConfigs, at any broker.

use crate::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};

/// The config resource type of a broker.
pub const RESOURCE_TYPE: i8 = 4;
/// `balancer::state` has its keys and values.
pub const BALANCER: &str = "2147483647";
/// `mirror_rules::state` has its keys and values.
pub const MIRRORS: &str = "2147483646";
/// A config in CreateTopics whose value becomes the topic's entry in `MIRRORS`. It is not stored with the topic.
pub const MIRROR_CREATION_KEY: &str = "barnabas.mirror";

pub fn describe_request(pseudo_broker: &str) -> DescribeConfigsRequest {
    let resource = DescribeConfigsResource {
        resource_type: RESOURCE_TYPE,
        resource_name: pseudo_broker.into(),
        configuration_keys: None,
    };
    DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
}
