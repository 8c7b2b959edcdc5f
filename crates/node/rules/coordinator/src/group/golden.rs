//! Compares records with those of Kafka 4.3.1's GroupCoordinatorRecordHelpers: this coordinator writes the same
//! bytes, and replays Kafka's bytes to the same state.

use bytes::Bytes;
use platform::{Random, Time};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use protocol::messages::{JoinGroupRequest, OffsetFetchRequest};
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, Offset, Uuid};

use super::classic::{ClassicGroup, Member, State};
use super::groups::Groups;
use super::offsets::CommittedOffset;
use super::records;
use super::{Command, GroupConfig, GroupCoordinator, Response};
use crate::runtime::{
    Caller, Context, Coordinator, Effects, NoProducerIds, NoTopics, ReplayRecord, Token, WriteRecord,
};

const TIME: Time = Time { monotonic_us: 0, wall_ms: 1_700_000_000_000 };

pub(super) fn golden(name: &str) -> WriteRecord {
    let file = include_str!("../../testdata/golden/records.tsv");
    let row = file.lines().map(|line| line.split('\t').collect::<Vec<_>>()).find(|row| row[0] == name);
    let row = row.expect("a golden row");
    let hex = |text: &str| {
        let digits = text.as_bytes().chunks(2).map(|two| std::str::from_utf8(two).expect("ascii"));
        Bytes::from(digits.map(|two| u8::from_str_radix(two, 16).expect("hex")).collect::<Vec<_>>())
    };
    WriteRecord { key: hex(row[1]), value: (row[2] != "-").then(|| hex(row[2])) }
}

fn topic_id() -> Uuid {
    Uuid::from_halves(0x0102_0304_0506_0708, 0x090a_0b0c_0d0e_0f10)
}

fn offset(expire_timestamp_ms: Option<i64>) -> CommittedOffset {
    CommittedOffset {
        offset: Offset(42),
        leader_epoch: LeaderEpoch(7),
        metadata: Str::from("metadata"),
        commit_timestamp_ms: TIME.wall_ms,
        expire_timestamp_ms,
        topic_id: topic_id(),
        record_offset: Offset(-1),
    }
}

fn member(
    id: &str,
    instance_id: Option<&str>,
    (rebalance, session): (i32, i32),
    metadata: &'static str,
) -> Member {
    Member {
        id: Str::from(id),
        instance_id: instance_id.map(Str::from),
        client_id: Str::from("client"),
        client_host: Str::from("/127.0.0.1"),
        rebalance_timeout_ms: rebalance,
        session_timeout_ms: session,
        protocols: vec![(Str::from("range"), Bytes::from(metadata))],
        assignment: Bytes::new(),
        is_new: false,
        session_deadline: 0,
        waiting_join: None,
        waiting_sync: None,
    }
}

fn stable_group() -> ClassicGroup {
    let mut group = ClassicGroup::new(Str::from("group"), TIME);
    group.generation = 5;
    group.protocol = Some(Str::from("range"));
    group.add(member("m1", None, (30_000, 10_000), "one"), Some(Str::from("consumer")));
    group.add(member("m2", Some("i2"), (60_000, 45_000), "two"), Some(Str::from("consumer")));
    group
}

#[test]
fn records_are_encoded_to_the_same_bytes_as_kafkas() {
    let (group, topic) = (Str::from("group"), Str::from("topic"));
    let plain = CommittedOffset {
        offset: Offset(0),
        leader_epoch: LeaderEpoch::NONE,
        metadata: Str::default(),
        commit_timestamp_ms: 1,
        topic_id: Uuid::ZERO,
        ..offset(None)
    };
    let mut empty = ClassicGroup::new(group.clone(), TIME);
    empty.generation = 6;
    empty.protocol_type = Some(Str::from("consumer"));
    let assignment = |member: &Member| if member.id == "m1" { Bytes::from("a1") } else { Bytes::new() };
    for (name, record) in [
        ("offset", records::offset_commit(&group, &topic, 3, &offset(None))),
        ("offset-plain", records::offset_commit(&Str::default(), &Str::from("t"), 0, &plain)),
        ("offset-expiring", records::offset_commit(&group, &topic, 3, &offset(Some(TIME.wall_ms + 1000)))),
        ("offset-tombstone", records::offset_tombstone(&group, &topic, 3)),
        ("group-new", records::new_group_metadata(&group, TIME.wall_ms)),
        ("group", records::group_metadata(&stable_group(), assignment)),
        ("group-empty", records::group_metadata(&empty, |_| Bytes::new())),
        ("group-tombstone", records::group_tombstone(&group)),
    ] {
        assert_eq!(record, golden(name), "{name}");
    }
}

fn replay(groups: &mut Groups, name: &str) {
    let WriteRecord { key, value } = golden(name);
    let record = ReplayRecord { offset: Offset(9), key, value, transaction: None };
    groups.replay(&record).expect("Kafka's record");
}

