//! The rows that the log has inserted since a snapshot's first attempt. Their topics have them already, so the resumed
//! snapshot skips them. A row that is missing here is only read once more, so the set may be incomplete.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hasher};

use crate::captured::Captured;
use crate::pgoutput::{Cell, RowChange};

/// About 64 MiB.
const ROWS_MAX: usize = 1 << 20;

/// Counts the rows by fingerprint, because a table without a key can have equal rows.
#[derive(Default)]
pub struct Inserted(HashMap<[u64; 2], u32>);

impl Inserted {
    pub fn note(&mut self, table: &Captured, change: &RowChange) {
        let is_new = change.is_insert || change.old.as_ref().is_some_and(|old| self.take(table, old));
        if let Some(new) = change.new.as_ref().filter(|_| is_new && self.0.len() < ROWS_MAX) {
            let count = self.0.entry(fingerprint(table, new)).or_default();
            *count = count.saturating_add(1);
        }
    }

    /// Removes the row, and returns whether it was there.
    pub fn take(&mut self, table: &Captured, tuple: &[Cell]) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let fingerprint = fingerprint(table, tuple);
        let count = self.0.remove(&fingerprint).unwrap_or(0);
        if count > 1 {
            self.0.insert(fingerprint, count - 1);
        }
        count > 0
    }
}

/// 128 bits of the key, or of all columns that both the log and a snapshot have.
fn fingerprint(table: &Captured, tuple: &[Cell]) -> [u64; 2] {
    let mut hasher = DefaultHasher::new();
    hasher.write_u32(table.description.oid);
    let is_logged =
        |index: &usize| table.description.attributes.get(*index).is_some_and(|column| !column.is_generated);
    let others = table.needed().filter(|index| table.key.is_empty() && is_logged(index));
    for index in table.key.iter().copied().chain(others) {
        match tuple.get(index) {
            Some(Cell::Text(text)) => {
                hasher.write_usize(text.len());
                hasher.write(text);
            }
            _ => hasher.write_usize(usize::MAX),
        }
    }
    let first = hasher.finish();
    hasher.write_u8(0);
    [first, hasher.finish()]
}
