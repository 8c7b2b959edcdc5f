//! The admin operations of the connectors that `client::Admin` does not have in this form.

use std::collections::BTreeMap;

use client::messages::describe_configs_request::DescribeConfigsResource;
use client::messages::describe_configs_response::DescribeConfigsResourceResult;
use client::messages::{DescribeConfigsRequest, ListGroupsRequest};
use client::{Admin, Committed, Error, ErrorCode, Properties, TopicPartition};
use connect_worker::{NewTopic, committed_offsets, topic_failure};
use futures_util::{StreamExt, stream};

/// The `resource_type` of a topic's configs.
pub const TOPIC_RESOURCE: i8 = 2;
const GROUPS_IN_FLIGHT: usize = 16;

/// The topics that the client may describe, with the number of their partitions.
pub async fn partition_counts(admin: &Admin) -> Result<BTreeMap<String, i32>, Error> {
    let topics = admin.metadata(None).await?.topics.into_iter().filter(|topic| !topic.partitions.is_empty());
    Ok(topics.filter_map(|topic| Some((topic.name?.to_string(), topic.partitions.len() as i32))).collect())
}

/// The configs of each topic, or why they cannot be read.
pub async fn topic_configs(
    admin: &Admin,
    names: &[String],
) -> Result<BTreeMap<String, Result<Vec<DescribeConfigsResourceResult>, Error>>, Error> {
    let resource = |name: &String| DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: name.into(),
        configuration_keys: None,
    };
    let request =
        DescribeConfigsRequest { resources: names.iter().map(resource).collect(), ..Default::default() };
    let results = admin.call(&request).await?.results.into_iter();
    Ok(results
        .map(|one| {
            (
                one.resource_name.to_string(),
                Error::check(one.error_code, one.error_message.as_ref()).map(|()| one.configs),
            )
        })
        .collect())
}

/// Creates one of MirrorMaker's own topics, unless it exists. `factor_key` is the setting that gave the factor.
pub async fn create_compacted(admin: &Admin, name: &str, factor: i16, factor_key: &str) -> Result<(), Error> {
    use ErrorCode::{ClusterAuthorizationFailed, TopicAuthorizationFailed};
    let configs = Properties::from([("cleanup.policy".to_owned(), "compact".to_owned())]);
    let topic = NewTopic {
        partitions: 1,
        replication_factor: factor,
        replication_key: factor_key.to_owned(),
        configs,
    };
    match topic.create(admin, name).await {
        // Without the right to create topics, an administrator may have created it.
        Err(Error::Broker(TopicAuthorizationFailed | ClusterAuthorizationFailed, _)) => Ok(()),
        Err(error @ Error::Broker(code, _)) => {
            Err(Error::Broker(code, Some(topic_failure(name, &error, factor_key))))
        }
        outcome => outcome,
    }
}

/// The consumer groups, each with whether it has no members. It fails if any broker fails, because a part of the list
/// would make groups seem deleted.
pub async fn consumer_groups(admin: &Admin) -> Result<BTreeMap<String, bool>, Error> {
    let mut groups = BTreeMap::new();
    for broker in admin.brokers().await? {
        let response = admin.call_node(broker, &ListGroupsRequest::default()).await?;
        Error::check(response.error_code, None)?;
        let consuming =
            response.groups.iter().filter(|group| matches!(group.protocol_type.as_str(), "" | "consumer"));
        groups.extend(
            consuming.map(|group| (group.group_id.to_string(), group.group_state.as_str() == "Empty")),
        );
    }
    Ok(groups)
}

pub type Offsets = BTreeMap<TopicPartition, Committed>;

/// The committed offsets of each group.
pub async fn committed_of_all(admin: &Admin, groups: Vec<String>) -> Vec<(String, Result<Offsets, Error>)> {
    let of_group = async |group: String| {
        let offsets = committed_offsets(&admin.cluster, &group).await;
        (group, offsets)
    };
    stream::iter(groups).map(of_group).buffered(GROUPS_IN_FLIGHT).collect().await
}
