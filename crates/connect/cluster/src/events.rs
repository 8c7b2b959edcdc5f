//! Handles what the worker reports about its jobs, and keeps the status topic true.

use std::collections::BTreeSet;
use std::sync::Arc;

use client::boxed;
use connect_worker::{Event, HealthReport, KnownTopic, State};
use tokio::time::Instant;

use crate::local::Local;
use crate::publisher::Publisher;
use crate::rules::job::Job;
use crate::rules::status::{Status, StatusRecord, TopicUse};
use crate::shared::{Shared, wall_clock_ms};
use crate::{Error, fencing};

/// A longer trace is cut, so that the broker accepts the record.
const TRACE_BYTES_MAX: usize = 32 << 10;

pub fn on_event(shared: &Arc<Shared>, event: Event) {
    shared.update(|local| match event {
        Event::Connector { name, status } => local.on_status(Job::instance(&name), status),
        Event::Task { id, status } => local.on_status(Job::task(&id.connector, id.task), status),
        Event::Ended { id, health } => {
            let job = Job::task(&id.connector, id.task);
            // A successor on this worker takes the warnings over by itself.
            if local.ending_jobs.contains(&job) && !local.runs.contains_key(&job) {
                local.store_warnings(&job, &health.details);
            }
        }
        Event::Reconfigure { connector } => {
            if let Some(run) = local.runs.get_mut(&Job::instance(&connector)) {
                run.publisher = Some(Publisher::start(Arc::clone(shared), connector));
            }
        }
        Event::TopicUsed { id, topic, known } if local.configs.contains(&id.connector) => {
            let found = Some(TopicUse { task: id.task, time_ms: wall_clock_ms(), known, is_active: true });
            local.write_status(StatusRecord::Topic { connector: id.connector, topic, found });
        }
        Event::TopicUsed { .. } => {}
        Event::FieldHidden { field, neighbours } => {
            local.write_status(StatusRecord::HiddenField(field, neighbours));
        }
        Event::MayWrite { id, check, answer } => {
            let job = Job::task(&id.connector, id.task);
            let offset = local.runs.get(&job).map(|run| run.offset);
            tokio::spawn(boxed(fencing::answer_task(Arc::clone(shared), job, offset, check, answer)));
        }
    });
}

impl Local {
    fn on_status(&mut self, job: Job, status: connect_worker::Status) {
        let has_ended = status.state == State::Unassigned;
        match self.runs.get_mut(&job) {
            // The job is being restarted.
            Some(_) if has_ended => {}
            Some(run) => {
                run.permanent_failure = if status.is_permanent { status.trace.clone() } else { None };
                run.reported = Some(status.clone());
                self.report(&job, status);
            }
            None if !has_ended => {}
            None if self.configs.config_of(&job).is_some() => self.report(&job, status),
            None => self.write_status(StatusRecord::Job(job.clone(), None)),
        }
        if has_ended {
            self.stopped_versions.remove(&job);
            self.ending_jobs.remove(&job);
        }
    }

    /// Shows a connector as failed, because its tasks can never be published.
    pub fn fail_connector(&mut self, name: &str, error: &Error) {
        tracing::error!("The tasks of connector {name} cannot be published: {error}");
        let job = Job::instance(name);
        let version = self.runs.get(&job).and_then(|run| run.reported.as_ref()?.version.clone());
        self.on_status(
            job,
            connect_worker::Status {
                state: State::Failed,
                trace: Some(error.to_string()),
                is_permanent: false,
                version,
            },
        );
    }

    /// Writes the status of one of this worker's jobs.
    pub fn report(&mut self, job: &Job, status: connect_worker::Status) {
        let connect_worker::Status { state, mut trace, is_permanent, version } = status;
        trace.iter_mut().for_each(|trace| trace.truncate(trace.floor_char_boundary(TRACE_BYTES_MAX)));
        let (worker_id, generation) = (self.worker_id.clone(), self.rounds.generation);
        let live = self.live_health(job);
        if let Some(live) = &live {
            self.store_warnings(job, &live.details);
        }
        let health = live.unwrap_or_default();
        let has_warnings_record = self.statuses.warnings.contains_key(job);
        let config_version = match self.runs.get_mut(job) {
            Some(run) => {
                run.published = Some((Instant::now(), health.clone()));
                run.config_version.clone()
            }
            None => self.stopped_versions.get(job).cloned().or_else(|| self.config_version(job)),
        };
        let permanent_for_config = if is_permanent { config_version } else { None };
        let status = Status {
            state,
            trace,
            worker_id,
            generation,
            version,
            permanent_for_config,
            has_warnings_record,
            old_gaps: Default::default(),
            health,
        };
        if !self.statuses.is_late(job, &status) {
            self.write_status(StatusRecord::Job(job.clone(), Some(status)));
        }
    }

