//! Throttles the bandwidth of replica moves. The rate is set in the brokers' dynamic configs, and the throttled
//! replicas are listed in the topics' dynamic configs. These configs are set when a reassignment starts and removed
//! when it is complete.

use std::collections::{BTreeMap, BTreeSet};

pub use cluster_jobs::throttles::Move;
use cluster_jobs::throttles::{self, RATE_MIN, RATES};
use protocol::Str;

use cluster_view::controller::Moving;

use super::plan::Assignment;
use super::{Failed, plural};
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition};
use crate::options::Parsed;
use crate::output::say;

const DIRECTORIES_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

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

/// Returns all moves that will be in progress once the plan has started. This includes both the plan's own moves and
/// the moves of earlier reassignments.
pub fn moves(
    ongoing: &BTreeMap<TopicAndPartition, Moving>,
    wanted: &Assignment,
    current: &Assignment,
) -> BTreeMap<TopicAndPartition, Move> {
    let mut moves: BTreeMap<TopicAndPartition, Move> = BTreeMap::new();
    for (topic_partition, one) in ongoing {
        moves.insert(topic_partition.clone(), Move::running(&one.replicas, &one.adding));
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

/// Throttles the moves between brokers.
pub async fn limit_moves(
    admin: &Admin,
    moves: &BTreeMap<TopicAndPartition, Move>,
    rate: i64,
) -> Result<(), Failed> {
    let warning = || format!("The throttle is in bytes per second. At {rate}, the moves hardly advance.");
    crate::own_command::warn((rate < RATE_MIN).then(warning));
    let brokers: BTreeSet<i32> =
        moves.values().flat_map(|one| one.sources.iter().chain(&one.destinations)).copied().collect();
    throttles::set(admin, moves, &Vec::from_iter(brokers), rate).await?;
    say!("The inter-broker throttle limit was set to {rate} B/s");
    Ok(())
}

/// Throttles the moves between the log directories of these brokers.
pub async fn limit_directories(admin: &Admin, brokers: &BTreeSet<i32>, rate: i64) -> Result<(), Failed> {
    throttles::set_rates(admin, &Vec::from_iter(brokers.clone()), &[DIRECTORIES_RATE], Some(rate)).await?;
    say!("The replica-alter-dir throttle limit was set to {rate} B/s");
    Ok(())
}

/// Removes the throttles from all brokers in the cluster and in the plan, and from the plan's topics.
pub async fn clear(admin: &Admin, assignment: &Assignment) -> Result<(), Failed> {
    let mut brokers: BTreeSet<i32> = super::cluster::brokers(admin).await?.into_keys().collect();
    brokers.extend(assignment.values().flatten());
    let ids: Vec<i32> = brokers.iter().copied().collect();
    say!("Clearing broker-level throttles on broker{} {}", plural(ids.len()), crate::admin::joined(&ids));
    throttles::set_rates(admin, &ids, &[RATES[0], RATES[1], DIRECTORIES_RATE], None).await?;
    let topics: BTreeSet<&str> = assignment.keys().map(|(topic, _)| topic.as_str()).collect();
    let names: Vec<&str> = topics.iter().copied().collect();
    say!("Clearing topic-level throttles on topic{} {}", plural(names.len()), names.join(","));
    Ok(throttles::clear_topics(admin, &Vec::from_iter(topics.into_iter().map(Str::from))).await?)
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
            Moving { replicas: vec![3, 1, 2], adding: vec![3], removing: vec![2] },
        )]);
        let wanted = Assignment::from([(topic_partition(0), vec![2, 3]), (topic_partition(1), vec![4, 1])]);
        let current =
            Assignment::from([(topic_partition(0), vec![1, 2]), (topic_partition(1), vec![3, 1, 2])]);
        let moves = moves(&ongoing, &wanted, &current);
        // For partition 1, the new plan's broker 4 replaces broker 3, which the ongoing reassignment was adding.
        assert_eq!(throttles::replica_lists(&moves)["t"], ["0:1,0:2,1:1,1:2", "0:3,1:4"]);
    }

    #[test]
    fn a_list_that_is_too_long_for_a_config_becomes_a_wildcard() {
        let moves = (0..5000).map(|index| (topic_partition(index), Move::running(&[1, 2], &[2]))).collect();
        assert_eq!(throttles::replica_lists(&moves)["t"], ["*", "*"]);
    }
}
