//! `barnabas broker maintenance`: takes the leaderships from a broker, and returns when it is safe to stop.

use std::collections::BTreeSet;
use std::time::Duration;

use client::Cluster;
use client::protocol::extensions::findings::{Finding, Impact, Report};
use client::protocol::extensions::status;
use cluster_jobs::{BrokerState, Error, Job, Snapshot, Stage, StopSafety};
use serde_json::json;

use super::cancel;
use super::session::Session;
use crate::ToolExit;

const FINDINGS_TIMEOUT: Duration = Duration::from_secs(3);

pub async fn run(session: &mut Session<'_>, broker: i32) -> Result<(), ToolExit> {
    let parsed = session.parsed;
    let job = Job::Maintenance { broker, until_restart: parsed.has("until-restart") };
    let mut snapshot = session.snapshot().await?;
    if parsed.has("end") || parsed.has("cancel") {
        return cancel::run(session, &snapshot, &job).await;
    }
    let state = snapshot.status().brokers.iter().find(|one| one.id == broker).map(|one| one.state);
    if state.is_none() && !snapshot.is_voter(broker) {
        return Err(ToolExit::error(snapshot.preview(&job)?.refusals.join("\n")));
    }
    let mut safety = snapshot.stop_safety(broker);
    safety.never_safe.extend(failures_at_restart(&session.cluster).await);
    let report = |safety: &StopSafety| json!({ "job": job, "safety": safety });
    if let Err(exit) = check_harm(session, &snapshot, broker, &safety) {
        session.print("refused", report(&safety), "");
        return Err(exit);
    }
    for harm in &safety.never_safe {
        session.line.note(harm);
    }
    // Maintenance would replace a removal, and a node that is only a controller leads nothing. Both only wait.
    let is_staying = |state| !matches!(state, BrokerState::Draining | BrokerState::Removed);
    let needs_job = state.is_some_and(is_staying) && snapshot.has_balancer();
    if parsed.has("dry-run") {
        if needs_job && let Some(reason) = other_maintenance(&snapshot, broker) {
            safety.waiting_for.insert(0, reason);
        }
        let mut lines =
            Vec::from_iter(safety.waiting_for.iter().map(|step| format!("It would wait. {step}")));
        if lines.is_empty() {
            lines.push(format!("It would not wait: broker {broker} {}.", verdict(&safety)));
        }
        lines.push("This was a dry run. Nothing was changed.".to_owned());
        session.print("dry_run", report(&safety), &lines.join("\n"));
        return Ok(());
    }
    if !snapshot.has_balancer() {
        super::refuse_options(parsed, &["no-wait"], "with this cluster, which has no maintenance mode")?;
        session.line.note(
            "This cluster has no maintenance mode. The broker hands over its leaderships when it shuts down.",
        );
    }
    if parsed.has("no-wait") {
        if needs_job {
            cluster_jobs::start(&session.cluster, &snapshot, &job).await?;
        }
        session.print(
            "started",
            report(&safety),
            &format!("Broker {broker} may not be safe to stop yet. Repeat the command to wait."),
        );
        return Ok(());
    }
    let mut aftermath = format!("Broker {broker} is not safe to stop.");
    if needs_job {
        let work = async |session: &mut Session<'_>| {
            while let Some(reason) = other_maintenance(&snapshot, broker) {
                session.line.show("", Some(&reason));
                snapshot = session.next_snapshot().await?;
            }
            Ok(())
        };
        session.wait(format!("{aftermath} Its maintenance has not begun."), work).await?;
        aftermath += &format!(" To end its maintenance: barnabas broker maintenance {broker} --end");
    }
    let work = async |session: &mut Session<'_>| {
        let has_job = needs_job && begin(session, snapshot, &job).await?;
        wait_until_safe(session, broker, has_job.then_some(&job), needs_job && !has_job).await
    };
    let safety = session.wait(aftermath, work).await?;
    let mut text = format!("Broker {broker} {}.", verdict(&safety));
    if needs_job && !parsed.has("until-restart") {
        text += &format!(" Afterwards, run: barnabas broker maintenance {broker} --end");
    }
    session.print("done", report(&safety), &text);
    Ok(())
}

