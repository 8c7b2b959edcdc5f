//! Partitions with `flush.messages=1` share the syncs of their log directory's journal.

use actor::event::{ConnectionId, Effect};
use platform::FileSystem;
use types::Uuid;

use crate::produce_fetch::{fetch_request, fetched, fetched_values, produce, produce_request};
use crate::support::*;

const PARTITIONS: i32 = 8;

/// Each partition has two records, and uses the journal from now on.
fn node_with_journal(shards: u16, journal_bytes: u64) -> (Node, ConnectionId) {
    let mut node = Node::new(shards);
    node.files.sync_directory("/".as_ref()).unwrap();
    node.journal_bytes = journal_bytes;
    node.restart(shards, false);
    node.create_topic("t", PARTITIONS, &[("flush.messages", "1")]);
    let connection = node.connect(0);
    (0..2).for_each(|_| produce_to_all(&mut node, connection, "first"));
    (node, connection)
}

fn produce_to_all(node: &mut Node, connection: ConnectionId, value: &str) {
    produce(node, connection, "t", (0..PARTITIONS).map(|partition| (partition, batch(&[value]))).collect());
}

fn record_counts(node: &mut Node) -> Vec<usize> {
    let connection = node.connect(0);
    let wanted = Vec::from_iter((0..PARTITIONS).map(|partition| (partition, 0)));
    let response = fetched(node.call(connection, 12, fetch_request("t", Uuid::ZERO, &wanted, 0, 1)));
    fetched_values(&response).iter().map(|(_, _, records)| records.len()).collect()
}

fn has_journal(node: &Node) -> bool {
    node.files.exists("/data/barnabas-journal-0".as_ref())
}

#[test]
fn the_journal_is_replayed_with_other_shards_and_when_it_is_turned_off() {
    let (mut node, connection) = node_with_journal(3, 1 << 20);
    let flushes = node.flushes;
    produce_to_all(&mut node, connection, "journaled");
    assert_eq!(node.flushes, flushes);
    node.shards.clear();
    node.files.crash_keeping_nothing();
    node.journal_bytes = 0;
    node.restart(2, false);
    assert_eq!(record_counts(&mut node), [3; PARTITIONS as usize]);
    let connection = node.connect(0);
    (0..3).for_each(|_| produce_to_all(&mut node, connection, "direct"));
    assert!(!has_journal(&node));
}

#[test]
fn a_response_waits_for_the_commit_but_not_for_a_flush_in_the_background() {
    let (mut node, connection) = node_with_journal(1, 256 << 10);
    (0..45).for_each(|_| produce_to_all(&mut node, connection, "a"));
    node.hold_disk = true;
    node.pass(100);
    let background = std::mem::take(&mut node.held);
    assert!(matches!(background[..], [(_, Effect::Flush { .. })]), "{background:?}");
    node.send(connection, 9, produce_request("t", 1, vec![(0, batch(&["b"]))]));
    node.run();
    assert!(node.take_reply(connection).is_none());
    node.release_disk();
    assert!(node.take_reply(connection).is_some());
}

#[test]
fn an_idle_log_of_another_shard_does_not_fill_the_journal() {
    let (mut node, connection) = node_with_journal(4, 1 << 20);
    produce_to_all(&mut node, connection, "a");
    let (commits, flushes) = (node.commits, node.flushes);
    for round in 0..1000 {
        produce(&mut node, connection, "t", vec![(round % 2, batch(&["b"]))]);
        node.pass(10);
    }
    assert_eq!(node.commits - commits, 1000);
    assert!(node.flushes - flushes < 50, "{} flushes", node.flushes - flushes);
}

#[test]
fn many_idle_logs_are_flushed_in_small_groups() {
    let (mut node, connection) = node_with_journal(1, 64 << 20);
    node.create_topic("many", 100, &[("flush.messages", "1")]);
    for _ in 0..2 {
        produce(
            &mut node,
            connection,
            "many",
            (0..100).map(|partition| (partition, batch(&["a"]))).collect(),
        );
    }
    let flushes = node.flushes;
    node.pass(10_000);
    assert_eq!(node.flushes - flushes, 4);
}

#[test]
fn a_clean_shutdown_leaves_complete_segments_and_no_journal() {
    let (mut node, connection) = node_with_journal(3, 1 << 20);
    produce_to_all(&mut node, connection, "journaled");
    assert!(has_journal(&node));
    node.stop();
    node.shards.clear();
    node.files.crash_keeping_nothing();
    assert!(!has_journal(&node));
    node.restart(3, false);
    assert_eq!(record_counts(&mut node), [3; PARTITIONS as usize]);
}

#[test]
fn other_topics_get_no_file_of_the_journal() {
    let mut node = Node::new(1);
    node.create_topic("t", PARTITIONS, &[("flush.messages", "2")]);
    let connection = node.connect(0);
    (0..6).for_each(|_| produce_to_all(&mut node, connection, "a"));
    let names = ["/data", "/data/t-0"].map(|path| node.files.names(path.as_ref())).concat();
    assert!(!names.iter().any(|name| name.contains("journal")), "{names:?}");
}
