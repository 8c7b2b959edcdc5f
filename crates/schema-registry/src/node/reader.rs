//! Follows the topic, and applies its records to the state.

use std::time::Duration;

use client::{Admin, Consumer, ConsumerConfig, ConsumerRecord, Error, LATEST, OffsetReset};

use super::{Node, RETRY_PAUSE};
use crate::record::{Entry, Record};
use crate::state::State;

const FETCH_BYTES: i32 = 4 << 20;
const CATCH_UP_TIME: Duration = Duration::from_secs(5);

impl Node {
    /// Returns only if the topic cannot be read at the start. Later, it waits for the cause to be mended.
    pub async fn follow(&self) -> Error {
        let config = ConsumerConfig {
            auto_commit: false,
            offset_reset: OffsetReset::Earliest,
            max_poll_records: 2000,
            max_partition_fetch_bytes: FETCH_BYTES,
            allow_auto_create_topics: false,
            ..ConsumerConfig::default()
        };
        let mut consumer = Consumer::new(self.cluster.with_own_connections(), config);
        consumer.assign([self.partition.clone()]);
        let mut has_read = false;
        loop {
            // The end of a compacted topic may have no record, so the position counts and not the last offset.
            match consumer.poll(RETRY_PAUSE).await {
                Ok(records) => self.apply(&records, consumer.position(&self.partition)),
                Err(error) if !has_read && !error.is_retriable() => {
                    return error;
                }
                Err(error) => {
                    tracing::warn!("schema registry: cannot read {}: {error}", self.settings.topic);
                    tokio::time::sleep(10 * RETRY_PAUSE).await;
                }
            }
            has_read = true;
            tokio::task::yield_now().await;
        }
    }

    fn apply(&self, records: &[ConsumerRecord], position: Option<i64>) {
        let Some(position) = position else { return };
        let has_gone_back = records.first().map_or(position, |first| first.offset) < *self.applied.borrow();
        if has_gone_back {
            let topic = &self.settings.topic;
            tracing::warn!(
                "schema registry: {topic} was truncated or created again, so it is read from its start"
            );
            self.applied.send_replace(0);
            self.state.change(|state| *state = State::new(self.settings.level));
        }
        let entries = records.iter().filter_map(|record| {
            let key = record.key.as_deref().unwrap_or_default();
            match Entry::read(key, record.value.as_deref(), record.timestamp) {
                Ok(Entry { record: Record::Noop, .. }) => None,
                entry => Some((record.offset, entry)),
            }
        });
        let (entries, mut skipped): (Vec<_>, _) = (entries.collect(), Vec::new());
        if !entries.is_empty() {
            self.state.change(|state| {
                for (offset, entry) in entries {
                    skipped.extend(entry.and_then(|entry| state.apply(entry)).err().map(|why| (offset, why)));
                }
            });
        }
        for (offset, why) in skipped {
            tracing::warn!(
                "schema registry: the record at offset {offset} of {} is skipped: {why}",
                self.settings.topic
            );
        }
        self.applied.send_replace(position);
    }

    /// Waits until the state has the records before this offset.
    pub async fn reach(&self, offset: i64) {
        let _ = self.applied.subscribe().wait_for(|applied| *applied >= offset).await;
    }

    /// Waits until the state has all that the topic has now.
    pub async fn catch_up(&self) -> Result<(), Error> {
        let mut ends = Admin::new(self.cluster.clone()).offsets(&[(self.partition.clone(), LATEST)]).await?;
        self.reach(ends.remove(&self.partition).unwrap_or(Ok(0))?).await;
        Ok(())
    }

    /// Whether the topic had records after the offset `applied`. They are in the state now. A cluster that does not answer
    /// only delays the caller.
    pub async fn has_news_after(&self, applied: i64) -> bool {
        self.try_to_catch_up().await;
        *self.applied.borrow() != applied
    }

    /// Like `catch_up`, but it gives up after a while.
    pub async fn try_to_catch_up(&self) {
        let _ = tokio::time::timeout(CATCH_UP_TIME, self.catch_up()).await;
    }
}
