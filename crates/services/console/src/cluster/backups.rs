//! The cluster's backups, as its brokers report them in a read-only config. The console never reads the bucket, so it
//! needs neither its credentials nor the encryption key.

use axum::Json;
use client::{Cluster, Error, ErrorCode};
use cluster_view::brokers::Brokers;
use cluster_view::{ask, configs, now_ms};
use futures_util::future::join_all;
use gateway::{Access, ApiError};
use health::ServiceFailure;
use protocol::extensions::status::BACKUPS;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What a broker knows of the backups. It has no secret.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BackupReport {
    pub url: String,
    pub encrypted: bool,
    pub interval_ms: i64,
    pub retention_ms: i64,
    /// The time of the newest complete backup.
    pub complete_ms: Option<i64>,
    /// The newest first. Empty also until the broker has read the bucket.
    pub recent: Vec<BackupRow>,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BackupRow {
    pub number: u64,
    pub time_ms: i64,
    pub topics: usize,
    /// What a restore reads, most of which is shared with earlier backups.
    pub bytes: u64,
    /// 0 in a complete backup.
    pub partitions_behind: usize,
    /// Whether the backup has each transaction entirely or not at all.
    pub consistent: bool,
}

#[derive(Serialize, ToSchema)]
pub struct BackupFailure {
    broker: i32,
    reason: String,
}

#[derive(Default, Serialize, ToSchema)]
pub struct Backups {
    /// That of the broker that knows the newest backup. Null if no broker reports backups.
    report: Option<BackupReport>,
    /// Of the newest complete backup.
    age_ms: Option<i64>,
    failures: Vec<BackupFailure>,
    /// The brokers that respond, but report no backups to the URL of `report`.
    brokers_without_backups: Vec<i32>,
    unreachable_brokers: Vec<i32>,
}

/// The state of the backups, and the recent ones. Apache Kafka has none.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/backups", tag = "console",
    params(("cluster_id" = String, Path)), responses((status = 200, body = Backups)))]
pub async fn backups(access: Access) -> Result<Json<Backups>, ApiError> {
    let brokers = Brokers::read(&access.cluster).await?;
    if !brokers.may_describe {
        return Err(crate::rights::lacks_on_cluster("Describe"));
    }
    let online = brokers.online();
    let outcomes = join_all(online.iter().map(|broker| of_broker(&access.cluster, *broker))).await;
    let reports = outcomes.iter().flatten().flatten().map(|(report, _)| report);
    let report = reports.max_by_key(|report| report.recent.first().map(|newest| newest.time_ms)).cloned();
    let complete_ms = report.as_ref().and_then(|report| report.complete_ms);
    let age_ms = complete_ms.map(|time_ms| now_ms().saturating_sub(time_ms).max(0));
    let mut all = Backups { report, age_ms, ..Backups::default() };
    for (broker, outcome) in online.into_iter().zip(outcomes) {
        match outcome {
            Ok(Some((own, failures))) => {
                all.failures.extend(failures);
                if all.report.as_ref().is_some_and(|report| report.url != own.url) {
                    all.brokers_without_backups.push(broker);
                }
            }
            Ok(None) => all.brokers_without_backups.push(broker),
            Err(_) => all.unreachable_brokers.push(broker),
        }
    }
    Ok(Json(all))
}

async fn of_broker(
    cluster: &Cluster,
    broker: i32,
) -> Result<Option<(BackupReport, Vec<BackupFailure>)>, Error> {
    let found = match configs::of_broker(cluster, broker, Some(BACKUPS)).await {
        // A broker that does not know the key demands DescribeConfigs for it.
        Err(Error::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => return Ok(None),
        outcome => outcome?,
    };
    let Some(text) = configs::value(&found, BACKUPS) else { return Ok(None) };
    let report =
        serde_json::from_str(text).map_err(|error| Error::Malformed(format!("{BACKUPS}: {error}")))?;
    let mut failures =
        ServiceFailure::in_response(broker, &ask(cluster, broker, &health::failures_request()).await?);
    // The first is the process of the service, and the second its work.
    failures.retain(|failure| ["backup", "backups"].contains(&failure.service.as_str()));
    let failures = failures.into_iter().map(|failure| BackupFailure { broker, reason: failure.reason });
    Ok(Some((report, failures.collect())))
}
