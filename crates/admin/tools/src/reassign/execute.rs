//! `--execute` and `--cancel`: starts and cancels reassignments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::Error;

use super::plan::{Assignment, Directories, Plan};
use super::throttles::{self, Limits};
use super::{Failed, cluster, log_dirs, name, names, plan, plural};
use crate::admin::{Admin, TopicAndPartition};
use crate::output::say;

/// How to execute a plan.
pub struct ExecuteOptions {
    /// Whether the plan may start while other reassignments are in progress.
    pub additional: bool,
    /// Whether to refuse a plan that changes the replication factor.
    pub same_factor: bool,
    pub limits: Limits,
    pub timeout: Duration,
}

pub async fn run(admin: &Admin, text: &str, options: &ExecuteOptions) -> Result<(), Failed> {
    let plan = Plan::executable(text).map_err(Failed::Error)?;
    let ongoing = cluster::ongoing(admin, None).await?;
    if !options.additional && !ongoing.is_empty() {
        return Err(Failed::Plain(
            "Cannot execute because there is an existing partition assignment.  Use --additional to override this and \
             create a new partition assignment in addition to the existing one. The --additional flag can also be used \
             to change the throttle by resubmitting the current reassignment."
                .to_owned(),
        ));
    }
    let brokers = cluster::brokers(admin).await?;
    if let Some(unknown) = plan.assignment.values().flatten().find(|id| !brokers.contains_key(id)) {
        return Err(Failed::Error(format!("Unknown broker id {unknown}")));
    }
    let current = cluster::replicas_of(admin, &plan.assignment.keys().collect()).await?;
    let directories = cluster::current_directories(admin, &current).await?;
    say!(
        "Current partition replica assignment\n\n{}\n\nSave this to use as the --reassignment-json-file option during \
         rollback",
        plan::json(&current, &directories)
    );
    limit(admin, &plan, options.limits, &throttles::moves(&ongoing, &plan.assignment, &current)).await?;
    reassign(admin, &plan.assignment, options.same_factor).await?;
    if !plan.directories.is_empty() {
        log_dirs::start(admin, &plan.directories, options.timeout).await?;
    }
    Ok(())
}

async fn limit(
    admin: &Admin,
    plan: &Plan,
    limits: Limits,
    moves: &BTreeMap<TopicAndPartition, throttles::Move>,
) -> Result<(), Failed> {
    if limits.between_brokers < 0 && limits.between_directories < 0 {
        return Ok(());
    }
    say!(
        "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed."
    );
    if limits.between_brokers >= 0 {
        throttles::limit_moves(admin, moves, limits.between_brokers).await?;
    }
    if limits.between_directories >= 0 {
        let brokers: BTreeSet<i32> = plan.directories.keys().map(|(_, broker)| *broker).collect();
        throttles::limit_directories(admin, &brokers, limits.between_directories).await?;
    }
    Ok(())
}

async fn reassign(admin: &Admin, assignment: &Assignment, same_factor: bool) -> Result<(), Failed> {
    let wanted = assignment
        .iter()
        .map(|(topic_partition, replicas)| (topic_partition.clone(), Some(replicas.clone())))
        .collect();
    let refused = cluster::alter(admin, &wanted, same_factor).await?;
    if !refused.is_empty() {
        return Err(Failed::Plain(format!("Error reassigning partition(s):\n{}", reasons(&refused))));
    }
    say!(
        "Successfully started partition reassignment{} for {}",
        plural(assignment.len()),
        names(assignment.keys())
    );
    Ok(())
}

/// One line for each partition whose reassignment was refused, with the error.
fn reasons(refused: &BTreeMap<TopicAndPartition, Error>) -> String {
    for error in refused.values() {
        crate::own_command::note_denial(error);
    }
    let lines: Vec<String> = refused
        .iter()
        .map(|(topic_partition, error)| format!("{}: {error}", name(topic_partition)))
        .collect();
    lines.join("\n")
}

pub async fn cancel(
    admin: &Admin,
    text: &str,
    preserve_throttles: bool,
    timeout: Duration,
) -> Result<(), Failed> {
    let plan = Plan::read(text).map_err(Failed::Error)?;
    let topic_partitions: BTreeSet<TopicAndPartition> = plan.assignment.keys().cloned().collect();
    let ongoing = cluster::ongoing(admin, Some(&topic_partitions)).await?;
    match ongoing.is_empty() {
        true => say!("None of the specified partition reassignments are active."),
        false => {
            let wanted = ongoing.keys().map(|topic_partition| (topic_partition.clone(), None)).collect();
            let refused = cluster::alter(admin, &wanted, false).await?;
            if !refused.is_empty() {
                return Err(Failed::Plain(format!(
                    "Error cancelling partition reassignment{} for:\n{}",
                    plural(refused.len()),
                    reasons(&refused)
                )));
            }
            say!(
                "Successfully cancelled partition reassignment{} for: {}",
                plural(ongoing.len()),
                names(ongoing.keys())
            );
        }
    }
    let moves = directory_moves(admin, &plan.directories).await?;
    match moves.is_empty() {
        // Kafka's tool prints this sentence without a line break.
        true => print!("None of the specified partition moves are active."),
        false => log_dirs::start(admin, &moves, timeout).await?,
    }
    match preserve_throttles {
        true => Ok(()),
        false => throttles::clear(admin, &plan.assignment).await,
    }
}

/// Returns the replicas that are moving to another log directory, each with its current directory. The caller can
/// cancel such a move by requesting a move to the current directory.
async fn directory_moves(admin: &Admin, directories: &Directories) -> Result<Directories, Failed> {
    if directories.is_empty() {
        return Ok(Directories::new());
    }
    let found = cluster::directories(admin, &directories.keys().cloned().collect()).await?;
    let moving = found.into_iter().filter(|(_, is)| is.future.is_some());
    Ok(moving.filter_map(|(replica, is)| Some((replica, is.current?))).collect())
}
