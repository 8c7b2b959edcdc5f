//! One herder with its worker, from its start to its end. A process has one, or one for each flow of MirrorMaker.

use std::convert::Infallible;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use client::Properties;
use connect_api::Plugins;
use connect_cluster::{DistributedConfig, Error, Health, Herder};
use connect_worker::{Worker, WorkerSettings};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::NewConnector;
use crate::rest::{Api, Process};

/// The backoff before a worker inside a node starts again.
const RESTART_BACKOFF: Duration = Duration::from_secs(5);
/// The interval between two attempts to reach a broker, and between two looks at MirrorMaker's leadership.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const READY_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// What a stop may take beside `task.shutdown.graceful.timeout.ms`.
const STOP_TIME: Duration = Duration::from_secs(15);

pub struct Flow {
    pub settings: WorkerSettings,
    /// `None` in standalone mode.
    pub group: Option<DistributedConfig>,
    pub plugins: Arc<Plugins>,
    pub purpose: Purpose,
    /// Gets one message when the flow has reached its cluster, has stored its connectors and handles requests.
    pub ready: Option<mpsc::Sender<()>>,
}

pub enum Purpose {
    Worker { connectors: Vec<NewConnector>, starts_again: bool },
    Mirror { name: String, prefix: String, connectors: Vec<(String, Properties)> },
}

impl Flow {
    /// `SOURCE->TARGET`, for a flow of MirrorMaker.
    pub fn mirror_name(&self) -> Option<&str> {
        if let Purpose::Mirror { name, .. } = &self.purpose { Some(name) } else { None }
    }

    /// Starts the herder on the current runtime, and gives it to the API.
    pub fn start(&self, api: &Arc<Api>) -> Result<Herder, String> {
        let (worker, events) =
            Worker::new(self.settings.clone(), Arc::clone(&self.plugins)).map_err(|it| it.to_string())?;
        let prefix = if let Purpose::Mirror { prefix, .. } = &self.purpose { prefix } else { "" };
        let herder = match self.group.clone() {
            None => Herder::standalone(worker, events, api.advertised_url()),
            Some(group) => {
                let process = Arc::new(Process { api: Arc::clone(api), prefix: prefix.to_owned() });
                Herder::distributed(worker, events, group, api.advertised_url(), process)
            }
        };
        api.set_herder(prefix, herder.clone());
        Ok(herder)
    }

    /// Runs until `stop` is true, or until the herder cannot go on.
    pub async fn run(
        self,
        api: Arc<Api>,
        mut herder: Herder,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), String> {
        loop {
            let failure = tokio::select! {
                _ = stop.wait_for(|stops| *stops) => None,
                error = herder.failure() => Some(error.to_string()),
                Err(error) = self.serve(&api, &herder) => Some(error),
            };
            if timeout(self.settings.graceful_timeout + STOP_TIME, herder.stop()).await.is_err() {
                tracing::warn!(
                    "Connect has not stopped in time. Its tasks continue from their last committed offsets"
                );
            }
            let Some(failure) = failure else { return Ok(()) };
            match &self.purpose {
                Purpose::Worker { starts_again: true, .. } => {
                    tracing::warn!("Connect starts again: {failure}")
                }
                Purpose::Worker { .. } => return Err(failure),
                Purpose::Mirror { name, .. } => return Err(format!("{name}: {failure}")),
            }
            if timeout(RESTART_BACKOFF, stop.wait_for(|stops| *stops)).await.is_ok() {
                return Ok(());
            }
            herder = self.start(&api)?;
        }
    }

    async fn serve(&self, api: &Api, herder: &Herder) -> Result<Infallible, String> {
        match &self.purpose {
            Purpose::Worker { connectors, .. } => {
                tokio::try_join!(self.learn_cluster_id(api), create(herder, connectors))?;
                self.report_ready(herder).await;
                std::future::pending().await
            }
            Purpose::Mirror { connectors, .. } => {
                if self.ready.is_some() {
                    self.learn_cluster_id(api).await?;
                    until_healthy(herder).await;
                }
                let is_stored = store_if_leader(herder, connectors).await?;
                self.report_ready(herder).await;
                keep_configured(herder, connectors, is_stored).await
            }
        }
    }

    async fn report_ready(&self, herder: &Herder) {
        if let Some(ready) = &self.ready {
            until_healthy(herder).await;
            let _ = ready.send(());
        }
    }

    async fn learn_cluster_id(&self, api: &Api) -> Result<(), String> {
        let cluster = self.settings.cluster("rest").map_err(|error| error.to_string())?;
        let mut has_warned = false;
        loop {
            match cluster.refresh(Some(&[])).await {
                Ok(metadata) => {
                    api.cluster_id.send_replace(Some(metadata.cluster_id.unwrap_or_default().to_string()));
                    return Ok(());
                }
                Err(error) if !std::mem::replace(&mut has_warned, true) => {
                    tracing::warn!("Connect waits for the brokers in bootstrap.servers: {error}");
                }
                Err(_) => {}
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

async fn create(herder: &Herder, connectors: &[NewConnector]) -> Result<(), String> {
    for new in connectors {
        let created = herder.create_connector(&new.name, new.config.clone(), new.initial_state).await;
        created.map_err(|error| format!("the connector {} is not created: {error}", new.name))?;
    }
    Ok(())
}

async fn until_healthy(herder: &Herder) {
    while herder.health() != Health::Healthy {
        sleep(READY_POLL_INTERVAL).await;
    }
}

/// Stores MirrorMaker's connectors each time that this worker becomes the leader.
async fn keep_configured(
    herder: &Herder,
    connectors: &[(String, Properties)],
    mut is_stored: bool,
) -> Result<Infallible, String> {
    loop {
        sleep(POLL_INTERVAL).await;
        is_stored = is_stored && herder.group().is_leader || store_if_leader(herder, connectors).await?;
    }
}

/// Returns whether the connectors are stored now. Fails only if one is invalid.
async fn store_if_leader(herder: &Herder, connectors: &[(String, Properties)]) -> Result<bool, String> {
    if !herder.group().is_leader {
        return Ok(false);
    }
    match store(herder, connectors).await {
        Ok(()) => return Ok(true),
        Err(error) if error.status() == 400 => return Err(error.to_string()),
        Err(error) if error.status() == 409 => {}
        Err(error) => tracing::warn!("MirrorMaker stores its connectors again: {error}"),
    }
    Ok(false)
}

async fn store(herder: &Herder, connectors: &[(String, Properties)]) -> Result<(), Error> {
    for (name, config) in connectors {
        if !herder.connector_info(name).await.is_ok_and(|stored| stored.config == *config) {
            herder.put_connector(name, config.clone()).await?;
        }
    }
    Ok(())
}
