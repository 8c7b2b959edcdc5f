//! Invariant: when a broker hangs, its partitions fail over in time, even if the active controller changes meanwhile.
//! Once the active controller has received no heartbeat from a broker for a full session, the broker must be fenced and
//! must lead no partition. Each of its partitions must then have a new leader, provided that an in-sync replica is able
//! to lead.
//!
//! A broker's session restarts when a controller becomes active, and when the controller resumes after a stall. All
//! times are measured on the controller's own clock, so the invariant holds during every kind of fault.

use std::collections::BTreeMap;

use metadata::image::{MetadataImage, NO_LEADER, Partition};

use crate::node::BROKER_SESSION_MS;
use crate::world::MachineIndex;

/// The longest time that a silent broker may stay unfenced. It is somewhat longer than a session, because the
/// controller checks for expired sessions eight times per session and fences only one broker every 10 ms.
const SILENCE_MAX_US: u64 = (BROKER_SESSION_MS + BROKER_SESSION_MS / 8 + 100) * 1000;

/// Tracks when the controller on one machine last heard from each broker.
#[derive(Default)]
pub struct Failover {
    /// The epoch in which the controller was last active.
    epoch: i32,
    /// The time since which the controller has been active without a stall.
    listens_since: u64,
    /// When this controller last received a heartbeat from the broker on each machine.
    heard_at: BTreeMap<MachineIndex, u64>,
}

impl Failover {
    pub fn on_heartbeat(&mut self, from: MachineIndex, now: u64) {
        self.heard_at.insert(from, now);
    }

    /// Called when the controller resumes after a stall.
    pub fn on_resumed(&mut self, now: u64) {
        self.listens_since = now;
    }

    /// Checks the metadata image on which the active controller, running on machine `own`, bases its decisions. Called
    /// after each step of the controller.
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

/// Returns the name of a partition that should have failed over from the unresponsive broker `silent` by now, if there
/// is one.
fn waiting_partition(image: &MetadataImage, silent: i32) -> Option<String> {
    let waits = |partition: &Partition| match partition.leader {
        NO_LEADER => {
            partition.replicas.contains(&silent)
                && has_candidate(image, partition)
                && !super::elections::awaits_reports(partition)
        }
        leader => leader == silent,
    };
    image.topics.iter().find_map(|topic| {
        let (index, _) = topic.partitions.iter().find(|(_, partition)| waits(partition))?;
        Some(format!("{}-{index}", topic.name))
    })
}

/// Whether the partition has a leader candidate: an in-sync replica on an active broker, in a working log directory.
fn has_candidate(image: &MetadataImage, partition: &Partition) -> bool {
    partition.replicas.iter().zip(&partition.directories).any(|(id, directory)| {
        let broker = image.cluster.broker(*id).filter(|_| partition.in_sync_replicas.contains(id));
        broker.is_some_and(|broker| broker.is_active() && broker.log_dirs.contains(directory))
    })
}
