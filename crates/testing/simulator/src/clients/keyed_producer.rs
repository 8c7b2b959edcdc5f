//! The producer for the simulation's compacted topic. It creates the topic, writes values and tombstones for a few
//! keys, and retries each batch until it is acknowledged. It also changes the log cleaner's settings, and configures
//! short segments for internal topics.

use bytes::Bytes;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    CreateTopicsRequest, IncrementalAlterConfigsRequest, MetadataRequest, ProduceRequest, ProduceResponse,
};
use protocol::{ApiKey, ErrorCode, Response, Str};
use records::{BatchBuilder, BatchOptions, Codec, Compression};
use types::{ProducerEpoch, TopicIdPartition};

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::compaction::{KEYS, PRODUCER, RETENTION_MS, TOPIC};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "the keyed producer";
/// The `resource_type` values for a topic and a broker in IncrementalAlterConfigs.
const OF_TOPIC: i8 = 2;
const OF_BROKER: i8 = 4;

#[derive(Default)]
pub struct KeyedProducer {
    /// The pending request, with whether the producer had sent its last batch by then.
    exchange: Exchange<bool>,
    is_created: bool,
    is_configured: bool,
    unacknowledged: Option<Bytes>,
}

fn one_of(api: &mut ClientContext<'_>, values: &[&'static str]) -> &'static str {
    values[api.random.below(values.len() as u64) as usize]
}

fn create_topic(api: &mut ClientContext<'_>) -> CreateTopicsRequest {
    let drawn = api.model.compaction.config;
    let mut configs = vec![
        ("cleanup.policy", if drawn.deletes { "compact,delete" } else { "compact" }.to_owned()),
        ("retention.ms", RETENTION_MS.to_string()),
        ("internal.segment.bytes", drawn.segment_bytes.to_string()),
        ("index.interval.bytes", drawn.index_interval_bytes.to_string()),
        ("min.cleanable.dirty.ratio", drawn.dirty_ratio.to_string()),
        ("min.compaction.lag.ms", drawn.min_lag_ms.to_string()),
        ("max.compaction.lag.ms", drawn.max_lag_ms.to_string()),
        ("delete.retention.ms", drawn.delete_retention_ms.to_string()),
    ];
    configs.extend(drawn.segment_ms.map(|ms| ("segment.ms", ms.to_string())));
    configs.extend((!api.model.is_lossless).then(|| ("flush.messages", "1".to_owned())));
    let config =
        |(name, value): (&str, String)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    let topic = CreatableTopic {
        name: Str::from_static(TOPIC),
        num_partitions: 1,
        replication_factor: api.model.nodes.min(3) as i16,
        configs: configs.into_iter().map(config).collect(),
        ..Default::default()
    };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 5000, validate_only: false }
}

/// Draws the cleaner's settings. Once producing has ended they no longer slow it down, so that `compaction_delay` can
/// expect it to finish.
fn configure_cleaner(api: &mut ClientContext<'_>) -> IncrementalAlterConfigsRequest {
    let config = |&(name, value): &(&str, &str)| AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    let resource = |resource_type, name: &str, configs: &[(&str, &str)]| AlterConfigsResource {
        resource_type,
        resource_name: name.into(),
        configs: configs.iter().map(config).collect(),
    };
    let rates = if api.model.producing_ended { &["1e9"][..] } else { &["50000", "1e9", "1e9"] };
    // With the small load factor, the cleaner's key map has capacity for only 8 or 16 keys.
    let load_factors = if api.model.producing_ended { &["0.9"][..] } else { &["0.000003", "0.9"] };
    let of_cleaner = [
        ("log.cleaner.backoff.ms", one_of(api, &["100", "700"])),
        ("log.cleaner.threads", one_of(api, &["1", "2"])),
        ("log.cleaner.io.buffer.size", one_of(api, &["100", "524288"])),
        ("log.cleaner.io.max.bytes.per.second", one_of(api, rates)),
        ("log.cleaner.io.buffer.load.factor", one_of(api, load_factors)),
    ];
    let of_topics = [("segment.ms", one_of(api, &["700", "3000"]))];
    let resources = vec![
        resource(OF_BROKER, "", &of_cleaner),
        resource(OF_TOPIC, "__consumer_offsets", &of_topics),
        resource(OF_TOPIC, "__transaction_state", &of_topics),
    ];
    IncrementalAlterConfigsRequest { resources, validate_only: false }
}

