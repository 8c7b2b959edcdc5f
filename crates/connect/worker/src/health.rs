//! What the status of a connector or a task says beside its state: warnings, retries, and the last progress. All texts
//! in here are free of secrets. Times are milliseconds since 1970.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use connect_api::{Health, HealthLog, Warning};
use serde::{Deserialize, Serialize};

use crate::instance::Subject;
use crate::metrics::now_ms;
use crate::secrets::Secrets;
use crate::{State, lock};

/// A failure within this time after the last one, without progress in between, belongs to the same outage.
const SAME_OUTAGE_MS: i64 = 30_000;
/// A restarted instance that has nothing to do counts as recovered when it has run for this long. By then it has also
/// found the conditions of its earlier runs again, if they still hold.
const PROBATION_MS: i64 = 10_000;
/// A wait for Kafka that takes longer shows as a retry.
pub const SLOW: Duration = Duration::from_secs(10);

/// The health of a connector or a task at one time. `Serialize` gives the additional fields of the status topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthReport {
    /// What the operator should look at, although the instance may run.
    #[serde(skip)]
    pub warnings: Vec<String>,
    /// All that is known of the warnings. The herder stores it apart from the status.
    #[serde(skip)]
    pub details: Vec<Warning>,
    /// The attempts that have failed since the last success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retrying: Option<Retrying>,
    /// When Kafka last acknowledged a source's record, or a sink last accepted one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_progress_ms: Option<i64>,
}

/// A series of failed attempts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retrying {
    /// When the first attempt failed.
    pub since_ms: i64,
    /// Why the last attempt failed.
    pub cause: String,
}

/// The log lines of one instance, and the secrets that must stay out of them.
pub struct InstanceLog {
    pub subject: Subject,
    pub secrets: Mutex<Secrets>,
}

impl HealthLog for InstanceLog {
    fn scrub(&self, text: &str) -> String {
        lock(&self.secrets).scrub(text)
    }

    fn write(&self, text: &str) {
        tracing::warn!("{}: {text}", self.subject);
    }
}

/// The health of one instance, across its automatic restarts. Clones share it.
#[derive(Clone)]
pub struct HealthTracker {
    log: Arc<InstanceLog>,
    history: Arc<Mutex<History>>,
}

#[derive(Default)]
struct History {
    /// The warnings of the current run, and the retries of its plugin.
    run: Health,
    /// The steps that the worker repeats. Each has a `Health` of its own, so that a success ends only its own retry.
    steps: BTreeMap<u64, Health>,
    next_step: u64,
    /// The failure that has caused an automatic restart.
    restart: Option<Retrying>,
    running_since_ms: Option<i64>,
    /// The start and the end of the last series of failures, until the next progress.
    ended: Option<(i64, i64)>,
    last_progress_ms: Option<i64>,
}

/// A step that the worker repeats. The status shows it until this is dropped.
pub struct RetriedStep {
    history: Arc<Mutex<History>>,
    number: u64,
    health: Health,
}

impl HealthTracker {
    pub fn new(log: Arc<InstanceLog>) -> HealthTracker {
        HealthTracker { log, history: Arc::default() }
    }

    /// Begins a run, which keeps only the warnings of the last one.
    pub fn on_start(&self) {
        let run = Health::with_log(self.log.clone());
        let mut history = lock(&self.history);
        run.inherit_warnings(&history.run);
        history.run = run;
    }

    /// The `Health` of the current run, which the worker and the plugin share.
    pub fn of_run(&self) -> Health {
        lock(&self.history).run.clone()
    }

    /// Shows that a step has failed and will be repeated. `step` holds it from its first failure on.
    pub fn retrying(&self, step: &mut Option<RetriedStep>, cause: impl Display) {
        let begin = || {
            let health = Health::with_log(self.log.clone());
            let mut history = lock(&self.history);
            let number = history.next_step;
            history.next_step += 1;
            history.steps.insert(number, health.clone());
            RetriedStep { history: Arc::clone(&self.history), number, health }
        };
        step.get_or_insert_with(begin).health.retrying(cause);
    }

    /// Runs `work`, and shows `cause` while it takes longer than `SLOW`.
    pub async fn while_slow<T>(&self, cause: impl Display, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        if let Ok(done) = tokio::time::timeout(SLOW, &mut work).await {
            return done;
        }
        let mut step = None;
        self.retrying(&mut step, cause);
        work.await
    }

    pub fn on_running(&self) {
        lock(&self.history).on_running(now_ms());
    }

    pub fn on_progress(&self) {
        lock(&self.history).on_progress(now_ms());
    }

    /// The run has failed, and the worker will start another one.
    pub fn on_restart(&self, cause: impl Display) {
        let shown = Health::with_log(self.log.clone());
        shown.retrying(cause);
        lock(&self.history).on_restart(now_ms(), shown.retry().map(|retry| retry.cause).unwrap_or_default());
    }

    /// The run has failed, and no other one follows.
    pub fn on_end(&self) {
        let mut history = lock(&self.history);
        history.run.recovered();
        history.restart = None;
    }

