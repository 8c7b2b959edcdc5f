//! The state of a share group. Each kind of record has one field, and `apply` is the only code that changes these
//! fields. Commands, the replay of the log and the undoing of a failed write all go through it.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::replace;

use protocol::records::group::*;
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::task::RunningTask;
use crate::group::consumer::{FIRST_EPOCH, Partitions, recount, set};
use crate::group::entry::Membership;
use crate::group::groups::Groups;
use crate::group::journal::{Edit, Undo};
use crate::group::modern::Refusal;
use crate::group::topic_hash::metadata_hash;
use crate::group::turn::GroupTurn;
use crate::runtime::Topics;

/// The metadata that a member has sent about itself. Its topic names are sorted and distinct.
pub(crate) type Member = ShareGroupMemberMetadataValue;

/// The epoch of a member and the partitions that it was told.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Current {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub assigned: Partitions,
}

/// What the share coordinators have for one topic of the group. A partition in neither set has come after the
/// subscription, and its state may exist too.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct TopicStates {
    pub name: Str,
    /// The partitions that were there when the group began to use the topic, until their state is known to exist.
    pub initializing: BTreeSet<i32>,
    pub initialized: BTreeSet<i32>,
    /// True if the states of the topic are to be deleted. Some may be gone already.
    pub is_deleting: bool,
}

impl TopicStates {
    /// The entry of a topic that the group begins to use now.
    pub(super) fn beginning(id: Uuid, topics: &dyn Topics) -> TopicStates {
        let name = topics.name(id).unwrap_or_default();
        let initializing = (0..topics.partition_count(&name).unwrap_or(0)).collect();
        TopicStates { name, initializing, ..Default::default() }
    }
}

pub(crate) type States = BTreeMap<Uuid, TopicStates>;

/// A new value for one part of a group's state. A `Str` is a member id, and `None` removes that entry.
#[derive(Debug)]
pub(crate) enum Update {
    Epoch(ShareGroupMetadataValue),
    TargetEpoch(ShareGroupTargetAssignmentMetadataValue),
    States(States),
    Member(Str, Option<Member>),
    Target(Str, Option<Partitions>),
    Current(Str, Option<Current>),
}

#[derive(Debug, Default)]
pub(crate) struct ShareGroup {
    pub(super) id: Str,
    pub(super) metadata: ShareGroupMetadataValue,
    pub(super) target_metadata: ShareGroupTargetAssignmentMetadataValue,
    pub(super) states: States,
    pub(super) members: BTreeMap<Str, Member>,
    pub(super) targets: BTreeMap<Str, Partitions>,
    pub(super) currents: BTreeMap<Str, Current>,

    /// When each member's session ends, in monotonic microseconds.
    pub(super) session_deadlines: BTreeMap<Str, u64>,
    /// When the group's timer is due. Never later than the end of any session.
    pub(super) timer_us: Option<u64>,
    /// How many members subscribe to each topic.
    pub(super) subscribed_topics: BTreeMap<Str, u32>,
    /// The `Topics::version` for which the epoch and the states are known to need no change.
    pub(super) checked_version: Option<i64>,
    pub(super) task: Option<RunningTask>,
}

impl ShareGroup {
    pub(super) fn new(id: &Str) -> Box<ShareGroup> {
        let mut group = Box::new(ShareGroup { id: id.detached(), ..Default::default() });
        (group.metadata.epoch, group.target_metadata.assignment_epoch) = (FIRST_EPOCH, FIRST_EPOCH);
        group
    }

    pub(super) fn is_assigned(&self) -> bool {
        self.metadata.epoch <= self.target_metadata.assignment_epoch
    }

    pub(super) fn raise_epoch(&mut self, edit: &mut Edit, topics: &dyn Topics) {
        // These topics have come after the subscription. Each topic in the hash needs an entry: see `adopt_topics`.
        let created = self.topics_without_entry(topics);
        if !created.is_empty() {
            self.change_states(edit, topics, |states| {
                for (id, name) in created {
                    states.insert(id, TopicStates { name, ..Default::default() });
                }
            });
        }
        let metadata_hash = metadata_hash(self.subscribed_topics.keys(), topics);
        let epoch = self.metadata.epoch.saturating_add(1);
        self.change(Update::Epoch(ShareGroupMetadataValue { epoch, metadata_hash }), edit);
        edit.rebalances += 1;
    }

