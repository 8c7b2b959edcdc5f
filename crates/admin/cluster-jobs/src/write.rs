//! Starts and cancels jobs by changing the balancer's state. That needs Alter and AlterConfigs on the cluster.

use std::time::Duration;

use balancer::state::{Change, Key, State, alter_request};
use client::messages::IncrementalAlterConfigsRequest;
use client::raw::Connection;
use client::{Cluster, ErrorCode};
use tokio::time::{Instant, sleep};

use crate::{Error, Job, Preview, Snapshot, read};

/// How long a broker may take to learn of a change. A job that ends at once may never be seen.
const VISIBLE_TIMEOUT: Duration = Duration::from_secs(2);
const VISIBLE_INTERVAL: Duration = Duration::from_millis(10);

/// Returns the plan, or fails with `Error::Refused` if that has refusals. It does not check `stop_safety`.
pub async fn start(cluster: &Cluster, snapshot: &Snapshot, job: &Job) -> Result<Preview, Error> {
    let preview = snapshot.preview(job)?;
    if !preview.refusals.is_empty() {
        return Err(Error::Refused(preview.refusals.join(" ")));
    }
    let mut changes = snapshot.changes(job)?;
    // The controller refuses a broker that is not registered, and one that was removed has nothing left to do.
    if matches!(job, Job::Remove { .. }) {
        changes
            .retain(|change| matches!(change.key(), Key::Broker(id) if snapshot.brokers.contains_key(&id)));
    }
    write(cluster, changes).await?;
    Ok(preview)
}

/// Returns whether there was such a job. The controller reverts its running moves, and keeps the finished ones.
pub async fn cancel(cluster: &Cluster, snapshot: &Snapshot, job: &Job) -> Result<bool, Error> {
    if !snapshot.has_balancer() {
        return Err(Error::NoBalancer);
    }
    let keys = snapshot.present_keys(job)?;
    write(cluster, keys.iter().copied().map(Change::delete).collect()).await?;
    Ok(!keys.is_empty())
}

/// The replicas of a pinned topic move only for a removal or a new replication factor.
pub async fn set_pinned(
    cluster: &Cluster,
    snapshot: &Snapshot,
    topics: &[&str],
    is_pinned: bool,
) -> Result<(), Error> {
    let mut changes = Vec::new();
    for name in topics {
        let id = snapshot.topic(name)?.1.id;
        let change = if is_pinned { Change::pin(id) } else { Change::delete(Key::Pinned(id)) };
        if !changes.contains(&change) {
            changes.push(change);
        }
    }
    write(cluster, changes).await
}

/// Whether the active controller does jobs. Unlike `Snapshot::has_balancer`, it needs the permission to start one.
pub async fn has_balancer(cluster: &Cluster) -> Result<bool, Error> {
    match send(&cluster.any().await?, &[Change::delete(Key::Balance)], true).await {
        Err(Error::NoBalancer) => Ok(false),
        outcome => outcome.map(|()| true),
    }
}

/// Returns when a broker shows the changes, so that the next snapshot is likely to have them.
async fn write(cluster: &Cluster, changes: Vec<Change>) -> Result<(), Error> {
    if changes.is_empty() {
        return Ok(());
    }
    let single = cluster_view::first_to_answer(cluster).await?;
    let connection = single.any().await?;
    send(&connection, &changes, false).await?;
    let deadline = Instant::now() + VISIBLE_TIMEOUT;
    while Instant::now() < deadline {
        let Ok(state) = read::state(&connection).await else { break };
        if changes.iter().all(|change| change.is_visible_in(State::new(&state))) {
            break;
        }
        sleep(VISIBLE_INTERVAL).await;
    }
    Ok(())
}

async fn send(connection: &Connection, changes: &[Change], validate_only: bool) -> Result<(), Error> {
    let request = IncrementalAlterConfigsRequest { validate_only, ..alter_request(changes) };
    for result in connection.call(&request).await?.responses {
        let Err(error) = client::Error::check(result.error_code, result.error_message.as_ref()) else {
            continue;
        };
        return Err(match ErrorCode::from(result.error_code) {
            ErrorCode::InvalidRequest | ErrorCode::BrokerIdNotRegistered => Error::NoBalancer,
            ErrorCode::InvalidConfig => Error::Refused(error.to_string()),
            ErrorCode::PolicyViolation => Error::Conflict(error.to_string()),
            _ => error.into(),
        });
    }
    Ok(())
}
