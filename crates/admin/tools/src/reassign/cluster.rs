//! The requests that kafka-reassign-partitions sends. They list the reassignments in progress, look up replicas and
//! their log directories, and change assignments.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use cluster_view::controller::{self, Moving};
use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsTopics;
use protocol::messages::{
    AlterPartitionReassignmentsRequest, DescribeClusterRequest, DescribeLogDirsRequest,
    ListPartitionReassignmentsRequest,
};
use protocol::{ErrorCode, Str};

use super::Failed;
use super::plan::{Assignment, Directories, Replica};
use crate::admin::{Admin, TopicAndPartition};

const TIMEOUT_MS: i32 = 60_000;

/// Lists the reassignments in progress. If `only` is given, the list is limited to these partitions.
pub async fn ongoing(
    admin: &Admin,
    only: Option<&BTreeSet<TopicAndPartition>>,
) -> Result<BTreeMap<TopicAndPartition, Moving>, Error> {
    let topics = only.map(|topic_partitions| {
        let topic = |(name, partition_indexes): (&str, Vec<i32>)| ListPartitionReassignmentsTopics {
            name: Str::from(name),
            partition_indexes,
        };
        by_topic(topic_partitions).into_iter().map(topic).collect()
    });
    let request = ListPartitionReassignmentsRequest { timeout_ms: TIMEOUT_MS, topics };
    let mut found = BTreeMap::new();
    for (topic, partitions) in controller::moves_in(admin.call(&request).await?)? {
        found.extend(partitions.into_iter().map(|(index, moving)| ((topic.to_string(), index), moving)));
    }
    Ok(found)
}

fn by_topic<'a>(
    topic_partitions: impl IntoIterator<Item = &'a TopicAndPartition>,
) -> BTreeMap<&'a str, Vec<i32>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in topic_partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    topics
}

/// Assigns replicas to partitions. None cancels a partition's reassignment. Returns the errors of refused partitions.
pub async fn alter(
    admin: &Admin,
    wanted: &BTreeMap<TopicAndPartition, Option<Vec<i32>>>,
    same_factor: bool,
) -> Result<BTreeMap<TopicAndPartition, Error>, Error> {
    let partition = |topic_partition: &TopicAndPartition, index: i32| ReassignablePartition {
        partition_index: index,
        replicas: wanted.get(topic_partition).cloned().flatten(),
    };
    let topic = |(name, indexes): (&str, Vec<i32>)| ReassignableTopic {
        name: Str::from(name),
        partitions: indexes.iter().map(|index| partition(&(name.to_owned(), *index), *index)).collect(),
    };
    let request = AlterPartitionReassignmentsRequest {
        timeout_ms: TIMEOUT_MS,
        allow_replication_factor_change: !same_factor,
        topics: by_topic(wanted.keys()).into_iter().map(topic).collect(),
    };
    let response = admin.call(&request).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let mut refused = BTreeMap::new();
    for topic in response.responses {
        for one in topic.partitions {
            if let Err(error) = Error::check(one.error_code, one.error_message.as_ref()) {
                refused.insert((topic.name.to_string(), one.partition_index), error);
            }
        }
    }
    Ok(refused)
}

/// Available brokers and their racks.
pub async fn brokers(admin: &Admin) -> Result<BTreeMap<i32, Option<Str>>, Error> {
    let endpoint_type = if admin.cluster.config().of_controllers { 2 } else { 1 };
    let request = DescribeClusterRequest { endpoint_type, ..Default::default() };
    let response = admin.call(&request).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    Ok(response.brokers.into_iter().map(|broker| (broker.broker_id, broker.rack)).collect())
}

/// Whether a broker takes no new replicas. False if it does not say.
pub async fn is_cordoned(admin: &Admin, id: i32) -> bool {
    let response = admin.call_node(id, &DescribeLogDirsRequest { topics: Some(Vec::new()) }).await;
    response.is_ok_and(|response| cluster_view::disks::is_cordoned(&response.results))
}

