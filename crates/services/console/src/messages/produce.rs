//! Sends messages with the caller's login, and waits until all replicas in sync have them.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use client::{AclOperation, Cluster, Error, ErrorCode, Producer, ProducerConfig, ProducerRecord, boxed};
use cluster_view::{allows, topics};
use gateway::{Access, ApiError, Body};
use record_files::{Numbered, Progress, Target, Tombstones, Warnings};
use record_view::Decoder;
use serde::Serialize;
use utoipa::ToSchema;

use super::draft::Draft;
use super::draft_schemas;
use super::message::{Extent, Message, decoder};
use super::scan::WHOLE_RECORD_BYTES_MAX;
use super::source::{check_partition, describe, refusal};
use super::workers::on_worker;
use crate::cluster::watch;

/// A user waits for the answer, so the producer gives up sooner than usual.
const TIMEOUT: Duration = Duration::from_secs(30);
/// For the search for the keys of tombstones.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
const PREVIEW_MESSAGES: usize = 5;

/// The messages that the cluster has acknowledged.
#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = MessagesSent)]
pub struct Sent {
    count: usize,
    /// The place of the last message.
    partition: i32,
    offset: i64,
    /// The schema with which the values are encoded, such as `version 2 of orders-value`.
    #[serde(skip_serializing_if = "Option::is_none")]
    schema: Option<String>,
    /// What `barnabas produce` would warn of.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

/// What a draft would send.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MessagesPreview)]
pub struct Preview {
    count: usize,
    /// The first messages, as a list would show them.
    messages: Vec<Message>,
    schema: Option<String>,
    warnings: Vec<String>,
}

/// The checked and encoded records of a draft.
struct Prepared {
    cluster: Cluster,
    records: Vec<Numbered>,
    tombstones: Tombstones,
    schema: Option<String>,
    /// The decoder of an edited message.
    decoder: Option<Decoder>,
}

/// Sends one message, one for each line of a text, or those of a file.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/topics/{topic}/messages", request_body = Draft,
    responses((status = 200, body = Sent)))]
pub async fn produce_messages(
    access: Access,
    Path(path): Path<(String, String)>,
    Body(draft): Body<Draft>,
) -> Result<Json<Sent>, ApiError> {
    let (_, topic) = path;
    let (report, reported) = mpsc::channel();
    let warnings = Warnings::new(move |text| _ = report.send(text));
    let progress = Progress::new(draft.file.as_ref().map_or(0, |file| file.options.skip), warnings.clone());
    let sending = async {
        let Prepared { cluster, records, tombstones, schema, .. } =
            boxed(prepare(&access, &topic, draft, warnings)).await?;
        Ok(Sent { schema, ..deliver(cluster, &topic, records, &tombstones, progress).await? })
    };
    let (sent, warnings) = with_warnings(sending.await, &reported)?;
    Ok(Json(Sent { warnings, ..sent }))
}

/// Checks and encodes a draft as for sending, and sends nothing.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/topics/{topic}/drafts/preview", request_body = Draft,
    responses((status = 200, body = Preview)))]
pub async fn preview_messages(
    access: Access,
    Path(path): Path<(String, String)>,
    Body(draft): Body<Draft>,
) -> Result<Json<Preview>, ApiError> {
    let (_, topic) = path;
    let (report, reported) = mpsc::channel();
    let warnings = Warnings::new(move |text| _ = report.send(text));
    boxed(check_may_send(&access, &topic)).await?;
    let outcome = boxed(prepare(&access, &topic, draft, warnings)).await;
    let (Prepared { records, schema, decoder: of_original, .. }, warnings) =
        with_warnings(outcome, &reported)?;
    let count = records.len();
    let extent = if of_original.is_some() { Extent::WHOLE } else { Extent::LIST };
    let decoder = of_original.unwrap_or_else(|| decoder(&access, &topic, Default::default(), true));
    let messages = on_worker(move |_| {
        records
            .iter()
            .take(PREVIEW_MESSAGES)
            .map(|(_, record)| Message::unsent(record, &decoder, extent))
            .collect()
    });
    Ok(Json(Preview { count, messages: messages.await?, schema, warnings }))
}

/// Refuses what the brokers refuse of any message. A real send leaves that to them, because this view may be a little old.
async fn check_may_send(access: &Access, name: &str) -> Result<(), ApiError> {
    let Ok(look) = watch::look(access, false).await else { return Ok(()) };
    let Some(topic) = topics::find(&look.snapshot.layout.topics, name) else { return Ok(()) };
    if !allows(topic.operations, AclOperation::Write) {
        return Err(refusal(Error::Broker(ErrorCode::TopicAuthorizationFailed, None), name, "Write"));
    }
    match look.snapshot.control.copies.mirrors.get(&topic.id) {
        Some(mirror) => Err(ApiError::of_code(
            ErrorCode::PolicyViolation,
            format!(
                "The topic {name} is a copy of the mirror {mirror}, and accepts no messages until it is promoted."
            ),
        )),
        None => Ok(()),
    }
}

