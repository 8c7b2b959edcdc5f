//! The lag of groups: in each partition of one group, and as sums by topic for many groups.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use client::{Cluster, Error, Str};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::committed::{self, Committed};
use crate::groups::{GroupKind, Listed};
use crate::offsets::{self, Offsets};
use crate::requests::RETRY_BACKOFF;
use crate::topics::{self, Topic};
use crate::{BATCH_PARTITIONS, complete_sum, grouped};

/// The most groups in one request.
pub const BATCH_GROUPS_MAX: usize = 100;

/// The offsets that a group has not read. Without a committed offset, that is the whole log. The result is negative if
/// the group is beyond the end, which only Kafka's tools show.
pub fn unread(committed: Option<i64>, start: Option<i64>, end: Option<i64>) -> Option<i64> {
    Some(end?.saturating_sub(committed.or(start)?))
}

/// A group's place in one partition.
#[derive(Clone, Debug, Default)]
pub struct Position {
    pub topic: Str,
    pub partition: i32,
    pub is_offline: bool,
    pub committed: Option<i64>,
    pub start: Option<i64>,
    pub end: Option<i64>,
    /// Whether the partition counts towards the group's lag: the group has an offset in it, or in its topic.
    pub is_counted: bool,
    pub lag: Option<i64>,
    /// The caller fills in this and `owner`.
    pub lag_seconds: Option<f64>,
    /// An index into the group's members.
    pub owner: Option<usize>,
}

impl Position {
    /// An age of 0 means that only markers of transactions or deleted records are left.
    pub fn is_behind(&self) -> bool {
        self.lag > Some(0) && self.lag_seconds != Some(0.0)
    }
}

/// The lag in these partitions. None if that of one is unknown, or if none counts.
pub fn total<'a>(positions: impl IntoIterator<Item = &'a Position>) -> Option<i64> {
    complete_sum(positions.into_iter().filter(|position| position.is_counted).map(|position| position.lag))
}

/// A topic with its start and end offsets.
pub type Logs<'a> = (&'a Topic, &'a Offsets, &'a Offsets);
/// Finds a topic by its name.
pub type FindLogs<'a> = dyn Fn(&str) -> Option<Logs<'a>> + Sync + 'a;

/// The positions in all partitions of one topic. `committed` has only offsets of that topic.
fn in_topic<'a>(
    kind: GroupKind,
    committed: &'a [Committed],
    (topic, starts, ends): Logs<'a>,
) -> impl Iterator<Item = Position> {
    let counts_uncommitted = kind.counts_uncommitted() && !committed.is_empty();
    let by_partition: HashMap<i32, &Committed> = committed.iter().map(|one| (one.partition, one)).collect();
    topic.partitions().map(move |partition| {
        let committed = by_partition.get(&partition.index);
        let offset = committed.map(|committed| committed.offset);
        let start = starts.get(partition.index);
        let end = ends.get(partition.index);
        let is_counted = offset.is_some() || counts_uncommitted;
        let lag = committed.and_then(|committed| committed.share_lag).or(unread(offset, start, end));
        Position {
            topic: topic.name.clone(),
            partition: partition.index,
            is_offline: partition.leader.is_none(),
            committed: offset,
            start,
            end,
            is_counted,
            lag: if is_counted { lag.map(|lag| lag.max(0)) } else { None },
            ..Position::default()
        }
    })
}

/// The positions of a group in all partitions of the topics in `committed` and `assigned`, sorted, and those topics.
/// Topics that are deleted or hidden are left out. A leader that does not tell its offsets is asked again for up to
/// `retry_timeout`. Read `committed` first, so that no commit is newer than the ends.
pub async fn positions(
    cluster: &Cluster,
    kind: GroupKind,
    committed: Vec<Committed>,
    assigned: Vec<Str>,
    retry_timeout: Duration,
) -> Result<(Vec<Topic>, Vec<Position>), Error> {
    let deadline = Instant::now() + retry_timeout;
    let committed = grouped(committed.into_iter().map(|one| (one.topic.clone(), one)));
    let names = Vec::from_iter(committed.keys().cloned().chain(assigned));
    loop {
        let topics = topics::existing(cluster, names.clone()).await?;
        let ends = offsets::ends(cluster, &topics).await;
        let starts = offsets::starts(cluster, &topics, &ends).await;
        let mut positions = Vec::new();
        for (at, topic) in topics.iter().enumerate() {
            let of_topic = committed.get(&topic.name).map_or(&[][..], Vec::as_slice);
            positions.extend(in_topic(kind, of_topic, (topic, &starts[at], &ends[at])));
        }
        let is_settled = positions.iter().all(|one| one.is_offline || one.start.and(one.end).is_some());
        if is_settled || Instant::now() >= deadline {
            return Ok((topics, positions));
        }
        sleep(RETRY_BACKOFF).await;
    }
}

