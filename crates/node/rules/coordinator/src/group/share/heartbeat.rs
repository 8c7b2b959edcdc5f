//! ShareGroupHeartbeat: the one request with which a member joins, changes its subscription, gets its partitions, and
//! leaves. A heartbeat that changes nothing writes nothing.

use std::collections::BTreeMap;

use protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use protocol::messages::{ShareGroupHeartbeatRequest as Request, ShareGroupHeartbeatResponse as Reply};
use protocol::records::group::ShareGroupTargetAssignmentMetadataValue;
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::assignor::assign;
use super::state::*;
use crate::group::consumer::{JOIN_EPOCH, LEAVE_EPOCH, Partition, Partitions, by_topic, sorted_names};
use crate::group::groups::Groups;
use crate::group::io::Response;
use crate::group::journal::Edit;
use crate::group::modern::Refusal;
use crate::group::records::STRING_MAX;
use crate::group::topic_hash::metadata_hash;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, MemberChange, MemberName, Topics};

/// The heartbeat interval while new partitions are on their way, so that a new consumer starts soon.
const EAGER_INTERVAL_MS: i32 = 500;

pub(crate) fn refused_heartbeat(error: ErrorCode) -> Reply {
    Reply { error_code: error.code(), ..Default::default() }
}

pub(crate) fn heartbeat(groups: &mut Groups, caller: &Caller, request: &Request, turn: &mut GroupTurn) {
    let mut edit = Edit::default();
    let result = validate(caller, request).and_then(|()| {
        let group = groups
            .find_share(&request.group_id, (request.member_epoch == JOIN_EPOCH).then_some(&mut edit))?;
        group.admit(request, turn)?;
        Ok(group.heartbeat(caller, request, &mut edit, turn))
    });
    let reply = result.unwrap_or_else(|Refusal { error, message }| {
        groups.revert(&request.group_id, std::mem::take(&mut edit));
        Reply { error_message: Some(Str::from(message)), ..refused_heartbeat(error) }
    });
    groups.write_edit(
        &request.group_id,
        edit,
        Some((caller.token, Response::ShareGroupHeartbeat(reply))),
        turn,
    );
}

/// Runs the checks that do not depend on group state. The error messages match Kafka's, because clients display them.
fn validate(caller: &Caller, request: &Request) -> Result<(), Refusal> {
    let is_blank = |text: &Str| text.trim().is_empty();
    let names = request.subscribed_topic_names.as_deref().unwrap_or_default();
    let mut texts = [&request.group_id, &request.member_id, &caller.client_id]
        .into_iter()
        .chain(&request.rack_id)
        .chain(names);
    let faults = [
        (is_blank(&request.member_id), "MemberId can't be empty."),
        (is_blank(&request.group_id), "GroupId can't be empty."),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId can't be empty."),
        (
            request.member_epoch == JOIN_EPOCH && names.is_empty(),
            "SubscribedTopicNames must be set in first request.",
        ),
        (request.member_epoch < LEAVE_EPOCH, "MemberEpoch is invalid."),
        (texts.any(|text| text.len() > STRING_MAX), "Ids and names can have at most 32767 bytes."),
    ];
    let fault = faults.into_iter().find(|(is_fault, _)| *is_fault);
    fault.map_or(Ok(()), |(_, message)| Err(Refusal::new(ErrorCode::InvalidRequest, message)))
}

impl ShareGroup {
    /// Checks that the sender is a member or may become one. A member may send its previous epoch, because the reply
    /// with the new one can get lost.
    fn admit(&self, request: &Request, turn: &GroupTurn) -> Result<(), Refusal> {
        let id = &request.member_id;
        let epoch = request.member_epoch;
        let limit = turn.config.share.max_size;
        let known =
            self.currents.get(id).map_or([JOIN_EPOCH; 2], |current| [current.epoch, current.previous_epoch]);
        let (error, message) = match (self.members.contains_key(id), epoch) {
            (false, JOIN_EPOCH) if self.members.len() >= limit => (
                ErrorCode::GroupMaxSizeReached,
                format!("The share group has reached its maximum capacity of {limit} members."),
            ),
            (_, JOIN_EPOCH) | (true, LEAVE_EPOCH) => return Ok(()),
            (false, _) => (
                ErrorCode::UnknownMemberId,
                format!("Member {id:.1000} is not a member of group {:.1000}.", self.id),
            ),
            (true, _) if known.contains(&epoch) => return Ok(()),
            (true, _) => (
                ErrorCode::FencedMemberEpoch,
                format!(
                    "The member has epoch {}, not {epoch}. It must give up its partitions and rejoin.",
                    known[0]
                ),
            ),
        };
        Err(Refusal::new(error, message))
    }

