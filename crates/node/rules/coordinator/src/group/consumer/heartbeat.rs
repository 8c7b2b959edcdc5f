//! ConsumerGroupHeartbeat: the one request with which a member joins, changes its subscription, confirms that it has
//! given up partitions, gets new ones, and leaves. A heartbeat that changes nothing writes nothing.

use std::borrow::Cow;

use protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use protocol::messages::{ConsumerGroupHeartbeatRequest as Request, ConsumerGroupHeartbeatResponse as Reply};
use protocol::{ErrorCode, Str};

use super::membership::new_member;
use super::state::*;
use super::{migration, pattern};
use crate::group::entry::Membership;
use crate::group::groups::Groups;
use crate::group::io::Response;
use crate::group::journal::{Edit, Undo};
use crate::group::modern::Refusal;
use crate::group::records::STRING_MAX;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, MemberChange, MemberName};

/// The first version in which the client chooses its member id (KIP-1082).
const CLIENT_MEMBER_ID_SINCE: i16 = 1;
const UNCHANGED_TIMEOUT: i32 = -1;

pub(crate) fn refused_heartbeat(error: ErrorCode) -> Reply {
    Reply { error_code: error.code(), ..Default::default() }
}

pub(crate) fn heartbeat(groups: &mut Groups, caller: &Caller, request: &Request, turn: &mut GroupTurn) {
    let mut edit = Edit::default();
    let result = validate(caller, request, turn).and_then(|()| {
        let group = find_group(groups, request, &mut edit, turn)?;
        match request.member_epoch {
            LEAVE_EPOCH | STATIC_LEAVE_EPOCH => group.leave(caller, request, &mut edit, turn),
            _ => group.heartbeat(caller, request, &mut edit, turn),
        }
    });
    let reply = result.unwrap_or_else(|Refusal { error, message }| {
        groups.revert(&request.group_id, std::mem::take(&mut edit));
        // Truncate the message: it quotes strings from the request, which together may be too long for a response.
        let message = &message[..message.floor_char_boundary(STRING_MAX)];
        Reply { error_message: Some(Str::from(message)), ..refused_heartbeat(error) }
    });
    // If this heartbeat converted a classic group to a consumer group, tell the members that were waiting in the
    // classic rebalance to rejoin.
    for step in &mut edit.undo {
        if let Undo::Membership(Membership::Classic(replaced)) = step {
            replaced.interrupt_rebalance(turn);
        }
    }
    let reply = (caller.token, Response::ConsumerGroupHeartbeat(reply));
    groups.write_edit(&request.group_id, edit, Some(reply), turn);
}

/// Runs the checks that do not depend on group state. The error messages match Kafka's, because clients display them.
fn validate(caller: &Caller, request: &Request, turn: &GroupTurn) -> Result<(), Refusal> {
    let is_blank = |text: &Str| text.trim().is_empty();
    let (epoch, joins) = (request.member_epoch, request.member_epoch == JOIN_EPOCH);
    let needs_member_id = caller.version >= CLIENT_MEMBER_ID_SINCE || epoch > 0 || epoch == LEAVE_EPOCH;
    let mut texts = [&request.group_id, &request.member_id, &caller.client_id]
        .into_iter()
        .chain(
            [&request.instance_id, &request.rack_id, &request.subscribed_topic_regex].into_iter().flatten(),
        )
        .chain(request.subscribed_topic_names.iter().flatten());
    let faults = [
        (needs_member_id && is_blank(&request.member_id), "MemberId can't be empty."),
        (is_blank(&request.group_id), "GroupId can't be empty."),
        (request.instance_id.as_ref().is_some_and(is_blank), "InstanceId can't be empty."),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId can't be empty."),
        (
            joins && request.rebalance_timeout_ms == UNCHANGED_TIMEOUT,
            "RebalanceTimeoutMs must be provided in first request.",
        ),
        (
            joins && !request.topic_partitions.as_ref().is_some_and(Vec::is_empty),
            "TopicPartitions must be empty when (re-)joining.",
        ),
        (
            joins && request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none(),
            "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
        ),
        (epoch == STATIC_LEAVE_EPOCH && request.instance_id.is_none(), "InstanceId can't be null."),
        (epoch < STATIC_LEAVE_EPOCH, "MemberEpoch is invalid."),
        (
            texts.any(|text| text.len() > STRING_MAX),
            "Ids, names and regular expressions can have at most 32767 bytes.",
        ),
    ];
    if let Some((_, message)) = faults.into_iter().find(|(is_fault, _)| *is_fault) {
        return Err(Refusal::new(ErrorCode::InvalidRequest, message));
    }
    let names = || turn.config.assignors.iter().map(|assignor| assignor.name());
    match &request.server_assignor {
        Some(asked) if !names().any(|name| asked == name) => {
            let names = names().collect::<Vec<_>>().join(", ");
            let message = format!("ServerAssignor {asked} is not supported. Supported assignors: {names}.");
            Err(Refusal::new(ErrorCode::UnsupportedAssignor, message))
        }
        _ => Ok(()),
    }
}

