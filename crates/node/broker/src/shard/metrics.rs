//! Collects the metrics of the shard when they are requested.

use actor::event::Effect;
use actor::metrics::PartitionRow;
use types::TopicIdPartition;

use crate::cluster::shard_of;
use crate::handlers::Broker;
use crate::partitions::Partition;
use crate::runtime::Turn;
use crate::subsystems::cleaner::Cleaner;

pub(super) fn on_read_metrics(broker: &mut Broker, turn: &mut Turn, cleaner: &Cleaner) {
    broker.coordinators.collect_group_counts(turn);
    let now_ms = turn.now.wall_ms;
    turn.metrics.legacy_clients.expire(now_ms);
    let mut metrics = turn.metrics.clone();
    let lost = broker.logs.failed_directories().len() + broker.cluster.node.unusable_log_directories.len();
    metrics.offline_log_directories = lost as u64;
    if lost > 0 || broker.logs.has_missing() {
        metrics.replicas_without_log = replicas_without_log(broker) as u64;
    }
    let files = &broker.partitions.files;
    (metrics.log_files, metrics.log_files_max) = (files.total() as u64, files.max() as u64);
    metrics.log_files_closed_for_others = files.closed_for_others;
    metrics.logins = broker.requests.authenticator.counts();
    metrics.damaged_logs = broker.repairs.metrics(&broker.partitions);
    metrics.cleaner = cleaner.metrics(turn, &broker.partitions, &broker.logs);
    broker.quotas.add_gauges(turn, &mut metrics);
    metrics.telemetry = broker.telemetry.as_mut().map(|receiver| receiver.snapshot(turn.now.monotonic_us));
    metrics.purgatory_produce = broker.requests.produces.len() as u64;
    metrics.purgatory_gather = broker.requests.gathers.len() as u64;
    metrics.purgatory_controller = broker.controller.waiting_count() as u64;
    broker.fetches.add_gauges(&mut metrics);
    metrics.partitions = broker.partitions.iter().map(partition_row).collect();
    metrics.is_isolated = broker.partitions.iter().any(|partition| partition.is_isolated);
    metrics.remote = broker.remote.statistics(&broker.partitions);
    broker.coordinators.add_gauges(&mut metrics);
    metrics.transactions.partitions_with_late_transactions =
        broker.transactions.hanging_partition_count() as u64;
    metrics.transactions.producer_ids =
        broker.partitions.iter().map(|at| at.log.stored.producers().entries().len() as u64).sum();
    broker.shares.add_gauges(&broker.partitions, &mut metrics.shares);
    turn.effects.push(Effect::Metrics(Box::new(metrics)));
}

/// Counts the replicas that the metadata assigns to this shard and whose log could not be opened.
fn replicas_without_log(broker: &Broker) -> usize {
    let all = broker.cluster.image.topics.partitions();
    let own = all.filter(|(_, _, state)| state.replicas.contains(&broker.cluster.node.node_id.0));
    own.map(|(topic, partition, _)| TopicIdPartition { topic_id: topic.id, partition })
        .filter(|id| {
            shard_of(id, broker.cluster.node.shards) == broker.cluster.shard
                && broker.partitions.slot(id).is_none()
        })
        .count()
}

fn partition_row(partition: &Partition) -> PartitionRow {
    let (replica, log) = (&partition.replica, &partition.log);
    PartitionRow {
        topic: partition.topic.clone(),
        partition: partition.id.partition,
        counts: partition.counts,
        leader: replica.leader.0,
        is_leader: replica.is_leader(),
        is_in_sync: replica.in_sync_replicas.contains(&replica.node),
        replicas: replica.replicas.len() as u32,
        in_sync_replicas: replica.in_sync_replicas.len() as u32,
        min_in_sync_replicas: replica.min_in_sync_replicas as u32,
        is_offline: partition.offline,
        size: log.stored.size(),
        segments: log.stored.segment_count() as u64,
        log_start_offset: log.log_start_offset().0,
        log_end_offset: log.log_end_offset().0,
        high_watermark: replica.high_watermark().0,
        last_stable_offset: partition.last_stable_offset().0,
        follower_lag: replica.lag_behind_leader(log.log_end_offset()).filter(|_| !partition.offline),
    }
}
