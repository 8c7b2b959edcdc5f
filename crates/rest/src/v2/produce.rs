//! Producing in v2. A request is checked as a whole before any of its records is sent.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use client::{Error, ProducerRecord};
use gateway::{Access, ApiError, Routes};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;
use utoipa_axum::routes;

use super::media;
use crate::errors::{KAFKA_ERROR, NOT_AUTHENTICATED, NOT_AUTHORIZED, RETRIABLE_KAFKA_ERROR, UNPROCESSABLE};
use crate::formats::{Format, refuse_schemas, write_json};
use crate::producing::{LoginProducer, Outcome};
use crate::request::{Few, Names, parse, read_body};

pub fn routes() -> Routes {
    Routes::default().routes(routes!(produce)).routes(routes!(produce_to_partition))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::ProduceRequest)]
struct Records<'a> {
    #[serde(borrow)]
    #[schema(value_type = Vec<Record>)]
    records: Few<Record<'a>>,
    #[schema(ignore, value_type = Option<Value>)]
    key_schema: Option<IgnoredAny>,
    #[schema(ignore, value_type = Option<Value>)]
    key_schema_id: Option<IgnoredAny>,
    #[schema(ignore, value_type = Option<Value>)]
    value_schema: Option<IgnoredAny>,
    #[schema(ignore, value_type = Option<Value>)]
    value_schema_id: Option<IgnoredAny>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::ProduceRecord)]
struct Record<'a> {
    #[serde(borrow)]
    #[schema(value_type = Option<Value>)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    #[schema(value_type = Option<Value>)]
    value: Option<&'a RawValue>,
    partition: Option<i32>,
}

#[derive(Default, Serialize, ToSchema)]
#[schema(as = v2::ProduceResponse)]
struct Produced {
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
    offsets: Vec<Offset>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::ProduceOffset)]
struct Offset {
    partition: Option<i32>,
    offset: Option<i64>,
    error_code: Option<i32>,
    error: Option<String>,
}

/// Produces records to a topic.
///
/// The status is 200 even if records have failed, except for missing rights. `offsets` has the outcome of each record.
#[utoipa::path(post, path = "/topics/{topic_name}", responses((status = 200, body = Produced)), request_body(content(
    (Records = "application/vnd.kafka.json.v2+json"), (Records = "application/vnd.kafka.binary.v2+json"))))]
async fn produce(access: Access, names: Names, request: Request) -> Result<Response, ApiError> {
    send(&access, &names, None, request).await
}

/// Produces records to one partition.
#[utoipa::path(post, path = "/topics/{topic_name}/partitions/{partition_id}", responses((status = 200, body = Produced)),
    request_body(content((Records = "application/vnd.kafka.json.v2+json"), (Records = "application/vnd.kafka.binary.v2+json"))))]
async fn produce_to_partition(access: Access, names: Names, request: Request) -> Result<Response, ApiError> {
    send(&access, &names, Some(names.number("partition_id")?), request).await
}

async fn send(
    access: &Access,
    names: &Names,
    partition: Option<i32>,
    request: Request,
) -> Result<Response, ApiError> {
    let format = media::format_of_body(request.headers())?;
    let body = read_body(request.into_body()).await?;
    let topic: Arc<str> = names.text("topic_name").into();
    let records = convert(&body, format, &topic, partition)?;
    let partitions: Vec<i32> = records.iter().filter_map(|record| record.partition).collect();
    let producer = LoginProducer::of(access).await?;
    producer.check(&topic, &partitions).await?;
    let count = records.len();
    Ok(respond(producer.send(records).await.wait().await, count))
}

fn convert(
    body: &Bytes,
    format: Format,
    topic: &Arc<str>,
    partition: Option<i32>,
) -> Result<Vec<ProducerRecord>, ApiError> {
    let Records { records, key_schema, key_schema_id, value_schema, value_schema_id } = parse(body)?;
    refuse_schemas(&[key_schema, key_schema_id, value_schema, value_schema_id])?;
    if records.0.is_empty() {
        return Err(ApiError::new(UNPROCESSABLE, "records must have at least one record."));
    }
    let mut converted = Vec::with_capacity(records.0.len());
    for (index, record) in records.0.into_iter().enumerate() {
        let refuse =
            |field, why: &str| ApiError::new(UNPROCESSABLE, format!("records[{index}].{field}: {why}"));
        let bytes = |field, data: Option<&RawValue>| {
            data.map(|data| format.to_bytes(data, body))
                .transpose()
                .map_err(|error| refuse(field, &error.message))
        };
        if partition.zip(record.partition).is_some_and(|(of_path, own)| of_path != own) {
            return Err(refuse("partition", "The path names another partition."));
        }
        converted.push(ProducerRecord {
            topic: Arc::clone(topic),
            partition: partition.or(record.partition),
            timestamp: None,
            key: bytes("key", record.key)?,
            value: bytes("value", record.value)?,
            headers: Vec::new(),
        });
    }
    Ok(converted)
}

/// Writes a `Produced`. The constant parts of a written record are copied, which is several times faster than serde.
fn respond(outcomes: impl Iterator<Item = Outcome>, count: usize) -> Response {
    let (mut out, mut status) = (Vec::with_capacity(80 * (count + 1)), StatusCode::OK);
    write_json(&Produced::default(), &mut out);
    out.truncate(out.len() - "]}".len());
    for (index, outcome) in outcomes.enumerate() {
        if index > 0 {
            out.push(b',');
        }
        match outcome {
            Ok(place) => {
                out.extend_from_slice(br#"{"partition":"#);
                write_json(&place.partition, &mut out);
                out.extend_from_slice(br#","offset":"#);
                write_json(&place.offset, &mut out);
                out.extend_from_slice(br#","error_code":null,"error":null}"#);
            }
            Err(error) => write_json(&failed(error, &mut status), &mut out),
        }
    }
    out.extend_from_slice(b"]}");
    (status, [(CONTENT_TYPE, media::JSON)], out).into_response()
}

/// Changes `status` if the record has failed for the login or its rights.
fn failed(error: Error, status: &mut StatusCode) -> Offset {
    let general = if error.is_retriable() { RETRIABLE_KAFKA_ERROR } else { KAFKA_ERROR };
    let error = ApiError::from(error);
    let is_refusal = matches!(error.code, NOT_AUTHENTICATED | NOT_AUTHORIZED);
    if is_refusal {
        *status = error.status;
    }
    let error_code = Some(if is_refusal { error.code } else { general });
    Offset { partition: None, offset: None, error_code, error: Some(error.message) }
}
