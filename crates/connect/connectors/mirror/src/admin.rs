//! The admin operations of the connectors that `client::Admin` does not have in this form.

use std::collections::BTreeMap;

use client::raw::CoordinatorKind;
use client::{Admin, Committed, Error, ErrorCode, GroupFilter, NodeId, Properties, TopicPartition, attempt};
use connect_worker::{NewTopic, topic_failure};
use futures_util::{StreamExt, stream};

/// The `resource_type` of a topic's configs.
pub const TOPIC_RESOURCE: i8 = 2;
const GROUPS_IN_FLIGHT: usize = 16;

/// The topics that the client may describe, with the number of their partitions.
pub async fn partition_counts(admin: &Admin) -> Result<BTreeMap<String, i32>, Error> {
    let topics = admin.metadata(None).await?.topics.into_iter().filter(|topic| !topic.partitions.is_empty());
    Ok(topics.filter_map(|topic| Some((topic.name?.to_string(), topic.partitions.len() as i32))).collect())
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
        let connection = admin.cluster.node(NodeId(broker)).await?;
        for group in attempt::list_groups(&connection, &GroupFilter::default()).await? {
            if matches!(group.protocol_type.as_str(), "" | "consumer") {
                groups.insert(group.group_id, group.group_state == "Empty");
            }
        }
    }
    Ok(groups)
}

pub type Offsets = BTreeMap<TopicPartition, Committed>;

/// The committed offsets of each group.
pub async fn committed_of_all(admin: &Admin, groups: Vec<String>) -> Vec<(String, Result<Offsets, Error>)> {
    let of_group = async |group: String| {
        let offsets = committed(admin, &group).await;
        (group, offsets)
    };
    stream::iter(groups).map(of_group).buffered(GROUPS_IN_FLIGHT).collect().await
}

/// It makes one attempt, because the connectors ask periodically.
async fn committed(admin: &Admin, group: &str) -> Result<Offsets, Error> {
    attempt::group_offsets(&admin.cluster.coordinator(CoordinatorKind::Group, group).await?, group).await
}
