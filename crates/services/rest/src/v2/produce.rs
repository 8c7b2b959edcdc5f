//! Producing in v2. A request is checked as a whole before any of its records is sent.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use client::{Error, ProducerRecord};
use gateway::{Access, ApiError, Routes, routes};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::media;
use crate::errors::{
    BAD_SCHEMA, KAFKA_ERROR, NO_KEY_SCHEMA, NO_VALUE_SCHEMA, NOT_AUTHENTICATED, NOT_AUTHORIZED,
    RETRIABLE_KAFKA_ERROR, UNPROCESSABLE,
};
use crate::formats::{Format, write_json};
use crate::producing::{LoginProducer, Outcome};
use crate::request::{Few, Names, parse, read_body};
use crate::with_schema::{self, Wanted};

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
    /// The text of a schema, which is registered under `TOPIC-key` if it is new. The id takes precedence if both are given.
    key_schema: Option<String>,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    key_schema_id: Option<i32>,
    value_schema: Option<String>,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    value_schema_id: Option<i32>,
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
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    partition: Option<i32>,
}

#[derive(Serialize, ToSchema)]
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
/// The status is 200 even if records have failed, except for missing permissions. `offsets` has the outcome of each record.
#[utoipa::path(post, path = "/topics/{topic_name}", responses((status = 200, body = Produced)), request_body(content(
    (Records = "application/vnd.kafka.json.v2+json"), (Records = "application/vnd.kafka.binary.v2+json"),
    (Records = "application/vnd.kafka.avro.v2+json"), (Records = "application/vnd.kafka.protobuf.v2+json"),
    (Records = "application/vnd.kafka.jsonschema.v2+json"))))]
async fn produce(access: Access, names: Names, request: Request) -> Result<Response, ApiError> {
    send(&access, &names, None, request).await
}

/// Produces records to one partition.
#[utoipa::path(post, path = "/topics/{topic_name}/partitions/{partition_id}", responses((status = 200, body = Produced)),
    request_body(content((Records = "application/vnd.kafka.json.v2+json"), (Records = "application/vnd.kafka.binary.v2+json"),
    (Records = "application/vnd.kafka.avro.v2+json"), (Records = "application/vnd.kafka.protobuf.v2+json"),
    (Records = "application/vnd.kafka.jsonschema.v2+json"))))]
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
    let Records { records, key_schema, key_schema_id, value_schema, value_schema_id } = parse(&body)?;
    let mut records = convert(records, &body, format, &topic, partition)?;
    let key = Side { format, is_key: true, text: key_schema, id: key_schema_id };
    let value = Side { format, is_key: false, text: value_schema, id: value_schema_id };
    let head = Produced {
        key_schema_id: key.encode(access, &topic, &mut records).await?,
        value_schema_id: value.encode(access, &topic, &mut records).await?,
        offsets: Vec::new(),
    };
    let partitions: Vec<i32> = records.iter().filter_map(|record| record.partition).collect();
    let producer = LoginProducer::of(access).await?;
    producer.check(&topic, &partitions).await?;
    let count = records.len();
    Ok(respond(&head, producer.send(records).await.wait().await, count))
}

/// What a request says about the schema of its keys, or of its values.
struct Side {
    format: Format,
    is_key: bool,
    text: Option<String>,
    id: Option<i32>,
}

impl Side {
    /// Replaces the JSON of a format with a schema by its bytes, and returns the schema's id.
    async fn encode(
        self,
        access: &Access,
        topic: &Arc<str>,
        records: &mut [ProducerRecord],
    ) -> Result<Option<i32>, ApiError> {
        let Side { format, is_key, text, id } = self;
        let (field, missing) = if is_key { ("key", NO_KEY_SCHEMA) } else { ("value", NO_VALUE_SCHEMA) };
        let has_schema = text.is_some() || id.is_some();
        if format.of_schema().is_none() {
            let text = || {
                format!("A {field} schema needs a Content-Type such as {}.", media::of_records(Format::Avro))
            };
            return if has_schema { Err(ApiError::new(BAD_SCHEMA, text())) } else { Ok(None) };
        }
        with_schema::registry(access)?;
        let slots = records.iter_mut().map(|record| if is_key { &mut record.key } else { &mut record.value });
        let slots: Vec<(usize, &mut Bytes)> =
            slots.enumerate().filter_map(|(index, slot)| Some((index, slot.as_mut()?))).collect();
        if slots.is_empty() {
            return Ok(None);
        }
        if !has_schema {
            return Err(ApiError::new(
                missing,
                format!("Records with a {field} need {field}_schema or {field}_schema_id."),
            ));
        }
        let text = text.filter(|_| id.is_none());
        let wanted = Arc::new(Wanted { is_key, format: Some(format), text, id, ..Wanted::default() });
        let parts = slots.iter().map(|(_, json)| (Arc::clone(&wanted), Bytes::clone(json))).collect();
        let mut used = None;
        for ((index, slot), outcome) in
            slots.into_iter().zip(with_schema::encode(access, topic, parts).await?)
        {
            let encoded = outcome.map_err(|error| ApiError {
                message: format!("records[{index}].{field}: {error}"),
                ..error
            })?;
            (*slot, used) = (encoded.bytes, Some(encoded.used.schema_id));
        }
        Ok(used)
    }
}

fn convert(
    records: Few<Record<'_>>,
    body: &Bytes,
    format: Format,
    topic: &Arc<str>,
    partition: Option<i32>,
) -> Result<Vec<ProducerRecord>, ApiError> {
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
fn respond(head: &Produced, outcomes: impl Iterator<Item = Outcome>, count: usize) -> Response {
    let (mut out, mut status) = (Vec::with_capacity(80 * (count + 1)), StatusCode::OK);
    write_json(head, &mut out);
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
