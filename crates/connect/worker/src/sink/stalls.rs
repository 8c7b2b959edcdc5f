//! Shows in the status that an open transaction holds the sink back.

use client::{Cluster, TopicPartition};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::OpenTransactions;
use crate::health::HealthTracker;

/// Ends when the sender of the task's partitions is dropped.
pub async fn watch(
    cluster: Cluster,
    partitions: watch::Receiver<Vec<TopicPartition>>,
    health: HealthTracker,
) {
    let mut transactions = OpenTransactions::default();
    let mut step = None;
    while partitions.has_changed().is_ok() {
        sleep(OpenTransactions::INTERVAL).await;
        let current = partitions.borrow().clone();
        match transactions.stall(&cluster, &current).await {
            Some(stall) => health.retrying(&mut step, stall),
            None => step = None,
        }
    }
}
