//! The handle behind the REST API: its start and end, and the requests that only read. A caller may drop any future.

mod changes;
mod internal;
mod signatures;

use std::sync::{Arc, OnceLock};

use client::{Properties, boxed};
use connect_worker::{ConnectorOffset, Events, TaskMetrics, Worker};

use crate::local::{Local, Phase};
use crate::rules::job::Job;
use crate::rules::member::Member;
use crate::shared::{Distributed, Shared};
use crate::{
    ConnectorInfo, ConnectorStatus, DistributedConfig, Error, GroupInfo, Health, InstanceStatus,
    Surroundings, TaskId, TaskInfo, lifecycle,
};

/// Manages the connectors of a standalone worker, or of the cluster to which a distributed worker belongs. It starts in
/// the background on the current runtime, and requests wait until it has started.
#[derive(Clone)]
pub struct Herder {
    shared: Arc<Shared>,
}

impl Herder {
    /// A worker that runs all connectors itself and keeps their configs in memory. `url` is that of its REST API.
    pub fn standalone(worker: Worker, events: Events, url: String) -> Herder {
        Herder::start(Shared::new(worker, None, &url), events)
    }

    /// A worker in a group. The other workers reach it at `url`, which has the form `http://host:port/`.
    pub fn distributed(
        worker: Worker,
        events: Events,
        config: DistributedConfig,
        url: String,
        surroundings: Arc<dyn Surroundings>,
    ) -> Herder {
        let distributed = Distributed { config, surroundings, config_log: OnceLock::new() };
        Herder::start(Shared::new(worker, Some(distributed), &url), events)
    }

    fn start(shared: Arc<Shared>, events: Events) -> Herder {
        tokio::spawn(boxed(lifecycle::run(Arc::clone(&shared), events)));
        Herder { shared }
    }

    /// The worker that runs the connectors and tasks of this process.
    pub fn worker(&self) -> &Worker {
        &self.shared.worker
    }

    /// Waits until the worker has started. After an error it never starts.
    pub async fn started(&self) -> Result<(), Error> {
        self.shared.until(|local| local.phase != Phase::Starting).await;
        match self.shared.read(|local| local.phase.clone()) {
            Phase::Failed(error) => Err(Error::internal(error)),
            Phase::Stopping => Err(Error::internal("Worker is shutting down")),
            Phase::Starting | Phase::Ready => Ok(()),
        }
    }

    /// Returns only if the worker cannot go on.
    pub async fn failure(&self) -> Error {
        self.shared.until(|local| matches!(local.phase, Phase::Failed(_))).await;
        self.started().await.err().unwrap_or(Error::Forward(None))
    }

    /// Stops all connectors and tasks of this worker, which commit their offsets, and leaves the group.
    pub async fn stop(&self) {
        self.shared.update(|local| {
            if !matches!(local.phase, Phase::Failed(_)) {
                local.phase = Phase::Stopping;
            }
        });
        self.shared.until(|local| local.has_ended).await;
    }

    /// Whether the worker can handle requests.
    pub fn health(&self) -> Health {
        self.shared.read(|local| match &local.phase {
            Phase::Starting => Health::Starting,
            Phase::Ready => local.rounds.trouble.clone().map_or(Health::Healthy, Health::Unhealthy),
            Phase::Failed(error) => Health::Unhealthy(error.to_string()),
            Phase::Stopping => Health::Unhealthy("Worker is shutting down".to_owned()),
        })
    }

    /// This worker's place in its group.
    pub fn group(&self) -> GroupInfo {
        self.shared.read(|local| GroupInfo {
            leader_url: local.member.as_ref().and_then(Member::leader_url).map(str::to_owned),
            is_leader: local.is_leader(),
            generation: local.rounds.generation,
            is_rebalancing: local.rounds.is_joining,
            rebalances: local.rounds.completed,
            worker_urls: local.member.as_ref().map(Member::worker_urls).unwrap_or_default(),
        })
    }

    /// Reads the latest changes of other workers, if the brokers deliver them soon.
    async fn refresh(&self) {
        if let Some(distributed) =
            self.shared.distributed.as_ref().filter(|_| self.health() == Health::Healthy)
        {
            let _ = self.shared.read_to_end(distributed.config.sync_timeout).await;
        }
    }

