//! Truncates a follower's log, keeps the removed records aside if they may have been acknowledged, and tells the
//! operator where they are (decision 0023).

use actor::cluster_event::EventKind;
use actor::event::Level;
use metadata::image::LeaderRecoveryState;
use protocol::ErrorCode;
use records::Batches;
use replication::{LocalEpochEnd, truncation_offset};
use storage::{Kept, ReadError, Truncation};
use types::{LeaderEpoch, Offset};

use super::Replication;
use super::setbacks::Setback;
use crate::cluster::{Cluster, PartitionState};
use crate::partitions::{Partition, Partitions, Slot};
use crate::runtime::Turn;
use crate::subsystems::logs::{LogDirectories, RecoveryOffsets, describe_kept};

/// How soon a follower asks its leader again while it copies the records that it is going to remove. The leader's
/// answer drives the next step, so a truncation that is no longer due just stops.
const NEXT_STEP_MS: i64 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    Diverged,
    /// The records follow a gap that a crash may have made (decision 0011).
    Uncertain,
    /// An operator has confirmed that a mirrored partition gives up what its source lacks.
    Discarded,
    /// A replica of a copy cannot tell whether its new leader has the same records there.
    Unconfirmed,
    /// No checksum covers the epoch of a batch.
    FutureEpoch,
}

impl Reason {
    fn text(self) -> &'static str {
        match self {
            Reason::Diverged => "where it diverges from the leader's log",
            Reason::FutureEpoch => "because its last batch has a damaged leader epoch",
            Reason::Discarded => "because the source of its mirror lacks these records",
            Reason::Unconfirmed => "to fetch these records of the mirror from the new leader",
            Reason::Uncertain => {
                "because a crash may have lost records there; they are fetched from the leader"
            }
        }
    }
}

impl Replication {
    /// Called when a follower gets a new leader. See `partitions/mirror_replicas`.
    pub fn truncate_unconfirmed_copies(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        state: &PartitionState,
    ) {
        let Some(partition) = logs.partitions.at(slot) else { return };
        if partition.has_unconfirmed_copies(state) {
            let high_watermark = partition.replica.high_watermark();
            self.truncate_follower_log(turn, logs, slot, high_watermark, Reason::Unconfirmed);
        }
    }

    pub(super) fn truncate_diverged(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        leader_epoch: LeaderEpoch,
        leader_end: Offset,
    ) {
        let Some(partition) = logs.partitions.at(slot) else { return };
        let (epoch, end_offset) = partition.log.end_offset_for_epoch(leader_epoch);
        let local = LocalEpochEnd { epoch, end_offset };
        let cut = truncation_offset(leader_epoch, leader_end, local, partition.log.log_end_offset());
        self.truncate_follower_log(turn, logs, slot, cut, Reason::Diverged);
    }

    pub(super) fn on_fetch_refused(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        error: ErrorCode,
    ) {
        let Some(partition) = logs.partitions.at_mut(slot) else { return };
        self.setbacks.note(turn, partition, Setback::Refused(error));
        // With this error, the leader has confirmed the epoch of the partition.
        if error == ErrorCode::OffsetOutOfRange
            && let Some(offset) = batch_with_future_epoch(partition)
        {
            self.truncate_follower_log(turn, logs, slot, offset, Reason::FutureEpoch);
        }
    }

