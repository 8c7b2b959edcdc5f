//! A producer for the topic that validates schemas, with several requests in flight. A valid one is idempotent, often
//! registers a schema just before it uses it, and repeats each batch until it is acknowledged. An invalid one has an
//! unknown id in each batch, beside the id that will be registered next, or sends a batch from which no id can be read.

use std::collections::VecDeque;

use bytes::Bytes;
use platform::Random;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::{CreateTopicsRequest, MetadataRequest, ProduceRequest};
use protocol::{ApiKey, ErrorCode, Response, Str};
use records::{BatchBuilder, BatchOptions, Codec, Compression, HEADER_SIZE, RecordHeader, crc32c};
use types::{ProducerEpoch, ProducerId, TopicIdPartition};

use super::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::schema_ids::{TOPIC, value};
use crate::model::Model;

const IN_FLIGHT_MAX: usize = 4;
/// The positions of a batch's CRC, and of the first byte that it covers.
const CRC: usize = 17;
const ATTRIBUTES: usize = 21;

#[derive(Default)]
pub struct SchemaProducer {
    /// `None` for the invalid producer.
    id: Option<ProducerId>,
    is_connected: bool,
    is_created: bool,
    /// The batches without a final answer, each with the sequence number after it.
    unanswered: VecDeque<(Bytes, i32)>,
    in_flight: usize,
    next_sequence: i32,
}

impl SchemaProducer {
    /// Its producer id is so high that no node assigns it during a run.
    pub fn valid(number: i64) -> SchemaProducer {
        SchemaProducer { id: Some(ProducerId((1 << 41) + number)), ..SchemaProducer::default() }
    }

    pub fn invalid() -> SchemaProducer {
        SchemaProducer::default()
    }

    fn add_batch(&mut self, api: &mut ClientContext<'_>) {
        if self.id.is_none() && api.random.one_in(3) {
            self.next_sequence += 1;
            return self.unanswered.push_back((malformed_batch(api.random, api.wall_ms), self.next_sequence));
        }
        let newest = &mut api.model.schema_ids.newest;
        *newest += if self.id.is_some() && api.random.one_in(4) { 2 } else { 0 };
        let known = [*newest, *newest, 0, 2 * api.random.below(*newest as u64 / 2 + 1) as i32];
        let known = known[api.random.below(4) as usize];
        let ids = if self.id.is_some() {
            vec![known; 1 + api.random.below(3) as usize]
        } else {
            vec![known, *newest + 2, 1]
        };
        let compression = Compression::new(if api.random.one_in(4) { Codec::Lz4 } else { Codec::None });
        let mut options = BatchOptions { compression, ..Default::default() };
        if let Some(id) = self.id {
            (options.producer_id, options.producer_epoch) = (id, ProducerEpoch(0));
            options.base_sequence = self.next_sequence;
        }
        let mut batch = BatchBuilder::new(options);
        for id in ids {
            batch
                .append(api.wall_ms, None, Some(&value(id, self.next_sequence)), &[])
                .expect("a small record");
            self.next_sequence += 1;
        }
        self.unanswered.push_back((batch.build().expect("a batch with records"), self.next_sequence));
    }

    fn send_batches(&mut self, api: &mut ClientContext<'_>) {
        // A log accepts any sequence number from a new producer, so a change of the leader could reorder its first batches.
        let is_new = self.id.is_some_and(|id| !api.model.schema_ids.acknowledged.contains_key(&id));
        let in_flight_max = if is_new { 1 } else { IN_FLIGHT_MAX };
        for _ in 0..=api.random.below(3) {
            if self.unanswered.len() < in_flight_max && !api.model.producing_ended {
                self.add_batch(api);
            }
        }
        for (records, _) in self.unanswered.iter().skip(self.in_flight) {
            let partition_data = vec![PartitionProduceData { index: 0, records: Some(records.clone()) }];
            let topic =
                TopicProduceData { name: Str::from_static(TOPIC), partition_data, ..Default::default() };
            api.send(
                9,
                ProduceRequest { acks: -1, timeout_ms: 3000, topic_data: vec![topic], ..Default::default() },
            );
        }
        self.in_flight = self.unanswered.len();
    }

