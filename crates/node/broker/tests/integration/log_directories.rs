//! Moves of replicas between the log directories of a broker: copying while producers write, reports to the
//! controller, recovery after a kill during a move, and refused moves.

use std::path::Path;

use actor::event::ConnectionId;
use bytes::Bytes;
use platform::{FileSystem, OpenMode};
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::records::metadata::{ConfigRecord, MetadataRecord, PartitionChangeRecord};
use protocol::{ErrorCode, Response};
use types::{ProducerEpoch, ProducerId, Uuid};

use crate::cluster::{Cluster, DIRECTORIES, directory_ids};
use crate::support::{batch, batch_of, values};

fn produce_request(records: Bytes) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(records) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() }
}

pub fn produce(cluster: &mut Cluster, connection: ConnectionId, text: &str) -> i64 {
    produce_batch(cluster, connection, batch(&[text]))
}

fn produce_batch(cluster: &mut Cluster, connection: ConnectionId, records: Bytes) -> i64 {
    let Response::Produce(response) = cluster.call(connection, 10, produce_request(records)) else {
        panic!()
    };
    let answer = &response.responses[0].partition_responses[0];
    assert_eq!(answer.error_code, 0);
    answer.base_offset
}

pub fn alter(cluster: &mut Cluster, connection: ConnectionId, path: &str, topic: &str) -> ErrorCode {
    let topics = vec![AlterReplicaLogDirTopic { name: topic.to_owned().into(), partitions: vec![0] }];
    let dirs = vec![AlterReplicaLogDir { path: path.to_owned().into(), topics }];
    let Response::AlterReplicaLogDirs(response) =
        cluster.call(connection, 2, AlterReplicaLogDirsRequest { dirs })
    else {
        panic!()
    };
    ErrorCode::from(response.results[0].partitions[0].error_code)
}

/// The logs of the replica: directory, whether it is a future log, and lag.
pub fn places(cluster: &mut Cluster, connection: ConnectionId) -> Vec<(usize, bool, i64)> {
    let Response::DescribeLogDirs(response) =
        cluster.call(connection, 4, DescribeLogDirsRequest { topics: None })
    else {
        panic!()
    };
    let mut places = Vec::new();
    for result in response.results {
        let at = DIRECTORIES.iter().position(|path| *path == &*result.log_dir).unwrap();
        for partition in result.topics.iter().flat_map(|topic| &topic.partitions) {
            places.push((at, partition.is_future_key, partition.offset_lag));
        }
    }
    places.sort();
    places
}

/// Whether each of `DIRECTORIES` is cordoned.
fn cordoned(cluster: &mut Cluster, connection: ConnectionId) -> Vec<bool> {
    let Response::DescribeLogDirs(response) =
        cluster.call(connection, 5, DescribeLogDirsRequest { topics: None })
    else {
        panic!()
    };
    let of =
        |path: &&str| response.results.iter().find(|result| *result.log_dir == **path).unwrap().is_cordoned;
    DIRECTORIES.iter().map(of).collect()
}

pub fn recorded(cluster: &Cluster, topic: Uuid) -> Uuid {
    cluster.image().topics.partition(topic, 0).unwrap().directories[0]
}

/// The offsets of all records.
fn offsets(cluster: &mut Cluster, connection: ConnectionId) -> Vec<i64> {
    all(cluster, connection).into_iter().map(|(offset, _)| offset).collect()
}

/// The values of all records.
fn texts(cluster: &mut Cluster, connection: ConnectionId) -> Vec<String> {
    all(cluster, connection).into_iter().map(|(_, value)| value).collect()
}

/// Reads all records with several fetches.
fn all(cluster: &mut Cluster, connection: ConnectionId) -> Vec<(i64, String)> {
    let mut found: Vec<(i64, String)> = Vec::new();
    loop {
        let next = found.last().map_or(0, |last| last.0 + 1);
        let partitions = vec![fetch_request::FetchPartition {
            fetch_offset: next,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        }];
        let request = FetchRequest {
            max_bytes: 1 << 20,
            session_epoch: -1,
            topics: vec![fetch_request::FetchTopic { topic: "t".into(), partitions, ..Default::default() }],
            ..Default::default()
        };
        let Response::Fetch(response) = cluster.call(connection, 12, request) else { panic!() };
        let data = &response.responses[0].partitions[0];
        assert_eq!(data.error_code, 0);
        let more = values(&data.records.bytes().unwrap_or_default());
        if more.is_empty() {
            return found;
        }
        found.extend(more);
    }
}

pub fn filled(nodes: i32, shards: u16) -> (Cluster, Uuid, ConnectionId, i64) {
    fill(Cluster::with_two_directories(nodes, shards), nodes)
}

