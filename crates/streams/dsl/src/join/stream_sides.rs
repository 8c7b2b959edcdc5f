//! The processors of a join of two streams.

use std::any::Any;
use std::sync::Arc;

use streams_topology::{
    BoxError, Bytes, Context, Headers, Item, Outcome, Processor, Record, RecordContext, SerdeOf, StoreSpec,
    TaskContext, WindowStore, catch_panic,
};

use super::Joiner;
use super::unmatched::{Unmatched, Waiting};
use crate::buffered::Codec;
use crate::graph::Make;
use crate::nulls::{NO_KEY_OR_VALUE, present, skip};
use crate::step::{forward, make, step};
use crate::windows::JoinWindows;

/// The serdes of the keys, of this side's values and of the other side's values.
type Serdes<'a, K, V, VOther> = (&'a SerdeOf<K>, &'a SerdeOf<V>, &'a SerdeOf<VOther>);

/// The processor that stores the records of one stream under their timestamps.
pub(super) fn store_records<K: Item, V: Item>(
    store: WindowStore<K, V>,
    keys: &SerdeOf<K>,
    values: &SerdeOf<V>,
) -> Make {
    let (keys, values) = (keys.clone(), values.clone());
    step::<K, V, K, V>(Arc::new(move |context, record, flags| {
        // A join of a stream with itself reads this store, and must not find the record there. Other joins need no copy
        // of it.
        if flags.is_self_join {
            forward(context, record.clone())?;
        }
        if let Some(key) = present(&keys, record.key.as_ref()) {
            store.put_at(
                context,
                key,
                present(&values, record.value.as_ref()),
                record.timestamp,
                record.timestamp,
            )?;
        }
        if flags.is_self_join { Ok(()) } else { forward(context, record) }
    }))
}

/// The processor that finds the partners of the records of one stream.
#[derive(Clone)]
pub(super) struct Side<K, V, VOther, VOut> {
    others: WindowStore<K, VOther>,
    joiner: Joiner<K, V, VOther, VOut>,
    windows: JoinWindows,
    keys: Codec<K>,
    values: Codec<V>,
    other_values: Codec<VOther>,
    unmatched: Option<Unmatched>,
    is_left: bool,
    keeps_unmatched: bool,
}

impl<K: Item, V: Item, VOther: Item, VOut: Item> Side<K, V, VOther, VOut> {
    /// A side of an inner join.
    pub fn new(
        others: WindowStore<K, VOther>,
        joiner: Joiner<K, V, VOther, VOut>,
        windows: JoinWindows,
        serdes: Serdes<K, V, VOther>,
    ) -> Self {
        let (keys, values, other_values) =
            (Codec::of_keys(serdes.0, ""), Codec::of_values(serdes.1, ""), Codec::of_values(serdes.2, ""));
        Side {
            others,
            joiner,
            windows,
            keys,
            values,
            other_values,
            unmatched: None,
            is_left: true,
            keeps_unmatched: false,
        }
    }

    /// Makes this a side of a left or an outer join, if there is a store for unmatched records.
    pub fn outer(self, unmatched: &Option<Unmatched>, is_left: bool, keeps_unmatched: bool) -> Self {
        Side { unmatched: unmatched.clone(), is_left, keeps_unmatched, ..self }
    }

    /// Sends the records of both sides whose windows have closed without a partner. They get the headers of `trigger`.
    fn emit_closed(
        &self,
        context: &mut Context<K, VOut>,
        unmatched: &Unmatched,
        trigger: &Record<K, V>,
    ) -> Outcome {
        let Some(mut closed) = unmatched.closed(context, trigger.timestamp, self.is_left)? else {
            return Ok(());
        };
        while let Some((waiting, values)) = closed.next()? {
            for value in values {
                match catch_panic(|| self.join_alone(context, &waiting, &value, &trigger.headers)) {
                    Ok(record) => forward(context, record)?,
                    // The store does not know where the record was read, so the handler gets only its bytes and its time.
                    Err(error) => {
                        let origin = RecordContext { timestamp: waiting.time(), ..RecordContext::default() };
                        let key = Bytes::copy_from_slice(waiting.key());
                        context.handle_buffered(origin, (Some(key), Some(value)), error)?;
                    }
                }
            }
            unmatched.remove(context, &waiting)?;
        }
        Ok(())
    }

    /// The result of a record that has waited for a partner in vain.
    fn join_alone(
        &self,
        context: &mut TaskContext,
        waiting: &Waiting,
        value: &[u8],
        headers: &Headers,
    ) -> Result<Record<K, VOut>, BoxError> {
        let key = self.keys.read(waiting.key(), headers)?;
        let value = if waiting.is_left() == self.is_left {
            (self.joiner)(context, Some(&key), Some(&self.values.read(value, headers)?), None)?
        } else {
            (self.joiner)(context, Some(&key), None, Some(&self.other_values.read(value, headers)?))?
        };
        Ok(Record { key: Some(key), value, timestamp: waiting.time(), headers: headers.clone() })
    }

