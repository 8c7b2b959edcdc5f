//! Turns a snapshot into the planner's input, as the controller does with its image. A dry run therefore includes the
//! jobs that are running already.

use std::collections::BTreeMap;

use balancer::state::{Key, Mode, State, Trigger};
use balancer::{Broker, Cluster, Goals, Mobility, Partition, Reason};

use crate::{Error, Job, Snapshot};

impl Snapshot {
    pub(crate) fn planner_input(&self, job: &Job) -> Result<(Cluster, Goals), Error> {
        let mut values = self.state.clone();
        for change in self.changes(job)? {
            change.apply(&mut values);
        }
        let state = State::new(&values);
        let mut cluster =
            Cluster { brokers: self.planner_brokers(state), partitions: self.planner_partitions(state) };
        if let Job::Add { broker: id, rack } = job {
            let at = cluster.brokers.binary_search_by_key(id, |broker| broker.id).unwrap_or_else(|at| {
                cluster.brokers.insert(at, Broker { id: *id, rack: rack.clone(), ..Broker::default() });
                at
            });
            cluster.brokers[at].role = balancer::Role::Balances;
        }
        let is_requested = matches!(job, Job::Add { .. }) || state.has_balance_job(Trigger::Requested);
        let goals = Goals {
            even_replicas: is_requested || state.has(Key::Balance),
            even_leaders: is_requested
                || state.mode_name().and_then(Mode::parse).is_some_and(|mode| mode != Mode::Off),
            disk_percent_max: state.disk_percent_max().unwrap_or(Goals::DISK_PERCENT_DEFAULT),
            may_lose_racks: false,
        };
        Ok((cluster, goals))
    }

    fn planner_brokers(&self, state: State<'_>) -> Vec<Broker> {
        let mut missing: BTreeMap<i32, u64> = BTreeMap::new();
        for partition in &self.partitions {
            for id in &partition.adding {
                let bytes = missing.entry(*id).or_default();
                *bytes = bytes.saturating_add(partition.bytes() - partition.bytes_on(*id).unwrap_or(0));
            }
        }
        let mut brokers = Vec::new();
        for (id, broker) in &self.brokers {
            let mut directories = Vec::from_iter(broker.directories.iter().map(|one| one.disk.clone()));
            // A replica that is being copied will need its whole size.
            if let Some(roomiest) = directories.iter_mut().max_by_key(|one| one.free_bytes) {
                roomiest.free_bytes =
                    roomiest.free_bytes.saturating_sub(missing.get(id).copied().unwrap_or(0));
            }
            let is_cordoned = !directories.is_empty() && directories.iter().all(|one| one.is_cordoned);
            let role = state.role(*id, broker.is_online && !is_cordoned);
            brokers.push(Broker { id: *id, rack: broker.rack.clone(), role, directories });
        }
        brokers
    }

    fn planner_partitions(&self, state: State<'_>) -> Vec<Partition> {
        let mut partitions = Vec::with_capacity(self.partitions.len());
        for of_topic in self.partitions.chunk_by(|one, other| one.topic == other.topic) {
            let id = self.topics[of_topic[0].topic].id;
            let mobility = state.mobility(id);
            // The planner tries to place each replica, and a user may ask for billions.
            let factor = state.replication_factor(id).filter(|factor| *factor <= self.brokers.len());
            for one in of_topic {
                let replicas = one.target();
                let is_fixed = one.is_reassigning() || one.leader.is_none() || !one.future_sizes.is_empty();
                partitions.push(Partition {
                    topic: one.topic,
                    bytes: one.bytes(),
                    replication_factor: factor.unwrap_or(replicas.len()),
                    replicas,
                    mobility: if is_fixed { Mobility::Fixed } else { mobility },
                });
            }
        }
        partitions
    }

    /// Sizes change all the time, so only the counts and the racks tell whether a job to balance has been finished.
    pub(crate) fn has_even_replicas(&self) -> bool {
        self.planner_input(&Job::Balance).is_ok_and(|(cluster, goals)| {
            let moves = balancer::plan(&cluster, goals).moves;
            !moves.iter().any(|one| matches!(one.reason, Reason::Racks | Reason::EvenReplicas))
        })
    }
}
