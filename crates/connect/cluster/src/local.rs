//! What this worker knows and runs. After each change of the configs or of the assignment, `reconcile` starts and stops
//! jobs so that exactly the owned ones run, with their latest configs. It never waits for a job.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use client::boxed;
use connect_worker::{HealthReport, State, TargetState, TaskId, TaskMemory, TopicLog, Worker};
use tokio::time::Instant;

use crate::Error;
use crate::publisher::Publisher;
use crate::rules::config_record::{ConfigRecord, Restart};
use crate::rules::config_state::{ConfigState, Versioned};
use crate::rules::job::Job;
use crate::rules::member::Member;
use crate::rules::status::StatusState;
use crate::shared::{Distributed, Shared};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    Starting,
    Ready,
    Failed(Error),
    Stopping,
}

/// A job that the worker has been told to run.
pub struct Run {
    /// The offset of the job's config.
    pub offset: i64,
    pub target: TargetState,
    /// The last state that the job has reported since it was started.
    pub reported: Option<connect_worker::Status>,
    /// When the status was last written, and with which health.
    pub published: Option<(Instant, HealthReport)>,
    /// `Local::config_version` at the start.
    pub config_version: Option<String>,
    /// The trace of a permanent failure.
    pub permanent_failure: Option<String>,
    /// Only a connector instance has one.
    pub publisher: Option<Publisher>,
}

pub struct Local {
    shared: Weak<Shared>,
    pub worker: Worker,
    /// `host:port`
    pub worker_id: String,
    pub phase: Phase,
    /// Whether all jobs have stopped and the worker has left its group.
    pub has_ended: bool,
    pub configs: ConfigState,
    pub statuses: StatusState,
    /// A standalone worker's file lacks a change of `statuses.topics` or of the hidden fields.
    pub has_unsaved_topics: bool,
    /// `None` in standalone mode, where statuses stay in memory.
    pub status_log: Option<TopicLog>,
    /// `None` in standalone mode, where the worker owns all jobs.
    pub member: Option<Member>,
    pub rounds: Rounds,
    pub runs: BTreeMap<Job, Run>,
    /// The jobs that have been told to stop and have not stopped yet. A job may be in here twice.
    pub stopping: Vec<Job>,
    /// The `config_version` of each job whose last status is still to come.
    pub stopped_versions: BTreeMap<Job, String>,
    /// The stopped jobs whose last warnings are still to come.
    pub ending_jobs: BTreeSet<Job>,
    /// One lock for each connector whose earlier tasks the leader is fencing.
    pub fencing_turns: BTreeMap<String, Arc<tokio::sync::Mutex<()>>>,
}

/// The history of this worker in its group.
#[derive(Default)]
pub struct Rounds {
    pub generation: i32,
    pub completed: u64,
    pub is_joining: bool,
    /// How often this worker has become the leader.
    pub term: u64,
    /// A transaction has failed, perhaps because there is a new leader. The next round will tell.
    pub has_failed_write: bool,
    /// Why the worker is outside its group.
    pub trouble: Option<String>,
}

impl Local {
    pub fn new(shared: Weak<Shared>, worker: Worker, url: &str, distributed: Option<&Distributed>) -> Local {
        let address = url.split_once("://").map_or(url, |(_, rest)| rest);
        let config = distributed.map(|distributed| &distributed.config);
        Local {
            shared,
            worker,
            worker_id: address.split('/').next().unwrap_or_default().to_owned(),
            phase: Phase::Starting,
            has_ended: false,
            configs: ConfigState::default(),
            statuses: StatusState::default(),
            has_unsaved_topics: false,
            status_log: None,
            member: config.map(|config| Member::new(url.to_owned(), config.protocol, config.delay_ms_max)),
            rounds: Rounds::default(),
            runs: BTreeMap::new(),
            stopping: Vec::new(),
            stopped_versions: BTreeMap::new(),
            ending_jobs: BTreeSet::new(),
            fencing_turns: BTreeMap::new(),
        }
    }

