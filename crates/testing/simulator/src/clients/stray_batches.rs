//! A client that sends transactional batches outside of any transaction, and checks that a read_committed consumer
//! still makes progress. It uses a dedicated topic with a single replica. Before the node with that replica starts, the
//! simulator sometimes adds a hanging transaction to the log, of the kind that older releases accepted (see
//! `hanging_transactions.rs`).

use bytes::Bytes;
use protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{CreateTopicsRequest, FetchRequest, ProduceRequest};
use protocol::{ApiKey, ErrorCode, Response, Str};
use records::{BatchBuilder, BatchOptions, Batches};
use types::{ProducerEpoch, ProducerId};

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::SECOND;

pub const TOPIC: &str = "strays";
const READ_COMMITTED: i8 = 1;
/// The longest time for which a hanging transaction may block a read_committed consumer. It allows for two of the
/// leader's checks for such transactions on the slowest clock, plus the delivery of the response.
const HELD_UP_MAX: u64 = 6 * SECOND;

enum AwaitedReply {
    Create,
    Append,
    Transactional,
    Read,
}

#[derive(Default)]
pub struct StrayBatchClient {
    exchange: Exchange<AwaitedReply>,
    is_there: bool,
    position: i64,
    high_watermark: i64,
    /// When an open transaction began to block this client's `read_committed` fetches, if one is blocking them.
    held_up_since: Option<u64>,
    /// How long an open transaction had been blocking `read_committed` fetches, as of the last fetch.
    held_up: u64,
}

/// A transactional batch with one record.
pub fn batch(options: BatchOptions) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions { transactional: true, ..options });
    batch.append(1, None, Some(b"stray"), &[]).expect("a small record");
    batch.build().expect("a batch with a record")
}

/// Builds a `read_committed` fetch for one partition that returns without waiting for records.
pub fn committed_fetch(
    topic: &'static str,
    partition: i32,
    fetch_offset: i64,
    max_bytes: i32,
) -> FetchRequest {
    let partition =
        FetchPartition { partition, fetch_offset, partition_max_bytes: max_bytes, ..Default::default() };
    let topic =
        FetchTopic { topic: Str::from_static(topic), partitions: vec![partition], ..Default::default() };
    FetchRequest {
        replica_id: -1,
        min_bytes: 1,
        max_bytes,
        isolation_level: READ_COMMITTED,
        session_epoch: -1,
        topics: vec![topic],
        ..Default::default()
    }
}

impl StrayBatchClient {
    pub fn new() -> StrayBatchClient {
        StrayBatchClient::default()
    }

