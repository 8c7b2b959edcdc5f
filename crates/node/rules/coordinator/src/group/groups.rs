//! All groups of one partition, and how records of offsets change them. Such a record is applied when it is committed,
//! or when the log is loaded. `journal` has the changes of consumer groups and streams groups.

use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;
use types::{Offset, ProducerId};

use super::consumer::ConsumerGroup;
use super::entry::{Group, Membership};
use super::journal::Journal;
use super::pending::Change;
use super::view::Counts;

/// The groups by id, plus an index from each open transaction to the groups for which it has pending offsets.
#[derive(Debug, Default)]
pub(crate) struct Groups {
    pub by_id: BTreeMap<Str, Group>,
    pub transactions: BTreeMap<ProducerId, BTreeSet<Str>>,
    pub journal: Journal,
    pub counts: Counts,
}

impl Groups {
    pub fn entry(&mut self, id: &Str) -> &mut Group {
        if !self.by_id.contains_key(id) {
            self.by_id.insert(id.detached(), Group::default());
        }
        self.by_id.get_mut(id).expect("inserted above")
    }

    pub fn consumer(&mut self, id: &Str) -> Option<&mut ConsumerGroup> {
        if let Membership::Consumer(group) = &mut self.by_id.get_mut(id)?.membership {
            Some(group)
        } else {
            None
        }
    }

    /// If `condition` holds, drops the group's membership state and keeps only its offsets. A group without offsets is
    /// then removed entirely.
    pub fn remove_membership_if(&mut self, id: &Str, condition: impl FnOnce(&mut Membership) -> bool) {
        if let Some(group) = self.by_id.get_mut(id)
            && condition(&mut group.membership)
        {
            group.membership = Membership::None;
        }
        self.remove_if_unused(id);
    }

    pub fn remove_if_unused(&mut self, id: &Str) {
        if self.by_id.get(id).is_some_and(Group::is_unused) {
            self.by_id.remove(id);
        }
    }

    /// Applies the change of one committed record. `record_offset` is the offset of that record, and `producer` is
    /// set if the record belongs to a transaction.
    pub fn apply(&mut self, change: Change, record_offset: Offset, producer: Option<ProducerId>) {
        match change {
            Change::Nothing => {}
            Change::Offset { group: id, topic, partition, mut offset } => {
                offset.record_offset = record_offset;
                let group = self.entry(&id);
                let Some(producer) = producer else {
                    return group.offsets.put(&topic, partition, offset);
                };
                group
                    .pending_transactional_offsets
                    .entry(producer)
                    .or_default()
                    .put(&topic, partition, offset);
                self.transactions.entry(producer).or_default().insert(id.detached());
            }
            Change::OffsetRemoved { group: id, topic, partition } => {
                self.remove_offset(&id, &topic, partition)
            }
            Change::GroupRemoved { group: id, generation } => {
                if let Some(group) = self.by_id.get_mut(&id) {
                    group.on_tombstone_committed(generation);
                }
                self.remove_if_unused(&id);
            }
        }
    }

    /// Removes one offset of a group. The group stays, even without offsets, until its own tombstone is committed.
    fn remove_offset(&mut self, id: &Str, topic: &Str, partition: i32) {
        let Some(group) = self.by_id.get_mut(id) else { return };
        group.offsets.remove(topic, partition);
        group.forget_start(topic, partition);
        group.pending_transactional_offsets.retain(|producer, offsets| {
            offsets.remove(topic, partition);
            let is_over = offsets.is_empty();
            if is_over && let Some(groups) = self.transactions.get_mut(producer) {
                groups.remove(id);
            }
            !is_over
        });
        self.transactions.retain(|_, groups| !groups.is_empty());
    }

    /// Ends a transaction: its offsets become the committed ones, or are dropped.
    pub fn end_transaction(&mut self, producer: ProducerId, commit: bool) {
        for id in self.transactions.remove(&producer).unwrap_or_default() {
            let Some(group) = self.by_id.get_mut(&id) else { continue };
            let Some(pending) = group.pending_transactional_offsets.remove(&producer) else { continue };
            for (topic, partition, offset) in pending.iter().filter(|_| commit) {
                let is_newer = group
                    .offsets
                    .get(topic, partition)
                    .is_none_or(|existing| offset.record_offset > existing.record_offset);
                if is_newer {
                    group.offsets.put(topic, partition, offset.clone());
                }
            }
        }
    }
}
