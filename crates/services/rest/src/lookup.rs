//! Fresh metadata of brokers, topics and partitions, and the errors for those that do not exist.

use std::collections::BTreeMap;

use client::messages::metadata_request::MetadataRequestTopic;
use client::messages::metadata_response::{
    MetadataResponseBroker as Broker, MetadataResponsePartition as Partition, MetadataResponseTopic as Topic,
};
use client::messages::{MetadataRequest, MetadataResponse};
use client::{AclOperation, Cluster, Error, ErrorCode, IsolationLevel, TopicPartition};
use futures_util::future::BoxFuture;
use gateway::ApiError;

use crate::errors::{NO_LEADER, NO_PARTITION, NO_TOPIC, NOT_FOUND};

/// Unlike `Cluster::refresh`, this keeps no copy of the answer. None stands for all topics.
pub fn metadata<'a>(
    cluster: &'a Cluster,
    topics: Option<&'a [&'a str]>,
    with_operations: bool,
) -> BoxFuture<'a, Result<MetadataResponse, ApiError>> {
    Box::pin(async move {
        let topic = |name: &&str| MetadataRequestTopic { name: Some((*name).into()), ..Default::default() };
        let request = MetadataRequest {
            topics: topics.map(|names| names.iter().map(topic).collect()),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: with_operations,
            ..Default::default()
        };
        let mut response = cluster.any().await?.call(&request).await?;
        Error::check(response.error_code, None)?;
        response.brokers.sort_by_key(|broker| broker.node_id);
        response.topics.sort_by(|a, b| name(a).cmp(name(b)));
        response.topics.iter_mut().for_each(|topic| topic.partitions.sort_by_key(|one| one.partition_index));
        Ok(response)
    })
}

pub async fn brokers(cluster: &Cluster) -> Result<Vec<Broker>, ApiError> {
    Ok(metadata(cluster, Some(&[]), false).await?.brokers)
}

pub async fn broker(cluster: &Cluster, id: i32) -> Result<Broker, ApiError> {
    let found = brokers(cluster).await?.into_iter().find(|broker| broker.node_id == id);
    found.ok_or_else(|| ApiError::new(NOT_FOUND, format!("Broker {id} does not exist, or is down.")))
}

/// All topics that the caller may see, sorted by name.
pub async fn topics(cluster: &Cluster, with_operations: bool) -> Result<Vec<Topic>, ApiError> {
    let mut topics = metadata(cluster, None, with_operations).await?.topics;
    topics.retain(|topic| topic.error_code == 0);
    Ok(topics)
}

pub async fn topic(cluster: &Cluster, name: &str, with_operations: bool) -> Result<Topic, ApiError> {
    check_topic_name(name)?;
    let topic = metadata(cluster, Some(&[name]), with_operations).await?.topics.pop();
    let topic = topic.ok_or_else(|| no_topic(name))?;
    match ErrorCode::from(topic.error_code) {
        ErrorCode::None => Ok(topic),
        code => Err(topic_error(name, code)),
    }
}

/// Like `topic`, and fails unless the caller may read it.
pub async fn readable_topic(cluster: &Cluster, name: &str) -> Result<Topic, ApiError> {
    let topic = topic(cluster, name, true).await?;
    match operations(&topic).any(|operation| operation == AclOperation::Read) {
        true => Ok(topic),
        false => Err(topic_error(name, ErrorCode::TopicAuthorizationFailed)),
    }
}

/// Refuses a name that is too long for any topic, and may be too long for a request.
pub fn check_topic_name(name: &str) -> Result<(), ApiError> {
    if name.len() > 249 {
        Err(ApiError::new(NO_TOPIC, "No topic has a name of more than 249 characters."))
    } else {
        Ok(())
    }
}

pub fn topic_error(name: &str, code: ErrorCode) -> ApiError {
    match code {
        ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException => no_topic(name),
        ErrorCode::TopicAuthorizationFailed => {
            Error::Broker(code, Some(format!("Not authorized to access topics: [{name}]"))).into()
        }
        _ => Error::Broker(code, None).into(),
    }
}

fn no_topic(name: &str) -> ApiError {
    ApiError::new(NO_TOPIC, format!("Topic {name} does not exist."))
}

pub fn no_partition(topic: &str, partition: i32) -> ApiError {
    ApiError::new(NO_PARTITION, format!("Topic {topic} has no partition {partition}."))
}

pub fn name(topic: &Topic) -> &str {
    topic.name.as_deref().unwrap_or_default()
}

pub fn partition(topic: &Topic, index: i32) -> Result<&Partition, ApiError> {
    let at = topic.partitions.binary_search_by_key(&index, |partition| partition.partition_index).ok();
    at.and_then(|at| topic.partitions.get(at)).ok_or_else(|| no_partition(name(topic), index))
}

/// What the caller may do with the topic, if the metadata was requested with operations.
pub fn operations(topic: &Topic) -> impl Iterator<Item = AclOperation> + use<> {
    let bits = topic.topic_authorized_operations;
    AclOperation::VALUES.iter().copied().filter(move |operation| bits & (1 << *operation as i8) != 0)
}

/// The offsets of pairs of a partition and a time, `EARLIEST` or `LATEST`. An offset is -1 if no record is that new. A
/// partition without a leader fails at once, where the client would wait for one.
pub fn offsets<'a>(
    cluster: &'a Cluster,
    topic: &'a Topic,
    wanted: &'a [(i32, i64)],
    isolation: IsolationLevel,
) -> BoxFuture<'a, Result<BTreeMap<i32, i64>, ApiError>> {
    Box::pin(async move {
        let name: std::sync::Arc<str> = name(topic).into();
        let mut rows = Vec::new();
        for &(index, time) in wanted {
            if partition(topic, index)?.leader_id < 0 {
                return Err(ApiError::new(
                    NO_LEADER,
                    format!("Partition {index} of topic {name} has no leader."),
                ));
            }
            rows.push((TopicPartition { topic: name.clone(), partition: index }, time));
        }
        let mut tries = 0;
        loop {
            let listed = client::list_offsets(cluster, isolation, &rows).await.into_iter();
            let offsets: Result<_, Error> =
                listed.map(|(of, listed)| Ok((of.partition, listed?.offset))).collect();
            match offsets {
                // The cached leader was stale, or the new one is not ready.
                Err(error) if error.code().is_some_and(ErrorCode::is_retriable) && tries < RETRIES => {}
                offsets => return Ok(offsets?),
            }
            tokio::time::sleep(cluster.config().retry_backoff * tries).await;
            tries += 1;
        }
    })
}

/// How often a request is repeated while a leader or a coordinator moves. The backoffs add up to about five seconds.
pub const RETRIES: u32 = 10;

/// The offset of one partition at `EARLIEST` or `LATEST`.
pub async fn offset(cluster: &Cluster, topic: &Topic, partition: i32, time: i64) -> Result<i64, ApiError> {
    let offsets = offsets(cluster, topic, &[(partition, time)], IsolationLevel::ReadUncommitted).await?;
    offsets.get(&partition).copied().ok_or_else(|| no_partition(name(topic), partition))
}
