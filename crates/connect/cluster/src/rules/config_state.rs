//! The connectors and tasks of a cluster: the result of replaying the config topic.
//!
//! Compaction keeps only the last record of each key, so a worker that starts later may see a commit without all of its
//! task records (the connector is *inconsistent*), or a commit before its connector (the tasks are *detached*). In both
//! cases the connector has no tasks until its instance publishes them again.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::Properties;
use connect_worker::TargetState;

use super::config_record::ConfigRecord;
use super::job::{Job, Jobs, has_task};
use super::session_key::SessionKey;

/// A config, and the offset of the record that has put it into effect.
#[derive(Clone, PartialEq)]
pub struct Versioned {
    pub offset: i64,
    pub config: Arc<Properties>,
}

/// The last commit of a connector's tasks.
struct Commit {
    offset: i64,
    /// `None` if compaction has removed some of them.
    tasks: Option<Vec<Arc<Properties>>>,
    /// The connector's config at the time of the commit. `None` if the tasks are detached.
    connector: Option<Versioned>,
}

/// What the leader must do before the tasks of the last commit may create their producers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fencing {
    /// The number of earlier tasks whose producers it must fence.
    pub fence: u32,
    /// The number that it must then record.
    pub record: u32,
    /// The offset of the commit.
    pub commit: i64,
}

#[derive(Default)]
pub struct ConfigState {
    /// The offset after the last record. Transaction markers do not count.
    end: Option<i64>,
    /// The offset after the last record that has changed the set of jobs.
    jobs_changed: Option<i64>,
    connectors: BTreeMap<String, Versioned>,
    targets: BTreeMap<String, TargetState>,
    staged: BTreeMap<String, BTreeMap<u32, Properties>>,
    commits: BTreeMap<String, Commit>,
    /// The last task count record and its offset. It outlives the connector, as its producers may.
    task_counts: BTreeMap<String, (u32, i64)>,
    pub session_key: Option<SessionKey>,
}

impl ConfigState {
    /// The offset that workers compare in their group. It is -1 for an empty topic.
    pub fn offset(&self) -> i64 {
        self.end.unwrap_or(-1)
    }

    /// Whether an assignment that the leader has made at this offset lacks a job, or has one too many.
    pub fn jobs_changed_since(&self, offset: i64) -> bool {
        self.jobs_changed.is_some_and(|changed| changed > offset)
    }

    /// Counts a record that has no effect.
    pub fn skip(&mut self, offset: i64) {
        self.end = Some(offset.saturating_add(1));
    }

    pub fn replay(&mut self, offset: i64, record: ConfigRecord) {
        self.skip(offset);
        let name = record.connector().unwrap_or_default().to_owned();
        let jobs = |state: &ConfigState| (state.contains(&name), state.tasks(&name).len());
        let before = jobs(self);
        // A worker with a longer memory may have assigned the detached tasks.
        let ends_detachment = matches!(record, ConfigRecord::Commit(..))
            && self.commits.get(&name).is_some_and(|commit| commit.connector.is_none());
        match record {
            ConfigRecord::Connector(name, Some(config)) => {
                self.connectors.insert(name, Versioned { offset, config: Arc::new(config) });
            }
            ConfigRecord::Connector(name, None) => {
                self.connectors.remove(&name);
                self.staged.remove(&name);
                self.commits.remove(&name);
            }
            ConfigRecord::Target(name, Some(state)) => _ = self.targets.insert(name, state),
            ConfigRecord::Target(name, None) => _ = self.targets.remove(&name),
            ConfigRecord::Task(name, task, config) => {
                _ = self.staged.entry(name).or_default().insert(task, config)
            }
            ConfigRecord::Commit(name, count) => self.commit(name, count, offset),
            ConfigRecord::TaskCount(name, count) => _ = self.task_counts.insert(name, (count, offset)),
            ConfigRecord::SessionKey(key) => self.session_key = Some(key),
            ConfigRecord::Restart(..) | ConfigRecord::LogLevel { .. } => {}
        }
        if jobs(self) != before || ends_detachment {
            self.jobs_changed = self.end;
        }
    }

