//! `KGroupedTable`: the aggregations of the rows of a table. A change of a row leaves the aggregate of its old group
//! and enters that of its new group.

use std::sync::Arc;

use streams_topology::{BoxError, Change, Data, Item, Record, SerdeOf};

use super::changes::ChangeSerde;
use super::fold::{self, Adder, Fold};
use super::{Shape, unwindowed};
use crate::graph::{Effect, Kind, Make, Place, TopicEnds, topic_ends};
use crate::nulls::{NO_KEY, into_present, skip};
use crate::options::{Choice, Grouped, Materialized};
use crate::step::{forward, step};
use crate::table::{KTable, TableStore, table_step};

const AGGREGATE: &str = "KTABLE-AGGREGATE-";

type Selector<KIn, VIn, K, V> = Box<dyn Fn(&KIn, VIn) -> (K, V) + Send + Sync>;

/// A table whose rows are grouped by a new key, ready for an aggregation.
///
/// An aggregate of the type `Option<T>` deletes its row when it becomes `None`.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let cities = builder.table::<String, String>("city-of-user");
/// cities.group_by(|user, city| (city, user.clone())).count().to_stream().to("inhabitants");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct KGroupedTable<K, V> {
    place: Place,
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
    name: Option<String>,
}

impl<K: Item + PartialEq, V: Item> KGroupedTable<K, V> {
    pub(crate) fn new<KIn: Item, VIn: Item>(
        table: &Place,
        selector: Selector<KIn, VIn, K, V>,
        grouped: Grouped<K, V>,
    ) -> Self {
        let (keys, values) = (grouped.keys.or(None), grouped.values.or(None));
        let place =
            table.then("KTABLE-SELECT-", Effect::Other, regroup(selector, keys.clone(), values.clone()));
        if let Some(name) = &grouped.name {
            place.rename(name);
        }
        table.graph().send_old_values(table.node, true);
        KGroupedTable { place, keys, values, name: grouped.name }
    }

    /// The number of rows in each group.
    pub fn count(&self) -> KTable<K, i64> {
        self.count_with(self.materialized())
    }

    /// [`count`](Self::count) with options for its store.
    pub fn count_with(&self, materialized: Materialized<K, i64>) -> KTable<K, i64> {
        self.run(
            AGGREGATE,
            (fold::count(), Arc::new(|_, _, count| Ok(count.wrapping_sub(1)))),
            materialized,
            None,
        )
    }

    /// Combines the values of each group. `adder` and `subtractor` get the result so far and the value that enters or
    /// leaves.
    pub fn reduce(
        &self,
        adder: impl Fn(V, &V) -> V + Send + Sync + 'static,
        subtractor: impl Fn(V, &V) -> V + Send + Sync + 'static,
    ) -> KTable<K, V> {
        self.try_reduce(
            move |reduced, value| Ok(adder(reduced, value)),
            move |reduced, value| Ok(subtractor(reduced, value)),
        )
    }

    /// [`reduce`](Self::reduce) with an adder and a subtractor that can fail.
    pub fn try_reduce(
        &self,
        adder: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
        subtractor: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, V> {
        self.try_reduce_with(adder, subtractor, Materialized::with(self.keys.clone(), self.values.clone()))
    }

    /// [`reduce`](Self::reduce) with options for its store.
    pub fn reduce_with(
        &self,
        adder: impl Fn(V, &V) -> V + Send + Sync + 'static,
        subtractor: impl Fn(V, &V) -> V + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        self.try_reduce_with(
            move |reduced, value| Ok(adder(reduced, value)),
            move |reduced, value| Ok(subtractor(reduced, value)),
            materialized,
        )
    }

    /// [`reduce_with`](Self::reduce_with) with an adder and a subtractor that can fail.
    pub fn try_reduce_with(
        &self,
        adder: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
        subtractor: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        let subtractor: Adder<K, V, V> = Arc::new(move |_, value, reduced| subtractor(reduced, value));
        self.run(
            "KTABLE-REDUCE-",
            (fold::reduce(Arc::new(adder)), subtractor),
            materialized,
            Some(&self.values),
        )
    }

    /// Combines the values of each group into an aggregate that starts as `initializer` gives it. For a change within a
    /// group, `subtractor` runs first.
    pub fn aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
        subtractor: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
    ) -> KTable<K, A> {
        self.try_aggregate(
            initializer,
            move |key, value, aggregate| Ok(adder(key, value, aggregate)),
            move |key, value, aggregate| Ok(subtractor(key, value, aggregate)),
        )
    }

    /// [`aggregate`](Self::aggregate) with an adder and a subtractor that can fail.
    pub fn try_aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
        subtractor: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, A> {
        self.try_aggregate_with(initializer, adder, subtractor, self.materialized())
    }

    /// [`aggregate`](Self::aggregate) with options for its store.
    pub fn aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
        subtractor: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<K, A> {
        self.try_aggregate_with(
            initializer,
            move |key, value, aggregate| Ok(adder(key, value, aggregate)),
            move |key, value, aggregate| Ok(subtractor(key, value, aggregate)),
            materialized,
        )
    }

