//! What a broker adds to consumer groups: the feature that switches them on, their configs, and the changes of topics.

use protocol::messages::*;
use protocol::records::metadata::{ConfigRecord, FeatureLevelRecord, MetadataRecord};
use protocol::{ErrorCode, Response};

use crate::support::Node;

fn set_level(node: &mut Node, feature_level: i16) {
    node.commit(vec![MetadataRecord::FeatureLevel(FeatureLevelRecord {
        name: "group.version".into(),
        feature_level,
    })]);
}

fn ready(properties: &[(&str, &str)]) -> Node {
    let mut node = Node::with_properties(3, properties);
    set_level(&mut node, 1);
    let connection = node.connect(0);
    node.call(
        connection,
        4,
        FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() },
    );
    node
}

/// A heartbeat of a member that subscribes to the topic `t` and to all topics that begin with `r`.
fn beat(node: &mut Node, member_epoch: i32) -> ConsumerGroupHeartbeatResponse {
    let request = ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        member_epoch,
        rebalance_timeout_ms: 1_000,
        subscribed_topic_names: Some(vec!["t".into()]),
        subscribed_topic_regex: Some("r.*".into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let connection = node.connect(0);
    let Response::ConsumerGroupHeartbeat(response) = node.call(connection, 1, request) else { panic!() };
    response
}

#[test]
fn the_feature_and_the_list_of_protocols_switch_consumer_groups_off() {
    let unsupported = ErrorCode::UnsupportedVersion.code();
    assert_eq!(
        beat(&mut ready(&[("group.coordinator.rebalance.protocols", "classic")]), 0).error_code,
        unsupported
    );
    let mut node = ready(&[]);
    for (level, expected) in [(0, unsupported), (1, 0)] {
        set_level(&mut node, level);
        assert_eq!(beat(&mut node, 0).error_code, expected);
    }
}

#[test]
fn a_group_config_applies_at_once_and_within_the_limits_of_the_broker() {
    let mut node = ready(&[("group.consumer.heartbeat.interval.ms", "6000")]);
    for (value, expected) in
        [(Some("7000"), 7_000), (Some("20000"), 15_000), (Some("1"), 5_000), (None, 6_000)]
    {
        let (name, value) = ("consumer.heartbeat.interval.ms".into(), value.map(Into::into));
        node.commit(vec![MetadataRecord::Config(ConfigRecord {
            resource_type: 32,
            resource_name: "g".into(),
            name,
            value,
        })]);
        assert_eq!(beat(&mut node, 0).heartbeat_interval_ms, expected);
    }
    assert_eq!(node.log, Vec::<String>::new());
}

#[test]
fn an_assignor_class_is_named_in_one_warning() {
    let node = ready(&[(
        "group.consumer.assignors",
        "my.Own,org.apache.kafka.coordinator.group.assignor.RangeAssignor",
    )]);
    assert!(matches!(&node.log[..], [line] if line.starts_with("my.Own in")), "{:?}", node.log);
}

#[test]
fn the_assignment_follows_the_topics_and_outlasts_a_restart() {
    let (mut node, mut epoch) = (ready(&[]), 0);
    let mut assigned = |node: &mut Node| {
        node.pass(11_000);
        epoch = beat(node, epoch).member_epoch;
        let response = beat(node, epoch);
        epoch = response.member_epoch;
        let topics = response.assignment.expect("an assignment").topic_partitions;
        (epoch, topics.iter().map(|topic| topic.partitions.len()).sum::<usize>())
    };
    assert_eq!(assigned(&mut node), (2, 0));
    let named = node.create_topic("t", 2, &[]);
    assert_eq!(assigned(&mut node), (3, 2));
    node.create_topic("r1", 3, &[]);
    assert_eq!(assigned(&mut node), (4, 5));
    node.create_topic("other", 1, &[]);
    node.restart(2, false);
    assert_eq!(assigned(&mut node), (4, 5));
    node.delete_topic(named);
    assert_eq!(assigned(&mut node), (5, 3));
}
