//! Requests for the offsets stored on brokers: log start and end offsets, offsets by timestamp, and the committed
//! offsets of groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use protocol::messages::{ListOffsetsRequest, OffsetCommitRequest, OffsetFetchRequest};
use protocol::{ApiKey, ErrorCode, Str};
use tokio::time::{Instant, sleep};
use types::{NodeId, TopicPartition};

use super::config::IsolationLevel;
use super::group::{Group, Identity};
use crate::boxed::BoxFuture;
use crate::cluster::Role;
use crate::raw::Connection;
use crate::{Cluster, Error, Metadata};

/// The sentinel timestamp that requests the end of the log.
pub const LATEST: i64 = -1;
/// The sentinel timestamp that requests the beginning of the log.
pub const EARLIEST: i64 = -2;

/// A result of ListOffsets.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(cluster: Cluster, partition: TopicPartition) -> Result<(), Error> {
/// let wanted = [(partition.clone(), 1_700_000_000_000)];
/// let listed = list_offsets(&cluster, IsolationLevel::ReadCommitted, &wanted).await;
/// if let Ok(ListedOffset { offset: offset @ 0.., .. }) = listed[&partition] {
///     println!("the first record since then has the offset {offset}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedOffset {
    /// -1 if no record matches.
    pub offset: i64,
    /// The record's timestamp in milliseconds since 1970, or -1 for an `EARLIEST` or `LATEST` lookup.
    pub timestamp: i64,
    /// The leader epoch of the offset, or -1 if it is unknown.
    pub leader_epoch: i32,
}

/// A committed offset.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(mut consumer: Consumer, record: ConsumerRecord) -> Result<(), Error> {
/// let partition = TopicPartition { topic: record.topic, partition: record.partition };
/// let next = Committed { offset: record.offset + 1, leader_epoch: record.leader_epoch, metadata: String::new() };
/// consumer.commit(&[(partition, next)].into()).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The offset of the next record to read: that of the last processed record plus one.
    pub offset: i64,
    /// The leader epoch of the last processed record, if it is known.
    pub leader_epoch: Option<i32>,
    /// Any text that the program stores with the offset.
    pub metadata: String,
}

/// The outcome of `list_offsets` for each partition.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(cluster: Cluster, partition: TopicPartition) -> Result<(), Error> {
/// let listed: Listed = list_offsets(&cluster, IsolationLevel::ReadCommitted, &[(partition, LATEST)]).await;
/// for (partition, outcome) in listed {
///     println!("{partition} ends at {}", outcome?.offset);
/// }
/// # Ok(())
/// # }
/// ```
pub type Listed = BTreeMap<TopicPartition, Result<ListedOffset, Error>>;

/// Looks up offsets by timestamp, or by a sentinel such as `LATEST` or `EARLIEST`. The result has an entry for every
/// requested partition.
pub async fn list(cluster: &Cluster, isolation: IsolationLevel, wanted: &[(TopicPartition, i64)]) -> Listed {
    list_within(cluster, isolation, wanted, cluster.config().request_timeout).await
}

/// Like `list`, but waits only this long for partitions to get leaders.
pub async fn list_within(
    cluster: &Cluster,
    isolation: IsolationLevel,
    wanted: &[(TopicPartition, i64)],
    leader_wait: Duration,
) -> Listed {
    let deadline = Instant::now() + leader_wait;
    let mut leaders = find_leaders(cluster, wanted).await;
    for tries in 0.. {
        if !leaders.iter().any(|leader| leader.as_ref().is_err_and(Error::is_retriable))
            || Instant::now() >= deadline
        {
            break;
        }
        sleep(cluster.config().backoff(tries)).await;
        leaders = find_leaders(cluster, wanted).await;
    }
    let mut listed = Listed::new();
    let mut by_node: BTreeMap<NodeId, Vec<&(TopicPartition, i64)>> = BTreeMap::new();
    for (row, leader) in wanted.iter().zip(leaders) {
        match leader {
            Ok(leader) => by_node.entry(leader).or_default().push(row),
            Err(error) => drop(listed.insert(row.0.clone(), Err(error))),
        }
    }
    for (node, rows) in by_node {
        let outcome = list_from_leader(cluster, isolation, node, &rows, &mut listed).await;
        let error =
            outcome.err().unwrap_or_else(|| Error::Malformed("the response lacks a partition".to_owned()));
        for (partition, _) in rows {
            if listed.entry(partition.clone()).or_insert_with(|| Err(error.clone())).is_err() {
                cluster.forget_leaders(&partition.topic);
            }
        }
    }
    listed
}

