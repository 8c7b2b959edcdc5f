//! Tests partition behaviour beyond plain produce and fetch: leadership, failed disks, retention, LogAppendTime,
//! epochs, shutdowns.

use actor::event::{ActorId, ConnectionId, Effect, Event, ShardId};
use actor::message::Message;
use bytes::Bytes;
use platform::FileSystem;
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::*;
use protocol::records::metadata::{MetadataRecord, PartitionChangeRecord};
use protocol::{ErrorCode, Response};
use types::{ProducerEpoch, ProducerId};

use crate::support::{Node, batch, batch_of, values};

pub fn produce_request(topic: &str, partition: i32, records: Bytes, acks: i16) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: partition, records: Some(records) }];
    ProduceRequest {
        acks,
        timeout_ms: 1000,
        topic_data: vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }],
        ..Default::default()
    }
}

fn produced(response: Option<Response>) -> PartitionProduceResponse {
    let Some(Response::Produce(mut response)) = response else { panic!("{response:?}") };
    response.responses.remove(0).partition_responses.remove(0)
}

fn produce(
    node: &mut Node,
    connection: ConnectionId,
    topic: &str,
    partition: i32,
) -> PartitionProduceResponse {
    produced(Some(node.call(connection, 10, produce_request(topic, partition, batch(&["a", "b"]), -1))))
}

fn fetch(
    node: &mut Node,
    connection: ConnectionId,
    topic: &str,
    offset: i64,
) -> (i16, i64, Vec<(i64, String)>) {
    let request = FetchRequest {
        max_bytes: 1 << 20,
        session_epoch: -1,
        topics: vec![fetch_request::FetchTopic {
            topic: topic.into(),
            partitions: vec![fetch_request::FetchPartition {
                fetch_offset: offset,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    };
    let Response::Fetch(response) = node.call(connection, 12, request) else { panic!() };
    let data = &response.responses[0].partitions[0];
    (data.error_code, data.log_start_offset, values(&data.records.bytes().unwrap()))
}

#[test]
fn former_leader_returns_an_error_and_the_new_leader() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        let topic_id = node.create_topic("t", 1, &[("flush.messages", "1")]);
        let (connection, waiting) = (node.connect(0), node.connect(usize::from(shards) - 1));
        assert_eq!(produce(&mut node, connection, "t", 0).error_code, 0);
        node.hold_disk = true;
        node.send(waiting, 9, produce_request("t", 0, batch(&["c"]), -1));
        node.run();
        node.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id,
            partition_id: 0,
            leader: -1,
            ..Default::default()
        })]);
        let answer = produced(node.take_reply(waiting));
        assert_eq!(answer.error_code, ErrorCode::NotLeaderOrFollower.code(), "{shards} shards");
        let answer = produce(&mut node, connection, "t", 0);
        assert_eq!(answer.error_code, ErrorCode::NotLeaderOrFollower.code());
        assert_eq!(fetch(&mut node, connection, "t", 0).0, ErrorCode::NotLeaderOrFollower.code());
    }
}

#[test]
fn failed_log_directory_takes_its_partitions_offline() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 3, &[]);
        node.create_topic("synced", 3, &[("flush.messages", "1")]);
        let connection = node.connect(0);
        node.hold_disk = true;
        node.send(connection, 9, produce_request("synced", 0, batch(&["a"]), 1));
        node.run();
        let (shard, flush) = node.held.remove(0);
        let Effect::Flush { token, directory, .. } = flush else { panic!() };
        node.fatal_allowed = true;
        let result = Err(actor::event::DiskFailure {
            directory,
            reason: "it broke".into(),
            is_out_of_resources: false,
        });
        node.step(shard, Event::DiskDone { token, result });
        node.run();
        let error = ErrorCode::KafkaStorageError.code();
        assert_eq!(produced(node.take_reply(connection)).error_code, error, "{shards} shards");
        for partition in 0..3 {
            assert_eq!(produce(&mut node, connection, "t", partition).error_code, error, "{partition}");
        }
        assert_eq!(fetch(&mut node, connection, "t", 0).0, error);
        assert!(node.log.iter().any(|line| line.contains("it broke")), "{:?}", node.log);
        assert_eq!(node.fatal, ["the only log directory has failed"], "reported once");
    }
}

