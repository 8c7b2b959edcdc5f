//! Numbers that a task publishes beside the worker's own, such as a mirror's latency.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crate::Health;

type Labels = Vec<(&'static str, String)>;

/// The gauges of one task. Clones share them, also across threads.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    gauges: Arc<Mutex<BTreeMap<(&'static str, Labels), Gauge>>>,
    health: Health,
}

/// One number. Only its task changes it.
#[derive(Clone, Debug, Default)]
pub struct Gauge(Arc<AtomicU64>);

/// A gauge at the time of reading.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The name, in Prometheus' style.
    pub name: &'static str,
    /// The labels. The worker adds the connector and the task.
    pub labels: Labels,
    /// The value.
    pub value: f64,
}

impl Metrics {
    /// For the worker: no gauges yet, and this `Health`.
    #[doc(hidden)]
    pub fn with_health(health: Health) -> Metrics {
        Metrics { gauges: Arc::default(), health }
    }

    /// The gauge with this name and these labels. It starts at 0. Keep it: this call takes a lock.
    pub fn gauge(&self, name: &'static str, labels: &[(&'static str, &str)]) -> Gauge {
        let labels = labels.iter().map(|(label, value)| (*label, (*value).to_owned())).collect();
        self.gauges.lock().unwrap_or_else(PoisonError::into_inner).entry((name, labels)).or_default().clone()
    }

    /// The warnings and the retries of the task.
    pub fn health(&self) -> &Health {
        &self.health
    }

    /// All gauges, ordered by name.
    pub fn samples(&self) -> Vec<Sample> {
        let gauges = self.gauges.lock().unwrap_or_else(PoisonError::into_inner);
        gauges
            .iter()
            .map(|((name, labels), gauge)| Sample { name, labels: labels.clone(), value: gauge.get() })
            .collect()
    }
}

impl Gauge {
    /// The value.
    pub fn get(&self) -> f64 {
        f64::from_bits(self.0.load(Ordering::Relaxed))
    }

    /// Replaces the value.
    pub fn set(&self, value: f64) {
        self.0.store(value.to_bits(), Ordering::Relaxed);
    }

    /// Adds to the value.
    pub fn add(&self, amount: f64) {
        self.set(self.get() + amount);
    }
}
