//! The operators of a stream that look at one record at a time. The error of a `try_` operator goes to the
//! application's handler of processing errors.

use std::fmt::Debug;
use std::io::Write;
use std::sync::Arc;

use streams_topology::{BoxError, Context, Item, Outcome, Record, TaskContext};

use super::{KStream, Terminal};
use crate::graph::{Effect, Make};
use crate::nulls::{drop_unseen, mapped_without_key, pass_unseen, selected, shown};
use crate::step::{forward, step};

impl<K: Item, V: Item> KStream<K, V> {
    /// Calls `action` for each record with a value, and passes all records on.
    pub fn peek(&self, action: impl Fn(&K, &V) + Send + Sync + 'static) -> KStream<K, V> {
        let action = move |key: &K, value: &V| {
            action(key, value);
            Ok(true)
        };
        self.keeping_records("KSTREAM-PEEK-", "use peek_nullable", Box::new(action))
    }

    /// Calls `action` for each record with a value. [`foreach_nullable`](Self::foreach_nullable) also sees deletions.
    pub fn foreach(&self, action: impl Fn(&K, &V) + Send + Sync + 'static) -> Terminal {
        self.try_foreach(move |key, value| {
            action(key, value);
            Ok(())
        })
    }

    /// [`foreach`](Self::foreach) with an action that can fail.
    pub fn try_foreach(&self, action: impl Fn(&K, &V) -> Outcome + Send + Sync + 'static) -> Terminal {
        let action = move |key: &K, value: &V| action(key, value).map(|()| false);
        Terminal(self.keeping_records("KSTREAM-FOREACH-", "use foreach_nullable", Box::new(action)).place)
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

    /// Replaces each value. The keys stay, so the stream needs no repartitioning. A record without a value passes
    /// as it is; [`map_values_nullable`](Self::map_values_nullable) gives it to the mapper.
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
        self.mapping_values(move |context, key, value| Ok(mapper(&*shown(context, key)?, value)))
    }

    /// [`map_values`](Self::map_values) with a mapper that can fail.
    pub fn try_map_values<VOut: Item>(
        &self,
        mapper: impl Fn(V) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.mapping_values(move |_, _, value| mapper(value))
    }

