//! The findings of the overview: those that crate `health` finds in a snapshot, and advice about clients and placement.
//! Advice is a kind with parameters, and the pages have the words for it.

use cluster_view::disks::Disks;
use cluster_view::topics::{Partition, Topic};
use health::{EXAMPLES_MAX, Facts, Severity};
use serde::Serialize;
use utoipa::ToSchema;

use super::groups::{GroupRow, GroupStatus};
use super::snapshot::Snapshot;
use crate::connect::{Condition, Status, Statuses};

/// Brokers count as uneven if one has less than half the replicas of another, and at least this many fewer.
const UNEVEN_REPLICAS_MIN: usize = 5;

/// Something that an operator should know. Lists of names have at most five examples.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum Finding {
    Health(health::Finding),
    Advice {
        severity: Severity,
        #[serde(flatten)]
        advice: Advice,
    },
}

impl Finding {
    pub fn severity(&self) -> Severity {
        match self {
            Finding::Health(finding) => finding.severity,
            Finding::Advice { severity, .. } => *severity,
        }
    }
}

/// What a healthy cluster can have too.
#[derive(Debug, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Advice {
    LeadersNotPreferred { count: usize },
    GroupsLagging { count: usize, groups: Vec<String> },
    TransactionsOpenLong { count: usize, ids: Vec<String> },
    ConnectorsFailed { count: usize, connectors: Vec<String> },
    ConnectorsRetrying { count: usize, connectors: Vec<String> },
    ConnectorsUnchecked { reason: String },
    ReassignmentRunning { count: usize },
    BalancerWorking { count: usize },
    BrokersInMaintenance { brokers: Vec<i32>, offline: Vec<i32> },
    BrokersUneven { fewest: usize, most: usize },
    TopicsNotReplicated { count: usize, topics: Vec<String> },
}

struct Findings<'a> {
    snapshot: &'a Snapshot,
    all: Vec<Finding>,
}

/// The findings, the worst first.
pub fn findings(snapshot: &Snapshot, groups: &[GroupRow], connect: Option<&Statuses>) -> Vec<Finding> {
    let in_maintenance = snapshot.control.balancer.brokers_in_maintenance();
    let mut facts = facts(snapshot);
    facts.excuse(&in_maintenance);
    // `check_placement` has this one as advice, with links to the topics.
    let is_advice = |kind: &health::FindingKind| matches!(kind, health::FindingKind::Other { kind, .. } if kind == "topics_not_replicated");
    let all =
        facts.findings().into_iter().filter(|found| !is_advice(&found.kind)).map(Finding::Health).collect();
    let mut findings = Findings { snapshot, all };
    if let Some(connect) = connect {
        findings.check_connectors(connect);
    }
    findings.check_clients(groups);
    findings.check_brokers(&in_maintenance);
    findings.check_placement(&in_maintenance);
    findings.all.sort_by_key(Finding::severity);
    findings.all
}

/// Maintenance is no excuse here, because scripts wait for this before they stop the next broker.
pub fn is_healthy(snapshot: &Snapshot) -> bool {
    !facts(snapshot).findings().iter().any(|finding| finding.is_problem)
}

fn facts(snapshot: &Snapshot) -> Facts {
    let Snapshot { layout, control, sizes, .. } = snapshot;
    let unread = Disks::default();
    let mut facts = Facts::new(layout, control, sizes.as_ref().map_or(&unread, |sizes| &sizes.disks));
    facts.partitions.retain(|partition| {
        partition.leader.is_none_or(|id| facts.unreachable_brokers.contains(&id))
            || !may_be_moving(snapshot, partition)
    });
    facts
}

/// Whether the partition takes writes, and each replica that is not in sync may be a new one.
fn may_be_moving(snapshot: &Snapshot, partition: &health::Partition) -> bool {
    let Snapshot { layout, control, .. } = snapshot;
    if partition.in_sync_min.is_some_and(|min| partition.in_sync.len() < min) {
        return false;
    }
    let is_unconfirmed = control.confirmed_lagging.as_ref().is_some_and(|lagging| {
        !lagging.get(&partition.topic).is_some_and(|indexes| indexes.contains(&partition.index))
    });
    let is_online = |id: &i32| layout.brokers.get(*id).is_some_and(|broker| broker.is_online);
    is_unconfirmed && partition.out_of_sync.iter().all(is_online)
}

