//! Invalid requests that write, read and delete records.

use protocol::ErrorCode::{
    CorruptMessage, InvalidProducerIdMapping, InvalidRecord, InvalidRequest, InvalidRequiredAcks,
    InvalidTimestamp, InvalidTopicException, MessageTooLarge, NotLeaderOrFollower, OffsetOutOfRange,
    PolicyViolation, UnknownTopicId, UnknownTopicOrPartition, UnsupportedCompressionType, UnsupportedVersion,
};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{DeleteRecordsRequest, ListOffsetsRequest, ProduceRequest};
use records::{BatchBuilder, BatchOptions, Codec, Compression, HEADER_SIZE, crc32c};
use types::{Offset, ProducerEpoch, ProducerId};

use super::row::{Call, Row, Target, call, changed, some};
use super::{ABSENT, TOPIC, UNKNOWN_ID, UNKNOWN_NODE};
use crate::clients::stray_batches::{self, committed_fetch};

/// `max.message.bytes` of `TOPIC`.
pub const BATCH_BYTES_MAX: usize = 1000;
const OFFSETS_TOPIC: &str = "__consumer_offsets";

// The positions of fields in a batch. The CRC covers everything from the attributes on.
const MAGIC: usize = 16;
const CRC: usize = 17;
const ATTRIBUTES: usize = 21;
const LAST_OFFSET_DELTA: usize = 23;
const COUNT: usize = 57;

pub fn rows() -> Vec<Row> {
    [batches(), requests()].concat()
}

pub fn probes() -> Vec<Row> {
    vec![("the log is still empty", OffsetOutOfRange, fetch(TOPIC, 0, 1))]
}

fn batches() -> Vec<Row> {
    let zstd = with_options(|o| o.compression = Compression::new(Codec::Zstd));
    let compressed = BatchOptions { compression: Compression::new(Codec::Lz4), ..Default::default() };
    let inflating = batch(compressed, 1, Some(&[0; BATCH_BYTES_MAX]));
    vec![
        ("no batch", InvalidRecord, append(Vec::new())),
        ("two batches", InvalidRecord, append(valid().repeat(2))),
        ("old magic", InvalidRecord, append(patched(MAGIC, &[1]))),
        ("wrong CRC", CorruptMessage, append(changed(valid(), |batch| batch[CRC] ^= 1))),
        ("base offset", InvalidRecord, append(with_options(|o| o.base_offset = Offset(5)))),
        ("negative last offset", InvalidRecord, append(patched(LAST_OFFSET_DELTA, &[0xff; 4]))),
        ("count of 0", InvalidRecord, append(patched(COUNT, &[0; 4]))),
        ("count above the offsets", InvalidRecord, append(patched(COUNT, &[0, 0, 0, 2]))),
        ("record longer than its batch", InvalidRecord, append(patched(HEADER_SIZE, &[0x7e]))),
        ("control batch", InvalidRecord, append(with_options(|o| o.control = true))),
        ("no sequence", InvalidRecord, append(with_options(|o| o.producer_id = ProducerId(1 << 41)))),
        ("zstd before version 7", UnsupportedCompressionType, append(zstd).versions(3, 6)),
        ("unknown codec", UnsupportedCompressionType, append(patched(ATTRIBUTES, &[0, 7]))),
        ("no key in a compacted topic", InvalidRecord, append(with_record(1, None))),
        ("too large", MessageTooLarge, append(with_record(1, Some(&[0; BATCH_BYTES_MAX])))),
        ("too large without its compression", MessageTooLarge, append(inflating)),
        ("far future", InvalidTimestamp, append(with_record(i64::MAX / 2, Some(b"key")))),
    ]
}

