//! Producing in v3: the form of a record and of its answer, and the two routes. `record_stream` runs a stream.

use std::collections::HashSet;
use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use barnabas_schema_client::SchemaId;
use barnabas_schema_client::wire::{KEY_HEADER, VALUE_HEADER};
use bytes::Bytes;
use client::{Header, ProducerRecord, RecordMetadata};
use gateway::{Access, ApiError, Routes, routes};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use utoipa::ToSchema;

use super::record_stream;
use super::untyped::{self, Meaning, Question};
use crate::errors::{BAD_BATCH, BAD_REQUEST, NO_PARTITION, in_v3};
use crate::formats::{Data, Format, Part, Untyped, from_base64, not_base64};
use crate::producing::{Deliveries, LoginProducer};
use crate::request::{Few, Names, parse, read_body};
use crate::with_schema::{self, Used, Wanted};

const BATCH_ENTRIES_MAX: usize = 1000;
const ID_CHARACTERS_MAX: usize = 80;

pub fn routes() -> Routes {
    Routes::default().routes(routes!(produce)).routes(routes!(produce_batch))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ProduceRecordRequest)]
pub struct Record<'a> {
    /// Only in a batch, where it pairs the record with its response.
    #[serde(borrow)]
    #[schema(value_type = Option<String>)]
    id: Option<&'a RawValue>,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    partition_id: Option<i32>,
    #[schema(value_type = Option<Vec<RecordHeader>>)]
    headers: Option<Few<RecordHeader>>,
    #[serde(borrow)]
    key: Option<Data<'a>>,
    #[serde(borrow)]
    value: Option<Data<'a>>,
    /// Such as `2026-01-31T12:00:00Z`. The default is now.
    timestamp: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ProduceRecordHeader)]
struct RecordHeader {
    name: String,
    /// In base64.
    value: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ProduceBatchRequest)]
struct Batch<'a> {
    #[serde(borrow)]
    #[schema(value_type = Vec<Record>)]
    entries: Few<&'a RawValue>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = ProduceRecordResponse)]
struct Written {
    /// Only in a batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    cluster_id: String,
    topic_name: String,
    partition_id: i32,
    offset: i64,
    timestamp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Size>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Size>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = ProduceResponseData)]
pub struct Size {
    pub r#type: Format,
    pub size: usize,
    #[serde(flatten)]
    pub schema: Option<Box<Used>>,
    /// Set while the record still has the JSON that this schema must encode.
    #[serde(skip)]
    pending: Option<Arc<Wanted>>,
    /// Set until the meaning of the data is known. The record has no bytes for it so far.
    #[serde(skip)]
    untyped: Option<Box<Untyped>>,
}

#[derive(Default, Serialize, ToSchema)]
#[schema(as = ProduceBatchResponse)]
struct BatchOutcome {
    successes: Vec<Written>,
    failures: Vec<Refused>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = ProduceBatchFailure)]
struct Refused {
    id: String,
    #[serde(flatten)]
    failure: ApiError,
}

/// Produces one record, or a stream of them.
///
/// The body is JSON objects, one after the other. The response has one line for each, in the same order, and starts while
/// the request is still being sent. Each line has an `error_code`, which is 200 for a record that was written.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/records", request_body = Record,
    responses((status = 200, body = Written)))]
async fn produce(access: Access, names: Names, body: Body) -> Result<Response, ApiError> {
    let destination = Destination::of(&access, &names).await?;
    record_stream::run(destination, access, body).await
}

/// Produces a list of records, each with an id.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/records:batch", request_body = Batch,
    responses((status = 207, body = BatchOutcome)))]
async fn produce_batch(
    access: Access,
    names: Names,
    body: Body,
) -> Result<(StatusCode, Json<BatchOutcome>), ApiError> {
    let body = read_body(body).await?;
    let destination = Destination::of(&access, &names).await?;
    let (ids, records) = entries(&body, &destination.topic)?;
    let answers = destination.send(records).await.answers().await;
    let mut outcome = BatchOutcome::default();
    for (id, answer) in ids.into_iter().zip(answers) {
        match answer {
            Ok((place, [key, value])) => outcome.successes.push(Written {
                id: Some(id),
                cluster_id: access.cluster_id.clone(),
                topic_name: destination.topic.to_string(),
                partition_id: place.partition,
                offset: place.offset,
                timestamp: format_time(place.timestamp),
                key,
                value,
            }),
            Err(error) => outcome.failures.push(Refused { id, failure: error }),
        }
    }
    Ok((StatusCode::MULTI_STATUS, Json(outcome)))
}

