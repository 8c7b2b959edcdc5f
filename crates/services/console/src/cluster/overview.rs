//! The overview: health, traffic, lag and disks of the whole cluster.

use std::cmp::Reverse;

use axum::Json;
use cluster_view::sum;
use cluster_view::topics::Topic;
use gateway::{Access, ApiError, Params};
use health::{EXAMPLES_MAX, Severity};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::findings::{Finding, findings, is_healthy};
use super::groups::GroupRow;
use super::queues::{LetterCount, letter_counts};
use super::topics::TopicRow;
use super::watch::{self, Look};
use crate::connect::recent_statuses;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct OverviewQuery {
    /// Reads the cluster again before the response.
    #[serde(default)]
    fresh: bool,
    /// False leaves out the topics of services, like the internal ones.
    services: Option<bool>,
}

/// The cluster at a glance. Topics, partitions, records and rates leave out internal topics. A sum is null unless all
/// its parts are known.
#[derive(Serialize, ToSchema)]
pub struct Overview {
    /// By the definition of `barnabas cluster status`, as far as the user may see the cluster.
    healthy: bool,
    /// `healthy`, `warning` or `critical`: the worst finding, which may also be about consumers, transactions or connectors.
    /// A broker that is down for maintenance is no fault here, although `healthy` is false.
    health: &'static str,
    findings: Vec<Finding>,
    loading: bool,
    updated_at: i64,
    /// Those that are in the cluster and respond.
    brokers_online: usize,
    brokers_total: usize,
    controller: Option<i32>,
    topics: usize,
    partitions: usize,
    offline_partitions: usize,
    under_replicated_partitions: usize,
    groups: Option<usize>,
    records: Option<i64>,
    records_per_second: Option<f64>,
    bytes_per_second: Option<f64>,
    lag: Option<i64>,
    /// Those of all share groups. Null if no group has a dead letter topic that the caller may read.
    dead_letters: Option<LetterCount>,
    size: Option<i64>,
    disk_total: Option<i64>,
    disk_usable: Option<i64>,
    busiest_topics: Vec<TopicRow>,
    largest_topics: Vec<TopicRow>,
    lagging_groups: Vec<GroupRow>,
}

/// The health of the cluster, with its traffic, lag and disks.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/overview", tag = "console",
    params(("cluster_id" = String, Path), OverviewQuery), responses((status = 200, body = Overview)))]
pub async fn overview(
    access: Access,
    Params(query): Params<OverviewQuery>,
) -> Result<Json<Overview>, ApiError> {
    let (look, connect) = tokio::join!(watch::look(&access, query.fresh), recent_statuses(&access));
    let Look { snapshot, is_loading } = look?;
    let letters = letter_counts(&access, &snapshot).await;
    let layout = &snapshot.layout;
    let topics = layout.topics.iter().filter(|topic| !topic.is_internal);
    let mut topics = Vec::from_iter(topics.map(|topic| TopicRow::new(topic, &snapshot)));
    topics.retain(|topic| !topic.service || query.services != Some(false));
    let mut groups = Vec::from_iter(layout.groups.iter().map(|group| GroupRow::new(group, &snapshot)));
    groups.sort_by_key(|group| Reverse(group.lag));
    let findings = findings(&snapshot, &groups, Option::as_ref(&connect));
    let sizes = snapshot.sizes.as_ref().filter(|sizes| sizes.unread.is_empty());
    let log_dirs = || sizes.into_iter().flat_map(|sizes| sizes.disks.of_brokers.values().flatten());
    // A partition without a leader takes no records, but one whose leader does not respond may.
    let rates = topics.iter().filter_map(|topic| topic.records_per_second);
    let rate = if layout.unreachable.is_empty() { rates.reduce(|a, b| a + b) } else { None };
    let has_all_groups = layout.group_omission.is_none();
    Ok(Json(Overview {
        healthy: is_healthy(&snapshot),
        health: match findings.first().map(Finding::severity) {
            Some(Severity::Critical) => "critical",
            Some(Severity::Warning) => "warning",
            Some(Severity::Info) | None => "healthy",
        },
        findings,
        loading: is_loading || connect.is_none(),
        updated_at: layout.read_at,
        brokers_online: layout.responding_brokers().len(),
        brokers_total: layout.loads.len(),
        controller: snapshot.controller(),
        topics: topics.len(),
        partitions: topics.iter().map(|topic| topic.partitions).sum(),
        offline_partitions: layout.count(Topic::offline_partitions),
        under_replicated_partitions: layout
            .count(|topic| topic.under_replicated_partitions(&snapshot.control.moves)),
        groups: has_all_groups.then_some(groups.len()),
        records: snapshot.traffic.as_ref().and_then(|_| topics.iter().map(|topic| topic.records).sum()),
        records_per_second: rate
            .map(|rate| (rate * 100.0).round() / 100.0)
            .or(topics.is_empty().then_some(0.0)),
        bytes_per_second: snapshot.sizes.as_ref().and_then(|sizes| sizes.bytes_per_second),
        lag: snapshot.complete_lags().and_then(|lags| cluster_view::lag::of_all(lags.groups.values())),
        dead_letters: letters
            .values()
            .copied()
            .reduce(LetterCount::plus)
            .map(|count| if has_all_groups { count } else { count.plus(LetterCount::UNKNOWN) }),
        size: sum(log_dirs().map(|one| Some(one.size))),
        disk_total: sum(log_dirs().map(|one| one.disk_total)),
        disk_usable: sum(log_dirs().map(|one| one.disk_usable)),
        busiest_topics: top(&topics, |topic| topic.records_per_second.map(|rate| (rate * 100.0) as i64)),
        largest_topics: top(&topics, |topic| topic.size),
        lagging_groups: top(&groups, |group| group.lag),
    }))
}

/// The rows with the largest figures above 0.
fn top<R: Clone>(rows: &[R], figure: fn(&R) -> Option<i64>) -> Vec<R> {
    let mut rows = Vec::from_iter(rows.iter().filter(|row| figure(row) > Some(0)));
    rows.sort_by_key(|row| Reverse(figure(row)));
    rows.into_iter().take(EXAMPLES_MAX).cloned().collect()
}
