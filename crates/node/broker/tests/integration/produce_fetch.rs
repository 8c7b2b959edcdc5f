//! Produce, Fetch and ListOffsets as encoded frames, with one shard and with three.

mod legacy;
mod sessions;
mod validation;

use actor::config::Limits;
use actor::event::ConnectionId;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::FetchResponse;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::{PartitionProduceResponse, ProduceResponse};
use protocol::messages::*;
use protocol::{ErrorCode, Response};
use types::{ProducerEpoch, ProducerId, Uuid};

use crate::support::{Node, batch, batch_of, values};

pub fn produce_request(topic: &str, acks: i16, data: Vec<(i32, bytes::Bytes)>) -> ProduceRequest {
    let partition_data = data
        .into_iter()
        .map(|(index, records)| PartitionProduceData { index, records: Some(records) })
        .collect();
    ProduceRequest {
        acks,
        timeout_ms: 1000,
        topic_data: vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }],
        ..Default::default()
    }
}

fn produced(response: Response) -> Vec<PartitionProduceResponse> {
    let Response::Produce(ProduceResponse { responses, .. }) = response else { panic!("{response:?}") };
    responses.into_iter().flat_map(|topic| topic.partition_responses).collect()
}

pub fn produce(
    node: &mut Node,
    connection: ConnectionId,
    topic: &str,
    data: Vec<(i32, bytes::Bytes)>,
) -> Vec<(i16, i64)> {
    let answers = produced(node.call(connection, 9, produce_request(topic, -1, data)));
    answers.iter().map(|answer| (answer.error_code, answer.base_offset)).collect()
}

pub fn fetch_request(
    topic: &str,
    id: Uuid,
    partitions: &[(i32, i64)],
    max_wait_ms: i32,
    min_bytes: i32,
) -> FetchRequest {
    let partition = |&(partition, fetch_offset): &(i32, i64)| FetchPartition {
        partition,
        fetch_offset,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    FetchRequest {
        max_wait_ms,
        min_bytes,
        max_bytes: 50 << 20,
        session_epoch: -1,
        topics: vec![FetchTopic {
            topic: topic.into(),
            topic_id: id,
            partitions: partitions.iter().map(partition).collect(),
        }],
        ..Default::default()
    }
}

pub fn fetched(response: Response) -> FetchResponse {
    let Response::Fetch(response) = response else { panic!("{response:?}") };
    response
}

/// Partition, error code, records.
pub type Fetched = (i32, i16, Vec<(i64, String)>);

pub fn fetched_values(response: &FetchResponse) -> Vec<Fetched> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions
        .map(|data| (data.partition_index, data.error_code, values(&data.records.bytes().unwrap())))
        .collect()
}

#[test]
fn produced_records_are_fetched_with_any_number_of_shards() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 5, &[]);
        for home in 0..usize::from(shards) {
            let connection = node.connect(home);
            let data = (0..5).map(|p| (p, batch(&[&format!("{home}-{p}"), "x"]))).collect();
            let offset = home as i64 * 2;
            assert_eq!(produce(&mut node, connection, "t", data), vec![(0, offset); 5]);
        }
        let connection = node.connect(0);
        let wanted: Vec<_> = (0..5).map(|p| (p, 0)).collect();
        let response = fetched(node.call(connection, 12, fetch_request("t", Uuid::ZERO, &wanted, 0, 1)));
        for (partition, error, values) in fetched_values(&response) {
            let first = (0, format!("0-{partition}"));
            assert_eq!(
                (error, values.len(), &values[0]),
                (0, usize::from(shards) * 2, &first),
                "{shards} shards"
            );
        }
        assert_eq!(fetched_values(&response).len(), 5);
    }
}

