//! The health of a cluster for monitors: a status code, and the problems as JSON. Each request asks the cluster afresh,
//! under timeouts, because a snapshot would go on saying "healthy" while its next round waits for a broker that hangs.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{FromRequestParts, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use gateway::{Access, ApiError, Gateway};
use health::{Finding, FindingKind, Severity};
use serde::Serialize;
use tokio::time::timeout;
use utoipa::ToSchema;

/// The time for the login, and then for the first broker's metadata.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Serialize, ToSchema)]
pub struct HealthCheck {
    healthy: bool,
    /// The worst first.
    problems: Vec<ProblemRow>,
    /// The problems and the warnings, each with its cause and its remedy.
    findings: Vec<Finding>,
}

#[derive(Serialize, ToSchema)]
struct ProblemRow {
    severity: Severity,
    text: String,
    #[serde(flatten)]
    kind: FindingKind,
}

type Outcome = Result<(StatusCode, Json<HealthCheck>), ApiError>;

/// Whether the cluster is healthy, by the definition of `barnabas cluster status`.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/health", tag = "console", params(("cluster_id" = String, Path)),
    responses((status = 200, body = HealthCheck), (status = 503, body = HealthCheck)))]
pub async fn cluster_health(State(gateway): State<Arc<Gateway>>, mut parts: Parts) -> Outcome {
    // The handler logs in itself, because a login that hangs or finds no broker is an answer too.
    let findings = match timeout(TIMEOUT, Access::from_request_parts(&mut parts, &gateway)).await {
        Ok(Ok(access)) => findings(&access).await?,
        Ok(Err(error)) if error.status.is_client_error() => return Err(error),
        Ok(Err(error)) => vec![unreachable(&error)],
        Err(_) => vec![Finding::unreachable(format!("no response within {} s", TIMEOUT.as_secs()))],
    };
    let row = |finding: &Finding| ProblemRow {
        severity: finding.severity,
        text: finding.summary.clone(),
        kind: finding.kind.clone(),
    };
    let problems = Vec::from_iter(findings.iter().filter(|finding| finding.is_problem).map(row));
    let healthy = problems.is_empty();
    let status = if healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    Ok((status, Json(HealthCheck { healthy, problems, findings })))
}

/// The health of the first cluster, which is the only one of a node's console.
#[utoipa::path(get, path = "/api/health", tag = "console",
    responses((status = 200, body = HealthCheck), (status = 503, body = HealthCheck)))]
pub async fn first_cluster_health(gateway: State<Arc<Gateway>>, parts: Parts) -> Outcome {
    cluster_health(gateway, parts).await
}

async fn findings(access: &Access) -> Result<Vec<Finding>, ApiError> {
    let observation = match health::observe(&access.cluster, TIMEOUT).await {
        Ok(observation) => observation,
        Err(error) => {
            let error = ApiError::from(error);
            if error.status == StatusCode::UNAUTHORIZED {
                return Err(error);
            }
            return Ok(vec![unreachable(&error)]);
        }
    };
    let refusal = observation.quorum_error.as_ref().and_then(client::Error::code);
    if refusal == Some(client::ErrorCode::ClusterAuthorizationFailed) {
        return Err(crate::rights::lacks_on_cluster("Describe"));
    }
    Ok(observation.findings())
}

fn unreachable(error: &ApiError) -> Finding {
    // The problem's own sentence begins with these words.
    let reason = error.message.trim_start_matches("The cluster does not respond: ");
    Finding::unreachable(reason.to_owned())
}
