//! `--describe`: prints topics, their configs and their partitions in the format of Kafka's tool.

use std::collections::BTreeMap;

use client::Error;
use protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use protocol::messages::{
    DescribeTopicPartitionsRequest, ListPartitionReassignmentsRequest, MetadataResponse,
};
use protocol::{ApiKey, ErrorCode, Str};
use types::Uuid;

use super::options::STATE_FILTERS;
use super::{existing, topic_id};
use crate::ToolExit;
use crate::admin::{Admin, joined};
use crate::options::Parsed;
use crate::output::say;

const DEFAULT_CONFIG: i8 = 5;

/// A topic as the tool prints it.
#[derive(Debug, Default)]
pub struct Topic {
    pub name: String,
    pub id: Uuid,
    pub partitions: Vec<Partition>,
    pub configs: Vec<DescribeConfigsResourceResult>,
    /// Whether the user may not read the configs.
    pub are_configs_hidden: bool,
}

#[derive(Debug, Default)]
pub struct Partition {
    pub index: i32,
    pub leader: i32,
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    /// None if the broker does not support eligible leader replicas (KIP-966).
    pub eligible: Option<Vec<i32>>,
    pub last_known_eligible: Option<Vec<i32>>,
}

#[derive(Debug, Default)]
pub struct Reassignment {
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

/// The topics and partitions that the command line selects.
pub struct Description {
    pub topics: Vec<Topic>,
    pub reassignments: BTreeMap<(String, i32), Reassignment>,
}

impl Description {
    pub fn print(&self, parsed: &Parsed) {
        for topic in &self.topics {
            show(parsed, topic, &self.reassignments);
        }
    }
}

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    read(admin, parsed, false).await?.print(parsed);
    Ok(())
}

pub async fn read(admin: &Admin, parsed: &Parsed, may_lack_configs: bool) -> Result<Description, ToolExit> {
    let topics = named(admin, parsed, may_lack_configs).await?;
    let reassignments = if topics.is_empty() { BTreeMap::new() } else { reassignments(admin).await };
    Ok(Description { topics: filter(parsed, topics, &reassignments), reassignments })
}

/// The topics that --topic or --topic-id name, with their configs.
async fn named(admin: &Admin, parsed: &Parsed, may_lack_configs: bool) -> Result<Vec<Topic>, ToolExit> {
    let metadata = admin.metadata(None).await?;
    let names = match parsed.value("topic-id")?.map(topic_id).transpose()? {
        Some(id) if !id.is_zero() => match metadata.topics.iter().find(|topic| topic.topic_id == id) {
            Some(topic) => topic.name.iter().map(|name| name.to_string()).collect(),
            None if parsed.has("if-exists") => Vec::new(),
            None => return Err(ToolExit::error(format!("TopicId '{id}' does not exist as expected"))),
        },
        _ => existing(&metadata, parsed)?,
    };
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let limit = parsed.number("partition-size-limit-per-response")?.unwrap_or(2000);
    let mut topics = topics(admin, &metadata, &names, limit).await?;
    let mut configs = admin.topic_configs(&names).await?;
    for topic in &mut topics {
        match configs.remove(&topic.name).transpose() {
            Err(Error::Broker(ErrorCode::TopicAuthorizationFailed, _)) if may_lack_configs => {
                topic.are_configs_hidden = true;
            }
            outcome => topic.configs = outcome?.unwrap_or_default(),
        }
    }
    Ok(topics)
}

