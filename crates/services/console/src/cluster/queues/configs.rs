//! The configs of share groups. They are asked for only where the caller may read them, because each refusal is a line
//! in the audit log.

use std::collections::BTreeMap;

use client::messages::DescribeConfigsRequest;
use client::messages::describe_configs_request::DescribeConfigsResource;
use client::{AclOperation, Cluster, Str};
use cluster_view::groups::Listed;
use cluster_view::{allows, ask_any, configs, grouped};

use crate::rights::group_operations;

/// The `resource_type` of a group.
const GROUP: i8 = 32;
pub const BATCH_GROUPS: usize = 100;
const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// Those of the groups on which the caller has DescribeConfigs.
pub async fn readable(cluster: &Cluster, groups: &[&Listed]) -> Vec<Str> {
    let mut readable = Vec::new();
    for (coordinator, ids) in grouped(groups.iter().map(|group| (group.coordinator, group.id.clone()))) {
        for batch in ids.chunks(BATCH_GROUPS) {
            let Ok(operations) = group_operations(cluster, coordinator, batch).await else { break };
            for (id, operations) in operations {
                if allows(operations, AclOperation::DescribeConfigs) {
                    readable.push(id);
                }
            }
        }
    }
    readable
}

/// Asks for one config of each group.
pub fn request(groups: &[Str], key: &str) -> DescribeConfigsRequest {
    let resource = |group: &Str| DescribeConfigsResource {
        resource_type: GROUP,
        resource_name: group.clone(),
        configuration_keys: Some(vec![key.into()]),
    };
    DescribeConfigsRequest { resources: groups.iter().map(resource).collect(), ..Default::default() }
}

/// The dead letter topic of each group that has one.
pub async fn dead_letter_topics(cluster: &Cluster, groups: &[Str]) -> BTreeMap<Str, String> {
    let mut topics = BTreeMap::new();
    for batch in groups.chunks(BATCH_GROUPS) {
        let Ok(response) = ask_any(cluster, &request(batch, DEAD_LETTER_TOPIC)).await else { break };
        for result in response.results {
            let topic = configs::value(&result.configs, DEAD_LETTER_TOPIC).unwrap_or_default().trim();
            if !topic.is_empty() {
                topics.insert(result.resource_name.detached(), topic.to_owned());
            }
        }
    }
    topics
}
