//! A group gives a partition or an active task to a member only when its last owner has given it up or was removed.
//! After the faults, every partition and every task has exactly one owner.
//!
//! A removed member learns of its removal late, so two members may use a partition at the same time. Such an overlap is
//! a violation only if the newest coordinator afterwards confirms that both are still members. This needs no clock.

use std::collections::{BTreeMap, BTreeSet};

use types::TopicIdPartition;

/// A task of a streams group is named by the partition that it reads.
pub type Partitions = BTreeSet<TopicIdPartition>;

/// Two clients have owned a partition at the same time.
struct Overlap {
    partition: TopicIdPartition,
    since: u64,
    old_owner: usize,
    new_owner: usize,
    /// The owners that may have been removed before the overlap began.
    unconfirmed: BTreeSet<usize>,
}

/// The owners in the group of `clients/application`. Members are named by the numbers of their clients.
#[derive(Default)]
pub struct Handovers {
    /// The partitions of each member whose assignment no coordinator can forget.
    owned: BTreeMap<usize, Partitions>,
    overlaps: Vec<Overlap>,
    /// What each client uses in the last part of the run. `None` if the client is not a member.
    pub used_at_end: BTreeMap<usize, Option<Partitions>>,
    /// In the last part of the run, all clients were members and everything had one owner.
    pub has_settled: bool,
    /// How often records of the group may have been lost.
    pub losses: u64,
    /// An operator has tried to set `group.version` or `streams.version` to 0.
    pub may_be_disabled: bool,
    /// A drill may switch `group.version` off and on until this time.
    pub switched_until: u64,
    /// A coordinator has refused the group's protocol, so the group need not settle.
    pub was_disabled: bool,
}

impl Handovers {
    /// The newest coordinator has assigned these partitions to a member.
    pub fn assigned(&mut self, new_owner: usize, partitions: &Partitions, since: u64) {
        for (&old_owner, owned) in self.owned.iter().filter(|(other, _)| **other != new_owner) {
            if let Some(&partition) = owned.intersection(partitions).next() {
                let unconfirmed = [old_owner, new_owner].into();
                self.overlaps.push(Overlap { partition, since, old_owner, new_owner, unconfirmed });
            }
        }
        self.owned.entry(new_owner).or_default().extend(partitions);
    }

    /// A member gives up all partitions except `kept`. Returns those that it has given up.
    pub fn keep_only(&mut self, member: usize, kept: &Partitions) -> Partitions {
        let owned = self.owned.entry(member).or_default();
        owned.extract_if(.., |partition| !kept.contains(partition)).collect()
    }

    /// Called when later answers cannot prove that the client has been a member all along, as when it joins again.
    pub fn forget(&mut self, member: usize) {
        self.owned.remove(&member);
        self.overlaps.retain(|overlap| !overlap.unconfirmed.contains(&member));
    }

    /// The newest coordinator has accepted a request that the member sent at `sent_at`. Returns a violation if that
    /// proves an overlap of two members.
    pub fn confirm_member(&mut self, member: usize, sent_at: u64) -> Option<String> {
        for overlap in self.overlaps.iter_mut().filter(|overlap| overlap.since < sent_at) {
            overlap.unconfirmed.remove(&member);
        }
        let Overlap { partition, since, old_owner, new_owner, .. } =
            self.overlaps.iter().find(|overlap| overlap.unconfirmed.is_empty())?;
        Some(format!(
            "client {new_owner} got {partition} at {since}, but client {old_owner} still owned it and was a member"
        ))
    }

    /// Notes what a client uses in the last part of the run. `all` has the partitions that need an owner.
    pub fn report_at_end(&mut self, member: usize, used: Option<Partitions>, all: &Partitions) {
        self.used_at_end.insert(member, used);
        let owners =
            |partition| self.used_at_end.values().flatten().filter(|used| used.contains(partition)).count();
        self.has_settled |= self.used_at_end.values().all(Option::is_some)
            && all.iter().all(|partition| owners(partition) == 1);
    }

    /// After a power loss, the coordinator may not know what it has assigned.
    pub fn lose_power(&mut self) {
        self.owned.clear();
        self.overlaps.clear();
        self.losses += 1;
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    fn partitions(indexes: &[i32]) -> Partitions {
        indexes.iter().map(|&partition| TopicIdPartition { topic_id: Uuid::ZERO, partition }).collect()
    }

    /// Member 2 gets a partition of member 1 at time 20. Both are then confirmed by requests from time `sent_at`.
    fn is_violation(before: fn(&mut Handovers), after: fn(&mut Handovers), sent_at: u64) -> bool {
        let mut handovers = Handovers::default();
        handovers.assigned(1, &partitions(&[0, 1]), 10);
        before(&mut handovers);
        handovers.assigned(2, &partitions(&[1]), 20);
        after(&mut handovers);
        assert_eq!(handovers.confirm_member(2, sent_at), None);
        handovers.confirm_member(1, sent_at).is_some()
    }

    #[test]
    fn an_overlap_counts_only_if_both_owners_were_members() {
        let give_up = |handovers: &mut Handovers| drop(handovers.keep_only(1, &partitions(&[0])));
        assert!(is_violation(|_| {}, |_| {}, 30));
        assert!(is_violation(|_| {}, give_up, 30));
        assert!(!is_violation(give_up, |_| {}, 30));
        assert!(!is_violation(|_| {}, |_| {}, 15));
        assert!(!is_violation(|_| {}, |handovers| handovers.forget(1), 30));
        assert!(!is_violation(Handovers::lose_power, |_| {}, 30));
    }

    #[test]
    fn a_group_has_settled_when_each_partition_has_one_owner() {
        let (mut handovers, all) = (Handovers::default(), partitions(&[0, 1]));
        handovers.report_at_end(1, None, &all);
        for (member, used) in [(2, &[0, 1][..]), (1, &[0]), (2, &[]), (2, &[1])] {
            assert!(!handovers.has_settled);
            handovers.report_at_end(member, Some(partitions(used)), &all);
        }
        assert!(handovers.has_settled);
    }
}