fn fill(mut cluster: Cluster, nodes: i32) -> (Cluster, Uuid, ConnectionId, i64) {
    let replicas: Vec<i32> = (1..=nodes).collect();
    let topic = cluster.create_topic("t", &replicas, &[]);
    let client = cluster.connect(1, 0);
    let text = "x".repeat(100_000);
    let last = (0..40).map(|_| produce(&mut cluster, client, &text)).last().unwrap();
    (cluster, topic, client, last)
}

#[test]
fn a_replica_moves_while_producers_write() {
    for (nodes, shards) in [(1, 1), (1, 2), (3, 1)] {
        let (mut cluster, topic, client, mut last) = filled(nodes, shards);
        let from = directory_ids(1)
            .iter()
            .position(|id| *id == recorded(&cluster, topic))
            .expect("a recorded directory");
        let to = 1 - from;
        assert_eq!(alter(&mut cluster, client, DIRECTORIES[from], "t"), ErrorCode::None);
        assert_eq!(places(&mut cluster, client), [(from, false, 0)], "it is there already");
        assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
        let begun = places(&mut cluster, client);
        assert!(begun.iter().any(|(at, future, lag)| *at == to && *future && *lag > 10), "{begun:?}");
        assert_eq!(recorded(&cluster, topic), directory_ids(1)[from]);
        while places(&mut cluster, client) != [(to, false, 0)] {
            last = produce(&mut cluster, client, "y");
            cluster.pass(1);
            assert!(last < 1000, "{:?}", places(&mut cluster, client));
        }
        assert_eq!(recorded(&cluster, topic), directory_ids(1)[to]);
        let wanted: Vec<i64> = (0..=last).collect();
        assert_eq!(offsets(&mut cluster, client), wanted, "{nodes} nodes, {shards} shards");
        // The old log is removed after the deletion delay. After a restart, the replica is found in the new directory.
        cluster.pass(80_000);
        let files = cluster.nodes[&1].files.clone();
        let names = files.read_directory(DIRECTORIES[from].as_ref()).unwrap();
        assert!(names.iter().all(|entry| !entry.name.starts_with("t-0")), "{names:?}");
        cluster.kill(1, false);
        cluster.start(1);
        let client = cluster.connect(1, 0);
        cluster.pass(1000);
        assert_eq!(offsets(&mut cluster, client), wanted);
        assert_eq!(produce(&mut cluster, client, "z"), last + 1);
        assert_eq!(places(&mut cluster, client), [(to, false, 0)]);
    }
}

#[test]
fn move_continues_after_a_kill_and_can_be_cancelled() {
    let (mut cluster, topic, client, last) = filled(1, 1);
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - from], "t"), ErrorCode::None);
    cluster.pass(3);
    assert_eq!(places(&mut cluster, client).len(), 2);
    cluster.kill(1, false);
    cluster.start(1);
    let client = cluster.connect(1, 0);
    assert_eq!(places(&mut cluster, client).len(), 2, "{:?}", cluster.log);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(1 - from, false, 0)]);
    assert_eq!(offsets(&mut cluster, client), (0..=last).collect::<Vec<_>>());
    // The replica begins to move back, but the move is cancelled before it is complete.
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[from], "t"), ErrorCode::None);
    cluster.pass(2);
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - from], "t"), ErrorCode::None);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(1 - from, false, 0)]);
}

/// A power failure leaves a gap in the future log: the end of one segment is lost, but the next segment survives. There
/// is no recovery point to tell which records had been synced.
#[test]
fn future_log_is_repaired_after_a_power_failure() {
    let mut cluster = Cluster::with_two_directories(1, 1);
    cluster.commit(vec![config("log.segment.bytes", "1048576")]);
    let (mut cluster, topic, client, last) = fill(cluster, 1);
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    let to = 1 - from;
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
    cluster.pass(4);
    assert_eq!(places(&mut cluster, client).len(), 2);
    cluster.kill(1, false);
    let copy = names(&cluster, to).into_iter().find(|name| name.ends_with("-future")).expect("begun");
    let (files, copy) = (cluster.nodes[&1].files.clone(), Path::new(DIRECTORIES[to]).join(copy));
    let logs = files.read_directory(&copy).unwrap().into_iter().filter(|entry| entry.name.ends_with(".log"));
    assert!(logs.count() > 1, "the copy has a second segment");
    let first = files.open(&copy.join("00000000000000000000.log"), OpenMode::ReadWrite).unwrap();
    first.set_size(first.size().unwrap() / 2).unwrap();
    files.remove_file(&Path::new(DIRECTORIES[to]).join(storage::RECOVERY_POINT)).unwrap();
    cluster.start(1);
    let client = cluster.connect(1, 0);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(to, false, 0)]);
    assert_eq!(offsets(&mut cluster, client), (0..=last).collect::<Vec<_>>());
}

