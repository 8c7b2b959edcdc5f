//! Tells the operator how tiered storage is doing: counters, sizes and lag for each topic, and the reason why something
//! fails.

use std::collections::{BTreeMap, BTreeSet};

use actor::event::Level;
use protocol::Str;
use tiering::{Counters, METADATA_TOPIC, SegmentState, TopicStatistics};
use types::TopicIdPartition;

use super::Remote;
use super::tracked::Tracked;
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions};
use crate::runtime::Turn;

/// A store that is down fails all partitions alike, so a shard logs one warning in this time.
const WARNING_INTERVAL_MS: i64 = 30_000;
/// A failed read is not repeated unless a reader wants it, so its problem ends by itself.
const READ_PROBLEM_US: u64 = 60_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    /// The broker has no object store. It comes first, because it explains the others.
    Configuration,
    /// Records are missing between the log start offset and the local records.
    Gap,
    Copy,
    Expire,
    Read,
    Start,
}

/// What fails for a partition, each with its last failure in monotonic microseconds.
#[derive(Debug, Default)]
pub(super) struct Problems(BTreeMap<Activity, (String, u64)>);

impl Problems {
    pub fn set(&mut self, activity: Activity, text: String, now_us: u64) {
        self.0.insert(activity, (text, now_us));
    }

    pub fn clear(&mut self, activity: Activity) {
        self.0.remove(&activity);
    }
}

#[derive(Debug, Default)]
pub(super) struct Warnings {
    next_us: u64,
    has_warned: bool,
}

impl Warnings {
    pub fn warn(&mut self, turn: &mut Turn, text: String) {
        if self.next_us <= turn.now.monotonic_us {
            self.next_us = turn.after_ms(WARNING_INTERVAL_MS);
            self.has_warned = true;
            turn.log(Level::Warning, format!("tiered storage: {text}"));
        }
    }
}

impl Remote {
    pub(super) fn count(&mut self, id: &TopicIdPartition, add: impl FnOnce(&mut Counters)) {
        if let Some(tracked) = self.partitions.get(id) {
            add(self.counters.entry(tracked.topic.clone()).or_default());
        }
    }

    pub(super) fn report_problem(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        activity: Activity,
        text: String,
    ) {
        let Some(tracked) = self.partitions.get_mut(id) else { return };
        self.warnings.warn(turn, of_partition(&tracked.topic, id, tracked.is_topic_deleted, &text));
        tracked.problems.set(activity, text, turn.now.monotonic_us);
    }

    /// Forgets old failures of reads, and logs whether anything still fails.
    pub(super) fn review_problems(&mut self, turn: &mut Turn) {
        let now_us = turn.now.monotonic_us;
        for tracked in self.partitions.values_mut() {
            tracked.problems.0.retain(|activity, (_, at_us)| {
                *activity != Activity::Read || now_us < *at_us + READ_PROBLEM_US
            });
        }
        let problem = self.partitions.iter().find_map(|(id, tracked)| self.problem(id, tracked));
        match problem.or_else(|| self.deletions.problems().next().map(|(_, text)| text)) {
            Some(text) => self.warnings.warn(turn, text),
            None if std::mem::take(&mut self.warnings.has_warned) => {
                turn.log(Level::Info, "tiered storage works again".to_owned());
            }
            None => {}
        }
    }

    fn problem(&self, id: &TopicIdPartition, tracked: &Tracked) -> Option<String> {
        let own = tracked.problems.0.values().next().map(|(text, _)| text);
        let text = own.or_else(|| self.feeds.get(&tracked.feed?)?.problem.as_ref())?;
        Some(of_partition(&tracked.topic, id, tracked.is_topic_deleted, text))
    }

    /// Drops the counters of deleted topics, once their objects are removed.
    pub(super) fn forget_counters(&mut self, cluster: &Cluster) {
        let deleted = self.partitions.values().filter(|tracked| tracked.is_topic_deleted);
        let deleted: BTreeSet<&Str> = deleted.map(|tracked| &tracked.topic).collect();
        self.counters.retain(|topic, _| deleted.contains(topic) || cluster.topic_by_name(topic).is_some());
    }

    /// The statistics of the tiered topics that have a replica on this shard, and of the deleted ones that it removes.
    pub fn statistics(&self, partitions: &Partitions) -> BTreeMap<Str, TopicStatistics> {
        let mut topics: BTreeMap<Str, TopicStatistics> = BTreeMap::new();
        for (id, tracked) in &self.partitions {
            let partition = partitions.get(id);
            let is_tiered = partition.is_some_and(|partition| partition.log.stored.is_tiered());
            let mut problem = self.problem(id, tracked);
            let is_deletion_failing = tracked.is_topic_deleted && problem.is_some();
            if !is_tiered && !is_deletion_failing && tracked.remote.segments().is_empty() {
                continue;
            }
            let statistics = topics.entry(tracked.topic.clone()).or_default();
            statistics.counters = self.counters.get(&tracked.topic).copied().unwrap_or_default();
            statistics.gauges.loading_partitions += u64::from(!tracked.is_loaded);
            if problem.is_none() && tracked.feed.is_none() {
                problem = Some(format!(
                    "{METADATA_TOPIC} does not exist yet; the broker's log says if it cannot be created"
                ));
            }
            if let Some(problem) = problem {
                statistics.gauges.failing_partitions += 1;
                statistics.problem.get_or_insert(problem);
            }
            if tracked.leadership.is_some() {
                add_leader_gauges(statistics, tracked, partition);
            }
        }
        for (topic, problem) in self.deletions.problems() {
            let statistics = topics.entry(topic.clone()).or_default();
            statistics.gauges.failing_partitions += 1;
            statistics.problem.get_or_insert(problem);
        }
        topics
    }
}

/// Puts the partition's name before a problem. A new topic may have the name of a deleted one.
pub(super) fn of_partition(topic: &str, id: &TopicIdPartition, is_topic_deleted: bool, text: &str) -> String {
    let state = if is_topic_deleted { " (deleted topic)" } else { "" };
    format!("{topic}-{}{state}: {text}", id.partition)
}

fn add_leader_gauges(statistics: &mut TopicStatistics, tracked: &Tracked, partition: Option<&Partition>) {
    let gauges = &mut statistics.gauges;
    let start = partition.map(|partition| partition.log.log_start_offset());
    for segment in
        tracked.remote.segments().iter().filter(|segment| segment.state != SegmentState::CopyStarted)
    {
        let size = u64::from(segment.size);
        if segment.state == SegmentState::CopyFinished
            && start.is_some_and(|start| segment.end_offset >= start)
        {
            gauges.remote_segments += 1;
            gauges.remote_bytes += size;
        } else {
            gauges.delete_lag_segments += 1;
            gauges.delete_lag_bytes += size;
        }
    }
    if let Some(partition) = partition
        && partition.log.stored.is_tiered()
        && !partition.config.remote_log_copy_disable
    {
        let (segments, bytes) = partition.log.stored.upload_lag();
        gauges.copy_lag_segments += segments;
        gauges.copy_lag_bytes += bytes;
    }
}
