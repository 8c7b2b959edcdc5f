//! Traces the problems of partitions back to the brokers that they wait for.

use std::collections::{BTreeMap, BTreeSet};

use client::protocol::extensions::findings::shell_word;

use super::{Explanation, are, explanation, list, named};
use crate::rules::{directory_problem, is_under_min_isr, is_under_replicated};
use crate::{EXAMPLES_MAX, Facts, Partition, Quorum, Severity};

/// Why a broker's replicas are missing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Absence {
    Offline,
    OtherClusterId,
    Silent,
    FailedDirectory,
    CutOff,
    CannotConnect,
    FullDisk,
    Demoted,
    LosingPackets,
    Behind,
}

impl Facts {
    pub(super) fn leaderless(&self) -> Explanation {
        let all: Vec<&Partition> =
            self.partitions.iter().filter(|partition| partition.leader.is_none()).collect();
        let awaited: BTreeSet<i32> = all.iter().flat_map(|partition| self.awaited(partition)).collect();
        let is_running = |id: &i32| !awaited.contains(id) && !self.offline_brokers.contains(id);
        let electable = all.iter().find(|partition| partition.out_of_sync.iter().any(is_running));
        let Some(example) = electable.or(all.first()) else { return Explanation::default() };
        let mut evidence = state(example);
        if let Some(eligible) = self.eligible_leaders.get(&(example.topic.clone(), example.index)) {
            evidence += &format!(
                ", eligible [{}], last known [{}]",
                list(&eligible.eligible),
                list(&eligible.last_known)
            );
        }
        evidence += &topics_of(&all);
        if awaited.is_empty() {
            let cause = "their replicas run, but the controller has not elected one yet";
            let remedy = "if this lasts, elect a replica that may lack the latest records";
            return explanation(cause, evidence, remedy, unclean_election(&all));
        }
        let brokers = named("broker", &Vec::from_iter(awaited.iter().copied()));
        let (states, remedy) = self.absences(awaited.iter().copied());
        if electable.is_none() {
            let cause = format!("each waits for {brokers}, and has no other replica that runs: {states}");
            let remedy =
                format!("{remedy}. No election helps. If the records are lost, give them up on its machine");
            return explanation(cause, evidence, remedy, "barnabas broker replace server.properties --force");
        }
        explanation(
            format!(
                "each waits for {brokers}, since no other replica is known to have all committed records: {states}"
            ),
            evidence,
            format!(
                "{remedy}. If that is impossible, an unclean election ends the wait, and loses the records that the \
                 running replicas lack"
            ),
            unclean_election(&all),
        )
    }

    /// The brokers whose return gives a partition a leader.
    fn awaited(&self, partition: &Partition) -> Vec<i32> {
        let eligible = self.eligible_leaders.get(&(partition.topic.clone(), partition.index));
        let mut complete = partition.in_sync.clone();
        complete.extend(eligible.iter().flat_map(|found| &found.eligible));
        if complete.is_empty() {
            // The controller then compares the logs of the replicas.
            complete.clone_from(&partition.out_of_sync);
        }
        complete.retain(|id| self.absence(*id) != Absence::Behind);
        complete
    }

    pub(super) fn unreachable_leaders(&self) -> Explanation {
        let is_silent = |id: i32| self.unreachable_brokers.contains(&id);
        let all: Vec<&Partition> =
            self.partitions.iter().filter(|partition| partition.leader.is_some_and(is_silent)).collect();
        let leaders: BTreeSet<i32> = all.iter().filter_map(|partition| partition.leader).collect();
        let (Some(example), Some(first)) = (all.first(), leaders.first()) else {
            return Explanation::default();
        };
        let evidence = state(example) + &topics_of(&all);
        let (states, remedy) = self.absences(leaders.iter().copied());
        if self.quorum == Quorum::NoController {
            let cause = format!("{states}, and no controller elects other leaders");
            return explanation(cause, evidence, "start a majority of the controllers", "");
        }
        if all.iter().all(|partition| partition.in_sync.len() == 1) {
            return explanation(format!("{states}, and no other replica is in sync"), evidence, remedy, "");
        }
        let remedy = format!("{remedy}. To let other replicas lead meanwhile");
        explanation(states, evidence, remedy, format!("barnabas broker maintenance {first}"))
    }

