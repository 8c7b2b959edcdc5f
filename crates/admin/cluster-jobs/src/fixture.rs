//! Snapshots for tests, from a short notation.

use client::Uuid;
use cluster_view::topics::Topic;

use crate::Snapshot;
use crate::snapshot::{Broker, Directory, Partition};

pub const PARTITION_BYTES: u64 = 1000;

/// A healthy cluster with brokers from 1 on. `topics` is like `a:12,21 b:3`, with a digit for each replica, and `state`
/// is like `balance=requested;rate=5`. Each byte of the first topic's id is 1, of the second 2.
pub fn cluster(brokers: i32, topics: &str, state: &str) -> Snapshot {
    let mut snapshot = Snapshot::default();
    for id in 1..=brokers {
        let disk = balancer::Directory { capacity_bytes: 1 << 30, free_bytes: 1 << 29, ..Default::default() };
        let directories = vec![Directory { path: "/data".to_owned(), disk }];
        snapshot
            .brokers
            .insert(id, Broker { is_online: true, has_responded: true, directories, ..Broker::default() });
    }
    for (topic, text) in topics.split(' ').enumerate() {
        let (name, partitions) = text.split_once(':').unwrap();
        snapshot.topics.push(Topic::example(name, &[]));
        snapshot.topics[topic].id = Uuid([topic as u8 + 1; 16]);
        snapshot.in_sync_min.insert(name.into(), 1);
        for (digits, index) in partitions.split(',').zip(0..) {
            let replicas = Vec::from_iter(digits.bytes().map(|digit| i32::from(digit - b'0')));
            snapshot.partitions.push(Partition {
                topic,
                index,
                leader: Some(replicas[0]),
                in_sync: replicas.clone(),
                sizes: replicas.iter().map(|id| (*id, PARTITION_BYTES)).collect(),
                replicas,
                ..Partition::default()
            });
        }
    }
    for (key, value) in format!("mode=scaling;{state}").split(';').filter_map(|entry| entry.split_once('=')) {
        snapshot.state.insert(key.to_owned(), value.to_owned());
    }
    snapshot
}
