//! The records that a task has written and that the runtime has not taken yet. Their bytes share one buffer.

use std::ops::Range;
use std::sync::Arc;

use streams_state::ChangelogRecord;

use crate::{Bytes, Error, Header, Headers, ProducerRecord, Result};

/// The buffer keeps at most this much memory when it is empty.
const IDLE_BYTES_MAX: usize = 256 << 10;

pub(crate) type Partitioner = Box<dyn Fn(&str, i32) -> Option<Vec<i32>> + Send + Sync>;

pub(crate) enum Target {
    /// A number from [`Outbox::register`].
    Known(usize),
    Other(Arc<str>),
}

pub(crate) enum Route {
    Changelog(i32),
    Partition(i32),
    ByKey { hashed_bytes: usize, partitioner: Option<Partitioner> },
}

struct Entry {
    target: Target,
    route: Route,
    timestamp: Option<i64>,
    key: Option<Range<usize>>,
    value: Option<Range<usize>>,
    headers: Headers,
}

#[derive(Default)]
pub(crate) struct Outbox {
    topics: Vec<Arc<str>>,
    entries: Vec<Entry>,
    bytes: Vec<u8>,
}

/// A record for the producer.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct Output<'a> {
    /// The full name of the topic.
    pub topic: &'a Arc<str>,
    /// None if the partition depends on their number: ask [`Output::partitions`].
    pub partition: Option<i32>,
    /// None stands for the current time.
    pub timestamp: Option<i64>,
    /// None is null.
    pub key: Option<&'a [u8]>,
    /// None is null.
    pub value: Option<&'a [u8]>,
    /// The headers.
    pub headers: &'a [Header],
    route: &'a Route,
}

/// The partitions that get a record.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Partitions {
    /// The record has no key, and the producer chooses.
    Any,
    /// This one.
    One(i32),
    /// Each of these. An empty list drops the record.
    Several(Vec<i32>),
}

impl Output<'_> {
    /// Where the record goes in a topic with this many partitions.
    pub fn partitions(&self, count: i32) -> Result<Partitions> {
        let (hashed_bytes, partitioner) = match self.route {
            Route::Changelog(partition) | Route::Partition(partition) => {
                return Ok(Partitions::One(*partition));
            }
            Route::ByKey { hashed_bytes, partitioner } => (*hashed_bytes, partitioner),
        };
        let Some(mut chosen) = partitioner.as_ref().and_then(|choose| choose(self.topic, count)) else {
            let hashed = self.key.map(|key| key.get(..hashed_bytes).unwrap_or(key));
            return Ok(
                hashed.map_or(Partitions::Any, |key| Partitions::One(client::partition_of_key(key, count)))
            );
        };
        if let Some(wrong) = chosen.iter().find(|partition| !(0..count).contains(*partition)) {
            let topic = self.topic;
            return Err(Error::Usage(format!(
                "the partitioner chose partition {wrong}, but {topic} has {count} partitions"
            )));
        }
        chosen.sort_unstable();
        chosen.dedup();
        Ok(if let [one] = chosen[..] { Partitions::One(one) } else { Partitions::Several(chosen) })
    }

    /// A copy that owns its bytes.
    pub fn to_record(&self) -> ProducerRecord {
        ProducerRecord {
            topic: self.topic.clone(),
            partition: self.partition,
            timestamp: self.timestamp,
            key: self.key.map(Bytes::copy_from_slice),
            value: self.value.map(Bytes::copy_from_slice),
            headers: self.headers.to_vec(),
        }
    }
}

impl Outbox {
    pub fn register(&mut self, topic: &str) -> usize {
        self.topics.iter().position(|known| **known == *topic).unwrap_or_else(|| {
            self.topics.push(topic.into());
            self.topics.len() - 1
        })
    }

    pub fn topic<'a>(&'a self, target: &'a Target) -> &'a Arc<str> {
        match target {
            Target::Known(number) => &self.topics[*number],
            Target::Other(name) => name,
        }
    }

    pub fn push(
        &mut self,
        target: Target,
        route: Route,
        timestamp: Option<i64>,
        (key, value): (Option<&[u8]>, Option<&[u8]>),
        headers: Headers,
    ) {
        let mut append = |bytes: &[u8]| {
            self.bytes.extend_from_slice(bytes);
            self.bytes.len() - bytes.len()..self.bytes.len()
        };
        let (key, value) = (key.map(&mut append), value.map(&mut append));
        self.entries.push(Entry { target, route, timestamp, key, value, headers });
    }

    pub fn push_changelog(&mut self, topic: usize, partition: i32, record: ChangelogRecord) {
        let (timestamp, bytes) =
            (record.timestamp.filter(|time| *time >= 0), (Some(record.key), record.value));
        self.push(
            Target::Known(topic),
            Route::Changelog(partition),
            timestamp,
            bytes,
            record.headers.to_vec(),
        );
    }

    pub fn push_record(&mut self, record: ProducerRecord) {
        let by_key = Route::ByKey { hashed_bytes: usize::MAX, partitioner: None };
        let (route, bytes) = (
            record.partition.map_or(by_key, Route::Partition),
            (record.key.as_deref(), record.value.as_deref()),
        );
        self.push(Target::Other(record.topic), route, record.timestamp, bytes, record.headers);
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The memory that the records take.
    pub fn bytes(&self) -> usize {
        self.bytes.len() + self.entries.len() * size_of::<Entry>()
    }

    /// Gives the records to `send` in order. The record that it refuses, and those after it, stay.
    pub fn drain<E>(&mut self, mut send: impl FnMut(Output) -> Result<(), E>) -> Result<(), E> {
        for (index, entry) in self.entries.iter().enumerate() {
            if let Err(error) = send(self.output(entry)) {
                self.entries.drain(..index);
                return Err(error);
            }
        }
        self.entries.clear();
        self.entries.shrink_to(IDLE_BYTES_MAX / size_of::<Entry>());
        self.bytes.clear();
        self.bytes.shrink_to(IDLE_BYTES_MAX);
        Ok(())
    }

    fn output<'a>(&'a self, entry: &'a Entry) -> Output<'a> {
        Output {
            topic: self.topic(&entry.target),
            partition: match entry.route {
                Route::Changelog(partition) | Route::Partition(partition) => Some(partition),
                Route::ByKey { .. } => None,
            },
            timestamp: entry.timestamp,
            key: entry.key.clone().map(|range| &self.bytes[range]),
            value: entry.value.clone().map(|range| &self.bytes[range]),
            headers: &entry.headers,
            route: &entry.route,
        }
    }
}
