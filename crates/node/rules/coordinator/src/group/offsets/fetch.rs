//! OffsetFetch: returns committed offsets. Supports all three request formats used across the API's versions.

use protocol::messages::offset_fetch_response::*;
use protocol::messages::*;
use protocol::{ErrorCode, Str};
use types::Uuid;

use crate::group::entry::Group;
use crate::group::pending::PendingWrites;
use crate::runtime::{Topics, WriteId};

/// The first OffsetFetch version that names several groups.
const GROUPS_SINCE: i16 = 8;
/// The first OffsetFetch version that names topics only by id.
const TOPIC_IDS_SINCE: i16 = 10;

/// If the fetch requires stable offsets, returns the write that it must wait for: the newest transactional write that
/// is currently uncommitted. The fetch does not wait for writes that start later, because a busy partition may always
/// have a write in flight.
pub(crate) fn awaited_write(request: &OffsetFetchRequest, writes: &PendingWrites) -> Option<WriteId> {
    if request.require_stable { writes.last_transactional() } else { None }
}

/// The groups whose partitions the request names, as a consumer's does, with these partitions.
pub(crate) fn named_partitions<'a>(
    version: i16,
    request: &'a OffsetFetchRequest,
    topics: &dyn Topics,
) -> Vec<(&'a Str, Vec<(Str, i32)>)> {
    let of_topic = |name: Str, indexes: &'a [i32]| indexes.iter().map(move |index| (name.clone(), *index));
    if version < GROUPS_SINCE {
        let wanted = request.topics.iter().flatten();
        let partitions = wanted.flat_map(|topic| of_topic(topic.name.clone(), &topic.partition_indexes));
        return vec![(&request.group_id, partitions.collect())];
    }
    let of_group = |group: &'a offset_fetch_request::OffsetFetchRequestGroup| {
        let partitions = group.topics.iter().flatten().flat_map(|topic| {
            of_topic(
                topics.name(topic.topic_id).unwrap_or_else(|| topic.name.clone()),
                &topic.partition_indexes,
            )
        });
        (&group.group_id, partitions.collect())
    };
    request.groups.iter().map(of_group).collect()
}

pub(crate) fn fetch<'a>(
    find: impl Fn(&Str) -> Option<&'a Group>,
    version: i16,
    request: &OffsetFetchRequest,
    topics: &dyn Topics,
) -> OffsetFetchResponse {
    let stable = request.require_stable;
    if version < GROUPS_SINCE {
        let group = find(&request.group_id);
        let topics = fetch_named(group, request, stable, topics);
        return OffsetFetchResponse { topics, ..Default::default() };
    }
    let groups = request
        .groups
        .iter()
        .map(|asked| {
            let (group_id, group) = (asked.group_id.clone(), find(&asked.group_id));
            if let Some(modern) = group.and_then(Group::modern)
                && let Err(error) = modern.validate_fetch(asked.member_id.as_ref(), asked.member_epoch)
            {
                return OffsetFetchResponseGroup { group_id, error_code: error.code(), ..Default::default() };
            }
            let topics = match &asked.topics {
                Some(wanted) => fetch_wanted(group, wanted, version, stable, topics),
                None => fetch_all(group, version, stable, topics),
            };
            OffsetFetchResponseGroup { group_id, topics, ..Default::default() }
        })
        .collect();
    OffsetFetchResponse { groups, ..Default::default() }
}

fn fetch_named(
    group: Option<&Group>,
    request: &OffsetFetchRequest,
    stable: bool,
    topics: &dyn Topics,
) -> Vec<OffsetFetchResponseTopic> {
    let to_old = |partition: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
    };
    let topic = |name: &Str, partitions: &[i32]| {
        let topic_id = topics.id(name);
        let one = |partition: &i32| to_old(fetch_one(group, name, topic_id, *partition, stable));
        OffsetFetchResponseTopic { name: name.clone(), partitions: partitions.iter().map(one).collect() }
    };
    match &request.topics {
        Some(wanted) => wanted.iter().map(|asked| topic(&asked.name, &asked.partition_indexes)).collect(),
        None => stored(group, topics).map(|(name, _, partitions)| topic(name, &partitions)).collect(),
    }
}

