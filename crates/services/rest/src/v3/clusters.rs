//! The cluster and its brokers.

use axum::Json;
use axum::response::Response;
use client::messages::metadata_response::MetadataResponseBroker;
use gateway::{ApiError, Routes, routes};
use serde::Serialize;
use utoipa::ToSchema;

use super::list::{List, list};
use super::resource::{Call, Head, Link};
use crate::lookup;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(list_clusters))
        .routes(routes!(get_cluster))
        .routes(routes!(list_brokers))
        .routes(routes!(get_broker))
}

#[derive(Serialize, ToSchema)]
struct ClusterData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    controller: Option<Link>,
    acls: Link,
    brokers: Link,
    broker_configs: Link,
    consumer_groups: Link,
    topics: Link,
    partition_reassignments: Link,
}

#[derive(Serialize, ToSchema)]
struct BrokerData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    broker_id: i32,
    host: String,
    port: i32,
    rack: Option<String>,
    configs: Link,
    partition_replicas: Link,
}

/// Lists the cluster.
///
/// A console with several clusters lists its first one here. The other paths take the id of any of them.
#[utoipa::path(get, path = "/v3/clusters", responses((status = 200, body = List<ClusterData>)))]
async fn list_clusters(call: Call) -> Result<Response, ApiError> {
    let cluster = cluster(&call).await?;
    list("KafkaClusterList", call.clusters_url, [cluster]).await
}

/// Describes the cluster.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}", responses((status = 200, body = ClusterData)))]
async fn get_cluster(call: Call) -> Result<Json<ClusterData>, ApiError> {
    cluster(&call).await.map(Json)
}

/// Lists the live brokers.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/brokers", responses((status = 200, body = List<BrokerData>)))]
async fn list_brokers(call: Call) -> Result<Response, ApiError> {
    let brokers = lookup::brokers(call.cluster()).await?;
    list("KafkaBrokerList", call.url.clone(), brokers.into_iter().map(move |one| broker(&call, one))).await
}

/// Describes a broker.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/brokers/{broker_id}", responses((status = 200, body = BrokerData)))]
async fn get_broker(call: Call) -> Result<Json<BrokerData>, ApiError> {
    let found = lookup::broker(call.cluster(), call.names.number("broker_id")?).await?;
    Ok(Json(broker(&call, found)))
}

async fn cluster(call: &Call) -> Result<ClusterData, ApiError> {
    let controller = lookup::metadata(call.cluster(), Some(&[]), false).await?.controller_id;
    let root = &call.root;
    Ok(ClusterData {
        head: root.head("KafkaCluster"),
        cluster_id: call.cluster_id(),
        controller: (controller >= 0).then(|| root.item("brokers", controller).link()),
        acls: root.part("acls").link(),
        brokers: root.part("brokers").link(),
        broker_configs: root.part("broker-configs").link(),
        consumer_groups: root.part("consumer-groups").link(),
        topics: root.part("topics").link(),
        partition_reassignments: root.part("topics/-/partitions/-/reassignment").link(),
    })
}

fn broker(call: &Call, broker: MetadataResponseBroker) -> BrokerData {
    let place = call.root.item("brokers", broker.node_id);
    BrokerData {
        head: place.head("KafkaBroker"),
        cluster_id: call.cluster_id(),
        broker_id: broker.node_id,
        host: broker.host.into(),
        port: broker.port,
        rack: broker.rack.map(String::from),
        configs: place.part("configs").link(),
        partition_replicas: place.part("partition-replicas").link(),
    }
}