    /// Replaces each value with any number of values. An `Option` is a collection of at most one. A record without a
    /// value passes as it is; [`flat_map_values_nullable`](Self::flat_map_values_nullable) gives it to the mapper.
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
        self.flat_mapping_values(move |context, key, value| Ok(mapper(&*shown(context, key)?, value)))
    }

    /// [`flat_map_values`](Self::flat_map_values) with a mapper that can fail.
    pub fn try_flat_map_values<Values: IntoIterator<Item: Item>>(
        &self,
        mapper: impl Fn(V) -> Result<Values, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, Values::Item> {
        self.flat_mapping_values(move |_, _, value| mapper(value))
    }

    /// Replaces each key and value. A record without a value is an error. For a missing key the mapper gets an empty text
    /// or zero, which becomes a null again if it is returned; the mapper then runs twice.
    /// [`map_nullable`](Self::map_nullable) gives both nulls to the mapper.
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

    /// Replaces each record with any number of keys and values. It treats nulls as [`map`](Self::map) does;
    /// [`flat_map_nullable`](Self::flat_map_nullable) gives them to the mapper.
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

    pub(super) fn with_selected_key<KOut: Item>(
        &self,
        selector: impl Fn(&K, &V) -> KOut + Send + Sync + 'static,
    ) -> KStream<KOut, V> {
        self.with_new_keys(step::<K, V, KOut, V>(Arc::new(move |context, record, _| {
            let Some(value) = &record.value else { return drop_unseen(context, "use select_key_nullable") };
            let key = selected(context, record.key.as_ref(), |key| selector(key, value))?;
            forward(context, record.with_key(key))
        })))
    }

    fn keeping_records(&self, prefix: &str, remedy: &'static str, keeps: Test<K, V>) -> KStream<K, V> {
        let make = step::<K, V, K, V>(Arc::new(move |context, record, _| {
            match &record.value {
                Some(value) if !keeps(&*shown(context, record.key.as_ref())?, value)? => return Ok(()),
                Some(_) => {}
                None => pass_unseen(context, remedy)?,
            }
            forward(context, record)
        }));
        self.with_same_records(prefix, make)
    }

    fn mapping_values<VOut: Item>(
        &self,
        mapper: impl Fn(&mut TaskContext, Option<&K>, V) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let make = step::<K, V, K, VOut>(Arc::new(move |context, mut record, _| {
            let Some(value) = record.value.take() else {
                pass_unseen(context, "use map_values_nullable")?;
                return forward(context, record.with_value(None));
            };
            let value = mapper(context, record.key.as_ref(), value)?;
            forward(context, record.with_value(Some(value)))
        }));
        self.with_new_values("KSTREAM-MAPVALUES-", make)
    }

    fn flat_mapping_values<Values: IntoIterator<Item: Item>>(
        &self,
        mapper: impl Fn(&mut TaskContext, Option<&K>, V) -> Result<Values, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, Values::Item> {
        let make = step::<K, V, K, Values::Item>(Arc::new(move |context, mut record, _| {
            let Some(value) = record.value.take() else {
                pass_unseen(context, "use flat_map_values_nullable")?;
                return forward(context, record.with_value(None));
            };
            let mut values = mapper(context, record.key.as_ref(), value)?.into_iter().map(Some);
            forward_values(context, record.with_value(None), &mut values)
        }));
        self.with_new_values("KSTREAM-FLATMAPVALUES-", make)
    }

    pub(super) fn with_same_records(&self, prefix: &str, make: Make) -> KStream<K, V> {
        let place = self.place.then(prefix, Effect::Other, make);
        KStream::new(place, self.keys.clone(), self.values.clone(), self.needs_repartition)
    }

    pub(super) fn with_new_keys<KOut: Item>(&self, make: Make) -> KStream<KOut, V> {
        let place = self.place.then("KSTREAM-KEY-SELECT-", Effect::ChangesKey, make);
        KStream::new(place, None, self.values.clone(), true)
    }

    pub(super) fn with_new_records<KOut: Item, VOut: Item>(
        &self,
        prefix: &str,
        make: Make,
    ) -> KStream<KOut, VOut> {
        KStream::new(self.place.then(prefix, Effect::ChangesKey, make), None, None, true)
    }

    pub(super) fn with_new_values<VOut: Item>(&self, prefix: &str, make: Make) -> KStream<K, VOut> {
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
            let Some(value) = value else {
                return drop_unseen(context, "use map_nullable or flat_map_nullable");
            };
            let Some(key) = key else {
                for (key, value) in mapped_without_key(context, value, &mapper)? {
                    forward(context, Record { key, value, timestamp, headers: headers.clone() })?;
                }
                return Ok(());
            };
            for (key, value) in mapper(key, value)? {
                forward(
                    context,
                    Record { key: Some(key), value: Some(value), timestamp, headers: headers.clone() },
                )?;
            }
            Ok(())
        }));
        self.with_new_records(prefix, make)
    }
}

type Test<K, V> = Box<dyn Fn(&K, &V) -> Result<bool, BoxError> + Send + Sync>;

/// Forwards `record` once with each value. The last value gets the record itself, and the others get copies.
pub(super) fn forward_values<K: Item, V: Item>(
    context: &mut Context<K, V>,
    record: Record<K, V>,
    values: &mut dyn Iterator<Item = Option<V>>,
) -> Outcome {
    let Some(mut value) = values.next() else { return Ok(()) };
    for next in values {
        forward(context, record.clone().with_value(std::mem::replace(&mut value, next)))?;
    }
    forward(context, record.with_value(value))
}

fn or_null<T: Debug>(item: &Option<T>) -> String {
    item.as_ref().map_or_else(|| "null".into(), |item| format!("{item:?}"))
}
