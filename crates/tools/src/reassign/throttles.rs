//! Throttles the bandwidth of replica moves. The rate is set in the brokers' dynamic configs, and the throttled
//! replicas are listed in the topics' dynamic configs. These configs are set when a reassignment starts and removed
//! when it is complete.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use protocol::Str;
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};

use super::cluster::Ongoing;
use super::plan::Assignment;
use super::{Failed, plural};
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition};
use crate::options::Parsed;
use crate::output::say;

const LEADER_RATE: &str = "leader.replication.throttled.rate";
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const DIRECTORIES_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";

const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// The throttle rates of a reassignment in bytes per second. A negative number means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    pub between_brokers: i64,
    pub between_directories: i64,
}

impl Limits {
    pub fn from_options(parsed: &Parsed) -> Result<Limits, ToolExit> {
        Ok(Limits {
            between_brokers: parsed.number("throttle")?.unwrap_or(-1),
            between_directories: parsed.number("replica-alter-log-dirs-throttle")?.unwrap_or(-1),
        })
    }
}

/// The brokers that a partition is copied from, and those that it is copied to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Move {
    pub sources: BTreeSet<i32>,
    pub destinations: BTreeSet<i32>,
}

/// Returns all moves that will be in progress once the plan has started. This includes both the plan's own moves and
/// the moves of earlier reassignments.
pub fn moves(
    ongoing: &BTreeMap<TopicAndPartition, Ongoing>,
    wanted: &Assignment,
    current: &Assignment,
) -> BTreeMap<TopicAndPartition, Move> {
    let mut moves: BTreeMap<TopicAndPartition, Move> = BTreeMap::new();
    for (topic_partition, one) in ongoing {
        let destinations: BTreeSet<i32> = one.adding.iter().copied().collect();
        let sources = one.replicas.iter().copied().filter(|id| !destinations.contains(id)).collect();
        moves.insert(topic_partition.clone(), Move { sources, destinations });
    }
    for (topic_partition, replicas) in wanted {
        let one = moves.entry(topic_partition.clone()).or_insert_with(|| Move {
            sources: current.get(topic_partition).into_iter().flatten().copied().collect(),
            destinations: BTreeSet::new(),
        });
        one.destinations = replicas.iter().copied().filter(|id| !one.sources.contains(id)).collect();
    }
    moves
}

/// Returns the throttled replicas of each topic, formatted as `partition:broker,…`. `side` selects either the sources
/// or the destinations of the moves.
fn throttled(
    moves: &BTreeMap<TopicAndPartition, Move>,
    side: fn(&Move) -> &BTreeSet<i32>,
) -> BTreeMap<&str, String> {
    let mut topics: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for ((topic, partition), one) in moves {
        let brokers = side(one).iter().map(|broker| format!("{partition}:{broker}"));
        topics.entry(topic).or_default().extend(brokers);
    }
    let joined = |all: BTreeSet<String>| all.into_iter().collect::<Vec<_>>().join(",");
    topics.into_iter().map(|(topic, all)| (topic, joined(all))).collect()
}

/// Throttles the moves between brokers.
pub async fn limit_moves(
    admin: &Admin,
    moves: &BTreeMap<TopicAndPartition, Move>,
    rate: i64,
) -> Result<(), Failed> {
    let leaders = throttled(moves, |one| &one.sources);
    let followers = throttled(moves, |one| &one.destinations);
    let mut topics = Vec::new();
    for (topic, of_leaders) in leaders {
        let of_followers = followers.get(topic).cloned().unwrap_or_default();
        let configs = vec![set(LEADER_REPLICAS, &of_leaders), set(FOLLOWER_REPLICAS, &of_followers)];
        topics.push(resource(TOPIC, topic, configs));
    }
    alter(admin, topics).await?;
    let brokers: BTreeSet<i32> =
        moves.values().flat_map(|one| one.sources.iter().chain(&one.destinations)).copied().collect();
    let rate_text = rate.to_string();
    let configs = vec![set(LEADER_RATE, &rate_text), set(FOLLOWER_RATE, &rate_text)];
    alter(admin, broker_resources(&brokers, &configs)).await?;
    say!("The inter-broker throttle limit was set to {rate} B/s");
    Ok(())
}

