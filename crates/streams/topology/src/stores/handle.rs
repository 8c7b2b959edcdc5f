//! What the four typed stores have in common.

use std::cell::Cell;
use std::ops::{Bound, Deref, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use streams_state::{Flushed, Key, Row, Scan};

use super::access::Listener;
use super::{Attached, Parts, Rows, Stores};
use crate::serdes::{self, Destination, Origin};
use crate::{
    Change, Context, Error, Item, Record, Result, Serde, SerdeOf, StoreKind, StoreSpec, TaskContext,
    Timestamped,
};

thread_local! {
    static BUFFERS: [Cell<Vec<u8>>; 2] = const { [Cell::new(Vec::new()), Cell::new(Vec::new())] };
}

/// A serialized key or value. Its memory goes back to the thread for the next one.
pub(super) struct Buffer {
    bytes: Vec<u8>,
    is_key: bool,
}

impl Buffer {
    /// None for a null.
    fn of<T: 'static>(
        serde: &dyn Serde<T>,
        topic: &str,
        is_key: bool,
        value: Option<&T>,
    ) -> Result<Option<Buffer>> {
        let mut buffer =
            Buffer { bytes: BUFFERS.with(|buffers| buffers[usize::from(is_key)].take()), is_key };
        let to = &mut Destination { topic, is_key, headers: &mut Vec::new() };
        Ok(serdes::write(serde, to, value, &mut buffer.bytes)?.then_some(buffer))
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        BUFFERS.with(|buffers| buffers[usize::from(self.is_key)].set(std::mem::take(&mut self.bytes)));
    }
}

/// Which row of a key is meant.
#[derive(Clone, Copy)]
pub(super) enum Place {
    Plain,
    Window(i64),
    Session(i64, i64),
}

impl Place {
    fn of(self, key: &[u8]) -> Key<'_> {
        match self {
            Place::Plain => Key::plain(key),
            Place::Window(start) => Key::window(key, start),
            Place::Session(start, end) => Key::session(key, start, end),
        }
    }
}

/// Builds what the caller gets from a key and the times of its window.
pub(super) type MakeKey<K, T> = fn(K, i64, i64) -> T;
type MakeValue<V, W> = fn(Timestamped<V>) -> W;

#[derive(Clone)]
pub(super) struct Handle<K, V> {
    pub spec: Arc<StoreSpec>,
    pub keys: SerdeOf<K>,
    pub values: SerdeOf<V>,
}

impl<K: Item, V: Item> Handle<K, V> {
    pub fn key(&self, topic: &str, key: &K) -> Result<Buffer> {
        Buffer::of(&*self.keys, topic, true, Some(key))?
            .ok_or_else(|| self.spec.refuse("a key cannot be null").into())
    }

    pub fn read_key(&self, topic: &str, key: Key) -> Result<K> {
        serdes::read(&*self.keys, &Origin { topic, is_key: true, headers: &[] }, key.bytes())
    }

    pub fn read_value(&self, topic: &str, row: &Row) -> Result<Timestamped<V>> {
        let value = serdes::read(&*self.values, &Origin { topic, is_key: false, headers: &[] }, row.value())?;
        Ok(Timestamped { value, timestamp: row.timestamp() })
    }

    pub fn get(&self, from: &dyn Stores, key: &K, place: Place) -> Result<Option<Timestamped<V>>> {
        let Parts(parts) = find(&self.spec, from)?;
        let topic = &parts[0].topic;
        let row = first_row(&parts, place.of(&self.key(topic, key)?))?;
        row.map(|row| self.read_value(topic, &row)).transpose()
    }

    /// The store's number in the task, and the bytes of a write.
    pub fn encode(
        &self,
        cx: &TaskContext,
        key: &K,
        value: Option<&V>,
    ) -> Result<(usize, Buffer, Option<Buffer>)> {
        let index = writable(&self.spec, cx)?;
        let topic = &cx.stores[index].attached.topic;
        Ok((index, self.key(topic, key)?, Buffer::of(&*self.values, topic, false, value)?))
    }

    pub fn put(
        &self,
        cx: &mut TaskContext,
        key: &K,
        place: Place,
        value: Option<&V>,
        timestamp: i64,
    ) -> Result<()> {
        let (index, key, value) = self.encode(cx, key, value)?;
        put(cx, index, place.of(&key), value.as_deref(), timestamp)
    }

    pub fn one_key(&self, topic: &str, key: &K) -> Result<Scan> {
        Ok(Scan::key(self.key(topic, key)?.to_vec()))
    }

    pub fn key_range(&self, topic: &str, keys: impl RangeBounds<K>) -> Result<Scan> {
        let bound = |bound: Bound<&K>| -> Result<_> {
            Ok(match bound {
                Bound::Included(key) => Bound::Included(self.key(topic, key)?.to_vec()),
                Bound::Excluded(key) => Bound::Excluded(self.key(topic, key)?.to_vec()),
                Bound::Unbounded => Bound::Unbounded,
            })
        };
        Ok(Scan::keys(bound(keys.start_bound())?, bound(keys.end_bound())?))
    }

    /// The rows of the scan that `scan` makes for the store's topic.
    pub fn rows<T: 'static, W: 'static>(
        &self,
        from: &dyn Stores,
        scan: impl FnOnce(&str) -> Result<Scan>,
        (make_key, make_value): (MakeKey<K, T>, MakeValue<V, W>),
    ) -> Rows<(T, W)> {
        let handle = self.clone();
        let start =
            find(&self.spec, from).and_then(|Parts(parts)| Ok((scan(&parts[0].topic)?, parts.into_owned())));
        Rows::new(start, move |part, found| {
            let (start, end) = found.key().times(part.kind);
            let key = make_key(handle.read_key(&part.topic, found.key())?, start, end);
            Ok((key, make_value(handle.read_value(&part.topic, &found.row)?)))
        })
    }

