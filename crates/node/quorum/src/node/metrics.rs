//! Metrics of the quorum and of its metadata image, computed when they are read.

use std::sync::Arc;

use actor::event::Effect;
use actor::metrics::{Metrics, QuorumRow};
use actor::turn::Turn;
use platform::Time;

use super::Quorum;

impl Quorum {
    pub(super) fn report_metrics(&mut self, turn: &mut Turn<'_>) {
        let quotas = self
            .active
            .as_mut()
            .map(|active| active.mutations.usage(turn.now.monotonic_us))
            .unwrap_or_default();

        let row = self.quorum_row(turn.now);
        let image = Some(Arc::new(self.images.head().clone()));
        let metrics = Metrics { quorum: Some(row), image, quotas, ..self.listener.metrics() };
        turn.effects.push(Effect::Metrics(Box::new(metrics)));
    }

    fn quorum_row(&mut self, now: Time) -> QuorumRow {
        let image = self.images.head();
        let mut quorum_row = QuorumRow {
            is_active_controller: self.active.is_some(),
            metadata_version: image.metadata_version().0,
            last_applied_offset: self.images.applied().0 - 1,
            topics: image.topics.len() as u64,
            unclean_elections: self.events.unclean_elections(),
            ..self.replica.metrics(now)
        };
        for broker in image.cluster.brokers.values() {
            match (broker.fenced, broker.in_controlled_shutdown) {
                (true, _) => quorum_row.fenced_brokers += 1,
                (false, stopping) => {
                    quorum_row.active_brokers += 1;
                    quorum_row.stopping_brokers += u64::from(stopping);
                }
            }
        }
        for (_, _, partition) in image.topics.partitions() {
            quorum_row.partitions += 1;
            quorum_row.offline_partitions += u64::from(partition.leader < 0);
            quorum_row.preferred_replica_imbalance += u64::from(!partition.has_preferred_leader());
        }
        quorum_row
    }
}
