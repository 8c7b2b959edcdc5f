//! Share groups as queues: what waits, what consumers hold, and what is delivered again.
//!
//! Only Barnabas' brokers tell the last two (`activity`). `dead_letters` lists and resends what a group has given up.

mod activity;
mod configs;
mod dead_letters;
mod letter_counts;

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Path;
use client::Str;
use cluster_view::committed::{self, Committed};
use cluster_view::groups::{self, Described, GroupKind, Listed};
use cluster_view::{complete_sum, sum};
use gateway::{Access, ApiError, Params, Routes, routes};
use serde::Serialize;
use utoipa::ToSchema;

use self::activity::{Activity, SlowestKey};
pub use self::letter_counts::{LetterCount, letter_counts};
use super::group::GroupPath;
use super::groups::GroupRow;
use super::read::transactions::PartitionsOfTopic;
use super::watch;
use crate::list::{Answer, Cell, List, ListQuery, ToCell};

#[derive(Serialize, ToSchema)]
struct QueueRow {
    id: String,
    state: String,
    consumers: Option<usize>,
    /// The records that the group has not finished, including those in flight.
    lag: Option<i64>,
    /// The records that consumers hold.
    in_flight: Option<i64>,
    /// The records that wait for their time.
    delayed: Option<i64>,
    /// The deliveries after a record's first one, since the leaders have loaded the partitions.
    redelivered: Option<i64>,
    /// Null without a dead letter topic that the caller may read.
    dead_letters: Option<LetterCount>,
}
crate::columns!(QueueRow: id, state, consumers, lag, in_flight, delayed, redelivered, dead_letters);

impl ToCell for LetterCount {
    fn to_cell(&self) -> Cell<'_> {
        self.count.to_cell()
    }
}

#[derive(Serialize, ToSchema)]
struct QueueDetail {
    #[serde(flatten)]
    row: QueueRow,
    dead_letter_topic: Option<String>,
    /// Why the dead letter topic takes no letters, while the group waits for it.
    dead_letter_failure: Option<String>,
    slowest_key: Option<KeyInPartition>,
}

#[derive(Serialize, ToSchema)]
struct KeyInPartition {
    topic: String,
    partition: i32,
    #[serde(flatten)]
    key: SlowestKey,
}

#[derive(Serialize, ToSchema)]
struct QueueConsumerRow {
    member_id: String,
    /// Null for a consumer that has left the group and still holds records.
    client_id: Option<String>,
    host: Option<String>,
    in_flight: Option<i64>,
    /// How many of its records in flight were delivered before.
    redelivered: Option<i64>,
    assignment: Vec<PartitionsOfTopic>,
}
crate::columns!(QueueConsumerRow: member_id, client_id, host, in_flight, redelivered, assignment);

#[derive(Serialize, ToSchema)]
struct QueuePartitionRow {
    topic: String,
    partition: i32,
    /// All records before this offset are finished.
    start_offset: i64,
    lag: Option<i64>,
    in_flight: Option<i64>,
    delayed: Option<i64>,
    redelivered: Option<i64>,
}
crate::columns!(QueuePartitionRow: topic, partition, start_offset, lag, in_flight, delayed, redelivered);

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(queue_rows))
        .routes(routes!(queue_detail))
        .routes(routes!(queue_consumer_rows))
        .routes(routes!(queue_partition_rows))
        .routes(routes!(dead_letters::dead_letter_rows))
        .routes(routes!(dead_letters::resend_dead_letters))
}

impl QueueRow {
    fn new(
        group: &Listed,
        consumers: Option<usize>,
        lag: Option<i64>,
        activity: Option<&[Activity]>,
        letters: &BTreeMap<Str, LetterCount>,
    ) -> QueueRow {
        let total = |figure: fn(&Activity) -> i64| {
            activity.map(|all| all.iter().map(figure).fold(0, i64::saturating_add))
        };
        QueueRow {
            id: group.id.to_string(),
            state: group.state.clone(),
            consumers,
            lag,
            in_flight: total(|one| one.acquired),
            delayed: total(|one| one.delayed),
            redelivered: total(|one| one.redelivered),
            dead_letters: letters.get(&group.id).copied(),
        }
    }
}

/// The share groups that the caller may describe.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/queues", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<QueueRow>)))]
async fn queue_rows(access: Access, Params(query): Params<ListQuery>) -> Result<Answer<QueueRow>, ApiError> {
    let look = watch::look_for(&access, &query).await?;
    let described = Vec::from_iter(letter_counts::queues(&look.snapshot));
    let readable = configs::readable(&access.cluster, &described).await;
    let activity = activity::read(&access.cluster, &readable).await;
    let letters = letter_counts(&access, &look.snapshot).await;
    let groups = look.snapshot.layout.groups.iter().filter(|group| group.kind == GroupKind::Share);
    let rows = groups.map(|group| {
        let row = GroupRow::new(group, &look.snapshot);
        QueueRow::new(group, row.members, row.lag, activity.get(&group.id).map(Vec::as_slice), &letters)
    });
    query
        .answer("queues", rows.collect())?
        .loading(look.is_loading)
        .omitting(look.snapshot.layout.group_omission.as_deref())
}

