//! A mirrored partition on three nodes. The test is the mirror's service.

use bytes::Bytes;
use mirror_rules::command::{ACKS, Command};
use mirror_rules::state::RESOURCE;
use mirror_rules::{PRODUCER_IDS_MIN, Position};
use protocol::messages::*;
use protocol::records::metadata::{ConfigRecord, MetadataRecord, ProducerIdsRecord};
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, BatchOptions};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Uuid};

use crate::cluster::Cluster;
use crate::replication::{fetch, produce, produce_request, produced};

struct Mirrored {
    cluster: Cluster,
    topic: Uuid,
    leader: i32,
}

impl Mirrored {
    fn new() -> Mirrored {
        let mut cluster = Cluster::new(3, 2);
        let topic = cluster.create_topic(
            "t",
            &[1, 2, 3],
            &[("message.timestamp.after.max.ms", "9223372036854775807")],
        );
        let mut test = Mirrored { cluster, topic, leader: 1 };
        test.enter("mirroring", 10);
        test
    }

    /// Sets the phase, and raises the leader epoch.
    fn enter(&mut self, phase: &str, raise: i32) {
        let mut partition =
            self.cluster.image().topics.partition(self.topic, 0).unwrap().to_record(self.topic, 0);
        partition.leader_epoch += raise;
        partition.partition_epoch += 1;
        let entry = ConfigRecord {
            resource_type: 4,
            resource_name: RESOURCE.into(),
            name: format!("topic.{}", self.topic).into(),
            value: Some(format!("{phase} m {}", Uuid::ZERO).into()),
        };
        self.cluster.commit(vec![MetadataRecord::Config(entry), MetadataRecord::Partition(partition)]);
        self.cluster.pass(1000);
    }

    fn elect(&mut self, leader: i32, in_sync: &[i32]) {
        self.cluster.elect(self.topic, leader, in_sync);
        self.leader = leader;
    }

    fn run(&mut self, command: Command, batches: &[u8]) -> Result<Position, ErrorCode> {
        let client = self.cluster.connect(self.leader, 0);
        self.cluster.send(client, 10, produce_request(command.encode(batches).into(), ACKS, 1500));
        self.cluster.run();
        self.cluster.pass(2000);
        let result = produced(self.cluster.take_reply(client));
        match ErrorCode::from(result.error_code) {
            ErrorCode::None => Ok(at(result.base_offset, result.log_append_time_ms as i32)),
            error => Err(error),
        }
    }

    fn append(&mut self, log_start_offset: i64, batches: &[Bytes]) -> Result<Position, ErrorCode> {
        let at = self.run(Command::Describe, &[])?;
        self.run(Command::Append { at, log_start_offset }, &batches.concat())
    }

    /// The committed records of a replica from an offset on, as `OFFSET@EPOCH`.
    fn records(&mut self, node: i32, from: i64) -> String {
        let client = self.cluster.connect(node, 0);
        let (error, _, records) = fetch(&mut self.cluster, client, from, -1);
        assert_eq!(error, ErrorCode::None, "{:#?}", self.cluster.log);
        let texts = records.into_iter().map(|(_, text)| text).filter(|text| text.contains('@'));
        texts.collect::<Vec<_>>().join(" ")
    }

    fn produce(&mut self) -> (ErrorCode, i64) {
        let client = self.cluster.connect(self.leader, 0);
        produce(&mut self.cluster, client, &["own"], 1)
    }

    fn abort(&mut self, producer_id: i64) -> ErrorCode {
        let topics = vec![write_txn_markers_request::WritableTxnMarkerTopic {
            name: "t".into(),
            partition_indexes: vec![0],
        }];
        let markers =
            vec![write_txn_markers_request::WritableTxnMarker { producer_id, topics, ..Default::default() }];
        let client = self.cluster.connect(self.leader, 0);
        let response = self.cluster.call(client, 1, WriteTxnMarkersRequest { markers });
        let Response::WriteTxnMarkers(response) = response else { panic!() };
        response.markers[0].topics[0].partitions[0].error_code.into()
    }