#[test]
fn consumers_get_an_error_for_offsets_deleted_by_retention() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[("retention.bytes", "2000"), ("internal.segment.bytes", "1000")]);
    let connection = node.connect(0);
    let value = "x".repeat(400);
    for _ in 0..10 {
        let request = produce_request("t", 0, batch(&[&value]), -1);
        assert_eq!(produced(Some(node.call(connection, 9, request))).error_code, 0);
    }
    assert_eq!(fetch(&mut node, connection, "t", 0).2.len(), 2, "one segment at a time");
    node.pass(301_000);
    let (error, start, _) = fetch(&mut node, connection, "t", 0);
    assert_eq!((error, start), (ErrorCode::OffsetOutOfRange.code(), -1));
    let earliest = list_offsets_request::ListOffsetsPartition {
        current_leader_epoch: -1,
        timestamp: -2,
        ..Default::default()
    };
    let topics =
        vec![list_offsets_request::ListOffsetsTopic { name: "t".into(), partitions: vec![earliest] }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let Response::ListOffsets(response) = node.call(connection, 7, request) else { panic!() };
    let start = response.topics[0].partitions[0].offset;
    assert!(start > 0, "{start}");
    node.pass(1_000);
    let deleted = format!("deleted {start} offsets in 1 partition: t-0 (0 to {})", start - 1);
    assert_eq!(node.activity, [format!("retention by size (retention.bytes=2000) {deleted}")]);
    let (error, _, records) = fetch(&mut node, connection, "t", start);
    assert_eq!((error, records[0].0), (0, start));
}

#[test]
fn produce_returns_the_log_append_time() {
    let mut node = Node::new(1);
    node.create_topic("created", 1, &[]);
    node.create_topic("appended", 1, &[("message.timestamp.type", "LogAppendTime")]);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "created", 0).log_append_time_ms, -1);
    assert_eq!(produce(&mut node, connection, "appended", 0).log_append_time_ms, node.now.wall_ms);
}

#[test]
fn invalid_records_are_listed_in_the_response() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[("message.timestamp.before.max.ms", "1")]);
    let connection = node.connect(0);
    node.now.wall_ms += 10;
    let answer = produce(&mut node, connection, "t", 0);
    assert_eq!(answer.error_code, ErrorCode::InvalidTimestamp.code());
    let places: Vec<_> = answer.record_errors.iter().map(|error| error.batch_index).collect();
    assert_eq!(places, [0, 1]);
    assert!(answer.error_message.is_some());
}

#[test]
fn leader_epochs_end_at_the_start_of_the_next_one() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        let topic_id = node.create_topic("t", 1, &[]);
        let connection = node.connect(0);
        produce(&mut node, connection, "t", 0);
        // Electing the same leader again starts a new epoch.
        let change = PartitionChangeRecord { topic_id, partition_id: 0, leader: 1, ..Default::default() };
        node.commit(vec![MetadataRecord::PartitionChange(change)]);
        produce(&mut node, connection, "t", 0);
        for (current, wanted, expected) in [
            (-1, 0, (0, 0, 2)),
            (1, 1, (0, 1, 4)),
            (-1, 7, (0, -1, -1)),
            (0, 0, (ErrorCode::FencedLeaderEpoch.code(), -1, -1)),
            (2, 0, (ErrorCode::UnknownLeaderEpoch.code(), -1, -1)),
        ] {
            let partitions = vec![OffsetForLeaderPartition {
                partition: 0,
                current_leader_epoch: current,
                leader_epoch: wanted,
            }];
            let request = OffsetForLeaderEpochRequest {
                replica_id: -1,
                topics: vec![OffsetForLeaderTopic { topic: "t".into(), partitions }],
            };
            let Response::OffsetForLeaderEpoch(response) = node.call(connection, 4, request) else {
                panic!()
            };
            let answer = &response.topics[0].partitions[0];
            assert_eq!(
                (answer.error_code, answer.leader_epoch, answer.end_offset),
                expected,
                "{current} {wanted}"
            );
        }
    }
}

#[test]
fn producers_are_described() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 2, &[]);
        let connection = node.connect(0);
        let records = batch_of(&["a", "b", "c"], ProducerId(8), ProducerEpoch(2), 0);
        node.call(connection, 9, produce_request("t", 1, records, -1));
        let topics = vec![describe_producers_request::TopicRequest {
            name: "t".into(),
            partition_indexes: vec![0, 1, 2],
        }];
        let Response::DescribeProducers(response) =
            node.call(connection, 0, DescribeProducersRequest { topics })
        else {
            panic!()
        };
        let described: Vec<_> = response.topics[0]
            .partitions
            .iter()
            .map(|one| {
                (one.partition_index, one.error_code, one.active_producers.first().map(|p| p.last_sequence))
            })
            .collect();
        assert_eq!(described, [(0, 0, None), (1, 0, Some(2)), (2, 3, None)], "{shards} shards");
    }
}

