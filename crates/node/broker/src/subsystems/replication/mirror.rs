//! The leader of a mirrored partition: it carries out the commands of its mirror (decision 0031).
//! Its batches keep the source's leader epochs, which are never above the partition's own.

use bytes::Bytes;
use mirror_rules::command::{Command, Written};
use mirror_rules::state::Phase;
use protocol::ErrorCode;
use records::Batches;
use storage::{AppendError, FollowerAppended, Log, Marker};
use tiering::read::Miss;
use types::{LeaderEpoch, Offset};

use super::Replication;
use super::truncate_follower_log::Reason;
use crate::cluster::Cluster;
use crate::partitions::{
    AppendRefused, Appended, Partition, Partitions, Slot, check_writable, refusal_with_text,
};
use crate::runtime::Turn;
use crate::subsystems::logs::{LogDirectories, OpenLogs};
use crate::subsystems::remote::Remote;

impl Replication {
    /// The result carries an encoded `Written` to the response.
    pub fn run_mirror_command(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        remote: &mut Remote,
        slot: Slot,
        records: &Bytes,
    ) -> Result<Appended, AppendRefused> {
        let (command, batches) = Command::decode(records).ok_or(ErrorCode::InvalidRequest)?;
        let partition = mirror_leader(logs.partitions, slot)?;
        let position = partition.position();
        let phase = partition.mirror;
        match command {
            Command::Describe => {}
            Command::DescribeCopied if phase.is_some_and(Phase::is_copying) => {
                // As in ListOffsets: a new leader's high watermark can be below what its predecessor has committed.
                if !partition.replica.has_reached_epoch_start() {
                    return Err(ErrorCode::OffsetNotAvailable.into());
                }
            }
            Command::Append { at, log_start_offset } if phase.is_some_and(Phase::is_copying) => {
                if at == position {
                    append_mirrored(turn, &mut logs.open_logs(), slot, batches, Offset(log_start_offset))?;
                }
            }
            Command::Truncate { at, offset } if phase == Some(Phase::Paused) => {
                if at == position {
                    self.discard_from(turn, logs, remote, slot, Offset(offset))?;
                }
            }
            Command::Finish if phase == Some(Phase::Stopping) => {
                let epoch = partition.replica.leader_epoch;
                let now_ms = turn.now.wall_ms;
                write_mirrored(turn, &mut logs.open_logs(), slot, |log| {
                    abort_transactions(log, epoch, Offset(i64::MAX), now_ms)
                })?;
            }
            // This broker or the sender has old metadata.
            _ => {
                let text = format!("the topic is {}", phase.map_or("not mirrored", Phase::name));
                return Err(refusal_with_text(ErrorCode::NotLeaderOrFollower, text));
            }
        }
        let partition = mirror_leader(logs.partitions, slot)?;
        let waits = !matches!(command, Command::Describe | Command::DescribeCopied);
        let high_watermark = partition.replica.high_watermark().0;
        let response = Written { position: partition.position(), high_watermark }.encode();
        Ok(Appended {
            base_offset: Offset(response.base_offset),
            log_append_time_ms: response.log_append_time_ms,
            log_start_offset: Offset(response.log_start_offset),
            need: partition.ack_need(-1, partition.log.log_end_offset()).filter(|_| waits),
            ..partition.unchanged()
        })
    }

    /// The removed records are kept aside first, which can take several calls. So can a download.
    fn discard_from(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        remote: &mut Remote,
        slot: Slot,
        offset: Offset,
    ) -> Result<(), AppendRefused> {
        let partition = mirror_leader(logs.partitions, slot)?;
        let log = &partition.log.stored;
        // A truncation among the remote records empties the log. Without their state, all would be copied again.
        let mut remote_state = None;
        if (log.start_offset()..log.local_start_offset()).contains(&offset) {
            remote_state = match remote.state_before(partition.id, log, offset, turn.now.monotonic_us) {
                Ok(state) => state,
                Err(Miss::Pending) => return Ok(()),
                Err(_) => {
                    let text = format!("the remote segment before offset {offset} cannot be read");
                    return Err(refusal_with_text(ErrorCode::PolicyViolation, text));
                }
            };
        }
        self.truncate_follower_log(turn, logs, slot, offset, Reason::Discarded);
        if let Some(state) = remote_state
            && mirror_leader(logs.partitions, slot)?.log.log_end_offset() < state.local_start_offset
        {
            self.continue_after_remote_records(turn, logs, remote, slot, state);
        }
        if let Some(partition) = logs.partitions.at_mut(slot) {
            partition.replica.on_leader_truncated(partition.log.log_end_offset(), turn.now.monotonic_us);
        }
        Ok(())
    }
}

