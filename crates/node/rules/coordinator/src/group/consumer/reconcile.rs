//! Moves one member a step towards its target assignment. A member gets a partition only when no other member holds it,
//! so a partition never has two owners.

use protocol::Str;
use types::Uuid;

use super::state::*;
use crate::group::journal::Edit;
use crate::group::turn::GroupTurn;

impl ConsumerGroup {
    /// Moves the member one step towards its target assignment, and returns whether its assigned partitions changed.
    /// `owned` lists the partitions that the member reports owning. `None` means that it still owns everything that it
    /// had.
    pub(super) fn reconcile(
        &mut self,
        id: &Str,
        owned: Option<&Partitions>,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) -> bool {
        let Some(member) = self.members.get(id) else {
            debug_assert!(false, "the member has just subscribed");
            return false;
        };
        let is_subscribed = |topic_id: Uuid| {
            let lists = self.topics_of(member);
            turn.topics
                .name(topic_id)
                .is_some_and(|name| lists.iter().any(|list| list.binary_search(&name).is_ok()))
        };
        let old = self.current(id);
        let is_revoking = old.progress == Progress::Unrevoked && owns_any(owned, &old.revoking);
        let new = if is_revoking || self.is_reconciled(old) {
            without_unsubscribed(old, owned, is_subscribed)
        } else {
            let target = self.target(id).iter().copied().filter(|(topic_id, _)| is_subscribed(*topic_id));
            self.towards(&target.collect(), old, owned)
        };
        if new == *old {
            return false;
        }
        let has_new_assignment = new.assigned != old.assigned;
        let timeout = match new.progress {
            Progress::Unrevoked => self.rebalance_timeout(id, turn),
            _ => Update::RebalanceDeadline(id.clone(), None),
        };
        self.change(timeout, edit);
        self.change(Update::Current(id.clone(), Some(new)), edit);
        has_new_assignment
    }

    /// Computes a member's next state. The member first gives up the partitions that are not in `target`, and keeps its
    /// epoch until it has done so. It then moves to the target epoch and gets those partitions of `target` that no
    /// other member holds.
    fn towards(&self, target: &Partitions, old: &Current, owned: Option<&Partitions>) -> Current {
        let (mut assigned, revoking) = split(&old.assigned, |partition| target.contains(partition));
        let previous_epoch = old.epoch;
        if owns_any(owned, &revoking) {
            return Current {
                epoch: old.epoch,
                previous_epoch,
                progress: Progress::Unrevoked,
                assigned,
                revoking,
            };
        }
        let (epoch, mut progress) = (self.target_epoch(), Progress::Stable);
        for partition in target.iter().filter(|partition| !old.assigned.contains_key(partition)) {
            if self.is_held_by_other(partition, old) {
                progress = Progress::Unreleased;
            } else {
                assigned.insert(*partition, epoch);
            }
        }
        Current { epoch, previous_epoch, progress, assigned, revoking: Granted::new() }
    }

    pub(super) fn is_held_by_other(&self, partition: &Partition, own: &Current) -> bool {
        self.holders.contains_key(partition)
            && !own.assigned.contains_key(partition)
            && !own.revoking.contains_key(partition)
    }
}

/// Revokes the partitions of topics that the member no longer subscribes to. This need not wait for a new target
/// assignment.
fn without_unsubscribed(
    old: &Current,
    owned: Option<&Partitions>,
    is_subscribed: impl Fn(Uuid) -> bool,
) -> Current {
    let (assigned, mut revoking) = split(&old.assigned, |(topic_id, _)| is_subscribed(*topic_id));
    if revoking.is_empty() {
        return old.clone();
    }
    revoking.extend(&old.revoking);
    let (progress, revoking) = match owns_any(owned, &revoking) {
        true => (Progress::Unrevoked, revoking),
        false => (old.progress, Granted::new()),
    };
    Current { epoch: old.epoch, previous_epoch: old.epoch, progress, assigned, revoking }
}

/// Splits `granted` into the partitions for which `keeps` is true and the rest.
fn split(granted: &Granted, keeps: impl Fn(&Partition) -> bool) -> (Granted, Granted) {
    granted.iter().partition(|(partition, _)| keeps(partition))
}

fn owns_any(owned: Option<&Partitions>, granted: &Granted) -> bool {
    granted.keys().any(|partition| owned.is_none_or(|owned| owned.contains(partition)))
}
