//! How many dead letters of each share group are not resent. Offsets cannot tell that: groups may share a topic, and a
//! resend adds records to it. So the end of each partition is read, and again only after its offsets have changed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use client::{AclOperation, Cluster, DeadLetters, LetterFilter, LetterId, Str, Uuid};
use cluster_view::groups::{GroupKind, Listed};
use cluster_view::{allows, topics};
use gateway::Access;
use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use utoipa::ToSchema;

use super::configs;
use crate::cluster::snapshot::Snapshot;
use crate::recent::Recent;

/// The most records that a count reads of one topic.
const RECORDS_MAX: i64 = 10_000;
/// A topic that keeps growing is read for at most one part in this many of the time.
const PAUSE_FACTOR: u32 = 10;

/// The dead letters that are not resent.
#[derive(Clone, Copy, Default, Serialize, ToSchema)]
pub struct LetterCount {
    pub count: u64,
    /// Whether there may be more, in records that were not read.
    is_partial: bool,
}

impl LetterCount {
    pub const UNKNOWN: LetterCount = LetterCount { count: 0, is_partial: true };

    pub fn plus(self, other: LetterCount) -> LetterCount {
        LetterCount { count: self.count + other.count, is_partial: self.is_partial || other.is_partial }
    }
}

#[derive(Default)]
struct Counts {
    of_groups: Recent<BTreeMap<Str, LetterCount>>,
    of_partitions: Mutex<BTreeMap<Place, Counted>>,
}

/// A group, and a partition of its dead letter topic.
type Place = (Str, Uuid, i32);

struct Counted {
    offsets: Range<i64>,
    letters: LetterCount,
    next_reading: Instant,
}

/// The counts of the groups that have a dead letter topic which the caller may read. They are as old as the snapshot.
pub async fn letter_counts(access: &Access, snapshot: &Snapshot) -> Arc<BTreeMap<Str, LetterCount>> {
    if queues(snapshot).next().is_none() {
        return Arc::default();
    }
    let reading = client::boxed(count_all(access.clone(), snapshot.clone()));
    access.shared::<Counts>().of_groups.get(reading).await
}

/// The share groups that the caller may describe. Describe on the cluster lists others too.
pub fn queues(snapshot: &Snapshot) -> impl Iterator<Item = &Listed> {
    let has_answered = |id| snapshot.lags.as_ref().is_some_and(|lags| lags.groups.contains_key(id));
    snapshot
        .layout
        .groups
        .iter()
        .filter(move |group| group.kind == GroupKind::Share && has_answered(&group.id))
}

async fn count_all(access: Access, snapshot: Snapshot) -> BTreeMap<Str, LetterCount> {
    let mut totals: BTreeMap<Str, LetterCount> = BTreeMap::new();
    // Other requests of the caller must not wait behind fetches. These connections open only if they are used.
    let fetching = access.cluster.with_own_connections();
    let groups = configs::readable(&access.cluster, &Vec::from_iter(queues(&snapshot))).await;
    let counts = access.shared::<Counts>();
    let mut kept = counts.of_partitions.lock().await;
    let mut earlier = std::mem::take(&mut *kept);
    for (group, name) in configs::dead_letter_topics(&access.cluster, &groups).await {
        let Some(topic) = topics::find(&snapshot.layout.topics, &name) else { continue };
        let Some(traffic) = snapshot.traffic.as_ref().and_then(|traffic| traffic.of(topic)) else { continue };
        if !allows(topic.operations, AclOperation::Read) {
            continue;
        }
        let total = totals.entry(group.clone()).or_default();
        let records_max = (RECORDS_MAX / topic.partition_count().max(1) as i64).max(1);
        for partition in topic.partitions().map(|partition| partition.index) {
            let Some((start, end)) = traffic.starts.get(partition).zip(traffic.ends.get(partition)) else {
                *total = total.plus(LetterCount::UNKNOWN);
                continue;
            };
            let place = (group.clone(), topic.id, partition);
            let counted = match earlier.remove(&place) {
                Some(counted) if counted.offsets == (start..end) => counted,
                Some(counted) if Instant::now() < counted.next_reading => counted,
                _ => count(&fetching, &name, &place, start..end, records_max).await,
            };
            *total = total.plus(counted.letters);
            kept.insert(place, counted);
        }
    }
    totals
}

/// The mark of a resent letter follows the letter, so the count is exact for the records that it reads.
async fn count(
    cluster: &Cluster,
    topic: &str,
    place: &Place,
    offsets: Range<i64>,
    records_max: i64,
) -> Counted {
    let began = Instant::now();
    if offsets.is_empty() {
        return Counted { offsets, letters: LetterCount::default(), next_reading: began };
    }
    let (group, _, partition) = place;
    let first = offsets.start.max(offsets.end - records_max);
    let mut filter = LetterFilter::default();
    filter.group = Some(group.to_string());
    filter.partition = Some(*partition);
    filter.after = Some(LetterId { partition: *partition, offset: first - 1 });
    filter.skips_resent = true;
    filter.limit = 0;
    let outcome = timeout(cluster_view::TIMEOUT, DeadLetters::new(cluster, topic).list(&filter)).await;
    let next_reading = Instant::now() + began.elapsed() * PAUSE_FACTOR;
    match outcome {
        Ok(Ok(page)) => {
            let letters = LetterCount { count: page.total, is_partial: first > offsets.start };
            Counted { offsets, letters, next_reading }
        }
        // No partition has these offsets, so it is read again after the pause.
        _ => Counted { offsets: -1..-1, letters: LetterCount::UNKNOWN, next_reading },
    }
}
