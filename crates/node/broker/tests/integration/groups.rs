//! The classic group APIs through encoded frames: the life cycle of a group, on one shard and on three.

use actor::event::{ConnectionId, Event};
use bytes::Bytes;
use platform::FileSystem;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::*;
use protocol::{ErrorCode, Response};
use records::{Batches, Codec};

use crate::support::Node;

fn find(node: &mut Node, connection: ConnectionId, group: &str) -> (i16, i32) {
    let request = FindCoordinatorRequest { coordinator_keys: vec![group.into()], ..Default::default() };
    let Response::FindCoordinator(response) = node.call(connection, 4, request) else { panic!() };
    (response.coordinators[0].error_code, response.coordinators[0].node_id)
}

/// A node with `__consumer_offsets`. The first request for a coordinator creates the topic, and the second one finds
/// the coordinator.
pub fn ready(shards: u16) -> (Node, ConnectionId) {
    let mut node = Node::new(shards);
    node.create_topic("t", 3, &[]);
    let connection = node.connect(0);
    assert_eq!(find(&mut node, connection, "g"), (ErrorCode::CoordinatorNotAvailable.code(), -1));
    assert_eq!(find(&mut node, connection, "g"), (0, 1));
    (node, connection)
}

fn join_request(group: &str, member: &str) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: group.into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        member_id: member.into(),
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".into(),
            metadata: Bytes::from_static(b"m"),
        }],
        ..Default::default()
    }
}

fn joined(response: Option<Response>) -> JoinGroupResponse {
    match response {
        Some(Response::JoinGroup(response)) => response,
        other => panic!("{other:?}"),
    }
}

/// Creates a group with one member. The member sends JoinGroup twice, as the protocol requires, and gives itself the
/// assignment "a".
pub fn member(node: &mut Node, connection: ConnectionId, group: &str) -> JoinGroupResponse {
    let first = joined(Some(node.call(connection, 5, join_request(group, ""))));
    assert_eq!(first.error_code, ErrorCode::MemberIdRequired.code());
    node.send(connection, 5, join_request(group, &first.member_id));
    node.pass(1);
    let second = joined(node.take_reply(connection));
    assert_eq!(second.error_code, 0);
    let request = SyncGroupRequest {
        group_id: group.into(),
        generation_id: second.generation_id,
        member_id: second.member_id.clone(),
        assignments: vec![SyncGroupRequestAssignment {
            member_id: second.member_id.clone(),
            assignment: Bytes::from_static(b"a"),
        }],
        ..Default::default()
    };
    let Response::SyncGroup(response) = node.call(connection, 3, request) else { panic!() };
    assert_eq!((response.error_code, &response.assignment[..]), (0, &b"a"[..]));
    second
}

