//! The records of a consumer group in `__consumer_offsets`, in Kafka's types and versions.

use bytes::Bytes;
use protocol::records::group::consumer_group_current_member_assignment_value::TopicPartitions;
use protocol::records::group::consumer_group_target_assignment_member_value::TopicPartition;
use protocol::records::group::*;
use protocol::{Message, Reader, Str};

use super::state::*;
use crate::group::entry::Membership;
use crate::group::groups::Groups;
use crate::group::records::prefixed;
use crate::group::replay::{check_length, versioned};
use crate::runtime::{ReplayError, WriteRecord};

const EPOCH: i16 = 3;
/// The record type in which Kafka 4.0 stored the subscribed topics. The metadata hash has replaced it, so only
/// tombstones are written for it.
const TOPICS: i16 = 4;
const MEMBER: i16 = 5;
const TARGET_EPOCH: i16 = 6;
const TARGET: i16 = 7;
const CURRENT: i16 = 8;
const MATCHES: i16 = 16;

pub(crate) fn is_record_type(record_type: i16) -> bool {
    matches!(record_type, EPOCH..=CURRENT | MATCHES)
}

/// Builds the key for a record type that exists once per group. All such keys have the same layout.
pub(crate) fn group_key(record_type: i16, group: &Str) -> Bytes {
    prefixed(record_type, &ConsumerGroupMetadataKey { group_id: group.clone() }, 0)
}

/// The key of a record about a member or a regular expression. All such keys have the same layout.
pub(crate) fn part_key(record_type: i16, group: &Str, part: &Str) -> Bytes {
    let key = ConsumerGroupMemberMetadataKey { group_id: group.clone(), member_id: part.clone() };
    prefixed(record_type, &key, 0)
}

pub(crate) fn encoded(value: &impl Message) -> Bytes {
    prefixed(0, value, 0)
}

impl Update {
    /// The record that persists this update. `None` for deadline updates, which are not persisted.
    pub fn record(&self, group: &Str) -> Option<WriteRecord> {
        let (key, value) = match self {
            Update::Epoch(value) => (group_key(EPOCH, group), Some(encoded(value))),
            Update::TargetEpoch(value) => (group_key(TARGET_EPOCH, group), Some(encoded(value))),
            Update::Member(id, member) => (part_key(MEMBER, group, id), member.as_deref().map(encode_member)),
            Update::Target(id, target) => (part_key(TARGET, group, id), target.as_ref().map(encode_target)),
            Update::Current(id, current) => {
                (part_key(CURRENT, group, id), current.as_ref().map(encode_current))
            }
            Update::Matches(regex, matches) => {
                (part_key(MATCHES, group, regex), matches.as_ref().map(encoded))
            }
            Update::SessionDeadline(..) | Update::RebalanceDeadline(..) => return None,
        };
        Some(WriteRecord { key, value })
    }
}

/// The tombstones of the whole group. Kafka refuses to load them in any other order.
pub(super) fn tombstones(group: &ConsumerGroup) -> impl Iterator<Item = WriteRecord> {
    let id = &group.id;
    let keys = (group.currents.keys().map(|member| part_key(CURRENT, id, member)))
        .chain(group.targets.keys().map(|member| part_key(TARGET, id, member)))
        .chain([group_key(TARGET_EPOCH, id)])
        .chain(group.members.keys().map(|member| part_key(MEMBER, id, member)))
        .chain(group.matches.keys().map(|regex| part_key(MATCHES, id, regex)))
        .chain([group_key(TOPICS, id), group_key(EPOCH, id)]);
    keys.map(|key| WriteRecord { key, value: None })
}

/// Kafka up to 4.3 takes a member without the tag of its classic metadata for a classic member. So the empty list of
/// tags at the end of the value is replaced by one in which that tag is null.
fn encode_member(member: &Member) -> Bytes {
    // The number of tags, the tag, its size, and the mark for null.
    const NULL_TAG: &[u8] = &[1, 0, 1, 0];
    let bytes = encoded(member);
    if is_classic(member) { bytes } else { [&bytes[..bytes.len() - 1], NULL_TAG].concat().into() }
}

fn encode_target(target: &Partitions) -> Bytes {
    let topics = by_topic(target).map(|(topic_id, partitions)| TopicPartition { topic_id, partitions });
    encoded(&ConsumerGroupTargetAssignmentMemberValue { topic_partitions: topics.collect() })
}

