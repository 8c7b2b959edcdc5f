//! Transactions between a coordinator and the leader of a partition, on one node and on several.

use actor::event::ConnectionId;
use actor::response_error::first_error;
use protocol::extensions::cut::Commits;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::*;
use protocol::records::metadata::{ConfigRecord, MetadataRecord, ProducerIdsRecord, RemoveTopicRecord};
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use crate::cluster::Cluster;
use crate::cluster::committed::read;

/// A producer with the transactional id `id`, and its cluster. Node 1 leads the topic `t`.
struct Producer {
    cluster: Cluster,
    coordinator: ConnectionId,
    leader: ConnectionId,
    id: i64,
    epoch: i16,
}

impl Producer {
    fn new(shards: u16, coordinators: &[i32]) -> Producer {
        let mut cluster = Cluster::new(3, shards);
        cluster.create_topic("t", &[1], &[]);
        cluster.create_topic("__transaction_state", coordinators, &[]);
        cluster.pass(1000);
        let (coordinator, leader) = (cluster.connect(coordinators[0], 0), cluster.connect(1, 0));
        let mut producer = Producer { cluster, coordinator, leader, id: -1, epoch: -1 };
        producer.start();
        producer
    }

    fn start(&mut self) {
        let request = InitProducerIdRequest {
            transactional_id: Some("id".into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let Response::InitProducerId(response) = self.cluster.call(self.coordinator, 5, request) else {
            panic!()
        };
        assert_eq!(response.error_code, 0);
        self.id = response.producer_id;
        self.epoch = response.producer_epoch;
    }

    fn send(&mut self, version: i16, base_sequence: i32, value: &str) {
        let mut batch = BatchBuilder::new(BatchOptions {
            producer_id: ProducerId(self.id),
            producer_epoch: ProducerEpoch(self.epoch),
            base_sequence,
            transactional: true,
            ..Default::default()
        });
        batch.append(self.cluster.now.wall_ms, None, Some(value.as_bytes()), &[]).unwrap();
        let partition_data = vec![PartitionProduceData { index: 0, records: batch.build().ok() }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let request =
            ProduceRequest { transactional_id: Some("id".into()), acks: -1, timeout_ms: 30_000, topic_data };
        self.cluster.send(self.leader, version, request);
    }

    fn reply(&mut self) -> Option<ErrorCode> {
        self.cluster.take_reply(self.leader).as_ref().map(first_error)
    }

    fn produce(&mut self, version: i16, sequence: i32, value: &str) -> ErrorCode {
        self.send(version, sequence, value);
        self.reply().expect("an answer")
    }

    fn add(&mut self, topics: &[&str]) -> Vec<i16> {
        let topic = |name: &&str| AddPartitionsToTxnTopic { name: (*name).into(), partitions: vec![0] };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: "id".into(),
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: topics.iter().map(topic).collect(),
            ..Default::default()
        };
        let Response::AddPartitionsToTxn(response) = self.cluster.call(self.coordinator, 3, request) else {
            panic!()
        };
        response
            .results_by_topic_v3_and_below
            .iter()
            .map(|topic| topic.results_by_partition[0].partition_error_code)
            .collect()
    }

    fn end(&mut self, version: i16, committed: bool) {
        let request = EndTxnRequest {
            transactional_id: "id".into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
        };
        let Response::EndTxn(response) = self.cluster.call(self.coordinator, version, request) else {
            panic!()
        };
        assert_eq!(response.error_code, 0);
        self.epoch = self.epoch.max(response.producer_epoch);
    }

    fn read(&mut self) -> (i64, String, Vec<i64>) {
        let client = self.cluster.connect(1, 0);
        read(&mut self.cluster, client)
    }

    fn elect_coordinator(&mut self, leader: i32, in_sync: &[i32]) {
        self.cluster.elect(self.cluster.topic_id("__transaction_state"), leader, in_sync);
        self.cluster.pass(1000);
    }
}

#[test]
fn records_are_visible_when_their_transaction_has_ended() {
    for (shards, coordinators) in [(1, &[1][..]), (3, &[1]), (1, &[2, 3]), (3, &[2, 1])] {
        let mut producer = Producer::new(shards, coordinators);
        assert_eq!(producer.produce(12, 1, "x"), ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(producer.produce(12, 0, "a"), ErrorCode::None);
        assert_eq!(producer.read(), (0, String::new(), vec![]));
        producer.end(5, true);
        assert_eq!(producer.produce(12, 0, "b"), ErrorCode::None);
        assert_eq!(producer.read(), (2, "a".into(), vec![]));
        producer.end(5, false);
        assert_eq!(producer.read(), (4, "a b".into(), vec![2]));
        producer.epoch -= 1;
        assert_eq!(producer.produce(12, 1, "late"), ErrorCode::InvalidProducerEpoch);
    }
}

#[test]
fn older_clients_must_add_their_partitions() {
    let mut producer = Producer::new(2, &[2]);
    assert_eq!(producer.add(&["t", "missing", "__transaction_state"]), [55, 3, 29]);
    assert_eq!(producer.produce(10, 0, "a"), ErrorCode::InvalidTxnState);
    assert_eq!(producer.produce(11, 0, "a"), ErrorCode::TransactionAbortable);
    assert_eq!(producer.add(&["t"]), [0]);
    assert_eq!(producer.produce(11, 1, "b"), ErrorCode::OutOfOrderSequenceNumber);
    assert_eq!(producer.produce(11, 0, "a"), ErrorCode::None);
    producer.end(4, true);
    assert_eq!(producer.produce(11, 1, "late"), ErrorCode::TransactionAbortable);
    assert_eq!(producer.read(), (2, "a".into(), vec![]));
}

#[test]
fn verification_can_be_switched_off_while_the_node_runs() {
    let mut producer = Producer::new(2, &[2]);
    assert_eq!(producer.produce(11, 0, "a"), ErrorCode::TransactionAbortable);
    producer.cluster.commit(vec![MetadataRecord::Config(ConfigRecord {
        resource_type: 4,
        resource_name: "".into(),
        name: "transaction.partition.verification.enable".into(),
        value: Some("false".into()),
    })]);
    assert_eq!(producer.produce(11, 0, "a"), ErrorCode::None);
}

#[test]
fn offsets_join_a_transaction_only_when_their_topic_exists() {
    let mut producer = Producer::new(2, &[2]);
    let request = AddOffsetsToTxnRequest {
        transactional_id: "id".into(),
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        group_id: "g".into(),
    };
    let refused = producer.cluster.call(producer.coordinator, 3, request.clone());
    assert_eq!(first_error(&refused), ErrorCode::CoordinatorLoadInProgress);
    producer.cluster.create_topic("__consumer_offsets", &[1], &[]);
    let accepted = producer.cluster.call(producer.coordinator, 3, request);
    assert_eq!(first_error(&accepted), ErrorCode::None);
}

#[test]
fn batches_wait_for_the_coordinator_in_their_order() {
    for is_aborted_meanwhile in [false, true] {
        let mut producer = Producer::new(2, &[2, 3]);
        producer.cluster.kill(3, false);
        producer.send(12, 0, "a");
        producer.send(12, 1, "b");
        assert_eq!(producer.reply(), None);
        if is_aborted_meanwhile {
            let topics = vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![0] }];
            let markers = vec![WritableTxnMarker {
                producer_id: producer.id,
                producer_epoch: 1,
                topics,
                ..Default::default()
            }];
            let other = producer.cluster.connect(1, 0);
            producer.cluster.call(other, 1, WriteTxnMarkersRequest { markers });
        }
        producer.cluster.start(3);
        producer.cluster.pass(2000);
        let expected = if is_aborted_meanwhile { ErrorCode::InvalidProducerEpoch } else { ErrorCode::None };
        assert_eq!([producer.reply(), producer.reply()], [Some(expected); 2]);
    }
}

#[test]
fn the_next_coordinator_completes_a_decided_transaction() {
    let mut producer = Producer::new(2, &[2, 3]);
    assert_eq!(producer.produce(12, 0, "a"), ErrorCode::None);
    producer.cluster.kill(1, false);
    producer.end(5, true);
    producer.cluster.kill(2, false);
    producer.cluster.start(1);
    assert_eq!(producer.read().0, 0);
    producer.elect_coordinator(3, &[3]);
    assert_eq!(producer.read(), (2, "a".into(), vec![]));
}

#[test]
fn a_transaction_times_out_even_if_the_clock_is_set_back() {
    let mut producer = Producer::new(1, &[2, 3]);
    assert_eq!(producer.produce(12, 0, "a"), ErrorCode::None);
    producer.cluster.now.wall_ms -= 3_600_000;
    producer.elect_coordinator(3, &[2, 3]);
    producer.cluster.pass(55_000);
    assert_eq!(producer.read().0, 0);
    producer.cluster.pass(30_000);
    assert_eq!(producer.read(), (2, "a".into(), vec![0]));
    assert_eq!(producer.produce(12, 1, "late"), ErrorCode::InvalidProducerEpoch);
}

#[test]
fn a_deleted_topic_does_not_block_the_transactional_id() {
    let mut producer = Producer::new(2, &[2]);
    let topic_id = producer.cluster.create_topic("deleted", &[3], &[]);
    assert_eq!(producer.add(&["t", "deleted"]), [0, 0]);
    producer.cluster.commit(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id })]);
    producer.end(4, true);
    assert_eq!(producer.add(&["t"]), [0]);
}

