//! Key-value stores.

use std::ops::RangeBounds;

use streams_state::{ChangelogRecord, Scan};

use super::handle::{Handle, Place, definition};
use super::{Rows, Stores};
use crate::{
    Change, Context, Data, Header, Item, Result, SerdeOf, StoreKind, StoreSpec, TaskContext, Timestamped,
};

/// One value for each key. Each value has a timestamp, so this is also the JVM's timestamped store.
///
/// Reads also work on a versioned store, and give its latest versions. Ranges follow the order of the keys' bytes, in
/// which negative numbers come after positive ones.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// let counts = KeyValueStore::<String, i64>::persistent("counts");
/// let count = |cx: &mut TaskContext, key: &String| -> Result<()> {
///     let next = counts.get(cx, key)?.unwrap_or(0) + 1;
///     counts.put(cx, key, &next)
/// };
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct KeyValueStore<K, V>(Handle<K, V>);

definition!(KeyValueStore);

impl<K: Data, V: Data> KeyValueStore<K, V> {
    /// Defines a store on disk.
    pub fn persistent(name: impl Into<String>) -> Self {
        Self::of_kind(name, StoreKind::KeyValue, true)
    }

    /// Defines a store in memory.
    pub fn in_memory(name: impl Into<String>) -> Self {
        Self::of_kind(name, StoreKind::KeyValue, false)
    }

    /// Refers to a store that is defined elsewhere, for example by the DSL.
    pub fn named(name: impl Into<String>) -> Self {
        Self::persistent(name)
    }
}

impl<K: Item, V: Item> KeyValueStore<K, V> {
    /// Logs only the last of a key's writes between two commits, as far as the cache's memory goes.
    pub fn cached(self) -> Self {
        self.change(|spec| spec.is_cached = true)
    }

    /// The key's value.
    pub fn get(&self, from: &dyn Stores, key: &K) -> Result<Option<V>> {
        Ok(self.get_timestamped(from, key)?.map(|row| row.value))
    }

    /// The key's value and its timestamp.
    pub fn get_timestamped(&self, from: &dyn Stores, key: &K) -> Result<Option<Timestamped<V>>> {
        self.0.get(from, key, Place::Plain)
    }

    /// Sets the key's value, with the timestamp of the current record.
    pub fn put(&self, cx: &mut TaskContext, key: &K, value: &V) -> Result<()> {
        self.put_at(cx, key, Some(value), cx.timestamp())
    }

    /// Sets the key's value with this timestamp. None deletes the key.
    pub fn put_at(&self, cx: &mut TaskContext, key: &K, value: Option<&V>, timestamp: i64) -> Result<()> {
        self.0.put(cx, key, Place::Plain, value, timestamp)
    }

    /// Deletes the key.
    pub fn delete(&self, cx: &mut TaskContext, key: &K) -> Result<()> {
        self.put_at(cx, key, None, cx.timestamp())
    }

    /// Writes past the cache, and gives the changelog record this timestamp and these headers. Without a timestamp the
    /// producer sets the current time.
    pub fn put_logged(
        &self,
        cx: &mut TaskContext,
        key: &K,
        value: Option<&V>,
        timestamp: Option<i64>,
        headers: &[Header],
    ) -> Result<()> {
        let (index, key, value) = self.0.encode(cx, key, value)?;
        let record = ChangelogRecord { key: &key, value: value.as_deref(), timestamp, headers };
        cx.write_store(index, |store, _, log| store.put_record(record, log))
    }

    /// The rows whose keys are in the range.
    pub fn range(&self, from: &dyn Stores, keys: impl RangeBounds<K>) -> Rows<(K, Timestamped<V>)> {
        self.rows(from, |topic| self.0.key_range(topic, keys))
    }

    /// All rows.
    pub fn all(&self, from: &dyn Stores) -> Rows<(K, Timestamped<V>)> {
        self.rows(from, |_| Ok(Scan::all()))
    }

    /// The rows whose serialized keys begin with these bytes.
    pub fn prefix(&self, from: &dyn Stores, prefix: &[u8]) -> Rows<(K, Timestamped<V>)> {
        self.rows(from, |_| Ok(Scan::prefix(prefix)))
    }

    /// Has the cache forward its changes to this processor's children when it flushes. Call it in `init`. False means
    /// that the store has no cache, and the processor must forward by itself.
    pub fn forward_changes(&self, cx: &mut Context<K, Change<V>>, sends_old: bool) -> Result<bool> {
        self.0.forward_changes(cx, sends_old, |key, _, _| key)
    }

    fn rows(&self, from: &dyn Stores, scan: impl FnOnce(&str) -> Result<Scan>) -> Rows<(K, Timestamped<V>)> {
        self.0.rows(from, scan, (|key, _, _| key, |row| row))
    }
}