/// Finds the group. A member that joins creates the group, or converts a classic group.
fn find_group<'a>(
    groups: &'a mut Groups,
    request: &Request,
    edit: &mut Edit,
    turn: &GroupTurn,
) -> Result<&'a mut ConsumerGroup, Refusal> {
    let id = &request.group_id;
    if request.member_epoch == JOIN_EPOCH {
        let entry = groups.entry(id);
        let updates = match &entry.membership {
            Membership::None => Some(Vec::new()),
            Membership::Classic(classic) => Some(migration::upgrade(classic, turn)?),
            _ => None,
        };
        if let Some(updates) = updates {
            entry.replace_membership(id, Membership::None, edit);
            let mut group = ConsumerGroup::new(id);
            updates.into_iter().for_each(|update| group.change(update, edit));
            entry.membership = Membership::Consumer(group);
        }
    }
    let message = match groups.by_id.get_mut(id).map(|entry| &mut entry.membership) {
        Some(Membership::Consumer(group)) => return Ok(group),
        Some(_) => format!("Group {id} is not a consumer group."),
        None if request.member_epoch < 0 => format!("Group {id} not found."),
        None => format!("Consumer group {id} not found."),
    };
    Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
}

impl ConsumerGroup {
    fn heartbeat(
        &mut self,
        caller: &Caller,
        request: &Request,
        edit: &mut Edit,
        turn: &mut GroupTurn,
    ) -> Result<Reply, Refusal> {
        let owned: Option<Partitions> = (request.topic_partitions.as_ref()).map(|topics| {
            topics.iter().flat_map(|topic| of_topic(topic.topic_id, &topic.partitions)).collect()
        });
        let instance_id = request.instance_id.as_ref();
        let join = (request.member_epoch == JOIN_EPOCH)
            .then(|| self.kind_of_join(&request.member_id, instance_id, None));
        let id = self.admit(request, owned.as_ref(), edit, turn)?;
        if let Some(regex) = &request.subscribed_topic_regex
            && !regex.is_empty()
            && !self.regexes.contains_key(regex)
        {
            pattern::compile(regex)?;
        }
        let member = self.changed_member(&id, caller, request);
        let is_changed = member.is_some();
        let has_resubscribed = self.subscribe(&id, member, edit, turn);
        let has_other_settings = has_resubscribed || (is_changed && edit.rebalances > 0);
        if let Some(change) =
            join.or(has_other_settings.then_some(MemberChange::Resubscribed { reason: None }))
        {
            edit.note(MemberName::of_caller(&id, instance_id, caller), change);
        }
        self.assign_if_due(edit, turn);
        let has_new_assignment = (has_resubscribed || !self.is_reconciled(self.current(&id)))
            && self.reconcile(&id, owned.as_ref(), edit, turn);
        self.resolve_regexes(caller, edit, turn);
        self.restart_session(&id, turn);

        // A client sends all fields when it joins and after an error. It may have missed a reply, so send it the
        // assignment even if that has not changed.
        let has_all_fields = request.rebalance_timeout_ms != UNCHANGED_TIMEOUT
            && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
            && owned.is_some();
        let current = self.current(&id);
        let assignment = (has_all_fields || has_new_assignment).then(|| {
            let topics = by_topic(current.assigned.keys());
            let topics = topics.map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
            Assignment { topic_partitions: topics.collect() }
        });
        Ok(Reply {
            member_epoch: current.epoch,
            member_id: Some(id),
            heartbeat_interval_ms: turn.config.consumer.of(&self.id).heartbeat_interval_ms,
            assignment,
            ..Default::default()
        })
    }

    /// Checks that the sender is a member or may become one, and returns its member id.
    fn admit(
        &mut self,
        request: &Request,
        owned: Option<&Partitions>,
        edit: &mut Edit,
        turn: &mut GroupTurn,
    ) -> Result<Str, Refusal> {
        let instance_id = request.instance_id.as_ref();
        self.validate_capacity(&request.member_id, instance_id, turn)?;
        if request.member_epoch != JOIN_EPOCH {
            self.find_member(&request.member_id, instance_id)?;
            validate_epoch(self.current(&request.member_id), request.member_epoch, owned)?;
            return Ok(request.member_id.clone());
        }
        let id = turn.member_id_or_new(&request.member_id);
        if let Some(instance_id) = instance_id
            && let Some(old_id) = self.static_members.get(instance_id).cloned()
        {
            // The member repeats its join, because the reply was lost or because it was fenced.
            if id == old_id && self.current(&id).epoch != STATIC_LEAVE_EPOCH {
                return Ok(id);
            }
            // The old holder of the instance id must have left before it can be replaced, unless it is a classic
            // member: those do not announce that they are stopping.
            let may_be_replaced = self.current(&old_id).epoch == STATIC_LEAVE_EPOCH
                || is_classic(self.find_member(&old_id, None)?);
            if !may_be_replaced || (id != old_id && self.members.contains_key(&id)) {
                let message = format!(
                    "Static member {id} with instance id {instance_id} cannot join the group because the instance id \
                     is owned by {old_id} member."
                );
                return Err(Refusal::new(ErrorCode::UnreleasedInstanceId, message));
            }
            self.replace_static(&old_id, &id, edit);
        }
        Ok(id)
    }