#[test]
fn a_small_fetch_lists_only_its_own_aborted_transactions() {
    let mut producer = Producer::new(1, &[1]);
    for _ in 0..5 {
        assert_eq!(producer.produce(12, 0, &"x".repeat(400_000)), ErrorCode::None);
        producer.end(5, false);
    }
    // The response is limited to 1 MiB, so it ends partway through the third transaction.
    assert_eq!(producer.read().2, [0, 2, 4]);
}

#[test]
fn a_hanging_coordinator_holds_only_a_part_of_the_memory_for_requests() {
    let mut producer = Producer::new(16, &[2, 3]);
    producer.cluster.kill(3, false);
    (0..70).for_each(|sequence| producer.send(12, sequence, &"x".repeat(1_000_000)));
    producer.cluster.start(3);
    producer.cluster.pass(2000);
    let codes: Vec<i16> = std::iter::from_fn(|| producer.reply()).map(ErrorCode::code).collect();
    // One partition has all 64 MiB of the node.
    assert_eq!(codes, [&[0; 68][..], &[19; 2]].concat());
}

#[test]
fn the_unstable_version_of_init_producer_id_must_be_enabled() {
    for is_enabled in [false, true] {
        let settings =
            actor::config::Settings { unstable_api_versions_enable: is_enabled, ..Default::default() };
        let mut cluster = Cluster::with(1, 1, settings, false);
        let client = cluster.connect(1, 0);
        cluster.send(client, 6, InitProducerIdRequest { transactional_id: None, ..Default::default() });
        assert_eq!(cluster.take_reply(client).is_some(), is_enabled);
    }
}

