//! The records of a share group in `__consumer_offsets`, in Kafka's types and versions.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use bytes::Bytes;
use protocol::records::group::share_group_current_member_assignment_value::TopicPartitions;
use protocol::records::group::share_group_state_partition_metadata_value::{TopicInfo, TopicPartitionsInfo};
use protocol::records::group::share_group_target_assignment_member_value::TopicPartition;
use protocol::records::group::*;
use protocol::{Reader, Str};

use super::state::*;
use crate::group::consumer::{Partitions, by_topic, encoded, group_key, of_topic, part_key, sorted_names};
use crate::group::entry::Membership;
use crate::group::groups::Groups;
use crate::group::replay::{bounded, check_length, versioned};
use crate::runtime::{ReplayError, WriteRecord};

const MEMBER: i16 = 10;
const EPOCH: i16 = 11;
const TARGET_EPOCH: i16 = 12;
const TARGET: i16 = 13;
const CURRENT: i16 = 14;
const STATES: i16 = 15;
pub(crate) const RECORD_TYPES: RangeInclusive<i16> = MEMBER..=STATES;

impl Update {
    pub fn record(&self, group: &Str) -> WriteRecord {
        let (key, value) = match self {
            Update::Epoch(value) => (group_key(EPOCH, group), Some(encoded(value))),
            Update::TargetEpoch(value) => (group_key(TARGET_EPOCH, group), Some(encoded(value))),
            Update::States(states) => (group_key(STATES, group), Some(encode_states(states))),
            Update::Member(id, member) => (part_key(MEMBER, group, id), member.as_ref().map(encoded)),
            Update::Target(id, target) => (part_key(TARGET, group, id), target.as_ref().map(encode_target)),
            Update::Current(id, current) => {
                (part_key(CURRENT, group, id), current.as_ref().map(encode_current))
            }
        };
        WriteRecord { key, value }
    }
}

/// The tombstones of the whole group. Kafka refuses to load them in any other order.
pub(super) fn tombstones(group: &ShareGroup) -> impl Iterator<Item = WriteRecord> {
    let id = &group.id;
    let keys = (group.currents.keys().map(|member| part_key(CURRENT, id, member)))
        .chain(group.targets.keys().map(|member| part_key(TARGET, id, member)))
        .chain([group_key(TARGET_EPOCH, id)])
        .chain(group.members.keys().map(|member| part_key(MEMBER, id, member)))
        .chain([group_key(STATES, id), group_key(EPOCH, id)]);
    keys.map(|key| WriteRecord { key, value: None })
}

fn encode_target(target: &Partitions) -> Bytes {
    let topics = by_topic(target).map(|(topic_id, partitions)| TopicPartition { topic_id, partitions });
    encoded(&ShareGroupTargetAssignmentMemberValue { topic_partitions: topics.collect() })
}

fn encode_current(current: &Current) -> Bytes {
    let topics =
        by_topic(&current.assigned).map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
    encoded(&ShareGroupCurrentMemberAssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: 0,
        assigned_partitions: topics.collect(),
    })
}

fn encode_states(states: &States) -> Bytes {
    let mut value = ShareGroupStatePartitionMetadataValue::default();
    for (&topic_id, topic) in states {
        let listed = |indexes: &BTreeSet<i32>| TopicPartitionsInfo {
            topic_id,
            topic_name: topic.name.clone(),
            partitions: indexes.iter().copied().collect(),
        };
        // A topic that has come after the subscription is listed without partitions until they have states.
        let has_no_other_entry = topic.initialized.is_empty() && !topic.is_deleting;
        if !topic.initializing.is_empty() || has_no_other_entry {
            value.initializing_topics.push(listed(&topic.initializing));
        }
        if !topic.initialized.is_empty() {
            value.initialized_topics.push(listed(&topic.initialized));
        }
        value
            .deleting_topics
            .extend(topic.is_deleting.then(|| TopicInfo { topic_id, topic_name: topic.name.clone() }));
    }
    encoded(&value)
}

/// Replays one record. The `key` reader is positioned just after the record type. Compaction may have removed any
/// earlier record, so any record with a value creates the group if it is missing.
pub(crate) fn replay(
    groups: &mut Groups,
    record_type: i16,
    key: &mut Reader,
    value: Option<&Bytes>,
) -> Result<(), ReplayError> {
    let id = key.string();
    let member = if matches!(record_type, MEMBER | TARGET | CURRENT) { key.string() } else { Str::default() };
    key.check()?;
    check_length(&id).and(check_length(&member))?;
    let update = match (record_type, value) {
        (EPOCH, Some(value)) => Update::Epoch(versioned(value)?),
        (EPOCH, None) => {
            groups.remove_membership_if(&id, |membership| matches!(membership, Membership::Share(_)));
            return Ok(());
        }
        (TARGET_EPOCH, Some(value)) => Update::TargetEpoch(versioned(value)?),
        (STATES, value) => Update::States(value.map(decode_states).transpose()?.unwrap_or_default()),
        (MEMBER, value) => Update::Member(member, value.map(decode_member).transpose()?),
        (TARGET, value) => Update::Target(member, value.map(decode_target).transpose()?),
        (CURRENT, value) => Update::Current(member, value.map(decode_current).transpose()?),
        _ => return Ok(()),
    };
    if value.is_some() && groups.share(&id).is_none() {
        groups.entry(&id).membership = Membership::Share(ShareGroup::new(&id));
    }
    groups.share(&id).map(|group| group.apply(update));
    Ok(())
}

fn decode_member(value: &Bytes) -> Result<Member, ReplayError> {
    let member: Member = versioned(value)?;
    member.subscribed_topic_names.iter().try_for_each(check_length)?;
    Ok(Member {
        rack_id: member.rack_id.as_ref().map(bounded).transpose()?,
        client_id: bounded(&member.client_id)?,
        client_host: bounded(&member.client_host)?,
        subscribed_topic_names: sorted_names(&member.subscribed_topic_names),
    })
}

fn decode_target(value: &Bytes) -> Result<Partitions, ReplayError> {
    let value: ShareGroupTargetAssignmentMemberValue = versioned(value)?;
    Ok(value.topic_partitions.iter().flat_map(|topic| of_topic(topic.topic_id, &topic.partitions)).collect())
}

fn decode_current(value: &Bytes) -> Result<Current, ReplayError> {
    let value: ShareGroupCurrentMemberAssignmentValue = versioned(value)?;
    let assigned =
        value.assigned_partitions.iter().flat_map(|topic| of_topic(topic.topic_id, &topic.partitions));
    Ok(Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        assigned: assigned.collect(),
    })
}

fn decode_states(value: &Bytes) -> Result<States, ReplayError> {
    let value: ShareGroupStatePartitionMetadataValue = versioned(value)?;
    let mut states = States::new();
    for (topics, is_initialized) in [(&value.initializing_topics, false), (&value.initialized_topics, true)] {
        for one in topics {
            let topic = states.entry(one.topic_id).or_default();
            topic.name = bounded(&one.topic_name)?;
            if is_initialized { &mut topic.initialized } else { &mut topic.initializing }
                .extend(&one.partitions);
        }
    }
    for one in &value.deleting_topics {
        let topic = states.entry(one.topic_id).or_default();
        // Kafka lets a group use a topic again whose deletion has failed. Its states must then stay.
        (topic.name, topic.is_deleting) = (bounded(&one.topic_name)?, topic.initialized.is_empty());
    }
    Ok(states)
}
