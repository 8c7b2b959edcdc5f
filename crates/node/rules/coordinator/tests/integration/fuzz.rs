//! Fuzz test that loads corrupted `__consumer_offsets` records. Records that cannot be decoded must be reported as
//! errors. After loading the rest, the coordinator must still answer requests, run its timers, and write records that
//! it can load again.

use bytes::Bytes;
use coordinator::group::*;
use coordinator::runtime::*;
use platform::Random;
use protocol::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::messages::*;
use protocol::{ErrorCode, Str};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick, random_bytes};
use types::{Offset, ProducerId};

use crate::harness::{self, Driver, Entry};

/// A log with classic groups, their members and offsets, and records of the newer protocols.
fn log() -> Vec<ReplayRecord> {
    let mut driver = Driver::new(1);
    driver.config.initial_rebalance_delay_ms = 0;
    driver.set_partitions(3);
    for group in ["g", "h"] {
        join(&mut driver, group, "");
        driver.advance(1000);
    }
    // The second group becomes a consumer group with members of both protocols.
    beat(&mut driver, "h", 0, "ba.");
    // A group without members: any client may commit its offsets.
    commit(&mut driver, "o", 5);
    let entries = driver.log.iter().filter_map(|entry| match entry {
        Entry::Record(record) => Some(record.clone()),
        Entry::Marker(..) => None,
    });
    entries.chain(modern_group_records()).collect()
}

/// Records of the non-classic group types in Kafka's format: record types 3 and up, whose keys begin with the group id.
fn modern_group_records() -> impl Iterator<Item = ReplayRecord> {
    (3..=20i16).map(|kind| {
        let mut key = kind.to_be_bytes().to_vec();
        key.extend([0, 1, b'f', 0, 1, b'm', 0, 0, 0, 0]);
        record(Bytes::from(key), Some(Bytes::from_static(&[0, 0, 0, 0, 0, 1, 0, 0, 0, 0])))
    })
}

fn record(key: Bytes, value: Option<Bytes>) -> ReplayRecord {
    ReplayRecord { offset: Offset(0), key, value, transaction: None }
}

fn join(driver: &mut Driver, group: &str, member: &str) {
    let protocol = join_group_request::JoinGroupRequestProtocol {
        name: Str::from_static("range"),
        metadata: harness::embed(&ConsumerProtocolSubscription {
            topics: vec!["foo".into()],
            ..Default::default()
        }),
    };
    let request = JoinGroupRequest {
        group_id: Str::from(group),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 5_000,
        member_id: Str::from(member),
        protocol_type: Str::from_static("consumer"),
        protocols: vec![protocol],
        ..Default::default()
    };
    driver.command(3, "c", Command::JoinGroup(request));
    driver.advance(10);
    for (_, response) in driver.take_replies() {
        let Response::JoinGroup(joined) = response else { continue };
        let assignment = sync_group_request::SyncGroupRequestAssignment {
            member_id: joined.member_id.clone(),
            assignment: harness::embed(&ConsumerProtocolAssignment::default()),
        };
        let request = SyncGroupRequest {
            group_id: Str::from(group),
            generation_id: joined.generation_id,
            member_id: joined.member_id,
            assignments: vec![assignment],
            ..Default::default()
        };
        driver.command(3, "c", Command::SyncGroup(request));
    }
}

