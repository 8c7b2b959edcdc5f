//! Invariant: a pass of the cleaner keeps its share of `log.cleaner.io.max.bytes.per.second`. After a step, the next one
//! begins no earlier than its bytes allow, by the node's own clock. A change of the configs may end that pause.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::configs::Properties;
use metadata::image::{ConfigResource, MetadataImage};

/// The moment at which a shard hands a step of a pass to its worker.
pub struct Step {
    /// The simulated time.
    pub at: u64,
    monotonic_us: u64,
    /// What the earlier steps of the pass have read and written.
    bytes: u64,
    configs: Arc<BTreeMap<ConfigResource, Arc<Properties>>>,
    /// The share of one pass. `None` without a limit.
    bytes_per_second: Option<f64>,
}

impl Step {
    pub fn new(at: u64, monotonic_us: u64, bytes: u64, image: &MetadataImage, broker: i32) -> Step {
        let file = Properties::default();
        let layers = image.layers(broker, &file);
        let number = |name| layers.broker_value(name)?.parse::<f64>().ok();
        let threads = number("log.cleaner.threads").unwrap_or(1.0).max(1.0);
        let bytes_per_second = number("log.cleaner.io.max.bytes.per.second").map(|rate| rate / threads);
        Step { at, monotonic_us, bytes, configs: Arc::clone(&image.configs), bytes_per_second }
    }

    /// The first step of a pass has no bytes before it, so it needs no pause after the previous pass.
    pub fn check_after(&self, previous: &Step) -> Result<(), String> {
        let Some(rate) = self.bytes_per_second else { return Ok(()) };
        let bytes = self.bytes.saturating_sub(previous.bytes);
        let elapsed_us = self.monotonic_us.saturating_sub(previous.monotonic_us);
        let needed_us = (bytes as f64 * 1e6 / rate) as u64;
        if Arc::ptr_eq(&self.configs, &previous.configs) && elapsed_us + 1 < needed_us {
            return Err(format!(
                "a pass has moved {bytes} bytes in {elapsed_us} us, with a limit of {rate} a second"
            ));
        }
        Ok(())
    }
}