    fn create(&mut self, api: &mut ClientContext<'_>) {
        let assignment = CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![1] };
        let config = CreatableTopicConfig {
            name: Str::from_static("retention.ms"),
            value: Some(Str::from_static("-1")),
        };
        let topic = CreatableTopic {
            name: Str::from_static(TOPIC),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![assignment],
            configs: vec![config],
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 5000, validate_only: false };
        self.exchange.send(api, 7, request, AwaitedReply::Create);
    }

    fn produce(&mut self, api: &mut ClientContext<'_>, records: Bytes, pending: AwaitedReply) {
        let version = api.version(ApiKey::Produce, 3, 12);
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(records) }];
        let topic = TopicProduceData { name: Str::from_static(TOPIC), partition_data, ..Default::default() };
        let request =
            ProduceRequest { acks: -1, timeout_ms: 3000, topic_data: vec![topic], ..Default::default() };
        self.exchange.send(api, version, request, pending);
    }

    fn append(&mut self, api: &mut ClientContext<'_>) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(api.wall_ms, None, Some(b"plain"), &[]).expect("a small record");
        let records = batch.build().expect("a batch with a record");
        self.produce(api, records, AwaitedReply::Append);
    }

    fn produce_transactional(&mut self, api: &mut ClientContext<'_>) {
        let is_idempotent = !api.random.one_in(4);
        let (id, epoch, base_sequence) = if is_idempotent { (77, 0, 0) } else { (-1, -1, -1) };
        let records = batch(BatchOptions {
            producer_id: ProducerId(id),
            producer_epoch: ProducerEpoch(epoch),
            base_sequence,
            ..Default::default()
        });
        self.produce(api, records, AwaitedReply::Transactional);
    }

    fn read(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::Fetch, 5, 12);
        let max_wait_ms = [0, 300][api.random.below(2) as usize];
        let request = FetchRequest { max_wait_ms, ..committed_fetch(TOPIC, 0, self.position, 1 << 20) };
        self.exchange.send(api, version, request, AwaitedReply::Read);
    }

    /// Returns true if the client must connect to another node.
    fn on_read(&mut self, api: &mut ClientContext<'_>, response: &protocol::messages::FetchResponse) -> bool {
        let Some(data) = response.responses.first().and_then(|topic| topic.partitions.first()) else {
            return response.error_code != 0;
        };
        api.count_error(ApiKey::Fetch, data.error_code);
        match ErrorCode::from(data.error_code) {
            ErrorCode::None => {}
            // The log has lost records from disk, so start reading from the beginning again.
            ErrorCode::OffsetOutOfRange => {
                self.position = 0;
                return false;
            }
            _ => return true,
        }
        let bytes = data.records.bytes().unwrap_or_default();
        for batch in Batches::new(&bytes).flatten() {
            if batch.is_control() {
                api.coverage.count("transition", "hanging transaction ended");
            }
            self.position = self.position.max(batch.next_offset().0);
        }
        self.high_watermark = data.high_watermark;
        if data.last_stable_offset < data.high_watermark {
            let since = *self.held_up_since.get_or_insert(api.now);
            self.held_up = api.now - since;
        } else {
            (self.held_up_since, self.held_up) = (None, 0);
        }
        false
    }

    /// Returns true if the client must connect to another node.
    fn on_produced(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &protocol::messages::ProduceResponse,
        is_transactional: bool,
    ) -> bool {
        let answers = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        let code = answers.map(|answer| answer.error_code).next().unwrap_or(-1);
        api.count_error(ApiKey::Produce, code);
        if is_transactional && ErrorCode::from(code) != ErrorCode::TransactionalIdAuthorizationFailed {
            let text = format!("a transactional batch without a transaction is answered with {code}");
            api.model.violation(text);
        }
        !is_transactional && code != 0
    }
}

impl Program for StrayBatchClient {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
        }
        if self.exchange.is_waiting() {
            return;
        }
        match api.random.below(6) {
            _ if !self.is_there => self.create(api),
            0 if !api.model.producing_ended => self.append(api),
            1 => self.produce_transactional(api),
            _ => self.read(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, "the client with stray batches") else {
            return;
        };
        let asks_wrong_node = match (&reply.response, pending) {
            (Response::CreateTopics(response), AwaitedReply::Create) => {
                let code = response.topics.first().map_or(-1, |topic| topic.error_code);
                api.count_error(ApiKey::CreateTopics, code);
                self.is_there =
                    [ErrorCode::None, ErrorCode::TopicAlreadyExists].contains(&ErrorCode::from(code));
                false
            }
            (Response::Produce(response), AwaitedReply::Append) => self.on_produced(api, response, false),
            (Response::Produce(response), AwaitedReply::Transactional) => {
                self.on_produced(api, response, true)
            }
            (Response::Fetch(response), AwaitedReply::Read) => self.on_read(api, response),
            _ => {
                api.model.violation(
                    "the client with stray batches got a response to a request that it did not send",
                );
                false
            }
        };
        if asks_wrong_node && api.model.is_cluster {
            api.close();
            self.exchange.on_closed();
        }
        api.wake_in_about(40_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(20_000);
    }

    fn on_faults_ended(&mut self) {
        (self.held_up_since, self.held_up) = (None, 0);
    }

    fn progress(&self, _: &Model) -> Progress {
        let (position, end) = (self.position, self.high_watermark);
        match self.held_up {
            HELD_UP_MAX.. => Progress::Stuck(format!(
                "a transaction has held back committed records at {position} of {end} for {} s",
                self.held_up / SECOND
            )),
            0 if self.is_there && position != end => {
                Progress::Stuck(format!("the consumer has reached offset {position} of {end}"))
            }
            _ => self.exchange.progress("the client with stray batches"),
        }
    }

    fn name(&self) -> &'static str {
        "client with stray batches"
    }
}
