//! One store of one task: reads, writes and their changelog records.

mod cache;
mod checkpoint;
mod layout;
mod restore;
mod scan;
mod versions;

use std::sync::Arc;

use client::Header;

pub use cache::Flushed;
pub(crate) use checkpoint::Checkpoint;
pub use layout::Key;
pub use scan::{Found, Scan};
pub use versions::{Put, Version};

use crate::budget::Budgets;
use crate::disk::{KEY_BYTES_MAX, Span};
use crate::table::{Previous, Table, Uses};
use crate::{Blob, Error, RecordContext, Result, StoreKind, StoreSpec};
use cache::Cache;
use layout::Layout;

/// A value and its timestamp.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row(Blob);

impl Row {
    /// The serialized value.
    #[inline]
    pub fn value(&self) -> &[u8] {
        self.0.get(8..).unwrap_or_default()
    }

    /// Milliseconds since 1970.
    #[inline]
    pub fn timestamp(&self) -> i64 {
        self.0.first_chunk().map_or(-1, |bytes| i64::from_be_bytes(*bytes))
    }
}

/// A record for a store's changelog, with the JVM's bytes.
#[derive(Clone, Copy, Debug)]
pub struct ChangelogRecord<'a> {
    /// The key, followed by the window or session if the store has them.
    pub key: &'a [u8],
    /// The value alone. None deletes the row.
    pub value: Option<&'a [u8]>,
    /// The timestamp of the row. None lets the producer set the current time.
    pub timestamp: Option<i64>,
    /// The headers.
    pub headers: &'a [Header],
}

/// Receives the changelog records of a write.
pub type Log<'a> = &'a mut dyn FnMut(ChangelogRecord);

/// What a store's task does with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The task copies the changelog into the store, which may be behind.
    Standby,
    /// The task processes records.
    Active,
    /// The task is gone.
    Closed,
}

/// One store of one task.
pub struct Store {
    spec: Arc<StoreSpec>,
    topic: Arc<str>,
    layout: Layout,
    role: Role,
    table: Table,
    cache: Option<Cache>,
    checkpoint: Checkpoint,
    saved_checkpoint: Checkpoint,
    /// The table has all rows of later times in memory, so the first read of a new window does not ask the disk.
    in_memory_after: i64,
    /// The segment before which all rows are being removed, and what is left to remove.
    purge: Option<(i64, [Span; 2])>,
    key_buffer: Vec<u8>,
    value_buffer: Vec<u8>,
}

impl Store {
    pub(crate) fn new(
        spec: Arc<StoreSpec>,
        topic: Arc<str>,
        table: Table,
        checkpoint: Checkpoint,
        budgets: &Budgets,
    ) -> Store {
        let needs_every_write =
            spec.kind.keeps_duplicates() || matches!(spec.kind, StoreKind::Versioned { .. });
        let is_cached = spec.is_cached && budgets.cache.limit > 0 && !needs_every_write;
        Store {
            layout: Layout::of(spec.kind),
            spec,
            topic,
            role: Role::Standby,
            table,
            cache: is_cached.then(|| Cache::new(&budgets.cache)),
            in_memory_after: checkpoint.stream_time,
            saved_checkpoint: checkpoint.clone(),
            checkpoint,
            purge: None,
            key_buffer: Vec::new(),
            value_buffer: Vec::new(),
        }
    }

    /// The definition.
    pub fn spec(&self) -> &Arc<StoreSpec> {
        &self.spec
    }

    /// The name of the changelog topic. Serdes get it also if the store has no changelog.
    pub fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    /// What the store's task does with it.
    pub fn role(&self) -> Role {
        self.role
    }

    /// Says whether the store's task processes records.
    pub fn set_active(&mut self, is_active: bool) {
        self.role = if is_active { Role::Active } else { Role::Standby };
    }

    /// Forgets all that is not on disk.
    pub(crate) fn close(&mut self) {
        self.role = Role::Closed;
        self.table = Table::default();
        self.cache = None;
    }

    /// The row at the key, unless it has expired. A versioned store gives the latest version.
    pub fn get(&mut self, key: Key) -> Result<Option<Row>> {
        self.check_open()?;
        self.layout.write(key, &mut self.key_buffer);
        if self.is_expired(key) || self.check_length(self.key_buffer.len()).is_err() {
            return Ok(None);
        }
        if self.layout.is_timed {
            if self.table.take_has_forgotten() {
                self.in_memory_after = self.saved_checkpoint.stream_time;
            }
            if key.time > self.in_memory_after {
                return Ok(self.table.get_from_memory(&self.key_buffer).map(Row));
            }
        }
        Ok(self.table.get(&self.key_buffer)?.map(Row))
    }