fn next_batch(api: &mut ClientContext<'_>) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions {
        compression: Compression::new(if api.random.one_in(4) { Codec::Snappy } else { Codec::None }),
        producer_id: PRODUCER,
        producer_epoch: ProducerEpoch(0),
        base_sequence: api.model.compaction.next_sequence() as i32,
        ..Default::default()
    });
    for _ in 0..1 + api.random.below(4) {
        // High-numbered keys are written rarely, so that their records survive many passes of the cleaner.
        let bound = 1 + api.random.below(KEYS);
        let key = api.random.below(bound) as u8;
        let value = api.model.compaction.add(key, api.random.one_in(5));
        batch
            .append(api.wall_ms, Some(&[key]), value.as_ref().map(|value| &value[..]), &[])
            .expect("a small record");
    }
    batch.build().expect("a batch with records")
}

/// A request that appends a batch to the compacted topic.
pub(super) fn produce(api: &mut ClientContext<'_>, records: Bytes) -> ProduceRequest {
    api.model.compaction.written_at = api.now;
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(records) }];
    let topic = TopicProduceData { name: Str::from_static(TOPIC), partition_data, ..Default::default() };
    ProduceRequest { acks: -1, timeout_ms: 3000, topic_data: vec![topic], ..Default::default() }
}

impl KeyedProducer {
    fn on_produced(&mut self, api: &mut ClientContext<'_>, response: &ProduceResponse) {
        let code = response.responses[0].partition_responses[0].error_code;
        api.count_error(ApiKey::Produce, code);
        // A deposed leader lacks the batches that its successor has acknowledged.
        let is_leader =
            api.model.compaction.partition.is_some_and(|id| api.model.is_led_by(&id, api.machine));
        match ErrorCode::from(code) {
            ErrorCode::None => self.unacknowledged = None,
            ErrorCode::OutOfOrderSequenceNumber if is_leader => {
                api.model.violation(format!("{TOPIC} has lost the last sequence number of its producer"));
            }
            _ => {
                api.close();
                self.exchange.on_closed();
            }
        }
    }
}

impl Program for KeyedProducer {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let partition = api.model.compaction.partition;
        if self.exchange.begin_connection() {
            api.connect_to_leader(partition.as_slice());
        }
        let is_done = api.model.producing_ended && self.unacknowledged.is_none();
        if self.exchange.is_waiting() || is_done && api.model.compaction.unthrottled_since.is_some() {
            return;
        }
        if !self.is_created {
            let request = create_topic(api);
            self.exchange.send(api, 7, request, is_done);
        } else if partition.is_none() {
            self.exchange.send(api, 12, MetadataRequest { topics: None, ..Default::default() }, is_done);
        } else if is_done || !api.model.faults_ended && (!self.is_configured || api.random.one_in(50)) {
            let request = configure_cleaner(api);
            self.exchange.send(api, 1, request, is_done);
        } else {
            let batch = self.unacknowledged.get_or_insert_with(|| next_batch(api));
            let request = produce(api, batch.clone());
            self.exchange.send(api, 9, request, is_done);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let was_done = self.exchange.answered(api, &reply, NAME) == Some(true);
        match &reply.response {
            Response::CreateTopics(response) => {
                let code = ErrorCode::from(response.topics[0].error_code);
                self.is_created = matches!(code, ErrorCode::None | ErrorCode::TopicAlreadyExists);
            }
            Response::Metadata(response) => {
                let topic = response.topics.iter().find(|topic| topic.name.as_deref() == Some(TOPIC));
                api.model.compaction.partition =
                    topic.map(|topic| TopicIdPartition { topic_id: topic.topic_id, partition: 0 });
            }
            Response::IncrementalAlterConfigs(response) => {
                let mut results = response.responses.iter();
                let is_accepted = results.any(|one| one.resource_type == OF_BROKER && one.error_code == 0);
                self.is_configured |= is_accepted;
                if is_accepted && was_done {
                    api.model.compaction.unthrottled_since = Some(api.now);
                }
            }
            Response::Produce(response) => self.on_produced(api, response),
            _ => {}
        }
        api.wake_in_about(40_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(40_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.unacknowledged {
            Some(_) => Progress::Stuck("its last batch is not acknowledged".to_owned()),
            None => Progress::Good,
        }
    }

    fn name(&self) -> &'static str {
        "keyed producer"
    }
}
