//! Findings about followers that stay out of sync: a throttle that was left behind, and a reassignment that cannot end.

use actor::findings::{Finding, Impact};
use types::NodeId;

use super::{Check, Condition, alter_topic, duration, topic_of};
use crate::cluster::Cluster;
use crate::partitions::{Partition, is_listed};

const REPLICATION_THROTTLED: &str = "replication_throttled";
const REASSIGNMENT_STUCK: &str = "reassignment_stuck";
/// A throttle is meant to slow a reassignment, so it must have made no progress for this long.
const STUCK_SECONDS: u64 = 30;

pub(super) fn check(check: &mut Check, cluster: &Cluster, partition: &Partition) {
    for follower in partition.replica.followers() {
        let node = follower.node;
        if partition.is_in_sync(node) {
            continue;
        }
        let is_alive = cluster.is_alive(node.0);
        let is_new = cluster.is_adding(&partition.id, node);
        let throttle = if is_alive { throttle(cluster, partition, node) } else { None };
        let may_be_stuck = is_new && !is_alive;
        if throttle.is_none() && !may_be_stuck {
            continue;
        }
        let lag = partition.log.log_end_offset().0 - follower.log_end_offset.0.max(0);
        let (seconds, first_lag) = check.seconds_and_first_value(Condition::Behind(partition.id, node), lag);
        let is_harmful = if is_new { seconds >= STUCK_SECONDS && lag >= first_lag } else { seconds > 0 };
        let kind = if is_new { REASSIGNMENT_STUCK } else { REPLICATION_THROTTLED };
        if is_harmful && check.lacks_warning(kind, partition) {
            let evidence = format!(
                "the lag of {} on broker {node} has gone from {first_lag} to {lag} records in {}",
                partition.name(),
                duration(seconds)
            );
            check.add(kind, Finding { evidence, ..describe(partition, node, is_new, throttle) });
        }
    }
}

/// The rate that limits this follower, in words.
fn throttle(cluster: &Cluster, partition: &Partition, follower: NodeId) -> Option<String> {
    let followers = &partition.config.follower_replication_throttled_replicas;
    let is_follower_listed = is_listed(followers, partition.id.partition, follower.0);
    let sides = [
        (is_follower_listed, "follower.replication.throttled.rate", follower),
        (partition.throttled_as_leader, "leader.replication.throttled.rate", partition.replica.node),
    ];
    let listed = sides.into_iter().filter(|(is_listed, ..)| *is_listed);
    let rates = listed.filter_map(|(_, key, node)| Some((cluster.throttle_rate_of(node, key)?, key, node)));
    let (rate, key, node) = rates.filter(|(rate, ..)| *rate >= 0).min()?;
    Some(format!("{key}={rate} bytes per second on broker {node}"))
}

fn describe(partition: &Partition, follower: NodeId, is_new: bool, throttle: Option<String>) -> Finding {
    let topic = &partition.topic;
    let summary = match is_new {
        true => format!("the reassignment of topic {topic} makes no progress"),
        false => format!("a throttle keeps replicas of topic {topic} out of sync"),
    };
    let (cause, remedy, command) = match throttle {
        None => (
            format!("its new replica is on broker {follower}, which is offline"),
            "start that broker, or cancel the reassignment with its plan",
            "barnabas reassignments cancel PLAN.json".to_owned(),
        ),
        Some(throttle) if is_new => (
            format!("{throttle} is less than producers write"),
            "raise that rate, or remove the topic's throttle",
            remove_throttle(partition),
        ),
        Some(throttle) => (
            format!("{throttle} applies, although no reassignment adds this replica"),
            "remove the topic's throttle",
            remove_throttle(partition),
        ),
    };
    Finding {
        subject: topic_of(partition),
        impact: Impact::Warning,
        summary,
        cause,
        evidence: String::new(),
        remedy: remedy.to_owned(),
        command,
    }
}

fn remove_throttle(partition: &Partition) -> String {
    let lists = [
        ("leader.replication.throttled.replicas", &partition.config.leader_replication_throttled_replicas),
        (
            "follower.replication.throttled.replicas",
            &partition.config.follower_replication_throttled_replicas,
        ),
    ];
    let keys: Vec<&str> = lists.iter().filter(|(_, list)| !list.is_empty()).map(|(key, _)| *key).collect();
    alter_topic(partition, &format!("--delete-config {}", keys.join(",")))
}
