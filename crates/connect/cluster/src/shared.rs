//! What all parts of a herder share. The lock of `Local` is never held across an `await`.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use connect_worker::{ExactlyOnce, TopicLog, Worker};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::leader::Writer;
use crate::local::Local;
use crate::{DistributedConfig, Error, Surroundings};

/// Kafka's limit for a write to the config topic, and for a read that a write depends on.
pub const CONFIG_TOPIC_TIME_LIMIT: Duration = Duration::from_secs(30);

pub struct Shared {
    pub worker: Worker,
    /// `None` in standalone mode.
    pub distributed: Option<Distributed>,
    /// The holder may decide on a write to the config topic, and make it.
    pub writer: Arc<tokio::sync::Mutex<Writer>>,
    local: Mutex<Local>,
    changes: watch::Sender<()>,
    created: Instant,
}

pub struct Distributed {
    pub config: DistributedConfig,
    pub surroundings: Arc<dyn Surroundings>,
    /// Set when the worker has read the config topic for the first time.
    pub config_log: OnceLock<TopicLog>,
}

impl Shared {
    pub fn new(worker: Worker, distributed: Option<Distributed>, url: &str) -> Arc<Shared> {
        Arc::new_cyclic(|shared| Shared {
            local: Mutex::new(Local::new(shared.clone(), worker.clone(), url, distributed.as_ref())),
            worker,
            distributed,
            writer: Arc::default(),
            changes: watch::Sender::new(()),
            created: Instant::now(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, Local> {
        self.local.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn read<T>(&self, look: impl FnOnce(&Local) -> T) -> T {
        look(&self.lock())
    }

    /// Changes the state, and wakes the callers of `until`.
    pub fn update<T>(&self, change: impl FnOnce(&mut Local) -> T) -> T {
        let result = change(&mut self.lock());
        self.changes.send_replace(());
        result
    }

    pub async fn until(&self, holds: impl Fn(&Local) -> bool) {
        let mut changes = self.changes.subscribe();
        while !self.read(&holds) {
            // The sender lives as long as `self`.
            let _ = changes.changed().await;
        }
    }

    /// A clock that never goes back.
    pub fn now_ms(&self) -> u64 {
        self.created.elapsed().as_millis() as u64
    }

    pub fn exactly_once(&self) -> ExactlyOnce {
        self.distributed.as_ref().map_or(ExactlyOnce::Disabled, |_| self.worker.settings().exactly_once)
    }

    pub fn config_log(&self) -> Option<&TopicLog> {
        self.distributed.as_ref()?.config_log.get()
    }

    /// Waits until the state has all records that the config topic has now.
    pub async fn read_to_end(&self, limit: Duration) -> Result<(), Error> {
        let Some(log) = self.config_log() else { return Ok(()) };
        let late =
            |_| Error::internal("Failed to read to end of config topic. Check that the brokers are up");
        timeout(limit, log.read_to_end()).await.map_err(late)?.map_err(Error::internal)
    }
}

/// Milliseconds since 1970.
pub fn wall_clock_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64
}

/// The delay before another try: 250 ms, then twice as long each time.
pub fn backoff(tries: u32, limit: Duration) -> Duration {
    backoff::exponential(Duration::from_millis(250), limit, tries)
}
