//! Reads a topic as one long response, in server-sent events or in NDJSON. The server keeps nothing between responses:
//! every record carries the position from which a new request goes on.

mod events;
pub mod position;

use axum::Extension;
use axum::body::Body;
use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use client::messages::metadata_response::MetadataResponseTopic;
use client::{Cluster, EARLIEST, IsolationLevel, LATEST};
use futures_util::stream;
use gateway::{Access, ApiError, Params, Routes, routes};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::errors::{BAD_REQUEST, TOO_MANY};
use crate::request::Names;
use crate::typed_records::Formats;
use crate::v3::parse_time;
use crate::{Limits, lookup};
use events::{Events, Plan};
use position::Position;

/// Every record repeats the offsets of all partitions, and a request header must hold them.
const PARTITIONS_MAX: usize = 1000;
const EVENT_STREAM: &str = "text/event-stream";

pub fn routes() -> Routes {
    Routes::default().routes(routes!(read_records))
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Wanted {
    /// `latest` (the default), `earliest`, a time such as `2026-01-31T12:00:00Z`, or a position such as `0:17,1:4`. The
    /// header `Last-Event-ID` overrides it.
    from: Option<String>,
    /// Such as `0,2`. The default is all partitions, including those that are added later.
    partitions: Option<String>,
    /// Whether to wait for new records. The default is true.
    follow: Option<bool>,
    /// The response ends after this many records.
    limit: Option<u64>,
    /// A list of `avro`, `protobuf`, `jsonschema`, `json`, `string` and `binary`. Each key and value gets the first that
    /// fits. The default is all.
    format: Option<String>,
    /// `read_committed` (the default) or `read_uncommitted`.
    isolation_level: Option<String>,
}

/// Streams the records of a topic.
///
/// With `Accept: text/event-stream` the response has server-sent events, and otherwise one JSON object in each line.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic_name}/records", params(Wanted),
    responses((status = 200, content((String = "application/x-ndjson"), (String = "text/event-stream")))))]
async fn read_records(
    Extension(limits): Extension<Limits>,
    access: Access,
    names: Names,
    Params(wanted): Params<Wanted>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let full = || ApiError::new(TOO_MANY, "Too many streams are open. Close one, or ask another node.");
    let seat = access.seat::<Events>(limits.streams_max).ok_or_else(full)?;
    let cluster = access.own_cluster().await?;
    // A fetch would be refused too, but only after the status has been sent.
    let topic = lookup::readable_topic(&cluster, names.text("topic_name")).await?;
    let plan = plan(&access, &cluster, &topic, wanted, &headers).await?;
    let content_type = if plan.has_events { EVENT_STREAM } else { "application/x-ndjson" };
    let start = plan.position.to_string();
    let state = Some((Events::new(cluster, plan), Box::pin(access.revoked()), seat));
    let pieces = stream::unfold(state, |state| async {
        let (mut events, mut revoked, seat) = state?;
        tokio::select! {
            piece = events.next() => Some((Ok(piece?), Some((events, revoked, seat)))),
            error = &mut revoked => Some((Err(error), None)),
        }
    });
    // nginx would hold records back without the last header.
    let headers =
        [(CONTENT_TYPE.as_str(), content_type), ("barnabas-position", &start), ("x-accel-buffering", "no")];
    Ok((headers, Body::from_stream(pieces)).into_response())
}

async fn plan(
    access: &Access,
    cluster: &Cluster,
    topic: &MetadataResponseTopic,
    wanted: Wanted,
    headers: &HeaderMap,
) -> Result<Plan, ApiError> {
    let level = match wanted.isolation_level {
        Some(text) => text.to_lowercase(),
        None => crate::isolation::default_level(access).await,
    };
    let isolation = match level.as_str() {
        "read_uncommitted" => IsolationLevel::ReadUncommitted,
        "read_committed" => IsolationLevel::ReadCommitted,
        _ => {
            return Err(ApiError::new(
                BAD_REQUEST,
                "isolation_level must be read_uncommitted or read_committed.",
            ));
        }
    };
    let formats = Formats::named(access, wanted.format.as_deref())?;
    let partitions = partitions(topic, wanted.partitions.as_deref())?;
    let offsets = async |time| {
        let rows: Vec<_> = partitions.iter().map(|partition| (*partition, time)).collect();
        lookup::offsets(cluster, topic, &rows, isolation).await.map(Position)
    };
    let header = |name| headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    let from =
        header("last-event-id").filter(|id| !id.is_empty()).or(wanted.from).unwrap_or("latest".to_owned());
    let end = offsets(LATEST).await?;
    let position = match from.to_lowercase().as_str() {
        "latest" => end.clone(),
        "earliest" => offsets(EARLIEST).await?,
        text if text.contains('t') && text.contains('-') => offsets(parse_time(&from)?).await?.or(&end),
        _ => from.parse::<Position>()?.within(&offsets(EARLIEST).await?, topic.partitions.len())?,
    };
    Ok(Plan {
        topic: lookup::name(topic).into(),
        topic_id: topic.topic_id,
        position,
        end: (wanted.follow == Some(false)).then_some(end),
        takes_new_partitions: wanted.partitions.is_none(),
        records_left: wanted.limit.unwrap_or(u64::MAX),
        isolation,
        formats,
        has_events: header(ACCEPT.as_str()).is_some_and(|accepted| accepted.contains(EVENT_STREAM)),
    })
}

fn partitions(topic: &MetadataResponseTopic, list: Option<&str>) -> Result<Vec<i32>, ApiError> {
    let partitions: Vec<i32> = match list {
        None => topic.partitions.iter().map(|partition| partition.partition_index).collect(),
        Some(list) => {
            let numbers = list
                .split(',')
                .map(|text| text.trim().parse())
                .collect::<Result<std::collections::BTreeSet<_>, _>>();
            numbers
                .map_err(|_| ApiError::new(BAD_REQUEST, "partitions must look like 0,2."))?
                .into_iter()
                .collect()
        }
    };
    if partitions.len() > PARTITIONS_MAX {
        let text =
            format!("A stream reads {PARTITIONS_MAX} partitions at most. Choose some with partitions=0,1.");
        return Err(ApiError::new(BAD_REQUEST, text));
    }
    Ok(partitions)
}