impl Findings<'_> {
    fn add_if(&mut self, holds: bool, severity: Severity, advice: Advice) {
        if holds {
            self.all.push(Finding::Advice { severity, advice });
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

    fn check_brokers(&mut self, in_maintenance: &[i32]) {
        let Snapshot { layout, control, .. } = self.snapshot;
        let mut offline = layout.offline_brokers();
        offline.retain(|id| in_maintenance.contains(id));
        let advice = Advice::BrokersInMaintenance { brokers: in_maintenance.to_vec(), offline };
        self.add_if(!in_maintenance.is_empty(), Severity::Info, advice);
        let staying = layout.brokers.online().into_iter().filter(|id| control.balancer.intent(*id).is_none());
        let replicas = staying.map(|id| layout.loads[&id].replicas);
        let fewest = replicas.clone().min().unwrap_or(0);
        let most = replicas.max().unwrap_or(0);
        let is_uneven = fewest * 2 < most && most - fewest >= UNEVEN_REPLICAS_MIN;
        let is_settled = control.moves.is_empty() && !control.balancer.has_work();
        // Other users may see only a few of the topics.
        let holds = is_uneven && is_settled && layout.brokers.may_describe;
        self.add_if(holds, Severity::Info, Advice::BrokersUneven { fewest, most });
    }

    fn check_placement(&mut self, in_maintenance: &[i32]) {
        let Snapshot { layout, control, .. } = self.snapshot;
        let count = control.moves.values().map(|of_topic| of_topic.len()).sum();
        let has_work = control.balancer.has_work();
        self.add_if(has_work, Severity::Info, Advice::BalancerWorking { count });
        self.add_if(count > 0 && !has_work, Severity::Info, Advice::ReassignmentRunning { count });
        let could_return = |one: &Partition<'_>| {
            one.awaits_preferred_leader() && !in_maintenance.contains(&one.replicas[0].broker)
        };
        let count = layout.count(|topic| topic.partitions().filter(could_return).count());
        let is_uneven = count * 10 > layout.count(Topic::partition_count);
        self.add_if(is_uneven && !has_work, Severity::Info, Advice::LeadersNotPreferred { count });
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
    use crate::cluster::read::balancer::Balancer;
    use crate::cluster::snapshot::{Control, Layout, Sizes};
    use cluster_view::brokers::{Broker, Brokers};
    use cluster_view::controller::Moving;
    use cluster_view::disks::LogDir;
    use health::Checks;

    fn check(online: &[i32], topics: Vec<Topic>, control: Control, disks: Disks) -> Value {
        let broker =
            |id: &i32| Broker { id: *id, host: String::new(), port: *id, rack: None, is_online: true };
        let brokers =
            Brokers { all: online.iter().map(broker).collect(), may_describe: true, ..Brokers::default() };
        let (layout, sizes) = (Arc::new(Layout::new(brokers, topics)), Some(Arc::new(Sizes::example(disks))));
        let snapshot = Snapshot { layout, traffic: None, sizes, lags: None, control: Arc::new(control) };
        let mut found = json!(findings(&snapshot, &[], None));
        // Crate `health` tests the texts.
        let texts = ["is_problem", "summary", "cause", "evidence", "remedy", "command"];
        for finding in found.as_array_mut().unwrap() {
            finding.as_object_mut().unwrap().retain(|key, _| !texts.contains(&key.as_str()));
        }
        found
    }

    #[test]
    fn a_dead_broker_explains_its_partitions() {
        let topics = vec![
            Topic::example("lone", &[(-1, &[2], &[2]), (1, &[1], &[1])]),
            Topic::example("safe", &[(1, &[2, 1], &[1])]),
        ];
        let checks = Checks { in_sync_min: [("safe".into(), 3)].into(), ..Default::default() };
        let control = Control { checks, ..Default::default() };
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
        let checks = Checks { moves: [("t".into(), [(0, moving)].into())].into(), ..Default::default() };
        let control = Control { checks, ..Default::default() };
        let expected = json!([
            {"severity": "info", "kind": "reassignment_running", "count": 1},
            {"severity": "info", "kind": "leaders_not_preferred", "count": 1},
        ]);
        assert_eq!(check(&[1, 2, 3], topics, control, Disks::default()), expected);
    }

    fn kinds(online: &[i32], topic: Topic, control: Control) -> Vec<Value> {
        let found = check(online, vec![topic], control, Disks::default());
        found.as_array().unwrap().iter().map(|one| one["kind"].clone()).collect()
    }

    fn planned(key: &str, value: &str) -> Control {
        let balancer = Balancer { values: [(key.to_owned(), value.to_owned())].into(), read_at: None };
        Control { balancer, ..Default::default() }
    }

    #[test]
    fn maintenance_excuses_its_broker_but_no_harm() {
        let control = || planned("broker.3", "maintenance");
        let topic = |in_sync: &[i32]| Topic::example("t", &[(1, &[3, 1, 2], in_sync)]);
        assert_eq!(kinds(&[1, 2, 3], topic(&[1, 2, 3]), control()), ["brokers_in_maintenance"]);
        assert_eq!(kinds(&[1, 2], topic(&[1, 2]), control()), ["brokers_in_maintenance"]);
        assert_eq!(kinds(&[1, 2], topic(&[1]), control())[0], "partitions_under_replicated");
        let mut strict = control();
        strict.checks.in_sync_min.insert("t".into(), 3);
        assert_eq!(kinds(&[1, 2], topic(&[1, 2]), strict)[0], "partitions_under_min_isr");
    }

    #[test]
    fn while_the_balancer_works_a_lagging_replica_must_be_seen_twice() {
        let topic = || Topic::example("t", &[(1, &[1, 2], &[1])]);
        let control = |indexes: &[i32]| Control {
            confirmed_lagging: Some([("t".into(), indexes.iter().copied().collect())].into()),
            ..planned("balance", "requested")
        };
        assert_eq!(kinds(&[1, 2], topic(), control(&[])), ["balancer_working"]);
        assert_eq!(kinds(&[1, 2], topic(), control(&[0]))[0], "partitions_under_replicated");
        assert_eq!(kinds(&[1], topic(), control(&[]))[1], "partitions_under_replicated");
    }

    #[test]
    fn an_empty_broker_is_advice_unless_it_is_leaving() {
        let topic = || Topic::example("t", &[(1, &[1, 2][..], &[1, 2][..]); 5]);
        assert_eq!(kinds(&[1, 2, 3], topic(), Control::default()), ["brokers_uneven"]);
        let removed = planned("broker.3", "removed AQEBAQEBAQEBAQEBAQEBAQ");
        assert!(kinds(&[1, 2, 3], topic(), removed).is_empty());
    }

    #[test]
    fn disks_are_judged_by_their_use() {
        let log_dir = |(path, usable): (&str, Option<i64>)| {
            let (online, disk_total) = (usable.is_some(), usable.map(|_| 100));
            LogDir { path: path.to_owned(), online, disk_total, disk_usable: usable, ..LogDir::default() }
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