/// Simulates a power failure that loses the end of the replica's first segment. If `is_at_the_end` is true, all later
/// records are lost too, and the second segment is an empty file. Also removes the recovery point checkpoint, so
/// nothing shows what was synced.
fn lose_records(cluster: &Cluster, at: usize, is_at_the_end: bool) {
    let (files, directory) = (cluster.nodes[&1].files.clone(), Path::new(DIRECTORIES[at]));
    let cut = |name: &str, parts: u64| {
        let file = files.open(&directory.join("t-0").join(name), OpenMode::ReadWrite).unwrap();
        file.set_size(file.size().unwrap() / parts).unwrap();
    };
    cut("00000000000000000000.log", 2);
    // It would tell that the segment was synced.
    let manifest = files.names(&directory.join("t-0")).into_iter().find(|name| name.contains("manifest"));
    files.remove_file(&directory.join("t-0").join(manifest.unwrap())).unwrap();
    files.remove_file(&directory.join(storage::RECOVERY_POINT)).unwrap();
    if is_at_the_end {
        let mut names = files.read_directory(&directory.join("t-0")).unwrap();
        names.retain(|entry| entry.name.ends_with(".log"));
        names.sort_by(|one, other| one.name.cmp(&other.name));
        cut(&names[1].name, u64::MAX);
        names[2..].iter().for_each(|one| files.remove_file(&directory.join("t-0").join(&one.name)).unwrap());
    }
}

#[test]
fn replica_with_a_gap_can_move() {
    for is_at_the_end in [false, true] {
        let mut cluster = Cluster::with_two_directories(1, 1);
        cluster.commit(vec![config("log.segment.bytes", "1048576")]);
        let (mut cluster, topic, _, last) = fill(cluster, 1);
        let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
        cluster.kill(1, false);
        lose_records(&cluster, from, is_at_the_end);
        cluster.start(1);
        let client = cluster.connect(1, 0);
        let kept = offsets(&mut cluster, client);
        assert!(kept.len() < last as usize && (kept.last() == Some(&last)) != is_at_the_end, "{kept:?}");
        assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - from], "t"), ErrorCode::None);
        cluster.pass(1000);
        assert_eq!(places(&mut cluster, client), [(1 - from, false, 0)], "{:?}", cluster.log);
        assert_eq!(offsets(&mut cluster, client), kept);
        // The replica moves back before another record is appended.
        assert_eq!(alter(&mut cluster, client, DIRECTORIES[from], "t"), ErrorCode::None);
        cluster.pass(1000);
        assert_eq!(places(&mut cluster, client), [(from, false, 0)], "{:?}", cluster.log);
        assert_eq!(offsets(&mut cluster, client), kept);
        let next = produce(&mut cluster, client, "y");
        assert_eq!(next, kept.last().unwrap() + 1, "a log does not end with a gap");
        cluster.kill(1, false);
        cluster.start(1);
        let client = cluster.connect(1, 0);
        assert_eq!(offsets(&mut cluster, client).last(), Some(&next));
    }
}

/// A follower loses records in a crash. The leader still has them, but is down while the follower's replica moves to
/// another directory.
#[test]
fn moved_follower_still_fetches_records_lost_in_a_crash() {
    for (is_at_the_end, crashes) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut cluster = Cluster::with_two_directories(2, 1);
        cluster.commit(vec![config("log.segment.bytes", "1048576")]);
        let topic = cluster.create_topic("t", &[2, 1], &[]);
        let client = cluster.connect(2, 0);
        let text = "x".repeat(100_000);
        let last = (0..40).map(|_| produce(&mut cluster, client, &text)).last().unwrap();
        let client = cluster.connect(1, 0);
        let from = places(&mut cluster, client)[0].0;
        cluster.kill(1, false);
        cluster.kill(2, false);
        lose_records(&cluster, from, is_at_the_end);
        cluster.start(1);
        let client = cluster.connect(1, 0);
        assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - from], "t"), ErrorCode::None);
        cluster.pass(1000);
        assert_eq!(places(&mut cluster, client), [(1 - from, false, 0)], "{:?}", cluster.log);
        if crashes {
            cluster.kill(1, true);
            cluster.start(1);
        }
        cluster.start(2);
        cluster.pass(5000);
        cluster.elect(topic, 1, &[1]);
        let client = cluster.connect(1, 0);
        assert_eq!(
            offsets(&mut cluster, client),
            (0..=last).collect::<Vec<_>>(),
            "{is_at_the_end} {crashes}"
        );
    }
}

