//! Session stores.

use std::ops::RangeBounds;
use std::time::Duration;

use streams_state::Scan;

use super::handle::{Handle, Place, definition, milliseconds};
use super::{Rows, Stores};
use crate::{Change, Context, Data, Item, Result, SerdeOf, Session, StoreKind, StoreSpec, TaskContext};

/// One value for each key and session.
///
/// A session disappears when a session is written that ends at least the retention later. All ranges of time include
/// both ends.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// let visits = SessionStore::<String, i64>::persistent("visits", Duration::from_secs(3600));
/// let clicks = |cx: &TaskContext, user: &String| -> Result<i64> {
///     visits.fetch(cx, user).map(|row| Ok(row?.1)).sum()
/// };
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct SessionStore<K, V>(Handle<K, V>);

definition!(SessionStore);

type Sessions<K, V> = Rows<(Session<K>, V)>;

fn kind(retention_ms: i64) -> StoreKind {
    StoreKind::Session { retention_ms, is_indexed_by_time: false }
}

impl<K: Data, V: Data> SessionStore<K, V> {
    /// Defines a store on disk.
    pub fn persistent(name: impl Into<String>, retention: Duration) -> Self {
        Self::of_kind(name, kind(milliseconds(retention)), true)
    }

    /// Defines a store in memory.
    pub fn in_memory(name: impl Into<String>, retention: Duration) -> Self {
        Self::of_kind(name, kind(milliseconds(retention)), false)
    }

    /// Refers to a store that is defined elsewhere, for example by the DSL.
    pub fn named(name: impl Into<String>) -> Self {
        Self::of_kind(name, kind(-1), true)
    }
}

impl<K: Item, V: Item> SessionStore<K, V> {
    /// Logs only the last of a session's writes between two commits, as far as the cache's memory goes.
    pub fn cached(self) -> Self {
        self.change(|spec| spec.is_cached = true)
    }

    /// The value of the key's session with exactly these times.
    pub fn get(&self, from: &dyn Stores, key: &K, start: i64, end: i64) -> Result<Option<V>> {
        Ok(self.0.get(from, key, Place::Session(start, end))?.map(|row| row.value))
    }

    /// Sets the value of a session.
    pub fn put(&self, cx: &mut TaskContext, key: &K, start: i64, end: i64, value: &V) -> Result<()> {
        self.0.put(cx, key, Place::Session(start, end), Some(value), cx.timestamp())
    }

    /// Deletes a session.
    pub fn remove(&self, cx: &mut TaskContext, key: &K, start: i64, end: i64) -> Result<()> {
        self.0.put(cx, key, Place::Session(start, end), None, cx.timestamp())
    }

    /// The key's sessions that end at `earliest_end` or later and start at `latest_start` or earlier, by their ends.
    pub fn find_sessions(
        &self,
        from: &dyn Stores,
        key: &K,
        earliest_end: i64,
        latest_start: i64,
    ) -> Sessions<K, V> {
        let times = earliest_end..=i64::MAX;
        self.rows(from, |topic| Ok(self.0.one_key(topic, key)?.times(times).starting_until(latest_start)))
    }

    /// All sessions of the key, by their ends.
    pub fn fetch(&self, from: &dyn Stores, key: &K) -> Sessions<K, V> {
        self.rows(from, |topic| self.0.one_key(topic, key))
    }

    /// All sessions of a range of keys.
    pub fn fetch_keys(&self, from: &dyn Stores, keys: impl RangeBounds<K>) -> Sessions<K, V> {
        self.rows(from, |topic| self.0.key_range(topic, keys))
    }

    /// The sessions of all keys that end between the two times. A store that is indexed by time gives them in its order.
    pub fn ending_between(&self, from: &dyn Stores, first: i64, last: i64) -> Sessions<K, V> {
        self.rows(from, |_| Ok(Scan::all().times(first..=last)))
    }

    /// Has the cache forward its changes to this processor's children when it flushes. Call it in `init`. False means
    /// that the store has no cache, and the processor must forward by itself.
    pub fn forward_changes(&self, cx: &mut Context<Session<K>, Change<V>>, sends_old: bool) -> Result<bool> {
        self.0.forward_changes(cx, sends_old, |key, start, end| Session { key, start, end })
    }

    fn rows(&self, from: &dyn Stores, scan: impl FnOnce(&str) -> Result<Scan>) -> Sessions<K, V> {
        self.0.rows(from, scan, (|key, start, end| Session { key, start, end }, |row| row.value))
    }
}
