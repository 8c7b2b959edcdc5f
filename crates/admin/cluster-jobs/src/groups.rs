//! Reads, commits and deletes the offsets of a group of any kind, and deletes groups. A change to a group that is in use
//! fails with `NonEmptyGroup`.

use std::collections::BTreeMap;

use client::{Admin, Committed, Error, ErrorCode, TopicPartition};
use cluster_view::groups::GroupKind;

use crate::reset::Planned;

/// For a share group, these are the starts of its share partitions.
pub async fn offsets(
    admin: &Admin,
    id: &str,
    kind: GroupKind,
) -> Result<BTreeMap<TopicPartition, i64>, Error> {
    if kind == GroupKind::Share {
        let offsets = admin.share_group_offsets(id).await?.into_iter();
        return Ok(offsets.filter_map(|(partition, one)| Some((partition, one.start_offset?))).collect());
    }
    Ok(admin.group_offsets(id).await?.into_iter().map(|(partition, one)| (partition, one.offset)).collect())
}

pub async fn commit(admin: &Admin, id: &str, kind: GroupKind, plan: &[Planned]) -> Result<(), Error> {
    let offsets = plan.iter().map(|one| (one.partition.clone(), one.new));
    let outcome = if kind == GroupKind::Share {
        let offsets = offsets.collect();
        admin.alter_share_group_offsets(id, &offsets).await.and_then(first_error)
    } else {
        let committed = |offset| Committed { offset, leader_epoch: None, metadata: String::new() };
        let offsets = offsets.map(|(partition, offset)| (partition, committed(offset))).collect();
        admin.alter_group_offsets(id, &offsets).await
    };
    outcome.map_err(|error| explained(id, error))
}

/// A share group loses its offsets in all partitions of these topics.
pub async fn delete_offsets(
    admin: &Admin,
    id: &str,
    kind: GroupKind,
    partitions: &[TopicPartition],
) -> Result<(), Error> {
    let outcome = if kind == GroupKind::Share {
        let mut topics = Vec::from_iter(partitions.iter().map(|partition| partition.topic.to_string()));
        topics.dedup();
        admin.delete_share_group_offsets(id, &topics).await.and_then(first_error)
    } else {
        admin.delete_group_offsets(id, partitions).await.and_then(first_error)
    };
    outcome.map_err(|error| explained(id, error))
}

pub async fn delete(admin: &Admin, id: &str) -> Result<(), Error> {
    admin.delete_group(id).await.map_err(|error| explained(id, error))
}

pub fn has_members(id: &str) -> Error {
    let text = format!("The group '{id}' has members. Stop its consumers first.");
    Error::Broker(ErrorCode::NonEmptyGroup, Some(text))
}

/// The coordinator has several codes for a group that is in use.
fn explained(id: &str, error: Error) -> Error {
    use ErrorCode::{GroupSubscribedToTopic, NonEmptyGroup, RebalanceInProgress, UnknownMemberId};
    match error.code() {
        Some(NonEmptyGroup | GroupSubscribedToTopic | UnknownMemberId | RebalanceInProgress) => {
            has_members(id)
        }
        _ => error,
    }
}

fn first_error<K>(outcomes: BTreeMap<K, Result<(), Error>>) -> Result<(), Error> {
    outcomes.into_values().collect()
}
