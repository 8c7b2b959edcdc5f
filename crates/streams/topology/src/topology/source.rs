//! Sources: the nodes that read topics.

use std::sync::Arc;
use std::time::Duration;

use crate::record::{Parcel, RecordType};
use crate::serdes::{Origin, read_nullable};
use crate::{ConsumerRecord, Data, Item, Record, Result, SerdeOf, TimestampExtractor};

/// The topics of a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Topics {
    /// The topics with these names.
    Names(Vec<String>),
    /// All topics whose whole name matches this regular expression, also those that are created later.
    Pattern(String),
}

impl From<&str> for Topics {
    fn from(name: &str) -> Topics {
        Topics::Names(vec![name.into()])
    }
}

impl From<String> for Topics {
    fn from(name: String) -> Topics {
        Topics::Names(vec![name])
    }
}

impl From<&String> for Topics {
    fn from(name: &String) -> Topics {
        name.as_str().into()
    }
}

impl<T: Into<String>> From<Vec<T>> for Topics {
    fn from(names: Vec<T>) -> Topics {
        Topics::Names(names.into_iter().map(Into::into).collect())
    }
}

impl<T: Into<String>, const N: usize> From<[T; N]> for Topics {
    fn from(names: [T; N]) -> Topics {
        Vec::from(names).into()
    }
}

/// Where a source starts in a partition that has no committed offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// At the first record.
    Earliest,
    /// After the last record.
    Latest,
    /// At the first record that is at most this old.
    ByDuration(Duration),
    /// Nowhere: the application fails.
    None,
}

/// The definition of a source.
#[derive(Clone)]
pub struct Source {
    pub(crate) topics: Topics,
    pub(crate) output: RecordType,
    pub(crate) timestamps: Option<TimestampExtractor>,
    pub(crate) offset_reset: Option<OffsetReset>,
    pub(crate) make: Arc<dyn Fn() -> Box<dyn Decoder> + Send + Sync>,
}

impl Source {
    /// Reads the topics with the default serdes of the types.
    pub fn new<K: Data, V: Data>(topics: impl Into<Topics>) -> Source {
        Source::with_serdes(topics, K::serde(), V::serde())
    }

    /// Reads the topics with these serdes.
    pub fn with_serdes<K: Item, V: Item>(
        topics: impl Into<Topics>,
        keys: SerdeOf<K>,
        values: SerdeOf<V>,
    ) -> Source {
        Source {
            topics: topics.into(),
            output: RecordType::of::<K, V>(),
            timestamps: None,
            offset_reset: None,
            make: Arc::new(move || {
                Box::new(Typed { keys: keys.clone(), values: values.clone(), head: None })
            }),
        }
    }

    /// Takes the records' times from this extractor instead of the application's.
    pub fn timestamps(self, extractor: TimestampExtractor) -> Source {
        Source { timestamps: Some(extractor), ..self }
    }

    /// Starts here instead of at the application's `auto.offset.reset`.
    pub fn offset_reset(self, reset: OffsetReset) -> Source {
        Source { offset_reset: Some(reset), ..self }
    }

    pub(crate) fn names(&self) -> &[String] {
        match &self.topics {
            Topics::Names(names) => names,
            Topics::Pattern(_) => &[],
        }
    }
}

/// Holds the next record of one partition with its types.
pub(crate) trait Decoder: Send {
    fn decode(&mut self, record: &ConsumerRecord) -> Result<()>;
    fn head(&mut self) -> &mut dyn Parcel;
}

struct Typed<K, V> {
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
    head: Option<Record<K, V>>,
}

impl<K: Item, V: Item> Decoder for Typed<K, V> {
    fn decode(&mut self, record: &ConsumerRecord) -> Result<()> {
        let from = Origin { topic: &record.topic, is_key: true, headers: &record.headers };
        let key = read_nullable(&*self.keys, &from, record.key.as_deref())?;
        let value = read_nullable(&*self.values, &Origin { is_key: false, ..from }, record.value.as_deref())?;
        self.head = Some(Record { key, value, timestamp: record.timestamp, headers: record.headers.clone() });
        Ok(())
    }

    fn head(&mut self) -> &mut dyn Parcel {
        &mut self.head
    }
}