    pub fn become_ready(&mut self) {
        if self.phase == Phase::Starting {
            self.phase = Phase::Ready;
        }
    }

    pub fn is_leader(&self) -> bool {
        self.member.as_ref().is_none_or(Member::is_leader)
    }

    pub fn to_leader(&self) -> Error {
        Error::Forward(self.member.as_ref().and_then(Member::leader_url).map(str::to_owned))
    }

    pub fn is_stopping(&self, connector: &str) -> bool {
        self.stopping.iter().any(|job| job.connector == connector)
    }

    /// Whether no task of the connector runs at any worker of the group.
    pub fn have_tasks_stopped(&self, connector: &str) -> bool {
        !self.is_stopping(connector)
            && !self.member.as_ref().is_some_and(|member| member.may_run_tasks(connector))
    }

    pub fn on_config_record(&mut self, offset: i64, record: ConfigRecord) {
        let connector = record.connector().map(str::to_owned);
        let restart = if let ConfigRecord::Restart(_, restart) = record { Some(restart) } else { None };
        let removes_tasks = matches!(
            record,
            ConfigRecord::Connector(_, None) | ConfigRecord::Target(_, Some(TargetState::Stopped))
        );
        if let ConfigRecord::Connector(name, None) = &record {
            self.worker.forget_warnings(name);
        }
        self.configs.replay(offset, record);
        match (connector, restart) {
            (Some(connector), Some(restart)) => self.on_restart_request(&connector, restart),
            (Some(connector), None) => {
                if removes_tasks && self.member.is_none() {
                    self.forget_failures(&connector);
                }
                self.reconcile(&connector);
                let instance = self.runs.get(&Job::instance(&connector));
                instance.iter().flat_map(|run| &run.publisher).for_each(Publisher::compare_again);
            }
            (None, _) => {}
        }
    }

    pub fn reconcile_all(&mut self) {
        let names = self.configs.names().chain(self.runs.keys().map(|job| &job.connector));
        for name in names.cloned().collect::<BTreeSet<String>>() {
            self.reconcile(&name);
        }
    }

    fn wanted(&self, name: &str) -> BTreeMap<Job, Versioned> {
        let owned: Vec<Job> = match &self.member {
            _ if matches!(self.phase, Phase::Stopping | Phase::Failed(_)) => Vec::new(),
            Some(member) => member.owned().range(Job::all_of(name)).cloned().collect(),
            None => {
                let tasks = (0..self.configs.tasks(name).len() as u32).map(|task| Job::task(name, task));
                tasks.chain([Job::instance(name)]).collect()
            }
        };
        owned.into_iter().filter_map(|job| self.configs.config_of(&job).map(|config| (job, config))).collect()
    }

    fn reconcile(&mut self, name: &str) {
        let (wanted, target) = (self.wanted(name), self.configs.target(name));
        let running = self.runs.range(Job::all_of(name)).map(|(job, _)| job);
        for job in running.filter(|job| !wanted.contains_key(job)).cloned().collect::<Vec<Job>>() {
            self.stop(job);
        }
        let mut has_new_target = false;
        for (job, config) in wanted {
            match self.runs.get_mut(&job).filter(|run| run.offset == config.offset) {
                // A stop ends a permanent failure, so that the operator can change the offsets.
                Some(run) if run.permanent_failure.is_some() && target == TargetState::Stopped => {
                    self.start(&job)
                }
                Some(run) => has_new_target |= std::mem::replace(&mut run.target, target) != target,
                None => self.start(&job),
            }
        }
        if has_new_target {
            self.worker.set_target_state(name, target);
        }
    }

    /// Starts the job, or restarts it if it runs. A permanent failure stays.
    fn start(&mut self, job: &Job) {
        self.begin_run(job, self.permanent_failure(job));
    }

