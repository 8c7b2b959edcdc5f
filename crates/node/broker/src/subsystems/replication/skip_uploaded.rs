//! A follower skips the records that its leader has uploaded. Tiered storage finds the state to continue from, and
//! this module resets the log to it.

use actor::event::Level;
use replication::fetcher::Uploaded;
use storage::TieredStart;
use types::Offset;

use super::Replication;
use crate::cluster::Cluster;
use crate::partitions::{Partitions, Slot};
use crate::runtime::Turn;
use crate::subsystems::logs::{LogDirectories, RecoveryOffsets};
use crate::subsystems::remote::{Remote, ReplicaStart};

/// After this time the follower fetches again. If the leader still has the records, it then copies them, so a store that
/// is down does not stop a reassignment.
const WAIT_MS: i64 = 10_000;

impl Replication {
    /// Called when the leader has said what it has uploaded.
    pub(super) fn on_leader_uploaded(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        remote: &mut Remote,
        slot: Slot,
        uploaded: Uploaded,
    ) {
        let Some(partition) = partitions.at_mut(slot) else { return };
        let id = partition.id;
        let end = partition.log.log_end_offset();
        let leader_epoch = partition.replica.leader_epoch;
        let skips =
            partition.log.stored.is_tiered() && uploaded.last_offset >= end.max(uploaded.log_start_offset);
        partition.asked_uploaded_at = Some(end);
        self.follow(cluster, partitions, slot);
        if skips {
            remote.begin_replica_start(id, uploaded, leader_epoch);
            self.pause_following(partitions, slot, turn.after_ms(WAIT_MS));
        } else if uploaded.is_required {
            remote.report_waiting_replica(turn, id, end);
            self.retry_later(turn, partitions, slot);
        }
    }

    pub(super) fn continue_after_remote_records(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        remote: &mut Remote,
        slot: Slot,
        state: TieredStart,
    ) {
        let Some(partition) = logs.partitions.at_mut(slot) else { return };
        let id = partition.id;
        let text = format!(
            "{}: this replica continues at offset {}, because the records from its end at {} up to there are in the \
             object store",
            partition.name(),
            state.local_start_offset,
            partition.log.log_end_offset()
        );
        let before = RecoveryOffsets::of(partition);
        partition.fetch_from = Offset::ZERO;
        let now_ms = turn.now.wall_ms;
        match logs.open_logs().with_files(turn, slot, |partition| {
            partition.log.stored.reset_to_tiered_start(state.clone(), now_ms)
        }) {
            Some(Ok(())) => {
                turn.log(Level::Info, text);
                remote.on_replica_started(id);
                self.on_log_replaced(turn, logs, slot, before);
            }
            Some(Err(error)) => {
                logs.open_logs().on_log_error(turn, slot, &error);
                self.retry_later(turn, logs.partitions, slot);
            }
            None => {}
        }
    }

    /// Carries out what tiered storage has found for a follower.
    pub fn on_replica_start(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        remote: &mut Remote,
        start: ReplicaStart,
    ) {
        self.apply_fetch_changes(turn, logs);
        match start {
            ReplicaStart::ResetLog(slot, state) => {
                self.continue_after_remote_records(turn, logs, remote, slot, state)
            }
            ReplicaStart::Retry(slot) => self.retry_later(turn, logs.partitions, slot),
        }
    }
}
