//! OffsetCommit and TxnOffsetCommit: checks the member and writes the offsets.

use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use protocol::messages::*;
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Uuid};

use super::CommittedOffset;
use crate::group::classic::State;
use crate::group::entry::Group;
use crate::group::io::Response;
use crate::group::pending::{Change, Completion};
use crate::group::records;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, WriteRecord};

/// The first OffsetCommit version that answers GROUP_ID_NOT_FOUND for an unknown group (KIP-848). Earlier versions
/// answer ILLEGAL_GENERATION.
const GROUP_ID_NOT_FOUND_SINCE: i16 = 9;
/// The first OffsetCommit version that names topics only by id.
const TOPIC_IDS_SINCE: i16 = 10;
/// The first TxnOffsetCommit version that names topics only by id.
const TXN_TOPIC_IDS_SINCE: i16 = 6;
/// The first TxnOffsetCommit version whose clients know STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND (KIP-1319).
const TXN_GROUP_ERRORS_SINCE: i16 = 6;

/// The member that commits: the fields that OffsetCommit and TxnOffsetCommit have in common.
pub(crate) struct Committer<'a> {
    pub member_id: &'a str,
    pub instance_id: Option<&'a Str>,
    /// The generation of a classic group, or the member epoch.
    pub generation: i32,
    pub is_transactional: bool,
}

impl Committer<'_> {
    /// Whether the request identifies a group member. Admin tools and consumers with manually assigned partitions do
    /// not.
    pub fn is_member(&self) -> bool {
        self.generation >= 0 || !self.member_id.is_empty() || self.instance_id.is_some()
    }

    /// Checks that a member of a consumer or streams group may commit offsets for these partitions of a topic.
    /// Partitions that do not exist get their own error separately.
    fn validate_topic(
        &self,
        group: Option<&Group>,
        (name, id): (&Str, Uuid),
        partitions: impl Iterator<Item = i32>,
        turn: &GroupTurn,
    ) -> Result<(), ErrorCode> {
        let Some(modern) = group.and_then(Group::modern) else { return Ok(()) };
        let Ok((name, id)) = resolve(!id.is_zero(), name, id, turn) else { return Ok(()) };
        let existing = 0..turn.topics.partition_count(&name).unwrap_or(0);
        partitions
            .filter(|index| existing.contains(index))
            .try_for_each(|index| modern.validate_commit_of(self, (&name, id), index))
    }

    /// Checks that the member may commit offsets. `group` is `None` if the group does not exist. In that case, a commit
    /// without a generation is allowed, and creates a simple group that only stores offsets.
    pub fn validate(&self, group: Option<&Group>, version: i16) -> Result<(), ErrorCode> {
        let not_found_since =
            if self.is_transactional { TXN_GROUP_ERRORS_SINCE } else { GROUP_ID_NOT_FOUND_SINCE };
        match group {
            Some(group) if let Some(modern) = group.modern() => modern.validate_commit(self, version),
            Some(group) => self.validate_in_group(group),
            None if self.generation < 0 => Ok(()),
            None if version >= not_found_since => Err(ErrorCode::GroupIdNotFound),
            None => Err(ErrorCode::IllegalGeneration),
        }
    }

    fn validate_in_group(&self, group: &Group) -> Result<(), ErrorCode> {
        let Some(classic) = group.classic() else {
            return if self.generation < 0 { Ok(()) } else { Err(ErrorCode::UnknownMemberId) };
        };
        if self.generation < 0 && classic.state == State::Empty {
            return Ok(());
        }
        if self.is_member() {
            classic.validate_member(self.member_id, self.instance_id)?;
            if self.generation != classic.generation {
                return Err(ErrorCode::IllegalGeneration);
            }
        } else if !self.is_transactional && classic.state != State::Empty {
            return Err(ErrorCode::UnknownMemberId);
        }
        if !self.is_transactional && classic.state == State::CompletingRebalance {
            // The member has joined the new generation, but commits offsets of partitions that it owned in the old one.
            // It must first get its new assignment.
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }
}

pub(crate) fn commit(
    group: Option<&mut Group>,
    caller: &Caller,
    request: &OffsetCommitRequest,
    turn: &mut GroupTurn,
) {
    let committer = Committer {
        member_id: &request.member_id,
        instance_id: request.group_instance_id.as_ref(),
        generation: request.generation_id_or_member_epoch,
        is_transactional: false,
    };
    let verdict = committer.validate(group.as_deref(), caller.version).and_then(|()| {
        request.topics.iter().try_for_each(|topic| {
            let partitions = topic.partitions.iter().map(|partition| partition.partition_index);
            committer.validate_topic(group.as_deref(), (&topic.name, topic.topic_id), partitions, turn)
        })
    });
    if let (Some(group), Ok(())) = (group, verdict) {
        group.restart_session_on_commit(&request.member_id, turn);
    }
    let mut records = Vec::new();
    let mut response = OffsetCommitResponse::default();
    for topic in &request.topics {
        let by_id = caller.version >= TOPIC_IDS_SINCE;
        let resolved = resolve(by_id, &topic.name, topic.topic_id, turn);
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let result = resolved.clone().and_then(|(name, topic_id)| {
                if !turn.topics.has_partition(&name, partition.partition_index) {
                    return Err(ErrorCode::UnknownTopicOrPartition);
                }
                verdict?;
                let offset = NewOffset {
                    offset: partition.committed_offset,
                    leader_epoch: partition.committed_leader_epoch,
                    metadata: partition.committed_metadata.as_ref(),
                    retention_ms: request.retention_time_ms,
                    topic_id,
                };
                let offset = offset.into_committed(turn)?;
                records.push(offset_record(&request.group_id, &name, partition.partition_index, offset));
                Ok(())
            });
            answers.push(OffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: result.err().unwrap_or(ErrorCode::None).code(),
            });
        }
        let name = resolved.map_or_else(|_| topic.name.clone(), |(name, _)| name);
        response.topics.push(OffsetCommitResponseTopic {
            name,
            topic_id: topic.topic_id,
            partitions: answers,
        });
    }
    let response = Response::OffsetCommit(response);
    match records.is_empty() {
        true => turn.reply(caller.token, response),
        false => turn.write(records, Completion::Reply(caller.token, response)),
    }
}