    /// Sends a result for each partner, and returns whether there was one.
    fn join_partners(
        &self,
        context: &mut Context<K, VOut>,
        record: &Record<K, V>,
        key: &K,
    ) -> Result<bool, BoxError> {
        let ((from, to), mut has_partner) = (self.windows.around(record.timestamp), false);
        for row in self.others.fetch(context, key, from, to) {
            let (window, other) = row?;
            has_partner = true;
            if let Some(unmatched) = &self.unmatched {
                let key = self.keys.write(key, &mut record.headers.clone())?;
                unmatched.remove_if_present(context, &Waiting::new(window.start, !self.is_left, &key))?;
            }
            let value = (self.joiner)(context, Some(key), record.value.as_ref(), Some(&other.value))?;
            forward(context, result(record, value, window.start))?;
        }
        Ok(has_partner)
    }

    fn emit_alone(&self, context: &mut Context<K, VOut>, record: Record<K, V>) -> Outcome {
        let value = (self.joiner)(context, record.key.as_ref(), record.value.as_ref(), None)?;
        forward(context, record.with_value(value))
    }
}

impl<K: Item, V: Item, VOther: Item, VOut: Item> Processor<K, V, K, VOut> for Side<K, V, VOther, VOut> {
    fn init(&mut self, context: &mut Context<K, VOut>) -> Outcome {
        if let Some(unmatched) = &mut self.unmatched {
            let topic = unmatched.init(context);
            self.keys.set_topic(&topic);
            self.values.set_topic(&topic);
            self.other_values.set_topic(&topic);
        }
        Ok(())
    }

    fn process(&mut self, context: &mut Context<K, VOut>, mut record: Record<K, V>) -> Outcome {
        let stream_time = self.unmatched.as_ref().map_or(-1, |unmatched| unmatched.advance(record.timestamp));
        let key = record.key.as_ref().filter(|key| !self.keys.is_null(key));
        let (key, value) = match (key, record.value.as_ref().filter(|value| !self.values.is_null(value))) {
            (Some(key), Some(value)) => (key, value),
            (None, Some(_)) if self.keeps_unmatched => return self.emit_alone(context, record),
            _ => return skip(context, NO_KEY_OR_VALUE),
        };
        if let Some(unmatched) = &self.unmatched {
            self.emit_closed(context, unmatched, &record)?;
        }
        let has_partner = self.join_partners(context, &record, key)?;
        let Some(unmatched) = self.unmatched.as_ref().filter(|_| self.keeps_unmatched && !has_partner) else {
            return Ok(());
        };
        // As on the JVM, a late record does not wait for its grace.
        if self.windows.around(record.timestamp).1 < stream_time {
            return self.emit_alone(context, record);
        }
        let waiting =
            Waiting::new(record.timestamp, self.is_left, &self.keys.write(key, &mut record.headers)?);
        unmatched.add(context, &waiting, &self.values.write(value, &mut record.headers)?)
    }
}

fn result<K: Item, V, VOut>(
    record: &Record<K, V>,
    value: Option<VOut>,
    partner_time: i64,
) -> Record<K, VOut> {
    Record {
        key: record.key.clone(),
        value,
        timestamp: record.timestamp.max(partner_time),
        headers: record.headers.clone(),
    }
}

/// The one processor of an optimized join of a stream with itself. `V` and `VOther` are then the same type.
#[derive(Clone)]
struct SelfJoin<K, V, VOther, VOut> {
    store: WindowStore<K, V>,
    joiner: Joiner<K, V, VOther, VOut>,
    windows: JoinWindows,
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
    stream_time: i64,
}

pub(super) fn self_join<K: Item, V: Item, VOther: Item, VOut: Item>(
    store: &StoreSpec,
    joiner: Joiner<K, V, VOther, VOut>,
    windows: JoinWindows,
    (keys, values): (&SerdeOf<K>, &SerdeOf<V>),
) -> Make {
    let store = WindowStore::with_serdes(store.clone(), keys.clone(), values.clone());
    let join =
        SelfJoin { store, joiner, windows, keys: keys.clone(), values: values.clone(), stream_time: -1 };
    make(Arc::new(move |_| join.clone()))
}

impl<K: Item, V: Item, VOther: Item, VOut: Item> Processor<K, V, K, VOut> for SelfJoin<K, V, VOther, VOut> {
    fn process(&mut self, context: &mut Context<K, VOut>, record: Record<K, V>) -> Outcome {
        let (Some(key), Some(value)) =
            (present(&self.keys, record.key.as_ref()), present(&self.values, record.value.as_ref()))
        else {
            return skip(context, NO_KEY_OR_VALUE);
        };
        let time = record.timestamp;
        self.stream_time = self.stream_time.max(time);
        let emit = |context: &mut Context<K, VOut>, left: &V, right: &dyn Any, partner_time| {
            let value = (self.joiner)(context, Some(key), Some(left), right.downcast_ref())?;
            forward(context, result(&record, value, partner_time))
        };
        let (from, to) = self.windows.around(time);
        for row in self.store.fetch(context, key, from, to) {
            let (window, other) = row?;
            emit(context, value, &other.value, window.start)?;
        }
        // The record is its own partner, at its place in time, unless a store would have expired it already.
        let mut joins_itself = time - 1 > self.stream_time.saturating_sub(self.windows.retention_ms());
        let (from, to) = self.windows.mirrored().around(time);
        for row in self.store.fetch(context, key, from, to) {
            let (window, other) = row?;
            if window.start > time && std::mem::take(&mut joins_itself) {
                emit(context, value, value, time)?;
            }
            emit(context, &other.value, value, window.start)?;
        }
        if joins_itself { emit(context, value, value, time) } else { Ok(()) }
    }
}
