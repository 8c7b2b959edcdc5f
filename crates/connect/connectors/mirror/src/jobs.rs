//! The work that a connector does in the background. A job that fails gives a warning and is tried again soon, because
//! the other cluster may be away for a while.

use std::time::Duration;

use backoff::Backoff;
use connect_api::{Config, Error, Health, Result};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::admin::create_compacted;
use crate::clients::Side;

const RETRY_DELAY_FIRST: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);

/// Dropping it ends the jobs.
#[derive(Default)]
pub struct Jobs {
    running: JoinSet<()>,
    pub health: Health,
}

/// Gives `work` the time of `admin.timeout.ms`.
async fn in_time<T>(config: &Config, work: impl Future<Output = Result<T>>) -> Result<T> {
    let limit_ms = config.integer("admin.timeout.ms");
    let late = |_| Error::retriable(format_args!("it took longer than admin.timeout.ms={limit_ms}"));
    timeout(Duration::from_millis(limit_ms as u64), work).await.map_err(late)?
}

/// A failure is a warning until the next success. Returns whether the work has succeeded.
pub async fn attempt(
    config: &Config,
    health: &Health,
    what: &str,
    work: impl Future<Output = Result<()>>,
) -> bool {
    let (source, target) = (config.string("source.cluster.alias"), config.string("target.cluster.alias"));
    let outcome = in_time(config, work).await;
    match &outcome {
        Ok(()) => health.clear_warning(what),
        Err(error) => health.warn(what, format_args!("{source}->{target}: {what} failed: {error}")),
    }
    outcome.is_ok()
}

impl Jobs {
    /// Runs the job once before it returns, and then at the interval. Without an interval, it runs until it succeeds.
    pub async fn start(
        &mut self,
        config: &Config,
        what: &'static str,
        interval: Option<Duration>,
        job: impl AsyncFn() -> Result<()> + 'static,
    ) {
        let has_succeeded = attempt(config, &self.health, what, job()).await;
        self.running.spawn_local(repeat(
            config.clone(),
            self.health.clone(),
            what,
            interval,
            has_succeeded,
            job,
        ));
    }

    /// Like `start`, but returns at once. Without an interval, the job never runs.
    pub fn spawn(
        &mut self,
        config: &Config,
        what: &'static str,
        interval: Option<Duration>,
        job: impl AsyncFn() -> Result<()> + 'static,
    ) {
        let config = config.clone();
        let health = self.health.clone();
        if interval.is_some() {
            self.running.spawn_local(async move {
                let has_succeeded = attempt(&config, &health, what, job()).await;
                repeat(config, health, what, interval, has_succeeded, job).await;
            });
        }
    }

    /// Creates one of MirrorMaker's own topics. `factor_key` names the setting of its replication factor.
    pub async fn create_topic(
        &mut self,
        config: &Config,
        side: Side,
        topic: String,
        factor_key: &'static str,
    ) -> Result<()> {
        let (admin, factor) =
            (side.admin(config, "internal-topic-admin")?, config.integer(factor_key) as i16);
        let create = async move || Ok(create_compacted(&admin, &topic, factor, factor_key).await?);
        self.start(config, "creating an internal topic", None, create).await;
        Ok(())
    }
}

async fn repeat(
    config: Config,
    health: Health,
    what: &str,
    interval: Option<Duration>,
    mut has_succeeded: bool,
    job: impl AsyncFn() -> Result<()>,
) {
    let mut backoff = Backoff::new(RETRY_DELAY_FIRST, RETRY_DELAY_MAX);
    loop {
        if has_succeeded {
            let Some(interval) = interval else { return };
            backoff.reset();
            sleep(interval).await;
        } else {
            let delay = backoff.next_delay();
            sleep(interval.map_or(delay, |interval| interval.min(delay))).await;
        }
        has_succeeded = attempt(&config, &health, what, job()).await;
    }
}
