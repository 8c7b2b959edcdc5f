//! What is wrong with a cluster. A finding is a kind with parameters, and the pages have the words for it.

use serde::Serialize;
use utoipa::ToSchema;

use super::groups::{GroupRow, GroupStatus};
use super::read::topics::Topic;
use super::snapshot::Snapshot;

/// The most names in a finding.
pub const EXAMPLES_MAX: usize = 5;
const DISK_WARNING_PERCENT: i64 = 85;
const DISK_CRITICAL_PERCENT: i64 = 95;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    Critical,
    Warning,
    Info,
}

/// Something that an operator should know. Lists of names have at most five examples.
#[derive(Debug, Serialize, ToSchema)]
pub struct Finding {
    pub severity: Severity,
    #[serde(flatten)]
    kind: FindingKind,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum FindingKind {
    NoController,
    BrokersOffline { brokers: Vec<i32> },
    BrokersUnreachable { brokers: Vec<i32> },
    PartitionsOffline { count: usize, topics: Vec<String> },
    PartitionsUnderMinIsr { count: usize, topics: Vec<String> },
    PartitionsUnderReplicated { count: usize, topics: Vec<String> },
    LogDirOffline { broker: i32, path: String },
    DiskAlmostFull { broker: i32, path: String, used_percent: i64, usable_bytes: i64 },
    LeadersNotPreferred { count: usize },
    GroupsLagging { count: usize, groups: Vec<String> },
    TransactionsOpenLong { count: usize, ids: Vec<String> },
    ReassignmentRunning { count: usize },
    TopicsNotReplicated { count: usize, topics: Vec<String> },
}

struct Findings<'a> {
    snapshot: &'a Snapshot,
    all: Vec<Finding>,
}

/// The findings, the worst first.
pub fn findings(snapshot: &Snapshot, groups: &[GroupRow]) -> Vec<Finding> {
    let mut findings = Findings { snapshot, all: Vec::new() };
    findings.check_brokers();
    findings.check_partitions();
    findings.check_disks();
    findings.check_clients(groups);
    findings.check_placement();
    findings.all.sort_by_key(|finding| finding.severity);
    findings.all
}

