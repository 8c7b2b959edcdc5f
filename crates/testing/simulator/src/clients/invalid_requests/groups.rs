//! Invalid requests about classic groups, consumer groups and committed offsets.

use protocol::ErrorCode::{
    GroupIdNotFound, InconsistentGroupProtocol, InvalidGroupId, InvalidRegularExpression, InvalidRequest,
    InvalidSessionTimeout, OffsetMetadataTooLarge, UnknownTopicId, UnknownTopicOrPartition,
    UnsupportedAssignor,
};
use protocol::Request;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::*;
use types::Uuid;

use super::row::{Call, Row, Target, call, changed, oversized, some, texts};
use super::{ABSENT, TOPIC, UNKNOWN_ID};

pub fn rows() -> Vec<Row> {
    [classic(), consumer()].concat()
}

/// The rows of all kinds of group use the same group id, so this probe serves them all.
pub fn probes() -> Vec<Row> {
    let delete = DeleteGroupsRequest { groups_names: texts(&[ABSENT]) };
    vec![("no group was created", GroupIdNotFound, of_group(ABSENT, delete))]
}

/// A request to the coordinator of a group.
pub fn of_group(group: &str, request: impl Into<Request>) -> Call {
    call(request).to(Target::GroupCoordinator(group.into()))
}

fn classic() -> Vec<Row> {
    let unnamed_protocol = SyncGroupRequest { group_id: ABSENT.into(), ..Default::default() };
    let unknown_key =
        FindCoordinatorRequest { key_type: 9, coordinator_keys: texts(&[ABSENT]), ..Default::default() };
    vec![
        ("unknown key type", InvalidRequest, call(unknown_key)),
        ("empty group id", InvalidGroupId, join(|r| r.group_id = "".into())),
        ("oversized group id", InvalidGroupId, join(|r| r.group_id = oversized())),
        ("short session", InvalidSessionTimeout, join(|r| r.session_timeout_ms = 1).versions(2, 9)),
        ("long session", InvalidSessionTimeout, join(|r| r.session_timeout_ms = i32::MAX).versions(2, 9)),
        ("no protocols", InconsistentGroupProtocol, join(|r| r.protocols.clear()).versions(2, 9)),
        ("no protocol type", InconsistentGroupProtocol, join(|r| r.protocol_type = "".into())),
        ("oversized instance id", InvalidRequest, join(|r| r.group_instance_id = Some(oversized()))),
        ("no protocol name", InconsistentGroupProtocol, of_group(ABSENT, unnamed_protocol)),
        ("empty group id", InvalidGroupId, of_group("", SyncGroupRequest::default()).versions(0, 4)),
        ("empty group id", InvalidGroupId, of_group("", HeartbeatRequest::default()).versions(0, 4)),
        ("empty group id", InvalidGroupId, of_group("", LeaveGroupRequest::default()).versions(0, 5)),
        ("empty group id", InvalidGroupId, of_group("", OffsetDeleteRequest::default())),
        ("long metadata", OffsetMetadataTooLarge, commit(TOPIC, 0, 4097)),
        ("partition -1", UnknownTopicOrPartition, commit(TOPIC, -1, 0)),
        ("unknown topic", UnknownTopicOrPartition, commit(ABSENT, 0, 0)),
        ("unknown topic id", UnknownTopicId, commit("", 0, 0).versions(10, 10)),
    ]
}

fn consumer() -> Vec<Row> {
    let describe = ConsumerGroupDescribeRequest { group_ids: texts(&[""]), ..Default::default() };
    vec![
        ("empty group id", InvalidGroupId, of_group("", describe)),
        ("empty group id", InvalidRequest, heartbeat(|r| r.group_id = "".into())),
        ("empty member id", InvalidRequest, heartbeat(|r| r.member_id = "".into())),
        ("empty instance id", InvalidRequest, heartbeat(|r| r.instance_id = some(""))),
        ("empty rack", InvalidRequest, heartbeat(|r| r.rack_id = some(""))),
        ("oversized rack", InvalidRequest, heartbeat(|r| r.rack_id = Some(oversized()))),
        ("join without a timeout", InvalidRequest, heartbeat(|r| r.rebalance_timeout_ms = -1)),
        (
            "join with partitions",
            InvalidRequest,
            heartbeat(|r| r.topic_partitions = Some(vec![Default::default()])),
        ),
        ("join without topics", InvalidRequest, heartbeat(|r| r.subscribed_topic_names = None)),
        ("static leave without an instance id", InvalidRequest, heartbeat(|r| r.member_epoch = -2)),
        ("epoch -3", InvalidRequest, heartbeat(|r| r.member_epoch = -3)),
        ("unknown assignor", UnsupportedAssignor, heartbeat(|r| r.server_assignor = some("random"))),
        ("open bracket", InvalidRegularExpression, heartbeat(|r| r.subscribed_topic_regex = some("(a"))),
    ]
}

fn join(change: fn(&mut JoinGroupRequest)) -> Call {
    let valid = JoinGroupRequest {
        group_id: ABSENT.into(),
        session_timeout_ms: 2000,
        rebalance_timeout_ms: 2000,
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }],
        ..Default::default()
    };
    let request = changed(valid, change);
    of_group(&request.group_id.clone(), request)
}

/// A topic without a name gets an unknown id.
fn commit(name: &str, partition_index: i32, metadata_bytes: usize) -> Call {
    let committed_metadata = some(&"x".repeat(metadata_bytes));
    let partitions =
        vec![OffsetCommitRequestPartition { partition_index, committed_metadata, ..Default::default() }];
    let topic_id = if name.is_empty() { UNKNOWN_ID } else { Uuid::ZERO };
    let topics = vec![OffsetCommitRequestTopic { name: name.into(), topic_id, partitions }];
    of_group(ABSENT, OffsetCommitRequest { group_id: ABSENT.into(), topics, ..Default::default() })
        .versions(2, 9)
}

fn heartbeat(change: fn(&mut ConsumerGroupHeartbeatRequest)) -> Call {
    let valid_join = ConsumerGroupHeartbeatRequest {
        group_id: ABSENT.into(),
        member_id: "member".into(),
        rebalance_timeout_ms: 2000,
        subscribed_topic_names: Some(texts(&[TOPIC])),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let request = changed(valid_join, change);
    of_group(&request.group_id.clone(), request)
}