/// Throttles the moves between the log directories of these brokers.
pub async fn limit_directories(admin: &Admin, brokers: &BTreeSet<i32>, rate: i64) -> Result<(), Failed> {
    alter(admin, broker_resources(brokers, &[set(DIRECTORIES_RATE, &rate.to_string())])).await?;
    say!("The replica-alter-dir throttle limit was set to {rate} B/s");
    Ok(())
}

/// Removes the throttles from all brokers in the cluster and in the plan, and from the plan's topics.
pub async fn clear(admin: &Admin, assignment: &Assignment) -> Result<(), Failed> {
    let mut brokers: BTreeSet<i32> = super::cluster::brokers(admin).await?.into_keys().collect();
    brokers.extend(assignment.values().flatten());
    let ids: Vec<i32> = brokers.iter().copied().collect();
    say!("Clearing broker-level throttles on broker{} {}", plural(ids.len()), crate::admin::joined(&ids));
    let configs = [LEADER_RATE, FOLLOWER_RATE, DIRECTORIES_RATE].map(delete);
    alter(admin, broker_resources(&brokers, &configs)).await?;
    let topics: BTreeSet<&str> = assignment.keys().map(|(topic, _)| topic.as_str()).collect();
    let names: Vec<&str> = topics.iter().copied().collect();
    say!("Clearing topic-level throttles on topic{} {}", plural(names.len()), names.join(","));
    let configs = [LEADER_REPLICAS, FOLLOWER_REPLICAS].map(delete);
    alter(admin, topics.iter().map(|topic| resource(TOPIC, topic, configs.to_vec())).collect()).await
}

fn set(name: &str, value: &str) -> AlterableConfig {
    AlterableConfig { name: Str::from(name), config_operation: 0, value: Some(Str::from(value)) }
}

fn delete(name: &str) -> AlterableConfig {
    AlterableConfig { name: Str::from(name), config_operation: 1, value: None }
}

fn resource(resource_type: i8, name: &str, configs: Vec<AlterableConfig>) -> AlterConfigsResource {
    AlterConfigsResource { resource_type, resource_name: Str::from(name), configs }
}

fn broker_resources(brokers: &BTreeSet<i32>, configs: &[AlterableConfig]) -> Vec<AlterConfigsResource> {
    brokers.iter().map(|id| resource(BROKER, &id.to_string(), configs.to_vec())).collect()
}

/// Changes configs of brokers and topics. The configs of a broker are sent to that broker, because only it can validate
/// them. Any broker accepts the configs of topics.
async fn alter(admin: &Admin, resources: Vec<AlterConfigsResource>) -> Result<(), Failed> {
    let mut of_topics = Vec::new();
    for resource in resources {
        if resource.resource_type == TOPIC {
            of_topics.push(resource);
            continue;
        }
        let id: i32 = resource.resource_name.parse().unwrap_or(-1);
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let response = match admin.cluster.node(types::NodeId(id)).await {
            Ok(broker) => broker.call(&request).await?,
            // The broker is not available, so send the request to any node. This succeeds if that node is a controller,
            // but another broker refuses it.
            Err(_) => admin.call(&request).await?,
        };
        for one in response.responses {
            Error::check(one.error_code, one.error_message.as_ref())?;
        }
    }
    if !of_topics.is_empty() {
        let request = IncrementalAlterConfigsRequest { resources: of_topics, validate_only: false };
        for one in admin.call(&request).await?.responses {
            Error::check(one.error_code, one.error_message.as_ref())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic_partition(partition: i32) -> TopicAndPartition {
        ("t".to_owned(), partition)
    }

    #[test]
    fn sources_and_destinations_of_moves_are_throttled() {
        let ongoing = BTreeMap::from([(
            topic_partition(1),
            Ongoing { replicas: vec![3, 1, 2], adding: vec![3], removing: vec![2] },
        )]);
        let wanted = Assignment::from([(topic_partition(0), vec![2, 3]), (topic_partition(1), vec![4, 1])]);
        let current =
            Assignment::from([(topic_partition(0), vec![1, 2]), (topic_partition(1), vec![3, 1, 2])]);
        let moves = moves(&ongoing, &wanted, &current);
        assert_eq!(throttled(&moves, |one| &one.sources)["t"], "0:1,0:2,1:1,1:2");
        // For partition 1, the new plan's broker 4 replaces broker 3, which the ongoing reassignment was adding.
        assert_eq!(throttled(&moves, |one| &one.destinations)["t"], "0:3,1:4");
    }
}