fn fetch_wanted(
    group: Option<&Group>,
    wanted: &[offset_fetch_request::OffsetFetchRequestTopics],
    version: i16,
    stable: bool,
    topics: &dyn Topics,
) -> Vec<OffsetFetchResponseTopics> {
    let by_id = version >= TOPIC_IDS_SINCE;
    // Unknown topics come last, as in Kafka's answer.
    let (known, unknown): (Vec<_>, Vec<_>) =
        wanted.iter().partition(|asked| !by_id || topics.name(asked.topic_id).is_some());
    known
        .into_iter()
        .chain(unknown)
        .map(|asked| {
            let name = if by_id { topics.name(asked.topic_id) } else { Some(asked.name.clone()) };
            let topic_id = name.as_ref().and_then(|name| topics.id(name));
            let partitions = asked.partition_indexes.iter().map(|partition| match &name {
                Some(name) => fetch_one(group, name, topic_id, *partition, stable),
                None => without_offset(*partition, ErrorCode::UnknownTopicId),
            });
            OffsetFetchResponseTopics {
                partitions: partitions.collect(),
                name: name.unwrap_or_default(),
                topic_id: if by_id { asked.topic_id } else { Uuid::ZERO },
            }
        })
        .collect()
}

/// All offsets of a group. Deleted topics have no id, so a reply that names topics by id leaves them out.
fn fetch_all(
    group: Option<&Group>,
    version: i16,
    stable: bool,
    topics: &dyn Topics,
) -> Vec<OffsetFetchResponseTopics> {
    stored(group, topics)
        .filter_map(|(name, topic_id, partitions)| {
            let one = |partition: &i32| fetch_one(group, name, topic_id, *partition, stable);
            let partitions = partitions.iter().map(one).collect();
            let topic_id = if version >= TOPIC_IDS_SINCE { topic_id? } else { Uuid::ZERO };
            Some(OffsetFetchResponseTopics { name: name.clone(), topic_id, partitions })
        })
        .collect()
}

/// The topics for which the group has offsets: name, id, and partitions. Old offsets of deleted topics are left out.
fn stored<'a>(
    group: Option<&'a Group>,
    topics: &dyn Topics,
) -> impl Iterator<Item = (&'a Str, Option<Uuid>, Vec<i32>)> {
    let stored = group.into_iter().flat_map(|group| group.offsets.topics());
    stored.filter_map(|(name, partitions)| {
        let topic_id = topics.id(name);
        let current = partitions.iter().filter(|(_, committed)| committed.belongs_to(topic_id));
        let partitions: Vec<i32> = current.map(|(partition, _)| *partition).collect();
        (!partitions.is_empty()).then_some((name, topic_id, partitions))
    })
}

fn fetch_one(
    group: Option<&Group>,
    topic: &Str,
    topic_id: Option<Uuid>,
    partition: i32,
    stable: bool,
) -> OffsetFetchResponsePartitions {
    let Some(group) = group else { return without_offset(partition, ErrorCode::None) };
    if stable && group.has_pending_transactional_offset(topic, partition) {
        return without_offset(partition, ErrorCode::UnstableOffsetCommit);
    }
    // A deleted topic's offsets may still be stored if their tombstones are pending or could not be written. They must
    // not apply to a new topic with the same name.
    match group.offsets.get(topic, partition).filter(|committed| committed.belongs_to(topic_id)) {
        None => OffsetFetchResponsePartitions {
            committed_offset: group.offered_start(topic, topic_id, partition).unwrap_or(-1),
            ..without_offset(partition, ErrorCode::None)
        },
        Some(committed) => OffsetFetchResponsePartitions {
            partition_index: partition,
            committed_offset: committed.offset.0,
            committed_leader_epoch: committed.leader_epoch.0,
            metadata: Some(committed.metadata.clone()),
            ..Default::default()
        },
    }
}

fn without_offset(partition_index: i32, error: ErrorCode) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some(Str::default()),
        error_code: error.code(),
    }
}
