//! Invariant: the active controller holds its periodic elections. A preferred replica that is in sync and available
//! becomes the leader unless it was sick recently, is in maintenance or is unreachable, and a partition without a
//! leader gets any available replica if its topic allows unclean elections.
//!
//! A third of the clusters have intervals that are shorter than a run. Time is counted in samples of the controller's
//! state, which are taken only when the controller runs, so a stall does not count.

use std::collections::BTreeMap;

use metadata::image::{ConfigResource, MetadataImage, NO_LEADER, Partition};
use platform::Random;
use types::TopicIdPartition;

use super::balancing::is_in_maintenance;
use super::elections::Kind;
use crate::world::MachineIndex;

pub const UNCLEAN_ELECTION_ENABLE: &str = "unclean.leader.election.enable";
const PREFERRED_INTERVAL_MS: u64 = 1000;
const UNCLEAN_INTERVAL_MS: u64 = 300;
/// The shortest time between two samples, on the controller's clock.
const SAMPLE_MS: u64 = 200;

pub fn is_used(seed: u64, nodes: usize) -> bool {
    nodes > 1 && Random::new(seed ^ 0x9e21_0d1c_0000_0000).one_in(3)
}

pub fn controller_properties() -> [(&'static str, String); 2] {
    [
        ("leader.imbalance.check.interval.seconds", (PREFERRED_INTERVAL_MS / 1000).to_string()),
        ("unclean.leader.election.interval.ms", UNCLEAN_INTERVAL_MS.to_string()),
    ]
}

pub fn allows_unclean_election(image: &MetadataImage, topic: &str) -> bool {
    let resource = ConfigResource::topic(topic);
    image.properties(&resource).get(UNCLEAN_ELECTION_ENABLE).is_some_and(|value| **value == *"true")
}

#[derive(Default)]
pub struct PeriodicElections {
    pub is_used: bool,
    controllers: BTreeMap<MachineIndex, Samples>,
}

#[derive(Default)]
struct Samples {
    epoch: i32,
    taken_at_us: u64,
    /// In how many samples in a row an election was due, by partition and partition epoch.
    due: BTreeMap<(TopicIdPartition, i32), u64>,
}

impl PeriodicElections {
    /// Checks the state on which an active controller decides. Called after each of its steps.
    pub fn check(
        &mut self,
        machine: MachineIndex,
        epoch: i32,
        now_us: u64,
        (image, is_held_back): (&MetadataImage, impl Fn(TopicIdPartition, &Partition) -> bool),
    ) -> Result<(), String> {
        if !self.is_used {
            return Ok(());
        }
        let samples = self.controllers.entry(machine).or_default();
        if samples.epoch != epoch {
            *samples = Samples { epoch, ..Samples::default() };
        }
        if now_us < samples.taken_at_us + SAMPLE_MS * 1000 {
            return Ok(());
        }
        samples.taken_at_us = now_us;
        let before = std::mem::take(&mut samples.due);
        for (topic, index, partition) in image.topics.partitions() {
            let Some((kind, interval_ms)) = due_election(image, &topic.name, partition) else { continue };
            let id = TopicIdPartition { topic_id: topic.id, partition: index };
            if kind == Kind::Preferred
                && (is_held_back(id, partition) || is_in_maintenance(image, partition.replicas[0]))
            {
                continue;
            }
            let key = (id, partition.partition_epoch);
            let count = before.get(&key).map_or(1, |count| count + 1);
            if count > interval_ms / SAMPLE_MS + 3 {
                let name = &topic.name;
                return Err(format!(
                    "controller {machine} holds no {kind:?} election for {name}-{index}: {partition:?}"
                ));
            }
            samples.due.insert(key, count);
        }
        Ok(())
    }
}

/// The election that would give the partition another leader, and its interval.
fn due_election(image: &MetadataImage, topic: &str, partition: &Partition) -> Option<(Kind, u64)> {
    // An election may complete a reassignment, which changes the replicas.
    if !partition.adding_replicas.is_empty() || !partition.removing_replicas.is_empty() {
        return None;
    }
    let (kind, interval_ms) = match partition.leader {
        NO_LEADER if allows_unclean_election(image, topic) => (Kind::Unclean, UNCLEAN_INTERVAL_MS),
        _ => (Kind::Preferred, PREFERRED_INTERVAL_MS),
    };
    (kind.is_needed(partition) && kind.is_possible(image, partition)).then_some((kind, interval_ms))
}
