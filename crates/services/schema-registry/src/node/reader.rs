//! Follows the topic, and applies its records to the state. Other threads parse the batches meanwhile, which shortens the start.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use client::{Admin, Consumer, ConsumerConfig, ConsumerRecord, Error, LATEST, OffsetReset};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::{Node, RETRY_BACKOFF};
use crate::record::{Entry, Record};
use crate::state::State;

const FETCH_BYTES: i32 = 4 << 20;
const CATCH_UP_TIME: Duration = Duration::from_secs(5);

/// The number of batches that are parsed while an earlier one is applied.
const BATCHES_AHEAD: usize = 2;

/// The records of one poll, without the NOOPs.
struct Batch {
    start: i64,
    /// The end of a compacted topic may have no record, so this is the consumer's position.
    end: i64,
    entries: Vec<(i64, Result<Entry, String>)>,
}

impl Batch {
    fn parse(records: &[ConsumerRecord], end: i64) -> Batch {
        let entries = records.iter().filter_map(|record| {
            let key = record.key.as_deref().unwrap_or_default();
            match without_panic(|| Entry::read(key, record.value.as_deref(), record.timestamp)) {
                Ok(Entry { record: Record::Noop, .. }) => None,
                entry => Some((record.offset, entry)),
            }
        });
        Batch { start: records.first().map_or(end, |first| first.offset), end, entries: entries.collect() }
    }
}

/// A record that causes a panic is skipped like an invalid one. Otherwise it would end the reader, also after each restart.
fn without_panic<T>(work: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    let outcome = catch_unwind(AssertUnwindSafe(work));
    outcome
        .unwrap_or_else(|panic| Err(format!("it has caused a panic: {}", barnabas_http::panic_text(panic))))
}

impl Node {
    /// Returns only if the topic cannot be read at the start. Later, it waits for the cause to be mended.
    pub async fn follow(&self) -> Error {
        let (parsing, mut parsed) = mpsc::channel::<JoinHandle<Batch>>(BATCHES_AHEAD);
        let apply_in_order = async {
            while let Some(batch) = parsed.recv().await {
                // A task fails only when the runtime ends.
                let Ok(batch) = batch.await else { break };
                self.apply(batch);
            }
            std::future::pending().await
        };
        tokio::select! {
            error = self.fetch(parsing) => error,
            never = apply_in_order => never,
        }
    }

    async fn fetch(&self, parsing: mpsc::Sender<JoinHandle<Batch>>) -> Error {
        let config = ConsumerConfig {
            auto_commit: false,
            offset_reset: OffsetReset::Earliest,
            max_poll_records: 1000,
            max_partition_fetch_bytes: FETCH_BYTES,
            allow_auto_create_topics: false,
            ..ConsumerConfig::default()
        };
        let mut consumer = Consumer::new(self.cluster.with_own_connections(), config);
        consumer.assign([self.partition.clone()]);
        let (mut has_read, mut last_end) = (false, 0);
        loop {
            match consumer.poll(RETRY_BACKOFF).await {
                Ok(records) => {
                    let position = consumer.position(&self.partition);
                    if let Some(end) = position.filter(|end| *end != last_end || !records.is_empty()) {
                        last_end = end;
                        let _ = parsing
                            .send(tokio::task::spawn_blocking(move || Batch::parse(&records, end)))
                            .await;
                    }
                }
                Err(error) if !has_read && !error.is_retriable() => {
                    return error;
                }
                Err(error) => {
                    tracing::warn!("schema registry: cannot read {}: {error}", self.settings.topic);
                    tokio::time::sleep(10 * RETRY_BACKOFF).await;
                }
            }
            has_read = true;
            tokio::task::yield_now().await;
        }
    }

    fn apply(&self, Batch { start, end, entries }: Batch) {
        if start < *self.applied.borrow() {
            let topic = &self.settings.topic;
            tracing::warn!(
                "schema registry: {topic} was truncated or created again, so it is read from its start"
            );
            self.applied.send_replace(0);
            self.state.change(|state| *state = State::new(self.settings.level));
        }
        let mut skipped = Vec::new();
        if !entries.is_empty() {
            self.state.change(|state| {
                for (offset, entry) in entries {
                    let applied = entry.and_then(|entry| without_panic(|| state.apply(entry)));
                    skipped.extend(applied.err().map(|why| (offset, why)));
                }
            });
        }
        for (offset, why) in skipped {
            tracing::warn!(
                "schema registry: the record at offset {offset} of {} is skipped: {why}",
                self.settings.topic
            );
        }
        self.applied.send_replace(end);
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
        Box::pin(self.try_to_catch_up()).await;
        *self.applied.borrow() != applied
    }

    /// Like `catch_up`, but it gives up after a while.
    pub async fn try_to_catch_up(&self) {
        let _ = tokio::time::timeout(CATCH_UP_TIME, self.catch_up()).await;
    }
}
