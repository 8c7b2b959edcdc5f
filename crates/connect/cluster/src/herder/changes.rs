//! The requests that change a connector. Most of them need the leader, and fail with `Error::Forward` elsewhere.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Properties;
use connect_worker::{ConnectorOffset, ExactlyOnce, State, TargetState};
use tokio::time::timeout;

use super::Herder;
use crate::fencing::fence_round;
use crate::leader::{Leader, write_plainly};
use crate::local::Local;
use crate::publisher::Publisher;
use crate::rules::config_record::{ConfigRecord, Restart};
use crate::rules::job::{Job, NAME_BYTES_MAX};
use crate::{AcknowledgedWarning, ConnectorInfo, ConnectorStatus, ConnectorType, Error};

/// How long an answer waits for a connector or a task to start. The start goes on after that.
const START_TIME_LIMIT: Duration = Duration::from_secs(10);
/// How long a change of offsets waits for the tasks at all workers to stop.
const STOP_TIME_LIMIT: Duration = Duration::from_secs(30);
/// How long the answer to a deletion waits for the end of the connector's MQTT sessions.
const SESSIONS_TIME_LIMIT: Duration = Duration::from_secs(15);

impl Herder {
    async fn lead(&self) -> Result<Leader, Error> {
        self.started().await?;
        Leader::acquire(&self.shared).await
    }

    /// Only the leader validates, because its plugins may differ from those of a worker that forwards the request.
    /// Returns the warnings.
    async fn validate(&self, name: &str, config: &Properties) -> Result<Vec<String>, Error> {
        self.started().await?;
        self.shared.read(|local| if local.is_leader() { Ok(()) } else { Err(local.to_leader()) })?;
        if name.len() > NAME_BYTES_MAX {
            return Err(Error::new(
                400,
                format!("The name of a connector may have at most {NAME_BYTES_MAX} bytes"),
            ));
        }
        let infos = self.shared.worker.validate(config).await?;
        match infos.refusal() {
            Some(message) => Err(Error::new(400, message)),
            None => Ok(infos.warnings().to_vec()),
        }
    }

    /// Validates and creates a connector. A name that exists gives 409.
    pub async fn create_connector(
        &self,
        name: &str,
        config: Properties,
        initial: Option<TargetState>,
    ) -> Result<ConnectorInfo, Error> {
        let warnings = self.validate(name, &config).await?;
        let leader = self.lead().await?;
        if self.config(name).is_ok() {
            return Err(Error::new(409, format!("Connector {name} already exists")));
        }
        Ok(ConnectorInfo { warnings, ..self.store(leader, name, config, initial).await? })
    }

    /// Validates a config, and creates the connector or replaces its config. Also returns whether it was created.
    pub async fn put_connector(
        &self,
        name: &str,
        config: Properties,
    ) -> Result<(bool, ConnectorInfo), Error> {
        let warnings = self.validate(name, &config).await?;
        let leader = self.lead().await?;
        let is_new = self.config(name).is_err();
        Ok((is_new, ConnectorInfo { warnings, ..self.store(leader, name, config, None).await? }))
    }

