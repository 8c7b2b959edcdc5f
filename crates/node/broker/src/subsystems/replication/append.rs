//! Appends to partitions of this shard, for clients and coordinators.

use bytes::Bytes;
use protocol::ErrorCode;

use crate::partitions::{AppendOrigin, AppendRefused, Appended, Slot, check_writable};
use crate::runtime::Turn;
use crate::subsystems::logs::OpenLogs;

pub(crate) fn append_from_client(
    turn: &mut Turn,
    logs: &mut OpenLogs,
    slot: Slot,
    records: &Bytes,
    acks: i16,
    api_version: i16,
) -> Result<Appended, AppendRefused> {
    let mut acks = acks;
    if acks == 1
        && let Some(partition) = logs.partitions.at_mut(slot)
    {
        let admitted = partition.replica.admit_leader_ack(turn.now.monotonic_us);
        acks = admitted.inspect_err(|error| partition.note_refusal(turn, *error))?;
    }
    append(turn, logs, slot, records, acks, AppendOrigin::Client { api_version })
}

pub(crate) fn append_from_coordinator(
    turn: &mut Turn,
    logs: &mut OpenLogs,
    slot: Slot,
    records: &Bytes,
) -> Result<Appended, ErrorCode> {
    append(turn, logs, slot, records, -1, AppendOrigin::Coordinator).map_err(|refused| refused.error)
}

pub(crate) fn append(
    turn: &mut Turn,
    logs: &mut OpenLogs,
    slot: Slot,
    records: &Bytes,
    acks: i16,
    origin: AppendOrigin,
) -> Result<Appended, AppendRefused> {
    let Some(partition) = logs.partitions.at_mut(slot) else {
        return Err(ErrorCode::UnknownTopicOrPartition.into());
    };
    if let Err(error) = check_writable(partition, acks) {
        partition.note_refusal(turn, error);
        return Err(error.into());
    }
    if partition.mirror.is_some() {
        return partition.refuse_while_mirrored(origin);
    }
    if partition.was_mirrored
        && let Some(outcome) = partition.check_old_producer(records, origin)
    {
        return outcome;
    }
    if let Some(error) = partition.recent_refusal(turn)
        && partition.may_overtake_first_batch(records)
    {
        return Err(error.into());
    }
    let epoch = partition.replica.leader_epoch;
    let end_before = partition.log.log_end_offset();
    let now = logs.cluster.clock.stamp(turn.now);
    let appended =
        logs.with_files(turn, slot, |partition| partition.log.append_as_leader(records, epoch, now, origin));
    let (Some(appended), Some(partition)) = (appended, logs.partitions.at_mut(slot)) else {
        return Err(ErrorCode::UnknownTopicOrPartition.into());
    };
    let mut appended = match appended {
        Ok(appended) => appended,
        Err(mut refused) => {
            // The batch is a duplicate, but the producer must not be told so until the original append can be
            // acknowledged. Until then, return NOT_ENOUGH_REPLICAS_AFTER_APPEND so that the producer retries.
            if refused.appended_below.is_some_and(|below| partition.ack_need(acks, below).is_some()) {
                refused.error = ErrorCode::NotEnoughReplicasAfterAppend;
            }
            let reason = || refused.message.clone().unwrap_or_default();
            if refused.directory_failed {
                logs.fail_directory_of(turn, slot, reason());
            } else if refused.error == ErrorCode::KafkaStorageError {
                partition.note_refusal(turn, refused.error);
                let text = format!("produce requests fail, fetches are still served: {}", reason());
                let directory = partition.directory;
                logs.log_resource_error(turn, text);
                if refused.is_disk_full {
                    logs.report_full_disk(turn, directory);
                }
            } else if refused.error == ErrorCode::OutOfOrderSequenceNumber
                && let Some(error) = partition.recent_refusal(turn)
            {
                // The batch before this one was refused, so report the same error. After a sequence error, librdkafka
                // starts a new producer epoch, in which its retries to other partitions are appended twice.
                refused.error = error;
            }
            return Err(refused);
        }
    };
    partition.replica.on_append(end_before, turn.now.monotonic_us);
    if acks == 1 {
        partition.replica.on_leader_ack(appended.end_offset);
    }
    let has_committed = partition.advance_high_watermark(turn.now);
    appended.need = partition.ack_need(acks, appended.end_offset);
    match has_committed {
        true => logs.partitions.mark_changed(slot),
        false => logs.partitions.mark_uncommitted_append(slot),
    }
    logs.schedule_flush(turn, slot, records.len() as u64, appended.rolled);
    Ok(appended)
}