    /// Writes the last status of a job again, with its present health.
    pub fn report_again(&mut self, job: &Job) {
        let Some(run) = self.runs.get(job) else { return };
        if let Some(status) = run.reported.clone() {
            self.report(job, status);
        } else if run.published.is_some() || self.live_health(job).is_some_and(|live| live.retrying.is_some())
        {
            // The job retries inside its start. Without a status, nothing would show that.
            self.report_restarting(job);
        }
    }

    pub fn write_status(&mut self, record: StatusRecord) {
        let Some(log) = &self.status_log else { return self.on_status_record(record) };
        let (key, value) = record.encode();
        let written = log.write(key.clone().into(), value.map(Into::into));
        tokio::spawn(boxed(async move {
            if let Err(error) = written.await {
                tracing::warn!("Cannot write {key} to the status topic: {error}");
            }
        }));
    }

    pub fn on_status_record(&mut self, record: StatusRecord) {
        if let StatusRecord::Topic { connector, found, .. } = &record
            && found.as_ref().is_none_or(|found| !found.is_active)
        {
            self.worker.forget_topics(connector);
        }
        let is_lasting = match &record {
            StatusRecord::Job(job, new) => {
                self.statuses.jobs.get(job).into_iter().chain(new).any(Status::is_lasting)
            }
            _ => false,
        };
        let is_of_warnings =
            matches!(record, StatusRecord::Warnings(..) | StatusRecord::Acknowledgement { .. });
        self.has_unsaved_topics |= self.member.is_none()
            && matches!(record, StatusRecord::Topic { .. } | StatusRecord::HiddenField(..));
        self.replay_status(record);
        if is_lasting {
            self.save_failures();
        }
        if is_of_warnings {
            self.save_warnings();
        }
    }

    pub fn replay_status(&mut self, record: StatusRecord) {
        match record {
            StatusRecord::HiddenField(field, neighbours) => {
                self.worker.recall_hidden_field(field, neighbours)
            }
            record => self.statuses.replay(record),
        }
    }

    /// Empties a connector's list of topics. Their ids stay, to reveal a topic that is recreated before its next use.
    pub fn reset_topics(&mut self, connector: &str) {
        let mut records = Vec::new();
        for (topic, found) in self.statuses.active_topics(connector) {
            let record =
                |found| StatusRecord::Topic { connector: connector.to_owned(), topic: topic.clone(), found };
            // Kafka's workers understand only the tombstone.
            records.push(record(None));
            if let Some(known) = found.known.clone() {
                // A user who deletes the group of a deleted sink wants a new start.
                records.push(record(Some(TopicUse::inactive(KnownTopic { has_offsets: false, ..known }))));
            }
        }
        for record in records {
            self.write_status(record);
        }
    }

    /// Keeps a connector's topics in its list, without their state.
    pub fn forget_topic_states(&mut self, connector: &str) {
        for (topic, mut found) in self.statuses.topics.get(connector).cloned().unwrap_or_default() {
            if found.known.take().is_some() {
                self.write_status(StatusRecord::Topic {
                    connector: connector.to_owned(),
                    topic,
                    found: found.is_active.then_some(found),
                });
            }
        }
    }

    /// Writes the status of each job again if another worker has overwritten it.
    pub fn correct_own_statuses(&mut self) {
        let is_foreign =
            |job: &Job| self.statuses.jobs.get(job).is_some_and(|known| known.worker_id != self.worker_id);
        let wrong: Vec<Job> = self.runs.keys().filter(|job| is_foreign(job)).cloned().collect();
        for job in &wrong {
            self.report_again(job);
        }
    }

    /// The leader removes the statuses of deleted jobs, and marks the jobs that wait for a worker that has left.
    pub fn sweep_statuses(&mut self) {
        let is_waiting =
            |job: &Job| self.member.as_ref().is_some_and(|member| member.waiting().contains(job));
        let mut records = Vec::new();
        for (job, status) in &self.statuses.jobs {
            if self.configs.config_of(job).is_none() {
                records.push(StatusRecord::Job(job.clone(), None));
            } else if is_waiting(job) && status.state != State::Unassigned {
                let generation = self.rounds.generation;
                let trace = if status.is_permanent() { status.trace.clone() } else { None };
                let health =
                    HealthReport { last_progress_ms: status.health.last_progress_ms, ..Default::default() };
                let status = Status { state: State::Unassigned, trace, generation, health, ..status.clone() };
                records.push(StatusRecord::Job(job.clone(), Some(status)));
            }
        }
        records.into_iter().for_each(|record| self.write_status(record));
        let deleted = self.statuses.topics.keys().filter(|name| !self.configs.contains(name));
        deleted.cloned().collect::<Vec<String>>().iter().for_each(|name| self.reset_topics(name));
        let warned = self.statuses.warnings.keys().map(|job| &job.connector);
        let deleted =
            warned.chain(self.statuses.acknowledgements.keys()).filter(|name| !self.configs.contains(name));
        for name in deleted.cloned().collect::<BTreeSet<String>>() {
            self.forget_warnings(&name);
        }
    }
}