/// Any node's finding counts, because all of them have to connect to the broker again.
async fn failures_at_restart(cluster: &Cluster) -> Vec<String> {
    let request = || status::request("", &[status::FINDINGS]);
    let questions = cluster.metadata().brokers.keys().map(|id| (id.0, request())).collect();
    let mut sentences = BTreeSet::new();
    for response in cluster_view::ask_brokers(cluster, questions, FINDINGS_TIMEOUT).await.values() {
        for Report { finding, .. } in status::values(response, status::FINDINGS).filter_map(Report::decode) {
            if finding.impact == Impact::FailsAtRestart {
                let Finding { summary, cause, .. } = finding;
                sentences.insert(format!(
                    "A restart would fail: {summary} ({cause}). See: barnabas cluster status"
                ));
            }
        }
    }
    Vec::from_iter(sentences)
}

fn verdict(safety: &StopSafety) -> &'static str {
    if safety.is_safe() { "is safe to stop" } else { "is as safe to stop as it can be" }
}

fn other_maintenance(snapshot: &Snapshot, own: i32) -> Option<String> {
    snapshot.jobs().into_iter().find_map(|job| match job {
        Job::Maintenance { broker, .. } if broker != own => {
            Some(format!("Broker {broker} is in maintenance, and only one broker may be."))
        }
        _ => None,
    })
}

fn check_harm(
    session: &Session<'_>,
    snapshot: &Snapshot,
    broker: i32,
    safety: &StopSafety,
) -> Result<(), ToolExit> {
    if !session.parsed.has("force")
        && let Some(reason) = snapshot.unreachable_leader(broker)
    {
        let mut text =
            format!("{reason}\nIt may alone have acknowledged records, so it is not safe to stop.");
        if snapshot
            .jobs()
            .iter()
            .any(|job| matches!(job, Job::Maintenance { broker: other, .. } if *other == broker))
        {
            text += &format!(" To end its maintenance: barnabas broker maintenance {broker} --end");
        }
        return Err(ToolExit::error(text));
    }
    if safety.never_safe.is_empty() || session.parsed.has("force") {
        return Ok(());
    }
    let harm = safety.never_safe.join("\n");
    Err(ToolExit::error(format!(
        "{harm}\nWaiting cannot make it safe to stop broker {broker}. To accept that, add --force."
    )))
}

/// Tries again if another broker has taken the turn first. False if the controller has no balancer.
async fn begin(session: &mut Session<'_>, mut snapshot: Snapshot, job: &Job) -> Result<bool, ToolExit> {
    loop {
        let reason = match cluster_jobs::start(&session.cluster, &snapshot, job).await {
            Ok(_) => return Ok(true),
            Err(Error::NoBalancer) => return Ok(false),
            Err(Error::Conflict(reason)) => reason,
            Err(Error::Refused(reason)) if !snapshot.has_controller() => reason,
            Err(Error::Request(error)) if error.is_retriable() => error.to_string(),
            Err(error) => return Err(error.into()),
        };
        session.line.show("", Some(&reason));
        snapshot = session.next_snapshot().await?;
    }
}

async fn wait_until_safe(
    session: &mut Session<'_>,
    broker: i32,
    job: Option<&Job>,
    controller_lacks_balancer: bool,
) -> Result<StopSafety, ToolExit> {
    let mut doubts = 0;
    loop {
        let mut snapshot = session.next_snapshot().await?;
        match job.map(|job| snapshot.stage(job)) {
            None if controller_lacks_balancer => snapshot.forget_balancer(),
            // The snapshot may come from a broker that is a moment behind.
            Some(Stage::Cancelled) if doubts < 3 => {
                doubts += 1;
                continue;
            }
            Some(Stage::Cancelled) => {
                return Err(ToolExit::error(format!("The maintenance of broker {broker} has ended.")));
            }
            _ => {}
        }
        let safety = snapshot.stop_safety(broker);
        check_harm(session, &snapshot, broker, &safety)?;
        if safety.waiting_for.is_empty() {
            return Ok(safety);
        }
        session.line.show("", Some(&safety.waiting_for.join(" ")));
    }
}
