//! Replication between the shards of several nodes: acks=all, truncation after a change of leader, the
//! in-sync set, and fencing by epoch.

use std::path::PathBuf;

use actor::config::Settings;
use actor::event::ConnectionId;
use bytes::Bytes;
use platform::FileSystem;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::*;
use protocol::records::metadata::{MetadataRecord, PartitionChangeRecord};
use protocol::{ErrorCode, Response};
use types::Uuid;

use crate::cluster::{self, Cluster};
use crate::support::{batch, values};

pub fn produce_request(records: Bytes, acks: i16, timeout_ms: i32) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(records) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    ProduceRequest { acks, timeout_ms, topic_data, ..Default::default() }
}

pub fn produced(response: Option<Response>) -> PartitionProduceResponse {
    let Some(Response::Produce(mut response)) = response else { panic!("{response:?}") };
    response.responses.remove(0).partition_responses.remove(0)
}

pub fn produce(
    cluster: &mut Cluster,
    connection: ConnectionId,
    text: &[&str],
    acks: i16,
) -> (ErrorCode, i64) {
    let answer = produced(Some(cluster.call(connection, 10, produce_request(batch(text), acks, 30_000))));
    (ErrorCode::from(answer.error_code), answer.base_offset)
}

/// Fetches with a version that may read from followers. Returns the error, the high watermark and the
/// records.
pub fn fetch(
    cluster: &mut Cluster,
    connection: ConnectionId,
    offset: i64,
    epoch: i32,
) -> (ErrorCode, i64, Vec<(i64, String)>) {
    let Response::Fetch(response) = cluster.call(connection, 12, fetch_request(offset, epoch)) else {
        panic!()
    };
    let data = &response.responses[0].partitions[0];
    let error = ErrorCode::from(data.error_code);
    (error, data.high_watermark, values(&data.records.bytes().unwrap_or_default()))
}

