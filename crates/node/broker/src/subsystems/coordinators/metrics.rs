//! The counts and gauges of a shard's coordinators.

use actor::metrics::{GroupRow, Metrics};

use super::Coordinators;
use crate::runtime::Turn;

impl Coordinators {
    /// Moves the group coordinators' counters into the shard's totals, so that they survive when a leader change drops
    /// a coordinator.
    pub fn collect_group_counts(&mut self, turn: &mut Turn) {
        let (set, total) = (&mut self.groups, &mut turn.metrics.group_counts);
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

    pub fn add_gauges(&self, metrics: &mut Metrics) {
        let counts = &mut metrics.transactions;
        let coordinators = &self.transactions;
        for sizes in coordinators.loaded().map(|coordinator| coordinator.sizes()) {
            counts.transactional_ids += sizes.ids as u64;
            counts.marker_retries += sizes.marker_retries as u64;
            counts.completion_retries += sizes.completion_retries as u64;
        }
        counts.load_ms_max = coordinators.load_us_max / 1000;
        metrics.groups = self.group_rows();
        metrics.shares.stored_states =
            self.shares.loaded().map(|coordinator| coordinator.state_count() as u64).sum();
    }

    fn group_rows(&self) -> Vec<GroupRow> {
        let views = self.groups.loaded().flat_map(|coordinator| coordinator.views());
        let row = |view: coordinator::group::GroupView<'_>| GroupRow {
            group: view.id.clone(),
            protocol: view.protocol,
            state: view.state,
            members: view.members as u64,
            offsets: view.offsets().map(|(topic, at, offset)| (topic.clone(), at, offset)).collect(),
        };
        views.map(row).collect()
    }
}
