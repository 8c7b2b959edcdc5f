//! What a running task tells the operator beyond its state: warnings, and that it is retrying.
//!
//! A warning means that data is at risk: it is or may be missing, changed, duplicated or exposed, and no failure will
//! tell. It raises an alert. Anything else is a note, which only validation and the log have.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use crate::{AcceptedLosses, Loss, Warning, WarningKind, WarningOrigin};

/// The most warnings of one task. Those with further keys share one place.
const WARNINGS_MAX: usize = 100;
/// The most counted losses of one task. Further ones share one count, and so leave space for other warnings.
const LOSSES_MAX: usize = 50;
const FURTHER_LOSSES: &str = "~further losses";
const FURTHER_WARNINGS: &str = "~further warnings";
const FURTHER_EVENTS: &str = "~further events";
/// A longer warning or cause is cut.
const TEXT_BYTES_MAX: usize = 2000;
/// A warning that counts records has a new text for each of them, and must not fill the log.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The warnings and the retries of one task, which the worker shows in its status. Clones share them.
#[derive(Clone, Default)]
pub struct Health {
    state: Arc<Mutex<State>>,
    log: Option<Arc<dyn HealthLog>>,
}

/// The worker's side of [`Health`].
#[doc(hidden)]
pub trait HealthLog: Send + Sync + std::panic::RefUnwindSafe {
    /// The text without the secrets of the task.
    fn scrub(&self, text: &str) -> String;
    /// Logs a text that has no secrets.
    fn write(&self, text: &str);
}

#[derive(Default)]
struct State {
    warnings: BTreeMap<String, Entry>,
    /// The latest condition for which `warnings` had no space.
    overflow: Option<Entry>,
    notes: Vec<String>,
    retry: Option<Retry>,
    restart_hazard: Option<String>,
    accepted_losses: AcceptedLosses,
    is_new_sink: Option<bool>,
}

impl State {
    /// Returns false if no loss has this key.
    fn add_to_loss(&mut self, key: &str, count: u64) -> bool {
        match self.warnings.get_mut(key) {
            Some(Entry { warning, .. }) if warning.kind == WarningKind::Loss => {
                warning.count = warning.count.saturating_add(count);
                warning.origin = WarningOrigin::ThisRun;
                true
            }
            _ => false,
        }
    }
}

#[derive(Clone)]
struct Entry {
    warning: Warning,
    /// `None` if only an earlier run has logged it.
    logged: Option<Instant>,
}

/// A series of failed attempts that has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Retry {
    /// When the first attempt failed.
    pub since: SystemTime,
    /// Why the last attempt failed.
    pub cause: String,
}

impl Health {
    /// The start of each warning of [`Health::report_gap`].
    pub const GAP_PREFIX: &str = "Gap in the input: ";

    /// For the worker: a `Health` whose texts pass through `log`.
    #[doc(hidden)]
    pub fn with_log(log: Arc<dyn HealthLog>) -> Health {
        Health { state: Arc::default(), log: Some(log) }
    }

    /// For the worker: takes over the warnings of the run before an automatic restart. A new run does not find a past
    /// loss again, and nobody may have seen its warning yet.
    #[doc(hidden)]
    pub fn inherit_warnings(&self, earlier: &Health) {
        let mut warnings = earlier.state().warnings.clone();
        for Entry { warning, .. } in warnings.values_mut() {
            if warning.origin == WarningOrigin::ThisRun {
                warning.origin = WarningOrigin::FailedRun;
            }
        }
        self.state().warnings = warnings;
    }

    /// For the worker: takes over the warnings from before a stop, a move or an operator's restart.
    #[doc(hidden)]
    pub fn recall_warnings(&self, warnings: Vec<Warning>) {
        let mut state = self.state();
        for mut warning in warnings {
            if warning.is_shown() {
                warning.origin = WarningOrigin::EarlierRun;
            }
            state.warnings.insert(warning.key.clone(), Entry { warning, logged: None });
        }
    }

    /// For the worker: this run has had the time to find the conditions of [`Health::recall_warnings`] again.
    #[doc(hidden)]
    pub fn hide_unconfirmed_warnings(&self) {
        for Entry { warning, .. } in self.state().warnings.values_mut() {
            if warning.origin == WarningOrigin::EarlierRun {
                warning.hide_if_condition();
            }
        }
    }