fn entries(body: &Bytes, topic: &Arc<str>) -> Result<(Vec<String>, Vec<Converted>), ApiError> {
    let entries = parse::<Batch<'_>>(body)?.entries.0;
    if !(1..=BATCH_ENTRIES_MAX).contains(&entries.len()) {
        return Err(ApiError::new(BAD_BATCH, format!("A batch must have 1 to {BATCH_ENTRIES_MAX} entries.")));
    }
    let (mut ids, mut records, mut seen) = (Vec::new(), Vec::new(), HashSet::new());
    for entry in entries {
        let record: Record<'_> = parse(entry.get().as_bytes())?;
        let id = record.id.and_then(|id| serde_json::from_str::<String>(id.get()).ok()).unwrap_or_default();
        if !(1..=ID_CHARACTERS_MAX).contains(&id.chars().count()) || !seen.insert(id.clone()) {
            let text = format!(
                "Each entry needs an id of its own: a string of 1 to {ID_CHARACTERS_MAX} characters."
            );
            return Err(ApiError::new(BAD_BATCH, text));
        }
        ids.push(id);
        records.push(Record { id: None, ..record }.convert(topic, body));
    }
    Ok((ids, records))
}

/// The sizes of a key and a value.
pub type Sizes = [Option<Size>; 2];
pub type Converted = Result<(ProducerRecord, Sizes), ApiError>;

impl Record<'_> {
    /// `source` holds the bytes from which the record was parsed.
    pub fn convert(self, topic: &Arc<str>, source: &Bytes) -> Converted {
        if self.id.is_some() {
            return Err(ApiError::new(BAD_REQUEST, "Only the entries of records:batch have an id."));
        }
        let part =
            |data: Option<Data<'_>>, is_key| data.map_or(Ok(None), |data| data.into_part(is_key, source));
        let parts = [part(self.key, true)?, part(self.value, false)?];
        let [(key, key_size), (value, value_size)] = parts.map(|part| part.map(measure).unzip());
        let header = |header: RecordHeader| {
            let value = header.value.as_deref().map(from_base64).transpose();
            let value =
                value.map_err(|_| ApiError::new(BAD_REQUEST, "The value of a header must be in base64."))?;
            Ok(Header { key: header.name, value })
        };
        let record = ProducerRecord {
            topic: Arc::clone(topic),
            partition: self.partition_id,
            timestamp: self.timestamp.as_deref().map(parse_time).transpose()?,
            key,
            value,
            headers: self
                .headers
                .into_iter()
                .flat_map(|few| few.0)
                .map(header)
                .collect::<Result<_, ApiError>>()?,
        };
        Ok((record, [key_size, value_size]))
    }
}

