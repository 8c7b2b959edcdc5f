//! The work done at the end of a turn. For each partition that changed during the turn, the waiting requests are
//! checked once and completed if possible. Timers that are due are run as well.

use actor::event::Effect;

use super::image::ImageState;
use super::timers::run_timers;
use crate::handlers::Broker;
use crate::runtime::Turn;
use crate::subsystems::cleaner::Cleaner;
use crate::subsystems::fetch::Fetches;

/// Goes through the partitions that have changed and completes the requests that were waiting on them.
pub(super) fn complete_waiting_requests(broker: &mut Broker, turn: &mut Turn) {
    for slot in broker.partitions.take_changed() {
        broker.complete_produces(turn, slot);
        broker.complete_deletions(turn, slot);
        if broker.partitions.at(slot).is_some_and(|partition| partition.offline) {
            // The uncommitted writes of an offline partition can no longer be committed, so its coordinator refuses
            // the requests that wait for them.
            broker.abandon_coordinator(turn, slot);
        }
        broker.commit_coordinator_writes(turn, slot);
        broker.wake_watchers(turn, slot);
        broker.remote.look_for_upload(&broker.partitions, slot);
        if let Some(id) = broker.partitions.at(slot).filter(|at| at.future.is_some()).map(|at| at.id) {
            broker.logs.wake_move(turn, &id);
        }
    }
    broker.run_fetches(turn, Fetches::poll_changes);
}

pub(super) fn on_tick(broker: &mut Broker, turn: &mut Turn, cleaner: &mut Cleaner, images: &mut ImageState) {
    let now = turn.now.monotonic_us;
    while let Some((id, wait)) = broker.requests.produces.take_expired(now) {
        broker.on_produce_expired(turn, id, wait);
    }
    while let Some((id, wait)) = broker.requests.deletions.take_expired(now) {
        broker.on_deletion_expired(turn, id, wait);
    }
    broker.run_fetches(turn, Fetches::poll_expired);
    broker.requests.end_failed_logins(now);
    broker.close_revoked_connections(turn);
    broker.replication.tick_fetchers(turn);
    broker.run_coordinator_timers(turn);
    broker.advance_validation(turn);
    broker.run_transaction_timers(turn);
    broker.run_share_timers(turn);
    run_timers(broker, turn, cleaner, images);
}

pub(super) fn schedule_wake_up(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    wake_at: &mut u64,
) {
    let deadlines = [
        broker.requests.produces.next_deadline(),
        broker.requests.deletions.next_deadline(),
        broker.fetches.next_deadline(),
        broker.requests.authenticator.next_deadline(),
        broker.coordinators.next_deadline(),
        broker.transactions.next_deadline(),
        broker.shares.next_deadline(),
        broker.validation.next_deadline(),
        broker.remote.next_deadline(),
        // Ask for an immediate wake-up if the last requests of this turn changed partitions again.
        broker.partitions.has_changed().then_some(0),
        turn.timers.next(),
        broker.replication.next_deadline(turn.now),
        broker.logs.next_deadline(),
        cleaner.next_deadline(),
    ];
    let Some(next) = deadlines.into_iter().flatten().min() else { return };
    // Request a new wake-up only if it is earlier than the pending one. Otherwise the pending wake-up simply fires
    // too early, which is harmless.
    if next < *wake_at || *wake_at <= turn.now.monotonic_us {
        *wake_at = next;
        turn.effects.push(Effect::WakeAt { monotonic_us: next });
    }
}

/// Passes what has happened to the logs on to the fetchers.
pub(super) fn update_fetchers(broker: &mut Broker, turn: &Turn) {
    if broker.logs.has_fetch_changes() {
        let logs = &mut broker.logs.log_directories(&broker.cluster, &mut broker.partitions);
        broker.replication.apply_fetch_changes(turn, logs);
    }
}

pub(super) fn advance_fetchers(broker: &mut Broker, turn: &mut Turn) {
    update_fetchers(broker, turn);
    let logs = &mut broker.logs.log_directories(&broker.cluster, &mut broker.partitions);
    broker.replication.run_fetchers(turn, logs, &mut broker.remote);
}

/// Starts the work that the turn has made due, for disk workers and the controller.
pub(super) fn run_background_work(broker: &mut Broker, turn: &mut Turn, cleaner: &mut Cleaner) {
    let Broker { cluster, partitions, logs, remote, repairs, replication, controller, requests, .. } = broker;
    logs.log_directories(cluster, partitions).run_moves(turn);
    cleaner.run(turn, &mut logs.open_logs(cluster, partitions), remote);
    repairs.run(turn, &mut logs.open_logs(cluster, partitions), remote);
    replication.send_alterations(turn, cluster, partitions, controller);
    logs.send_directory_assignments(turn, cluster, partitions, controller);
    let mut directories = logs.log_directories(cluster, partitions);
    directories.limit_open_files(turn, requests.connections.len());
    directories.checkpoint_truncations(turn);
    directories.start_flushes(turn);
}
