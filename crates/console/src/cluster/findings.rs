//! The findings of the overview: the problems that crate `health` finds in a snapshot, and advice about clients and
//! placement. A finding is a kind with parameters, and the pages have the words for it.

use health::{EXAMPLES_MAX, Facts, Problem, Severity};
use serde::Serialize;
use utoipa::ToSchema;

use super::groups::{GroupRow, GroupStatus};
use super::read::topics::Topic;
use super::snapshot::Snapshot;
use crate::connect::{Condition, Status, Statuses};

/// Something that an operator should know. Lists of names have at most five examples.
#[derive(Debug, Serialize, ToSchema)]
pub struct Finding {
    pub severity: Severity,
    #[serde(flatten)]
    kind: FindingKind,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
enum FindingKind {
    Problem(Problem),
    Advice(Advice),
}

/// What a healthy cluster can have too.
#[derive(Debug, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Advice {
    LeadersNotPreferred { count: usize },
    GroupsLagging { count: usize, groups: Vec<String> },
    TransactionsOpenLong { count: usize, ids: Vec<String> },
    ConnectorsFailed { count: usize, connectors: Vec<String> },
    ConnectorsRetrying { count: usize, connectors: Vec<String> },
    ConnectorsUnchecked { reason: String },
    ReassignmentRunning { count: usize },
    TopicsNotReplicated { count: usize, topics: Vec<String> },
}

impl Finding {
    /// Whether it makes the cluster unhealthy.
    pub fn is_problem(&self) -> bool {
        matches!(self.kind, FindingKind::Problem(_))
    }
}

struct Findings<'a> {
    snapshot: &'a Snapshot,
    all: Vec<Finding>,
}

/// The findings, the worst first.
pub fn findings(snapshot: &Snapshot, groups: &[GroupRow], connect: Option<&Statuses>) -> Vec<Finding> {
    let finding =
        |problem: Problem| Finding { severity: problem.severity(), kind: FindingKind::Problem(problem) };
    let all = facts(snapshot).problems().into_iter().map(finding).collect();
    let mut findings = Findings { snapshot, all };
    if let Some(connect) = connect {
        findings.check_connectors(connect);
    }
    findings.check_clients(groups);
    findings.check_placement();
    findings.all.sort_by_key(|finding| finding.severity);
    findings.all
}

fn facts(Snapshot { layout, control, sizes, .. }: &Snapshot) -> Facts {
    let mut facts = Facts {
        quorum: control.quorum.clone(),
        controllers_without_vote: control.controllers_without_vote.clone(),
        service_failures: control.service_failures.clone(),
        offline_brokers: layout.offline_brokers(),
        ..Facts::default()
    };
    let silent = sizes.as_ref().map_or(&[][..], |sizes| &sizes.disks.unreachable);
    facts.unreachable_brokers = layout.brokers.online();
    facts.unreachable_brokers.retain(|id| layout.unreachable.contains(id) || silent.contains(id));
    for (&broker, log_dirs) in sizes.iter().flat_map(|sizes| &sizes.disks.of_brokers) {
        facts.log_directories.extend(log_dirs.iter().map(|one| health::LogDirectory {
            broker,
            path: one.path.clone(),
            is_online: one.online,
            total_bytes: one.disk_total,
            usable_bytes: one.disk_usable,
            log_bytes: one.size,
        }));
    }
    for topic in &layout.topics {
        let degraded = topic.partitions().filter(|one| {
            one.leader.is_none_or(|id| facts.unreachable_brokers.contains(&id))
                || one.in_sync() < one.replicas.len()
        });
        facts.partitions.extend(degraded.map(|one| health::Partition {
            topic: topic.name.clone(),
            leader: one.leader,
            replicas: topic.settled_replicas(&one, &control.moves),
            in_sync: one.in_sync(),
            in_sync_min: control.in_sync_min.get(&topic.name).copied(),
        }));
    }
    facts
}

