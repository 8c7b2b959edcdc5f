//! The operators of a table that look at one row at a time. Without a store of its own, such a table is computed again
//! whenever a join reads it, so its closures may run more than once for a row.

use std::sync::Arc;

use streams_topology::{BoxError, Change, Item, SerdeOf, StoreSpec, TaskContext, Timestamped};

use super::{KTable, TableStore, View, table_step};
use crate::graph::{Effect, Make, Place, TableRole};
use crate::nulls::{NO_KEY, into_present, skip};
use crate::options::{Materialized, StoreOptions};

/// Computes a row from the row of the parent table. `None` is a missing row.
type Compute<K, V, VOut> =
    Arc<dyn Fn(&mut TaskContext, &K, Option<V>) -> Result<Option<VOut>, BoxError> + Send + Sync>;

const FILTER: &str = "KTABLE-FILTER-";
const MAP_VALUES: &str = "KTABLE-MAPVALUES-";
const TRANSFORM_VALUES: &str = "KTABLE-TRANSFORMVALUES-";

impl<K: Item, V: Item> KTable<K, V> {
    /// Keeps the rows for which `predicate` is true. A row that stops matching is deleted.
    pub fn filter(&self, predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> KTable<K, V> {
        self.filtered(keeping(predicate), None)
    }

    /// [`filter`](Self::filter) into a store, if `materialized` names one.
    pub fn filter_with(
        &self,
        predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        self.filtered(keeping(predicate), Some(materialized))
    }

    /// Keeps the rows for which `predicate` is false.
    pub fn filter_not(&self, predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> KTable<K, V> {
        self.filter(move |key, value| !predicate(key, value))
    }

    /// [`filter_not`](Self::filter_not) into a store, if `materialized` names one.
    pub fn filter_not_with(
        &self,
        predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        self.filter_with(move |key, value| !predicate(key, value), materialized)
    }

    /// Replaces the value of each row.
    pub fn map_values<VOut: Item>(
        &self,
        mapper: impl Fn(V) -> VOut + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        self.filter_map_values(move |_, value| Some(mapper(value)))
    }

    /// [`map_values`](Self::map_values) with a mapper that also gets the key, and that deletes the row by returning
    /// `None`.
    pub fn filter_map_values<VOut: Item>(
        &self,
        mapper: impl Fn(&K, V) -> Option<VOut> + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        let compute: Compute<K, V, VOut> =
            Arc::new(move |_, key, row| Ok(row.and_then(|value| mapper(key, value))));
        self.derived(MAP_VALUES, compute, None, None)
    }

    /// [`map_values`](Self::map_values) with a mapper that also gets the key, into a store if `materialized` names one.
    pub fn map_values_with<VOut: Item>(
        &self,
        mapper: impl Fn(&K, V) -> VOut + Send + Sync + 'static,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        let compute: Compute<K, V, VOut> =
            Arc::new(move |_, key, row| Ok(row.map(|value| mapper(key, value))));
        self.derived(MAP_VALUES, compute, Some(materialized), None)
    }

    /// Replaces each row with the result of a function that can fail and can use `stores`. `None` is a missing row, on
    /// both sides.
    pub fn transform_values<VOut: Item>(
        &self,
        transformer: impl Fn(&mut TaskContext, &K, Option<V>) -> Result<Option<VOut>, BoxError>
        + Send
        + Sync
        + 'static,
        stores: &[&dyn AsRef<StoreSpec>],
    ) -> KTable<K, VOut> {
        self.derived(TRANSFORM_VALUES, Arc::new(transformer), None, None).attach(stores)
    }

    /// [`transform_values`](Self::transform_values) into a store, if `materialized` names one.
    pub fn transform_values_with<VOut: Item>(
        &self,
        transformer: impl Fn(&mut TaskContext, &K, Option<V>) -> Result<Option<VOut>, BoxError>
        + Send
        + Sync
        + 'static,
        stores: &[&dyn AsRef<StoreSpec>],
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.derived(TRANSFORM_VALUES, Arc::new(transformer), Some(materialized), None).attach(stores)
    }

    fn attach(mut self, stores: &[&dyn AsRef<StoreSpec>]) -> KTable<K, V> {
        let stores: Vec<StoreSpec> = stores.iter().map(|store| store.as_ref().clone()).collect();
        if self.queryable_name.is_none() {
            // A join that reads this table runs the transformer.
            self.view.stores.extend(stores.iter().map(|store| store.name.clone()));
        }
        self.place.graph().nodes[self.place.node].attached = stores;
        self
    }

    fn filtered(&self, compute: Compute<K, V, V>, materialized: Option<Materialized<K, V>>) -> KTable<K, V> {
        let table = self.derived(FILTER, compute, materialized, self.values.clone());
        // With old values, a filter can leave out the deletions of rows that it has never passed.
        let mut graph = self.place.graph();
        graph.nodes[table.place.node].flags.sends_old = graph.send_old_values(self.place.node, false);
        table
    }

    fn derived<VOut: Item>(
        &self,
        prefix: &'static str,
        mut compute: Compute<K, V, VOut>,
        materialized: Option<Materialized<K, VOut>>,
        mut values: Option<SerdeOf<VOut>>,
    ) -> KTable<K, VOut> {
        let (mut keys, mut store) = (self.keys.clone(), None);
        if let Some(materialized) = &materialized {
            let serdes = (materialized.keys.or(keys.as_ref()), materialized.values.or(values.as_ref()));
            (keys, values) = (Some(serdes.0.clone()), Some(serdes.1.clone()));
            compute = without_nulls(compute, serdes.1.clone());
            store = store_spec(&self.place, prefix, &materialized.store)
                .map(|spec| TableStore::new(spec, serdes.0, serdes.1));
        }
        let make = processor(compute.clone(), store.clone(), prefix == FILTER);
        let place = add(
            &self.place,
            prefix,
            make,
            store.as_ref().map(TableStore::spec),
            materialized.map(|it| it.store),
        );
        match store {
            Some(store) => KTable::of_store(place, &store, true),
            None => KTable { place, keys, values, view: view(&self.view, compute), queryable_name: None },
        }
    }
}

fn keeping<K: Item, V: Item>(predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Compute<K, V, V> {
    Arc::new(move |_, key, row| Ok(row.filter(|value| predicate(key, value))))
}

fn without_nulls<K: Item, V: Item, VOut: Item>(
    compute: Compute<K, V, VOut>,
    values: SerdeOf<VOut>,
) -> Compute<K, V, VOut> {
    Arc::new(move |context, key, row| Ok(into_present(&values, compute(context, key, row)?)))
}

/// Options without a name give no store. They still take a number, except for a transformer.
fn store_spec(parent: &Place, prefix: &str, options: &StoreOptions) -> Option<StoreSpec> {
    if options.name.is_none() && options.history_ms.is_some() {
        parent
            .graph()
            .refuse("a versioned store of filter, map_values or transform_values needs a name".into());
    }
    if options.name.is_none() && prefix == TRANSFORM_VALUES {
        return None;
    }
    let spec = options.table_spec(&mut parent.graph(), prefix);
    options.name.is_some().then_some(spec)
}

fn add(
    parent: &Place,
    prefix: &str,
    make: Make,
    store: Option<&StoreSpec>,
    options: Option<StoreOptions>,
) -> Place {
    let place = parent.then(prefix, Effect::Other, make);
    let mut graph = parent.graph();
    let node = &mut graph.nodes[place.node];
    node.table = Some(if store.is_some() { TableRole::Stored } else { TableRole::View });
    node.flags.is_stored = store.is_some();
    node.stores.extend(store.cloned());
    node.is_versioned = options.map(|options| options.history_ms.is_some());
    place
}

fn processor<K: Item, V: Item, VOut: Item>(
    compute: Compute<K, V, VOut>,
    store: Option<TableStore<K, VOut>>,
    is_filter: bool,
) -> Make {
    table_step::<K, Change<V>, VOut>(
        store,
        Arc::new(move |output, context, mut record| {
            let (Some(key), Some(change)) = (&record.key, record.value.take()) else {
                return skip(context, NO_KEY);
            };
            let new = compute(context, key, change.new)?;
            let old = match (output.flags.sends_old, output.flags.is_stored) {
                (false, _) => None,
                (true, true) => output.row(context, Some(key))?.map(|row| row.value),
                (true, false) => compute(context, key, change.old)?,
            };
            // Below a versioned table, the deletion of a missing row still says that an older version has ended.
            let is_idle =
                output.flags.sends_old && old.is_none() && new.is_none() && !output.flags.follows_versioned;
            if is_filter && is_idle {
                return Ok(());
            }
            let timestamp = record.timestamp;
            output.emit(
                context,
                record.with_value(Some(Change { new, old, is_latest: change.is_latest })),
                timestamp,
            )
        }),
    )
}

fn view<K: Item, V: Item, VOut: Item>(parent: &View<K, V>, compute: Compute<K, V, VOut>) -> View<K, VOut> {
    let View { stores, history_ms, read } = parent.clone();
    let read = move |context: &mut TaskContext, key: &K, as_of| {
        let row = read(context, key, as_of)?;
        let timestamp = row.as_ref().map_or(-1, |row| row.timestamp);
        Ok(compute(context, key, row.map(|row| row.value))?.map(|value| Timestamped { value, timestamp }))
    };
    View { stores, history_ms, read: Arc::new(read) }
}