#[test]
fn records_of_kafka_are_replayed_to_the_same_state() {
    let mut groups = Groups::default();
    replay(&mut groups, "offset-expiring");
    let expiring = groups.by_id["group"].offsets.get("topic", 3).cloned().expect("an offset");
    assert_eq!(expiring.expire_timestamp_ms, Some(TIME.wall_ms + 1000));
    replay(&mut groups, "offset");
    let read = groups.by_id["group"].offsets.get("topic", 3).cloned();
    assert_eq!(read, Some(CommittedOffset { record_offset: Offset(9), ..offset(None) }));
    replay(&mut groups, "group");
    let classic = groups.by_id["group"].classic().expect("a group");
    assert_eq!((classic.state, classic.generation), (State::Stable, 5));
    assert_eq!(records::group_metadata(classic, |member| member.assignment.clone()), golden("group"));
    replay(&mut groups, "group-empty");
    assert_eq!(groups.by_id["group"].state_name(), "Empty");
    replay(&mut groups, "offset-tombstone");
    replay(&mut groups, "group-tombstone");
    assert!(groups.by_id.is_empty());
}

/// Without its last tag, Kafka would take the member for a classic one.
#[test]
fn a_member_of_the_consumer_protocol_has_the_bytes_of_kafka() {
    let bytes = golden("consumer-member").value.expect("a value");
    let member: protocol::records::group::ConsumerGroupMemberMetadataValue =
        super::replay::versioned(&bytes).expect("Kafka's record");
    assert_eq!(member.classic_member_metadata, None);
    let update = super::consumer::Update::Member(Str::from("zGtZ_t4QT4mKj4V8q2uOUQ"), Some(Box::new(member)));
    assert_eq!(update.record(&Str::from("referee")), Some(golden("consumer-member")));
}

#[test]
fn consumer_groups_are_kept_until_their_tombstones() {
    let mut groups = Groups::default();
    for name in
        ["consumer-group", "consumer-target", "consumer-current-tombstone", "consumer-member-tombstone"]
    {
        replay(&mut groups, name);
    }
    let group = &groups.by_id["kip848"];
    assert_eq!((group.type_name(), group.state_name()), ("consumer", "Empty"));
    let mut tombstones = Vec::new();
    group.modern().expect("a consumer group").append_tombstones(&mut tombstones);
    for WriteRecord { key, value } in tombstones {
        groups
            .replay(&ReplayRecord { offset: Offset(10), key, value, transaction: None })
            .expect("a tombstone");
    }
    assert!(groups.by_id.is_empty());
}