    /// Removes members. Keep the order of the tombstones: Kafka refuses to load them in any other.
    pub(super) fn remove_members(&mut self, ids: &[Str], edit: &mut Edit, topics: &dyn Topics) {
        for id in ids {
            self.change(Update::Current(id.clone(), None), edit);
            self.change(Update::Target(id.clone(), None), edit);
            self.change(Update::Member(id.clone(), None), edit);
        }
        self.raise_epoch(edit, topics);
        // No heartbeat will compute the assignment of an empty group (KAFKA-20442).
        if self.members.is_empty() {
            let assignment_epoch = self.metadata.epoch;
            let target =
                ShareGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp: 0 };
            self.change(Update::TargetEpoch(target), edit);
        }
    }

    /// Records which partitions these topics have now, unless the group already uses them. Only these partitions can
    /// have records that are older than the subscription, so only they start by `share.auto.offset.reset`.
    /// A topic that replaces one of the group's has come after the subscription.
    pub(super) fn begin_topics(&mut self, ids: &[Uuid], edit: &mut Edit, turn: &GroupTurn) {
        let follows_names = turn.config.gives_starts && !turn.config.share.of(&self.id).has_own_start;
        let mut new = States::new();
        for id in ids.iter().filter(|id| !self.states.contains_key(id)) {
            let mut topic = TopicStates::beginning(*id, turn.topics);
            let is_recreated = self.states.values().any(|old| old.name == topic.name && !old.is_deleting);
            if follows_names && is_recreated && !turn.topics.is_copy(&topic.name) {
                topic.initializing.clear();
            }
            new.insert(*id, topic);
        }
        if !new.is_empty() {
            self.change_states(edit, turn.topics, |states| states.extend(new));
        }
    }

    /// Begins the subscribed topics that an earlier coordinator has seen, as its hash shows, but has not recorded. Kafka
    /// and Barnabas 0.4.0 leave such topics. They would count as created later, and all their records would be delivered.
    pub(super) fn adopt_topics(&mut self, topics: &dyn Topics) {
        let unrecorded = self.topics_without_entry(topics);
        if unrecorded.is_empty()
            || metadata_hash(self.subscribed_topics.keys(), topics) != self.metadata.metadata_hash
        {
            return;
        }
        let mut states = self.states.clone();
        states.extend(unrecorded.into_iter().map(|(id, _)| (id, TopicStates::beginning(id, topics))));
        // The task for these topics writes the record.
        self.apply(Update::States(states));
    }

    /// The subscribed topics that exist and are not in `states`.
    fn topics_without_entry(&self, topics: &dyn Topics) -> Vec<(Uuid, Str)> {
        let existing =
            self.subscribed_topics.keys().filter_map(|name| Some((topics.id(name)?, name.clone())));
        existing.filter(|(id, _)| !self.states.contains_key(id)).collect()
    }

    /// Changes the states, and forgets deleted topics. The share coordinators remove those by themselves.
    pub(super) fn change_states(
        &mut self,
        edit: &mut Edit,
        topics: &dyn Topics,
        change: impl FnOnce(&mut States),
    ) {
        let mut states = self.states.clone();
        change(&mut states);
        states.retain(|id, _| topics.name(*id).is_some());
        self.change(Update::States(states), edit);
    }

    /// Applies an update, and adds to `edit` both the record to write and the update that undoes it.
    pub(super) fn change(&mut self, update: Update, edit: &mut Edit) {
        edit.records.push(update.record(&self.id));
        edit.undo.push(Undo::Share(self.apply(update)));
    }

    /// Applies an update and returns the update that undoes it.
    pub fn apply(&mut self, update: Update) -> Update {
        if !matches!(update, Update::Current(..)) {
            self.checked_version = None;
        }
        match update {
            Update::Epoch(new) => Update::Epoch(replace(&mut self.metadata, new)),
            Update::TargetEpoch(new) => Update::TargetEpoch(replace(&mut self.target_metadata, new)),
            Update::States(new) => Update::States(replace(&mut self.states, new)),
            Update::Member(id, new) => {
                let old = set(&mut self.members, &id, new);
                let [old_names, new_names] = [old.as_ref(), self.members.get(&id)]
                    .map(|member| member.into_iter().flat_map(|member| &member.subscribed_topic_names));
                recount(&mut self.subscribed_topics, old_names, new_names);
                Update::Member(id, old)
            }
            Update::Target(id, new) => Update::Target(id.clone(), set(&mut self.targets, &id, new)),
            Update::Current(id, new) => Update::Current(id.clone(), set(&mut self.currents, &id, new)),
        }
    }
}

impl Groups {
    pub fn share(&mut self, id: &Str) -> Option<&mut ShareGroup> {
        if let Membership::Share(group) = &mut self.by_id.get_mut(id)?.membership {
            Some(group)
        } else {
            None
        }
    }

    /// Finds a share group. With an `edit`, a group that does not exist is created.
    pub(super) fn find_share(
        &mut self,
        id: &Str,
        edit: Option<&mut Edit>,
    ) -> Result<&mut ShareGroup, Refusal> {
        if let Some(edit) = edit.filter(|_| self.by_id.get(id).is_none_or(|group| group.is_unused())) {
            self.entry(id).replace_membership(id, Membership::Share(ShareGroup::new(id)), edit);
        }
        let message = match self.by_id.get_mut(id).map(|entry| &mut entry.membership) {
            Some(Membership::Share(group)) => return Ok(group),
            Some(_) => format!("Group {id:.1000} is not a share group."),
            None => format!("Group {id:.1000} not found."),
        };
        Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
    }
}