#[test]
fn errors_are_reported_for_each_partition() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        let id = node.create_topic("t", 2, &[]);
        let connection = node.connect(0);
        let mut broken = batch(&["x"]).to_vec();
        let last = broken.len() - 1;
        broken[last] ^= 1;
        let data = vec![(0, batch(&["a"])), (1, broken.into()), (7, batch(&["b"]))];
        assert_eq!(
            produce(&mut node, connection, "t", data),
            [(0, 0), (ErrorCode::CorruptMessage.code(), -1), (ErrorCode::UnknownTopicOrPartition.code(), -1)]
        );
        assert_eq!(produce(&mut node, connection, "nobody", vec![(0, batch(&["a"]))]), [(3, -1)]);
        assert_eq!(produce(&mut node, connection, "__consumer_offsets", vec![(0, batch(&["a"]))]), [(3, -1)]);
        let answers = produced(node.call(connection, 9, produce_request("t", 2, vec![(0, batch(&["a"]))])));
        assert_eq!(answers[0].error_code, ErrorCode::InvalidRequiredAcks.code());
        // From version 13 on, topics are identified by id only.
        let mut request = produce_request("", -1, vec![(0, batch(&["b"]))]);
        request.topic_data[0].topic_id = id;
        assert_eq!(produced(node.call(connection, 13, request.clone()))[0].base_offset, 1);
        request.topic_data[0].topic_id = Uuid([5; 16]);
        let answers = produced(node.call(connection, 13, request));
        assert_eq!(answers[0].error_code, ErrorCode::UnknownTopicId.code());
    }
}

#[test]
fn acks_0_gets_no_response_and_an_error_closes_the_connection() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    node.send(connection, 9, produce_request("t", 0, vec![(0, batch(&["a"]))]));
    node.run();
    assert_eq!((node.silences, node.take_reply(connection).is_none()), (1, true));
    node.send(connection, 9, produce_request("t", 0, vec![(9, batch(&["a"]))]));
    node.run();
    assert_eq!(node.closed, [connection]);
}

#[test]
fn idempotent_producer_can_repeat_a_batch() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    let mut send = |sequence, values: &[&str]| {
        let records = batch_of(values, ProducerId(4), ProducerEpoch(0), sequence);
        produce(&mut node, connection, "t", vec![(0, records)])[0]
    };
    assert_eq!(send(0, &["a", "b"]), (0, 0));
    assert_eq!(send(2, &["c"]), (0, 2));
    assert_eq!(send(0, &["a", "b"]), (0, 0), "a duplicate gets its old offset");
    assert_eq!(send(5, &["d"]).0, ErrorCode::OutOfOrderSequenceNumber.code());
    assert_eq!(send(3, &["d"]), (0, 3));
}

#[test]
fn batches_behind_a_failed_write_get_the_storage_error() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    let send = |node: &mut Node, sequence| {
        let records = batch_of(&["a"], ProducerId(4), ProducerEpoch(0), sequence);
        ErrorCode::from(produce(node, connection, "t", vec![(0, records)])[0].0)
    };
    assert_eq!(send(&mut node, 0), ErrorCode::None);
    node.files.set_capacity(node.files.used());
    assert_eq!([1, 2].map(|sequence| send(&mut node, sequence)), [ErrorCode::KafkaStorageError; 2]);
    node.files.set_capacity(u64::MAX);
    assert_eq!([1, 2].map(|sequence| send(&mut node, sequence)), [ErrorCode::None; 2]);
    node.pass(2000);
    assert_eq!(send(&mut node, 9), ErrorCode::OutOfOrderSequenceNumber);
}

#[test]
fn waiting_fetch_completes_on_new_records_or_timeout() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 4, &[]);
        let (reader, writer) = (node.connect(0), node.connect(usize::from(shards) - 1));
        let wanted: Vec<_> = (0..4).map(|p| (p, 0)).collect();
        node.send(reader, 12, fetch_request("t", Uuid::ZERO, &wanted, 500, 1));
        node.run();
        assert!(node.take_reply(reader).is_none(), "nothing there yet");
        for partition in [3, 2] {
            node.pass(100);
            produce(&mut node, writer, "t", vec![(partition, batch(&["late"]))]);
            if partition == 3 {
                let response = fetched(node.take_reply(reader).expect("woken"));
                let of_three = fetched_values(&response).into_iter().find(|(p, _, _)| *p == 3).unwrap();
                assert_eq!(of_three.2, [(0, "late".to_owned())], "{shards} shards");
            }
        }
        node.send(reader, 12, fetch_request("t", Uuid::ZERO, &[(0, 0), (1, 0)], 500, 1));
        node.pass(499);
        assert!(node.take_reply(reader).is_none());
        node.pass(1);
        let response = fetched(node.take_reply(reader).expect("time is up"));
        assert_eq!(fetched_values(&response), [(0, 0, vec![]), (1, 0, vec![])]);
    }
}