/// Must be called after each assignment of a partition, and when the state of the mirrors changes.
pub(crate) fn update_mirror_phase(cluster: &Cluster, partitions: &mut Partitions, slot: Slot) {
    let Some(partition) = partitions.at_mut(slot) else { return };
    let mirrors = cluster.image.mirrors();
    let phase = mirrors.read_only_phase(partition.id.topic_id);
    partition.mirror = phase;
    partition.was_mirrored = mirrors.topic(partition.id.topic_id).is_some();
    if phase.is_some_and(|phase| phase != Phase::Stopping) {
        partition.log.stored.drop_empty_epoch();
    }
}

fn mirror_leader(partitions: &Partitions, slot: Slot) -> Result<&Partition, ErrorCode> {
    let partition = partitions.at(slot).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    partition.check_leader(-1).map(|()| partition)
}

fn append_mirrored(
    turn: &mut Turn,
    logs: &mut OpenLogs,
    slot: Slot,
    batches: &[u8],
    log_start: Offset,
) -> Result<(), AppendRefused> {
    let partition = mirror_leader(logs.partitions, slot)?;
    if !partition.have_in_sync_replicas_fetched() {
        let text = "an in-sync replica has not fetched from the new leader yet".to_owned();
        return Err(refusal_with_text(ErrorCode::NotEnoughReplicas, text));
    }
    let epoch_max = partition.replica.leader_epoch;
    let last_epoch = LeaderEpoch(partition.position().epoch);
    let first = Batches::new(batches).next().and_then(Result::ok).map(|batch| batch.base_offset());
    let now_ms = turn.now.wall_ms;
    write_mirrored(turn, logs, slot, |log| {
        log.drop_empty_epoch();
        // The markers of open transactions may be among the records that the source has deleted before they were copied.
        let skipped_to = first.map_or(Offset::ZERO, |first| first.min(log_start));
        let aborted = abort_transactions(log, last_epoch, skipped_to, now_ms)?;
        let appended = log.append_as_follower(batches, epoch_max, now_ms)?;
        Ok(FollowerAppended { rolled: aborted.rolled || appended.rolled, ..appended })
    })?;
    let Some(partition) = logs.partitions.at_mut(slot) else { return Ok(()) };
    let committed = partition.replica.high_watermark();
    if partition.log.stored.delete_records(log_start.min(committed), committed).unwrap_or(false) {
        logs.flush_deleted_records(slot);
    }
    Ok(())
}

fn write_mirrored(
    turn: &mut Turn,
    logs: &mut OpenLogs,
    slot: Slot,
    mut write: impl FnMut(&mut Log) -> Result<FollowerAppended, AppendError>,
) -> Result<(), AppendRefused> {
    let partition = mirror_leader(logs.partitions, slot)?;
    check_writable(partition, -1)?;
    let end_before = partition.log.log_end_offset();
    let written = logs.with_files(turn, slot, |partition| write(&mut partition.log.stored));
    let (Some(written), Some(partition)) = (written, logs.partitions.at_mut(slot)) else {
        return Err(ErrorCode::UnknownTopicOrPartition.into());
    };
    // A write that has failed may have appended some batches.
    if partition.log.log_end_offset() > end_before {
        partition.log.stored.clear_uncertain_offset();
        partition.replica.on_append(end_before, turn.now.monotonic_us);
        partition.advance_high_watermark(turn.now);
    }
    let outcome = match written {
        Ok(written) => {
            partition.counts.bytes_in += written.bytes as u64;
            partition.counts.messages_in += written.records;
            turn.metrics.all_topics.bytes_in += written.bytes as u64;
            turn.metrics.all_topics.messages_in += written.records;
            logs.schedule_flush(turn, slot, written.bytes as u64, written.rolled);
            Ok(())
        }
        Err(error) => {
            let refused = partition.log.refused(&error, 0);
            let directory = partition.directory;
            if refused.directory_failed {
                logs.fail_directory_of(turn, slot, error.to_string());
            } else if refused.is_disk_full {
                logs.report_full_disk(turn, directory);
            }
            Err(refused)
        }
    };
    logs.partitions.mark_changed(slot);
    outcome
}

/// Appends an abort marker for each open transaction, as far as there are offsets below `end_max`.
fn abort_transactions(
    log: &mut Log,
    epoch: LeaderEpoch,
    end_max: Offset,
    now_ms: i64,
) -> Result<FollowerAppended, AppendError> {
    let mut rolled = false;
    while log.end_offset() < end_max {
        let Some((producer_id, _)) = log.open_transactions().next() else { break };
        let Some(entry) = log.producers().get(producer_id) else { break };
        let marker = Marker {
            producer_id,
            producer_epoch: entry.epoch,
            coordinator_epoch: entry.coordinator_epoch.max(0),
            commit: false,
            raises_epoch: false,
        };
        rolled |= log.append_marker(&marker, epoch, now_ms)?.rolled;
    }
    Ok(FollowerAppended { end_offset: log.end_offset(), bytes: 0, records: 0, rolled })
}
