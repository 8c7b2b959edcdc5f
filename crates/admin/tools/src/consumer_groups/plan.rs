//! The new offsets of a reset for an option such as --to-earliest, with the messages of Kafka's tools.

use std::collections::BTreeMap;

use client::{EARLIEST, LATEST, TopicPartition};
use cluster_jobs::reset::{self, PlanError, Planned, Target};

use super::offsets::Committed;
use super::time;
use crate::admin::{Admin, TopicAndPartition, from_client, java_text, to_client};
use crate::options::Parsed;
use crate::output::say;
use crate::{ToolExit, read_failures, short_forms};

pub type Plan = Vec<(TopicAndPartition, i64)>;

pub fn target(parsed: &Parsed) -> Result<Target, ToolExit> {
    Ok(if let Some(offset) = parsed.number("to-offset")? {
        Target::Offset(offset)
    } else if parsed.has("to-earliest") {
        Target::Earliest
    } else if parsed.has("to-latest") {
        Target::Latest
    } else if let Some(timestamp) = chosen_time(parsed)? {
        Target::Time(timestamp)
    } else {
        parsed.number("shift-by")?.map_or(Target::Current, Target::Shift)
    })
}

/// The timestamp that --to-datetime or --by-duration names.
pub fn chosen_time(parsed: &Parsed) -> Result<Option<i64>, ToolExit> {
    let duration = parsed.value("by-duration")?.map(time::duration).transpose().map_err(ToolExit::error)?;
    let timestamp = match parsed.value("to-datetime")? {
        Some(text) => Some(time::datetime(text).map_err(ToolExit::error)?),
        None => duration.map(|duration| crate::dates::now_ms().saturating_sub(duration)),
    };
    // Negative timestamps have special meanings in the protocol.
    Ok(timestamp.map(|timestamp| timestamp.max(0)))
}

pub async fn scenario(
    admin: &Admin,
    parsed: &Parsed,
    partitions: Vec<TopicAndPartition>,
    committed: &BTreeMap<TopicAndPartition, Committed>,
) -> Result<Plan, ToolExit> {
    let target = target(parsed)?;
    let targets = Vec::from_iter(partitions.iter().map(|partition| (to_client(partition), target)));
    let committed = committed.iter().map(|(partition, one)| (to_client(partition), one.offset));
    Ok(announced(&of_targets(admin, &targets, &committed.collect()).await?))
}

/// Clamps each offset to its partition's log.
pub async fn limit_to_log(admin: &Admin, wanted: Plan) -> Result<Plan, ToolExit> {
    let targets = wanted.iter().map(|(partition, offset)| (to_client(partition), Target::Offset(*offset)));
    Ok(announced(&of_targets(admin, &Vec::from_iter(targets), &BTreeMap::new()).await?))
}

pub async fn of_targets(
    admin: &Admin,
    targets: &[(TopicPartition, Target)],
    committed: &BTreeMap<TopicPartition, i64>,
) -> Result<Vec<Planned>, ToolExit> {
    let text = match reset::plan(admin, targets, committed).await {
        Ok(plan) => return Ok(plan),
        Err(ref error @ PlanError::NoOffset(ref partition)) => short_forms::worded(
            format!(
                "Cannot shift offset for partition {partition} since there is no current committed offset"
            ),
            error.to_string(),
        ),
        Err(error @ PlanError::Repeated(_)) => error.to_string(),
        Err(PlanError::Unreadable { partition, timestamp, error }) => {
            let which = match timestamp {
                LATEST => "ending offset",
                EARLIEST => "starting offset",
                _ => "offset by timestamp",
            };
            let cause = java_text(&read_failures::explained(admin, &partition, timestamp, error).await);
            short_forms::worded(
                format!("Error getting {which} of topic partition: {partition}: {cause}"),
                format!("The offsets of {partition} cannot be read, so nothing was changed: {cause}"),
            )
        }
    };
    Err(ToolExit::Error(text))
}

/// Prints the warnings of Kafka's tool, and returns the new offsets in its order.
pub fn announced(plan: &[Planned]) -> Plan {
    let mut plan = Vec::from_iter(plan);
    plan.sort_by_key(|one| one.target == Target::Current && one.old.is_none());
    for one in &plan {
        warn_if_limited(one);
        if one.is_after_last_record {
            let TopicPartition { topic, partition } = &one.partition;
            say!(
                "\nWarn: Partition {partition} from topic {topic} is empty. Falling back to latest known offset."
            );
        }
    }
    plan.into_iter().map(|one| (from_client(&one.partition), one.new)).collect()
}

pub fn warn_if_limited(Planned { partition, target, wanted, new, .. }: &Planned) {
    if new != wanted && matches!(target, Target::Offset(_) | Target::Shift(_)) {
        let side = if wanted < new { "lower than earliest" } else { "higher than latest" };
        eprintln!(
            "WARN New offset ({wanted}) is {side} offset for topic partition {partition}. Value will be set to {new}"
        );
    }
}
