//! The requests of a stream thread that `copying` does not have.

use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use protocol::messages::{ListOffsetsRequest, OffsetFetchRequest, ProduceRequest, TxnOffsetCommitRequest};
use records::{BatchBuilder, BatchOptions};
use streams_rules::handover;
use types::{ProducerEpoch, ProducerId};

use super::task::Task;
use super::{GROUP_JOB, produce_request};
use crate::clients::copying::job_name;
use crate::clients::copying::requests::Identity;
use crate::commands::ClientContext;
use crate::invariants::counts::{CHANGELOG, Count, INPUTS, row_of};

const LATEST: i64 = -1;

pub fn fetch_offsets(api: &mut ClientContext<'_>, partition: i32) {
    let topic =
        |name: &str| OffsetFetchRequestTopic { name: name.into(), partition_indexes: vec![partition] };
    let (group_id, topics) = (job_name(GROUP_JOB).into(), Some(INPUTS.map(topic).into()));
    api.send(7, OffsetFetchRequest { group_id, topics, require_stable: true, ..Default::default() });
}

pub fn list_end(api: &mut ClientContext<'_>, partition_index: i32) {
    let partitions = vec![ListOffsetsPartition { partition_index, timestamp: LATEST, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: CHANGELOG.into(), partitions }];
    api.send(7, ListOffsetsRequest { replica_id: -1, topics, ..Default::default() });
}

/// Writes counts to the changelog, where a row's newer count replaces the older, or to the output, where all stay.
pub fn write(
    api: &mut ClientContext<'_>,
    producer: Identity,
    (topic, partition): (&str, i32),
    counts: &[Count],
    base_sequence: i32,
) {
    let mut batch = BatchBuilder::new(BatchOptions {
        producer_id: ProducerId(producer.producer_id),
        producer_epoch: ProducerEpoch(producer.epoch),
        base_sequence,
        transactional: true,
        ..Default::default()
    });
    for count in counts {
        let row = row_of(count.input, count.offset).to_be_bytes();
        let value = count.encode();
        let key = if topic == CHANGELOG { &row[..] } else { &value };
        batch.append(api.wall_ms, Some(key), Some(&value), &[]).expect("a small record");
    }
    let transactional_id = Some(job_name(producer.job).into());
    api.send(12, ProduceRequest { transactional_id, ..produce_request(topic, partition, batch) });
}

pub fn commit_offsets(
    api: &mut ClientContext<'_>,
    producer: Identity,
    member: &handover::Identity,
    tasks: &[(i32, &Task)],
) {
    let topic = |(input, name): (usize, &&str)| {
        let partitions = tasks.iter().map(|(partition_index, task)| TxnOffsetCommitRequestPartition {
            partition_index: *partition_index,
            committed_offset: task.inputs[input].next,
            ..Default::default()
        });
        TxnOffsetCommitRequestTopic {
            name: (*name).into(),
            partitions: partitions.collect(),
            ..Default::default()
        }
    };
    let request = TxnOffsetCommitRequest {
        transactional_id: job_name(producer.job).into(),
        group_id: job_name(GROUP_JOB).into(),
        producer_id: producer.producer_id,
        producer_epoch: producer.epoch,
        generation_id_or_member_epoch: member.generation,
        member_id: member.member_id.as_str().into(),
        group_instance_id: None,
        topics: INPUTS.iter().enumerate().map(topic).collect(),
    };
    api.send(5, request);
}
