//! Adds, updates and deletes the replicas that the metadata assigns to this shard, and tells each subsystem in turn.

use protocol::ErrorCode;
use replication::LeadershipChange;
use types::{TopicIdPartition, Uuid};

use super::ImageState;
use super::topic_configs::configs_of;
use crate::handlers::Broker;
use crate::runtime::Turn;
use crate::subsystems::cleaner::Cleaner;
use crate::subsystems::fetch::Fetches;
use crate::subsystems::replication::{on_in_sync_set_changed, update_mirror_phase};

/// Opens or creates the log if this node is a replica, and starts or ends the leadership.
pub(super) fn assign_partition(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    id: TopicIdPartition,
) {
    let Some(topic) = broker.cluster.topic_by_id(id.topic_id) else { return };
    let Some(state) = topic.state(id.partition).cloned() else { return };
    let name = topic.name().clone();
    let Some(position) = state.replicas.iter().position(|&node| node == broker.cluster.node.node_id.0) else {
        return delete_partition(broker, turn, cleaner, &id);
    };
    let directory = state.directories.get(position).copied().unwrap_or(Uuid::ZERO);
    if broker.partitions.slot(&id).is_none()
        && (broker.log_directories().is_lost(turn, id, &state, directory)
            || broker.log_directories().defer_log(id, &state, directory)
            || !add_partition(broker, turn, cleaner, images, id, &name, directory))
    {
        return;
    }
    let Some(slot) = broker.partitions.slot(&id) else {
        debug_assert!(false, "the partition was found or added");
        return;
    };
    let Some(partition) = broker.partitions.at_mut(slot) else { return };
    let before = partition.replica.in_sync_replicas.clone();
    let assigned = partition.assign(turn.now, &state);
    let begins = assigned == LeadershipChange::BeginsToLead;
    let leads = partition.replica.is_leader();
    if assigned == LeadershipChange::Stale {
        return;
    }
    let begins_safely = begins && broker.cluster.layers().has_safe_defaults();
    if begins_safely {
        partition.deleted_end = partition.log.log_start_offset();
    }
    let is_new = begins_safely && partition.log.log_end_offset().0 == 0;
    if is_new || begins && partition.following.is_some() {
        // The previous leader refuses the batches that are still on their way to it, and this node has refused those
        // that came before it knew the topic.
        partition.note_refusal(turn, ErrorCode::NotLeaderOrFollower);
    }
    let cluster = &broker.cluster;
    partition.replica.mark_offline_followers(|node| cluster.epoch_with_offline_directory(&state, node));
    partition.update_handover(turn, &cluster.image, broker.replication.is_shutting_down());
    if partition.propose_any_change(turn.now) {
        broker.replication.request_alteration(id);
    }
    if assigned == LeadershipChange::Leads {
        on_in_sync_set_changed(turn, &broker.partitions, slot, &before);
    }
    if leads || assigned == LeadershipChange::NewLeader || begins {
        broker.partitions.mark_changed(slot);
    }
    update_mirror_phase(&broker.cluster, &mut broker.partitions, slot);
    if assigned == LeadershipChange::NewLeader {
        let logs = &mut broker.logs.log_directories(&broker.cluster, &mut broker.partitions);
        broker.replication.truncate_unconfirmed_copies(turn, logs, slot, &state);
    }
    broker.remote.assign(turn, &broker.cluster, &broker.partitions, slot, begins);
    broker.replication.follow(&broker.cluster, &mut broker.partitions, slot);
    broker.log_directories().report_log(id, &state);
    broker.repairs.on_assigned(
        turn,
        &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions),
        slot,
        &state,
    );
    broker.log_directories().resume_move(turn, &id);
    broker.logs.check_recorded_directory(&broker.cluster, &broker.partitions, id, directory);
    // Schedule a flush, because with `flush.messages=1` the records already in the log do not count as stored until
    // they have been flushed.
    broker.open_logs().schedule_flush(turn, slot, 0, false);
    broker.assign_coordinator(turn, slot, begins, leads);
    if begins {
        broker.shares.search_dead_letters(id);
    }
}

/// Returns whether the replica's log is open.
fn add_partition(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    id: TopicIdPartition,
    name: &str,
    directory: Uuid,
) -> bool {
    if broker.cluster.is_stopping {
        return false;
    }
    let configs = configs_of(broker, images, id.topic_id, name);
    let Some(mut added) = broker.log_directories().open_partition(turn, id, name, directory, configs) else {
        return false;
    };
    added.replica.brokers = broker.replication.active_brokers();
    added.has_default_minimum = broker.cluster.has_default_minimum(name);
    cleaner.on_configured(&added);
    broker.partitions.insert(added);
    true
}

/// Retries the logs that could not be opened or created earlier, for example because the disk was full.
pub(crate) fn add_missing_partitions(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
) {
    let mut has_opened = false;
    for id in broker.log_directories().take_missing() {
        assign_partition(broker, turn, cleaner, images, id);
        has_opened |= broker.log_directories().on_open_retried(turn, id);
    }
    if has_opened {
        broker.log_directories().remove_old_checkpoints(turn);
    }
    broker.logs.send_log_reports(turn);
}

pub(super) fn delete_partition(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    id: &TopicIdPartition,
) {
    let Some(slot) = broker.partitions.slot(id) else {
        return broker.log_directories().delete_unopened(turn, id);
    };
    broker.replication.unfollow(&mut broker.partitions, slot);
    if let Some(partition) = broker.partitions.at_mut(slot) {
        // Clear the leader, so that the calls below fail all requests that are waiting for this partition.
        partition.replica.leader = types::NodeId::NONE;
    }
    broker.complete_produces(turn, slot);
    broker.complete_deletions(turn, slot);
    broker.abandon_coordinator(turn, slot);
    broker.partitions.mark_changed(slot);
    broker.wake_watchers(turn, slot);
    broker.run_fetches(turn, Fetches::poll_woken);
    broker.log_directories().cancel_move(turn, id);
    cleaner.forget(id);
    broker.remote.untrack(&broker.cluster, id);
    let Some(partition) = broker.partitions.remove(id) else {
        debug_assert!(false, "a partition is removed only here");
        return;
    };
    broker.fetches.on_partition_deleted(id, &partition.session_watches);
    debug_assert!(
        partition.deletions.is_empty() && partition.following.is_none(),
        "a deleted partition has no work left"
    );
    broker.log_directories().delete_log(turn, *partition);
}
