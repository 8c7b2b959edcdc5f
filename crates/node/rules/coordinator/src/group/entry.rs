//! Everything stored under one group id: the protocol-specific membership state and the committed offsets.

use std::collections::BTreeMap;

use protocol::Str;
use types::ProducerId;

use super::classic::{ClassicGroup, State};
use super::consumer::ConsumerGroup;
use super::journal::{Edit, Undo};
use super::modern::ModernGroup;
use super::offsets::{Offsets, Starts};
use super::pending::Change;
use super::records;
use super::share::ShareGroup;
use super::streams::StreamsGroup;
use super::turn::GroupTurn;
use crate::runtime::WriteRecord;

/// The type of a group and its members. The offsets of a group stay when its type changes.
#[derive(Debug, Default)]
pub(crate) enum Membership {
    /// The group has only offsets. Kafka calls it a simple group.
    #[default]
    None,
    Classic(Box<ClassicGroup>),
    Consumer(Box<ConsumerGroup>),
    Streams(Box<StreamsGroup>),
    Share(Box<ShareGroup>),
}

#[derive(Debug, Default)]
pub(crate) struct Group {
    pub membership: Membership,
    pub offsets: Offsets,
    pub starts: Starts,
    /// When a member has last joined, or a sweep has last seen members, in milliseconds since 1970.
    pub last_member_ms: i64,
    /// Whether all offsets that the last sweep has kept are overdue, and no member has joined since.
    pub has_only_overdue_offsets: bool,
    /// Offsets written by open transactions. OffsetFetch does not return them until the commit marker arrives.
    pub pending_transactional_offsets: BTreeMap<ProducerId, Offsets>,
    /// The time at which this group is currently scheduled in the coordinator's `timers`.
    pub scheduled_timer_us: Option<u64>,
    /// After a failed write, no timer of the group runs before this time.
    pub timers_backoff_until_us: u64,
}

impl Group {
    pub fn classic(&self) -> Option<&ClassicGroup> {
        if let Membership::Classic(classic) = &self.membership { Some(classic) } else { None }
    }

    pub fn classic_mut(&mut self) -> Option<&mut ClassicGroup> {
        if let Membership::Classic(classic) = &mut self.membership { Some(classic) } else { None }
    }

    pub fn modern(&self) -> Option<&dyn ModernGroup> {
        match &self.membership {
            Membership::None | Membership::Classic(_) => None,
            Membership::Consumer(group) => Some(&**group),
            Membership::Streams(group) => Some(&**group),
            Membership::Share(group) => Some(&**group),
        }
    }

    pub fn modern_mut(&mut self) -> Option<&mut dyn ModernGroup> {
        match &mut self.membership {
            Membership::None | Membership::Classic(_) => None,
            Membership::Consumer(group) => Some(&mut **group),
            Membership::Streams(group) => Some(&mut **group),
            Membership::Share(group) => Some(&mut **group),
        }
    }

    /// Changes the type of the group. Adds the tombstones for the old type to `edit`, but no records for the new type.
    pub fn replace_membership(&mut self, id: &Str, new: Membership, edit: &mut Edit) {
        if let Some(modern) = self.modern() {
            modern.append_tombstones(&mut edit.records);
        } else if self.classic().is_some() {
            edit.records.push(records::group_tombstone(id));
        }
        edit.undo.push(Undo::Membership(std::mem::replace(&mut self.membership, new)));
    }

    /// When the group's timer is due, in monotonic microseconds.
    pub fn timer_us(&self) -> Option<u64> {
        let due_us = match self.classic() {
            Some(classic) => classic.timer_us?,
            None => self.modern()?.timer_us()?,
        };
        Some(due_us.max(self.timers_backoff_until_us))
    }

    /// An offset commit counts as a heartbeat, except while the group waits for its members' SyncGroups.
    pub fn restart_session_on_commit(&mut self, member_id: &str, turn: &GroupTurn) {
        if let Some(classic) = self.classic_mut()
            && matches!(classic.state, State::Stable | State::PreparingRebalance)
        {
            classic.restart_session(member_id, turn);
        }
    }

    pub fn has_pending_transactional_offset(&self, topic: &str, partition: i32) -> bool {
        self.pending_transactional_offsets.values().any(|offsets| offsets.get(topic, partition).is_some())
    }

    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        match self.classic() {
            Some(classic) => classic.is_subscribed_to(topic),
            None => self.modern().is_some_and(|modern| modern.is_subscribed_to(topic)),
        }
    }

    pub fn member_count(&self) -> usize {
        match self.classic() {
            Some(classic) => classic.members.len(),
            None => self.modern().map_or(0, ModernGroup::member_count),
        }
    }

    pub fn has_members(&self) -> bool {
        self.classic().map_or_else(|| self.member_count() > 0, |classic| classic.state != State::Empty)
    }

    /// Whether the group would have expired in Kafka. Its lag raises no alert.
    pub fn is_abandoned(&self) -> bool {
        self.has_only_overdue_offsets && !self.has_members()
    }

    /// Whether the group has neither members nor pending members, which are clients that have been given a member id
    /// but have not joined yet.
    pub fn is_idle(&self) -> bool {
        !self.has_members() && self.classic().is_none_or(|classic| classic.pending_members.is_empty())
    }

    /// Whether the entry holds nothing and can be removed.
    pub fn is_unused(&self) -> bool {
        matches!(self.membership, Membership::None)
            && self.offsets.is_empty()
            && self.pending_transactional_offsets.is_empty()
    }

    pub fn state_name(&self) -> &'static str {
        match self.classic() {
            Some(classic) => classic.state.name(),
            None => self.modern().map_or(State::Empty.name(), ModernGroup::state_name),
        }
    }

    pub fn type_name(&self) -> &'static str {
        self.modern().map_or("classic", ModernGroup::type_name)
    }

    pub fn protocol_type(&self) -> Str {
        match self.classic() {
            Some(classic) => classic.protocol_type.clone().unwrap_or_default(),
            None => Str::from_static(self.modern().map_or("", ModernGroup::type_name)),
        }
    }

    /// The tombstone for a classic group or an offsets-only group. Tombstones for the group's offsets are not included.
    pub fn classic_tombstone(&self, id: &Str) -> (WriteRecord, Change) {
        let generation = self.classic().map_or(0, |classic| classic.generation);
        (records::group_tombstone(id), Change::GroupRemoved { group: id.clone(), generation })
    }

    /// Called when the record from `classic_tombstone` is committed. Removes the group, unless members have joined in
    /// the meantime.
    pub fn on_tombstone_committed(&mut self, generation: i32) {
        if self
            .classic()
            .is_some_and(|classic| classic.state == State::Empty && classic.generation == generation)
        {
            self.membership = Membership::None;
        }
    }
}
