//! Fills a store from its changelog.

use client::ConsumerRecord;

use super::{Key, Store};
use crate::{Result, StoreKind};

/// Restoring saves when this much has come together. Large writes become table files directly.
const RESTORE_BATCH_BYTES: usize = 32 << 20;

impl Store {
    /// Applies committed records of a partition of the changelog. `next_offset` is the reader's position after them.
    /// Records that the store already has, and records without a key, are skipped.
    pub fn restore(&mut self, partition: i32, records: &[ConsumerRecord], next_offset: i64) -> Result<()> {
        self.check_open()?;
        let first_offset = self.next_offset(partition).unwrap_or(0);
        for record in records.iter().filter(|record| record.offset >= first_offset) {
            if let Some(key) = &record.key {
                self.restore_record(key, record)?;
            }
        }
        let after_records = records.last().map_or(0, |record| record.offset.saturating_add(1));
        self.advance_offset(partition, next_offset.max(after_records));
        if !self.table.is_on_disk() {
            return self.purge(usize::MAX);
        }
        if self.table.unsaved_bytes() >= RESTORE_BATCH_BYTES || self.table.is_over_budget() {
            self.save()?;
        }
        Ok(())
    }

    fn restore_record(&mut self, key: &[u8], record: &ConsumerRecord) -> Result<()> {
        let (kind, value) = (self.spec.kind, record.value.as_deref());
        let Some(key) = Key::from_changelog(kind, key) else {
            return Err(self.spec.refuse(format!(
                "the record at offset {} of {} was not written by a {} store: rename the store, or reset the application",
                record.offset,
                record.topic,
                kind.name()
            )));
        };
        if let StoreKind::Versioned { .. } = kind {
            return self.write_version(key.bytes, value, record.timestamp).map(drop);
        }
        if kind.keeps_duplicates() {
            // The JVM counts from 0 after each start, and can then overwrite a row with the same key and time.
            self.checkpoint.sequence = self.checkpoint.sequence.max(key.extra);
            if value.is_none() {
                return Ok(());
            }
        }
        self.write(key, value.map(|value| (value, record.timestamp))).map(drop)
    }
}
