//! Tests transactions that have no coordinator. New transactional batches are rejected, and batches accepted by earlier
//! releases must not block `read_committed` consumers. Coordinators on other brokers can still write their markers.

use std::io::IoSlice;

use actor::event::ConnectionId;
use actor::findings::Impact;
use bytes::Bytes;
use platform::{FileSystem, OpenMode};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::*;
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, BatchOptions, Batches};
use types::{ProducerEpoch, ProducerId};

use crate::cluster::Cluster;
use crate::cluster::committed::read;
use crate::findings::{kinds_after, only};
use crate::support::batch;

fn transactional(producer: i64, options: BatchOptions) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions {
        producer_id: ProducerId(producer),
        producer_epoch: ProducerEpoch(if producer < 0 { -1 } else { 0 }),
        base_sequence: if producer < 0 { -1 } else { 0 },
        transactional: true,
        ..options
    });
    batch.append(1_600_000_000_000, None, Some(b"stray"), &[]).unwrap();
    batch.build().unwrap()
}

fn produce(
    cluster: &mut Cluster,
    client: ConnectionId,
    id: Option<&str>,
    acks: i16,
    records: &[Bytes],
) -> Vec<i16> {
    let data = |(index, records): (usize, &Bytes)| PartitionProduceData {
        index: index as i32,
        records: Some(records.clone()),
    };
    let partition_data = records.iter().enumerate().map(data).collect();
    let request = ProduceRequest {
        transactional_id: id.map(|id| id.to_owned().into()),
        acks,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }],
    };
    let Response::Produce(response) = cluster.call(client, 10, request) else { panic!() };
    response.responses[0].partition_responses.iter().map(|answer| answer.error_code).collect()
}

/// Appends a transactional batch to the logs of these stopped nodes, as an earlier release would have done.
fn put_into_logs(cluster: &Cluster, nodes: &[i32], producer: i64) {
    for node in nodes {
        let files = &cluster.nodes[node].files;
        let path = std::path::Path::new("/data/t-0/00000000000000000000.log");
        let content = files.read(path).unwrap();
        let last = Batches::new(&content).flatten().last().unwrap();
        let (base_offset, leader_epoch) = (last.next_offset(), last.leader_epoch());
        let bytes = transactional(producer, BatchOptions { base_offset, leader_epoch, ..Default::default() });
        let file = files.open(path, OpenMode::CreateOrOpen).unwrap();
        file.write_at(&mut [IoSlice::new(&bytes)], content.len() as u64).unwrap();
        file.sync().unwrap();
    }
}

#[test]
fn transactional_batches_are_refused_entirely() {
    let mut cluster = Cluster::new(1, 1);
    cluster.create_topic("t", &[1], &[]);
    let client = cluster.connect(1, 0);
    let stray = |producer| transactional(producer, BatchOptions::default());
    let refused = ErrorCode::TransactionalIdAuthorizationFailed.code();
    // The expected responses are those of Kafka 4.3.1. In the fourth row, no coordinator can confirm the transaction.
    for (id, acks, records, expected) in [
        (None, -1, vec![stray(5)], vec![refused]),
        (None, -1, vec![stray(-1)], vec![refused]),
        (None, 1, vec![batch(&["a"]), stray(5)], vec![refused, refused]),
        (Some("id"), -1, vec![stray(5)], vec![19]),
        (Some("id"), -1, vec![stray(5), stray(6)], vec![49, 49]),
        (None, 7, vec![stray(5)], vec![refused]),
        (None, 7, vec![batch(&["b"])], vec![21]),
        (Some("id"), -1, vec![batch(&["c"])], vec![0]),
        (Some("id"), -1, vec![stray(-1)], vec![0]),
    ] {
        assert_eq!(produce(&mut cluster, client, id, acks, &records), expected, "{id:?} {acks}");
    }
    assert_eq!(read(&mut cluster, client), (2, "c stray".into(), vec![]));
}

#[test]
fn a_transaction_without_a_coordinator_is_aborted_by_the_leader() {
    for shards in [1, 2] {
        let mut cluster = Cluster::new(3, shards);
        let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, None, -1, &[batch(&["a"])]), [0]);
        cluster.pass(1000);
        (1..=3).for_each(|node| cluster.kill(node, false));
        put_into_logs(&cluster, &[1, 2, 3], 5);
        (1..=3).for_each(|node| cluster.start(node));
        let client = cluster.connect(1, 0);
        cluster.pass(1000);
        assert_eq!(produce(&mut cluster, client, None, -1, &[batch(&["b"])]), [0]);
        assert_eq!(read(&mut cluster, client), (1, "a".into(), vec![]));
        cluster.pass(21_000);
        let expected = (4, "a stray b".into(), vec![1]);
        assert_eq!(read(&mut cluster, client), expected, "{:?}", cluster.log);
        let logged = cluster.log.iter().filter(|(_, text)| text.contains("is aborted at 3")).count();
        assert_eq!(logged, 1);

        // The new leader has already replicated the abort marker, and must not write a second one.
        cluster.elect(topic, 2, &[1, 2, 3]);
        cluster.pass(21_000);
        let client = cluster.connect(2, 0);
        assert_eq!(read(&mut cluster, client), expected);

        // After a restart, consumers can read past the aborted transaction although nothing new is appended.
        cluster.kill(2, false);
        cluster.start(2);
        let client = cluster.connect(2, 0);
        assert_eq!(read(&mut cluster, client), expected);
    }
}

