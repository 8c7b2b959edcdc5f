//! New, lagging, diverged, moved and damaged replicas.

use platform::FileSystem;
use protocol::records::metadata::PartitionChangeRecord;

use super::*;
use crate::cluster::bucket::Health;
use crate::cluster::directory_id;

const ALWAYS_SKIPS: &str = "follower.fetch.last.tiered.offset.enable";

impl Tiered {
    fn add_second_replica(&mut self) {
        self.cluster.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id: self.topic,
            partition_id: 0,
            replicas: Some(vec![1, 2]),
            directories: Some(vec![directory_id(1), directory_id(2)]),
            ..Default::default()
        })]);
    }

    fn stop_follower(&mut self) {
        self.cluster.kill(2, false);
        self.cluster.fence(2, true);
        self.elect(1, &[1]);
    }

    fn start_follower(&mut self) {
        self.cluster.start(2);
        self.cluster.fence(2, false);
        self.cluster.pass(3_000);
        assert_eq!(self.cluster.in_sync(self.topic), [1, 2], "{:#?}", self.cluster.log);
    }
}

#[test]
fn a_new_replica_copies_only_what_is_not_uploaded() {
    for (local_retention, always_skips) in [("1", "false"), ("-2", "true")] {
        let mut test =
            Tiered::with_property(ALWAYS_SKIPS, always_skips, &[("local.retention.bytes", local_retention)]);
        test.produce_as(producer(5, 0, false));
        test.produce(21);
        test.call(2, crate::replication::delete_records_before(2));
        test.add_second_replica();
        test.cluster.pass(ROUND_MS);
        assert_eq!(test.cluster.in_sync(test.topic), [1, 2], "{:#?}", test.cluster.log);
        assert!(test.cluster.metrics(2).replication_bytes_in < 3 * VALUE_BYTES as u64);
        test.cluster.kill(1, false);
        test.elect(2, &[2]);
        test.assert_records_from(2);
        assert_eq!(test.send_batch(producer(5, 0, false), 0), (ErrorCode::None, 0), "a retry is recognized");
    }
}

#[test]
fn a_new_replica_copies_the_local_records_while_the_store_is_down() {
    let mut test = Tiered::with_property(ALWAYS_SKIPS, "true", &[("local.retention.bytes", "-2")]);
    test.produce(9);
    test.cluster.bucket.health = Health::Hanging;
    test.add_second_replica();
    test.cluster.pass(5_000);
    assert_eq!((test.cluster.in_sync(test.topic), test.local_segments(2)), (vec![1, 2], 3));
}

/// The abort marker comes after the last remote segment, so only its producer snapshot tells where the transaction
/// began. Aiven #649: a segment without that snapshot blocked all uploads.
#[test]
fn a_lagging_replica_learns_of_transactions_from_the_bucket() {
    for has_snapshots in [true, false] {
        let mut test = Tiered::new(&[1, 2], &[]);
        test.produce(1);
        test.stop_follower();
        test.produce_as(producer(7, 0, true));
        test.produce(8);
        if !has_snapshots {
            for offset in [4, 8] {
                let path = format!("/data/t-0/{offset:020}.snapshot");
                test.cluster.nodes[&1].files.write_atomically(path.as_ref(), b"damaged").unwrap();
            }
        }
        test.end_transaction(7, false);
        test.start_follower();
        assert!(test.has_logged("this replica continues at offset 8"));
        test.elect(2, &[2]);
        let aborted = test.fetch(1, 1, true).aborted_transactions.unwrap();
        assert_eq!(
            aborted.iter().map(|one| (one.producer_id, one.first_offset)).collect::<Vec<_>>(),
            [(7, 1)]
        );
    }
}

#[test]
fn a_replica_that_skips_uploaded_records_recognises_their_retries() {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.produce_as(producer(7, 10, false));
    test.produce_as(producer(7, 11, false));
    test.stop_follower();
    (12..19).for_each(|sequence| test.produce_as(producer(7, sequence, false)));
    test.start_follower();
    assert!(test.has_logged("this replica continues at offset 8"));
    test.elect(2, &[2]);
    test.cluster.pass(3_000);
    for sequence in [10, 11, 16] {
        assert_eq!(test.send_batch(producer(7, sequence, false), 0).0, ErrorCode::DuplicateSequenceNumber);
    }
    assert_eq!(test.send_batch(producer(7, 9, false), 0).0, ErrorCode::OutOfOrderSequenceNumber);
}

/// The follower resets its log to the leader's start offset 3, and then to 2, where the batch with that offset begins.
/// `stale` is a checkpoint that it has not rewritten yet when it crashes.
fn crash_after_reset(reset: &'static str, stale: Option<(&str, &str)>) {
    // The leader that the follower then finds may have missed all or a part of the deletion.
    for leader_start in [3, 2, 1, 0] {
        crash_and_follow(reset, stale, leader_start);
    }
}

