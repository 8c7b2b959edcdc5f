//! Finds, adds, changes and removes members of either protocol, and raises the group epoch when the group needs a new
//! assignment.

use std::collections::BTreeSet;

use protocol::records::group::{ConsumerGroupMetadataValue, ConsumerGroupTargetAssignmentMetadataValue};
use protocol::{ErrorCode, Str};

use super::state::*;
use crate::group::journal::Edit;
use crate::group::modern::Refusal;
use crate::group::topic_hash::metadata_hash;
use crate::group::turn::GroupTurn;
use crate::runtime::{MemberChange, MemberName};

/// A member with default values, before any fields from its request are applied.
pub(super) fn new_member() -> Member {
    Member {
        instance_id: None,
        rack_id: None,
        subscribed_topic_regex: Some(Str::default()),
        server_assignor: None,
        classic_member_metadata: None,
        ..Default::default()
    }
}

pub(super) fn name_of(id: &Str, member: &Member) -> MemberName {
    MemberName::stored(id, member.instance_id.as_ref(), &member.client_id, &member.client_host)
}

impl ConsumerGroup {
    /// What it means that a member with these ids joins now.
    pub(super) fn kind_of_join(
        &self,
        id: &Str,
        instance_id: Option<&Str>,
        reason: Option<Str>,
    ) -> MemberChange {
        if self.members.contains_key(id) {
            MemberChange::Rejoined { reason }
        } else if instance_id.is_some_and(|instance_id| self.static_members.contains_key(instance_id)) {
            MemberChange::Returned { reason }
        } else {
            MemberChange::Joined { reason }
        }
    }

    /// Finds a member. For a static member, also checks that the instance id still belongs to this member id.
    pub(super) fn find_member(&self, id: &str, instance_id: Option<&Str>) -> Result<&Member, Refusal> {
        let unknown = |message: String| Refusal::new(ErrorCode::UnknownMemberId, message);
        if let Some(instance_id) = instance_id {
            let owner = self.static_members.get(instance_id);
            let owner = owner.ok_or_else(|| unknown(format!("Instance id {instance_id} is unknown.")))?;
            if owner != id {
                let message = format!(
                    "Static member {id} with instance id {instance_id} was fenced by member {owner}."
                );
                return Err(Refusal::new(ErrorCode::FencedInstanceId, message));
            }
        }
        let member = self.members.get(id).map(Box::as_ref);
        member.ok_or_else(|| unknown(format!("Member {id} is not a member of group {}.", self.id)))
    }

