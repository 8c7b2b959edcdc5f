//! The removal of the files of deleted segments and partitions.

use actor::config::Settings;
use platform::{FileSystem, OpenMode};
use types::Uuid;

use crate::cluster::Cluster;
use crate::partitions::produce_request;
use crate::support::{DIRECTORY, Node, batch};

/// Lets time pass until `count` is zero. Returns the largest drop within 10 ms.
fn largest_drop(node: &mut Node, count: impl Fn(&Node) -> usize) -> usize {
    let mut largest = 0;
    for _ in 0..2000 {
        let before = count(node);
        node.pass(10);
        largest = largest.max(before.saturating_sub(count(node)));
    }
    assert_eq!(count(node), 0);
    largest
}

const EXPIRING_PARTITIONS: usize = 10;

/// A node whose retention is about to delete the records of all partitions of a topic.
fn node_with_expiring_topic() -> (Node, Uuid) {
    let mut node = Node::new(1);
    let configs = [("file.delete.delay.ms", "0"), ("retention.ms", "1")];
    let id = node.create_topic("t", EXPIRING_PARTITIONS as i32, &configs);
    let connection = node.connect(0);
    for partition in 0..EXPIRING_PARTITIONS as i32 {
        node.call(connection, 9, produce_request("t", partition, batch(&["x"]), -1));
    }
    node.pass(295_000);
    (node, id)
}

fn partitions_with_deleted_files(node: &Node) -> usize {
    let files = |partition| node.files.names(format!("{DIRECTORY}/t-{partition}").as_ref());
    let has_deleted = |partition: &usize| {
        files(*partition).iter().any(|name| name.ends_with(".deleted") && !name.contains("manifest"))
    };
    (0..EXPIRING_PARTITIONS).filter(has_deleted).count()
}

fn partition_directories(node: &Node) -> usize {
    node.files.read_directory(DIRECTORY.as_ref()).unwrap().iter().filter(|entry| entry.is_directory).count()
}

#[test]
fn the_files_of_many_partitions_are_removed_a_few_at_a_time() {
    let (mut node, id) = node_with_expiring_topic();
    assert_eq!(largest_drop(&mut node, partitions_with_deleted_files), 4);
    node.delete_topic(id);
    assert_eq!(largest_drop(&mut node, partition_directories), 4);
}

#[test]
fn removals_wait_while_earlier_files_are_freed_but_only_for_a_minute() {
    let pass_in_steps = |node: &mut Node, ms: u64| (0..ms / 50).for_each(|_| node.pass(50));
    for recovers in [true, false] {
        let (mut node, id) = node_with_expiring_topic();
        let check = |node: &mut Node, count: fn(&Node) -> usize| {
            node.files.set_refuses_discards(true);
            pass_in_steps(node, 52_000);
            assert_eq!(count(node), EXPIRING_PARTITIONS);
            node.files.set_refuses_discards(!recovers);
            pass_in_steps(node, if recovers { 500 } else { 20_000 });
            assert_eq!(count(node), 0);
        };
        check(&mut node, partitions_with_deleted_files);
        node.delete_topic(id);
        check(&mut node, partition_directories);
        let warnings = node.log.iter().filter(|line| line.contains("requests now wait")).count();
        assert_eq!(warnings, usize::from(!recovers));
    }
}

#[test]
fn newer_postponed_files_do_not_keep_older_ones_on_the_disk() {
    let settings = Settings { log_retention_check_interval_ms: 1000, ..Settings::default() };
    let mut cluster = Cluster::with(1, 1, settings, false);
    let topics = ["a", "b", "c", "d", "e", "f"];
    for topic in topics {
        cluster.create_topic(topic, &[1], &[("file.delete.delay.ms", "15000"), ("retention.ms", "1")]);
    }
    let connection = cluster.connect(1, 0);
    let files = cluster.nodes[&1].files.clone();
    files.set_refuses_discards(true);
    // Each partition deletes a segment every 10 s.
    for _ in 0..30 {
        for topic in topics {
            cluster.call(connection, 9, produce_request(topic, 0, batch(&["x"]), -1));
        }
        cluster.pass(10_000);
    }
    for topic in topics {
        let names = files.names(format!("{DIRECTORY}/{topic}-0").as_ref());
        let waiting = names.iter().filter(|name| name.ends_with(".log.deleted")).count();
        assert!((7..=9).contains(&waiting), "{waiting} segments of topic {topic} remain");
    }
}

#[test]
fn a_directory_that_keeps_an_open_file_is_removed_when_the_file_is_closed() {
    for restarts in [false, true] {
        let mut node = Node::new(2);
        node.files.set_remote(true);
        let id = node.create_topic("t", 2, &[("file.delete.delay.ms", "0")]);
        let segment = format!("{DIRECTORY}/t-0/{:020}.log", 0);
        let stalled_response = node.files.open(segment.as_ref(), OpenMode::Read).unwrap();
        node.delete_topic(id);
        if restarts {
            node.restart(2, false);
        }
        (0..12).for_each(|_| node.pass(10_000));
        assert_eq!(partition_directories(&node), 1);
        assert_eq!(node.log.iter().filter(|line| line.contains("is still open")).count(), 1);
        drop(stalled_response);
        (0..2).for_each(|_| node.pass(10_000));
        assert_eq!(partition_directories(&node), 0);
    }
}
