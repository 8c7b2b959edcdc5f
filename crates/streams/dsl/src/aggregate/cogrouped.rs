//! Cogroups: several grouped streams, each with its own adder, update one aggregate in one store.

use std::sync::Arc;

use streams_topology::{BoxError, Change, Data, Item, SerdeOf, Session, Windowed};

use super::fold::{self, Adder, Initializer};
use super::grouped::Input;
use super::{KGroupedStream, Plan, Shape, fixed, sessions, unwindowed};
use crate::graph::{Make, Place, TableRole};
use crate::options::{Choice, Materialized};
use crate::step::pass;
use crate::table::KTable;
use crate::windows::{FixedWindows, SessionWindows};

const AGGREGATE: &str = "COGROUPKSTREAM-AGGREGATE-";

enum AnyPlan<'a, K, A> {
    Unwindowed(&'a Plan<K, K, A>),
    Fixed(&'a Plan<K, Windowed<K>, A>),
    Sessions(&'a Plan<K, Session<K>, A>),
}

/// Makes the processor of one stream, whose value type it hides.
type Member<K, A> = Arc<dyn Fn(&AnyPlan<K, A>, Initializer<A>) -> Make + Send + Sync>;

/// Grouped streams that are aggregated together into aggregates of the type `A`.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let deposits = builder.stream::<String, i64>("deposits").group_by_key();
/// let withdrawals = builder.stream::<String, i64>("withdrawals").group_by_key();
/// let both = deposits.cogroup(|_, cents, sum: i64| sum + cents).cogroup(&withdrawals, |_, cents, sum| sum - cents);
/// both.aggregate(|| 0).to_stream().to("balances");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct CogroupedKStream<K, A> {
    place: Place,
    keys: SerdeOf<K>,
    members: Vec<(Input, Member<K, A>)>,
}

impl<K: Item, V: Item> KGroupedStream<K, V> {
    /// Starts an aggregation of several streams. `adder` adds a record of this stream to the aggregate.
    pub fn cogroup<A: Item>(
        &self,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
    ) -> CogroupedKStream<K, A> {
        self.try_cogroup(move |key, value, aggregate| Ok(adder(key, value, aggregate)))
    }

    /// [`cogroup`](Self::cogroup) with an adder that can fail.
    pub fn try_cogroup<A: Item>(
        &self,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
    ) -> CogroupedKStream<K, A> {
        CogroupedKStream { place: self.input.place.clone(), keys: self.keys.clone(), members: Vec::new() }
            .try_cogroup(self, adder)
    }
}

impl<K: Item, A: Item> CogroupedKStream<K, A> {
    /// Adds another stream with its adder.
    pub fn cogroup<V: Item>(
        self,
        grouped: &KGroupedStream<K, V>,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
    ) -> CogroupedKStream<K, A> {
        self.try_cogroup(grouped, move |key, value, aggregate| Ok(adder(key, value, aggregate)))
    }

    /// [`cogroup`](Self::cogroup) with an adder that can fail.
    pub fn try_cogroup<V: Item>(
        mut self,
        grouped: &KGroupedStream<K, V>,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
    ) -> CogroupedKStream<K, A> {
        if self.place.accepts(&grouped.input.place) {
            self.members.push((grouped.input.clone(), member(grouped, Arc::new(adder))));
        }
        self
    }

    /// Aggregates in [`TimeWindows`](crate::TimeWindows), [`SlidingWindows`](crate::SlidingWindows) or
    /// [`SessionWindows`].
    pub fn windowed_by<W>(&self, windows: W) -> WindowedCogroupedKStream<K, A, W> {
        WindowedCogroupedKStream { cogrouped: self.clone(), windows }
    }

    /// The aggregate of each key, which starts as `initializer` gives it.
    pub fn aggregate(&self, initializer: impl Fn() -> A + Send + Sync + 'static) -> KTable<K, A>
    where
        A: Data,
    {
        self.aggregate_with(initializer, self.materialized())
    }

    /// [`aggregate`](Self::aggregate) with options for its store.
    pub fn aggregate_with(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<K, A> {
        let plan = unwindowed::plan(&self.place, AGGREGATE, &materialized.store, self.serdes(&materialized));
        let place = self.add_nodes::<K>(&AnyPlan::Unwindowed(&plan), &plan.shape, Arc::new(initializer));
        plan.table(place)
    }

    fn materialized(&self) -> Materialized<K, A>
    where
        A: Data,
    {
        Materialized::of(Choice::given(self.keys.clone()), Choice::of_type())
    }

    fn serdes(&self, materialized: &Materialized<K, A>) -> (SerdeOf<K>, SerdeOf<A>) {
        (materialized.keys.or(Some(&self.keys)), materialized.values.or(None))
    }

    fn add_nodes<KOut: Item>(
        &self,
        plan: &AnyPlan<K, A>,
        shape: &Shape,
        initializer: Initializer<A>,
    ) -> Place {
        let members = self.members.iter().map(|(input, member)| (input, member(plan, initializer.clone())));
        add_nodes(&self.place, shape, members.collect(), pass::<KOut, Change<A>>())
    }
}

fn member<K: Item, V: Item, A: Item>(grouped: &KGroupedStream<K, V>, adder: Adder<K, V, A>) -> Member<K, A> {
    let (keys, values) = (grouped.keys.clone(), grouped.values.clone());
    Arc::new(move |plan, initializer| {
        let (fold, keys, values) =
            (fold::aggregate(initializer, adder.clone()), keys.clone(), values.clone());
        match plan {
            AnyPlan::Unwindowed(plan) => plan.processor(fold, keys, values),
            AnyPlan::Fixed(plan) => plan.processor(fold, keys, values),
            AnyPlan::Sessions(plan) => plan.processor(fold, keys, values),
        }
    })
}

fn add_nodes(place: &Place, shape: &Shape, members: Vec<(&Input, Make)>, merge: Make) -> Place {
    let mut graph = place.graph();
    let parents: Vec<_> = members.iter().map(|(input, _)| input.colocated(&mut graph, shape)).collect();
    let mut aggregators = Vec::new();
    for ((_, make), parent) in members.into_iter().zip(parents) {
        let name = graph.name(AGGREGATE);
        aggregators.push(shape.add_node(&mut graph, name, make, parent));
    }
    let merge = graph.add_processor("COGROUPKSTREAM-MERGE-", merge, &aggregators);
    graph.nodes[merge].table = Some(TableRole::Combination);
    graph.copartitioned.push(vec![merge]);
    graph.name_along(merge, merge, "-cogroup-merge");
    for (index, aggregator) in aggregators.into_iter().enumerate() {
        graph.name_along(merge, aggregator, &format!("-cogroup-agg-{index}"));
    }
    place.at(merge)
}

/// Grouped streams that are aggregated together, with a row for each key and window.
#[derive(Clone)]
pub struct WindowedCogroupedKStream<K, A, W> {
    cogrouped: CogroupedKStream<K, A>,
    windows: W,
}

impl<K: Item, A: Item, W: Copy> WindowedCogroupedKStream<K, A, W>
where
    FixedWindows: From<W>,
{
    /// The aggregate of each key and window, which starts as `initializer` gives it.
    pub fn aggregate(&self, initializer: impl Fn() -> A + Send + Sync + 'static) -> KTable<Windowed<K>, A>
    where
        A: Data,
    {
        self.aggregate_with(initializer, self.cogrouped.materialized())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<Windowed<K>, A> {
        let (cogrouped, windows) = (&self.cogrouped, (self.windows.into(), false));
        let plan = fixed::plan(
            &cogrouped.place,
            AGGREGATE,
            &materialized.store,
            cogrouped.serdes(&materialized),
            windows,
        );
        let place =
            cogrouped.add_nodes::<Windowed<K>>(&AnyPlan::Fixed(&plan), &plan.shape, Arc::new(initializer));
        plan.table(place)
    }
}

impl<K: Item, A: Item> WindowedCogroupedKStream<K, A, SessionWindows> {
    /// The aggregate of each session, which starts as `initializer` gives it. `merger` combines the aggregates of two
    /// sessions that become one.
    pub fn aggregate(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> A + Send + Sync + 'static,
    ) -> KTable<Session<K>, A>
    where
        A: Data,
    {
        self.try_aggregate(initializer, move |key, merged, next| Ok(merger(key, merged, next)))
    }

    /// `aggregate` with a merger that can fail.
    pub fn try_aggregate(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> Result<A, BoxError> + Send + Sync + 'static,
    ) -> KTable<Session<K>, A>
    where
        A: Data,
    {
        self.try_aggregate_with(initializer, merger, self.cogrouped.materialized())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> A + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<Session<K>, A> {
        self.try_aggregate_with(
            initializer,
            move |key, merged, next| Ok(merger(key, merged, next)),
            materialized,
        )
    }

    /// `aggregate_with` with a merger that can fail.
    pub fn try_aggregate_with(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> Result<A, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<Session<K>, A> {
        let initializer: Initializer<A> = Arc::new(initializer);
        let (cogrouped, windows) =
            (&self.cogrouped, (self.windows, false, fold::merge(initializer.clone(), merger)));
        let plan = sessions::plan(
            &cogrouped.place,
            AGGREGATE,
            &materialized.store,
            cogrouped.serdes(&materialized),
            windows,
        );
        let place = cogrouped.add_nodes::<Session<K>>(&AnyPlan::Sessions(&plan), &plan.shape, initializer);
        plan.table(place)
    }
}
