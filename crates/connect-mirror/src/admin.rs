//! The admin operations of the connectors that `client::Admin` does not have in this form.

use std::collections::BTreeMap;

use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::messages::describe_configs_request::DescribeConfigsResource;
use client::messages::describe_configs_response::DescribeConfigsResourceResult;
use client::messages::offset_fetch_request::OffsetFetchRequestGroup;
use client::messages::{DescribeConfigsRequest, ListGroupsRequest, OffsetFetchRequest};
use client::{Admin, ApiKey, Committed, CoordinatorKind, Error, ErrorCode, Str, TopicPartition};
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
    use ErrorCode::{ClusterAuthorizationFailed, TopicAlreadyExists, TopicAuthorizationFailed};
    let configs = vec![CreatableTopicConfig { name: "cleanup.policy".into(), value: Some("compact".into()) }];
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: factor,
        configs,
        ..Default::default()
    };
    match admin.create_topics(vec![topic]).await?.pop() {
        // Without the right to create topics, an administrator may have created it.
        Some((
            _,
            Err(Error::Broker(TopicAlreadyExists | TopicAuthorizationFailed | ClusterAuthorizationFailed, _)),
        )) => Ok(()),
        Some((_, Err(error))) => Err(creation_failure(name, error, factor_key)),
        _ => Ok(()),
    }
}

/// Adds the name of the topic to the error, and what to do about it.
pub fn creation_failure(topic: &str, error: Error, factor_key: &str) -> Error {
    let Some(code) = error.code() else { return error };
    let advice = match code {
        ErrorCode::InvalidReplicationFactor => format!(" Set {factor_key} to at most the number of brokers."),
        _ => String::new(),
    };
    Error::Broker(code, Some(format!("Unable to create topic '{topic}': {error}{advice}")))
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

/// The result of `committed` for each group.
pub async fn committed_of_all(admin: &Admin, groups: Vec<String>) -> Vec<(String, Result<Offsets, Error>)> {
    let of_group = async |group: String| {
        let offsets = committed(admin, &group).await;
        (group, offsets)
    };
    stream::iter(groups).map(of_group).buffered(GROUPS_IN_FLIGHT).collect().await
}

/// All offsets that a group has committed.
async fn committed(admin: &Admin, group: &str) -> Result<Offsets, Error> {
    let coordinator = admin.cluster.coordinator(CoordinatorKind::Group, group).await?;
    // Later versions name topics by their ids.
    let version = coordinator.version(ApiKey::OffsetFetch)?.min(9);
    let mut request = OffsetFetchRequest::default();
    match version {
        8.. => request.groups.push(OffsetFetchRequestGroup {
            group_id: group.into(),
            topics: None,
            ..Default::default()
        }),
        _ => (request.group_id, request.topics) = (group.into(), None),
    }
    let response = coordinator.call_version(&request, version).await?;
    let mut found = BTreeMap::new();
    let mut add = |topic: &Str, partition, offset, metadata: &Option<Str>, code| {
        if offset >= 0 {
            let metadata = metadata.as_ref().map(Str::to_string).unwrap_or_default();
            let partition = TopicPartition { topic: topic.as_str().into(), partition };
            found.insert(partition, Committed { offset, leader_epoch: None, metadata });
        }
        Error::check(code, None)
    };
    Error::check(response.error_code, None)?;
    response.groups.iter().try_for_each(|group| Error::check(group.error_code, None))?;
    for topic in &response.topics {
        for p in &topic.partitions {
            add(&topic.name, p.partition_index, p.committed_offset, &p.metadata, p.error_code)?;
        }
    }
    for topic in response.groups.iter().flat_map(|group| &group.topics) {
        for p in &topic.partitions {
            add(&topic.name, p.partition_index, p.committed_offset, &p.metadata, p.error_code)?;
        }
    }
    Ok(found)
}
