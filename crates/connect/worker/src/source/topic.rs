//! A topic that a source writes: its creation, its partitions, and the choice of a partition for a record.

use std::sync::Arc;

use client::{Cluster, ErrorCode, Partitioning, ProducerConfig, partition_of_key};
use tokio::time::Instant;

use crate::clients::with_retries;
use crate::task::TaskRun;
use crate::{Error, KnownTopic};

/// Records without a key go to one partition until it has got this many bytes, as with Kafka's default `batch.size`.
const STICKY_BYTES: usize = 16 << 10;

pub struct Topic {
    pub name: Arc<str>,
    pub partitions: i32,
    pub looked_up: Instant,
    /// The result of the lookup, until `compare` takes it.
    pub uncompared: Option<KnownTopic>,
    /// The partition of the next record without a key.
    current: i32,
    current_bytes: usize,
    /// The size of the last batch, with which the next one is allocated.
    pub batch_bytes: usize,
}

impl Topic {
    /// Waits until the topic exists and has more than `above` partitions. The broker may create it.
    pub async fn look_up(cluster: &Cluster, name: &Arc<str>, above: i32) -> Result<Topic, Error> {
        let attempt = || async {
            let response = cluster.refresh_or_create(&[name]).await?;
            let topic = response.topics.iter().find(|topic| topic.name.as_deref() == Some(name));
            let denied = ErrorCode::TopicAuthorizationFailed;
            if topic.is_some_and(|topic| topic.error_code == denied.code()) {
                let advice =
                    "The connector's user needs the permission Write on it, and Create if it does not exist.";
                return Err(client::Error::Broker(denied, Some(format!("{} {advice}", denied.message()))));
            }
            topic.map_or(Ok(()), |topic| client::Error::check(topic.error_code, None))?;
            let count = topic.map_or(0, |topic| topic.partitions.len() as i32);
            let missing = || Some(format!("it has no partition {above}"));
            if count > above {
                Ok((count, topic.map(|topic| KnownTopic::new(&response, topic))))
            } else {
                Err(client::Error::Broker(ErrorCode::UnknownTopicOrPartition, missing()))
            }
        };
        let found = with_retries(cluster, &format!("find the topic {name}"), attempt).await;
        let (partitions, uncompared) = found.map_err(|error| {
            Error::from(error).during(format_args!("Could not write to the topic '{name}'"))
        })?;
        let current = (crate::metrics::now_ms() % i64::from(partitions)) as i32;
        let current = cluster.next_partition_in_rack(name, current, partitions).unwrap_or(current);
        Ok(Topic {
            name: Arc::clone(name),
            partitions,
            looked_up: Instant::now(),
            uncompared,
            current,
            current_bytes: 0,
            batch_bytes: 0,
        })
    }

    /// Reports the changes of the topic that a sink cannot see if it starts later.
    #[cold]
    pub fn compare(&mut self, run: &TaskRun<'_>, is_placed_by_key: bool) {
        let name = &self.name;
        let Some(mut current) = self.uncompared.take() else { return };
        if let Some(earlier) = run.earlier_topic(name, &current) {
            current.since_ms = earlier.since_ms;
            if current.replaces(&earlier) {
                run.instance.health.of_run().report_gap(
                    &format!("worker.recreated.{name}"),
                    format_args!(
                        "The topic {name} was deleted and recreated, so it lacks the source's earlier records. To send them \
                         again, reset the source's offsets or take a snapshot."
                    ),
                );
            } else if is_placed_by_key && current.partitions > earlier.partitions {
                run.report_moved_keys(name, "more partitions");
            }
        }
        run.remember(name, current);
    }

    #[inline]
    pub fn choose_partition(&mut self, key: Option<&[u8]>, config: &ProducerConfig) -> i32 {
        match (config.partitioning, key) {
            (Partitioning::RoundRobin, _) => self.current = (self.current + 1) % self.partitions,
            (_, Some(key)) if !config.ignore_keys => return partition_of_key(key, self.partitions),
            _ => {}
        }
        self.current
    }

    /// Moves on to the next partition that has a leader, once the current one has had its share. With
    /// `partitioner.rack.aware`, it prefers the leaders in the rack.
    pub fn on_batch(&mut self, partition: i32, bytes: usize, cluster: &Cluster, config: &ProducerConfig) {
        self.batch_bytes = bytes;
        if partition != self.current {
            return;
        }
        self.current_bytes += bytes;
        if self.current_bytes >= STICKY_BYTES {
            let known = cluster.known_topic(&self.name);
            let has_leader = |number: &i32| {
                known
                    .as_ref()
                    .is_none_or(|topic| topic.partition(*number).is_some_and(|one| one.leader.is_some()))
            };
            let in_rack = match config.partitioning {
                Partitioning::Default => {
                    cluster.next_partition_in_rack(&self.name, self.current, self.partitions)
                }
                Partitioning::RoundRobin => None,
            };
            let mut cycle = (1..=self.partitions).map(|step| (self.current + step) % self.partitions);
            let next = in_rack.or_else(|| cycle.find(has_leader));
            (self.current, self.current_bytes) = (next.unwrap_or(self.current), 0);
        }
    }
}