async fn prepare(
    access: &Access,
    topic: &str,
    mut draft: Draft,
    warnings: Warnings,
) -> Result<Prepared, ApiError> {
    let (cluster, partitions) = connect(access, topic, draft.partition).await?;
    let schemas = boxed(draft_schemas::find(access, topic.to_owned(), &draft)).await?;
    let target = Target::describe(&access.admin(), topic, partitions).await;
    let original = match draft.original.take() {
        Some(original) => Some(boxed(original.load(access, topic)).await?),
        None => None,
    };
    let name = topic.to_owned();
    let shared = warnings.clone();
    let encoded = on_worker(move |caller| {
        if let Some(original) = &original {
            draft.apply_edits(original, &shared)?;
        }
        let (records, schema) = draft.records(&name, target, schemas, shared, caller)?;
        Ok::<_, ApiError>((records, schema, original.map(|original| original.decoder)))
    });
    let (records, schema, decoder) = encoded.await??;
    let tombstones = locate(access, topic, partitions, &records, &warnings).await?;
    Ok(Prepared { cluster, records, tombstones, schema, decoder })
}

/// Finds the partitions that have the keys of the tombstones among these records.
async fn locate(
    access: &Access,
    topic: &str,
    partitions: usize,
    records: &[Numbered],
    warnings: &Warnings,
) -> Result<Tombstones, ApiError> {
    let mut tombstones = Tombstones::default();
    for record in records {
        tombstones.note(record);
    }
    let count = partitions.max(1) as i32;
    let admin = access.admin();
    let located =
        tokio::time::timeout(SEARCH_TIMEOUT, tombstones.locate(&admin, topic, count, warnings)).await;
    let too_long =
        |_| Err(tombstones.refusal("it takes too long here, but barnabas produce has no limit", count));
    located
        .unwrap_or_else(too_long)
        .map_err(|cause| ApiError::new(422, format!("Nothing was sent: {cause}.")))?;
    Ok(tombstones)
}

fn with_warnings<T>(
    outcome: Result<T, ApiError>,
    reported: &mpsc::Receiver<String>,
) -> Result<(T, Vec<String>), ApiError> {
    let warnings: Vec<String> = reported.try_iter().collect();
    match outcome {
        Ok(value) => Ok((value, warnings)),
        // A warning often names the cause of the error.
        Err(mut error) => {
            error.message.extend(warnings.iter().flat_map(|warning| [" ", warning.as_str()]));
            Err(error)
        }
    }
}

/// Sends records as they are.
pub async fn send(
    access: &Access,
    topic: &str,
    partition: Option<i32>,
    records: Vec<ProducerRecord>,
) -> Result<Sent, ApiError> {
    let (cluster, partitions) = connect(access, topic, partition).await?;
    let records =
        records.into_iter().map(|record| ProducerRecord { topic: topic.into(), partition, ..record });
    let records: Vec<Numbered> = (1..).zip(records).collect();
    let warnings = Warnings::new(drop);
    let tombstones = locate(access, topic, partitions, &records, &warnings).await?;
    deliver(cluster, topic, records, &tombstones, Progress::new(0, warnings)).await
}

/// Connections of the request's own, and the number of the topic's partitions.
async fn connect(access: &Access, topic: &str, partition: Option<i32>) -> Result<(Cluster, usize), ApiError> {
    let cluster = access.own_cluster().await?;
    let metadata = describe(&cluster, topic).await?;
    partition.map_or(Ok(()), |partition| check_partition(&metadata, partition))?;
    Ok((cluster, metadata.partitions.len()))
}

/// If some records fail, the error says which were written.
async fn deliver(
    cluster: Cluster,
    topic: &str,
    records: Vec<Numbered>,
    tombstones: &Tombstones,
    progress: Arc<Progress>,
) -> Result<Sent, ApiError> {
    let config = ProducerConfig {
        max_block: TIMEOUT,
        delivery_timeout: TIMEOUT,
        request_timeout: TIMEOUT / 2,
        // The topic's own limit decides.
        max_request_bytes: WHOLE_RECORD_BYTES_MAX,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(cluster, config);
    let total = records.len();
    for record in records {
        if !progress.send(&producer, record, tombstones).await {
            break;
        }
        tokio::task::coop::consume_budget().await;
    }
    _ = producer.try_close().await;
    let mut summary = progress.summary();
    let count = summary.written as usize;
    let Some((line, error)) = summary.failure.take() else {
        let (partition, offset) = summary.last_place.map_or((0, 0), |place| (place.partition, place.offset));
        return Ok(Sent { count, partition, offset, ..Sent::default() });
    };
    let mut error = explained(error, topic);
    if total > 1 {
        let how_far = summary.how_far().map(|text| text + " ").unwrap_or_default();
        error.message =
            format!("{count} of {total} messages were acknowledged. {how_far}Line {line} failed: {error}");
    }
    if let Some(doubt) = summary.doubt() {
        error.message = format!("{doubt} {error}");
    }
    Err(error)
}

fn explained(error: Error, topic: &str) -> ApiError {
    match error.code() {
        // A caller who may write to no topic gets no producer id.
        Some(ErrorCode::ClusterAuthorizationFailed) => {
            refusal(Error::Broker(ErrorCode::TopicAuthorizationFailed, None), topic, "Write")
        }
        Some(code @ ErrorCode::MessageTooLarge) => ApiError::of_code(
            code,
            format!("The message is larger than max.message.bytes of the topic {topic}."),
        ),
        _ => refusal(error, topic, "Write"),
    }
}
