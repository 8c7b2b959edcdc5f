//! What a running task tells the operator beyond its state: warnings, and that it is retrying.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// The most warnings of one task. Those with further keys share one place.
const WARNINGS_MAX: usize = 100;
/// The most counted losses of one task. Further ones share one count, and so leave space for other warnings.
const LOSSES_MAX: usize = 50;
const FURTHER_LOSSES: &str = "~further losses";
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
    warnings: BTreeMap<String, Warning>,
    /// The latest warning for which `warnings` had no space.
    overflow: Option<(String, Warning)>,
    retry: Option<Retry>,
    restart_hazard: Option<String>,
}

impl State {
    /// Returns false if no loss has this key.
    fn add_to_loss(&mut self, key: &str, count: u64) -> bool {
        let Some(Warning { kind: Kind::Loss(total), is_inherited, .. }) = self.warnings.get_mut(key) else {
            return false;
        };
        *total = total.saturating_add(count);
        *is_inherited = false;
        true
    }
}

#[derive(Clone)]
struct Warning {
    text: String,
    logged: Instant,
    /// The task has restarted since, and has not found it again.
    is_inherited: bool,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Plain,
    /// [`Health::count_loss`], with the total.
    Loss(u64),
    /// [`Health::report_gap`]
    Gap,
}

impl Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let origin = if self.is_inherited { "Before an automatic restart: " } else { "" };
        match self.kind {
            Kind::Plain => write!(f, "{origin}{}", self.text),
            Kind::Loss(total) => write!(f, "{origin}{} Count so far: {total}.", self.text),
            Kind::Gap => write!(f, "{}{}", Health::GAP_PREFIX, self.text),
        }
    }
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
        for warning in warnings.values_mut() {
            warning.is_inherited = true;
        }
        self.state().warnings = warnings;
    }

    /// Shows a warning in the status until an operator restarts the task, and logs it. It should name the cause and the remedy,
    /// and replaces an earlier warning with the same key. A changed text is logged at most once a minute.
    pub fn warn(&self, key: &str, message: impl Display) {
        self.add_warning(key, self.shown(message), Kind::Plain);
    }

    /// Counts values or records that were changed or dropped as the configuration says. The warning is the first
    /// `description` for this key, which should name the place and the remedy, followed by the total.
    pub fn count_loss(&self, key: &str, count: u64, description: impl Display) {
        if count == 0 {
            return;
        }
        let mut state = self.state();
        if state.add_to_loss(key, count) || state.add_to_loss(FURTHER_LOSSES, count) {
            return;
        }
        let losses = state.warnings.values().filter(|warning| matches!(warning.kind, Kind::Loss(_))).count();
        drop(state);
        if losses < LOSSES_MAX {
            self.add_warning(key, self.shown(description), Kind::Loss(count));
        } else {
            let text =
                self.shown(format_args!("Further losses are counted together. The first: {description}"));
            self.add_warning(FURTHER_LOSSES, text, Kind::Loss(count));
        }
    }

    /// Warns of input that the task has missed. A later start cannot find such a gap again, so the worker keeps the
    /// warning when the task moves or its worker restarts.
    pub fn report_gap(&self, key: &str, message: impl Display) {
        self.add_warning(key, self.shown(message), Kind::Gap);
    }

    /// For the worker: the warnings, and the keys of the gaps with which they begin.
    #[doc(hidden)]
    pub fn warnings_with_gap_keys(&self) -> (Vec<String>, Vec<String>) {
        let state = self.state();
        let (gaps, others): (Vec<_>, Vec<_>) =
            state.warnings.iter().partition(|(_, warning)| warning.kind == Kind::Gap);
        let mut texts: Vec<String> =
            gaps.iter().chain(&others).map(|(_, warning)| warning.to_string()).collect();
        if let Some((_, latest)) = &state.overflow {
            texts.push(format!("There are more than {WARNINGS_MAX} warnings. The latest: {}", latest.text));
        }
        (texts, gaps.into_iter().map(|(key, _)| key.clone()).collect())
    }

    fn add_warning(&self, key: &str, text: String, kind: Kind) {
        let now = Instant::now();
        let mut state = self.state();
        // Other warnings must not crowd out a gap, which is found only once.
        let limit = if kind == Kind::Gap { 2 * WARNINGS_MAX } else { WARNINGS_MAX };
        let has_space = state.warnings.len() < limit || state.warnings.contains_key(key);
        let earlier = match has_space {
            true => state.warnings.get(key),
            false => state.overflow.as_ref().map(|(_, warning)| warning),
        };
        let logged = match earlier {
            Some(earlier) if earlier.text == text || now - earlier.logged < LOG_INTERVAL => earlier.logged,
            _ => {
                if let Some(log) = &self.log {
                    log.write(&text);
                }
                now
            }
        };
        let warning = Warning { text, logged, is_inherited: false, kind };
        if has_space {
            state.warnings.insert(key.to_owned(), warning);
        } else {
            state.overflow = Some((key.to_owned(), warning));
        }
    }

    /// Removes the warning with this key, because its cause is gone.
    pub fn clear_warning(&self, key: &str) {
        let mut state = self.state();
        state.warnings.remove(key);
        state.overflow.take_if(|(latest, _)| latest == key);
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
        self.warnings_with_gap_keys().0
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
    fn further_warnings_share_one_place() {
        let health = Health::default();
        for number in 0..1000 {
            health.warn(&number.to_string(), number);
        }
        assert_eq!(health.warnings()[WARNINGS_MAX..], ["There are more than 100 warnings. The latest: 999"]);
    }
}
