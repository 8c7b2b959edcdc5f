//! The requests that several tasks send. Each returns `None` after an error or without a response.

use bytes::Bytes;
use mirror_rules::command::{ACKS, Command, Written};
use mirror_rules::copying::Fetched;
use mirror_rules::state::{Change, Phase, alter_request};
use mirror_rules::{Position, SourceLog};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::{ErrorCode, Request, Response};
use records::Batches;

use super::sites::{Leader, MirroredTopic};
use super::task::Task;
use super::{GROUP, PARTITIONS, Side, TOPIC};
use crate::world::MachineIndex;

pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// The last version of Produce and of Fetch that names topics.
pub const VERSION_WITH_NAMES: i16 = 12;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Bound {
    Start,
    HighWatermark,
    LastStable,
}

/// A partition at the node that is taken for its leader.
#[derive(Clone, Copy)]
pub struct Replica {
    pub side: Side,
    pub partition: usize,
    pub leader: Leader,
}

#[derive(Clone, Copy)]
pub struct FetchOptions {
    pub bytes_max: i32,
    pub wait_ms: i32,
    pub reads_committed: bool,
}

pub fn produce(partition: usize, acks: i16, records: Bytes) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: partition as i32, records: Some(records) }];
    let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
    ProduceRequest { transactional_id: None, acks, timeout_ms: 2000, topic_data }
}

pub fn is_success(response: Option<Response>) -> Option<()> {
    (actor::response_error::first_error(&response?) == ErrorCode::None).then_some(())
}

impl Task {
    pub fn replica(&self, side: Side, partition: usize) -> Option<Replica> {
        Some(Replica { side, partition, leader: self.leader(side, partition)? })
    }

    pub async fn run_command(&self, copy: Replica, command: Bytes) -> Option<Written> {
        let request = produce(copy.partition, ACKS, command);
        self.maybe_repeat(Some(copy.partition), request.clone());
        let response = self.call(copy.side, copy.leader.machine, VERSION_WITH_NAMES, request).await?;
        let Response::Produce(response) = response else { return None };
        let one = response.responses.first()?.partition_responses.first()?;
        (one.error_code == 0).then(|| Written::decode(one))
    }

    /// A change of the mirrors' state by the service.
    pub async fn change(&self, change: Change<'_>) -> Option<()> {
        self.log_line(|| format!("sets {change}"));
        let request = alter_request(&[change]);
        self.maybe_repeat(None, request.clone());
        is_success(self.call(Side::Destination, self.any_machine(Side::Destination), 1, request).await)
    }

    pub async fn change_phase(&self, topic: &MirroredTopic, phase: Phase) -> Option<()> {
        self.change(Change::phase(topic.id, &topic.entry.to(phase))).await
    }

    fn maybe_repeat(&self, partition: Option<usize>, request: impl Into<Request>) {
        if self.one_in(if partition.is_some() { 10 } else { 2 }) {
            self.repeats.borrow_mut().push((partition, request.into()));
        }
    }

