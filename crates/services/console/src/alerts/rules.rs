//! The rules of alerts, and what they find in a sample. Nothing here has a clock or does I/O.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::diagnosis::Diagnosis;
use crate::cluster::{Sample, TieredSample};
use crate::connect::{Condition, Status, Statuses};

/// A planned stop is no alert, but a broker that never returns from one must not go unnoticed.
const MAINTENANCE_MS: i64 = 30 * 60_000;
/// A topic that has just become tiered has a backlog too, so only one that lasts is an alert.
const UPLOAD_LAG_MS: i64 = 30 * 60_000;
const DAY_MS: i64 = 86_400_000;
const CERTIFICATE_METRIC: &str = "barnabas_tls_certificate_expiry_timestamp_seconds{";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = AlertKind)]
pub enum Kind {
    Lag,
    Offline,
    UnderReplicated,
    Disk,
    Certificate,
    Silent,
    Connector,
    ConnectorWarning,
    TieredStorage,
    /// Every finding of the health check that no other kind covers.
    Finding,
}

impl Kind {
    pub fn is_of_connect(self) -> bool {
        matches!(self, Kind::Connector | Kind::ConnectorWarning)
    }
}

#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = AlertRule)]
pub struct Rule {
    pub name: String,
    pub kind: Kind,
    /// The names of groups, topics or connectors. `*` matches any characters.
    pub patterns: Vec<String>,
    /// Records of lag, percent of a disk, or days until a certificate ends.
    pub limit: i64,
    /// How long the condition must hold.
    pub for_ms: i64,
    /// The names of the receivers.
    pub to: Vec<String>,
}

/// What is wrong with one subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Finding {
    Lag(i64),
    NoAnswer(String),
    OfflineBroker,
    OfflineInMaintenance,
    OfflinePartitions(usize),
    OfflineDisk,
    UnderReplicated(usize),
    UnderReplicatedInMaintenance(usize),
    Disk {
        percent: i64,
    },
    Certificate {
        days: i64,
    },
    Silent,
    FailedConnector {
        failed_tasks: usize,
        tasks: usize,
    },
    PermanentlyFailedConnector,
    RetryingConnector {
        since: String,
    },
    ConnectorWithoutTasks,
    ConnectorWarnings(usize),
    NoConnect(String),
    RemoteFailure(String),
    RemoteLoading,
    UploadLag {
        segments: i64,
    },
    /// The summary of a finding of the health check.
    Other(String),
}

impl Finding {
    /// Whether maintenance explains it.
    pub fn is_planned(&self) -> bool {
        matches!(self, Finding::OfflineInMaintenance | Finding::UnderReplicatedInMaintenance(_))
    }

    /// Whether those who know of `earlier` must hear of this too. Failures and retries alternate, so that is no news.
    pub fn is_news_after(&self, earlier: &Finding) -> bool {
        self != earlier
            && (*self == Finding::PermanentlyFailedConnector || *earlier == Finding::ConnectorWithoutTasks)
    }
}

/// What a check has seen of a rule's subjects. `None` stands for a subject whose state is not known. All other
/// subjects are fine, or gone.
pub type Findings = BTreeMap<String, Option<Finding>>;

/// The sum of each topic's end offsets at the last check.
pub type Ends = BTreeMap<String, i64>;

pub const CLUSTER: &str = "cluster";

impl Rule {
    /// How long the finding must hold before the alert fires.
    pub fn delay_ms(&self, finding: &Finding) -> i64 {
        match finding {
            Finding::UploadLag { .. } => self.for_ms.max(UPLOAD_LAG_MS),
            _ if finding.is_planned() => self.for_ms.max(MAINTENANCE_MS),
            _ => self.for_ms,
        }
    }

    pub fn watches(&self, name: &str) -> bool {
        self.patterns.iter().any(|pattern| matches(pattern, name))
    }

