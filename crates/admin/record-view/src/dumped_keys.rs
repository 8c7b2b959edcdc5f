//! The tombstones of a filtered dump.
//!
//! A tombstone has no value that a filter could select, and a replay without it would bring its key back. But a dump with
//! all tombstones would delete keys that it has nothing to do with. So it keeps those of its own keys.

use std::collections::HashSet;
use std::hash::BuildHasher;

use crate::record::Record;

/// The keys that a dump has, and has not deleted. Hashes stand for them, so that long keys take no more memory.
#[derive(Default)]
pub struct DumpedKeys(HashSet<u64>);

impl DumpedKeys {
    /// Whether the dump gets this record. The records of a partition must come in their order.
    pub fn keeps(&mut self, topic: &str, record: &Record<'_>, is_selected: bool) -> bool {
        let Some(key) = record.key else { return is_selected };
        let hash = self.0.hasher().hash_one((topic, key));
        if record.value.is_none() {
            return self.0.remove(&hash) || is_selected;
        }
        if is_selected {
            self.0.insert(hash);
        }
        is_selected
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }
}