/// The names of the directories of `t-0` in a log directory.
fn names(cluster: &Cluster, directory: usize) -> Vec<String> {
    let files = &cluster.nodes[&1].files;
    let entries = files.read_directory(DIRECTORIES[directory].as_ref()).unwrap();
    entries.into_iter().map(|entry| entry.name).filter(|name| name.starts_with("t-0")).collect()
}

#[test]
fn swap_interrupted_by_a_crash_is_resolved() {
    let (mut cluster, topic, mut client, _) = filled(1, 1);
    // Move the replica in both directions, so that startup finds the outdated log first in one round and last in the
    // other.
    for _ in 0..2 {
        let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
        let to = 1 - from;
        assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
        cluster.pass(1000);
        let last = produce(&mut cluster, client, "after the swap");
        cluster.kill(1, false);
        // Simulate a crash that undoes the rename of the old log and leaves an extra future log without a topic id.
        let files = cluster.nodes[&1].files.clone();
        let [doomed] = &names(&cluster, from)[..] else { panic!() };
        let directory = Path::new(DIRECTORIES[from]);
        files.rename(&directory.join(doomed), &directory.join("t-0")).unwrap();
        let copy = format!("t-0.{}-future", "0".repeat(32));
        files.create_directory_all(&directory.join(copy)).unwrap();
        // Also simulate future logs that cancelled moves left behind in the crash.
        for (place, name) in [(0, "1"), (0, "2"), (1, "3")] {
            let copy = format!("t-0.{}-future", name.repeat(32));
            let copy = Path::new(DIRECTORIES[place]).join(copy);
            files.create_directory_all(&copy).unwrap();
            let whose = files.read(&directory.join("t-0/partition.metadata")).unwrap();
            files.write_atomically(&copy.join("partition.metadata"), &whose).unwrap();
        }
        cluster.start(1);
        client = cluster.connect(1, 0);
        cluster.pass(1000);
        assert_eq!(places(&mut cluster, client), [(to, false, 0)]);
        assert_eq!(recorded(&cluster, topic), directory_ids(1)[to]);
        assert_eq!(offsets(&mut cluster, client), (0..=last).collect::<Vec<_>>());
        cluster.pass(80_000);
        assert_eq!((names(&cluster, to), names(&cluster, from)), (vec!["t-0".into()], vec![]));
    }
}

/// Covers the states in which a crash can leave a swap when the controller does not record directories. The original
/// log may be untouched, marked for deletion, or gone. The future log may or may not have been renamed to the replica's
/// name. There may also be a second future log.
#[test]
fn interrupted_swap_is_resolved_without_a_recorded_directory() {
    let rows = [
        ("a swap that is done", "-delete", "", ""),
        ("between its two renames", "-delete", "-future", ""),
        ("the old one's removal is on the disk before the copy's new name", "", "-future", ""),
        ("beside what a move that was given up had copied", "-delete", "-future", "0"),
        ("beside what a move that was given up had copied", "-delete", "-future", "f"),
        ("the old one's directory failed in the swap, and works again", "t-0", "", ""),
    ];
    for to_and_fro in [1, 2] {
        for (what, old, copy, spare) in rows {
            let (mut cluster, _, mut client, _) = fill(Cluster::with_two_unrecorded_directories(1, 1), 1);
            let mut to = 0;
            for _ in 0..to_and_fro {
                to = 1 - places(&mut cluster, client)[0].0;
                assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
                cluster.pass(1000);
                assert_eq!(places(&mut cluster, client), [(to, false, 0)]);
            }
            let from = 1 - to;
            let last = produce(&mut cluster, client, "after the swap");
            cluster.kill(1, false);
            let files = cluster.nodes[&1].files.clone();
            let (from_path, to_path) = (Path::new(DIRECTORIES[from]), Path::new(DIRECTORIES[to]));
            let doomed = names(&cluster, from).pop().unwrap();
            match old {
                "" => files.remove_directory_all(&from_path.join(doomed)).unwrap(),
                "t-0" => files.rename(&from_path.join(doomed), &from_path.join("t-0")).unwrap(),
                _ => {}
            }
            if !spare.is_empty() {
                let path = from_path.join(format!("t-0.{}-future", spare.repeat(32)));
                files.create_directory_all(&path).unwrap();
                let whose = files.read(&to_path.join("t-0/partition.metadata")).unwrap();
                files.write_atomically(&path.join("partition.metadata"), &whose).unwrap();
            }
            if !copy.is_empty() {
                let name = format!("t-0.{}-future", "7".repeat(32));
                files.rename(&to_path.join("t-0"), &to_path.join(name)).unwrap();
            }
            cluster.start(1);
            client = cluster.connect(1, 0);
            cluster.pass(1000);
            assert_eq!(offsets(&mut cluster, client), (0..=last).collect::<Vec<_>>(), "{what}");
            assert_eq!(places(&mut cluster, client), [(to, false, 0)], "{what}");
            cluster.pass(80_000);
            assert_eq!(names(&cluster, to), ["t-0"], "{what}");
            let kept = names(&cluster, from);
            assert!(kept.iter().all(|name| name.ends_with("-stray")), "{what}: {kept:?}");
            assert_eq!(kept.len(), usize::from(old == "t-0"), "{what}");
        }
    }
}

