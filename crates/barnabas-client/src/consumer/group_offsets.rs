//! The committed offsets of a group, for programs that speak a group protocol themselves.

use std::collections::BTreeMap;

use protocol::ErrorCode;
use types::TopicPartition;

use super::group::{Group, Identity};
use super::{Committed, ConsumerConfig, GroupMetadata, offsets};
use crate::{Cluster, Error};

/// Reads and commits the offsets of one group. Each call makes one attempt; the caller decides about retries.
///
/// ```
/// # use barnabas_client::{raw::*, *};
/// # async fn example(cluster: Cluster, partition: TopicPartition) -> Result<(), Error> {
/// let committed = GroupOffsets::new(cluster, "billing").committed(&[partition]).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct GroupOffsets(Group);

impl GroupOffsets {
    /// Sends no request yet.
    pub fn new(cluster: Cluster, group_id: &str) -> GroupOffsets {
        GroupOffsets(Group::new(cluster, ConsumerConfig::default(), group_id))
    }

    /// The committed offsets of those partitions that have one. Fails with the retriable code `UnstableOffsetCommit`
    /// while an open transaction has offsets for one of the partitions.
    pub async fn committed(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Committed>, Error> {
        offsets::committed(&self.0, partitions).await
    }

    /// Fails with the retriable code `NotCoordinator` unless the calls go to this `Connection::address`. The coordinator
    /// is then looked up again. A former coordinator that does not know of its successor answers with old offsets, so
    /// a member must ask the broker that has given it its partitions.
    pub async fn check_coordinator(&self, address: &str) -> Result<(), Error> {
        if self.0.coordinator().await?.address() == address {
            return Ok(());
        }
        self.0.forget_coordinator();
        Err(Error::Broker(ErrorCode::NotCoordinator, None))
    }

    /// Commits offsets as this member.
    pub async fn commit(
        &self,
        offsets: &BTreeMap<TopicPartition, Committed>,
        member: &GroupMetadata,
    ) -> Result<(), Error> {
        let identity = Identity { member_id: member.member_id.clone(), generation: member.generation };
        offsets::commit_as(&self.0, identity, false, member.instance_id.clone(), offsets).await
    }
}
