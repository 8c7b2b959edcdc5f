//! The state of producers whose batches are below the log start offset. A follower that begins its log at that offset
//! cannot learn it from the records, so the leader sends it (decision 0023). Without it, the follower would append a
//! retried batch a second time when it leads.
//!
//! It travels as a record batch with one record. The value has the format of a producer snapshot, but with an entry
//! for each remembered batch, oldest first.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::IoSlice;

use platform::OpenMode;
use records::{Batch, BatchBuilder, BatchOptions};
use types::{Offset, ProducerId};

use super::Log;
use crate::error::{AtPath, Result};
use crate::names::SNAPSHOT;
use crate::producer::{ProducerEntry, ProducerState, decode_snapshot, encode_snapshot};

const KEY: &[u8] = b"barnabas.producers";
/// Bounds the batch at 46 MB, because a follower refuses a response of more than 256 MiB. The producers that wrote last
/// come first.
const ENTRIES_MAX: usize = 1_000_000;

impl Log {
    /// The producers as they were at `offset`, for a log that will start there and may be truncated back to it.
    pub(super) fn producers_at(&self, offset: Offset) -> Result<ProducerState> {
        let snapshot = self.read_snapshot(offset)?.as_deref().and_then(decode_snapshot);
        let mut saved: BTreeMap<_, _> = snapshot.into_iter().flatten().collect();
        let mut entries = Vec::new();
        for (id, current) in self.producers.entries() {
            // Memory has only the last five batches of a producer, which may all be later.
            let Some(mut entry) = current.as_of(offset).or_else(|| saved.remove(&id)) else { continue };
            // The marker of a transaction that has ended since may have been compacted away.
            entry.current_transaction_first_offset =
                current.current_transaction_first_offset.filter(|first| *first < offset);
            entries.push((id, entry));
        }
        Ok(ProducerState::new(entries, 0, i64::MAX))
    }

    /// Encodes the producers as they were at the log start offset, for `decode_deleted_producers`.
    pub fn encode_deleted_producers(&self) -> Option<Vec<u8>> {
        // If the snapshot cannot be read, memory still has every batch that a producer can retry.
        let start = self.start_offset;
        let state = self.producers_at(start).unwrap_or_else(|_| self.producers.as_of(start));
        let mut newest: Vec<_> = state.entries().collect();
        newest.sort_by_key(|(_, entry)| Reverse(entry.last_timestamp));

        let mut entries = Vec::new();
        for (id, entry) in newest {
            if entries.len() >= ENTRIES_MAX {
                break;
            }
            let earlier = entry.batches().split_last().map_or(&[][..], |(_, earlier)| earlier);
            for batch in earlier {
                entries.extend(entry.as_of(batch.last_offset.plus(1)).map(|entry| (id, entry)));
            }
            entries.push((id, entry.clone()));
        }
        let value = encode_snapshot(entries.iter().map(|(id, entry)| (*id, entry)));
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(0, Some(KEY), Some(&value), &[]).ok()?;
        batch.build_vec().ok()
    }

    /// Removes all records, like `truncate_fully_and_start_at`, but the log then knows `producers`.
    pub fn reset_with_producers(
        &mut self,
        offset: Offset,
        producers: ProducerState,
        now_ms: i64,
    ) -> Result<()> {
        if producers.is_empty() {
            self.truncate_fully_and_start_at(offset, now_ms)?;
        } else {
            self.reset_with_snapshot(offset, producers, now_ms)?;
        }
        // Otherwise the new start offset would get no checkpoint, and deleted records would be back after a restart.
        self.tiering.set_start_unrecorded(false);
        Ok(())
    }

    fn reset_with_snapshot(&mut self, offset: Offset, producers: ProducerState, now_ms: i64) -> Result<()> {
        // The snapshot is synced first, because a log that starts at `offset` never asks for the producers again.
        // Recovery removes a snapshot beyond the end of the old log.
        self.snapshots.retain(|other| *other != offset);
        let reset = self
            .write_synced_snapshot(offset, &producers)
            .and_then(|()| self.truncate_fully_and_start_at(offset, now_ms));
        if let Err(error) = reset {
            // After a fatal error the old segments may be gone, and the next start then needs the snapshot.
            if !error.is_directory_failed() {
                self.folder.remove(offset, SNAPSHOT)?;
            }
            return Err(error);
        }
        self.snapshots.push(offset);
        self.producers = producers;
        Ok(())
    }

    pub(super) fn write_synced_snapshot(&self, offset: Offset, producers: &ProducerState) -> Result<()> {
        let bytes = encode_snapshot(producers.entries());
        let file = self.folder.open(offset, SNAPSHOT, OpenMode::CreateOrOpen)?;
        self.folder.names_unsynced.set(true);
        let written = file.set_size(0).and_then(|()| file.write_at(&mut [IoSlice::new(&bytes)], 0));
        written.and_then(|()| file.sync()).at_path(|| self.folder.file_path(offset, SNAPSHOT))
    }
}

/// Decodes the result of `Log::encode_deleted_producers`. `None` if the bytes are something else.
pub fn decode_deleted_producers(bytes: &[u8]) -> Option<ProducerState> {
    let batch = Batch::exact(bytes).ok()?;
    batch.verify_crc().ok()?;
    let data = batch.data(bytes.len()).ok()?;
    let record = batch.records(&data).next()?.ok()?;
    if record.key != Some(KEY) {
        return None;
    }
    let mut producers: BTreeMap<i64, ProducerEntry> = BTreeMap::new();
    for (id, later) in decode_snapshot(record.value?)? {
        let entry = producers.entry(id.0).or_default();
        entry.set_epoch(later.epoch);
        if let Some(batch) = later.last_batch() {
            entry.add_batch(*batch);
        }
        entry.coordinator_epoch = later.coordinator_epoch;
        entry.last_timestamp = later.last_timestamp;
        entry.current_transaction_first_offset = later.current_transaction_first_offset;
    }
    let entries = producers.into_iter().map(|(id, entry)| (ProducerId(id), entry));
    Some(ProducerState::new(entries.collect(), 0, i64::MAX))
}