    /// Rejects a new member if the group is full. A returning static member does not count as new.
    pub(super) fn validate_capacity(
        &self,
        id: &str,
        instance_id: Option<&Str>,
        turn: &GroupTurn,
    ) -> Result<(), Refusal> {
        let limit = turn.config.consumer.max_size;
        if self.members.len() < limit
            || self.members.contains_key(id)
            || instance_id.is_some_and(|instance_id| self.static_members.contains_key(instance_id))
        {
            return Ok(());
        }
        let message = format!("The consumer group has reached its maximum capacity of {limit} members.");
        Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message))
    }

    /// Stores the member if it has changed, and raises the group epoch if subscriptions, topics or the group's assignor
    /// have changed. Returns whether the member's subscription has changed.
    pub(super) fn subscribe(
        &mut self,
        id: &Str,
        changed: Option<Member>,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) -> bool {
        let Some(new) = changed else {
            self.update_epoch(false, edit, turn);
            return false;
        };
        let old = self.members.get(id).map(Box::as_ref);
        let has_new_names =
            old.map_or(&[][..], |old| &old.subscribed_topic_names) != new.subscribed_topic_names;
        let (old_regex, new_regex) = (old.and_then(regex_of), regex_of(&new));
        let has_new_regex = old_regex != new_regex;
        // If the member had no regex before and its new one is not resolved yet, do not raise the group epoch for it.
        // Resolving the regex will do that.
        let awaits_matches =
            old_regex.is_none() && new_regex.is_some_and(|regex| !self.matches.contains_key(regex));
        let has_new_vote = old.and_then(|old| old.server_assignor.as_ref()) != new.server_assignor.as_ref();
        let old_assignor = has_new_vote.then(|| self.assignor(turn));
        self.change(Update::Member(id.clone(), Some(Box::new(new))), edit);
        self.remove_unused_matches(edit);
        // Static members can change the assignor by a restart that changes nothing else (KAFKA-20434).
        let has_new_assignor = old_assignor.is_some_and(|old| old != self.assignor(turn));
        self.update_epoch(
            has_new_names || (has_new_regex && !awaits_matches) || has_new_assignor,
            edit,
            turn,
        );
        has_new_names || has_new_regex
    }

    /// Raises the group epoch if `must_raise` is set or if the subscribed topics have changed.
    pub(super) fn update_epoch(&mut self, must_raise: bool, edit: &mut Edit, turn: &GroupTurn) {
        let version = Some(turn.topics.version());
        let metadata_hash = match self.hashed_version == version {
            true => self.metadata.metadata_hash,
            false => metadata_hash(self.subscribed_topics.keys(), turn.topics),
        };
        if must_raise || metadata_hash != self.metadata.metadata_hash {
            let epoch = self.metadata.epoch.saturating_add(1);
            self.change(Update::Epoch(ConsumerGroupMetadataValue { epoch, metadata_hash }), edit);
            edit.rebalances += 1;
        }
        self.hashed_version = version;
    }

    /// Transfers a static member's state and partitions from its old member id to its new one.
    pub(super) fn replace_static(&mut self, old_id: &Str, new_id: &Str, edit: &mut Edit) {
        let (member, target) = (self.members.get(old_id).cloned(), self.target(old_id).clone());
        let current =
            Current { epoch: JOIN_EPOCH, previous_epoch: JOIN_EPOCH, ..self.current(old_id).clone() };
        self.erase(old_id, edit);
        self.change(Update::Member(new_id.clone(), member), edit);
        self.change(Update::Target(new_id.clone(), Some(target)), edit);
        self.change(Update::Current(new_id.clone(), Some(current)), edit);
    }

    /// Removes members. If only classic members remain, the group becomes a classic group.
    pub(super) fn remove_members(&mut self, ids: &BTreeSet<Str>, edit: &mut Edit, turn: &mut GroupTurn) {
        let Some(first) = ids.first() else { return };
        ids.iter().for_each(|id| self.erase(id, edit));
        if self.can_downgrade(turn) {
            return self.downgrade(Some(first), edit, turn);
        }
        self.remove_unused_matches(edit);
        self.update_epoch(true, edit, turn);
        // No heartbeat will compute the assignment of an empty group (KAFKA-20442).
        if self.members.is_empty() {
            let assignment_epoch = self.metadata.epoch;
            let target =
                ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp: 0 };
            self.change(Update::TargetEpoch(target), edit);
        }
    }

    /// Deletes all state of a member. Keep this order: Kafka refuses to load the resulting tombstones in any other.
    fn erase(&mut self, id: &Str, edit: &mut Edit) {
        self.change(Update::Current(id.clone(), None), edit);
        self.change(Update::Target(id.clone(), None), edit);
        self.change(Update::Member(id.clone(), None), edit);
        self.change(Update::SessionDeadline(id.clone(), None), edit);
        self.change(Update::RebalanceDeadline(id.clone(), None), edit);
    }

    /// Restarts the member's session timeout. This is not undone if a write fails, because the member is alive
    /// regardless.
    pub(super) fn restart_session(&mut self, id: &Str, turn: &GroupTurn) {
        let timeout_ms = self.session_timeout_ms(id, turn);
        self.apply(Update::SessionDeadline(id.clone(), Some(turn.after_ms(timeout_ms))));
    }

    pub(super) fn session_timeout_ms(&self, id: &Str, turn: &GroupTurn) -> i32 {
        match self.members.get(id).and_then(|member| member.classic_member_metadata.as_ref()) {
            Some(classic) => classic.session_timeout_ms,
            None => turn.config.consumer.of(&self.id).session_timeout_ms,
        }
    }

    /// The update that starts the member's rebalance timeout.
    pub(super) fn rebalance_timeout(&self, id: &Str, turn: &GroupTurn) -> Update {
        let deadline = self.members.get(id).map(|member| turn.after_ms(member.rebalance_timeout_ms));
        Update::RebalanceDeadline(id.clone(), deadline)
    }
}