pub fn commit(
    node: &mut Node,
    connection: ConnectionId,
    group: &str,
    member: &str,
    generation: i32,
    offset: i64,
) -> i16 {
    let partition = OffsetCommitRequestPartition {
        partition_index: 2,
        committed_offset: offset,
        committed_metadata: Some("note".into()),
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: generation,
        member_id: member.into(),
        topics: vec![OffsetCommitRequestTopic {
            name: "t".into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    let Response::OffsetCommit(response) = node.call(connection, 8, request) else { panic!() };
    response.topics[0].partitions[0].error_code
}

/// Commits an offset for partition 2 without being a member of the group.
pub fn commit_of(node: &mut Node, connection: ConnectionId, topic: &str, group: &str, offset: i64) -> i16 {
    let partition =
        OffsetCommitRequestPartition { partition_index: 2, committed_offset: offset, ..Default::default() };
    let topic =
        OffsetCommitRequestTopic { name: topic.into(), partitions: vec![partition], ..Default::default() };
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: -1,
        topics: vec![topic],
        ..Default::default()
    };
    let Response::OffsetCommit(response) = node.call(connection, 8, request) else { panic!() };
    response.topics[0].partitions[0].error_code
}

/// Committed topics and offsets of each group.
pub fn all_committed(
    node: &mut Node,
    connection: ConnectionId,
    groups: &[&str],
) -> Vec<(String, Vec<(String, i64)>)> {
    let group =
        |id: &&str| OffsetFetchRequestGroup { group_id: (*id).into(), topics: None, ..Default::default() };
    let request = OffsetFetchRequest { groups: groups.iter().map(group).collect(), ..Default::default() };
    let Response::OffsetFetch(response) = node.call(connection, 8, request) else { panic!() };
    let of_topic = |topic: &offset_fetch_response::OffsetFetchResponseTopics| {
        (topic.name.to_string(), topic.partitions[0].committed_offset)
    };
    let of_group = |group: &offset_fetch_response::OffsetFetchResponseGroup| {
        (group.group_id.to_string(), group.topics.iter().map(of_topic).collect())
    };
    let mut found: Vec<_> = response.groups.iter().map(of_group).collect();
    found.sort();
    found
}

/// The committed offset of `t-2` in each group, or -1, and the error of the group.
fn committed(node: &mut Node, connection: ConnectionId, groups: &[&str]) -> Vec<(String, i16, i64)> {
    let group =
        |id: &&str| OffsetFetchRequestGroup { group_id: (*id).into(), topics: None, ..Default::default() };
    let request = OffsetFetchRequest { groups: groups.iter().map(group).collect(), ..Default::default() };
    let Response::OffsetFetch(response) = node.call(connection, 8, request) else { panic!() };
    let offset = |group: &offset_fetch_response::OffsetFetchResponseGroup| {
        group.topics.first().map_or(-1, |topic| topic.partitions[0].committed_offset)
    };
    let mut found: Vec<_> = response
        .groups
        .iter()
        .map(|group| (group.group_id.to_string(), group.error_code, offset(group)))
        .collect();
    found.sort();
    found
}

fn heartbeat(node: &mut Node, connection: ConnectionId, group: &str, joined: &JoinGroupResponse) -> i16 {
    let request = HeartbeatRequest {
        group_id: group.into(),
        generation_id: joined.generation_id,
        member_id: joined.member_id.clone(),
        ..Default::default()
    };
    let Response::Heartbeat(response) = node.call(connection, 4, request) else { panic!() };
    response.error_code
}

#[test]
fn group_survives_a_restart() {
    for shards in [1, 3] {
        let (mut node, connection) = ready(shards);
        let groups = ["g", "h", "i"];
        let members: Vec<_> = groups.iter().map(|group| member(&mut node, connection, group)).collect();
        for (group, joined) in groups.iter().zip(&members) {
            assert_eq!(heartbeat(&mut node, connection, group, joined), 0);
            let (member, generation) = (joined.member_id.to_string(), joined.generation_id);
            assert_eq!(commit(&mut node, connection, group, &member, generation, 42), 0);
            assert_eq!(
                commit(&mut node, connection, group, &member, generation + 1, 43),
                ErrorCode::IllegalGeneration.code()
            );
        }
        let all: Vec<_> = groups.iter().map(|group| (group.to_string(), 0, 42)).collect();
        assert_eq!(committed(&mut node, connection, &groups), all);

        for shard in 0..usize::from(shards) {
            node.step(shard, Event::Shutdown);
        }
        node.run();
        node.restart(shards, false);
        let connection = node.connect(0);
        assert_eq!(committed(&mut node, connection, &groups), all, "{shards} shards, {:?}", node.log);
        assert_eq!(heartbeat(&mut node, connection, "g", &members[0]), 0, "the member is remembered");
        // Member `members[1]` of group h sends no heartbeat for longer than its session timeout.
        node.pass(10_001);
        assert_eq!(heartbeat(&mut node, connection, "h", &members[1]), ErrorCode::UnknownMemberId.code());
    }
}

#[test]
fn groups_are_listed_described_and_deleted() {
    for shards in [1, 3] {
        let (mut node, connection) = ready(shards);
        let joined = member(&mut node, connection, "full");
        assert_eq!(commit(&mut node, connection, "simple", "", -1, 7), 0);

        let Response::ListGroups(listed) = node.call(connection, 4, ListGroupsRequest::default()) else {
            panic!()
        };
        let mut states: Vec<_> = listed
            .groups
            .iter()
            .map(|group| (group.group_id.to_string(), group.group_state.to_string()))
            .collect();
        states.sort();
        assert_eq!(
            states,
            [("full".to_owned(), "Stable".to_owned()), ("simple".to_owned(), "Empty".to_owned())]
        );

        let groups = vec!["full".into(), "simple".into(), "nobody".into()];
        let request = DescribeGroupsRequest { groups, include_authorized_operations: true };
        let Response::DescribeGroups(described) = node.call(connection, 5, request) else { panic!() };
        let state = |id: &str| described.groups.iter().find(|group| group.group_id == *id).unwrap();
        assert_eq!((&*state("full").group_state, state("full").members.len()), ("Stable", 1));
        assert_ne!(state("full").authorized_operations, i32::MIN);
        assert_eq!((&*state("nobody").group_state, state("nobody").error_code), ("Dead", 0));

        let groups_names = vec!["full".into(), "simple".into(), "nobody".into()];
        let Response::DeleteGroups(deleted) = node.call(connection, 2, DeleteGroupsRequest { groups_names })
        else {
            panic!()
        };
        let mut errors: Vec<_> =
            deleted.results.iter().map(|result| (result.group_id.to_string(), result.error_code)).collect();
        errors.sort();
        assert_eq!(
            errors,
            [
                ("full".to_owned(), ErrorCode::NonEmptyGroup.code()),
                ("nobody".to_owned(), ErrorCode::GroupIdNotFound.code()),
                ("simple".to_owned(), 0)
            ]
        );
        assert_eq!(committed(&mut node, connection, &["simple"]), [("simple".to_owned(), 0, -1)]);
        assert_eq!(heartbeat(&mut node, connection, "full", &joined), 0);
    }
}

#[test]
fn offset_delete_reports_unknown_partitions() {
    for shards in [1, 3] {
        let (mut node, connection) = ready(shards);
        assert_eq!(commit(&mut node, connection, "simple", "", -1, 7), 0);
        let partition =
            |partition_index| offset_delete_request::OffsetDeleteRequestPartition { partition_index };
        for (group, wanted, expected) in [
            ("simple", vec![2, 9], (0, vec![(9, 3), (2, 0)])),
            ("simple", vec![9], (0, vec![(9, 3)])),
            ("nobody", vec![2, 9], (ErrorCode::GroupIdNotFound.code(), vec![])),
        ] {
            let topic = offset_delete_request::OffsetDeleteRequestTopic {
                name: "t".into(),
                partitions: wanted.into_iter().map(partition).collect(),
            };
            let request = OffsetDeleteRequest { group_id: group.into(), topics: vec![topic] };
            let Response::OffsetDelete(response) = node.call(connection, 0, request) else { panic!() };
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            let found: Vec<_> = partitions.map(|one| (one.partition_index, one.error_code)).collect();
            assert_eq!((response.error_code, found), expected, "{group}");
        }
        assert_eq!(committed(&mut node, connection, &["simple"]), [("simple".to_owned(), 0, -1)]);
    }
}

#[test]
fn two_members_share_a_rebalance() {
    for shards in [1, 3] {
        let (mut node, first) = ready(shards);
        let leader = member(&mut node, first, "g");
        let second = node.connect(usize::from(shards) - 1);
        let id = joined(Some(node.call(second, 5, join_request("g", "")))).member_id;
        node.send(second, 5, join_request("g", &id));
        node.run();
        assert!(node.take_reply(second).is_none(), "waits for the leader");
        assert_eq!(heartbeat(&mut node, first, "g", &leader), ErrorCode::RebalanceInProgress.code());
        node.send(first, 5, join_request("g", &leader.member_id));
        node.pass(1);
        let (one, two) = (joined(node.take_reply(first)), joined(node.take_reply(second)));
        assert_eq!((one.members.len(), two.members.len(), one.generation_id), (2, 0, two.generation_id));
    }
}

#[test]
fn groups_have_no_coordinator_before_the_offsets_topic_exists() {
    let mut node = Node::new(1);
    let connection = node.connect(0);
    let joined = joined(Some(node.call(connection, 5, join_request("g", ""))));
    assert_eq!(joined.error_code, ErrorCode::NotCoordinator.code());
}

#[test]
fn recreated_topic_has_no_committed_offsets() {
    for shards in [1, 3] {
        let (mut node, connection) = ready(shards);
        let id = node.create_topic("u", 3, &[]);
        for group in ["one", "two", "three"] {
            assert_eq!(commit_of(&mut node, connection, "u", group, 7), 0);
            assert_eq!(commit_of(&mut node, connection, "t", group, 8), 0);
        }
        node.delete_topic(id);
        node.create_topic("u", 3, &[]);
        let expected: Vec<_> =
            ["one", "three", "two"].map(|group| (group.to_owned(), vec![("t".to_owned(), 8)])).into();
        assert_eq!(all_committed(&mut node, connection, &["one", "two", "three"]), expected);
    }
}

#[test]
fn offsets_expire_after_the_retention_minutes() {
    const MINUTE_MS: u64 = 60_000;
    let retention_ms = 7 * 24 * 60 * MINUTE_MS;
    let (mut node, connection) = ready(1);
    assert_eq!(commit_of(&mut node, connection, "t", "g", 8), 0);
    // The coordinator looks for expired offsets every ten minutes.
    for (ms, expected) in [(retention_ms - MINUTE_MS, vec![("t".to_owned(), 8)]), (11 * MINUTE_MS, vec![])] {
        node.pass(ms);
        let connection = node.connect(0);
        assert_eq!(all_committed(&mut node, connection, &["g"]), [("g".to_owned(), expected)]);
    }
    let expired = r#"group "g": 1 committed offset expired by time (offsets.retention.minutes): t-2 at 8"#;
    assert_eq!(node.activity.last().unwrap(), expired);
}

#[test]
fn a_consumer_that_commits_without_being_a_member_is_soon_silent_unless_it_goes_back() {
    let (mut node, connection) = ready(1);
    for offset in (1..100).chain([7]) {
        assert_eq!(commit_of(&mut node, connection, "t", "g", offset), 0);
    }
    assert_ne!(commit_of(&mut node, connection, "unknown", "other", 1), 0);
    let changes: Vec<&str> = node.activity.iter().filter_map(|line| line.rsplit(": ").next()).collect();
    assert_eq!(changes, ["t-2 to 1", "t-2 from 1 to 2", "t-2 from 99 to 7"]);
}

#[test]
fn the_reason_of_a_member_is_reported_as_text() {
    let (mut node, connection) = ready(1);
    let member_id = member(&mut node, connection, "g").member_id;
    let reason = Some("poll timeout\nWARN forged".into());
    let members = vec![leave_group_request::MemberIdentity { member_id, reason, ..Default::default() }];
    node.call(connection, 5, LeaveGroupRequest { group_id: "g".into(), members, ..Default::default() });
    let [joined, left] = &node.activity[..] else { panic!("{:?}", node.activity) };
    assert!(
        joined.starts_with(r#"group "g" rebalances: member "#) && joined.ends_with(" joined"),
        "{joined}"
    );
    assert!(left.ends_with(r#" at 127.0.0.1) left, with the reason "poll timeout\nWARN forged""#), "{left}");
}

/// The codecs of the batches in `__consumer_offsets`.
fn written_codecs(node: &Node) -> Vec<Codec> {
    let path = |partition| format!("/data/__consumer_offsets-{partition}/00000000000000000000.log");
    let logs = (0..5).filter_map(|partition| node.files.read(path(partition).as_ref()).ok());
    logs.flat_map(|bytes| Batches::new(&bytes).map(|one| one.unwrap().codec().unwrap()).collect::<Vec<_>>())
        .collect()
}

#[test]
fn group_records_are_compressed_and_read_back() {
    let (mut node, _) = ready(1);
    let mut expected = Vec::new();
    for codec in Codec::ALL {
        node.offsets_topic_compression_codec = codec.id() as i8;
        node.stop();
        node.restart(1, false);
        let connection = node.connect(0);
        // Check that the previous iteration's offset can be read back, although the group's earlier records were
        // written with other codecs.
        let offset = expected.len() as i64;
        assert_eq!(committed(&mut node, connection, &["g"]), [("g".to_owned(), 0, offset - 1)], "{codec}");
        assert_eq!(commit_of(&mut node, connection, "t", "g", offset), 0);
        expected.push(codec);
        node.stop();
        assert_eq!(written_codecs(&node), expected);
    }
}

#[test]
fn a_coordinator_waits_for_the_repair_of_a_damaged_batch() {
    // The damaged byte is in a record's value, or in a part of a batch header that is not checked when the node starts.
    for damaged_byte in [140, 16] {
        let (mut node, connection) = ready(1);
        for offset in 0..100 {
            assert_eq!(commit_of(&mut node, connection, "t", "g", offset), 0);
        }
        node.step(0, Event::Shutdown);
        node.run();
        let written = |partition: &i32| {
            let path = format!("/data/__consumer_offsets-{partition}/00000000000000000000.log");
            node.files.read(path.as_ref()).is_ok_and(|bytes| !bytes.is_empty())
        };
        let partition = (0..5).find(written).expect("the group's records");
        let path = format!("/data/__consumer_offsets-{partition}/00000000000000000000.log");
        let mut bytes = node.files.read(path.as_ref()).unwrap();
        bytes[damaged_byte] ^= 0x40;
        node.files.write_atomically(path.as_ref(), &bytes).unwrap();
        node.restart(1, false);
        let connection = node.connect(0);
        let (_, error, _) = committed(&mut node, connection, &["g"]).remove(0);
        assert_eq!(error, ErrorCode::CoordinatorLoadInProgress.code(), "{damaged_byte}");
        node.pass(10_000);
        let [report] = &node.findings.all()[..] else { panic!("{:?}", node.findings) };
        assert_eq!((&*report.kind, report.finding.impact.name()), ("log_damaged", "fails_now"));
    }
}

/// The expected responses are those of Kafka 4.3.1.
#[test]
fn refused_joins_have_no_protocol_and_sync_requires_one() {
    for shards in [1, 3] {
        let (mut node, connection) = ready(shards);
        for (version, name) in [(6, Some("")), (7, None), (9, None)] {
            for (group, member) in [("g", "nobody"), ("", "")] {
                let refused = joined(Some(node.call(connection, version, join_request(group, member))));
                assert_ne!(refused.error_code, 0);
                assert_eq!(refused.protocol_name.as_deref(), name, "v{version} {group}");
            }
        }
        let known = member(&mut node, connection, "g");
        for (version, named, expected) in [
            (4, (None, None), ErrorCode::None),
            (5, (None, None), ErrorCode::InconsistentGroupProtocol),
            (5, (Some("consumer"), None), ErrorCode::InconsistentGroupProtocol),
            (5, (Some("consumer"), Some("range")), ErrorCode::None),
        ] {
            let request = SyncGroupRequest {
                group_id: "g".into(),
                generation_id: known.generation_id,
                member_id: known.member_id.clone(),
                protocol_type: named.0.map(Into::into),
                protocol_name: named.1.map(Into::into),
                ..Default::default()
            };
            let Response::SyncGroup(response) = node.call(connection, version, request) else { panic!() };
            assert_eq!(ErrorCode::from(response.error_code), expected, "v{version} {named:?}");
        }
    }
}

/// sarama commits in version 1, which has a timestamp between the offset and the metadata.
#[test]
fn a_commit_of_version_1_is_stored() {
    let (mut node, connection) = ready(1);
    let body = b"\0\x01g\xff\xff\xff\xff\0\0\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x02\
                 \0\0\0\0\0\0\0\x2a\xff\xff\xff\xff\xff\xff\xff\xff\0\x04note";
    let request: OffsetCommitRequest = protocol::Message::from_bytes(Bytes::from_static(body), 1).unwrap();
    assert_eq!(request.topics[0].partitions[0].committed_metadata.as_deref(), Some("note"));
    node.call(connection, 1, request);
    assert_eq!(committed(&mut node, connection, &["g"]), [("g".to_owned(), 0, 42)]);
}
