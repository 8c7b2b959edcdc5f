//! The partitions of a consumer instance: assigning them, moving in them, and their committed offsets.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use axum::http::StatusCode;
use client::{Committed, Consumer, EARLIEST, LATEST, TopicPartition};
use gateway::{ApiError, Routes, routes};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::errors::{ILLEGAL_STATE, UNPROCESSABLE};
use crate::lookup;
use crate::peers::Call;
use crate::request::Few;
use crate::v3::parse_time;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(assign, get_assignment))
        .routes(routes!(commit, get_committed))
        .routes(routes!(seek))
        .routes(routes!(seek_to_beginning))
        .routes(routes!(seek_to_end))
}

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::Partitions)]
struct Partitions {
    #[schema(value_type = Vec<Partition>)]
    partitions: Few<Partition>,
}

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::TopicPartition)]
struct Partition {
    topic: String,
    #[serde(deserialize_with = "gateway::quoted::required")]
    partition: i32,
}

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::Offsets)]
struct Offsets {
    #[schema(value_type = Option<Vec<Offset>>)]
    offsets: Option<Few<Offset>>,
}

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::Offset)]
struct Offset {
    topic: String,
    #[serde(deserialize_with = "gateway::quoted::required")]
    partition: i32,
    #[serde(deserialize_with = "gateway::quoted::required")]
    offset: i64,
    /// A commit stores it with the offset.
    metadata: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::Positions)]
struct Positions {
    #[schema(value_type = Option<Vec<Offset>>)]
    offsets: Option<Few<Offset>>,
    #[schema(value_type = Option<Vec<Time>>)]
    timestamps: Option<Few<Time>>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::Timestamp)]
struct Time {
    topic: String,
    #[serde(deserialize_with = "gateway::quoted::required")]
    partition: i32,
    /// Such as `2026-01-31T12:00:00Z`.
    timestamp: String,
}

/// Assigns partitions, without joining the group.
#[utoipa::path(post, path = "/consumers/{group_name}/instances/{instance}/assignments", request_body = Partitions,
    responses((status = 204)))]
async fn assign(call: Call) -> Result<StatusCode, ApiError> {
    let (partitions, mut reader) = (partitions(&call)?, call.instance.reader().await?);
    match partitions.is_empty() {
        true => reader.unsubscribe().await,
        false => reader.assign(partitions).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Lists the partitions that the instance reads.
#[utoipa::path(get, path = "/consumers/{group_name}/instances/{instance}/assignments",
    responses((status = 200, body = Partitions)))]
async fn get_assignment(call: Call) -> Result<Json<Partitions>, ApiError> {
    let reader = call.instance.reader().await?;
    let partitions =
        reader.assignment().map(|one| Partition { topic: one.topic.to_string(), partition: one.partition });
    Ok(Json(Partitions { partitions: Few(partitions.collect()) }))
}

/// Commits the offsets of the last processed records, or without a body all that the instance has returned.
///
/// The group stores each offset plus one. The response is an empty list, and comes after the commit even with `async`.
#[utoipa::path(post, path = "/consumers/{group_name}/instances/{instance}/offsets", request_body = Option<Offsets>,
    responses((status = 200, body = Vec<Object>)))]
async fn commit(call: Call) -> Result<Json<Vec<Value>>, ApiError> {
    let given: Option<Offsets> = if call.body.trim_ascii().is_empty() { None } else { call.parse()? };
    let mut reader = call.instance.reader().await?;
    let offsets = match given.and_then(|given| given.offsets) {
        Some(Few(given)) => given.into_iter().map(after).collect::<Result<_, _>>()?,
        None => reader.positions(),
    };
    reader.commit(&offsets).await?;
    Ok(Json(Vec::new()))
}

/// Gives the committed offsets of the partitions in the body.
#[utoipa::path(get, path = "/consumers/{group_name}/instances/{instance}/offsets", request_body = Partitions,
    responses((status = 200, body = Offsets)))]
async fn get_committed(call: Call) -> Result<Json<Offsets>, ApiError> {
    let partitions: Vec<TopicPartition> = partitions(&call)?.into_iter().collect();
    let committed = call.instance.reader().await?.committed(&partitions).await?;
    let offsets = committed.into_iter().map(|(of, Committed { offset, metadata, .. })| Offset {
        topic: of.topic.to_string(),
        partition: of.partition,
        offset,
        metadata: Some(metadata),
    });
    Ok(Json(Offsets { offsets: Some(Few(offsets.collect())) }))
}

