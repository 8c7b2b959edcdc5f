//! What can be wrong with a cluster, as data for programs and as a sentence for people.

use std::fmt;

use serde::Serialize;
use utoipa::ToSchema;

use crate::explain::are;

/// A disk that is used to this percentage is a critical problem.
const DISK_CRITICAL_PERCENT: i64 = 95;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Clients fail, or are about to.
    Critical,
    /// Clients are served, but the next fault may change that.
    Warning,
    /// Advice. No problem has this severity.
    Info,
}

/// Each problem makes a cluster unhealthy. Lists of topics have at most five examples.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Problem {
    ClusterUnreachable { reason: String },
    NoController,
    ControllersUnchecked { reason: String },
    VotersMissing { voters: Vec<i32> },
    VotersBehind { voters: Vec<i32> },
    ControllersWithoutVote { controllers: Vec<i32> },
    BrokersOffline { brokers: Vec<i32> },
    BrokersUnreachable { brokers: Vec<i32> },
    BrokersWithoutController { brokers: Vec<i32> },
    BrokerUnreachableByPeers { broker: i32, peers: Vec<i32>, reason: String },
    AddressShared { brokers: Vec<i32>, address: String },
    PartitionsOffline { count: usize, topics: Vec<String> },
    PartitionLeadersUnreachable { count: usize, topics: Vec<String> },
    PartitionsUnderMinIsr { count: usize, topics: Vec<String> },
    PartitionsUnderReplicated { count: usize, topics: Vec<String> },
    LogDirOffline { broker: i32, path: String },
    DiskAlmostFull { broker: i32, path: String, used_percent: i64, usable_bytes: i64 },
    ServiceFailed { broker: i32, service: String, reason: String },
    TieredStorageFailing { count: usize, topics: Vec<String>, reason: String },
    TieredStorageLoading { count: usize, topics: Vec<String> },
}

impl Problem {
    pub fn severity(&self) -> Severity {
        match self {
            Problem::ClusterUnreachable { .. }
            | Problem::NoController
            | Problem::AddressShared { .. }
            | Problem::BrokerUnreachableByPeers { .. }
            | Problem::PartitionsOffline { .. }
            | Problem::PartitionLeadersUnreachable { .. }
            | Problem::PartitionsUnderMinIsr { .. }
            | Problem::LogDirOffline { .. }
            | Problem::DiskAlmostFull { used_percent: DISK_CRITICAL_PERCENT.., .. } => Severity::Critical,
            Problem::ControllersUnchecked { .. }
            | Problem::VotersMissing { .. }
            | Problem::VotersBehind { .. }
            | Problem::ControllersWithoutVote { .. }
            | Problem::BrokersOffline { .. }
            | Problem::BrokersUnreachable { .. }
            | Problem::BrokersWithoutController { .. }
            | Problem::PartitionsUnderReplicated { .. }
            | Problem::ServiceFailed { .. }
            | Problem::TieredStorageFailing { .. }
            | Problem::TieredStorageLoading { .. }
            | Problem::DiskAlmostFull { .. } => Severity::Warning,
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Problem::ClusterUnreachable { reason } => write!(f, "the cluster does not respond: {reason}"),
            Problem::NoController => {
                write!(f, "there is no active controller: nothing can be created or changed")
            }
            Problem::ControllersUnchecked { reason } => {
                write!(f, "the controllers cannot be checked: {reason}")
            }
            Problem::VotersMissing { voters } => {
                write!(f, "{} missing from the quorum", are("voter", voters))
            }
            Problem::VotersBehind { voters } => {
                write!(f, "{} far behind the active controller", are("voter", voters))
            }
            Problem::ControllersWithoutVote { controllers } => write!(
                f,
                "{} running without a vote, and the quorum cannot lose a voter: use metadata-quorum add-controller",
                are("controller", controllers)
            ),
            Problem::BrokersOffline { brokers } => write!(f, "{} offline", are("broker", brokers)),
            Problem::BrokersUnreachable { brokers } => write!(f, "{} not responding", are("broker", brokers)),
            Problem::BrokersWithoutController { brokers } => {
                write!(f, "{} cut off from the active controller", are("broker", brokers))
            }
            Problem::BrokerUnreachableByPeers { broker, peers, reason } => {
                write!(f, "{} unable to replicate from broker {broker} at {reason}", are("broker", peers))
            }
            Problem::AddressShared { brokers, address } => write!(
                f,
                "{} all advertised as {address}: correct advertised.listeners",
                are("broker", brokers)
            ),
            Problem::PartitionLeadersUnreachable { count, .. } => {
                write!(f, "{} a leader that does not respond", partitions_have(*count))
            }
            Problem::PartitionsOffline { count, .. } => write!(f, "{} no leader", partitions_have(*count)),
            Problem::PartitionsUnderMinIsr { count, .. } => {
                write!(f, "{} too few replicas in sync for acks=all", partitions_have(*count))
            }
            Problem::PartitionsUnderReplicated { count, .. } => {
                write!(f, "{} replicas that are not in sync", partitions_have(*count))
            }
            // The service runs, but its work fails.
            Problem::ServiceFailed { broker, service, reason } if service == "backups" => {
                write!(f, "backups fail on broker {broker}: {reason}")
            }
            Problem::ServiceFailed { broker, service, reason } if service == "mirrors" => {
                write!(f, "a mirror fails on broker {broker}: {reason}")
            }
            Problem::ServiceFailed { broker, service, reason } => {
                write!(f, "the service {service} of broker {broker} has failed, and is restarted: {reason}")
            }
            Problem::TieredStorageFailing { count, reason, .. } => {
                write!(f, "tiered storage fails for {}: {reason}", replicas(*count))
            }
            Problem::TieredStorageLoading { count, .. } => write!(
                f,
                "the list of remote segments is not loaded for {}: check __remote_log_metadata if this lasts",
                replicas(*count)
            ),
            Problem::LogDirOffline { broker, path } => {
                write!(f, "broker {broker} has a failed log directory: {path}")
            }
            Problem::DiskAlmostFull { broker, path, used_percent, .. } => {
                write!(f, "a disk of broker {broker} is {used_percent}% full: {path}")
            }
        }
    }
}

fn replicas(count: usize) -> String {
    if count == 1 { "1 replica".to_owned() } else { format!("{count} replicas") }
}

fn partitions_have(count: usize) -> String {
    if count == 1 { "1 partition has".to_owned() } else { format!("{count} partitions have") }
}