fn end(cluster: &mut Cluster, client: ConnectionId, producer: (i64, i16), version: i8, commit: bool) -> i16 {
    let marker = WritableTxnMarker {
        producer_id: producer.0,
        producer_epoch: producer.1,
        transaction_result: commit,
        topics: vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![7, 0] }],
        coordinator_epoch: 3,
        transaction_version: version,
    };
    let request = WriteTxnMarkersRequest { markers: vec![marker] };
    let Response::WriteTxnMarkers(response) = cluster.call(client, 2, request) else { panic!() };
    let partitions = &response.markers[0].topics[0].partitions;
    assert_eq!((partitions[0].partition_index, partitions[0].error_code), (7, 3));
    partitions[1].error_code
}

#[test]
fn leader_leaves_transactions_to_existing_coordinators() {
    for (commit, aborted) in [(true, vec![]), (false, vec![1])] {
        let mut cluster = Cluster::new(2, 2);
        cluster.create_topic("__transaction_state", &[2], &[]);
        cluster.create_topic("t", &[1, 2], &[]);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, None, -1, &[batch(&["a"])]), [0]);
        cluster.pass(1000);
        (1..=2).for_each(|node| cluster.kill(node, false));
        put_into_logs(&cluster, &[1, 2], 5);
        (1..=2).for_each(|node| cluster.start(node));
        let client = cluster.connect(1, 0);
        cluster.pass(60_000);
        assert_eq!(read(&mut cluster, client), (1, "a".into(), vec![]));
        // The transaction is logged exactly once, together with the command that aborts it. It is already old enough to
        // be reported, because its batch has a timestamp far in the past.
        let logged: Vec<_> =
            cluster.log.iter().filter(|(_, text)| text.contains("kafka-transactions")).collect();
        assert_eq!(logged.len(), 1, "{logged:?}");
        // A finding does not trust that timestamp.
        assert!(kinds_after(&mut cluster, 1).is_empty());
        assert_eq!(kinds_after(&mut cluster, 20), ["transaction_open"]);
        assert_eq!(only(&cluster).impact, Impact::Warning);
        cluster.pass(920_000);
        assert_eq!(only(&cluster).impact, Impact::FailsNow);
        assert!(only(&cluster).remedy.contains("abort --topic t --partition 0 --start-offset 1"));
        assert!(only(&cluster).command.ends_with("find-hanging --broker-id 1"));

        assert_eq!(end(&mut cluster, client, (5, -1), 1, commit), ErrorCode::InvalidProducerEpoch.code());
        assert_eq!(end(&mut cluster, client, (5, 0), 2, commit), ErrorCode::InvalidProducerEpoch.code());
        assert_eq!(end(&mut cluster, client, (5, 1), 2, commit), 0);
        assert_eq!(read(&mut cluster, client), (3, "a stray".into(), aborted));
        assert!(kinds_after(&mut cluster, 3).is_empty());
        let follower = cluster.connect(2, 0);
        assert_eq!(end(&mut cluster, follower, (5, 1), 2, commit), ErrorCode::NotLeaderOrFollower.code());
    }
}

/// Sends the request that `kafka-transactions.sh find-hanging` sends to each broker.
#[test]
fn transaction_apis_report_no_transactions() {
    let mut cluster = Cluster::new(1, 1);
    let client = cluster.connect(1, 0);
    let request = ListTransactionsRequest {
        state_filters: vec!["Ongoing".into(), "Sleeping".into()],
        ..Default::default()
    };
    let Response::ListTransactions(response) = cluster.call(client, 1, request) else { panic!() };
    assert_eq!((response.error_code, response.transaction_states.len()), (0, 0));
    let unknown: Vec<&str> = response.unknown_state_filters.iter().map(|state| state.as_str()).collect();
    assert_eq!(unknown, ["Sleeping"]);
    let request = DescribeTransactionsRequest { transactional_ids: vec!["id".into()] };
    let Response::DescribeTransactions(response) = cluster.call(client, 0, request) else { panic!() };
    assert_eq!(response.transaction_states[0].error_code, ErrorCode::NotCoordinator.code());
}

/// The leader writes an abort marker only after two checks in the same leader epoch have found the transaction hanging.
#[test]
fn leader_aborts_a_hanging_transaction_after_the_second_check() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, None, -1, &[batch(&["a"])]), [0]);
    cluster.pass(1000);
    (1..=2).for_each(|node| cluster.kill(node, false));
    put_into_logs(&cluster, &[1, 2], 5);
    (1..=2).for_each(|node| cluster.start(node));
    for leader in [2, 1, 2, 1, 2] {
        cluster.pass(9000);
        cluster.elect(topic, leader, &[1, 2]);
    }
    cluster.pass(9000);
    assert!(!cluster.log.iter().any(|(_, text)| text.contains("is aborted")), "{:?}", cluster.log);
    cluster.pass(12_000);
    assert!(cluster.log.iter().any(|(node, text)| *node == 2 && text.contains("is aborted")));
}
