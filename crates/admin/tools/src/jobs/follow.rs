//! Runs a job that moves replicas: its dry run, its start, the wait for its end, or its cancellation. If the cluster
//! has no balancer, the command moves the replicas itself.

use cluster_jobs::{BrokerState, Job, Mover, Preview, Snapshot, Stage};
use serde_json::json;

use super::session::Session;
use super::{cancel, refuse_options, view};
use crate::admin::joined;
use crate::{ToolExit, units};

const THROTTLE_DEFAULT: u64 = 50 << 20;
const CONTINUES: &str = "The job continues. To see it: barnabas cluster balance --status";

pub async fn run(session: &mut Session<'_>, job: &Job) -> Result<(), ToolExit> {
    let snapshot = session.snapshot().await?;
    if session.parsed.has("cancel") {
        return cancel::run(session, &snapshot, job).await;
    }
    check_kafka_options(session, &snapshot).await?;
    let preview = snapshot.preview(job)?;
    let report = json!({ "job": job, "plan": preview });
    if !preview.refusals.is_empty() {
        session.print("refused", report, "");
        return Err(ToolExit::error(preview.refusals.join("\n")));
    }
    for note in view::notes(&preview) {
        session.line.note(&note);
    }
    if session.parsed.has("dry-run") {
        if !session.parsed.has("json") {
            view::print_plan(&preview);
        }
        session.print("dry_run", report, "This was a dry run. Nothing was changed.");
        return Ok(());
    }
    let has_balancer = check_options(session, &snapshot).await?;
    let summary = if snapshot.jobs().contains(job) {
        view::repeated(snapshot.status().progress)
    } else {
        view::summary(&preview)
    };
    if has_balancer {
        cluster_jobs::start(&session.cluster, &snapshot, job).await?;
    }
    if session.parsed.has("no-wait") {
        session.print("started", report, &format!("{summary} {CONTINUES}"));
        return Ok(());
    }
    session.line.note(&summary);
    let last = finish(session, job, has_balancer).await?;
    session.print("done", report, &conclusion(job, &preview, &last, has_balancer));
    Ok(())
}

/// Refuses the options that a balancer has settings for. A dry run needs this too, or it would show another plan.
pub async fn check_kafka_options(session: &Session<'_>, snapshot: &Snapshot) -> Result<(), ToolExit> {
    throttle(session)?;
    for (option, setting) in [("throttle", "bytes.per.second"), ("disk-max-percent", "disk.max.percent")] {
        if session.parsed.has(option)
            && snapshot.has_balancer()
            && cluster_jobs::has_balancer(&session.cluster).await?
        {
            let place =
                format!("with this cluster, whose balancer has the setting barnabas.balancer.{setting}");
            refuse_options(session.parsed, &[option], &place)?;
        }
    }
    Ok(())
}

/// Returns whether the cluster has a balancer.
pub async fn check_options(session: &Session<'_>, snapshot: &Snapshot) -> Result<bool, ToolExit> {
    let has_balancer = snapshot.has_balancer() && cluster_jobs::has_balancer(&session.cluster).await?;
    if !has_balancer {
        refuse_options(
            session.parsed,
            &["no-wait"],
            "with this cluster. It has no balancer, so the command does the job",
        )?;
    }
    Ok(has_balancer)
}

/// Waits for a job that the balancer has, or does the job. Returns the cluster as the job has left it.
pub async fn finish(session: &mut Session<'_>, job: &Job, has_balancer: bool) -> Result<Snapshot, ToolExit> {
    let last = wait_for_end(session, job, has_balancer).await?;
    if matches!(job, Job::Balance | Job::Add { .. })
        && let Some(sentence) = last.left_uneven()?
    {
        session.print("uneven", json!({ "job": job }), "");
        return Err(ToolExit::error(sentence));
    }
    let lost = if *job == Job::Balance { last.lost_replicas() } else { Vec::new() };
    if !lost.is_empty() {
        session.print("uneven", json!({ "job": job }), "");
        return Err(ToolExit::error(format!("Balancing cannot restore lost replicas. {}", lost.join(" "))));
    }
    Ok(last)
}