    /// For the worker and for tests: the losses that the connector's config accepts.
    pub fn accept_losses(&self, accepted: AcceptedLosses) {
        self.state().accepted_losses = accepted;
    }

    /// The losses that the connector's config accepts.
    pub fn accepted_losses(&self) -> AcceptedLosses {
        self.state().accepted_losses
    }

    /// For the worker and for tests: see [`Health::is_new_sink`].
    #[doc(hidden)]
    pub fn set_new_sink(&self, is_new: bool) {
        self.state().is_new_sink = Some(is_new);
    }

    /// False if the sink has taken over offsets from Java or an earlier release, so that its target has times in their
    /// forms. `None` in a source, and until the worker has read the offsets, which it does before the first record.
    pub fn is_new_sink(&self) -> Option<bool> {
        self.state().is_new_sink
    }

    /// Call it where data would be lost. It is [`AcceptedLosses::check`] for this connector.
    pub fn check_loss(&self, loss: Loss, what: impl Display, keep: impl Display) -> crate::Result<()> {
        self.accepted_losses().check(loss, what, keep)
    }

    /// Logs something that puts no data at risk, such as a setting without effect. A run logs each text once.
    pub fn note(&self, message: impl Display) {
        let text = self.shown(message);
        let mut state = self.state();
        if state.notes.contains(&text) {
            return;
        }
        if let Some(log) = &self.log {
            log.write(&text);
        }
        if state.notes.len() < WARNINGS_MAX {
            state.notes.push(text);
        }
    }

    /// Warns of a condition that puts data at risk, and logs it. It ends with [`Health::clear_warning`], or when a later
    /// run does not find it again. It should name the cause and the remedy, and replaces an earlier warning with the same
    /// key. A changed text ends an acknowledgement, and is logged at most once a minute.
    pub fn warn(&self, key: &str, message: impl Display) {
        self.add_warning(self.shown(key), self.shown(message), WarningKind::Condition, 0);
    }

    /// Like [`Health::warn`], for something that has happened and that a later run may not find again. It outlasts restarts.
    pub fn report_incident(&self, key: &str, message: impl Display) {
        self.add_warning(self.shown(key), self.shown(message), WarningKind::Incident, 0);
    }

    /// Like [`Health::report_incident`], where each call is a new incident, and so ends an acknowledgement.
    pub fn count_incident(&self, key: &str, message: impl Display) {
        self.add_warning(self.shown(key), self.shown(message), WarningKind::Incident, 1);
    }

    /// Counts values or records that were changed or dropped as the configuration says. The warning is the first
    /// `description` for this key, which should name the place and the remedy, followed by the total of all runs.
    pub fn count_loss(&self, key: &str, count: u64, description: impl Display) {
        if count == 0 || self.state().add_to_loss(key, count) {
            return;
        }
        // The worker stores keys, and one may quote the config.
        let key = self.shown(key);
        let mut state = self.state();
        if state.add_to_loss(&key, count) || state.add_to_loss(FURTHER_LOSSES, count) {
            return;
        }
        let losses = state.warnings.values().filter(|entry| entry.warning.kind == WarningKind::Loss).count();
        drop(state);
        if losses < LOSSES_MAX {
            self.add_warning(key, self.shown(description), WarningKind::Loss, count);
        } else {
            let text =
                self.shown(format_args!("Further losses are counted together. The first: {description}"));
            self.add_warning(FURTHER_LOSSES.to_owned(), text, WarningKind::Loss, count);
        }
    }

    /// Warns of input that the task has missed. It outlasts restarts. Each call is a new gap, and so ends an
    /// acknowledgement.
    pub fn report_gap(&self, key: &str, message: impl Display) {
        self.add_warning(key.to_owned(), self.shown(message), WarningKind::Gap, 1);
    }

    /// Like [`Health::report_gap`], for a gap that each check finds again. Only a changed text ends an acknowledgement.
    pub fn report_open_gap(&self, key: &str, message: impl Display) {
        self.add_warning(key.to_owned(), self.shown(message), WarningKind::Gap, 0);
    }

    /// For the worker: the gaps and then the other warnings, also those that are not shown.
    #[doc(hidden)]
    pub fn warning_details(&self) -> Vec<Warning> {
        let state = self.state();
        let mut warnings: Vec<Warning> = state.warnings.values().map(|entry| entry.warning.clone()).collect();
        warnings.sort_by_key(|warning| warning.kind != WarningKind::Gap);
        if let Some(Entry { warning: latest, .. }) = &state.overflow {
            warnings.push(Warning {
                key: FURTHER_WARNINGS.to_owned(),
                text: format!("There are more than {WARNINGS_MAX} warnings. The latest: {}", latest.text),
                ..*latest
            });
        }
        warnings
    }