impl Findings<'_> {
    fn add_if(&mut self, holds: bool, severity: Severity, kind: FindingKind) {
        if holds {
            self.all.push(Finding { severity, kind });
        }
    }

    /// Adds a finding if the count is above 0 in any topic.
    fn add_counted(
        &mut self,
        severity: Severity,
        kind: fn(usize, Vec<String>) -> FindingKind,
        count_in: impl Fn(&Topic) -> usize,
    ) {
        let (mut total, mut names) = (0, Vec::new());
        for topic in &self.snapshot.layout.topics {
            let count = count_in(topic);
            total += count;
            if count > 0 && names.len() < EXAMPLES_MAX {
                names.push(topic.name.to_string());
            }
        }
        self.add_if(total > 0, severity, kind(total, names));
    }

    fn check_brokers(&mut self) {
        let Snapshot { layout, control, sizes, .. } = self.snapshot;
        self.add_if(control.lacks_controller, Severity::Critical, FindingKind::NoController);
        let brokers = layout.offline_brokers();
        self.add_if(!brokers.is_empty(), Severity::Warning, FindingKind::BrokersOffline { brokers });
        let mut brokers = layout.brokers.online();
        let silent = sizes.as_ref().map_or(&[][..], |sizes| &sizes.disks.unreachable);
        brokers.retain(|id| layout.unreachable.contains(id) || silent.contains(id));
        self.add_if(!brokers.is_empty(), Severity::Warning, FindingKind::BrokersUnreachable { brokers });
    }

    fn check_partitions(&mut self) {
        let control = &self.snapshot.control;
        let offline = |count, topics| FindingKind::PartitionsOffline { count, topics };
        self.add_counted(Severity::Critical, offline, Topic::offline_partitions);
        let under_min = |count, topics| FindingKind::PartitionsUnderMinIsr { count, topics };
        self.add_counted(Severity::Critical, under_min, |topic| {
            let Some(min) = control.in_sync_min.get(&topic.name) else { return 0 };
            // A partition needs no more replicas in sync than it has.
            let min = topic.replication_factor(&control.moves).min(*min);
            topic.partitions().filter(|one| one.leader.is_some() && one.in_sync() < min).count()
        });
        let under_replicated = |count, topics| FindingKind::PartitionsUnderReplicated { count, topics };
        self.add_counted(Severity::Warning, under_replicated, |topic| {
            topic.under_replicated_partitions(&control.moves)
        });
    }

    fn check_disks(&mut self) {
        for (&broker, log_dirs) in self.snapshot.sizes.iter().flat_map(|sizes| &sizes.disks.of_brokers) {
            for one in log_dirs {
                let path = one.path.clone();
                self.add_if(
                    !one.online,
                    Severity::Critical,
                    FindingKind::LogDirOffline { broker, path: path.clone() },
                );
                let (Some(total @ 1..), Some(usable_bytes)) = (one.disk_total, one.disk_usable) else {
                    continue;
                };
                let used_percent = (i128::from(total - usable_bytes) * 100 / i128::from(total)) as i64;
                let severity = if used_percent >= DISK_CRITICAL_PERCENT {
                    Severity::Critical
                } else {
                    Severity::Warning
                };
                let kind = FindingKind::DiskAlmostFull { broker, path, used_percent, usable_bytes };
                self.add_if(used_percent >= DISK_WARNING_PERCENT, severity, kind);
            }
        }
    }

    fn check_clients(&mut self, groups: &[GroupRow]) {
        let lagging = groups.iter().filter(|group| group.status == Some(GroupStatus::Lagging));
        // A group without members may have been stopped on purpose, or for good.
        let is_running = lagging.clone().any(|group| group.members > Some(0));
        let severity = if is_running { Severity::Warning } else { Severity::Info };
        let count = lagging.clone().count();
        let groups = lagging.take(EXAMPLES_MAX).map(|group| group.id.clone()).collect();
        self.add_if(count > 0, severity, FindingKind::GroupsLagging { count, groups });
        let long = &self.snapshot.control.long_transactions;
        let ids = long.iter().take(EXAMPLES_MAX).cloned().collect();
        self.add_if(
            !long.is_empty(),
            Severity::Warning,
            FindingKind::TransactionsOpenLong { count: long.len(), ids },
        );
    }

    fn check_placement(&mut self) {
        let Snapshot { layout, control, .. } = self.snapshot;
        let count = control.moves.values().map(|of_topic| of_topic.len()).sum();
        self.add_if(count > 0, Severity::Info, FindingKind::ReassignmentRunning { count });
        let count =
            layout.count(|topic| topic.partitions().filter(|one| one.awaits_preferred_leader()).count());
        let is_uneven = count * 10 > layout.count(Topic::partition_count);
        self.add_if(is_uneven, Severity::Info, FindingKind::LeadersNotPreferred { count });
        if layout.loads.len() > 1 {
            let single = |count, topics| FindingKind::TopicsNotReplicated { count, topics };
            self.add_counted(Severity::Info, single, |topic| {
                usize::from(topic.replication_factor(&control.moves) == 1)
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use super::*;
    use crate::cluster::read::brokers::{Broker, Brokers};
    use crate::cluster::read::controller::Moving;
    use crate::cluster::read::disks::{Disks, LogDir};
    use crate::cluster::snapshot::{Control, Layout, Sizes};

    fn check(online: &[i32], topics: Vec<Topic>, control: Control, disks: Disks) -> Value {
        let broker = |id: &i32| Broker { id: *id, host: String::new(), port: 0, rack: None, is_online: true };
        let brokers = Brokers { all: online.iter().map(broker).collect(), may_describe: true };
        let (layout, sizes) = (Arc::new(Layout::new(brokers, topics)), Some(Arc::new(Sizes::example(disks))));
        json!(findings(
            &Snapshot { layout, traffic: None, sizes, lags: None, control: Arc::new(control) },
            &[]
        ))
    }

    #[test]
    fn a_dead_broker_explains_its_partitions() {
        let topics = vec![
            Topic::example("lone", &[(-1, &[2], &[2]), (1, &[1], &[1])]),
            Topic::example("safe", &[(1, &[2, 1], &[1])]),
        ];
        let control = Control { in_sync_min: [("safe".into(), 3)].into(), ..Default::default() };
        let expected = json!([
            {"severity": "critical", "kind": "partitions_offline", "count": 1, "topics": ["lone"]},
            {"severity": "critical", "kind": "partitions_under_min_isr", "count": 1, "topics": ["safe"]},
            {"severity": "warning", "kind": "brokers_offline", "brokers": [2]},
            {"severity": "warning", "kind": "partitions_under_replicated", "count": 1, "topics": ["safe"]},
            {"severity": "info", "kind": "topics_not_replicated", "count": 1, "topics": ["lone"]},
        ]);
        assert_eq!(check(&[1], topics, control, Disks::default()), expected);
    }

    #[test]
    fn a_replica_that_is_being_added_is_not_missing() {
        let topics = vec![Topic::example("t", &[(2, &[1, 3, 2], &[1, 2])])];
        let moving = Moving { replicas: vec![1, 3, 2], adding: vec![3], removing: vec![2] };
        let control = Control { moves: [("t".into(), [(0, moving)].into())].into(), ..Default::default() };
        let expected = json!([
            {"severity": "info", "kind": "reassignment_running", "count": 1},
            {"severity": "info", "kind": "leaders_not_preferred", "count": 1},
        ]);
        assert_eq!(check(&[1, 2, 3], topics, control, Disks::default()), expected);
    }

    #[test]
    fn disks_are_judged_by_their_use() {
        let log_dir = |(path, usable): (&str, Option<i64>)| {
            let (online, disk_total) = (usable.is_some(), usable.map(|_| 100));
            LogDir { path: path.to_owned(), online, size: 0, replicas: 0, disk_total, disk_usable: usable }
        };
        let log_dirs = [("a", Some(16)), ("b", Some(15)), ("c", Some(5)), ("d", None)].map(log_dir);
        let disks = Disks { of_brokers: [(1, log_dirs.into())].into(), ..Default::default() };
        let found = check(&[1], Vec::new(), Control::default(), disks);
        let found =
            found.as_array().unwrap().iter().map(|one| json!([one["path"], one["kind"], one["severity"]]));
        let expected = json!([
            ["c", "disk_almost_full", "critical"],
            ["d", "log_dir_offline", "critical"],
            ["b", "disk_almost_full", "warning"],
        ]);
        assert_eq!(Value::from_iter(found), expected);
    }
}