    fn heartbeat(&mut self, caller: &Caller, request: &Request, edit: &mut Edit, turn: &GroupTurn) -> Reply {
        let id = &request.member_id;
        let name = || MemberName::of_caller(id, None, caller);
        if request.member_epoch == LEAVE_EPOCH {
            edit.note(name(), MemberChange::Left { reason: None, poll_timeout_ms: None });
            self.remove_members(std::slice::from_ref(id), edit, turn.topics);
            return Reply { member_id: Some(id.clone()), member_epoch: LEAVE_EPOCH, ..Default::default() };
        }
        let is_new = !self.members.contains_key(id);
        let mut has_other_topics = self.subscribe(caller, request, edit, turn);
        if is_new {
            edit.note(name(), MemberChange::Joined { reason: None });
        } else if has_other_topics {
            edit.note(name(), MemberChange::Resubscribed { reason: None });
        }
        if self.checked_version != Some(turn.topics.version()) {
            has_other_topics |=
                metadata_hash(self.subscribed_topics.keys(), turn.topics) != self.metadata.metadata_hash;
            if has_other_topics || self.has_unassigned_partitions(turn.topics) {
                self.raise_epoch(edit, turn.topics);
            }
            self.prepare_states(edit, turn);
            self.checked_version = Some(turn.topics.version());
        }
        self.assign_if_due(edit, turn);
        let has_new_assignment = self.reconcile(id, has_other_topics, edit, turn.topics);
        self.restart_session(id, turn);
        let (current, interval_ms) =
            (&self.currents[id], turn.config.share.of(&self.id).heartbeat_interval_ms);
        // A client names its topics when it joins and after an error. It may have missed the last assignment.
        let assignment = (has_new_assignment || request.subscribed_topic_names.is_some()).then(|| {
            let topics = by_topic(&current.assigned)
                .map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
            Assignment { topic_partitions: topics.collect() }
        });
        let is_eager = self.task.is_some() || !self.is_assigned();
        Reply {
            member_id: Some(id.clone()),
            member_epoch: current.epoch,
            heartbeat_interval_ms: if is_eager { interval_ms.min(EAGER_INTERVAL_MS) } else { interval_ms },
            assignment,
            ..Default::default()
        }
    }

    /// Stores the member if it is new or has changed. Returns whether its topics have changed.
    fn subscribe(&mut self, caller: &Caller, request: &Request, edit: &mut Edit, turn: &GroupTurn) -> bool {
        let old = self.members.get(&request.member_id);
        let old_names = old.map_or(&[][..], |old| &old.subscribed_topic_names);
        let names =
            request.subscribed_topic_names.as_deref().map(sorted_names).filter(|names| names != old_names);
        let rack_id = request.rack_id.as_ref().or(old.and_then(|old| old.rack_id.as_ref()));
        let has_new_names = names.is_some();
        let is_same = |old: &Member| {
            (old.rack_id.as_ref(), &old.client_id, &old.client_host)
                == (rack_id, &caller.client_id, &caller.client_host)
        };
        if has_new_names || !old.is_some_and(is_same) {
            let member = Member {
                rack_id: rack_id.map(Str::detached),
                client_id: caller.client_id.detached(),
                client_host: caller.client_host.detached(),
                subscribed_topic_names: names.unwrap_or_else(|| old_names.to_vec()),
            };
            let names = member.subscribed_topic_names.iter();
            let new_names = names.filter(|name| !self.subscribed_topics.contains_key(*name));
            let new_topics: Vec<Uuid> = new_names.filter_map(|name| turn.topics.id(name)).collect();
            self.change(Update::Member(request.member_id.clone(), Some(member)), edit);
            self.begin_topics(&new_topics, edit, turn);
        }
        has_new_names
    }

    /// The partitions of a topic that have a state.
    fn assignable(&self, name: &str, topics: &dyn Topics) -> Vec<Partition> {
        let found = topics.id(name).and_then(|id| Some((id, self.states.get(&id)?)));
        found
            .into_iter()
            .flat_map(|(id, topic)| topic.initialized.iter().map(move |index| (id, *index)))
            .collect()
    }

