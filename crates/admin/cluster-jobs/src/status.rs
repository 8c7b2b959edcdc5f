//! What the balancer is doing: its jobs, its running moves, the bytes and the time left, and the state of each broker.

use std::collections::{BTreeMap, BTreeSet};

use balancer::state::{Intent, Key};
use serde::Serialize;
use utoipa::ToSchema;

use crate::snapshot::Partition;
use crate::{Job, Load, Snapshot};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = BalancerStatus)]
pub struct Status {
    /// `off`, `scaling` or `continuous`. Null if the cluster has no balancer.
    pub mode: Option<String>,
    pub jobs: Vec<Job>,
    /// Null while the balancer has no moves.
    pub progress: Option<Progress>,
    /// Why the balancer starts no move although it has work.
    pub waiting: Option<String>,
    /// All running reassignments, also those that someone else has started.
    pub moves: Vec<RunningMove>,
    pub brokers: Vec<BrokerStatus>,
    pub pinned_topics: Vec<String>,
}

/// Counts all jobs together, since the balancer was last idle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = BalancerProgress)]
pub struct Progress {
    pub moves_done: u64,
    pub moves_left: u64,
    pub bytes_done: u64,
    pub bytes_left: u64,
    /// The throttle of each broker that receives replicas.
    pub bytes_per_second: Option<u64>,
    /// `barnabas.balancer.bytes.per.second`. The throttle is lower while brokers are slow or replicas lag.
    pub bytes_per_second_max: Option<u64>,
    /// An estimate from the throttle. Null while nothing is being copied.
    pub seconds_left: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct RunningMove {
    pub topic: String,
    pub partition: i32,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    pub bytes_left: u64,
    /// Null if the move is not the balancer's.
    pub reason: Option<&'static str>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = BalancerBroker)]
pub struct BrokerStatus {
    pub id: i32,
    /// Null if the broker is not registered.
    pub address: Option<String>,
    pub rack: Option<String>,
    /// Whether it is registered and not fenced. Without a controller, a dead broker stays so.
    pub is_online: bool,
    /// Whether it has answered. If not, the bytes of its load are unknown.
    pub has_responded: bool,
    /// Whether most other brokers cannot reach it.
    pub is_unreachable: bool,
    /// Whether the node votes in the quorum. Null if no controller tells.
    pub is_controller: Option<bool>,
    pub state: BrokerState,
    pub load: Load,
    /// The replicas that are not in sync.
    pub lagging_replicas: usize,
    /// How full its fullest disk is.
    pub disk_percent: Option<u8>,
    /// The paths of its log directories that have failed.
    pub failed_directories: Vec<String>,
    /// The paths of its log directories that get no new replicas.
    pub cordoned_directories: Vec<String>,
}

/// What an operator wants of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = BrokerIntent)]
pub enum BrokerState {
    Active,
    Joining,
    Draining,
    /// It is empty, and is unregistered when it stops.
    Removed,
    Maintenance,
    MaintenanceUntilRestart,
}

impl From<Option<Intent<'_>>> for BrokerState {
    fn from(intent: Option<Intent<'_>>) -> BrokerState {
        match intent {
            None => BrokerState::Active,
            Some(Intent::Joining) => BrokerState::Joining,
            Some(Intent::Draining) => BrokerState::Draining,
            Some(Intent::Removed(_)) => BrokerState::Removed,
            Some(Intent::Maintenance) => BrokerState::Maintenance,
            Some(Intent::Restart(_)) => BrokerState::MaintenanceUntilRestart,
        }
    }
}

impl Progress {
    /// `receivers` is the number of brokers that are copying.
    pub(crate) fn with_rate(self, bytes_per_second: Option<u64>, receivers: usize) -> Progress {
        let total = bytes_per_second.unwrap_or(0).saturating_mul(receivers as u64);
        let seconds_left = (total > 0).then(|| self.bytes_left.div_ceil(total));
        Progress { bytes_per_second, seconds_left, ..self }
    }
}

impl Snapshot {
    pub fn status(&self) -> Status {
        let state = self.state();
        let own = BTreeMap::from_iter(state.moves().map(|(id, own)| ((id.topic_id, id.partition), own)));
        let mut moves = Vec::new();
        let mut running = Vec::new();
        for partition in self.partitions.iter().filter(|one| one.is_reassigning()) {
            let topic = &self.topics[partition.topic];
            let to = partition.target();
            let own = own.get(&(topic.id, partition.index)).filter(|own| own.to == to);
            running.extend(own.map(|_| partition));
            moves.push(RunningMove {
                topic: topic.name.to_string(),
                partition: partition.index,
                from: partition.origin(),
                to,
                bytes_left: partition.missing_bytes(),
                reason: own.map(|own| own.reason.name()),
            });
        }
        let waiting = state.waiting().map(str::to_owned);
        Status {
            mode: state.mode_name().map(str::to_owned),
            jobs: self.jobs(),
            progress: state.has(Key::Progress).then(|| self.progress(&running)),
            waiting: waiting.or_else(|| self.stuck_voter()).or_else(|| self.absent_broker()),
            moves,
            brokers: self.broker_statuses(),
            pinned_topics: self.pinned_topics(),
        }
    }

