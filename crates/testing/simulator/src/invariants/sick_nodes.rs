//! Invariants of early fencing. When one node of a calm cluster is frozen, stalled or out of disk space:
//!
//! - it soon leads no partition that has another in-sync replica, is in no ISR that can spare it, and is not the active
//!   controller;
//! - it leaves no ISR that is at `min.insync.replicas`, until the session or the leader's lag limit removes it.
//!
//! And in every run, a broker without a fault is never demoted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::controller::Health;
use metadata::image::{ConfigResource, MetadataImage, Partition};

use crate::node::{directory_of, directory_path};
use crate::world::{MachineIndex, SECOND};

/// Allows for the slowest messages and syncs of the simulator, and for clocks that run a tenth slow.
const SLACK_US: u64 = 400_000;
/// Less than `replica.lag.time.max.ms` and the session, less the time since the last fetch or heartbeat.
const ONLY_DEMOTIONS_US: u64 = 13 * SECOND / 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sickness {
    Frozen,
    /// One shard hangs, and the heartbeats go on.
    Stalled,
    Full,
}

pub struct Episode {
    pub machine: MachineIndex,
    pub sickness: Sickness,
    pub is_controller: bool,
    /// Whether some controllers cannot probe some brokers.
    pub has_barriers: bool,
    pub began_at: u64,
    /// The metadata at the beginning.
    pub image: Arc<MetadataImage>,
}

#[derive(Default)]
pub struct SickNodes {
    pub timeout_us: u64,
    episode: Option<Episode>,
    /// When a write of the episode first found the disk full, and in which log directory.
    full: Option<(u64, std::path::PathBuf)>,
    /// The brokers that each controller has demoted.
    demoted: BTreeSet<(MachineIndex, i32)>,
    /// When each broker was last seen demoted.
    demoted_at: BTreeMap<i32, u64>,
}

impl SickNodes {
    pub fn begin(&mut self, episode: Episode) {
        self.episode = Some(episode);
    }

    pub fn episode(&self) -> Option<&Episode> {
        self.episode.as_ref()
    }

    pub fn was_demoted_since(&self, broker: i32, since: u64) -> bool {
        self.demoted_at.get(&broker).is_some_and(|at| *at >= since)
    }

    pub fn on_disk_full(&mut self, now: u64, directory: std::path::PathBuf) {
        if self.episode.is_some() {
            self.full.get_or_insert((now, directory));
        }
    }

    /// Checks the newest committed metadata during an episode. Returns true once the others have taken over.
    pub fn check(&self, now: u64, image: &MetadataImage, controller: MachineIndex) -> Result<bool, String> {
        let Some(episode) = &self.episode else { return Ok(true) };
        let Episode { machine, sickness, began_at, .. } = *episode;
        if now < began_at + ONLY_DEMOTIONS_US
            && let Some(name) = below_minimum(episode, image)
        {
            return Err(format!("the demotion of node {machine} takes {name} below min.insync.replicas"));
        }
        let deadline = match (sickness, &self.full) {
            (Sickness::Frozen, _) if episode.has_barriers => began_at + self.timeout_us * 5 / 2,
            (Sickness::Frozen, _) => began_at + (self.timeout_us * 3 / 2).max(self.timeout_us + SECOND / 2),
            (Sickness::Stalled, _) => began_at + self.timeout_us * 5 / 2,
            (Sickness::Full, Some((at, _))) => at + self.timeout_us,
            (Sickness::Full, None) => return Ok(false),
        };
        let left = match self.held_partition(episode, image) {
            Some(name) => format!("still holds up {name}"),
            None if controller == machine => "is still the active controller".to_owned(),
            None => return Ok(true),
        };
        if now <= deadline + SLACK_US {
            return Ok(false);
        }
        Err(format!("node {machine} is {sickness:?} for {} ms, but {left}", (now - began_at) / 1000))
    }

    fn held_partition(&self, episode: &Episode, image: &MetadataImage) -> Option<String> {
        let id = episode.machine as i32 + 1;
        let is_affected =
            |partition: &Partition| match self.full.as_ref().filter(|_| episode.sickness == Sickness::Full) {
                Some((_, full)) => {
                    let index = partition.directory(id).and_then(|one| directory_of(episode.machine, one));
                    index.is_some_and(|index| directory_path(index) == *full)
                }
                None => true,
            };
        image.topics.partitions().find_map(|(topic, index, partition)| {
            let isr = &partition.in_sync_replicas;
            let is_spare = isr.contains(&id) && isr.len() > minimum(image, &topic.name, partition);
            let is_held = is_spare || (partition.leader == id && isr.len() > 1);
            (is_held && is_affected(partition)).then(|| format!("{}-{index}", topic.name))
        })
    }

    /// Called after each step of an active controller.
    pub fn check_demotions(
        &mut self,
        now: u64,
        controller: MachineIndex,
        (image, health): (&MetadataImage, &Health),
        has_no_fault_since: impl Fn(MachineIndex, u64) -> bool,
    ) -> Result<(), String> {
        // A full disk is reported until two timeouts after the last failed write.
        let since = now.saturating_sub(3 * self.timeout_us);
        for id in image.cluster.brokers.keys() {
            let Some(sickness) = health.demotion(*id) else {
                self.demoted.remove(&(controller, *id));
                continue;
            };
            self.demoted_at.insert(*id, now);
            if self.demoted.insert((controller, *id)) && has_no_fault_since(*id as MachineIndex - 1, since) {
                return Err(format!(
                    "controller {controller} demotes broker {id} as {sickness:?} although it has no fault"
                ));
            }
        }
        Ok(())
    }
}

pub fn chosen_minimum(image: &MetadataImage, topic: &str) -> Option<usize> {
    image.properties(&ConfigResource::topic(topic)).get("min.insync.replicas")?.parse().ok()
}

fn minimum(image: &MetadataImage, topic: &str, partition: &Partition) -> usize {
    let has_three = partition.replicas.len() - partition.adding_replicas.len() >= 3;
    let none = Default::default();
    let is_raised = has_three && image.has_default_minimum(&none, image.layers(-1, &none));
    chosen_minimum(image, topic).unwrap_or(1 + usize::from(is_raised))
}

/// A partition whose ISR has lost only the sick node, and is now too small.
fn below_minimum(episode: &Episode, image: &MetadataImage) -> Option<String> {
    let id = episode.machine as i32 + 1;
    episode.image.topics.partitions().find_map(|(topic, index, before)| {
        let now = image.topics.by_id(topic.id)?.partitions.get(&index)?;
        let minimum = minimum(image, &topic.name, now);
        let has_left = before.in_sync_replicas.contains(&id) && !now.in_sync_replicas.contains(&id);
        let is_only_change =
            now.replicas == before.replicas && now.partition_epoch == before.partition_epoch + 1;
        (has_left && is_only_change && now.in_sync_replicas.len() < minimum)
            .then(|| format!("{}-{index}", topic.name))
    })
}
