//! Gives consumer groups their offsets in a restored topic back. A group that is in use is never moved.

use std::collections::BTreeMap;
use std::pin::pin;

use bytes::Bytes;
use client::{Admin, Committed, ErrorCode};
use futures_util::TryStreamExt;
use protocol::records::group::{GroupKey, GroupValue};
use records::control::ControlType;
use records::{Batch, Batches, Record, RecordError};
use types::{Offset, ProducerId, TopicPartition};

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::repository::Repository;
use crate::restore::Plan;
use crate::restore::offsets::BATCH_BYTES_MAX;
use crate::snapshot::GROUPS_TOPIC;
use crate::verify::read;

/// By group.
pub type Offsets = BTreeMap<String, BTreeMap<TopicPartition, Committed>>;
/// By group and partition: the offset of the last record, and its value unless it is a tombstone.
type Commits = BTreeMap<(String, i32), (Offset, Option<Committed>)>;

pub struct RestoredGroup {
    pub name: String,
    /// Those of the backup, by partition.
    pub offsets: BTreeMap<i32, i64>,
    pub outcome: GroupOutcome,
}

pub enum GroupOutcome {
    Restored,
    /// The group has members, or other offsets in the new topic.
    InUse,
    /// The cluster has refused the offsets, for this reason.
    Refused(String),
}

/// Replays the backup of the groups. No offset skips a new record.
pub async fn read_offsets<B: Bucket>(
    repository: &Repository<B>,
    plan: &Plan,
    topic: &str,
) -> Result<Offsets> {
    let mut offsets = Offsets::new();
    for planned in plan.partitions.values().filter(|planned| &*planned.name.topic == GROUPS_TOPIC) {
        let mut replay = Replay::default();
        let mut extents = pin!(read(repository, &planned.copy));
        while let Some((_, bytes)) = extents.try_next().await? {
            for batch in Batches::new(&bytes).flatten() {
                let unreadable = |error| Error::Refused(format!("{} cannot be read: {error}", planned.name));
                replay.add(&batch, topic).map_err(unreadable)?;
            }
        }
        for ((group, index), (_, committed)) in replay.committed {
            if let (Some(mut committed), Some(partition)) = (committed, plan.partition(topic, index)) {
                committed.offset = partition.restored_offset(committed.offset);
                offsets.entry(group).or_default().insert(partition.name.clone(), committed);
            }
        }
    }
    Ok(offsets)
}

/// A group that the cluster refuses must not keep the topic closed, so that is an outcome and no error.
pub async fn commit(admin: &Admin, offsets: Offsets) -> Result<Vec<RestoredGroup>> {
    let mut groups = Vec::new();
    for (name, offsets) in offsets {
        let outcome = match commit_group(admin, &name, &offsets).await {
            Ok(outcome) => outcome,
            Err(error) if error.code() == Some(ErrorCode::UnknownMemberId) => GroupOutcome::InUse,
            Err(error) if is_about_group(&error) => GroupOutcome::Refused(error.to_string()),
            Err(error) => return Err(Error::Cluster(format!("the group {name}: {error}"))),
        };
        let offsets = offsets.iter().map(|(of, committed)| (of.partition, committed.offset)).collect();
        groups.push(RestoredGroup { name, offsets, outcome });
    }
    Ok(groups)
}

fn is_about_group(error: &client::Error) -> bool {
    !error.is_retriable() && error.code().is_some_and(|code| code != ErrorCode::TopicAuthorizationFailed)
}

async fn commit_group(
    admin: &Admin,
    group: &str,
    offsets: &BTreeMap<TopicPartition, Committed>,
) -> std::result::Result<GroupOutcome, client::Error> {
    let topic = offsets.keys().next().map(|partition| &partition.topic);
    let current = admin.group_offsets(group).await?;
    // Consumers that assign partitions to themselves are no members. Equal offsets come from an interrupted restore.
    let has_moved = current.iter().any(|(partition, committed)| {
        Some(&partition.topic) == topic
            && offsets.get(partition).is_none_or(|old| old.offset != committed.offset)
    });
    if has_moved {
        return Ok(GroupOutcome::InUse);
    }
    admin.alter_group_offsets(group, offsets).await?;
    Ok(GroupOutcome::Restored)
}

#[derive(Default)]
struct Replay {
    committed: Commits,
    in_transactions: BTreeMap<ProducerId, Commits>,
}

impl Replay {
    fn add(&mut self, batch: &Batch<'_>, topic: &str) -> std::result::Result<(), RecordError> {
        let data = batch.data(BATCH_BYTES_MAX)?;
        for record in batch.records(&data) {
            let record = record?;
            if batch.is_control() {
                let mut ended = self.in_transactions.remove(&batch.producer_id()).unwrap_or_default();
                if ControlType::from_key(record.key.unwrap_or_default())? == ControlType::Commit {
                    // As in the coordinator, the later record wins, not the later marker.
                    ended
                        .retain(|key, (at, _)| self.committed.get(key).is_none_or(|(other, _)| *other < *at));
                    self.committed.extend(ended);
                }
            } else if let Some((key, value)) = decode(&record, topic) {
                let commits = match batch.is_transactional() {
                    true => self.in_transactions.entry(batch.producer_id()).or_default(),
                    false => &mut self.committed,
                };
                commits.insert(key, (record.offset, value));
            }
        }
        Ok(())
    }
}

/// `None` for any other record than an offset in this topic.
fn decode(record: &Record<'_>, topic: &str) -> Option<((String, i32), Option<Committed>)> {
    let key = GroupKey::decode(Bytes::copy_from_slice(record.key?)).ok()?;
    let place = match &key {
        GroupKey::OffsetCommit(of) if of.topic.as_str() == topic => (of.group.to_string(), of.partition),
        _ => return None,
    };
    let Some(value) = record.value else { return Some((place, None)) };
    let value = GroupValue::decode(key.record_type(), Bytes::copy_from_slice(value)).ok()?.0;
    let GroupValue::OffsetCommit(commit) = value else { return None };
    // The restored batches have other leader epochs.
    let committed =
        Committed { offset: commit.offset, leader_epoch: None, metadata: commit.metadata.to_string() };
    // Some clients commit -1, which means no offset.
    Some((place, (commit.offset >= 0).then_some(committed)))
}