/// The partitions of topics. If the broker does not support DescribeTopicPartitions, they come from the metadata and
/// lack eligible leader replicas.
async fn topics(
    admin: &Admin,
    metadata: &MetadataResponse,
    names: &[String],
    limit: i32,
) -> Result<Vec<Topic>, Error> {
    let connection = admin.cluster.any().await?;
    if connection.version(ApiKey::DescribeTopicPartitions).is_err() {
        return Ok(from_metadata(metadata, names));
    }
    let mut found: Vec<Topic> = Vec::new();
    let mut cursor: Option<Cursor> = None;
    loop {
        let from = cursor.as_ref().map(|cursor| cursor.topic_name.to_string()).unwrap_or_default();
        let rest = names.iter().filter(|name| **name >= from);
        let request = DescribeTopicPartitionsRequest {
            topics: rest.map(|name| TopicRequest { name: Str::from(name.as_str()) }).collect(),
            response_partition_limit: limit,
            cursor: cursor.take(),
        };
        let response = connection.call(&request).await?;
        for topic in response.topics {
            let name = topic.name.map(|name| name.to_string()).unwrap_or_default();
            // The topic was deleted after its name was listed, so it is skipped.
            if ErrorCode::from(topic.error_code) == ErrorCode::UnknownTopicOrPartition {
                continue;
            }
            Error::check(topic.error_code, None)?;
            let partitions = topic.partitions.into_iter().map(|one| Partition {
                index: one.partition_index,
                leader: one.leader_id,
                replicas: one.replica_nodes,
                in_sync: one.isr_nodes,
                eligible: Some(one.eligible_leader_replicas.unwrap_or_default()),
                last_known_eligible: Some(one.last_known_elr.unwrap_or_default()),
            });
            match found.last_mut().filter(|last| last.name == name) {
                Some(last) => last.partitions.extend(partitions),
                None => found.push(Topic {
                    name,
                    id: topic.topic_id,
                    partitions: partitions.collect(),
                    ..Topic::default()
                }),
            }
        }
        let Some(next) = response.next_cursor else { return Ok(found) };
        cursor = Some(Cursor { topic_name: next.topic_name, partition_index: next.partition_index });
    }
}

fn from_metadata(metadata: &MetadataResponse, names: &[String]) -> Vec<Topic> {
    let mut found = Vec::new();
    for topic in &metadata.topics {
        let Some(name) = topic.name.as_ref().filter(|name| names.iter().any(|of| of == name.as_str())) else {
            continue;
        };
        let mut partitions: Vec<Partition> = topic.partitions.iter().map(partition_of_metadata).collect();
        partitions.sort_by_key(|partition| partition.index);
        found.push(Topic { name: name.to_string(), id: topic.topic_id, partitions, ..Topic::default() });
    }
    found.sort_by(|a, b| a.name.cmp(&b.name));
    found
}

fn partition_of_metadata(
    one: &protocol::messages::metadata_response::MetadataResponsePartition,
) -> Partition {
    Partition {
        index: one.partition_index,
        leader: one.leader_id,
        replicas: one.replica_nodes.clone(),
        in_sync: one.isr_nodes.clone(),
        eligible: None,
        last_known_eligible: None,
    }
}

/// Reassignments in progress. Empty if the broker refuses to list them.
pub async fn reassignments(admin: &Admin) -> BTreeMap<(String, i32), Reassignment> {
    let request = ListPartitionReassignmentsRequest { timeout_ms: 30_000, topics: None };
    let mut found = BTreeMap::new();
    let Ok(response) = admin.call(&request).await else { return found };
    for topic in response.topics {
        for one in topic.partitions {
            let moving = Reassignment { adding: one.adding_replicas, removing: one.removing_replicas };
            found.insert((topic.name.to_string(), one.partition_index), moving);
        }
    }
    found
}

fn overrides(topic: &Topic) -> Vec<String> {
    let set = topic.configs.iter().filter(|config| config.config_source != DEFAULT_CONFIG);
    set.map(|config| format!("{}={}", config.name, config.value.as_deref().unwrap_or("null"))).collect()
}

pub fn has_state_filter(parsed: &Parsed) -> bool {
    STATE_FILTERS.iter().any(|filter| parsed.has(filter))
}

