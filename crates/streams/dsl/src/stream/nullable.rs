//! The operators of a stream whose closures get every record, with `None` for a null, as those of Java do. They have the
//! same nodes and names as the operators without `_nullable`.

use std::sync::Arc;

use streams_topology::{BoxError, Item, Record};

use super::stateless::forward_values;
use super::{KStream, Terminal};
use crate::step::{forward, step};

type Test<K, V> = Box<dyn Fn(Option<&K>, Option<&V>) -> Result<bool, BoxError> + Send + Sync>;

impl<K: Item, V: Item> KStream<K, V> {
    /// Keeps the records for which `predicate` is true.
    pub fn filter_nullable(
        &self,
        predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.try_filter_nullable(move |key, value| Ok(predicate(key, value)))
    }

    /// [`filter_nullable`](Self::filter_nullable) with a predicate that can fail.
    pub fn try_filter_nullable(
        &self,
        predicate: impl Fn(Option<&K>, Option<&V>) -> Result<bool, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.keeping_nullable("KSTREAM-FILTER-", Box::new(predicate))
    }

    /// Calls `action` for each record, and passes the record on.
    pub fn peek_nullable(
        &self,
        action: impl Fn(Option<&K>, Option<&V>) + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.keeping_nullable("KSTREAM-PEEK-", observing(action))
    }

    /// Calls `action` for each record.
    pub fn foreach_nullable(
        &self,
        action: impl Fn(Option<&K>, Option<&V>) + Send + Sync + 'static,
    ) -> Terminal {
        Terminal(self.keeping_nullable("KSTREAM-FOREACH-", observing(action)).place)
    }

    /// Replaces each value. The keys stay, so the stream needs no repartitioning.
    pub fn map_values_nullable<VOut: Item>(
        &self,
        mapper: impl Fn(Option<&K>, Option<V>) -> Option<VOut> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let make = step::<K, V, K, VOut>(Arc::new(move |context, mut record, _| {
            let value = mapper(record.key.as_ref(), record.value.take());
            forward(context, record.with_value(value))
        }));
        self.with_new_values("KSTREAM-MAPVALUES-", make)
    }

    /// Replaces each value with any number of values.
    pub fn flat_map_values_nullable<VOut: Item, Values: IntoIterator<Item = Option<VOut>>>(
        &self,
        mapper: impl Fn(Option<&K>, Option<V>) -> Values + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let make = step::<K, V, K, VOut>(Arc::new(move |context, mut record, _| {
            let mut values = mapper(record.key.as_ref(), record.value.take()).into_iter();
            forward_values(context, record.with_value(None), &mut values)
        }));
        self.with_new_values("KSTREAM-FLATMAPVALUES-", make)
    }

    /// Replaces each key. With [`group_by_key`](Self::group_by_key) after it, this is Java's `groupBy`.
    pub fn select_key_nullable<KOut: Item>(
        &self,
        selector: impl Fn(Option<&K>, Option<&V>) -> Option<KOut> + Send + Sync + 'static,
    ) -> KStream<KOut, V> {
        self.with_new_keys(step::<K, V, KOut, V>(Arc::new(move |context, record, _| {
            let key = selector(record.key.as_ref(), record.value.as_ref());
            forward(context, record.with_key(key))
        })))
    }

    /// Replaces each key and value.
    pub fn map_nullable<KOut: Item, VOut: Item>(
        &self,
        mapper: impl Fn(Option<K>, Option<V>) -> (Option<KOut>, Option<VOut>) + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        self.mapping_nullable("KSTREAM-MAP-", move |key, value| [mapper(key, value)])
    }

    /// Replaces each record with any number of keys and values.
    pub fn flat_map_nullable<
        KOut: Item,
        VOut: Item,
        Pairs: IntoIterator<Item = (Option<KOut>, Option<VOut>)>,
    >(
        &self,
        mapper: impl Fn(Option<K>, Option<V>) -> Pairs + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        self.mapping_nullable("KSTREAM-FLATMAP-", mapper)
    }

    fn keeping_nullable(&self, prefix: &str, keeps: Test<K, V>) -> KStream<K, V> {
        let make = step::<K, V, K, V>(Arc::new(move |context, record, _| {
            if keeps(record.key.as_ref(), record.value.as_ref())? { forward(context, record) } else { Ok(()) }
        }));
        self.with_same_records(prefix, make)
    }

    fn mapping_nullable<KOut: Item, VOut: Item, Pairs: IntoIterator<Item = (Option<KOut>, Option<VOut>)>>(
        &self,
        prefix: &str,
        mapper: impl Fn(Option<K>, Option<V>) -> Pairs + Send + Sync + 'static,
    ) -> KStream<KOut, VOut> {
        let make = step::<K, V, KOut, VOut>(Arc::new(move |context, record, _| {
            let Record { key, value, timestamp, headers } = record;
            for (key, value) in mapper(key, value) {
                forward(context, Record { key, value, timestamp, headers: headers.clone() })?;
            }
            Ok(())
        }));
        self.with_new_records(prefix, make)
    }
}

fn observing<K, V>(action: impl Fn(Option<&K>, Option<&V>) + Send + Sync + 'static) -> Test<K, V> {
    Box::new(move |key, value| {
        action(key, value);
        Ok(true)
    })
}
