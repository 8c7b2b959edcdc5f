//! `--cancel`: ends a job, and says what that leaves behind.

use std::time::Duration;

use cluster_jobs::{Job, Snapshot};
use serde_json::json;
use tokio::time::Instant;

use super::session::Session;
use super::view;
use crate::ToolExit;

/// The controller reverts moves within a moment, except for those that it has to let finish.
const REVERT_TIMEOUT: Duration = Duration::from_secs(3);

/// Succeeds also if the job has ended already, so that a script can repeat it. An unknown broker is a mistake.
pub async fn run(session: &mut Session<'_>, snapshot: &Snapshot, job: &Job) -> Result<(), ToolExit> {
    if !snapshot.has_balancer() {
        return Err(ToolExit::error(
            "This cluster has no balancer. To cancel a job, press Ctrl-C in the command that runs it.",
        ));
    }
    let ended = snapshot.ended_by_cancelling(job)?;
    let unknown = snapshot.unknown_brokers(job);
    cluster_jobs::cancel(&session.cluster, snapshot, job).await?;
    let mut lines = Vec::from_iter(ended.iter().map(|one| format!("Ended the job: {}.", view::job(one))));
    if !ended.is_empty() {
        lines.extend(aftermath(session, snapshot, job).await?);
    } else if unknown.is_none() {
        lines.push(format!("There is no such job: {}.", view::job(job)));
        for other in snapshot.jobs() {
            lines.push(format!("Another job runs: {}. To end it: {}", view::job(&other), command(&other)));
        }
    }
    let outcome = if ended.is_empty() { "not_running" } else { "cancelled" };
    session.print(outcome, json!({ "job": job, "ended": ended }), &lines.join("\n"));
    unknown.map_or(Ok(()), |sentence| Err(ToolExit::error(sentence)))
}

fn command(job: &Job) -> String {
    match job {
        Job::Balance => "barnabas cluster balance --cancel".to_owned(),
        Job::Add { broker, .. } => format!("barnabas broker add --cancel --id {broker}"),
        Job::Remove { brokers } => {
            format!("barnabas broker remove {} --cancel", crate::admin::joined(brokers))
        }
        Job::Maintenance { broker, .. } => format!("barnabas broker maintenance {broker} --end"),
        Job::ReplicationFactor { topic, factor } => {
            format!("barnabas topics alter {topic} --replication-factor {factor} --cancel")
        }
    }
}

/// `before` is the cluster before the cancellation.
async fn aftermath(
    session: &mut Session<'_>,
    before: &Snapshot,
    job: &Job,
) -> Result<Option<String>, ToolExit> {
    match job {
        Job::Remove { .. } => {
            let running = before.jobs();
            let has_finished = before.ended_by_cancelling(job)?.iter().any(|one| !running.contains(one));
            let text = if has_finished {
                "A removed broker can get replicas again. If it was a controller, `barnabas broker add FILE` gives it its vote back."
            } else {
                "The replicas that have moved stay. To even out the cluster: barnabas cluster balance"
            };
            Ok(Some(text.to_owned()))
        }
        Job::ReplicationFactor { topic, .. } => {
            let deadline = Instant::now() + REVERT_TIMEOUT;
            let mut snapshot = session.snapshot().await?;
            while snapshot.is_moving(topic) && Instant::now() < deadline {
                snapshot = session.next_snapshot().await?;
            }
            Ok(snapshot.mixed_factors(topic))
        }
        Job::Balance | Job::Add { .. } | Job::Maintenance { .. } => Ok(None),
    }
}
