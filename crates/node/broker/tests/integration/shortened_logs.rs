//! A broker whose logs have lost records while it was down warns, and does not register as cleanly stopped.

use std::path::Path;
use std::sync::Arc;

use broker::Directories;
use platform::FileSystem;
use storage::LogDirectory;

use crate::partitions::produce_request;
use crate::support::{Node, batch};

const SEGMENT: &str = "/data/t-0/00000000000000000000.log";
/// Enough for several index entries.
const BATCHES: usize = 200;

fn edit_segment(node: &Node, edit: fn(&mut Vec<u8>, usize)) {
    let mut bytes = node.files.read(Path::new(SEGMENT)).unwrap();
    let last_batch = bytes.len() - bytes.len() / BATCHES;
    edit(&mut bytes, last_batch);
    node.files.write_atomically(Path::new(SEGMENT), &bytes).unwrap();
}

fn shorten(node: &Node) {
    edit_segment(node, |bytes, last_batch| bytes.truncate(last_batch));
}

fn remove(node: &Node, path: &str) {
    node.files.remove_file(Path::new(path)).unwrap();
}

#[track_caller]
fn check(after_stop: fn(&mut Node), epoch: i64, warning: Option<&str>) {
    let mut node = Node::new(1);
    node.create_topic("t", 2, &[]);
    let connection = node.connect(0);
    for _ in 0..BATCHES {
        node.call(connection, 10, produce_request("t", 0, batch(&["a"]), -1));
    }
    node.stop();
    after_stop(&mut node);
    node.shards.clear();
    let directory = LogDirectory::open(Arc::new(node.files.clone()), Path::new("/data")).unwrap();
    let (directories, _) = Directories::start(vec![directory], 1).unwrap();
    assert_eq!(directories.previous_broker_epoch(&[]), epoch);
    let losses = &directories.0[0].losses;
    assert_eq!(losses.len(), usize::from(warning.is_some()), "{losses:?}");
    if let Some(warning) = warning {
        assert!(losses[0].starts_with("t-0: the log in /data had reached offset 200"), "{losses:?}");
        assert!(losses[0].contains(warning), "{losses:?}");
    }
}

#[test]
fn lost_records_are_found_before_the_registration() {
    check(|node| shorten(node), -1, Some("offset 199."));
    check(|node| edit_segment(node, |bytes, last| bytes[last + 16] = 7), -1, Some("offset 199."));
    check(|node| edit_segment(node, |bytes, last| bytes[last + 7] = 0), -1, Some("offset 199."));
    check(|node| edit_segment(node, |bytes, _| bytes.truncate(100)), -1, Some("offset 1."));
    check(|node| remove(node, SEGMENT), -1, Some("offset 0."));

    check(|node| node.files.remove_directory_all(Path::new("/data/t-0")).unwrap(), -1, Some("is gone"));
}

#[test]
fn a_log_with_all_its_records_raises_no_alarm() {
    check(|_| {}, 1, None);
    check(|node| remove(node, "/data/t-0/partition.metadata"), 1, None);
    check(|node| remove(node, "/data/t-0/00000000000000000000.index"), 1, None);
    check(|node| remove(node, "/data/recovery-point-offset-checkpoint"), 1, None);
    check(|node| edit_segment(node, |bytes, _| bytes.extend([0; 100])), 1, None);
}

#[test]
fn a_loss_counts_until_the_broker_has_registered() {
    let stop_early = |node: &mut Node| {
        shorten(node);
        node.start_and_stop(1);
    };
    check(stop_early, -1, Some("offset 199."));
    let register = |node: &mut Node| {
        shorten(node);
        node.restart(1, false);
        node.stop();
    };
    check(register, 1, None);
}

#[test]
fn after_a_crash_only_a_missing_directory_is_reported() {
    let truncated = |node: &mut Node| {
        remove(node, "/data/.kafka_cleanshutdown");
        shorten(node);
    };
    check(truncated, -1, None);
    let removed = |node: &mut Node| {
        remove(node, "/data/.kafka_cleanshutdown");
        node.files.remove_directory_all(Path::new("/data/t-0")).unwrap();
    };
    check(removed, -1, Some("is gone"));
}
