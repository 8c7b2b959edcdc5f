//! The rules that turn facts into problems. `docs/reference/findings.md` states them for operators.

use cluster_view::quorum::VOTER_DELAY_MS_MAX;

use crate::{
    EXAMPLES_MAX, Facts, LinkFailure, LogDirectory, Partition, Problem, Quorum, ServiceFailure, Voter,
};

/// A disk that is used to this percentage is nearly full.
const DISK_WARNING_PERCENT: i64 = 85;
/// A disk that other files fill, as on a laptop, still has room if the logs can double and this much is free.
const DISK_ROOM_BYTES_MIN: i64 = 2 << 30;
/// The lag that is allowed to a voter that has not yet caught up with a new leader.
const VOTER_LAG_MAX: i64 = 100;

impl Facts {
    /// What the rules find. `findings` explains it, and adds what the nodes report.
    pub(crate) fn problems(&self) -> Vec<Problem> {
        let mut problems = quorum_problems(&self.quorum);
        if !self.controllers_without_vote.is_empty() {
            problems
                .push(Problem::ControllersWithoutVote { controllers: self.controllers_without_vote.clone() });
        }
        if !self.offline_brokers.is_empty() {
            problems.push(Problem::BrokersOffline { brokers: self.offline_brokers.clone() });
        }
        if !self.unreachable_brokers.is_empty() {
            problems.push(Problem::BrokersUnreachable { brokers: self.unreachable_brokers.clone() });
        }
        if !self.brokers_without_controller.is_empty() {
            problems
                .push(Problem::BrokersWithoutController { brokers: self.brokers_without_controller.clone() });
        }
        // Without a controller, a dead broker is not fenced. That its peers miss it too is no news.
        let is_news = |failure: &&LinkFailure| {
            let is_dead =
                self.quorum == Quorum::NoController && self.unreachable_brokers.contains(&failure.to);
            // With a shared address, the response has come from another broker.
            failure.from != failure.to && !is_dead && !self.offline_brokers.contains(&failure.to)
        };
        problems.extend(crate::links::problems(self.link_failures.iter().filter(is_news)));
        problems.extend(crate::links::shared_addresses(&self.addresses));
        problems.extend(self.log_directories.iter().filter_map(directory_problem));
        for ServiceFailure { broker, service, reason } in self.service_failures.iter().cloned() {
            problems.push(Problem::ServiceFailed { broker, service, reason });
        }
        problems.extend(crate::tiered::problems(&self.tiered_topics));
        if let Some((count, topics)) = self.partitions_where(|partition| partition.leader.is_none()) {
            problems.push(Problem::PartitionsOffline { count, topics });
        }
        let has_unreachable_leader =
            |partition: &Partition| partition.leader.is_some_and(|id| self.unreachable_brokers.contains(&id));
        if let Some((count, topics)) = self.partitions_where(has_unreachable_leader) {
            problems.push(Problem::PartitionLeadersUnreachable { count, topics });
        }
        if let Some((count, topics)) = self.partitions_where(is_under_min_isr) {
            problems.push(Problem::PartitionsUnderMinIsr { count, topics });
        }
        if let Some((count, topics)) = self.partitions_where(is_under_replicated) {
            problems.push(Problem::PartitionsUnderReplicated { count, topics });
        }
        problems
    }

    /// The number of such partitions and examples of their topics, if there are any.
    fn partitions_where(&self, holds: impl Fn(&Partition) -> bool) -> Option<(usize, Vec<String>)> {
        let mut count = 0;
        let mut topics: Vec<String> = Vec::new();
        for partition in self.partitions.iter().filter(|partition| holds(partition)) {
            count += 1;
            if topics.len() < EXAMPLES_MAX && topics.last().is_none_or(|last| **last != *partition.topic) {
                topics.push(partition.topic.to_string());
            }
        }
        (count > 0).then_some((count, topics))
    }
}

fn quorum_problems(quorum: &Quorum) -> Vec<Problem> {
    let (leader, voters) = match quorum {
        Quorum::Unknown => return Vec::new(),
        Quorum::Refused(reason) => return vec![Problem::ControllersUnchecked { reason: reason.clone() }],
        Quorum::NoController => return vec![Problem::NoController],
        Quorum::Active { leader, voters, .. } => (*leader, voters),
    };
    let mut missing = Vec::new();
    let mut behind = Vec::new();
    for voter in voters.iter().filter(|voter| voter.id != leader) {
        if voter.since_fetch_ms.is_none_or(|ms| ms > VOTER_DELAY_MS_MAX) {
            missing.push(voter.id);
        } else if is_far_behind(voter) {
            behind.push(voter.id);
        }
    }
    let mut problems = Vec::new();
    if !missing.is_empty() {
        problems.push(Problem::VotersMissing { voters: missing });
    }
    if !behind.is_empty() {
        problems.push(Problem::VotersBehind { voters: behind });
    }
    problems
}

/// The lag alone says little, because one new topic can add thousands of records at once.
fn is_far_behind(voter: &Voter) -> bool {
    match voter.since_caught_up_ms {
        Some(ms) => ms > VOTER_DELAY_MS_MAX,
        None => voter.lag.is_none_or(|lag| lag > VOTER_LAG_MAX),
    }
}