#[test]
fn unknown_record_types_are_skipped_and_malformed_records_are_errors() {
    let replays = |key: &'static [u8], value: Option<&'static [u8]>| {
        let mut groups = Groups::default();
        let value = value.map(Bytes::from_static);
        let record =
            ReplayRecord { offset: Offset(0), key: Bytes::from_static(key), value, transaction: None };
        let result = groups.replay(&record).is_ok();
        assert!(groups.by_id.is_empty());
        result
    };
    assert!(replays(b"\x00\x63anything", Some(b"x")));
    assert!(replays(b"\x00\x09", None));
    for (key, value) in [
        (&b""[..], None),
        (b"\x00", None),
        (b"\x00\x01\x00\x05ab", None),
        (b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x00", Some(&b""[..])),
        (b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x00", Some(b"\x00\x63\x00")),
        (b"\x00\x02\x00\x01g", Some(b"\x00\x03\x00")),
        (b"\x00\x03\x7f\xff", Some(b"\x00\x00")),
    ] {
        assert!(!replays(key, value), "{key:?}");
    }
}

fn list(coordinator: &mut GroupCoordinator, context: &mut Context<'_, GroupConfig>) -> Vec<(Str, Str)> {
    let caller = Caller {
        token: Token(9),
        version: 5,
        client_id: Str::default(),
        client_host: Str::default(),
        principal: "".into(),
        address: [127, 0, 0, 1].into(),
    };
    let mut effects = Effects::default();
    coordinator.command(&caller, &Command::ListGroups(Default::default()), context, &mut effects);
    let Some((_, Response::ListGroups(listed))) = effects.replies.pop() else { panic!("a list") };
    listed.groups.into_iter().map(|group| (group.group_type, group.group_state)).collect()
}

/// Kafka, too, converts a consumer group without members when a classic consumer joins it.
#[test]
fn a_classic_join_converts_an_empty_consumer_group_if_its_tombstones_are_written() {
    let mut coordinator = GroupCoordinator::default();
    for name in ["consumer-group", "consumer-target"] {
        let WriteRecord { key, value } = golden(name);
        let record = ReplayRecord { offset: Offset(0), key, value, transaction: None };
        coordinator.replay(&record).expect("Kafka's record");
    }
    let request = JoinGroupRequest {
        group_id: Str::from("kip848"),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        protocol_type: Str::from("consumer"),
        protocols: vec![JoinGroupRequestProtocol { name: Str::from("range"), metadata: Bytes::new() }],
        ..Default::default()
    };
    let join = Command::JoinGroup(request);
    let caller = Caller {
        token: Token(1),
        version: 3,
        client_id: Str::from("c"),
        client_host: Str::default(),
        principal: "".into(),
        address: [127, 0, 0, 1].into(),
    };
    let config = GroupConfig::default();
    let mut random = Random::new(1);
    let context = &mut Context {
        clock: Default::default(),
        now: TIME,
        config: &config,
        random: &mut random,
        topics: &NoTopics,
        producer_ids: &mut NoProducerIds,
        leader_epoch: LeaderEpoch(0),
    };
    let mut effects = Effects::default();
    coordinator.on_loaded(context, &mut effects);

    coordinator.command(&caller, &join, context, &mut effects);
    assert!(effects.replies.is_empty(), "the first rebalance waits");
    let write = effects.writes.pop().expect("tombstones");
    let has_value: Vec<bool> = write.records.iter().map(|record| record.value.is_some()).collect();
    assert_eq!(has_value, [false, false, false, true]);
    let preparing = (Str::from("classic"), Str::from("PreparingRebalance"));
    assert_eq!(list(&mut coordinator, context), std::slice::from_ref(&preparing));

    coordinator.on_failed(write.id, ErrorCode::NotEnoughReplicas, context, &mut effects);
    let Some((Token(1), Response::JoinGroup(refused))) = effects.replies.pop() else { panic!("a refusal") };
    assert_eq!(refused.error_code, ErrorCode::CoordinatorNotAvailable.code());
    assert_eq!(list(&mut coordinator, context), [(Str::from("consumer"), Str::from("Empty"))]);

    coordinator.command(&caller, &join, context, &mut effects);
    let write = effects.writes.pop().expect("the tombstones again");
    assert_eq!(write.records.len(), 4);
    coordinator.on_committed(write.id, Offset(2), context, &mut effects);
    assert!(effects.replies.is_empty(), "the first rebalance waits");
    assert_eq!(list(&mut coordinator, context), [preparing]);
}

/// Offset records written by older Kafka releases have no topic id.
#[test]
fn offsets_without_a_topic_id_stay_valid() {
    for (name, expected) in [("offset-expiring", 42), ("offset", -1)] {
        let mut coordinator = GroupCoordinator::default();
        let WriteRecord { key, value } = golden(name);
        let record = ReplayRecord { offset: Offset(0), key, value, transaction: None };
        coordinator.replay(&record).expect("Kafka's record");
        let config = GroupConfig::default();
        let mut random = Random::new(1);
        let context = &mut Context {
            clock: Default::default(),
            now: TIME,
            config: &config,
            random: &mut random,
            topics: &NoTopics,
            producer_ids: &mut NoProducerIds,
            leader_epoch: LeaderEpoch(0),
        };
        let mut effects = Effects::default();
        coordinator.on_loaded(context, &mut effects);

        let topic = OffsetFetchRequestTopic { name: Str::from("topic"), partition_indexes: vec![3] };
        let request = OffsetFetchRequest {
            group_id: Str::from("group"),
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let caller = Caller {
            token: Token(1),
            version: 7,
            client_id: Str::default(),
            client_host: Str::default(),
            principal: "".into(),
            address: [127, 0, 0, 1].into(),
        };
        coordinator.command(&caller, &Command::OffsetFetch(request), context, &mut effects);
        let Some((_, Response::OffsetFetch(fetched))) = effects.replies.pop() else { panic!("offsets") };
        assert_eq!(fetched.topics[0].partitions[0].committed_offset, expected, "{name}");
    }
}

#[test]
fn offsets_of_a_topic_deleted_while_the_log_is_loaded_are_removed_after_it() {
    let mut coordinator = GroupCoordinator::default();
    let WriteRecord { key, value } = golden("offset");
    let record = ReplayRecord { offset: Offset(0), key, value, transaction: None };
    coordinator.replay(&record).expect("Kafka's record");
    let config = GroupConfig::default();
    let mut random = Random::new(1);
    let context = &mut Context {
        clock: Default::default(),
        now: TIME,
        config: &config,
        random: &mut random,
        topics: &NoTopics,
        producer_ids: &mut NoProducerIds,
        leader_epoch: LeaderEpoch(0),
    };
    let mut effects = Effects::default();
    coordinator.on_topics_deleted(&[(Str::from("topic"), topic_id())], context, &mut effects);
    assert!(effects.writes.is_empty(), "records of this topic may still follow");
    coordinator.on_loaded(context, &mut effects);
    let write = effects.writes.pop().expect("a tombstone");
    assert_eq!(write.records, [golden("offset-tombstone")]);
}