/// Deletes records before the offset. Returns the new log start offset.
fn delete_records(cluster: &mut Cluster, connection: ConnectionId, offset: i64) -> i64 {
    let partitions = vec![delete_records_request::DeleteRecordsPartition { partition_index: 0, offset }];
    let topics = vec![delete_records_request::DeleteRecordsTopic { name: "t".into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 1000 };
    let Response::DeleteRecords(response) = cluster.call(connection, 2, request) else { panic!() };
    let answer = &response.topics[0].partitions[0];
    assert_eq!(answer.error_code, 0);
    answer.low_watermark
}

#[test]
fn replica_that_starts_within_a_batch_moves_to_a_leftover_directory_name() {
    let mut cluster = Cluster::with_two_directories(1, 1);
    let topic = cluster.create_topic("t", &[1], &[]);
    let client = cluster.connect(1, 0);
    for _ in 0..3 {
        let records = Some(batch(&["a", "b", "c"]));
        let partition_data = vec![PartitionProduceData { index: 0, records }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 1000, topic_data, ..Default::default() };
        let Response::Produce(_) = cluster.call(client, 10, request) else { panic!() };
    }
    delete_records(&mut cluster, client, 4);
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    let left = Path::new(DIRECTORIES[1 - from]).join("t-0");
    let files = cluster.nodes[&1].files.clone();
    files.create_directory_all(&left).unwrap();
    files.open(&left.join("00000000000000000000.log"), OpenMode::CreateOrOpen).unwrap();
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - from], "t"), ErrorCode::None);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(1 - from, false, 0)], "{:?}", cluster.log);
    assert_eq!(produce(&mut cluster, client, "z"), 9);
    assert_eq!(delete_records(&mut cluster, client, 0), 4, "what was deleted stays so");
}

/// The producer retries a batch because the response was lost. In the meantime, the batch's records have been deleted.
#[test]
fn moved_replica_recognises_duplicates_of_deleted_batches() {
    let mut cluster = Cluster::with_two_directories(1, 1);
    let topic = cluster.create_topic("t", &[1], &[]);
    let mut client = cluster.connect(1, 0);
    let sent = batch_of(&["a"], ProducerId(1000), ProducerEpoch(0), 0);
    assert_eq!(produce_batch(&mut cluster, client, sent.clone()), 0);
    assert_eq!(produce(&mut cluster, client, "b"), 1);
    delete_records(&mut cluster, client, 1);
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - from], "t"), ErrorCode::None);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(1 - from, false, 0)], "{:?}", cluster.log);
    assert_eq!(produce_batch(&mut cluster, client, sent.clone()), 0, "it was there");
    cluster.kill(1, false);
    cluster.start(1);
    client = cluster.connect(1, 0);
    cluster.pass(1000);
    assert_eq!(produce_batch(&mut cluster, client, sent), 0, "after a kill too");
    assert_eq!(produce(&mut cluster, client, "c"), 2);
}

/// The source directory fails during a move, and the node then stops in order. The future log has no producer snapshot.
#[test]
fn future_log_is_recovered_after_a_clean_shutdown() {
    let mut cluster = Cluster::with_two_directories(1, 1);
    let topic = cluster.create_topic("t", &[1], &[]);
    let mut client = cluster.connect(1, 0);
    let sent = batch_of(&["a"], ProducerId(1000), ProducerEpoch(0), 0);
    assert_eq!(produce_batch(&mut cluster, client, sent.clone()), 0);
    cluster.pass(1000);
    let at = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    cluster.kill(1, false);
    let files = cluster.nodes[&1].files.clone();
    let directory = Path::new(DIRECTORIES[at]);
    let future = format!("t-0.{}-future", "1".repeat(32));
    files.rename(&directory.join("t-0"), &directory.join(future)).unwrap();
    let marker = br#"{"version":0,"brokerEpoch":-1}"#;
    files.write_atomically(&directory.join(".kafka_cleanshutdown"), marker).unwrap();
    cluster.start(1);
    client = cluster.connect(1, 0);
    cluster.pass(1000);
    assert_eq!(produce_batch(&mut cluster, client, sent), 0, "the batch is a duplicate");
}

