//! Invalid requests about share groups, share sessions and the state of share partitions (KIP-932).

use protocol::ErrorCode::{
    GroupIdNotFound, InvalidGroupId, InvalidRequest, InvalidShareSessionEpoch, UnknownTopicOrPartition,
};
use protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use protocol::messages::initialize_share_group_state_request::{InitializeStateData, PartitionData};
use protocol::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::*;
use types::Uuid;

use super::groups::of_group;
use super::row::{Call, Row, Target, call, changed, oversized, some, texts};
use super::{ABSENT, TOPIC, UNKNOWN_ID};

const ACCEPT: i8 = 1;
const RENEW: i8 = 4;

/// `topic_id` is the id of `TOPIC`.
pub fn rows(topic_id: Uuid) -> Vec<Row> {
    [groups(), sessions(topic_id), states(topic_id)].concat()
}

fn groups() -> Vec<Row> {
    let describe = ShareGroupDescribeRequest { group_ids: texts(&[""]), ..Default::default() };
    let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: TOPIC.into() }];
    let delete = DeleteShareGroupOffsetsRequest { group_id: ABSENT.into(), topics };
    vec![
        ("unknown group", GroupIdNotFound, of_group(ABSENT, delete)),
        ("empty group id", InvalidGroupId, of_group("", describe)),
        ("empty group id", InvalidGroupId, of_group("", AlterShareGroupOffsetsRequest::default())),
        ("empty group id", InvalidGroupId, of_group("", DeleteShareGroupOffsetsRequest::default())),
        ("empty group id", InvalidRequest, heartbeat(|r| r.group_id = "".into())),
        ("long member id", InvalidRequest, heartbeat(|r| r.member_id = "x".repeat(37).into())),
        ("empty rack", InvalidRequest, heartbeat(|r| r.rack_id = some(""))),
        ("oversized rack", InvalidRequest, heartbeat(|r| r.rack_id = Some(oversized()))),
        ("join without topics", InvalidRequest, heartbeat(|r| r.subscribed_topic_names = None)),
        ("epoch -2", InvalidRequest, heartbeat(|r| r.member_epoch = -2)),
    ]
}

fn sessions(topic_id: Uuid) -> Vec<Row> {
    let fetch = |change| call(changed(opening_fetch(), change));
    let acknowledge =
        |batches: &[(i64, i64, &[i8])]| call(acknowledgements(topic_id, 1, batches)).after(opening_fetch());
    vec![
        ("no group id", InvalidRequest, fetch(|r| r.group_id = None)),
        ("empty member id", InvalidRequest, fetch(|r| r.member_id = some(""))),
        ("renewal that fetches", InvalidRequest, fetch(|r| r.is_renew_ack = true)),
        ("acknowledgement in a new session", InvalidRequest, fetch(add_acknowledgement)),
        ("too many partitions", InvalidRequest, fetch(add_too_many_partitions)),
        ("epoch 0", InvalidShareSessionEpoch, call(acknowledgements(topic_id, 0, &[]))),
        ("descending offsets", InvalidRequest, acknowledge(&[(5, 4, &[ACCEPT])])),
        ("overlapping batches", InvalidRequest, acknowledge(&[(0, 5, &[ACCEPT]), (3, 8, &[ACCEPT])])),
        ("too few types", InvalidRequest, acknowledge(&[(0, 2, &[ACCEPT, ACCEPT])])),
        ("unknown type", InvalidRequest, acknowledge(&[(0, 0, &[9])])),
        ("renewal without its flag", InvalidRequest, acknowledge(&[(0, 0, &[RENEW])])),
    ]
}

fn states(topic_id: Uuid) -> Vec<Row> {
    let find =
        FindCoordinatorRequest { key_type: 2, coordinator_keys: texts(&[ABSENT]), ..Default::default() };
    vec![
        ("key without a partition", InvalidRequest, call(find.clone())),
        ("share key before version 6", InvalidRequest, call(find).versions(4, 5)),
        ("negative partition", InvalidRequest, initialize(topic_id, -1, 0)),
        ("negative state epoch", InvalidRequest, initialize(topic_id, 0, -1)),
        ("unknown topic id", UnknownTopicOrPartition, initialize(UNKNOWN_ID, 0, 0)),
    ]
}

fn heartbeat(change: fn(&mut ShareGroupHeartbeatRequest)) -> Call {
    let valid_join = ShareGroupHeartbeatRequest {
        group_id: ABSENT.into(),
        member_id: "member".into(),
        subscribed_topic_names: Some(texts(&[TOPIC])),
        ..Default::default()
    };
    let request = changed(valid_join, change);
    of_group(&request.group_id.clone(), request)
}

/// Opens a session without partitions.
fn opening_fetch() -> ShareFetchRequest {
    ShareFetchRequest {
        group_id: some(ABSENT),
        member_id: some("member"),
        max_records: 1,
        ..Default::default()
    }
}

fn add_acknowledgement(request: &mut ShareFetchRequest) {
    let batch =
        share_fetch_request::AcknowledgementBatch { acknowledge_types: vec![ACCEPT], ..Default::default() };
    let partitions = vec![FetchPartition { partition_index: 0, acknowledgement_batches: vec![batch] }];
    request.topics = vec![FetchTopic { partitions, ..Default::default() }];
}

/// Kafka has no such limit.
fn add_too_many_partitions(request: &mut ShareFetchRequest) {
    let partition = |partition_index| FetchPartition { partition_index, ..Default::default() };
    request.topics =
        vec![FetchTopic { topic_id: UNKNOWN_ID, partitions: (0..=20_000).map(partition).collect() }];
}

/// Each batch has its first offset, its last offset and its acknowledge types.
fn acknowledgements(topic_id: Uuid, epoch: i32, batches: &[(i64, i64, &[i8])]) -> ShareAcknowledgeRequest {
    let batch = |&(first_offset, last_offset, types): &(i64, i64, &[i8])| AcknowledgementBatch {
        first_offset,
        last_offset,
        acknowledge_types: types.to_vec(),
    };
    let acknowledgement_batches = batches.iter().map(batch).collect();
    let partitions = vec![AcknowledgePartition { partition_index: 0, acknowledgement_batches }];
    ShareAcknowledgeRequest {
        group_id: some(ABSENT),
        member_id: some("member"),
        share_session_epoch: epoch,
        is_renew_ack: false,
        topics: vec![AcknowledgeTopic { topic_id, partitions }],
    }
}

fn initialize(topic_id: Uuid, partition: i32, state_epoch: i32) -> Call {
    let partitions = vec![PartitionData { partition, state_epoch, start_offset: 0 }];
    let topics = vec![InitializeStateData { topic_id, partitions }];
    call(InitializeShareGroupStateRequest { group_id: ABSENT.into(), topics }).to(Target::ShareCoordinator)
}
