//! Window stores.

use std::ops::RangeBounds;
use std::time::Duration;

use streams_state::Scan;

use super::handle::{Handle, Place, definition, milliseconds};
use super::{Rows, Stores};
use crate::{
    Change, Context, Data, Item, Result, SerdeOf, StoreKind, StoreSpec, TaskContext, Timestamped, Windowed,
};

/// One value, with a timestamp, for each key and window start.
///
/// A window disappears when a window is written that starts at least the retention later. A write to such a window is
/// ignored. All ranges of time include both ends.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// let seen = WindowStore::<String, bool>::persistent("seen", Duration::from_secs(1), Duration::from_secs(60));
/// let is_repeated = |cx: &mut TaskContext, id: &String, time: i64| -> Result<bool> {
///     let earlier = seen.fetch(cx, id, time - 60_000, time).next().transpose()?;
///     seen.put(cx, id, &true, time)?;
///     Ok(earlier.is_some())
/// };
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct WindowStore<K, V>(Handle<K, V>);

definition!(WindowStore);

type Windows<K, V> = Rows<(Windowed<K>, Timestamped<V>)>;

fn kind(size_ms: i64, retention_ms: i64) -> StoreKind {
    StoreKind::Window { size_ms, retention_ms, keeps_duplicates: false, is_indexed_by_time: false }
}

impl<K: Data, V: Data> WindowStore<K, V> {
    /// Defines a store on disk.
    pub fn persistent(name: impl Into<String>, size: Duration, retention: Duration) -> Self {
        Self::of_kind(name, kind(milliseconds(size), milliseconds(retention)), true)
    }

    /// Defines a store in memory.
    pub fn in_memory(name: impl Into<String>, size: Duration, retention: Duration) -> Self {
        Self::of_kind(name, kind(milliseconds(size), milliseconds(retention)), false)
    }

    /// Refers to a store that is defined elsewhere, for example by the DSL.
    pub fn named(name: impl Into<String>) -> Self {
        Self::of_kind(name, kind(-1, -1), true)
    }
}

impl<K: Item, V: Item> WindowStore<K, V> {
    /// Logs only the last of a window's writes between two commits, as far as the cache's memory goes.
    pub fn cached(self) -> Self {
        self.change(|spec| spec.is_cached = true)
    }

    /// Makes each write add a value to its window. Read such a store with `fetch`; it ignores deletions.
    pub fn keeping_duplicates(self) -> Self {
        self.change(|spec| {
            if let StoreKind::Window { keeps_duplicates, .. } = &mut spec.kind {
                *keeps_duplicates = true;
            }
        })
    }

    /// The key's value in the window with this start.
    pub fn get(&self, from: &dyn Stores, key: &K, start: i64) -> Result<Option<V>> {
        Ok(self.get_timestamped(from, key, start)?.map(|row| row.value))
    }

    /// The key's value in the window with this start, and its timestamp.
    pub fn get_timestamped(&self, from: &dyn Stores, key: &K, start: i64) -> Result<Option<Timestamped<V>>> {
        self.0.get(from, key, Place::Window(start))
    }

    /// Sets the key's value in the window with this start, with the timestamp of the current record.
    pub fn put(&self, cx: &mut TaskContext, key: &K, value: &V, start: i64) -> Result<()> {
        self.put_at(cx, key, Some(value), start, cx.timestamp())
    }

    /// Sets the key's value in the window with this start, with this timestamp. None deletes it.
    pub fn put_at(
        &self,
        cx: &mut TaskContext,
        key: &K,
        value: Option<&V>,
        start: i64,
        timestamp: i64,
    ) -> Result<()> {
        self.0.put(cx, key, Place::Window(start), value, timestamp)
    }

    /// The key's windows that start between the two times, earliest first.
    pub fn fetch(&self, from: &dyn Stores, key: &K, first: i64, last: i64) -> Windows<K, V> {
        self.rows(from, |topic| Ok(self.0.one_key(topic, key)?.times(first..=last)))
    }

    /// The windows of a range of keys that start between the two times. Each key's windows come earliest first.
    pub fn fetch_keys(
        &self,
        from: &dyn Stores,
        keys: impl RangeBounds<K>,
        first: i64,
        last: i64,
    ) -> Windows<K, V> {
        self.rows(from, |topic| Ok(self.0.key_range(topic, keys)?.times(first..=last)))
    }

    /// The windows of all keys that start between the two times. A store that is indexed by time gives them in its order.
    pub fn fetch_all(&self, from: &dyn Stores, first: i64, last: i64) -> Windows<K, V> {
        self.rows(from, |_| Ok(Scan::all().times(first..=last)))
    }

    /// Has the cache forward its changes to this processor's children when it flushes. Call it in `init`. False means
    /// that the store has no cache, and the processor must forward by itself.
    pub fn forward_changes(&self, cx: &mut Context<Windowed<K>, Change<V>>, sends_old: bool) -> Result<bool> {
        self.0.forward_changes(cx, sends_old, |key, start, end| Windowed { key, start, end })
    }

    fn rows(&self, from: &dyn Stores, scan: impl FnOnce(&str) -> Result<Scan>) -> Windows<K, V> {
        self.0.rows(from, scan, (|key, start, end| Windowed { key, start, end }, |row| row))
    }
}