    fn commit(&mut self, name: String, count: u32, offset: i64) {
        let mut staged = self.staged.remove(&name).unwrap_or_default();
        let tasks = (0..count).map(|task| staged.remove(&task).map(Arc::new)).collect();
        let connector = self.connector(&name).cloned();
        self.commits.insert(name, Commit { offset, tasks, connector });
    }

    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.connectors.keys()
    }

    pub fn contains(&self, name: &str) -> bool {
        self.connectors.contains_key(name)
    }

    pub fn connector(&self, name: &str) -> Option<&Versioned> {
        self.connectors.get(name)
    }

    pub fn target(&self, name: &str) -> TargetState {
        self.targets.get(name).copied().unwrap_or(TargetState::Started)
    }

    /// The configs of the connector's tasks.
    pub fn tasks(&self, name: &str) -> &[Arc<Properties>] {
        match self.commits.get(name) {
            Some(Commit { tasks: Some(tasks), connector: Some(_), .. }) => tasks,
            _ => &[],
        }
    }

    /// The tasks of the last commit, even if they are detached. Detached tasks may be those of a deleted connector with
    /// the same name, so they count only if another worker confirms them.
    fn last_tasks(&self, name: &str) -> &[Arc<Properties>] {
        let commit = self.commits.get(name).filter(|_| self.contains(name));
        commit.and_then(|commit| commit.tasks.as_deref()).unwrap_or_default()
    }

    /// The config of a job that the leader has assigned.
    pub fn config_of(&self, job: &Job) -> Option<Versioned> {
        let Some(task) = job.task else { return self.connector(&job.connector).cloned() };
        let config = Arc::clone(self.last_tasks(&job.connector).get(task as usize)?);
        Some(Versioned { offset: self.commit_offset(&job.connector)?, config })
    }

    /// The connector's config from which the job has its own.
    pub fn connector_of(&self, job: &Job) -> Option<&Versioned> {
        let commit = job.task.and_then(|_| self.commits.get(&job.connector));
        commit.and_then(|commit| commit.connector.as_ref()).or(self.connector(&job.connector))
    }

    pub fn commit_offset(&self, name: &str) -> Option<i64> {
        self.commits.get(name).map(|commit| commit.offset)
    }

    /// Whether compaction has left the connector inconsistent or its tasks detached.
    pub fn is_damaged(&self, name: &str) -> bool {
        self.commits.get(name).is_some_and(|commit| commit.tasks.is_none() || commit.connector.is_none())
    }

    /// All jobs that must run. `running` are the jobs that the workers have.
    pub fn jobs(&self, running: &Jobs) -> Jobs {
        let mut jobs = Jobs::new();
        for name in self.names() {
            let tasks = if has_task(running, name) { self.last_tasks(name) } else { self.tasks(name) };
            jobs.insert(Job::instance(name));
            jobs.extend((0..tasks.len() as u32).map(|task| Job::task(name, task)));
        }
        jobs
    }

    /// Whether the connector's tasks have these configs, and have started with the connector's present config.
    pub fn has_tasks(&self, name: &str, configs: &[Properties]) -> bool {
        let Some(Commit { tasks: Some(tasks), connector, .. }) = self.commits.get(name) else { return false };
        connector.as_ref().map(|then| &then.config) == self.connector(name).map(|current| &current.config)
            && tasks.iter().map(|task| &**task).eq(configs)
    }

    /// Whether the connector has a task count record, which only transactional tasks ask for.
    pub fn was_fenced(&self, name: &str) -> bool {
        self.task_counts.contains_key(name)
    }

    /// `None` if a task count record follows the last commit.
    pub fn fencing(&self, name: &str) -> Option<Fencing> {
        let commit = self.commit_offset(name)?;
        let (earlier, recorded_at) = self.task_counts.get(name).copied().unwrap_or((0, -1));
        let record = self.last_tasks(name).len() as u32;
        // A single task fences its single predecessor when it creates its producer.
        let fence = if (earlier, record) == (1, 1) { 0 } else { earlier };
        (recorded_at < commit).then_some(Fencing { fence, record, commit })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `c1` is the connector with config 1, `x` its tombstone, `t0` a task, `C2` a commit and `n2` a task count.
    fn replayed(script: &str) -> ConfigState {
        let mut state = ConfigState::default();
        for (word, offset) in script.split(' ').zip(0..) {
            let (name, number) = ("a".to_owned(), word[1..].parse().unwrap_or(0));
            let record = match &word[..1] {
                "c" => ConfigRecord::Connector(name, Some([("v".to_owned(), word.to_owned())].into())),
                "x" => ConfigRecord::Connector(name, None),
                "t" => ConfigRecord::Task(name, number, Properties::new()),
                "C" => ConfigRecord::Commit(name, number),
                _ => ConfigRecord::TaskCount(name, number),
            };
            state.replay(offset, record);
        }
        state
    }

    #[test]
    fn tasks_need_a_complete_commit_after_their_connector() {
        for (script, tasks, is_current) in [
            ("c1 t0 t1", 0, false),
            ("c1 t0 t1 C2", 2, true),
            ("c1 t2 t0 t1 C2", 2, true),
            ("c1 t0 t1 C2 t0", 2, true),
            ("c1 t1 C2 t0", 0, false),
            ("c1 t0 t1 C2 c1", 2, true),
            ("c1 t0 t1 C2 c2", 2, false),
            ("c1 t0 t1 C2 x c1", 0, false),
            ("t0 t1 C2 c1", 0, false),
            ("c1 t0 C2147483647", 0, false),
        ] {
            let state = replayed(script);
            assert_eq!(state.tasks("a").len(), tasks, "{script}");
            assert_eq!(state.has_tasks("a", &[Properties::new(), Properties::new()]), is_current, "{script}");
        }
    }

    #[test]
    fn detached_tasks_go_on_only_if_a_worker_runs_one() {
        let state = replayed("t0 t1 C2 c1");
        assert_eq!(state.jobs(&[Job::instance("a")].into()).len(), 1);
        assert_eq!(state.jobs(&[Job::task("a", 1)].into()).len(), 3);
        assert!(state.config_of(&Job::task("a", 1)).is_some());
    }

    #[test]
    fn each_commit_needs_a_round_of_fencing() {
        for (script, expected) in [
            ("c1 t0 t1 C2", Some((0, 2))),
            ("c1 t0 t1 C2 n2", None),
            ("c1 t0 t1 C2 n2 t0 C1", Some((2, 1))),
            ("c1 t0 C1 n1 t0 C1", Some((0, 1))),
            ("c1 t0 C1 n1 C0", Some((1, 0))),
            ("c1 t0 t1 C2 n2 x c1 t0 C1", Some((2, 1))),
        ] {
            assert_eq!(
                replayed(script).fencing("a").map(|round| (round.fence, round.record)),
                expected,
                "{script}"
            );
        }
    }
}
