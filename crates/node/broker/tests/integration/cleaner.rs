//! Tests the log cleaner in a node: when it runs, its node-wide limits, its checkpoint, and what interrupts it.

use actor::event::Effect;
use platform::FileSystem;
use protocol::Response;
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::records::metadata::{ConfigRecord, MetadataRecord, PartitionChangeRecord};
use records::{BatchBuilder, Batches};
use types::Uuid;

use crate::support::Node;

const PARTITIONS: i32 = 6;
const BACKOFF_MS: u64 = 15_000;
const OF_TOPIC: (i8, &str) = (2, "t");
const OF_CLUSTER: (i8, &str) = (4, "");

/// Appends a record to each partition. A segment holds two.
pub fn produce(node: &mut Node, key: &str, value: Option<&[u8]>) {
    let mut batch = BatchBuilder::new(Default::default());
    batch.append(node.now.wall_ms, Some(key.as_bytes()), value, &[]).unwrap();
    let records = batch.build().ok();
    let partition_data =
        (0..PARTITIONS).map(|index| PartitionProduceData { index, records: records.clone() }).collect();
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    let connection = node.connect(0);
    let request = ProduceRequest { acks: -1, timeout_ms: 1000, topic_data, ..Default::default() };
    let Response::Produce(response) = node.call(connection, 10, request) else { panic!() };
    assert!(response.responses[0].partition_responses.iter().all(|partition| partition.error_code == 0));
}

/// Creates the topic and fills three segments. The first two each hold the keys `a` and `b`, and the third holds only
/// `a`.
pub fn fill(node: &mut Node) -> Uuid {
    let id = node.create_topic(
        "t",
        PARTITIONS,
        &[("cleanup.policy", "compact"), ("internal.segment.bytes", "150")],
    );
    ["a", "b", "a", "b", "a"].into_iter().for_each(|key| produce(node, key, Some(b"v")));
    id
}

fn set(node: &mut Node, (resource_type, resource): (i8, &str), name: &str, value: &str) {
    let record = ConfigRecord {
        resource_type,
        resource_name: resource.into(),
        name: name.into(),
        value: Some(value.into()),
    };
    node.commit(vec![MetadataRecord::Config(record)]);
}

/// The number of records in each partition.
pub fn counts(node: &Node) -> [i32; PARTITIONS as usize] {
    std::array::from_fn(|partition| {
        let directory = format!("/data/t-{partition}");
        let logs = node.files.names(directory.as_ref()).into_iter().filter(|name| name.ends_with(".log"));
        let bytes: Vec<u8> =
            logs.flat_map(|name| node.files.read(format!("{directory}/{name}").as_ref()).unwrap()).collect();
        Batches::new(&bytes).map(|batch| batch.unwrap().record_count()).sum()
    })
}

fn logged(node: &Node, text: &str) -> usize {
    node.log.iter().filter(|line| line.contains(text)).count()
}

#[test]
fn logs_are_cleaned_once_and_a_restart_knows_it() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        fill(&mut node);
        node.pass(BACKOFF_MS);
        assert_eq!(counts(&node), [3; 6]);
        node.pass(1000);
        let checkpoint = node.files.read("/data/cleaner-offset-checkpoint".as_ref()).unwrap();
        assert!(String::from_utf8(checkpoint).unwrap().contains("\nt 5 4\n"));
        node.restart(shards, false);
        node.pass(BACKOFF_MS);
        node.pass(BACKOFF_MS);
        assert_eq!(logged(&node, "cleaned up to"), 6);
    }
}

#[test]
fn settings_decide_what_is_cleaned() {
    for (name, value, expected, passes) in [
        ("log.cleaner.enable", "false", 5, 0),
        ("log.cleaner.threads", "0", 5, 0),
        ("log.cleaner.backoff.ms", "20000", 5, 0),
        ("log.cleaner.min.cleanable.ratio", "1", 5, 0),
        ("log.cleaner.min.compaction.lag.ms", "20000", 5, 0),
        ("log.cleaner.max.compaction.lag.ms", "10000", 2, 1),
        ("log.cleaner.dedupe.buffer.size", "48", 3, 4),
        ("log.cleaner.io.buffer.load.factor", "0", 3, 4),
        ("log.cleaner.io.buffer.size", "0", 3, 1),
    ] {
        let mut node = Node::with_properties(3, &[(name, value)]);
        fill(&mut node);
        node.pass(BACKOFF_MS);
        (0..10).for_each(|_| node.pass(10));
        assert_eq!((counts(&node), logged(&node, "t-0: cleaned")), ([expected; 6], passes), "{name}");
    }
}

