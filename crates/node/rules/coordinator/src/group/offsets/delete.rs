//! OffsetDelete removes the offsets of topics that the group does not subscribe to. The offsets of deleted topics are
//! removed automatically.

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};
use protocol::{ErrorCode, Str};

use super::{CommittedOffset, Offsets};
use crate::group::classic::State;
use crate::group::entry::Group;
use crate::group::io::Response;
use crate::group::pending::{Change, Completion, PendingWrites};
use crate::group::records;
use crate::group::turn::GroupTurn;
use crate::runtime::{Token, WriteRecord};

/// Handles OffsetDelete. Returns the number of offsets deleted.
pub(crate) fn delete(
    group: Option<&Group>,
    token: Token,
    request: &OffsetDeleteRequest,
    turn: &mut GroupTurn,
) -> u64 {
    let empty = Group::default();
    let group = group.or_else(|| is_committing(&request.group_id, turn.writes).then_some(&empty));
    let group = match validate(group) {
        Ok(group) => group,
        Err(error) => {
            let error_code = error.code();
            let response = OffsetDeleteResponse { error_code, ..Default::default() };
            turn.reply(token, Response::OffsetDelete(response));
            return 0;
        }
    };
    let mut tombstones = Vec::new();
    let partitions = partitions_with_offsets(&request.group_id, group, turn.writes);
    let mut response = OffsetDeleteResponse::default();
    for topic in &request.topics {
        let error = if turn.topics.id(&topic.name).is_none() {
            ErrorCode::UnknownTopicOrPartition
        } else if group.is_subscribed_to(&topic.name) {
            ErrorCode::GroupSubscribedToTopic
        } else {
            ErrorCode::None
        };
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for partition in topic.partitions.iter().map(|partition| partition.partition_index) {
            if error == ErrorCode::None && partitions.contains(&(&topic.name, partition)) {
                tombstones.push(tombstone(&request.group_id, &topic.name, partition));
            }
            answers
                .push(OffsetDeleteResponsePartition { partition_index: partition, error_code: error.code() });
        }
        response.topics.push(OffsetDeleteResponseTopic { name: topic.name.clone(), partitions: answers });
    }
    let response = Response::OffsetDelete(response);
    let count = tombstones.len() as u64;
    match tombstones.is_empty() {
        true => turn.reply(token, response),
        false => turn.write(tombstones, Completion::Reply(token, response)),
    }
    count
}

fn validate(group: Option<&Group>) -> Result<&Group, ErrorCode> {
    let group = group.ok_or(ErrorCode::GroupIdNotFound)?;
    let is_active = group
        .classic()
        .is_some_and(|classic| classic.state != State::Empty && !classic.uses_consumer_protocol());
    if is_active { Err(ErrorCode::NonEmptyGroup) } else { Ok(group) }
}

/// All offsets of a group: the committed ones, and those of each open transaction.
fn stored(group: &Group) -> impl Iterator<Item = &Offsets> {
    std::iter::once(&group.offsets).chain(group.pending_transactional_offsets.values())
}

/// True if a commit of the group waits for replication. A new group exists only after its first commit, but a deletion
/// must already treat it as existing.
pub(crate) fn is_committing(id: &Str, writes: &PendingWrites) -> bool {
    writes.iter().flat_map(|write| &write.changes).any(|change| change.committing_group() == Some(id))
}

/// The partitions for which a deletion must write a tombstone. Commits that still wait for replication count too:
/// their offsets would otherwise appear after the deletion.
pub(crate) fn partitions_with_offsets<'a>(
    id: &Str,
    group: &'a Group,
    writes: &'a PendingWrites,
) -> BTreeSet<(&'a Str, i32)> {
    let unreplicated = writes.iter().flat_map(|write| &write.changes).filter_map(|change| match change {
        Change::Offset { group, topic, partition, .. } if group == id => Some((topic, *partition)),
        _ => None,
    });
    let stored = stored(group).flat_map(Offsets::iter).map(|(topic, partition, _)| (topic, partition));
    stored.chain(unreplicated).collect()
}

/// Returns tombstones for the offsets that match `is_deleted`. This includes offsets in open transactions and offset
/// commits that are still being replicated.
pub(crate) fn tombstones_of_deleted_topics(
    groups: &BTreeMap<Str, Group>,
    writes: &PendingWrites,
    is_deleted: impl Fn(&Str, &CommittedOffset) -> bool,
) -> Vec<(WriteRecord, Change)> {
    let mut removed = BTreeSet::new();
    for (id, group) in groups {
        // A tombstone removes both the committed and the pending transactional offsets of a partition. Write it only if
        // all of them belong to the deleted topic, because a transaction may already hold an offset for a new topic
        // with the same name.
        let are_all_deleted = |topic: &Str, partition: i32| {
            let mut offsets = stored(group).filter_map(|offsets| offsets.get(topic, partition));
            offsets.all(|offset| is_deleted(topic, offset))
        };
        let of_deleted = stored(group).flat_map(Offsets::iter).filter(|(topic, partition, offset)| {
            is_deleted(topic, offset) && are_all_deleted(topic, *partition)
        });
        removed.extend(of_deleted.map(|(topic, partition, _)| (id, topic, partition)));
    }
    for change in writes.iter().flat_map(|write| &write.changes) {
        match change {
            Change::Offset { group, topic, partition, offset } if is_deleted(topic, offset) => {
                removed.insert((group, topic, *partition));
            }
            _ => {}
        }
    }
    removed.into_iter().map(|(group, topic, partition)| tombstone(group, topic, partition)).collect()
}

pub(crate) fn tombstone(group: &Str, topic: &Str, partition: i32) -> (WriteRecord, Change) {
    let record = records::offset_tombstone(group, topic, partition);
    (record, Change::OffsetRemoved { group: group.clone(), topic: topic.clone(), partition })
}