#[test]
fn describe_topic_partitions_continues_at_its_cursor() {
    let mut node = Node::new(1);
    node.create_topic("a", 3, &[]);
    node.create_topic("b", 2, &[]);
    let connection = node.connect(0);
    let mut cursor = None;
    let mut seen = Vec::new();
    for _ in 0..3 {
        let request = DescribeTopicPartitionsRequest {
            topics: Vec::new(),
            response_partition_limit: 2,
            cursor: cursor.take(),
        };
        let Response::DescribeTopicPartitions(response) = node.call(connection, 0, request) else { panic!() };
        for topic in &response.topics {
            let name = topic.name.clone().unwrap_or_default().to_string();
            seen.extend(topic.partitions.iter().map(|partition| (name.clone(), partition.partition_index)));
        }
        cursor = response.next_cursor.map(|next| describe_topic_partitions_request::Cursor {
            topic_name: next.topic_name,
            partition_index: next.partition_index,
        });
    }
    let expected = [("a", 0), ("a", 1), ("a", 2), ("b", 0), ("b", 1)];
    assert_eq!(seen, expected.map(|(name, index)| (name.to_owned(), index)));
    assert_eq!(cursor, None);
}

#[test]
fn describe_topic_partitions_refuses_invalid_cursors() {
    let mut node = Node::new(1);
    node.create_topic("a", 3, &[]);
    node.create_topic("b", 2, &[]);
    let connection = node.connect(0);
    let invalid = ErrorCode::InvalidRequest.code();
    let cases: [(&[&str], _, &[_]); 6] = [
        (&["a", "b"], ("b", 1), &[("b", 0, 1)]),
        (&["a", "b"], ("b", -1), &[("a", invalid, 0), ("b", invalid, 0)]),
        (&["b"], ("a", 0), &[("b", invalid, 0)]),
        (&["a", "b"], ("c", 0), &[("a", invalid, 0), ("b", invalid, 0)]),
        (&[], ("aa", 0), &[("b", 0, 2)]),
        (&[], ("a", -1), &[]),
    ];
    for (names, (cursor, partition_index), expected) in cases {
        let topic = |name: &&str| describe_topic_partitions_request::TopicRequest { name: (*name).into() };
        let request = DescribeTopicPartitionsRequest {
            topics: names.iter().map(topic).collect(),
            response_partition_limit: 100,
            cursor: Some(describe_topic_partitions_request::Cursor {
                topic_name: cursor.into(),
                partition_index,
            }),
        };
        let Response::DescribeTopicPartitions(response) = node.call(connection, 0, request) else { panic!() };
        let topics = response.topics.iter();
        let found: Vec<_> = topics
            .map(|topic| (topic.name.as_deref().unwrap(), topic.error_code, topic.partitions.len()))
            .collect();
        assert_eq!(found, expected, "{names:?} from {cursor}-{partition_index}");
    }
}

#[test]
fn clean_shutdown_closes_connections_and_needs_no_recovery() {
    // With few logs, each is synced on its own. With many, the directory is synced as a whole.
    for partitions in [6, 90] {
        let mut node = Node::new(3);
        node.create_topic("t", partitions, &[]);
        let connection = node.connect(1);
        for partition in 0..partitions {
            produce(&mut node, connection, "t", partition);
        }
        for shard in 0..3 {
            node.step(shard, Event::Shutdown);
        }
        node.run();
        assert_eq!((node.stopped, node.closed.contains(&connection)), (3, true));
        // A power failure right after a clean shutdown loses nothing.
        node.restart(1, true);
        let connection = node.connect(0);
        for partition in 0..partitions {
            assert_eq!(produce(&mut node, connection, "t", partition).base_offset, 2, "{:?}", node.log);
        }
        assert!(node.log.iter().all(|line| !line.contains("recovery")), "{:?}", node.log);
    }
}

#[test]
fn logs_of_unknown_topics_are_renamed() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    produce(&mut node, connection, "t", 0);
    node.forget_metadata();
    node.restart(1, false);
    assert!(node.log.iter().any(|line| line.contains("t-0") && line.contains("-stray")), "{:?}", node.log);
}

#[test]
fn shards_are_send() {
    fn is_send<T: Send>() {}
    is_send::<broker::Shard>();
    is_send::<Message>();
    is_send::<Effect>();
    let _ = ActorId::Shard(ShardId(0));
}