    pub fn report(&self, state: State) -> HealthReport {
        let history = lock(&self.history);
        // An instance is `Unassigned` until its first start ends, and may retry meanwhile.
        let is_resting = matches!(state, State::Paused | State::Stopped);
        let retrying = if is_resting { None } else { history.retrying(now_ms()) };
        // A run that cannot reach its system has not looked for the conditions.
        if state == State::Running && retrying.is_none() && !history.is_on_probation(now_ms()) {
            history.run.hide_unconfirmed_warnings();
        }
        HealthReport {
            warnings: history.run.warnings(),
            details: history.run.warning_details(),
            retrying,
            last_progress_ms: history.last_progress_ms,
        }
    }
}

impl Drop for RetriedStep {
    fn drop(&mut self) {
        let mut history = lock(&self.history);
        if let Some(retry) = retry_of(&self.health) {
            history.ended = Some((history.outage_since(retry.since_ms), now_ms()));
        }
        history.steps.remove(&self.number);
    }
}

impl History {
    /// The start of the outage to which a failure at this time belongs.
    fn outage_since(&self, failure_ms: i64) -> i64 {
        match self.ended {
            Some((since_ms, until_ms)) if failure_ms - until_ms < SAME_OUTAGE_MS => since_ms.min(failure_ms),
            _ => failure_ms,
        }
    }

    fn is_on_probation(&self, now_ms: i64) -> bool {
        self.running_since_ms.is_none_or(|since| now_ms - since < PROBATION_MS)
    }

    /// The plugin knows the cause best, and the failure of an earlier run is the least recent one.
    fn retrying(&self, now_ms: i64) -> Option<Retrying> {
        let mut all: Vec<Retrying> =
            [&self.run].into_iter().chain(self.steps.values()).filter_map(retry_of).collect();
        if self.is_on_probation(now_ms) {
            all.extend(self.restart.clone());
        }
        let since_ms = self.outage_since(all.iter().map(|retry| retry.since_ms).min()?);
        all.into_iter().next().map(|first| Retrying { since_ms, ..first })
    }

    fn on_running(&mut self, now_ms: i64) {
        if self.running_since_ms.is_none() {
            self.running_since_ms = Some(now_ms);
            self.ended = self.restart.as_ref().map(|restart| (restart.since_ms, now_ms)).or(self.ended);
        }
    }

    fn on_progress(&mut self, now_ms: i64) {
        self.last_progress_ms = Some(now_ms);
        self.restart = None;
        self.ended = None;
    }

    fn on_restart(&mut self, now_ms: i64, cause: String) {
        let since_ms =
            self.retrying(now_ms).map_or_else(|| self.outage_since(now_ms), |retry| retry.since_ms);
        self.run.recovered();
        self.restart = Some(Retrying { since_ms, cause });
        self.running_since_ms = None;
    }
}

fn retry_of(health: &Health) -> Option<Retrying> {
    let retry = health.retry()?;
    let since_ms = retry.since.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64;
    Some(Retrying { since_ms, cause: retry.cause })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `f3` is a failure at second 3, `r` a start that succeeds, `p` progress, and `?` the look at the status.
    fn since(script: &str) -> Option<i64> {
        let mut history = History::default();
        for word in script.split(' ') {
            let now_ms = word[1..].parse::<i64>().unwrap() * 1000;
            match &word[..1] {
                "f" => history.on_restart(now_ms, word.to_owned()),
                "r" => history.on_running(now_ms),
                "p" => history.on_progress(now_ms),
                _ => return history.retrying(now_ms).map(|retry| retry.since_ms / 1000),
            }
        }
        unreachable!()
    }

    #[test]
    fn an_outage_lasts_across_restarts_until_progress_or_a_quiet_run() {
        for (script, expected) in [
            ("r0 ?1", None),
            ("r0 f5 ?900", Some(5)),
            ("f5 f65 f125 ?126", Some(5)),
            ("f5 r65 ?70", Some(5)),
            ("f5 r65 ?80", None),
            ("f5 r65 f80 ?81", Some(5)),
            ("f5 r65 f200 ?201", Some(200)),
            ("f5 r6 p7 ?8", None),
            ("f5 r6 p7 f8 ?9", Some(8)),
        ] {
            assert_eq!(since(script), expected, "{script}");
        }
    }

    #[test]
    fn a_run_that_cannot_reach_its_system_keeps_the_conditions_of_the_last() {
        let earlier = Health::default();
        earlier.warn("rows", "rows are hidden");
        let log = InstanceLog { subject: Subject::Connector("a".to_owned()), secrets: Mutex::default() };
        let tracker = HealthTracker::new(Arc::new(log));
        tracker.of_run().recall_warnings(earlier.warning_details());
        lock(&tracker.history).on_running(now_ms() - 2 * PROBATION_MS);
        tracker.of_run().retrying("the database is down");
        assert_eq!(tracker.report(State::Running).warnings, ["rows are hidden"]);
        tracker.of_run().recovered();
        assert!(tracker.report(State::Running).warnings.is_empty());
    }
}
