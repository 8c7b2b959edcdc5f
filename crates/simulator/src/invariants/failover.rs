//! The partitions of a broker that hangs get other leaders in time, also if the controller changes meanwhile. When the
//! active controller has had no heartbeat of a broker for a session, the broker is fenced and leads no partition. Each
//! of its partitions has a leader if an in-sync replica can lead.
//!
//! The session begins again when a controller becomes active, and when it continues after it stood still. All times
//! are those of the controller's own clock, so the rule holds during every fault.

use std::collections::BTreeMap;

use metadata::image::{MetadataImage, NO_LEADER, Partition};

use crate::node::BROKER_SESSION_MS;
use crate::world::MachineIndex;

/// The controller looks for ended sessions eight times in a session, and fences one broker every 10 ms.
const SILENCE_MAX_US: u64 = (BROKER_SESSION_MS + BROKER_SESSION_MS / 8 + 100) * 1000;

/// What the controller of one machine has heard of the brokers.
#[derive(Default)]
pub struct Failover {
    /// The epoch in which the controller was last active.
    epoch: i32,
    /// Since when the controller has been active without standing still.
    listens_since: u64,
    /// When the last heartbeat of each machine arrived.
    heard_at: BTreeMap<MachineIndex, u64>,
}

impl Failover {
    pub fn on_heartbeat(&mut self, from: MachineIndex, now: u64) {
        self.heard_at.insert(from, now);
    }

    /// The controller continues after it stood still.
    pub fn on_resumed(&mut self, now: u64) {
        self.listens_since = now;
    }

    /// Checks the image by which the active controller of machine `own` decides. Called after each of its steps.
    pub fn check(
        &mut self,
        own: MachineIndex,
        epoch: i32,
        now: u64,
        image: &MetadataImage,
    ) -> Result<(), String> {
        if epoch != self.epoch {
            (self.epoch, self.listens_since) = (epoch, now);
        }
        for broker in image.cluster.brokers.values() {
            let machine = broker.id as MachineIndex - 1;
            let heard_at = self.heard_at.get(&machine).copied().unwrap_or(0);
            let silence = now - heard_at.max(self.listens_since);
            if machine == own || silence <= SILENCE_MAX_US {
                continue;
            }
            let wrong = match waiting_partition(image, broker.id) {
                Some(name) => format!("{name} has no other leader"),
                None if !broker.fenced => "its broker is not fenced".to_owned(),
                None => continue,
            };
            let ms = silence / 1000;
            return Err(format!(
                "controller {own} has had no heartbeat of node {machine} for {ms} ms, but {wrong}"
            ));
        }
        Ok(())
    }
}

/// The name of a partition of the silent broker that should have another leader by now.
fn waiting_partition(image: &MetadataImage, silent: i32) -> Option<String> {
    let waits = |partition: &Partition| match partition.leader {
        NO_LEADER => partition.replicas.contains(&silent) && has_candidate(image, partition),
        leader => leader == silent,
    };
    image.topics.iter().find_map(|topic| {
        let (index, _) = topic.partitions.iter().find(|(_, partition)| waits(partition))?;
        Some(format!("{}-{index}", topic.name))
    })
}

/// Whether an in-sync replica is on an active broker, in a log directory that works.
fn has_candidate(image: &MetadataImage, partition: &Partition) -> bool {
    partition.replicas.iter().zip(&partition.directories).any(|(id, directory)| {
        let broker = image.cluster.broker(*id).filter(|_| partition.in_sync_replicas.contains(id));
        broker.is_some_and(|broker| broker.is_active() && broker.log_dirs.contains(directory))
    })
}