/// The leader of each partition, with at most one request.
fn find_leaders<'a>(
    cluster: &'a Cluster,
    wanted: &'a [(TopicPartition, i64)],
) -> BoxFuture<'a, Vec<Result<NodeId, Error>>> {
    Box::pin(async move {
        let known: Vec<_> =
            wanted.iter().map(|(partition, _)| (partition, cluster.known_leader(partition))).collect();
        let lacking = known.iter().filter(|(_, leader)| leader.is_none());
        let topics: BTreeSet<&str> = lacking.map(|(partition, _)| &*partition.topic).collect();
        let mut fresh = Metadata::default();
        let mut outcome = Ok(());
        if !topics.is_empty() {
            outcome =
                cluster.refresh(Some(&Vec::from_iter(topics))).await.map(|response| fresh.merge(&response));
        }
        let leader = |(partition, known): (&TopicPartition, Option<NodeId>)| {
            if let Some(leader) = known.or_else(|| cluster.known_leader(partition)) {
                return Ok(leader);
            }
            outcome.clone()?;
            let unknown = || Error::Broker(ErrorCode::UnknownTopicOrPartition, None);
            let topic = fresh.topics.get(&*partition.topic).ok_or_else(unknown)?;
            Error::check(topic.error.code(), None)?;
            let found = topic
                .partition(partition.partition)
                .ok_or_else(|| topic.missing_partition(partition.partition))?;
            let code = if found.error.is_error() { found.error } else { ErrorCode::LeaderNotAvailable };
            found.leader.ok_or(Error::Broker(code, None))
        };
        known.into_iter().map(leader).collect()
    })
}

fn list_from_leader<'a>(
    cluster: &'a Cluster,
    isolation: IsolationLevel,
    node: NodeId,
    rows: &'a [&'a (TopicPartition, i64)],
    listed: &'a mut Listed,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let mut topics: BTreeMap<&Arc<str>, Vec<ListOffsetsPartition>> = BTreeMap::new();
        for (partition, timestamp) in rows {
            let row = ListOffsetsPartition {
                partition_index: partition.partition,
                timestamp: *timestamp,
                ..Default::default()
            };
            topics.entry(&partition.topic).or_default().push(row);
        }
        let topics = topics
            .into_iter()
            .map(|(name, partitions)| ListOffsetsTopic { name: Str::from(&**name), partitions })
            .collect();
        let timeout_ms = i32::try_from(cluster.config().request_timeout.as_millis()).unwrap_or(i32::MAX);
        let request =
            ListOffsetsRequest { replica_id: -1, isolation_level: isolation as i8, topics, timeout_ms };
        let roles = rows.iter().map(|(partition, _)| (partition.clone(), Role::Leader)).collect();
        let ask = |connection: Connection| async move { connection.call(&request).await };
        let answer = cluster.ask_replica(node, roles, Duration::ZERO, ask).await?;
        for topic in answer.topics {
            let name: Arc<str> = topic.name.as_str().into();
            for row in topic.partitions {
                let partition = TopicPartition { topic: Arc::clone(&name), partition: row.partition_index };
                let found = Error::check(row.error_code, None).map(|()| ListedOffset {
                    offset: row.offset,
                    timestamp: row.timestamp,
                    leader_epoch: row.leader_epoch,
                });
                listed.insert(partition, found);
            }
        }
        Ok(())
    })
}

