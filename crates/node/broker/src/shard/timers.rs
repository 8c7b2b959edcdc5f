//! The periodic tasks of a shard: how often each runs, and what it calls.

use actor::message::CheckpointKind;

use super::image::ImageState;
use super::image::replicas::add_missing_partitions;
use super::usage::report_transfers;
use crate::cluster::Cluster;
use crate::handlers::Broker;
use crate::runtime::{Timer, Turn};
use crate::subsystems::cleaner::Cleaner;
use crate::subsystems::fetch::Fetches;
use crate::subsystems::repair;

/// The interval of the tasks that are not urgent, such as removing files. They share one wake-up.
const HOUSEKEEPING_MS: i64 = 10_000;

/// Starts the periodic tasks, after the first metadata image has been applied.
pub(super) fn start_timers(turn: &mut Turn, cluster: &Cluster) {
    for kind in [
        Timer::Retention,
        Timer::ExpireProducers,
        Timer::Housekeeping,
        Timer::RecoveryPoints,
        Timer::LogStarts,
        Timer::HighWatermarks,
        Timer::InSync,
        Timer::HangingTransactions,
        Timer::Trust,
    ] {
        rearm(turn, cluster, kind);
    }
    repair::pause_scan(turn, cluster);
}

fn rearm(turn: &mut Turn, cluster: &Cluster, kind: Timer) {
    let settings = &cluster.node.settings;
    let after_ms = match kind {
        Timer::Retention => settings.log_retention_check_interval_ms,
        Timer::ExpireProducers => i64::from(settings.producer_id_expiration_check_interval_ms),
        Timer::Housekeeping => HOUSEKEEPING_MS,
        Timer::Trust => settings.log_trust_ms,
        Timer::RecoveryPoints => settings.log_flush_offset_checkpoint_interval_ms,
        Timer::LogStarts => settings.log_flush_start_offset_checkpoint_interval_ms,
        Timer::HighWatermarks => settings.replica_high_watermark_checkpoint_interval_ms,
        Timer::InSync => settings.replica_lag_time_max_ms / 2,
        Timer::HangingTransactions => {
            i64::from(settings.transaction_abort_timed_out_transaction_cleanup_interval_ms)
        }
        // These timers are set on demand.
        Timer::FlushByTime
        | Timer::JournalRelease
        | Timer::RetentionEvents
        | Timer::RemoveNextFiles
        | Timer::RecoveryPointsSoon
        | Timer::CleanerOffsets
        | Timer::FailedCheckpoints
        | Timer::Findings
        | Timer::SyncReport
        | Timer::Probes
        | Timer::ShutdownCheck
        | Timer::Isolation
        | Timer::LateFollowers
        | Timer::NewLogStarts
        | Timer::Scan
        | Timer::Repair
        | Timer::Shrinking
        | Timer::QuotaReport
        | Timer::TransferReport => {
            return;
        }
    };
    turn.timers.set(kind, turn.after_ms(after_ms.max(1)));
}