/// The replicas of all partitions of these topics. A topic that does not exist is skipped.
pub async fn replicas(admin: &Admin, topics: &BTreeSet<&str>) -> Result<Assignment, Error> {
    let mut found = Assignment::new();
    if topics.is_empty() {
        return Ok(found);
    }
    let names: Vec<&str> = topics.iter().copied().collect();
    for topic in admin.metadata(Some(&names)).await?.topics {
        match ErrorCode::from(topic.error_code) {
            ErrorCode::UnknownTopicOrPartition => continue,
            _ => Error::check(topic.error_code, None)?,
        }
        let name = topic.name.as_deref().unwrap_or_default();
        for one in topic.partitions {
            found.insert((name.to_owned(), one.partition_index), one.replica_nodes);
        }
    }
    Ok(found)
}

/// The replicas of these partitions. It is an error if one does not exist.
pub async fn replicas_of(
    admin: &Admin,
    topic_partitions: &BTreeSet<&TopicAndPartition>,
) -> Result<Assignment, Failed> {
    let topics: BTreeSet<&str> = topic_partitions.iter().map(|(topic, _)| topic.as_str()).collect();
    let mut all = replicas(admin, &topics).await?;
    if let Some(topic) = topics.iter().find(|topic| !all.keys().any(|(of, _)| of == *topic)) {
        return Err(Failed::unknown_partition(format!("Topic {topic} not found.")));
    }
    all.retain(|topic_partition, _| topic_partitions.contains(topic_partition));
    match topic_partitions.iter().find(|topic_partition| !all.contains_key(**topic_partition)) {
        None => Ok(all),
        Some(missing) => {
            Err(Failed::unknown_partition(format!("Unable to find partition: {}", super::name(missing))))
        }
    }
}

/// The log directory of a replica, and the one that it is moving to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Location {
    pub current: Option<String>,
    pub future: Option<String>,
    /// Whether one of the broker's log directories is offline.
    pub offline: bool,
}

/// The current and future log directories of these replicas. Brokers that do not respond are skipped.
pub async fn directories(
    admin: &Admin,
    replicas: &BTreeSet<Replica>,
) -> Result<BTreeMap<Replica, Location>, Error> {
    let mut found: BTreeMap<Replica, Location> =
        replicas.iter().map(|replica| (replica.clone(), Location::default())).collect();
    let ids: BTreeSet<i32> = replicas.iter().map(|(_, broker)| *broker).collect();
    for id in ids {
        let topic_partitions =
            replicas.iter().filter(|(_, broker)| *broker == id).map(|(topic_partition, _)| topic_partition);
        let topic = |(name, partitions): (&str, Vec<i32>)| DescribableLogDirTopic {
            topic: Str::from(name),
            partitions,
        };
        let topics = Some(by_topic(topic_partitions).into_iter().map(topic).collect());
        let Ok(response) = admin.call_node(id, &DescribeLogDirsRequest { topics }).await else { continue };
        Error::check(response.error_code, None)?;
        for directory in response.results {
            if directory.error_code != 0 {
                found.iter_mut().filter(|((_, on), _)| *on == id).for_each(|(_, one)| one.offline = true);
            }
            for topic in directory.topics {
                for one in topic.partitions {
                    let topic_partition = (topic.name.to_string(), one.partition_index);
                    let Some(location) = found.get_mut(&(topic_partition, id)) else { continue };
                    let side = if one.is_future_key { &mut location.future } else { &mut location.current };
                    *side = Some(directory.log_dir.to_string());
                }
            }
        }
    }
    Ok(found)
}

/// The current log directories of the replicas of an assignment.
pub async fn current_directories(admin: &Admin, assignment: &Assignment) -> Result<Directories, Error> {
    let replicas = assignment
        .iter()
        .flat_map(|(topic_partition, brokers)| {
            brokers.iter().map(move |broker| (topic_partition.clone(), *broker))
        })
        .collect();
    let found = directories(admin, &replicas).await?;
    Ok(found.into_iter().filter_map(|(replica, is)| Some((replica, is.current?))).collect())
}
