//! Gives each problem its cause, its evidence and its remedy. `partitions` has those of partitions.

mod partitions;

use client::protocol::extensions::findings::shell_word;
use cluster_view::quorum::VOTER_DELAY_MS_MAX;

use crate::{Facts, Finding, FindingKind, Problem, Quorum, Voter};

#[derive(Default)]
struct Explanation {
    cause: String,
    evidence: String,
    remedy: String,
    command: String,
}

const DAMAGE_REMEDY: &str = "the store is not at fault. Follow the other findings about these records";

fn explanation(
    cause: impl Into<String>,
    evidence: impl Into<String>,
    remedy: impl Into<String>,
    command: impl Into<String>,
) -> Explanation {
    Explanation {
        cause: cause.into(),
        evidence: evidence.into(),
        remedy: remedy.into(),
        command: command.into(),
    }
}

impl Facts {
    pub(crate) fn explain(&self, problem: Problem) -> Finding {
        let Explanation { cause, evidence, remedy, command } = self.explanation(&problem);
        let severity = problem.severity();
        let summary = problem.to_string();
        let kind = FindingKind::Problem(problem);
        Finding { severity, kind, is_problem: true, summary, cause, evidence, remedy, command }.printable()
    }

    fn explanation(&self, problem: &Problem) -> Explanation {
        match problem {
            Problem::ClusterUnreachable { .. } => explanation(
                "no broker runs at that address, or the client's security settings do not match its listener",
                "",
                "check the address and --command-config. If they are right, start the nodes and read their logs",
                "",
            ),
            Problem::NoController => self.no_controller(),
            Problem::ControllersUnchecked { .. } => explanation(
                "the cluster has refused DescribeQuorum",
                "",
                "if the user lacks the permission, let an administrator run",
                "barnabas acls allow USER --operation Describe --cluster",
            ),
            Problem::VotersMissing { voters } => explanation(
                "a controller has stopped, has a new disk, or cannot reach the active controller's listener",
                self.voter_evidence(voters),
                "stop no other controller. Start it, and read its log. If its disk is empty, run on its machine",
                "barnabas broker replace server.properties",
            ),
            Problem::VotersBehind { voters } => explanation(
                "it has just started, or its disk or network is slow or full",
                self.voter_evidence(voters),
                "stop no other controller until it has caught up, and read its log. To watch it",
                "barnabas quorum replicas",
            ),
            Problem::ControllersWithoutVote { .. } => explanation(
                "a controller was started or formatted, but not added to the quorum",
                format!("voters: {}", list(self.voters().iter().map(|voter| voter.id))),
                "run on each one's machine",
                "barnabas broker add server.properties",
            ),
            Problem::BrokersOffline { brokers } => self.offline(brokers),
            Problem::BrokersUnreachable { brokers } => self.unreachable(brokers),
            Problem::BrokersWithoutController { .. } => explanation(
                "its connections to the controllers' listener fail",
                "other brokers get a response from the active controller",
                "read its log, and check the firewall, the controllers' addresses, and its certificate or password",
                "",
            ),
            Problem::BrokerUnreachableByPeers { broker, reason, .. } => explanation(
                format!("connections to the inter-broker listener of broker {broker} fail"),
                reason,
                "check the firewall, its advertised.listeners, and the certificate or password that the evidence names",
                "",
            ),
            Problem::AddressShared { address, .. } => explanation(
                "their advertised.listeners are the same, so clients reach only one of them",
                format!("the metadata has {address} for each"),
                "give each broker its own address in its file, and restart it",
                "",
            ),
            Problem::PartitionsOffline { .. } => self.leaderless(),
            Problem::PartitionLeadersUnreachable { .. } => self.unreachable_leaders(),
            Problem::PartitionsUnderMinIsr { .. } => self.under_min_isr(),
            Problem::PartitionsUnderReplicated { .. } => self.under_replicated(),
            Problem::LogDirOffline { broker, path } => explanation(
                "a write or sync has failed, or the directory could not be opened",
                format!("broker {broker} reports a storage error for {path}; its log has the reason"),
                "repair the disk, and restart the broker. With a new disk, stop it and run on its machine",
                "barnabas broker replace server.properties",
            ),
            Problem::DiskAlmostFull { broker, path, usable_bytes, .. } => {
                self.full_disk(*broker, path, *usable_bytes)
            }
            Problem::ServiceFailed { broker, service, reason } => failed_service(*broker, service, reason),
            Problem::TieredStorageFailing { topics, reason, .. } if reason.contains("is damaged") => {
                explanation(reason, format!("topics: {}", list(topics)), DAMAGE_REMEDY, "")
            }
            Problem::TieredStorageFailing { topics, .. } => explanation(
                "the object store refuses or misses requests, so records stay on the local disks",
                format!("topics: {}", list(topics)),
                "repair the store, its address or its credentials. To see each topic",
                "barnabas tiered-storage status",
            ),
            Problem::TieredStorageLoading { topics, .. } => explanation(
                "the broker has just started, or cannot read __remote_log_metadata",
                format!("topics: {}", list(topics)),
                "if this lasts, give each partition of that topic a leader",
                "barnabas topics describe __remote_log_metadata",
            ),
        }
    }

    fn voters(&self) -> &[Voter] {
        match &self.quorum {
            Quorum::Active { voters, .. } => voters,
            _ => &[],
        }
    }