/// The group's committed offsets of these partitions. Partitions without one are missing in the result.
pub fn committed<'a>(
    group: &'a Group,
    partitions: &'a [TopicPartition],
) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, Committed>, Error>> {
    Box::pin(async move {
        let connection = group.coordinator().await?;
        // Use at most version 9, because this request identifies topics by name, while later versions use topic ids.
        let version = connection.version(ApiKey::OffsetFetch)?.min(9);
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for partition in partitions {
            topics.entry(&partition.topic).or_default().push(partition.partition);
        }
        let request = match version {
            8.. => {
                let topic = |(name, partition_indexes): (&str, _)| OffsetFetchRequestTopics {
                    name: Str::from(name),
                    partition_indexes,
                    ..Default::default()
                };
                let topics = Some(topics.into_iter().map(topic).collect());
                let group =
                    OffsetFetchRequestGroup { group_id: group.id.clone(), topics, ..Default::default() };
                OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() }
            }
            _ => {
                let topic = |(name, partition_indexes): (&str, _)| OffsetFetchRequestTopic {
                    name: Str::from(name),
                    partition_indexes,
                };
                let topics = Some(topics.into_iter().map(topic).collect());
                OffsetFetchRequest {
                    group_id: group.id.clone(),
                    topics,
                    require_stable: version >= 7,
                    ..Default::default()
                }
            }
        };
        let answer = connection.call_version(&request, version).await?;
        let mut found = BTreeMap::new();
        let mut add = |topic: &Str, partition, offset, epoch: i32, metadata: Option<&Str>, code| {
            check(group, code).map_err(|error| error.naming_topic(topic))?;
            if offset >= 0 {
                let leader_epoch = (epoch >= 0).then_some(epoch);
                let metadata = metadata.map(|text| text.to_string()).unwrap_or_default();
                let partition = TopicPartition { topic: topic.as_str().into(), partition };
                found.insert(partition, Committed { offset, leader_epoch, metadata });
            }
            Ok::<(), Error>(())
        };
        check(group, answer.error_code)?;
        for topic in &answer.topics {
            for p in &topic.partitions {
                let (offset, epoch) = (p.committed_offset, p.committed_leader_epoch);
                add(&topic.name, p.partition_index, offset, epoch, p.metadata.as_ref(), p.error_code)?;
            }
        }
        for of_group in &answer.groups {
            check(group, of_group.error_code)?;
            for topic in &of_group.topics {
                for p in &topic.partitions {
                    let (offset, epoch) = (p.committed_offset, p.committed_leader_epoch);
                    add(&topic.name, p.partition_index, offset, epoch, p.metadata.as_ref(), p.error_code)?;
                }
            }
        }
        Ok(found)
    })
}

/// Makes one attempt.
pub fn commit_as<'a>(
    group: &'a Group,
    identity: Identity,
    is_joining: bool,
    group_instance_id: Option<Str>,
    offsets: &'a BTreeMap<TopicPartition, Committed>,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
        for (partition, committed) in offsets {
            topics.entry(&partition.topic).or_default().push(OffsetCommitRequestPartition {
                partition_index: partition.partition,
                committed_offset: committed.offset,
                committed_leader_epoch: committed.leader_epoch.unwrap_or(-1),
                committed_metadata: Some(Str::from(&committed.metadata)),
            });
        }
        let topic = |(name, partitions): (&str, _)| OffsetCommitRequestTopic {
            name: Str::from(name),
            partitions,
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: group.id.clone(),
            generation_id_or_member_epoch: identity.generation,
            member_id: identity.member_id,
            group_instance_id,
            topics: topics.into_iter().map(topic).collect(),
            ..Default::default()
        };
        let mut connection = group.coordinator().await?;
        if is_joining {
            connection = group.cluster.beside_join(connection.address(), &group.id).await?;
        }
        let version = connection.version(ApiKey::OffsetCommit)?.min(9);
        let answer = connection.call_version(&request, version).await?;
        for topic in &answer.topics {
            for row in &topic.partitions {
                // The join may have begun a new generation, which says nothing against the membership.
                if is_joining
                    && matches!(
                        row.error_code.into(),
                        ErrorCode::IllegalGeneration
                            | ErrorCode::RebalanceInProgress
                            | ErrorCode::UnknownMemberId
                    )
                {
                    return Err(Error::Broker(ErrorCode::RebalanceInProgress, None));
                }
                check(group, row.error_code).map_err(|error| error.naming_topic(&topic.name))?;
            }
        }
        Ok(())
    })
}

fn check(group: &Group, code: i16) -> Result<(), Error> {
    let outcome = Error::check(code, None);
    if outcome.is_err() {
        group.on_error(ErrorCode::from(code));
    }
    outcome.map_err(|error| error.naming_group(&group.id))
}
