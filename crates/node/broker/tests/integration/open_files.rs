//! Many partitions and few file descriptors: a shard closes the least used files, and all records stay
//! readable.

use actor::config::Limits;
use actor::event::{ConnectionId, Event};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::{Records, Response};
use types::Uuid;

use crate::support::{Node, batch, values};

const PARTITIONS: i32 = 60;
/// The file descriptor limit of each shard, which includes its connections.
const SHARE: usize = 12;

fn node(shards: u16, configs: &[(&str, &str)]) -> (Node, Uuid) {
    let mut node = Node::with(shards, &[], Limits { open_files: SHARE, ..Limits::default() });
    // Set the system limit slightly above the sum of the shards' limits. Reading a whole file briefly needs one extra
    // descriptor, and opening a log needs three before other files are closed.
    node.files.set_open_files_max(node.files.open_files() + usize::from(shards) * SHARE + 6);
    let topic = node.create_topic("t", PARTITIONS, configs);
    (node, topic)
}

fn produce(node: &mut Node, client: ConnectionId, partitions: std::ops::Range<i32>, value: &str) -> Vec<i16> {
    let data = |index| PartitionProduceData { index, records: Some(batch(&[value])) };
    let partition_data = partitions.map(data).collect();
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
    let Response::Produce(response) = node.call(client, 10, request) else { panic!() };
    response.responses[0].partition_responses.iter().map(|answer| answer.error_code).collect()
}

fn fetch(node: &mut Node, client: ConnectionId, topic_id: Uuid, partition: i32) -> Vec<(i64, String)> {
    let partitions = vec![FetchPartition { partition, partition_max_bytes: 1 << 20, ..Default::default() }];
    let request = FetchRequest {
        max_bytes: 1 << 20,
        topics: vec![FetchTopic { topic_id, partitions, ..Default::default() }],
        ..Default::default()
    };
    let Response::Fetch(response) = node.call(client, 13, request) else { panic!() };
    let answer = &response.responses[0].partitions[0];
    assert_eq!(answer.error_code, 0);
    let Records::Bytes(bytes) = &answer.records else { return Vec::new() };
    values(bytes)
}

#[test]
fn many_partitions_are_written_and_read_with_few_files() {
    for (shards, configs) in [(1, &[][..]), (2, &[("flush.messages", "1")])] {
        let (mut node, topic) = node(shards, configs);
        let client = node.connect(0);
        for round in ["first", "second", "third"] {
            // Produce with one request per partition first, then with a single request for all partitions.
            for partition in 0..PARTITIONS {
                assert_eq!(produce(&mut node, client, partition..partition + 1, round), [0], "{partition}");
            }
            assert_eq!(produce(&mut node, client, 0..PARTITIONS, round), vec![0; PARTITIONS as usize]);
            let open = node.files.open_files();
            assert!(open <= usize::from(shards) * SHARE + 2, "{open}");
        }
        for partition in 0..PARTITIONS {
            let found: Vec<_> =
                fetch(&mut node, client, topic, partition).into_iter().map(|at| at.1).collect();
            assert_eq!(found, ["first", "first", "second", "second", "third", "third"], "{partition}");
        }
    }
}

#[test]
fn files_of_idle_partitions_are_closed_after_a_flush() {
    let (mut node, _) = node(1, &[]);
    let client = node.connect(0);
    produce(&mut node, client, 0..PARTITIONS, "once");
    node.hold_disk = true;
    produce(&mut node, client, 0..1, "again");
    node.release_disk();
    for _ in 0..4 {
        node.pass(10_000);
    }
    assert!(node.files.open_files() <= SHARE, "{}", node.files.open_files());
}

#[test]
fn logs_make_way_for_sockets_that_their_shard_does_not_see() {
    let (mut node, _) = node(1, &[("flush.messages", "1")]);
    let client = node.connect(0);
    produce(&mut node, client, 0..PARTITIONS, "before");
    produce(&mut node, client, 0..1, "again");
    let before = node.files.open_files();
    node.step(0, Event::OpenSockets(SHARE - 3));
    assert_eq!(produce(&mut node, client, 0..1, "after"), [0]);
    assert!(node.files.open_files() < before, "{} of {before}", node.files.open_files());
}

#[test]
fn idle_files_are_closed_when_the_system_refuses_a_descriptor() {
    let mut node = Node::new(1);
    let topic = node.create_topic("t", PARTITIONS, &[]);
    let client = node.connect(0);
    assert_eq!(produce(&mut node, client, 0..PARTITIONS / 2, "a"), vec![0; PARTITIONS as usize / 2]);
    // The shard has no limit of its own, but the system allows no more files than are open now.
    node.files.set_open_files_max(node.files.open_files());
    for partition in 0..PARTITIONS {
        assert_eq!(produce(&mut node, client, partition..partition + 1, "b"), [0], "{partition}");
        assert_eq!(fetch(&mut node, client, topic, partition).last().unwrap().1, "b");
    }
    assert!(node.log.iter().any(|line| line.contains("ulimit -n")), "{:?}", node.log);
}