    fn voter_evidence(&self, ids: &[i32]) -> String {
        let describe = |voter: &Voter| match (voter.since_fetch_ms, voter.lag) {
            (Some(ms), Some(lag)) => {
                format!("voter {} fetched {} s ago, and lacks {lag} records", voter.id, ms / 1000)
            }
            _ => format!("voter {} has not fetched since the last election", voter.id),
        };
        let described = self.voters().iter().filter(|voter| ids.contains(&voter.id)).map(describe);
        described.collect::<Vec<_>>().join("; ")
    }

    fn no_controller(&self) -> Explanation {
        let evidence = match self.unreachable_brokers.as_slice() {
            [] => "no broker gets a response from an active controller".to_owned(),
            silent => format!(
                "no broker reaches an active controller; no response from {}",
                named("broker", silent)
            ),
        };
        explanation(
            "a majority of the controllers is down, or they cannot reach each other",
            evidence,
            "start the controllers, and read their logs. Only if the disks of most are lost, see",
            "barnabas recover-quorum --help",
        )
    }

    fn offline(&self, brokers: &[i32]) -> Explanation {
        let is_fetching = |voter: &&Voter| voter.since_fetch_ms.is_some_and(|ms| ms <= VOTER_DELAY_MS_MAX);
        let fetching = self.voters().iter().filter(is_fetching).map(|voter| voter.id);
        let running: Vec<i32> = fetching.filter(|id| brokers.contains(id)).collect();
        let mut evidence = "fenced or not registered".to_owned();
        if !running.is_empty() {
            evidence += &format!("; {} still fetched the metadata in the last 5 s", named("node", &running));
        }
        let cause = match running.len() == brokers.len() {
            true => {
                "it has only just stopped, or it runs and is still starting, stalled or refused by the controller"
            }
            false => "it has stopped or crashed, hangs, or cannot reach the active controller",
        };
        explanation(
            cause,
            evidence,
            "read its log, and start it. If it runs, its log says why it has not joined. With an empty disk, use \
             `barnabas broker replace`. Only if it is gone for good",
            format!("barnabas broker remove {}", list(brokers).replace(',', "")),
        )
    }

    fn unreachable(&self, brokers: &[i32]) -> Explanation {
        let addresses =
            self.addresses.iter().filter(|(id, _)| brokers.contains(id)).map(|(_, address)| address);
        let is_missed_by_peers = self.link_failures.iter().any(|failure| brokers.contains(&failure.to));
        let cause = if is_missed_by_peers || self.quorum == Quorum::NoController {
            "it is down, hangs or is cut off"
        } else {
            "it is not fenced, so it has just failed, is overloaded or at a connection limit, or this machine cannot \
             connect to its advertised address"
        };
        explanation(
            cause,
            format!("no response at {}", list(addresses)),
            "read its log. Check its process, its advertised.listeners, its certificate and the firewall",
            "",
        )
    }

    fn full_disk(&self, broker: i32, path: &str, usable_bytes: i64) -> Explanation {
        let found = self
            .log_directories
            .iter()
            .find(|directory| directory.broker == broker && directory.path == path);
        let Some(directory) = found else { return Explanation::default() };
        let used_bytes = directory.total_bytes.unwrap_or(0).saturating_sub(usable_bytes);
        let mut evidence = format!(
            "{} MiB are free, and the logs take {} MiB",
            usable_bytes >> 20,
            directory.log_bytes >> 20
        );
        if directory.log_bytes < used_bytes / 2 {
            return explanation(
                "other files take most of the space",
                evidence,
                "delete them, or enlarge the volume",
                "",
            );
        }
        let mut topic = "TOPIC";
        if let Some((name, bytes)) = &directory.largest_topic {
            evidence += &format!(", of which topic {name} has {} MiB", bytes >> 20);
            topic = name;
        }
        explanation(
            "the topics keep more than the disk holds",
            evidence,
            "enlarge the volume, and never delete segment files. If a topic's old records may go, limit its partitions",
            format!("barnabas topics alter {} --config retention.bytes=SIZE", shell_word(topic)),
        )
    }
}

fn failed_service(broker: i32, service: &str, reason: &str) -> Explanation {
    let evidence = format!("broker {broker} reports it");
    match service {
        "mirrors" => explanation(
            reason,
            evidence,
            "repair the source, or the mirror's address, credentials or permissions. To see all its problems",
            "barnabas mirror status",
        ),
        "backups"
            if reason.contains("damaged on all replicas") || reason.contains("its leader cannot read") =>
        {
            explanation(reason, evidence, DAMAGE_REMEDY, "")
        }
        "backups" => explanation(reason, evidence, "repair the backups' store or its credentials", ""),
        _ => explanation(reason, evidence, "read the broker's log, and correct the service's settings", ""),
    }
}

fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

/// `broker 2` or `brokers 2, 3`.
pub(crate) fn named(noun: &str, ids: &[i32]) -> String {
    format!("{noun}{} {}", if ids.len() == 1 { "" } else { "s" }, list(ids))
}

/// `broker 2 is` or `brokers 2, 3 are`.
pub(crate) fn are(noun: &str, ids: &[i32]) -> String {
    format!("{} {}", named(noun, ids), if ids.len() == 1 { "is" } else { "are" })
}