struct Reading {
    group: Described,
    /// `None` unless the brokers tell it.
    activity: Option<Vec<Activity>>,
    /// The group's id, if the caller may read its configs.
    readable: Vec<Str>,
}

async fn read(access: &Access, id: &str) -> Result<Reading, ApiError> {
    let group = groups::one(&access.cluster, id).await?;
    if group.listed.kind != GroupKind::Share {
        return Err(ApiError::not_found(format!("The group '{id}' is not a share group.")));
    }
    let readable = configs::readable(&access.cluster, &[&group.listed]).await;
    let activity = activity::read(&access.cluster, &readable).await.into_values().next();
    Ok(Reading { group, activity, readable })
}

/// One share group.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/queues/{group_id}", tag = "console",
    params(("cluster_id" = String, Path), GroupPath), responses((status = 200, body = QueueDetail)))]
async fn queue_detail(access: Access, Path(path): Path<GroupPath>) -> Result<Json<QueueDetail>, ApiError> {
    let Reading { group, activity, readable } = read(&access, &path.group_id).await?;
    let (offsets, mut topics) = tokio::join!(
        committed::of_group(&access.cluster, &group.listed),
        configs::dead_letter_topics(&access.cluster, &readable)
    );
    let dead_letter_topic = topics.remove(&group.listed.id);
    let letters = match dead_letter_topic {
        Some(_) => letter_counts(&access, &watch::look(&access, false).await?.snapshot).await,
        None => Default::default(),
    };
    let lag = complete_sum(offsets?.iter().map(|offset| offset.share_lag));
    let partitions = activity.as_deref().unwrap_or_default();
    let keys = partitions.iter().filter_map(|Activity { topic, partition, slowest_key, .. }| {
        Some(KeyInPartition { topic: topic.clone(), partition: *partition, key: (*slowest_key)? })
    });
    Ok(Json(QueueDetail {
        row: QueueRow::new(&group.listed, Some(group.members.len()), lag, activity.as_deref(), &letters),
        dead_letter_topic,
        dead_letter_failure: partitions.iter().find_map(|partition| partition.dead_letter_failure.clone()),
        slowest_key: keys.max_by_key(|found| (found.key.delays_others, found.key.waiting)),
    }))
}

/// The consumers of a share group, with the records that each holds.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/queues/{group_id}/consumers", tag = "console",
    params(("cluster_id" = String, Path), GroupPath, ListQuery), responses((status = 200, body = List<QueueConsumerRow>)))]
async fn queue_consumer_rows(
    access: Access,
    Path(path): Path<GroupPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<QueueConsumerRow>, ApiError> {
    let Reading { group, activity, .. } = read(&access, &path.group_id).await?;
    let zero = activity.as_ref().map(|_| 0);
    let blank = |member_id: &str| QueueConsumerRow {
        member_id: member_id.to_owned(),
        client_id: None,
        host: None,
        in_flight: zero,
        redelivered: zero,
        assignment: Vec::new(),
    };
    let mut rows = BTreeMap::from_iter(group.members.into_iter().map(|member| {
        let owned =
            |(topic, partitions): (Str, _)| PartitionsOfTopic { topic: topic.to_string(), partitions };
        let (assignment, row) = (member.assignment.into_iter().map(owned).collect(), blank(&member.id));
        (
            member.id,
            QueueConsumerRow {
                client_id: Some(member.client_id),
                host: Some(member.host),
                assignment,
                ..row
            },
        )
    }));
    for holder in activity.into_iter().flatten().flat_map(|partition| partition.holders) {
        let row = rows.entry(holder.member).or_insert_with_key(|id| blank(id));
        row.in_flight = sum([row.in_flight, Some(holder.acquired)]);
        row.redelivered = sum([row.redelivered, Some(holder.redelivered)]);
    }
    query.answer("consumers", rows.into_values().collect())
}

/// The partitions that a share group has read.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/queues/{group_id}/partitions", tag = "console",
    params(("cluster_id" = String, Path), GroupPath, ListQuery), responses((status = 200, body = List<QueuePartitionRow>)))]
async fn queue_partition_rows(
    access: Access,
    Path(path): Path<GroupPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<QueuePartitionRow>, ApiError> {
    let Reading { group, activity, .. } = read(&access, &path.group_id).await?;
    let by_place =
        BTreeMap::from_iter(activity.iter().flatten().map(|one| ((&*one.topic, one.partition), one)));
    let row = |offset: &Committed| {
        let found = by_place.get(&(offset.topic.as_str(), offset.partition));
        let figure = |of: fn(&Activity) -> i64| activity.as_ref().map(|_| found.map_or(0, |one| of(one)));
        QueuePartitionRow {
            topic: offset.topic.to_string(),
            partition: offset.partition,
            start_offset: offset.offset,
            lag: offset.share_lag,
            in_flight: figure(|one| one.acquired),
            delayed: figure(|one| one.delayed),
            redelivered: figure(|one| one.redelivered),
        }
    };
    let mut rows = Vec::from_iter(committed::of_group(&access.cluster, &group.listed).await?.iter().map(row));
    rows.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    query.answer("partitions", rows)
}
