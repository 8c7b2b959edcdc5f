//! Writes offset syncs. A lost sync only makes a group read more records again, so a slow or failing cluster never holds
//! up the copying.

use std::sync::Arc;
use std::time::Duration;

use client::{Producer, ProducerRecord};
use connect_api::{Config, Error, Health, Result, TopicPartition};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::flow;
use crate::formats::{OffsetPair, OffsetSync};

const QUEUED_MAX: usize = 10_000;
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Decides which copied records of a partition get a sync.
#[derive(Default)]
pub struct SyncState {
    last_copied: Option<OffsetPair>,
    last_synced: Option<OffsetPair>,
}

impl SyncState {
    /// Notes a copied record. Returns whether it needs a sync at once.
    fn on_copied(&mut self, copied: OffsetPair, lag_max: i64) -> bool {
        let (Some(before), Some(synced)) = (self.last_copied.replace(copied), self.last_synced) else {
            return true;
        };
        copied.upstream - before.upstream != 1
            || copied.downstream < before.downstream
            || copied.downstream - synced.downstream > lag_max
    }
}

pub struct SyncWriter {
    queue: mpsc::Sender<OffsetSync>,
    sending: JoinSet<()>,
    lag_max: i64,
}

impl SyncWriter {
    pub fn new(config: &Config, health: Health) -> Result<SyncWriter> {
        let (side, topic) = flow::offset_syncs(config);
        let (queue, queued) = mpsc::channel(QUEUED_MAX);
        let mut sending = JoinSet::new();
        sending.spawn_local(send_all(
            side.producer(config, "offset-syncs-producer")?,
            topic.into(),
            queued,
            health,
        ));
        Ok(SyncWriter { queue, sending, lag_max: config.integer("offset.lag.max") })
    }

    pub fn on_copied(&self, partition: &TopicPartition, state: &mut SyncState, copied: OffsetPair) {
        if state.on_copied(copied, self.lag_max) {
            self.sync_last(partition, state);
        }
    }

    /// Writes a sync for the last copied record, unless it has one.
    pub fn sync_last(&self, partition: &TopicPartition, state: &mut SyncState) {
        if let Some(offsets) = state.last_copied.filter(|_| state.last_copied != state.last_synced) {
            let is_queued = self.queue.try_send(OffsetSync { partition: partition.clone(), offsets }).is_ok();
            state.last_synced = is_queued.then_some(offsets);
        }
    }

    /// Gives the queued syncs a short time to be written.
    pub async fn close(self) {
        let SyncWriter { queue, mut sending, .. } = self;
        drop(queue);
        let _ = timeout(CLOSE_TIMEOUT, sending.join_next()).await;
    }
}

async fn send_all(
    producer: Producer,
    topic: Arc<str>,
    mut queued: mpsc::Receiver<OffsetSync>,
    health: Health,
) {
    let mut syncs = Vec::new();
    while queued.recv_many(&mut syncs, QUEUED_MAX).await > 0 {
        match send(&producer, &topic, &syncs).await {
            Ok(()) => health.clear_warning("syncs"),
            Err(error) => {
                let text = format_args!(
                    "Writing offset syncs to {topic} failed, so groups may read more records again on the target: {error}"
                );
                health.warn("syncs", text);
            }
        }
        syncs.clear();
    }
}

async fn send(producer: &Producer, topic: &Arc<str>, syncs: &[OffsetSync]) -> Result<()> {
    let mut deliveries = Vec::new();
    for sync in syncs {
        let (key, value) = sync.encode().map_err(Error::failed)?;
        let record = ProducerRecord {
            topic: topic.clone(),
            partition: Some(0),
            key: Some(key),
            value: Some(value),
            ..Default::default()
        };
        deliveries.push(producer.send(record).await?);
    }
    for delivery in deliveries {
        delivery.wait().await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_record_a_gap_a_shrunk_copy_and_the_lag_get_a_sync() {
        let mut state = SyncState::default();
        let copies = [(5, 50), (6, 51), (7, 52), (8, 53), (9, 54), (11, 55), (12, 56), (13, 0), (14, 1)];
        let mut synced = Vec::new();
        for (upstream, downstream) in copies {
            if state.on_copied(OffsetPair { upstream, downstream }, 2) {
                state.last_synced = state.last_copied;
                synced.push(upstream);
            }
        }
        assert_eq!(synced, [5, 8, 11, 13]);
    }
}
