//! Reads, sets and deletes the committed offsets of a consumer group or a streams group, from outside of it.

use std::collections::BTreeMap;

use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::messages::{OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest};
use protocol::{ApiKey, ErrorCode, Str};
use types::TopicPartition;

use super::attempt::Outcomes;
use crate::boxed::BoxFuture;
use crate::raw::Connection;
use crate::{Admin, Committed, Error, LATEST};

/// The last version of OffsetCommit and OffsetFetch that identifies topics by name. Later versions use ids.
const VERSION_BY_NAME_MAX: i16 = 9;

/// How far a group is behind in one partition, as [`Admin::group_lag`] returns it.
///
/// ```
/// # async fn example(admin: barnabas_client::Admin) -> Result<(), barnabas_client::Error> {
/// for (partition, found) in admin.group_lag("billing").await? {
///     println!("{partition}: {} behind", found?.lag);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionLag {
    /// The group's committed offset.
    pub committed: i64,
    /// The partition's high watermark.
    pub end_offset: i64,
    /// The offsets between the two, or 0 if the commit is beyond the end. They can include transaction markers, and
    /// records that compaction or retention has removed.
    pub lag: i64,
}

impl Admin {
    /// All committed offsets of the group, without those of open transactions. A missing group has none.
    pub async fn group_offsets(&self, group: &str) -> Result<BTreeMap<TopicPartition, Committed>, Error> {
        self.at_coordinator(group, |coordinator| async move { group_offsets(&coordinator, group).await })
            .await
    }

    /// The lag of each partition in which the group has a committed offset, or why the partition's end is unknown.
    pub async fn group_lag(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, Result<PartitionLag, Error>>, Error> {
        // The ends are read last, so that a group that commits meanwhile does not seem to be beyond them.
        let offsets = self.group_offsets(group).await?;
        let wanted: Vec<_> = offsets.keys().map(|partition| (partition.clone(), LATEST)).collect();
        let mut ends = self.offsets(&wanted).await?;
        let mut lags = BTreeMap::new();
        for (partition, Committed { offset: committed, .. }) in offsets {
            let missing = || Err(Error::Malformed(format!("the response lacks {partition}")));
            let lag = ends.remove(&partition).unwrap_or_else(missing).map(|end_offset| PartitionLag {
                committed,
                end_offset,
                lag: end_offset.saturating_sub(committed).max(0),
            });
            lags.insert(partition, lag);
        }
        Ok(lags)
    }

    /// Sets committed offsets, and creates the group if it is missing. A group with members gives the code
    /// `UnknownMemberId`. Returns the first error; a failure for one partition does not affect the others.
    ///
    /// ```
    /// # async fn example(admin: barnabas_client::Admin) -> Result<(), barnabas_client::Error> {
    /// let partition = barnabas_client::TopicPartition { topic: "orders".into(), partition: 0 };
    /// let start = barnabas_client::Committed { offset: 0, leader_epoch: None, metadata: String::new() };
    /// admin.alter_group_offsets("billing", &[(partition, start)].into()).await
    /// # }
    /// ```
    pub async fn alter_group_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), Error> {
        for (partition, committed) in offsets {
            // The broker would store it, and consumers would take it for no offset at all.
            if committed.offset < 0 {
                return Err(Error::Config(format!(
                    "The offset {} for {partition} is negative. Admin::offsets finds the offset of EARLIEST or LATEST.",
                    committed.offset
                )));
            }
        }
        let commit = |coordinator| async move {
            for (partition, outcome) in alter_group_offsets(&coordinator, group, offsets).await? {
                if let Err(Error::Broker(code @ ErrorCode::UnknownTopicOrPartition, _)) = outcome {
                    let text =
                        format!("{partition} does not exist. The offsets of existing partitions are set.");
                    return Err(Error::Broker(code, Some(text)));
                }
                outcome?;
            }
            Ok(())
        };
        match self.at_coordinator(group, commit).await {
            Err(Error::Broker(code @ ErrorCode::UnknownMemberId, _)) => {
                let text = format!("The group {group} has members. Stop them before you change its offsets.");
                Err(Error::Broker(code, Some(text)))
            }
            outcome => outcome,
        }
    }