#[test]
fn shutdown_waits_for_pending_checkpoints_and_writes_final_ones() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 6, &[]);
        let connection = node.connect(0);
        (0..6).for_each(|partition| assert_eq!(produce(&mut node, connection, "t", partition).error_code, 0));
        node.hold_disk = true;
        (0..2).for_each(|_| node.pass(61_000));
        assert!(!node.held.is_empty());
        // Shut the shards down one at a time, with a long delay between them.
        for shard in 0..usize::from(shards) {
            node.step(shard, Event::Shutdown);
            node.pass(61_000);
        }
        assert!(node.stopped < usize::from(shards));
        node.release_disk();
        assert_eq!(node.stopped, usize::from(shards), "{:?}", node.log);
        node.restart(1, true);
        let connection = node.connect(0);
        for partition in 0..6 {
            assert_eq!(produce(&mut node, connection, "t", partition).base_offset, 2, "{:?}", node.log);
        }
    }
}

#[test]
fn changes_during_a_shutdown_leave_no_unsynced_logs() {
    let mut node = Node::new(1);
    node.files.sync_directory("/".as_ref()).unwrap();
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    produce(&mut node, connection, "t", 0);
    node.hold_disk = true;
    (0..2).for_each(|_| node.pass(61_000));
    node.step(0, Event::Shutdown);
    assert_eq!(node.stopped, 0);
    node.create_topic("later", 1, &[("flush.messages", "1")]);
    node.release_disk();
    assert_eq!(node.stopped, 1);
    node.restart(1, false);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "later", 0).base_offset, 0, "{:?}", node.log);
    node.files.crash_keeping_nothing();
    node.restart(1, false);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "later", 0).base_offset, 2, "{:?}", node.log);
}

#[test]
fn recreated_topic_inherits_no_checkpoints() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        let topic_id = node.create_topic("t", 1, &[]);
        let connection = node.connect(0);
        (0..2).for_each(|_| assert_eq!(produce(&mut node, connection, "t", 0).error_code, 0));
        let request = DeleteRecordsRequest {
            topics: vec![delete_records_request::DeleteRecordsTopic {
                name: "t".into(),
                partitions: vec![delete_records_request::DeleteRecordsPartition {
                    partition_index: 0,
                    offset: 3,
                }],
            }],
            timeout_ms: 1000,
        };
        node.call(connection, 2, request);
        node.pass(61_000);
        node.pass(61_000);
        node.delete_topic(topic_id);
        node.create_topic("t", 1, &[]);
        assert_eq!(produce(&mut node, connection, "t", 0).base_offset, 0);
        node.restart(shards, false);
        let connection = node.connect(0);
        assert_eq!(fetch(&mut node, connection, "t", 0).2.len(), 2);
    }
}

#[test]
fn topic_recreated_before_a_crash_does_not_find_old_records() {
    let mut node = Node::new(1);
    let topic_id = node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    produce(&mut node, connection, "t", 0);
    // The deletion is committed, but the shard crashes before it has applied the deletion.
    node.shards.clear();
    node.delete_topic(topic_id);
    node.create_topic("t", 1, &[]);
    node.restart(1, false);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "t", 0).base_offset, 0);
    node.restart(1, false);
    let connection = node.connect(0);
    assert_eq!(fetch(&mut node, connection, "t", 0).2.len(), 2);
}

/// A broker that finds no controller is stopped before it has opened a log. The checkpoint files stay as they
/// are, and logs that were not recovered do not count as cleanly closed.
#[test]
fn shutdown_before_the_first_image_keeps_the_checkpoints() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 4, &[]);
        let connection = node.connect(0);
        (0..4).for_each(|partition| drop(produce(&mut node, connection, "t", partition)));
        node.stop();
        let files = ["recovery-point-offset-checkpoint", "replication-offset-checkpoint"];
        let content = |node: &Node, file: &str| {
            let bytes = node.files.read(format!("/data/{file}").as_ref()).unwrap_or_default();
            String::from_utf8(bytes).unwrap()
        };
        let said = files.map(|file| content(&node, file));
        assert!(said.iter().all(|text| text.contains("t 3 2\n")), "{said:?}");

        let clean = content(&node, ".kafka_cleanshutdown");
        node.start_and_stop(shards);
        assert_eq!(files.map(|file| content(&node, file)), said);
        assert_eq!(content(&node, ".kafka_cleanshutdown"), clean);

        node.restart(shards, false);
        node.files.kill();
        node.start_and_stop(shards);
        assert_eq!(files.map(|file| content(&node, file)), said);
        assert_eq!(content(&node, ".kafka_cleanshutdown"), "", "the logs were not looked through");
    }
}

