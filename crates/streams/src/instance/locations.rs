//! Finds the instances that have a partition of a store, from what the group has told this instance.

use std::collections::{BTreeMap, BTreeSet};

use client::TopicPartition;

use super::Shared;
use crate::Host;

/// The instances that have one partition of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Location {
    /// The partition of the store.
    pub partition: i32,
    /// The instance that runs the task. `None` while the task moves, or if that instance has no `application.server`.
    pub active: Option<Host>,
    /// The instances with a copy, which may lag.
    pub standbys: Vec<Host>,
}

impl Shared {
    /// `None` for a global or an unknown store, and before a member has looked the topics up.
    pub fn partition_count(&self, store: &str) -> Option<i32> {
        self.task_count(self.plan.subtopology_of_store(store)?.id)
    }

    pub fn locate(&self, store: &str, partition: i32) -> Option<Location> {
        let subtopology = self.plan.subtopology_of_store(store)?.id;
        self.task_count(subtopology).filter(|count| (0..*count).contains(&partition))?;
        let is_input = |input: &TopicPartition| {
            input.partition == partition
                && self.plan.subtopology_of_topic(&input.topic).is_some_and(|one| one.id == subtopology)
        };
        let holders = |hosts: &BTreeMap<Host, BTreeSet<TopicPartition>>| -> Vec<Host> {
            hosts
                .iter()
                .filter(|(_, inputs)| inputs.iter().any(is_input))
                .map(|(host, _)| host.clone())
                .collect()
        };
        let (mut active, standbys) =
            self.with_hosts(|hosts| (holders(&hosts.active), holders(&hosts.standby)));
        Some(Location { partition, active: active.pop(), standbys })
    }
}
