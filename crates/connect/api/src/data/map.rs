//! A map that keeps the order of its entries. Data without a schema uses it for JSON's objects.

use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::{Deref, DerefMut};

use foldhash::fast::{FixedState, RandomState};
use indexmap::{Equivalent, IndexMap};

use crate::{Value, java};

type Entries = IndexMap<Value, Value, RandomState>;

/// An `IndexMap` of values. A string key can be looked up by `&str`: `map.get("id")`. Order does not count in equality.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Map(Box<Entries>);

impl Map {
    /// No entries.
    pub fn new() -> Map {
        Map::default()
    }

    /// Sets an entry. A key that is already there keeps its place.
    pub fn put(&mut self, key: impl Into<Value>, value: impl Into<Value>) {
        self.0.insert(key.into(), value.into());
    }

    /// Puts the entries into the order of a `new HashMap<>()` of Java that got them in their present order. Where Kafka
    /// uses such a map, this makes the written bytes the same.
    pub fn sort_as_java(&mut self) {
        let count = self.0.len();
        self.0.sort_by_cached_key(|key, _| java::bucket(java::value_hash(key), count));
    }
}

impl Deref for Map {
    type Target = Entries;

    fn deref(&self) -> &Entries {
        &self.0
    }
}

impl DerefMut for Map {
    fn deref_mut(&mut self) -> &mut Entries {
        &mut self.0
    }
}

impl<K: Into<Value>, V: Into<Value>> FromIterator<(K, V)> for Map {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Map {
        Map(Box::new(entries.into_iter().map(|(key, value)| (key.into(), value.into())).collect()))
    }
}

impl IntoIterator for Map {
    type Item = (Value, Value);
    type IntoIter = indexmap::map::IntoIter<Value, Value>;

    fn into_iter(self) -> Self::IntoIter {
        (*self.0).into_iter()
    }
}

impl Hash for Map {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(
            self.iter().map(|entry| FixedState::default().hash_one(entry)).fold(0, u64::wrapping_add),
        );
    }
}

impl Equivalent<Value> for str {
    fn equivalent(&self, key: &Value) -> bool {
        key.as_str() == Some(self)
    }
}
