//! Topics: list, create, add partitions, delete.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::{IntoResponse, Response};
use client::messages::CreateTopicsRequest;
use client::messages::create_partitions_request::CreatePartitionsTopic;
use client::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use client::messages::metadata_response::MetadataResponseTopic;
use client::{Error, ErrorCode};
use gateway::quoted::Quoted;
use gateway::{ApiError, Body, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use utoipa::{IntoParams, ToSchema};

use super::configs::ConfigValue;
use super::list::{List, list};
use super::resource::{Call, Head, Link};
use crate::errors::{BAD_REQUEST, NO_TOPIC_OR_PARTITION, in_v3};
use crate::lookup;
use crate::producing::LoginProducer;
use crate::request::escaped;

/// How long a response waits for the broker to learn of a change from the controller.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(3);

pub fn routes() -> Routes {
    Routes::default().routes(routes!(list_topics, create_topic)).routes(routes!(
        get_topic,
        add_partitions,
        delete_topic
    ))
}

#[derive(Serialize, ToSchema)]
struct TopicData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    topic_name: String,
    is_internal: bool,
    replication_factor: usize,
    partitions_count: usize,
    partitions: Link,
    configs: Link,
    partition_reassignments: Link,
    authorized_operations: Vec<&'static str>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Detail {
    /// Whether to fill `authorized_operations`.
    #[serde(default, alias = "includeAuthorizedOperations")]
    include_authorized_operations: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct CreateTopicRequestData {
    topic_name: String,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    partitions_count: Option<i32>,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    replication_factor: Option<i16>,
    /// The brokers of each partition, instead of the two counts.
    #[schema(value_type = Option<BTreeMap<i32, Vec<i32>>>)]
    replicas_assignments: Option<BTreeMap<i32, Vec<Quoted<i32>>>>,
    configs: Option<Vec<TopicConfigRequestData>>,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    validate_only: Option<bool>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct TopicConfigRequestData {
    name: String,
    #[schema(value_type = Option<String>)]
    value: Option<ConfigValue>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct UpdatePartitionCountRequestData {
    #[serde(deserialize_with = "gateway::quoted::required")]
    partitions_count: i32,
}

/// Lists the topics, without the internal ones.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics", params(Detail), responses((status = 200, body = List<TopicData>)))]
async fn list_topics(call: Call, Params(detail): Params<Detail>) -> Result<Response, ApiError> {
    let topics = lookup::topics(call.cluster(), detail.include_authorized_operations).await?;
    let topics = topics.into_iter().filter(|topic| !topic.is_internal);
    list("KafkaTopicList", call.url.clone(), topics.map(move |topic| data(&call, &topic))).await
}

/// Describes a topic.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}", params(Detail), responses((status = 200, body = TopicData)))]
async fn get_topic(call: Call, Params(detail): Params<Detail>) -> Result<Json<TopicData>, ApiError> {
    let name = call.names.text("topic_name");
    let topic = lookup::topic(call.cluster(), name, detail.include_authorized_operations).await;
    Ok(Json(data(&call, &topic.map_err(in_v3)?)))
}

/// Creates a topic.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/topics", request_body = CreateTopicRequestData,
    responses((status = 201, body = TopicData), (status = 200, description = "With validate_only", body = TopicData)))]
async fn create_topic(call: Call, Body(wanted): Body<CreateTopicRequestData>) -> Result<Response, ApiError> {
    let (name, validate_only) = (wanted.topic_name.clone(), wanted.validate_only.unwrap_or(false));
    lookup::check_topic_name(&name).map_err(|refusal| ApiError::new(BAD_REQUEST, refusal.message))?;
    let request = CreateTopicsRequest { topics: vec![creatable(wanted)], timeout_ms: 30_000, validate_only };
    let created = call.access.admin().call(&request).await?.topics.pop();
    let created = created.ok_or_else(|| Error::Malformed("CreateTopics has no result".to_owned()))?;
    if created.error_code == ErrorCode::TopicAuthorizationFailed.code() {
        return Err(lookup::topic_error(&name, ErrorCode::TopicAuthorizationFailed));
    }
    Error::check(created.error_code, created.error_message.as_ref())?;
    // The counts are -1 for a caller who may not read configs.
    let mut topic = TopicData {
        partitions_count: created.num_partitions.try_into().unwrap_or(0),
        replication_factor: created.replication_factor.try_into().unwrap_or(0),
        ..data(&call, &MetadataResponseTopic { name: Some(created.name), ..Default::default() })
    };
    if validate_only {
        return Ok(Json(topic).into_response());
    }
    if let Some(found) = catch_up(&call, &name, |topic| topic.is_some()).await {
        topic = data(&call, &found);
    }
    let location = format!("{}/{}", call.url, escaped(&name));
    Ok((StatusCode::CREATED, [(LOCATION, location)], Json(topic)).into_response())
}

/// Raises the number of partitions.
#[utoipa::path(patch, path = "/v3/clusters/{cluster_id}/topics/{topic_name}", request_body = UpdatePartitionCountRequestData,
    responses((status = 200, body = TopicData)))]
