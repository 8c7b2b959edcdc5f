//! How far a consumer group is behind, in each partition that it has committed or that one of its consumers has.

use std::collections::BTreeMap;

use axum::Json;
use axum::response::Response;
use client::{Error, ErrorCode, MemberDescription, Str, TopicPartition};
use cluster_view::groups::GroupKind;
use cluster_view::{TIMEOUT, lag};
use gateway::{ApiError, Routes, routes};
use serde::Serialize;
use utoipa::ToSchema;

use super::consumer_groups::{group_id, group_place, named_partition};
use super::list::{List, list};
use super::resource::{Call, Head, Link};
use crate::errors::NOT_FOUND;
use crate::groups;

pub fn routes() -> Routes {
    Routes::default().routes(routes!(get_lag_summary)).routes(routes!(list_lags)).routes(routes!(get_lag))
}

#[derive(Serialize, ToSchema)]
struct ConsumerLagData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    consumer_group_id: String,
    topic_name: String,
    partition_id: i32,
    /// The committed offset, or the partition's first offset if the group has committed none.
    current_offset: i64,
    log_end_offset: i64,
    lag: i64,
    /// Empty if no consumer has the partition.
    consumer_id: String,
    instance_id: Option<String>,
    client_id: String,
}

#[derive(Serialize, ToSchema)]
struct ConsumerGroupLagSummaryData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    consumer_group_id: String,
    max_lag: i64,
    total_lag: i64,
    max_lag_consumer_id: String,
    max_lag_instance_id: Option<String>,
    max_lag_client_id: String,
    max_lag_topic_name: String,
    max_lag_partition_id: i32,
    max_lag_consumer: Link,
    max_lag_partition: Link,
}

/// Gives the total lag of a group, and its largest one.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}/lag-summary",
    responses((status = 200, body = ConsumerGroupLagSummaryData)))]
async fn get_lag_summary(call: Call) -> Result<Json<ConsumerGroupLagSummaryData>, ApiError> {
    let lags = lags(&call, None).await?;
    let total_lag = lags.iter().fold(0i64, |sum, one| sum.saturating_add(one.lag));
    let max = lags
        .into_iter()
        .next()
        .ok_or_else(|| ApiError::new(NOT_FOUND, "This group has no offsets and no partitions."))?;
    let group = group_place(&call);
    Ok(Json(ConsumerGroupLagSummaryData {
        head: group.part("lag-summary").head("KafkaConsumerGroupLagSummary"),
        max_lag_consumer: group.item("consumers", &max.consumer_id).link(),
        max_lag_partition: call.root.partition(&max.topic_name, max.partition_id).link(),
        cluster_id: max.cluster_id,
        consumer_group_id: max.consumer_group_id,
        max_lag: max.lag,
        total_lag,
        max_lag_consumer_id: max.consumer_id,
        max_lag_instance_id: max.instance_id,
        max_lag_client_id: max.client_id,
        max_lag_topic_name: max.topic_name,
        max_lag_partition_id: max.partition_id,
    }))
}

/// Lists the lags of a group, the largest first.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}/lags",
    responses((status = 200, body = List<ConsumerLagData>)))]
async fn list_lags(call: Call) -> Result<Response, ApiError> {
    let lags = lags(&call, None).await?;
    list("KafkaConsumerLagList", call.url, lags).await
}

/// Gives the lag of a group in one partition.
#[utoipa::path(get,
    path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}/lags/{topic_name}/partitions/{partition_id}",
    responses((status = 200, body = ConsumerLagData)))]
async fn get_lag(call: Call) -> Result<Json<ConsumerLagData>, ApiError> {
    let partition = named_partition(&call)?;
    let found = lags(&call, Some(&partition)).await?.pop();
    found
        .map(Json)
        .ok_or_else(|| ApiError::new(NOT_FOUND, format!("This group does not read partition {partition}.")))
}

/// The lags in all partitions or in one, the largest first. Topics that are deleted or hidden are left out.
async fn lags(call: &Call, only: Option<&TopicPartition>) -> Result<Vec<ConsumerLagData>, ApiError> {
    let cluster = call.cluster();
    let group = groups::find(cluster, group_id(call)).await?;
    let committed = groups::committed(cluster, group_id(call)).await?;
    let mut owners: BTreeMap<&TopicPartition, Option<&MemberDescription>> =
        committed.keys().map(|one| (one, None)).collect();
    for member in &group.members {
        owners.extend(member.assignment.iter().map(|partition| (partition, Some(member))));
    }
    owners.retain(|partition, _| only.is_none_or(|only| only == *partition));
    let topics = owners.keys().map(|partition| Str::from(&*partition.topic)).collect();
    let (_, positions) = lag::positions(cluster, GroupKind::Classic, Vec::new(), topics, TIMEOUT).await?;
    let mut lags = Vec::new();
    for position in positions {
        let partition =
            TopicPartition { topic: position.topic.as_str().into(), partition: position.partition };
        let Some(owner) = owners.get(&partition) else { continue };
        let current = committed.get(&partition).map(|committed| committed.offset).or(position.start);
        let (current, end) =
            current.zip(position.end).ok_or(Error::Broker(ErrorCode::LeaderNotAvailable, None))?;
        lags.push(data(call, &partition, *owner, current, end));
    }
    lags.sort_by_key(|one| std::cmp::Reverse(one.lag));
    Ok(lags)
}

fn data(
    call: &Call,
    of: &TopicPartition,
    owner: Option<&MemberDescription>,
    current: i64,
    end: i64,
) -> ConsumerLagData {
    ConsumerLagData {
        head: group_place(call)
            .item("lags", &of.topic)
            .item("partitions", of.partition)
            .head("KafkaConsumerLag"),
        cluster_id: call.cluster_id(),
        consumer_group_id: group_id(call).to_owned(),
        topic_name: of.topic.to_string(),
        partition_id: of.partition,
        current_offset: current,
        log_end_offset: end,
        lag: lag::unread(Some(current), None, Some(end)).map_or(0, |unread| unread.max(0)),
        consumer_id: owner.map(|member| member.member_id.clone()).unwrap_or_default(),
        instance_id: owner.and_then(|member| member.instance_id.clone()),
        client_id: owner.map(|member| member.client_id.clone()).unwrap_or_default(),
    }
}
