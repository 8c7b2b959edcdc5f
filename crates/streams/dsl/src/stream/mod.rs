//! `KStream`, and its operators that lead to topics, tables and groups.

mod nullable;
mod process;
mod split;
mod stateless;

use std::any::TypeId;

use streams_topology::{Data, Item, SerdeOf, Sink, SinkTopic};

pub use split::BranchedKStream;

use crate::aggregate::KGroupedStream;
use crate::graph::{Crossing, Effect, Kind, Place};
use crate::options::{Grouped, Materialized, Produced, Repartitioned};
use crate::step::pass;
use crate::table::{KTable, TableStore};

/// A sequence of records. A stream can feed any number of operators, and each of them gets every record.
///
/// # Nulls
///
/// The closures of the `_nullable` operators get every record, with `None` for a null key or value, as in Java. The other
/// closures see a null only if the stream's type is an `Option`. Otherwise a record without a value passes `peek`,
/// `map_values` and `flat_map_values` unseen, and is dropped by `map`, `flat_map` and `group_by`. For a missing key these
/// closures get an empty text or zero. Each such null
/// is counted in `TaskMetrics::unseen_nulls` and logged, and is an error with `barnabas.unseen.nulls=fail`.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// builder.stream::<String, i64>("balances")
///     .filter_nullable(|_, cents| cents.is_none_or(|cents| *cents < 0)) // debts and deletions
///     .select_key_nullable(|account, _| Some(account?.to_lowercase()))
///     .to("debts");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct KStream<K, V> {
    pub(crate) place: Place,
    pub(crate) keys: Option<SerdeOf<K>>,
    pub(crate) values: Option<SerdeOf<V>>,
    /// An operator has changed the keys, so that equal keys can be in different partitions.
    pub(crate) needs_repartition: bool,
}

/// An operator that nothing follows.
pub struct Terminal(pub(crate) Place);

impl Terminal {
    /// Names the operator.
    pub fn named(self, name: &str) {
        self.0.rename(name);
    }
}

impl<K: Item, V: Item> KStream<K, V> {
    pub(crate) fn new(
        place: Place,
        keys: Option<SerdeOf<K>>,
        values: Option<SerdeOf<V>>,
        needs_repartition: bool,
    ) -> KStream<K, V> {
        place.graph().nodes[place.node].record_type = Some(TypeId::of::<(K, V)>());
        KStream { place, keys, values, needs_repartition }
    }

    /// Names the operator that gives this stream. Call it directly after that operator.
    pub fn named(self, name: &str) -> KStream<K, V> {
        self.place.rename(name);
        self
    }

    /// The records of both streams, in no order between the two.
    pub fn merge(&self, other: &KStream<K, V>) -> KStream<K, V> {
        let parents = [self.place.node, self.place.operand(&other.place)];
        let node = self.place.graph().add_processor("KSTREAM-MERGE-", pass::<K, V>(), &parents);
        self.place.graph().nodes[node].effect = Effect::Merges;
        KStream::new(self.place.at(node), None, None, self.needs_repartition || other.needs_repartition)
    }

    /// Writes the records to a topic, or to the topic that a [`SinkTopic::extractor`] computes for each.
    pub fn to(&self, topic: impl Into<SinkTopic<K, V>>) -> Terminal
    where
        K: Data,
        V: Data,
    {
        self.to_with(topic, Produced::new())
    }

    /// [`to`](Self::to) with options.
    pub fn to_with(&self, topic: impl Into<SinkTopic<K, V>>, produced: Produced<K, V>) -> Terminal {
        let (keys, values) = (produced.keys.or(self.keys.as_ref()), produced.values.or(self.values.as_ref()));
        let mut sink = Sink::with_serdes(topic.into(), keys, values);
        if let Some(partitioner) = produced.partitioner {
            sink = sink.partitioner(move |topic, record, count| partitioner(topic, record, count));
        }
        let mut graph = self.place.graph();
        let name = graph.name("KSTREAM-SINK-");
        Terminal(self.place.at(graph.add(name, Kind::Sink(sink.into()), &[self.place.node])))
    }

    /// Sends the records through an internal topic. Joins and aggregations do so by themselves after a change of the
    /// key.
    pub fn repartition(&self) -> KStream<K, V>
    where
        K: Data,
        V: Data,
    {
        self.repartition_with(Repartitioned::new())
    }

    /// [`repartition`](Self::repartition) with options.
    pub fn repartition_with(&self, repartitioned: Repartitioned<K, V>) -> KStream<K, V> {
        let Repartitioned { produced, name, partitions } = repartitioned;
        let (keys, values) = (produced.keys.or(self.keys.as_ref()), produced.values.or(self.values.as_ref()));
        let mut graph = self.place.graph();
        let name = name.unwrap_or_else(|| graph.name("KSTREAM-REPARTITION-"));
        let mut step = graph.repartition(Crossing::new(&keys, &values, produced.partitioner));
        (step.partitions, step.may_merge) = (partitions, false);
        let node = graph.add(name, Kind::Repartition(step), &[self.place.node]);
        drop(graph);
        KStream::new(self.place.at(node), Some(keys), Some(values), false)
    }

    /// The table in which each record replaces the row of its key. A record without a value deletes the row.
    pub fn to_table(&self) -> KTable<K, V>
    where
        K: Data,
        V: Data,
    {
        self.to_table_with(Materialized::new())
    }

    /// [`to_table`](Self::to_table) with options.
    pub fn to_table_with(&self, materialized: Materialized<K, V>) -> KTable<K, V> {
        let (keys, values) =
            (materialized.keys.or(self.keys.as_ref()), materialized.values.or(self.values.as_ref()));
        let mut graph = self.place.graph();
        let name = graph.name("KSTREAM-TOTABLE-");
        let spec = materialized.store.table_spec(&mut graph, "KSTREAM-TOTABLE-");
        let mut parent = self.place.node;
        if self.needs_repartition {
            let step = graph.repartition(Crossing::new(&keys, &values, None));
            parent = graph.add(name.clone(), Kind::Repartition(step), &[parent]);
        }
        drop(graph);
        let store = TableStore::new(spec, keys, values);
        let table =
            KTable::of_updates(&self.place.at(parent), name, store, materialized.store.name.is_some());
        if self.needs_repartition {
            self.place.graph().name_along(table.place.node, parent, "");
        }
        table
    }

    /// Groups the records by their key, for an aggregation.
    pub fn group_by_key(&self) -> KGroupedStream<K, V>
    where
        K: Data,
        V: Data,
    {
        self.group_by_key_with(Grouped::new())
    }

    /// [`group_by_key`](Self::group_by_key) with options.
    pub fn group_by_key_with(&self, grouped: Grouped<K, V>) -> KGroupedStream<K, V> {
        KGroupedStream::new(self, grouped)
    }

    /// Groups the records by a new key, for an aggregation. A record without a value is dropped.
    pub fn group_by<KOut: Data>(
        &self,
        selector: impl Fn(&K, &V) -> KOut + Send + Sync + 'static,
    ) -> KGroupedStream<KOut, V>
    where
        V: Data,
    {
        self.group_by_with(selector, Grouped::new())
    }

    /// [`group_by`](Self::group_by) with options.
    pub fn group_by_with<KOut: Item>(
        &self,
        selector: impl Fn(&K, &V) -> KOut + Send + Sync + 'static,
        grouped: Grouped<KOut, V>,
    ) -> KGroupedStream<KOut, V> {
        let selected = self.with_selected_key(selector);
        if let Some(name) = &grouped.name {
            selected.place.rename(name);
        }
        KGroupedStream::new(&selected, grouped)
    }
}