pub fn fetch_request(offset: i64, epoch: i32) -> FetchRequest {
    FetchRequest {
        max_bytes: 1 << 20,
        session_epoch: -1,
        topics: vec![fetch_request::FetchTopic {
            topic: "t".into(),
            partitions: vec![fetch_request::FetchPartition {
                fetch_offset: offset,
                current_leader_epoch: epoch,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    }
}

pub fn texts(records: Vec<(i64, String)>) -> String {
    records.into_iter().map(|(_, text)| text).collect::<Vec<_>>().join(" ")
}

fn latest(cluster: &mut Cluster, connection: ConnectionId) -> (ErrorCode, i64) {
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![list_offsets_request::ListOffsetsTopic {
            name: "t".into(),
            partitions: vec![list_offsets_request::ListOffsetsPartition {
                timestamp: -1,
                ..Default::default()
            }],
        }],
        ..Default::default()
    };
    let Response::ListOffsets(response) = cluster.call(connection, 7, request) else { panic!() };
    let answer = &response.topics[0].partitions[0];
    (ErrorCode::from(answer.error_code), answer.offset)
}

#[test]
fn acks_all_waits_for_every_in_sync_replica() {
    for shards in [1, 3] {
        for (configs, name) in [(&[][..], "page cache"), (&[("flush.messages", "1")], "flushed")] {
            let mut cluster = Cluster::new(3, shards);
            cluster.create_topic("t", &[1, 2, 3], configs);
            let client = cluster.connect(1, 0);
            assert_eq!(produce(&mut cluster, client, &["a", "b"], -1), (ErrorCode::None, 0), "{name}");
            assert_eq!(fetch(&mut cluster, client, 0, -1).1, 2, "{shards} shards, {name}");
            cluster.pass(600);
            for node in [2, 3] {
                let reader = cluster.connect(node, 0);
                let (error, high_watermark, records) = fetch(&mut cluster, reader, 0, -1);
                assert_eq!((error, high_watermark), (ErrorCode::None, 2), "node {node}, {name}");
                assert_eq!(texts(records), "a b");
            }
        }
    }
}

#[test]
fn acks_all_waits_until_a_dead_replica_leaves_the_isr() {
    for shards in [1, 3] {
        let mut cluster = Cluster::new(3, shards);
        let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
        let client = cluster.connect(1, 0);
        cluster.pass(1000);
        cluster.kill(3, false);
        cluster.send(client, 10, produce_request(batch(&["a"]), -1, 100_000));
        cluster.pass(20_000);
        assert!(cluster.take_reply(client).is_none(), "node 3 may only be slow");
        assert_eq!(cluster.in_sync(topic), [1, 2, 3]);
        cluster.pass(30_000);
        assert_eq!(produced(cluster.take_reply(client)).error_code, 0, "{shards} shards");
        assert_eq!(cluster.in_sync(topic), [1, 2]);
        // Node 3 returns, catches up and is in sync again.
        cluster.start(3);
        cluster.pass(2000);
        assert_eq!(cluster.in_sync(topic), [1, 2, 3]);
        let reader = cluster.connect(3, 0);
        assert_eq!(texts(fetch(&mut cluster, reader, 0, -1).2), "a");
    }
}

/// If waiting Produce requests held on to their frames, they could use up all request memory and block the very
/// follower fetches that they are waiting for.
#[test]
fn waiting_produce_request_does_not_keep_its_frame() {
    for (shards, version) in [(1, 10), (1, 13), (3, 10)] {
        let mut cluster = Cluster::new(2, shards);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        let client = cluster.connect(1, 0);
        cluster.pass(1000);
        cluster.kill(2, false);
        let mut request = produce_request(batch(&["a"]), -1, 100_000);
        if version >= 13 {
            request.topic_data[0].topic_id = topic;
        }
        let frame = cluster.send(client, version, request);
        assert!(frame.is_unique(), "{shards} shards, version {version}");
        assert!(cluster.take_reply(client).is_none());
        cluster.pass(50_000);
        let Some(Response::Produce(answer)) = cluster.take_reply(client) else { panic!("no answer") };
        assert_eq!(answer.responses[0].name, if version >= 13 { "" } else { "t" });
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    }
}

#[test]
fn fenced_broker_does_not_join_the_isr() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    cluster.fence(2, true);
    cluster.elect(topic, 1, &[1]);
    cluster.pass(2000);
    assert_eq!(cluster.in_sync(topic), [1]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
    cluster.fence(2, false);
    cluster.pass(1000);
    assert_eq!(cluster.in_sync(topic), [1, 2]);
}

#[test]
fn min_insync_replicas_is_checked_before_and_after_the_append() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[("min.insync.replicas", "2")]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
    cluster.kill(2, false);
    // This record is appended while two replicas are in sync. The in-sync set then shrinks below the minimum, so the
    // record stays uncommitted.
    cluster.send(client, 10, produce_request(batch(&["b"]), -1, 100_000));
    cluster.elect(topic, 1, &[1]);
    cluster.pass(100);
    let other = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, other, &["c"], -1).0, ErrorCode::NotEnoughReplicas);
    assert_eq!(produce(&mut cluster, other, &["d"], 1), (ErrorCode::None, 2));
    let (_, high_watermark, records) = fetch(&mut cluster, other, 0, -1);
    assert_eq!(
        (high_watermark, texts(records).as_str()),
        (1, "a"),
        "the mark does not move below the minimum"
    );
    cluster.start(2);
    cluster.pass(2000);
    assert_eq!(produced(cluster.take_reply(client)).error_code, 0);
    assert_eq!(cluster.in_sync(topic), [1, 2]);
    assert_eq!(texts(fetch(&mut cluster, other, 0, -1).2), "a b d");
}

#[test]
fn returning_leader_truncates_by_epoch() {
    for shards in [1, 2] {
        let mut cluster = Cluster::new(3, shards);
        let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, &["a", "b"], -1), (ErrorCode::None, 0));
        cluster.pass(600);
        cluster.kill(2, false);
        cluster.kill(3, false);
        // Only the leader has these records, because they are produced with acks=1.
        assert_eq!(produce(&mut cluster, client, &["x", "y"], 1), (ErrorCode::None, 2));
        cluster.kill(1, false);
        cluster.start(2);
        cluster.start(3);
        cluster.elect(topic, 2, &[2, 3]);
        cluster.pass(1000);
        let client = cluster.connect(2, 0);
        assert_eq!(produce(&mut cluster, client, &["c"], -1), (ErrorCode::None, 2), "{shards} shards");
        cluster.start(1);
        cluster.pass(2000);
        assert_eq!(cluster.in_sync(topic), [1, 2, 3], "{:?}", cluster.log);
        let reader = cluster.connect(1, 0);
        assert_eq!(texts(fetch(&mut cluster, reader, 0, -1).2), "a b c");
        assert!(cluster.log.iter().any(|(node, line)| *node == 1 && line.contains("truncated from 4 to 2")));
        // The truncated replica becomes the leader again.
        cluster.elect(topic, 1, &[1, 2, 3]);
        cluster.pass(1000);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, &["d"], -1), (ErrorCode::None, 3));
        let reader = cluster.connect(3, 0);
        cluster.pass(600);
        assert_eq!(texts(fetch(&mut cluster, reader, 0, -1).2), "a b c d");
    }
}

