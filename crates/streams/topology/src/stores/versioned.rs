//! Versioned stores.

use std::time::Duration;

use streams_state::{Row, Store};

use super::handle::{Handle, definition, find, milliseconds};
use super::{Parts, Stores};
use crate::{Data, Item, Put, Result, SerdeOf, StateError, StoreKind, StoreSpec, TaskContext, Version};

/// The values that each key had over time. The store keeps the latest version of each key, and the versions that were
/// valid within its history, which counts back from the highest timestamp written.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// let rates = VersionedStore::<String, f64>::persistent("rates", Duration::from_secs(86_400));
/// let rate_at = |cx: &TaskContext, currency: &String, time: i64| -> Result<Option<f64>> {
///     Ok(rates.get_as_of(cx, currency, time)?.map(|version| version.value))
/// };
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct VersionedStore<K, V>(Handle<K, V>);

definition!(VersionedStore);

impl<K: Data, V: Data> VersionedStore<K, V> {
    /// Defines a store on disk.
    pub fn persistent(name: impl Into<String>, history: Duration) -> Self {
        Self::of_kind(name, StoreKind::Versioned { history_ms: milliseconds(history) }, true)
    }

    /// Defines a store in memory.
    pub fn in_memory(name: impl Into<String>, history: Duration) -> Self {
        Self::of_kind(name, StoreKind::Versioned { history_ms: milliseconds(history) }, false)
    }

    /// Refers to a store that is defined elsewhere, for example by the DSL.
    pub fn named(name: impl Into<String>) -> Self {
        Self::of_kind(name, StoreKind::Versioned { history_ms: -1 }, true)
    }
}

impl<K: Item, V: Item> VersionedStore<K, V> {
    /// The key's latest version.
    pub fn get(&self, from: &dyn Stores, key: &K) -> Result<Option<Version<V>>> {
        let latest = self.0.get(from, key, super::handle::Place::Plain)?;
        Ok(latest.map(|row| Version { value: row.value, timestamp: row.timestamp, valid_to: None }))
    }

    /// The version that the key had at this time. Before the store's history, only the latest version can be found.
    pub fn get_as_of(&self, from: &dyn Stores, key: &K, time: i64) -> Result<Option<Version<V>>> {
        Ok(self.read(from, key, |store, key| store.version_at(key, time))?.pop())
    }

    /// The versions that the key had between two times, both included, oldest first.
    pub fn versions(&self, from: &dyn Stores, key: &K, first: i64, last: i64) -> Result<Vec<Version<V>>> {
        self.read(from, key, |store, key| store.versions(key, first, last))
    }

    /// Sets the value that the key has from this time. None deletes it from this time.
    pub fn put(&self, cx: &mut TaskContext, key: &K, value: Option<&V>, timestamp: i64) -> Result<Put> {
        let (index, key, value) = self.0.encode(cx, key, value)?;
        cx.write_store(index, |store, _, log| store.put_version(&key, value.as_deref(), timestamp, log))
    }

    fn read<T: IntoIterator<Item = Version<Row>>>(
        &self,
        from: &dyn Stores,
        key: &K,
        read: impl Fn(&mut Store, &[u8]) -> Result<T, StateError>,
    ) -> Result<Vec<Version<V>>> {
        let Parts(parts) = find(&self.0.spec, from)?;
        let key = self.0.key(&parts[0].topic, key)?;
        let mut versions = Vec::new();
        for part in parts.iter() {
            let found = read(&mut part.store.lock(), &key)?;
            for Version { value, timestamp, valid_to } in found {
                versions.push(Version {
                    value: self.0.read_value(&part.topic, &value)?.value,
                    timestamp,
                    valid_to,
                });
            }
        }
        Ok(versions)
    }
}