#[test]
fn a_former_mirror_takes_the_transactions_of_an_earlier_producer_after_its_restart() {
    let mut producer = Producer::new(1, &[1]);
    let next_producer_id = mirror_rules::PRODUCER_IDS_MIN;
    let ids = ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id };
    let entry = ConfigRecord {
        resource_type: 4,
        resource_name: mirror_rules::state::RESOURCE.into(),
        name: format!("topic.{}", producer.cluster.topic_id("t")).into(),
        value: Some(format!("stopped m {}", types::Uuid::ZERO).into()),
    };
    producer.cluster.commit(vec![MetadataRecord::ProducerIds(ids), MetadataRecord::Config(entry)]);
    producer.cluster.pass(1000);
    assert_eq!(producer.produce(12, 0, "refused"), ErrorCode::InvalidProducerEpoch);
    producer.end(5, false);
    producer.start();
    assert!(producer.id >= next_producer_id);
    assert_eq!(producer.produce(12, 0, "a"), ErrorCode::None);
    producer.end(5, true);
    assert_eq!(producer.read(), (2, "a".into(), vec![]));
}

const HOLD: Commits = Commits::Hold { token: 7, lease_ms: 100 };
const RELEASE: Commits = Commits::Release { token: 7 };

/// Returns the number of commits that are under way.
fn commits(producer: &mut Producer, node: i32, command: Commits) -> Result<usize, ErrorCode> {
    let backup = producer.cluster.connect(node, 0);
    let Response::ListTransactions(response) = producer.cluster.call(backup, 1, command.encode(0..1)) else {
        panic!()
    };
    if response.error_code == 0 {
        Ok(response.transaction_states.len())
    } else {
        Err(response.error_code.into())
    }
}

