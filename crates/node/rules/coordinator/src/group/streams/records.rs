//! Converts the parts of a streams group to Kafka's records in `__consumer_offsets`, and back.

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use protocol::records::group::streams_group_current_member_assignment_value::TaskIds as HeldTaskIds;
use protocol::records::group::streams_group_target_assignment_member_value::TaskIds;
use protocol::records::group::{
    StreamsGroupCurrentMemberAssignmentValue as AssignmentValue, StreamsGroupMemberMetadataKey,
    StreamsGroupMetadataKey, StreamsGroupTargetAssignmentMemberValue as TargetValue,
};
use protocol::{Message, Reader, Str};

use super::group::{StreamsGroup, Update};
use super::reconcile::{CurrentAssignment, MemberState};
use super::tasks::{self, HeldTasks, ROLES, Role, Tasks};
use super::topology::Topology;
use crate::group::entry::Membership;
use crate::group::groups::Groups;
use crate::group::records::prefixed;
use crate::group::replay::{bounded, versioned};
use crate::runtime::{ReplayError, WriteRecord};

const METADATA: i16 = 17;
const MEMBER: i16 = 19;
const TARGET_METADATA: i16 = 20;
const TARGET: i16 = 21;
const ASSIGNMENT: i16 = 22;
const TOPOLOGY: i16 = 23;
pub(crate) const RECORD_TYPES: RangeInclusive<i16> = METADATA..=TOPOLOGY;

/// Encodes one part of a streams group's state as a record. `None` for parts that are not persisted.
pub(super) fn encode(group: &Str, part: &Update) -> Option<WriteRecord> {
    let (record_type, member, value) = match part {
        Update::Metadata(metadata) => (METADATA, None, Some(value(metadata))),
        Update::TargetMetadata(metadata) => (TARGET_METADATA, None, Some(value(metadata))),
        Update::Topology(new) => (TOPOLOGY, None, new.as_ref().map(|topology| value(&topology.to_record()))),
        Update::Member(id, member) => (MEMBER, Some(id), member.as_ref().map(value)),
        Update::Target(id, target) => (TARGET, Some(id), target.as_ref().map(encode_target)),
        Update::Assignment(id, current) => (ASSIGNMENT, Some(id), current.as_ref().map(encode_assignment)),
        Update::Deadline(..) => return None,
    };
    Some(WriteRecord { key: key(record_type, group, member), value })
}

/// The tombstones of a group without members, in the order in which Kafka writes them.
pub(super) fn group_tombstones(group: &Str) -> [WriteRecord; 3] {
    [TARGET_METADATA, METADATA, TOPOLOGY]
        .map(|record_type| WriteRecord { key: key(record_type, group, None), value: None })
}

/// Replays one record. The `key` reader is positioned just after the record type. Compaction may have removed the
/// group's earlier records, so any record with a value creates the group if it is missing, and a tombstone for an
/// unknown group is ignored.
pub(crate) fn replay(
    groups: &mut Groups,
    record_type: i16,
    key: &mut Reader,
    value: Option<&Bytes>,
) -> Result<(), ReplayError> {
    let Some((id, part)) = decode(record_type, key, value)? else { return Ok(()) };
    if value.is_some() && !matches!(groups.entry(&id).membership, Membership::Streams(_)) {
        groups.entry(&id).membership = Membership::Streams(Box::new(StreamsGroup::new(&id)));
    }
    groups.remove_membership_if(&id, |membership| {
        let Membership::Streams(group) = membership else { return false };
        group.apply(part);
        record_type == METADATA && value.is_none()
    });
    Ok(())
}

/// Decodes a record into its group id and the `Part` of the group's state that it sets. `None` if Kafka no longer uses
/// the record type.
fn decode(
    record_type: i16,
    key: &mut Reader,
    value: Option<&Bytes>,
) -> Result<Option<(Str, Update)>, ReplayError> {
    let id = bounded(&key.string())?;
    let member = if matches!(record_type, MEMBER | TARGET | ASSIGNMENT) {
        bounded(&key.string())?
    } else {
        Str::default()
    };
    key.check()?;
    let part = match record_type {
        METADATA => Update::Metadata(decode_value(value)?.unwrap_or_default()),
        TARGET_METADATA => Update::TargetMetadata(decode_value(value)?.unwrap_or_default()),
        TOPOLOGY => Update::Topology(decode_value(value)?.map(Topology::new).map(Arc::new)),
        MEMBER => Update::Member(member, decode_value(value)?),
        TARGET => Update::Target(member, decode_value(value)?.map(decode_target)),
        ASSIGNMENT => Update::Assignment(member, decode_value(value)?.map(decode_assignment)),
        _ => return Ok(None),
    };
    Ok(Some((id, part)))
}

