//! What a converter has derived from schemas. Most tasks see one schema, so the last hit is tried without hashing.

use std::collections::HashMap;
use std::hash::Hash;

use connect_api::Result;

/// A bounded map that is emptied when it is full.
pub(crate) struct Cache<K, V> {
    last: Option<(K, V)>,
    all: HashMap<K, V>,
    entries_max: usize,
    bytes: usize,
}

const BYTES_MAX: usize = 8 << 20;

impl<K: Clone + Eq + Hash, V: Clone> Cache<K, V> {
    pub fn new(entries_max: i64) -> Cache<K, V> {
        Cache { last: None, all: HashMap::new(), entries_max: entries_max.max(1) as usize, bytes: 0 }
    }

    pub fn last(&self) -> Option<&(K, V)> {
        self.last.as_ref()
    }

    pub fn get(&mut self, key: &K) -> Option<&V> {
        if self.last.as_ref().is_none_or(|(last, _)| last != key) {
            self.last = Some((key.clone(), self.all.get(key)?.clone()));
        }
        self.last.as_ref().map(|(_, value)| value)
    }

    /// `bytes` is the size of the schema's text.
    pub fn insert(&mut self, key: K, value: V, bytes: usize) -> &V {
        if self.all.len() >= self.entries_max || self.bytes > BYTES_MAX {
            self.all.clear();
            self.bytes = 0;
        }
        self.bytes += bytes;
        self.all.insert(key.clone(), value.clone());
        &self.last.insert((key, value)).1
    }

    /// The value of the key. If there is none, `make` gives it, with the size of the schema's text.
    pub fn get_or_make(&mut self, key: &K, make: impl FnOnce() -> Result<(V, usize)>) -> Result<&V> {
        if self.get(key).is_none() {
            let (value, bytes) = make()?;
            return Ok(self.insert(key.clone(), value, bytes));
        }
        Ok(self.get(key).expect("the key was just found"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_is_emptied_by_many_entries_and_by_many_bytes() {
        for (entries_max, bytes) in [(2, 0), (100, BYTES_MAX / 2 + 1)] {
            let mut cache = Cache::new(entries_max);
            let has_first = [1, 2, 3].map(|key| {
                cache.insert(key, (), bytes);
                cache.get(&1).is_some()
            });
            assert_eq!(has_first, [true, true, false]);
        }
    }
}