    /// `count` adds to that of an earlier warning with the same key.
    fn add_warning(&self, key: String, text: String, kind: WarningKind, count: u64) {
        let now = Instant::now();
        let mut state = self.state();
        // Other warnings must not crowd out a gap, which is found only once.
        let limit = if kind == WarningKind::Gap { 2 * WARNINGS_MAX } else { WARNINGS_MAX };
        let has_space =
            state.warnings.len() < limit || state.warnings.contains_key(&key) || key == FURTHER_EVENTS;
        // Past events share a place of their own, because that of the conditions ends with the latest of them.
        if !has_space && kind != WarningKind::Condition {
            drop(state);
            let text = format!("There are more than {WARNINGS_MAX} warnings. The latest event: {text}");
            return self.add_warning(FURTHER_EVENTS.to_owned(), text, WarningKind::Incident, count);
        }
        let earlier = if has_space { state.warnings.get(&key) } else { state.overflow.as_ref() };
        let count = earlier.map_or(0, |earlier| earlier.warning.count).saturating_add(count);
        let logged = match earlier {
            Some(Entry { warning, logged: Some(logged) })
                if warning.text == text || now - *logged < LOG_INTERVAL =>
            {
                *logged
            }
            _ => {
                if let Some(log) = &self.log {
                    log.write(&text);
                }
                now
            }
        };
        let warning = Warning { key: key.clone(), text, kind, count, origin: WarningOrigin::ThisRun };
        let entry = Entry { warning, logged: Some(logged) };
        if has_space {
            state.warnings.insert(key, entry);
        } else {
            state.overflow = Some(entry);
        }
    }

    /// Removes the warning with this key, because its cause is gone.
    pub fn clear_warning(&self, key: &str) {
        if self.state().warnings.is_empty() {
            return;
        }
        // Only the key of a gap is stored as it is.
        let shown = self.shown(key);
        let mut state = self.state();
        for key in [key, &shown] {
            state.warnings.remove(key);
            state.overflow.take_if(|latest| latest.warning.key == key);
        }
    }

    /// An attempt has failed, and the task will try again by itself. A task that returns a retriable error to the worker
    /// need not call this.
    pub fn retrying(&self, cause: impl Display) {
        let cause = self.shown(cause);
        let mut state = self.state();
        let since = state.retry.as_ref().map_or_else(SystemTime::now, |retry| retry.since);
        state.retry = Some(Retry { since, cause });
    }

    /// An attempt has succeeded after [`Health::retrying`].
    pub fn recovered(&self) {
        self.state().retry = None;
    }

    /// A restart would put data at risk, as when the other system drops a message after some deliveries. Until
    /// [`Health::allow_restart`], every failure of the task is permanent and ends with `reason`, and the worker repeats
    /// a converter or a transform that meets an outage without a time limit.
    pub fn forbid_restart(&self, reason: impl Display) {
        let reason = self.shown(reason);
        self.state().restart_hazard = Some(reason);
    }

    /// Undoes [`Health::forbid_restart`].
    pub fn allow_restart(&self) {
        self.state().restart_hazard = None;
    }

    /// The reason of [`Health::forbid_restart`], while it holds.
    pub fn restart_hazard(&self) -> Option<String> {
        self.state().restart_hazard.clone()
    }

    /// The gaps and then the other warnings, each ordered by key.
    pub fn warnings(&self) -> Vec<String> {
        self.warning_details().iter().filter(|warning| warning.is_shown()).map(Warning::to_string).collect()
    }

    /// The failed attempts since the last success, if there are any.
    pub fn retry(&self) -> Option<Retry> {
        self.state().retry.clone()
    }