#[test]
fn logs_are_not_truncated_to_the_high_watermark() {
    // The new leader's high watermark is behind what its predecessor acknowledged.
    let mut cluster = Cluster::new(3, 1);
    let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a", "b"], -1), (ErrorCode::None, 0));
    cluster.kill(1, false);
    cluster.elect(topic, 2, &[2, 3]);
    let client = cluster.connect(2, 0);
    cluster.pass(600);
    let (_, high_watermark, records) = fetch(&mut cluster, client, 0, -1);
    assert_eq!((high_watermark, texts(records).as_str()), (2, "a b"));
}

#[test]
fn new_leader_does_not_return_the_latest_offset_before_it_is_known() {
    let mut cluster = Cluster::new(3, 1);
    let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a", "b"], -1), (ErrorCode::None, 0));
    cluster.kill(1, false);
    cluster.kill(3, false);
    cluster.elect(topic, 2, &[2, 3]);
    let client = cluster.connect(2, 0);
    assert_eq!(latest(&mut cluster, client).0, ErrorCode::OffsetNotAvailable);
    cluster.start(3);
    cluster.pass(1000);
    assert_eq!(latest(&mut cluster, client), (ErrorCode::None, 2));
}

#[test]
fn requests_with_a_wrong_leader_epoch_are_refused() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let (one, two) = (cluster.connect(1, 0), cluster.connect(2, 0));
    for (epoch, expected) in [(-1, ErrorCode::None), (0, ErrorCode::None), (1, ErrorCode::UnknownLeaderEpoch)]
    {
        assert_eq!(fetch(&mut cluster, one, 0, epoch).0, expected, "{epoch}");
        assert_eq!(fetch(&mut cluster, two, 0, epoch).0, expected, "of the follower, {epoch}");
    }
    cluster.elect(topic, 2, &[2, 1]);
    for (epoch, expected) in [(0, ErrorCode::FencedLeaderEpoch), (1, ErrorCode::None)] {
        assert_eq!(fetch(&mut cluster, two, 0, epoch).0, expected, "{epoch}");
        assert_eq!(fetch(&mut cluster, one, 0, epoch).0, expected, "of the follower, {epoch}");
    }
    assert_eq!(produce(&mut cluster, one, &["a"], -1).0, ErrorCode::NotLeaderOrFollower);
    // Version 10 of Fetch cannot read from followers.
    let Response::Fetch(response) = cluster.call(one, 10, fetch_request(0, -1)) else { panic!() };
    assert_eq!(response.responses[0].partitions[0].error_code, ErrorCode::NotLeaderOrFollower.code());
    assert_eq!(latest(&mut cluster, one).0, ErrorCode::NotLeaderOrFollower);
}