    fn on_produced(&mut self, api: &mut ClientContext<'_>, answer: &PartitionProduceResponse) {
        let code = answer.error_code;
        api.count_error(ApiKey::Produce, code);
        let end = self.unanswered.front().map_or(0, |(_, end)| *end);
        // A deposed leader lacks the batches that its successor has acknowledged.
        let is_leader =
            api.model.schema_ids.partition.is_some_and(|id| api.model.is_led_by(&id, api.machine));
        let wrong = match (ErrorCode::from(code), self.id) {
            (ErrorCode::None, Some(id)) => {
                self.unanswered.pop_front();
                api.model.schema_ids.acknowledged.insert(id, end);
                return;
            }
            (error @ (ErrorCode::InvalidRecord | ErrorCode::CorruptMessage), None) => {
                api.log_line(|| format!("{TOPIC} refuses an invalid batch with {error}"));
                return drop(self.unanswered.pop_front());
            }
            (ErrorCode::None, None) => "has accepted a batch without a known schema id",
            (ErrorCode::InvalidRecord, Some(_)) => "has refused a schema that was registered before",
            // After a restart, a replica recognises only the last batch of a producer as a duplicate, as in Kafka. An
            // earlier one is in the log too, which the final check of the records confirms.
            (ErrorCode::OutOfOrderSequenceNumber, _) if last_sequence(answer) >= Some(end) => {
                api.log_line(|| format!("{TOPIC} has forgotten the batch before sequence {end}"));
                return drop(self.unanswered.pop_front());
            }
            (ErrorCode::OutOfOrderSequenceNumber, _) if is_leader => {
                "has let a batch overtake another of its connection"
            }
            _ => {
                api.close();
                return self.on_closed(api);
            }
        };
        api.model.violation(format!("{TOPIC} {wrong}"));
    }
}

/// The producer's last sequence number in the log, from the message of an out-of-order error.
fn last_sequence(answer: &PartitionProduceResponse) -> Option<i32> {
    let text = answer.error_message.as_deref()?.strip_suffix(" (current end sequence number)")?;
    text.rsplit(' ').next()?.parse().ok()
}

/// A batch with one flaw. Without it, the batch would be accepted, because the id 0 is always registered.
fn malformed_batch(random: &mut Random, wall_ms: i64) -> Bytes {
    let valid = value(0, 0);
    let build = |value: &[u8], headers: &[RecordHeader<'_>]| {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(wall_ms, None, Some(value), headers).expect("a small record");
        batch.build_vec().expect("a batch with a record")
    };
    let mut batch = build(&valid, &[]);
    match random.below(5) {
        0 => batch = build(b"plain text", &[]),
        // The id is cut short.
        1 => batch = build(&valid[..3], &[]),
        // An id in a header takes the place of the one in the value.
        2 => batch = build(&valid, &[RecordHeader { key: b"__value_schema_id", value: Some(b"no id") }]),
        3 => batch[CRC] ^= 1,
        _ => {
            // The record claims 63 bytes, more than the batch has. The CRC fits.
            batch[HEADER_SIZE] = 126;
            let crc = crc32c(&batch[ATTRIBUTES..]);
            batch[CRC..ATTRIBUTES].copy_from_slice(&crc.to_be_bytes());
        }
    }
    batch.into()
}

fn create_topic(model: &Model) -> CreateTopicsRequest {
    let mut configs = vec![("confluent.value.schema.validation", "true"), ("retention.ms", "-1")];
    configs.extend((!model.is_lossless).then_some(("flush.messages", "1")));
    let config =
        |(name, value): (&str, &str)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    let topic = CreatableTopic {
        name: Str::from_static(TOPIC),
        num_partitions: 1,
        replication_factor: model.nodes.min(3) as i16,
        configs: configs.into_iter().map(config).collect(),
        ..Default::default()
    };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 5000, validate_only: false }
}

impl Program for SchemaProducer {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let partition = api.model.schema_ids.partition;
        if !std::mem::replace(&mut self.is_connected, true) {
            api.connect_to_leader(partition.as_slice());
        }
        if partition.is_some() && self.is_created {
            self.send_batches(api);
        } else if std::mem::replace(&mut self.in_flight, 1) == 0 {
            match self.is_created {
                false => api.send(7, create_topic(api.model)),
                true => api.send(12, MetadataRequest { topics: None, ..Default::default() }),
            };
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.in_flight -= 1;
        match &reply.response {
            Response::CreateTopics(response) => {
                let code = ErrorCode::from(response.topics[0].error_code);
                self.is_created = matches!(code, ErrorCode::None | ErrorCode::TopicAlreadyExists);
            }
            Response::Metadata(response) => {
                let topic = response.topics.iter().find(|topic| topic.name.as_deref() == Some(TOPIC));
                let found = topic.map(|topic| TopicIdPartition { topic_id: topic.topic_id, partition: 0 });
                api.model.schema_ids.partition = api.model.schema_ids.partition.or(found);
            }
            Response::Produce(response) => {
                self.on_produced(api, &response.responses[0].partition_responses[0])
            }
            _ => {}
        }
        api.wake_in_about(30_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        (self.is_connected, self.in_flight) = (false, 0);
        api.wake_in_about(40_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        match (self.unanswered.len(), self.next_sequence) {
            (0, 1..) => Progress::Good,
            (left, sent) => {
                Progress::Stuck(format!("it has sent {sent} records, and {left} batches have no answer"))
            }
        }
    }

    fn name(&self) -> &'static str {
        "schema producer"
    }
}