    /// Removes the records from `offset` on.
    pub(super) fn truncate_follower_log(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        offset: Offset,
        reason: Reason,
    ) {
        let limits = logs.cluster.keep_limits_at(turn.now);
        let node = logs.cluster.node.node_id;
        let Some(partition) = logs.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
            return;
        };
        debug_assert!(
            !partition.replica.is_leader() || reason == Reason::Discarded,
            "only a mirror truncates the log of a leader"
        );
        // A damaged batch has no known position but the first, and a replica that is out of sync may give up more.
        let damaged = partition.log.damage_at(offset).filter(|damage| damage.start < offset);
        let offset = match damaged {
            Some(damage) if !partition.is_in_sync(node) => damage.start,
            _ => offset,
        };
        let end = partition.log.log_end_offset();
        let epoch = partition.log.stored.latest_epoch();
        let before = RecoveryOffsets::of(partition);
        // A follower's high watermark lags, and after a restart it is as old as its checkpoint, so it does not prove
        // that a record is uncommitted. Being in sync does: the leader was then elected with all committed records.
        let may_be_committed = !partition.is_in_sync(node) || offset < partition.replica.high_watermark();
        let keeps = may_be_committed
            && reason != Reason::Unconfirmed
            && limits.retention_ms > 0
            && limits.bytes_max > 0;
        partition.fetch_from = Offset::ZERO;
        let now_ms = turn.now.wall_ms;
        let cut = logs.open_logs().with_files(turn, slot, |partition| match keeps {
            true => partition.log.stored.truncate_keeping(offset, limits, now_ms),
            false => {
                partition.log.stored.truncate_to(offset, now_ms).map(|_| Truncation::Done(Kept::default()))
            }
        });
        let (Some(cut), Some(partition)) = (cut, logs.partitions.at_mut(slot)) else { return };
        let kept = match cut {
            Ok(Truncation::Done(kept)) => kept,
            Ok(Truncation::AwaitsFlush) => {
                logs.open_logs().request_flush(slot);
                return self.pause_following(logs.partitions, slot, turn.after_ms(NEXT_STEP_MS));
            }
            // The log is unchanged and its directory still works, so only this replica is affected. It cannot follow
            // the leader until a truncation succeeds.
            Err(ReadError::Corrupt(reason)) => {
                let name = partition.name();
                let text =
                    format!("{name}: cannot truncate the log to offset {offset}, trying again: {reason}");
                turn.log(Level::Error, text);
                self.setbacks.note(turn, partition, Setback::CannotTruncate(reason));
                return self.retry_later(turn, logs.partitions, slot);
            }
            Err(error) => return logs.open_logs().fail_directory_of(turn, slot, error.to_string()),
        };
        let is_shorter = partition.log.log_end_offset() < end;
        let changed = is_shorter || partition.log.stored.latest_epoch() != epoch;
        // A log that has diverged by several epochs is truncated several times, but each time further.
        let is_repeated = reason == Reason::Diverged
            && self.setbacks.note(turn, partition, Setback::Truncated(partition.log.log_end_offset()));
        if is_shorter {
            report_truncation(turn, logs.cluster, logs.partitions, slot, end, reason, &kept);
        }
        self.on_log_replaced(turn, logs, slot, before);
        if !changed || is_repeated {
            // An immediate fetch would get the same response again. Back off first.
            self.retry_later(turn, logs.partitions, slot);
        }
    }
}

/// Must be called before the high watermark is lowered to the new end of the log.
fn report_truncation(
    turn: &mut Turn,
    cluster: &Cluster,
    partitions: &Partitions,
    slot: Slot,
    old_end: Offset,
    reason: Reason,
    kept: &Kept,
) {
    let Some(partition) = partitions.at(slot) else { return };
    let end = partition.log.log_end_offset();
    let high_watermark = partition.replica.high_watermark();
    let topic = cluster.topic_by_id(partition.id.topic_id);
    let state = topic.and_then(|topic| topic.state(partition.id.partition));
    let is_unclean =
        state.is_some_and(|state| state.leader_recovery_state == LeaderRecoveryState::Recovering);
    // A high watermark is only a lower bound of what is committed, so it is named only where it proves a loss.
    let loss = match reason {
        Reason::Diverged if end < high_watermark => {
            format!(". At least the records below offset {high_watermark} were committed")
        }
        Reason::Diverged if !partition.is_in_sync(cluster.node.node_id) => {
            ". The removed records may have been acknowledged".to_owned()
        }
        Reason::Diverged
        | Reason::FutureEpoch
        | Reason::Uncertain
        | Reason::Discarded
        | Reason::Unconfirmed => String::new(),
    };
    let text = format!(
        "{}: the log is truncated from {old_end} to {end}, {}{}{loss}{}",
        partition.name(),
        reason.text(),
        if is_unclean { ", after an unclean election" } else { "" },
        describe_kept(kept, cluster.keep_limits())
    );
    if is_unclean || end < high_watermark && reason == Reason::Diverged {
        turn.report(EventKind::CommittedRecordsTruncated, text);
    } else if end < high_watermark || *kept != Kept::default() {
        turn.log(Level::Warning, text);
    } else {
        turn.log(Level::Info, text);
    }
}

/// The base offset of the last batch, if that alone has an epoch which the partition has not reached.
fn batch_with_future_epoch(partition: &mut Partition) -> Option<Offset> {
    let log = &mut partition.log.stored;
    let &(_, start) =
        log.epochs().entries().iter().find(|(epoch, _)| *epoch > partition.replica.leader_epoch)?;
    let end = log.end_offset();
    let bytes = log.read(start, 1, end, true).ok()?.slice?.read().ok()?;
    (Batches::new(&bytes).next()?.ok()?.next_offset() == end && !log.config().is_mirror).then_some(start)
}
