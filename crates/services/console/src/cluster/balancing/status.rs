//! What the balancer is doing. That takes a look at all partitions, so one login reads once at a time, and keeps the
//! result for longer than the reading took.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Json;
use cluster_jobs::{BrokerState, Snapshot, Status, StopSafety};
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tokio::time::Instant;
use utoipa::{IntoParams, ToSchema};

use super::MOVES_MAX;

/// A status is kept for this many times the length of its reading.
const AGE_FACTOR: u32 = 5;
const AGE_MAX: Duration = Duration::from_secs(30);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct StatusQuery {
    /// Reads the cluster again before the response.
    #[serde(default)]
    fresh: bool,
}

/// `moves` has only the first 1,000.
#[derive(Clone, Serialize, ToSchema)]
pub struct Balancing {
    #[serde(flatten)]
    status: Status,
    /// The brokers in maintenance.
    maintenance: Vec<Maintenance>,
    /// The brokers that are down.
    replacements: Vec<Replacement>,
}

#[derive(Clone, Serialize, ToSchema)]
struct Maintenance {
    broker: i32,
    is_safe_to_stop: bool,
    #[serde(flatten)]
    safety: StopSafety,
}

#[derive(Clone, Serialize, ToSchema)]
struct Replacement {
    broker: i32,
    /// What may be lost if the node starts with empty disks, as sentences.
    risks: Vec<String>,
}

#[derive(Default)]
struct Recent {
    /// The status, and when it expires.
    last: Mutex<Option<(Balancing, Instant)>>,
    has_changed: AtomicBool,
}

/// The balancer's mode, jobs and progress, the state of each broker, and whether one in maintenance is safe to stop.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/balancer", tag = "console",
    params(("cluster_id" = String, Path), StatusQuery), responses((status = 200, body = Balancing)))]
pub async fn balancer_status(
    access: Access,
    Params(query): Params<StatusQuery>,
) -> Result<Json<Balancing>, ApiError> {
    let recent = access.shared::<Recent>();
    let mut last = recent.last.lock().await;
    if recent.has_changed.swap(false, Ordering::Relaxed) || query.fresh {
        *last = None;
    }
    let began = Instant::now();
    if let Some((balancing, _)) = last.as_ref().filter(|(_, expiry)| began < *expiry) {
        return Ok(Json(balancing.clone()));
    }
    let balancing = Balancing::new(&Snapshot::read(&access.cluster).await?);
    // An operator stops a broker on the strength of this response, so that must never be an old one.
    if balancing.maintenance.is_empty() {
        *last = Some((balancing.clone(), Instant::now() + (began.elapsed() * AGE_FACTOR).min(AGE_MAX)));
    }
    Ok(Json(balancing))
}

/// Makes the next status show a change that the caller has just made.
pub fn forget(access: &Access) {
    access.shared::<Recent>().has_changed.store(true, Ordering::Relaxed);
}

impl Balancing {
    fn new(snapshot: &Snapshot) -> Balancing {
        let mut status = snapshot.status();
        status.moves.truncate(MOVES_MAX);
        let mut maintenance = Vec::new();
        let mut replacements = Vec::new();
        for one in &status.brokers {
            if matches!(one.state, BrokerState::Maintenance | BrokerState::MaintenanceUntilRestart) {
                let safety = snapshot.stop_safety(one.id);
                maintenance.push(Maintenance { broker: one.id, is_safe_to_stop: safety.is_safe(), safety });
            }
            if !one.is_online {
                replacements.push(Replacement { broker: one.id, risks: snapshot.replacement_risks(one.id) });
            }
        }
        Balancing { status, maintenance, replacements }
    }
}
