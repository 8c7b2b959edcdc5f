//! Plans new offsets for a group, for the console, `barnabas groups reset` and Kafka's tools.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use client::{Admin, Cluster, EARLIEST, Error, ErrorCode, LATEST, Str, TopicPartition};
use cluster_view::groups::GroupKind;
use cluster_view::topics::{self, Topic};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Earliest,
    Latest,
    /// The committed offset, or else the end.
    Current,
    /// The first record at or after this time in milliseconds, or else the end.
    Time(i64),
    Offset(i64),
    /// This many offsets after the committed one.
    Shift(i64),
}

/// The plan for one partition.
#[derive(Clone, Debug)]
pub struct Planned {
    pub partition: TopicPartition,
    pub target: Target,
    pub old: Option<i64>,
    /// The target's offset, which can be outside the log.
    pub wanted: i64,
    pub new: i64,
    pub start: i64,
    pub end: i64,
    /// Whether the log has no record at or after the target's time.
    pub is_after_last_record: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    #[error("The group has no offset in {0} to shift.")]
    NoOffset(TopicPartition),
    #[error("The partition {0} is named more than once.")]
    Repeated(TopicPartition),
    /// `timestamp` is that of the ListOffsets request.
    #[error("The offsets of {partition} cannot be read: {error}")]
    Unreadable { partition: TopicPartition, timestamp: i64, error: Error },
}

impl Planned {
    /// How far the group moves. Without an old offset, its lag has counted from the start.
    pub fn shift(&self) -> i64 {
        self.new.saturating_sub(self.old.unwrap_or(self.start))
    }

    pub fn new_lag(&self) -> i64 {
        self.end.saturating_sub(self.new).max(0)
    }
}

/// How many records the group skips, and how many it reads again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effect {
    pub skipped: i64,
    pub repeated: i64,
    /// Whether the numbers are only upper bounds. A share group tells how many records are finished, but not which.
    pub is_upper_bound: bool,
}

impl Effect {
    /// `finished` has the least and the most records that can be finished at or after the old offset.
    fn add(&mut self, plan: &Planned, finished: RangeInclusive<i64>) {
        let passed = plan.shift().max(0);
        let least_repeated = (finished.start() - passed).max(0);
        let most_repeated = if passed == 0 { *finished.end() } else { plan.new_lag().min(*finished.end()) };
        let least_passed = (finished.start() - most_repeated).max(0);
        self.skipped = self.skipped.saturating_add((passed - least_passed).max(0));
        self.repeated = self.repeated.saturating_add((-plan.shift()).max(0)).saturating_add(most_repeated);
        self.is_upper_bound |= least_repeated != most_repeated;
    }
}

/// Call it before the plan is committed. A share group then forgets the records that it has finished out of order.
pub async fn effect(admin: &Admin, group: &str, kind: GroupKind, plan: &[Planned]) -> Result<Effect, Error> {
    let mut offsets = BTreeMap::new();
    let mut ends = BTreeMap::new();
    if kind == GroupKind::Share && !plan.is_empty() {
        offsets = admin.share_group_offsets(group).await?;
        // The lag counts up to an end between the plan's and this one.
        let wanted = Vec::from_iter(plan.iter().map(|planned| (planned.partition.clone(), LATEST)));
        ends = admin.offsets(&wanted).await?;
    }
    let mut effect = Effect::default();
    for planned in plan {
        let finished = match (planned.old, offsets.get(&planned.partition), ends.remove(&planned.partition)) {
            (Some(old), Some(offset), Some(end)) => {
                let finished = |end: i64, unknown_lag| (end - old - offset.lag.unwrap_or(unknown_lag)).max(0);
                finished(planned.end, planned.end)..=finished(end?, 0)
            }
            _ => 0..=0,
        };
        effect.add(planned, finished);
    }
    Ok(effect)
}

/// A topic, and some of its partitions or all.
pub type Chosen = (String, Option<Vec<i32>>);

/// The chosen partitions in their order, each once, and their topics. Fails for one that does not exist.
pub async fn chosen_partitions(
    cluster: &Cluster,
    chosen: &[Chosen],
) -> Result<(Vec<Topic>, Vec<TopicPartition>), Error> {
    let topics = topics::named(cluster, &Vec::from_iter(chosen.iter().map(|(name, _)| name.clone()))).await?;
    let mut partitions = Vec::new();
    let mut seen = BTreeSet::new();
    for (name, indexes) in chosen {
        let Some(topic) = topics::find(&topics, name) else { continue };
        // A request can repeat a topic with many partitions.
        if indexes.is_none() && !seen.insert((name, None)) {
            continue;
        }
        for index in indexes.clone().unwrap_or_else(|| topic.partitions().map(|one| one.index).collect()) {
            if topic.partition(index).is_none() {
                let text = format!("The topic '{name}' has no partition {index}.");
                return Err(Error::Broker(ErrorCode::UnknownTopicOrPartition, Some(text)));
            }
            if seen.insert((name, Some(index))) {
                partitions.push(TopicPartition { topic: name.as_str().into(), partition: index });
            }
        }
    }
    Ok((topics, partitions))
}

