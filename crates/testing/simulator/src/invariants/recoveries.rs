//! Invariant: an empty disk never wins. After an outage in which one replica has lost its log, the partition's first
//! leader has every committed record that the other replicas had on their disks. This holds without `flush.messages=1`
//! and at every level of `eligible.leader.replicas.version`, unless an operator has allowed an unclean election.

use std::collections::BTreeMap;

use broker::shard::inspection::ReplicaStatus;
use types::TopicIdPartition;

use crate::world::MachineIndex;

#[derive(Clone, Copy, Debug)]
pub struct Floor {
    /// The records below this offset were committed, and flushed on all replicas but `emptied`.
    pub offset: i64,
    pub emptied: MachineIndex,
}

/// The partitions that have had no acting leader since an outage.
#[derive(Default)]
pub struct Recoveries(BTreeMap<TopicIdPartition, Floor>);

impl Recoveries {
    pub fn expect(&mut self, id: TopicIdPartition, floor: Floor) {
        self.0.insert(id, floor);
    }

    /// Checks a replica after a turn of its shard. `may_lose` tells whether its partition may lose records anyway.
    pub fn check(
        &mut self,
        machine: MachineIndex,
        status: &ReplicaStatus<'_>,
        may_lose: bool,
    ) -> Result<(), String> {
        if !status.is_leader {
            return Ok(());
        }
        match self.0.remove(&status.id) {
            Some(Floor { offset, emptied }) if status.log_end_offset.0 < offset && !may_lose => Err(format!(
                "node {machine} leads {} with a log that ends at {}, but only node {emptied} has lost its disk, and the \
                 others had the committed records up to {offset}",
                status.id, status.log_end_offset
            )),
            _ => Ok(()),
        }
    }
}