fn crash_and_follow(reset: &'static str, stale: Option<(&str, &str)>, leader_start: i64) {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.produce(1);
    test.stop_follower();
    test.produce_as(producer(5, 0, false));
    let client = test.cluster.connect(1, 0);
    crate::replication::produce(&mut test.cluster, client, &["a", "b", "c"], -1);
    test.call(2, crate::replication::delete_records_before(3));
    test.cluster.kill_after_logging = Some(reset);
    test.cluster.start(2);
    test.cluster.pass(1_000);
    assert!(!test.cluster.nodes[&2].is_up);
    if let Some((path, text)) = stale {
        test.cluster.nodes[&2].files.write_atomically(path.as_ref(), text.as_bytes()).unwrap();
    }
    if leader_start < 3 {
        test.cluster.kill(1, false);
        let path = "/data/log-start-offset-checkpoint";
        let text = format!("0\n1\nt 0 {leader_start}\n");
        test.cluster.nodes[&1].files.write_atomically(path.as_ref(), text.as_bytes()).unwrap();
        test.cluster.start(1);
        test.elect(1, &[1]);
    }

    test.start_follower();
    test.elect(2, &[2]);
    let retry = test.send_batch(producer(5, 0, false), 0);
    assert_eq!(
        retry,
        (ErrorCode::None, 1),
        "a retry is recognized, with a leader that starts at {leader_start}"
    );
}

#[test]
fn a_crash_between_two_resets_keeps_the_producers_of_deleted_records() {
    crash_after_reset("starts again at 3", None);
}

#[test]
fn a_crash_between_two_resets_keeps_the_producers_despite_old_leader_epochs() {
    crash_after_reset("starts again at 3", Some(("/data/t-0/leader-epoch-checkpoint", "0\n1\n1 0\n")));
}

#[test]
fn a_crash_after_two_resets_keeps_the_producers_despite_the_start_offset_of_the_first() {
    crash_after_reset("starts again at 2", Some(("/data/log-start-offset-checkpoint", "0\n1\nt 0 3\n")));
}

/// KAFKA-16890: overlapping segments gave a wrong log start. KAFKA-17020: a follower kept its old segments.
#[test]
fn leaders_that_roll_at_different_offsets_upload_overlapping_segments() {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.produce(2);
    test.cluster.image_receivers = Some([2].into());
    test.configure(&[("internal.segment.bytes", "7600")]);
    test.produce(11);
    test.cluster.publish_to_all();
    test.elect(2, &[1, 2]);
    test.produce(17);
    test.cluster.pass(3_000);
    assert_eq!(test.statistics().gauges.remote_bytes / 1070, 12 + 3 * 7, "offsets 7 to 11 are there twice");
    assert_eq!([1, 2].map(|node| test.local_segments(node)), [1, 1]);
    test.assert_records_from(0);
    test.elect(1, &[1, 2]);
    test.configure(&[("retention.bytes", "16000")]);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(4);
}

#[test]
fn the_segments_of_a_lost_leader_are_neither_read_nor_deleted() {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.produce(6);
    test.cluster.pass(ROUND_MS);
    test.stop_follower();
    for _ in 0..11 {
        test.send_batch(BatchOptions::default(), 999);
    }
    test.cluster.pass(ROUND_MS);
    let lost = test.cluster.bucket.objects.clone();
    test.cluster.kill(1, false);
    test.cluster.start(2);
    test.cluster.fence(2, false);
    test.elect(2, &[2]);
    test.produce(7);
    test.cluster.start(1);
    test.cluster.pass(5_000);
    assert_eq!(test.cluster.in_sync(test.topic), [1, 2], "{:#?}", test.cluster.log);
    test.assert_records_from(0);
    test.elect(1, &[1, 2]);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(0);
    assert!(lost.keys().all(|key| test.cluster.bucket.objects.contains_key(key)));
}

#[test]
fn a_replica_that_has_lost_its_checkpoints_finds_its_remote_records() {
    let mut test = Tiered::new(&[1], &[]);
    for _ in 0..3 {
        test.produce(6);
        test.elect(1, &[1]);
    }
    test.cluster.pass(ROUND_MS);
    test.cluster.kill(1, false);
    let files = &test.cluster.nodes[&1].files;
    files.write_atomically("/data/t-0/leader-epoch-checkpoint".as_ref(), b"0\n3\n0").unwrap();
    files.remove_file("/data/log-start-offset-checkpoint".as_ref()).unwrap();
    test.cluster.start(1);
    test.elect(1, &[1]);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(0);
    assert_eq!(test.cluster.bucket.segment_count(), 4);
}

/// KAFKA-16711: after a move to another directory the replica no longer knew what was uploaded.
#[test]
fn a_move_between_directories_keeps_the_remote_records() {
    let mut test = Tiered::on(Cluster::with_two_directories(3, 2), &[1], &[]);
    test.produce(13);
    test.cluster.pass(ROUND_MS);
    let client = test.cluster.connect(1, 0);
    let from = crate::log_directories::places(&mut test.cluster, client)[0].0;
    crate::log_directories::alter(&mut test.cluster, client, crate::cluster::DIRECTORIES[1 - from], "t");
    test.cluster.pass(ROUND_MS);
    assert_eq!(crate::log_directories::places(&mut test.cluster, client), [(1 - from, false, 0)]);
    test.produce(4);
    test.cluster.pass(ROUND_MS);
    assert_eq!((test.cluster.bucket.segment_count(), test.local_segments(1)), (4, 1));
    test.assert_records_from(0);
}

#[test]
fn a_new_replica_copies_a_log_that_is_all_on_the_disk() {
    let mut test = Tiered::new(&[1], &[("local.retention.bytes", "-2")]);
    test.produce(9);
    test.add_second_replica();
    test.cluster.pass(ROUND_MS);
    test.configure(&[("remote.log.delete.on.disable", "true"), ("remote.storage.enable", "false")]);
    test.elect(2, &[1, 2]);
    test.assert_records_from(0);
}
