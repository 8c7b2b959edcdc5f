//! `WindowedKStream`: the aggregations of a stream in windows.

use std::sync::Arc;

use streams_topology::{BoxError, Data, Item, SerdeOf, Session, Windowed};

use super::fold::{self, AGGREGATE, Fold, Initializer, Merge, REDUCE, Reducer};
use super::{KGroupedStream, fixed, sessions};
use crate::options::Materialized;
use crate::table::KTable;
use crate::windows::{FixedWindows, SessionWindows};

/// A grouped stream whose aggregations have a row for each key and window.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let clicks = builder.stream::<String, String>("clicks").group_by_key();
/// let minutes = clicks.windowed_by(TimeWindows::tumbling(Duration::from_secs(60)));
/// minutes.emit_on_window_close().count().to_stream().to("clicks-per-minute");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone)]
pub struct WindowedKStream<K, V, W> {
    grouped: KGroupedStream<K, V>,
    windows: W,
    emits_on_close: bool,
}

impl<K: Item, V: Item> KGroupedStream<K, V> {
    /// Aggregates in [`TimeWindows`](crate::TimeWindows), [`SlidingWindows`](crate::SlidingWindows) or
    /// [`SessionWindows`].
    pub fn windowed_by<W>(&self, windows: W) -> WindowedKStream<K, V, W> {
        WindowedKStream { grouped: self.clone(), windows, emits_on_close: false }
    }
}

impl<K, V, W> WindowedKStream<K, V, W> {
    /// Sends the result of each window once, after the window has closed, and not after every update. Only records
    /// close windows.
    pub fn emit_on_window_close(self) -> Self {
        WindowedKStream { emits_on_close: true, ..self }
    }
}

