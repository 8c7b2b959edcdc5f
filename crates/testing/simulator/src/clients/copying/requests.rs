//! The requests sent by the exactly-once workload's transactional producers and its reader.

use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Str};
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use super::job_name;
use crate::clients::coordinator;
use crate::commands::ClientContext;
use crate::invariants::exactly_once::{self, CopiedNumber, JOBS, PARTITIONS, TOPIC};
use crate::model::Model;

pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
pub const TRANSACTION_TIMEOUT_MS: i32 = 1500;
/// The key and the value of a record that the probe writes outside of its transaction. The reader skips it, because a
/// partition that has forgotten the producer accepts it.
pub const PLAIN_RECORD: &[u8] = b"plain";

/// The group member for which a producer commits offsets.
#[derive(Clone)]
pub struct Member {
    pub id: Str,
    pub instance_id: Option<Str>,
    /// The generation of a classic group, or the member epoch.
    pub generation: i32,
}

impl Member {
    pub const NONE: Member = Member { id: Str::from_static(""), instance_id: None, generation: -1 };
}

/// The identity of a transactional producer. Each method sends one request as that producer.
#[derive(Clone, Copy, Debug)]
pub struct Identity {
    pub job: i64,
    pub producer_id: i64,
    pub epoch: i16,
    /// True if the producer uses the `transaction.version` 2 protocol, which bumps its epoch with every transaction.
    pub raises_epochs: bool,
}

impl Identity {
    /// A producer whose transactional id and group nobody has used yet.
    pub fn unused(model: &mut Model, raises_epochs: bool) -> Identity {
        model.exactly_once.last_transaction += 1;
        let job = JOBS + model.exactly_once.last_transaction;
        Identity { job, producer_id: -1, epoch: -1, raises_epochs }
    }

    pub fn name(&self) -> Str {
        job_name(self.job).into()
    }

    /// Chooses the request version: `first_new` if the producer follows `transaction.version` 2, and otherwise a random
    /// earlier version.
    fn version(&self, api: &mut ClientContext<'_>, api_key: ApiKey, first_new: i16) -> i16 {
        if self.raises_epochs { first_new } else { api.version(api_key, 0, first_new - 1) }
    }

    pub fn init(&self, api: &mut ClientContext<'_>) {
        self.init_with_timeout(api, TRANSACTION_TIMEOUT_MS);
    }

    pub fn init_with_timeout(&self, api: &mut ClientContext<'_>, transaction_timeout_ms: i32) {
        let version = api.version(ApiKey::InitProducerId, if self.producer_id < 0 { 0 } else { 3 }, 5);
        let request = InitProducerIdRequest {
            transactional_id: Some(self.name()),
            transaction_timeout_ms,
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            ..Default::default()
        };
        api.send(version, request);
    }