    /// Writes a value with its timestamp, or deletes the row. A cached store logs the write when it flushes.
    pub fn put(
        &mut self,
        mut key: Key,
        row: Option<(&[u8], i64)>,
        context: &RecordContext,
        log: Log,
    ) -> Result<()> {
        if self.spec.kind.keeps_duplicates() {
            self.checkpoint.sequence = (self.checkpoint.sequence + 1) & i64::from(i32::MAX);
            key.extra = self.checkpoint.sequence;
            if row.is_none() {
                // There is nothing to delete, but the JVM takes a number and logs the deletion.
                self.log_write(key, None, context, log);
                return Ok(());
            }
        }
        let previous = self.write(key, row)?;
        if let Some(cache) = &mut self.cache {
            let bytes = row.map_or(0, |(value, _)| value.len());
            cache.note(&self.key_buffer, previous, bytes, context);
        } else {
            self.log_write(key, row, context, log);
        }
        Ok(())
    }

    /// Writes a row of a key-value store past the cache, and logs exactly this record.
    pub fn put_record(&mut self, record: ChangelogRecord, log: Log) -> Result<()> {
        let row = record.value.map(|value| (value, record.timestamp.unwrap_or(-1)));
        self.write(Key::plain(record.key), row)?;
        if self.spec.is_logged {
            log(record);
        }
        Ok(())
    }

    fn log_write(&mut self, key: Key, row: Option<(&[u8], i64)>, context: &RecordContext, log: Log) {
        if !self.spec.is_logged {
            return;
        }
        self.key_buffer.clear();
        key.write_for_changelog(self.spec.kind, &mut self.key_buffer);
        log(ChangelogRecord {
            key: &self.key_buffer,
            value: row.map(|(value, _)| value),
            timestamp: Some(row.map_or(context.timestamp, |(_, timestamp)| timestamp)),
            headers: if self.spec.logs_headers { &context.headers } else { &[] },
        });
    }

    /// Changes the table, and leaves the row's table key in `key_buffer`.
    fn write(&mut self, key: Key, row: Option<(&[u8], i64)>) -> Result<Previous> {
        self.layout.write(key, &mut self.key_buffer);
        self.check_length(self.key_buffer.len())?;
        if self.layout.is_timed {
            self.checkpoint.stream_time = self.checkpoint.stream_time.max(key.time);
            if self.is_expired(key) {
                if self.cache.is_none() || self.role != Role::Active {
                    return Ok(Previous::Known(None));
                }
                // The cache reads the row from the table when it flushes. The next purge must start before it.
                self.checkpoint.first_segment =
                    self.checkpoint.first_segment.min(self.layout.segment(key.time));
                self.purge = None;
            }
        }
        if self.layout.is_indexed {
            layout::write_index(key, &mut self.value_buffer);
            self.table.set(&self.value_buffer, row.map(|_| Blob::empty()));
        }
        let value = row.map(|(value, timestamp)| self.encode(value, timestamp));
        Ok(self.table.set(&self.key_buffer, value))
    }

    fn encode(&mut self, value: &[u8], timestamp: i64) -> Blob {
        self.value_buffer.clear();
        self.value_buffer.extend_from_slice(&timestamp.to_be_bytes());
        self.value_buffer.extend_from_slice(value);
        Blob::new(&self.value_buffer)
    }

    /// The earliest time whose rows have not expired.
    fn first_live_time(&self) -> i64 {
        self.checkpoint.stream_time.saturating_sub(self.layout.retention_ms).saturating_add(1)
    }

    fn is_expired(&self, key: Key) -> bool {
        self.layout.is_timed && key.time < self.first_live_time()
    }

    fn check_open(&self) -> Result<()> {
        if self.role == Role::Closed { Err(Error::Closed(self.spec.name.clone())) } else { Ok(()) }
    }

    fn check_length(&self, bytes: usize) -> Result<()> {
        if bytes > KEY_BYTES_MAX && self.table.is_on_disk() {
            let reason = format!("a key takes {bytes} bytes on disk, and the limit is {KEY_BYTES_MAX}");
            return Err(self.spec.refuse(reason + ": use a shorter key, or a store in memory"));
        }
        Ok(())
    }

    /// The size of the writes that wait for [`Store::save`].
    pub fn unsaved_bytes(&self) -> usize {
        self.table.unsaved_bytes()
    }

    pub(crate) fn uses(&self) -> Uses {
        self.table.uses
    }

    /// The size of the store's files, and the number of its rows that are in memory.
    pub(crate) fn size(&self) -> (u64, usize) {
        (self.table.disk_bytes(), self.table.rows_in_memory())
    }
}
