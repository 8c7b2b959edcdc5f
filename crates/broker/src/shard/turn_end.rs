//! The work done at the end of a turn. For each partition that changed during the turn, the waiting requests are
//! checked once and completed if possible. Timers that are due are run as well.

use actor::event::Effect;

use super::{Shard, Turn};
use crate::handlers;

impl Shard {
    /// Goes through the partitions that have changed and completes the requests that were waiting on them.
    pub(crate) fn complete_waiting_requests(&mut self, turn: &mut Turn) {
        for slot in self.partitions.take_changed() {
            self.complete_produces(turn, slot);
            self.complete_deletions(turn, slot);
            if self.partitions.at(slot).is_some_and(|partition| partition.offline) {
                // The uncommitted writes of an offline partition can no longer be committed, so its coordinator refuses
                // the requests that wait for them.
                self.abandon_coordinator(turn, slot);
            }
            self.commit_coordinator_writes(turn, slot);
            self.wake_watchers(turn, slot);
            self.look_for_upload(slot);
            if let Some(id) = self.partitions.at(slot).filter(|at| at.future.is_some()).map(|at| at.id) {
                self.wake_move(turn, &id);
            }
        }
        self.run_woken_fetches(turn);
        self.report_session_changes(turn);
        self.wake_replica_sessions(turn);
    }

    pub(crate) fn on_tick(&mut self, turn: &mut Turn) {
        let now = turn.now.monotonic_us;
        while let Some((id, wait)) = self.requests.produces.take_expired(now) {
            self.on_produce_expired(turn, id, wait);
        }
        while let Some((id, wait)) = self.requests.deletions.take_expired(now) {
            self.on_deletion_expired(turn, id, wait);
        }
        while let Some((id, wait)) = self.requests.fetches.take_expired(now) {
            handlers::fetch::on_expired(self, turn, id, wait);
        }
        while let Some((id, wait)) = self.replication.replica_fetches.take_expired(now) {
            handlers::replica_fetch::on_expired(self, turn, id, wait);
        }
        self.end_failed_logins(now);
        self.tick_fetchers(turn);
        self.run_coordinator_timers(turn);
        self.advance_validation(turn);
        self.run_transaction_timers(turn);
        self.run_share_timers(turn);
        self.run_timers(turn);
        self.wake_at = u64::MAX;
    }

    pub(crate) fn schedule_wake_up(&mut self, turn: &mut Turn) {
        let deadlines = [
            self.requests.produces.next_deadline(),
            self.requests.deletions.next_deadline(),
            self.requests.fetches.next_deadline(),
            self.replication.replica_fetches.next_deadline(),
            self.requests.authenticator.next_deadline(),
            self.coordinators.next_deadline(),
            self.transactions.next_deadline(),
            self.shares.next_deadline(),
            self.validation.next_deadline(),
            self.remote.next_deadline(),
            // Ask for an immediate wake-up if the last requests of this turn changed partitions again.
            self.partitions.has_changed().then_some(0),
            self.timers.next(),
            self.replication.following.next_deadline(turn.now),
            self.replication.alterations.next_deadline(),
            self.logs.assignments.next_deadline(),
            self.logs.moves.next_deadline(),
            self.cleaner.next_deadline(),
        ];
        let Some(next) = deadlines.into_iter().flatten().min() else { return };
        // Request a new wake-up only if it is earlier than the pending one. Otherwise the pending wake-up simply fires
        // too early, which is harmless.
        if next < self.wake_at || self.wake_at <= turn.now.monotonic_us {
            self.wake_at = next;
            turn.effects.push(Effect::WakeAt { monotonic_us: next });
        }
    }
}
