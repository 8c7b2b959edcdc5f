//! Reassignments: their progress, start and cancellation. `plan` proposes one, and `throttle` limits its speed.

mod plan;
pub mod planning;
mod throttle;

use std::collections::BTreeSet;

use axum::Json;
use client::messages::AlterPartitionReassignmentsRequest;
use client::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use client::{Cluster, Error, ErrorCode, Str};
use cluster_view::brokers::Brokers;
use cluster_view::controller::{self, Moves, Moving};
use cluster_view::disks::ReplicaSizes;
use cluster_view::{BATCH_PARTITIONS, grouped, sum, topics};
use gateway::{Access, ApiError, Body, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::changes::{Outcomes, PartitionFailure, no_partition};
use super::topic_changes::ChosenTopics;
use super::watch;
use crate::list::{Answer, List, ListQuery};

#[derive(Serialize, ToSchema)]
struct MovingRow {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
    adding: Vec<i32>,
    removing: Vec<i32>,
    /// The bytes that the new replicas need in all.
    bytes: Option<i64>,
    bytes_copied: Option<i64>,
}
crate::columns!(MovingRow: topic, partition, replicas, adding, removing, bytes, bytes_copied);

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct StartRequest {
    moves: Vec<WantedMove>,
    throttle_bytes_per_second: Option<i64>,
}

/// A move of a plan can be sent as it is: `from`, `bytes` and `reason` are ignored.
#[derive(Deserialize, ToSchema)]
struct WantedMove {
    topic: String,
    partition: i32,
    to: Vec<i32>,
}

#[derive(Serialize, ToSchema)]
struct Changed {
    partitions: usize,
    failed: Vec<PartitionFailure>,
}

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(moving_rows, start_reassignment))
        .routes(routes!(cancel_reassignment))
        .routes(routes!(plan::plan_reassignment))
        .routes(routes!(throttle::change_throttle))
}

/// The partitions that are moving. The response also has `bytes`, `bytes_copied` and `throttle_bytes_per_second`.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/reassignments", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<MovingRow>)))]
async fn moving_rows(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<MovingRow>, ApiError> {
    let moves = controller::moves(&watch::forwarding(&access)).await?;
    let brokers = Brokers::read(&access.cluster).await?.online();
    let topics = topics::existing(&access.cluster, moves.keys().cloned().collect()).await?;
    let involved = Vec::from_iter(throttle::brokers_of(&moves).into_iter().filter(|id| brokers.contains(id)));
    let sizes = ReplicaSizes::read(&access.cluster, &involved, &topics).await;
    let rows = moves
        .iter()
        .flat_map(|(topic, all)| all.iter().map(|(index, one)| moving_row(topic, *index, one, &sizes)));
    let rows = Vec::from_iter(rows);
    let (bytes, copied) =
        (sum(rows.iter().map(|row| row.bytes)), sum(rows.iter().map(|row| row.bytes_copied)));
    let rate = throttle::current(&access.cluster, &brokers).await;
    let answer = query.answer("reassignments", rows)?;
    Ok(answer.with("bytes", bytes).with("bytes_copied", copied).with("throttle_bytes_per_second", rate))
}

fn moving_row(topic: &str, partition: i32, moving: &Moving, sizes: &ReplicaSizes) -> MovingRow {
    let size = sizes.largest(topic, partition);
    let new = sizes.of(topic, partition).iter().filter(|replica| moving.adding.contains(&replica.broker));
    MovingRow {
        topic: topic.to_owned(),
        partition,
        replicas: moving.replicas.clone(),
        adding: moving.adding.clone(),
        removing: moving.removing.clone(),
        bytes: size.map(|size| size * moving.adding.len() as i64),
        bytes_copied: size.map(|_| new.map(|replica| replica.size).sum()),
    }
}

/// Starts to move partitions. The console removes the throttle when no partition is moving any more.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/reassignments", tag = "console",
    params(("cluster_id" = String, Path)), request_body = StartRequest, responses((status = 200, body = Changed)))]
