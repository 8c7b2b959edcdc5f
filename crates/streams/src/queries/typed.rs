//! Queries over all instances for Rust programs, with the types of the stores.

use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use streams_state::StoreKind;

use super::page::{ALL_TIMES, Keys, Page, ROWS_DEFAULT, Read, Row};
use super::routing::{Partitions, Router};
use super::served::Serdes;
use super::{QueryError, ServedStore};
use crate::{Item, KeyValueStore, Session, SessionStore, StoreSpec, Timestamped, WindowStore, Windowed};

/// Reads a served store on the instances that have it. Each read blocks, so async code calls it in `spawn_blocking`.
#[derive(Clone)]
pub struct RemoteQuery {
    router: Arc<Router>,
    partitions: Partitions,
    limit: usize,
    allows_stale: bool,
}

/// The rows that a query has found, in the order of their keys' bytes and then of time.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Answer<T> {
    /// The rows.
    pub rows: Vec<T>,
    /// Whether a standby has answered for a partition. Its rows may be old.
    pub is_stale: bool,
    /// Whether more rows match than the limit or 8 MiB allow.
    pub is_truncated: bool,
}

type Windows<K, V> = Answer<(Windowed<K>, Timestamped<V>)>;
type Sessions<K, V> = Answer<(Session<K>, V)>;

enum Wanted<'a, K> {
    One(&'a K),
    Between(Bound<&'a K>, Bound<&'a K>),
}

impl<K> Wanted<'_, K> {
    fn range(keys: &impl RangeBounds<K>) -> Wanted<'_, K> {
        Wanted::Between(keys.start_bound(), keys.end_bound())
    }
}

impl RemoteQuery {
    pub(super) fn new(router: Arc<Router>) -> RemoteQuery {
        RemoteQuery { router, partitions: Partitions::OfKey, limit: ROWS_DEFAULT, allows_stale: false }
    }

    /// Lets a standby answer while the active instance cannot.
    pub fn with_standbys(self) -> RemoteQuery {
        RemoteQuery { allows_stale: true, ..self }
    }

    /// Reads only this partition.
    pub fn partition(self, partition: i32) -> RemoteQuery {
        RemoteQuery { partitions: Partitions::One(partition), ..self }
    }

    /// Looks for a key in all partitions. Use it if Java's default partitioner has not placed the store's keys.
    pub fn all_partitions(self) -> RemoteQuery {
        RemoteQuery { partitions: Partitions::All, ..self }
    }

    /// The most rows of an answer: 1,000 by default, and 10,000 at most.
    pub fn limit(self, limit: usize) -> RemoteQuery {
        RemoteQuery { limit, ..self }
    }

    /// The key's value. Only the active instance can say that a key has none.
    pub fn get<K: Item, V: Item>(
        &self,
        store: &KeyValueStore<K, V>,
        key: &K,
    ) -> Result<Option<V>, QueryError> {
        Ok(self.read(store, Wanted::One(key), ALL_TIMES, |_, value, _| value)?.rows.pop())
    }

    /// The rows whose keys are in the range; `..` reads all. After a truncated answer, go on behind its last key.
    pub fn range<K: Item, V: Item>(
        &self,
        store: &KeyValueStore<K, V>,
        keys: impl RangeBounds<K>,
    ) -> Result<Answer<(K, Timestamped<V>)>, QueryError> {
        let row = |key, value, row: &Row| (key, Timestamped { value, timestamp: row.timestamp });
        self.read(store, Wanted::range(&keys), ALL_TIMES, row)
    }

    /// The key's windows that start between the two times, both included.
    pub fn windows<K: Item, V: Item>(
        &self,
        store: &WindowStore<K, V>,
        key: &K,
        first: i64,
        last: i64,
    ) -> Result<Windows<K, V>, QueryError> {
        self.read(store, Wanted::One(key), (first, last), window)
    }

    /// Like `windows`, for a range of keys.
    pub fn windows_of_keys<K: Item, V: Item>(
        &self,
        store: &WindowStore<K, V>,
        keys: impl RangeBounds<K>,
        first: i64,
        last: i64,
    ) -> Result<Windows<K, V>, QueryError> {
        self.read(store, Wanted::range(&keys), (first, last), window)
    }

    /// The key's sessions that overlap the time from `first` to `last`.
    pub fn sessions<K: Item, V: Item>(
        &self,
        store: &SessionStore<K, V>,
        key: &K,
        first: i64,
        last: i64,
    ) -> Result<Sessions<K, V>, QueryError> {
        self.read(store, Wanted::One(key), (first, last), session)
    }

    /// Like `sessions`, for a range of keys.
    pub fn sessions_of_keys<K: Item, V: Item>(
        &self,
        store: &SessionStore<K, V>,
        keys: impl RangeBounds<K>,
        first: i64,
        last: i64,
    ) -> Result<Sessions<K, V>, QueryError> {
        self.read(store, Wanted::range(&keys), (first, last), session)
    }

    fn read<K: Item, V: Item, T>(
        &self,
        store: &impl ServedStore<K, V>,
        wanted: Wanted<'_, K>,
        times: (i64, i64),
        make: fn(K, V, &Row) -> T,
    ) -> Result<Answer<T>, QueryError> {
        let (serdes, topic) = (Serdes::of(store), self.topic(store.as_ref())?);
        let bound = |bound: Bound<&K>| -> Result<_, QueryError> {
            Ok(match bound {
                Bound::Included(key) => Bound::Included(serdes.write_key(topic, key)?.0),
                Bound::Excluded(key) => Bound::Excluded(serdes.write_key(topic, key)?.0),
                Bound::Unbounded => Bound::Unbounded,
            })
        };
        let keys = match wanted {
            Wanted::One(key) => serdes.one_key(topic, key)?,
            Wanted::Between(from, to) => Keys::Between(bound(from)?, bound(to)?),
        };
        let page = self.page(store.as_ref(), keys, times)?;
        let rows =
            page.rows.iter().map(|row| serdes.read_row(topic, row).map(|(key, value)| make(key, value, row)));
        Ok(Answer {
            rows: rows.collect::<Result<_, _>>()?,
            is_stale: page.is_stale,
            is_truncated: page.is_truncated,
        })
    }

    /// The topic that the store's serdes get. It refuses a store of another kind.
    fn topic(&self, spec: &StoreSpec) -> Result<&str, QueryError> {
        let served = self.router.store(&spec.name)?;
        let (is, asked) = (served.kind.name(), spec.kind.name());
        if is == asked
            || matches!((served.kind, spec.kind), (StoreKind::Versioned { .. }, StoreKind::KeyValue))
        {
            return Ok(&served.topic);
        }
        Err(QueryError::Invalid(format!("The store {} is a {is} store, not a {asked} store.", spec.name)))
    }

    fn page(&self, spec: &StoreSpec, keys: Keys, times: (i64, i64)) -> Result<Page, QueryError> {
        let (application_id, store) = (self.router.shared.settings.application_id.clone(), spec.name.clone());
        let read =
            Read { application_id, store, keys, times, limit: self.limit, allows_stale: self.allows_stale };
        self.router.read(&read, self.partitions)
    }
}

fn window<K, V>(key: K, value: V, row: &Row) -> (Windowed<K>, Timestamped<V>) {
    (Windowed { key, start: row.start, end: row.end }, Timestamped { value, timestamp: row.timestamp })
}

fn session<K, V>(key: K, value: V, row: &Row) -> (Session<K>, V) {
    (Session { key, start: row.start, end: row.end }, value)
}
