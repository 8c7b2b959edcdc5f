//! The state of a consumer group. Each kind of record has one field, and `apply` is the only code that changes these
//! fields. Commands, the replay of the log and the undoing of a failed write all go through it.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::replace;

use protocol::Str;
use protocol::records::group::*;
use types::Uuid;

use crate::group::journal::{Edit, Undo};

/// A topic id and a partition index.
pub(crate) type Partition = (Uuid, i32);
pub(crate) type Partitions = BTreeSet<Partition>;
/// Partitions, each with the member epoch in which the member got it.
pub(crate) type Granted = BTreeMap<Partition, i32>;
/// The metadata that a member has sent about itself. Its topic names are sorted and distinct.
pub(crate) type Member = ConsumerGroupMemberMetadataValue;
/// The topics that match a regular expression. They are sorted and distinct.
pub(crate) type Matches = ConsumerGroupRegularExpressionValue;

/// The epoch of a new group. Epoch 0 is not used, because a member sends it to join.
pub(crate) const FIRST_EPOCH: i32 = 1;
pub(crate) const JOIN_EPOCH: i32 = 0;
pub(crate) const LEAVE_EPOCH: i32 = -1;
/// A static member sends this epoch when it stops and will return. It keeps its partitions until its session ends.
pub(super) const STATIC_LEAVE_EPOCH: i32 = -2;

/// What, if anything, keeps a member from reaching its target assignment. The discriminants are the values stored in
/// `__consumer_offsets`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Stable = 0,
    /// The member must confirm that it has given up the partitions in `revoking`.
    Unrevoked = 1,
    /// Other members still hold partitions in this member's target assignment.
    Unreleased = 2,
    /// A later release has written a state that this one does not know.
    Unknown = 127,
}

/// The epoch of a member and the partitions that it holds now.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Current {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub progress: Progress,
    pub assigned: Granted,
    pub revoking: Granted,
}

impl Current {
    /// The partitions that this member is assigned or is still revoking. No other member may get them.
    pub fn held(&self) -> impl Iterator<Item = &Partition> {
        self.assigned.keys().chain(self.revoking.keys())
    }
}

/// A new value for one part of a group's state. Where a variant has a `Str`, it is a member id or a regular expression,
/// and a `None` value removes that entry.
#[derive(Debug)]
pub(crate) enum Update {
    Epoch(ConsumerGroupMetadataValue),
    TargetEpoch(ConsumerGroupTargetAssignmentMetadataValue),
    Member(Str, Option<Box<Member>>),
    Target(Str, Option<Partitions>),
    Current(Str, Option<Current>),
    Matches(Str, Option<Matches>),
    SessionDeadline(Str, Option<u64>),
    RebalanceDeadline(Str, Option<u64>),
}

#[derive(Debug, Default)]
pub(crate) struct ConsumerGroup {
    pub(super) id: Str,
    pub(super) metadata: ConsumerGroupMetadataValue,
    pub(super) target_metadata: ConsumerGroupTargetAssignmentMetadataValue,
    pub(super) members: BTreeMap<Str, Box<Member>>,
    pub(super) targets: BTreeMap<Str, Partitions>,
    pub(super) currents: BTreeMap<Str, Current>,
    pub(super) matches: BTreeMap<Str, Matches>,

    /// When each member's session ends, in monotonic microseconds.
    pub(super) session_deadlines: BTreeMap<Str, u64>,
    /// For each member, the deadline for giving up its revoked partitions. For a classic member, this is the deadline
    /// for its next JoinGroup or SyncGroup.
    pub(super) rebalance_deadlines: BTreeMap<Str, u64>,
    /// When the group's timer is due, in monotonic microseconds. Never later than the earliest session or rebalance
    /// deadline.
    pub(super) timer_us: Option<u64>,

    /// From instance id to member id.
    pub(super) static_members: BTreeMap<Str, Str>,
    /// How many members hold each partition. While a compacted log is replayed, there can be more than one.
    pub(super) holders: BTreeMap<Partition, u32>,
    /// For each topic, the number of members that subscribe to it by name plus the number of regular expressions that
    /// match it.
    pub(super) subscribed_topics: BTreeMap<Str, u32>,
    /// How many members use each regular expression.
    pub(super) regexes: BTreeMap<Str, u32>,
    /// The `Topics::version` for which the metadata hash is known to be right.
    pub(super) hashed_version: Option<i64>,
}

impl ConsumerGroup {
    pub(super) fn new(id: &Str) -> Box<ConsumerGroup> {
        let mut group = Box::new(ConsumerGroup { id: id.detached(), ..Default::default() });
        group.metadata.epoch = FIRST_EPOCH;
        group.target_metadata.assignment_epoch = FIRST_EPOCH;
        group
    }

    pub(super) fn target_epoch(&self) -> i32 {
        self.target_metadata.assignment_epoch
    }

    pub(super) fn target(&self, member_id: &str) -> &Partitions {
        static NOTHING: Partitions = Partitions::new();
        self.targets.get(member_id).unwrap_or(&NOTHING)
    }

    pub(super) fn current(&self, member_id: &str) -> &Current {
        static JOINING: Current = Current {
            epoch: JOIN_EPOCH,
            previous_epoch: LEAVE_EPOCH,
            progress: Progress::Stable,
            assigned: Granted::new(),
            revoking: Granted::new(),
        };
        self.currents.get(member_id).unwrap_or(&JOINING)
    }

    pub(super) fn is_reconciled(&self, current: &Current) -> bool {
        current.progress == Progress::Stable && current.epoch == self.target_epoch()
    }

    pub(super) fn is_stable(&self) -> bool {
        self.metadata.epoch <= self.target_epoch()
            && self.currents.values().all(|current| self.is_reconciled(current))
    }

