//! DeleteRecords: moves the log start offset of a partition forward, up to the high watermark if the request
//! says -1. The response waits until the logs of all live replicas start at that offset or later (KIP-107), also after a crash.

use std::collections::BTreeMap;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::cluster_event::{EventKind, Subject};
use actor::event::{Level, ShardId};
use actor::message::{DeletePart, Part, PartReply, PartitionOutcome, PartitionPlace};
use protocol::messages::delete_records_request::DeleteRecordsRequest;
use protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsResponse, DeleteRecordsTopicResult,
};
use protocol::{ErrorCode, Response, Str};
use types::{Offset, TopicIdPartition};

use super::Broker;
use super::requests::delete_wait::low_watermark_of;
use crate::cluster::is_internal;
use crate::runtime::{Answer, Origin, Turn};
use crate::subsystems::logs::DeletedOffsets;

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: DeleteRecordsRequest,
) -> Answer {
    let Some(sender) = broker.requests.context(&call).map(|context| context.sender()) else {
        return Answer::Close;
    };
    let timeout_ms = request.timeout_ms;
    let mut response = DeleteRecordsResponse::default();
    let mut parts: Vec<(ShardId, DeletePart)> = Vec::new();
    for (t, topic) in request.topics.into_iter().enumerate() {
        let authorized = broker.authorize(&call, Operation::Delete, Resource::Topic(&topic.name));
        let lists_remote_segments =
            &*topic.name == tiering::METADATA_TOPIC && broker.cluster.image.tiered_topics().next().is_some();
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for (p, wanted) in topic.partitions.iter().enumerate() {
            let mut answer = empty_answer(wanted.partition_index);
            let found =
                authorized.and_then(|()| broker.cluster.resolve_name(&topic.name, wanted.partition_index));
            match found {
                Err(error) => answer.error_code = error.code(),
                Ok(_) if is_internal(&topic.name) || lists_remote_segments => {
                    answer.error_code = ErrorCode::InvalidTopicException.code();
                }
                Ok((id, owner)) => {
                    let item = ((t as u32, p as u32), id, wanted.offset);
                    match parts.iter_mut().find(|(at, _)| *at == owner) {
                        Some((_, part)) => part.items.push(item),
                        None => parts.push((
                            owner,
                            DeletePart { sender: sender.clone(), timeout_ms, items: vec![item] },
                        )),
                    }
                }
            }
            answers.push(answer);
        }
        response.topics.push(DeleteRecordsTopicResult { name: topic.name, partitions: answers });
    }
    let response = Response::DeleteRecords(response);
    if parts.is_empty() {
        return Answer::Response(response);
    }
    let id = broker.requests.begin_gather(turn, call, response, parts.len());
    for (owner, part) in parts {
        broker.send_part(turn, owner, id, Part::DeleteRecords(part));
    }
    Answer::Later
}

pub(crate) fn empty_answer(partition_index: i32) -> DeleteRecordsPartitionResult {
    DeleteRecordsPartitionResult { partition_index, low_watermark: -1, error_code: 0 }
}

/// Deletes records from partitions of this shard, then waits for their other replicas.
pub(crate) fn run_part(broker: &mut Broker, turn: &mut Turn, origin: Origin, part: DeletePart) {
    let mut results = Vec::with_capacity(part.items.len());
    let mut pending: Vec<(PartitionPlace, TopicIdPartition, Offset)> = Vec::new();
    let mut deleted: BTreeMap<Str, DeletedOffsets> = BTreeMap::new();
    for (place, id, offset) in part.items {
        let mut answer = empty_answer(id.partition);
        let before = broker
            .partitions
            .get(&id)
            .map(|partition| (partition.topic.clone(), partition.log.stored.start_offset()));
        match delete(broker, turn, &id, offset) {
            Ok((wanted, low_watermark)) => {
                if let Some((topic, start)) = before.filter(|(_, start)| *start < wanted) {
                    deleted.entry(topic).or_default().add(id.partition, start..wanted);
                }
                answer.low_watermark = low_watermark.0;
                if low_watermark < wanted {
                    pending.push((place, id, wanted));
                }
            }
            Err(error) => answer.error_code = error.code(),
        }
        results.push((place, answer));
    }
    for (topic, offsets) in deleted {
        report(turn, &part.sender, &topic, &offsets);
    }
    if pending.is_empty() {
        let outcomes =
            results.into_iter().map(|(place, result)| (place, PartitionOutcome::DeleteRecords(result)));
        broker.reply_part(turn, origin, PartReply::Partitions(outcomes.collect()));
    } else {
        broker.requests.wait_for_deletion(
            turn,
            &mut broker.partitions,
            origin,
            results,
            pending,
            part.timeout_ms,
        );
    }
}

fn report(turn: &mut Turn, sender: &str, topic: &Str, offsets: &DeletedOffsets) {
    let text = format!("{sender} deleted {}", offsets.describe(topic));
    // Kafka Streams deletes what it has processed from these topics, twice a minute.
    if topic.ends_with("-repartition") {
        turn.log(Level::Info, text);
    } else {
        turn.report_about(vec![Subject::topic(topic)], EventKind::RecordsDeleted, text);
    }
}

/// Deletes this replica's records before `offset`, or before the high watermark if `offset` is -1. Returns the offset
/// that was used and the low watermark, which is the lowest log start offset among the live replicas.
fn delete(
    broker: &mut Broker,
    turn: &mut Turn,
    id: &TopicIdPartition,
    offset: i64,
) -> Result<(Offset, Offset), ErrorCode> {
    let slot = broker.partitions.slot(id).ok_or_else(|| broker.cluster.missing_partition_error(id))?;
    let partition = broker.partitions.at_mut(slot).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    partition.check_leader(-1)?;
    // If a topic is compacted and `cleanup.policy` does not contain `delete`, its records may not be deleted (KIP-107).
    // The log start offset of a copy follows its source.
    if !partition.allows_delete_records() || partition.mirror.is_some() {
        return Err(ErrorCode::PolicyViolation);
    }
    let high_watermark = partition.replica.high_watermark();
    let target = if offset == -1 { high_watermark } else { Offset(offset) };
    if target < Offset::ZERO || target > high_watermark {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    let before = partition.log.log_start_offset();
    let deleted = partition.log.stored.delete_records(target, high_watermark);
    deleted.map_err(|error| error.error_code())?;
    if broker.cluster.layers().has_safe_defaults() {
        partition.deleted_end = partition.deleted_end.max(target);
    }
    broker.partitions.mark_changed(slot);
    broker.open_logs().on_records_deleted(turn, slot, before);
    Ok((target, low_watermark_of(&broker.cluster, &broker.partitions, slot)))
}
