//! `KGroupedStream`: the aggregations of a stream without windows.

use std::sync::Arc;

use streams_topology::{BoxError, Data, Item, SerdeOf};

use super::fold::{self, AGGREGATE, Fold, REDUCE};
use super::{Plan, Shape, unwindowed};
use crate::graph::{Crossing, Graph, NodeId, Place};
use crate::options::{Choice, Grouped, Materialized};
use crate::stream::KStream;
use crate::table::KTable;

/// The parts of a grouped stream that have no types.
#[derive(Clone)]
pub(super) struct Input {
    pub place: Place,
    /// The repartitioning that the stream needs.
    crossing: Option<Crossing>,
    name: Option<String>,
}

impl Input {
    /// The node from which an aggregation gets the records of its keys.
    pub fn colocated(&self, graph: &mut Graph, shape: &Shape) -> NodeId {
        let prefix = self.name.as_ref().unwrap_or(&shape.store.name);
        let repartition = |crossing| graph.repartition_for_group(self.place.node, prefix, crossing);
        self.crossing.clone().map_or(self.place.node, repartition)
    }
}

/// A stream whose records are grouped by key, ready for an aggregation. Records without a key or a value are dropped.
///
/// An aggregate of the type `Option<T>` deletes its row when it becomes `None`.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let payments = builder.stream::<String, i64>("payments").group_by_key();
/// let totals = payments.try_reduce(|total, cents| Ok(total.checked_add(*cents).ok_or("too much")?));
/// totals.to_stream().to("totals");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct KGroupedStream<K, V> {
    pub(super) input: Input,
    pub(super) keys: SerdeOf<K>,
    pub(super) values: SerdeOf<V>,
}

impl<K: Item, V: Item> KGroupedStream<K, V> {
    pub(crate) fn new(stream: &KStream<K, V>, grouped: Grouped<K, V>) -> KGroupedStream<K, V> {
        let (keys, values) =
            (grouped.keys.or(stream.keys.as_ref()), grouped.values.or(stream.values.as_ref()));
        let crossing = stream.needs_repartition.then(|| Crossing::new(&keys, &values, None));
        KGroupedStream {
            input: Input { place: stream.place.clone(), crossing, name: grouped.name },
            keys,
            values,
        }
    }

    /// The number of records of each key.
    pub fn count(&self) -> KTable<K, i64> {
        self.unwindowed(AGGREGATE, fold::count(), self.materialized(), None)
    }

    /// [`count`](Self::count) with options for its store.
    pub fn count_with(&self, materialized: Materialized<K, i64>) -> KTable<K, i64> {
        self.skip_number_unless_named(&materialized);
        self.unwindowed(AGGREGATE, fold::count(), materialized, None)
    }

    /// Combines the values of each key. `reducer` gets the result so far and the next value.
    pub fn reduce(&self, reducer: impl Fn(V, &V) -> V + Send + Sync + 'static) -> KTable<K, V> {
        self.try_reduce(move |reduced, value| Ok(reducer(reduced, value)))
    }

    /// [`reduce`](Self::reduce) with a reducer that can fail.
    pub fn try_reduce(
        &self,
        reducer: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, V> {
        self.try_reduce_with(reducer, Materialized::with(self.keys.clone(), self.values.clone()))
    }

    /// [`reduce`](Self::reduce) with options for its store.
    pub fn reduce_with(
        &self,
        reducer: impl Fn(V, &V) -> V + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        self.try_reduce_with(move |reduced, value| Ok(reducer(reduced, value)), materialized)
    }

    /// [`reduce_with`](Self::reduce_with) with a reducer that can fail.
    pub fn try_reduce_with(
        &self,
        reducer: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        self.unwindowed(REDUCE, fold::reduce(Arc::new(reducer)), materialized, Some(&self.values))
    }

    /// Combines the values of each key into an aggregate that starts as `initializer` gives it.
    pub fn aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
    ) -> KTable<K, A> {
        self.try_aggregate(initializer, move |key, value, aggregate| Ok(adder(key, value, aggregate)))
    }

    /// [`aggregate`](Self::aggregate) with an adder that can fail.
    pub fn try_aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, A> {
        self.try_aggregate_with(initializer, adder, self.materialized())
    }

    /// [`aggregate`](Self::aggregate) with options for its store.
    pub fn aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<K, A> {
        self.try_aggregate_with(
            initializer,
            move |key, value, aggregate| Ok(adder(key, value, aggregate)),
            materialized,
        )
    }

    /// [`aggregate_with`](Self::aggregate_with) with an adder that can fail.
    pub fn try_aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<K, A> {
        self.unwindowed(
            AGGREGATE,
            fold::aggregate(Arc::new(initializer), Arc::new(adder)),
            materialized,
            None,
        )
    }

    fn unwindowed<A: Item>(
        &self,
        prefix: &str,
        fold: Fold<K, V, A>,
        materialized: Materialized<K, A>,
        inherited: Option<&SerdeOf<A>>,
    ) -> KTable<K, A> {
        let serdes = self.serdes(&materialized, inherited);
        self.run(prefix, fold, unwindowed::plan(&self.input.place, prefix, &materialized.store, serdes))
    }

    pub(super) fn materialized<A: Data>(&self) -> Materialized<K, A> {
        Materialized::of(Choice::given(self.keys.clone()), Choice::of_type())
    }

    pub(super) fn serdes<A>(
        &self,
        materialized: &Materialized<K, A>,
        inherited: Option<&SerdeOf<A>>,
    ) -> (SerdeOf<K>, SerdeOf<A>) {
        (materialized.keys.or(Some(&self.keys)), materialized.values.or(inherited))
    }

    /// The JVM's `count` takes one more number if it gets options without a name.
    pub(super) fn skip_number_unless_named(&self, materialized: &Materialized<K, i64>) {
        self.input.place.graph().store_name(materialized.store.name.as_deref(), AGGREGATE);
    }

    pub(super) fn run<KOut: Item, A: Item>(
        &self,
        prefix: &str,
        fold: Fold<K, V, A>,
        plan: Plan<K, KOut, A>,
    ) -> KTable<KOut, A> {
        let make = plan.processor(fold, self.keys.clone(), self.values.clone());
        let mut graph = self.input.place.graph();
        let name = graph.name(prefix);
        let parent = self.input.colocated(&mut graph, &plan.shape);
        let node = plan.shape.add_node(&mut graph, name, make, parent);
        plan.table(self.input.place.at(node))
    }
}
