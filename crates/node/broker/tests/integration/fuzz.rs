//! Damaged requests of every served API, sent to a node with topics, records and a group. Each one gets an
//! answer or its connection is closed, memory use stays bounded, and the node keeps serving.

use actor::event::Event;
use actor::schemas::{SchemaAnswer, SchemaId};
use bytes::Bytes;
use platform::Random;
use protocol::messages::*;
use protocol::{ApiKey, Request, RequestHeader, Response, Writer};
use records::{Batch, BatchBuilder, BatchOptions, Codec, Compression, Record, RecordHeader};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick, random_bytes};
use testkit::login_frames::{damaged_login, is_forbidden};
use types::Uuid;

use crate::support::{Node, batch};

const SHARDS: u16 = 2;
const TOPIC: &str = "t";

/// The memory that one turn may use: the decoded frame, the work on it, the response and a few segment files.
const MEMORY_MAX: usize = 24 << 20;

fn frame(request: Request, version: i16) -> Bytes {
    let mut writer = Writer::new();
    let header = RequestHeader {
        api_key: request.api_key().code(),
        api_version: version,
        correlation_id: 7,
        client_id: Some("c".into()),
    };
    header.encode(&mut writer).unwrap();
    request.encode(version, &mut writer).unwrap();
    writer.into_bytes().unwrap()
}

fn produce(topic_id: Uuid, acks: i16) -> ProduceRequest {
    let data = |index| produce_request::PartitionProduceData { index, records: Some(batch(&["a", "bb"])) };
    ProduceRequest {
        acks,
        timeout_ms: 50,
        topic_data: vec![produce_request::TopicProduceData {
            name: TOPIC.into(),
            topic_id,
            partition_data: vec![data(0), data(1)],
        }],
        ..Default::default()
    }
}

fn fetch(topic_id: Uuid) -> FetchRequest {
    let partition = |partition| fetch_request::FetchPartition {
        partition,
        partition_max_bytes: 1000,
        ..Default::default()
    };
    FetchRequest {
        max_wait_ms: 20,
        min_bytes: 1,
        max_bytes: 10_000,
        topics: vec![fetch_request::FetchTopic {
            topic: TOPIC.into(),
            topic_id,
            partitions: vec![partition(0), partition(1)],
        }],
        ..Default::default()
    }
}

fn join() -> JoinGroupRequest {
    let protocol = join_group_request::JoinGroupRequestProtocol {
        name: "range".into(),
        metadata: Bytes::from_static(&[0, 0, 0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 0]),
    };
    JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: 6000,
        rebalance_timeout_ms: 100,
        protocol_type: "consumer".into(),
        protocols: vec![protocol],
        ..Default::default()
    }
}

