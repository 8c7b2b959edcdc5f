//! Consumer groups, their consumers, and the partitions of each consumer.

use axum::Json;
use axum::response::Response;
use client::{GroupDescription, GroupProtocol, MemberDescription, TopicPartition};
use gateway::{ApiError, Routes, routes};
use serde::Serialize;
use utoipa::ToSchema;

use super::list::{List, list};
use super::resource::{Call, Head, Link, Place};
use crate::errors::NOT_FOUND;
use crate::groups;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(list_groups))
        .routes(routes!(get_group))
        .routes(routes!(list_consumers))
        .routes(routes!(get_consumer))
        .routes(routes!(list_assignments))
        .routes(routes!(get_assignment))
}

#[derive(Serialize, ToSchema)]
struct ConsumerGroupData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    consumer_group_id: String,
    is_simple: bool,
    partition_assignor: String,
    /// Such as `STABLE`, `EMPTY` or `PREPARING_REBALANCE`.
    state: String,
    /// `CLASSIC` or `CONSUMER`.
    r#type: &'static str,
    is_mixed_consumer_group: bool,
    coordinator: Link,
    consumers: Link,
    lag_summary: Link,
}

#[derive(Serialize, ToSchema)]
struct ConsumerData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    consumer_group_id: String,
    consumer_id: String,
    instance_id: Option<String>,
    client_id: String,
    assignments: Link,
}

#[derive(Serialize, ToSchema)]
struct ConsumerAssignmentData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    consumer_group_id: String,
    consumer_id: String,
    topic_name: String,
    partition_id: i32,
    partition: Link,
    lag: Link,
}

/// Lists the consumer groups.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/consumer-groups",
    responses((status = 200, body = List<ConsumerGroupData>)))]
async fn list_groups(call: Call) -> Result<Response, ApiError> {
    let (url, groups) = (call.url.clone(), groups::all(call.cluster()).await?.into_iter());
    list(
        "KafkaConsumerGroupList",
        url,
        groups.map(move |(id, found, coordinator)| group(&call, &id, found, coordinator)),
    )
    .await
}

/// Describes a consumer group.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}",
    responses((status = 200, body = ConsumerGroupData)))]
async fn get_group(call: Call) -> Result<Json<ConsumerGroupData>, ApiError> {
    let found = groups::find(call.cluster(), group_id(&call)).await?;
    call.cluster().refresh(Some(&[])).await?;
    let coordinator = call
        .cluster()
        .metadata()
        .brokers
        .into_values()
        .find(|broker| broker.address() == found.coordinator_address);
    Ok(Json(group(&call, group_id(&call), found, coordinator.map_or(-1, |broker| broker.id.0))))
}

/// Lists the consumers of a group.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}/consumers",
    responses((status = 200, body = List<ConsumerData>)))]
async fn list_consumers(call: Call) -> Result<Response, ApiError> {
    let members = groups::find(call.cluster(), group_id(&call)).await?.members.into_iter();
    list("KafkaConsumerList", call.url.clone(), members.map(move |member| consumer(&call, member))).await
}

/// Describes a consumer.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}/consumers/{consumer_id}",
    responses((status = 200, body = ConsumerData)))]
async fn get_consumer(call: Call) -> Result<Json<ConsumerData>, ApiError> {
    Ok(Json(consumer(&call, member(&call).await?)))
}

/// Lists the partitions of a consumer.
#[utoipa::path(get,
    path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}/consumers/{consumer_id}/assignments",
    responses((status = 200, body = List<ConsumerAssignmentData>)))]
async fn list_assignments(call: Call) -> Result<Response, ApiError> {
    let (url, partitions) = (call.url.clone(), member(&call).await?.assignment.into_iter());
    list("KafkaConsumerAssignmentList", url, partitions.map(move |partition| assignment(&call, &partition)))
        .await
}

/// Describes one partition of a consumer.
#[utoipa::path(get,
    path = "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}/consumers/{consumer_id}/assignments/{topic_name}/partitions/{partition_id}",
    responses((status = 200, body = ConsumerAssignmentData)))]
async fn get_assignment(call: Call) -> Result<Json<ConsumerAssignmentData>, ApiError> {
    let partition = named_partition(&call)?;
    match member(&call).await?.assignment.contains(&partition) {
        true => Ok(Json(assignment(&call, &partition))),
        false => Err(ApiError::new(NOT_FOUND, format!("This consumer does not have partition {partition}."))),
    }
}

pub fn group_id(call: &Call) -> &str {
    call.names.text("consumer_group_id")
}

pub fn group_place(call: &Call) -> Place {
    call.root.item("consumer-groups", group_id(call))
}

pub fn named_partition(call: &Call) -> Result<TopicPartition, ApiError> {
    Ok(TopicPartition {
        topic: call.names.text("topic_name").into(),
        partition: call.names.number("partition_id")?,
    })
}

async fn member(call: &Call) -> Result<MemberDescription, ApiError> {
    let (group, id) = (groups::find(call.cluster(), group_id(call)).await?, call.names.text("consumer_id"));
    let found = group.members.into_iter().find(|member| member.member_id == id);
    found.ok_or_else(|| ApiError::new(NOT_FOUND, format!("Group {} has no consumer {id}.", group_id(call))))
}

fn group(call: &Call, id: &str, group: GroupDescription, coordinator: i32) -> ConsumerGroupData {
    let place = call.root.item("consumer-groups", id);
    let classic_members =
        group.members.iter().filter(|member| member.protocol == Some(GroupProtocol::Classic)).count();
    ConsumerGroupData {
        head: place.head("KafkaConsumerGroup"),
        cluster_id: call.cluster_id(),
        consumer_group_id: id.to_owned(),
        is_simple: group.protocol_type.is_empty(),
        partition_assignor: group.assignor,
        state: group.state.replace("Rebalance", "_Rebalance").to_uppercase(),
        r#type: if group.protocol == GroupProtocol::Classic { "CLASSIC" } else { "CONSUMER" },
        is_mixed_consumer_group: classic_members > 0 && classic_members < group.members.len(),
        coordinator: call.root.item("brokers", coordinator).link(),
        consumers: place.part("consumers").link(),
        lag_summary: place.part("lag-summary").link(),
    }
}

fn consumer(call: &Call, member: MemberDescription) -> ConsumerData {
    let place = group_place(call).item("consumers", &member.member_id);
    ConsumerData {
        head: place.head("KafkaConsumer"),
        cluster_id: call.cluster_id(),
        consumer_group_id: group_id(call).to_owned(),
        consumer_id: member.member_id,
        instance_id: member.instance_id,
        client_id: member.client_id,
        assignments: place.part("assignments").link(),
    }
}

fn assignment(call: &Call, TopicPartition { topic, partition }: &TopicPartition) -> ConsumerAssignmentData {
    let (group, consumer) = (group_place(call), call.names.text("consumer_id"));
    let place = group.item("consumers", consumer).item("assignments", topic).item("partitions", partition);
    ConsumerAssignmentData {
        head: place.head("KafkaConsumerAssignment"),
        cluster_id: call.cluster_id(),
        consumer_group_id: group_id(call).to_owned(),
        consumer_id: consumer.to_owned(),
        topic_name: topic.to_string(),
        partition_id: *partition,
        partition: call.root.partition(topic, *partition).link(),
        lag: group.item("lags", topic).item("partitions", partition).link(),
    }
}
