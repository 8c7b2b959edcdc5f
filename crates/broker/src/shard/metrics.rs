//! Collects the metrics of the shard when they are requested.

use actor::call::Call;
use actor::event::Effect;
use actor::metrics::{GroupRow, PartitionRow, TransactionCounts};
use protocol::Response;
use types::TopicIdPartition;

use super::{Shard, Turn};
use crate::partition::Partition;
use crate::routing::shard_of;

impl Shard {
    pub(crate) fn on_read_metrics(&mut self, turn: &mut Turn) {
        self.collect_group_counts();
        let mut metrics = self.metrics.clone();
        let lost = self.logs.disk.failed.len() + self.node.unusable_log_directories.len();
        metrics.offline_log_directories = lost as u64;
        if lost > 0 || !self.logs.missing.is_empty() {
            metrics.replicas_without_log = self.replicas_without_log() as u64;
        }
        let files = &self.partitions.files;
        (metrics.log_files, metrics.log_files_max) = (files.total() as u64, files.max() as u64);
        metrics.log_files_closed_for_others = files.closed_for_others;
        metrics.logins = self.requests.authenticator.counts();
        metrics.cleaner = self.cleaner_metrics(turn);
        metrics.quotas = self.quotas.accounts.ledger.usage(turn.now.monotonic_us);
        metrics.telemetry = self.telemetry.as_mut().map(|receiver| receiver.snapshot(turn.now.monotonic_us));
        metrics.purgatory_produce = self.requests.produces.len() as u64;
        metrics.purgatory_fetch =
            (self.requests.fetches.len() + self.replication.replica_fetches.len()) as u64;
        metrics.purgatory_gather = self.requests.gathers.len() as u64;
        metrics.purgatory_controller = self.requests.controller_calls.len() as u64;
        metrics.fetch_sessions =
            (self.requests.sessions.len() + self.replication.replica_fetch_sessions.len()) as u64;
        metrics.fetch_session_partitions = self.requests.sessions.partition_count() as u64
            + self
                .replication
                .replica_fetch_sessions
                .values()
                .map(|front| front.partition_count() as u64)
                .sum::<u64>();
        metrics.fetch_session_evictions = self.requests.sessions.evictions;
        metrics.partitions = self.partitions.iter().map(partition_row).collect();
        metrics.remote = self.remote_statistics();
        metrics.groups = self.group_rows();
        self.add_transaction_gauges(&mut metrics.transactions);
        self.add_share_gauges(&mut metrics.shares);
        turn.effects.push(Effect::Metrics(Box::new(metrics)));
    }

    /// Counts the replicas that the metadata assigns to this shard and whose log could not be opened.
    fn replicas_without_log(&self) -> usize {
        let all = self.cluster.image.topics.partitions();
        let own = all.filter(|(_, _, state)| state.replicas.contains(&self.node.node_id.0));
        own.map(|(topic, partition, _)| TopicIdPartition { topic_id: topic.id, partition })
            .filter(|id| shard_of(id, self.node.shards) == self.id && self.partitions.slot(id).is_none())
            .count()
    }

    fn add_transaction_gauges(&self, counts: &mut TransactionCounts) {
        let coordinators = &self.coordinators.transactions;
        for sizes in coordinators.loaded().map(|coordinator| coordinator.sizes()) {
            counts.transactional_ids += sizes.ids as u64;
            counts.marker_retries += sizes.marker_retries as u64;
            counts.completion_retries += sizes.completion_retries as u64;
        }
        counts.load_ms_max = coordinators.load_us_max / 1000;
        counts.partitions_with_late_transactions = self.hanging_transactions.partition_count() as u64;
        counts.producer_ids =
            self.partitions.iter().map(|at| at.log.stored.producers().entries().len() as u64).sum();
    }

    /// Moves the group coordinators' counters into the shard's totals, so that they survive when a leader change drops
    /// a coordinator.
    pub(crate) fn collect_group_counts(&mut self) {
        let (set, total) = (&mut self.coordinators.groups, &mut self.metrics.group_counts);
        for counts in set.partitions.values_mut().map(|partition| partition.coordinator.take_counts()) {
            total.classic_rebalances += counts.classic_rebalances;
            total.consumer_rebalances += counts.consumer_rebalances;
            total.streams_rebalances += counts.streams_rebalances;
            total.share_rebalances += counts.share_rebalances;
            total.offset_commits += counts.offset_commits;
            total.offset_expirations += counts.offset_expirations;
            total.offset_deletions += counts.offset_deletions;
        }
        total.active_partitions = set.loaded().count() as u64;
        total.loading_partitions = set.partitions.len() as u64 - total.active_partitions;
        total.load_ms_max = set.load_us_max / 1000;
    }

    fn group_rows(&self) -> Vec<GroupRow> {
        let views = self.coordinators.groups.loaded().flat_map(|coordinator| coordinator.views());
        let row = |view: coordinator::group::GroupView<'_>| GroupRow {
            group: view.id.clone(),
            protocol: view.protocol,
            state: view.state,
            members: view.members as u64,
            offsets: view.offsets().map(|(topic, at, offset)| (topic.clone(), at, offset)).collect(),
        };
        views.map(row).collect()
    }

    pub(crate) fn count_error(&mut self, call: &Call, response: &Response) {
        self.metrics.count_error(call.api_key, response);
    }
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
        has_preferred_leader: replica.replicas.first() == Some(&replica.leader),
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
    }
}
