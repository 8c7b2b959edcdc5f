//! Computes, prints and commits the new offsets of the input and intermediate topics.

use std::collections::{BTreeMap, BTreeSet};

use client::{EARLIEST, LATEST, OffsetReset};
use cluster_jobs::reset::{self as planner, Planned};

use super::options::{Reset, Target};
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition, from_client, to_client};
use crate::consumer_groups::plan::{Plan, of_targets};
use crate::consumer_groups::{java_error, offsets, topic_partitions};
use crate::output::say;

/// Returns whether all topics of the command line exist. The others are skipped.
pub async fn reset(
    admin: &Admin,
    reset: &Reset<'_>,
    existing: &BTreeSet<String>,
    without_offset: OffsetReset,
) -> Result<bool, ToolExit> {
    let Reset { application_id, inputs, intermediates, .. } = reset;
    if inputs.is_empty() && intermediates.is_empty() {
        say!("No input or intermediate topics specified. Skipping seek.");
        return Ok(true);
    }
    announce(reset);
    let has_found_all = report_missing("input", "Topic: ", inputs, existing)
        & report_missing("intermediate", "Topic:", intermediates, existing);
    let inputs = partitions(admin, existing, |topic| inputs.contains(&topic)).await?;
    let is_skipped = |topic: &str| intermediates.contains(&topic) && !reset.inputs.contains(&topic);
    let skipped = partitions(admin, existing, is_skipped).await?;
    let mut plan = Plan::new();
    if !inputs.is_empty() {
        say!("Following input topics offsets will be reset to (for consumer group {application_id})");
        plan = plan_inputs(admin, reset, &inputs, without_offset).await?;
        for ((topic, partition), offset) in &plan {
            say!("Topic: {topic} Partition: {partition} Offset: {offset}");
        }
    }
    if !skipped.is_empty() {
        say!(
            "Following intermediate topics offsets will be reset to end (for consumer group {application_id})"
        );
        skipped.iter().for_each(|(topic, _)| say!("Topic: {topic}"));
        plan.extend(new_offsets(&at_time(admin, &skipped, LATEST).await?));
    }
    if !plan.is_empty() {
        if !reset.is_dry_run {
            offsets::commit(admin, application_id, &plan).await.map_err(|error| java_error(&error))?;
        }
        say!("Done.");
    }
    Ok(has_found_all)
}

fn announce(Reset { inputs, intermediates, .. }: &Reset<'_>) {
    if !intermediates.is_empty() {
        say!("WARN: `--intermediate-topics` is deprecated and will be removed in a future release");
    }
    for (action, topics) in
        [("Reset-offsets for input", inputs), ("Seek-to-end for intermediate", intermediates)]
    {
        if !topics.is_empty() {
            say!("{action} topics [{}]", topics.join(", "));
        }
    }
}

/// Prints the topics that do not exist. Returns whether all exist.
fn report_missing(kind: &str, label: &str, topics: &[&str], existing: &BTreeSet<String>) -> bool {
    let missing = Vec::from_iter(topics.iter().filter(|topic| !existing.contains(**topic)));
    if !missing.is_empty() {
        say!("Following {kind} topics are not found, skipping them");
        missing.iter().for_each(|topic| say!("{label}{topic}"));
    }
    missing.is_empty()
}

async fn partitions(
    admin: &Admin,
    existing: &BTreeSet<String>,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<TopicAndPartition>, ToolExit> {
    let topics = Vec::from_iter(existing.iter().map(String::as_str).filter(|topic| is_wanted(topic)));
    topic_partitions(admin, &topics, |_, error| Err(java_error(&error))).await
}

async fn plan_inputs(
    admin: &Admin,
    reset: &Reset<'_>,
    inputs: &[TopicAndPartition],
    without_offset: OffsetReset,
) -> Result<Plan, ToolExit> {
    let wanted: Plan = match &reset.target {
        Target::Time(time) => {
            let plan = at_time(admin, inputs, *time).await?;
            for one in plan.iter().filter(|one| one.is_after_last_record) {
                let (topic, partition) = from_client(&one.partition);
                say!(
                    "Partition {partition} from topic {topic} is empty, without a committed record. Falling back to \
                     latest known offset."
                );
            }
            return Ok(new_offsets(&plan));
        }
        Target::Offset(offset) => inputs.iter().map(|input| (input.clone(), *offset)).collect(),
        Target::Shift(count) => {
            let positions = positions(admin, reset.application_id, inputs, without_offset).await?;
            positions.into_iter().map(|(input, offset)| (input, offset.saturating_add(*count))).collect()
        }
        Target::File(rows) => from_file(rows, inputs)?,
    };
    let targets = wanted.iter().map(|(input, offset)| (to_client(input), planner::Target::Offset(*offset)));
    let plan = of_targets(admin, &Vec::from_iter(targets), &BTreeMap::new()).await?;
    // As Kafka's tool does, this also prints its note for an offset that is exactly at an end of the log.
    for Planned { wanted, new, end, .. } in
        plan.iter().filter(|one| one.new == one.start || one.new == one.end)
    {
        let side = if wanted >= end { "higher than latest" } else { "lower than earliest" };
        say!("New offset ({wanted}) is {side} offset. Value will be set to {new}");
    }
    Ok(new_offsets(&plan))
}

async fn at_time(
    admin: &Admin,
    partitions: &[TopicAndPartition],
    time: i64,
) -> Result<Vec<Planned>, ToolExit> {
    let targets = partitions.iter().map(|partition| (to_client(partition), planner::Target::Time(time)));
    of_targets(admin, &Vec::from_iter(targets), &BTreeMap::new()).await
}

fn new_offsets(plan: &[Planned]) -> Plan {
    plan.iter().map(|one| (from_client(&one.partition), one.new)).collect()
}

/// The offsets at which a consumer of the group would go on.
async fn positions(
    admin: &Admin,
    group: &str,
    inputs: &[TopicAndPartition],
    without_offset: OffsetReset,
) -> Result<Plan, ToolExit> {
    let committed = offsets::committed(admin, group).await.map_err(|error| java_error(&error))?;
    let new = Vec::from_iter(inputs.iter().filter(|input| !committed.contains_key(input)).cloned());
    let time = match (without_offset, new.first()) {
        (OffsetReset::Earliest, _) => EARLIEST,
        (OffsetReset::By(age), _) => crate::dates::now_ms().saturating_sub(age.as_millis() as i64).max(0),
        (OffsetReset::None, Some((topic, partition))) => {
            return Err(ToolExit::error(format!(
                "Cannot shift {topic}-{partition}: it has no committed offset, and auto.offset.reset is none."
            )));
        }
        _ => LATEST,
    };
    let mut plan = new_offsets(&at_time(admin, &new, time).await?);
    plan.extend(inputs.iter().filter_map(|input| Some((input.clone(), committed.get(input)?.offset))));
    plan.sort();
    Ok(plan)
}

/// The file must have a line for each partition of the input topics, and for no other.
fn from_file(
    rows: &BTreeMap<TopicAndPartition, i64>,
    inputs: &[TopicAndPartition],
) -> Result<Plan, ToolExit> {
    let problem = if let Some((topic, partition)) = inputs.iter().find(|input| !rows.contains_key(input)) {
        format!("has no offset for {topic}-{partition}. Add the line {topic},{partition},OFFSET")
    } else if let Some((topic, partition)) = rows.keys().find(|row| !inputs.contains(row)) {
        format!("names {topic}-{partition}, which is not a partition of --input-topics")
    } else {
        return Ok(rows.clone().into_iter().collect());
    };
    Err(ToolExit::error(format!("The file of --from-file {problem}.")))
}
