//! Processors that cannot change the key, so that their output needs no repartitioning.

use std::ops::{Deref, DerefMut};

use super::{Context, Processor, Schedule, TaskContext};
use crate::{Headers, Item, Outcome, Record, Result};

/// A [`Processor`] that forwards only the keys that it was given. Its methods run at the same times.
#[allow(unused_variables)]
pub trait FixedKeyProcessor<K, V, VOut = V>: Send + 'static {
    /// Runs once before the first record, when the stores are restored.
    fn init(&mut self, cx: &mut FixedKeyContext<K, VOut>) -> Outcome {
        Ok(())
    }

    /// Handles one record.
    fn process(&mut self, cx: &mut FixedKeyContext<K, VOut>, record: FixedKeyRecord<K, V>) -> Outcome;

    /// Runs when one of the processor's schedules is due.
    fn punctuate(
        &mut self,
        cx: &mut FixedKeyContext<K, VOut>,
        schedule: Schedule,
        timestamp: i64,
    ) -> Outcome {
        Ok(())
    }

    /// Runs before each commit.
    fn flush(&mut self, cx: &mut FixedKeyContext<K, VOut>) -> Outcome {
        Ok(())
    }

    /// Runs when the task stops processing on this instance.
    fn close(&mut self) {}
}

/// A record whose key can only be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FixedKeyRecord<K, V> {
    key: Option<K>,
    /// None is Kafka's null.
    pub value: Option<V>,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The headers.
    pub headers: Headers,
}

impl<K, V> FixedKeyRecord<K, V> {
    /// None is Kafka's null.
    pub fn key(&self) -> Option<&K> {
        self.key.as_ref()
    }

    /// The same record with another value.
    pub fn with_value<T>(self, value: Option<T>) -> FixedKeyRecord<K, T> {
        FixedKeyRecord { key: self.key, value, timestamp: self.timestamp, headers: self.headers }
    }

    /// The same record at another time.
    pub fn with_timestamp(self, timestamp: i64) -> FixedKeyRecord<K, V> {
        FixedKeyRecord { timestamp, ..self }
    }

    fn into_record(self) -> Record<K, V> {
        Record { key: self.key, value: self.value, timestamp: self.timestamp, headers: self.headers }
    }
}

/// The context of a [`FixedKeyProcessor`]. It derefs to [`TaskContext`].
pub struct FixedKeyContext<'a, K, V>(Context<'a, K, V>);

impl<K: Item, V: Item> FixedKeyContext<'_, K, V> {
    /// Gives the record to each child in turn.
    pub fn forward(&mut self, record: FixedKeyRecord<K, V>) -> Result<()> {
        self.0.forward(record.into_record())
    }

    /// Gives the record only to the child with this name.
    pub fn forward_to(&mut self, child: &str, record: FixedKeyRecord<K, V>) -> Result<()> {
        self.0.forward_to(child, record.into_record())
    }
}

impl<K, V> Deref for FixedKeyContext<'_, K, V> {
    type Target = TaskContext;

    fn deref(&self) -> &TaskContext {
        &self.0
    }
}

impl<K, V> DerefMut for FixedKeyContext<'_, K, V> {
    fn deref_mut(&mut self) -> &mut TaskContext {
        &mut self.0
    }
}

pub(super) struct Fixed<P>(pub P);

impl<K: Item, V: Item, VOut: Item, P: FixedKeyProcessor<K, V, VOut>> Processor<K, V, K, VOut> for Fixed<P> {
    fn init(&mut self, cx: &mut Context<K, VOut>) -> Outcome {
        self.0.init(&mut FixedKeyContext(Context::new(cx)))
    }

    fn process(&mut self, cx: &mut Context<K, VOut>, record: Record<K, V>) -> Outcome {
        let Record { key, value, timestamp, headers } = record;
        self.0.process(
            &mut FixedKeyContext(Context::new(cx)),
            FixedKeyRecord { key, value, timestamp, headers },
        )
    }

    fn punctuate(&mut self, cx: &mut Context<K, VOut>, schedule: Schedule, timestamp: i64) -> Outcome {
        self.0.punctuate(&mut FixedKeyContext(Context::new(cx)), schedule, timestamp)
    }

    fn flush(&mut self, cx: &mut Context<K, VOut>) -> Outcome {
        self.0.flush(&mut FixedKeyContext(Context::new(cx)))
    }

    fn close(&mut self) {
        self.0.close();
    }
}
