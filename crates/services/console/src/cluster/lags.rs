//! The lag of all groups. Offsets are read for a few groups at a time, and only their sums by topic are kept.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use client::{Cluster, Str};
use cluster_view::groups::{self, Listed, STREAMS_ASSIGNOR};
use cluster_view::lag::{BATCH_GROUPS_MAX, GroupLag, by_coordinator, of_groups};
use cluster_view::topics;

use super::commit_interval::commit_interval;
use super::read::ages::Ages;
use super::snapshot::{Layout, Traffic};

/// The most records whose age one round fetches.
const FETCHES_MAX: usize = 32;
/// A group that is further behind is slow.
pub const SLOW_SECONDS: f64 = 10.0;

#[derive(Default)]
pub struct Lags {
    /// Whether each coordinator has listed its groups and told their offsets.
    pub is_complete: bool,
    pub groups: HashMap<Str, GroupLag>,
    pub members: HashMap<Str, usize>,
    pub topics: HashMap<Str, Readers>,
    /// The classic groups with the assignor of Kafka Streams.
    pub classic_applications: HashSet<Str>,
    /// Of the groups that have members.
    pub commit_intervals: HashMap<Str, Duration>,
}

/// The groups that have offsets in a topic.
#[derive(Clone, Copy, Default)]
pub struct Readers {
    pub groups: usize,
    pub largest_lag: Option<i64>,
}

impl Lags {
    pub async fn read(cluster: &Cluster, layout: &Layout, traffic: &Traffic, ages: &Ages) -> Lags {
        let ends = |name: &str| {
            let topic = topics::find(&layout.topics, name)?;
            traffic.of(topic).map(|offsets| (topic, &offsets.starts, &offsets.ends))
        };
        let mut lags = Lags { groups: of_groups(cluster, &layout.groups, &ends).await, ..Default::default() };
        lags.is_complete = layout.group_omission.is_none() && !lags.groups.values().any(GroupLag::is_unread);
        lags.add_members(cluster, &layout.groups).await;
        for (topic, lag) in lags.groups.values().flat_map(|group| &group.topics) {
            let readers =
                lags.topics.entry(topic.clone()).or_insert(Readers { groups: 0, largest_lag: *lag });
            readers.groups += 1;
            readers.largest_lag = readers.largest_lag.zip(*lag).map(|(largest, lag)| largest.max(lag));
        }
        lags.add_seconds(cluster, layout, traffic, ages).await;
        for group in lags.groups.values_mut().filter(|group| group.has_uncommitted) {
            // 0 would mean that nothing is left to read.
            group.seconds = group.seconds.filter(|seconds| *seconds > 0.0);
        }
        lags
    }

    /// Adds how many members each group has, and what kind of program they are.
    async fn add_members(&mut self, cluster: &Cluster, groups: &[Listed]) {
        let (empty, others): (Vec<_>, Vec<_>) = groups.iter().partition(|group| group.state == "Empty");
        self.members.extend(empty.into_iter().map(|group| (group.id.clone(), 0)));
        for ((broker, kind), ids) in by_coordinator(others.into_iter()) {
            for batch in ids.chunks(BATCH_GROUPS_MAX) {
                let Ok(described) = groups::describe(cluster, broker, kind, batch.to_vec()).await else {
                    break;
                };
                for group in described.into_iter().flatten() {
                    if group.assignor.as_deref() == Some(STREAMS_ASSIGNOR) {
                        self.classic_applications.insert(group.listed.id.clone());
                    }
                    self.commit_intervals.insert(group.listed.id.clone(), commit_interval(&group));
                    self.members.insert(group.listed.id, group.members.len());
                }
            }
        }
    }

    /// The rate of a topic gives an estimate for free. Where that estimate is missing or alarming, the age of a record
    /// replaces it, for the groups with the largest lag first.
    async fn add_seconds(&mut self, cluster: &Cluster, layout: &Layout, traffic: &Traffic, ages: &Ages) {
        let mut groups = Vec::from_iter(self.groups.values_mut());
        groups.sort_by_cached_key(|group| Reverse(group.at_least));
        let mut budget = FETCHES_MAX;
        for group in groups {
            let Some(worst) = &group.worst else {
                group.seconds = group.total().map(|_| 0.0);
                continue;
            };
            let Some(topic) = topics::find(&layout.topics, &worst.topic) else { continue };
            let rate = traffic.of(topic).and_then(|one| one.records_per_second).filter(|rate| *rate > 0.0);
            let lag = group.topics.iter().find(|(name, _)| *name == topic.name).and_then(|(_, lag)| *lag);
            // The rate would make an age of the records in partitions without an offset.
            let rate = if group.has_uncommitted { None } else { rate };
            let estimate = lag.zip(rate).map(|(lag, rate)| (lag as f64 / rate * 10.0).ceil() / 10.0);
            let start = traffic.of(topic).and_then(|one| one.starts.get(worst.partition));
            let unread = worst.offset.max(start.unwrap_or(0))..worst.offset.saturating_add(worst.lag);
            let mut nothing = 0;
            let budget = if estimate.is_some_and(|seconds| seconds <= SLOW_SECONDS) {
                &mut nothing
            } else {
                &mut budget
            };
            group.seconds =
                ages.seconds(cluster, (topic, worst.partition), unread, budget).await.or(estimate);
        }
    }
}