    pub fn add_partition(&self, api: &mut ClientContext<'_>, partition: i64) {
        let version = api.version(ApiKey::AddPartitionsToTxn, 0, 3);
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.name(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: TOPIC.into(),
                partitions: vec![partition as i32],
            }],
            ..Default::default()
        };
        api.send(version, request);
    }

    fn batch(&self, base_sequence: i32, transactional: bool) -> BatchBuilder {
        BatchBuilder::new(BatchOptions {
            producer_id: ProducerId(self.producer_id),
            producer_epoch: ProducerEpoch(self.epoch),
            base_sequence,
            transactional,
            ..Default::default()
        })
    }

    pub fn produce(&self, api: &mut ClientContext<'_>, copy: CopiedNumber, base_sequence: i32) {
        let mut batch = self.batch(base_sequence, true);
        // An aborted record has the same key as the committed record for the same number. This tests that the cleaner
        // does not treat the aborted record as a newer value.
        let key = format!("{}/{}", copy.job, copy.number);
        batch.append(api.wall_ms, Some(key.as_bytes()), Some(&copy.encode()), &[]).expect("a small record");
        self.send_batch(api, copy.number % PARTITIONS, batch, Some(self.name()));
    }

    /// Writes as an idempotent producer without transactions would.
    pub fn produce_plain(&self, api: &mut ClientContext<'_>, partition: i64, base_sequence: i32) {
        let mut batch = self.batch(base_sequence, false);
        batch.append(api.wall_ms, Some(PLAIN_RECORD), Some(PLAIN_RECORD), &[]).expect("a small record");
        self.send_batch(api, partition, batch, None);
    }

    fn send_batch(
        &self,
        api: &mut ClientContext<'_>,
        partition: i64,
        batch: BatchBuilder,
        transactional_id: Option<Str>,
    ) {
        let partition_data =
            vec![PartitionProduceData { index: partition as i32, records: batch.build().ok() }];
        let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
        let version = self.version(api, ApiKey::Produce, 12);
        api.send(version, ProduceRequest { transactional_id, acks: -1, timeout_ms: 800, topic_data });
    }

    pub fn add_offsets(&self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::AddOffsetsToTxn, 0, 4);
        let request = AddOffsetsToTxnRequest {
            transactional_id: self.name(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            group_id: self.name(),
        };
        api.send(version, request);
    }

    /// Joins the job's classic group as a new static member.
    pub fn join(&self, api: &mut ClientContext<'_>, instance_id: &str, session_ms: i32) {
        let version = api.version(ApiKey::JoinGroup, 5, 9);
        let request = JoinGroupRequest {
            group_id: self.name(),
            session_timeout_ms: session_ms,
            rebalance_timeout_ms: session_ms,
            group_instance_id: Some(instance_id.into()),
            protocol_type: "copying".into(),
            protocols: vec![JoinGroupRequestProtocol { name: "copying".into(), ..Default::default() }],
            ..Default::default()
        };
        api.send(version, request);
    }

    pub fn sync(&self, api: &mut ClientContext<'_>, member: &Member) {
        let request = SyncGroupRequest {
            group_id: self.name(),
            generation_id: member.generation,
            member_id: member.id.clone(),
            group_instance_id: member.instance_id.clone(),
            ..Default::default()
        };
        api.send(4, request);
    }

    pub fn commit_offset(&self, api: &mut ClientContext<'_>, committed_offset: i64, member: Member) {
        self.commit_offset_of(api, 0, committed_offset, member);
    }

    pub fn commit_offset_of(
        &self,
        api: &mut ClientContext<'_>,
        partition_index: i32,
        committed_offset: i64,
        member: Member,
    ) {
        // Version 3 is the first that can name a member.
        let oldest = if member.id.is_empty() { 0 } else { 3 };
        let version = if self.raises_epochs { 5 } else { api.version(ApiKey::TxnOffsetCommit, oldest, 4) };
        let partitions =
            vec![TxnOffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() }];
        let request = TxnOffsetCommitRequest {
            transactional_id: self.name(),
            group_id: self.name(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            generation_id_or_member_epoch: member.generation,
            member_id: member.id,
            group_instance_id: member.instance_id,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: TOPIC.into(),
                partitions,
                ..Default::default()
            }],
        };
        api.send(version, request);
    }

    pub fn end(&self, api: &mut ClientContext<'_>, committed: bool) {
        let (producer_id, producer_epoch) = (self.producer_id, self.epoch);
        let version = self.version(api, ApiKey::EndTxn, 5);
        api.send(
            version,
            EndTxnRequest { transactional_id: self.name(), producer_id, producer_epoch, committed },
        );
    }

    pub fn describe(&self, api: &mut ClientContext<'_>) {
        api.send(0, DescribeTransactionsRequest { transactional_ids: vec![self.name()] });
    }

    /// Sends an abort marker straight to a partition's leader, as `kafka-transactions.sh abort` does.
    pub fn abort_in_partition(&self, api: &mut ClientContext<'_>, partition: i64, coordinator_epoch: i32) {
        let topic = WritableTxnMarkerTopic { name: TOPIC.into(), partition_indexes: vec![partition as i32] };
        let marker = WritableTxnMarker {
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            transaction_result: false,
            topics: vec![topic],
            coordinator_epoch,
            transaction_version: 0,
        };
        api.send(1, WriteTxnMarkersRequest { markers: vec![marker] });
    }
}

/// Asks for the offset of a job's group. The answer is an error while a transaction has a newer offset.
pub fn fetch_stable_offset(api: &mut ClientContext<'_>, job: i64) {
    let group_id = job_name(job).into();
    let topics = Some(vec![OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes: vec![0] }]);
    api.send(7, OffsetFetchRequest { group_id, topics, require_stable: true, ..Default::default() });
}

