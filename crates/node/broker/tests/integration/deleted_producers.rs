//! Producers whose records are deleted: each replica recognises their retries, and only theirs.

use actor::config::Settings;
use actor::event::ConnectionId;
use platform::FileSystem;
use protocol::ErrorCode;
use types::{ProducerEpoch, ProducerId};

use crate::cluster::Cluster;
use crate::replication::{delete_records_before, fetch, produce, produce_request, produced, texts};
use crate::support::batch_of;

fn send(
    cluster: &mut Cluster,
    client: ConnectionId,
    producer: i64,
    sequence: i32,
    acks: i16,
) -> (ErrorCode, i64) {
    let records = batch_of(&["p"], ProducerId(producer), ProducerEpoch(0), sequence);
    let answer = produced(Some(cluster.call(client, 10, produce_request(records, acks, 1000))));
    (ErrorCode::from(answer.error_code), answer.base_offset)
}

#[test]
fn follower_that_missed_deleted_records_recognises_their_retries() {
    // The log starts at its end, at a batch, or inside a batch.
    for (start, loses_power) in [(5, false), (2, false), (3, false), (5, true), (3, true)] {
        let mut cluster = Cluster::new(2, 2);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        cluster.nodes[&2].files.sync_everything("/".as_ref()).unwrap();
        cluster.kill(2, false);
        cluster.fence(2, true);
        cluster.elect(topic, 1, &[1]);
        let client = cluster.connect(1, 0);
        for sequence in 0..2 {
            assert_eq!(send(&mut cluster, client, 5, sequence, -1), (ErrorCode::None, sequence.into()));
        }
        produce(&mut cluster, client, &["a", "b", "c"], -1);
        cluster.call(client, 2, delete_records_before(start));
        cluster.start(2);
        cluster.fence(2, false);
        cluster.pass(3000);
        assert_eq!(cluster.in_sync(topic), [1, 2], "{:?}", cluster.log);
        cluster.kill(1, false);
        if loses_power {
            cluster.kill(2, false);
            cluster.nodes[&2].files.crash_keeping_nothing();
            cluster.start(2);
        }
        cluster.elect(topic, 2, &[2]);
        let client = cluster.connect(2, 0);
        assert_eq!(send(&mut cluster, client, 5, 1, -1), (ErrorCode::None, 1), "{start} {loses_power}");
        if !loses_power {
            assert_eq!(send(&mut cluster, client, 5, 0, -1), (ErrorCode::None, 0), "{start}");
        }
    }
}

/// The deposed leader has one or two batches of producer 5 that the partition never had. If it remembered them, it
/// would later acknowledge their retries without appending them.
#[test]
fn follower_that_diverged_below_the_log_start_takes_the_leaders_producers() {
    for diverged in [1, 2] {
        let mut cluster = Cluster::new(2, 1);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        let deposed = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, deposed, &["a"], -1), (ErrorCode::None, 0));
        cluster.image_receivers = Some([2].into());
        cluster.elect(topic, 2, &[2]);
        for sequence in 0..diverged {
            assert_eq!(send(&mut cluster, deposed, 5, sequence, 1).0, ErrorCode::None);
        }
        let client = cluster.connect(2, 0);
        assert_eq!(send(&mut cluster, client, 6, 0, -1), (ErrorCode::None, 1));
        cluster.send(client, 2, delete_records_before(2));
        cluster.publish_to_all();
        cluster.pass(3000);
        assert_eq!(cluster.in_sync(topic), [1, 2], "{:?}", cluster.log);
        cluster.elect(topic, 1, &[1, 2]);
        cluster.pass(1000);
        assert_eq!(send(&mut cluster, deposed, 5, 0, -1), (ErrorCode::None, 2), "{diverged}");
        assert_eq!(send(&mut cluster, deposed, 6, 0, -1), (ErrorCode::None, 1), "{diverged}");
        assert_eq!(texts(fetch(&mut cluster, deposed, 2, -1).2), "p");
    }
}

/// An unclean election reuses offsets that the former leader had deleted.
#[test]
fn a_crash_after_a_truncation_below_the_log_start_keeps_the_new_records() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    produce(&mut cluster, client, &["a"], -1);
    cluster.kill(2, false);
    cluster.fence(2, true);
    cluster.elect(topic, 1, &[1]);
    for text in ["x", "y", "z"] {
        produce(&mut cluster, client, &[text], -1);
    }
    cluster.call(client, 2, delete_records_before(3));
    cluster.pass(61_000);

    cluster.elect(topic, 2, &[2]);
    cluster.start(2);
    cluster.fence(2, false);
    cluster.pass(3000);
    assert_eq!(cluster.in_sync(topic), [1, 2], "{:?}", cluster.log);
    let client = cluster.connect(2, 0);
    assert_eq!(produce(&mut cluster, client, &["b"], -1), (ErrorCode::None, 1));

    cluster.kill(2, false);
    cluster.kill(1, false);
    cluster.start(1);
    cluster.elect(topic, 1, &[1]);
    let client = cluster.connect(1, 0);
    assert_eq!(texts(fetch(&mut cluster, client, 1, -1).2), "b");
}

#[test]
fn power_loss_after_delete_records_keeps_the_producers() {
    let settings = Settings { log_flush_start_offset_checkpoint_interval_ms: 100, ..Settings::default() };
    let mut cluster = Cluster::with(1, 1, settings, false);
    cluster.create_topic("t", &[1], &[]);
    cluster.nodes[&1].files.sync_everything("/".as_ref()).unwrap();
    let client = cluster.connect(1, 0);
    assert_eq!(send(&mut cluster, client, 5, 0, -1), (ErrorCode::None, 0));
    cluster.call(client, 2, delete_records_before(1));
    cluster.pass(500);
    cluster.kill(1, false);
    cluster.nodes[&1].files.crash_keeping_nothing();
    cluster.start(1);
    let client = cluster.connect(1, 0);
    assert_eq!(fetch(&mut cluster, client, 0, -1).0, ErrorCode::OffsetOutOfRange);
    assert_eq!(send(&mut cluster, client, 5, 0, -1), (ErrorCode::None, 0));
}

#[test]
fn retention_continues_when_the_snapshot_is_synced() {
    let settings = Settings { log_retention_check_interval_ms: 1000, ..Settings::default() };
    let mut cluster = Cluster::with(1, 1, settings, false);
    cluster.create_topic("t", &[1], &[("retention.ms", "10")]);
    let client = cluster.connect(1, 0);
    assert_eq!(send(&mut cluster, client, 5, 0, -1), (ErrorCode::None, 0));
    cluster.pass(1500);
    assert_eq!(fetch(&mut cluster, client, 0, -1).0, ErrorCode::OffsetOutOfRange);
}