    pub fn forward_changes<T: Item>(
        &self,
        cx: &mut Context<T, Change<V>>,
        wants_old: bool,
        make_key: MakeKey<K, T>,
    ) -> Result<bool> {
        let handle = self.clone();
        let forward = move |cx: &mut TaskContext, part: &Attached, flushed: &Flushed| {
            let value =
                |row: &Option<Row>| row.as_ref().map(|row| handle.read_value(&part.topic, row)).transpose();
            let (new, old) = (value(&flushed.new)?, value(&flushed.old)?);
            let (start, end) = flushed.key().times(part.kind);
            let timestamp = match (part.kind, &new) {
                (StoreKind::Session { .. }, _) => end,
                (_, Some(new)) => new.timestamp,
                (_, None) => cx.timestamp(),
            };
            let key = Some(make_key(handle.read_key(&part.topic, flushed.key())?, start, end));
            let change =
                Change { new: new.map(|new| new.value), old: old.map(|old| old.value), is_latest: true };
            let record = Record { key, value: Some(change), timestamp, headers: cx.headers().to_vec() };
            Ok(cx.send(&mut Some(record), None)?)
        };
        let index = cx.writable_store(&self.spec.name)?;
        if !cx.stores[index].attached.store.lock().is_cached() {
            return Ok(false);
        }
        writable(&self.spec, cx)?;
        cx.stores[index].listener =
            Some(Listener { slot: cx.current, wants_old, forward: Arc::new(forward) });
        Ok(true)
    }
}

pub(super) fn find<'a>(spec: &StoreSpec, from: &'a dyn Stores) -> Result<Parts<'a>> {
    let parts = from.find(&spec.name)?;
    match (spec.kind, parts.0[0].kind) {
        (StoreKind::KeyValue, StoreKind::Versioned { .. }) => {}
        (_, kind) => check_kind(spec, kind)?,
    }
    Ok(parts)
}

fn writable(spec: &StoreSpec, cx: &TaskContext) -> Result<usize> {
    let index = cx.writable_store(&spec.name)?;
    check_kind(spec, cx.stores[index].attached.kind)?;
    Ok(index)
}

fn check_kind(spec: &StoreSpec, kind: StoreKind) -> Result<()> {
    if std::mem::discriminant(&spec.kind) == std::mem::discriminant(&kind) {
        return Ok(());
    }
    Err(Error::Usage(format!(
        "store {} is a {} store, not a {} store",
        spec.name,
        kind.name(),
        spec.kind.name()
    )))
}

fn first_row(parts: &[Attached], key: Key) -> Result<Option<Row>> {
    for part in parts {
        if let Some(row) = part.store.lock().get(key)? {
            return Ok(Some(row));
        }
    }
    Ok(None)
}

fn put(cx: &mut TaskContext, index: usize, key: Key, value: Option<&[u8]>, timestamp: i64) -> Result<()> {
    cx.write_store(index, |store, context, log| {
        store.put(key, value.map(|value| (value, timestamp)), context, log)
    })
}

pub(super) fn milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// The methods that define a store and are the same for all kinds.
macro_rules! definition {
    ($store:ident) => {
        impl<K: Item, V: Item> $store<K, V> {
            /// The store with this definition and these serdes.
            pub fn with_serdes(spec: StoreSpec, keys: SerdeOf<K>, values: SerdeOf<V>) -> Self {
                $store(Handle { spec: spec.into(), keys, values })
            }

            /// The definition.
            pub fn spec(&self) -> &StoreSpec {
                &self.0.spec
            }

            /// The serdes of the keys and of the values.
            pub fn serdes(&self) -> (&SerdeOf<K>, &SerdeOf<V>) {
                (&self.0.keys, &self.0.values)
            }

            /// The name.
            pub fn name(&self) -> &str {
                &self.0.spec.name
            }

            /// Keeps no changelog. The rows are lost when the task moves to another instance.
            pub fn without_changelog(self) -> Self {
                self.change(|spec| spec.is_logged = false)
            }

            /// Sets a config of the changelog topic.
            pub fn topic_config(self, name: &str, value: &str) -> Self {
                self.change(|spec| drop(spec.topic_configs.insert(name.into(), value.into())))
            }

            /// The partition that has a key, if its records came through `topic` with the default partitioner.
            pub fn partition_of(&self, topic: &str, key: &K, partitions: i32) -> Result<i32> {
                Ok(client::partition_of_key(&self.0.key(topic, key)?, partitions))
            }

            fn change(mut self, change: impl FnOnce(&mut StoreSpec)) -> Self {
                change(std::sync::Arc::make_mut(&mut self.0.spec));
                self
            }
        }

        impl<K: Data, V: Data> $store<K, V> {
            fn of_kind(name: impl Into<String>, kind: StoreKind, is_persistent: bool) -> Self {
                Self::with_serdes(
                    StoreSpec { is_persistent, ..StoreSpec::new(name, kind) },
                    K::serde(),
                    V::serde(),
                )
            }
        }

        impl<K, V> AsRef<StoreSpec> for $store<K, V> {
            fn as_ref(&self) -> &StoreSpec {
                &self.0.spec
            }
        }
    };
}

pub(super) use definition;