/// What a list of groups keeps of each group's positions.
#[derive(Default)]
pub struct GroupLag {
    /// The lag in each topic in which the group has offsets, if it is known in all partitions.
    pub topics: Vec<(Str, Option<i64>)>,
    /// The caller fills this in.
    pub seconds: Option<f64>,
    pub worst: Option<Worst>,
    /// Whether some of the lag is in partitions without an offset. Its age says nothing, because a consumer may have
    /// started at their end.
    pub has_uncommitted: bool,
    /// Whether the coordinator or the leader of a partition has not answered.
    pub is_partial: bool,
    /// The lag in the partitions for which it is known.
    pub at_least: i64,
}

/// The partition with a committed offset in which a group has its largest lag.
pub struct Worst {
    pub topic: Str,
    pub partition: i32,
    pub offset: i64,
    pub lag: i64,
}

impl GroupLag {
    pub fn total(&self) -> Option<i64> {
        (!self.is_partial).then_some(self.at_least)
    }

    /// Whether the coordinator has not told in which topics the group has offsets.
    pub fn is_unread(&self) -> bool {
        self.is_partial && self.topics.is_empty()
    }

    fn unread() -> GroupLag {
        GroupLag { is_partial: true, ..GroupLag::default() }
    }

    fn new(kind: GroupKind, committed: &[Committed], find: &FindLogs<'_>) -> GroupLag {
        let mut group = GroupLag::default();
        for of_topic in committed.chunk_by(|a, b| a.topic == b.topic) {
            let Some(logs) = find(&of_topic[0].topic) else { continue };
            let positions = Vec::from_iter(in_topic(kind, of_topic, logs));
            group.topics.push((logs.0.name.clone(), total(&positions)));
            for position in positions {
                group.add(position);
            }
        }
        group.topics.shrink_to_fit();
        group
    }

    fn add(&mut self, Position { topic, partition, committed, is_counted, lag, .. }: Position) {
        self.at_least = self.at_least.saturating_add(lag.unwrap_or(0));
        match (committed, lag) {
            (_, None) => self.is_partial |= is_counted,
            (None, Some(lag)) => self.has_uncommitted |= lag > 0,
            (Some(offset), Some(lag)) => {
                if lag > self.worst.as_ref().map_or(0, |worst| worst.lag) {
                    self.worst = Some(Worst { topic, partition, offset, lag });
                }
            }
        }
    }
}

/// The lag of all these groups, unless a part of it is unknown.
pub fn of_all<'a>(groups: impl Iterator<Item = &'a GroupLag>) -> Option<i64> {
    complete_sum(groups.map(GroupLag::total).chain([Some(0)]))
}

/// The lag of each group. A group that the user may not describe, or that has been deleted, is left out.
pub async fn of_groups(cluster: &Cluster, groups: &[Listed], find: &FindLogs<'_>) -> HashMap<Str, GroupLag> {
    let batches = by_coordinator(groups.iter()).into_iter();
    let asked = batches.map(|((broker, kind), ids)| of_coordinator(cluster, broker, kind, ids, find));
    join_all(asked).await.into_iter().flatten().collect()
}

/// A request cannot limit its response, so the groups of one request are chosen by the size of the last response.
async fn of_coordinator(
    cluster: &Cluster,
    broker: i32,
    kind: GroupKind,
    mut ids: Vec<Str>,
    find: &FindLogs<'_>,
) -> Vec<(Str, GroupLag)> {
    let mut lags = Vec::new();
    let mut count = 4;
    while !ids.is_empty() {
        let batch = ids.split_off(ids.len().saturating_sub(count));
        let groups = match committed::of_groups(cluster, broker, kind, batch.clone()).await {
            Ok(groups) => groups,
            Err(error) => {
                if error.is_retriable() {
                    lags.extend(ids.into_iter().chain(batch).map(|id| (id, GroupLag::unread())));
                }
                break;
            }
        };
        let mut partitions = 1;
        for (id, offsets) in groups {
            match offsets {
                Ok(offsets) => {
                    partitions += offsets.len();
                    lags.push((id.detached(), GroupLag::new(kind, &offsets, find)));
                }
                Err(error) if error.is_retriable() => lags.push((id.detached(), GroupLag::unread())),
                Err(_) => {}
            }
        }
        count = (count * BATCH_PARTITIONS / partitions).clamp(1, BATCH_GROUPS_MAX.min(count * 4));
    }
    lags
}

/// The ids of the groups that one request can name together.
pub fn by_coordinator<'a>(groups: impl Iterator<Item = &'a Listed>) -> BTreeMap<(i32, GroupKind), Vec<Str>> {
    grouped(groups.map(|group| ((group.coordinator, group.kind), group.id.clone())))
}