impl Findings<'_> {
    fn add_if(&mut self, holds: bool, severity: Severity, advice: Advice) {
        if holds {
            self.all.push(Finding { severity, kind: FindingKind::Advice(advice) });
        }
    }

    fn check_connectors(&mut self, connect: &Statuses) {
        let matching = |matches: fn(&Status) -> bool| {
            let names = connect.by_name.iter().filter(|(_, status)| matches(status)).map(|(name, _)| name);
            (names.clone().count(), names.take(EXAMPLES_MAX).cloned().collect())
        };
        let (count, connectors) = matching(|status| status.has_failed() == Some(true));
        self.add_if(count > 0, Severity::Warning, Advice::ConnectorsFailed { count, connectors });
        let (count, connectors) = matching(|status| status.condition() == Some(Condition::Retrying));
        self.add_if(count > 0, Severity::Warning, Advice::ConnectorsRetrying { count, connectors });
        if let Some(reason) = connect.omission.clone() {
            self.add_if(true, Severity::Warning, Advice::ConnectorsUnchecked { reason });
        }
    }

    fn check_clients(&mut self, groups: &[GroupRow]) {
        let lagging = groups.iter().filter(|group| group.status == Some(GroupStatus::Lagging));
        // A group without members may have been stopped on purpose, or for good.
        let is_running = lagging.clone().any(|group| group.members > Some(0));
        let severity = if is_running { Severity::Warning } else { Severity::Info };
        let count = lagging.clone().count();
        let groups = lagging.take(EXAMPLES_MAX).map(|group| group.id.clone()).collect();
        self.add_if(count > 0, severity, Advice::GroupsLagging { count, groups });
        let long = &self.snapshot.control.long_transactions;
        let ids = long.iter().take(EXAMPLES_MAX).cloned().collect();
        self.add_if(
            !long.is_empty(),
            Severity::Warning,
            Advice::TransactionsOpenLong { count: long.len(), ids },
        );
    }

    fn check_placement(&mut self) {
        let Snapshot { layout, control, .. } = self.snapshot;
        let count = control.moves.values().map(|of_topic| of_topic.len()).sum();
        self.add_if(count > 0, Severity::Info, Advice::ReassignmentRunning { count });
        let count =
            layout.count(|topic| topic.partitions().filter(|one| one.awaits_preferred_leader()).count());
        let is_uneven = count * 10 > layout.count(Topic::partition_count);
        self.add_if(is_uneven, Severity::Info, Advice::LeadersNotPreferred { count });
        if layout.loads.len() > 1 {
            let single = layout.topics.iter().filter(|topic| topic.replication_factor(&control.moves) == 1);
            let count = single.clone().count();
            let topics = single.take(EXAMPLES_MAX).map(|topic| topic.name.to_string()).collect();
            self.add_if(count > 0, Severity::Info, Advice::TopicsNotReplicated { count, topics });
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
        let brokers = Brokers {
            all: online.iter().map(broker).collect(),
            may_describe: true,
            may_describe_configs: true,
        };
        let (layout, sizes) = (Arc::new(Layout::new(brokers, topics)), Some(Arc::new(Sizes::example(disks))));
        json!(findings(
            &Snapshot { layout, traffic: None, sizes, lags: None, control: Arc::new(control) },
            &[],
            None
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
    fn a_leader_that_does_not_answer_is_critical() {
        let topics = vec![Topic::example("t", &[(2, &[2, 1], &[2, 1]), (1, &[1, 2], &[1, 2])])];
        let disks = Disks { unreachable: vec![2], ..Default::default() };
        let expected = json!([
            {"severity": "critical", "kind": "partition_leaders_unreachable", "count": 1, "topics": ["t"]},
            {"severity": "warning", "kind": "brokers_unreachable", "brokers": [2]},
        ]);
        assert_eq!(check(&[1, 2], topics, Control::default(), disks), expected);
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