#[test]
fn refused_target_does_not_cancel_a_move() {
    let (mut cluster, topic, client, _) = filled(1, 1);
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - from], "t"), ErrorCode::None);
    cluster.commit(vec![config("cordoned.log.dirs", DIRECTORIES[from])]);
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[from], "t"), ErrorCode::InvalidReplicaAssignment);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(1 - from, false, 0)]);
}

fn config(name: &str, value: &str) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: 4,
        resource_name: "1".into(),
        name: name.to_owned().into(),
        value: Some(value.to_owned().into()),
    })
}

#[test]
fn moves_are_throttled_and_invalid_targets_are_refused() {
    // The only move has the whole rate of the node.
    let (mut cluster, topic, client, _) = filled(1, 16);
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    let to = DIRECTORIES[1 - from];
    for (path, topic, expected) in
        [("/nowhere", "t", ErrorCode::LogDirNotFound), (to, "u", ErrorCode::UnknownTopicOrPartition)]
    {
        assert_eq!(alter(&mut cluster, client, path, topic), expected, "{path} {topic}");
    }
    assert_eq!(cordoned(&mut cluster, client), [false, false]);
    cluster.commit(vec![config("cordoned.log.dirs", to)]);
    assert_eq!(cordoned(&mut cluster, client), [from == 1, from == 0]);
    assert_eq!(alter(&mut cluster, client, to, "t"), ErrorCode::InvalidReplicaAssignment);
    // New replicas are not placed in a cordoned directory.
    for name in ["a", "b", "c"] {
        cluster.create_topic(name, &[1], &[]);
    }
    assert!(places(&mut cluster, client).iter().all(|(at, _, _)| *at == from));
    let rate = config("replica.alter.log.dirs.io.max.bytes.per.second", "1000000");
    cluster.commit(vec![config("cordoned.log.dirs", ""), rate]);
    assert_eq!(alter(&mut cluster, client, to, "t"), ErrorCode::None);
    cluster.pass(2500);
    assert_eq!(places(&mut cluster, client).iter().filter(|(_, future, _)| *future).count(), 1);
    cluster.pass(2500);
    assert_eq!(places(&mut cluster, client).iter().filter(|(_, future, _)| *future).count(), 0);
}

#[test]
fn damaged_future_log_cancels_only_its_own_move() {
    let mut cluster = Cluster::with_two_directories(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, "a"), 0);
    cluster.pass(600);
    cluster.kill(2, false);
    // Write so many batches that the log cannot keep all their positions in memory. This forces the truncation to read
    // the file.
    let long = "x".repeat(100_000);
    for text in std::iter::repeat_n("x", 200).chain(std::iter::repeat_n(&*long, 40)) {
        let Response::Produce(response) =
            cluster.call(client, 10, ProduceRequest { acks: 1, ..produce_request(batch(&[text])) })
        else {
            panic!()
        };
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    }
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    let to = 1 - from;
    // One chunk is copied, then the throttle stops the move for the rest of the test.
    cluster.commit(vec![config("replica.alter.log.dirs.io.max.bytes.per.second", "1000")]);
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
    cluster.pass(10);
    let copy = names(&cluster, to).into_iter().find(|name| name.ends_with("-future")).expect("begun");
    let path = Path::new(DIRECTORIES[to]).join(copy).join("00000000000000000000.log");
    // The length of the first batch is overwritten with 0, which no batch can have.
    cluster.nodes[&1].files.rot(&path, 8, &[0; 4]).unwrap();
    cluster.start(2);
    cluster.elect(topic, 2, &[2]);
    cluster.pass(5000);
    let said = |text: &str| cluster.log.iter().any(|(node, line)| *node == 1 && line.contains(text));
    assert!(
        said("t-0: the move to another log directory is cancelled: the copy cannot be truncated to 1"),
        "{:?}",
        cluster.log
    );
    assert_eq!(cluster.in_sync(topic), [1, 2]);
    let client = cluster.connect(1, 0);
    assert_eq!(places(&mut cluster, client), [(from, false, 0)]);
}

