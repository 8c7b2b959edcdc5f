//! Hanging transactions (KIP-664): a partition holds them open, but no coordinator is going to end them.
//! Coordinators list only the transactional ids that the caller may describe, so the transactions of others look hanging.

use axum::http::StatusCode;
use client::messages::describe_producers_request::TopicRequest;
use client::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use client::messages::{DescribeProducersRequest, ListTransactionsRequest, WriteTxnMarkersRequest};
use client::{AclOperation, Cluster, Error, ErrorCode, Str};
use gateway::{Access, ApiError, Body, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::changes::no_partition;
use super::read::brokers::Brokers;
use super::read::{BATCH_PARTITIONS, allows, ask, grouped, now_ms, settled, topics, transactions};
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
    #[serde(skip)]
    coordinator_epoch: i32,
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
        topic.partitions().filter_map(|one| Some((one.leader?, (topic.name.clone(), one.index))))
    }));
    let mut rows = Vec::new();
    for (leader, partitions) in by_leader {
        rows.extend(hanging(cluster, leader, &partitions, seconds_min).await?);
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
    let rows = hanging(&access.cluster, leader, &[(topic.name.clone(), partition)], 0).await?;
    let Some(row) = rows.iter().find(|row| row.start_offset == start_offset) else {
        let message = format!(
            "No transaction hangs at offset {start_offset} of {name}-{partition}. Abort an open one by its transactional id."
        );
        return Err(ApiError::new(409, message));
    };
    let marker = WritableTxnMarker {
        producer_id: row.producer_id,
        producer_epoch: row.producer_epoch as i16,
        // The epoch is -1 if the producer has no marker in this partition yet.
        coordinator_epoch: row.coordinator_epoch.max(0),
        transaction_result: false,
        topics: vec![WritableTxnMarkerTopic { name: topic.name.clone(), partition_indexes: vec![partition] }],
        ..Default::default()
    };
    let response = ask(&access.cluster, leader, &WriteTxnMarkersRequest { markers: vec![marker] }).await?;
    let mut results =
        response.markers.iter().flat_map(|marker| &marker.topics).flat_map(|topic| &topic.partitions);
    results.try_for_each(|one| Error::check(one.error_code, None))?;
    Ok(StatusCode::NO_CONTENT)
}

async fn hanging(
    cluster: &Cluster,
    leader: i32,
    partitions: &[(Str, i32)],
    seconds_min: i64,
) -> Result<Vec<HangingRow>, Error> {
    let mut rows = open_in(cluster, leader, partitions).await?;
    rows.retain(|row| row.open_seconds >= seconds_min);
    if rows.is_empty() {
        return Ok(rows);
    }
    let producer_id_filters = rows.iter().map(|row| row.producer_id).collect();
    let filter = ListTransactionsRequest { producer_id_filters, ..Default::default() };
    for listed in transactions::list(cluster, &Brokers::read(cluster).await?.online(), &filter).await {
        for known in listed? {
            let covers = |row: &HangingRow| {
                known
                    .topics
                    .iter()
                    .any(|one| one.topic == row.topic && one.partitions.contains(&row.partition))
            };
            rows.retain(|row| row.producer_id != known.producer_id || !covers(row));
        }
    }
    // A transaction may have ended between the two questions, so the partitions are asked again.
    let suspects = grouped(rows.iter().map(|row| ((Str::from(&row.topic), row.partition), ())));
    let mut still_open = open_in(cluster, leader, &Vec::from_iter(suspects.into_keys())).await?;
    let key = |row: &HangingRow| (row.topic.clone(), row.partition, row.start_offset);
    let keys = std::collections::BTreeSet::from_iter(rows.iter().map(key));
    still_open.retain(|row| keys.contains(&key(row)));
    Ok(still_open)
}

/// The transactions that are open in partitions of one leader.
async fn open_in(
    cluster: &Cluster,
    leader: i32,
    partitions: &[(Str, i32)],
) -> Result<Vec<HangingRow>, Error> {
    let mut rows = Vec::new();
    for batch in partitions.chunks(BATCH_PARTITIONS) {
        let topics = grouped(batch.iter().cloned()).into_iter();
        let topics =
            topics.map(|(name, partition_indexes)| TopicRequest { name, partition_indexes }).collect();
        for topic in ask(cluster, leader, &DescribeProducersRequest { topics }).await?.topics {
            // A topic that has just been deleted, or that its leader has not heard of yet, holds no transaction.
            let is_known = |code: i16| ErrorCode::from(code) != ErrorCode::UnknownTopicOrPartition;
            for partition in topic.partitions.into_iter().filter(|one| is_known(one.error_code)) {
                Error::check(partition.error_code, partition.error_message.as_ref())?;
                let open = partition.active_producers.iter().filter(|one| one.current_txn_start_offset >= 0);
                rows.extend(open.map(|one| HangingRow {
                    topic: topic.name.to_string(),
                    partition: partition.partition_index,
                    producer_id: one.producer_id,
                    producer_epoch: one.producer_epoch,
                    start_offset: one.current_txn_start_offset,
                    last_write_at: one.last_timestamp,
                    open_seconds: now_ms().saturating_sub(one.last_timestamp).max(0) / 1000,
                    coordinator_epoch: one.coordinator_epoch,
                }));
            }
        }
    }
    Ok(rows)
}
