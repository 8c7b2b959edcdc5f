//! The operators of a stream that look at one record at a time. The error of a `try_` operator goes to the
//! application's handler of processing errors.

use std::fmt::Debug;
use std::io::Write;
use std::sync::Arc;

use streams_topology::{BoxError, Context, Item, Outcome, Record};

use super::{KStream, Terminal};
use crate::graph::{Effect, Make};
use crate::nulls::{NO_VALUE, shown, skip, stand_in};
use crate::step::{forward, step};

impl<K: Item, V: Item> KStream<K, V> {
    /// Keeps the records for which `predicate` is true.
    pub fn filter(&self, predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> KStream<K, V> {
        self.try_filter(move |key, value| Ok(predicate(key, value)))
    }

    /// Keeps the records for which `predicate` is false.
    pub fn filter_not(&self, predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> KStream<K, V> {
        self.try_filter(move |key, value| Ok(!predicate(key, value)))
    }

    /// [`filter`](Self::filter) with a predicate that can fail.
    pub fn try_filter(
        &self,
        predicate: impl Fn(&K, &V) -> Result<bool, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.keeping_records("KSTREAM-FILTER-", Box::new(predicate))
    }

    /// Calls `action` for each record, and passes the record on.
    pub fn peek(&self, action: impl Fn(&K, &V) + Send + Sync + 'static) -> KStream<K, V> {
        let action = move |key: &K, value: &V| {
            action(key, value);
            Ok(true)
        };
        self.keeping_records("KSTREAM-PEEK-", Box::new(action))
    }

    /// Calls `action` for each record.
    pub fn foreach(&self, action: impl Fn(&K, &V) + Send + Sync + 'static) -> Terminal {
        self.try_foreach(move |key, value| {
            action(key, value);
            Ok(())
        })
    }

    /// [`foreach`](Self::foreach) with an action that can fail.
    pub fn try_foreach(&self, action: impl Fn(&K, &V) -> Outcome + Send + Sync + 'static) -> Terminal {
        let action = move |key: &K, value: &V| action(key, value).map(|()| false);
        Terminal(self.keeping_records("KSTREAM-FOREACH-", Box::new(action)).place)
    }

    /// Writes a line `[label]: key, value` to the standard output for each record.
    pub fn print(&self, label: &str) -> Terminal
    where
        K: Debug,
        V: Debug,
    {
        let label = label.to_owned();
        let make = step::<K, V, K, V>(Arc::new(move |_, record, _| {
            let (key, value) = (or_null(&record.key), or_null(&record.value));
            Ok(writeln!(std::io::stdout(), "[{label}]: {key}, {value}")?)
        }));
        Terminal(self.place.then("KSTREAM-PRINTER-", Effect::Other, make))
    }

    /// Replaces each value. The keys stay, so the stream needs no repartitioning.
    pub fn map_values<VOut: Item>(
        &self,
        mapper: impl Fn(V) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.try_map_values(move |value| Ok(mapper(value)))
    }

    /// [`map_values`](Self::map_values) with a mapper that also gets the key.
    pub fn map_values_with_key<VOut: Item>(
        &self,
        mapper: impl Fn(&K, V) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.mapping_values(move |key, value| Ok(mapper(&*shown(key)?, value)))
    }

    /// [`map_values`](Self::map_values) with a mapper that can fail.
    pub fn try_map_values<VOut: Item>(
        &self,
        mapper: impl Fn(V) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.mapping_values(move |_, value| mapper(value))
    }

    /// Replaces each value with any number of values. An `Option` is a collection of at most one.
    pub fn flat_map_values<Values: IntoIterator<Item: Item>>(
        &self,
        mapper: impl Fn(V) -> Values + Send + Sync + 'static,
    ) -> KStream<K, Values::Item> {
        self.try_flat_map_values(move |value| Ok(mapper(value)))
    }

    /// [`flat_map_values`](Self::flat_map_values) with a mapper that also gets the key.
    pub fn flat_map_values_with_key<Values: IntoIterator<Item: Item>>(
        &self,
        mapper: impl Fn(&K, V) -> Values + Send + Sync + 'static,
    ) -> KStream<K, Values::Item> {
        self.flat_mapping_values(move |key, value| Ok(mapper(&*shown(key)?, value)))
    }

    /// [`flat_map_values`](Self::flat_map_values) with a mapper that can fail.
    pub fn try_flat_map_values<Values: IntoIterator<Item: Item>>(
        &self,
        mapper: impl Fn(V) -> Result<Values, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, Values::Item> {
        self.flat_mapping_values(move |_, value| mapper(value))
    }

    /// Replaces each key.
    pub fn select_key<KOut: Item>(
        &self,
        selector: impl Fn(&K, &V) -> KOut + Send + Sync + 'static,
    ) -> KStream<KOut, V> {
        let make = step::<K, V, KOut, V>(Arc::new(move |context, record, _| {
            let Some(value) = &record.value else { return skip(context, NO_VALUE) };
            let key = selector(&*shown(record.key.as_ref())?, value);
            forward(context, record.with_key(Some(key)))
        }));
        let place = self.place.then("KSTREAM-KEY-SELECT-", Effect::ChangesKey, make);
        KStream::new(place, None, self.values.clone(), true)
    }

    /// Replaces each key and value.
    pub fn map<KOut: Item, VOut: Item>(
        &self,
        mapper: impl Fn(K, V) -> (KOut, VOut) + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        self.try_map(move |key, value| Ok(mapper(key, value)))
    }

    /// [`map`](Self::map) with a mapper that can fail.
    pub fn try_map<KOut: Item, VOut: Item>(
        &self,
        mapper: impl Fn(K, V) -> Result<(KOut, VOut), BoxError> + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        self.mapping_records("KSTREAM-MAP-", move |key, value| Ok([mapper(key, value)?]))
    }

    /// Replaces each record with any number of keys and values.
    pub fn flat_map<KOut: Item, VOut: Item, Pairs: IntoIterator<Item = (KOut, VOut)>>(
        &self,
        mapper: impl Fn(K, V) -> Pairs + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        self.try_flat_map(move |key, value| Ok(mapper(key, value)))
    }

    /// [`flat_map`](Self::flat_map) with a mapper that can fail.
    pub fn try_flat_map<KOut: Item, VOut: Item, Pairs: IntoIterator<Item = (KOut, VOut)>>(
        &self,
        mapper: impl Fn(K, V) -> Result<Pairs, BoxError> + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        self.mapping_records("KSTREAM-FLATMAP-", mapper)
    }

    fn keeping_records(&self, prefix: &str, keeps: Test<K, V>) -> KStream<K, V> {
        let make = step::<K, V, K, V>(Arc::new(move |context, record, _| match &record.value {
            Some(value) if !keeps(&*shown(record.key.as_ref())?, value)? => Ok(()),
            _ => forward(context, record),
        }));
        let place = self.place.then(prefix, Effect::Other, make);
        KStream::new(place, self.keys.clone(), self.values.clone(), self.needs_repartition)
    }

    fn mapping_values<VOut: Item>(
        &self,
        mapper: impl Fn(Option<&K>, V) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let make = step::<K, V, K, VOut>(Arc::new(move |context, mut record, _| {
            let value = record.value.take().map(|value| mapper(record.key.as_ref(), value)).transpose()?;
            forward(context, record.with_value(value))
        }));
        self.with_new_values("KSTREAM-MAPVALUES-", make)
    }

    fn flat_mapping_values<Values: IntoIterator<Item: Item>>(
        &self,
        mapper: impl Fn(Option<&K>, V) -> Result<Values, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, Values::Item> {
        let make = step::<K, V, K, Values::Item>(Arc::new(move |context, mut record, _| {
            let Some(value) = record.value.take() else { return forward(context, record.with_value(None)) };
            let mut values = mapper(record.key.as_ref(), value)?.into_iter();
            forward_values(context, record.with_value(None), &mut values)
        }));
        self.with_new_values("KSTREAM-FLATMAPVALUES-", make)
    }

    fn with_new_values<VOut: Item>(&self, prefix: &str, make: Make) -> KStream<K, VOut> {
        let place = self.place.then(prefix, Effect::ChangesValue, make);
        KStream::new(place, self.keys.clone(), None, self.needs_repartition)
    }

    fn mapping_records<KOut: Item, VOut: Item, Pairs: IntoIterator<Item = (KOut, VOut)>>(
        &self,
        prefix: &str,
        mapper: impl Fn(K, V) -> Result<Pairs, BoxError> + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        let make = step::<K, V, KOut, VOut>(Arc::new(move |context, record, _| {
            let Record { key, value, timestamp, headers } = record;
            let Some(value) = value else { return skip(context, NO_VALUE) };
            for (key, value) in mapper(key.map_or_else(stand_in, Ok)?, value)? {
                forward(
                    context,
                    Record { key: Some(key), value: Some(value), timestamp, headers: headers.clone() },
                )?;
            }
            Ok(())
        }));
        KStream::new(self.place.then(prefix, Effect::ChangesKey, make), None, None, true)
    }
}

type Test<K, V> = Box<dyn Fn(&K, &V) -> Result<bool, BoxError> + Send + Sync>;

/// Forwards `record` once with each value. The last value gets the record itself, and the others get copies.
fn forward_values<K: Item, V: Item>(
    context: &mut Context<K, V>,
    record: Record<K, V>,
    values: &mut dyn Iterator<Item = V>,
) -> Outcome {
    let Some(mut value) = values.next() else { return Ok(()) };
    for next in values {
        forward(context, record.clone().with_value(Some(std::mem::replace(&mut value, next))))?;
    }
    forward(context, record.with_value(Some(value)))
}

fn or_null<T: Debug>(item: &Option<T>) -> String {
    item.as_ref().map_or_else(|| "null".into(), |item| format!("{item:?}"))
}