async fn add_partitions(
    call: Call,
    Body(wanted): Body<UpdatePartitionCountRequestData>,
) -> Result<Json<TopicData>, ApiError> {
    let before = call.topic().await?;
    let (name, count) = (lookup::name(&before), wanted.partitions_count);
    let change = CreatePartitionsTopic { name: name.into(), count, assignments: None };
    call.access.admin().create_partitions(vec![change]).await?;
    let partitions_count = count.try_into().unwrap_or(0);
    catch_up(&call, name, |topic| topic.is_none_or(|topic| topic.partitions.len() >= partitions_count)).await;
    Ok(Json(TopicData { partitions_count, ..data(&call, &before) }))
}

/// Deletes a topic.
#[utoipa::path(delete, path = "/v3/clusters/{cluster_id}/topics/{topic_name}", responses((status = 204)))]
async fn delete_topic(call: Call) -> Result<StatusCode, ApiError> {
    let name = call.names.text("topic_name");
    call.topic().await?;
    call.access.admin().delete_topics(&[name.to_owned()]).await.map_err(|error| in_v3(error.into()))?;
    catch_up(&call, name, |topic| topic.is_none()).await;
    Ok(StatusCode::NO_CONTENT)
}

/// Waits until the broker shows a change, so that the caller's next request sees it. Returns the topic. The change is
/// made, so a failure here is no error.
async fn catch_up(
    call: &Call,
    name: &str,
    is_changed: impl Fn(Option<&MetadataResponseTopic>) -> bool,
) -> Option<MetadataResponseTopic> {
    let changed = async {
        loop {
            let topic = match lookup::topic(call.cluster(), name, false).await.map_err(in_v3) {
                Ok(topic) => Some(topic),
                Err(error) if error.code == NO_TOPIC_OR_PARTITION => None,
                Err(_) => return None,
            };
            if is_changed(topic.as_ref()) {
                return topic;
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    let topic = timeout(CATCH_UP_TIME_MAX, changed).await.ok().flatten();
    call.cluster().forget(name);
    LoginProducer::forget(&call.access, name);
    topic
}

fn creatable(wanted: CreateTopicRequestData) -> CreatableTopic {
    let assignment = |(partition_index, brokers): (i32, Vec<Quoted<i32>>)| CreatableReplicaAssignment {
        partition_index,
        broker_ids: brokers.into_iter().map(|broker| broker.0).collect(),
    };
    let config = |config: TopicConfigRequestData| CreatableTopicConfig {
        name: config.name.into(),
        value: config.value.map(|value| value.0.into()),
    };
    CreatableTopic {
        name: wanted.topic_name.into(),
        num_partitions: wanted.partitions_count.unwrap_or(-1),
        replication_factor: wanted.replication_factor.unwrap_or(-1),
        assignments: wanted.replicas_assignments.into_iter().flatten().map(assignment).collect(),
        configs: wanted.configs.into_iter().flatten().map(config).collect(),
    }
}

fn data(call: &Call, topic: &MetadataResponseTopic) -> TopicData {
    let place = call.root.item("topics", lookup::name(topic));
    TopicData {
        head: place.head("KafkaTopic"),
        cluster_id: call.cluster_id(),
        topic_name: lookup::name(topic).to_owned(),
        is_internal: topic.is_internal,
        replication_factor: topic.partitions.first().map_or(0, |partition| partition.replica_nodes.len()),
        partitions_count: topic.partitions.len(),
        partitions: place.part("partitions").link(),
        configs: place.part("configs").link(),
        partition_reassignments: place.part("partitions/-/reassignment").link(),
        authorized_operations: lookup::operations(topic).map(|operation| operation.name()).collect(),
    }
}
