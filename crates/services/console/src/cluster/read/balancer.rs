//! The balancer's state, which tells the lists and the overview what an operator has planned.

use std::collections::BTreeMap;
use std::time::Duration;

use balancer::state::{Intent, Key, State};
use client::Cluster;
use cluster_view::TIMEOUT;
use tokio::time::{Instant, timeout};

/// Apache Kafka logs each request for the state, so a cluster without a balancer is seldom asked.
pub(super) const ABSENCE_AGE_MAX: Duration = Duration::from_secs(300);

/// Empty if the cluster has no balancer, or if the user may not read the cluster's configs.
#[derive(Clone, Default)]
pub struct Balancer {
    pub values: BTreeMap<String, String>,
    pub read_at: Option<Instant>,
}

impl Balancer {
    pub async fn read(cluster: &Cluster, earlier: &Balancer) -> Balancer {
        if earlier.values.is_empty() && earlier.read_at.is_some_and(|at| at.elapsed() < ABSENCE_AGE_MAX) {
            return earlier.clone();
        }
        match timeout(TIMEOUT, async { cluster_jobs::read_state(&cluster.any().await?).await }).await {
            Ok(Ok(values)) => Balancer { values, read_at: Some(Instant::now()) },
            _ => Balancer::default(),
        }
    }

    pub fn intent(&self, broker: i32) -> Option<Intent<'_>> {
        State::new(&self.values).intent(broker)
    }

    pub fn brokers_in_maintenance(&self) -> Vec<i32> {
        let intents = State::new(&self.values).intents();
        intents.filter(|(_, intent)| intent.is_maintenance()).map(|(id, _)| id).collect()
    }

    /// Whether it moves replicas, or is about to.
    pub fn has_work(&self) -> bool {
        let state = State::new(&self.values);
        state.has(Key::Progress)
            || state.has(Key::Balance)
            || state.replication_factors().next().is_some()
            || state.intents().any(|(_, intent)| intent == Intent::Draining)
    }
}