    /// Changes some keys of a config. `None` removes a key.
    pub async fn patch_connector(
        &self,
        name: &str,
        patch: BTreeMap<String, Option<String>>,
    ) -> Result<ConnectorInfo, Error> {
        drop(self.lead().await?);
        loop {
            let old = self.config(name)?;
            let mut config = Properties::clone(&old);
            config.retain(|key, _| !patch.contains_key(key));
            config.extend(patch.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))));
            let warnings = self.validate(name, &config).await?;
            let leader = self.lead().await?;
            // Another request may have changed the config during the validation.
            if self.config(name)? == old {
                return Ok(ConnectorInfo { warnings, ..self.store(leader, name, config, None).await? });
            }
        }
    }

    async fn store(
        &self,
        leader: Leader,
        name: &str,
        config: Properties,
        initial: Option<TargetState>,
    ) -> Result<ConnectorInfo, Error> {
        let connector = ConfigRecord::Connector(name.to_owned(), Some(config.clone()));
        // A crash during a deletion can leave the target state of an earlier connector behind.
        let has_leftover = self.shared.read(|local| local.configs.target(name) != TargetState::Started);
        let initial = initial.or(has_leftover.then_some(TargetState::Started));
        let records = match (self.config(name), initial) {
            // The same config only restarts the connector. If it were written again, compaction would leave it behind
            // its commit. The tasks restart too if a variable may have a new value.
            (Ok(old), _) if *old == config => {
                let include_tasks = config.values().any(|value| value.contains("${"));
                // Deployment tools send the same config again and again, which must not end a permanent failure.
                let restart = Restart { include_tasks, only_failed: false, keeps_permanent: true };
                vec![ConfigRecord::Restart(name.to_owned(), restart)]
            }
            (Err(_), Some(state)) => vec![ConfigRecord::Target(name.to_owned(), Some(state)), connector],
            _ => vec![connector],
        };
        // A worker of Kafka may have deleted an earlier connector. A standalone worker creates its own at each start.
        if self.shared.distributed.is_some() && self.config(name).is_err() {
            self.shared.update(|local| local.forget_warnings(name));
        }
        let mut info = self.info(name, config);
        leader.write(records).await?;
        if self.shared.distributed.is_none() {
            self.until_started(&Job::instance(name)).await;
            info = self.info(name, info.config);
        }
        Ok(info)
    }

    /// Waits until a job of this worker has started or failed, and a connector has published its tasks. Returns the
    /// cause of a failure.
    async fn until_started(&self, job: &Job) -> Option<String> {
        let has_started = |local: &Local| {
            local.runs.get(job).is_none_or(|run| match run.reported.as_ref().map(|status| status.state) {
                Some(State::Running) if job.task.is_none() => {
                    run.publisher.as_ref().is_some_and(Publisher::has_published)
                }
                state => state.is_some(),
            })
        };
        let _ = timeout(START_TIME_LIMIT, self.shared.until(has_started)).await;
        let status = self.shared.read(|local| local.runs.get(job)?.reported.clone())?;
        (status.state == State::Failed).then(|| status.trace.unwrap_or_default())
    }

    async fn until_stopped(&self, name: &str) {
        self.shared.until(|local| !local.is_stopping(name)).await;
    }

    /// Deletes a connector. Its offsets stay, except those of the MQTT sessions that end with it.
    pub async fn delete_connector(&self, name: &str) -> Result<(), Error> {
        let leader = self.lead().await?;
        let config = self.config(name)?;
        let tombstones =
            vec![ConfigRecord::Connector(name.to_owned(), None), ConfigRecord::Target(name.to_owned(), None)];
        leader.write(tombstones).await?;
        self.shared.update(|local| {
            local.reset_topics(name);
            local.forget_warnings(name);
        });
        self.until_stopped(name).await;
        if let Some(config) = self.shared.worker.config_to_end_sessions(&config) {
            let late = |_| Error::internal("its tasks or the server took too long");
            let ended = timeout(SESSIONS_TIME_LIMIT, self.end_sessions(name, &config)).await;
            if let Err(error) = ended.map_err(late).flatten() {
                tracing::warn!(
                    "Delete the MQTT sessions of the deleted connector {name} on their server: {error}"
                );
            }
        }
        Ok(())
    }

    async fn end_sessions(&self, name: &str, config: &Properties) -> Result<(), Error> {
        // A task that still runs would connect again, and so make a new session.
        self.shared.until(|local| local.have_tasks_stopped(name)).await;
        if self.config(name).is_err() {
            self.shared.worker.reset_offsets(name, config).await?;
        }
        Ok(())
    }

    /// Pauses, resumes or stops a connector.
    pub async fn set_target_state(&self, name: &str, state: TargetState) -> Result<(), Error> {
        let unknown = Error::new(404, format!("Unknown connector {name}"));
        if !self.exists(name).await? {
            return Err(unknown);
        }
        let target = ConfigRecord::Target(name.to_owned(), Some(state));
        if state != TargetState::Stopped {
            return write_plainly(&self.shared, vec![target]).await;
        }
        let leader = self.lead().await?;
        self.config(name).map_err(|_| unknown)?;
        leader.write(vec![ConfigRecord::Commit(name.to_owned(), 0), target]).await?;
        self.until_stopped(name).await;
        Ok(())
    }

    /// Restarts the connector instance, but not its tasks. Only its owner can do that.
    pub async fn restart_connector(&self, name: &str) -> Result<(), Error> {
        let job = Job::instance(name);
        self.restart(&job).await?;
        match self.until_started(&job).await {
            Some(trace) => {
                let cause = trace.lines().next().unwrap_or_default();
                Err(Error::internal(format!("Failed to start connector: {name}: {cause}")))
            }
            None => Ok(()),
        }
    }

    /// Restarts a task. Only its owner can do that. The status tells whether the task has failed again.
    pub async fn restart_task(&self, name: &str, task: u32) -> Result<(), Error> {
        self.restart(&Job::task(name, task)).await
    }

    async fn restart(&self, job: &Job) -> Result<(), Error> {
        self.must_exist_to_restart(&job.connector).await?;
        self.shared.update(|local| {
            if local.configs.config_of(job).is_none() {
                return Err(Error::new(404, format!("Unknown task: {job}")));
            }
            if local.runs.contains_key(job) {
                local.restart(job);
                return Ok(());
            }
            Err(match local.member.as_ref().filter(|member| member.is_leader()) {
                Some(leader) => Error::Forward(leader.owner_url(job).map(str::to_owned)),
                None => local.to_leader(),
            })
        })
    }

    async fn must_exist_to_restart(&self, name: &str) -> Result<(), Error> {
        self.exists(name)
            .await?
            .then_some(())
            .ok_or_else(|| Error::new(404, format!("Unknown connector: {name}")))
    }

    /// Tells all workers to restart their part of the connector. The answer marks what will restart.
    pub async fn restart_connector_and_tasks(
        &self,
        name: &str,
        include_tasks: bool,
        only_failed: bool,
    ) -> Result<ConnectorStatus, Error> {
        self.must_exist_to_restart(name).await?;
        let leader = self.lead().await?;
        let restart = Restart { include_tasks, only_failed, keeps_permanent: false };
        let missing = |_| Error::new(404, format!("Status for connector {name} not found"));
        let mut status = self.connector_status(name).await.map_err(missing)?;
        for instance in status.tasks.iter_mut().chain([&mut status.connector]) {
            instance.remove_health();
            if restart.covers(
                &Job { connector: name.to_owned(), task: instance.id },
                instance.state == State::Failed,
            ) {
                (instance.state, instance.trace) = (State::Restarting, None);
            }
        }
        leader.write(vec![ConfigRecord::Restart(name.to_owned(), restart)]).await?;
        Ok(status)
    }

    /// Acknowledges the warnings with these ids, or all without ids. With `is_ongoing`, a higher count does not bring
    /// them back. Any worker can do that, also if the leader is one of Kafka's.
    pub async fn acknowledge_warnings(
        &self,
        name: &str,
        ids: Option<&[String]>,
        is_ongoing: bool,
    ) -> Result<Vec<AcknowledgedWarning>, Error> {
        if !self.exists(name).await? {
            return Err(Error::connector_not_found(name));
        }
        let written = self.shared.update(|local| local.acknowledge(name, ids, is_ongoing))?;
        if let Some(log) = self.shared.read(|local| local.status_log.clone()) {
            let stored = async {
                log.flush().await;
                log.read_to_end().await
            };
            let _ = timeout(STOP_TIME_LIMIT, stored).await;
        }
        let is_stored = |local: &Local| {
            let stored = local.statuses.acknowledgements.get(name);
            written.iter().all(|warning| stored.is_some_and(|stored| stored.contains_key(&warning.id)))
        };
        if !self.shared.read(is_stored) {
            return Err(Error::internal(
                "Could not write to the status topic. The worker's log has the cause",
            ));
        }
        Ok(written)
    }

    /// Empties the list of the topics that a connector has used.
    pub async fn reset_active_topics(&self, name: &str) -> Result<(), Error> {
        self.started().await?;
        self.shared.update(|local| local.reset_topics(name));
        Ok(())
    }

    /// Changes offsets of a stopped connector. Returns the message of the answer.
    pub async fn alter_offsets(&self, name: &str, offsets: Vec<ConnectorOffset>) -> Result<String, Error> {
        let config = self.prepare_offsets(name).await?;
        let message = self.shared.worker.alter_offsets(name, &config, offsets).await?;
        self.forget_topic_states(name).await;
        Ok(message)
    }

    /// Deletes the offsets of a stopped connector. Returns the message of the answer.
    pub async fn reset_offsets(&self, name: &str) -> Result<String, Error> {
        let config = self.prepare_offsets(name).await?;
        let message = self.shared.worker.reset_offsets(name, &config).await?;
        self.forget_topic_states(name).await;
        Ok(message)
    }

    /// The operator has chosen where the connector continues, so missing offsets are no gap.
    async fn forget_topic_states(&self, name: &str) {
        self.shared.update(|local| local.forget_topic_states(name));
        if let Some(log) = self.shared.read(|local| local.status_log.clone()) {
            let _ = timeout(STOP_TIME_LIMIT, log.flush()).await;
        }
    }

    /// Makes sure that no task of the connector can still commit an offset, at any worker of the group.
    async fn prepare_offsets(&self, name: &str) -> Result<Properties, Error> {
        let config = self.stopped_config(name).await?;
        let have_stopped = |local: &Local| local.have_tasks_stopped(name);
        let late = |_| Error::new(409, format!("Tasks of connector {name} are still stopping. Try again"));
        timeout(STOP_TIME_LIMIT, self.shared.until(have_stopped)).await.map_err(late)?;
        if self.shared.exactly_once() == ExactlyOnce::Enabled
            && self.shared.worker.connector_type(&config) == Some(ConnectorType::Source)
        {
            fence_round(&self.shared, name).await?;
        }
        self.stopped_config(name).await
    }

    async fn stopped_config(&self, name: &str) -> Result<Properties, Error> {
        let _leader = self.lead().await?;
        let config = self.config(name)?;
        if self.shared.read(|local| {
            local.configs.target(name) == TargetState::Stopped && local.configs.tasks(name).is_empty()
        }) {
            return Ok(Properties::clone(&config));
        }
        let message = format!(
            "Connectors must be in the STOPPED state before their offsets can be modified. This can be done for the \
             specified connector by issuing a 'PUT' request to the '/connectors/{name}/stop' endpoint"
        );
        Err(Error::new(400, message))
    }

    /// Makes every worker call `Surroundings::set_log_level`. In standalone mode it does nothing and returns false.
    pub async fn set_cluster_log_level(&self, logger: &str, level: &str) -> Result<bool, Error> {
        if self.shared.distributed.is_none() {
            return Ok(false);
        }
        self.started().await?;
        let record = ConfigRecord::LogLevel { logger: logger.to_owned(), level: level.to_owned() };
        write_plainly(&self.shared, vec![record]).await.map(|()| true)
    }
}