    /// Whether the connector exists, even if another worker has created it a moment ago.
    async fn exists(&self, name: &str) -> Result<bool, Error> {
        self.started().await?;
        let is_known = || self.shared.read(|local| local.configs.contains(name));
        if !is_known() {
            self.refresh().await;
        }
        Ok(is_known())
    }

    fn config(&self, name: &str) -> Result<Arc<Properties>, Error> {
        let config =
            self.shared.read(|local| local.configs.connector(name).map(|found| Arc::clone(&found.config)));
        config.ok_or_else(|| Error::connector_not_found(name))
    }

    fn info(&self, name: &str, config: Properties) -> ConnectorInfo {
        let count = self.shared.read(|local| local.configs.tasks(name).len() as u32);
        let tasks = (0..count).map(|task| TaskId { connector: name.to_owned(), task }).collect();
        ConnectorInfo {
            name: name.to_owned(),
            kind: self.shared.worker.connector_type(&config),
            config,
            tasks,
            warnings: Vec::new(),
        }
    }

    /// The names of all connectors, sorted.
    pub async fn connectors(&self) -> Result<Vec<String>, Error> {
        self.started().await?;
        self.refresh().await;
        Ok(self.shared.read(|local| local.configs.names().cloned().collect()))
    }

    /// A connector's config and tasks.
    pub async fn connector_info(&self, name: &str) -> Result<ConnectorInfo, Error> {
        self.exists(name).await?;
        Ok(self.info(name, Properties::clone(&*self.config(name)?)))
    }

    /// The configs of a connector's tasks.
    pub async fn task_configs(&self, name: &str) -> Result<Vec<TaskInfo>, Error> {
        if !self.exists(name).await? {
            return Err(Error::connector_not_found(name));
        }
        let info = |(config, task): (&Arc<Properties>, u32)| TaskInfo {
            id: TaskId { connector: name.to_owned(), task },
            config: Properties::clone(config),
        };
        Ok(self.shared.read(|local| local.configs.tasks(name).iter().zip(0..).map(info).collect()))
    }

    /// The states of a connector and its tasks.
    pub async fn connector_status(&self, name: &str) -> Result<ConnectorStatus, Error> {
        self.started().await?;
        let missing = || Error::new(404, format!("No status found for connector {name}"));
        let kind = self.shared.worker.connector_type(&*self.config(name).map_err(|_| missing())?);
        self.shared.read(|local| {
            let connector = status_of(local, &Job::instance(name)).ok_or_else(missing)?;
            let jobs = local.statuses.jobs.range(Job::all_of(name)).filter(|(job, _)| job.task.is_some());
            let tasks = jobs.filter_map(|(job, _)| status_of(local, job)).collect();
            Ok(ConnectorStatus { name: name.to_owned(), connector, tasks, kind })
        })
    }

    /// The state of a task.
    pub async fn task_status(&self, name: &str, task: u32) -> Result<InstanceStatus, Error> {
        self.started().await?;
        let job = Job::task(name, task);
        let status = self.shared.read(|local| status_of(local, &job));
        status.ok_or_else(|| Error::new(404, format!("No status found for task {job}")))
    }

    /// The metrics of the tasks on this worker.
    pub fn task_metrics(&self) -> Vec<TaskMetrics> {
        let mut tasks = self.shared.worker.metrics();
        for task in tasks.iter_mut().filter(|task| task.warnings > 0) {
            let job = Job::task(&task.connector, task.task);
            task.warnings = self.shared.read(|local| local.warnings_in_status(&job)).open.len() as u64;
        }
        tasks
    }

    /// The topics that a connector has used since the last reset, sorted.
    pub async fn active_topics(&self, name: &str) -> Result<Vec<String>, Error> {
        self.started().await?;
        Ok(self
            .shared
            .read(|local| local.statuses.active_topics(name).map(|(topic, _)| topic.clone()).collect()))
    }

    /// The offsets of a source or a sink.
    pub async fn offsets(&self, name: &str) -> Result<Vec<ConnectorOffset>, Error> {
        self.exists(name).await?;
        Ok(self.shared.worker.offsets(name, &*self.config(name)?).await?)
    }
}

/// The status of a job that still exists.
fn status_of(local: &Local, job: &Job) -> Option<InstanceStatus> {
    local.configs.config_of(job)?;
    let mut status = local.statuses.jobs.get(job)?.clone();
    if let Some(health) = local.live_health(job) {
        status.health = health;
    }
    Some(InstanceStatus::new(job.task, status, local.warnings_in_status(job)))
}
