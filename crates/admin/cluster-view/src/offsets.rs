//! Offsets of partitions, from their leaders. A broker has the first and the last offset in memory, so it opens no file
//! for them.

use client::messages::ListOffsetsRequest;
use client::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use client::{Cluster, EARLIEST, LATEST};
use futures_util::future::join_all;

use crate::topics::Topic;
use crate::{BATCH_PARTITIONS, ask, complete_sum, grouped, known};

/// The leader did not answer, or the partition has none.
const UNKNOWN: i64 = -2;

/// One offset for each partition of a topic.
#[derive(Clone, Debug, Default)]
pub struct Offsets(Box<[i64]>);

impl Offsets {
    pub fn get(&self, partition: i32) -> Option<i64> {
        self.0.get(usize::try_from(partition).ok()?).copied().and_then(known)
    }

    /// The sum, if all offsets are known.
    pub fn total(&self) -> Option<i64> {
        self.0.iter().try_fold(0i64, |total, offset| Some(total.saturating_add(known(*offset)?)))
    }

    /// How far these offsets are beyond `earlier`, if both know all partitions that they have in common.
    pub fn beyond(&self, earlier: &Offsets) -> Option<i64> {
        complete_sum(
            self.0.iter().zip(&earlier.0).map(|(now, then)| Some((known(*now)? - known(*then)?).max(0))),
        )
    }
}

/// The index of a topic in a list, and a partition of it.
type Place = (u32, i32);

/// For each topic, the high watermarks.
pub async fn ends(cluster: &Cluster, topics: &[Topic]) -> Vec<Offsets> {
    at_time(cluster, topics, LATEST).await
}

/// For each topic, the first offsets. A partition that ends at 0 starts there, and is not asked.
pub async fn starts(cluster: &Cluster, topics: &[Topic], ends: &[Offsets]) -> Vec<Offsets> {
    let start = |end: &i64| if *end == 0 { 0 } else { UNKNOWN };
    let offsets = ends.iter().map(|ends| Offsets(ends.0.iter().map(start).collect())).collect();
    fill(cluster, topics, EARLIEST, offsets).await
}

/// For each topic, the offsets of the first records at or after a time.
pub async fn at_time(cluster: &Cluster, topics: &[Topic], timestamp: i64) -> Vec<Offsets> {
    let offsets = topics.iter().map(|topic| Offsets(vec![UNKNOWN; topic.partition_count()].into())).collect();
    fill(cluster, topics, timestamp, offsets).await
}

async fn fill(
    cluster: &Cluster,
    topics: &[Topic],
    timestamp: i64,
    mut offsets: Vec<Offsets>,
) -> Vec<Offsets> {
    let by_leader = grouped((0u32..).zip(topics).zip(&offsets).flat_map(|((at, topic), offsets)| {
        let unknown = topic.partitions().filter(|one| offsets.get(one.index).is_none());
        unknown.filter_map(move |one| Some((one.leader?, (at, one.index))))
    }));
    let asked =
        by_leader.into_iter().map(|(leader, places)| of_leader(cluster, topics, leader, places, timestamp));
    for ((topic, partition), offset) in join_all(asked).await.into_iter().flatten() {
        if let Some(place) = offsets[topic as usize].0.get_mut(partition as usize) {
            *place = offset;
        }
    }
    offsets
}

async fn of_leader(
    cluster: &Cluster,
    topics: &[Topic],
    leader: i32,
    places: Vec<Place>,
    timestamp: i64,
) -> Vec<(Place, i64)> {
    let mut found = Vec::with_capacity(places.len());
    for batch in places.chunks(BATCH_PARTITIONS) {
        let Ok(response) = ask(cluster, leader, &request(topics, batch, timestamp)).await else { break };
        for topic in response.topics {
            let Ok(at) = topics.binary_search_by(|one| one.name.cmp(&topic.name)) else { continue };
            let answered = topic.partitions.iter().filter(|one| one.error_code == 0);
            found.extend(answered.map(|one| ((at as u32, one.partition_index), one.offset)));
        }
    }
    found
}

fn request(topics: &[Topic], places: &[Place], timestamp: i64) -> ListOffsetsRequest {
    let partition = |(_, partition_index): &Place| ListOffsetsPartition {
        partition_index: *partition_index,
        current_leader_epoch: -1,
        timestamp,
    };
    let topics = places.chunk_by(|a, b| a.0 == b.0).map(|of_topic| ListOffsetsTopic {
        name: topics[of_topic[0].0 as usize].name.clone(),
        partitions: of_topic.iter().map(partition).collect(),
    });
    ListOffsetsRequest { replica_id: -1, topics: topics.collect(), timeout_ms: 10_000, ..Default::default() }
}
