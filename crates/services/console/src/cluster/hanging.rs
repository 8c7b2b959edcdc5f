//! Lists and aborts hanging transactions (KIP-664).

use axum::http::StatusCode;
use client::{AclOperation, Admin, Cluster, Error, ErrorCode, TopicPartition};
use cluster_jobs::hanging;
use cluster_view::{allows, grouped, now_ms, settled, topics};
use gateway::{Access, ApiError, Body, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::changes::no_partition;
use super::snapshot::TRANSACTION_SECONDS_MAX;
use super::topic_changes::chosen;
use crate::list::{Answer, List, ListQuery};

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct HangingFilter {
    /// Without it, all topics that the caller may read.
    topic: Option<String>,
    /// 900 unless given.
    older_than_seconds: Option<u32>,
}

#[derive(Serialize, ToSchema)]
pub struct HangingRow {
    topic: String,
    partition: i32,
    producer_id: i64,
    producer_epoch: i32,
    start_offset: i64,
    last_write_at: i64,
    open_seconds: i64,
}
crate::columns!(HangingRow: topic, partition, producer_id, producer_epoch, start_offset, last_write_at, open_seconds);

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AbortHangingRequest {
    topic: String,
    partition: i32,
    start_offset: i64,
}

/// Searches the partitions for transactions that no coordinator is going to end.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/transactions/hanging", tag = "console",
    params(("cluster_id" = String, Path), ListQuery, HangingFilter), responses((status = 200, body = List<HangingRow>)))]
pub async fn hanging_rows(
    access: Access,
    Params(query): Params<ListQuery>,
    Params(filter): Params<HangingFilter>,
) -> Result<Answer<HangingRow>, ApiError> {
    let names = filter.topic.filter(|name| !name.is_empty()).map(|name| vec![name]);
    let seconds_min = filter.older_than_seconds.map_or(TRANSACTION_SECONDS_MAX, i64::from);
    let rows = settled(|| search(&access.cluster, names.as_deref(), seconds_min)).await?;
    query.answer("hanging-transactions", rows)
}

async fn search(
    cluster: &Cluster,
    names: Option<&[String]>,
    seconds_min: i64,
) -> Result<Vec<HangingRow>, Error> {
    let mut topics = chosen(cluster, names).await?;
    topics.retain(|topic| names.is_some() || allows(topic.operations, AclOperation::Read));
    let by_leader = grouped(topics.iter().flat_map(|topic| {
        topic.partitions().filter_map(|one| {
            Some((one.leader?, TopicPartition { topic: topic.name.as_str().into(), partition: one.index }))
        })
    }));
    let admin = Admin::new(cluster.clone());
    let seconds_since = |time_ms: i64| now_ms().saturating_sub(time_ms).max(0) / 1000;
    let mut rows = Vec::new();
    for (leader, partitions) in by_leader {
        let mut open = hanging::open_in(&admin, leader, &partitions).await?;
        open.retain(|(_, producer)| seconds_since(producer.last_timestamp) >= seconds_min);
        for (partition, producer) in hanging::among(&admin, leader, open).await? {
            rows.push(HangingRow {
                topic: partition.topic.to_string(),
                partition: partition.partition,
                producer_id: producer.producer_id,
                producer_epoch: producer.producer_epoch,
                start_offset: producer.current_txn_start_offset,
                last_write_at: producer.last_timestamp,
                open_seconds: seconds_since(producer.last_timestamp),
            });
        }
    }
    rows.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    Ok(rows)
}

/// Writes the abort marker of a hanging transaction. A transaction that its coordinator still knows is refused, because
/// it could be committed in its other partitions.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/transactions/hanging/abort", tag = "console",
    params(("cluster_id" = String, Path)), request_body = AbortHangingRequest,
    responses((status = 204, description = "Aborted"), (status = 409, description = "It does not hang", body = ApiError)))]
pub async fn abort_hanging(
    access: Access,
    Body(request): Body<AbortHangingRequest>,
) -> Result<StatusCode, ApiError> {
    let AbortHangingRequest { topic: name, partition, start_offset } = request;
    let topic = topics::one(&access.cluster, &name).await?;
    let leader = topic.partition(partition).ok_or_else(|| no_partition(&name, partition))?.leader;
    let leader = leader.ok_or(Error::Broker(ErrorCode::LeaderNotAvailable, None))?;
    let admin = access.admin();
    let partitions = [TopicPartition { topic: name.as_str().into(), partition }];
    let mut open = hanging::open_in(&admin, leader, &partitions).await?;
    open.retain(|(_, producer)| producer.current_txn_start_offset == start_offset);
    let Some(transaction) = hanging::among(&admin, leader, open).await?.pop() else {
        let message = format!(
            "No transaction hangs at offset {start_offset} of {name}-{partition}. Abort an open one by its transactional id."
        );
        return Err(ApiError::new(409, message));
    };
    hanging::abort(&admin, leader, &transaction).await?;
    Ok(StatusCode::NO_CONTENT)
}
