//! A unique key stands in for a missing primary key, but rows with a null in it may share it. Compaction and sinks then
//! keep only one of them. This finds the second such row among those that one run of the task has written.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use connect_api::{Loss, Result};

use crate::{Caveat, Change, Consent, Row, Settings, Table};

/// About 32 MiB.
const KEYS_MAX: usize = 1 << 20;
const SHARED_KEY: Caveat = Caveat {
    effect: "is null in the unique key that stands in for a primary key, and two rows have the same record key",
    remedy: "add a primary key, or set message.key.columns",
    consent: Consent::Listed(Loss::MergedKeys),
};

/// The hash of the row under the hash of each key that has a null.
#[derive(Default)]
pub(crate) struct NullKeys(HashMap<u64, u64>);

impl NullKeys {
    pub fn on_change(&mut self, settings: &Settings, table: &Table, change: &Change) -> Result<()> {
        if let Change::Delete(old) | Change::Update { before: Some(old), .. } = change
            && table.null_in_key(old).is_some()
        {
            self.0.remove(&key_hash(table, old));
        }
        let (Change::Create(row) | Change::Read(row, _) | Change::Update { after: row, .. }) = change else {
            return Ok(());
        };
        let Some(column) = table.null_in_key(row) else { return Ok(()) };
        if settings.accepts(Loss::MergedKeys) {
            return Ok(());
        }
        let key = key_hash(table, row);
        // A snapshot may read a row again, and an update without its old row may be of the same one.
        let is_other =
            |known: &u64| *known != hash(row) && !matches!(change, Change::Update { before: None, .. });
        if self.0.get(&key).is_some_and(is_other) {
            return settings.check_value(table.id(), column, SHARED_KEY);
        }
        if self.0.len() < KEYS_MAX {
            self.0.insert(key, hash(row));
        }
        warn(settings, table, row);
        Ok(())
    }
}

/// An earlier run may have written another row with this key.
pub(crate) fn warn(settings: &Settings, table: &Table, row: &Row) {
    if table.null_in_key(row).is_some() && !settings.accepts(Loss::MergedKeys) {
        let id = table.id();
        settings.warn(
            &format!("null key of {id}"),
            format_args!(
                "A row of {id} has a null in the unique key that stands in for a primary key, so rows can share a \
                 record key. Add a primary key, or set message.key.columns."
            ),
        );
    }
}

fn key_hash(table: &Table, row: &Row) -> u64 {
    let values: Vec<_> = table.key_columns().into_iter().map(|index| row.get(index)).collect();
    hash((table.id(), values))
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
