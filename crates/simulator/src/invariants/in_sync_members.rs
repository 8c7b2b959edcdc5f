//! Every in-sync replica has all records of its partition that were ever committed. This is checked when a replica
//! joins the in-sync set or is elected as leader, and when the high watermark of the newest leader advances. What
//! counts is the set that the controller has, and not what the leader knows of it.
//!
//! Records that a replica has lost in a crash count until its broker is registered again, because the controller learns
//! of the crash only then. If disks lose records, a leader may lack committed ones that all others have lost too. Then
//! the replicas that join need only what the leader had at the beginning of its epoch, and what was committed since.

use std::collections::BTreeMap;

use broker::shard::inspection::ReplicaStatus;
use metadata::image::MetadataImage;
use types::{TopicIdPartition, Uuid};

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// How far the log of a replica went in one life of its node, without records that the replica has truncated.
#[derive(Clone, Copy, Debug)]
struct Reached {
    life: u32,
    epoch: i32,
    /// The current end of the log.
    end: i64,
    furthest: i64,
}

/// Records below this offset are committed, as far as the leader of this epoch has them.
#[derive(Clone, Copy, Debug)]
struct Committed {
    epoch: i32,
    offset: i64,
}

#[derive(Default)]
pub struct InSyncMembers {
    /// No disk loses anything in this run.
    pub is_lossless: bool,
    /// `eligible.leader.replicas.version` may have been 0 at some time. At that level the last in-sync replica leads
    /// again, whatever it has lost.
    is_unprotected: bool,
    /// The life of the node that has each incarnation id.
    lives: BTreeMap<Uuid, u32>,
    /// The life in which the broker of each machine was registered.
    registered: BTreeMap<MachineIndex, u32>,
    /// One entry for each life, oldest first.
    reached: BTreeMap<(TopicIdPartition, MachineIndex), Vec<Reached>>,
    committed: BTreeMap<TopicIdPartition, Committed>,
}

impl InSyncMembers {
    /// A node starts.
    pub fn started(&mut self, incarnation_id: Uuid, life: u32) {
        self.lives.insert(incarnation_id, life);
    }

    /// Takes the registrations and feature levels of the newest image.
    pub fn update_cluster(&mut self, image: &MetadataImage) {
        self.is_unprotected |= !image.eligible_leader_replicas_enabled();
        for broker in image.cluster.brokers.values() {
            let life = self.lives.get(&broker.incarnation_id);
            if let Some((machine, life)) = usize::try_from(broker.id - 1).ok().zip(life) {
                self.registered.insert(machine, *life);
            }
        }
    }

    /// Takes the state of a replica after a turn of its shard. `partition` is the partition in the newest image.
    pub fn update(
        &mut self,
        (machine, life): (MachineIndex, u32),
        now: &ReplicaStatus<'_>,
        partition: Option<&PartitionState>,
    ) -> Result<(), String> {
        let (epoch, end) = (now.leader_epoch.0, now.log_end_offset.0);
        let lives = self.reached.entry((now.id, machine)).or_default();
        match lives.last_mut().filter(|last| last.life == life) {
            Some(last) => {
                let was_cut = end < last.end || epoch != last.epoch;
                let furthest = if was_cut { end } else { end.max(last.furthest) };
                *last = Reached { life, epoch, end, furthest };
            }
            None => lives.push(Reached { life, epoch, end, furthest: end }),
        }
        if !now.is_leader {
            return Ok(());
        }
        let offset = now.high_watermark.0;
        let known = self.committed.entry(now.id).or_insert(Committed { epoch, offset: 0 });
        if epoch < known.epoch {
            return Ok(());
        }
        if epoch > known.epoch && !self.is_lossless {
            known.offset = known.offset.min(now.epoch_start.0);
        }
        known.epoch = epoch;
        if offset <= known.offset {
            return Ok(());
        }
        known.offset = offset;
        // a leader learns from the controller's answer what no image shows yet
        let is_current =
            |one: &&PartitionState| one.leader_epoch == epoch && one.partition_epoch >= now.partition_epoch;
        let Some(partition) = partition.filter(is_current) else { return Ok(()) };
        match partition.in_sync.iter().find(|member| self.lacks(&now.id, **member, offset)) {
            Some(member) => Err(format!(
                "node {machine} reports {} as committed up to {offset}, but node {member}, which is in sync for the \
                 controller, has only {:?}: {partition:?}",
                now.id,
                self.reached_in_registered_life(&now.id, *member)
            )),
            None => Ok(()),
        }
    }

