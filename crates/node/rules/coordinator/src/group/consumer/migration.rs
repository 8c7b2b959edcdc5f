//! Converts a non-empty group between the classic and the consumer protocol. Every member keeps its partitions. The old
//! group's tombstones and the new group's records are written in a single batch.

use std::collections::BTreeSet;

use bytes::Bytes;
use protocol::data::ConsumerProtocolAssignment;
use protocol::records::group::{ConsumerGroupMetadataValue, ConsumerGroupTargetAssignmentMetadataValue};
use protocol::{ErrorCode, Str};

use super::embedded::{convert_member, decode, encode_assignment, protocols, with_topic_ids};
use super::state::*;
use crate::group::classic::{self, CONSUMER, ClassicGroup, State};
use crate::group::entry::Membership;
use crate::group::journal::Edit;
use crate::group::modern::Refusal;
use crate::group::records::group_metadata;
use crate::group::topic_hash::metadata_hash;
use crate::group::turn::GroupTurn;

const MALFORMED: &str = "the embedded consumer protocol is malformed";

/// Returns the updates that copy a classic group's state into a new consumer group. The generation becomes the group
/// epoch.
pub(super) fn upgrade(group: &ClassicGroup, turn: &GroupTurn) -> Result<Vec<Update>, Refusal> {
    let result = if group.members.is_empty() {
        Ok(Vec::new())
    } else if !turn.config.may_upgrade {
        Err("online upgrade is disabled")
    } else if !group.uses_consumer_protocol() {
        Err("the group does not use the consumer embedded protocol")
    } else if group.members.len() > turn.config.consumer.max_size {
        Err("the group size exceeds the consumer group maximum size")
    } else {
        upgrade_members(group, turn)
    };
    result.map_err(|reason| {
        let message =
            format!("Cannot upgrade classic group {} to consumer group because {reason}.", group.id);
        Refusal::new(ErrorCode::GroupIdNotFound, message)
    })
}

fn upgrade_members(group: &ClassicGroup, turn: &GroupTurn) -> Result<Vec<Update>, &'static str> {
    let epoch = group.generation.max(FIRST_EPOCH);
    let (mut members, mut names, mut taken) = (Vec::new(), BTreeSet::new(), Partitions::new());
    for old in group.members.values() {
        let (member, owned) = convert_member(old, turn.topics).ok_or(MALFORMED)?;
        let mut held = assigned(&old.assignment, turn)?;
        // A client-side assignor may have given one partition to two members. Let only the first keep it, because Kafka
        // cannot load a consumer group with such duplicates.
        held.retain(|partition| taken.insert(*partition));
        names.extend(member.subscribed_topic_names.iter().cloned());
        members.push((old, member, held, owned));
    }
    // If the classic group was rebalancing or has unassigned partitions, force a new assignment by storing a metadata
    // hash that does not match the topics.
    let counts = names.iter().filter_map(|name| turn.topics.partition_count(name));
    let partition_count: usize = counts.map(|count| count as usize).sum();
    let is_settled = group.state == State::Stable && taken.len() == partition_count;
    let metadata_hash = if is_settled { metadata_hash(names.iter(), turn.topics) } else { 0 };
    let target =
        ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch: epoch, assignment_timestamp: 0 };
    let mut updates =
        vec![Update::Epoch(ConsumerGroupMetadataValue { epoch, metadata_hash }), Update::TargetEpoch(target)];
    for (old, member, mut held, owned) in members {
        // In a cooperative rebalance, a member may still own partitions that are in no assignment.
        held.extend(owned.into_iter().filter(|partition| taken.insert(*partition)));
        let id = &old.id;
        let assigned = held.iter().map(|partition| (*partition, epoch)).collect();
        let current = Current {
            epoch,
            previous_epoch: epoch,
            progress: Progress::Stable,
            assigned,
            revoking: Granted::new(),
        };
        updates.extend([
            Update::Member(id.clone(), Some(Box::new(member))),
            Update::Target(id.clone(), Some(held)),
            Update::Current(id.clone(), Some(current)),
            Update::SessionDeadline(id.clone(), Some(turn.after_ms(old.session_timeout_ms))),
        ]);
    }
    Ok(updates)
}

fn assigned(bytes: &Bytes, turn: &GroupTurn) -> Result<Partitions, &'static str> {
    if bytes.is_empty() {
        return Ok(Partitions::new());
    }
    let assignment: ConsumerProtocolAssignment = decode(bytes).ok_or(MALFORMED)?;
    // User data in an assignment indicates a custom assignor. Refuse the upgrade, because the broker's assignors cannot
    // produce the data that those clients expect.
    if assignment.user_data.is_some_and(|data| !data.is_empty()) {
        return Err(
            "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default \
                    assignor before re-attempting the upgrade",
        );
    }
    let named = assignment.assigned_partitions.iter().map(|topic| (&topic.topic, &topic.partitions));
    Ok(with_topic_ids(named, turn.topics))
}

impl ConsumerGroup {
    pub(super) fn can_downgrade(&self, turn: &GroupTurn) -> bool {
        turn.config.may_downgrade
            && (1..=turn.config.max_size).contains(&self.members.len())
            && self.members.values().all(|member| is_classic(member))
    }

    /// Builds the classic group that replaces this consumer group. If it needs a rebalance, `departed` is the id of a
    /// member that has left.
    pub(super) fn downgrade(&self, departed: Option<&Str>, edit: &mut Edit, turn: &mut GroupTurn) {
        let mut group = Box::new(ClassicGroup::new(self.id.clone(), turn.now));
        (group.state, group.generation) = (State::Stable, self.metadata.epoch);
        for (id, member) in &self.members {
            group.add(self.classic_member(id, member, turn), Some(Str::from_static(CONSUMER)));
            group.restart_session(id, turn);
        }
        group.protocol = group.select_protocol();
        group.update_subscribed_topics();
        // A classic group's record cannot express that a rebalance is due, so include the departed member in it, as the
        // last record of any classic group would. If another coordinator loads the record, that member's session
        // expires and triggers the rebalance.
        if let (Some(id), Some(other)) = (departed, group.members.values().next()) {
            let absent = classic::Member {
                id: id.clone(),
                instance_id: None,
                assignment: Bytes::new(),
                ..other.clone()
            };
            group.add(absent, None);
        }
        let record = group_metadata(&group, |member| member.assignment.clone());
        if let Some(id) = departed {
            group.remove(id);
            group.prepare_rebalance(turn);
        }
        edit.successor = Some((Membership::Classic(group), record));
    }

    fn classic_member(&self, id: &Str, member: &Member, turn: &GroupTurn) -> classic::Member {
        classic::Member {
            id: id.clone(),
            instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            session_timeout_ms: member
                .classic_member_metadata
                .as_ref()
                .map_or(0, |classic| classic.session_timeout_ms),
            protocols: protocols(member).iter().map(|one| (one.name.clone(), one.metadata.clone())).collect(),
            assignment: encode_assignment(&self.current(id).held().copied().collect(), member, turn.topics),
            is_new: false,
            session_deadline: 0,
            waiting_join: None,
            waiting_sync: None,
        }
    }
}