async fn start_reassignment(
    access: Access,
    Body(request): Body<StartRequest>,
) -> Result<Json<Changed>, ApiError> {
    let rate = throttle::checked(request.throttle_bytes_per_second)?;
    let planned = checked_moves(&access.cluster, &request.moves).await?;
    let wanted =
        request.moves.into_iter().map(|one| (Str::from(one.topic), one.partition, Some(one.to))).collect();
    let _changing = throttle::CHANGING.lock().await;
    let forwarding = watch::forwarding(&access);
    if let Some(rate) = rate {
        let mut moves = controller::moves(&forwarding).await?;
        planned.into_iter().for_each(|(topic, all)| moves.entry(topic).or_default().extend(all));
        throttle::set(&access, &forwarding, &moves, rate).await?;
    }
    alter(&access, wanted).await
}

/// The moves as they will be once they run.
async fn checked_moves(cluster: &Cluster, wanted: &[WantedMove]) -> Result<Moves, ApiError> {
    let topics = topics::named(cluster, &Vec::from_iter(wanted.iter().map(|one| one.topic.clone()))).await?;
    let mut moves = Moves::new();
    for WantedMove { topic: name, partition, to } in wanted {
        let found = topics::find(&topics, name).and_then(|topic| topic.partition(*partition));
        let found = found.ok_or_else(|| no_partition(name, *partition))?;
        if to.is_empty() || BTreeSet::from_iter(to).len() < to.len() {
            return Err(ApiError::bad_request(format!(
                "to must name at least one broker for {name}-{partition}, each once."
            )));
        }
        let in_sync = found.brokers(|replica| replica.is_in_sync);
        let adding = Vec::from_iter(to.iter().copied().filter(|id| !in_sync.contains(id)));
        let moving = Moving { replicas: [&in_sync[..], &adding].concat(), adding, removing: Vec::new() };
        if moves.entry(name.into()).or_default().insert(*partition, moving).is_some() {
            return Err(ApiError::bad_request(format!("moves has {name}-{partition} twice.")));
        }
    }
    Ok(moves)
}

/// Stops moves. Their partitions keep their old replicas.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/reassignments/cancel", tag = "console",
    params(("cluster_id" = String, Path)), request_body = ChosenTopics, responses((status = 200, body = Changed)))]
async fn cancel_reassignment(
    access: Access,
    Body(request): Body<ChosenTopics>,
) -> Result<Json<Changed>, ApiError> {
    let mut moves = controller::moves(&watch::forwarding(&access)).await?;
    if let Some(names) = &request.topics {
        let topics = topics::named(&access.cluster, names).await?;
        moves.retain(|name, _| topics::find(&topics, name).is_some());
    }
    let wanted =
        moves.iter().flat_map(|(topic, all)| all.keys().map(|index| (topic.clone(), *index, None))).collect();
    alter(&access, wanted).await
}

/// Gives each partition new replicas, or cancels its move if it has none.
async fn alter(
    access: &Access,
    wanted: Vec<(Str, i32, Option<Vec<i32>>)>,
) -> Result<Json<Changed>, ApiError> {
    let (forwarding, mut outcomes) = (watch::forwarding(access), Outcomes::default());
    for batch in wanted.chunks(BATCH_PARTITIONS) {
        let by_topic = grouped(batch.iter().cloned().map(|(topic, partition_index, replicas)| {
            (topic, ReassignablePartition { partition_index, replicas })
        }));
        let topics =
            by_topic.into_iter().map(|(name, partitions)| ReassignableTopic { name, partitions }).collect();
        let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
        let response = client::Admin::new(forwarding.clone()).call(&request).await;
        match response
            .and_then(|all| Error::check(all.error_code, all.error_message.as_ref()).map(|()| all.responses))
        {
            Ok(topics) => {
                for (topic, one) in
                    topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    let answer = (one.error_code, one.error_message.as_ref());
                    outcomes.add_code(
                        &topic.name,
                        one.partition_index,
                        answer,
                        ErrorCode::NoReassignmentInProgress,
                    );
                }
            }
            Err(error) => {
                batch.iter().for_each(|(topic, index, _)| outcomes.add(topic, *index, Err(error.clone())))
            }
        }
    }
    watch::changed(access);
    Ok(Json(Changed { partitions: outcomes.changed, failed: outcomes.failures()? }))
}
