//! Builds clusters, applies plans to them, and measures the result.

use std::collections::BTreeSet;

use balancer::{Broker, Cluster, Directory, Partition, Plan};

pub const GIB: u64 = 1 << 30;

/// Brokers 1 to `brokers`. The topics have these numbers of partitions, of 1 GiB, in turn on the first `used` brokers.
pub fn cluster(brokers: i32, used: i32, topics: &[usize], replication_factor: usize) -> Cluster {
    let mut partitions = Vec::new();
    for (topic, count) in topics.iter().enumerate() {
        for _ in 0..*count {
            let first = partitions.len() as i32;
            let replicas = (0..replication_factor as i32).map(|next| (first + next) % used + 1).collect();
            partitions.push(Partition {
                topic,
                replicas,
                bytes: GIB,
                replication_factor,
                ..Default::default()
            });
        }
    }
    Cluster { brokers: (1..=brokers).map(|id| Broker { id, ..Default::default() }).collect(), partitions }
}

pub fn disk(capacity_gib: u64, free_gib: u64) -> Directory {
    Directory { capacity_bytes: capacity_gib * GIB, free_bytes: free_gib * GIB, ..Default::default() }
}

/// The cluster after the moves between brokers. Each broker has at most one directory.
pub fn after(cluster: &Cluster, plan: &Plan) -> Cluster {
    let mut after = cluster.clone();
    for one in &plan.moves {
        after.partitions[one.partition].replicas.clone_from(&one.to);
    }
    for (at, (old, new)) in bytes(cluster).into_iter().zip(bytes(&after)).enumerate() {
        if let Some(directory) = after.brokers[at].directories.first_mut() {
            directory.free_bytes = (directory.free_bytes + old).checked_sub(new).expect("the disk overflows");
        }
    }
    after
}

fn per_broker(cluster: &Cluster, amount: impl Fn(&Partition, i32) -> u64) -> Vec<u64> {
    cluster
        .brokers
        .iter()
        .map(|broker| cluster.partitions.iter().map(|one| amount(one, broker.id)).sum())
        .collect()
}

pub fn replicas(cluster: &Cluster) -> Vec<u64> {
    per_broker(cluster, |one, id| one.replicas.contains(&id).into())
}

pub fn topic_replicas(cluster: &Cluster, topic: usize) -> Vec<u64> {
    per_broker(cluster, |one, id| (one.topic == topic && one.replicas.contains(&id)).into())
}

pub fn leaders(cluster: &Cluster) -> Vec<u64> {
    per_broker(cluster, |one, id| (one.replicas[0] == id).into())
}

pub fn bytes(cluster: &Cluster) -> Vec<u64> {
    per_broker(cluster, |one, id| one.bytes * u64::from(one.replicas.contains(&id)))
}

pub fn spread(amounts: &[u64]) -> u64 {
    amounts.iter().max().unwrap() - amounts.iter().min().unwrap()
}

pub fn racks(cluster: &Cluster, replicas: &[i32]) -> usize {
    let hosts = cluster.brokers.iter().filter(|broker| replicas.contains(&broker.id));
    BTreeSet::from_iter(hosts.map(|broker| broker.rack.clone().unwrap_or(format!("own {}", broker.id)))).len()
}
