//! The quorum of the controllers, as the active one describes it.

use std::collections::BTreeSet;

use client::messages::describe_quorum_response::PartitionData;
use client::{Error, ErrorCode};

/// A working voter fetches, and reaches the end of the log, twice a second.
pub const VOTER_DELAY_MS_MAX: i64 = 5000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Quorum {
    /// Nobody has asked, or the cluster has no quorum because it runs with ZooKeeper.
    #[default]
    Unknown,
    /// The request was refused, for this reason.
    Refused(String),
    NoController,
    Active {
        leader: i32,
        epoch: i32,
        voters: Vec<Voter>,
        /// The nodes that fetch the metadata log of a dynamic quorum and are no voters. Brokers are among them.
        observers: Vec<i32>,
    },
}

/// A voter as the active controller sees it. The times are `None` if that has not happened under this controller.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Voter {
    pub id: i32,
    /// How many records the voter is behind the leader, if the leader knows the end of its log.
    pub lag: Option<i64>,
    pub since_fetch_ms: Option<i64>,
    pub since_caught_up_ms: Option<i64>,
}

impl Quorum {
    /// From the outcome of DescribeQuorum.
    pub fn new(answer: Result<&PartitionData, &Error>) -> Quorum {
        match answer {
            Ok(log) if log.leader_id >= 0 => Quorum::Active {
                leader: log.leader_id,
                epoch: log.leader_epoch,
                voters: voters(log),
                observers: observers(log),
            },
            Err(Error::Unsupported(_)) => Quorum::Unknown,
            // The broker's own message is empty.
            Err(Error::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => {
                Quorum::Refused("this needs the permission Describe on the cluster".to_owned())
            }
            Err(error) if !error.is_retriable() => Quorum::Refused(error.to_string()),
            Ok(_) | Err(_) => Quorum::NoController,
        }
    }

    pub fn leader(&self) -> Option<i32> {
        match self {
            Quorum::Active { leader, .. } => Some(*leader),
            _ => None,
        }
    }

    pub fn voters(&self) -> &[Voter] {
        match self {
            Quorum::Active { voters, .. } => voters,
            _ => &[],
        }
    }
}

/// The voters of a static quorum have no directory ids.
pub fn is_dynamic(log: &PartitionData) -> bool {
    log.current_voters.iter().any(|voter| !voter.replica_directory_id.is_zero())
}

fn voters(log: &PartitionData) -> Vec<Voter> {
    // A leader that is leaving the voters is among the observers.
    let replicas = || log.current_voters.iter().chain(&log.observers);
    let of_leader = replicas().find(|replica| replica.replica_id == log.leader_id);
    let end = of_leader.map_or(0, |leader| leader.log_end_offset);
    let now_ms = response_time_ms(log);
    let since = |time_ms: i64| (time_ms >= 0).then(|| now_ms.saturating_sub(time_ms).max(0));
    let voters = log.current_voters.iter().map(|voter| Voter {
        id: voter.replica_id,
        lag: (voter.log_end_offset >= 0).then(|| end.saturating_sub(voter.log_end_offset).max(0)),
        since_fetch_ms: since(voter.last_fetch_timestamp),
        since_caught_up_ms: since(voter.last_caught_up_timestamp),
    });
    voters.collect()
}

fn observers(log: &PartitionData) -> Vec<i32> {
    // No observer can join a static quorum.
    if !is_dynamic(log) {
        return Vec::new();
    }
    let now_ms = response_time_ms(log);
    let mut ids = BTreeSet::new();
    for observer in &log.observers {
        // The leader lists an observer for minutes after its last fetch.
        if now_ms.saturating_sub(observer.last_fetch_timestamp) <= VOTER_DELAY_MS_MAX {
            ids.insert(observer.replica_id);
        }
    }
    // A voter with a new disk is an observer too. It is reported as a missing voter.
    for voter in &log.current_voters {
        ids.remove(&voter.replica_id);
    }
    ids.into_iter().collect()
}

/// The leader's own row has the time of the response. The clock of this machine may differ from the leader's.
fn response_time_ms(log: &PartitionData) -> i64 {
    let replicas = log.current_voters.iter().chain(&log.observers);
    replicas.map(|replica| replica.last_fetch_timestamp).max().unwrap_or(-1)
}

#[cfg(test)]
mod tests {
    use client::ApiKey;
    use client::messages::describe_quorum_response::ReplicaState;

    use super::*;

    #[test]
    fn voters_are_timed_by_the_clock_of_the_leader() {
        let replica = |replica_id, log_end_offset, time_ms| ReplicaState {
            replica_id,
            log_end_offset,
            last_fetch_timestamp: time_ms,
            last_caught_up_timestamp: time_ms,
            ..Default::default()
        };
        // Node 3 has a new disk: its old voter is silent, and its new directory is an observer.
        let log = PartitionData {
            leader_id: 1,
            current_voters: vec![replica(1, 90, 7000), replica(2, 80, 6600), replica(3, -1, -1)],
            observers: vec![replica(3, 90, 6900)],
            ..Default::default()
        };
        let found: Vec<_> = voters(&log).iter().map(|voter| (voter.lag, voter.since_fetch_ms)).collect();
        assert_eq!(found, [(Some(0), Some(0)), (Some(10), Some(400)), (None, None)]);
    }

    #[test]
    fn observers_are_the_running_nodes_outside_a_dynamic_quorum() {
        let replica = |replica_id, last_fetch_timestamp| ReplicaState {
            replica_id,
            last_fetch_timestamp,
            ..Default::default()
        };
        let mut log = PartitionData {
            current_voters: vec![replica(1, 9000), replica(2, -1)],
            observers: vec![replica(2, 8900), replica(3, 8900), replica(4, 3000)],
            ..Default::default()
        };
        assert!(observers(&log).is_empty());
        log.current_voters[0].replica_directory_id = client::Uuid([1; 16]);
        assert_eq!(observers(&log), [3]);
    }

    #[test]
    fn only_silence_means_that_there_is_no_controller() {
        let refusal = Error::Broker(ErrorCode::ClusterAuthorizationFailed, Some(String::new()));
        for (error, expected) in [
            (Error::TimedOut(String::new()), Quorum::NoController),
            (Error::Broker(ErrorCode::NotLeaderOrFollower, None), Quorum::NoController),
            (refusal, Quorum::Refused("this needs the permission Describe on the cluster".into())),
            (Error::Unsupported(ApiKey::DescribeQuorum), Quorum::Unknown),
        ] {
            assert_eq!(Quorum::new(Err(&error)), expected);
        }
    }
}
