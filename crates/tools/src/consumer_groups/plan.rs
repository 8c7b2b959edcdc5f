//! Computes the new offsets for a reset according to the chosen option, such as --to-earliest. An offset outside the
//! log is clamped to the log's start or end.

use std::collections::BTreeMap;

use client::Error;

use super::offsets::Committed;
use super::{java_error, time};
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition, java_text};
use crate::options::Parsed;
use crate::output::say;

pub const LATEST: i64 = -1;
pub const EARLIEST: i64 = -2;

pub type Plan = Vec<(TopicAndPartition, i64)>;

pub async fn scenario(
    admin: &Admin,
    parsed: &Parsed,
    topic_partitions: Vec<TopicAndPartition>,
    committed: &BTreeMap<TopicAndPartition, Committed>,
) -> Result<Plan, ToolExit> {
    if let Some(offset) = parsed.number::<i64>("to-offset")? {
        return limit_to_log(
            admin,
            topic_partitions.into_iter().map(|topic_partition| (topic_partition, offset)).collect(),
        )
        .await;
    }
    if parsed.has("to-earliest") {
        return offsets_at(admin, &topic_partitions, EARLIEST).await;
    }
    if parsed.has("to-latest") {
        return offsets_at(admin, &topic_partitions, LATEST).await;
    }
    if let Some(timestamp) = chosen_time(parsed)? {
        let (plan, without_record) = at_time_or_end(admin, &topic_partitions, timestamp).await?;
        for (topic, partition) in without_record {
            say!(
                "\nWarn: Partition {partition} from topic {topic} is empty. Falling back to latest known offset."
            );
        }
        return Ok(plan);
    }
    if let Some(count) = parsed.number::<i64>("shift-by")? {
        return shifted(admin, topic_partitions, committed, count).await;
    }
    current(admin, topic_partitions, committed).await
}

/// The timestamp that --to-datetime or --by-duration names.
pub fn chosen_time(parsed: &Parsed) -> Result<Option<i64>, ToolExit> {
    if let Some(text) = parsed.value("to-datetime")? {
        return time::datetime(text).map(Some).map_err(ToolExit::error);
    }
    let duration = parsed.value("by-duration")?.map(time::duration).transpose().map_err(ToolExit::error)?;
    Ok(duration.map(|duration| crate::dates::now_ms().saturating_sub(duration)))
}

pub async fn offsets_at(
    admin: &Admin,
    topic_partitions: &[TopicAndPartition],
    sentinel: i64,
) -> Result<Plan, ToolExit> {
    let wanted: Vec<_> =
        topic_partitions.iter().map(|topic_partition| (topic_partition.clone(), sentinel)).collect();
    let mut found = crate::admin::offsets(admin, &wanted).await.map_err(|error| java_error(&error))?;
    let mut plan = Vec::new();
    for topic_partition in topic_partitions {
        match found.remove(topic_partition) {
            Some(Ok(offset)) => plan.push((topic_partition.clone(), offset)),
            Some(Err(error)) => return Err(failed(topic_partition, sentinel, &error)),
            None => {}
        }
    }
    Ok(plan)
}

fn failed((topic, partition): &TopicAndPartition, sentinel: i64, error: &Error) -> ToolExit {
    let which = match sentinel {
        LATEST => "Error getting ending offset of topic partition",
        EARLIEST => "Error getting starting offset of topic partition",
        _ => "Error getting offset by timestamp of topic partition",
    };
    ToolExit::error(format!("{which}: {topic}-{partition}: {}", java_text(error)))
}

/// Clamps each offset to the range between its partition's log start offset and log end offset.
pub async fn limit_to_log(admin: &Admin, wanted: Plan) -> Result<Plan, ToolExit> {
    let topic_partitions: Vec<TopicAndPartition> =
        wanted.iter().map(|(topic_partition, _)| topic_partition.clone()).collect();
    let earliest: BTreeMap<TopicAndPartition, i64> =
        offsets_at(admin, &topic_partitions, EARLIEST).await?.into_iter().collect();
    let latest: BTreeMap<TopicAndPartition, i64> =
        offsets_at(admin, &topic_partitions, LATEST).await?.into_iter().collect();
    let clamp = |(topic_partition, offset): (TopicAndPartition, i64)| {
        let (Some(first), Some(end)) = (earliest.get(&topic_partition), latest.get(&topic_partition)) else {
            return (topic_partition, offset);
        };
        let limited = offset.max(*first).min(*end);
        if limited != offset {
            let side = if offset < *first { "lower than earliest" } else { "higher than latest" };
            let (topic, partition) = &topic_partition;
            eprintln!(
                "WARN New offset ({offset}) is {side} offset for topic partition {topic}-{partition}. Value will be \
                 set to {limited}"
            );
        }
        (topic_partition, limited)
    };
    Ok(wanted.into_iter().map(clamp).collect())
}

/// The first offsets at or after a time. The partitions without such a record get their end, and are also returned.
pub async fn at_time_or_end(
    admin: &Admin,
    topic_partitions: &[TopicAndPartition],
    timestamp: i64,
) -> Result<(Plan, Vec<TopicAndPartition>), ToolExit> {
    // The ends are read first. A record that arrives after the search by time has found none must not be skipped.
    let ends = offsets_at(admin, topic_partitions, LATEST).await;
    let mut plan = offsets_at(admin, topic_partitions, timestamp).await?;
    let ends = BTreeMap::from_iter(ends?);
    let mut without_record = Vec::new();
    for (topic_partition, offset) in plan.iter_mut().filter(|(_, offset)| *offset < 0) {
        *offset = ends.get(topic_partition).copied().unwrap_or(*offset);
        without_record.push(topic_partition.clone());
    }
    Ok((plan, without_record))
}

async fn shifted(
    admin: &Admin,
    topic_partitions: Vec<TopicAndPartition>,
    committed: &BTreeMap<TopicAndPartition, Committed>,
    count: i64,
) -> Result<Plan, ToolExit> {
    let mut wanted = Vec::new();
    for topic_partition in topic_partitions {
        let Some(now) = committed.get(&topic_partition) else {
            let (topic, partition) = &topic_partition;
            return Err(ToolExit::error(format!(
                "Cannot shift offset for partition {topic}-{partition} since there is no current committed offset"
            )));
        };
        let offset = now.offset.saturating_add(count);
        wanted.push((topic_partition, offset));
    }
    limit_to_log(admin, wanted).await
}

/// The committed offset of each partition, or the end of its log if none is committed.
async fn current(
    admin: &Admin,
    topic_partitions: Vec<TopicAndPartition>,
    committed: &BTreeMap<TopicAndPartition, Committed>,
) -> Result<Plan, ToolExit> {
    let (with, without): (Vec<_>, Vec<_>) =
        topic_partitions.into_iter().partition(|topic_partition| committed.contains_key(topic_partition));
    let kept = with.into_iter().filter_map(|topic_partition| {
        Some((topic_partition.clone(), committed.get(&topic_partition)?.offset))
    });
    let mut plan: Plan = kept.collect();
    plan.extend(offsets_at(admin, &without, LATEST).await?);
    Ok(plan)
}