pub(super) fn run_timers(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
) {
    while let Some(kind) = turn.timers.take_due(turn.now.monotonic_us) {
        match kind {
            Timer::Retention => broker.log_directories().apply_retention(turn),
            Timer::ExpireProducers => expire_producers(broker, turn),
            Timer::Housekeeping => {
                // This comes first, because `remove_files` takes the read errors of the logs.
                check_findings(broker, turn, cleaner);
                broker.log_directories().remove_files(turn);
                add_missing_partitions(broker, turn, cleaner, images);
                broker.log_directories().retry_directory_copies(turn);
                broker.fetches.expire_sessions(turn.now);
                broker.age_clients(turn);
                broker.requests.sending_away.expire(turn.now.monotonic_us);
                broker.run_fetches(turn, Fetches::poll_leftovers);
            }
            Timer::Trust => repair::age_trust(&mut broker.partitions),
            Timer::Scan => broker
                .repairs
                .continue_scan(turn, &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions)),
            Timer::Repair => broker
                .repairs
                .on_timer(turn, &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions)),
            Timer::Shrinking => broker.repairs.report_verified(turn, &broker.partitions),
            Timer::RetentionEvents => broker.logs.report_retention(turn),
            Timer::Findings => check_findings(broker, turn, cleaner),
            Timer::RemoveNextFiles => broker.log_directories().remove_next_files(turn),
            Timer::FlushByTime => broker.log_directories().flush_by_time(turn),
            Timer::JournalRelease => broker.log_directories().release_journals(turn),
            Timer::RecoveryPoints => broker.log_directories().checkpoint(turn, CheckpointKind::RecoveryPoint),
            Timer::RecoveryPointsSoon => {
                broker.log_directories().checkpoint_at_once(turn, CheckpointKind::RecoveryPoint)
            }
            Timer::FailedCheckpoints => broker.log_directories().rewrite_checkpoints(turn),
            Timer::CleanerOffsets => {
                broker.log_directories().checkpoint_at_once(turn, CheckpointKind::FirstDirty)
            }
            Timer::LogStarts => broker.log_directories().checkpoint(turn, CheckpointKind::LogStart),
            Timer::QuotaReport => broker.quotas.report(turn),
            Timer::TransferReport => report_transfers(broker, turn),
            Timer::SyncReport => broker.logs.report_slow_syncs(turn, &broker.cluster),
            Timer::Probes => broker.replication.run_probes(turn, &broker.cluster),
            Timer::ShutdownCheck => broker.replication.check_shutdown(turn, &broker.partitions),
            Timer::Isolation => {
                broker.replication.check_isolation(turn, &broker.cluster, &mut broker.partitions)
            }
            Timer::LateFollowers => {
                broker.replication.check_late_followers(turn, &broker.cluster, &mut broker.partitions)
            }
            Timer::NewLogStarts => broker.log_directories().store_log_starts(turn),
            Timer::InSync => broker.replication.shrink_in_sync_sets(turn, &mut broker.partitions),
            Timer::HangingTransactions => {
                for transaction in
                    broker.transactions.check_hanging(turn, &broker.cluster, &broker.partitions)
                {
                    broker.abort_hanging_transaction(turn, transaction);
                }
            }
            Timer::HighWatermarks => broker.log_directories().checkpoint(turn, CheckpointKind::HighWatermark),
        }
        rearm(turn, &broker.cluster, kind);
    }
}

fn check_findings(broker: &mut Broker, turn: &mut Turn, cleaner: &mut Cleaner) {
    broker.cluster.new_partitions.expire(turn.now.monotonic_us);
    let mut check = broker.checks.begin(turn, &broker.cluster, &broker.partitions);
    broker.coordinators.add_findings(&mut check, &broker.partitions);
    broker.shares.add_findings(&mut check, &broker.partitions);
    broker.controller.add_findings(&mut check, &broker.cluster);
    broker.quotas.add_findings(&mut check);
    broker.logs.add_findings(&mut check, &broker.cluster);
    broker.replication.add_findings(&mut check, &broker.partitions);
    broker.repairs.add_findings(&mut check, &broker.partitions);
    broker.repairs.take_repaired().iter().for_each(|id| cleaner.on_repaired(id));
    cleaner.add_findings(&mut check, &broker.partitions);
    broker.checks.finish(turn, check);
}

fn expire_producers(broker: &mut Broker, turn: &Turn) {
    broker.transactions.expire_first_batches(turn.now.monotonic_us);
    broker.validation.expire_producers(turn.now.monotonic_us);
    let expiry_ms = broker.cluster.clock.expiry_ms(turn.now);
    for slot in broker.partitions.all_slots() {
        if let Some(partition) = broker.partitions.at_mut(slot) {
            partition.log.stored.expire_producers(expiry_ms);
        }
    }
}
