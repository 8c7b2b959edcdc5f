//! What a broker does while nothing is set: syncs, `acks=1`, `min.insync.replicas`, deletions and retention.

use actor::config::Settings;
use balancer::state::Change;
use protocol::messages::DeleteRecordsRequest;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::records::metadata::{ConfigRecord, MetadataRecord, PartitionChangeRecord};
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, BatchOptions};
use types::{Offset, ProducerEpoch, ProducerId};

use crate::cluster::Cluster;
use crate::replication::{produce, produce_request, produced};
use crate::support::{Node, batch};

const SAFE: (&str, &str) = ("barnabas.defaults", "safe");

fn cluster_config((name, value): (&str, &str)) -> MetadataRecord {
    let value = Some(value.into());
    ConfigRecord { resource_type: 4, resource_name: "".into(), name: name.into(), value }.into()
}

fn cluster(nodes: i32) -> Cluster {
    let mut cluster = Cluster::new(nodes, 1);
    cluster.commit(vec![cluster_config(SAFE), Change::safe_defaults(true).into_record()]);
    cluster
}

fn one_record(options: BatchOptions, timestamp: i64) -> bytes::Bytes {
    let mut batch = BatchBuilder::new(options);
    batch.append(timestamp, None, Some(b"a"), &[]).unwrap();
    batch.build_vec().unwrap().into()
}

fn delete_request(offset: i64) -> DeleteRecordsRequest {
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset }];
    DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic { name: "t".into(), partitions }],
        timeout_ms: 1000,
    }
}

fn start_offset(node: &Node) -> Offset {
    node.shards.iter().flat_map(|shard| shard.replica_statuses()).next().unwrap().log_start_offset
}

#[test]
fn a_record_is_acknowledged_after_its_sync_unless_kafkas_defaults_are_chosen() {
    let mut cluster = cluster(1);
    cluster.create_topic("t", &[1], &[]);
    let client = cluster.connect(1, 0);
    cluster.hold_flushes();
    // Kafka ignores the timeout with acks=1.
    cluster.send(client, 10, produce_request(batch(&["a"]), 1, 0));
    cluster.pass(100);
    assert!(cluster.take_reply(client).is_none());
    cluster.release_flushes();
    cluster.pass(5);
    assert_eq!(produced(cluster.take_reply(client)).error_code, 0);

    cluster.commit(vec![cluster_config(("barnabas.defaults", "kafka"))]);
    cluster.hold_flushes();
    assert_eq!(produce(&mut cluster, client, &["b"], -1), (ErrorCode::None, 1));
}

#[test]
fn acks_1_gives_up_a_follower_once_the_controller_confirms_the_leader() {
    let mut cluster = cluster(2);
    cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    cluster.pass(1000);
    let send = |cluster: &mut Cluster, ms| {
        cluster.send(client, 10, produce_request(batch(&["a"]), 1, 30_000));
        cluster.pass(ms);
        cluster.take_reply(client).map(|reply| produced(Some(reply)).error_code)
    };
    assert_eq!(send(&mut cluster, 20), Some(0));
    cluster.kill(2, false);
    assert_eq!(send(&mut cluster, 1900), None);
    cluster.pass(700);
    assert_eq!(produced(cluster.take_reply(client)).error_code, 0);
    assert_eq!(send(&mut cluster, 5), Some(0), "it does not wait again");

    cluster.start(2);
    cluster.publish_to_all();
    cluster.pass(3000);
    cluster.kill(2, false);
    cluster.hold_controller = true;
    assert_eq!(send(&mut cluster, 12_000), None);
    // By now a leader that could have a successor would be isolated.
    cluster.pass(3000);
    assert_eq!(produced(cluster.take_reply(client)).error_code, 0);
}

#[test]
fn three_replicas_need_two_in_sync() {
    for (replicas, configs, expected) in [
        (&[1, 2, 3][..], &[][..], ErrorCode::NotEnoughReplicas),
        (&[1, 2, 3], &[("min.insync.replicas", "1")], ErrorCode::None),
        (&[1, 2], &[], ErrorCode::None),
    ] {
        let mut cluster = cluster(3);
        let topic = cluster.create_topic("t", replicas, configs);
        for node in [2, 3] {
            cluster.kill(node, false);
            cluster.fence(node, true);
        }
        cluster.elect(topic, 1, &[1]);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, &["a"], -1).0, expected, "{replicas:?} {configs:?}");
        assert_eq!(produce(&mut cluster, client, &["a"], 1).0, ErrorCode::None);
    }
}

#[test]
fn a_later_batch_of_a_new_producer_does_not_overtake_its_first() {
    let mut cluster = cluster(1);
    cluster.create_topic("t", &[1], &[]);
    let client = cluster.connect(1, 0);
    let timestamp = cluster.now.wall_ms;
    let mut send = |base_sequence| {
        let options = BatchOptions {
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(0),
            base_sequence,
            ..BatchOptions::default()
        };
        let request = produce_request(one_record(options, timestamp), -1, 30_000);
        ErrorCode::from(produced(Some(cluster.call(client, 10, request))).error_code)
    };
    assert_eq!([1, 0, 1].map(&mut send), [ErrorCode::NotLeaderOrFollower, ErrorCode::None, ErrorCode::None]);
}

#[test]
fn deleted_records_stay_deleted_after_a_crash() {
    for shards in [1, 3] {
        let mut node = Node::with_properties(shards, &[SAFE]);
        node.create_topic("t", 1, &[]);
        let client = node.connect(0);
        node.call(client, 9, produce_request(batch(&["a", "b", "c"]), -1, 30_000));
        node.send(client, 2, delete_request(2));
        for _ in 0..3 {
            node.pass(20);
        }
        let Some(Response::DeleteRecords(response)) = node.take_reply(client) else { panic!("no response") };
        assert_eq!(response.topics[0].partitions[0].low_watermark, 2);
        node.restart(shards, true);
        assert_eq!(start_offset(&node), Offset(2));
    }
}