/// An OffsetFetch request for a copy job's stable offset, with the job's known committed offset (`floor`) and the
/// coordinator epoch at the time it was sent.
#[derive(Clone, Copy, Default)]
pub struct OffsetQuestion {
    job: i64,
    floor: i64,
    coordinator_epoch: Option<i32>,
}

impl OffsetQuestion {
    pub fn send(api: &mut ClientContext<'_>, job: i64) -> OffsetQuestion {
        let coordinator_epoch = coordinator::epoch(api, &job_name(job));
        fetch_stable_offset(api, job);
        OffsetQuestion { job, floor: api.model.exactly_once.committed_end(job), coordinator_epoch }
    }

    /// Checks the response and returns the offset. As in Kafka, a deposed coordinator may answer from stale state, so
    /// its response is treated as an error. A real consumer is not affected by this, because it cannot complete a join
    /// with such a coordinator.
    pub fn check(self, api: &mut ClientContext<'_>, response: &OffsetFetchResponse) -> Option<i64> {
        let answer = response.topics.first()?.partitions.first()?;
        api.count_error(ApiKey::OffsetFetch, answer.error_code);
        let is_current = self.coordinator_epoch? == coordinator::epoch(api, &job_name(self.job))?;
        if response.error_code != 0 || answer.error_code != 0 || !is_current {
            return None;
        }
        let offset = answer.committed_offset.max(0);
        exactly_once::check_offset(api.model, self.job, offset, self.floor);
        Some(offset)
    }
}

/// Creates these topics and the two internal topics. In runs where disks can lose unsynced data, all are
/// configured to flush before they acknowledge.
pub fn create_topics(api: &mut ClientContext<'_>, names: &[&str], segment_bytes_min: u64) {
    let replicas = api.model.nodes.min(3);
    let mut topic = |name: &str, partitions: i64, may_be_uncleaned: bool| {
        let is_tiered = may_be_uncleaned && api.model.tiered.is_used;
        let is_uncleaned = is_tiered || may_be_uncleaned && api.random.one_in(2);
        let policy = if is_uncleaned { "delete" } else { "compact" };
        let mut configs = vec![
            ("cleanup.policy", policy),
            ("retention.ms", "-1"),
            ("message.timestamp.after.max.ms", "86400000"),
            ("internal.segment.bytes", if api.random.one_in(3) { "1000000" } else { "8000" }),
        ];
        configs
            .extend((name != OFFSETS_TOPIC && api.random.one_in(2)).then_some(("min.insync.replicas", "2")));
        configs.extend((!api.model.is_lossless).then_some(("flush.messages", "1")));
        let mut configs = Vec::from_iter(configs.into_iter().map(|(name, value)| (name, value.to_owned())));
        if is_tiered {
            crate::tiered::setup::tier(&mut configs, segment_bytes_min + api.random.below(2000), api.random);
        }
        let config = |(name, value): (&str, String)| CreatableTopicConfig {
            name: name.into(),
            value: Some(value.into()),
        };
        CreatableTopic {
            name: name.into(),
            num_partitions: partitions as i32,
            replication_factor: replicas as i16,
            configs: configs.into_iter().map(config).collect(),
            ..Default::default()
        }
    };
    let mut topics = Vec::from_iter(names.iter().map(|name| topic(name, PARTITIONS, true)));
    topics.extend([topic("__transaction_state", 2, false), topic(OFFSETS_TOPIC, 3, false)]);
    api.send(7, CreateTopicsRequest { topics, timeout_ms: 5000, validate_only: false });
}

/// Takes the response to `create_topics`, and decides whether the run checks its transactions.
pub fn on_created(api: &mut ClientContext<'_>, response: &CreateTopicsResponse) {
    let exists = |code| matches!(ErrorCode::from(code), ErrorCode::None | ErrorCode::TopicAlreadyExists);
    // The offsets topic flushes before acknowledging only if this request created it. A consumer group may have
    // triggered its automatic creation earlier, without that setting.
    let flushes = response.topics.iter().any(|topic| topic.name == OFFSETS_TOPIC && topic.error_code == 0);
    let state = &mut api.model.exactly_once;
    state.is_ready = response.topics.iter().all(|topic| exists(topic.error_code));
    state.is_checked |= flushes || api.model.is_lossless;
    if state.is_ready && state.is_checked {
        api.coverage.count("transition", "transactions are checked");
    }
}
