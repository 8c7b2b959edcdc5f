//! What holds for the plans of random clusters. `BALANCER_SEEDS` sets the number of clusters.

use std::collections::BTreeSet;

use balancer::{Broker, Cluster, Goals, Mobility, Partition, Role, plan};
use platform::Random;

use crate::clusters::*;

fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("BALANCER_SEEDS").map_or(1000, |count| count.parse().unwrap())
}

/// Without `is_mixed`, all brokers are alike and every partition may move.
fn random_cluster(random: &mut Random, is_mixed: bool) -> Cluster {
    let count = 1 + random.below(8);
    let rack_count = if is_mixed { random.below(4) } else { 0 };
    let mut cluster = Cluster::default();
    for id in 1..=count as i32 {
        let mut broker = Broker { id, ..Default::default() };
        broker.rack = (rack_count > 0).then(|| random.below(rack_count).to_string());
        if is_mixed && random.one_in(3) {
            broker.role = [Role::Keeps, Role::Drains, Role::Gone][random.below(3) as usize];
        }
        if is_mixed && random.one_in(3) {
            broker.directories = vec![disk(400, random.below(200))];
        }
        cluster.brokers.push(broker);
    }
    let used = 1 + random.below(count);
    for topic in 0..random.below(8) as usize {
        let factor = 1 + random.below(used.min(4)) as usize;
        let replication_factor =
            if is_mixed && random.one_in(5) { 1 + random.below(4) as usize } else { factor };
        for _ in 0..=random.below(12) {
            let mut partition = Partition { topic, replication_factor, ..Default::default() };
            partition.bytes = random.below(100) << (22 + topic % 5);
            while partition.replicas.len() < factor {
                let id = 1 + random.below(used) as i32;
                partition.replicas.retain(|other| *other != id);
                partition.replicas.push(id);
            }
            if is_mixed && random.one_in(6) {
                partition.mobility = if random.one_in(2) { Mobility::Pinned } else { Mobility::Fixed };
            }
            cluster.partitions.push(partition);
        }
    }
    cluster
}

#[test]
fn like_brokers_end_within_one_of_even() {
    for seed in seeds() {
        let before = random_cluster(&mut Random::new(seed), false);
        let after = after(&before, &plan(&before, Goals::BALANCE));
        assert!(spread(&replicas(&after)) <= 1, "seed {seed}");
        assert!((0..8).all(|topic| spread(&topic_replicas(&after, topic)) <= 1), "seed {seed}");
        // A partition with one replica cannot change its leader.
        if before.partitions.iter().all(|one| one.replicas.len() > 2) {
            assert!(spread(&leaders(&after)) <= 1, "seed {seed}");
        }
    }
}

#[test]
fn a_second_plan_moves_nothing() {
    for seed in seeds() {
        let random = &mut Random::new(seed);
        let before = random_cluster(random, seed % 4 != 0);
        let goals = Goals { even_replicas: !random.one_in(4), ..Goals::BALANCE };
        let first = plan(&before, goals);
        assert_eq!(first, plan(&before, goals), "seed {seed}");
        let second = plan(&after(&before, &first), goals);
        assert_eq!(second.moves, [], "seed {seed}");
        assert_eq!(second.obstacles, first.obstacles, "seed {seed}");
    }
}

#[test]
fn no_move_harms_a_partition_or_a_broker() {
    for seed in seeds() {
        let before = random_cluster(&mut Random::new(seed), true);
        let plan = plan(&before, Goals::BALANCE);
        let after = after(&before, &plan);
        let role = |id: &i32| before.brokers[*id as usize - 1].role;
        for (old, new) in before.partitions.iter().zip(&after.partitions) {
            let context = format!("seed {seed}: {old:?} becomes {:?}", new.replicas);
            let keeps_factor = old.replicas.len() == old.replication_factor;
            assert_eq!(BTreeSet::from_iter(&new.replicas).len(), new.replicas.len(), "{context}");
            assert!(new.replicas.len() >= old.replicas.len().min(old.replication_factor), "{context}");
            if old.replicas.len() <= old.replication_factor {
                assert!(racks(&after, &new.replicas) >= racks(&before, &old.replicas), "{context}");
            }
            let mut added = new.replicas.iter().filter(|id| !old.replicas.contains(id));
            assert!(added.all(|id| role(id) == Role::Balances), "{context}");
            let is_drained = old.replicas.iter().any(|id| role(id) == Role::Drains);
            match old.mobility {
                Mobility::Fixed => assert_eq!(old, new, "{context}"),
                Mobility::Pinned if keeps_factor && !is_drained => assert_eq!(old, new, "{context}"),
                _ if plan.obstacles.is_empty() => {
                    assert_eq!(new.replicas.len(), old.replication_factor, "{context}");
                    assert!(new.replicas.iter().all(|id| role(id) != Role::Drains), "{context}");
                }
                _ => {}
            }
        }
        for (old, new) in before.brokers.iter().zip(&after.brokers) {
            for (old, new) in old.directories.iter().zip(&new.directories) {
                assert!(new.free_bytes >= old.free_bytes.min(old.capacity_bytes / 20), "seed {seed}");
            }
        }
    }
}

#[test]
fn new_brokers_are_filled_with_few_more_bytes_than_their_share() {
    for seed in seeds().take(50) {
        let random = &mut Random::new(seed);
        let topics = Vec::from_iter((0..20).map(|_| 1 + random.below(30) as usize));
        let brokers = 4 + random.below(3);
        let mut before = cluster(brokers as i32, 3, &topics, 3);
        for partition in &mut before.partitions {
            partition.bytes = (50 + random.below(100)) << (20 + partition.topic % 4);
        }
        let plan = plan(&before, Goals::BALANCE);
        let share = bytes(&before).iter().sum::<u64>() / brokers;
        assert!(plan.bytes() <= share * (brokers - 3) * 11 / 10, "seed {seed}");
        assert!(spread(&bytes(&after(&before, &plan))) <= share / 5, "seed {seed}");
    }
}