#[test]
fn threads_and_rate_limit_the_whole_node() {
    let mut node = Node::new(3);
    set(&mut node, OF_CLUSTER, "log.cleaner.io.max.bytes.per.second", "100");
    fill(&mut node);
    node.hold_disk = true;
    node.pass(BACKOFF_MS);
    let running =
        |node: &Node| node.held.iter().filter(|(_, job)| matches!(job, Effect::Clean { .. })).count();
    assert_eq!(running(&node), 1);
    set(&mut node, OF_CLUSTER, "log.cleaner.threads", "2");
    assert_eq!(running(&node), 2);
    node.release_disk();
    // A pass reads and writes about 700 bytes, so two passes take 14 seconds at the throttled rate.
    (0..200).for_each(|_| node.pass(100));
    assert_eq!(logged(&node, "cleaned up to"), 2);
    set(&mut node, OF_CLUSTER, "log.cleaner.io.max.bytes.per.second", "1e300");
    assert_eq!(counts(&node), [3; 6]);
}

#[test]
fn a_pass_does_not_touch_the_next_topic_of_the_same_name() {
    for steps in 0..8 {
        let mut node = Node::new(1);
        let id = fill(&mut node);
        node.hold_disk = true;
        node.pass(BACKOFF_MS);
        (0..steps).for_each(|_| node.release_jobs(1));
        let step: Vec<_> = node.held.extract_if(.., |(_, job)| matches!(job, Effect::Clean { .. })).collect();
        assert_eq!(step.len(), 1);
        node.release_disk();
        node.delete_topic(id);
        fill(&mut node);
        node.held = step;
        node.release_disk();
        assert_eq!(counts(&node), [5; 6]);
        node.pass(BACKOFF_MS);
        assert_eq!(counts(&node), [3; 6]);
    }
}

#[test]
fn a_change_of_the_policy_ends_a_running_pass() {
    let mut node = Node::new(3);
    fill(&mut node);
    node.hold_disk = true;
    node.pass(BACKOFF_MS);
    set(&mut node, OF_TOPIC, "cleanup.policy", "delete");
    node.release_disk();
    node.pass(BACKOFF_MS);
    assert_eq!(counts(&node), [5; 6]);
    set(&mut node, OF_TOPIC, "cleanup.policy", "compact,delete");
    assert_eq!(counts(&node), [3; 6]);
}

#[test]
fn tombstones_stay_while_a_replica_is_out_of_sync() {
    let mut node = Node::with_properties(1, &[("log.cleaner.delete.retention.ms", "1")]);
    let topic_id = fill(&mut node);
    set(&mut node, OF_TOPIC, "max.compaction.lag.ms", "1");
    let (replicas, directories) = (Some(vec![1, 2]), Some(vec![Uuid([9; 16]), Uuid([8; 16])]));
    let change =
        PartitionChangeRecord { topic_id, partition_id: 0, replicas, directories, ..Default::default() };
    node.commit(vec![MetadataRecord::PartitionChange(change)]);
    for (key, value) in [("a", None), ("b", Some(&b"v"[..]))] {
        produce(&mut node, key, value);
        node.pass(BACKOFF_MS);
        node.pass(10);
    }
    assert_eq!(counts(&node), [2, 1, 1, 1, 1, 1]);
}

#[test]
fn a_damaged_log_is_reported_once_and_the_others_are_cleaned() {
    let mut node = Node::new(3);
    fill(&mut node);
    node.files.rot("/data/t-1/00000000000000000002.log".as_ref(), 68, b"x").unwrap();
    (0..3).for_each(|_| node.pass(BACKOFF_MS));
    assert_eq!((counts(&node), logged(&node, "t-1 is not cleaned")), ([3, 5, 3, 3, 3, 3], 1));
}