fn encode_current(current: &Current) -> Bytes {
    let listed = |granted: &Granted| {
        let mut epochs = granted.values().copied();
        let topics = by_topic(granted.keys()).map(|(topic_id, partitions)| {
            let assignment_epochs = Some(epochs.by_ref().take(partitions.len()).collect());
            TopicPartitions { topic_id, partitions, assignment_epochs }
        });
        topics.collect()
    };
    encoded(&ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: current.progress as i8,
        assigned_partitions: listed(&current.assigned),
        partitions_pending_revocation: listed(&current.revoking),
    })
}

/// Replays one record. The `key` reader is positioned just after the record type. Compaction may have removed any
/// earlier record, so any record with a value creates the group if it is missing, and a tombstone for an unknown group
/// is ignored.
pub(crate) fn replay(
    groups: &mut Groups,
    record_type: i16,
    key: &mut Reader,
    value: Option<&Bytes>,
) -> Result<(), ReplayError> {
    let id = key.string();
    let part =
        if matches!(record_type, EPOCH | TOPICS | TARGET_EPOCH) { Str::default() } else { key.string() };
    key.check()?;
    check_length(&id).and(check_length(&part))?;
    let update = match (record_type, value) {
        (EPOCH, Some(value)) => Update::Epoch(versioned(value)?),
        (EPOCH, None) => {
            groups.remove_membership_if(&id, |membership| matches!(membership, Membership::Consumer(_)));
            return Ok(());
        }
        (TARGET_EPOCH, Some(value)) => Update::TargetEpoch(versioned(value)?),
        (MEMBER, value) => Update::Member(part, value.map(decode_member).transpose()?),
        (TARGET, value) => Update::Target(part, value.map(decode_target).transpose()?),
        (CURRENT, value) => Update::Current(part, value.map(decode_current).transpose()?),
        (MATCHES, value) => Update::Matches(part, value.map(decode_matches).transpose()?),
        _ => return Ok(()),
    };
    if let Some(group) = groups.consumer(&id) {
        group.apply(update);
    } else if value.is_some() {
        let mut group = ConsumerGroup::new(&id);
        group.apply(update);
        groups.entry(&id).membership = Membership::Consumer(group);
    }
    Ok(())
}

fn decode_member(value: &Bytes) -> Result<Box<Member>, ReplayError> {
    // Copy the value before decoding it. The member's strings point into these bytes, and would otherwise keep the
    // whole batch in memory.
    let mut member: Member = versioned(&Bytes::copy_from_slice(value))?;
    member.subscribed_topic_names = sorted_names(&member.subscribed_topic_names);
    let protocols = member.classic_member_metadata.iter().flat_map(|classic| &classic.supported_protocols);
    let optional =
        [&member.instance_id, &member.rack_id, &member.subscribed_topic_regex, &member.server_assignor];
    (optional.into_iter().flatten())
        .chain([&member.client_id, &member.client_host])
        .chain(&member.subscribed_topic_names)
        .chain(protocols.map(|protocol| &protocol.name))
        .try_for_each(check_length)?;
    Ok(Box::new(member))
}

fn decode_target(value: &Bytes) -> Result<Partitions, ReplayError> {
    let value: ConsumerGroupTargetAssignmentMemberValue = versioned(value)?;
    Ok(value.topic_partitions.iter().flat_map(|topic| of_topic(topic.topic_id, &topic.partitions)).collect())
}

fn decode_current(value: &Bytes) -> Result<Current, ReplayError> {
    let value: ConsumerGroupCurrentMemberAssignmentValue = versioned(value)?;
    let granted = |topics: &[TopicPartitions]| {
        let mut granted = Granted::new();
        for topic in topics {
            // Records written before Kafka 4.3 have no per-partition epochs, so fall back to the member epoch.
            let given = topic.assignment_epochs.iter().flatten().copied();
            let epochs = given.chain(std::iter::repeat(value.member_epoch.max(0)));
            granted.extend(of_topic(topic.topic_id, &topic.partitions).zip(epochs));
        }
        granted
    };
    let known = [Progress::Stable, Progress::Unrevoked, Progress::Unreleased];
    Ok(Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        progress: known.into_iter().find(|known| *known as i8 == value.state).unwrap_or(Progress::Unknown),
        assigned: granted(&value.assigned_partitions),
        revoking: granted(&value.partitions_pending_revocation),
    })
}

fn decode_matches(value: &Bytes) -> Result<Matches, ReplayError> {
    let matches: Matches = versioned(value)?;
    Ok(Matches { topics: sorted_names(&matches.topics), ..matches })
}
