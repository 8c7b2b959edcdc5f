//! The throttle of reassignments (KIP-73): a rate in the configs of brokers, and lists of replicas in those of topics.
//! A throttle that stays would also slow replicas that catch up after a failure, so a task removes it at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use client::{Admin, Cluster, Error, Str, boxed};
use cluster_jobs::throttles::{self, Move, RATE_MIN, RATES, REPLICAS};
use cluster_view::brokers::Brokers;
use cluster_view::configs;
use cluster_view::controller::{self, Moves};
use cluster_view::topics;
use futures_util::future::join_all;
use gateway::{Access, ApiError, Body};
use serde::Deserialize;
use tokio::sync::Mutex;
use utoipa::ToSchema;

use crate::cluster::watch;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The task gives up after this many failed checks in a row, which take at least an hour.
const FAILURES_MAX: u32 = 3600;

/// Held from setting a throttle until its moves run, so that the task of an earlier reassignment does not remove it.
pub static CHANGING: Mutex<()> = Mutex::const_new(());

/// The topics and the brokers that one login has throttled. `None` while no task waits to remove a throttle.
#[derive(Default)]
struct Throttled(Mutex<Option<(BTreeSet<Str>, BTreeSet<i32>)>>);

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ThrottleRequest {
    /// Null removes the throttle.
    bytes_per_second: Option<i64>,
}

/// Changes or removes the throttle of the moves that run.
#[utoipa::path(put, path = "/api/clusters/{cluster_id}/reassignments/throttle", tag = "console",
    params(("cluster_id" = String, Path)), request_body = ThrottleRequest, responses((status = 204, description = "Changed")))]
pub async fn change_throttle(
    access: Access,
    Body(request): Body<ThrottleRequest>,
) -> Result<StatusCode, ApiError> {
    let rate = checked(request.bytes_per_second)?;
    let _changing = CHANGING.lock().await;
    let cluster = watch::forwarding(&access);
    let moves = controller::moves(&cluster).await?;
    match rate {
        Some(_) if moves.is_empty() => return Err(ApiError::new(409, "No partition is moving.")),
        Some(rate) => set(&access, &cluster, &moves, rate).await?,
        None => {
            let names = Vec::from_iter(topics::all(&cluster).await?.into_iter().map(|topic| topic.name));
            let mut throttled = configs::of_topics(&cluster, &names, REPLICAS[0]).await?;
            throttled.retain(|_, replicas| !replicas.is_empty());
            remove(
                &cluster,
                &Vec::from_iter(throttled.into_keys()),
                &Brokers::read(&cluster).await?.online(),
            )
            .await?;
        }
    }
    Ok(StatusCode::NO_CONTENT)
}

pub fn checked(rate: Option<i64>) -> Result<Option<i64>, ApiError> {
    match rate {
        Some(..RATE_MIN) => {
            Err(ApiError::bad_request(format!("A throttle must be at least {RATE_MIN} bytes per second.")))
        }
        _ => Ok(rate),
    }
}

/// The lowest rate that one of the brokers has.
pub async fn current(cluster: &Cluster, brokers: &[i32]) -> Option<i64> {
    let values =
        join_all(brokers.iter().map(|broker| configs::of_broker(cluster, *broker, Some(RATES[0])))).await;
    let rates = values.iter().flatten().filter_map(|all| configs::value(all, RATES[0])?.parse().ok());
    rates.filter(|rate| *rate < i64::MAX).min()
}

pub fn brokers_of(moves: &Moves) -> BTreeSet<i32> {
    moves.values().flat_map(BTreeMap::values).flat_map(|one| &one.replicas).copied().collect()
}

/// Throttles the moves, and starts the task that removes the throttle. The caller holds `CHANGING`.
pub async fn set(access: &Access, cluster: &Cluster, moves: &Moves, rate: i64) -> Result<(), Error> {
    let involved = brokers_of(moves);
    let mut brokers = Brokers::read(cluster).await?.online();
    brokers.retain(|id| involved.contains(id));
    // The task starts first, so that it also removes a throttle that is only partly set.
    let shared = access.shared::<Throttled>();
    let mut known = shared.0.lock().await;
    if known.is_none() {
        tokio::spawn(boxed(remove_at_end(cluster.clone(), Arc::clone(&shared))));
    }
    let (known_topics, known_brokers) = known.get_or_insert_default();
    known_topics.extend(moves.keys().cloned());
    known_brokers.extend(&brokers);
    drop(known);
    let mut throttled = throttles::Moves::new();
    for (topic, partitions) in moves {
        for (partition, moving) in partitions {
            throttled
                .insert((topic.to_string(), *partition), Move::running(&moving.replicas, &moving.adding));
        }
    }
    throttles::set(&Admin::new(cluster.clone()), &throttled, &brokers, rate).await
}

async fn remove_at_end(cluster: Cluster, throttled: Arc<Throttled>) {
    let mut failures = 0;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        match remove_if_ended(&cluster, &throttled).await {
            Ok(true) => return,
            Ok(false) => failures = 0,
            Err(error) if error.is_retriable() && failures < FAILURES_MAX => failures += 1,
            Err(error) => {
                *throttled.0.lock().await = None;
                return tracing::warn!(
                    "The throttle of a reassignment may still be set. Remove it under Balancing > Reassignment: {error}"
                );
            }
        }
    }
}

async fn remove_if_ended(cluster: &Cluster, throttled: &Throttled) -> Result<bool, Error> {
    if !controller::moves(cluster).await?.is_empty() {
        return Ok(false);
    }
    let _changing = CHANGING.lock().await;
    let has_ended = controller::moves(cluster).await?.is_empty();
    if has_ended {
        let (topics, brokers) = throttled.0.lock().await.clone().unwrap_or_default();
        let existing = Vec::from_iter(
            topics::existing(cluster, Vec::from_iter(topics)).await?.into_iter().map(|topic| topic.name),
        );
        remove(cluster, &existing, &Vec::from_iter(brokers)).await?;
        *throttled.0.lock().await = None;
    }
    Ok(has_ended)
}

async fn remove(cluster: &Cluster, topics: &[Str], brokers: &[i32]) -> Result<(), Error> {
    let admin = Admin::new(cluster.clone());
    let of_topics = throttles::clear_topics(&admin, topics).await;
    of_topics.and(throttles::set_rates(&admin, brokers, &RATES, None).await)
}