#[test]
fn fetch_waits_for_min_bytes() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 3, &[]);
        let (reader, writer) = (node.connect(0), node.connect(0));
        node.send(reader, 12, fetch_request("t", Uuid::ZERO, &[(0, 0), (1, 0), (2, 0)], 5000, 200));
        node.run();
        for (partition, done) in [(0, false), (1, false), (2, true)] {
            produce(&mut node, writer, "t", vec![(partition, batch(&["0123456789"]))]);
            assert_eq!(node.take_reply(reader).is_some(), done, "{partition}, {shards} shards");
        }
    }
}

#[test]
fn fetch_does_not_wait_for_min_bytes_if_the_next_batch_does_not_fit() {
    let mut node = Node::new(1);
    node.create_topic("t", 2, &[]);
    let connection = node.connect(0);
    produce(&mut node, connection, "t", vec![(0, batch(&["a"])), (1, batch(&["b"]))]);
    let request =
        FetchRequest { max_bytes: 100, ..fetch_request("t", Uuid::ZERO, &[(0, 0), (1, 0)], 5000, 100) };
    let response = fetched(node.call(connection, 12, request));
    assert_eq!(fetched_values(&response), [(0, 0, vec![(0, "a".to_owned())]), (1, 0, vec![])]);
}

#[test]
fn waiting_fetch_ends_with_its_connection() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 3, &[]);
        let (first, second) = (node.connect(0), node.connect(0));
        for reader in [first, second] {
            let request = fetch_request("t", Uuid::ZERO, &[(0, 0), (1, 0), (2, 0)], 5000, 1);
            node.send(reader, 12, request);
            node.run();
        }
        assert_eq!(node.count_waiting_fetches(), 2);
        node.disconnect(first);
        assert_eq!(node.count_waiting_fetches(), 1, "{shards} shards");
        let writer = node.connect(0);
        produce(&mut node, writer, "t", vec![(0, batch(&["x"]))]);
        assert!(node.take_reply(second).is_some(), "{shards} shards");
    }
}

#[test]
fn fetch_is_answered_at_once_if_too_many_wait() {
    for shards in [1, 3] {
        let mut node = Node::with(shards, &[], Limits { purgatory_rows: 1, ..Limits::default() });
        node.create_topic("t", 3, &[]);
        for is_answered in [false, true] {
            let reader = node.connect(0);
            node.send(reader, 12, fetch_request("t", Uuid::ZERO, &[(0, 0), (1, 0), (2, 0)], 5000, 1));
            node.run();
            assert_eq!(node.take_reply(reader).is_some(), is_answered, "{shards} shards");
        }
    }
}

#[test]
fn fetch_returns_one_batch_even_above_its_limits() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 3, &[]);
        let connection = node.connect(0);
        for partition in 0..3 {
            produce(&mut node, connection, "t", vec![(partition, batch(&["x".repeat(500).as_str()]))]);
        }
        let mut request = fetch_request("t", Uuid::ZERO, &[(0, 0), (1, 0), (2, 0)], 0, 1);
        request.max_bytes = 10;
        let response = fetched(node.call(connection, 12, request.clone()));
        let counts: Vec<_> = fetched_values(&response).iter().map(|(_, _, values)| values.len()).collect();
        assert_eq!(counts.iter().sum::<usize>(), 1, "{shards} shards: {counts:?}");
        request.max_bytes = 1300;
        let response = fetched(node.call(connection, 12, request));
        let counts: Vec<_> = fetched_values(&response).iter().map(|(_, _, values)| values.len()).collect();
        assert_eq!(counts.iter().sum::<usize>(), 2, "{shards} shards: {counts:?}");
    }
}