    /// Deletes committed offsets. Returns the outcome of each partition: one whose topic a member subscribes to gives the
    /// code `GroupSubscribedToTopic`.
    pub async fn delete_group_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Result<(), Error>>, Error> {
        let attempt =
            |coordinator| async move { delete_group_offsets(&coordinator, group, partitions).await };
        Ok(self.at_coordinator(group, attempt).await?.into_iter().collect())
    }
}

/// All committed offsets of the group.
pub fn group_offsets<'a>(
    coordinator: &'a Connection,
    group: &'a str,
) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, Committed>, Error>> {
    Box::pin(async move {
        let version = coordinator.version(ApiKey::OffsetFetch)?.min(VERSION_BY_NAME_MAX);
        let group_id = Str::from(group);
        let request = if version >= 8 {
            let group = OffsetFetchRequestGroup { group_id, topics: None, ..Default::default() };
            OffsetFetchRequest { groups: vec![group], ..Default::default() }
        } else {
            OffsetFetchRequest { group_id, topics: None, ..Default::default() }
        };
        let response = coordinator.call_version(&request, version).await?;
        let mut found = BTreeMap::new();
        let mut add = |topic: &Str, partition, offset, epoch: i32, metadata: Option<&Str>| {
            if offset >= 0 {
                let leader_epoch = (epoch >= 0).then_some(epoch);
                let metadata = metadata.map(Str::to_string).unwrap_or_default();
                let partition = TopicPartition { topic: topic.as_str().into(), partition };
                found.insert(partition, Committed { offset, leader_epoch, metadata });
            }
        };
        Error::check(response.error_code, None)?;
        for topic in &response.topics {
            for row in &topic.partitions {
                Error::check(row.error_code, None)?;
                let epoch = row.committed_leader_epoch;
                add(&topic.name, row.partition_index, row.committed_offset, epoch, row.metadata.as_ref());
            }
        }
        for group in &response.groups {
            Error::check(group.error_code, None)?;
            for topic in &group.topics {
                for row in &topic.partitions {
                    Error::check(row.error_code, None)?;
                    let epoch = row.committed_leader_epoch;
                    add(&topic.name, row.partition_index, row.committed_offset, epoch, row.metadata.as_ref());
                }
            }
        }
        Ok(found)
    })
}

/// Commits offsets from outside of the group.
pub async fn alter_group_offsets(
    coordinator: &Connection,
    group: &str,
    offsets: &BTreeMap<TopicPartition, Committed>,
) -> Result<Outcomes<TopicPartition>, Error> {
    let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for (partition, committed) in offsets {
        topics.entry(&partition.topic).or_default().push(OffsetCommitRequestPartition {
            partition_index: partition.partition,
            committed_offset: committed.offset,
            committed_leader_epoch: committed.leader_epoch.unwrap_or(-1),
            committed_metadata: Some(Str::from(&committed.metadata)),
        });
    }
    let topic = |(name, partitions)| OffsetCommitRequestTopic {
        name: Str::from(name),
        partitions,
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: -1,
        retention_time_ms: -1,
        topics: topics.into_iter().map(topic).collect(),
        ..Default::default()
    };
    let response = coordinator.call_at_most(&request, VERSION_BY_NAME_MAX).await?;
    let mut outcomes = Vec::new();
    for topic in response.topics {
        for row in topic.partitions {
            let partition =
                TopicPartition { topic: topic.name.as_str().into(), partition: row.partition_index };
            outcomes.push((partition, Error::check(row.error_code, None)));
        }
    }
    Ok(outcomes)
}

/// Deletes committed offsets.
pub async fn delete_group_offsets(
    coordinator: &Connection,
    group: &str,
    partitions: &[TopicPartition],
) -> Result<Outcomes<TopicPartition>, Error> {
    let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for partition in partitions {
        let row = OffsetDeleteRequestPartition { partition_index: partition.partition };
        topics.entry(&partition.topic).or_default().push(row);
    }
    let topic = |(name, partitions)| OffsetDeleteRequestTopic { name: Str::from(name), partitions };
    let request =
        OffsetDeleteRequest { group_id: group.into(), topics: topics.into_iter().map(topic).collect() };
    let response = coordinator.call(&request).await?;
    Error::check(response.error_code, None)?;
    let mut outcomes = Vec::new();
    for topic in response.topics {
        for row in topic.partitions {
            let partition =
                TopicPartition { topic: topic.name.as_str().into(), partition: row.partition_index };
            outcomes.push((partition, Error::check(row.error_code, None)));
        }
    }
    Ok(outcomes)
}
