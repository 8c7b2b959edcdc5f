//! The broker configs of the log cleaner. The memory and I/O rate limits are divided among the passes that may run
//! concurrently.

use metadata::configs::{ConfigLayers, Scope, lookup};

use super::Cleaner;
use crate::runtime::Turn;
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

/// A lower bound on the backoff, so that `log.cleaner.backoff.ms=0` does not make a shard search for dirty logs in a
/// busy loop.
const BACKOFF_MS_MIN: i64 = 10;
/// The size of one worker step, as a multiple of the I/O buffer size.
const BUFFERS_PER_STEP: u64 = 32;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Settings {
    /// How many passes the node runs at the same time; 0 if the cleaner is off.
    pub threads: usize,
    pub backoff_ms: i64,
    pub map_bytes: u64,
    pub map_load_factor: f64,
    pub buffer_bytes: usize,
    bytes_per_second: f64,
}

impl Settings {
    fn new(layers: ConfigLayers<'_>) -> Settings {
        let value = |name| lookup(Scope::Broker, name)?.parse(layers.broker_value(name)?).ok();
        let integer = |name| value(name).and_then(|value| value.as_i64()).unwrap_or(0).max(0);
        let double = |name| value(name).and_then(|value| value.as_f64()).unwrap_or(0.0);
        let is_enabled = value("log.cleaner.enable").and_then(|value| value.as_bool()) == Some(true);
        let threads = integer("log.cleaner.threads");
        let shares = threads.max(1);
        Settings {
            threads: if is_enabled { threads as usize } else { 0 },
            backoff_ms: integer("log.cleaner.backoff.ms").max(BACKOFF_MS_MIN),
            map_bytes: (integer("log.cleaner.dedupe.buffer.size") / shares) as u64,
            map_load_factor: double("log.cleaner.io.buffer.load.factor"),
            // Divide by two, because each pass has both a read buffer and a write buffer.
            buffer_bytes: (integer("log.cleaner.io.buffer.size") / shares / 2) as usize,
            bytes_per_second: double("log.cleaner.io.max.bytes.per.second").max(1.0) / shares as f64,
        }
    }

    /// The number of bytes to read and write in one step. It is capped at the amount that the rate limit allows in 100
    /// ms.
    pub fn step_bytes(&self) -> u64 {
        (self.buffer_bytes as u64 * BUFFERS_PER_STEP).min((self.bytes_per_second / 10.0) as u64)
    }

    /// The minimum time that reading and writing this many bytes must take to stay within the rate limit.
    pub fn duration_us(&self, bytes: u64) -> u64 {
        (bytes as f64 * 1e6 / self.bytes_per_second) as u64
    }
}

impl Cleaner {
    /// Called when broker configs may have changed. A running pass keeps its current memory allocation, but switches to
    /// the new rate limit.
    pub fn on_image(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &Remote) {
        let settings = Settings::new(logs.cluster.layers());
        if logs.cluster.is_stopping || settings == self.settings {
            return;
        }
        self.settings = settings;
        self.next_search_us = 0;
        self.end_step_delay();
        self.grant_permits(turn, logs, remote);
    }
}
