//! The API of the charts. The samples are taken with the console's own login, so each request first asks the cluster
//! whether its caller may describe the subject.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use client::AclOperation;
use gateway::{Access, ApiError, Gateway, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::frame::Series;
use super::store::{DAY, HOUR, WEEK};
use crate::rights::{check_group, check_topic};
use crate::watch::{Watched, now_ms};

pub fn routes() -> Routes {
    Routes::new().routes(routes!(history))
}

#[derive(Deserialize, IntoParams)]
struct HistoryQuery {
    /// `1h` (the default), `24h` or `7d`.
    range: Option<String>,
    /// The course of this topic instead of the cluster's.
    topic: Option<String>,
    /// The course of this group instead of the cluster's.
    group: Option<String>,
    /// The course of this broker instead of the cluster's.
    broker: Option<i32>,
}

#[derive(Default, Serialize, ToSchema)]
struct Course {
    /// Whether this console takes samples of the cluster.
    is_kept: bool,
    step_ms: i64,
    /// The times of the samples, in milliseconds since 1970. A time without a sample is missing.
    times: Vec<i64>,
    /// For each name, one value for each time: `records_per_second`, `bytes`, `lag`, `brokers`,
    /// `under_replicated_partitions`, `offline_partitions`. A broker has `records_per_second`, `bytes` and
    /// `disk_used`, and a Barnabas broker also `processors` and `memory_bytes`.
    series: BTreeMap<&'static str, Vec<Option<f32>>>,
}

/// The course of the cluster, a topic or a group.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/history", tag = "history",
    params(("cluster_id" = String, Path), HistoryQuery), responses((status = 200, body = Course)))]
async fn history(
    State(gateway): State<Arc<Gateway>>,
    access: Access,
    Params(query): Params<HistoryQuery>,
) -> Result<Json<Course>, ApiError> {
    let ring = match query.range.as_deref() {
        None | Some("1h") => HOUR,
        Some("24h") => DAY,
        Some("7d") => WEEK,
        Some(_) => return Err(ApiError::bad_request("range must be 1h, 24h or 7d.")),
    };
    let watched = gateway.shared::<Watched>();
    let columns = columns(&access, &query).await?;
    let Some(history) = watched.histories.get().and_then(|all| all.get(&access.target().name)).cloned()
    else {
        return Ok(Json(Course { step_ms: ring.step_ms, ..Course::default() }));
    };
    let read = move || {
        let mut series: BTreeMap<_, _> = columns.iter().map(|(name, ..)| (*name, Vec::new())).collect();
        let times = history.read(ring, now_ms(), |frame| {
            for (name, key, index) in &columns {
                let values = frame.get(*key);
                // A series that a frame lacks reads as 0, but a process without memory has only not reported.
                let is_unreported = matches!(*name, "processors" | "memory_bytes") && values[1] == 0.0;
                let value = Some(values[*index]).filter(|value| value.is_finite() && !is_unreported);
                series.entry(name).or_default().push(value);
            }
            frame.time_ms
        });
        // Apache Kafka reports neither, and gets no empty charts for them.
        if series.get("memory_bytes").is_some_and(|values| values.iter().all(Option::is_none)) {
            series.retain(|name, _| !matches!(*name, "processors" | "memory_bytes"));
        }
        times.map(|times| Course { is_kept: true, step_ms: ring.step_ms, times, series })
    };
    let course = tokio::task::spawn_blocking(read).await.unwrap_or_else(|error| Err(error.into()));
    course.map(Json).map_err(|error| ApiError::new(500, format!("The history cannot be read: {error}")))
}

/// The name of each value to show, with the key of its series and its place in the pair.
async fn columns(access: &Access, query: &HistoryQuery) -> Result<Vec<(&'static str, u64, usize)>, ApiError> {
    let traffic =
        |series: Series<'_>| vec![("records_per_second", series.key(), 0), ("bytes", series.key(), 1)];
    match (&query.topic, &query.group) {
        (Some(_), _) | (_, Some(_)) if query.broker.is_some() => {
            Err(ApiError::bad_request("Name a broker without a topic or a group."))
        }
        (Some(_), Some(_)) => Err(ApiError::bad_request("Name a topic or a group, not both.")),
        (Some(topic), None) => {
            check_topic(access, topic).await?;
            Ok(traffic(Series::Topic(topic)))
        }
        (None, Some(group)) => {
            check_group(access, group).await?;
            Ok(vec![("lag", Series::Group(group).key(), 1)])
        }
        (None, None) if !access.may(AclOperation::Describe).await? => {
            Err(crate::rights::lacks_on_cluster("Describe"))
        }
        (None, None) => {
            if let Some(broker) = query.broker {
                let mut columns = traffic(Series::BrokerTraffic(broker));
                columns.push(("disk_used", Series::BrokerDisk(broker).key(), 1));
                let process = Series::BrokerProcess(broker).key();
                columns.extend([("processors", process, 0), ("memory_bytes", process, 1)]);
                return Ok(columns);
            }
            let (consumers, health) = (Series::Consumers.key(), Series::Health.key());
            let mut columns = traffic(Series::Traffic);
            columns.extend([("brokers", consumers, 0), ("lag", consumers, 1)]);
            columns.extend([("under_replicated_partitions", health, 0), ("offline_partitions", health, 1)]);
            Ok(columns)
        }
    }
}