    /// Checks a partition that may have changed in the newest image: the replicas that join the in-sync set, and a new
    /// leader.
    pub fn check_change(
        &mut self,
        id: &TopicIdPartition,
        before: &PartitionState,
        partition: &PartitionState,
    ) -> Result<(), String> {
        let Some(committed) = self.committed.get_mut(id) else { return Ok(()) };
        let may_lack_records = !self.is_lossless && (partition.is_recovering || self.is_unprotected);
        // The high watermark of the next leader will show what is still there. A change of the level of
        // `eligible.leader.replicas.version` can make a replica in sync again before it is elected.
        let is_new_start = before.leader_epoch != partition.leader_epoch || before.in_sync.is_empty();
        if may_lack_records && is_new_start {
            committed.offset = 0;
        }
        let committed = *committed;
        let is_elected =
            |one: &MachineIndex| partition.leader == Some(*one) && before.leader != partition.leader;
        let is_new = |one: &&MachineIndex| !before.in_sync.contains(one) || is_elected(one);
        match partition.in_sync.iter().filter(is_new).find(|one| self.lacks(id, **one, committed.offset)) {
            Some(member) => Err(format!(
                "node {member} joins the in-sync replicas or leads with {:?}, but {committed:?}: {before:?} became \
                 {partition:?}",
                self.reached_in_registered_life(id, *member)
            )),
            None => Ok(()),
        }
    }

    fn lacks(&self, id: &TopicIdPartition, machine: MachineIndex, offset: i64) -> bool {
        self.reached_in_registered_life(id, machine).is_some_and(|reached| reached.furthest < offset)
    }

    /// How far the log went since the node whose broker is registered has started.
    fn reached_in_registered_life(&self, id: &TopicIdPartition, machine: MachineIndex) -> Option<Reached> {
        let registered = self.registered.get(&machine)?;
        let lives = self.reached.get(&(*id, machine))?;
        let since = lives.iter().filter(|reached| reached.life >= *registered);
        since.max_by_key(|reached| reached.furthest).copied()
    }
}

#[cfg(test)]
mod tests {
    use types::{LeaderEpoch, NodeId, Offset};

    use super::*;

    const ID: TopicIdPartition = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };

    fn partition(leader_epoch: i32, in_sync: &[MachineIndex]) -> PartitionState {
        let (replicas, in_sync) = (vec![0, 1, 2], in_sync.to_vec());
        PartitionState { leader: Some(0), replicas, in_sync, leader_epoch, ..PartitionState::default() }
    }

    /// The replicas of nodes 0 and 1 in the order of the rows: machine, life, epoch, high watermark, end. Node 0 leads.
    fn update(
        members: &mut InSyncMembers,
        rows: &[(MachineIndex, u32, i32, i64, i64)],
        in_sync: &[MachineIndex],
    ) -> bool {
        rows.iter().all(|&(machine, life, epoch, high_watermark, end)| {
            let status = ReplicaStatus {
                id: ID,
                is_leader: machine == 0,
                leader_epoch: LeaderEpoch(epoch),
                partition_epoch: 0,
                epoch_start: Offset(5),
                high_watermark: Offset(high_watermark),
                log_start_offset: Offset(0),
                log_end_offset: Offset(end),
                active_segment_base: Offset(0),
                flushed_offset: Offset(end),
                flushes_before_ack: false,
                recovery_point: Offset::ZERO,
                has_uncertain_offset: false,
                is_moving: false,
                flush_ms: i64::MAX,
                in_sync_replicas: &[NodeId(1)],
            };
            members.update((machine, life), &status, Some(&partition(epoch, in_sync))).is_ok()
        })
    }

    fn members(is_lossless: bool) -> InSyncMembers {
        InSyncMembers { is_lossless, registered: [(0, 1), (1, 1)].into(), ..InSyncMembers::default() }
    }

    #[test]
    fn the_high_watermark_waits_for_the_replicas_that_the_controller_counts() {
        for (in_sync, end, holds) in
            [(&[0, 1][..], 8, true), (&[0, 1], 7, false), (&[0], 7, true), (&[0, 2], 7, true)]
        {
            let rows = [(0, 1, 1, 0, 9), (1, 1, 1, 0, end), (0, 1, 1, 8, 9)];
            assert_eq!(update(&mut members(true), &rows, in_sync), holds, "{in_sync:?} {end}");
        }
    }

    #[test]
    fn a_replica_joins_with_everything_that_was_committed() {
        // the follower's log end in each life of its node; only life 1 is registered; the leader of epoch 2 begins at 5
        for (is_lossless, epoch, follower, holds) in [
            (true, 1, &[(1, 8)][..], true),
            (true, 1, &[(1, 7)], false),
            (true, 2, &[(1, 7)], false),
            (false, 2, &[(1, 7)], true),
            (false, 2, &[(1, 4)], false),
            // the controller does not know of the restart yet
            (true, 1, &[(1, 8), (2, 0)], true),
            (true, 1, &[(0, 8), (1, 0)], false),
        ] {
            let mut members = members(is_lossless);
            assert!(update(&mut members, &[(0, 1, 1, 8, 9)], &[0]));
            let rows: Vec<_> = follower.iter().map(|(life, end)| (1, *life, epoch, 0, *end)).collect();
            assert!(update(&mut members, &rows, &[0]));
            assert!(update(&mut members, &[(0, 1, epoch, 5, 9)], &[0]));
            let found = members.check_change(&ID, &partition(epoch, &[0]), &partition(epoch, &[0, 1]));
            assert_eq!(found.is_ok(), holds, "{is_lossless} {epoch} {follower:?}");
        }
    }
}