/// Decodes a copy of the value, so that its strings do not keep the buffer of the log alive.
fn decode_value<M: Message>(value: Option<&Bytes>) -> Result<Option<M>, ReplayError> {
    value.map(|value| versioned(&Bytes::copy_from_slice(value))).transpose()
}

/// Builds a record key. Two key types suffice, because all per-group keys share one layout and all per-member keys
/// share another.
fn key(record_type: i16, group: &Str, member: Option<&Str>) -> Bytes {
    let group_id = group.clone();
    match member.cloned() {
        Some(member_id) => prefixed(record_type, &StreamsGroupMemberMetadataKey { group_id, member_id }, 0),
        None => prefixed(record_type, &StreamsGroupMetadataKey { group_id }, 0),
    }
}

fn value(message: &impl Message) -> Bytes {
    prefixed(0, message, 0)
}

fn encode_target(target: &Tasks) -> Bytes {
    let [active_tasks, standby_tasks, warmup_tasks] =
        tasks::to_lists(target, |subtopology_id, partitions| TaskIds { subtopology_id, partitions });
    value(&TargetValue { active_tasks, standby_tasks, warmup_tasks })
}

fn decode_target(value: TargetValue) -> Tasks {
    let mut target = Tasks::new();
    for (role, list) in ROLES.into_iter().zip([value.active_tasks, value.standby_tasks, value.warmup_tasks]) {
        for entry in list {
            target.extend(tasks::of_entry(role, entry.subtopology_id, &entry.partitions));
        }
    }
    target
}

fn encode_assignment(current: &CurrentAssignment) -> Bytes {
    let [active_tasks, standby_tasks, warmup_tasks] = encode_held(&current.assigned);
    let [active_tasks_pending_revocation, standby_tasks_pending_revocation, warmup_tasks_pending_revocation] =
        encode_held(&current.revoking);
    value(&AssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: current.state as i8,
        active_tasks,
        standby_tasks,
        warmup_tasks,
        active_tasks_pending_revocation,
        standby_tasks_pending_revocation,
        warmup_tasks_pending_revocation,
    })
}

fn decode_assignment(value: AssignmentValue) -> CurrentAssignment {
    let epoch = value.member_epoch;
    let assigned = decode_held([value.active_tasks, value.standby_tasks, value.warmup_tasks], epoch);
    let revoking = [
        value.active_tasks_pending_revocation,
        value.standby_tasks_pending_revocation,
        value.warmup_tasks_pending_revocation,
    ];
    let revoking = decode_held(revoking, epoch);
    // Treat an unknown state, written by a later release, as not yet stable, so that the member's next heartbeat
    // reconciles it again.
    let state = match value.state {
        _ if !revoking.is_empty() => MemberState::UnrevokedTasks,
        state if state == MemberState::Stable as i8 => MemberState::Stable,
        _ => MemberState::UnreleasedTasks,
    };
    CurrentAssignment { epoch, previous_epoch: value.previous_member_epoch, state, assigned, revoking }
}

/// Only active tasks are stored with their epochs, because only they commit offsets.
fn encode_held(held: &HeldTasks) -> [Vec<HeldTaskIds>; 3] {
    let mut lists = tasks::to_lists(held.keys(), |subtopology_id, partitions| HeldTaskIds {
        subtopology_id,
        partitions,
        assignment_epochs: None,
    });
    for entry in &mut lists[Role::Active as usize] {
        let tasks = tasks::of_entry(Role::Active, entry.subtopology_id.clone(), &entry.partitions);
        entry.assignment_epochs = Some(tasks.map(|task| held[&task]).collect());
    }
    lists
}

fn decode_held(lists: [Vec<HeldTaskIds>; 3], member_epoch: i32) -> HeldTasks {
    let mut held = HeldTasks::new();
    for (role, list) in ROLES.into_iter().zip(lists) {
        for entry in list {
            let epochs = entry.assignment_epochs.into_iter().flatten().chain(std::iter::repeat(member_epoch));
            held.extend(tasks::of_entry(role, entry.subtopology_id, &entry.partitions).zip(epochs));
        }
    }
    held
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::golden::golden;

    /// Kafka 4.3.1 wrote the golden records for a word count application with one standby replica, while two instances
    /// joined and one member left.
    #[test]
    fn the_records_of_kafka_are_encoded_to_the_same_bytes() {
        for index in 0..24 {
            let record = golden(&format!("streams {index}"));
            let mut key = Reader::new(record.key.clone());
            let (id, part) = decode(key.i16(), &mut key, record.value.as_ref()).unwrap().unwrap();
            assert_eq!(encode(&id, &part), Some(record), "{part:?}");
        }
    }
}
