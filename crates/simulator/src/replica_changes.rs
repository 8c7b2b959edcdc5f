//! Finds the replicas whose state has changed in a turn of their shard. A turn touches few of them, and checking the
//! others again would find nothing new.

use broker::shard::inspection::ReplicaStatus;
use types::NodeId;

use crate::world::MachineIndex;

/// A copy of a replica's status.
struct Known {
    /// Its `in_sync_replicas` is empty.
    status: ReplicaStatus<'static>,
    in_sync_replicas: Vec<NodeId>,
}

impl Known {
    fn new(status: &ReplicaStatus<'_>) -> Known {
        Known {
            status: ReplicaStatus { in_sync_replicas: &[], ..*status },
            in_sync_replicas: status.in_sync_replicas.to_vec(),
        }
    }

    fn status(&self) -> ReplicaStatus<'_> {
        ReplicaStatus { in_sync_replicas: &self.in_sync_replicas, ..self.status }
    }
}

#[derive(Default)]
pub struct ReplicaChanges {
    /// For each machine and shard, its replicas in the shard's order.
    known: Vec<Vec<Vec<Known>>>,
    /// The machine and shard of the last turn.
    last_turn: (MachineIndex, usize),
    /// The positions of the replicas that have changed in that turn.
    changed: Vec<usize>,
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
        let known = grown_to(grown_to(&mut self.known, machine), shard);
        let mut count = 0;
        for status in statuses {
            // A replica with a gap is a target for faults in each turn.
            let is_same = known.get(count).is_some_and(|known| known.status() == status);
            if !is_same || status.has_uncertain_offset {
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

    /// Makes all replicas count as changed in their next turn. This is needed whenever the model changes what it
    /// compares them with.
    pub fn reset(&mut self) {
        self.known.clear();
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
    use types::{LeaderEpoch, Offset, TopicIdPartition, Uuid};

    use super::*;

    /// Takes the partition, the log end offset and the in-sync replicas of each replica. Returns the changed partitions.
    fn turn(changes: &mut ReplicaChanges, shard: usize, replicas: &[(i32, i64, &[NodeId])]) -> Vec<i32> {
        let statuses = replicas.iter().map(|&(partition, end, in_sync_replicas)| ReplicaStatus {
            id: TopicIdPartition { topic_id: Uuid([1; 16]), partition },
            is_leader: true,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: 0,
            epoch_start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            log_end_offset: Offset(end),
            active_segment_base: Offset::ZERO,
            flushed_offset: Offset::ZERO,
            recovery_point: Offset::ZERO,
            flushes_before_ack: false,
            has_uncertain_offset: false,
            is_moving: false,
            flush_ms: i64::MAX,
            in_sync_replicas,
        });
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
}