#[test]
fn deleted_records_leave_the_disk_although_later_ones_stay() {
    let files_with = |node: &Node, value: &str| {
        let directories = ["/data", "/data/t-0"].map(std::path::Path::new);
        let paths =
            directories.iter().flat_map(|at| node.files.names(at).into_iter().map(|name| at.join(name)));
        let contents = paths.filter_map(|path| node.files.peek(&path));
        contents.filter(|bytes| String::from_utf8_lossy(bytes).contains(value)).count()
    };
    for deletes_topic in [false, true] {
        let mut node = Node::new(2);
        node.journal_bytes = 1 << 20;
        node.restart(2, false);
        let topic_id = node.create_topic("t", 1, &[("retention.ms", "-1"), ("flush.messages", "1")]);
        node.create_topic("other", 1, &[("flush.messages", "1")]);
        let client = node.connect(0);
        for _ in 0..3 {
            crate::produce_fetch::produce(&mut node, client, "t", vec![(0, batch(&["secret"]))]);
            crate::produce_fetch::produce(&mut node, client, "other", vec![(0, batch(&["a"]))]);
        }
        assert_eq!(files_with(&node, "secret"), 2, "the segment and the journal");
        if deletes_topic {
            node.delete_topic(topic_id);
        } else {
            let admin = node.connect(0);
            node.send(admin, 2, delete_request(-1));
            node.run();
            crate::produce_fetch::produce(&mut node, client, "t", vec![(0, batch(&["later"]))]);
        }
        for _ in 0..130 {
            node.pass(5000);
            crate::produce_fetch::produce(&mut node, client, "other", vec![(0, batch(&["a"]))]);
        }
        assert_eq!(files_with(&node, "secret"), 0, "deletes_topic: {deletes_topic}");
        assert_eq!(files_with(&node, "later") > 0, !deletes_topic);
    }
}

#[test]
fn a_replica_that_has_missed_a_deletion_cannot_lead() {
    for (eligible, expected) in [(vec![], ErrorCode::None), (vec![2], ErrorCode::RequestTimedOut)] {
        let mut cluster = cluster(2);
        let topic_id = cluster.create_topic("t", &[1, 2], &[]);
        let client = cluster.connect(1, 0);
        cluster.pass(1000);
        cluster.send(client, 10, produce_request(batch(&["a", "b", "c"]), -1, 30_000));
        cluster.pass(1000);
        assert_eq!(produced(cluster.take_reply(client)).error_code, 0);
        cluster.kill(2, false);
        cluster.fence(2, true);
        let change = PartitionChangeRecord {
            topic_id,
            partition_id: 0,
            isr: Some(vec![1]),
            eligible_leader_replicas: Some(eligible),
            ..Default::default()
        };
        cluster.commit(vec![change.into()]);
        cluster.send(client, 2, delete_request(2));
        cluster.pass(1100);
        let Some(Response::DeleteRecords(response)) = cluster.take_reply(client) else {
            panic!("no response")
        };
        assert_eq!(ErrorCode::from(response.topics[0].partitions[0].error_code), expected);

        // The follower has all records, but has not stored the new start yet.
        cluster.start(2);
        cluster.fence(2, false);
        cluster.publish_to_all();
        cluster.pass(5);
        assert_eq!(cluster.in_sync(topic_id), [1]);
        cluster.pass(2000);
        assert_eq!(cluster.in_sync(topic_id), [1, 2]);
    }
}

#[test]
fn a_disk_that_always_syncs_is_a_finding_if_it_is_slow() {
    let raised = &["syncs_limit_throughput"][..];
    for (sync_ms, log_journal_max_bytes, expected) in
        [(100, 1 << 20, raised), (100, 0, raised), (5, 1 << 20, &[])]
    {
        let mut cluster =
            Cluster::with(1, 1, Settings { log_journal_max_bytes, ..Settings::default() }, false);
        cluster.commit(vec![cluster_config(SAFE)]);
        cluster.create_topic("t", &[1], &[]);
        let client = cluster.connect(1, 0);
        for _ in 0..1000 {
            cluster.hold_flushes();
            cluster.send(client, 10, produce_request(batch(&["a"]), -1, 30_000));
            cluster.pass(sync_ms);
            cluster.release_flushes();
            cluster.pass(101 - sync_ms);
            assert_eq!(produced(cluster.take_reply(client)).error_code, 0);
        }
        assert_eq!(crate::findings::kinds_after(&mut cluster, 0), expected);
    }
}

#[test]
fn the_default_retention_counts_from_the_arrival_of_old_records() {
    use platform::FileSystem;

    const DAY_MS: i64 = 86_400_000;
    for (configs, start) in [(&[][..], 0), (&[("retention.ms", "604800000")], 1)] {
        let mut node = Node::with_properties(1, &[SAFE]);
        node.files.set_time(node.now.wall_ms);
        node.create_topic("t", 1, configs);
        let client = node.connect(0);
        let records = one_record(BatchOptions::default(), node.now.wall_ms - 30 * DAY_MS);
        node.call(client, 9, produce_request(records, -1, 30_000));
        node.pass(601_000);
        assert_eq!(start_offset(&node), Offset(start), "{configs:?}");
        if start == 0 {
            let segment =
                std::path::Path::new(crate::support::DIRECTORY).join("t-0/00000000000000000000.log");
            node.files.set_modified_ms(&segment, node.now.wall_ms - 7 * DAY_MS).unwrap();
            node.pass(601_000);
            assert_eq!(start_offset(&node), Offset(1));
        }
    }
}
