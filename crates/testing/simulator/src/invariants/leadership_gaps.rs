//! Invariant: in the absence of other faults, clients hardly notice a rolling restart. While a node restarts, every
//! partition that has another in-sync replica must keep a leader in the metadata. The time during which no node
//! actually acts as its leader must not exceed `GAP_MAX_US`. If the stopping node was the active controller, that
//! limit leaves enough time to elect a new controller and hear from it.

use std::collections::{BTreeMap, BTreeSet};

use types::TopicIdPartition;

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// The longest time for which a partition may be without an acting leader.
const GAP_MAX_US: u64 = 1_000_000;

/// The last leader of a partition.
#[derive(Clone, Copy, Debug)]
struct Lead {
    machine: MachineIndex,
    epoch: i32,
    /// When the node stopped leading the partition. `None` if it is still the leader.
    over_since: Option<u64>,
}

#[derive(Default)]
pub struct LeadershipGaps {
    is_watching: bool,
    leads: BTreeMap<TopicIdPartition, Lead>,
    /// Partitions whose only in-sync replica is being restarted. They have no leader until that replica is back.
    alone: BTreeSet<TopicIdPartition>,
    restarting: Option<MachineIndex>,
    longest: (u64, Option<TopicIdPartition>),
}

impl LeadershipGaps {
    /// Starts enforcing the limit on the time without a leader.
    pub fn watch(&mut self) {
        self.is_watching = true;
        self.leads.values_mut().for_each(|lead| lead.over_since = None);
    }

    /// The longest time that any partition was without a leader, in milliseconds, and which partition that was.
    pub fn longest(&self) -> (u64, Option<TopicIdPartition>) {
        (self.longest.0 / 1000, self.longest.1)
    }

    /// Called when a node is about to stop. Partitions for which this node is the only in-sync replica are not checked
    /// until it is back.
    pub fn begin_turn(
        &mut self,
        machine: MachineIndex,
        partitions: &BTreeMap<TopicIdPartition, PartitionState>,
    ) {
        let is_alone = |partition: &PartitionState| partition.in_sync.iter().all(|one| *one == machine);
        let alone = partitions.iter().filter(|(_, partition)| is_alone(partition)).map(|(id, _)| *id);
        // The previously restarted node may not have resumed leading its partitions yet, so keep those partitions in
        // `alone`.
        let waits = |id: &TopicIdPartition| self.leads.get(id).is_some_and(|lead| lead.over_since.is_some());
        self.alone.retain(waits);
        self.alone.extend(alone);
        self.restarting = Some(machine);
    }

    /// A client can create a partition whose only replica is on the node that is stopping.
    pub fn on_created(&mut self, id: TopicIdPartition, partition: &PartitionState) {
        if self.restarting.is_some_and(|machine| partition.replicas == [machine]) {
            self.alone.insert(id);
        }
    }

    /// Checks that a partition has not lost its leader in the newest metadata image, unless its only in-sync replica is
    /// being restarted.
    pub fn check_partition(
        &self,
        id: &TopicIdPartition,
        before: &PartitionState,
        partition: &PartitionState,
    ) -> Result<(), String> {
        let has_lost = before.leader.is_some() && partition.leader.is_none();
        match self.is_watching && has_lost && !self.alone.contains(id) {
            true => {
                Err(format!("the partition has no leader during a rolling restart; before it was {before:?}"))
            }
            false => Ok(()),
        }
    }

    /// Records whether a node leads a partition, after a turn of its shard.
    pub fn seen(
        &mut self,
        machine: MachineIndex,
        (id, epoch, leads): (TopicIdPartition, i32, bool),
        now: u64,
    ) -> Result<(), String> {
        let known = self.leads.get(&id).copied();
        if !leads {
            if let Some(lead) = self.leads.get_mut(&id).filter(|lead| lead.machine == machine) {
                lead.over_since.get_or_insert(now);
            }
            return Ok(());
        }
        if known.is_some_and(|lead| lead.epoch > epoch) {
            return Ok(());
        }
        self.leads.insert(id, Lead { machine, epoch, over_since: None });
        match known.and_then(|lead| lead.over_since) {
            Some(since) => self.check_gap(&id, now.saturating_sub(since)),
            None => Ok(()),
        }
    }