    pub(super) fn under_min_isr(&self) -> Explanation {
        let all: Vec<&Partition> =
            self.partitions.iter().filter(|partition| is_under_min_isr(partition)).collect();
        let Some(example) = all.first() else { return Explanation::default() };
        let (cause, remedy) = self.absences(all.iter().flat_map(|partition| &partition.out_of_sync).copied());
        let minimum = example.in_sync_min.unwrap_or(0);
        explanation(
            cause,
            format!("{}, min.insync.replicas={minimum}{}", state(example), topics_of(&all)),
            format!("{remedy}. Only if writes matter more than their durability, and only until then"),
            format!(
                "barnabas topics alter {} --config min.insync.replicas={}",
                shell_word(&example.topic),
                example.in_sync.len().max(1)
            ),
        )
    }

    pub(super) fn under_replicated(&self) -> Explanation {
        let all: Vec<&Partition> =
            self.partitions.iter().filter(|partition| is_under_replicated(partition)).collect();
        let led: Vec<&Partition> =
            all.iter().copied().filter(|partition| partition.leader.is_some()).collect();
        let Some(example) = led.first() else {
            return explanation("they have no leader to copy from", "", "give them a leader", "");
        };
        let (cause, remedy) = self.absences(led.iter().flat_map(|partition| &partition.out_of_sync).copied());
        explanation(
            cause,
            state(example) + &topics_of(&all),
            format!("stop no other broker, and {remedy}"),
            "",
        )
    }

    fn absence(&self, broker: i32) -> Absence {
        let has_failed_directory =
            self.log_directories.iter().any(|directory| directory.broker == broker && !directory.is_online);
        if self.offline_brokers.contains(&broker) {
            Absence::Offline
        } else if self.unreachable_brokers.contains(&broker) {
            Absence::Silent
        } else if has_failed_directory {
            Absence::FailedDirectory
        } else if self
            .link_failures
            .iter()
            .any(|link| link.from == broker && !self.offline_brokers.contains(&link.to))
        {
            Absence::CutOff
        } else {
            Absence::Behind
        }
    }

    /// Why a running broker is behind, if another finding tells.
    fn hindrance(&self, broker: i32) -> Absence {
        let directories = self.log_directories.iter().filter(|directory| directory.broker == broker);
        if directories.filter_map(directory_problem).any(|problem| problem.severity() == Severity::Critical) {
            Absence::FullDisk
        } else if self.reports.has_about("new_connections_fail", broker) {
            Absence::CannotConnect
        } else if self.reports.has_about("broker_demoted", broker) {
            Absence::Demoted
        } else if self.reports.has_about("packet_loss", broker) {
            Absence::LosingPackets
        } else {
            Absence::Behind
        }
    }

    /// The states of these brokers, and what brings their replicas back.
    fn absences(&self, brokers: impl Iterator<Item = i32>) -> (String, String) {
        let mut by_absence: BTreeMap<Absence, Vec<i32>> = BTreeMap::new();
        for id in brokers.collect::<BTreeSet<i32>>() {
            let absence = match self.absence(id) {
                Absence::Behind => self.hindrance(id),
                Absence::Offline if self.reports.has_about("cluster_id_mismatch", id) => {
                    Absence::OtherClusterId
                }
                other => other,
            };
            by_absence.entry(absence).or_default().push(id);
        }
        let mut states = Vec::new();
        let mut remedies = Vec::new();
        for (absence, ids) in by_absence {
            let (state, remedy) = match absence {
                Absence::Offline => ("offline", "start"),
                Absence::OtherClusterId => {
                    ("running with another cluster id (see cluster_id_mismatch)", "check the volume of")
                }
                Absence::Silent => ("not responding", "check"),
                Absence::FailedDirectory => ("without a log directory that has failed", "repair the disk of"),
                Absence::CutOff => ("unable to reach a leader", "repair the connections of"),
                Absence::CannotConnect => (
                    "unable to open new connections (see new_connections_fail)",
                    "follow the remedy of that finding for",
                ),
                Absence::FullDisk => ("short of disk space (see disk_almost_full)", "free disk space on"),
                Absence::Demoted => ("demoted (see broker_demoted)", "follow the remedy for the demotion of"),
                Absence::LosingPackets => ("losing packets (see packet_loss)", "repair the network of"),
                Absence::Behind if self.reports.has("replica_stuck") => {
                    ("fetching without progress (see replica_stuck)", "follow the remedy of that finding for")
                }
                Absence::Behind if self.reports.has("replication_throttled") => {
                    ("running, but throttled", "remove the throttle that slows")
                }
                Absence::Behind => (
                    "running, but still catching up or too slow",
                    "if the lag does not fall, check the disks, the network and the throttles of",
                ),
            };
            states.push(format!("{} {state}", are("broker", &ids)));
            remedies.push(format!("{remedy} {}", named("broker", &ids)));
        }
        (states.join("; "), remedies.join(", and "))
    }
}

