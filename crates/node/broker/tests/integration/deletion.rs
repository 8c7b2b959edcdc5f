//! Tests topics that are deleted and then recreated under the same name. The new topic must inherit nothing from the
//! old one, no matter when the power fails or in which order the shards apply the change.

use actor::event::ConnectionId;
use platform::FileSystem;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::records::metadata::{MetadataRecord, RemoveTopicRecord};
use protocol::{ErrorCode, Response};
use types::Uuid;

use crate::support::{Node, batch};

const PARTITIONS: i32 = 4;

/// Produces two records to each partition. Returns errors and base offsets.
fn produce(node: &mut Node, connection: ConnectionId, topic: &str) -> Vec<(i16, i64)> {
    let data = |index| PartitionProduceData { index, records: Some(batch(&["a", "b"])) };
    let partition_data = (0..PARTITIONS).map(data).collect();
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 1000, topic_data, ..Default::default() };
    let Response::Produce(response) = node.call(connection, 10, request) else { panic!() };
    let results = response.responses[0].partition_responses.iter();
    results.map(|partition| (partition.error_code, partition.base_offset)).collect()
}

fn delete_records(node: &mut Node, connection: ConnectionId, topic: &str, offset: i64) {
    let partition = |partition_index| DeleteRecordsPartition { partition_index, offset };
    let partitions = (0..PARTITIONS).map(partition).collect();
    let topics = vec![DeleteRecordsTopic { name: topic.into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 1000 };
    let Response::DeleteRecords(response) = node.call(connection, 2, request) else { panic!() };
    assert!(response.topics[0].partitions.iter().all(|partition| partition.error_code == 0));
}

fn names(node: &Node) -> Vec<String> {
    node.files.read_directory("/data".as_ref()).unwrap().into_iter().map(|entry| entry.name).collect()
}

/// The number of entries for a topic in the checkpoint files.
fn checkpointed(node: &Node, topic: &str) -> usize {
    let lines = |name: &str| {
        let text = node.files.read(format!("/data/{name}").as_ref()).unwrap_or_default();
        let text = String::from_utf8(text).unwrap();
        text.lines().filter(|line| line.starts_with(&format!("{topic} "))).count()
    };
    let files =
        ["log-start-offset-checkpoint", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"];
    files.into_iter().map(lines).sum()
}

/// A node with a topic that contains records. The log start offset has moved and is checkpointed.
fn with_records(shards: u16) -> (Node, Uuid) {
    let mut node = Node::new(shards);
    node.files.sync_directory("/".as_ref()).unwrap();
    let id = node.create_topic("t", PARTITIONS, &[("flush.messages", "1")]);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "t"), [(0, 0); PARTITIONS as usize]);
    delete_records(&mut node, connection, "t", 1);
    node.pass(61_000);
    node.pass(61_000);
    assert_eq!(checkpointed(&node, "t"), 3 * PARTITIONS as usize);
    (node, id)
}

#[test]
fn a_topic_that_is_recreated_during_describe_log_dirs_has_each_replica_listed_once() {
    let mut node = Node::new(3);
    let mut topic_id = node.create_topic("t", PARTITIONS, &[]);
    let connection = node.connect(0);
    // The topic id decides which shard has a partition, so the rounds move the partitions between the shards.
    for _ in 0..4 {
        // Shard 0 describes the old topic at once, and the other shards will describe the new one.
        node.send(connection, 4, DescribeLogDirsRequest { topics: None });
        node.overtake_messages(|node| {
            node.delete_topic(topic_id);
            topic_id = node.create_topic("t", PARTITIONS, &[]);
        });
        let Some(Response::DescribeLogDirs(response)) = node.take_reply(connection) else { panic!() };
        let partitions = response.results[0].topics.iter().flat_map(|topic| &topic.partitions);
        let mut indexes: Vec<i32> = partitions.map(|partition| partition.partition_index).collect();
        indexes.sort();
        assert!(!indexes.is_empty());
        assert!(indexes.windows(2).all(|pair| pair[0] != pair[1]), "{indexes:?}");
    }
}