    /// Marks all leaderships of a node as ended, because the node went down.
    pub fn died(&mut self, machine: MachineIndex, now: u64) {
        for lead in self.leads.values_mut().filter(|lead| lead.machine == machine) {
            lead.over_since.get_or_insert(now);
        }
    }

    /// Called when the rolling restart has finished. Checks the partitions that still have no leader.
    pub fn end(
        &mut self,
        now: u64,
        partitions: &BTreeMap<TopicIdPartition, PartitionState>,
    ) -> Result<(), String> {
        let without = self.leads.iter().filter(|(id, _)| partitions.contains_key(id));
        let without = without.filter_map(|(id, lead)| Some((*id, now.saturating_sub(lead.over_since?))));
        let without: Vec<_> = without.collect();
        let found = without.into_iter().try_for_each(|(id, gap_us)| self.check_gap(&id, gap_us));
        self.is_watching = false;
        found
    }

    /// Checks how long a partition was without a leader.
    fn check_gap(&mut self, id: &TopicIdPartition, gap_us: u64) -> Result<(), String> {
        if !self.is_watching || self.alone.contains(id) {
            return Ok(());
        }
        self.longest = self.longest.max((gap_us, Some(*id)));
        match gap_us > GAP_MAX_US {
            true => Err(format!("no node led {id} for {} ms during a rolling restart", gap_us / 1000)),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    const ID: TopicIdPartition = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };

    fn partitions(in_sync: &[MachineIndex]) -> BTreeMap<TopicIdPartition, PartitionState> {
        let in_sync = in_sync.to_vec();
        let (leader, replicas) = (in_sync.first().copied(), vec![0, 1, 2]);
        [(ID, PartitionState { leader, replicas, in_sync, ..PartitionState::default() })].into()
    }

    /// Whether the invariant holds if node 0 leads in epoch 1 until 1 s, and node 1 leads from `led_again_ms` on.
    fn holds(in_sync: &[MachineIndex], dies: bool, led_again_ms: Option<u64>) -> bool {
        let mut leadership_gaps = LeadershipGaps::default();
        let second = 1_000_000;
        leadership_gaps.seen(0, (ID, 1, true), 0).expect("nothing is limited yet");
        leadership_gaps.watch();
        leadership_gaps.begin_turn(0, &partitions(in_sync));
        match dies {
            true => leadership_gaps.died(0, second),
            false => {
                leadership_gaps.seen(0, (ID, 2, false), second).expect("the time without a leader begins")
            }
        }
        // a deposed leader that does not know it yet does not count
        leadership_gaps.seen(2, (ID, 0, true), 2 * second).expect("a leader of an old epoch");
        let led = led_again_ms.map(|at| leadership_gaps.seen(1, (ID, 2, true), at * 1000));
        led.unwrap_or(Ok(())).and_then(|()| leadership_gaps.end(9 * second, &partitions(in_sync))).is_ok()
    }

    #[test]
    fn a_partition_is_without_a_leader_only_for_a_short_time() {
        for dies in [true, false] {
            assert!(holds(&[0, 1], dies, Some(1000)));
            assert!(holds(&[0, 1], dies, Some(1900)));
            assert!(!holds(&[0, 1], dies, Some(2100)));
            assert!(!holds(&[0, 1], dies, None));
            assert!(holds(&[0], dies, None));
        }
    }

    #[test]
    fn the_metadata_always_names_a_leader() {
        let (two, none) = (&partitions(&[0, 1])[&ID], &partitions(&[])[&ID]);
        let mut leadership_gaps = LeadershipGaps::default();
        assert!(leadership_gaps.check_partition(&ID, two, none).is_ok());
        leadership_gaps.watch();
        assert!(leadership_gaps.check_partition(&ID, two, none).is_err());
        assert!(leadership_gaps.check_partition(&ID, none, two).is_ok());
        leadership_gaps.begin_turn(0, &partitions(&[0]));
        assert!(leadership_gaps.check_partition(&ID, two, none).is_ok());
    }
}
