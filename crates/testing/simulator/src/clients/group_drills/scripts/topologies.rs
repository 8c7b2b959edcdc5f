//! A streams group gives out no tasks while its topics are missing or do not fit, or during its initial delay, and its
//! status says why. The topology of a group cannot change.

use protocol::messages::streams_group_heartbeat_request::{CopartitionGroup, TopicInfo, Topology};
use protocol::{ErrorCode, Response};

use super::super::admin::{POLL_US, Times};
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{LONG_MS, Member, Protocol};
use crate::invariants::handovers::Partitions;

const MISSING_SOURCE_TOPICS: i8 = 1;
pub const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;
const MISSING_INTERNAL_TOPICS: i8 = 3;
const ASSIGNMENT_DELAYED: i8 = 5;

fn read_missing_topic(topology: &mut Topology) {
    topology.subtopologies[0].source_topics.push("never-created".into());
}

fn join_inputs(topology: &mut Topology) {
    let second = topology.subtopologies.remove(1);
    let first = &mut topology.subtopologies[0];
    first.source_topics.extend(second.source_topics);
    first.copartition_groups = vec![CopartitionGroup { source_topics: vec![0, 1], ..Default::default() }];
}

fn add_changelog_with_too_many_replicas(topology: &mut Topology) {
    let changelog = TopicInfo { name: "never-created".into(), replication_factor: 100, ..Default::default() };
    topology.subtopologies[0].state_changelog_topics.push(changelog);
}

fn drop_input(topology: &mut Topology) {
    topology.subtopologies.remove(0);
}

pub async fn without_tasks(drill: &mut Drill) -> Outcome {
    let are_unequal = drill.inputs[0].partition_count != drill.inputs[1].partition_count;
    let (change_topology, status): (fn(&mut Topology), i8) = match drill.random.below(4) {
        0 => (|_| {}, ASSIGNMENT_DELAYED),
        1 => (add_changelog_with_too_many_replicas, MISSING_INTERNAL_TOPICS),
        2 if are_unequal => (join_inputs, INCORRECTLY_PARTITIONED_TOPICS),
        _ => (read_missing_topic, MISSING_SOURCE_TOPICS),
    };
    let is_delayed = status == ASSIGNMENT_DELAYED;
    drill
        .configure(Times { initial_delay_ms: if is_delayed { LONG_MS } else { 0 }, ..Times::IMMEDIATE })
        .await;
    let mut member = Member { change_topology, ..drill.new_member(Protocol::Streams) };
    for _ in 0..3 {
        let Response::StreamsGroupHeartbeat(response) = drill.heartbeat(&mut member).await? else {
            unreachable!("it answers a StreamsGroupHeartbeat")
        };
        let statuses = response.status.unwrap_or_default();
        require(statuses.iter().map(|one| one.status_code).eq([status]), || {
            format!("a member got {statuses:?} instead of the status {status}")
        })?;
        member.require_owned(&Partitions::new(), "a member of a group that is not ready")?;
        drill.sleep(POLL_US).await;
    }
    drill.require_state(Protocol::Streams, if is_delayed { "Assigning" } else { "NotReady" }).await?;
    drill.allow_failover().await;
    let other = Member { change_topology: drop_input, ..drill.new_member(Protocol::Streams) };
    drill.send_join(&other).await.refused(ErrorCode::InvalidRequest, "with another topology")
}
