//! One group: its members, and its place in each partition that it owns, and in all partitions of the topics in which
//! it has offsets.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use client::{Cluster, Error, Str};
use cluster_view::groups::{self, Described, GroupKind};
use cluster_view::lag::{self, Position};
use cluster_view::topics::{self, Topic};
use cluster_view::{committed, grouped, sum};
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use utoipa::{IntoParams, ToSchema};

use super::groups::{GroupFigures, GroupRow};
use super::lag_findings::{Courses, LagFinding, Rates};
use super::read::transactions::PartitionsOfTopic;
use super::watch::Watch;
use crate::connect::recent_statuses;
use crate::list::{Answer, Cell, List, ListQuery, ToCell};

/// The most records whose age one request fetches.
const FETCHES_MAX: usize = 32;
/// No fetch begins after this time. Ages are remembered, so the next request goes on with other partitions.
const FETCHING_MAX: Duration = Duration::from_millis(80);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct GroupPath {
    pub group_id: String,
}

#[derive(Serialize, ToSchema)]
pub struct GroupDetail {
    #[serde(flatten)]
    row: GroupRow,
    coordinator: i32,
    assignor: Option<String>,
    epoch: Option<i32>,
    read_per_second: Option<f64>,
    written_per_second: Option<f64>,
    /// Why the group lags.
    findings: Vec<LagFinding>,
    topic_lags: Vec<TopicLag>,
    /// The sink connector that reads with this group.
    connector: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct TopicLag {
    topic: String,
    partitions: usize,
    lag: Option<i64>,
}

#[derive(Serialize, ToSchema)]
pub struct MemberRow {
    member_id: String,
    instance_id: Option<String>,
    client_id: String,
    host: String,
    partitions: usize,
    lag: Option<i64>,
    assignment: Vec<PartitionsOfTopic>,
}
crate::columns!(MemberRow: member_id, instance_id, client_id, host, partitions, lag, assignment);

#[derive(Serialize, ToSchema)]
pub struct OffsetRow {
    topic: String,
    partition: i32,
    committed_offset: Option<i64>,
    start_offset: Option<i64>,
    end_offset: Option<i64>,
    lag: Option<i64>,
    lag_seconds: Option<f64>,
    member_id: Option<String>,
    client_id: Option<String>,
    host: Option<String>,
}
crate::columns!(OffsetRow: topic, partition, committed_offset, start_offset, end_offset, lag, lag_seconds, member_id, client_id, host);

impl ToCell for PartitionsOfTopic {
    fn to_cell(&self) -> Cell<'_> {
        let partitions = Vec::from_iter(self.partitions.iter().map(i32::to_string));
        Cell::Text(format!("{}:{}", self.topic, partitions.join(",")).into())
    }
}

struct Reading {
    group: Described,
    topics: Vec<Topic>,
    /// Sorted by topic and partition.
    positions: Vec<Position>,
}

impl Reading {
    async fn new(cluster: &Cluster, id: &str) -> Result<Reading, Error> {
        let group = groups::one(cluster, id).await?;
        let committed = committed::of_group(cluster, &group.listed).await?;
        let mut owners = HashMap::new();
        for (index, member) in group.members.iter().enumerate() {
            for (topic, partitions) in &member.assignment {
                owners.extend(partitions.iter().map(|partition| ((topic.clone(), *partition), index)));
            }
        }
        let assigned = owners.keys().map(|(topic, _)| topic.clone()).collect();
        let (topics, mut positions) =
            lag::positions(cluster, group.listed.kind, committed, assigned, Duration::ZERO).await?;
        for position in &mut positions {
            position.owner = owners.get(&(position.topic.clone(), position.partition)).copied();
        }
        positions.retain(|position| position.is_counted || position.owner.is_some());
        Ok(Reading { group, topics, positions })
    }

    /// Adds the lag in seconds, first to the partitions with the largest lag.
    async fn add_seconds(&mut self, access: &Access) {
        let (watch, mut budget) = (access.shared::<Watch>(), FETCHES_MAX);
        let mut positions = Vec::from_iter(&mut self.positions);
        positions.sort_by_key(|one| Reverse(one.lag));
        let began = Instant::now();
        for one in positions {
            let topic = topics::find(&self.topics, &one.topic);
            one.lag_seconds = match (one.lag, topic, one.committed.zip(one.end)) {
                (Some(0), ..) => Some(0.0),
                (_, Some(topic), Some((committed, end))) => {
                    let unread = committed.max(one.start.unwrap_or(0))..end;
                    watch.ages.seconds(&access.cluster, (topic, one.partition), unread, &mut budget).await
                }
                _ => None,
            };
            if began.elapsed() > FETCHING_MAX {
                budget = 0;
            }
        }
    }

