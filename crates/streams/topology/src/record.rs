//! What flows between the nodes of a topology.

use std::any::{Any, TypeId, type_name};

use crate::{Header, Result};

/// A type that can be a key or a value. It needs a serde only where it enters a topic or a store.
pub trait Item: Clone + Send + Sync + 'static {}

impl<T: Clone + Send + Sync + 'static> Item for T {}

/// The headers of a record, in order. A name may appear several times.
pub type Headers = Vec<Header>;

/// A key and a value at a point in time.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// let record = Record::new("door", "open", 1000).with_header("source", "sensor");
/// let deletion = record.with_value(None::<&str>);
/// assert_eq!(deletion.key, Some("door"));
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record<K, V> {
    /// None is Kafka's null.
    pub key: Option<K>,
    /// None is Kafka's null, which deletes the key from a table.
    pub value: Option<V>,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The headers. Each child of a node gets its own copy.
    pub headers: Headers,
}

impl<K, V> Record<K, V> {
    /// A record with a key and a value, and without headers.
    pub fn new(key: K, value: V, timestamp: i64) -> Record<K, V> {
        Record { key: Some(key), value: Some(value), timestamp, headers: Vec::new() }
    }

    /// The same record with another key.
    pub fn with_key<T>(self, key: Option<T>) -> Record<T, V> {
        Record { key, value: self.value, timestamp: self.timestamp, headers: self.headers }
    }

    /// The same record with another value.
    pub fn with_value<T>(self, value: Option<T>) -> Record<K, T> {
        Record { key: self.key, value, timestamp: self.timestamp, headers: self.headers }
    }

    /// The same record at another time.
    pub fn with_timestamp(self, timestamp: i64) -> Record<K, V> {
        Record { timestamp, ..self }
    }

    /// The same record with one more header.
    pub fn with_header(mut self, name: impl Into<String>, value: impl Into<crate::Bytes>) -> Record<K, V> {
        self.headers.push(Header { key: name.into(), value: Some(value.into()) });
        self
    }
}

/// An update of a table's row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change<V> {
    /// None if the row was deleted.
    pub new: Option<V>,
    /// None if the row is new, or if no node downstream needs old values.
    pub old: Option<V>,
    /// False if a versioned table already has a later version of the row.
    pub is_latest: bool,
}

/// A value of a store, with the time of its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timestamped<V> {
    /// The value.
    pub value: V,
    /// Milliseconds since 1970.
    pub timestamp: i64,
}

/// A key in a window of fixed size.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Windowed<K> {
    /// The key of the records.
    pub key: K,
    /// The start of the window, in milliseconds since 1970.
    pub start: i64,
    /// The start plus the window's size.
    pub end: i64,
}

/// A key in a session.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Session<K> {
    /// The key of the records.
    pub key: K,
    /// The time of the session's first record.
    pub start: i64,
    /// The time of the session's last record.
    pub end: i64,
}

/// A record on its way to a node: an `Option<Record<K, V>>` on the sender's stack. The receiver takes the record out,
/// so a hop allocates nothing, and the code that delivers records is not generic.
pub(crate) trait Parcel: Any {
    fn stamp(&self) -> (i64, &[Header]);
    fn set_timestamp(&mut self, timestamp: i64);
    fn value(&self) -> Option<&dyn Any>;
    fn with_copy(&self, deliver: &mut dyn FnMut(&mut dyn Parcel) -> Result<()>) -> Result<()>;
}

impl<K: Item, V: Item> Parcel for Option<Record<K, V>> {
    fn stamp(&self) -> (i64, &[Header]) {
        match self {
            Some(record) => (record.timestamp, &record.headers),
            None => (-1, &[]),
        }
    }

    fn set_timestamp(&mut self, timestamp: i64) {
        if let Some(record) = self {
            record.timestamp = timestamp;
        }
    }

    fn value(&self) -> Option<&dyn Any> {
        Some(self.as_ref()?.value.as_ref()?)
    }

    fn with_copy(&self, deliver: &mut dyn FnMut(&mut dyn Parcel) -> Result<()>) -> Result<()> {
        deliver(&mut self.clone())
    }
}

pub(crate) fn unpack<K: Item, V: Item>(parcel: &mut dyn Parcel) -> Record<K, V> {
    let slot = (parcel as &mut dyn Any).downcast_mut::<Option<Record<K, V>>>();
    slot.and_then(Option::take).expect("the topology has checked the types of each edge")
}

/// The types of the records on an edge.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordType {
    pub id: TypeId,
    pub name: &'static str,
}

impl RecordType {
    pub fn of<K: Item, V: Item>() -> RecordType {
        RecordType { id: TypeId::of::<(K, V)>(), name: type_name::<(K, V)>() }
    }
}