pub(crate) fn directory_problem(directory: &LogDirectory) -> Option<Problem> {
    let broker = directory.broker;
    let path = directory.path.clone();
    if !directory.is_online {
        return Some(Problem::LogDirOffline { broker, path });
    }
    let total = i128::from(directory.total_bytes.filter(|total| *total > 0)?);
    let usable_bytes = directory.usable_bytes?;
    let used_percent = i64::try_from((total - i128::from(usable_bytes)) * 100 / total).ok()?;
    let has_room = usable_bytes >= directory.log_bytes.max(DISK_ROOM_BYTES_MIN);
    let problem = Problem::DiskAlmostFull { broker, path, used_percent, usable_bytes };
    (used_percent >= DISK_WARNING_PERCENT && !has_room).then_some(problem)
}

pub(crate) fn is_under_replicated(partition: &Partition) -> bool {
    partition.in_sync.len() < partition.replicas
}

/// A partition needs no more replicas in sync than it has.
pub(crate) fn is_under_min_isr(partition: &Partition) -> bool {
    partition.leader.is_some()
        && partition.in_sync_min.is_some_and(|min| partition.in_sync.len() < min.min(partition.replicas))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(facts: Facts, expected: &[&str]) {
        for finding in facts.findings() {
            assert!(
                finding.is_problem && !finding.cause.is_empty() && !finding.remedy.is_empty(),
                "{finding}"
            );
        }
        let problems = facts.problems();
        let found: Vec<String> = problems.iter().map(|one| format!("{:?}: {one}", one.severity())).collect();
        assert_eq!(found, expected, "{facts:?}");
    }

    #[test]
    fn voters_must_fetch_and_keep_up() {
        let missing = &["Warning: voter 2 is missing from the quorum"][..];
        let behind = &["Warning: voter 2 is far behind the active controller"][..];
        for (lag, since_fetch_ms, since_caught_up_ms, expected) in [
            (0, Some(400), Some(400), &[][..]),
            (50_000, Some(10), Some(300), &[]),
            (2, Some(10), None, &[]),
            (0, Some(5001), Some(5001), missing),
            (9, None, None, missing),
            (9, Some(10), Some(5001), behind),
            (101, Some(10), None, behind),
        ] {
            let voters = vec![
                Voter { id: 1, ..Voter::default() },
                Voter { id: 2, lag: Some(lag), since_fetch_ms, since_caught_up_ms },
            ];
            check(
                Facts {
                    quorum: Quorum::Active { leader: 1, epoch: 1, voters, observers: Vec::new() },
                    ..Facts::default()
                },
                expected,
            );
        }
    }

    #[test]
    fn a_broker_that_does_not_answer_is_critical_if_it_leads() {
        let led_by =
            |id| Partition { leader: Some(id), replicas: 3, in_sync: vec![1, 2, 3], ..Partition::default() };
        let silent = "Warning: brokers 2, 3 are not responding";
        for (leader, expected) in
            [(1, &[silent][..]), (2, &[silent, "Critical: 1 partition has a leader that does not respond"])]
        {
            let partitions = vec![led_by(1), led_by(leader)];
            check(Facts { unreachable_brokers: vec![2, 3], partitions, ..Facts::default() }, expected);
        }
    }

    #[test]
    fn disks_are_judged_by_their_use() {
        for (is_online, total_bytes, usable_bytes, expected) in [
            (true, Some(100), Some(16), &[][..]),
            (true, None, None, &[]),
            (true, Some(0), Some(0), &[]),
            (true, Some(100), Some(15), &["Warning: a disk of broker 1 is 85% full: /d"]),
            (true, Some(i64::MAX), Some(0), &["Critical: a disk of broker 1 is 100% full: /d"]),
            (false, None, None, &["Critical: broker 1 has a failed log directory: /d"]),
        ] {
            let directory = LogDirectory {
                broker: 1,
                path: "/d".into(),
                is_online,
                total_bytes,
                usable_bytes,
                ..LogDirectory::default()
            };
            check(Facts { log_directories: vec![directory], ..Facts::default() }, expected);
        }
    }

    #[test]
    fn a_disk_that_other_files_fill_is_healthy_while_the_logs_have_room() {
        for (usable_gib, log_gib, expected) in [
            (10, 10, &[][..]),
            (2, 0, &[]),
            (10, 11, &["Warning: a disk of broker 1 is 90% full: /d"]),
            (1, 0, &["Critical: a disk of broker 1 is 99% full: /d"]),
        ] {
            let directory = LogDirectory {
                broker: 1,
                path: "/d".into(),
                is_online: true,
                total_bytes: Some(100 << 30),
                usable_bytes: Some(usable_gib << 30),
                log_bytes: log_gib << 30,
                largest_topic: None,
            };
            check(Facts { log_directories: vec![directory], ..Facts::default() }, expected);
        }
    }

    #[test]
    fn partitions_need_a_leader_and_their_replicas() {
        let under_replicated = "Warning: 2 partitions have replicas that are not in sync";
        let under_min = "Critical: 2 partitions have too few replicas in sync for acks=all";
        for (has_leader, replicas, in_sync, in_sync_min, expected) in [
            (true, 1, 1, Some(2), &[][..]),
            (true, 3, 2, Some(2), &[under_replicated]),
            (true, 3, 1, None, &[under_replicated]),
            (true, 3, 1, Some(2), &[under_min, under_replicated]),
            (false, 3, 1, Some(2), &["Critical: 2 partitions have no leader", under_replicated]),
        ] {
            let leader = has_leader.then_some(1);
            let out_of_sync = (in_sync + 1..=replicas as i32).collect();
            let in_sync = (1..=in_sync).collect();
            let partition = Partition {
                topic: "t".into(),
                index: 0,
                leader,
                replicas,
                in_sync,
                out_of_sync,
                in_sync_min,
            };
            check(Facts { partitions: vec![partition; 2], ..Facts::default() }, expected);
        }
    }
}