#[test]
fn a_trickle_in_one_partition_does_not_starve_the_backlog_of_another() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 2, &[]);
        let connection = node.connect(0);
        for partition in [0, 1, 1, 1, 1, 1] {
            produce(&mut node, connection, "t", vec![(partition, batch(&["a"]))]);
        }
        let max_bytes = 4 * batch(&["a"]).len() as i32;
        let request = FetchRequest { max_bytes, ..fetch_request("t", Uuid::ZERO, &[(0, 0), (1, 0)], 0, 1) };
        let response = fetched(node.call(connection, 12, request));
        let counts: Vec<_> = fetched_values(&response).iter().map(|(_, _, values)| values.len()).collect();
        assert_eq!(counts, [1, 3], "{shards} shards");
    }
}

#[test]
fn fetches_out_of_range_or_by_non_replicas_fail() {
    let mut node = Node::new(1);
    let id = node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    produce(&mut node, connection, "t", vec![(0, batch(&["a"]))]);
    for (topic, id, offset, version, error) in [
        ("t", Uuid::ZERO, 5, 12, ErrorCode::OffsetOutOfRange),
        ("t", Uuid::ZERO, -3, 4, ErrorCode::OffsetOutOfRange),
        ("nobody", Uuid::ZERO, 0, 11, ErrorCode::UnknownTopicOrPartition),
        ("", Uuid([8; 16]), 0, 13, ErrorCode::UnknownTopicId),
        ("", id, 1, 18, ErrorCode::None),
    ] {
        let response =
            fetched(node.call(connection, version, fetch_request(topic, id, &[(0, offset)], 0, 1)));
        assert_eq!(fetched_values(&response)[0].1, error.code(), "{topic} {offset} v{version}");
        if error == ErrorCode::OffsetOutOfRange {
            let data = &response.responses[0].partitions[0];
            assert_eq!((data.high_watermark, data.last_stable_offset, data.log_start_offset), (-1, -1, -1));
        }
    }
    // The fetch comes from a broker that is not a replica. If the request includes a leader epoch, the broker may have
    // been made a replica by metadata that the leader has not seen yet.
    for (version, epoch, error) in [
        (8, -1, ErrorCode::NotLeaderOrFollower),
        (12, -1, ErrorCode::NotLeaderOrFollower),
        (12, 0, ErrorCode::UnknownLeaderEpoch),
        (17, 0, ErrorCode::UnknownLeaderEpoch),
    ] {
        for offset in [0, 99] {
            let mut request =
                fetch_request("t", if version > 12 { id } else { Uuid::ZERO }, &[(0, offset)], 0, 1);
            request.topics[0].partitions[0].current_leader_epoch = epoch;
            match version {
                15.. => request.replica_state.replica_id = 7,
                _ => request.replica_id = 7,
            }
            let response = fetched(node.call(connection, version, request));
            assert_eq!(fetched_values(&response)[0].1, error.code(), "v{version} {epoch} {offset}");
        }
    }
}

#[test]
fn fetch_sessions_return_only_changed_partitions() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        let id = node.create_topic("t", 3, &[]);
        let (reader, writer) = (node.connect(0), node.connect(0));
        let mut request = fetch_request("", id, &[(0, 0), (1, 0), (2, 0)], 0, 1);
        request.session_epoch = 0;
        let response = fetched(node.call(reader, 17, request));
        assert_eq!(fetched_values(&response).len(), 3);
        let session_id = response.session_id;
        assert_ne!(session_id, 0);
        produce(&mut node, writer, "t", vec![(1, batch(&["a"]))]);
        let incremental = |epoch| FetchRequest {
            session_id,
            session_epoch: epoch,
            max_bytes: 1 << 20,
            min_bytes: 1,
            ..Default::default()
        };
        let response = fetched(node.call(reader, 17, incremental(1)));
        assert_eq!(fetched_values(&response), [(1, 0, vec![(0, "a".to_owned())])], "{shards} shards");
        let response = fetched(node.call(reader, 17, incremental(1)));
        assert_eq!(response.error_code, ErrorCode::InvalidFetchSessionEpoch.code());
    }
}