/// The target directory fails and later recovers. Its future log still contains records from a former leader, which
/// have since been truncated from the replica.
#[test]
fn future_log_of_a_failed_directory_is_truncated_at_the_divergence() {
    let mut cluster = Cluster::with_two_directories(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, "kept"), 0);
    cluster.pass(600);
    cluster.kill(2, false);
    let long = "x".repeat(100_000);
    for text in std::iter::repeat_n("lost", 20).chain(std::iter::repeat_n(&*long, 20)) {
        cluster.call(client, 10, ProduceRequest { acks: 1, ..produce_request(batch(&[text])) });
    }
    let from = directory_ids(1).iter().position(|id| *id == recorded(&cluster, topic)).unwrap();
    let to = 1 - from;
    // One chunk is copied, then the throttle stops the move for the rest of the test.
    cluster.commit(vec![config("replica.alter.log.dirs.io.max.bytes.per.second", "1000")]);
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
    cluster.pass(10);
    cluster.kill(1, false);
    let copy = names(&cluster, to).into_iter().find(|name| name.ends_with("-future")).expect("begun");
    let (files, directory) = (cluster.nodes[&1].files.clone(), Path::new(DIRECTORIES[to]));
    files.rename(&directory.join(&copy), Path::new("/away")).unwrap();
    cluster.start(2);
    cluster.elect(topic, 2, &[2]);
    let client = cluster.connect(2, 0);
    for _ in 0..30 {
        produce(&mut cluster, client, "true");
    }
    cluster.start(1);
    cluster.pass(5000);
    assert_eq!(cluster.in_sync(topic), [1, 2]);
    cluster.kill(1, false);
    files.rename(Path::new("/away"), &directory.join(&copy)).unwrap();
    cluster.commit(vec![config("replica.alter.log.dirs.io.max.bytes.per.second", "1000000000")]);
    cluster.start(1);
    cluster.elect(topic, 1, &[1]);
    cluster.pass(5000);
    let client = cluster.connect(1, 0);
    assert_eq!(places(&mut cluster, client), [(to, false, 0)]);
    let wanted = std::iter::once("kept").chain(std::iter::repeat_n("true", 30));
    assert_eq!(texts(&mut cluster, client), wanted.collect::<Vec<_>>());
}

#[test]
fn new_replica_is_created_in_the_chosen_directory() {
    for (shards, wanted) in [(1, 0), (1, 1), (2, 0), (2, 1)] {
        let mut cluster = Cluster::with_two_directories(2, shards);
        let topic = cluster.create_topic("t", &[2], &[]);
        let client = cluster.connect(1, 0);
        cluster.commit(vec![config("cordoned.log.dirs", DIRECTORIES[wanted])]);
        assert_eq!(
            alter(&mut cluster, client, DIRECTORIES[wanted], "t"),
            ErrorCode::InvalidReplicaAssignment,
            "not to a cordoned one"
        );
        cluster.commit(vec![config("cordoned.log.dirs", "")]);
        // Request two different directories for a replica that does not exist yet. The last request wins.
        for path in [DIRECTORIES[1 - wanted], DIRECTORIES[wanted]] {
            assert_eq!(alter(&mut cluster, client, path, "t"), ErrorCode::ReplicaNotAvailable);
        }
        assert!(places(&mut cluster, client).is_empty());
        // The controller assigns the other directory, but the client's choice takes precedence.
        let directories = vec![recorded(&cluster, topic), directory_ids(1)[1 - wanted]];
        cluster.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id: topic,
            partition_id: 0,
            replicas: Some(vec![2, 1]),
            directories: Some(directories),
            leader: -2,
            ..Default::default()
        })]);
        cluster.pass(10);
        assert_eq!(places(&mut cluster, client), [(wanted, false, 0)], "{shards} shards");
        let directories = cluster.image().topics.partition(topic, 0).unwrap().directories.clone();
        assert_eq!(directories[1], directory_ids(1)[wanted]);
        // The client's choice only applied to the creation of the replica, so the replica can now be moved elsewhere.
        assert_eq!(alter(&mut cluster, client, DIRECTORIES[1 - wanted], "t"), ErrorCode::None);
        cluster.pass(1000);
        assert_eq!(places(&mut cluster, client), [(1 - wanted, false, 0)]);
    }
}

#[test]
fn a_copy_without_its_first_segment_begins_again() {
    let mut cluster = Cluster::with_two_directories(1, 1);
    cluster.commit(vec![config("log.segment.bytes", "1048576")]);
    let (mut cluster, topic, client, last) = fill(cluster, 1);
    let to = directory_ids(1).iter().position(|id| *id != recorded(&cluster, topic)).unwrap();
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
    cluster.pass(4);
    cluster.kill(1, false);
    let copy = Path::new(DIRECTORIES[to]).join(&names(&cluster, to)[0]);
    cluster.nodes[&1].files.remove_file(&copy.join("00000000000000000000.log")).unwrap();
    cluster.start(1);
    let client = cluster.connect(1, 0);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(to, false, 0)]);
    assert_eq!(offsets(&mut cluster, client), (0..=last).collect::<Vec<_>>());
}

