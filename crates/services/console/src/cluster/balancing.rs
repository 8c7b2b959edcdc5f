//! The balancer: its status, the dry run, start and cancellation of its jobs, its mode, and pinned topics. The controller
//! does the jobs, so they outlive the console. The rules are in crate `cluster-jobs`, which the command line uses too.

mod status;

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use balancer::state::Mode;
use client::{Admin, ConfigChange, ConfigResource};
use cluster_jobs::{Error, Job, Preview, Snapshot, StopSafety};
use gateway::{Access, ApiError, Body, Routes, routes};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use utoipa::{IntoParams, ToSchema};

use super::reassignment::planning;
use super::watch;

/// A response lists at most this many moves.
const MOVES_MAX: usize = 1000;

/// The dry run of a job. `moves` has only the first 1,000.
#[derive(Serialize, ToSchema)]
struct JobPlan {
    #[serde(flatten)]
    preview: Preview,
    /// The number of moves for each reason.
    reasons: BTreeMap<&'static str, usize>,
    /// Only for maintenance: whether the broker could stop now.
    stop_safety: Option<StopSafety>,
}

#[derive(Serialize, ToSchema)]
struct CancelledJob {
    /// False if there was no such job.
    cancelled: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ModeRequest {
    /// `off`, `scaling` or `continuous`.
    mode: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct PinnedPath {
    topic_name: String,
}

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(status::balancer_status))
        .routes(routes!(plan_job))
        .routes(routes!(start_job))
        .routes(routes!(cancel_job))
        .routes(routes!(change_balancer_mode))
        .routes(routes!(unpin_topic))
}

impl JobPlan {
    fn new(snapshot: &Snapshot, job: &Job, mut preview: Preview) -> JobPlan {
        let mut reasons = BTreeMap::new();
        for one in &preview.moves {
            *reasons.entry(one.reason).or_default() += 1;
        }
        preview.moves.truncate(MOVES_MAX);
        let stop_safety = match job {
            Job::Maintenance { broker, .. } => Some(snapshot.stop_safety(*broker)),
            _ => None,
        };
        JobPlan { preview, reasons, stop_safety }
    }
}

/// The dry run of a job: its moves, the brokers before and after, and the reasons to refuse it. It changes nothing.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/balancer/plan", tag = "console",
    params(("cluster_id" = String, Path)), request_body = Job, responses((status = 200, body = JobPlan)))]
async fn plan_job(access: Access, Body(job): Body<Job>) -> Result<Json<JobPlan>, ApiError> {
    let seat = planning::seat(&access)?;
    let snapshot = Snapshot::read(&access.cluster).await?;
    let plan = move || snapshot.preview(&job).map(|preview| JobPlan::new(&snapshot, &job, preview));
    planning::run(seat, plan).await?.map(Json).map_err(api_error)
}

/// Starts a job, unless its dry run has refusals. The response is that dry run.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/balancer/jobs", tag = "console",
    params(("cluster_id" = String, Path)), request_body = Job, responses((status = 200, body = JobPlan)))]
async fn start_job(access: Access, Body(job): Body<Job>) -> Result<Json<JobPlan>, ApiError> {
    let seat = planning::seat(&access)?;
    let snapshot = with_balancer(&access).await?;
    let cluster = access.cluster.clone();
    // `start` plans before it writes, which would hold up other requests on this thread.
    let start = move || {
        let preview = Handle::current().block_on(cluster_jobs::start(&cluster, &snapshot, &job))?;
        Ok(JobPlan::new(&snapshot, &job, preview))
    };
    let plan = planning::run(seat, start).await?.map_err(api_error)?;
    changed(&access);
    Ok(Json(plan))
}

/// Cancels a job, or ends a maintenance. The controller reverts the job's running moves, and keeps the finished ones.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/balancer/jobs/cancel", tag = "console",
    params(("cluster_id" = String, Path)), request_body = Job, responses((status = 200, body = CancelledJob)))]
async fn cancel_job(access: Access, Body(job): Body<Job>) -> Result<Json<CancelledJob>, ApiError> {
    let snapshot = with_balancer(&access).await?;
    let cancelled = cluster_jobs::cancel(&access.cluster, &snapshot, &job).await.map_err(api_error)?;
    changed(&access);
    Ok(Json(CancelledJob { cancelled }))
}

/// Sets `barnabas.balancer.mode` for the whole cluster.
#[utoipa::path(put, path = "/api/clusters/{cluster_id}/balancer/mode", tag = "console",
    params(("cluster_id" = String, Path)), request_body = ModeRequest, responses((status = 204)))]
async fn change_balancer_mode(
    access: Access,
    Body(request): Body<ModeRequest>,
) -> Result<StatusCode, ApiError> {
    let mode = Mode::parse(&request.mode)
        .ok_or_else(|| ApiError::bad_request("mode must be off, scaling or continuous."))?;
    let forwarding = watch::forwarding(&access);
    // Apache Kafka would store the key, and ignore it.
    if !cluster_jobs::has_balancer(&forwarding).await.map_err(api_error)? {
        return Err(api_error(Error::NoBalancer));
    }
    let change = ConfigChange::set("barnabas.balancer.mode", mode.name());
    Admin::new(forwarding).alter_configs(&ConfigResource::BrokerDefaults, &[change]).await?;
    changed(&access);
    Ok(StatusCode::NO_CONTENT)
}

/// Lets the balancer move a topic whose replicas were placed by hand.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/balancer/pinned/{topic_name}", tag = "console",
    params(("cluster_id" = String, Path), PinnedPath), responses((status = 204)))]
async fn unpin_topic(access: Access, Path(path): Path<PinnedPath>) -> Result<StatusCode, ApiError> {
    let snapshot = with_balancer(&access).await?;
    let topics = [path.topic_name.as_str()];
    cluster_jobs::set_pinned(&access.cluster, &snapshot, &topics, false).await.map_err(api_error)?;
    changed(&access);
    Ok(StatusCode::NO_CONTENT)
}

async fn with_balancer(access: &Access) -> Result<Snapshot, ApiError> {
    let snapshot = Snapshot::read(&access.cluster).await?;
    if snapshot.has_balancer() { Ok(snapshot) } else { Err(api_error(Error::NoBalancer)) }
}

fn changed(access: &Access) {
    status::forget(access);
    watch::changed(access);
}

fn api_error(error: Error) -> ApiError {
    match error {
        Error::Refused(_) => ApiError::bad_request(error.to_string()),
        Error::Conflict(_) | Error::NoBalancer => ApiError::new(409, error.to_string()),
        Error::Request(error) => error.into(),
    }
}