    /// Returns the member updated with the request's fields, or `None` if it already exists and nothing differs. A null
    /// field in the request means no change, except in a join.
    fn changed_member(&self, id: &Str, caller: &Caller, request: &Request) -> Option<Member> {
        let old = self.members.get(id).map(Box::as_ref);
        let mut member = match old {
            Some(old) if request.member_epoch != JOIN_EPOCH => Cow::Borrowed(old),
            // A join has all settings of the client. A static member must not inherit those of its former process.
            _ => Cow::Owned(Member {
                instance_id: old.and_then(|old| old.instance_id.clone()),
                ..new_member()
            }),
        };
        let changed =
            |sent: &Option<Str>, old: &Option<Str>| sent.as_ref().filter(|_| sent != old).map(Str::detached);
        if let Some(new) = changed(&request.instance_id, &member.instance_id) {
            member.to_mut().instance_id = Some(new);
        }
        if let Some(new) = changed(&request.rack_id, &member.rack_id) {
            member.to_mut().rack_id = Some(new);
        }
        if let Some(new) = changed(&request.server_assignor, &member.server_assignor) {
            member.to_mut().server_assignor = Some(new);
        }
        if let Some(new) = changed(&request.subscribed_topic_regex, &member.subscribed_topic_regex) {
            member.to_mut().subscribed_topic_regex = Some(new);
        }
        if let Some(names) = request.subscribed_topic_names.as_deref().map(sorted_names)
            && names != member.subscribed_topic_names
        {
            member.to_mut().subscribed_topic_names = names;
        }
        if ![UNCHANGED_TIMEOUT, member.rebalance_timeout_ms].contains(&request.rebalance_timeout_ms) {
            member.to_mut().rebalance_timeout_ms = request.rebalance_timeout_ms;
        }
        if member.client_id != caller.client_id
            || member.client_host != caller.client_host
            || is_classic(&member)
        {
            let member = member.to_mut();
            member.client_id = caller.client_id.detached();
            member.client_host = caller.client_host.detached();
            member.classic_member_metadata = None;
        }
        match member {
            Cow::Owned(member) if old != Some(&member) => Some(member),
            _ => None,
        }
    }

    fn leave(
        &mut self,
        caller: &Caller,
        request: &Request,
        edit: &mut Edit,
        turn: &mut GroupTurn,
    ) -> Result<Reply, Refusal> {
        let id = &request.member_id;
        let poll_timeout_ms = Some(self.find_member(id, request.instance_id.as_ref())?.rebalance_timeout_ms);
        let name = MemberName::of_caller(id, request.instance_id.as_ref(), caller);
        if request.member_epoch == STATIC_LEAVE_EPOCH {
            edit.note(name, MemberChange::Paused);
            let mut current = self.current(id).clone();
            current.epoch = STATIC_LEAVE_EPOCH;
            current.revoking.clear();
            current.assigned.values_mut().for_each(|epoch| *epoch = JOIN_EPOCH);
            self.change(Update::Current(id.clone(), Some(current)), edit);
            self.change(Update::RebalanceDeadline(id.clone(), None), edit);
        } else {
            edit.note(name, MemberChange::Left { reason: None, poll_timeout_ms });
            self.remove_members(&[id.clone()].into(), edit, turn);
        }
        Ok(Reply { member_id: Some(id.clone()), member_epoch: request.member_epoch, ..Default::default() })
    }
}

/// Checks the epoch in a heartbeat. The member's previous epoch is accepted too, because the reply with the new one can
/// get lost, but only if every partition that it claims to own is still assigned to it.
fn validate_epoch(current: &Current, epoch: i32, owned: Option<&Partitions>) -> Result<(), Refusal> {
    let has_missed_reply = epoch < current.epoch
        && epoch == current.previous_epoch
        && owned.is_some_and(|owned| owned.iter().all(|partition| current.assigned.contains_key(partition)));
    let fault = if epoch != current.epoch && !has_missed_reply {
        let (relation, known) = (if epoch > current.epoch { "greater" } else { "smaller" }, current.epoch);
        format!(
            "has a {relation} member epoch ({epoch}) than the one known by the group coordinator ({known})"
        )
    } else if current.progress == Progress::Unknown && !owned.is_some_and(Partitions::is_empty) {
        "is in an unknown state".to_owned()
    } else {
        return Ok(());
    };
    let message =
        format!("The consumer group member {fault}. The member must abandon all its partitions and rejoin.");
    Err(Refusal::new(ErrorCode::FencedMemberEpoch, message))
}