    /// [`aggregate_with`](Self::aggregate_with) with an adder and a subtractor that can fail.
    pub fn try_aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
        subtractor: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<K, A> {
        let fold = fold::aggregate(Arc::new(initializer), Arc::new(adder));
        self.run(AGGREGATE, (fold, Arc::new(subtractor)), materialized, None)
    }

    fn materialized<A: Data>(&self) -> Materialized<K, A> {
        Materialized::of(Choice::given(self.keys.clone()), Choice::of_type())
    }

    fn run<A: Item>(
        &self,
        prefix: &str,
        (fold, subtractor): (Fold<K, V, A>, Adder<K, V, A>),
        materialized: Materialized<K, A>,
        inherited: Option<&SerdeOf<A>>,
    ) -> KTable<K, A> {
        let spec = materialized.store.table_spec(&mut self.place.graph(), AGGREGATE);
        let store =
            TableStore::new(spec, materialized.keys.or(Some(&self.keys)), materialized.values.or(inherited));
        let shape = unwindowed::shape(&store, &materialized.store);
        let changes: SerdeOf<Change<V>> = Arc::new(ChangeSerde(self.values.clone()));
        let topic = format!("{}-repartition", self.name.as_ref().unwrap_or(&shape.store.name));
        let make = aggregator(&store, fold, subtractor);
        let place =
            add_nodes(&self.place, prefix, &shape, (&topic, topic_ends(&self.keys, &changes, None)), make);
        KTable::of_store(place, &store, shape.is_named)
    }
}

/// The aggregations of a named grouping share its topic.
fn add_nodes(
    select: &Place,
    prefix: &str,
    shape: &Shape,
    (topic, ends): (&str, TopicEnds),
    make: Make,
) -> Place {
    let mut graph = select.graph();
    let [sink_name, source_name, name] =
        ["KSTREAM-SINK-", "KSTREAM-SOURCE-", prefix].map(|prefix| graph.name(prefix));
    let mut topics =
        graph.children(select.node).into_iter().flat_map(|sink| Some((sink, *graph.children(sink).first()?)));
    let shared = topics.find(|(_, source)| graph.nodes[*source].internal_topic() == Some(topic));
    let (sink, source) = shared.unwrap_or_else(|| {
        let (sink, source) = ends(topic);
        let sink = graph.add(sink_name, Kind::Sink(sink), &[select.node]);
        (sink, graph.add_internal_source(source_name, topic, source, sink))
    });
    graph.postpone(sink);
    graph.postpone(source);
    let node = shape.add_node(&mut graph, name, make, source);
    if shared.is_none() {
        graph.name_along(node, sink, "-sink");
        graph.name_along(node, source, "-source");
    }
    select.at(node)
}

fn regroup<KIn: Item, VIn: Item, K: Item + PartialEq, V: Item>(
    selector: Selector<KIn, VIn, K, V>,
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
) -> Make {
    step::<KIn, Change<VIn>, K, Change<V>>(Arc::new(move |context, record, flags| {
        let Record { key: Some(key), value: Some(change), timestamp, headers } = record else {
            return skip(context, NO_KEY);
        };
        let is_latest = change.is_latest;
        if flags.follows_versioned && !is_latest {
            return Ok(());
        }
        let select = |row: Option<VIn>| {
            row.map(|value| selector(&key, value))
                .filter(|(key, value)| !keys.is_null(key) && !values.is_null(value))
        };
        let mut send = |key, new, old| {
            let value = Some(Change { new, old, is_latest });
            forward(context, Record { key: Some(key), value, timestamp, headers: headers.clone() })
        };
        match (select(change.new), select(change.old)) {
            (Some((key, new)), Some((old_key, old))) if key == old_key => send(key, Some(new), Some(old)),
            (new, old) => {
                old.map_or(Ok(()), |(key, old)| send(key, None, Some(old)))?;
                new.map_or(Ok(()), |(key, new)| send(key, Some(new), None))
            }
        }
    }))
}

fn aggregator<K: Item, V: Item, A: Item>(
    store: &TableStore<K, A>,
    fold: Fold<K, V, A>,
    subtractor: Adder<K, V, A>,
) -> Make {
    let aggregates = store.values.clone();
    table_step::<K, Change<V>, A>(
        Some(store.clone()),
        Arc::new(move |output, context, mut record| {
            let (Some(key), Some(change)) = (&record.key, record.value.take()) else {
                return skip(context, NO_KEY);
            };
            let row = output.row(context, Some(key))?;
            let timestamp = row.as_ref().map_or(record.timestamp, |row| row.timestamp.max(record.timestamp));
            let mut new = row.map(|row| row.value);
            let old = if output.needs_old() { new.clone() } else { None };
            if let Some(leaving) = &change.old {
                new = into_present(
                    &aggregates,
                    new.map(|aggregate| subtractor(key, leaving, aggregate)).transpose()?,
                );
            }
            if let Some(entering) = &change.new {
                new = into_present(&aggregates, (fold.add)(key, Some(entering), new)?);
            }
            output.emit(context, record.with_value(Some(Change { new, old, is_latest: true })), timestamp)
        }),
    )
}