    /// Whether partitions have got a state since the targets of this epoch were computed.
    fn has_unassigned_partitions(&self, topics: &dyn Topics) -> bool {
        self.is_assigned() && {
            let assigned: Partitions = self.targets.values().flatten().copied().collect();
            self.subscribed_topics
                .keys()
                .flat_map(|name| self.assignable(name, topics))
                .any(|one| !assigned.contains(&one))
        }
    }

    /// Runs the assignor, but at most once in `share.assignment.interval.ms` (KIP-1263). With such an interval, the run
    /// also waits a moment for states that are being created. The first member of a group does not wait.
    fn assign_if_due(&mut self, edit: &mut Edit, turn: &GroupTurn) {
        let interval_ms = i64::from(turn.config.share.of(&self.id).assignment_interval_ms);
        let age_ms = turn.now.wall_ms.saturating_sub(self.target_metadata.assignment_timestamp);
        let awaits_states =
            interval_ms > 0 && self.task.as_ref().is_some_and(|task| !turn.is_due(task.awaited_until_us));
        if self.is_assigned()
            || (((0..interval_ms).contains(&age_ms) || awaits_states) && !self.targets.is_empty())
        {
            return;
        }
        for (id, target) in self.new_targets(turn.topics) {
            if self.targets.get(&id) != Some(&target) {
                self.change(Update::Target(id, Some(target)), edit);
            }
        }
        let (assignment_epoch, assignment_timestamp) = (self.metadata.epoch, turn.now.wall_ms);
        self.change(
            Update::TargetEpoch(ShareGroupTargetAssignmentMetadataValue {
                assignment_epoch,
                assignment_timestamp,
            }),
            edit,
        );
    }

    /// If all members have the same topics, their partitions are distributed together. Otherwise each topic is
    /// distributed among its own subscribers.
    fn new_targets(&self, topics: &dyn Topics) -> BTreeMap<Str, Partitions> {
        static NOTHING: Partitions = Partitions::new();
        let names: Vec<&Str> = self.subscribed_topics.keys().collect();
        let is_homogeneous =
            self.subscribed_topics.values().all(|count| *count as usize == self.members.len());
        let mut targets: BTreeMap<Str, Partitions> =
            self.members.keys().map(|id| (id.clone(), Partitions::new())).collect();
        for pool in names.chunks(if is_homogeneous { names.len().max(1) } else { 1 }) {
            let partitions: Vec<Partition> =
                pool.iter().flat_map(|name| self.assignable(name, topics)).collect();
            let subscribers = self
                .members
                .iter()
                .filter(|(_, member)| member.subscribed_topic_names.binary_search(pool[0]).is_ok());
            let (ids, previous): (Vec<&Str>, Vec<&Partitions>) =
                subscribers.map(|(id, _)| (id, self.targets.get(id).unwrap_or(&NOTHING))).unzip();
            for (id, target) in ids.into_iter().zip(assign(&partitions, &previous)) {
                targets.entry(id.clone()).or_default().extend(target);
            }
        }
        targets
    }

    /// Gives a member its target, without topics that it has left or that were deleted since. Returns whether its
    /// partitions have changed.
    fn reconcile(&mut self, id: &Str, has_other_topics: bool, edit: &mut Edit, topics: &dyn Topics) -> bool {
        let (old, epoch) = (self.currents.get(id), self.target_metadata.assignment_epoch);
        if !has_other_topics && old.is_some_and(|old| old.epoch == epoch) {
            return false;
        }
        let names = &self.members[id].subscribed_topic_names;
        let is_wanted = |(topic_id, _): &&Partition| {
            topics.name(*topic_id).is_some_and(|name| names.binary_search(&name).is_ok())
        };
        let assigned: Partitions =
            self.targets.get(id).into_iter().flatten().filter(is_wanted).copied().collect();
        let previous_epoch =
            old.map_or(JOIN_EPOCH, |old| if old.epoch == epoch { old.previous_epoch } else { old.epoch });
        let is_changed = old.is_none_or(|old| old.assigned != assigned);
        self.change(Update::Current(id.clone(), Some(Current { epoch, previous_epoch, assigned })), edit);
        is_changed
    }

    /// Restarts the member's session timeout. This is not undone if a write fails.
    pub(super) fn restart_session(&mut self, id: &Str, turn: &GroupTurn) {
        let deadline_us = turn.after_ms(turn.config.share.of(&self.id).session_timeout_ms);
        crate::group::consumer::set(&mut self.session_deadlines, id, Some(deadline_us));
        self.timer_us = Some(self.timer_us.map_or(deadline_us, |at_us| at_us.min(deadline_us)));
    }
}
