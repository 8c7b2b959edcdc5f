//! The changes to topics for which REST v3 has no call: clone, empty, and the election of preferred leaders.

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use client::messages::ElectLeadersRequest;
use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::messages::elect_leaders_request::TopicPartitions;
use client::{Cluster, Error, ErrorCode};
use cluster_jobs::permissions::Resource;
use cluster_jobs::trim;
use cluster_view::configs::{self, SET_FOR_TOPIC};
use cluster_view::topics::{self, Topic};
use cluster_view::{BATCH_PARTITIONS, grouped};
use gateway::{Access, ApiError, Body};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::changes::{Outcomes, PartitionFailure, no_partition};
use super::topic::TopicPath;
use super::watch;

const TIMEOUT_MS: i32 = 20_000;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CloneRequest {
    name: String,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
}

#[derive(Serialize, ToSchema)]
pub struct Cloned {
    name: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EmptyRequest {
    /// Without it, all partitions.
    partitions: Option<Vec<i32>>,
}

#[derive(Serialize, ToSchema)]
pub struct Emptied {
    records: i64,
    failed: Vec<PartitionFailure>,
}

/// Some topics, or all.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChosenTopics {
    /// Without it, all topics.
    pub topics: Option<Vec<String>>,
}

#[derive(Serialize, ToSchema)]
pub struct Elected {
    elected: usize,
    failed: Vec<PartitionFailure>,
}

/// The topics with these names, or all.
pub async fn chosen(cluster: &Cluster, names: Option<&[String]>) -> Result<Vec<Topic>, Error> {
    match names {
        Some(names) => topics::named(cluster, names).await,
        None => topics::all(cluster).await,
    }
}

/// Makes a topic with the configs of another one, without its records.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/topics/{topic}/clone", tag = "console",
    params(("cluster_id" = String, Path), TopicPath), request_body = CloneRequest,
    responses((status = 201, body = Cloned)))]
pub async fn clone_topic(
    access: Access,
    Path(path): Path<TopicPath>,
    Body(request): Body<CloneRequest>,
) -> Result<(StatusCode, Json<Cloned>), ApiError> {
    let original = topics::one(&access.cluster, &path.topic).await?;
    let mut configs = configs::of_topic(&access.cluster, &path.topic, false).await?;
    // Throttles name the replicas of the original.
    configs.retain(|one| one.config_source == SET_FOR_TOPIC && !one.name.ends_with(".throttled.replicas"));
    // A partition that is moving has more replicas for a while.
    let replicas = original.partitions().map(|one| one.replicas.len()).min().unwrap_or(1);
    let topic = CreatableTopic {
        name: (&request.name).into(),
        num_partitions: request.partitions.unwrap_or(original.partition_count() as i32),
        replication_factor: request.replication_factor.unwrap_or(replicas as i16),
        assignments: Vec::new(),
        configs: configs
            .into_iter()
            .map(|one| CreatableTopicConfig { name: one.name, value: one.value })
            .collect(),
    };
    for (name, outcome) in access.admin().create_topics(vec![topic]).await? {
        outcome.map_err(|error| match error.code() {
            Some(ErrorCode::TopicAuthorizationFailed) => {
                ApiError::forbidden(Resource::Topic.needs(&["Create"], Some(&name)))
            }
            _ => error.into(),
        })?;
    }
    topics::await_spreading(&access.cluster, &request.name).await?;
    watch::changed(&access);
    Ok((StatusCode::CREATED, Json(Cloned { name: request.name })))
}

/// Deletes the records of a topic, or of some of its partitions.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/topics/{topic}/empty", tag = "console",
    params(("cluster_id" = String, Path), TopicPath), request_body = EmptyRequest,
    responses((status = 200, body = Emptied)))]
pub async fn empty_topic(
    access: Access,
    Path(path): Path<TopicPath>,
    Body(request): Body<EmptyRequest>,
) -> Result<Json<Emptied>, ApiError> {
    let topic = topics::one(&access.cluster, &path.topic).await?;
    let mut indexes = request.partitions.unwrap_or_else(|| topic.partitions().map(|one| one.index).collect());
    indexes.sort_unstable();
    indexes.dedup();
    if let Some(missing) = indexes.iter().find(|index| topic.partition(**index).is_none()) {
        return Err(no_partition(&path.topic, *missing));
    }
    let below = Vec::from_iter(indexes.into_iter().map(|index| (index, trim::ALL)));
    let mut records = 0;
    let mut outcomes = Outcomes::default();
    for (index, outcome) in trim::delete_records(&access.admin(), &topic, &below).await {
        records += outcome.as_ref().unwrap_or(&0);
        outcomes.add(&topic.name, index, outcome.map(drop));
    }
    watch::changed(&access);
    Ok(Json(Emptied { records, failed: outcomes.failures()? }))
}

/// Gives each partition back to its first replica, if that replica is in sync.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/elect-leaders", tag = "console",
    params(("cluster_id" = String, Path)), request_body = ChosenTopics, responses((status = 200, body = Elected)))]
pub async fn elect_leaders(
    access: Access,
    Body(request): Body<ChosenTopics>,
) -> Result<Json<Elected>, ApiError> {
    let topics = chosen(&access.cluster, request.topics.as_deref()).await?;
    let waiting = Vec::from_iter(topics.iter().flat_map(|topic| {
        topic
            .partitions()
            .filter(|one| one.awaits_preferred_leader())
            .map(|one| (topic.name.clone(), one.index))
    }));
    let mut outcomes = Outcomes::default();
    for batch in waiting.chunks(BATCH_PARTITIONS) {
        let of_topics = grouped(batch.iter().cloned()).into_iter();
        let topic_partitions =
            Some(of_topics.map(|(topic, partitions)| TopicPartitions { topic, partitions }).collect());
        let request = ElectLeadersRequest { election_type: 0, topic_partitions, timeout_ms: TIMEOUT_MS };
        let response = watch::forwarding(&access).any().await?.call(&request).await?;
        Error::check(response.error_code, None)?;
        for topic in &response.replica_election_results {
            for one in &topic.partition_result {
                let answer = (one.error_code, one.error_message.as_ref());
                outcomes.add_code(&topic.topic, one.partition_id, answer, ErrorCode::ElectionNotNeeded);
            }
        }
    }
    watch::changed(&access);
    Ok(Json(Elected { elected: outcomes.changed, failed: outcomes.failures()? }))
}
