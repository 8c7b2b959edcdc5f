//! Rack-aware partitioning (KIP-1123): records without a key go to the partitions whose leaders are in the producer's
//! rack. The producer uses this rule, and so do Connect and Streams, which fill their batches themselves.

use std::collections::BTreeSet;

use types::NodeId;

use super::Cluster;
use crate::TopicMetadata;

impl Cluster {
    /// For a program that chooses partitions itself: the next of the partitions `0..count` after `current`, in a cycle,
    /// whose leader is in the client's rack. None if the cached metadata has no such partition, or without
    /// `partitioner.rack.aware`.
    pub fn next_partition_in_rack(&self, topic: &str, current: i32, count: i32) -> Option<i32> {
        if !self.config().partitioner_rack_aware {
            return None;
        }
        let topic = self.last_known_topic(topic)?;
        let brokers = self.brokers_in_rack();
        let mut cycle = (current.saturating_add(1)..count).chain(0..count);
        cycle.find(|partition| is_led_by(&brokers, &topic, *partition))
    }

    /// The partitions whose leaders are in the client's rack. Empty without `partitioner.rack.aware`.
    pub(crate) fn partitions_in_rack(&self, topic: &TopicMetadata) -> Vec<i32> {
        let brokers = self.brokers_in_rack();
        if brokers.is_empty() {
            return Vec::new();
        }
        (0..topic.partitions.len() as i32)
            .filter(|partition| is_led_by(&brokers, topic, *partition))
            .collect()
    }

    fn brokers_in_rack(&self) -> Vec<NodeId> {
        let Some(rack) = self.config().partitioner_rack() else { return Vec::new() };
        let state = self.state();
        let brokers = state.metadata.brokers.values();
        brokers.filter(|broker| broker.rack.as_deref() == Some(rack)).map(|broker| broker.id).collect()
    }

    /// Warns once if no broker is in the producer's rack. A misspelled rack would otherwise show only on the bill.
    pub(crate) fn check_rack(&self) {
        let Some(rack) = self.config().partitioner_rack() else { return };
        let mut state = self.state();
        if state.metadata.brokers.is_empty() || std::mem::replace(&mut state.has_checked_rack, true) {
            return;
        }
        let racks: BTreeSet<String> =
            state.metadata.brokers.values().filter_map(|broker| broker.rack.clone()).collect();
        drop(state);
        if racks.contains(rack) {
            return;
        }
        let remedy = match racks.is_empty() {
            true => "Set broker.rack on the brokers.".to_owned(),
            false => format!("Check client.rack: the brokers are in {}.", Vec::from_iter(racks).join(", ")),
        };
        (self.config().warn)(&format!(
            "No running broker is in the rack '{rack}', so records without a key go to all racks. {remedy}"
        ));
    }
}

fn is_led_by(brokers: &[NodeId], topic: &TopicMetadata, partition: i32) -> bool {
    topic.partition(partition).and_then(|found| found.leader).is_some_and(|leader| brokers.contains(&leader))
}