fn measure(part: Part) -> (Bytes, Size) {
    let (format, pending, untyped, bytes) = match part {
        Part::Final(format, bytes) => (format, None, None, bytes),
        Part::Pending(wanted, json) => (Format::Json, Some(wanted), None, json),
        Part::Untyped(untyped) => (Format::Binary, None, Some(untyped), Bytes::new()),
    };
    let size = Size { r#type: format, size: bytes.len(), schema: None, pending, untyped };
    (bytes, size)
}

/// Gives a key or a value the bytes of its meaning, or fails its record.
fn interpret(converted: &mut Converted, is_key: bool, data: Untyped, meaning: Result<Meaning, ApiError>) {
    let Ok((record, sizes)) = converted else { return };
    let part = meaning.and_then(|meaning| match meaning {
        Meaning::Base64 => Ok(Part::Final(Format::Binary, data.decoded.ok_or_else(not_base64)?)),
        Meaning::LatestSchema => {
            Ok(Part::Pending(Arc::new(Wanted { is_key, ..Wanted::default() }), data.json))
        }
    });
    match part.map(measure) {
        Ok((bytes, size)) => {
            sizes[usize::from(!is_key)] = Some(size);
            *(if is_key { &mut record.key } else { &mut record.value }) = Some(bytes);
        }
        Err(error) => *converted = Err(error),
    }
}

/// The topic of a request, and the producer of its login.
pub struct Destination {
    pub topic: Arc<str>,
    producer: Arc<LoginProducer>,
    access: Access,
}

/// Records that are on their way, and between them those that were refused.
pub struct Sent {
    records: Vec<Result<Sizes, ApiError>>,
    deliveries: Deliveries,
}

impl Destination {
    async fn of(access: &Access, names: &Names) -> Result<Destination, ApiError> {
        let (topic, producer) = (names.text("topic_name").into(), LoginProducer::of(access).await?);
        Ok(Destination { topic, producer, access: access.clone() })
    }

    /// Decides for each key and value without a type whether it is base64, or JSON for a schema.
    async fn resolve_untyped(&self, converted: &mut [Converted]) {
        let mut places = Vec::new();
        let mut questions = Vec::new();
        for (index, one) in converted.iter_mut().enumerate() {
            for (side, header) in [KEY_HEADER, VALUE_HEADER].into_iter().enumerate() {
                let Ok((record, sizes)) = one else { break };
                let Some(data) = sizes[side].as_mut().and_then(|size| size.untyped.take()) else { continue };
                let is_key = side == 0;
                // A serializer writes the schema id into a header, or else before the payload.
                let header = record.headers.iter().rfind(|each| each.key == header);
                let framed = data
                    .decoded
                    .as_ref()
                    .map(|bytes| header.and_then(|it| it.value.as_ref()).unwrap_or(bytes));
                let id = framed.and_then(|bytes| Some(SchemaId::read(bytes).ok()?.0));
                questions.push(Question { is_key, id });
                places.push((index, is_key, data));
            }
        }
        let meanings = untyped::meanings(&self.access, &self.topic, &questions).await;
        for ((index, is_key, data), meaning) in places.into_iter().zip(meanings) {
            interpret(&mut converted[index], is_key, *data, meaning);
        }
    }

    /// Encodes the keys and values that have a schema. A record fails if one of its parts does.
    async fn encode(&self, converted: &mut [Converted]) {
        let (mut places, mut parts) = (Vec::new(), Vec::new());
        for (index, one) in converted.iter_mut().enumerate() {
            let Ok((record, sizes)) = one else { continue };
            for (side, (size, json)) in sizes.iter_mut().zip([&record.key, &record.value]).enumerate() {
                if let Some(wanted) = size.as_mut().and_then(|size| size.pending.take()) {
                    places.push((index, side));
                    parts.push((wanted, json.clone().unwrap_or_default()));
                }
            }
        }
        if parts.is_empty() {
            return;
        }
        let outcomes = with_schema::encode(&self.access, &self.topic, parts).await;
        let outcomes = outcomes.unwrap_or_else(|error| places.iter().map(|_| Err(error.clone())).collect());
        for ((index, side), outcome) in places.into_iter().zip(outcomes) {
            match (&mut converted[index], outcome) {
                (Ok((record, sizes)), Ok(encoded)) => {
                    let (size, schema) = (encoded.bytes.len(), Some(Box::new(encoded.used)));
                    sizes[side] =
                        Some(Size { r#type: encoded.format, size, schema, pending: None, untyped: None });
                    *(if side == 0 { &mut record.key } else { &mut record.value }) = Some(encoded.bytes);
                }
                (one @ Ok(_), Err(error)) => *one = Err(in_v3(error)),
                (Err(_), _) => {}
            }
        }
    }

    pub async fn send(&self, mut converted: Vec<Converted>) -> Sent {
        self.resolve_untyped(&mut converted).await;
        self.encode(&mut converted).await;
        let highest = converted.iter().flatten().filter_map(|(record, _)| record.partition).max();
        // A request without a valid record must not create the topic.
        let checked = match converted.iter().any(Result::is_ok) {
            true => self.producer.check(&self.topic, highest.as_slice()).await,
            false => Ok(()),
        };
        let missing_topic = checked.err().filter(|error| error.code != NO_PARTITION);
        let mut accepted = Vec::with_capacity(converted.len());
        let admit = |converted: Converted| {
            let (record, sizes) = converted?;
            if let Some(error) = &missing_topic {
                return Err(in_v3(error.clone()));
            }
            if let Some(partition) = record.partition {
                self.producer.check_cached(&self.topic, &[partition]).map_err(in_v3)?;
            }
            accepted.push(record);
            Ok(sizes)
        };
        let records = converted.into_iter().map(admit).collect();
        Sent { records, deliveries: self.producer.send(accepted).await }
    }
}

impl Sent {
    /// The answer to each record, in order.
    pub async fn answers(self) -> impl Iterator<Item = Result<(RecordMetadata, Sizes), ApiError>> {
        let mut outcomes = self.deliveries.wait().await;
        self.records.into_iter().filter_map(move |record| match record {
            Ok(sizes) => {
                Some(outcomes.next()?.map(|place| (place, sizes)).map_err(|error| in_v3(error.into())))
            }
            Err(error) => Some(Err(error)),
        })
    }
}

/// Milliseconds since 1970.
pub fn parse_time(text: &str) -> Result<i64, ApiError> {
    let nanoseconds = OffsetDateTime::parse(text, &Rfc3339).ok().map(OffsetDateTime::unix_timestamp_nanos);
    let milliseconds =
        nanoseconds.filter(|since| *since >= 0).and_then(|since| i64::try_from(since / 1_000_000).ok());
    milliseconds.ok_or_else(|| {
        ApiError::new(BAD_REQUEST, "A time must look like 2026-01-31T12:00:00Z, and not be before 1970.")
    })
}

/// None for a record without a timestamp, or with one after the year 9999.
pub fn format_time(milliseconds: i64) -> Option<String> {
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(milliseconds) * 1_000_000).ok()?;
    time.format(&Rfc3339).ok().filter(|_| milliseconds >= 0)
}