    pub async fn offset(&self, replica: Replica, bound: Bound) -> Option<i64> {
        let partitions = vec![ListOffsetsPartition {
            partition_index: replica.partition as i32,
            current_leader_epoch: replica.leader.epoch,
            timestamp: if bound == Bound::Start { -2 } else { -1 },
        }];
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: (bound == Bound::LastStable).into(),
            topics: vec![ListOffsetsTopic { name: TOPIC.into(), partitions }],
            ..Default::default()
        };
        let response = self.call(replica.side, replica.leader.machine, 7, request).await?;
        let Response::ListOffsets(response) = response else { return None };
        let one = response.topics.first()?.partitions.first()?;
        (one.error_code == 0).then_some(one.offset)
    }

    async fn epoch_end(&self, replica: Replica, leader_epoch: i32) -> Option<Position> {
        let partitions = vec![OffsetForLeaderPartition {
            partition: replica.partition as i32,
            current_leader_epoch: replica.leader.epoch,
            leader_epoch,
        }];
        let topics = vec![OffsetForLeaderTopic { topic: TOPIC.into(), partitions }];
        let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
        let response = self.call(replica.side, replica.leader.machine, 4, request).await?;
        let Response::OffsetForLeaderEpoch(response) = response else { return None };
        let one = response.topics.first()?.partitions.first()?;
        (one.error_code == 0).then_some(Position { end_offset: one.end_offset, epoch: one.leader_epoch })
    }

    /// The inner `None` stands for OFFSET_OUT_OF_RANGE.
    pub async fn fetch(
        &self,
        replica: Replica,
        offset: i64,
        options: FetchOptions,
    ) -> Option<Option<Fetched>> {
        let partitions = vec![FetchPartition {
            partition: replica.partition as i32,
            current_leader_epoch: replica.leader.epoch,
            fetch_offset: offset,
            partition_max_bytes: options.bytes_max,
            ..Default::default()
        }];
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms: options.wait_ms,
            min_bytes: 1,
            max_bytes: options.bytes_max,
            isolation_level: options.reads_committed.into(),
            session_epoch: -1,
            topics: vec![FetchTopic { topic: TOPIC.into(), partitions, ..Default::default() }],
            ..Default::default()
        };
        let response = self.call(replica.side, replica.leader.machine, VERSION_WITH_NAMES, request).await?;
        let Response::Fetch(response) = response else { return None };
        let data = response.responses.first()?.partitions.first()?;
        match ErrorCode::from(data.error_code) {
            ErrorCode::None => Some(Some(Fetched {
                batches: data.records.bytes().unwrap_or_default(),
                log_start_offset: data.log_start_offset,
                high_watermark: data.high_watermark,
            })),
            ErrorCode::OffsetOutOfRange => Some(None),
            _ => None,
        }
    }

    /// The timestamp and the value of the record at an offset. The inner `None` means that there is no such record.
    async fn record_at(&self, replica: Replica, offset: i64) -> Option<Option<(i64, Vec<u8>)>> {
        let replica = Replica { leader: Leader { epoch: -1, ..replica.leader }, ..replica };
        let options = FetchOptions { bytes_max: 1, wait_ms: 0, reads_committed: false };
        Some(self.fetch(replica, offset, options).await?.and_then(|fetched| {
            let batch = Batches::new(&fetched.batches).next()?.ok()?;
            let data = batch.data(1 << 20).ok()?;
            let record = batch.records(&data).flatten().find(|record| record.offset.0 == offset)?;
            Some((record.timestamp, record.value.unwrap_or_default().to_vec()))
        }))
    }

    /// Asks for all that `align` needs. A promotion passes the source's end that it has read earlier.
    pub async fn compare(
        &self,
        copy: Replica,
        source: Replica,
        source_end: Option<i64>,
    ) -> Option<(Written, SourceLog)> {
        let written = self.run_command(copy, Command::Describe.encode(&[]).into()).await?;
        let start = self.offset(source, Bound::Start).await?;
        let end = match source_end {
            Some(end) => end,
            None => self.offset(source, Bound::HighWatermark).await?,
        };
        let mut log = SourceLog { offsets: start..end, epoch_end: None, has_other_record: false };
        if written.position.epoch >= 0 {
            log.epoch_end = Some(self.epoch_end(source, written.position.epoch).await?);
            if written.high_watermark > 0 {
                let original = self.record_at(source, written.high_watermark - 1).await?;
                let copied = self.record_at(copy, written.high_watermark - 1).await?;
                log.has_other_record = original.zip(copied).is_some_and(|(one, other)| one != other);
            }
        }
        self.log_line(|| format!("compares {TOPIC}-{}: {written:?} with {log:?}", copy.partition));
        Some((written, log))
    }

    fn group_coordinator(&self, side: Side) -> Option<MachineIndex> {
        self.coordinator(side, OFFSETS_TOPIC, GROUP)
    }

    pub async fn group_offsets(&self, side: Side) -> Option<[Option<i64>; PARTITIONS]> {
        let partition_indexes = (0..PARTITIONS as i32).collect();
        let topics = Some(vec![OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes }]);
        let request = OffsetFetchRequest { group_id: GROUP.into(), topics, ..Default::default() };
        let response = self.call(side, self.group_coordinator(side)?, 7, request).await?;
        let Response::OffsetFetch(response) = response else { return None };
        let mut offsets = [None; PARTITIONS];
        for one in response.topics.iter().flat_map(|topic| &topic.partitions) {
            if one.error_code != 0 {
                return None;
            }
            offsets[one.partition_index as usize] =
                (one.committed_offset >= 0).then_some(one.committed_offset);
        }
        (response.error_code == 0).then_some(offsets)
    }

    pub async fn commit(&self, side: Side, partition: usize, committed_offset: i64) -> Option<()> {
        let partition_index = partition as i32;
        let partitions =
            vec![OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            generation_id_or_member_epoch: -1,
            topics,
            ..Default::default()
        };
        is_success(self.call(side, self.group_coordinator(side)?, 8, request).await)
    }
}
