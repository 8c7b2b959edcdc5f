//! The test driver's topics, with types.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use super::TestDriver;
use crate::serdes::{self, Destination, Origin};
use crate::{Bytes, Error, Item, ProducerRecord, Record, Result, SerdeOf};

/// Writes records to a topic. Each call returns when the topology has processed its record, with the error if it failed.
pub struct TestInputTopic<K, V> {
    driver: TestDriver,
    topic: Arc<str>,
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
    time: Cell<i64>,
    step: Duration,
}

impl<K: Item, V: Item> TestInputTopic<K, V> {
    pub(super) fn new(driver: TestDriver, topic: &str, keys: SerdeOf<K>, values: SerdeOf<V>) -> Self {
        let time = Cell::new(driver.wall_clock_time());
        TestInputTopic { driver, topic: topic.into(), keys, values, time, step: Duration::ZERO }
    }

    /// Gives records without a timestamp this time, and moves it by `step` after each. The default is the driver's time
    /// when this topic was made, and no step.
    pub fn starting_at(self, time: i64, step: Duration) -> Self {
        TestInputTopic { time: Cell::new(time), step, ..self }
    }

    /// Moves the time of this topic's next records. The driver's clock stays.
    pub fn advance_time(&self, duration: Duration) {
        self.time
            .set(self.time.get().saturating_add(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)));
    }

    /// Writes a key and a value at the topic's time.
    pub fn pipe(&self, key: impl Into<K>, value: impl Into<V>) -> Result<()> {
        self.pipe_nullable(Some(key.into()), Some(value.into()))
    }

    /// Writes a value without a key at the topic's time.
    pub fn pipe_value(&self, value: impl Into<V>) -> Result<()> {
        self.pipe_nullable(None, Some(value.into()))
    }

    /// Writes a key without a value at the topic's time.
    pub fn pipe_tombstone(&self, key: impl Into<K>) -> Result<()> {
        self.pipe_nullable(Some(key.into()), None)
    }

    /// Writes a key and a value with this timestamp.
    pub fn pipe_at(&self, key: impl Into<K>, value: impl Into<V>, timestamp: i64) -> Result<()> {
        self.pipe_record(Record::new(key.into(), value.into(), timestamp))
    }

    /// Writes a record.
    pub fn pipe_record(&self, Record { key, value, timestamp, mut headers }: Record<K, V>) -> Result<()> {
        let to = &mut Destination { topic: &self.topic, is_key: true, headers: &mut headers };
        let mut bytes = Vec::new();
        let key =
            serdes::write(&*self.keys, to, key.as_ref(), &mut bytes)?.then(|| Bytes::copy_from_slice(&bytes));
        to.is_key = false;
        let value = serdes::write(&*self.values, to, value.as_ref(), &mut bytes)?.then(|| bytes.into());
        let (topic, timestamp) = (self.topic.clone(), Some(timestamp));
        self.driver.pipe_raw(ProducerRecord { topic, partition: None, timestamp, key, value, headers })
    }

    fn pipe_nullable(&self, key: Option<K>, value: Option<V>) -> Result<()> {
        let timestamp = self.time.get();
        self.advance_time(self.step);
        self.pipe_record(Record { key, value, timestamp, headers: Vec::new() })
    }
}

/// Reads the records that the topology has written to a topic. Each record is read once.
pub struct TestOutputTopic<K, V> {
    driver: TestDriver,
    topic: String,
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
}

impl<K: Item, V: Item> TestOutputTopic<K, V> {
    pub(super) fn new(driver: TestDriver, topic: &str, keys: SerdeOf<K>, values: SerdeOf<V>) -> Self {
        TestOutputTopic { driver, topic: topic.into(), keys, values }
    }

    /// The number of unread records.
    pub fn len(&self) -> usize {
        self.driver.cluster.borrow().produced.get(&self.topic).map_or(0, |records| records.len())
    }

    /// Whether all records have been read.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The next record. It is an error if there is none.
    pub fn read_record(&self) -> Result<Record<K, V>> {
        let next = self
            .driver
            .cluster
            .borrow_mut()
            .produced
            .get_mut(&self.topic)
            .and_then(|records| records.pop_front());
        self.decode(next.ok_or_else(|| Error::Usage(format!("{} has no unread record", self.topic)))?)
    }

    /// All unread records.
    pub fn read_records(&self) -> Result<Vec<Record<K, V>>> {
        self.driver.read_raw(&self.topic).into_iter().map(|record| self.decode(record)).collect()
    }

    /// The keys and values of all unread records. A null is an error, unless the type is an `Option`.
    pub fn read_key_values(&self) -> Result<Vec<(K, V)>> {
        let pair = |record: Record<K, V>| record.key.zip(record.value).ok_or_else(|| self.null());
        self.read_records()?.into_iter().map(pair).collect()
    }

    /// The values of all unread records. A null is an error, unless the type is an `Option`.
    pub fn read_values(&self) -> Result<Vec<V>> {
        self.read_records()?.into_iter().map(|record| record.value.ok_or_else(|| self.null())).collect()
    }

    fn null(&self) -> Error {
        Error::Usage(format!(
            "a record of {} has a null: use read_records, or read the topic as an Option",
            self.topic
        ))
    }

    fn decode(&self, record: ProducerRecord) -> Result<Record<K, V>> {
        let from = Origin { topic: &self.topic, is_key: true, headers: &record.headers };
        let key = serdes::read_nullable(&*self.keys, &from, record.key.as_deref())?;
        let value =
            serdes::read_nullable(&*self.values, &Origin { is_key: false, ..from }, record.value.as_deref())?;
        let timestamp = record.timestamp.unwrap_or_else(|| self.driver.wall_clock_time());
        Ok(Record { key, value, timestamp, headers: record.headers })
    }
}
