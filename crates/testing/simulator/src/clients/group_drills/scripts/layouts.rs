//! A streams group gives out no tasks if its repartition topics cannot have the partitions that the topology asks for,
//! or if there would be too many tasks. Its status says why.

use protocol::Response;
use protocol::messages::streams_group_heartbeat_request::{CopartitionGroup, TopicInfo, Topology};

use super::super::admin::Times;
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{Member, Protocol};
use super::topologies::INCORRECTLY_PARTITIONED_TOPICS;
use crate::invariants::handovers::Partitions;

/// More partitions than any input gets.
const MANY_PARTITIONS: i32 = 1000;

/// A change of the topology, and a part of the status that it causes.
type Mistake = (fn(&mut Topology), &'static str);

const MISTAKES: [Mistake; 4] = [
    (|topology| repartition(topology, "never-created", 100_001), "at most 100000. Use fewer partitions"),
    (read_many_large_topics, "Use fewer topics"),
    (repartition_through_input, "has different number of partitions"),
    (join_with_larger_topic, "doesn't match number of partitions"),
];

/// Lets the first subtopology write a topic that the second one reads.
fn repartition(topology: &mut Topology, name: &str, partitions: i32) {
    topology.subtopologies[0].repartition_sink_topics.push(name.into());
    let topic = TopicInfo { name: name.into(), partitions, ..Default::default() };
    topology.subtopologies[1].repartition_source_topics.push(topic);
}

fn read_many_large_topics(topology: &mut Topology) {
    for number in 0..11 {
        repartition(topology, &format!("never-created-{number}"), 95_000);
    }
}

fn repartition_through_input(topology: &mut Topology) {
    let input = topology.subtopologies[1].source_topics.remove(0);
    repartition(topology, &input, MANY_PARTITIONS);
}

fn join_with_larger_topic(topology: &mut Topology) {
    repartition(topology, "never-created", MANY_PARTITIONS);
    let group =
        CopartitionGroup { source_topics: vec![0], repartition_source_topics: vec![0], ..Default::default() };
    topology.subtopologies[1].copartition_groups = vec![group];
}

pub async fn impossible(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let (change_topology, reason) = MISTAKES[drill.random.below(MISTAKES.len() as u64) as usize];
    let mut member = Member { change_topology, ..drill.new_member(Protocol::Streams) };
    let Response::StreamsGroupHeartbeat(response) = drill.heartbeat(&mut member).await? else {
        unreachable!("it answers a StreamsGroupHeartbeat")
    };
    let statuses = response.status.unwrap_or_default();
    let is_right = matches!(&statuses[..], [only] if only.status_code == INCORRECTLY_PARTITIONED_TOPICS
        && only.status_detail.contains(reason));
    require(is_right, || format!("a member got {statuses:?} instead of a status with \"{reason}\""))?;
    member.require_owned(&Partitions::new(), "a member of a group that is not ready")?;
    drill.require_state(Protocol::Streams, "NotReady").await
}
