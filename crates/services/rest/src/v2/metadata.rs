//! Brokers, topics, partitions and their offsets.

use std::collections::BTreeMap;

use axum::Json;
use client::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use client::{EARLIEST, LATEST};
use cluster_jobs::permissions::Resource;
use gateway::{Access, ApiError, Routes, routes};
use serde::Serialize;
use utoipa::ToSchema;

use crate::lookup;
use crate::request::Names;
use crate::v3::topic_configs;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(list_brokers))
        .routes(routes!(list_topics))
        .routes(routes!(get_topic))
        .routes(routes!(list_partitions))
        .routes(routes!(get_partition))
        .routes(routes!(get_offsets))
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::Brokers)]
struct Brokers {
    brokers: Vec<i32>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::Topic)]
struct Topic {
    name: String,
    configs: BTreeMap<String, Option<String>>,
    partitions: Vec<Partition>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::Partition)]
struct Partition {
    partition: i32,
    /// -1 if there is none.
    leader: i32,
    replicas: Vec<Replica>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::Replica)]
struct Replica {
    broker: i32,
    leader: bool,
    in_sync: bool,
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::PartitionOffsets)]
struct Offsets {
    beginning_offset: i64,
    end_offset: i64,
}

/// Lists the ids of the live brokers.
#[utoipa::path(get, path = "/brokers", responses((status = 200, body = Brokers)))]
async fn list_brokers(access: Access) -> Result<Json<Brokers>, ApiError> {
    let brokers = lookup::brokers(&access.cluster).await?;
    Ok(Json(Brokers { brokers: brokers.iter().map(|broker| broker.node_id).collect() }))
}

/// Lists the names of the topics, without the internal ones.
#[utoipa::path(get, path = "/topics", responses((status = 200, body = Vec<String>)))]
async fn list_topics(access: Access) -> Result<Json<Vec<String>>, ApiError> {
    let topics = lookup::topics(&access.cluster, false).await?;
    Ok(Json(
        topics
            .iter()
            .filter(|topic| !topic.is_internal)
            .map(|topic| lookup::name(topic).to_owned())
            .collect(),
    ))
}

/// Describes a topic with its configs and partitions.
#[utoipa::path(get, path = "/topics/{topic_name}", responses((status = 200, body = Topic)))]
async fn get_topic(access: Access, names: Names) -> Result<Json<Topic>, ApiError> {
    let topic = topic(&access, &names).await?;
    let configs = topic_configs(&access.cluster, lookup::name(&topic)).await;
    let denial = || Resource::Topic.needs(&["DescribeConfigs"], Some(lookup::name(&topic)));
    let configs = configs.map_err(|error| match error.code {
        crate::errors::NOT_AUTHORIZED => ApiError::forbidden(denial()),
        _ => error,
    })?;
    Ok(Json(Topic {
        name: lookup::name(&topic).to_owned(),
        configs: configs
            .into_iter()
            .map(|config| (config.name.into(), config.value.map(String::from)))
            .collect(),
        partitions: topic.partitions.iter().map(partition).collect(),
    }))
}

/// Lists the partitions of a topic.
#[utoipa::path(get, path = "/topics/{topic_name}/partitions", responses((status = 200, body = Vec<Partition>)))]
async fn list_partitions(access: Access, names: Names) -> Result<Json<Vec<Partition>>, ApiError> {
    Ok(Json(topic(&access, &names).await?.partitions.iter().map(partition).collect()))
}

/// Describes a partition.
#[utoipa::path(get, path = "/topics/{topic_name}/partitions/{partition_id}", responses((status = 200, body = Partition)))]
async fn get_partition(access: Access, names: Names) -> Result<Json<Partition>, ApiError> {
    let (index, topic) = (names.number("partition_id")?, topic(&access, &names).await?);
    Ok(Json(partition(lookup::partition(&topic, index)?)))
}

/// Gives the first offset of a partition, and the offset after its last record.
#[utoipa::path(get, path = "/topics/{topic_name}/partitions/{partition_id}/offsets", responses((status = 200, body = Offsets)))]
async fn get_offsets(access: Access, names: Names) -> Result<Json<Offsets>, ApiError> {
    let (index, topic) = (names.number("partition_id")?, topic(&access, &names).await?);
    let offset = |time| lookup::offset(&access.cluster, &topic, index, time);
    Ok(Json(Offsets { beginning_offset: offset(EARLIEST).await?, end_offset: offset(LATEST).await? }))
}

async fn topic(access: &Access, names: &Names) -> Result<MetadataResponseTopic, ApiError> {
    lookup::topic(&access.cluster, names.text("topic_name"), false).await
}

fn partition(partition: &MetadataResponsePartition) -> Partition {
    let replica = |&broker: &i32| Replica {
        broker,
        leader: broker == partition.leader_id,
        in_sync: partition.isr_nodes.contains(&broker),
    };
    Partition {
        partition: partition.partition_index,
        leader: partition.leader_id,
        replicas: partition.replica_nodes.iter().map(replica).collect(),
    }
}