impl<K: Item, V: Item, W: Copy> WindowedKStream<K, V, W>
where
    FixedWindows: From<W>,
{
    /// The number of records of each key and window.
    pub fn count(&self) -> KTable<Windowed<K>, i64> {
        self.in_windows(AGGREGATE, fold::count(), self.grouped.materialized(), None)
    }

    /// `count` with options for its store.
    pub fn count_with(&self, materialized: Materialized<K, i64>) -> KTable<Windowed<K>, i64> {
        if matches!(FixedWindows::from(self.windows), FixedWindows::Time(_)) {
            self.grouped.skip_number_unless_named(&materialized);
        }
        self.in_windows(AGGREGATE, fold::count(), materialized, None)
    }

    /// Combines the values of each key and window. `reducer` gets the result so far and the next value.
    pub fn reduce(&self, reducer: impl Fn(V, &V) -> V + Send + Sync + 'static) -> KTable<Windowed<K>, V> {
        self.try_reduce(move |reduced, value| Ok(reducer(reduced, value)))
    }

    /// `reduce` with a reducer that can fail.
    pub fn try_reduce(
        &self,
        reducer: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, V> {
        self.try_reduce_with(
            reducer,
            Materialized::with(self.grouped.keys.clone(), self.grouped.values.clone()),
        )
    }

    /// `reduce` with options for its store.
    pub fn reduce_with(
        &self,
        reducer: impl Fn(V, &V) -> V + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<Windowed<K>, V> {
        self.try_reduce_with(move |reduced, value| Ok(reducer(reduced, value)), materialized)
    }

    /// `reduce_with` with a reducer that can fail.
    pub fn try_reduce_with(
        &self,
        reducer: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<Windowed<K>, V> {
        self.in_windows(REDUCE, fold::reduce(Arc::new(reducer)), materialized, Some(&self.grouped.values))
    }

    /// Combines the values of each key and window into an aggregate that starts as `initializer` gives it.
    pub fn aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, A> {
        self.try_aggregate(initializer, move |key, value, aggregate| Ok(adder(key, value, aggregate)))
    }

    /// `aggregate` with an adder that can fail.
    pub fn try_aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, A> {
        self.try_aggregate_with(initializer, adder, self.grouped.materialized())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<Windowed<K>, A> {
        self.try_aggregate_with(
            initializer,
            move |key, value, aggregate| Ok(adder(key, value, aggregate)),
            materialized,
        )
    }

    /// `aggregate_with` with an adder that can fail.
    pub fn try_aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<Windowed<K>, A> {
        self.in_windows(
            AGGREGATE,
            fold::aggregate(Arc::new(initializer), Arc::new(adder)),
            materialized,
            None,
        )
    }

    fn in_windows<A: Item>(
        &self,
        prefix: &str,
        fold: Fold<K, V, A>,
        materialized: Materialized<K, A>,
        inherited: Option<&SerdeOf<A>>,
    ) -> KTable<Windowed<K>, A> {
        let (serdes, windows) =
            (self.grouped.serdes(&materialized, inherited), (self.windows.into(), self.emits_on_close));
        self.grouped.run(
            prefix,
            fold,
            fixed::plan(&self.grouped.input.place, prefix, &materialized.store, serdes, windows),
        )
    }
}

impl<K: Item, V: Item> WindowedKStream<K, V, SessionWindows> {
    /// The number of records of each session.
    pub fn count(&self) -> KTable<Session<K>, i64> {
        self.count_sessions(self.grouped.materialized())
    }

    /// `count` with options for its store.
    pub fn count_with(&self, materialized: Materialized<K, i64>) -> KTable<Session<K>, i64> {
        self.grouped.skip_number_unless_named(&materialized);
        self.count_sessions(materialized)
    }

    /// Combines the values of each session. `reducer` also combines the results of two sessions that become one.
    pub fn reduce(&self, reducer: impl Fn(V, &V) -> V + Send + Sync + 'static) -> KTable<Session<K>, V> {
        self.try_reduce(move |reduced, value| Ok(reducer(reduced, value)))
    }

    /// `reduce` with a reducer that can fail.
    pub fn try_reduce(
        &self,
        reducer: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
    ) -> KTable<Session<K>, V> {
        self.try_reduce_with(
            reducer,
            Materialized::with(self.grouped.keys.clone(), self.grouped.values.clone()),
        )
    }

    /// `reduce` with options for its store.
    pub fn reduce_with(
        &self,
        reducer: impl Fn(V, &V) -> V + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<Session<K>, V> {
        self.try_reduce_with(move |reduced, value| Ok(reducer(reduced, value)), materialized)
    }

    /// `reduce_with` with a reducer that can fail.
    pub fn try_reduce_with(
        &self,
        reducer: impl Fn(V, &V) -> Result<V, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<Session<K>, V> {
        let reducer: Reducer<V> = Arc::new(reducer);
        let fold = fold::reduce(reducer.clone());
        let merge: Merge<K, V> = Arc::new(move |_, merged, next| match merged {
            Some(merged) => reducer(merged, &next),
            None => Ok(next),
        });
        self.in_sessions(REDUCE, (fold, merge), materialized, Some(&self.grouped.values))
    }

    /// Combines the values of each session into an aggregate that starts as `initializer` gives it. `merger` combines
    /// the aggregates of two sessions that become one.
    pub fn aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> A + Send + Sync + 'static,
    ) -> KTable<Session<K>, A> {
        self.try_aggregate(
            initializer,
            move |key, value, aggregate| Ok(adder(key, value, aggregate)),
            move |key, merged, next| Ok(merger(key, merged, next)),
        )
    }

    /// `aggregate` with an adder and a merger that can fail.
    pub fn try_aggregate<A: Data>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> Result<A, BoxError> + Send + Sync + 'static,
    ) -> KTable<Session<K>, A> {
        self.try_aggregate_with(initializer, adder, merger, self.grouped.materialized())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> A + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> A + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<Session<K>, A> {
        self.try_aggregate_with(
            initializer,
            move |key, value, aggregate| Ok(adder(key, value, aggregate)),
            move |key, merged, next| Ok(merger(key, merged, next)),
            materialized,
        )
    }

    /// `aggregate_with` with an adder and a merger that can fail.
    pub fn try_aggregate_with<A: Item>(
        &self,
        initializer: impl Fn() -> A + Send + Sync + 'static,
        adder: impl Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync + 'static,
        merger: impl Fn(&K, A, A) -> Result<A, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, A>,
    ) -> KTable<Session<K>, A> {
        let initializer: Initializer<A> = Arc::new(initializer);
        let fold = fold::aggregate(initializer.clone(), Arc::new(adder));
        self.in_sessions(AGGREGATE, (fold, fold::merge(initializer, merger)), materialized, None)
    }

    fn count_sessions(&self, materialized: Materialized<K, i64>) -> KTable<Session<K>, i64> {
        let merge: Merge<K, i64> = Arc::new(|_, merged, next| Ok(merged.unwrap_or(0).wrapping_add(next)));
        self.in_sessions(AGGREGATE, (fold::count(), merge), materialized, None)
    }

    fn in_sessions<A: Item>(
        &self,
        prefix: &str,
        (fold, merge): (Fold<K, V, A>, Merge<K, A>),
        materialized: Materialized<K, A>,
        inherited: Option<&SerdeOf<A>>,
    ) -> KTable<Session<K>, A> {
        let (serdes, windows) =
            (self.grouped.serdes(&materialized, inherited), (self.windows, self.emits_on_close, merge));
        self.grouped.run(
            prefix,
            fold,
            sessions::plan(&self.grouped.input.place, prefix, &materialized.store, serdes, windows),
        )
    }
}