#[test]
fn offsets_are_listed_by_special_value_and_by_timestamp() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 2, &[]);
        let connection = node.connect(0);
        produce(&mut node, connection, "t", vec![(0, batch(&["a", "b"]))]);
        produce(&mut node, connection, "t", vec![(0, batch(&["c"]))]);
        for (timestamp, version, error, offset) in [
            (-1, 7, 0, 3),
            (-2, 7, 0, 0),
            (-3, 7, 0, 0),
            (-3, 6, 35, -1),
            (1_700_000_000_000, 1, 0, 0),
            (1_700_000_000_001, 1, 0, -1),
            (-9, 11, 35, -1),
        ] {
            let topics = vec![ListOffsetsTopic {
                name: "t".into(),
                partitions: vec![ListOffsetsPartition {
                    partition_index: 0,
                    timestamp,
                    current_leader_epoch: -1,
                }],
            }];
            let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
            let Response::ListOffsets(response) = node.call(connection, version, request) else { panic!() };
            let answer = &response.topics[0].partitions[0];
            assert_eq!((answer.error_code, answer.offset), (error, offset), "{timestamp} v{version}");
        }
    }
}

#[test]
fn list_offsets_answers_a_repeated_partition_once() {
    let mut node = Node::new(2);
    node.create_topic("t", 2, &[]);
    let connection = node.connect(0);
    let mut errors = |entries: &[&[i32]]| -> Vec<i16> {
        let latest = |&partition_index: &i32| ListOffsetsPartition {
            partition_index,
            timestamp: -1,
            current_leader_epoch: -1,
        };
        let entry = |indexes: &&[i32]| ListOffsetsTopic {
            name: "t".into(),
            partitions: indexes.iter().map(latest).collect(),
        };
        let topics = entries.iter().map(entry).collect();
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let Response::ListOffsets(response) = node.call(connection, 7, request) else { panic!() };
        response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code).collect()
    };
    assert_eq!(errors(&[&[0, 1, 0]]), [0, 0, 42]);
    assert_eq!(errors(&[&[0], &[0]]), [0, 0], "two entries of a topic are answered separately");
}

#[test]
fn flush_messages_1_delays_responses_and_later_requests_share_a_flush() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[("flush.messages", "1")]);
    let connections: Vec<_> = (0..4).map(|_| node.connect(0)).collect();
    node.hold_disk = true;
    for (index, connection) in connections.iter().enumerate() {
        let acks = if index % 2 == 0 { 1 } else { -1 };
        node.send(*connection, 9, produce_request("t", acks, vec![(0, batch(&["a"]))]));
        node.run();
    }
    assert!(connections.iter().all(|connection| node.take_reply(*connection).is_none()));
    assert_eq!(node.held.len(), 1, "one flush at a time");
    let reader = node.connect(0);
    let response = fetched(node.call(reader, 12, fetch_request("t", Uuid::ZERO, &[(0, 0)], 0, 1)));
    assert_eq!(fetched_values(&response), [(0, 0, vec![])], "what is not flushed is not shown");
    node.release_disk();
    let offsets: Vec<_> = connections
        .iter()
        .map(|connection| produced(node.take_reply(*connection).unwrap())[0].base_offset)
        .collect();
    assert_eq!(offsets, [0, 1, 2, 3]);
    assert_eq!(node.flushes, 2, "the three behind the first share one");
}

#[test]
fn records_survive_a_shutdown_and_flushed_ones_a_crash() {
    for crash in [false, true] {
        let mut node = Node::new(3);
        node.create_topic("t", 4, &[("flush.messages", "1")]);
        let connection = node.connect(0);
        for partition in 0..4 {
            produce(&mut node, connection, "t", vec![(partition, batch(&["a", "b"]))]);
        }
        if !crash {
            for shard in 0..3 {
                node.step(shard, actor::event::Event::Shutdown);
            }
            node.run();
            assert_eq!(node.stopped, 3);
        }
        // With two shards instead of three, partitions belong to other shards than before.
        node.restart(2, crash);
        let connection = node.connect(1);
        let wanted: Vec<_> = (0..4).map(|p| (p, 0)).collect();
        let response = fetched(node.call(connection, 12, fetch_request("t", Uuid::ZERO, &wanted, 0, 1)));
        for (partition, error, values) in fetched_values(&response) {
            assert_eq!((error, values.len()), (0, 2), "{partition}, crash {crash}, {:?}", node.log);
        }
    }
}

