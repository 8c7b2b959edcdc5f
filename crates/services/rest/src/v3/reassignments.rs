//! The partitions that are moving to other brokers.

use axum::Json;
use axum::response::Response;
use client::Error;
use client::messages::ListPartitionReassignmentsRequest;
use gateway::{ApiError, Routes, routes};
use serde::Serialize;
use utoipa::ToSchema;

use super::list::{List, list};
use super::resource::{Call, Head, Link};
use crate::errors::NOT_FOUND;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(list_all_reassignments))
        .routes(routes!(list_reassignments))
        .routes(routes!(get_reassignment))
}

#[derive(Serialize, ToSchema)]
struct ReassignmentData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    topic_name: String,
    partition_id: i32,
    adding_replicas: Vec<i32>,
    removing_replicas: Vec<i32>,
    replicas: Link,
}

/// Lists the reassignments of all topics.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/-/partitions/-/reassignment",
    responses((status = 200, body = List<ReassignmentData>)))]
async fn list_all_reassignments(call: Call) -> Result<Response, ApiError> {
    let found = ongoing(&call).await?;
    list("KafkaReassignmentList", call.url, found).await
}

/// Lists the reassignments of a topic.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/partitions/-/reassignment",
    responses((status = 200, body = List<ReassignmentData>)))]
async fn list_reassignments(call: Call) -> Result<Response, ApiError> {
    call.topic().await?;
    let found = ongoing(&call).await?;
    list("KafkaReassignmentList", call.url, found).await
}

/// Describes the reassignment of a partition.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/partitions/{partition_id}/reassignment",
    responses((status = 200, body = ReassignmentData)))]
async fn get_reassignment(call: Call) -> Result<Json<ReassignmentData>, ApiError> {
    let (_, index) = call.partition().await?;
    let found = ongoing(&call).await?.into_iter().find(|one| one.partition_id == index);
    found.map(Json).ok_or_else(|| ApiError::new(NOT_FOUND, "This partition is not being reassigned."))
}

/// The reassignments of the topic in the path, or of all topics if the path has none.
async fn ongoing(call: &Call) -> Result<Vec<ReassignmentData>, ApiError> {
    let request = ListPartitionReassignmentsRequest { timeout_ms: 30_000, topics: None };
    let response = call.access.admin().call(&request).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let wanted = call.names.find("topic_name");
    let mut found = Vec::new();
    for topic in response.topics.into_iter().filter(|topic| wanted.is_none_or(|name| topic.name == name)) {
        for partition in topic.partitions {
            let place = call.root.partition(&topic.name, partition.partition_index);
            found.push(ReassignmentData {
                head: place.part("reassignment").head("KafkaReassignment"),
                cluster_id: call.cluster_id(),
                topic_name: topic.name.to_string(),
                partition_id: partition.partition_index,
                adding_replicas: partition.adding_replicas,
                removing_replicas: partition.removing_replicas,
                replicas: place.part("replicas").link(),
            });
        }
    }
    found.sort_by(|a, b| (&a.topic_name, a.partition_id).cmp(&(&b.topic_name, b.partition_id)));
    Ok(found)
}
