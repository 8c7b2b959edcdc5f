//! The mirrors of other clusters, with the lag of their topics.

use client::Admin;
use cluster_view::grouped;
use gateway::{Access, ApiError, Params};
use mirror::{Destination, Error, MirrorStatus, ReportLine};
use serde::Serialize;
use utoipa::ToSchema;

use crate::list::{Answer, List, ListQuery};

#[derive(Serialize, ToSchema)]
pub struct MirrorRow {
    mirror: String,
    source: String,
    /// The first of them.
    problem: Option<String>,
    problem_count: i64,
    /// Why a promotion or a failover has not finished.
    waiting: Option<String>,
}
crate::columns!(MirrorRow: mirror, source, problem, problem_count, waiting);

#[derive(Serialize, ToSchema)]
pub struct MirroredTopicRow {
    topic: String,
    mirror: String,
    /// `mirroring`, `failing`, `paused`, `promoting`, `stopping` or `stopped`.
    state: String,
    partitions: i32,
    /// Null if the topic is not copied now, or a leader does not report.
    lag_records: Option<i64>,
    lag_seconds: Option<f64>,
    /// The offsets that the source deleted before they were copied.
    skipped_records: Option<i64>,
    problem: Option<String>,
    /// One sentence for each partition that cannot be promoted before the copy is repaired.
    defects: Vec<String>,
}
crate::columns!(MirroredTopicRow: topic, mirror, state, partitions, lag_records, lag_seconds, skipped_records, problem);

/// Lists the mirrors. Apache Kafka has none.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/mirrors", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<MirrorRow>)))]
pub async fn mirror_rows(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<MirrorRow>, ApiError> {
    let row = |MirrorStatus { mirror, source, problem, problem_count, waiting, .. }| MirrorRow {
        mirror,
        source,
        problem,
        problem_count: problem_count as i64,
        waiting,
    };
    query.answer("mirrors", status(&access).await?.0.into_iter().map(row).collect())
}

/// Lists the topics of all mirrors.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/mirrors/topics", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<MirroredTopicRow>)))]
pub async fn mirrored_topic_rows(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<MirroredTopicRow>, ApiError> {
    let (mirrors, reports) = status(&access).await?;
    let mut defects = grouped(reports.into_iter().filter_map(|line| line.topic.zip(line.defect)));
    let mut rows = Vec::new();
    for MirrorStatus { mirror, topics, .. } in mirrors {
        rows.extend(topics.into_iter().map(|topic| MirroredTopicRow {
            defects: defects.remove(&topic.topic).unwrap_or_default(),
            topic: topic.topic,
            mirror: mirror.clone(),
            state: topic.state.to_owned(),
            partitions: topic.partitions,
            lag_records: topic.lag_records,
            lag_seconds: topic.lag_seconds,
            skipped_records: topic.skipped_records,
            problem: topic.problem,
        }));
    }
    query.answer("mirrored-topics", rows)
}

async fn status(access: &Access) -> Result<(Vec<MirrorStatus>, Vec<ReportLine>), client::Error> {
    let destination = Destination { admin: Admin::new(access.cluster.clone()) };
    let read = async {
        let mirrors = destination.mirrors().await?;
        let reports = if mirrors.settings.is_empty() { Vec::new() } else { destination.reports().await? };
        Ok((mirrors.status(&reports), reports))
    };
    match read.await {
        Ok(all) => Ok(all),
        Err(Error::Refused(_)) => Ok((Vec::new(), Vec::new())),
        Err(Error::Destination(error) | Error::Source(error)) => Err(error),
    }
}