    /// Returns `None` if the rule needs the diagnosis, and there is none.
    pub fn check(
        &self,
        sample: &Sample,
        diagnosis: Option<&Diagnosis>,
        last_ends: &Ends,
    ) -> Option<Findings> {
        let mut found = Findings::new();
        let mut note = |subject: &str, is_wrong: Option<bool>, finding: Finding| {
            if is_wrong != Some(false) {
                found.insert(subject.to_owned(), is_wrong.map(|_| finding));
            }
        };
        let disks =
            sample.disks.iter().map(|disk| (format!("{} on broker {}", disk.path, disk.broker), disk));
        match self.kind {
            Kind::Lag => {
                for group in
                    sample.groups.iter().filter(|group| !group.is_abandoned && self.watches(&group.id))
                {
                    note(
                        &group.id,
                        if group.lag_min > self.limit { Some(true) } else { group.lag.map(|_| false) },
                        Finding::Lag(group.lag_min),
                    );
                }
            }
            Kind::Offline | Kind::UnderReplicated | Kind::Finding => {
                return Some(diagnosis?.subjects(self.kind));
            }
            // Unlike the health check, the rule has a limit of its own.
            Kind::Disk => {
                for (subject, disk) in disks {
                    let sizes = disk.total.filter(|total| *total > 0).zip(disk.usable);
                    let percent =
                        sizes.map(|(total, usable)| (100.0 - usable as f64 * 100.0 / total as f64) as i64);
                    note(
                        &subject,
                        percent.map(|it| it >= self.limit),
                        Finding::Disk { percent: percent.unwrap_or(0) },
                    );
                }
            }
            Kind::Silent => {
                for topic in
                    sample.topics.iter().filter(|topic| !topic.is_internal && self.watches(&topic.name))
                {
                    let ends = topic.end_offsets.zip(last_ends.get(&topic.name));
                    note(&topic.name, ends.map(|(end, last)| end == *last), Finding::Silent);
                }
            }
            Kind::TieredStorage => {
                for (topic, sample) in sample.tiered.iter().filter(|(topic, _)| self.watches(topic)) {
                    for (aspect, finding) in tiering_troubles(sample) {
                        note(&format!("{topic} {aspect}"), Some(true), finding);
                    }
                }
            }
            Kind::Certificate | Kind::Connector | Kind::ConnectorWarning => {}
        }
        Some(found)
    }

    /// Checks the statuses of connectors, and notes why Connect has not told all of them.
    pub fn check_connectors(&self, statuses: &Statuses) -> Findings {
        let mut found = Findings::new();
        // Both rules are usual ones, and an outage is one alert.
        if self.kind == Kind::Connector
            && let Some(why) = &statuses.omission
        {
            found.insert("Connect".to_owned(), Some(Finding::NoConnect(why.clone())));
        }
        for (name, status) in statuses.by_name.iter().filter(|(name, _)| self.watches(name)) {
            let finding = match (self.kind, status.warning_count()) {
                (Kind::ConnectorWarning, 0) => None,
                (Kind::ConnectorWarning, count) => Some(Some(Finding::ConnectorWarnings(count))),
                _ => connector_trouble(status),
            };
            found.extend(finding.map(|finding| (format!("connector {name}"), finding)));
        }
        found
    }

    /// Checks the certificates in a node's metrics.
    pub fn check_certificates(&self, node: i32, metrics: &str, now_ms: i64) -> Findings {
        let lines =
            metrics.lines().filter_map(|line| line.strip_prefix(CERTIFICATE_METRIC)?.rsplit_once("} "));
        let certificates = lines.filter_map(|(labels, end)| {
            let subject = labels.split_once("subject=\"")?.1.strip_suffix('"')?;
            let days =
                (end.parse::<i64>().ok()?.saturating_mul(1000).saturating_sub(now_ms)).div_euclid(DAY_MS);
            (days < self.limit)
                .then(|| (format!("{subject} on node {node}"), Some(Finding::Certificate { days })))
        });
        certificates.collect()
    }
}

/// Each has a subject of its own, so that a failure does not inherit the waiting time of a backlog, or hide behind it.
fn tiering_troubles(TieredSample { partitions, status }: &TieredSample) -> Vec<(&'static str, Finding)> {
    let mut troubles = Vec::new();
    if let Some(reason) = &status.failure {
        troubles.push(("store", Finding::RemoteFailure(reason.clone())));
    }
    if status.loading_replicas > 0 {
        troubles.push(("loading", Finding::RemoteLoading));
    }
    // Each partition may have a segment that has just closed.
    if status.upload_lag_segments > *partitions as i64 {
        troubles.push(("uploads", Finding::UploadLag { segments: status.upload_lag_segments }));
    }
    troubles
}

