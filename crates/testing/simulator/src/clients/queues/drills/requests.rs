//! The request of each action of a drill.

use std::ops::Range;

use metadata::image::ConfigResource;
use protocol::messages::*;
use protocol::{Request, Str};
use records::{BatchBuilder, BatchOptions, RecordHeader};

use super::Drill;
use super::scripts::{Action, Config, Member};
use crate::invariants::queues::{ACCEPT, DRILL_TOPIC, RENEW, SMALL_LETTER_BYTES_MAX};

impl Drill {
    /// The version and the request. `None` for an action of the client alone.
    pub(super) fn request(&mut self, action: &Action, wall_ms: i64) -> Option<(i16, Request)> {
        let group_id = self.group.clone();
        Some(match action {
            Action::Produce(count, header) => (12, produce(*count, None, *header, wall_ms)),
            Action::ProduceOld(days) => (12, produce(1, None, None, wall_ms - days * 86_400_000)),
            Action::ProduceLarge => (12, produce(1, Some(&[0; SMALL_LETTER_BYTES_MAX]), None, wall_ms)),
            Action::DeleteBefore(job) => (2, delete_records(self.offsets[*job])),
            Action::Configure(configs) => {
                (1, self.configure(configs.iter().map(|(name, value)| (*name, Some(Str::from(*value))))))
            }
            Action::CoordinatorKnows((name, _)) | Action::LeaderKnows((name, _)) => {
                (4, describe_config(group_id, name))
            }
            Action::RemoveConfig(name) => (1, self.configure(std::iter::once((*name, None)))),
            Action::Reset(job) => (0, reset(group_id, job.map_or(-1, |job| self.offsets[job]))),
            Action::DeleteOffsets => {
                let topic_name = DRILL_TOPIC.into();
                let topics = vec![delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic {
                    topic_name,
                }];
                (0, DeleteShareGroupOffsetsRequest { group_id, topics }.into())
            }
            Action::DeleteGroup => (2, DeleteGroupsRequest { groups_names: vec![group_id] }.into()),
            Action::HasOffset(_) => (1, describe_offset(group_id)),
            Action::Activity(_) => (4, describe_config(group_id, "barnabas.share.activity")),
            Action::Take(member, jobs, _) => (2, self.fetch(*member, jobs.len())),
            Action::TakeNothing(member) => (2, self.fetch(*member, 1)),
            Action::Acknowledge(member, jobs, kind) => {
                let epoch = self.next_epoch(*member);
                (2, self.acknowledge(*member, epoch, jobs, *kind))
            }
            Action::AcceptInEpoch(member, jobs, epoch) => {
                (2, self.acknowledge(*member, *epoch, jobs, ACCEPT))
            }
            Action::Heartbeat(epoch) => (1, heartbeat(group_id, 0, *epoch)),
            Action::Join(member) => (1, heartbeat(group_id, *member, 0)),
            Action::Leave(member) => (1, heartbeat(group_id, *member, -1)),
            Action::CommitOffset => (9, commit_offset(group_id)),
            Action::OpenSession => (2, self.open_session()),
            Action::ReadState { leader_epoch } => (0, self.read_state(*leader_epoch, 1)),
            Action::ReadStateTwice { leader_epoch } => (0, self.read_state(*leader_epoch, 2)),
            Action::WriteState { state_epoch, leader_epoch } => {
                (0, self.write_state(*state_epoch, *leader_epoch, 1))
            }
            Action::WriteStart(job) => (0, self.write_state(-1, -1, *job)),
            Action::InitializeState { state_epoch } => (0, self.initialize_state(*state_epoch)),
            Action::Reconnect | Action::StartClock | Action::Elapsed(_) => return None,
        })
    }

    fn next_epoch(&mut self, member: Member) -> i32 {
        self.epochs[member] += 1;
        self.epochs[member] - 1
    }

    /// A config without a value is removed.
    fn configure(&self, configs: impl Iterator<Item = (&'static str, Option<Str>)>) -> Request {
        use incremental_alter_configs_request::*;
        let config = |(name, value): (&str, Option<Str>)| AlterableConfig {
            name: name.into(),
            config_operation: i8::from(value.is_none()),
            value,
        };
        let resource = AlterConfigsResource {
            resource_type: ConfigResource::GROUP,
            resource_name: self.group.clone(),
            configs: configs.map(config).collect(),
        };
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }.into()
    }

