//! Invariant: a reassignment ends with the requested replicas, and only after the newly added replicas are in sync. Two
//! cases are not checked. One is a reassignment that replaces a running one, because Barnabas, like Kafka, then keeps
//! parts of the old reassignment. The other is a request that got no response, because it may take effect at any time.

use std::collections::{BTreeMap, BTreeSet};

use types::TopicIdPartition;

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// The expected outcome of the reassignments of one partition.
#[derive(Clone, Debug, Default)]
struct Wanted {
    replicas: Option<Vec<MachineIndex>>,
    /// The replicas before the last reassignment.
    before: Option<Vec<MachineIndex>>,
    /// True if the partition's final replicas cannot be predicted, so they are not checked.
    is_unclear: bool,
    /// True if a request may still take effect.
    is_in_doubt: bool,
}

#[derive(Default)]
pub struct Reassignments {
    wanted: BTreeMap<TopicIdPartition, Wanted>,
    /// Partitions with a reassignment request in flight. No other client reassigns them meanwhile.
    asked: BTreeSet<TopicIdPartition>,
}

fn sorted(machines: &[MachineIndex]) -> Vec<MachineIndex> {
    let mut machines = machines.to_vec();
    machines.sort_unstable();
    machines
}

impl Reassignments {
    pub fn is_pending(&self, id: &TopicIdPartition) -> bool {
        self.asked.contains(id)
    }

    /// Keeps other clients from reassigning this partition until `answered` is called.
    pub fn reserve(&mut self, id: TopicIdPartition) {
        self.asked.insert(id);
    }

    /// Lets other clients reassign the partition again, once the response has arrived or can no longer arrive.
    pub fn answered(&mut self, id: &TopicIdPartition) {
        self.asked.remove(id);
    }

    /// Records that a reassignment was accepted. `before` holds the previous replicas, or `None` if another
    /// reassignment was running.
    pub fn accepted(
        &mut self,
        id: TopicIdPartition,
        target: &[MachineIndex],
        before: Option<&[MachineIndex]>,
    ) {
        let wanted = self.wanted.entry(id).or_default();
        // the result of the previous reassignment may not be known yet
        let is_known =
            before.is_some_and(|before| wanted.replicas.as_ref().is_none_or(|last| *last == sorted(before)));
        wanted.is_unclear |= !is_known;
        wanted.replicas = Some(sorted(target));
        wanted.before = before.map(sorted);
    }

    /// Records that the reassignment was cancelled, so the partition is expected to keep its previous replicas.
    pub fn cancelled(&mut self, id: TopicIdPartition) {
        let wanted = self.wanted.entry(id).or_default();
        wanted.replicas = wanted.before.take();
    }

    /// Excludes the partition from the final check, because it is unknown whether a request for it takes effect.
    pub fn mark_unclear(&mut self, id: TopicIdPartition) {
        let wanted = self.wanted.entry(id).or_default();
        wanted.is_unclear = true;
        wanted.is_in_doubt = true;
    }

    /// Leaves the partition's final replicas to the checks of `balancing`.
    pub fn moved_by_balancer(&mut self, id: TopicIdPartition) {
        self.wanted.entry(id).or_default().is_unclear = true;
    }

    /// Whether a request of an operator may change the partition now.
    pub fn may_be_requested(&self, id: &TopicIdPartition) -> bool {
        self.is_pending(id) || self.wanted.get(id).is_some_and(|wanted| wanted.is_in_doubt)
    }

    /// Checks the outcome of a partition's reassignments, once the cluster has recovered from all faults.
    pub fn check_end(&self, id: &TopicIdPartition, partition: &PartitionState) -> Result<(), String> {
        let wanted = self.wanted.get(id).cloned().unwrap_or_default();
        if wanted.is_unclear {
            return Ok(());
        }
        if partition.is_reassigning() {
            return Err(format!("a reassignment does not end: {partition:?}"));
        }
        match wanted.replicas {
            Some(replicas) if replicas != sorted(&partition.replicas) => {
                Err(format!("the replicas should be {replicas:?} after the reassignment: {partition:?}"))
            }
            _ => Ok(()),
        }
    }
}