    fn figures(&self) -> GroupFigures {
        let lag = sum(self.positions.iter().map(|one| one.lag)).or(self.positions.is_empty().then_some(0));
        let seconds = self.positions.iter().filter_map(|one| one.lag_seconds).reduce(f64::max).unwrap_or(0.0);
        let is_complete = self.positions.iter().all(|one| one.lag_seconds.is_some() || one.lag.is_none());
        GroupFigures {
            members: Some(self.group.members.len()),
            topics: Some(self.topics.len()),
            commit_interval: super::commit_interval::commit_interval(&self.group),
            lag,
            is_partial: self.positions.iter().any(|position| position.is_counted && position.lag.is_none()),
            lag_seconds: lag.and((is_complete || seconds > 0.0).then_some(seconds)),
        }
    }
}

/// One group, with the reasons for its lag. Rates and the findings that depend on them need an earlier call.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/groups/{group_id}", tag = "console",
    params(("cluster_id" = String, Path), GroupPath), responses((status = 200, body = GroupDetail)))]
pub async fn group_detail(
    access: Access,
    Path(path): Path<GroupPath>,
) -> Result<Json<GroupDetail>, ApiError> {
    let (reading, connect) =
        tokio::join!(Reading::new(&access.cluster, &path.group_id), recent_statuses(&access));
    let mut reading = reading?;
    reading.add_seconds(&access).await;
    let (rates, findings) =
        access.shared::<Courses>().observe(&reading.group, &reading.positions, Instant::now());
    let topic_lags = reading.positions.chunk_by(|a, b| a.topic == b.topic).map(|of_topic| TopicLag {
        topic: of_topic[0].topic.to_string(),
        partitions: of_topic.len(),
        lag: lag::total(of_topic),
    });
    Ok(Json(GroupDetail {
        row: GroupRow::with(&reading.group.listed, &reading.figures()),
        coordinator: reading.group.listed.coordinator,
        assignor: reading.group.assignor.clone(),
        epoch: reading.group.epoch,
        read_per_second: rates.map(|Rates { read, .. }| read),
        written_per_second: rates.map(|Rates { written, .. }| written),
        findings,
        topic_lags: topic_lags.collect(),
        connector: Option::as_ref(&connect).and_then(|connect| connect.by_group.get(&path.group_id).cloned()),
    }))
}

/// The members of a group, with their partitions.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/groups/{group_id}/members", tag = "console",
    params(("cluster_id" = String, Path), GroupPath, ListQuery), responses((status = 200, body = List<MemberRow>)))]
pub async fn member_rows(
    access: Access,
    Path(path): Path<GroupPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<MemberRow>, ApiError> {
    let Reading { group, positions, .. } = Reading::new(&access.cluster, &path.group_id).await?;
    let find = |topic: &Str, partition: i32| {
        let at = positions.binary_search_by(|one| (&one.topic, one.partition).cmp(&(topic, partition)));
        at.ok().map(|at| &positions[at])
    };
    let rows = group.members.into_iter().map(|member| {
        let owned =
            member.assignment.iter().flat_map(|(topic, all)| all.iter().filter_map(|one| find(topic, *one)));
        let owned = Vec::from_iter(owned);
        let by_topic = grouped(owned.iter().map(|one| (one.topic.to_string(), one.partition))).into_iter();
        MemberRow {
            member_id: member.id,
            instance_id: member.instance_id,
            client_id: member.client_id,
            host: member.host,
            partitions: owned.len(),
            lag: lag::total(owned.iter().copied()),
            assignment: Vec::from_iter(by_topic.map(|(topic, mut partitions)| {
                partitions.sort_unstable();
                PartitionsOfTopic { topic, partitions }
            })),
        }
    });
    let mut rows = Vec::from_iter(rows);
    rows.sort_by(|a, b| (&a.client_id, &a.member_id).cmp(&(&b.client_id, &b.member_id)));
    query.answer("members", rows)
}

/// The offsets and the lag of a group in each partition.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/groups/{group_id}/offsets", tag = "console",
    params(("cluster_id" = String, Path), GroupPath, ListQuery), responses((status = 200, body = List<OffsetRow>)))]
pub async fn offset_rows(
    access: Access,
    Path(path): Path<GroupPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<OffsetRow>, ApiError> {
    let mut reading = Reading::new(&access.cluster, &path.group_id).await?;
    reading.add_seconds(&access).await;
    // A partition of a share group has no single owner.
    let members =
        if reading.group.listed.kind == GroupKind::Share { &[][..] } else { &reading.group.members };
    let rows = reading.positions.iter().map(|one| {
        let owner = one.owner.and_then(|index| members.get(index));
        OffsetRow {
            topic: one.topic.to_string(),
            partition: one.partition,
            committed_offset: one.committed,
            start_offset: one.start,
            end_offset: one.end,
            lag: one.lag,
            lag_seconds: one.lag_seconds,
            member_id: owner.map(|member| member.id.clone()),
            client_id: owner.map(|member| member.client_id.clone()),
            host: owner.map(|member| member.host.clone()),
        }
    });
    query.answer("offsets", rows.collect())
}