    fn fetch(&mut self, member: Member, count: usize) -> Request {
        use share_fetch_request::*;
        let request = ShareFetchRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(member.to_string().into()),
            share_session_epoch: self.next_epoch(member),
            max_wait_ms: 100,
            max_records: count as i32,
            batch_size: count as i32,
            // The number of records is a strict limit.
            share_acquire_mode: 1,
            topics: vec![FetchTopic { topic_id: self.jobs.topic_id, partitions: vec![Default::default()] }],
            ..Default::default()
        };
        request.into()
    }

    fn open_session(&mut self) -> Request {
        self.opened_sessions += 1;
        let request = ShareFetchRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(format!("idle-{}", self.opened_sessions).into()),
            max_records: 1,
            ..Default::default()
        };
        request.into()
    }

    fn acknowledge(&self, member: Member, epoch: i32, jobs: &Range<usize>, kind: i8) -> Request {
        use share_acknowledge_request::*;
        let batch = |offset: &i64| AcknowledgementBatch {
            first_offset: *offset,
            last_offset: *offset,
            acknowledge_types: vec![kind],
        };
        let acknowledgement_batches = self.offsets[jobs.clone()].iter().map(batch).collect();
        let partitions = vec![AcknowledgePartition { partition_index: 0, acknowledgement_batches }];
        let request = ShareAcknowledgeRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(member.to_string().into()),
            share_session_epoch: epoch,
            is_renew_ack: kind == RENEW,
            topics: vec![AcknowledgeTopic { topic_id: self.jobs.topic_id, partitions }],
        };
        request.into()
    }

    fn read_state(&self, leader_epoch: i32, copies: usize) -> Request {
        use read_share_group_state_request::*;
        let partitions = vec![PartitionData { partition: 0, leader_epoch }; copies];
        let topics = vec![ReadStateData { topic_id: self.jobs.topic_id, partitions }];
        ReadShareGroupStateRequest { group_id: self.group.clone(), topics }.into()
    }

    fn write_state(&self, state_epoch: i32, leader_epoch: i32, first_job: usize) -> Request {
        use write_share_group_state_request::*;
        let start_offset = self.offsets[first_job];
        let state = PartitionData { state_epoch, leader_epoch, start_offset, ..Default::default() };
        let topics = vec![WriteStateData { topic_id: self.jobs.topic_id, partitions: vec![state] }];
        WriteShareGroupStateRequest { group_id: self.group.clone(), topics }.into()
    }

    fn initialize_state(&self, state_epoch: i32) -> Request {
        use initialize_share_group_state_request::*;
        let partitions = vec![PartitionData { partition: 0, state_epoch, start_offset: self.offsets[1] }];
        let topics = vec![InitializeStateData { topic_id: self.jobs.topic_id, partitions }];
        InitializeShareGroupStateRequest { group_id: self.group.clone(), topics }.into()
    }
}

fn produce(count: usize, value: Option<&[u8]>, header: Option<Config>, wall_ms: i64) -> Request {
    use produce_request::*;
    let header =
        header.map(|(key, value)| RecordHeader { key: key.as_bytes(), value: Some(value.as_bytes()) });
    let mut batch = BatchBuilder::new(BatchOptions::default());
    for _ in 0..count {
        batch.append(wall_ms, None, value, header.as_slice()).expect("a small record");
    }
    let partition_data = vec![PartitionProduceData { index: 0, records: batch.build().ok() }];
    let topic_data =
        vec![TopicProduceData { name: DRILL_TOPIC.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: 800, topic_data, transactional_id: None }.into()
}

fn delete_records(offset: i64) -> Request {
    use delete_records_request::*;
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset }];
    let topics = vec![DeleteRecordsTopic { name: DRILL_TOPIC.into(), partitions }];
    DeleteRecordsRequest { topics, timeout_ms: 1000 }.into()
}

fn reset(group_id: Str, start_offset: i64) -> Request {
    use alter_share_group_offsets_request::*;
    let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
    let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: DRILL_TOPIC.into(), partitions }];
    AlterShareGroupOffsetsRequest { group_id, topics }.into()
}

fn describe_offset(group_id: Str) -> Request {
    use describe_share_group_offsets_request::*;
    let topic = DescribeShareGroupOffsetsRequestTopic { topic_name: DRILL_TOPIC.into(), partitions: vec![0] };
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id, topics: Some(vec![topic]) }];
    DescribeShareGroupOffsetsRequest { groups }.into()
}

fn describe_config(group_id: Str, name: &str) -> Request {
    let resource = describe_configs_request::DescribeConfigsResource {
        resource_type: ConfigResource::GROUP,
        resource_name: group_id,
        configuration_keys: Some(vec![name.into()]),
    };
    DescribeConfigsRequest { resources: vec![resource], ..Default::default() }.into()
}

fn commit_offset(group_id: Str) -> Request {
    use offset_commit_request::*;
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let topics =
        vec![OffsetCommitRequestTopic { name: DRILL_TOPIC.into(), partitions, ..Default::default() }];
    OffsetCommitRequest { group_id, generation_id_or_member_epoch: -1, topics, ..Default::default() }.into()
}

fn heartbeat(group_id: Str, member: usize, member_epoch: i32) -> Request {
    let request = ShareGroupHeartbeatRequest {
        group_id,
        member_id: format!("member-{member}").into(),
        member_epoch,
        subscribed_topic_names: Some(vec![DRILL_TOPIC.into()]),
        rack_id: None,
    };
    request.into()
}