#[test]
fn pipelined_produce_is_answered_in_order() {
    let mut node = Node::new(3);
    node.create_topic("t", 3, &[]);
    let connection = node.connect(0);
    for n in 0..9 {
        node.send(connection, 9, produce_request("t", -1, vec![(n % 3, batch(&["a"]))]));
    }
    node.run();
    for n in 0..9 {
        let answers = produced(node.take_reply(connection).unwrap());
        assert_eq!((answers[0].index, answers[0].base_offset), (n % 3, i64::from(n / 3)));
    }
}

/// Sets a quota for the client id `test`. A value of 0 removes the quota.
fn set_quota(node: &mut Node, key: &str, value: f64) {
    use protocol::records::metadata::{ClientQuotaRecord, MetadataRecord, client_quota_record};
    let entity = vec![client_quota_record::EntityData {
        entity_type: "client-id".into(),
        entity_name: Some("test".into()),
    }];
    let record = ClientQuotaRecord { entity, key: key.into(), value, remove: value == 0.0 };
    node.commit(vec![MetadataRecord::ClientQuota(record)]);
}

/// Sends a request that must be answered immediately. Returns the response's throttle time, and checks that the
/// connection is muted for exactly that long.
fn throttle_ms(node: &mut Node, connection: ConnectionId, request: impl Into<protocol::Request>) -> u64 {
    let throttle_ms = *node.call(connection, 11, request).throttle_time_ms_mut().unwrap() as u64;
    let muted_until = node.muted_until.remove(&connection).unwrap_or(node.now.monotonic_us);
    assert_eq!(muted_until, node.now.monotonic_us + throttle_ms * 1000);
    throttle_ms
}

#[test]
fn a_quota_holds_for_all_shards_and_follows_changes() {
    let mut node = Node::new(3);
    node.create_topic("t", 1, &[]);
    let connections = [0, 1, 2].map(|shard| node.connect(shard));
    let request = |acks| produce_request("t", acks, vec![(0, batch(&[&"x".repeat(20_000)]))]);
    let seconds = |node: &mut Node| {
        connections.map(|connection| {
            node.pass(5);
            throttle_ms(node, connection, request(-1)) / 1000
        })
    };
    assert_eq!(seconds(&mut node), [0, 0, 0]);
    set_quota(&mut node, "producer_byte_rate", 10_000.0);
    assert_eq!(seconds(&mut node), [1, 3, 5]);
    node.send(connections[0], 11, request(0));
    assert!(node.muted_until.remove(&connections[0]).is_some(), "acks=0 is muted without an answer");
    set_quota(&mut node, "producer_byte_rate", 0.0);
    let ends = connections.map(|connection| node.muted_until.remove(&connection));
    assert_eq!(ends, [Some(node.now.monotonic_us); 3], "the mutes have ended");
    assert_eq!(seconds(&mut node), [0, 0, 0]);
}

#[test]
fn a_consumer_cannot_escape_its_quota_with_new_connections() {
    let mut node = Node::new(1);
    let id = node.create_topic("t", 1, &[]);
    let first = node.connect(0);
    for _ in 0..3 {
        produce(&mut node, first, "t", vec![(0, batch(&[&"x".repeat(50_000)]))]);
    }
    set_quota(&mut node, "consumer_byte_rate", 10_000.0);
    let request = fetch_request("t", id, &[(0, 0)], 0, 1);
    for expected in [(4, 1), (9, 1), (14, 1), (14, 0)] {
        let connection = node.connect(0);
        let response = fetched(node.call(connection, 11, request.clone()));
        assert_eq!((response.throttle_time_ms / 1000, response.responses.len()), expected);
    }
    assert_eq!(throttle_ms(&mut node, first, FetchRequest { replica_id: 2, ..request }), 0, "a follower");
}

#[test]
fn the_request_percentage_throttles_any_request_for_at_most_one_window() {
    let mut node = Node::new(1);
    set_quota(&mut node, "request_percentage", 0.0001);
    let connection = node.connect(0);
    assert_eq!(throttle_ms(&mut node, connection, MetadataRequest::default()), 1000);
}