    /// Applies an update, and adds to `edit` both the record to write and the update that undoes it.
    pub(super) fn change(&mut self, update: Update, edit: &mut Edit) {
        edit.records.extend(update.record(&self.id));
        edit.undo.push(Undo::Consumer(self.apply(update)));
    }

    /// Applies an update and returns the update that undoes it.
    pub fn apply(&mut self, update: Update) -> Update {
        match update {
            Update::Epoch(new) => {
                self.hashed_version = None;
                Update::Epoch(replace(&mut self.metadata, new))
            }
            Update::TargetEpoch(new) => Update::TargetEpoch(replace(&mut self.target_metadata, new)),
            Update::Member(id, new) => {
                let old = self.set_member(&id, new);
                Update::Member(id, old)
            }
            Update::Target(id, new) => Update::Target(id.clone(), set(&mut self.targets, &id, new)),
            Update::Current(id, new) => {
                let old = set(&mut self.currents, &id, new);
                let new = self.currents.get(&id).into_iter().flat_map(Current::held);
                recount(&mut self.holders, old.iter().flat_map(Current::held), new);
                Update::Current(id, old)
            }
            Update::Matches(regex, new) => {
                let old = set(&mut self.matches, &regex, new);
                let new = self.matches.get(&regex).into_iter().flat_map(|new| &new.topics);
                if recount(&mut self.subscribed_topics, old.iter().flat_map(|old| &old.topics), new) {
                    self.hashed_version = None;
                }
                Update::Matches(regex, old)
            }
            Update::SessionDeadline(id, at) => {
                self.timer_us = self.timer_us.into_iter().chain(at).min();
                Update::SessionDeadline(id.clone(), set(&mut self.session_deadlines, &id, at))
            }
            Update::RebalanceDeadline(id, at) => {
                self.timer_us = self.timer_us.into_iter().chain(at).min();
                Update::RebalanceDeadline(id.clone(), set(&mut self.rebalance_deadlines, &id, at))
            }
        }
    }

    fn set_member(&mut self, id: &Str, new: Option<Box<Member>>) -> Option<Box<Member>> {
        let replaced = set(&mut self.members, id, new);
        let (old, new) = (replaced.as_deref(), self.members.get(id).map(Box::as_ref));
        let [old_names, new_names] =
            [old, new].map(|member| member.into_iter().flat_map(|member| &member.subscribed_topic_names));
        if recount(&mut self.subscribed_topics, old_names, new_names) {
            self.hashed_version = None;
        }
        recount(&mut self.regexes, old.and_then(regex_of), new.and_then(regex_of));
        if let Some(instance_id) = old.and_then(|old| old.instance_id.as_ref())
            && self.static_members.get(instance_id) == Some(id)
        {
            set(&mut self.static_members, instance_id, None);
        }
        if let Some(instance_id) = new.and_then(|new| new.instance_id.clone()) {
            self.static_members.insert(instance_id, id.detached());
        }
        replaced
    }
}

/// The member's regular expression. An empty one counts as none.
pub(super) fn regex_of(member: &Member) -> Option<&Str> {
    member.subscribed_topic_regex.as_ref().filter(|regex| !regex.is_empty())
}

pub(super) fn is_classic(member: &Member) -> bool {
    member.classic_member_metadata.is_some()
}

/// Copies topic names out of a request or record, sorts them and removes repetitions.
pub(crate) fn sorted_names(names: &[Str]) -> Vec<Str> {
    names.iter().collect::<BTreeSet<_>>().into_iter().map(Str::detached).collect()
}

/// Groups sorted partitions by topic, as messages and records list them.
pub(crate) fn by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a Partition>,
) -> std::vec::IntoIter<(Uuid, Vec<i32>)> {
    let mut topics: Vec<(Uuid, Vec<i32>)> = Vec::new();
    for &(topic_id, index) in partitions {
        match topics.last_mut() {
            Some((last, indexes)) if *last == topic_id => indexes.push(index),
            _ => topics.push((topic_id, vec![index])),
        }
    }
    topics.into_iter()
}

pub(crate) fn of_topic(topic_id: Uuid, indexes: &[i32]) -> impl Iterator<Item = Partition> {
    indexes.iter().map(move |index| (topic_id, *index))
}

/// Sets or removes a value and returns the old one. A new key is copied, so that it does not keep the request's buffer
/// alive.
pub(crate) fn set<V>(map: &mut BTreeMap<Str, V>, key: &Str, value: Option<V>) -> Option<V> {
    match (map.get_mut(key), value) {
        (Some(old), Some(new)) => Some(replace(old, new)),
        (None, Some(new)) => map.insert(key.detached(), new),
        (_, None) => remove(map, key),
    }
}

/// Removes an entry, and frees the map's memory if it is now empty. An emptied `BTreeMap` would keep one node
/// allocated, and most groups are empty most of the time.
fn remove<K: Ord, V>(map: &mut BTreeMap<K, V>, key: &K) -> Option<V> {
    let old = map.remove(key);
    if map.is_empty() {
        *map = BTreeMap::new();
    }
    old
}

/// Increments the counts of the `new` keys and decrements those of the `old` keys. Returns whether any key was added to
/// or removed from `counts`.
pub(crate) fn recount<'a, K: Ord + Clone + 'a>(
    counts: &mut BTreeMap<K, u32>,
    old: impl IntoIterator<Item = &'a K>,
    new: impl IntoIterator<Item = &'a K>,
) -> bool {
    let before = counts.len();
    new.into_iter().for_each(|key| *counts.entry(key.clone()).or_default() += 1);
    let most = counts.len();
    for key in old {
        debug_assert!(counts.contains_key(key), "an old key has been counted");
        match counts.get_mut(key) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = remove(counts, key),
        }
    }
    before < most || counts.len() < most
}
