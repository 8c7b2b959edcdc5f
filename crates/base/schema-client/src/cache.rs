//! A map with limits of entries and bytes. It has two generations: when the young one is full, the old one is dropped, and
//! with it all entries that were not used since the last such change.

use std::collections::HashMap;
use std::hash::Hash;

/// The limit for the texts of one cache's schemas. A single schema may exceed it.
const BYTES_MAX: usize = 16 << 20;

pub(crate) struct Cache<K, V> {
    entries_max: usize,
    young: HashMap<K, (V, usize)>,
    young_bytes: usize,
    old: HashMap<K, (V, usize)>,
}

impl<K: Hash + Eq, V: Clone> Cache<K, V> {
    pub fn new(entries_max: usize) -> Cache<K, V> {
        Cache { entries_max, young: HashMap::new(), young_bytes: 0, old: HashMap::new() }
    }

    pub fn get(&mut self, key: &K) -> Option<V> {
        if let Some((value, _)) = self.young.get(key) {
            return Some(value.clone());
        }
        let (key, (value, bytes)) = self.old.remove_entry(key)?;
        self.insert(key, value.clone(), bytes);
        Some(value)
    }

    pub fn insert(&mut self, key: K, value: V, bytes: usize) {
        self.young_bytes -= self.young.remove(&key).map_or(0, |(_, bytes)| bytes);
        self.old.remove(&key);
        if 2 * self.young.len() >= self.entries_max || 2 * (self.young_bytes + bytes) > BYTES_MAX {
            self.old = std::mem::take(&mut self.young);
            self.young_bytes = 0;
        }
        self.young_bytes += bytes;
        self.young.insert(key, (value, bytes));
    }

    pub fn clear(&mut self) {
        *self = Cache::new(self.entries_max);
    }
}
