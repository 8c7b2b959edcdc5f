//! Brings the task configs that a connector instance has computed into the config topic, by way of the leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::{Properties, boxed};
use connect_worker::TargetState;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::Error;
use crate::leader::{Leader, TOO_LARGE, ask_leader};
use crate::rules::config_record::ConfigRecord;
use crate::shared::{CONFIG_TOPIC_TIME_LIMIT, Shared, backoff};

const BACKOFF_MAX: Duration = Duration::from_secs(60);
/// The first failures are usually a change of the leader or of the session key.
const SILENT_TRIES: u32 = 3;

/// Publishes one set of task configs, and publishes it again if a late write replaces it. It ends when it is dropped.
pub struct Publisher {
    task: JoinHandle<()>,
    signals: Arc<Signals>,
}

#[derive(Default)]
struct Signals {
    compare: Notify,
    has_published: AtomicBool,
}

impl Publisher {
    pub fn start(shared: Arc<Shared>, name: String) -> Publisher {
        let signals = Arc::<Signals>::default();
        Publisher { task: tokio::spawn(boxed(run(shared, name, Arc::clone(&signals)))), signals }
    }

    pub fn compare_again(&self) {
        self.signals.compare.notify_one();
    }

    pub fn has_published(&self) -> bool {
        self.signals.has_published.load(Ordering::Relaxed)
    }
}

impl Drop for Publisher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn run(shared: Arc<Shared>, name: String, signals: Arc<Signals>) {
    let mut tries = 0;
    let tasks = loop {
        match shared.worker.task_configs(&name).await {
            Ok(tasks) => break tasks,
            // The connector has failed or is paused. It asks again when it runs.
            Err(connect_worker::Error::Invalid(_)) => return,
            Err(error) => back_off(&name, &error.into(), &mut tries).await,
        }
    };
    loop {
        tries = 0;
        while let Err(error) = publish(&shared, &name, &tasks).await {
            if error.status() == TOO_LARGE {
                return shared.update(|local| local.fail_connector(&name, &error));
            }
            back_off(&name, &error, &mut tries).await;
        }
        shared.update(|_| signals.has_published.store(true, Ordering::Relaxed));
        signals.compare.notified().await;
    }
}

async fn back_off(name: &str, error: &Error, tries: &mut u32) {
    if *tries >= SILENT_TRIES {
        tracing::warn!(
            "The tasks of connector {name} are not published yet, and the worker retries: {error}"
        );
    }
    sleep(backoff(*tries, BACKOFF_MAX)).await;
    *tries = tries.saturating_add(1);
}

async fn publish(shared: &Arc<Shared>, name: &str, tasks: &[Properties]) -> Result<(), Error> {
    if shared.read(|local| {
        local.configs.target(name) != TargetState::Started || local.configs.has_tasks(name, tasks)
    }) {
        return Ok(());
    }
    match write_tasks(shared, name, tasks.to_vec()).await {
        Err(Error::Forward(Some(url))) => {
            let body = serde_json::to_vec(tasks).map_err(Error::internal)?;
            ask_leader(shared, url, "POST", [name, "tasks"], body).await?;
            shared.read_to_end(CONFIG_TOPIC_TIME_LIMIT).await
        }
        outcome => outcome,
    }
}

/// The leader's part.
pub async fn write_tasks(shared: &Arc<Shared>, name: &str, tasks: Vec<Properties>) -> Result<(), Error> {
    let leader = Leader::acquire(shared).await?;
    let records = shared.read(|local| match local.configs.target(name) {
        _ if !local.configs.contains(name) => Err(Error::connector_not_found(name)),
        TargetState::Stopped if !tasks.is_empty() => Err(Error::new(
            400,
            format!("Cannot submit non-empty set of task configs for stopped connector {name}"),
        )),
        _ => Ok(ConfigRecord::task_set(name, tasks)),
    })?;
    leader.write(records).await
}
