//! The offsets of a group, with partitions in the form that the tools use.

use std::collections::BTreeMap;

pub use client::Committed;
use client::Error;
use cluster_view::committed as view;
use cluster_view::groups::GroupKind;
use cluster_view::lag::{self, Position};

use super::java_error;
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition, from_client, to_client};

/// All committed offsets of the group.
pub async fn committed(admin: &Admin, group: &str) -> Result<BTreeMap<TopicAndPartition, Committed>, Error> {
    let offsets = admin.group_offsets(group).await?;
    Ok(offsets.into_iter().map(|(partition, offset)| (from_client(&partition), offset)).collect())
}

pub fn for_view(committed: &BTreeMap<TopicAndPartition, Committed>) -> Vec<view::Committed> {
    let converted = |((topic, partition), one): (&TopicAndPartition, &Committed)| view::Committed {
        topic: topic.into(),
        partition: *partition,
        offset: one.offset,
        share_lag: None,
    };
    committed.iter().map(converted).collect()
}

/// The positions in all partitions of the topics that occur in `committed` or `assigned`.
pub async fn positions(
    admin: &Admin,
    kind: GroupKind,
    committed: Vec<view::Committed>,
    assigned: impl IntoIterator<Item = &TopicAndPartition>,
) -> Result<BTreeMap<TopicAndPartition, Position>, ToolExit> {
    let assigned = assigned.into_iter().map(|(topic, _)| topic.into()).collect();
    let retry_timeout = admin.cluster.config().request_timeout;
    let outcome = lag::positions(&admin.cluster, kind, committed, assigned, retry_timeout).await;
    let (_, positions) = outcome.map_err(|error| java_error(&error))?;
    Ok(positions.into_iter().map(|one| ((one.topic.to_string(), one.partition), one)).collect())
}

pub async fn commit(admin: &Admin, group: &str, offsets: &[(TopicAndPartition, i64)]) -> Result<(), Error> {
    let committed = |offset| Committed { offset, leader_epoch: None, metadata: String::new() };
    let offsets = offsets.iter().map(|(partition, offset)| (to_client(partition), committed(*offset)));
    admin.alter_group_offsets(group, &offsets.collect()).await
}
