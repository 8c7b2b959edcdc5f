//! Reads one of MirrorMaker's own topics up to its present end, and later goes on from there.

use client::{Cluster, Consumer, ConsumerRecord, IsolationLevel, LATEST, OffsetReset, list_offsets};
use connect_api::{Config, Result, TopicPartition};
use std::time::Duration;

use crate::clients::Side;

/// A poll that finds only the marker of a transaction moves the position, but returns only after this time.
const POLL_WAIT: Duration = Duration::from_millis(100);

pub struct Tail {
    cluster: Cluster,
    consumer: Consumer,
    partition: TopicPartition,
}

impl Tail {
    pub fn new(config: &Config, side: Side, topic: &str, role: &str) -> Result<Tail> {
        let (cluster, mut options) = side.consumer_parts(config, role)?;
        // The user's settings are meant for the copied topics. An aborted checkpoint must be written again.
        options.offset_reset = OffsetReset::Earliest;
        options.isolation_level = IsolationLevel::ReadCommitted;
        let mut consumer = Consumer::new(cluster.clone(), options);
        let partition = TopicPartition { topic: topic.into(), partition: 0 };
        consumer.assign([partition.clone()]);
        Ok(Tail { cluster, consumer, partition })
    }

    /// No record is lost if the future is dropped.
    pub async fn read(&mut self, mut take: impl FnMut(ConsumerRecord)) -> Result<(), client::Error> {
        // With the end offset of a former leader, the task would translate offsets with old records.
        self.cluster.confirm_leaders_or_warn(std::slice::from_ref(&self.partition)).await;
        let wanted = [(self.partition.clone(), LATEST)];
        let listed =
            list_offsets(&self.cluster, IsolationLevel::ReadCommitted, &wanted).await.into_values().next();
        let end = listed.transpose()?.map_or(0, |listed| listed.offset);
        // A position after the end means that the topic was replaced.
        if self.consumer.position(&self.partition).is_some_and(|position| position > end) {
            self.consumer.seek_to_time(&self.partition, client::EARLIEST);
        }
        while self.consumer.position(&self.partition).unwrap_or(0) < end {
            self.consumer.poll(POLL_WAIT).await?.into_iter().for_each(&mut take);
        }
        Ok(())
    }
}