/// Makes the next read start at these offsets or times.
#[utoipa::path(post, path = "/consumers/{group_name}/instances/{instance}/positions", request_body = Positions,
    responses((status = 204)))]
async fn seek(call: Call) -> Result<StatusCode, ApiError> {
    let Positions { offsets, timestamps } = call.parse()?;
    let mut targets = BTreeMap::new();
    for Offset { topic, partition, offset, .. } in offsets.into_iter().flat_map(|few| few.0) {
        if offset < 0 {
            return Err(ApiError::new(UNPROCESSABLE, "A position cannot be negative."));
        }
        targets.insert(named(&topic, partition)?, Target::Offset(offset));
    }
    for Time { topic, partition, timestamp } in timestamps.into_iter().flat_map(|few| few.0) {
        targets.insert(named(&topic, partition)?, Target::Time(parse_time(&timestamp)?));
    }
    move_to(call.instance.reader().await?.consumer(), targets)
}

/// Makes the next read start at the first record of these partitions, or of all if the list is empty.
#[utoipa::path(post, path = "/consumers/{group_name}/instances/{instance}/positions/beginning", request_body = Partitions,
    responses((status = 204)))]
async fn seek_to_beginning(call: Call) -> Result<StatusCode, ApiError> {
    move_to_one_end(&call, EARLIEST).await
}

/// Makes the next read start after the last record of these partitions, or of all if the list is empty.
#[utoipa::path(post, path = "/consumers/{group_name}/instances/{instance}/positions/end", request_body = Partitions,
    responses((status = 204)))]
async fn seek_to_end(call: Call) -> Result<StatusCode, ApiError> {
    move_to_one_end(&call, LATEST).await
}

enum Target {
    Offset(i64),
    /// Milliseconds since 1970, `EARLIEST` or `LATEST`.
    Time(i64),
}

async fn move_to_one_end(call: &Call, end: i64) -> Result<StatusCode, ApiError> {
    let (mut partitions, mut reader) = (partitions(call)?, call.instance.reader().await?);
    if partitions.is_empty() {
        partitions = reader.assignment().cloned().collect();
    }
    move_to(
        reader.consumer(),
        partitions.into_iter().map(|partition| (partition, Target::Time(end))).collect(),
    )
}

/// Moves in all partitions or in none.
fn move_to(
    consumer: &mut Consumer,
    targets: BTreeMap<TopicPartition, Target>,
) -> Result<StatusCode, ApiError> {
    let assigned: BTreeSet<&TopicPartition> = consumer.assignment().collect();
    if let Some(other) = targets.keys().find(|partition| !assigned.contains(partition)) {
        let text = format!(
            "This instance does not have partition {other}. A subscription gets its partitions in a read."
        );
        return Err(ApiError::new(ILLEGAL_STATE, text));
    }
    for (partition, target) in targets {
        match target {
            Target::Offset(offset) => consumer.seek(&partition, offset),
            Target::Time(time) => consumer.seek_to_time(&partition, time),
        }
    }
    Ok(StatusCode::NO_CONTENT)
}

fn partitions(call: &Call) -> Result<BTreeSet<TopicPartition>, ApiError> {
    call.parse::<Partitions>()?.partitions.0.iter().map(|one| named(&one.topic, one.partition)).collect()
}

fn named(topic: &str, partition: i32) -> Result<TopicPartition, ApiError> {
    lookup::check_topic_name(topic)?;
    if partition < 0 {
        return Err(ApiError::new(UNPROCESSABLE, "A partition cannot be negative."));
    }
    Ok(TopicPartition { topic: topic.into(), partition })
}

/// What a commit stores for the offset of a processed record.
fn after(
    Offset { topic, partition, offset, metadata }: Offset,
) -> Result<(TopicPartition, Committed), ApiError> {
    let next = offset.checked_add(1).filter(|next| *next >= 0);
    let offset = next.ok_or_else(|| ApiError::new(UNPROCESSABLE, format!("{offset} is no offset.")))?;
    Ok((
        named(&topic, partition)?,
        Committed { offset, leader_epoch: None, metadata: metadata.unwrap_or_default() },
    ))
}
