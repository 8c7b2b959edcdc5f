//! Remembers the batches of idempotent producers that were refused with a retriable error. The producer's later batches
//! get that error too, until the batch has come again. The log cannot keep this order: it accepts any sequence number
//! from a new producer, and its answer to a gap makes librdkafka start a new epoch.

use std::collections::BTreeMap;

use records::Header;
use types::{ProducerEpoch, ProducerId, TopicIdPartition};

/// After this time, the batches that were sent behind the refused one have arrived.
const KEEP_US: u64 = 60_000_000;
const ENTRIES_MAX: usize = 100_000;

struct Entry {
    epoch: ProducerEpoch,
    sequence: i32,
    expires_us: u64,
}

#[derive(Default)]
pub(super) struct Postponed(BTreeMap<(TopicIdPartition, ProducerId), Entry>);

impl Postponed {
    /// Whether the producer has to send an earlier batch again first.
    pub fn precedes(&self, partition: TopicIdPartition, batch: &Header<'_>, now_us: u64) -> bool {
        self.0.get(&(partition, batch.producer_id())).is_some_and(|entry| {
            // Sequence numbers wrap around after 2^31 - 1.
            let distance = batch.base_sequence().wrapping_sub(entry.sequence) & i32::MAX;
            entry.expires_us > now_us
                && entry.epoch == batch.producer_epoch()
                && (1..1 << 30).contains(&distance)
        })
    }

    pub fn insert(&mut self, partition: TopicIdPartition, batch: &Header<'_>, now_us: u64) {
        if !batch.has_producer_id() || self.precedes(partition, batch, now_us) {
            return;
        }
        if self.0.len() >= ENTRIES_MAX {
            self.0.pop_first();
        }
        let entry = Entry {
            epoch: batch.producer_epoch(),
            sequence: batch.base_sequence(),
            expires_us: now_us + KEEP_US,
        };
        self.0.insert((partition, batch.producer_id()), entry);
    }

    /// Forgets the batch, because its validation has ended.
    pub fn remove(&mut self, partition: TopicIdPartition, batch: &Header<'_>) {
        let key = (partition, batch.producer_id());
        let is_same =
            |entry: &Entry| (entry.epoch, entry.sequence) == (batch.producer_epoch(), batch.base_sequence());
        if self.0.get(&key).is_some_and(is_same) {
            self.0.remove(&key);
        }
    }

    pub fn expire(&mut self, now_us: u64) {
        self.0.retain(|_, entry| entry.expires_us > now_us);
    }
}
