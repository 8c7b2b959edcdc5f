//! What the connectors and tasks of a flow read from their config alike: names, filters and intervals.

use std::time::{Duration, SystemTime};

use connect_api::{Config, Health, Regex, Result};

use crate::clients::Side;
use crate::keys::IDENTITY_POLICY;
use crate::policy::Policy;

/// The worker makes its other calls to a task between polls, so no poll waits longer.
pub const POLL_WAIT_MAX: Duration = Duration::from_secs(1);
const INTERVAL_MIN: Duration = Duration::from_millis(100);

pub fn policy(config: &Config) -> Policy {
    let separator = config.string("replication.policy.separator");
    let shapes_internal_names = config.boolean("replication.policy.internal.topic.separator.enabled");
    Policy {
        source: config.string("source.cluster.alias").into(),
        target: config.string("target.cluster.alias").into(),
        separator: separator.into(),
        internal_separator: if shapes_internal_names { separator } else { "." }.into(),
        is_identity: config.string("replication.policy.class") == IDENTITY_POLICY,
    }
}

/// The cluster and the topic of the offset syncs.
pub fn offset_syncs(config: &Config) -> (Side, String) {
    let is_on_source = config.string("offset-syncs.topic.location") == "source";
    (if is_on_source { Side::Source } else { Side::Target }, policy(config).offset_syncs_topic(is_on_source))
}

/// The interval of an activity such as `refresh.topics`, or `None` if it is switched off.
pub fn interval(config: &Config, activity: &str) -> Option<Duration> {
    let seconds = u64::try_from(config.integer(&format!("{activity}.interval.seconds"))).ok()?;
    let interval = Duration::from_secs(seconds.min(u32::MAX.into())).max(INTERVAL_MIN);
    config.boolean(&format!("{activity}.enabled")).then_some(interval)
}

pub fn poll_wait(config: &Config) -> Duration {
    Duration::from_millis(config.integer("consumer.poll.timeout.ms").max(1) as u64).min(POLL_WAIT_MAX)
}

pub fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
}

/// A list of regular expressions.
pub struct AnyOf(Option<Regex>);

impl AnyOf {
    pub fn new(patterns: &[String]) -> Result<AnyOf> {
        (!patterns.is_empty()).then(|| Regex::new(&patterns.join("|"))).transpose().map(AnyOf)
    }

    /// Whether one of them matches the whole name. `in_doubt` is the answer if the search takes too many steps.
    pub fn matches(&self, name: &str, in_doubt: bool) -> bool {
        let Some(regex) = &self.0 else { return false };
        regex
            .matches(name)
            .inspect_err(|error| tracing::warn!("{name} is left out: {error}"))
            .unwrap_or(in_doubt)
    }
}

/// Selects the names that match one key's patterns, and not those of the key with `.exclude` after it.
pub struct Filter {
    included: AnyOf,
    excluded: AnyOf,
}

impl Filter {
    pub fn new(config: &Config, key: &str) -> Result<Filter> {
        Ok(Filter {
            included: AnyOf::new(config.list(key))?,
            excluded: AnyOf::new(config.list(&format!("{key}.exclude")))?,
        })
    }

    pub fn selects(&self, name: &str) -> bool {
        self.included.matches(name, false) && !self.excluded.matches(name, true)
    }
}

/// Warns of each pattern of `key` that matches none of `names`, which are the source cluster's `what`.
pub fn check_patterns(config: &Config, key: &str, names: &[&str], what: &str, health: &Health) {
    for pattern in config.list(key) {
        // A comma also ends a pattern inside a group, and such halves are valid only when they are joined.
        let Ok(regex) = Regex::new(pattern) else { continue };
        let warning = format!("{key} has {pattern:?}, which matches none of the source cluster's {what}.");
        // The default is no mistake, even while the cluster has nothing to copy.
        if pattern == ".*" || names.iter().any(|name| regex.matches(name).unwrap_or(true)) {
            health.clear_warning(&warning);
        } else {
            health.warn(&warning, &warning);
        }
    }
}
