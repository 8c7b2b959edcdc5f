//! Partitions, their offsets and their replicas.

use axum::Json;
use axum::response::Response;
use client::messages::metadata_response::MetadataResponsePartition as Partition;
use client::{EARLIEST, LATEST};
use gateway::{ApiError, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::list::{List, list};
use super::resource::{Call, Head, Link};
use crate::errors::{BAD_REQUEST, NOT_FOUND};
use crate::lookup;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(list_partitions))
        .routes(routes!(get_partition))
        .routes(routes!(get_offsets))
        .routes(routes!(list_replicas))
        .routes(routes!(get_replica))
        .routes(routes!(list_replicas_of_broker))
}

#[derive(Serialize, ToSchema)]
struct PartitionData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    topic_name: String,
    partition_id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    leader: Option<Link>,
    replicas: Link,
    reassignment: Link,
}

#[derive(Serialize, ToSchema)]
struct PartitionWithOffsetsData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    topic_name: String,
    partition_id: i32,
    earliest_offset: Option<i64>,
    latest_offset: Option<i64>,
}

#[derive(Serialize, ToSchema)]
struct ReplicaData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    topic_name: String,
    partition_id: i32,
    broker_id: i32,
    is_leader: bool,
    is_in_sync: bool,
    broker: Link,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct WantedOffsets {
    /// `earliest_and_latest` (the default), `earliest` or `latest`.
    offset_type: Option<String>,
}

/// Lists the partitions of a topic.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/partitions",
    responses((status = 200, body = List<PartitionData>)))]
async fn list_partitions(call: Call) -> Result<Response, ApiError> {
    let partitions = call.topic().await?.partitions.into_iter();
    list("KafkaPartitionList", call.url.clone(), partitions.map(move |one| partition(&call, &one))).await
}

/// Describes a partition.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/partitions/{partition_id}",
    responses((status = 200, body = PartitionData)))]
async fn get_partition(call: Call) -> Result<Json<PartitionData>, ApiError> {
    let (topic, index) = call.partition().await?;
    Ok(Json(partition(&call, lookup::partition(&topic, index)?)))
}

/// Gives the first offset of a partition, and the offset after its last record.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/partitions/{partition_id}/offset",
    params(WantedOffsets), responses((status = 200, body = PartitionWithOffsetsData)))]
async fn get_offsets(
    call: Call,
    Params(wanted): Params<WantedOffsets>,
) -> Result<Json<PartitionWithOffsetsData>, ApiError> {
    let (wants_earliest, wants_latest) = match wanted.offset_type.map(|text| text.to_lowercase()).as_deref() {
        None | Some("earliest_and_latest") => (true, true),
        Some("earliest") => (true, false),
        Some("latest") => (false, true),
        _ => {
            return Err(ApiError::new(
                BAD_REQUEST,
                "offset_type must be earliest_and_latest, earliest or latest.",
            ));
        }
    };
    let (topic, index) = call.partition().await?;
    let offset = |time| lookup::offset(call.cluster(), &topic, index, time);
    let place = call.root.partition(lookup::name(&topic), index).part("offset");
    Ok(Json(PartitionWithOffsetsData {
        head: place.head("KafkaPartitionWithOffsets"),
        cluster_id: call.cluster_id(),
        topic_name: lookup::name(&topic).to_owned(),
        partition_id: index,
        earliest_offset: if wants_earliest { Some(offset(EARLIEST).await?) } else { None },
        latest_offset: if wants_latest { Some(offset(LATEST).await?) } else { None },
    }))
}

/// Lists the replicas of a partition.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/partitions/{partition_id}/replicas",
    responses((status = 200, body = List<ReplicaData>)))]
async fn list_replicas(call: Call) -> Result<Response, ApiError> {
    let replicas = replicas(&call).await?;
    list("KafkaReplicaList", call.url, replicas).await
}

/// Describes a replica.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/partitions/{partition_id}/replicas/{broker_id}",
    responses((status = 200, body = ReplicaData)))]
async fn get_replica(call: Call) -> Result<Json<ReplicaData>, ApiError> {
    let broker = call.names.number("broker_id")?;
    let found = replicas(&call).await?.into_iter().find(|replica| replica.broker_id == broker);
    found
        .map(Json)
        .ok_or_else(|| ApiError::new(NOT_FOUND, format!("Broker {broker} has no replica of this partition.")))
}

/// Lists the replicas on a broker.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/brokers/{broker_id}/partition-replicas",
    responses((status = 200, body = List<ReplicaData>)))]
async fn list_replicas_of_broker(call: Call) -> Result<Response, ApiError> {
    let broker = lookup::broker(call.cluster(), call.names.number("broker_id")?).await?.node_id;
    let partitions = lookup::topics(call.cluster(), false).await?.into_iter().flat_map(|topic| {
        let name = topic.name.unwrap_or_default();
        topic.partitions.into_iter().map(move |partition| (name.clone(), partition))
    });
    let stored = partitions.filter(move |(_, partition)| partition.replica_nodes.contains(&broker));
    let url = call.url.clone();
    list("KafkaReplicaList", url, stored.map(move |(topic, one)| replica(&call, &topic, &one, broker))).await
}

fn partition(call: &Call, partition: &Partition) -> PartitionData {
    let topic = call.names.text("topic_name");
    let place = call.root.partition(topic, partition.partition_index);
    PartitionData {
        head: place.head("KafkaPartition"),
        cluster_id: call.cluster_id(),
        topic_name: topic.to_owned(),
        partition_id: partition.partition_index,
        leader: (partition.leader_id >= 0).then(|| place.item("replicas", partition.leader_id).link()),
        replicas: place.part("replicas").link(),
        reassignment: place.part("reassignment").link(),
    }
}

async fn replicas(call: &Call) -> Result<Vec<ReplicaData>, ApiError> {
    let (topic, index) = call.partition().await?;
    let partition = lookup::partition(&topic, index)?;
    let brokers = partition.replica_nodes.iter();
    Ok(brokers.map(|broker| replica(call, lookup::name(&topic), partition, *broker)).collect())
}

fn replica(call: &Call, topic: &str, partition: &Partition, broker: i32) -> ReplicaData {
    ReplicaData {
        head: call
            .root
            .partition(topic, partition.partition_index)
            .item("replicas", broker)
            .head("KafkaReplica"),
        cluster_id: call.cluster_id(),
        topic_name: topic.to_owned(),
        partition_id: partition.partition_index,
        broker_id: broker,
        is_leader: partition.leader_id == broker,
        is_in_sync: partition.isr_nodes.contains(&broker),
        broker: call.root.item("brokers", broker).link(),
    }
}