#[test]
fn a_consumer_with_a_quota_gets_as_many_whole_batches_as_fit_into_one_window() {
    for value_bytes in [100, 3000, 6000] {
        let mut node = Node::new(3);
        let id = node.create_topic("t", 1, &[]);
        let connection = node.connect(0);
        let one = batch(&[&"x".repeat(value_bytes)]);
        for _ in 0..80 {
            produce(&mut node, connection, "t", vec![(0, one.clone())]);
        }
        set_quota(&mut node, "consumer_byte_rate", 10_000.0);
        let response = fetched(node.call(connection, 11, fetch_request("t", id, &[(0, 3)], 500, 50_000)));
        assert_eq!(
            response.responses[0].partitions[0].records.size() as usize,
            10_000 / one.len() * one.len()
        );
    }
}

#[test]
fn only_a_topic_that_trusts_headers_takes_a_batch_that_cannot_be_decompressed() {
    let mut node = Node::new(1);
    node.create_topic("checks", 1, &[]);
    node.create_topic("trusts", 1, &[("barnabas.compression.trust.header", "true")]);
    // Its header says zstd, but its records are plain.
    let mut broken = batch(&["a"]).to_vec();
    broken[22] |= records::Codec::Zstd.id();
    let crc = records::crc32c(&broken[21..]);
    broken[17..21].copy_from_slice(&crc.to_be_bytes());
    let client = node.connect(0);
    assert_ne!(produce(&mut node, client, "checks", vec![(0, broken.clone().into())])[0].0, 0);
    assert_eq!(produce(&mut node, client, "trusts", vec![(0, broken.into())]), [(0, 0)]);
}

/// The sizes and results are those of Kafka 4.4.0. A record has seven bytes besides its value.
#[test]
fn a_compressed_record_may_not_exceed_the_decompressed_limit() {
    use records::{BatchBuilder, BatchOptions, Codec, Compression};
    const LIMIT: &str = "max.decompressed.message.bytes";
    let mut node = Node::with_properties(1, &[(LIMIT, "2000")]);
    node.create_topic("inherits", 1, &[]);
    node.create_topic("own", 1, &[(LIMIT, "1000")]);
    node.create_topic("trusts", 1, &[(LIMIT, "1000"), ("barnabas.compression.trust.header", "true")]);
    node.create_topic("converts", 1, &[(LIMIT, "1000"), ("compression.type", "zstd")]);
    let client = node.connect(0);
    let invalid = protocol::ErrorCode::InvalidRecord.code();
    for (topic, codec, sizes, expected) in [
        ("own", Codec::Gzip, &[993, 993, 993][..], 0),
        ("own", Codec::Gzip, &[1, 994], invalid),
        ("own", Codec::None, &[994], 0),
        ("inherits", Codec::Lz4, &[1993], 0),
        ("inherits", Codec::Lz4, &[1994], invalid),
        ("trusts", Codec::Zstd, &[994], invalid),
        ("converts", Codec::Snappy, &[994], invalid),
        ("converts", Codec::None, &[994], 0),
    ] {
        let compression = Compression::new(codec);
        let mut builder = BatchBuilder::new(BatchOptions { compression, ..Default::default() });
        for size in sizes {
            builder.append(0, None, Some(&vec![0; *size]), &[]).unwrap();
        }
        let results = produce(&mut node, client, topic, vec![(0, builder.build().unwrap())]);
        assert_eq!(results[0].0, expected, "{topic} {codec} {sizes:?}");
    }
}

#[test]
fn a_partition_counts_the_bytes_of_the_response_and_not_those_of_each_read() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        let id = node.create_topic("t", 6, &[]);
        let producer = node.connect(0);
        let consumer = node.connect(0);
        let all = Vec::from_iter((0..6).map(|partition| (partition, 0)));
        // The fetch reads again after each record, and its limit then drops some of what it has read.
        let max_bytes = 20 * batch(&["a"]).len() as i32;
        node.send(consumer, 12, FetchRequest { max_bytes, ..fetch_request("t", id, &all, 500, max_bytes) });
        node.run();
        for _ in 0..4 {
            produce(&mut node, producer, "t", (0..6).map(|partition| (partition, batch(&["a"]))).collect());
        }
        node.pass(500);
        let response = fetched(node.take_reply(consumer).unwrap());
        let sent: u64 = response.responses[0].partitions.iter().map(|one| one.records.size()).sum();
        assert_eq!(node.count_waiting_fetches(), 0);
        assert!(sent > 0);
        assert_eq!(node.partition_bytes_out, sent, "{shards} shards");
    }
}