/// Finds the name and the id of a topic. It is an error if the topic does not exist.
fn resolve(by_id: bool, name: &Str, id: Uuid, turn: &GroupTurn) -> Result<(Str, Uuid), ErrorCode> {
    if by_id {
        Ok((turn.topics.name(id).ok_or(ErrorCode::UnknownTopicId)?, id))
    } else {
        Ok((name.clone(), turn.topics.id(name).ok_or(ErrorCode::UnknownTopicOrPartition)?))
    }
}

pub(crate) fn commit_transactional(
    group: Option<&Group>,
    caller: &Caller,
    request: &TxnOffsetCommitRequest,
    turn: &mut GroupTurn,
) {
    let committer = Committer {
        member_id: &request.member_id,
        instance_id: request.group_instance_id.as_ref(),
        generation: request.generation_id_or_member_epoch,
        is_transactional: true,
    };
    let verdict = committer.validate(group, caller.version).and_then(|()| {
        request.topics.iter().try_for_each(|topic| {
            let partitions = topic.partitions.iter().map(|partition| partition.partition_index);
            committer.validate_topic(group, (&topic.name, topic.topic_id), partitions, turn)
        })
    });
    let verdict = match verdict {
        Err(ErrorCode::StaleMemberEpoch) if caller.version < TXN_GROUP_ERRORS_SINCE => {
            Err(ErrorCode::IllegalGeneration)
        }
        other => other,
    };
    let mut records = Vec::new();
    let mut response = TxnOffsetCommitResponse::default();
    for topic in &request.topics {
        let by_id = caller.version >= TXN_TOPIC_IDS_SINCE;
        let resolved = resolve(by_id, &topic.name, topic.topic_id, turn);
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let result = resolved.clone().and_then(|(name, topic_id)| {
                if !turn.topics.has_partition(&name, partition.partition_index) {
                    return Err(ErrorCode::UnknownTopicOrPartition);
                }
                verdict?;
                let offset = NewOffset {
                    offset: partition.committed_offset,
                    leader_epoch: partition.committed_leader_epoch,
                    metadata: partition.committed_metadata.as_ref(),
                    retention_ms: -1,
                    topic_id,
                };
                let offset = offset.into_committed(turn)?;
                records.push(offset_record(&request.group_id, &name, partition.partition_index, offset));
                Ok(())
            });
            answers.push(TxnOffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: result.err().unwrap_or(ErrorCode::None).code(),
            });
        }
        let name = resolved.map_or_else(|_| topic.name.clone(), |(name, _)| name);
        let topic_id = topic.topic_id;
        response.topics.push(TxnOffsetCommitResponseTopic { name, topic_id, partitions: answers });
    }
    let response = Response::TxnOffsetCommit(response);
    let producer = (ProducerId(request.producer_id), ProducerEpoch(request.producer_epoch));
    match records.is_empty() {
        true => turn.reply(caller.token, response),
        false => turn.write_as(Some(producer), records, Completion::Reply(caller.token, response)),
    }
}

struct NewOffset<'a> {
    offset: i64,
    leader_epoch: i32,
    metadata: Option<&'a Str>,
    retention_ms: i64,
    topic_id: Uuid,
}

impl NewOffset<'_> {
    /// The offset to store. It is an error if its metadata is too long.
    fn into_committed(self, turn: &GroupTurn) -> Result<CommittedOffset, ErrorCode> {
        let metadata = match self.metadata {
            None => Str::default(),
            Some(metadata) if metadata.is_empty() => Str::default(),
            Some(metadata) => {
                let is_too_long = metadata.len() > turn.config.offset_metadata_max
                    && metadata.encode_utf16().count() > turn.config.offset_metadata_max;
                if is_too_long || metadata.len() > records::STRING_MAX {
                    return Err(ErrorCode::OffsetMetadataTooLarge);
                }
                metadata.detached()
            }
        };
        let now = turn.clock.stamp(turn.now).wall_ms;
        Ok(CommittedOffset {
            offset: Offset(self.offset),
            leader_epoch: LeaderEpoch(self.leader_epoch),
            metadata,
            commit_timestamp_ms: now,
            expire_timestamp_ms: (self.retention_ms != -1).then(|| now.saturating_add(self.retention_ms)),
            topic_id: self.topic_id,
            record_offset: Offset(-1),
        })
    }
}

pub(super) fn offset_record(
    group: &Str,
    topic: &Str,
    partition: i32,
    offset: CommittedOffset,
) -> (WriteRecord, Change) {
    let record = records::offset_commit(group, topic, partition, &offset);
    (record, Change::Offset { group: group.clone(), topic: topic.clone(), partition, offset })
}