#[test]
fn outdated_leader_commits_nothing() {
    // Node 1 does not learn that node 2 is the leader. It never acknowledges a request with acks=all.
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    cluster.pass(600);
    let stale = cluster.connect(1, 0);
    cluster.image_receivers = Some([2].into());
    cluster.elect(topic, 2, &[2]);
    cluster.send(stale, 10, produce_request(batch(&["x"]), -1, 200_000));
    let client = cluster.connect(2, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
    cluster.pass(60_000);
    assert!(cluster.take_reply(stale).is_none(), "the controller refuses to shrink the in-sync set");
    assert!(!cluster.asked.is_empty());
    cluster.publish_to_all();
    cluster.pass(2000);
    let answer = produced(cluster.take_reply(stale));
    assert_eq!(answer.error_code, ErrorCode::NotLeaderOrFollower.code());
    assert_eq!(texts(fetch(&mut cluster, stale, 0, -1).2), "a");
    assert_eq!(cluster.in_sync(topic), [1, 2]);
}

/// Covers both cases: the leader's log start offset is at a batch boundary, or inside a batch.
#[test]
fn follower_resets_its_log_if_the_leader_deleted_more() {
    check_log_reset(&[&["b"], &["c"], &["d"]]);
    check_log_reset(&[&["b"], &["c", "d", "e"]]);
    check_log_reset(&[&["b", "c", "d", "e"], &["f"]]);
}

fn check_log_reset(batches: &[&[&str]]) {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
    cluster.kill(2, false);
    cluster.fence(2, true);
    cluster.elect(topic, 1, &[1]);
    for texts in batches {
        produce(&mut cluster, client, texts, -1);
    }
    let Response::DeleteRecords(_) = cluster.call(client, 2, delete_records_before(3)) else { panic!() };
    cluster.start(2);
    cluster.fence(2, false);
    cluster.pass(3000);
    assert_eq!(cluster.in_sync(topic), [1, 2], "{:?}", cluster.log);
    let reader = cluster.connect(2, 0);
    assert_eq!(fetch(&mut cluster, reader, 0, -1).0, ErrorCode::OffsetOutOfRange);
    let left = fetch(&mut cluster, reader, 3, -1).2;
    assert_eq!(left.iter().find(|(offset, _)| *offset == 3), Some(&(3, "d".to_owned())), "{batches:?}");
    assert_eq!(left, fetch(&mut cluster, client, 3, -1).2);
}

pub fn delete_records_before(offset: i64) -> DeleteRecordsRequest {
    let partitions = vec![delete_records_request::DeleteRecordsPartition { partition_index: 0, offset }];
    let topic = delete_records_request::DeleteRecordsTopic { name: "t".into(), partitions };
    DeleteRecordsRequest { topics: vec![topic], timeout_ms: 1000 }
}

#[test]
fn former_leader_resets_its_log_if_diverging_records_are_deleted() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    cluster.pass(600);
    let deposed = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, deposed, &["a"], -1), (ErrorCode::None, 0));
    cluster.image_receivers = Some([2].into());
    cluster.elect(topic, 2, &[2]);
    for (offset, text) in [(1, "x"), (2, "y"), (3, "z")] {
        assert_eq!(produce(&mut cluster, deposed, &[text], 1), (ErrorCode::None, offset));
    }
    let client = cluster.connect(2, 0);
    assert_eq!(produce(&mut cluster, client, &["b", "c", "d", "e"], -1), (ErrorCode::None, 1));
    cluster.send(client, 2, delete_records_before(3));
    cluster.publish_to_all();
    cluster.pass(3000);
    assert_eq!(cluster.in_sync(topic), [1, 2], "{:?}", cluster.log);
    assert!(matches!(cluster.take_reply(client), Some(Response::DeleteRecords(_))));
    let left = fetch(&mut cluster, deposed, 3, -1).2;
    assert_eq!(left.last(), Some(&(4, "e".to_owned())));
    assert_eq!(left, fetch(&mut cluster, client, 3, -1).2);
}

/// A follower's session starts with a topic that the leader does not know yet.
#[test]
fn shards_can_join_an_existing_fetch_session() {
    let mut cluster = Cluster::new(2, 3);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], 1), (ErrorCode::None, 0));
    for shard in 0..3 {
        let follower = cluster.connect(1, shard);
        let mut ask = |session_id, session_epoch, topic_id| {
            let partition = fetch_request::FetchPartition {
                current_leader_epoch: 0,
                partition_max_bytes: 1000,
                ..Default::default()
            };
            let request = FetchRequest {
                replica_state: fetch_request::ReplicaState { replica_id: 2, replica_epoch: -1 },
                max_bytes: 1000,
                session_id,
                session_epoch,
                topics: vec![fetch_request::FetchTopic {
                    topic_id,
                    partitions: vec![partition],
                    ..Default::default()
                }],
                ..Default::default()
            };
            let Response::Fetch(response) = cluster.call(follower, 16, request) else { panic!() };
            response
        };
        let session = ask(0, 0, Uuid([7; 16])).session_id;
        assert_ne!(session, 0);
        let topics = ask(session, 1, topic).responses;
        let of_topic = topics.iter().find(|topics| topics.topic_id == topic).expect("news of the topic");
        let records = of_topic.partitions[0].records.bytes().unwrap_or_default();
        assert_eq!(texts(values(&records)), "a", "by shard {shard}");
    }
}

