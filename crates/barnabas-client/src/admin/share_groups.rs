//! Administration of share groups (KIP-932). Each request is retried for `request.timeout.ms` while the group's
//! coordinator moves or loads.

use std::collections::BTreeMap;

use protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest,
    ShareGroupDescribeRequest,
};
use types::TopicPartition;

use super::attempt::Outcomes;
use super::groups::no_result;
use crate::raw::Connection;
use crate::{Admin, Error};

/// Where a share group stands in a partition.
///
/// ```
/// # async fn example(admin: barnabas_client::Admin) -> Result<(), barnabas_client::Error> {
/// for (partition, offset) in admin.share_group_offsets("workers").await? {
///     println!("{partition}: {:?} records are not finished", offset.lag);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShareOffset {
    /// The oldest record that is not finished. `None` until a member has fetched from the partition.
    pub start_offset: Option<i64>,
    /// The leader epoch under which the state was stored, if it is known.
    pub leader_epoch: Option<i32>,
    /// The number of records that are not finished, if it is known.
    pub lag: Option<i64>,
}

impl Admin {
    /// The address of the group's coordinator, and the group with its members. A group that is missing or of another
    /// type gives the code `GroupIdNotFound`.
    pub async fn describe_share_group(&self, group: &str) -> Result<(String, DescribedGroup), Error> {
        let request = ShareGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
        self.ask_coordinator(group, &request, |mut response| {
            let described = response.groups.pop().ok_or_else(no_result)?;
            Error::check(described.error_code, described.error_message.as_ref()).map(|()| described)
        })
        .await
    }

    /// The start offset and the lag of each partition of the group. As in Kafka, partitions with an error are left out.
    pub async fn share_group_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, ShareOffset>, Error> {
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: group.into(), topics: None }];
        let request = DescribeShareGroupOffsetsRequest { groups };
        let answer = self.ask_coordinator(group, &request, |mut response| {
            let described = response.groups.pop().ok_or_else(no_result)?;
            Error::check(described.error_code, described.error_message.as_ref()).map(|()| described.topics)
        });
        let mut offsets = BTreeMap::new();
        for topic in answer.await?.1 {
            for row in topic.partitions.iter().filter(|row| row.error_code == 0) {
                let offset = ShareOffset {
                    start_offset: (row.start_offset >= 0).then_some(row.start_offset),
                    leader_epoch: (row.leader_epoch >= 0).then_some(row.leader_epoch),
                    lag: (row.lag >= 0).then_some(row.lag),
                };
                offsets.insert(
                    TopicPartition {
                        topic: topic.topic_name.as_str().into(),
                        partition: row.partition_index,
                    },
                    offset,
                );
            }
        }
        Ok(offsets)
    }

    /// Sets start offsets, and forgets which records were acknowledged. The group must have no members. It is created
    /// if it is missing. Returns the outcome of each partition.
    pub async fn alter_share_group_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<BTreeMap<TopicPartition, Result<(), Error>>, Error> {
        let attempt =
            |coordinator| async move { alter_share_group_offsets(&coordinator, group, offsets).await };
        Ok(self.at_coordinator(group, attempt).await?.into_iter().collect())
    }

    /// Deletes what the group has stored about these topics. The group must have no members. Returns the outcome of
    /// each topic.
    pub async fn delete_share_group_offsets(
        &self,
        group: &str,
        topics: &[String],
    ) -> Result<BTreeMap<String, Result<(), Error>>, Error> {
        let attempt =
            |coordinator| async move { delete_share_group_offsets(&coordinator, group, topics).await };
        Ok(self.at_coordinator(group, attempt).await?.into_iter().collect())
    }

    /// Deletes a share group that has no members. A group of another type stays, and gives the code `GroupIdNotFound`.
    pub async fn delete_share_group(&self, group: &str) -> Result<(), Error> {
        self.describe_share_group(group).await?;
        self.delete_group(group).await
    }
}

/// Sets start offsets.
pub async fn alter_share_group_offsets(
    coordinator: &Connection,
    group: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
) -> Result<Outcomes<TopicPartition>, Error> {
    let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for (partition, &start_offset) in offsets {
        let row =
            AlterShareGroupOffsetsRequestPartition { partition_index: partition.partition, start_offset };
        topics.entry(&partition.topic).or_default().push(row);
    }
    let topic = |(name, partitions): (&str, _)| AlterShareGroupOffsetsRequestTopic {
        topic_name: name.into(),
        partitions,
    };
    let request = AlterShareGroupOffsetsRequest {
        group_id: group.into(),
        topics: topics.into_iter().map(topic).collect(),
    };
    let response = coordinator.call(&request).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let mut outcomes = Vec::new();
    for topic in response.responses {
        for row in topic.partitions {
            let partition =
                TopicPartition { topic: topic.topic_name.as_str().into(), partition: row.partition_index };
            outcomes.push((partition, Error::check(row.error_code, row.error_message.as_ref())));
        }
    }
    Ok(outcomes)
}

/// Deletes what the group has stored about these topics.
pub async fn delete_share_group_offsets(
    coordinator: &Connection,
    group: &str,
    topics: &[String],
) -> Result<Outcomes<String>, Error> {
    let topics = topics.iter().map(|name| DeleteShareGroupOffsetsRequestTopic { topic_name: name.into() });
    let request = DeleteShareGroupOffsetsRequest { group_id: group.into(), topics: topics.collect() };
    let response = coordinator.call(&request).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let rows = response.responses.into_iter();
    Ok(rows
        .map(|row| (row.topic_name.to_string(), Error::check(row.error_code, row.error_message.as_ref())))
        .collect())
}