async fn wait_for_end(
    session: &mut Session<'_>,
    job: &Job,
    has_balancer: bool,
) -> Result<Snapshot, ToolExit> {
    if has_balancer {
        return session.wait(CONTINUES.to_owned(), async |session| watch(session, job).await).await;
    }
    let mut mover = Mover::new(&session.cluster, job.clone(), throttle(session)?);
    session
        .line
        .note("This cluster has no balancer, so this command moves the replicas. Ctrl-C cancels the job.");
    let aftermath = "Cancelling the running moves, and removing the throttles.".to_owned();
    let outcome = session.wait(aftermath, async |session| drive(session, &mut mover).await).await;
    let failures = tokio::select! {
        failures = mover.finish() => failures,
        _ = crate::interrupted::interrupted_again() => vec!["Moves and throttles may be left.".to_owned()],
    };
    for failure in &failures {
        session.line.note(failure);
    }
    outcome.and_then(|last| if failures.is_empty() { Ok(last) } else { Err(ToolExit::Code(1)) })
}

async fn watch(session: &mut Session<'_>, job: &Job) -> Result<Snapshot, ToolExit> {
    // A snapshot may come from a broker that is a moment behind, so one alone does not prove a cancellation.
    let mut doubts = 0;
    loop {
        let snapshot = session.next_snapshot().await?;
        match snapshot.stage(job) {
            Stage::Done => return Ok(snapshot),
            Stage::Running => doubts = 0,
            Stage::Cancelled if doubts < 3 => doubts += 1,
            Stage::Cancelled => {
                session.print("cancelled", json!({ "job": job }), "");
                return Err(ToolExit::error(
                    "The job has ended before it reached its goal. Someone may have cancelled it.",
                ));
            }
        }
        if let Job::Add { broker, .. } = job
            && let Some(reason) = snapshot.unreachability(*broker)
        {
            session.print("unreachable", json!({ "job": job }), "");
            return Err(ToolExit::error(format!("{reason} It gets no replicas until then. {CONTINUES}")));
        }
        let status = snapshot.status();
        session.line.show(
            &status.progress.as_ref().map(view::progress).unwrap_or_default(),
            status.waiting.as_deref(),
        );
    }
}

async fn drive(session: &mut Session<'_>, mover: &mut Mover) -> Result<Snapshot, ToolExit> {
    loop {
        let snapshot = session.next_snapshot().await?;
        let step = match mover.step(&snapshot).await {
            Err(cluster_jobs::Error::Request(error)) if error.is_retriable() => {
                session.line.show("", Some(&error.to_string()));
                continue;
            }
            outcome => outcome?,
        };
        if step.is_done {
            return Ok(snapshot);
        }
        for (broker, rate) in step.raised {
            let rate = view::size(rate);
            session.line.note(&format!(
                "Broker {broker} hardly catches up, so its throttle is now {rate} per second."
            ));
        }
        session.line.show(&view::progress(&step.progress), step.waiting.as_deref());
    }
}

fn throttle(session: &Session<'_>) -> Result<u64, ToolExit> {
    let Some(text) = session.parsed.value("throttle")? else { return Ok(THROTTLE_DEFAULT) };
    match text.parse().or_else(|_| units::size_bytes(text)) {
        Ok(bytes @ 1..) => Ok(bytes.unsigned_abs()),
        _ => Err(ToolExit::error(format!("--throttle: '{text}' is not a size above 0, such as 50MiB"))),
    }
}

fn conclusion(job: &Job, preview: &Preview, last: &Snapshot, has_balancer: bool) -> String {
    let ids = match job {
        Job::Remove { brokers } => brokers,
        Job::ReplicationFactor { topic, factor } => {
            return format!("Topic {topic} has the replication factor {factor}.");
        }
        _ if preview.pinned_topics.is_empty() => return "The cluster is balanced.".to_owned(),
        _ => return "The cluster is balanced, apart from the pinned topics.".to_owned(),
    };
    let brokers = last.status().brokers;
    let mut lines = Vec::new();
    for id in ids {
        let broker = brokers.iter().find(|broker| broker.id == *id);
        let next = match broker {
            Some(broker) if broker.is_controller == Some(true) => {
                "It is still a controller of the quorum: restart it with process.roles=controller, and only the \
                 controller's listener in listeners.".to_owned()
            }
            _ if !has_balancer => format!("Stop it, and run: barnabas kafka-cluster unregister --id {id}"),
            Some(broker) if broker.is_online && broker.state == BrokerState::Removed => {
                "Stop it now. The cluster then unregisters it.".to_owned()
            }
            _ => "It is removed from the cluster.".to_owned(),
        };
        lines.push(format!("Broker {id} is empty. {next}"));
    }
    if !has_balancer {
        lines.push(format!("Until then, new topics may still use broker {}.", joined(ids)));
    }
    lines.join("\n")
}