/// The recovery point checkpoint must be rewritten, because without it, startup after a crash could not tell which
/// records were lost.
#[test]
fn recovery_points_lost_after_a_clean_shutdown_are_written_at_the_start() {
    for shards in [1, 3] {
        let mut node = Node::new(shards);
        node.create_topic("t", 4, &[]);
        let connection = node.connect(0);
        (0..4).for_each(|partition| drop(produce(&mut node, connection, "t", partition)));
        node.stop();
        let path = "/data/recovery-point-offset-checkpoint".as_ref();
        node.files.remove_file(path).unwrap();
        node.restart(shards, false);
        let text = String::from_utf8(node.files.read(path).unwrap()).unwrap();
        assert!((0..4).all(|partition| text.contains(&format!("t {partition} 2\n"))), "{text:?}");
    }
}

#[test]
fn a_log_that_ends_before_its_checkpointed_recovery_point_waits_for_a_new_checkpoint() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let checkpoint = std::path::Path::new("/data").join(storage::RECOVERY_POINT);
    node.files.write_atomically(&checkpoint, b"0\n1\nt 0 100\n").unwrap();
    node.hold_disk = true;
    node.restart(1, false);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "t", 0).error_code, ErrorCode::NotLeaderOrFollower.code());
    node.release_disk();
    assert_eq!(produce(&mut node, connection, "t", 0).error_code, 0);
}

#[test]
fn a_log_that_opens_late_waits_for_its_lowered_recovery_point_too() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "t", 0).error_code, 0);
    let checkpoint = std::path::Path::new("/data").join(storage::RECOVERY_POINT);
    node.files.write_atomically(&checkpoint, b"0\n1\nt 0 100\n").unwrap();
    node.hold_disk = true;
    node.restart_and_then(1, false, |node| node.files.set_open_files_max(0));
    node.files.set_open_files_max(usize::MAX);
    node.release_disk();
    node.hold_disk = true;
    node.pass(10_000);
    let connection = node.connect(0);
    assert_eq!(produce(&mut node, connection, "t", 0).error_code, ErrorCode::NotLeaderOrFollower.code());
    node.release_disk();
    assert_eq!(produce(&mut node, connection, "t", 0).error_code, 0);
}

#[test]
fn a_shutdown_syncs_the_volume_only_if_the_file_system_can() {
    for is_remote in [false, true] {
        let mut node = Node::new(1);
        node.files.set_remote(is_remote);
        node.files.sync_everything("/".as_ref()).unwrap();
        node.create_topic("t", 40, &[]);
        let connection = node.connect(0);
        for partition in 0..40 {
            produce(&mut node, connection, "t", partition);
        }
        node.stop();
        assert_eq!(node.files.sync_everything_calls(), 1 + u64::from(!is_remote));
        for partition in 0..40 {
            let segment = format!("{}/t-{partition}/{:020}.log", crate::support::DIRECTORY, 0);
            assert!(node.files.durable_size(segment.as_ref()) > Some(0));
        }
    }
}

#[test]
fn a_failed_read_is_logged_with_its_cause() {
    let by_fetch: fn(&mut Node, ConnectionId) -> i16 = |node, connection| fetch(node, connection, "t", 1).0;
    let by_time: fn(&mut Node, ConnectionId) -> i16 = |node, connection| {
        let partitions =
            vec![list_offsets_request::ListOffsetsPartition { timestamp: 0, ..Default::default() }];
        let topics = vec![list_offsets_request::ListOffsetsTopic { name: "t".into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let Response::ListOffsets(response) = node.call(connection, 7, request) else { panic!() };
        response.topics[0].partitions[0].error_code
    };
    for read in [by_fetch, by_time] {
        let mut node = Node::new(1);
        node.create_topic("t", 1, &[("internal.segment.bytes", "100"), ("retention.ms", "-1")]);
        let connection = node.connect(0);
        for _ in 0..2 {
            produce(&mut node, connection, "t", 0);
        }
        node.stop();
        node.restart(1, false);
        let connection = node.connect(0);
        node.files.break_path(format!("{}/t-0/{:020}.log", crate::support::DIRECTORY, 0).as_ref());
        for _ in 0..3 {
            assert_eq!(read(&mut node, connection), ErrorCode::KafkaStorageError.code());
        }
        node.files.heal();
        (0..3).for_each(|_| node.pass(10_000));
        let lines = node.log.iter().filter(|line| line.starts_with("t-0: ") && line.contains("Input/output"));
        assert_eq!(lines.count(), 1, "{:?}", node.log);
        assert_eq!(read(&mut node, connection), 0);
    }
}