/// Removes the topics and partitions that do not match the filters of the command line.
fn filter(
    parsed: &Parsed,
    mut topics: Vec<Topic>,
    reassigned: &BTreeMap<(String, i32), Reassignment>,
) -> Vec<Topic> {
    if parsed.has("topics-with-overrides") {
        topics.retain(|topic| !overrides(topic).is_empty());
    }
    if has_state_filter(parsed) {
        for topic in &mut topics {
            let min_in_sync = topic.configs.iter().find(|config| config.name == "min.insync.replicas");
            let min_in_sync =
                min_in_sync.and_then(|config| config.value.as_deref()?.parse().ok()).unwrap_or(1);
            topic.partitions.retain(|partition| {
                let moving = reassigned.get(&(topic.name.clone(), partition.index));
                matches_filter(parsed, partition, moving, min_in_sync)
            });
        }
        topics.retain(|topic| !topic.partitions.is_empty());
    }
    topics
}

fn show(parsed: &Parsed, topic: &Topic, reassigned: &BTreeMap<(String, i32), Reassignment>) {
    if !has_state_filter(parsed) {
        say!("{}", head(topic, &overrides(topic)));
    }
    if parsed.has("topics-with-overrides") {
        return;
    }
    for partition in &topic.partitions {
        let moving = reassigned.get(&(topic.name.clone(), partition.index));
        say!("{}", line(&topic.name, partition, moving));
    }
}

fn head(topic: &Topic, overrides: &[String]) -> String {
    let id = if topic.id.is_zero() { String::new() } else { format!("\tTopicId: {}", topic.id) };
    format!(
        "Topic: {}{id}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}",
        topic.name,
        topic.partitions.len(),
        topic.partitions.first().map_or(0, |partition| partition.replicas.len()),
        overrides.join(",")
    )
}

fn matches_filter(
    parsed: &Parsed,
    partition: &Partition,
    moving: Option<&Reassignment>,
    min_in_sync: usize,
) -> bool {
    // Replicas that are being added are not expected to be in sync yet.
    let expected = partition.replicas.len()
        - moving.map_or(0, |moving| moving.adding.len()).min(partition.replicas.len());
    let in_sync = partition.in_sync.len();
    (parsed.has("under-replicated-partitions") && in_sync < expected)
        || (parsed.has("unavailable-partitions") && partition.leader < 0)
        || (parsed.has("under-min-isr-partitions") && in_sync < min_in_sync)
        || (parsed.has("at-min-isr-partitions") && in_sync == min_in_sync)
}

fn line(topic: &str, partition: &Partition, moving: Option<&Reassignment>) -> String {
    let leader = if partition.leader < 0 { "none".to_owned() } else { partition.leader.to_string() };
    let moving = moving.map(|moving| {
        format!(
            "\tAdding Replicas: {}\tRemoving Replicas: {}",
            joined(&moving.adding),
            joined(&moving.removing)
        )
    });
    let list = |ids: &Option<Vec<i32>>| ids.as_ref().map_or_else(|| "N/A".to_owned(), |ids| joined(ids));
    format!(
        "\tTopic: {topic}\tPartition: {}\tLeader: {leader}\tReplicas: {}\tIsr: {}{}\tElr: {}\tLastKnownElr: {}",
        partition.index,
        joined(&partition.replicas),
        joined(&partition.in_sync),
        moving.unwrap_or_default(),
        list(&partition.eligible),
        list(&partition.last_known_eligible),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_printed_in_the_format_of_kafka() {
        let mut partition =
            Partition { leader: 1, replicas: vec![1, 2], in_sync: vec![1], ..Default::default() };
        let expected =
            "\tTopic: t\tPartition: 0\tLeader: 1\tReplicas: 1,2\tIsr: 1\tElr: N/A\tLastKnownElr: N/A";
        assert_eq!(line("t", &partition, None), expected);
        (partition.leader, partition.eligible, partition.last_known_eligible) =
            (-1, Some(vec![]), Some(vec![2]));
        let moving = Reassignment { adding: vec![2], removing: vec![] };
        let expected = "\tTopic: t\tPartition: 0\tLeader: none\tReplicas: 1,2\tIsr: 1\tAdding Replicas: 2\t\
                        Removing Replicas: \tElr: \tLastKnownElr: 2";
        assert_eq!(line("t", &partition, Some(&moving)), expected);
    }
}