    /// Restarts the job for the operator, which ends a permanent failure.
    pub fn restart(&mut self, job: &Job) {
        // The start may take long, and a crash meanwhile must not bring the failure back.
        if self.runs.get(job).is_some_and(|run| run.permanent_failure.is_some()) {
            self.report_restarting(job);
        }
        self.begin_run(job, None);
    }

    fn begin_run(&mut self, job: &Job, permanent_failure: Option<String>) {
        let name = &job.connector;
        let (Some(own), Some(connector)) = (self.configs.config_of(job), self.configs.connector(name)) else {
            return;
        };
        let target = self.configs.target(name);
        let topics = self.statuses.topics.get(name).into_iter().flatten();
        let topics =
            topics.filter_map(|(topic, found)| Some((topic.clone(), found.known.clone()?))).collect();
        let warnings = self.warnings_to_recall(job);
        let memory = TaskMemory {
            warnings: warnings.clone(),
            topics,
            active_topics: self.statuses.active_topics(name).map(|(topic, _)| topic.clone()).collect(),
            has_used_transactions: self.configs.was_fenced(name),
        };
        match (task_id(job), permanent_failure.clone()) {
            (Some(id), None) => self.worker.start_task(&id, &connector.config, &own.config, target, memory),
            (None, None) => self.worker.start_connector(name, &own.config, target, memory),
            (Some(id), Some(trace)) => self.worker.keep_task_failed(&id, &connector.config, trace, memory),
            (None, Some(trace)) => self.worker.keep_connector_failed(name, &own.config, trace, memory),
        }
        let run = Run {
            offset: own.offset,
            target,
            reported: None,
            published: None,
            config_version: self.config_version(job),
            permanent_failure,
            publisher: None,
        };
        self.runs.insert(job.clone(), run);
        // This ends the acknowledgements of the warnings that were not recalled, although the run may find them again.
        self.store_warnings(job, &warnings);
    }

    fn stop(&mut self, job: Job) {
        if let Some(health) = self.live_health(&job)
            && self.configs.contains(&job.connector)
        {
            self.store_warnings(&job, &health.details);
            self.ending_jobs.insert(job.clone());
        }
        let stopped = match task_id(&job) {
            Some(id) => tokio::spawn(boxed(self.worker.stop_task(&id))),
            None => tokio::spawn(boxed(self.worker.stop_connector(&job.connector))),
        };
        if let Some(version) = self.runs.remove(&job).and_then(|run| run.config_version) {
            self.stopped_versions.insert(job.clone(), version);
        }
        self.stopping.push(job.clone());
        let shared = self.shared.clone();
        tokio::spawn(boxed(async move {
            let _ = stopped.await;
            let Some(shared) = shared.upgrade() else { return };
            shared.update(|local| {
                let at = local.stopping.iter().position(|stopping| *stopping == job);
                at.map(|at| local.stopping.swap_remove(at))
            });
        }));
    }

    fn on_restart_request(&mut self, name: &str, restart: Restart) {
        let has_failed =
            |run: &Run| run.reported.as_ref().is_some_and(|status| status.state == State::Failed);
        let covered =
            self.runs.range(Job::all_of(name)).filter(|(job, run)| restart.covers(job, has_failed(run)));
        let covered = covered.filter(|(_, run)| !restart.keeps_permanent || run.permanent_failure.is_none());
        for job in covered.map(|(job, _)| job.clone()).collect::<Vec<Job>>() {
            self.report_restarting(&job);
            self.begin_run(&job, None);
        }
    }

    pub fn report_restarting(&mut self, job: &Job) {
        let version = self.runs.get(job).and_then(|run| run.reported.as_ref()?.version.clone());
        let status =
            connect_worker::Status { state: State::Restarting, trace: None, is_permanent: false, version };
        self.report(job, status);
    }
}

pub fn task_id(job: &Job) -> Option<TaskId> {
    job.task.map(|task| TaskId { connector: job.connector.clone(), task })
}
