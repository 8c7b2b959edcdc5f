//! The offsets of a group, with partitions in the form that the tools use.

use std::collections::BTreeMap;

pub use client::Committed;
use client::Error;

use crate::admin::{Admin, TopicAndPartition, from_client, to_client};

/// All committed offsets of the group.
pub async fn committed(admin: &Admin, group: &str) -> Result<BTreeMap<TopicAndPartition, Committed>, Error> {
    let offsets = admin.group_offsets(group).await?;
    Ok(offsets.into_iter().map(|(partition, offset)| (from_client(&partition), offset)).collect())
}

pub async fn commit(admin: &Admin, group: &str, offsets: &[(TopicAndPartition, i64)]) -> Result<(), Error> {
    let committed = |offset| Committed { offset, leader_epoch: None, metadata: String::new() };
    let offsets = offsets.iter().map(|(partition, offset)| (to_client(partition), committed(*offset)));
    admin.alter_group_offsets(group, &offsets.collect()).await
}
