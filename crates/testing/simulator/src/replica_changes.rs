//! Finds the replicas whose state has changed in a turn of their shard. A turn touches few of them, and checking the
//! others again would find nothing new.

use std::ops::Range;

use broker::shard::inspection::ReplicaStatus;
use types::{NodeId, TopicIdPartition};

use crate::world::MachineIndex;

/// A copy of a replica's status.
struct Known {
    /// Its `in_sync_replicas` is empty.
    status: ReplicaStatus<'static>,
    in_sync_replicas: Vec<NodeId>,
    /// The replica counts as changed in its next turn. Its status is kept to find a truncation or a move in that turn.
    is_stale: bool,
}

impl Known {
    fn new(status: &ReplicaStatus<'_>) -> Known {
        Known {
            status: ReplicaStatus { in_sync_replicas: &[], ..*status },
            in_sync_replicas: status.in_sync_replicas.to_vec(),
            is_stale: false,
        }
    }

    /// Whether `status` shows this replica after a truncation or a move.
    fn is_replaced_by(&self, status: &ReplicaStatus<'_>) -> bool {
        let old = &self.status;
        old.id == status.id
            && (old.directory != status.directory || old.truncation_count != status.truncation_count)
    }

    /// The offsets that a truncation has removed since, if the replica on `machine` was out of sync all the time.
    fn truncated_by(&self, status: &ReplicaStatus<'_>, machine: MachineIndex) -> Option<Truncated> {
        let old = &self.status;
        let node = NodeId(machine as i32 + 1);
        let is_out_of_sync =
            !self.in_sync_replicas.contains(&node) && !status.in_sync_replicas.contains(&node);
        // Such a log may have been reset to a start offset, by its leader or by recovery.
        let is_emptied = status.log_start_offset == status.log_end_offset && status.log_end_offset.0 > 0;
        let is_truncated = status.truncation_count > old.truncation_count
            && status.directory == old.directory
            && status.log_start_offset <= old.log_start_offset
            && !is_emptied;
        let local_start = old.log_start_offset.max(old.first_segment_base);
        let removed = status.log_end_offset.max(local_start).0..old.log_end_offset.0;
        let counts = is_out_of_sync && is_truncated && !old.has_uncertain_offset && !removed.is_empty();
        counts.then_some(Truncated { id: status.id, removed })
    }

    fn status(&self) -> ReplicaStatus<'_> {
        ReplicaStatus { in_sync_replicas: &self.in_sync_replicas, ..self.status }
    }
}

#[derive(Clone)]
pub struct Truncated {
    pub id: TopicIdPartition,
    pub removed: Range<i64>,
}

#[derive(Default)]
pub struct ReplicaChanges {
    /// For each machine and shard, its replicas in the shard's order.
    known: Vec<Vec<Vec<Known>>>,
    /// The machine and shard of the last turn.
    last_turn: (MachineIndex, usize),
    /// The positions of the replicas that have changed in that turn.
    changed: Vec<usize>,
    /// The replicas whose log was truncated, or moved to another log directory, in that turn.
    replaced: Vec<TopicIdPartition>,
    /// The truncations of replicas that are out of sync, in that turn.
    truncated: Vec<Truncated>,
}

impl ReplicaChanges {
    /// Takes the state of all replicas of a shard after its turn.
    pub fn update<'a>(
        &mut self,
        machine: MachineIndex,
        shard: usize,
        statuses: impl Iterator<Item = ReplicaStatus<'a>>,
    ) {
        self.last_turn = (machine, shard);
        self.changed.clear();
        self.replaced.clear();
        self.truncated.clear();
        let known = grown_to(grown_to(&mut self.known, machine), shard);
        let mut count = 0;
        for status in statuses {
            // A replica with a gap is a target for faults in each turn.
            let is_same = known.get(count).is_some_and(|known| !known.is_stale && known.status() == status);
            if !is_same || status.has_uncertain_offset {
                if let Some(known) = known.get(count).filter(|known| known.is_replaced_by(&status)) {
                    self.truncated.extend(known.truncated_by(&status, machine));
                    self.replaced.push(status.id);
                }
                match known.get_mut(count) {
                    Some(known) => *known = Known::new(&status),
                    None => known.push(Known::new(&status)),
                }
                self.changed.push(count);
            }
            count += 1;
        }
        known.truncate(count);
    }

    /// The replicas that have changed in the last turn.
    pub fn changed(&self) -> impl Iterator<Item = ReplicaStatus<'_>> {
        let (machine, shard) = self.last_turn;
        self.changed.iter().map(move |&position| self.known[machine][shard][position].status())
    }

    /// The replicas whose log was truncated or moved in the last turn.
    pub fn replaced(&self) -> &[TopicIdPartition] {
        &self.replaced
    }

    pub fn truncated(&self) -> &[Truncated] {
        &self.truncated
    }

    /// Makes all replicas count as changed in their next turn. This is needed whenever the model changes what it
    /// compares them with.
    pub fn reset(&mut self) {
        for known in self.known.iter_mut().flatten().flatten() {
            known.is_stale = true;
        }
        self.changed.clear();
    }
}