/// Moves a replica until the controller has recorded the target, which is returned. The copy still lacks 4 MB.
fn move_until_recorded(cluster: &mut Cluster, topic: Uuid, client: ConnectionId) -> usize {
    let to = directory_ids(1).iter().position(|id| *id != recorded(cluster, topic)).unwrap();
    cluster.hold_flushes();
    assert_eq!(alter(cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
    cluster.pass(100);
    let text = "x".repeat(100_000);
    for _ in 0..40 {
        produce(cluster, client, &text);
    }
    cluster.release_flushes();
    assert_eq!(recorded(cluster, topic), directory_ids(1)[to]);
    assert_eq!(places(cluster, client).len(), 2);
    to
}

#[test]
fn a_record_that_only_the_copy_has_synced_survives_a_power_loss() {
    let (mut cluster, topic, client, _) = filled(1, 1);
    cluster.nodes[&1].files.sync_everything("/".as_ref()).unwrap();
    let to = move_until_recorded(&mut cluster, topic, client);
    let observer = cluster.connect(1, 0);
    cluster.hold_flushes();
    cluster.commit(vec![config("log.flush.interval.messages", "1")]);
    cluster.send(client, 10, produce_request(batch(&["acknowledged"])));
    cluster.run();
    assert!(cluster.take_reply(client).is_none());
    cluster.pass(100);
    assert_eq!(places(&mut cluster, observer), [(to, false, 0)]);
    assert!(cluster.take_reply(client).is_none(), "only the disk worker syncs");
    cluster.release_flushes();
    let Some(Response::Produce(response)) = cluster.take_reply(client) else { panic!("no response") };
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    cluster.kill(1, false);
    cluster.nodes[&1].files.crash_keeping_nothing();
    cluster.commit(vec![config("log.flush.interval.messages", &i64::MAX.to_string())]);
    cluster.start(1);
    let client = cluster.connect(1, 0);
    assert!(texts(&mut cluster, client).contains(&"acknowledged".to_owned()));
}

#[test]
fn flushed_records_survive_a_power_loss_whichever_renames_of_the_swap_are_synced() {
    for is_original_ahead in [false, true] {
        for synced in [&[][..], &[0], &[1], &[0, 1]] {
            let (mut cluster, topic, client, _) = filled(1, 1);
            cluster.nodes[&1].files.sync_everything("/".as_ref()).unwrap();
            cluster.commit(vec![config("log.segment.delete.delay.ms", "0")]);
            let produce_flushed = |cluster: &mut Cluster| {
                cluster.commit(vec![config("log.flush.interval.messages", "1")]);
                let offset = produce(cluster, client, "flushed");
                cluster.commit(vec![config("log.flush.interval.messages", &i64::MAX.to_string())]);
                offset
            };
            let mut last = produce_flushed(&mut cluster);
            let to = move_until_recorded(&mut cluster, topic, client);
            if is_original_ahead {
                last = produce_flushed(&mut cluster);
            }
            cluster.hold_flushes();
            // This is long enough for the removal of deleted logs.
            cluster.pass(21_000);
            assert_eq!(places(&mut cluster, client), [(to, false, 0)]);
            let is_kept = names(&cluster, 1 - to).iter().any(|name| name.ends_with("-delete"));
            assert_eq!(is_kept, !is_original_ahead);
            for at in synced {
                cluster.nodes[&1].files.sync_directory(DIRECTORIES[*at].as_ref()).unwrap();
            }
            cluster.kill(1, false);
            cluster.nodes[&1].files.crash_keeping_nothing();
            cluster.start(1);
            let client = cluster.connect(1, 0);
            assert_eq!(
                offsets(&mut cluster, client),
                Vec::from_iter(0..=last),
                "{is_original_ahead} {synced:?}"
            );
        }
    }
}

#[test]
fn a_move_waits_for_the_disk_while_the_shard_serves_producers() {
    let (mut cluster, topic, client, last) = filled(1, 1);
    let to = directory_ids(1).iter().position(|id| *id != recorded(&cluster, topic)).unwrap();
    cluster.reads_hang = true;
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[to], "t"), ErrorCode::None);
    cluster.pass(100);
    assert_eq!(produce(&mut cluster, client, "y"), last + 1);
    assert!(places(&mut cluster, client).contains(&(to, true, last + 2)));
}

#[test]
fn the_source_is_recorded_again_if_the_target_fails() {
    let (mut cluster, topic, client, _) = filled(1, 1);
    let to = move_until_recorded(&mut cluster, topic, client);
    cluster.nodes[&1].files.break_path(DIRECTORIES[to].as_ref());
    cluster.pass(1000);
    assert_eq!(recorded(&cluster, topic), directory_ids(1)[1 - to]);
}
