//! Applies what a fetcher has received from the leader to the follower's log.

use actor::event::Level;
use protocol::Records;
use records::legacy::FIRST_EPOCH;
use replication::fetcher::Delivery;
use storage::AppendError;
use types::Offset;

use super::Replication;
use super::reset_follower_log::ends_within_first_batch;
use super::setbacks::Setback;
use super::truncate_follower_log::Reason;
use crate::partitions::{Slot, write_back_copy};
use crate::runtime::Turn;
use crate::subsystems::logs::{LogDirectories, OpenLogs, RecoveryOffsets};
use crate::subsystems::remote::Remote;

impl Replication {
    pub(super) fn on_delivery(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        remote: &mut Remote,
        delivery: Delivery,
    ) {
        let (Delivery::Records { id, .. }
        | Delivery::Diverged { id, .. }
        | Delivery::LeaderEndsAt { id, .. }
        | Delivery::LeaderStartsAt { id, .. }
        | Delivery::LeaderDeleted { id, .. }
        | Delivery::LeaderAnswers { id, .. }
        | Delivery::LeaderUploaded { id, .. }
        | Delivery::Failed { id, .. }
        | Delivery::Fenced { id }) = &delivery;
        let Some(slot) = logs.partitions.slot(id) else {
            debug_assert!(false, "a deleted partition is not fetched");
            return;
        };
        match delivery {
            Delivery::Records { records, high_watermark, log_start_offset, .. } => {
                self.append_followed(turn, logs, slot, &records, high_watermark, log_start_offset);
            }
            Delivery::Diverged { leader_epoch, end_offset, .. } => {
                self.truncate_diverged(turn, logs, slot, leader_epoch, end_offset);
            }
            Delivery::LeaderEndsAt { offset, .. } => {
                self.truncate_follower_log(turn, logs, slot, offset, Reason::Diverged)
            }
            Delivery::LeaderStartsAt { offset, .. } => self.reset_follower_log(turn, logs, slot, offset, &[]),
            Delivery::LeaderDeleted { offset, producers, .. } => {
                self.reset_follower_log(turn, logs, slot, offset, &producers.bytes().unwrap_or_default());
            }
            Delivery::LeaderAnswers { offset, .. } => {
                self.truncate_follower_log(turn, logs, slot, offset, Reason::Uncertain);
            }
            Delivery::LeaderUploaded { uploaded, .. } => {
                self.on_leader_uploaded(turn, logs.cluster, logs.partitions, remote, slot, uploaded)
            }
            Delivery::Failed { error, .. } => {
                self.on_fetch_refused(turn, logs, slot, error);
            }
            Delivery::Fenced { .. } => {
                let Some(partition) = logs.partitions.at(slot) else { return };
                let (name, epoch) = (partition.name(), partition.replica.leader_epoch);
                let text = format!(
                    "{name}: the leader has changed since epoch {epoch}; this replica fetches again as soon as it \
                     has the new metadata"
                );
                turn.log(Level::Info, text);
            }
        }
    }

    fn append_followed(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        records: &Records,
        high_watermark: Offset,
        log_start_offset: Offset,
    ) {
        let mut bytes = records.bytes().unwrap_or_default();
        let Some(partition) = logs.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
            return;
        };
        // This comes before the append, so that the lag also grows while the disk is full.
        partition.replica.leader_high_watermark = high_watermark;
        // A Kafka leader sends its old segments as they are.
        if records::legacy::is_legacy(&bytes) {
            bytes = records::legacy::convert_fetched(bytes, partition.last_fetched_epoch().max(FIRST_EPOCH));
        }
        let old_end = partition.log.log_end_offset();
        if !bytes.is_empty() {
            debug_assert!(partition.awaits_recovery_points.is_none(), "appends wait for the checkpoint");
            let epoch = partition.replica.leader_epoch;
            match partition.log.stored.append_as_follower(&bytes, epoch, turn.now.wall_ms) {
                Ok(followed) => {
                    turn.metrics.replication_bytes_in += followed.bytes as u64;
                    logs.open_logs().schedule_flush(turn, slot, followed.bytes as u64, followed.rolled);
                }
                Err(AppendError::OutOfOrder { offset, end })
                    if ends_within_first_batch(partition, &bytes, log_start_offset) =>
                {
                    return self.reset_follower_log_to_batch(turn, logs, slot, offset..end, log_start_offset);
                }
                Err(error) => return self.on_append_refused(turn, &mut logs.open_logs(), slot, &error),
            }
        }
        let Some(partition) = logs.partitions.at_mut(slot) else { return };
        let id = partition.id;
        let copied = old_end..partition.log.log_end_offset();
        if copied.end < high_watermark {
            partition.log.stored.date_copied_segments(old_end, turn.now.wall_ms);
        }
        if copied.end < high_watermark && logs.cluster.is_adding(&id, logs.cluster.node.node_id) {
            write_back_copy(turn, &mut partition.log.stored, old_end, high_watermark);
        }
        let old_start = partition.log.log_start_offset();
        if partition.follow_leader(high_watermark, log_start_offset) || !bytes.is_empty() {
            logs.partitions.mark_changed(slot);
        }
        if log_start_offset > old_start {
            logs.open_logs().on_records_deleted(turn, slot, old_start);
        }
        let throttled = logs.partitions.at(slot).is_some_and(|at| at.throttled_as_follower);
        self.follow(logs.cluster, logs.partitions, slot);
        if let Some(until_us) = logs.charge_copy(turn, &id, bytes.len() as u64, copied, high_watermark) {
            self.pause_following(logs.partitions, slot, until_us);
        }
        if throttled {
            let node = logs.cluster.node.node_id;
            match logs.partitions.at(slot).is_some_and(|at| at.is_in_sync(node)) {
                true => self.throttles.follower.record_unthrottled(turn, bytes.len() as u64),
                false => self.throttles.follower.record(turn, bytes.len() as u64),
            }
            self.pause_throttled(turn, logs.cluster, logs.partitions);
        }
    }

    fn on_append_refused(&mut self, turn: &mut Turn, logs: &mut OpenLogs, slot: Slot, error: &AppendError) {
        let Some(partition) = logs.partitions.at(slot) else { return };
        let name = partition.name();
        let text =
            format!("{name}: records from the leader cannot be appended, they are fetched again: {error}");
        match error {
            AppendError::Storage(failed) if failed.is_directory_failed() => {
                return logs.fail_directory_of(turn, slot, failed.to_string());
            }
            AppendError::Storage(failed) => {
                if failed.is_disk_full() {
                    logs.report_full_disk(turn, partition.directory);
                }
                logs.log_resource_error(turn, text);
            }
            _ => {
                turn.log(Level::Error, text);
                self.setbacks.note(turn, partition, Setback::CannotAppend(error.to_string()));
            }
        }
        self.retry_later(turn, logs.partitions, slot);
    }

    pub(super) fn on_log_replaced(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        before: RecoveryOffsets,
    ) {
        logs.adjust_to_replaced_log(turn, slot, before);
        self.apply_fetch_changes(turn, logs);
        self.follow(logs.cluster, logs.partitions, slot);
    }
}
