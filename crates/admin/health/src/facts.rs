//! What the rules need to know of a cluster.

use std::collections::BTreeMap;

use client::Str;
use cluster_view::disks::{Disks, LogDir};
use cluster_view::layout::Layout;

use crate::{
    Checks, EligibleLeaders, Finding, LinkFailure, NodeReports, Quorum, ServiceFailure, TieredTopics, growth,
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    pub quorum: Quorum,
    /// The controllers that run without a vote although the quorum cannot lose a voter.
    pub controllers_without_vote: Vec<i32>,
    /// The brokers that are fenced, or that have replicas and are not registered.
    pub offline_brokers: Vec<i32>,
    /// The brokers that are not fenced, but did not answer in time.
    pub unreachable_brokers: Vec<i32>,
    /// The brokers that respond but do not reach the active controller, while others do.
    pub brokers_without_controller: Vec<i32>,
    pub link_failures: Vec<LinkFailure>,
    /// The `host:port` at which clients are to reach each broker that is not fenced.
    pub addresses: Vec<(i32, String)>,
    pub log_directories: Vec<LogDirectory>,
    pub service_failures: Vec<ServiceFailure>,
    pub tiered_topics: TieredTopics,
    /// Those of one topic are adjacent. Partitions with a leader that answers and all replicas in sync may be left out.
    pub partitions: Vec<Partition>,
    /// For some or all of the partitions without a leader, by topic and index.
    pub eligible_leaders: BTreeMap<(Str, i32), EligibleLeaders>,
    pub reports: NodeReports,
    /// What the cluster has kept from the time when it was smaller.
    pub growth: Vec<Finding>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogDirectory {
    pub broker: i32,
    pub path: String,
    pub is_online: bool,
    pub total_bytes: Option<i64>,
    pub usable_bytes: Option<i64>,
    /// The size of the partitions in the directory.
    pub log_bytes: i64,
    /// The topic with the most bytes in the directory, of those that the user may describe.
    pub largest_topic: Option<(Str, i64)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    pub topic: Str,
    pub index: i32,
    pub leader: Option<i32>,
    /// The number of replicas, without those that a reassignment is still adding.
    pub replicas: usize,
    pub in_sync: Vec<i32>,
    /// The brokers of all other replicas.
    pub out_of_sync: Vec<i32>,
    /// `min.insync.replicas`, if the user may read it.
    pub in_sync_min: Option<usize>,
}

impl LogDirectory {
    fn new(broker: i32, log_dir: &LogDir) -> LogDirectory {
        LogDirectory {
            broker,
            path: log_dir.path.clone(),
            is_online: log_dir.online,
            total_bytes: log_dir.disk_total,
            usable_bytes: log_dir.disk_usable,
            log_bytes: log_dir.size,
            largest_topic: log_dir.largest_topic.clone(),
        }
    }
}

impl Facts {
    pub fn new(layout: &Layout, checks: &Checks, disks: &Disks) -> Facts {
        let mut facts = Facts {
            quorum: checks.quorum.clone(),
            controllers_without_vote: checks.controllers_without_vote.clone(),
            offline_brokers: layout.offline_brokers(),
            brokers_without_controller: checks.brokers_without_controller.clone(),
            tiered_topics: disks.tiered.clone(),
            eligible_leaders: checks.eligible_leaders.clone(),
            growth: growth::findings(layout, &checks.minimums),
            ..Facts::default()
        };
        for broker in layout.brokers.all.iter().filter(|broker| broker.is_online) {
            facts.addresses.push((broker.id, format!("{}:{}", broker.host, broker.port)));
            if layout.unreachable.contains(&broker.id) || disks.unreachable.contains(&broker.id) {
                facts.unreachable_brokers.push(broker.id);
            }
        }
        for (broker, response) in &checks.failures {
            facts.service_failures.extend(ServiceFailure::in_response(*broker, response));
            facts.link_failures.extend(LinkFailure::in_response(*broker, response));
            facts.reports.add(*broker, response);
        }
        for (broker, log_dirs) in &disks.of_brokers {
            facts.log_directories.extend(log_dirs.iter().map(|log_dir| LogDirectory::new(*broker, log_dir)));
        }
        facts.add_partitions(layout, checks);
        facts
    }

    fn add_partitions(&mut self, layout: &Layout, checks: &Checks) {
        for topic in &layout.topics {
            let affected = topic.partitions().filter(|partition| {
                partition.is_degraded()
                    || partition.leader.is_some_and(|id| self.unreachable_brokers.contains(&id))
            });
            self.partitions.extend(affected.map(|partition| Partition {
                topic: topic.name.clone(),
                index: partition.index,
                leader: partition.leader,
                replicas: topic.settled_replicas(&partition, &checks.moves),
                in_sync: partition.in_sync_brokers(),
                out_of_sync: partition.brokers(|replica| !replica.is_in_sync),
                in_sync_min: checks.in_sync_min.get(&topic.name).copied(),
            }));
        }
    }

    /// Leaves out that the brokers in maintenance are down or behind, but not the harm that this does to clients.
    pub fn excuse(&mut self, in_maintenance: &[i32]) {
        let is_excused = |id: &i32| in_maintenance.contains(id);
        let leads = |id: i32| self.partitions.iter().any(|partition| partition.leader == Some(id));
        // A leader that does not respond is a fault, also during its maintenance.
        self.unreachable_brokers.retain(|id| !is_excused(id) || leads(*id));
        self.partitions.retain(|partition| {
            let excused = partition.out_of_sync.iter().filter(|id| is_excused(id)).count();
            partition.leader.is_none_or(|id| self.unreachable_brokers.contains(&id))
                || partition.in_sync_min.is_some_and(|min| partition.in_sync.len() < min)
                || partition.in_sync.len() + excused < partition.replicas
        });
        // A broker whose absence leaves a partition without a leader is no longer a matter of planning.
        let is_awaited = |id: &i32| {
            let mut leaderless = self.partitions.iter().filter(|partition| partition.leader.is_none());
            leaderless.any(|partition| partition.in_sync.contains(id) || partition.out_of_sync.contains(id))
        };
        let planned: Vec<i32> =
            self.offline_brokers.extract_if(.., |id| is_excused(id) && !is_awaited(id)).collect();
        self.link_failures.retain(|failure| !planned.contains(&failure.to));
        if let Quorum::Active { voters, .. } = &mut self.quorum {
            voters.retain(|voter| !is_excused(&voter.id));
        }
    }
}