#[test]
fn epochs_without_records_cause_no_truncation() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
    // The two nodes take turns as the sole leader without writing any records, so neither learns about the other's
    // epochs.
    for leader in [1, 2, 1, 2, 2, 1] {
        cluster.kill(3 - leader, false);
        cluster.elect(topic, leader, &[leader]);
        cluster.start(3 - leader);
        cluster.pass(1500);
        assert_eq!(cluster.in_sync(topic), [1, 2], "{leader}");
    }
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["b"], -1), (ErrorCode::None, 1));
    assert!(!cluster.log.iter().any(|(_, line)| line.contains("truncated from")), "{:?}", cluster.log);
}

#[test]
fn new_leader_is_followed_without_waiting_for_a_delayed_fetch() {
    for shards in [1, 2] {
        let mut cluster = Cluster::new(3, shards);
        let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
        // Node 3 also fetches from node 2, which has nothing to send and delays its response.
        cluster.create_topic("other", &[2, 3, 1], &[]);
        cluster.pass(5000);
        cluster.kill(1, false);
        // Node 3 receives the metadata first.
        cluster.image_receivers = Some([3].into());
        cluster.elect(topic, 2, &[2, 3]);
        cluster.pass(7);
        cluster.publish_to_all();
        let client = cluster.connect(2, 0);
        cluster.send(client, 10, produce_request(batch(&["a"]), -1, 30_000));
        cluster.pass(60);
        assert_eq!(produced(cluster.take_reply(client)).error_code, 0, "{shards} shards");
    }
}

/// The leader changes twice within 20 ms. A follower that has just restarted its connection to the second leader has to
/// wait before restarting it again, and must not lose track of any partition in the meantime.
#[test]
fn consecutive_leader_changes_are_followed_quickly() {
    for (first_leader, wait_ms) in [(2, 250), (3, 30)] {
        let mut cluster = Cluster::new(3, 1);
        let first = cluster.create_topic("u", &[1, 2, 3], &[]);
        let second = cluster.create_topic("t", &[1, 2, 3], &[]);
        // With these two topics, every node fetches from both others.
        cluster.create_topic("of-2", &[2, 1, 3], &[]);
        cluster.create_topic("of-3", &[3, 1, 2], &[]);
        cluster.pass(5000);
        cluster.elect(first, first_leader, &[1, 2, 3]);
        cluster.pass(20);
        cluster.elect(second, 2, &[1, 2, 3]);
        let client = cluster.connect(2, 0);
        cluster.send(client, 10, produce_request(batch(&["a"]), -1, 30_000));
        cluster.pass(wait_ms / 2);
        let early = cluster.take_reply(client);
        assert_eq!(early.is_some(), first_leader != 2, "{first_leader}: {early:?}");
        cluster.pass(wait_ms / 2);
        assert_eq!(produced(early.or(cluster.take_reply(client))).error_code, 0, "{first_leader}");
    }
}

