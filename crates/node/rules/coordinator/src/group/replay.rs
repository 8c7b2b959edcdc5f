//! Rebuilds the groups by replaying a partition's log, which may have been written by any release of Apache Kafka.
//! Unknown record types are skipped, so that logs from newer releases can be loaded too.

use bytes::Bytes;
use protocol::records::group::group_metadata_value::MemberMetadata;
use protocol::records::group::*;
use protocol::{DecodeError, Message, Reader, Str};
use types::{LeaderEpoch, Offset};

use super::classic::{ClassicGroup, Member, State};
use super::consumer;
use super::entry::Membership;
use super::groups::Groups;
use super::offsets::CommittedOffset;
use super::pending::Change;
use super::records::STRING_MAX;
use super::share;
use super::streams;
use crate::runtime::{ReplayError, ReplayRecord};

impl Groups {
    pub fn replay(&mut self, record: &ReplayRecord) -> Result<(), ReplayError> {
        let mut reader = Reader::new(record.key.clone());
        let record_type = reader.i16();
        reader.check()?;
        match record_type {
            0 | 1 => {
                let key = OffsetCommitKey::decode(&mut reader, 0)?;
                self.replay_offset(key, record)
            }
            2 => {
                let key = GroupMetadataKey::decode(&mut reader, 0)?;
                self.replay_group(&key.group, record.value.as_ref())
            }
            other if consumer::is_record_type(other) => {
                consumer::replay(self, other, &mut reader, record.value.as_ref())
            }
            other if streams::RECORD_TYPES.contains(&other) => {
                streams::replay(self, other, &mut reader, record.value.as_ref())
            }
            other if share::RECORD_TYPES.contains(&other) => {
                share::replay(self, other, &mut reader, record.value.as_ref())
            }
            _ => Ok(()),
        }
    }

    fn replay_offset(&mut self, key: OffsetCommitKey, record: &ReplayRecord) -> Result<(), ReplayError> {
        let OffsetCommitKey { group, topic, partition, .. } = key;
        let change = match &record.value {
            None => Change::OffsetRemoved { group, topic, partition },
            Some(value) => {
                let value: OffsetCommitValue = versioned(value)?;
                let offset = committed_offset(&value);
                Change::Offset { group, topic, partition, offset }
            }
        };
        self.apply(change, record.offset, record.transaction);
        Ok(())
    }

    fn replay_group(&mut self, id: &Str, value: Option<&Bytes>) -> Result<(), ReplayError> {
        match value {
            None => self.remove_membership_if(id, |membership| matches!(membership, Membership::Classic(_))),
            Some(value) => {
                let classic = classic_group(id, versioned(value)?)?;
                self.entry(id).membership = Membership::Classic(Box::new(classic));
            }
        }
        Ok(())
    }
}

/// Decodes a value, which begins with its version.
pub(crate) fn versioned<M: Message>(value: &Bytes) -> Result<M, ReplayError> {
    let mut reader = Reader::new(value.clone());
    let version = reader.i16();
    reader.check()?;
    Ok(M::decode(&mut reader, version)?)
}

fn committed_offset(value: &OffsetCommitValue) -> CommittedOffset {
    let is_empty = value.metadata.is_empty();
    CommittedOffset {
        offset: Offset(value.offset),
        leader_epoch: LeaderEpoch(value.leader_epoch),
        metadata: if is_empty { Str::default() } else { value.metadata.detached() },
        commit_timestamp_ms: value.commit_timestamp,
        expire_timestamp_ms: (value.expire_timestamp != -1).then_some(value.expire_timestamp),
        topic_id: value.topic_id,
        record_offset: Offset(-1),
    }
}

/// Restores a classic group from its record. A group with members is restored as stable, because Kafka writes the
/// record of such a group only in that state.
fn classic_group(id: &Str, value: GroupMetadataValue) -> Result<ClassicGroup, ReplayError> {
    let mut group = ClassicGroup::new(id.detached(), Default::default());
    group.generation = value.generation;
    group.state_timestamp_ms = (value.current_state_timestamp != -1).then_some(value.current_state_timestamp);
    let protocol_type = bounded(&value.protocol_type)?;
    group.protocol_type = (!protocol_type.is_empty()).then_some(protocol_type);
    group.protocol = value.protocol.as_ref().map(bounded).transpose()?;
    let protocol = group.protocol.clone().unwrap_or_default();
    let protocol_type = group.protocol_type.clone();
    for member in &value.members {
        group.remove(&member.member_id);
        group.add(loaded_member(member, &protocol)?, protocol_type.clone());
    }
    group.leader = match &value.leader {
        Some(leader) if group.members.contains_key(leader) => Some(leader.detached()),
        _ => group.members.keys().next().cloned(),
    };
    if !group.members.is_empty() {
        group.state = State::Stable;
    }
    group.update_subscribed_topics();
    Ok(group)
}

fn loaded_member(member: &MemberMetadata, protocol: &Str) -> Result<Member, ReplayError> {
    let rebalance_timeout_ms =
        if member.rebalance_timeout == -1 { member.session_timeout } else { member.rebalance_timeout };
    Ok(Member {
        id: bounded(&member.member_id)?,
        instance_id: member.group_instance_id.as_ref().map(bounded).transpose()?,
        client_id: bounded(&member.client_id)?,
        client_host: bounded(&member.client_host)?,
        rebalance_timeout_ms,
        session_timeout_ms: member.session_timeout,
        protocols: vec![(protocol.clone(), Bytes::copy_from_slice(&member.subscription))],
        assignment: Bytes::copy_from_slice(&member.assignment),
        is_new: false,
        session_deadline: 0,
        waiting_join: None,
        waiting_sync: None,
    })
}

/// Copies a string. Fails if it is too long for the record version that this coordinator writes.
pub(crate) fn bounded(text: &Str) -> Result<Str, ReplayError> {
    check_length(text).map(|()| text.detached())
}

/// Checks that a loaded string can be written again.
pub(crate) fn check_length(text: &Str) -> Result<(), ReplayError> {
    match text.len() <= STRING_MAX {
        true => Ok(()),
        false => Err(ReplayError(DecodeError::InvalidLength(text.len() as i64))),
    }
}
