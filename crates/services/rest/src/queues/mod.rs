//! Queues: an instance is a member of a share group, which takes records and acknowledges each one. Its owner, its
//! limits and the way to it from other nodes are those of a consumer instance.

mod worker;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use client::AcknowledgeType;
use client::raw::CoordinatorKind;
use gateway::{Access, ApiError, Gateway, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::errors::UNPROCESSABLE;
use crate::instances::{Instance, Instances, Member, name_is_taken, random_name};
use crate::peers::{self, Call};
use crate::request::{Few, Names, escaped, origin, parse, read_body};
use crate::typed_records::Formats;
use crate::{Limits, lookup};
pub use worker::Worker;
use worker::{Failure, Place};

const TOPICS_MAX: usize = 100;
const RECORDS_MAX: usize = 1000;
const WAIT_DEFAULT_MS: u64 = 5000;
const WAIT_MAX_MS: u64 = 60_000;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(create_instance))
        .routes(routes!(delete_instance))
        .routes(routes!(take))
        .routes(routes!(acknowledge))
        .routes(routes!(release))
        .routes(routes!(reject))
        .routes(routes!(renew))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = queues::CreateInstanceRequest)]
struct Settings {
    #[schema(value_type = Vec<String>)]
    topics: Few<String>,
    /// The default is a random name.
    name: Option<String>,
    /// A list of `avro`, `protobuf`, `jsonschema`, `json`, `string` and `binary`. Each key and value gets the first that
    /// fits. The default is all.
    format: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = queues::Instance)]
struct Created {
    instance_id: String,
    base_uri: String,
}

#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = queues::TakeRequest)]
struct Amount {
    /// From 1, the default, to 1000.
    max_records: Option<usize>,
    /// How long to wait for a record. The default is 5000, and the limit 60000.
    timeout_ms: Option<u64>,
}

/// Other fields are ignored, so that the response of `take` fits.
#[derive(Deserialize, ToSchema)]
#[schema(as = queues::Records)]
struct Places {
    #[schema(value_type = Vec<Place>)]
    records: Few<Place>,
}

/// The error of the first record that has failed, and all such records. The others have succeeded.
#[derive(Serialize, ToSchema)]
#[schema(as = queues::Refusal)]
struct Refusal {
    #[serde(flatten)]
    first: ApiError,
    failures: Vec<Failure>,
}

/// Creates an instance in a share group. It joins the group at its first `take`.
#[utoipa::path(post, path = "/queues/{group_name}", request_body = Settings, responses((status = 200, body = Created)))]
async fn create_instance(
    State(gateway): State<Arc<Gateway>>,
    Extension(limits): Extension<Limits>,
    access: Access,
    names: Names,
    request: Request,
) -> Result<Json<Created>, ApiError> {
    let (head, body) = request.into_parts();
    let Settings { topics: Few(topics), name, format } = parse(&read_body(body).await?)?;
    let key = peers::key(names.text("group_name"), &name.clone().unwrap_or_else(random_name))?;
    if !(1..=TOPICS_MAX).contains(&topics.len()) {
        return Err(ApiError::new(UNPROCESSABLE, format!("topics must list 1 to {TOPICS_MAX} topics.")));
    }
    let formats = Formats::named(&access, format.as_deref())?;
    let cluster = access.own_cluster().await?;
    // A caller without rights cannot take one of the places for instances.
    cluster.coordinator(CoordinatorKind::Group, &key.0).await?;
    for topic in &topics {
        lookup::readable_topic(&cluster, topic).await?;
    }
    if name.is_some() && peers::holder(&gateway, &access, &key, &head.headers).await.is_some() {
        return Err(name_is_taken());
    }
    let worker = Member::Worker(Box::new(Worker::new(cluster, &key.0, topics, formats)?));
    gateway.shared::<Instances>().add(key.clone(), Instance::new(access, worker), &limits)?;
    let base_uri = format!(
        "{}/queues/{}/instances/{}",
        origin(&head.headers, &gateway),
        escaped(&key.0),
        escaped(&key.1)
    );
    Ok(Json(Created { instance_id: key.1, base_uri }))
}

/// Closes an instance. It releases the records that it holds, and leaves its group.
#[utoipa::path(delete, path = "/queues/{group_name}/instances/{instance}", responses((status = 204)))]
async fn delete_instance(State(gateway): State<Arc<Gateway>>, call: Call) -> StatusCode {
    gateway.shared::<Instances>().close(&call.key, &call.instance).await;
    StatusCode::NO_CONTENT
}

/// Takes records, as soon as there are any.
///
/// The response has `records` and `lock_ms`, the time for which they are locked. Each record has `topic`,
/// `partition_id`, `offset`, `timestamp`, `key`, `value`, `headers` and `delivery_count`.
#[utoipa::path(post, path = "/queues/{group_name}/instances/{instance}/take", request_body = Option<Amount>,
    responses((status = 200, body = Object)))]
async fn take(call: Call) -> Result<Response, ApiError> {
    let amount: Amount = if call.body.trim_ascii().is_empty() { Amount::default() } else { call.parse()? };
    let (count, wait_ms) = (amount.max_records.unwrap_or(1), amount.timeout_ms.unwrap_or(WAIT_DEFAULT_MS));
    if !(1..=RECORDS_MAX).contains(&count) || wait_ms > WAIT_MAX_MS {
        let text =
            format!("max_records must be from 1 to {RECORDS_MAX}, and timeout_ms at most {WAIT_MAX_MS}.");
        return Err(ApiError::new(UNPROCESSABLE, text));
    }
    let records = call.instance.worker().await?.take(count, Duration::from_millis(wait_ms)).await?;
    Ok(([(CONTENT_TYPE, "application/json")], records).into_response())
}

/// Marks records as done. They are not delivered again.
#[utoipa::path(post, path = "/queues/{group_name}/instances/{instance}/acknowledge", request_body = Places,
    responses((status = 204), (status = 409, body = Refusal)))]
async fn acknowledge(call: Call) -> Result<Response, ApiError> {
    settle(&call, AcknowledgeType::Accept).await
}

/// Gives records back. They are delivered again, up to the group's delivery limit.
#[utoipa::path(post, path = "/queues/{group_name}/instances/{instance}/release", request_body = Places,
    responses((status = 204), (status = 409, body = Refusal)))]
async fn release(call: Call) -> Result<Response, ApiError> {
    settle(&call, AcknowledgeType::Release).await
}

/// Rejects records. They go to the group's dead letter queue (DLQ), if it has one.
#[utoipa::path(post, path = "/queues/{group_name}/instances/{instance}/reject", request_body = Places,
    responses((status = 204), (status = 409, body = Refusal)))]
async fn reject(call: Call) -> Result<Response, ApiError> {
    settle(&call, AcknowledgeType::Reject).await
}

/// Starts the locks of records again.
#[utoipa::path(post, path = "/queues/{group_name}/instances/{instance}/renew", request_body = Places,
    responses((status = 204), (status = 409, body = Refusal)))]
async fn renew(call: Call) -> Result<Response, ApiError> {
    settle(&call, AcknowledgeType::Renew).await
}

async fn settle(call: &Call, kind: AcknowledgeType) -> Result<Response, ApiError> {
    let Places { records: Few(places) } = call.parse()?;
    places.iter().try_for_each(|place| lookup::check_topic_name(&place.topic))?;
    let failures = call.instance.worker().await?.settle(places, kind).await;
    Ok(match failures.first().map(|failure| failure.error.clone()) {
        None => StatusCode::NO_CONTENT.into_response(),
        Some(first) => (first.status, Json(Refusal { first, failures })).into_response(),
    })
}