/// All partitions of the existing topics in which a group has offsets, sorted, and those topics.
pub async fn partitions_of_group(
    cluster: &Cluster,
    committed: &BTreeMap<TopicPartition, i64>,
) -> Result<(Vec<Topic>, Vec<TopicPartition>), Error> {
    let names = committed.keys().map(|partition| Str::from(&*partition.topic));
    let topics = topics::existing(cluster, names.collect()).await?;
    let mut partitions = Vec::new();
    for topic in &topics {
        let name: std::sync::Arc<str> = topic.name.as_str().into();
        partitions.extend(
            topic.partitions().map(|one| TopicPartition { topic: name.clone(), partition: one.index }),
        );
    }
    Ok((topics, partitions))
}

impl Target {
    /// Whether a reset of all topics leaves out the partitions without an offset. There is none to shift, and
    /// `Current` would skip their records.
    pub fn needs_offset(self) -> bool {
        matches!(self, Target::Shift(_) | Target::Current)
    }
}

/// The plan has the order of `targets`. A new offset stays within its log, unless it is the committed one.
pub async fn plan(
    admin: &Admin,
    targets: &[(TopicPartition, Target)],
    committed: &BTreeMap<TopicPartition, i64>,
) -> Result<Vec<Planned>, PlanError> {
    let mut seen = BTreeSet::new();
    if let Some((partition, _)) = targets.iter().find(|(partition, _)| !seen.insert(partition)) {
        return Err(PlanError::Repeated(partition.clone()));
    }
    let starts = look_up(admin, targets, &|_| Some(EARLIEST)).await?;
    // The ends come before the times. A record that arrives after a search has found none must not be skipped.
    let ends = look_up(admin, targets, &|_| Some(LATEST)).await?;
    let time_of = |target| if let Target::Time(time) = target { Some(time) } else { None };
    let at_times = look_up(admin, targets, &time_of).await?;
    let mut plan = Vec::new();
    for (partition, target) in targets {
        let start = starts[partition];
        let end = ends[partition];
        let old = committed.get(partition).copied();
        let at_time = at_times.get(partition).copied();
        let is_after_last_record = at_time.is_some_and(|offset| offset < 0);
        let wanted = match *target {
            Target::Earliest => start,
            Target::Latest => end,
            Target::Current => old.unwrap_or(end),
            Target::Time(_) => at_time.filter(|offset| *offset >= 0).unwrap_or(end),
            Target::Offset(offset) => offset,
            Target::Shift(count) => {
                old.ok_or_else(|| PlanError::NoOffset(partition.clone()))?.saturating_add(count)
            }
        };
        let new = if *target == Target::Current { wanted } else { wanted.max(start).min(end) };
        let partition = partition.clone();
        plan.push(Planned { partition, target: *target, old, wanted, new, start, end, is_after_last_record });
    }
    Ok(plan)
}

/// The offset of each partition for whose target there is a timestamp.
async fn look_up(
    admin: &Admin,
    targets: &[(TopicPartition, Target)],
    timestamp_of: &(dyn Fn(Target) -> Option<i64> + Sync),
) -> Result<BTreeMap<TopicPartition, i64>, PlanError> {
    let mut wanted = Vec::new();
    for (partition, target) in targets {
        wanted.extend(timestamp_of(*target).map(|timestamp| (partition.clone(), timestamp)));
    }
    let found = admin.offsets(&wanted).await;
    let mut offsets = BTreeMap::new();
    for (partition, timestamp) in wanted {
        let missing = || Err(Error::Malformed(format!("the response lacks {partition}")));
        let outcome = match &found {
            Ok(found) => found.get(&partition).cloned().unwrap_or_else(missing),
            Err(error) => Err(error.clone()),
        };
        match outcome {
            Ok(offset) => offsets.insert(partition, offset),
            Err(error) => return Err(PlanError::Unreadable { partition, timestamp, error }),
        };
    }
    Ok(offsets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_that_were_finished_out_of_order_count() {
        // The group is at offset 10 of 30.
        for (new, finished, expected) in [
            (0, 0..=0, (0, 10, false)),
            (15, 0..=0, (5, 0, false)),
            (0, 19..=19, (0, 29, false)),
            (10, 19..=19, (0, 19, false)),
            (30, 19..=19, (1, 0, false)),
            (20, 19..=19, (1, 10, true)),
            (10, 17..=19, (0, 19, true)),
        ] {
            let plan = Planned {
                partition: TopicPartition { topic: "jobs".into(), partition: 0 },
                target: Target::Offset(new),
                old: Some(10),
                wanted: new,
                new,
                start: 0,
                end: 30,
                is_after_last_record: false,
            };
            let mut effect = Effect::default();
            effect.add(&plan, finished.clone());
            assert_eq!(
                (effect.skipped, effect.repeated, effect.is_upper_bound),
                expected,
                "{new} {finished:?}"
            );
        }
    }
}