fn grown_to<T: Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize_with(index + 1, T::default);
    }
    &mut list[index]
}

#[cfg(test)]
mod tests {
    use actor::event::DirectoryIndex;
    use types::{LeaderEpoch, Offset, Uuid};

    use super::*;

    fn status(partition: i32, end: i64, in_sync_replicas: &[NodeId]) -> ReplicaStatus<'_> {
        ReplicaStatus {
            id: TopicIdPartition { topic_id: Uuid([1; 16]), partition },
            is_leader: true,
            is_isolated: false,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: 0,
            epoch_start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            log_end_offset: Offset(end),
            first_segment_base: Offset(0),
            active_segment_base: Offset::ZERO,
            directory: Default::default(),
            truncation_count: 0,
            flushed_offset: Offset::ZERO,
            recovery_point: Offset::ZERO,
            flushes_before_ack: false,
            has_late_follower: false,
            has_uncertain_offset: false,
            is_moving: false,
            flush_ms: i64::MAX,
            in_sync_replicas,
        }
    }

    /// Takes the partition, the log end offset and the in-sync replicas of each replica. Returns the changed partitions.
    fn turn(changes: &mut ReplicaChanges, shard: usize, replicas: &[(i32, i64, &[NodeId])]) -> Vec<i32> {
        let statuses = replicas
            .iter()
            .map(|&(partition, end, in_sync_replicas)| status(partition, end, in_sync_replicas));
        changes.update(0, shard, statuses);
        changes.changed().map(|status| status.id.partition).collect()
    }

    #[test]
    fn only_new_and_changed_replicas_are_reported() {
        let mut changes = ReplicaChanges::default();
        assert_eq!(turn(&mut changes, 0, &[(0, 5, &[]), (1, 5, &[])]), [0, 1]);
        assert_eq!(turn(&mut changes, 1, &[(2, 5, &[])]), [2]);
        assert_eq!(turn(&mut changes, 0, &[(0, 5, &[]), (1, 6, &[])]), [1]);
        assert_eq!(turn(&mut changes, 0, &[(0, 5, &[NodeId(1)]), (1, 6, &[])]), [0]);
        assert_eq!(turn(&mut changes, 0, &[(0, 5, &[NodeId(1)])]), [0; 0]);
        assert_eq!(turn(&mut changes, 0, &[(0, 5, &[NodeId(1)]), (1, 6, &[])]), [1]);
        changes.reset();
        assert_eq!(turn(&mut changes, 1, &[(2, 5, &[])]), [2]);
    }

    #[test]
    fn a_truncation_and_a_move_replace_a_log() {
        let mut changes = ReplicaChanges::default();
        let truncated = ReplicaStatus { truncation_count: 1, ..status(0, 6, &[]) };
        let moved = ReplicaStatus { directory: DirectoryIndex(1), ..truncated };
        for (status, is_replaced) in [
            (status(0, 5, &[]), false),
            (status(0, 6, &[]), false),
            (truncated, true),
            (truncated, false),
            (moved, true),
            (status(1, 6, &[]), false),
        ] {
            changes.reset();
            changes.update(0, 0, [status].into_iter());
            assert_eq!(changes.replaced() == [status.id], is_replaced, "{status:?}");
        }
    }
}