    fn last_stable_offset(&mut self) -> i64 {
        let partitions =
            vec![list_offsets_request::ListOffsetsPartition { timestamp: -1, ..Default::default() }];
        let topics = vec![list_offsets_request::ListOffsetsTopic { name: "t".into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -1, isolation_level: 1, topics, ..Default::default() };
        let client = self.cluster.connect(self.leader, 0);
        let Response::ListOffsets(response) = self.cluster.call(client, 3, request) else { panic!() };
        response.topics[0].partitions[0].offset
    }
}

fn at(end_offset: i64, epoch: i32) -> Position {
    Position { end_offset, epoch }
}

fn batch(offset: i64, epoch: i32) -> Bytes {
    build(BatchOptions {
        base_offset: Offset(offset),
        leader_epoch: LeaderEpoch(epoch),
        ..Default::default()
    })
}

fn transactional(offset: i64, epoch: i32) -> Bytes {
    build(BatchOptions {
        base_offset: Offset(offset),
        leader_epoch: LeaderEpoch(epoch),
        producer_id: ProducerId(7),
        producer_epoch: ProducerEpoch(0),
        base_sequence: 0,
        transactional: true,
        ..Default::default()
    })
}

fn build(options: BatchOptions) -> Bytes {
    let text = format!("{}@{}", options.base_offset, options.leader_epoch);
    let mut batch = BatchBuilder::new(options);
    batch.append(i64::MAX / 2, None, Some(text.as_bytes()), &[]).unwrap();
    batch.build().unwrap()
}

#[test]
fn replicas_get_the_offsets_and_epochs_of_the_source_and_nothing_else() {
    let mut test = Mirrored::new();
    assert_eq!(test.append(5, &[batch(5, 2), batch(9, 3), batch(10, 11)]), Ok(at(10, 3)));
    let repeated = Command::Append { at: at(0, -1), log_start_offset: 5 };
    assert_eq!(test.run(repeated, &batch(20, 3)), Ok(at(10, 3)));
    assert_eq!(test.produce().0, ErrorCode::PolicyViolation);
    assert_eq!(test.abort(9), ErrorCode::None);
    let client = test.cluster.connect(1, 0);
    assert_eq!(test.append(5, &[]), Ok(at(10, 3)));
    for node in 1..=3 {
        assert_eq!(test.records(node, 5), "5@2 9@3");
    }
    assert_eq!(fetch(&mut test.cluster, client, 0, -1).0, ErrorCode::OffsetOutOfRange);
    test.enter("paused", 0);
    assert_eq!(test.append(5, &[batch(10, 3)]), Err(ErrorCode::NotLeaderOrFollower));
}

#[test]
fn an_election_does_not_move_the_start_of_the_sources_epoch() {
    let mut test = Mirrored::new();
    test.append(0, &[batch(0, 2), batch(1, 3)]).unwrap();
    test.elect(2, &[1, 2, 3]);
    let end = test.append(0, &[batch(2, 3)]).unwrap();
    test.enter("paused", 0);
    let truncate = Command::Truncate { at: end, offset: 2 };
    assert!((0..3).any(|_| test.run(truncate, &[]) == Ok(at(2, 3))));
}

#[test]
fn a_former_leader_gives_up_what_the_source_has_lost_since() {
    let mut test = Mirrored::new();
    test.append(0, &[batch(0, 1)]).unwrap();
    for node in [2, 3] {
        test.cluster.kill(node, false);
    }
    assert_eq!(test.append(0, &[batch(1, 4)]), Err(ErrorCode::RequestTimedOut));
    test.cluster.kill(1, false);
    for node in [2, 3] {
        test.cluster.start(node);
    }
    test.elect(2, &[2, 3]);
    assert_eq!(test.append(0, &[batch(1, 1), batch(2, 1)]), Ok(at(3, 1)));
    test.cluster.start(1);
    test.cluster.pass(5000);
    assert_eq!(test.records(1, 0), "0@1 1@1 2@1");
}

#[test]
fn an_ending_waits_until_its_abort_markers_are_committed() {
    let mut test = Mirrored::new();
    test.append(0, &[batch(0, 1), transactional(1, 1)]).unwrap();
    assert_eq!(test.run(Command::Finish, &[]), Err(ErrorCode::NotLeaderOrFollower));
    test.enter("stopping", 1000);
    assert_eq!(test.produce().0, ErrorCode::NotLeaderOrFollower);
    test.cluster.kill(3, false);
    for _ in 0..2 {
        assert_eq!(test.run(Command::Finish, &[]), Err(ErrorCode::RequestTimedOut));
        assert_eq!(test.last_stable_offset(), 1);
    }
    test.cluster.kill(1, true);
    test.cluster.start(3);
    test.elect(3, &[2, 3]);
    assert_eq!(test.run(Command::Finish, &[]), Ok(at(3, 1011)));
    assert_eq!(test.last_stable_offset(), 3);
    test.enter("stopped", 0);
    assert_eq!(test.produce(), (ErrorCode::None, 3));
}

/// The coordinator clamps the offsets of groups to this end. If it covered a producer's record, a group would skip that.
#[test]
fn a_coordinator_that_misses_a_failover_is_refused_the_end_of_the_copy() {
    let mut test = Mirrored::new();
    test.append(0, &[batch(0, 1)]).unwrap();
    assert_eq!(test.run(Command::DescribeCopied, &[]), Ok(at(1, 1)));
    test.enter("stopping", 1000);
    test.enter("stopped", 0);
    assert_eq!(test.produce(), (ErrorCode::None, 1));
    assert_eq!(test.run(Command::DescribeCopied, &[]), Err(ErrorCode::NotLeaderOrFollower));
}

#[test]
fn a_transaction_whose_marker_the_source_has_deleted_does_not_hang() {
    let mut test = Mirrored::new();
    test.append(0, &[transactional(0, 1)]).unwrap();
    assert_eq!(test.append(50, &[batch(50, 2)]), Ok(at(51, 2)));
    assert_eq!(test.last_stable_offset(), 51);
}

#[test]
fn discarded_records_do_not_commit_the_new_ones_at_their_offsets() {
    let mut test = Mirrored::new();
    let end = test.append(0, &[batch(0, 1), batch(1, 1), batch(2, 1)]).unwrap();
    let truncate = Command::Truncate { at: end, offset: 1 };
    assert_eq!(test.run(truncate, &[]), Err(ErrorCode::NotLeaderOrFollower));
    test.enter("paused", 0);
    test.cluster.kill(3, false);
    assert!((0..3).any(|_| test.run(truncate, &[]) == Ok(at(1, 1))), "{:#?}", test.cluster.log);
    test.enter("mirroring", 0);
    assert_eq!(test.append(0, &[batch(1, 2)]), Err(ErrorCode::NotEnoughReplicas));
    test.cluster.start(3);
    test.cluster.pass(5000);
    test.append(0, &[batch(1, 2)]).unwrap();
    for node in 1..=3 {
        assert_eq!(test.records(node, 0), "0@1 1@2");
    }
}

#[test]
fn a_producer_with_an_id_of_the_source_is_not_taken_for_the_sources() {
    let idempotent = |epoch, base_sequence| {
        build(BatchOptions {
            leader_epoch: LeaderEpoch(1),
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(epoch),
            base_sequence,
            ..Default::default()
        })
    };
    let mut test = Mirrored::new();
    test.append(0, &[idempotent(1, 0)]).unwrap();
    test.enter("stopping", 1000);
    test.enter("stopped", 0);
    let send = |test: &mut Mirrored, batch| {
        let client = test.cluster.connect(test.leader, 0);
        let result = produced(Some(test.cluster.call(client, 10, produce_request(batch, 1, 1500))));
        (ErrorCode::from(result.error_code), result.base_offset, result.log_start_offset)
    };
    for (epoch, sequence) in [(0, 0), (1, 0), (1, 1)] {
        assert_eq!(send(&mut test, idempotent(epoch, sequence)), (ErrorCode::UnknownProducerId, -1, 0));
    }
    // The source's epoch of that producer does not hold up the end of a transaction.
    assert_eq!(test.abort(7), ErrorCode::None);
    assert_eq!(send(&mut test, idempotent(2, 0)), (ErrorCode::None, 1, 0));
    test.cluster.pass(1000);
    test.elect(2, &[1, 2, 3]);
    assert_eq!(send(&mut test, idempotent(2, 0)), (ErrorCode::None, 1, 0));
    assert_eq!(send(&mut test, idempotent(2, 1)), (ErrorCode::None, 2, 0));
}

#[test]
fn a_block_of_low_producer_ids_is_given_up() {
    let mut cluster = Cluster::new(1, 1);
    let client = cluster.connect(1, 0);
    let new_id = |cluster: &mut Cluster| {
        let request = InitProducerIdRequest {
            transactional_id: None,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let Response::InitProducerId(response) = cluster.call(client, 4, request) else { panic!() };
        response.producer_id
    };
    assert!(new_id(&mut cluster) < PRODUCER_IDS_MIN);
    let record = ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id: PRODUCER_IDS_MIN };
    cluster.commit(vec![MetadataRecord::ProducerIds(record)]);
    assert_eq!(new_id(&mut cluster), PRODUCER_IDS_MIN);
}

#[test]
fn a_follower_rejoins_a_log_whose_records_are_all_deleted() {
    let mut test = Mirrored::new();
    assert_eq!(test.append(0, &[batch(99, 0)]), Ok(at(100, 0)));
    test.cluster.kill(3, false);
    test.elect(1, &[1, 2]);
    test.append(100, &[]).unwrap();
    test.elect(2, &[1, 2]);
    test.cluster.start(3);
    test.cluster.pass(5000);
    assert!(test.cluster.in_sync(test.topic).contains(&3), "{:#?}", test.cluster.log);
}

#[test]
fn a_former_leader_gives_up_the_records_that_its_successor_has_skipped() {
    for elections in [1, 2] {
        let mut test = Mirrored::new();
        test.append(0, &[batch(0, 1)]).unwrap();
        for node in [2, 3] {
            test.cluster.kill(node, false);
        }
        assert_eq!(test.append(0, &[transactional(1, 1)]), Err(ErrorCode::RequestTimedOut));
        test.cluster.kill(1, false);
        for node in [2, 3] {
            test.cluster.start(node);
        }
        test.elect(2, &[2, 3]);
        assert_eq!(test.append(0, &[batch(5, 1)]), Ok(at(6, 1)));
        if elections == 2 {
            test.elect(3, &[2, 3]);
        }
        test.cluster.start(1);
        test.cluster.pass(5000);
        assert_eq!(test.records(1, 0), "0@1 5@1", "after {elections} elections");
    }
}