fn requests() -> Vec<Row> {
    let by_id = produce(|r| r.topic_data[0].topic_id = UNKNOWN_ID).versions(13, 13);
    let of_stranger = changed(committed_fetch(TOPIC, 0, 0, 1), |r| r.replica_id = UNKNOWN_NODE);
    let fetch_by_id = changed(committed_fetch("", 0, 0, 1), |r| r.topics[0].topic_id = UNKNOWN_ID);
    vec![
        ("acks=2", InvalidRequiredAcks, produce(|r| r.acks = 2)),
        ("internal topic", InvalidTopicException, produce(|r| r.topic_data[0].name = OFFSETS_TOPIC.into())),
        ("unknown topic", UnknownTopicOrPartition, produce(|r| r.topic_data[0].name = ABSENT.into())),
        ("unknown topic id", UnknownTopicId, by_id),
        ("partition -1", UnknownTopicOrPartition, produce(|r| r.topic_data[0].partition_data[0].index = -1)),
        ("two producers in a transaction", InvalidProducerIdMapping, produce(use_two_producers)),
        ("negative offset", OffsetOutOfRange, fetch(TOPIC, 0, -5)),
        ("partition -1", UnknownTopicOrPartition, fetch(TOPIC, -1, 0)),
        ("unknown topic", UnknownTopicOrPartition, fetch(ABSENT, 0, 0)),
        ("unknown topic id", UnknownTopicId, call(fetch_by_id)),
        ("not a replica", NotLeaderOrFollower, call(of_stranger).versions(4, 12).to(Target::FirstBroker)),
        ("partition twice", InvalidRequest, list_offsets(TOPIC, &[-2, -2])),
        ("unknown special timestamp", UnsupportedVersion, list_offsets(TOPIC, &[-7])),
        ("greatest timestamp too early", UnsupportedVersion, list_offsets(TOPIC, &[-3]).versions(1, 6)),
        ("earliest local offset too early", UnsupportedVersion, list_offsets(TOPIC, &[-4]).versions(1, 7)),
        ("latest tiered offset too early", UnsupportedVersion, list_offsets(TOPIC, &[-5]).versions(1, 8)),
        ("pending upload too early", UnsupportedVersion, list_offsets(TOPIC, &[-6]).versions(1, 10)),
        ("unknown topic", UnknownTopicOrPartition, list_offsets(ABSENT, &[-1])),
        ("compacted topic", PolicyViolation, delete_records(TOPIC, 0)),
        ("internal topic", InvalidTopicException, delete_records(OFFSETS_TOPIC, 0)),
        ("negative offset", OffsetOutOfRange, delete_records(stray_batches::TOPIC, -2)),
        ("offset past the end", OffsetOutOfRange, delete_records(stray_batches::TOPIC, i64::MAX)),
        ("unknown topic", UnknownTopicOrPartition, delete_records(ABSENT, 0)),
    ]
}

fn batch(options: BatchOptions, timestamp: i64, key: Option<&[u8]>) -> Vec<u8> {
    let mut batch = BatchBuilder::new(options);
    batch.append(timestamp, key, Some(b"refused"), &[]).expect("a small record");
    batch.build_vec().expect("a batch with a record")
}

fn with_options(change: fn(&mut BatchOptions)) -> Vec<u8> {
    batch(changed(BatchOptions::default(), change), 1, Some(b"key"))
}

fn with_record(timestamp: i64, key: Option<&[u8]>) -> Vec<u8> {
    batch(BatchOptions::default(), timestamp, key)
}

fn valid() -> Vec<u8> {
    with_options(|_| {})
}

/// A batch with other bytes at a position, and with the CRC that fits them.
fn patched(position: usize, bytes: &[u8]) -> Vec<u8> {
    let mut batch = valid();
    batch[position..position + bytes.len()].copy_from_slice(bytes);
    let crc = crc32c(&batch[ATTRIBUTES..]);
    batch[CRC..ATTRIBUTES].copy_from_slice(&crc.to_be_bytes());
    batch
}

fn produce_request(records: Vec<u8>) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(records.into()) }];
    let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: 1, timeout_ms: 1000, topic_data, transactional_id: None }
}

fn append(records: Vec<u8>) -> Call {
    call(produce_request(records)).versions(3, 12).to(Target::FirstBroker)
}

fn produce(change: fn(&mut ProduceRequest)) -> Call {
    call(changed(produce_request(valid()), change)).versions(3, 12).to(Target::FirstBroker)
}

fn use_two_producers(request: &mut ProduceRequest) {
    let partition = |index: i32| {
        let producer_id = ProducerId((1 << 41) + i64::from(index));
        let options = BatchOptions {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence: 0,
            ..Default::default()
        };
        PartitionProduceData { index, records: Some(stray_batches::batch(options)) }
    };
    request.transactional_id = some(ABSENT);
    request.topic_data[0].partition_data = vec![partition(0), partition(1)];
}

fn fetch(topic: &'static str, partition: i32, offset: i64) -> Call {
    call(committed_fetch(topic, partition, offset, 1000)).versions(4, 12).to(Target::FirstBroker)
}

/// Names partition 0 once for each timestamp.
fn list_offsets(topic: &str, timestamps: &[i64]) -> Call {
    let partition =
        |&timestamp| ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp };
    let topic =
        ListOffsetsTopic { name: topic.into(), partitions: timestamps.iter().map(partition).collect() };
    call(ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() })
        .to(Target::FirstBroker)
}

fn delete_records(topic: &str, offset: i64) -> Call {
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset }];
    let topics = vec![DeleteRecordsTopic { name: topic.into(), partitions }];
    call(DeleteRecordsRequest { topics, timeout_ms: 1000 }).versions(0, 2).to(Target::FirstBroker)
}