/// The topic of a subject of `Kind::TieredStorage`.
pub fn tiered_topic(subject: &str) -> &str {
    subject.split(' ').next().unwrap_or_default()
}

/// The inner `None` is a connector whose state is not known. Causes stay out, because receivers have no rights.
fn connector_trouble(status: &Status) -> Option<Option<Finding>> {
    if status.parts().any(|part| part.permanent) {
        return Some(Some(Finding::PermanentlyFailedConnector));
    }
    let has_failed = status.has_failed();
    if has_failed == Some(true) {
        return Some(Some(Finding::FailedConnector {
            failed_tasks: status.failed_tasks(),
            tasks: status.tasks.len(),
        }));
    }
    if let Some(since) = status.retrying_since() {
        return Some(Some(Finding::RetryingConnector { since: since.to_owned() }));
    }
    match status.condition() {
        Some(Condition::NoTasks) => Some(Some(Finding::ConnectorWithoutTasks)),
        Some(Condition::Unassigned) => Some(None),
        _ => has_failed.is_none().then_some(None),
    }
}

/// Whether a name fits a pattern in which `*` stands for any characters.
fn matches(pattern: &str, name: &str) -> bool {
    let Some((start, others)) = pattern.split_once('*') else { return pattern == name };
    let (middle, end) = others.rsplit_once('*').unwrap_or(("", others));
    let rest = name.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
    rest.and_then(|rest| middle.split('*').try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::cluster::{DiskSample, GroupSample, TopicSample};

    fn rule(kind: Kind, pattern: &str, limit: i64) -> Rule {
        Rule {
            name: "r".to_owned(),
            kind,
            patterns: vec![pattern.to_owned()],
            limit,
            for_ms: 0,
            to: Vec::new(),
        }
    }

    #[test]
    fn each_rule_finds_its_subjects_and_says_which_are_unknown() {
        let group = |id: &str, lag: Option<i64>| GroupSample {
            id: id.to_owned(),
            lag,
            lag_min: lag.unwrap_or(0),
            is_abandoned: id.ends_with("old"),
        };
        let topic = |name: &str, end_offsets| TopicSample {
            name: name.to_owned(),
            is_internal: false,
            end_offsets,
            size: None,
        };
        let disk = |broker, is_online, usable| DiskSample {
            broker,
            path: "/d".to_owned(),
            is_online,
            size: 0,
            total: Some(200),
            usable,
        };
        let sample = Sample {
            groups: vec![
                group("a-old", Some(11)),
                group("a-1", Some(11)),
                group("a-2", Some(10)),
                group("a-3", None),
                group("b", Some(99)),
            ],
            topics: vec![topic("busy", Some(6)), topic("quiet", Some(5)), topic("new", Some(0))],
            disks: vec![disk(1, true, Some(30)), disk(2, true, Some(32)), disk(4, false, None)],
            ..Sample::default()
        };
        let ends = Ends::from([("busy".to_owned(), 5), ("quiet".to_owned(), 5)]);
        for (rule, expected) in [
            (rule(Kind::Lag, "a-*", 10), vec![("a-1", Some(Finding::Lag(11))), ("a-3", None)]),
            (
                rule(Kind::Disk, "*", 85),
                vec![("/d on broker 1", Some(Finding::Disk { percent: 85 })), ("/d on broker 4", None)],
            ),
            (rule(Kind::Silent, "*", 0), vec![("new", None), ("quiet", Some(Finding::Silent))]),
        ] {
            let expected: Findings =
                expected.into_iter().map(|(subject, it)| (subject.to_owned(), it)).collect();
            assert_eq!(rule.check(&sample, None, &ends), Some(expected), "{:?}", rule.kind);
        }
        assert_eq!(rule(Kind::Offline, "*", 0).check(&sample, None, &ends), None);
    }

    #[test]
    fn a_failing_store_is_reported_with_its_cause_and_a_backlog_only_if_it_lasts() {
        let topic = |name: &str, upload_lag_segments, loading_replicas, failure: Option<&str>| {
            let failure = failure.map(String::from);
            let status =
                health::TieredTopic { upload_lag_segments, loading_replicas, failure, ..Default::default() };
            (name.to_owned(), TieredSample { partitions: 3, status })
        };
        let tiered = [
            topic("a-1", 3, 0, None),
            topic("a-2", 4, 0, Some("503")),
            topic("a-3", 0, 1, None),
            topic("b", 9, 1, None),
        ];
        let rule = rule(Kind::TieredStorage, "a-*", 0);
        let found =
            rule.check(&Sample { tiered: tiered.into(), ..Sample::default() }, None, &Ends::new()).unwrap();
        let with_delay = |(subject, finding): (String, Option<Finding>)| {
            let finding = finding.unwrap();
            format!("{subject}: {finding:?} after {} min", rule.delay_ms(&finding) / 60_000)
        };
        let expected = [
            r#"a-2 store: RemoteFailure("503") after 0 min"#,
            "a-2 uploads: UploadLag { segments: 4 } after 30 min",
            "a-3 loading: RemoteLoading after 0 min",
        ];
        assert_eq!(Vec::from_iter(found.into_iter().map(with_delay)), expected);
    }

    #[test]
    fn a_connector_fails_with_one_task_and_is_unknown_while_it_restarts() {
        let status = |own: &str, task: &str| serde_json::json!({"connector": {"state": own}, "tasks": [{"state": task}]});
        let statuses = serde_json::from_value(serde_json::json!({
            "a-fine": status("RUNNING", "RUNNING"),
            "a-own": status("FAILED", "RUNNING"),
            "a-restart": status("RUNNING", "RESTARTING"),
            "a-task": status("RUNNING", "FAILED"),
            "a-idle": {"connector": {"state": "RUNNING"}, "connector_health": {"warnings": ["w"]}},
            "a-kept": {"connector": {"state": "RUNNING"}, "tasks": [{"state": "UNASSIGNED", "permanent": true}]},
            "a-paused": {"connector": {"state": "PAUSED"}},
            "a-retry": {
                "connector": {"state": "RUNNING"},
                "tasks": [{"state": "RUNNING", "retrying": {"since": "2"}}, {"state": "RESTARTING", "retrying": {"since": "1"}}],
            },
            "b": status("FAILED", "FAILED"),
        }));
        let statuses = Statuses { by_name: statuses.unwrap(), ..Statuses::default() };
        assert_eq!(
            rule(Kind::ConnectorWarning, "*", 0).check_connectors(&statuses),
            Findings::from([("connector a-idle".to_owned(), Some(Finding::ConnectorWarnings(1)))])
        );
        let failed = |failed_tasks| Some(Finding::FailedConnector { failed_tasks, tasks: 1 });
        let expected = [
            ("a-idle", Some(Finding::ConnectorWithoutTasks)),
            ("a-kept", Some(Finding::PermanentlyFailedConnector)),
            ("a-own", failed(0)),
            ("a-restart", None),
            ("a-retry", Some(Finding::RetryingConnector { since: "1".to_owned() })),
            ("a-task", failed(1)),
        ];
        assert_eq!(
            rule(Kind::Connector, "a-*", 0).check_connectors(&statuses),
            Findings::from(expected.map(|(name, finding)| (format!("connector {name}"), finding)))
        );
    }

    #[test]
    fn a_certificate_is_found_before_it_ends() {
        let line = |name: &str, days: i64| {
            format!("{CERTIFICATE_METRIC}listener=\"A\",subject=\"CN={name}\"}} {}\n", days * 86_400)
        };
        let found = rule(Kind::Certificate, "*", 14).check_certificates(
            2,
            &(line("a", 23) + &line("b", 24)),
            10 * DAY_MS,
        );
        assert_eq!(
            found,
            Findings::from([("CN=a on node 2".to_owned(), Some(Finding::Certificate { days: 13 }))])
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]
        #[test]
        fn patterns_match_as_their_regular_expressions(pattern in "[aß*]{0,6}", name in "[aß]{0,6}") {
            let expression = regex::Regex::new(&format!("^{}$", pattern.replace('*', ".*"))).unwrap();
            prop_assert_eq!(matches(&pattern, &name), expression.is_match(&name));
        }
    }
}