/// A producer with a record in an open transaction, and its request to commit.
fn before_commit() -> (Producer, EndTxnRequest) {
    let mut producer = Producer::new(2, &[2, 3]);
    assert_eq!(producer.produce(12, 0, "a"), ErrorCode::None);
    let request = EndTxnRequest {
        transactional_id: "id".into(),
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        committed: true,
    };
    (producer, request)
}

#[test]
fn a_backup_holds_commits_until_its_release_its_lease_or_an_election() {
    for (version, ending) in [(4, "release"), (5, "release"), (5, "lease"), (5, "election")] {
        let (mut producer, request) = before_commit();
        assert_eq!(commits(&mut producer, 3, HOLD), Err(ErrorCode::NotCoordinator));
        assert_eq!(commits(&mut producer, 2, HOLD), Ok(0));
        producer.cluster.send(producer.coordinator, version, request);
        assert!(commits(&mut producer, 2, HOLD).is_err());
        assert!(commits(&mut producer, 2, Commits::Release { token: 8 }).is_err());
        producer.cluster.pass(50);
        assert_eq!(producer.read().0, 0);
        match ending {
            "release" => assert!(commits(&mut producer, 2, RELEASE).is_ok()),
            "lease" => producer.cluster.pass(60),
            _ => producer.elect_coordinator(3, &[2, 3]),
        }
        let error = first_error(&producer.cluster.take_reply(producer.coordinator).unwrap());
        let expected =
            if ending == "election" { (ErrorCode::NotCoordinator, 0) } else { (ErrorCode::None, 2) };
        assert_eq!((error, producer.read().0), expected);
        assert!(commits(&mut producer, 2, RELEASE).is_err());
    }
}

#[test]
fn a_backup_sees_a_commit_from_its_decision_to_its_last_marker() {
    // Node 3 replicates the decision, and node 1 gets the marker.
    for absent in [3, 1] {
        let (mut producer, request) = before_commit();
        producer.cluster.kill(absent, false);
        producer.cluster.send(producer.coordinator, 5, request);
        assert_eq!(commits(&mut producer, 2, HOLD), Ok(1));
        producer.cluster.start(absent);
        producer.cluster.pass(3000);
        assert_eq!(commits(&mut producer, 2, Commits::List), Ok(0));
        assert_eq!(producer.read().0, 2);
    }
}

#[test]
fn a_client_without_an_isolation_level_gets_only_committed_records() {
    for (defaults, expected) in [("safe", &["b", "d"][..]), ("kafka", &["a", "b", "c", "d", "open"])] {
        let mut producer = Producer::new(1, &[1]);
        crate::findings::set(&mut producer.cluster, 4, "", "barnabas.defaults", Some(defaults));
        for (value, commits) in [("a", false), ("b", true), ("c", false), ("d", true)] {
            assert_eq!(producer.produce(12, 0, value), ErrorCode::None);
            producer.end(5, commits);
        }
        assert_eq!(producer.produce(12, 0, "open"), ErrorCode::None);
        let partition = fetch_request::FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
        let topic = fetch_request::FetchTopic {
            topic: "t".into(),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = FetchRequest { topics: vec![topic], ..Default::default() };
        let Response::Fetch(response) = producer.cluster.call(producer.leader, 2, request) else { panic!() };
        let messages = response.responses[0].partitions[0].records.bytes().unwrap();
        let found =
            crate::support::values(&records::legacy::convert_fetched(messages, records::legacy::FIRST_EPOCH));
        assert_eq!(Vec::from_iter(found.iter().map(|(_, value)| value)), expected);
    }
}
