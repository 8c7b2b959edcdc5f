//! The cluster's findings, as crate `health` has them, turned into the subjects of alerts.

use std::time::Duration;

use client::{Cluster, Error};
use health::{Facts, FindingKind, Problem};

use super::rules::{Finding, Findings, Kind};

const METADATA_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Diagnosis {
    all: Vec<health::Finding>,
    /// Without what maintenance explains.
    unplanned: Vec<health::Finding>,
    in_maintenance: Vec<i32>,
}

impl Diagnosis {
    pub async fn read(cluster: &Cluster) -> Result<Diagnosis, Error> {
        let observation = health::observe(cluster, METADATA_TIMEOUT).await?;
        let mut in_maintenance = Vec::new();
        // Apache Kafka logs each request for the balancer's state.
        if observation.may_describe_configs && observation.findings().iter().any(|finding| finding.is_problem)
        {
            in_maintenance = cluster_jobs::brokers_in_maintenance(cluster).await;
        }
        Ok(Diagnosis::new(observation.facts, in_maintenance))
    }

    fn new(mut facts: Facts, in_maintenance: Vec<i32>) -> Diagnosis {
        let all = facts.findings();
        facts.excuse(&in_maintenance);
        Diagnosis { all, unplanned: facts.findings(), in_maintenance }
    }

    /// What a rule of this kind finds.
    pub fn subjects(&self, kind: Kind) -> Findings {
        let findings = if kind == Kind::Finding { &self.unplanned } else { &self.all };
        let alerts = findings.iter().flat_map(|finding| self.alerts(finding));
        let of_kind = alerts.filter(|(of, ..)| *of == kind);
        of_kind.map(|(_, subject, finding)| (subject, Some(finding))).collect()
    }

    /// The cause and the remedy of an alert of a rule of this kind. They may name topics.
    pub fn advice(&self, kind: Kind, subject: &str) -> Option<String> {
        let is_about = |finding: &&health::Finding| {
            self.alerts(finding).iter().any(|(of, about, _)| *of == kind && about == subject)
        };
        let finding = self.all.iter().find(is_about)?;
        Some(format!("Cause: {}. Remedy: {}", finding.cause, finding.advice()))
    }

    /// Each alert that a finding causes: the kind of its rule, its subject and its state.
    fn alerts(&self, finding: &health::Finding) -> Vec<(Kind, String, Finding)> {
        let other = |subject: String| {
            let subject = format!("{} {subject}", finding.name());
            vec![(Kind::Finding, subject, Finding::Other(finding.summary.clone()))]
        };
        let problem = match &finding.kind {
            FindingKind::Problem(problem) => problem,
            FindingKind::Other { subject, .. } => return other(subject.clone()),
        };
        match problem {
            Problem::BrokersOffline { brokers } => {
                brokers.iter().map(|id| self.offline_broker(*id)).collect()
            }
            Problem::PartitionsOffline { count, .. } => {
                vec![(Kind::Offline, "partitions".to_owned(), Finding::OfflinePartitions(*count))]
            }
            Problem::LogDirOffline { broker, path } => {
                vec![(Kind::Offline, format!("{path} on broker {broker}"), Finding::OfflineDisk)]
            }
            Problem::PartitionsUnderReplicated { count, .. } => {
                let is_same = |other: &health::Finding| other.name() == finding.name();
                let state = match self.unplanned.iter().any(is_same) {
                    true => Finding::UnderReplicated(*count),
                    false => Finding::UnderReplicatedInMaintenance(*count),
                };
                vec![(Kind::UnderReplicated, "partitions".to_owned(), state)]
            }
            Problem::DiskAlmostFull { broker, path, used_percent, .. } => {
                vec![(
                    Kind::Disk,
                    format!("{path} on broker {broker}"),
                    Finding::Disk { percent: *used_percent },
                )]
            }
            // Their rule has its own patterns and subjects.
            Problem::TieredStorageFailing { .. } | Problem::TieredStorageLoading { .. } => Vec::new(),
            Problem::ServiceFailed { broker, service, .. } => other(format!("{service} on node:{broker}")),
            Problem::BrokerUnreachableByPeers { broker, .. } => other(format!("node:{broker}")),
            _ => other("cluster".to_owned()),
        }
    }

    fn offline_broker(&self, id: i32) -> (Kind, String, Finding) {
        let is_planned = self.in_maintenance.contains(&id);
        let state = if is_planned { Finding::OfflineInMaintenance } else { Finding::OfflineBroker };
        (Kind::Offline, format!("broker {id}"), state)
    }
}

#[cfg(test)]
mod tests {
    use health::{LogDirectory, Partition};

    use super::*;

    fn diagnosis(in_sync_min: usize) -> Diagnosis {
        let partition = Partition {
            leader: Some(1),
            replicas: 3,
            in_sync: vec![1, 4],
            out_of_sync: vec![3],
            in_sync_min: Some(in_sync_min),
            ..Partition::default()
        };
        let facts = Facts {
            offline_brokers: vec![2, 3],
            partitions: vec![partition],
            log_directories: vec![LogDirectory { broker: 4, path: "/d".into(), ..LogDirectory::default() }],
            ..Facts::default()
        };
        Diagnosis::new(facts, vec![3])
    }

    #[test]
    fn maintenance_explains_only_its_own_broker_and_no_harm() {
        let found = |minimum, kind| Vec::from_iter(diagnosis(minimum).subjects(kind).into_values().flatten());
        let offline = [Finding::OfflineDisk, Finding::OfflineBroker, Finding::OfflineInMaintenance];
        assert_eq!(found(2, Kind::Offline), offline);
        assert_eq!(found(2, Kind::UnderReplicated), [Finding::UnderReplicatedInMaintenance(1)]);
        assert_eq!(found(2, Kind::Finding), []);
        assert_eq!(found(3, Kind::UnderReplicated), [Finding::UnderReplicated(1)]);
        let summary = "1 partition has too few replicas in sync for acks=all";
        assert_eq!(found(3, Kind::Finding), [Finding::Other(summary.to_owned())]);
    }

    #[test]
    fn an_alert_has_the_advice_of_its_finding() {
        let advice = diagnosis(2).advice(Kind::UnderReplicated, "partitions").unwrap();
        assert_eq!(advice, "Cause: broker 3 is offline. Remedy: stop no other broker, and start broker 3");
    }
}