#[test]
fn acknowledged_deletion_survives_a_power_failure() {
    for shards in [1, 3] {
        let mut told_after = Vec::new();
        for done in 0..30 {
            let (mut node, id) = with_records(shards);
            node.hold_disk = true;
            node.applied.clear();
            node.delete_topic(id);
            (0..done).for_each(|_| node.release_jobs(1));
            if node.applied.len() < usize::from(shards) {
                continue;
            }
            told_after.push(done);
            node.files.crash_keeping_nothing();
            assert_eq!(checkpointed(&node, "t"), 0, "{shards} shards, {done} jobs done");
            node.hold_disk = false;
            node.restart(shards, false);
            let left: Vec<_> = names(&node).into_iter().filter(|name| name.starts_with("t-")).collect();
            assert_eq!(left, [""; 0], "{shards} shards, {done} jobs done");
        }
        assert!(told_after.first().is_some_and(|done| *done > 0), "{shards} shards: {told_after:?}");
    }
}

/// After a restart or a snapshot, a single metadata image may contain both the deletion and the new topic. The shard
/// that owns the new partition may then apply that image before the shard that owns the old partition does.
#[test]
fn recreated_topic_waits_for_its_directory_name() {
    let (mut refused, shards) = (0, 3);
    for _ in 0..3 {
        let (mut node, old) = with_records(shards);
        let (_, mut records) = node.topic_records("t", PARTITIONS, &[]);
        records.insert(0, MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: old }));
        node.commit(records);
        let connection = node.connect(0);
        let at_once = produce(&mut node, connection, "t");
        refused += at_once.iter().filter(|(error, _)| *error != 0).count();
        assert!(at_once.iter().all(|(error, base)| *error != 0 || *base == 0), "{at_once:?}");
        node.pass(10_000);
        let again = produce(&mut node, connection, "t");
        for (first, second) in at_once.iter().zip(again) {
            let expected = if first.0 == 0 { 2 } else { 0 };
            assert_eq!(second, (0, expected), "{at_once:?} {:?}", node.log);
        }
    }
    assert!(refused > 0);
}

/// Simulates a power failure that loses the `partition.metadata` files, which hold the topic ids.
#[test]
fn logs_without_a_topic_id_are_renamed() {
    for shards in [1, 3] {
        let (mut node, _) = with_records(shards);
        for partition in 0..PARTITIONS {
            let path = format!("/data/t-{partition}/partition.metadata");
            node.files.remove_file(path.as_ref()).unwrap();
        }
        node.forget_metadata();
        node.restart(shards, false);
        let aside = names(&node).iter().filter(|name| name.ends_with("-stray")).count();
        assert_eq!(aside, PARTITIONS as usize, "{:?}", node.log);
        node.create_topic("t", PARTITIONS, &[]);
        let connection = node.connect(0);
        assert_eq!(produce(&mut node, connection, "t"), [(ErrorCode::None.code(), 0); PARTITIONS as usize]);
    }
}

/// The log is unreadable because its message of format 0 claims to be compressed, and is not.
#[test]
fn unreadable_log_is_deleted_with_its_topic() {
    let mut node = Node::new(1);
    node.files.sync_directory("/".as_ref()).unwrap();
    let old = node.create_topic("t", PARTITIONS, &[("flush.messages", "1")]);
    let connection = node.connect(0);
    produce(&mut node, connection, "t");
    let mut message = vec![0; 100];
    message[11] = 88;
    message[17] = 1;
    message[25] = 74;
    message[12..16].copy_from_slice(&0x7cfaa8f9_u32.to_be_bytes());
    let path = format!("/data/t-0/{:020}.log", 0);
    node.files.write_atomically(path.as_ref(), &message).unwrap();
    node.files.sync_directory("/data/t-0".as_ref()).unwrap();
    node.restart(1, true);
    assert!(
        node.log.iter().any(|line| line.contains("t-0 is offline, because its log cannot be opened")),
        "{:?}",
        node.log
    );

    node.delete_topic(old);
    node.create_topic("t", PARTITIONS, &[]);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "t"), [(0, 0); PARTITIONS as usize]);
    node.pass(100_000);
    assert!(names(&node).iter().all(|name| !name.ends_with("-delete")), "{:?}", names(&node));
}