/// Checks one change of a partition: when a reassignment ends, its new replicas are in sync.
pub fn check_change(before: &PartitionState, after: &PartitionState) -> Result<(), String> {
    let is_one_change = after.partition_epoch == before.partition_epoch + 1;
    if !is_one_change || after.is_reassigning() {
        return Ok(());
    }
    let is_new = |one: &&MachineIndex| before.adding.contains(one) || !before.replicas.contains(one);
    // An unclean election in the same record replaces the in-sync replicas. That is harmless if no replica is dropped.
    let is_replaced = before.leader.is_none() && after.is_recovering && before.replicas == after.replicas;
    let is_in_sync =
        |one: &MachineIndex| after.in_sync.contains(one) || is_replaced && before.in_sync.contains(one);
    match after.replicas.iter().filter(is_new).find(|one| !is_in_sync(one)) {
        Some(one) => {
            Err(format!("machine {one} became a replica before it was in sync: {before:?} became {after:?}"))
        }
        None => Ok(()),
    }
}

/// Checks that the leader and the in-sync, adding and removing replicas are all among the replicas.
pub fn check_members(partition: &PartitionState) -> Result<(), String> {
    let mut all =
        partition.leader.iter().chain(&partition.in_sync).chain(&partition.adding).chain(&partition.removing);
    match all.find(|one| !partition.replicas.contains(one)) {
        Some(one) => Err(format!("machine {one} is not among the replicas: {partition:?}")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    fn partition(epoch: i32, replicas: &[usize], in_sync: &[usize], adding: &[usize]) -> PartitionState {
        let (replicas, in_sync) = (replicas.to_vec(), in_sync.to_vec());
        PartitionState {
            replicas,
            in_sync,
            adding: adding.to_vec(),
            partition_epoch: epoch,
            ..PartitionState::default()
        }
    }

    #[test]
    fn new_replicas_are_in_sync_before_they_count() {
        let under_way = partition(5, &[2, 0, 1], &[0, 1], &[2]);
        for (after, holds) in [
            (partition(6, &[2, 0], &[2, 0], &[]), true),
            (partition(6, &[2, 0], &[0], &[]), false),
            (partition(7, &[2, 0], &[0], &[]), true),
            (partition(6, &[0, 1], &[0, 1], &[]), true),
            (partition(6, &[2, 0, 1], &[0], &[2]), true),
            (partition(6, &[3, 0], &[0], &[]), false),
        ] {
            assert_eq!(check_change(&under_way, &after).is_ok(), holds, "{after:?}");
        }
    }

    #[test]
    fn a_reassignment_ends_with_the_requested_replicas() {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let rows: [(&[&str], &[usize], bool); 6] = [
            (&["begun"], &[1, 2], true),
            (&["begun"], &[0, 1], false),
            (&["begun", "cancelled"], &[0, 1], true),
            (&["begun", "cancelled"], &[1, 2], false),
            (&["begun", "unclear"], &[0, 1], true),
            (&[], &[0, 1], true),
        ];
        for (events, replicas, holds) in rows {
            let mut all = Reassignments::default();
            for event in events {
                match *event {
                    "begun" => all.accepted(id, &[2, 1], Some(&[0, 1])),
                    "cancelled" => all.cancelled(id),
                    _ => all.mark_unclear(id),
                }
            }
            let end = all.check_end(&id, &partition(9, replicas, replicas, &[]));
            assert_eq!(end.is_ok(), holds, "{events:?} {replicas:?}");
        }
        let all = Reassignments::default();
        assert!(all.check_end(&id, &partition(9, &[0, 1], &[0], &[1])).is_err(), "still running");
    }
}