    /// Secrets go first, because the cut could leave a part of one.
    fn shown(&self, text: impl Display) -> String {
        let mut text = text.to_string();
        if let Some(log) = &self.log {
            text = log.scrub(&text);
        }
        if text.len() > TEXT_BYTES_MAX {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
            text.push_str("...");
        }
        text
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Health").field("warnings", &self.warnings()).field("retry", &self.retry()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default)]
    struct Lines(Mutex<Vec<String>>);

    impl HealthLog for Lines {
        fn scrub(&self, text: &str) -> String {
            text.replace("sesame", "*")
        }

        fn write(&self, text: &str) {
            self.0.lock().unwrap().push(text.to_owned());
        }
    }

    #[test]
    fn each_new_warning_is_logged_once_without_secrets() {
        let lines = Arc::new(Lines::default());
        let health = Health::with_log(lines.clone());
        for count in 1..=3 {
            health.warn("skipped", format_args!("{count} skipped"));
            health.warn("login", "sesame is weak");
        }
        assert_eq!(health.warnings(), ["* is weak", "3 skipped"]);
        health.clear_warning("skipped");
        health.warn("skipped", "again");
        assert_eq!(*lines.0.lock().unwrap(), ["1 skipped", "* is weak", "again"]);
        health.retrying(format_args!("{}sesame and more", "x".repeat(TEXT_BYTES_MAX - 3)));
        assert!(health.retry().unwrap().cause.ends_with("x* a..."));
    }

    #[test]
    fn an_inherited_warning_stays_until_it_is_replaced_or_cleared() {
        let earlier = Health::default();
        for key in ["cleared", "found", "lost"] {
            earlier.warn(key, key);
        }
        let health = Health::default();
        health.inherit_warnings(&earlier);
        health.clear_warning("cleared");
        health.warn("found", "found");
        assert_eq!(health.warnings(), ["found", "Before an automatic restart: lost"]);
    }

    #[test]
    fn a_loss_is_counted_across_automatic_restarts() {
        let earlier = Health::default();
        earlier.count_loss("none", 0, "Nothing is lost.");
        earlier.count_loss("price", 2, "Prices are rounded.");
        let health = Health::default();
        health.inherit_warnings(&earlier);
        health.count_loss("price", 3, "Prices are rounded.");
        assert_eq!(health.warnings(), ["Prices are rounded. Count so far: 5."]);
        for number in 1..150 {
            health.count_loss(&number.to_string(), 1, "Nulls.");
        }
        assert_eq!(
            health.warnings()[LOSSES_MAX..],
            ["Further losses are counted together. The first: Nulls. Count so far: 100."]
        );
    }

    #[test]
    fn a_note_is_only_logged() {
        let lines = Arc::new(Lines::default());
        let health = Health::with_log(lines.clone());
        health.note("sesame has no effect");
        health.note("sesame has no effect");
        assert_eq!(*lines.0.lock().unwrap(), ["* has no effect"]);
        assert_eq!(health.warning_details(), []);
    }

    #[test]
    fn a_later_run_keeps_past_events_and_the_conditions_that_it_finds_again() {
        let earlier = Health::with_log(Arc::new(Lines::default()));
        earlier.warn("found", "found");
        earlier.warn("repaired", "repaired");
        earlier.report_incident("incident", "incident");
        earlier.count_loss("loss of sesame", 2, "Lost.");
        assert!(earlier.warning_details().iter().all(|warning| !warning.key.contains("sesame")));
        let health = Health::with_log(Arc::new(Lines::default()));
        health.recall_warnings(earlier.warning_details());
        assert_eq!(health.warnings(), earlier.warnings());
        health.warn("found", "found");
        health.count_loss("loss of sesame", 1, "Lost.");
        health.hide_unconfirmed_warnings();
        assert_eq!(health.warnings(), ["found", "incident", "Lost. Count so far: 3."]);
    }

    #[test]
    fn further_warnings_share_one_place() {
        let health = Health::default();
        for number in 0..1000 {
            health.warn(&number.to_string(), number);
        }
        assert_eq!(health.warnings()[WARNINGS_MAX..], ["There are more than 100 warnings. The latest: 999"]);
    }

    #[test]
    fn a_past_event_without_space_outlasts_conditions_and_restarts() {
        let earlier = Health::default();
        for number in 0..2 * WARNINGS_MAX {
            earlier.report_gap(&number.to_string(), "old");
        }
        earlier.report_gap("new", "rows are missing");
        earlier.warn("commit", "no commit");
        earlier.clear_warning("commit");
        let health = Health::default();
        health.recall_warnings(earlier.warning_details());
        health.hide_unconfirmed_warnings();
        assert!(health.warnings().last().unwrap().ends_with("rows are missing"));
    }
}
