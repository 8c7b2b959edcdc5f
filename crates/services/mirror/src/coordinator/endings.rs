//! Opens the topics that are stopping to producers, when their open transactions are aborted and all their records are
//! committed. Each step can be repeated.

use std::collections::BTreeMap;
use std::time::Duration;

use client::raw::Connection;
use client::{Cluster, TopicPartition};
use mirror_rules::ENDING_EPOCH_GAP;
use mirror_rules::command::Command;
use mirror_rules::state::Phase;
use tokio::time::{sleep, timeout};

use super::{CHECK_INTERVAL, Coordinator};
use crate::requests::{self, Asked, Bound, all, at_leaders};
use crate::{MirroredTopic, Result};

/// A failover does not wait longer for a source that may be gone.
const SOURCE_TIMEOUT: Duration = Duration::from_millis(1500);

type EndsByTopic = BTreeMap<String, BTreeMap<TopicPartition, i64>>;
const RETRY_TIME: Duration = Duration::from_secs(1);

impl Coordinator {
    pub(super) async fn end_forever(&self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            let topics = self.topics_in(|phase| phase == Phase::Stopping);
            let outcome = if topics.is_empty() { Ok(()) } else { self.end(topics).await };
            self.note_waiting(Phase::Stopping, outcome);
        }
    }

    async fn end(&self, mut topics: Vec<MirroredTopic>) -> Result<()> {
        let own = &self.mirror.destination.admin.cluster;
        let finish = bytes::Bytes::from(Command::Finish.encode(&[]));
        let wanted =
            topics.iter().flat_map(MirroredTopic::partitions).map(|name| (name, finish.clone())).collect();
        let finished = at_leaders(own, wanted, RETRY_TIME, requests::run_commands).await;
        // A partition without a leader holds up only its own topic.
        topics.retain(|topic| topic.partitions().all(|name| finished[&name].is_ok()));
        let copied = copied_ends(own, &topics, RETRY_TIME).await?;
        let mut source_ends =
            timeout(SOURCE_TIMEOUT, self.last_source_ends(&topics)).await.unwrap_or_default();
        let mut is_confirmed = false;
        if !source_ends.is_empty()
            && let Ok(Ok(ends)) = timeout(SOURCE_TIMEOUT, self.confirmed_source_ends(&topics)).await
        {
            source_ends = ends;
            is_confirmed = true;
        }
        let mut stopped = Vec::new();
        for topic in &topics {
            let mut transition = topic.entry.to(Phase::Stopped);
            let uncopied =
                |(name, end): (&TopicPartition, &i64)| (end - copied.get(name).unwrap_or(&0)).max(0);
            let count = source_ends.get(&*topic.name).map(|ends| ends.iter().map(uncopied).sum());
            // A former leader may lack records, so it cannot show that none is missing.
            transition.to.uncopied = count.filter(|count| is_confirmed || *count > 0);
            stopped.push((topic.id, transition));
        }
        self.mirror.destination.change_phases(&stopped).await?;
        Ok(all(finished).map(drop)?)
    }

    async fn confirmed_source_ends(&self, topics: &[MirroredTopic]) -> Result<EndsByTopic> {
        self.mirror.source()?.confirm_leaders(topics, Duration::ZERO).await?;
        Ok(self.last_source_ends(topics).await)
    }

    /// The ends of the topics for which the source can tell all of them, with partitions that were never copied.
    async fn last_source_ends(&self, topics: &[MirroredTopic]) -> EndsByTopic {
        let Ok(source) = self.mirror.source() else { return BTreeMap::new() };
        let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
        let Ok(found) = source.topics(Some(&names)).await else { return BTreeMap::new() };
        let original = |topic: &MirroredTopic| {
            Some(MirroredTopic {
                partition_count: found.original(topic).ok()?.partitions.len() as i32,
                ..topic.clone()
            })
        };
        let originals: Vec<MirroredTopic> = topics.iter().filter_map(original).collect();
        let partitions = originals.iter().flat_map(MirroredTopic::partitions);
        let ends =
            requests::offsets_at_leaders(source.cluster(), partitions, Bound::HighWatermark, Duration::ZERO)
                .await;
        let of_topic = |topic: &MirroredTopic| {
            let ends = topic.partitions().map(|name| Some((name.clone(), *ends[&name].as_ref().ok()?)));
            Some((topic.name.to_string(), ends.collect::<Option<_>>()?))
        };
        originals.iter().filter_map(of_topic).collect()
    }
}

/// Where the source's records end in topics that are stopping or stopped: at the first epoch after the gap.
pub async fn copied_ends(
    own: &Cluster,
    topics: &[MirroredTopic],
    retry_time: Duration,
) -> Result<BTreeMap<TopicPartition, i64>> {
    let wanted = topics.iter().flat_map(MirroredTopic::partitions).map(|name| (name, ())).collect();
    let ask = async |connection: &Connection, asked: &Asked<()>| {
        let before_gap = |(name, (epoch, ())): (&TopicPartition, &(i32, ()))| {
            (name.clone(), (*epoch, epoch - ENDING_EPOCH_GAP))
        };
        requests::epoch_ends(connection, &asked.iter().map(before_gap).collect()).await
    };
    let ends = all(at_leaders(own, wanted, retry_time, ask).await)?;
    Ok(ends.into_iter().map(|(name, end)| (name, end.end_offset)).collect())
}