fn commit() -> OffsetCommitRequest {
    OffsetCommitRequest {
        group_id: "g".into(),
        generation_id_or_member_epoch: -1,
        topics: vec![offset_commit_request::OffsetCommitRequestTopic {
            name: TOPIC.into(),
            partitions: vec![offset_commit_request::OffsetCommitRequestPartition {
                committed_offset: 3,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// Valid requests that exercise the deeper code paths of their handlers.
fn deep(topic_id: Uuid) -> Vec<Bytes> {
    let list = list_offsets_request::ListOffsetsTopic {
        name: TOPIC.into(),
        partitions: vec![list_offsets_request::ListOffsetsPartition { timestamp: -1, ..Default::default() }],
    };
    let delete = delete_records_request::DeleteRecordsTopic {
        name: TOPIC.into(),
        partitions: vec![delete_records_request::DeleteRecordsPartition { partition_index: 0, offset: 1 }],
    };
    let group = offset_fetch_request::OffsetFetchRequestGroup {
        group_id: "g".into(),
        topics: Some(vec![offset_fetch_request::OffsetFetchRequestTopics {
            name: TOPIC.into(),
            partition_indexes: vec![0, 1],
            ..Default::default()
        }]),
        ..Default::default()
    };
    let epoch = offset_for_leader_epoch_request::OffsetForLeaderTopic {
        topic: TOPIC.into(),
        partitions: vec![Default::default()],
    };
    let describe = describe_configs_request::DescribeConfigsResource {
        resource_type: 2,
        resource_name: TOPIC.into(),
        configuration_keys: None,
    };
    let producers =
        describe_producers_request::TopicRequest { name: TOPIC.into(), partition_indexes: vec![0] };
    let marker = write_txn_markers_request::WritableTxnMarker {
        topics: vec![write_txn_markers_request::WritableTxnMarkerTopic {
            name: TOPIC.into(),
            partition_indexes: vec![0, 1],
        }],
        ..Default::default()
    };
    let page = describe_topic_partitions_request::TopicRequest { name: TOPIC.into() };
    vec![
        frame(produce(topic_id, 1).into(), 9),
        frame(produce(topic_id, -1).into(), 13),
        frame(fetch(topic_id).into(), 4),
        frame(fetch(topic_id).into(), 17),
        frame(join().into(), 3),
        frame(commit().into(), 8),
        frame(ListOffsetsRequest { replica_id: -1, topics: vec![list], ..Default::default() }.into(), 7),
        frame(DeleteRecordsRequest { topics: vec![delete], timeout_ms: 50 }.into(), 2),
        frame(OffsetFetchRequest { groups: vec![group], ..Default::default() }.into(), 8),
        frame(OffsetForLeaderEpochRequest { replica_id: -1, topics: vec![epoch] }.into(), 4),
        frame(DescribeConfigsRequest { resources: vec![describe], ..Default::default() }.into(), 4),
        frame(DescribeProducersRequest { topics: vec![producers] }.into(), 0),
        frame(WriteTxnMarkersRequest { markers: vec![marker] }.into(), 2),
        frame(
            DescribeTopicPartitionsRequest {
                topics: vec![page],
                response_partition_limit: 10,
                ..Default::default()
            }
            .into(),
            0,
        ),
        frame(MetadataRequest { topics: None, ..Default::default() }.into(), 12),
        frame(DescribeGroupsRequest { groups: vec!["g".into()], ..Default::default() }.into(), 5),
        frame(DeleteGroupsRequest { groups_names: vec!["g".into()] }.into(), 2),
        frame(FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }.into(), 4),
        frame(InitProducerIdRequest { transaction_timeout_ms: 1000, ..Default::default() }.into(), 4),
    ]
}

/// Every API in every version, with an empty request.
fn shallow() -> Vec<Bytes> {
    let mut frames = Vec::new();
    for (api_key, versions) in broker::served() {
        for version in versions.min..=versions.max {
            let mut writer = Writer::new();
            let header = RequestHeader {
                api_key: api_key.code(),
                api_version: version,
                correlation_id: 7,
                client_id: None,
            };
            header.encode(&mut writer).unwrap();
            let mut bytes = writer.into_bytes().unwrap().to_vec();
            bytes.extend([0; 24]);
            frames.push(Bytes::from(bytes));
        }
    }
    frames
}

fn damaged(frames: &[Bytes], random: &mut Random) -> Bytes {
    let good = pick(frames, random);
    // Usually leave the header intact, so that the corruption exercises the request body.
    let head = if random.one_in(8) { 0 } else { good.len().min(10) };
    let mut bytes = good[..head].to_vec();
    match random.below(8) {
        0 => bytes.extend(random_bytes(80, random)),
        _ => bytes.extend(mutate(&good[head..], random)),
    }
    bytes.into()
}

/// True if the request is answered or its connection closed. Produce with acks=0 has no response.
fn is_done(node: &mut Node, connection: actor::event::ConnectionId, silences: usize) -> bool {
    node.replies.get_mut(&connection).is_some_and(|replies| replies.pop_front().is_some())
        || node.closed.contains(&connection)
        || node.silences > silences
}

fn is_for_the_controller(bytes: &Bytes) -> bool {
    let key = bytes.get(..2).map(|key| i16::from_be_bytes([key[0], key[1]]));
    key.and_then(|key| ApiKey::try_from(key).ok()).is_some_and(|key| {
        // Shards handle or refuse these requests themselves, and forward all others to the controller.
        !matches!(
            key,
            ApiKey::Produce
                | ApiKey::Fetch
                | ApiKey::ListOffsets
                | ApiKey::Metadata
                | ApiKey::ApiVersions
                | ApiKey::InitProducerId
                | ApiKey::OffsetForLeaderEpoch
                | ApiKey::DeleteRecords
                | ApiKey::DescribeProducers
                | ApiKey::DescribeCluster
                | ApiKey::DescribeTopicPartitions
                | ApiKey::DescribeConfigs
                | ApiKey::ListConfigResources
                | ApiKey::DescribeLogDirs
                | ApiKey::DescribeClientQuotas
                | ApiKey::GetTelemetrySubscriptions
                | ApiKey::PushTelemetry
                | ApiKey::DescribeUserScramCredentials
                | ApiKey::DescribeAcls
                | ApiKey::FindCoordinator
                | ApiKey::ListGroups
                | ApiKey::DescribeGroups
                | ApiKey::DeleteGroups
                | ApiKey::OffsetDelete
                | ApiKey::OffsetFetch
                | ApiKey::JoinGroup
                | ApiKey::SyncGroup
                | ApiKey::Heartbeat
                | ApiKey::LeaveGroup
                | ApiKey::OffsetCommit
        )
    })
}

fn one_frame(node: &mut Node, shard: usize, bytes: Bytes) {
    let connection = node.connect(shard);
    let silences = node.silences;
    node.send_bytes(connection, bytes.clone());
    node.run();
    let mut waited = 0;
    while !is_done(node, connection, silences) {
        // A fuzzed request can carry any timeout, so keep advancing the clock until even the longest one has expired.
        assert!(waited < 64, "no answer to {bytes:?}");
        node.pass(1 << waited.min(30));
        waited += 1;
    }
    node.disconnect(connection);
    node.replies.remove(&connection);
    node.closed.clear();
}

#[test]
fn damaged_frames() {
    each_seed(30, |random| {
        let mut node = Node::new(SHARDS);
        let topic_id = node.create_topic(TOPIC, 2, &[]);
        let (deep, shallow) = (deep(topic_id), shallow());
        for _ in 0..40 {
            let frames = if random.one_in(3) { &shallow } else { &deep };
            let bytes = damaged(frames, random);
            // Skip controller requests, because the fake quorum cannot answer them. The real quorum has its own test.
            if is_for_the_controller(&bytes) {
                continue;
            }
            let shard = random.below(u64::from(SHARDS)) as usize;
            let ((), peak) = peak_of(|| one_frame(&mut node, shard, bytes.clone()));
            assert!(peak <= MEMORY_MAX, "{peak} bytes for {bytes:?}");
        }
        still_serves(&mut node, topic_id);
    });
}

fn still_serves(node: &mut Node, topic_id: Uuid) {
    let connection = node.connect(0);
    let Response::Produce(response) = node.call(connection, 13, produce(topic_id, 1)) else { panic!() };
    let codes = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    assert!(codes.clone().count() == 2 && codes.clone().all(|row| row.error_code == 0), "{response:?}");
}

#[test]
fn damaged_logins_never_reach_a_handler() {
    each_seed(30, |random| {
        let mut node = Node::new(1);
        node.require_logins();
        for _ in 0..40 {
            let (connection, frames) = (node.connect(0), damaged_login(random, mutate));
            frames.iter().for_each(|bytes| node.send_bytes(connection, bytes.clone()));
            node.run();
            node.pass(100);
            assert!(node.closed.contains(&connection), "{frames:?}");
            let replies = node.replies.remove(&connection).unwrap_or_default();
            assert!(!replies.iter().any(|reply| is_forbidden(reply)), "{frames:?}");
        }
        node.log_in(0, "ann");
    });
}

/// The batches have a valid checksum, so that the damage reaches the reader of schema ids.
#[test]
fn a_topic_with_schema_validation_accepts_only_damaged_batches_whose_ids_are_intact() {
    const VALID: &[u8] = b"\0\0\0\0\x07value";
    let mut node = Node::new(1);
    node.create_topic(TOPIC, 1, &[("confluent.value.schema.validation", "true")]);
    let connection = node.connect(0);
    each_seed(500, |random| {
        let compression = Compression::new(*pick(&Codec::ALL, random));
        let mut builder = BatchBuilder::new(BatchOptions { compression, ..Default::default() });
        for _ in 0..=random.below(3) {
            let value = if random.one_in(4) { mutate(VALID, random) } else { VALID.to_vec() };
            let header = [RecordHeader { key: b"__value_schema_id", value: Some(&value) }];
            builder
                .append(node.now.wall_ms, None, Some(&value), &header[..random.below(2) as usize])
                .unwrap();
        }
        let mut bytes = builder.build().unwrap().to_vec();
        let is_damaged = random.one_in(2);
        if is_damaged {
            let payload = mutate(&bytes.split_off(records::HEADER_SIZE), random);
            bytes.extend(payload);
            let (length, crc) = (bytes.len() as u32 - 12, records::crc32c(&bytes[21..]));
            bytes[8..12].copy_from_slice(&length.to_be_bytes());
            bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        }
        let partition_data =
            vec![produce_request::PartitionProduceData { index: 0, records: Some(bytes.clone().into()) }];
        let topic_data = vec![produce_request::TopicProduceData {
            name: TOPIC.into(),
            partition_data,
            ..Default::default()
        }];
        node.send(connection, 9, ProduceRequest { acks: 1, topic_data, ..Default::default() });
        while let Some((shard, question)) = node.schema_questions.pop() {
            let is_known = question.id == SchemaId::Number(7);
            let answer =
                if is_known { SchemaAnswer::Registered } else { SchemaAnswer::Refused(String::new()) };
            node.step(shard, Event::SchemaChecked(Box::new((question, answer))));
        }
        let Some(Response::Produce(response)) = node.take_reply(connection) else { panic!("no answer") };
        let is_accepted = response.responses[0].partition_responses[0].error_code == 0;
        if is_accepted || !is_damaged {
            let batch = Batch::exact(&bytes).unwrap();
            let has_id = |record: Record<'_>| {
                let header = record.headers.iter().find(|header| header.key == b"__value_schema_id");
                let id = header.and_then(|header| header.value);
                record.value.is_none_or(|value| id.unwrap_or(value).starts_with(&VALID[..5]))
            };
            assert_eq!(
                batch.records(&batch.data(1 << 20).unwrap()).map(Result::unwrap).all(has_id),
                is_accepted
            );
        }
    });
}
