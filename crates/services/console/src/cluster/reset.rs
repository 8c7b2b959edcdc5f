//! Changes to a group: resetting its offsets, deleting some of them, and deleting the group.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use client::{Error, ErrorCode, TopicPartition};
use cluster_jobs::groups as jobs;
use cluster_jobs::reset::{self, Effect, PlanError, Planned, Target};
use cluster_view::{TIMEOUT, groups, topics};
use gateway::{Access, ApiError, Body};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use utoipa::{IntoParams, ToSchema};

use super::group::GroupPath;
use super::watch;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResetRequest {
    to: ResetTarget,
    /// The time in milliseconds since 1970, the offset, or the number of records to shift by.
    value: Option<i64>,
    /// Without it, all partitions of the topics in which the group has offsets. A shift leaves out those without one.
    topics: Option<Vec<ResetTopic>>,
    /// True changes nothing.
    preview: bool,
}

#[derive(Clone, Copy, PartialEq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum ResetTarget {
    Earliest,
    Latest,
    Time,
    Offset,
    Shift,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ResetTopic {
    topic: String,
    partitions: Option<Vec<i32>>,
}

#[derive(Serialize, ToSchema)]
pub struct Reset {
    applied: bool,
    /// The members that have to stop first.
    members: usize,
    skipped: i64,
    repeated: i64,
    /// Whether these two numbers are only upper bounds, because a share group has finished records out of order.
    is_upper_bound: bool,
    partitions: Vec<ResetPartition>,
}

#[derive(Serialize, ToSchema)]
struct ResetPartition {
    topic: String,
    partition: i32,
    old_offset: Option<i64>,
    new_offset: i64,
    new_lag: i64,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct OffsetsPath {
    group_id: String,
    topic: String,
}

/// Moves the offsets of a group that has no members, or shows where they would go. A new offset stays within its log.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/groups/{group_id}/reset", tag = "console",
    params(("cluster_id" = String, Path), GroupPath), request_body = ResetRequest,
    responses((status = 200, body = Reset), (status = 409, description = "The group has members", body = ApiError)))]
pub async fn reset_offsets(
    access: Access,
    Path(path): Path<GroupPath>,
    Body(request): Body<ResetRequest>,
) -> Result<Json<Reset>, ApiError> {
    let target = request.target()?;
    let id = &path.group_id;
    let group = groups::one(&access.cluster, id).await?;
    let old = jobs::offsets(&access.admin(), id, group.listed.kind).await?;
    let plan = plan(&access, &request, target, &old).await?;
    let Effect { skipped, repeated, is_upper_bound } =
        reset::effect(&access.admin(), id, group.listed.kind, &plan).await?;
    if !request.preview {
        if !group.members.is_empty() {
            return Err(refusal(jobs::has_members(id)));
        }
        let outcome = jobs::commit(&access.admin(), id, group.listed.kind, &plan).await;
        watch::changed(&access);
        outcome.map_err(refusal)?;
    }
    let rows = plan.iter().map(|one| ResetPartition {
        topic: one.partition.topic.to_string(),
        partition: one.partition.partition,
        old_offset: one.old,
        new_offset: one.new,
        new_lag: one.new_lag(),
    });
    let partitions = rows.collect();
    Ok(Json(Reset {
        applied: !request.preview,
        members: group.members.len(),
        skipped,
        repeated,
        is_upper_bound,
        partitions,
    }))
}

impl ResetRequest {
    fn target(&self) -> Result<Target, ApiError> {
        let refusal = match (self.to, self.value) {
            (ResetTarget::Earliest, None) => return Ok(Target::Earliest),
            (ResetTarget::Latest, None) => return Ok(Target::Latest),
            (ResetTarget::Time, Some(time @ 0..)) => return Ok(Target::Time(time)),
            (ResetTarget::Offset, Some(offset @ 0..)) => return Ok(Target::Offset(offset)),
            (ResetTarget::Shift, Some(count)) => return Ok(Target::Shift(count)),
            (ResetTarget::Earliest | ResetTarget::Latest, _) => {
                "A reset to earliest or latest takes no value."
            }
            (_, None) => "A reset to a time, to an offset or by a shift needs a value.",
            (_, Some(_)) => "value must be 0 or more.",
        };
        Err(ApiError::bad_request(refusal))
    }
}

async fn plan(
    access: &Access,
    request: &ResetRequest,
    target: Target,
    old: &BTreeMap<TopicPartition, i64>,
) -> Result<Vec<Planned>, ApiError> {
    let (topics, mut partitions) = match &request.topics {
        Some(chosen) => {
            let chosen = Vec::from_iter(chosen.iter().map(|one| (one.topic.clone(), one.partitions.clone())));
            reset::chosen_partitions(&access.cluster, &chosen).await?
        }
        None => reset::partitions_of_group(&access.cluster, old).await?,
    };
    if request.topics.is_none() && target.needs_offset() {
        partitions.retain(|partition| old.contains_key(partition));
    }
    if partitions.is_empty() {
        return Err(ApiError::bad_request("There is no offset to reset. Name a topic in topics."));
    }
    partitions.sort();
    let silent = |leader: &str| ApiError::new(503, format!("{leader} does not respond. Nothing was reset."));
    // The planner would wait for a new leader.
    let leader_of =
        |one: &TopicPartition| topics::find(&topics, &one.topic)?.partition(one.partition)?.leader;
    if let Some(offline) = partitions.iter().find(|partition| leader_of(partition).is_none()) {
        return Err(silent(&format!("The leader of {offline}")));
    }
    let targets = Vec::from_iter(partitions.into_iter().map(|partition| (partition, target)));
    match timeout(TIMEOUT, reset::plan(&access.admin(), &targets, old)).await {
        Ok(Ok(plan)) => Ok(plan),
        Ok(Err(error @ PlanError::NoOffset(_))) => Err(ApiError::bad_request(error.to_string())),
        Ok(Err(error)) => Err(ApiError::new(503, format!("Nothing was reset. {error}"))),
        Err(_) => Err(silent("A leader")),
    }
}

/// Deletes the offsets of a group in a topic that it does not read any more.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/groups/{group_id}/offsets/{topic}", tag = "console",
    params(("cluster_id" = String, Path), OffsetsPath), responses((status = 204, description = "Deleted")))]
pub async fn delete_offsets(access: Access, Path(path): Path<OffsetsPath>) -> Result<StatusCode, ApiError> {
    let group = groups::one(&access.cluster, &path.group_id).await?.listed;
    let (_, partitions) = reset::chosen_partitions(&access.cluster, &[(path.topic, None)]).await?;
    let outcome = jobs::delete_offsets(&access.admin(), &group.id, group.kind, &partitions).await;
    watch::changed(&access);
    outcome.map(|()| StatusCode::NO_CONTENT).map_err(refusal)
}

/// Deletes a group that has no members, with its offsets.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/groups/{group_id}", tag = "console",
    params(("cluster_id" = String, Path), GroupPath),
    responses((status = 204, description = "Deleted"), (status = 409, description = "The group has members", body = ApiError)))]
pub async fn delete_group(access: Access, Path(path): Path<GroupPath>) -> Result<StatusCode, ApiError> {
    let group = groups::one(&access.cluster, &path.group_id).await?.listed;
    let outcome = jobs::delete(&access.admin(), &group.id).await;
    watch::changed(&access);
    outcome.map(|()| StatusCode::NO_CONTENT).map_err(refusal)
}

fn refusal(error: Error) -> ApiError {
    match error.code() {
        Some(ErrorCode::NonEmptyGroup) => ApiError::new(409, error.to_string()),
        _ => error.into(),
    }
}