#[test]
fn consumers_are_sent_to_the_replica_in_their_rack() {
    let settings = Settings { replica_selector_rack_aware: true, ..Settings::default() };
    let mut cluster = Cluster::with(3, 1, settings, true);
    cluster.create_topic("t", &[1, 2, 3], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a", "b"], -1), (ErrorCode::None, 0));
    cluster.pass(600);
    for (rack, preferred, text) in
        [("rack-2", 2, ""), ("rack-1", -1, "a b"), ("", -1, "a b"), ("moon", -1, "a b")]
    {
        let request = FetchRequest { rack_id: rack.into(), ..fetch_request(0, -1) };
        let Response::Fetch(response) = cluster.call(client, 12, request) else { panic!() };
        let data = &response.responses[0].partitions[0];
        assert_eq!(
            (data.error_code, data.preferred_read_replica, data.high_watermark),
            (0, preferred, 2),
            "{rack}"
        );
        assert_eq!(texts(values(&data.records.bytes().unwrap_or_default())), text, "{rack}");
    }
    let near = cluster.connect(2, 0);
    let request = FetchRequest { rack_id: "rack-2".into(), ..fetch_request(0, -1) };
    let Response::Fetch(response) = cluster.call(near, 12, request) else { panic!() };
    let data = &response.responses[0].partitions[0];
    assert_eq!(data.preferred_read_replica, -1);
    assert_eq!(texts(values(&data.records.bytes().unwrap())), "a b");

    // Such a consumer knows that it asks a follower, and returns to the leader after this error.
    let request = FetchRequest { rack_id: "rack-2".into(), ..fetch_request(5, -1) };
    let Response::Fetch(response) = cluster.call(near, 12, request) else { panic!() };
    assert_eq!(response.responses[0].partitions[0].error_code, ErrorCode::OffsetOutOfRange.code());
}

/// The partition itself does not change, so only the session's periodic read of all partitions can notice.
#[test]
fn an_idle_session_learns_of_a_replica_in_its_rack() {
    let settings = Settings { replica_selector_rack_aware: true, ..Settings::default() };
    let mut cluster = Cluster::with(3, 1, settings, true);
    cluster.create_topic("t", &[1, 2, 3], &[]);
    cluster.pass(600);
    cluster.fence(2, true);
    let client = cluster.connect(1, 0);
    let mut request = FetchRequest {
        rack_id: "rack-2".into(),
        session_epoch: 0,
        max_wait_ms: 100,
        min_bytes: 1,
        ..fetch_request(0, -1)
    };
    let mut is_redirected = |cluster: &mut Cluster| {
        cluster.send(client, 12, request.clone());
        cluster.pass(100);
        let Some(Response::Fetch(response)) = cluster.take_reply(client) else { panic!() };
        assert_eq!(response.error_code, 0);
        request.session_id = response.session_id;
        request.session_epoch += 1;
        request.topics.clear();
        response.responses.iter().any(|topic| topic.partitions[0].preferred_read_replica == 2)
    };
    assert!(!(0..3).any(|_| is_redirected(&mut cluster)));
    cluster.fence(2, false);
    assert!((0..6).any(|_| is_redirected(&mut cluster)));
}

fn commit(cluster: &mut Cluster, connection: ConnectionId, offset: i64) -> ErrorCode {
    let request = OffsetCommitRequest {
        group_id: "g".into(),
        generation_id_or_member_epoch: -1,
        topics: vec![offset_commit_request::OffsetCommitRequestTopic {
            name: "t".into(),
            partitions: vec![offset_commit_request::OffsetCommitRequestPartition {
                partition_index: 0,
                committed_offset: offset,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    };
    let Response::OffsetCommit(response) = cluster.call(connection, 8, request) else { panic!() };
    ErrorCode::from(response.topics[0].partitions[0].error_code)
}

fn committed(cluster: &mut Cluster, connection: ConnectionId) -> (ErrorCode, i64) {
    let request = OffsetFetchRequest {
        group_id: "g".into(),
        topics: Some(vec![offset_fetch_request::OffsetFetchRequestTopic {
            name: "t".into(),
            partition_indexes: vec![0],
        }]),
        ..Default::default()
    };
    let Response::OffsetFetch(response) = cluster.call(connection, 7, request) else { panic!() };
    let offset = response.topics.first().map_or(-1, |topic| topic.partitions[0].committed_offset);
    (ErrorCode::from(response.error_code), offset)
}

#[test]
fn groups_move_with_their_partition() {
    for shards in [1, 2] {
        let mut cluster = Cluster::new(3, shards);
        cluster.create_topic("t", &[1, 2, 3], &[]);
        let offsets = cluster.create_topic("__consumer_offsets", &[1, 2, 3], &[]);
        let (one, two) = (cluster.connect(1, 0), cluster.connect(2, 0));
        assert_eq!(commit(&mut cluster, one, 5), ErrorCode::None);
        assert_eq!(commit(&mut cluster, two, 6), ErrorCode::NotCoordinator);
        assert_eq!(committed(&mut cluster, one), (ErrorCode::None, 5));
        let find = FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() };
        let Response::FindCoordinator(found) = cluster.call(two, 4, find.clone()) else { panic!() };
        assert_eq!(found.coordinators[0].node_id, 1);
        cluster.elect(offsets, 2, &[2, 3]);
        assert_eq!(commit(&mut cluster, one, 7), ErrorCode::NotCoordinator);
        cluster.pass(100);
        assert_eq!(committed(&mut cluster, two), (ErrorCode::None, 5), "{shards} shards");
        assert_eq!(commit(&mut cluster, two, 8), ErrorCode::None);
        let Response::FindCoordinator(found) = cluster.call(one, 4, find) else { panic!() };
        assert_eq!(found.coordinators[0].node_id, 2);
    }
}

#[test]
fn new_coordinator_does_not_return_uncommitted_group_offsets() {
    let mut cluster = Cluster::new(3, 1);
    cluster.create_topic("t", &[1, 2, 3], &[]);
    let offsets = cluster.create_topic("__consumer_offsets", &[1, 2, 3], &[]);
    let one = cluster.connect(1, 0);
    assert_eq!(commit(&mut cluster, one, 5), ErrorCode::None);
    cluster.kill(1, false);
    cluster.kill(3, false);
    cluster.elect(offsets, 2, &[2, 3]);
    let two = cluster.connect(2, 0);
    assert_eq!(committed(&mut cluster, two).0, ErrorCode::CoordinatorLoadInProgress);
    // Heartbeats succeed while groups are loading, as in Kafka, because some clients terminate on any error.
    let heartbeat = HeartbeatRequest { group_id: "g".into(), ..Default::default() };
    let Response::Heartbeat(response) = cluster.call(two, 4, heartbeat) else { panic!() };
    assert_eq!(ErrorCode::from(response.error_code), ErrorCode::None);
    cluster.start(3);
    cluster.pass(1000);
    assert_eq!(committed(&mut cluster, two), (ErrorCode::None, 5));
}

#[test]
fn truncation_of_flushed_records_survives_a_crash() {
    for shards in [1, 2] {
        let mut cluster = Cluster::new(2, shards);
        let topic = cluster.create_topic("t", &[1, 2], &[("flush.messages", "1")]);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
        cluster.pass(70_000);
        cluster.kill(2, false);
        for (offset, text) in [(1, "x"), (2, "y"), (3, "z")] {
            assert_eq!(produce(&mut cluster, client, &[text], 1), (ErrorCode::None, offset));
        }
        // Wait long enough for the whole log to be synced and the recovery points to be written.
        cluster.pass(70_000);
        cluster.kill(1, true);
        cluster.start(2);
        cluster.elect(topic, 2, &[2]);
        let client = cluster.connect(2, 0);
        assert_eq!(produce(&mut cluster, client, &["b"], -1), (ErrorCode::None, 1), "{shards} shards");
        cluster.start(1);
        cluster.pass(2000);
        assert_eq!(cluster.in_sync(topic), [1, 2], "{:?}", cluster.log);
        assert!(cluster.log.iter().any(|(node, line)| *node == 1 && line.contains("truncated from 4 to 1")));
        assert_eq!(produce(&mut cluster, client, &["c"], -1), (ErrorCode::None, 2));
        cluster.kill(1, true);
        cluster.start(1);
        cluster.pass(2000);
        let reader = cluster.connect(1, 0);
        assert_eq!(texts(fetch(&mut cluster, reader, 0, -1).2), "a b c");
    }
}

#[test]
fn damaged_log_that_cannot_be_truncated_affects_no_other_partition() {
    let mut cluster = Cluster::new(2, 1);
    let (topic, other) =
        (cluster.create_topic("t", &[1, 2], &[]), cluster.create_topic("other", &[1, 2], &[]));
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
    cluster.pass(600);
    cluster.kill(2, false);
    for offset in 1..200 {
        assert_eq!(produce(&mut cluster, client, &["x"], 1), (ErrorCode::None, offset));
    }
    let path = PathBuf::from(cluster::DIRECTORIES[0]).join("t-0/00000000000000000000.log");
    // The length of the first batch is overwritten with 0, which no batch can have.
    cluster.nodes[&1].files.rot(&path, 8, &[0; 4]).unwrap();
    cluster.start(2);
    cluster.elect(topic, 2, &[2]);
    let client = cluster.connect(2, 0);
    assert_eq!(produce(&mut cluster, client, &["b"], -1), (ErrorCode::None, 1));
    cluster.pass(5000);
    assert!(
        cluster
            .log
            .iter()
            .any(|(node, line)| *node == 1 && line.contains("t-0: cannot truncate the log to offset 1"))
    );
    assert_eq!((cluster.in_sync(topic), cluster.in_sync(other)), (vec![2], vec![1, 2]), "{:?}", cluster.log);
}

#[test]
fn replicas_are_added_and_removed() {
    let mut cluster = Cluster::new(3, 2);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a", "b"], -1), (ErrorCode::None, 0));
    let change = |replicas: &[i32], isr: Option<&[i32]>, leader| {
        let directories = replicas.iter().map(|&node| cluster::directory_id(node)).collect();
        MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id: topic,
            partition_id: 0,
            replicas: Some(replicas.to_vec()),
            isr: isr.map(<[i32]>::to_vec),
            directories: Some(directories),
            leader,
            ..Default::default()
        })
    };
    const SAME: i32 = -2;
    cluster.commit(vec![change(&[1, 2, 3], None, SAME)]);
    cluster.pass(1000);
    assert_eq!(cluster.in_sync(topic), [1, 2, 3]);
    cluster.commit(vec![change(&[2, 3], Some(&[2, 3]), 3)]);
    let client = cluster.connect(3, 0);
    assert_eq!(produce(&mut cluster, client, &["c"], -1), (ErrorCode::None, 2));
    assert_eq!(texts(fetch(&mut cluster, client, 0, -1).2), "a b c");
    let gone = cluster.connect(1, 0);
    assert_eq!(fetch(&mut cluster, gone, 0, -1).0, ErrorCode::NotLeaderOrFollower);
    let left = cluster.nodes[&1].files.read_directory("/data".as_ref()).unwrap();
    assert!(format!("{left:?}").contains("-delete"), "{left:?}");
}

#[test]
fn requests_to_a_wrong_broker_return_the_leader() {
    let mut cluster = Cluster::new(3, 1);
    cluster.create_topic("t", &[1, 2], &[]);
    for node in [2, 3] {
        let client = cluster.connect(node, 0);
        let request = produce_request(batch(&["a"]), -1, 1000);
        let Response::Produce(response) = cluster.call(client, 10, request) else { panic!() };
        let answer = &response.responses[0].partition_responses[0];
        assert_eq!(answer.error_code, ErrorCode::NotLeaderOrFollower.code());
        assert_eq!((answer.current_leader.leader_id, answer.current_leader.leader_epoch), (1, 0), "{node}");
        assert_eq!((response.node_endpoints[0].node_id, response.node_endpoints[0].port), (1, 9001));
    }
    let client = cluster.connect(3, 0);
    let mut request = fetch_request(0, -1);
    request.topics[0].topic = Default::default();
    request.topics[0].topic_id = cluster.topic_id("t");
    let Response::Fetch(response) = cluster.call(client, 16, request) else { panic!() };
    let data = &response.responses[0].partitions[0];
    assert_eq!(data.error_code, ErrorCode::NotLeaderOrFollower.code());
    assert_eq!((data.current_leader.leader_id, data.current_leader.leader_epoch), (1, 0));
    assert_eq!((response.node_endpoints[0].node_id, response.node_endpoints[0].port), (1, 9001));
    // A Fetch v12 response has no field for the new leader's address, so it must not name the leader.
    let Response::Fetch(response) = cluster.call(client, 12, fetch_request(0, -1)) else { panic!() };
    let data = &response.responses[0].partitions[0];
    assert_eq!((data.error_code, data.current_leader.leader_id), (ErrorCode::NotLeaderOrFollower.code(), -1));
    let Response::Metadata(metadata) = cluster.call(client, 12, MetadataRequest::default()) else { panic!() };
    assert_eq!(metadata.brokers.len(), 3);
}

#[test]
fn alter_partition_errors_are_handled() {
    for (refusal, asked) in [
        (ErrorCode::NotController, 2),
        (ErrorCode::IneligibleReplica, 2),
        (ErrorCode::InvalidUpdateVersion, 1),
    ] {
        let mut cluster = Cluster::new(2, 1);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        cluster.refusals.push_back(refusal);
        cluster.elect(topic, 1, &[1]);
        cluster.pass(1200);
        assert_eq!(cluster.asked.len(), asked, "{refusal:?}");
        assert_eq!(cluster.in_sync(topic).len(), asked, "{refusal:?}");
    }
}

#[test]
fn a_follower_sends_a_consumer_without_an_epoch_to_the_leader_for_an_offset_that_it_lacks() {
    let mut cluster = Cluster::new(2, 1);
    cluster.create_topic("t", &[1, 2], &[]);
    let (leader, follower) = (cluster.connect(1, 0), cluster.connect(2, 0));
    assert_eq!(fetch(&mut cluster, follower, 5, -1).0, ErrorCode::NotLeaderOrFollower);
    assert_eq!(fetch(&mut cluster, follower, 5, 0).0, ErrorCode::OffsetOutOfRange);
    assert_eq!(fetch(&mut cluster, leader, 5, -1).0, ErrorCode::OffsetOutOfRange);
}
