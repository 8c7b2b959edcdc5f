//! A log that has become shorter gives its new records offsets that its checkpoints have already passed.

use std::path::Path;

use actor::config::Settings;
use actor::event::{DiskFailure, Effect, Event};
use actor::response_error::first_error;
use platform::FileSystem;
use protocol::ErrorCode;
use storage::{CLEANER_OFFSET, HIGH_WATERMARK, RECOVERY_POINT};
use types::Uuid;

use crate::cluster::Cluster;
use crate::partitions::produce_request;
use crate::replication::{fetch, produce, texts};
use crate::support::{Node, batch};

/// All nodes have the record `a`, and only node 1 has three more. No periodic checkpoint is due soon.
fn cluster_with_node_1_ahead(configs: &[(&str, &str)]) -> (Cluster, Uuid) {
    let settings = Settings { replica_high_watermark_checkpoint_interval_ms: 60_000, ..Settings::default() };
    let mut cluster = Cluster::with(3, 1, settings, false);
    let topic = cluster.create_topic("t", &[1, 2, 3], configs);
    let client = cluster.connect(1, 0);
    produce(&mut cluster, client, &["a"], -1);
    for node in [2, 3] {
        cluster.kill(node, false);
        cluster.fence(node, true);
    }
    cluster.elect(topic, 1, &[1]);
    for text in ["x", "y", "z"] {
        produce(&mut cluster, client, &[text], -1);
    }
    cluster.pass(61_000);
    (cluster, topic)
}

fn elect_node_2_uncleanly(cluster: &mut Cluster, topic: Uuid) {
    cluster.elect(topic, 2, &[2]);
    for node in [2, 3] {
        cluster.start(node);
        cluster.fence(node, false);
    }
    cluster.pass(3000);
    assert_eq!(cluster.in_sync(topic), [1, 2, 3], "{:?}", cluster.log);
}

#[test]
fn a_crash_after_a_truncation_commits_no_new_record() {
    let (mut cluster, topic) = cluster_with_node_1_ahead(&[]);
    elect_node_2_uncleanly(&mut cluster, topic);
    cluster.kill(3, false);
    let client = cluster.connect(2, 0);
    assert_eq!(produce(&mut cluster, client, &["b"], 1), (ErrorCode::None, 1));
    cluster.pass(100);

    cluster.kill(2, false);
    cluster.kill(1, false);
    cluster.start(1);
    cluster.elect(topic, 1, &[1, 3]);
    let client = cluster.connect(1, 0);
    assert_eq!(texts(fetch(&mut cluster, client, 0, -1).2), "a");
    cluster.elect(topic, 1, &[1]);
    assert_eq!(texts(fetch(&mut cluster, client, 1, -1).2), "b");
}

/// The topic was once compacted, and can be compacted again.
#[test]
fn a_truncation_lowers_the_cleaners_checkpoint_of_a_topic_without_compaction() {
    let (mut cluster, topic) = cluster_with_node_1_ahead(&[("internal.segment.bytes", "100")]);
    let path = "/data/cleaner-offset-checkpoint".as_ref();
    let checkpoint = |cluster: &Cluster| String::from_utf8(cluster.nodes[&1].files.read(path).unwrap());
    cluster.kill(1, false);
    cluster.nodes[&1].files.write_atomically(path, b"0\n1\nt 0 3\n").unwrap();
    cluster.start(1);
    assert_eq!(checkpoint(&cluster).unwrap(), "0\n1\nt 0 3\n");
    elect_node_2_uncleanly(&mut cluster, topic);
    assert!(checkpoint(&cluster).unwrap().starts_with("0\n2\nt 0 1\n#crc32c "));
}

#[test]
fn logs_that_are_truncated_together_share_their_checkpoint_writes() {
    let mut cluster = Cluster::new(2, 1);
    let names = Vec::from_iter((0..30).map(|number| format!("t{number}")));
    let topics = Vec::from_iter(names.iter().map(|name| cluster.create_topic(name, &[1, 2], &[])));
    cluster.kill(2, false);
    cluster.fence(2, true);
    let client = cluster.connect(1, 0);
    for (name, &topic) in names.iter().zip(&topics) {
        cluster.elect(topic, 1, &[1]);
        let response = cluster.call(client, 10, produce_request(name, 0, batch(&["x"]), -1));
        assert_eq!(first_error(&response), ErrorCode::None);
    }
    cluster.pass(61_000);
    for &topic in &topics {
        cluster.elect(topic, 2, &[2]);
    }

    cluster.checkpoint_writes.clear();
    cluster.start(2);
    cluster.fence(2, false);
    cluster.pass(3000);
    assert!(topics.iter().all(|&topic| cluster.in_sync(topic) == [1, 2]), "{:?}", cluster.log);
    assert!((1..10).contains(&cluster.checkpoint_writes[&1]), "{:?}", cluster.checkpoint_writes);
}

fn produce_to(node: &mut Node, topic: &str) -> ErrorCode {
    let connection = node.connect(0);
    first_error(&node.call(connection, 10, produce_request(topic, 0, batch(&["a"]), -1)))
}

#[test]
fn a_log_that_starts_behind_a_checkpoint_accepts_no_record_until_it_is_rewritten() {
    for file in [RECOVERY_POINT, HIGH_WATERMARK, CLEANER_OFFSET] {
        for loses_directory in [false, true] {
            let mut node = Node::new(1);
            node.create_topic("t", 1, &[]);
            assert_eq!(produce_to(&mut node, "t"), ErrorCode::None);
            node.shards.clear();
            node.files.write_atomically(&Path::new("/data").join(file), b"0\n1\nt 0 5\n").unwrap();
            if loses_directory {
                node.files.remove_directory_all("/data/t-0".as_ref()).unwrap();
            }
            node.hold_disk = true;
            node.restart(1, false);
            assert_eq!(
                produce_to(&mut node, "t"),
                ErrorCode::NotLeaderOrFollower,
                "{file} {loses_directory}"
            );
            node.release_disk();
            assert_eq!(produce_to(&mut node, "t"), ErrorCode::None, "{file} {loses_directory}");
        }
    }
}

#[test]
fn a_failed_checkpoint_blocks_appends_until_its_rewrite_is_complete() {
    let mut node = Node::new(1);
    let topics = ["t", "u"].map(|name| node.create_topic(name, 1, &[]));
    assert_eq!(produce_to(&mut node, "t"), ErrorCode::None);
    node.pass(61_000);
    node.hold_disk = true;
    node.delete_topic(topics[0]);
    node.create_topic("t", 1, &[]);

    let position = |node: &Node, file| {
        let is_write = |job: &Effect| matches!(job, Effect::WriteFile { path, .. } if path.ends_with(file));
        node.held.iter().position(|(_, job)| is_write(job)).unwrap()
    };
    let index = position(&node, HIGH_WATERMARK);
    let (_, Effect::WriteFile { token, directory, .. }) = node.held.remove(index) else { panic!() };
    let failure = DiskFailure { directory, reason: "no space".to_owned(), is_out_of_resources: true };
    node.step(0, Event::DiskDone { token, result: Err(failure) });
    // This queues all files again, behind the first write of the recovery points.
    node.delete_topic(topics[1]);
    node.release_jobs(position(&node, RECOVERY_POINT) + 1);
    assert_eq!(produce_to(&mut node, "t"), ErrorCode::NotLeaderOrFollower);
    node.release_disk();
    assert_eq!(produce_to(&mut node, "t"), ErrorCode::None);
}