    /// The controller has no work for a broker that is to be added until that runs, so it gives no reason.
    fn absent_broker(&self) -> Option<String> {
        let is_online = |id: &i32| self.brokers.get(id).is_some_and(|broker| broker.is_online);
        let (id, _) =
            self.state().intents().find(|(id, intent)| *intent == Intent::Joining && !is_online(id))?;
        Some(format!(
            "broker {id} does not run yet. Start it, or run `barnabas broker add --cancel --id {id}`"
        ))
    }

    fn progress(&self, running: &[&Partition]) -> Progress {
        let state = self.state();
        let counted = state.progress();
        let mut receivers: BTreeSet<i32> = running.iter().flat_map(|one| &one.adding).copied().collect();
        let mut missing = running.iter().map(|one| one.missing_bytes()).fold(0, u64::saturating_add);
        for partition in &self.partitions {
            for (broker, copied) in &partition.future_sizes {
                receivers.insert(*broker);
                missing = missing.saturating_add(partition.bytes().saturating_sub(*copied));
            }
        }
        let running = (running.len() + state.directory_moves().count()) as u64;
        let progress = Progress {
            moves_done: counted.started_moves.saturating_sub(running),
            moves_left: counted.queued_moves.saturating_add(running),
            bytes_done: counted.started_bytes.saturating_sub(missing),
            bytes_left: counted.queued_bytes.saturating_add(missing),
            bytes_per_second_max: state.rate_max(),
            ..Progress::default()
        };
        progress.with_rate(state.rate(), receivers.len())
    }

    fn broker_statuses(&self) -> Vec<BrokerStatus> {
        let mut statuses = BTreeMap::new();
        for (id, broker) in &self.brokers {
            let disks = broker.directories.iter().map(|one| &one.disk).filter(|disk| disk.capacity_bytes > 0);
            let used = |disk: &balancer::Directory| {
                let used_bytes = disk.capacity_bytes.saturating_sub(disk.free_bytes);
                (u128::from(used_bytes) * 100 / u128::from(disk.capacity_bytes)) as u8
            };
            let cordoned = broker.directories.iter().filter(|directory| directory.disk.is_cordoned);
            let status = BrokerStatus {
                id: *id,
                address: broker.address.clone(),
                rack: broker.rack.clone(),
                is_online: broker.is_online,
                has_responded: broker.has_responded,
                is_unreachable: self.state().has(Key::Unreachable(*id)),
                is_controller: self.quorum.leader().is_some().then(|| self.is_voter(*id)),
                state: self.state().intent(*id).into(),
                load: Load::default(),
                lagging_replicas: 0,
                disk_percent: disks.map(used).max(),
                failed_directories: broker.failed_directories.clone(),
                cordoned_directories: cordoned.map(|directory| directory.path.clone()).collect(),
            };
            statuses.insert(*id, status);
        }
        for partition in &self.partitions {
            for id in &partition.replicas {
                let Some(status) = statuses.get_mut(id) else { continue };
                status.load.replicas += 1;
                status.load.leaders += usize::from(partition.leader == Some(*id));
                status.load.bytes = status.load.bytes.saturating_add(partition.bytes_on(*id).unwrap_or(0));
                status.lagging_replicas += usize::from(!partition.in_sync.contains(id));
            }
        }
        statuses.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::cluster;

    #[test]
    fn the_progress_counts_what_the_balancers_own_moves_still_lack() {
        let state = "progress=2,2000,3,3000;rate=100;bytes.per.second=400;move.AQEBAQEBAQEBAQEBAQEBAQ.0=drain 1000 1,3";
        let mut snapshot = cluster(3, "a:132,132", state);
        for partition in &mut snapshot.partitions {
            partition.in_sync = vec![1, 2];
            partition.adding = vec![3];
            partition.removing = vec![2];
            partition.sizes = vec![(1, 1000), (3, 400)];
        }
        let status = snapshot.status();
        assert_eq!(Vec::from_iter(status.moves.iter().map(|one| one.reason)), [Some("drain"), None]);
        let expected = Progress {
            moves_done: 1,
            moves_left: 4,
            bytes_done: 1400,
            bytes_left: 3600,
            bytes_per_second: Some(100),
            bytes_per_second_max: Some(400),
            seconds_left: Some(36),
        };
        assert_eq!(status.progress, Some(expected));
    }

    #[test]
    fn an_added_broker_that_does_not_run_is_awaited() {
        assert!(cluster(3, "a:12", "broker.8=joining").status().waiting.unwrap().contains("--cancel --id 8"));
        assert_eq!(cluster(3, "a:12", "broker.3=joining").status().waiting, None);
    }
}