fn beat(driver: &mut Driver, group: &str, member_epoch: i32, regex: &str) {
    let request = ConsumerGroupHeartbeatRequest {
        group_id: Str::from(group),
        member_id: Str::from_static("m"),
        member_epoch,
        rebalance_timeout_ms: 5_000,
        subscribed_topic_names: Some(vec![Str::from_static("foo")]),
        subscribed_topic_regex: Some(Str::from(regex)),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    driver.command(1, "c", Command::ConsumerGroupHeartbeat(request));
}

fn commit(driver: &mut Driver, group: &str, offset: i64) {
    let partition = offset_commit_request::OffsetCommitRequestPartition {
        committed_offset: offset,
        committed_metadata: Some("m".into()),
        ..Default::default()
    };
    let topic = offset_commit_request::OffsetCommitRequestTopic {
        name: Str::from_static("foo"),
        partitions: vec![partition],
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: Str::from(group),
        generation_id_or_member_epoch: -1,
        topics: vec![topic],
        ..Default::default()
    };
    driver.command(8, "c", Command::OffsetCommit(request));
}

fn damaged(records: &[ReplayRecord], random: &mut Random) -> Vec<Entry> {
    let mut some = Vec::new();
    for offset in 0..records.len() as i64 * 3 {
        let mut record = pick(records, random).clone();
        record.offset = Offset(offset);
        match random.below(6) {
            0 => record.key = mutate(&record.key, random).into(),
            1 | 2 => record.value = record.value.map(|value| mutate(&value, random).into()),
            3 => record.value = None,
            4 => record.value = Some(random_bytes(60, random).into()),
            _ => {}
        }
        if random.one_in(3) {
            record.transaction = Some(ProducerId(random.below(3) as i64));
        }
        some.push(Entry::Record(record));
        if random.one_in(6) {
            some.push(Entry::Marker(ProducerId(random.below(3) as i64), random.one_in(2)));
        }
    }
    some
}

fn load(entries: &[Entry]) -> GroupCoordinator {
    let mut coordinator = GroupCoordinator::default();
    for entry in entries {
        match entry {
            Entry::Record(record) => {
                if let Err(error) = coordinator.replay(record) {
                    assert!(!error.to_string().is_empty());
                }
            }
            Entry::Marker(producer, commit) => coordinator.on_marker(*producer, *commit),
        }
    }
    coordinator
}

/// Sends requests to the loaded groups, lets them time out, and loads the records that they wrote.
fn exercise(driver: &mut Driver) {
    driver.set_partitions(3);
    driver.reload();
    for group in ["g", "h", "f", "o", ""] {
        join(driver, group, "");
        commit(driver, group, 9);
        [2, 0].into_iter().for_each(|epoch| beat(driver, group, epoch, "ba."));
        let request = HeartbeatRequest { group_id: Str::from(group), ..Default::default() };
        driver.command(4, "c", Command::Heartbeat(request));
    }
    driver.advance(60_000);
    driver.advance(30 * 24 * 3_600_000);
    driver.reload();
}

#[test]
fn a_coordinator_works_after_loading_damaged_records() {
    let records = log();
    assert!(records.iter().any(|record| record.key[..2] == [0, 2]), "a group");
    assert!(records.iter().any(|record| record.key[..2] == [0, 1]), "an offset");
    assert!(records.iter().any(|record| record.key.ends_with(b"ba.")), "a consumer group");
    each_seed(100, |random| {
        let entries = damaged(&records, random);
        let bytes: usize = entries
            .iter()
            .map(|entry| match entry {
                Entry::Record(record) => record.key.len() + record.value.as_ref().map_or(0, Bytes::len),
                Entry::Marker(..) => 0,
            })
            .sum();
        let (coordinator, peak) = peak_of(|| load(&entries));
        assert!(peak <= 64 * bytes + (1 << 20), "{peak} bytes for {bytes}");
        drop(coordinator);
        let mut driver = Driver::new(random.next_u64());
        // Drop the records that cannot be decoded, because `Driver::reload` does not accept them.
        driver.log = entries.into_iter().filter(readable).collect();
        exercise(&mut driver);
    });
}

#[test]
fn a_damaged_regular_expression_is_accepted_or_refused_without_a_record() {
    each_seed(200, |random| {
        let mut driver = Driver::new(1);
        driver.set_partitions(1);
        let regex = mutate(br"(?i)\Qb\E[^]\w-[:digit:]]{1,2}|\p{Lu}.*", random);
        beat(&mut driver, "g", 0, &String::from_utf8_lossy(&regex));
        let Response::ConsumerGroupHeartbeat(reply) = driver.only_reply() else { panic!() };
        assert_eq!(reply.error_code != 0, driver.log.is_empty(), "{reply:?}");
        driver.reload();
    });
}

fn readable(entry: &Entry) -> bool {
    match entry {
        Entry::Record(record) => GroupCoordinator::default().replay(record).is_ok(),
        Entry::Marker(..) => true,
    }
}

/// The member id starts with the client id, and both are stored in the group's record, where strings have a maximum
/// length.
#[test]
fn a_client_id_that_does_not_fit_into_the_record_is_refused() {
    let mut driver = Driver::new(1);
    for (version, instance_id) in [(3, None), (5, Some(Str::from_static("i")))] {
        let request = JoinGroupRequest {
            group_id: Str::from_static("g"),
            session_timeout_ms: 45_000,
            group_instance_id: instance_id,
            protocol_type: Str::from_static("consumer"),
            protocols: vec![Default::default()],
            ..Default::default()
        };
        driver.command(version, &"x".repeat(32_767), Command::JoinGroup(request));
        let Response::JoinGroup(response) = driver.only_reply() else { panic!() };
        assert_eq!(ErrorCode::from(response.error_code), ErrorCode::InvalidRequest, "version {version}");
    }
}
