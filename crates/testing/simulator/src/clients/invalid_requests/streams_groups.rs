//! Invalid heartbeats and topologies of streams groups (KIP-1071).

use protocol::ErrorCode::{InvalidGroupId, InvalidRequest, StreamsInvalidTopology};
use protocol::messages::streams_group_heartbeat_request::{
    CopartitionGroup, Subtopology, TaskIds, TopicInfo, Topology,
};
use protocol::messages::{StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest};

use super::groups::of_group;
use super::row::{Call, Row, changed, oversized, some, texts};
use super::{ABSENT, TOPIC};

pub fn rows() -> Vec<Row> {
    [heartbeats(), topologies()].concat()
}

fn heartbeats() -> Vec<Row> {
    let describe = StreamsGroupDescribeRequest { group_ids: texts(&[""]), ..Default::default() };
    vec![
        ("empty group id", InvalidGroupId, of_group("", describe)),
        ("empty group id", InvalidRequest, heartbeat(|r| r.group_id = "".into())),
        ("empty member id", InvalidRequest, heartbeat(|r| r.member_id = "".into())),
        ("empty rack", InvalidRequest, heartbeat(|r| r.rack_id = some(""))),
        ("oversized process id", InvalidRequest, heartbeat(|r| r.process_id = Some(oversized()))),
        ("static member", InvalidRequest, heartbeat(|r| r.instance_id = some("instance"))),
        ("offsets of tasks", InvalidRequest, heartbeat(|r| r.task_offsets = Some(Vec::new()))),
        ("epoch -3", InvalidRequest, heartbeat(|r| r.member_epoch = -3)),
        ("topology after the join", InvalidRequest, heartbeat(|r| r.member_epoch = 1)),
        ("join without a topology", InvalidRequest, heartbeat(|r| r.topology = None)),
        ("join without a timeout", InvalidRequest, heartbeat(|r| r.rebalance_timeout_ms = -1)),
        ("join with tasks", InvalidRequest, heartbeat(|r| r.active_tasks = Some(vec![TaskIds::default()]))),
        ("regular expression", InvalidRequest, subtopology(|s| s.source_topic_regex = texts(&["a.*"]))),
    ]
}

fn topologies() -> Vec<Row> {
    let rows = [
        ("negative epoch", topology(|t| t.epoch = -1)),
        ("subtopology twice", topology(|t| t.subtopologies.extend_from_within(..))),
        ("long subtopology id", subtopology(|s| s.subtopology_id = "x".repeat(256).into())),
        ("no source", subtopology(|s| s.source_topics.clear())),
        ("source twice", subtopology(|s| s.source_topics = texts(&[TOPIC, TOPIC]))),
        ("internal topic", subtopology(|s| s.source_topics = texts(&["__consumer_offsets"]))),
        ("invalid topic name", subtopology(|s| s.source_topics = texts(&["a b"]))),
        ("changelog with a count", subtopology(|s| s.state_changelog_topics = internal_topic(1))),
        ("negative count", subtopology(|s| s.repartition_source_topics = internal_topic(-1))),
        (
            "repartition topic without a writer",
            subtopology(|s| s.repartition_source_topics = internal_topic(0)),
        ),
        ("loop", subtopology(read_only_own_output)),
        ("copartitioning of an unread topic", subtopology(copartition_unread_topic)),
    ];
    rows.into_iter().map(|(what, call)| (what, StreamsInvalidTopology, call)).collect()
}

/// The broker would create this topic if it accepted the topology, and the probe of the topics would find it.
fn internal_topic(partitions: i32) -> Vec<TopicInfo> {
    vec![TopicInfo { name: ABSENT.into(), partitions, ..Default::default() }]
}

fn read_only_own_output(subtopology: &mut Subtopology) {
    subtopology.source_topics.clear();
    subtopology.repartition_source_topics = internal_topic(0);
    subtopology.repartition_sink_topics = texts(&[ABSENT]);
}

fn copartition_unread_topic(subtopology: &mut Subtopology) {
    subtopology.copartition_groups =
        vec![CopartitionGroup { source_topics: vec![0, 1], ..Default::default() }];
}

fn valid_topology() -> Topology {
    let subtopology =
        Subtopology { subtopology_id: "0".into(), source_topics: texts(&[TOPIC]), ..Default::default() };
    Topology { epoch: 0, subtopologies: vec![subtopology] }
}

fn join(topology: Topology) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        group_id: ABSENT.into(),
        member_id: "member".into(),
        process_id: some("process"),
        rebalance_timeout_ms: 2000,
        topology: Some(topology),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    }
}

fn heartbeat(change: fn(&mut StreamsGroupHeartbeatRequest)) -> Call {
    let request = changed(join(valid_topology()), change);
    of_group(&request.group_id.clone(), request)
}

fn topology(change: fn(&mut Topology)) -> Call {
    of_group(ABSENT, join(changed(valid_topology(), change)))
}

fn subtopology(change: fn(&mut Subtopology)) -> Call {
    let mut topology = valid_topology();
    change(&mut topology.subtopologies[0]);
    of_group(ABSENT, join(topology))
}
