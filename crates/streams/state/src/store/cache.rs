//! The cache: of a key's writes between two flushes, only the last one goes to the changelog and downstream.
//!
//! Writes go into the table at once, so reads need not know the cache. The cache only remembers which rows have changed,
//! their values at the last flush, and the records that changed them.

use std::sync::Arc;

use foldhash::HashMap;

use super::{Key, Log, Row, Store, layout};
use crate::budget::{Budget, Share};
use crate::table::{Previous, row_bytes};
use crate::{Blob, RecordContext, Result};

pub(super) struct Cache {
    changes: HashMap<Blob, Pending>,
    writes: u64,
    share: Share,
}

struct Pending {
    old: Previous,
    context: RecordContext,
    last_write: u64,
    bytes: usize,
}

/// A change that a cache has held back.
#[derive(Debug)]
pub struct Flushed {
    key: (Vec<u8>, i64, i64),
    /// None if the row was deleted.
    pub new: Option<Row>,
    /// The row at the last flush, if there was one and the caller asked for it.
    pub old: Option<Row>,
    /// The record that caused the last write.
    pub context: RecordContext,
}

impl Flushed {
    /// The address of the row.
    pub fn key(&self) -> Key<'_> {
        Key { bytes: &self.key.0, time: self.key.1, extra: self.key.2 }
    }
}

impl Cache {
    pub fn new(budget: &Arc<Budget>) -> Cache {
        Cache { changes: HashMap::default(), writes: 0, share: Share::new(budget) }
    }

    pub fn note(&mut self, key: &[u8], old: Previous, value_bytes: usize, context: &RecordContext) {
        self.writes += 1;
        let headers = context.headers.iter();
        let header_bytes: usize = headers
            .map(|header| 64 + header.key.len() + header.value.as_deref().map_or(0, <[u8]>::len))
            .sum();
        let bytes = row_bytes(key, None) + value_bytes + header_bytes;
        if let Some(pending) = self.changes.get_mut(key) {
            self.share.exchange(pending.bytes, bytes);
            pending.context.copy_from(context);
            (pending.last_write, pending.bytes) = (self.writes, bytes);
        } else {
            self.share.exchange(0, bytes);
            let pending = Pending { old, context: context.clone(), last_write: self.writes, bytes };
            self.changes.insert(key.into(), pending);
        }
    }
}

impl Store {
    /// Whether writes wait in a cache.
    pub fn is_cached(&self) -> bool {
        self.cache.is_some()
    }

    /// The size of the writes that wait in the cache.
    pub fn cached_bytes(&self) -> usize {
        self.cache.as_ref().map_or(0, |cache| cache.share.bytes())
    }

    /// Whether this cache should flush to leave capacity for the caches of other tasks.
    pub fn crowds_other_caches(&self) -> bool {
        self.cache.as_ref().is_some_and(|cache| cache.share.crowds_others())
    }

    /// Empties the cache: logs its changes and returns them, in the order of their last writes. A row that was added and
    /// deleted since the last flush is left out.
    pub fn flush(&mut self, wants_old: bool, log: Log) -> Result<Vec<Flushed>> {
        let Some(cache) = &mut self.cache else { return Ok(Vec::new()) };
        let mut changes: Vec<_> = std::mem::take(&mut cache.changes).into_iter().collect();
        cache.share.clear();
        changes.sort_unstable_by_key(|(_, pending)| pending.last_write);

        let mut flushed = Vec::with_capacity(changes.len());
        for (table_key, Pending { old, context, .. }) in changes {
            let new = self.table.get(&table_key)?.map(Row);
            let old = match old {
                Previous::Known(old) => old,
                Previous::OnDisk if wants_old || new.is_none() => self.table.saved(&table_key)?,
                Previous::OnDisk => None,
            };
            if new.is_none() && old.is_none() {
                continue;
            }
            let key = layout::read(&table_key).expect("the cache holds keys that the layout wrote");
            let change = Flushed { key, new, old: old.filter(|_| wants_old).map(Row), context };
            let row = change.new.as_ref().map(|row| (row.value(), row.timestamp()));
            self.log_write(change.key(), row, &change.context, log);
            flushed.push(change);
        }
        Ok(flushed)
    }
}
