//! Invariant: every in-sync replica has all records of its partition that were ever committed. This is checked when a
//! replica joins the in-sync set or is elected leader, and when the newest leader's high watermark advances. The check
//! uses the controller's in-sync set, not the leader's view of it.
//!
//! A replica that has lost records in a crash is treated as still having them until its broker registers again, because
//! only then does the controller learn of the crash. In runs where disks can lose records, a leader may lack committed
//! records that all other replicas have lost too. In that case a joining replica only needs the records that the leader
//! had at the start of its epoch, plus those committed since. The same holds after an unclean election.

use std::collections::{BTreeMap, BTreeSet};

use broker::shard::inspection::ReplicaStatus;
use metadata::image::MetadataImage;
use types::{TopicIdPartition, Uuid};

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// The furthest that a replica's log has reached during one life of its node (from a start until the node goes down).
/// Records that the replica has truncated do not count.
#[derive(Clone, Copy, Debug)]
struct Reached {
    life: u32,
    epoch: i32,
    /// The current end of the log.
    end: i64,
    furthest: i64,
}

/// The committed offset of a partition. It covers only the committed records that the leader of `epoch` actually has.
#[derive(Clone, Copy, Debug)]
struct Committed {
    epoch: i32,
    offset: i64,
}

#[derive(Default)]
pub struct InSyncMembers {
    /// True if no disk loses any data in this run.
    pub is_lossless: bool,
    /// The partitions that may lose records to an unclean election, even if no disk loses any.
    unclean: BTreeSet<TopicIdPartition>,
    /// True if `eligible.leader.replicas.version` may have been 0 at some point. At that level, the last in-sync
    /// replica is re-elected as leader no matter how many records it has lost.
    is_unprotected: bool,
    /// Maps each incarnation id to the life (the start count) of the node that used it.
    lives: BTreeMap<Uuid, u32>,
    /// For each machine, the life (the start count) of its node in which the broker registered.
    registered: BTreeMap<MachineIndex, u32>,
    /// How far each replica's log has reached, with one entry for each start of its node, oldest first.
    reached: BTreeMap<(TopicIdPartition, MachineIndex), Vec<Reached>>,
    committed: BTreeMap<TopicIdPartition, Committed>,
}

impl InSyncMembers {
    pub fn allow_loss(&mut self, id: TopicIdPartition) {
        self.unclean.insert(id);
    }

    /// Records the incarnation id that a starting node uses in this life (start count).
    pub fn started(&mut self, incarnation_id: Uuid, life: u32) {
        self.lives.insert(incarnation_id, life);
    }

    /// Records the broker registrations and feature levels from the newest image.
    pub fn update_cluster(&mut self, image: &MetadataImage) {
        self.is_unprotected |= !image.eligible_leader_replicas_enabled();
        for broker in image.cluster.brokers.values() {
            let life = self.lives.get(&broker.incarnation_id);
            if let Some((machine, life)) = usize::try_from(broker.id - 1).ok().zip(life) {
                self.registered.insert(machine, *life);
            }
        }
    }

    /// Records the state of a replica after a turn of its shard. `partition` is the state of the partition in the
    /// newest image.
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
        if epoch > known.epoch && (!self.is_lossless || self.unclean.contains(&now.id)) {
            known.offset = known.offset.min(now.epoch_start.0);
        }
        known.epoch = epoch;
        if offset <= known.offset {
            return Ok(());
        }
        known.offset = offset;
        // Skip the check if the image is behind the leader. A leader can learn of a change from the controller's
        // response before any image contains it.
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
        // One image can hold both an unclean election and the end of that leadership.
        let has_unseen_leader = partition.leader_epoch > before.leader_epoch + 1;
        let may_lack_records = match self.is_lossless {
            true => (partition.is_recovering || has_unseen_leader) && self.unclean.contains(id),
            false => partition.is_recovering || self.is_unprotected,
        };
        // If the new leader may lack records, reset the committed offset; the leader's high watermark will show which
        // records are left. This also applies if the in-sync set was empty, because changing
        // `eligible.leader.replicas.version` can put a replica back in sync before it is elected.
        let is_new_start = before.leader_epoch != partition.leader_epoch || before.in_sync.is_empty();
        if may_lack_records && is_new_start {
            // With the new epoch, because the old leader can still report its high watermark.
            *committed = Committed { epoch: committed.epoch.max(partition.leader_epoch), offset: 0 };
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

    /// The furthest that the replica's log has reached since the start of the node's life in which its broker last
    /// registered.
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

    /// Applies updates for the replicas on nodes 0 and 1, one row at a time. Each row is (machine, life, epoch, high
    /// watermark, log end offset). Node 0 is the leader.
    fn update(
        members: &mut InSyncMembers,
        rows: &[(MachineIndex, u32, i32, i64, i64)],
        in_sync: &[MachineIndex],
    ) -> bool {
        rows.iter().all(|&(machine, life, epoch, high_watermark, end)| {
            let status = ReplicaStatus {
                id: ID,
                is_leader: machine == 0,
                is_isolated: false,
                leader_epoch: LeaderEpoch(epoch),
                partition_epoch: 0,
                epoch_start: Offset(5),
                high_watermark: Offset(high_watermark),
                log_start_offset: Offset(0),
                log_end_offset: Offset(end),
                first_segment_base: Offset(0),
                active_segment_base: Offset(0),
                directory: Default::default(),
                truncation_count: 0,
                flushed_offset: Offset(end),
                flushes_before_ack: false,
                has_late_follower: false,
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
        // `follower` lists the follower's log end offset in each life of its node. Only life 1 is registered. The
        // leader of epoch 2 starts at offset 5.
        for (is_lossless, epoch, follower, holds) in [
            (true, 1, &[(1, 8)][..], true),
            (true, 1, &[(1, 7)], false),
            (true, 2, &[(1, 7)], false),
            (false, 2, &[(1, 7)], true),
            (false, 2, &[(1, 4)], false),
            // the follower has restarted with an empty log, but the controller does not know that yet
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

    #[test]
    fn a_leader_that_was_replaced_uncleanly_commits_nothing_more() {
        for (is_unclean, holds) in [(true, true), (false, false)] {
            let mut members = members(true);
            if is_unclean {
                members.allow_loss(ID);
            }
            let leaderless = PartitionState { leader: None, ..partition(3, &[1]) };
            let elected = PartitionState { leader: Some(1), ..partition(4, &[1]) };
            assert!(update(&mut members, &[(1, 1, 1, 0, 4), (0, 1, 1, 8, 9)], &[0]));
            _ = members.check_change(&ID, &partition(1, &[0]), &leaderless);
            // The old leader does not have the new image yet.
            assert!(update(&mut members, &[(0, 1, 1, 8, 9)], &[0]));
            assert_eq!(members.check_change(&ID, &leaderless, &elected).is_ok(), holds);
        }
    }
}
