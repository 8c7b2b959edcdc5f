//! The processor of a suppression, and the view through which a join sees only what the suppression has sent.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use streams_topology::{
    BoxError, Change, Context, Data, Headers, Item, Outcome, Processor, Record, SerdeOf, StoreSpec,
    TaskContext, Timestamped,
};

use super::buffer::{Buffer, Store};
use crate::buffered::{Buffered, Codec, with_context_of};
use crate::nulls::{NO_KEY, skip};
use crate::step::forward;
use crate::table::View;

#[derive(Clone, Copy)]
pub(super) struct Rules {
    pub wait_ms: i64,
    pub rows_max: usize,
    pub bytes_max: usize,
    pub emits_when_full: bool,
}

#[derive(Clone)]
pub(super) struct Suppression<K, V> {
    store: Store,
    rules: Rules,
    window_end: Option<fn(&K) -> i64>,
    keys: Codec<K>,
    values: Codec<V>,
    /// The joins of the task read it too.
    buffer: Arc<Mutex<Buffer>>,
    /// The highest timestamp that this processor has seen since it started.
    stream_time: i64,
}

fn lock(buffer: &Mutex<Buffer>) -> MutexGuard<'_, Buffer> {
    buffer.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<K: Item, V: Item> Suppression<K, V> {
    pub fn new(
        spec: &StoreSpec,
        rules: Rules,
        window_end: Option<fn(&K) -> i64>,
        (keys, values): (&SerdeOf<K>, &SerdeOf<V>),
    ) -> Self {
        let topic = format!("{}-changelog", spec.name);
        Suppression {
            store: Store::with_serdes(spec.clone(), Bytes::serde(), Bytes::serde()),
            rules,
            window_end,
            keys: Codec::of_keys(keys, &topic),
            values: Codec::of_values(values, &topic),
            buffer: Arc::default(),
            stream_time: -1,
        }
    }

    pub fn view(&self, parent: &View<K, V>) -> View<K, V> {
        let (Suppression { store, keys, values, .. }, read_parent) = (self.clone(), parent.read.clone());
        let stores = [std::slice::from_ref(&store.spec().name), &parent.stores].concat();
        let read = move |context: &mut TaskContext, key: &K, _| {
            let (mut keys, mut values) = (keys.clone(), values.clone());
            keys.init(context);
            let buffer = context.shared::<Mutex<Buffer>>(&store.spec().name);
            let row = lock(&buffer).get(context, &store, &keys.write(key, &mut Headers::new())?)?;
            let Some(row) = row else { return read_parent(context, key, None) };
            values.init(context);
            let prior = row.prior.map(|prior| values.read(&prior, &row.headers)).transpose()?;
            Ok(prior.map(|value| Timestamped { value, timestamp: -1 }))
        };
        View { stores, history_ms: None, read: Arc::new(read) }
    }

    /// The oldest row, if it has waited long enough or has to free space.
    fn due_row(&self, context: &mut TaskContext) -> Result<Option<(Bytes, Buffered)>, BoxError> {
        let (buffer, rules) = (lock(&self.buffer), self.rules);
        let has_waited =
            buffer.oldest_time().is_some_and(|time| time <= self.stream_time.saturating_sub(rules.wait_ms));
        let is_full = buffer.rows() > rules.rows_max || buffer.size() > rules.bytes_max;
        if !has_waited && is_full && !rules.emits_when_full {
            let (name, rows, size) = (&self.store.spec().name, buffer.rows(), buffer.size());
            let text =
                format!("the buffer {name} is full with {rows} records and {size} bytes: raise its limits");
            // The record is in the buffer already, so a handler that resumes would only let the buffer grow.
            return Err(context.stop_task(text.into()).into());
        }
        if has_waited || is_full { buffer.oldest(context, &self.store) } else { Ok(None) }
    }

    fn emit(&self, context: &mut Context<K, Change<V>>, key: &Bytes, row: &Buffered) -> Outcome {
        // Nodes downstream have never seen a window that ends as a deletion.
        if row.new.is_none() && self.window_end.is_some() {
            return Ok(());
        }
        let read = |value: &Option<Bytes>| {
            value.as_ref().map(|value| self.values.read(value, &row.headers)).transpose()
        };
        with_context_of(key, row, context, |context| {
            let key = Some(self.keys.read(key, &row.headers)?);
            // Java sends the old value of the last update, which the nodes downstream may never have seen.
            let value = Some(Change { new: read(&row.new)?, old: read(&row.prior)?, is_latest: true });
            forward(context, Record { key, value, timestamp: row.timestamp, headers: row.headers.clone() })
        })
    }
}

impl<K: Item, V: Item> Processor<K, Change<V>> for Suppression<K, V> {
    fn init(&mut self, context: &mut Context<K, Change<V>>) -> Outcome {
        self.keys.init(context);
        self.values.init(context);
        self.buffer = context.shared(&self.store.spec().name);
        *lock(&self.buffer) = Buffer::restore(context, &self.store)?;
        Ok(())
    }

    fn process(&mut self, context: &mut Context<K, Change<V>>, record: Record<K, Change<V>>) -> Outcome {
        let Record { key: Some(key), value: Some(change), timestamp, headers } = record else {
            return skip(context, NO_KEY);
        };
        self.stream_time = self.stream_time.max(timestamp);
        let mut row = Buffered::new(context, timestamp, headers);
        row.buffer_time = self.window_end.map_or(timestamp, |window_end| window_end(&key));
        let key = self.keys.write(&key, &mut row.headers)?;
        row.old = change.old.map(|old| self.values.write(&old, &mut row.headers)).transpose()?;
        row.new = change.new.map(|new| self.values.write(&new, &mut row.headers)).transpose()?;
        lock(&self.buffer).put(context, &self.store, key, row)?;
        while let Some((key, row)) = self.due_row(context)? {
            self.emit(context, &key, &row)?;
            lock(&self.buffer).remove(context, &self.store, key, &row)?;
        }
        Ok(())
    }

    fn flush(&mut self, context: &mut Context<K, Change<V>>) -> Outcome {
        lock(&self.buffer).commit(context, &self.store)
    }
}
