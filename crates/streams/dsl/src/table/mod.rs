//! `KTable` and `GlobalKTable`. The nodes of tables send each other changes: a new value, and on request the old one.

mod rows;
mod store;

use std::sync::Arc;

use streams_topology::{BoxError, Change, Data, Item, SerdeOf, TaskContext, Timestamped};

pub(crate) use store::{Output, TableStore, source_processor, table_step};

use crate::aggregate::KGroupedTable;
use crate::graph::{Effect, Kind, Place, TableRole};
use crate::options::Grouped;
use crate::step::{forward, step};
use crate::stream::KStream;

/// Reads the row of a key. A versioned table gives the row that was valid at the given time, if there is a time.
pub(crate) type Read<K, V> =
    Arc<dyn Fn(&mut TaskContext, &K, Option<i64>) -> Result<Option<Timestamped<V>>, BoxError> + Send + Sync>;

/// How a join reads a table: from the table's store, or by computing the row from the stores upstream.
#[derive(Clone)]
pub(crate) struct View<K, V> {
    pub stores: Vec<String>,
    /// How far back `read` can look, if the table is versioned.
    pub history_ms: Option<i64>,
    pub read: Read<K, V>,
}

/// The latest value of each key. A table has a store if it is an aggregate, if its store has a name, or if an operator
/// needs one.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let prices = builder.table::<String, i64>("prices");
/// let stock = builder.table::<String, i64>("stock");
/// prices.join(&stock, |price, count| price * count).to_stream().to("worth");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct KTable<K, V> {
    pub(crate) place: Place,
    pub(crate) keys: Option<SerdeOf<K>>,
    pub(crate) values: Option<SerdeOf<V>>,
    pub(crate) view: View<K, V>,
    pub(crate) queryable_name: Option<String>,
}

impl<K: Item, V: Item> KTable<K, V> {
    /// The table of the records of `parent`. It uses `store` if the store has a given name, or once an operator needs
    /// it.
    pub(crate) fn of_updates(
        parent: &Place,
        name: String,
        store: TableStore<K, V>,
        is_named: bool,
    ) -> KTable<K, V> {
        let mut graph = parent.graph();
        let id = graph.add(name, Kind::Processor(source_processor(&store)), &[parent.node]);
        let node = &mut graph.nodes[id];
        node.table = Some(TableRole::Source);
        node.is_versioned = Some(store.is_versioned());
        node.flags.is_stored = is_named;
        node.stores.push(store.spec().clone());
        KTable::of_store(parent.at(id), &store, is_named)
    }

    pub(crate) fn of_store(place: Place, store: &TableStore<K, V>, is_named: bool) -> KTable<K, V> {
        KTable {
            place,
            keys: Some(store.keys.clone()),
            values: Some(store.values.clone()),
            view: store.view(),
            queryable_name: is_named.then(|| store.spec().name.clone()),
        }
    }

    /// Names the operator that gives this table. Call it directly after that operator.
    /// [`Materialized`](crate::Materialized) names the store.
    pub fn named(self, name: &str) -> KTable<K, V> {
        self.place.rename(name);
        self
    }

    /// Sets the serde of the values for the operators downstream, in place of the default of the type.
    pub fn with_value_serde(self, values: SerdeOf<V>) -> KTable<K, V> {
        KTable { values: Some(values), ..self }
    }

    /// The name under which queries find the table's store, if it has been given one.
    pub fn queryable_store_name(&self) -> Option<&str> {
        self.queryable_name.as_deref()
    }

    /// The changes of the table. A deletion is a record without a value, which only the closures of `_nullable`
    /// operators get, and which `to` writes as a null.
    pub fn to_stream(&self) -> KStream<K, V> {
        let values = self.values.clone();
        let null = move || values.as_ref().and_then(|values| values.null());
        self.changes(self.values.clone(), Box::new(move |new| new.or_else(&null)))
    }

    /// [`to_stream`](Self::to_stream) for closures that need the deletions, which have the value `None`.
    pub fn to_stream_with_deletions(&self) -> KStream<K, Option<V>> {
        self.changes(self.values.clone().map(streams_topology::serdes::nullable), Box::new(Some))
    }

    fn changes<VOut: Item>(
        &self,
        values: Option<SerdeOf<VOut>>,
        convert: Conversion<V, VOut>,
    ) -> KStream<K, VOut> {
        let make = step::<K, Change<V>, K, VOut>(Arc::new(move |context, mut record, _| {
            let value = convert(record.value.take().and_then(|change| change.new));
            forward(context, record.with_value(value))
        }));
        KStream::new(
            self.place.then("KTABLE-TOSTREAM-", Effect::Other, make),
            self.keys.clone(),
            values,
            false,
        )
    }

    /// Gives each row a new key and value, and groups the rows by that key for an aggregation.
    pub fn group_by<KOut: Data + PartialEq, VOut: Data>(
        &self,
        selector: impl Fn(&K, V) -> (KOut, VOut) + Send + Sync + 'static,
    ) -> KGroupedTable<KOut, VOut> {
        self.group_by_with(selector, Grouped::new())
    }

    /// [`group_by`](Self::group_by) with options.
    pub fn group_by_with<KOut: Item + PartialEq, VOut: Item>(
        &self,
        selector: impl Fn(&K, V) -> (KOut, VOut) + Send + Sync + 'static,
        grouped: Grouped<KOut, VOut>,
    ) -> KGroupedTable<KOut, VOut> {
        KGroupedTable::new(&self.place, Box::new(selector), grouped)
    }
}

type Conversion<V, VOut> = Box<dyn Fn(Option<V>) -> Option<VOut> + Send + Sync>;

/// A table of which each instance of the application has all rows. A stream joins it by any key, without
/// repartitioning.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let countries = builder.global_table::<String, String>("countries");
/// builder.stream::<String, String>("visits")
///     .join_global(&countries, |_, code| code.clone(), |_, country| country.clone())
///     .to("visited");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct GlobalKTable<K, V> {
    pub(crate) place: Place,
    pub(crate) keys: SerdeOf<K>,
    pub(crate) view: View<K, V>,
}

impl<K: Item, V: Item> GlobalKTable<K, V> {
    pub(crate) fn new(place: Place, store: &TableStore<K, V>) -> GlobalKTable<K, V> {
        GlobalKTable { place, keys: store.keys.clone(), view: store.view() }
    }

    /// Names the nodes that fill the table.
    pub fn named(self, name: &str) -> GlobalKTable<K, V> {
        self.place.rename(name);
        self
    }

    /// The name under which queries find the table's store.
    pub fn queryable_store_name(&self) -> &str {
        &self.view.stores[0]
    }
}