fn state(partition: &Partition) -> String {
    let Partition { topic, index, in_sync, out_of_sync, .. } = partition;
    format!("{topic}-{index} has in sync [{}], out of sync [{}]", list(in_sync), list(out_of_sync))
}

/// Empty if there is only one topic, which the example has named.
fn topics_of(partitions: &[&Partition]) -> String {
    let mut topics: Vec<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
    topics.dedup();
    match topics.len() {
        0 | 1 => String::new(),
        count @ ..=EXAMPLES_MAX => format!("; topics: {}", list(&topics[..count])),
        count => format!("; topics: {} and {} more", list(&topics[..EXAMPLES_MAX]), count - EXAMPLES_MAX),
    }
}

/// The election leaves the partitions alone that have a leader.
fn unclean_election(leaderless: &[&Partition]) -> String {
    let partitions = match leaderless {
        [only] => format!("--topic {} --partition {}", shell_word(&only.topic), only.index),
        _ => "--all-topic-partitions".to_owned(),
    };
    format!("barnabas leader-election --election-type unclean {partitions}")
}

#[cfg(test)]
mod tests {
    use client::messages::DescribeConfigsResponse;
    use client::messages::describe_configs_response::DescribeConfigsResult;
    use client::protocol::extensions::status;

    use super::*;
    use crate::{EligibleLeaders, LogDirectory};

    #[test]
    fn a_replica_that_is_behind_refers_to_the_finding_of_its_broker() {
        let disk = |broker, usable_bytes| LogDirectory {
            broker,
            is_online: true,
            total_bytes: Some(100),
            usable_bytes: Some(usable_bytes),
            ..LogDirectory::default()
        };
        let mut facts = Facts { log_directories: vec![disk(2, 0), disk(4, 10)], ..Facts::default() };
        let report = "1|broker_demoted|warning|node:3|demoted||||".replace('|', "\t");
        let other = "5|new_connections_fail|fails_at_restart|node:5|refused||||".replace('|', "\t");
        let configs = [report, other].map(|value| status::config(status::FINDINGS, value)).into();
        let results = vec![DescribeConfigsResult { configs, ..Default::default() }];
        facts.reports.add(1, &DescribeConfigsResponse { results, ..Default::default() });
        assert!(facts.absences(5..=5).0.ends_with("(see new_connections_fail)"));
        assert_eq!(
            facts.absences(2..=4).0,
            "broker 2 is short of disk space (see disk_almost_full); broker 3 is demoted (see broker_demoted); \
             broker 4 is running, but still catching up or too slow"
        );
    }

    #[test]
    fn a_partition_without_a_leader_names_the_broker_and_the_election() {
        let unclean = "barnabas leader-election --election-type unclean --topic t --partition 4";
        let replace = "barnabas broker replace server.properties --force";
        for (offline, in_sync, eligible, cause, command) in [
            (&[2, 3][..], &[][..], &[3][..], "each waits for broker 3, since", unclean),
            (&[2, 3], &[2], &[], "each waits for broker 2, since", unclean),
            (&[2, 3], &[], &[], "each waits for brokers 2, 3, since", unclean),
            (&[1, 2, 3], &[3], &[], "each waits for broker 3, and has no other replica", replace),
            (&[], &[], &[], "their replicas run", unclean),
        ] {
            let partition = Partition {
                topic: "t".into(),
                index: 4,
                replicas: 3,
                in_sync: in_sync.to_vec(),
                out_of_sync: (1..=3).filter(|id| !in_sync.contains(id)).collect(),
                ..Partition::default()
            };
            let eligible = EligibleLeaders { eligible: eligible.to_vec(), last_known: Vec::new() };
            let facts = Facts {
                offline_brokers: offline.to_vec(),
                partitions: vec![partition],
                eligible_leaders: [(("t".into(), 4), eligible)].into(),
                ..Facts::default()
            };
            let finding = facts.findings().remove(0);
            assert!(finding.cause.starts_with(cause) && finding.command == command, "{finding}");
        }
    }
}
