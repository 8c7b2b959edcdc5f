//! The functions of `count`, `reduce` and `aggregate` in one form, in which `None` is a missing aggregate.

use std::sync::Arc;

use streams_topology::{BoxError, Item};

type Add<K, V, A> = Arc<dyn Fn(&K, Option<&V>, Option<A>) -> Result<Option<A>, BoxError> + Send + Sync>;
pub(super) type Initializer<A> = Arc<dyn Fn() -> A + Send + Sync>;
pub(super) type Adder<K, V, A> = Arc<dyn Fn(&K, &V, A) -> Result<A, BoxError> + Send + Sync>;
pub(super) type Reducer<V> = Arc<dyn Fn(V, &V) -> Result<V, BoxError> + Send + Sync>;
/// Merges the aggregate of a session into the aggregate of the sessions before it.
pub(super) type Merge<K, A> = Arc<dyn Fn(&K, Option<A>, A) -> Result<A, BoxError> + Send + Sync>;

pub(super) const AGGREGATE: &str = "KSTREAM-AGGREGATE-";
pub(super) const REDUCE: &str = "KSTREAM-REDUCE-";

#[derive(Clone)]
pub(super) struct Fold<K, V, A> {
    pub add: Add<K, V, A>,
    /// The function also works for a record without a value.
    pub ignores_values: bool,
}

pub(super) fn count<K: Item, V: Item>() -> Fold<K, V, i64> {
    Fold { add: Arc::new(|_, _, count| Ok(Some(count.unwrap_or(0).wrapping_add(1)))), ignores_values: true }
}

pub(super) fn reduce<K: Item, V: Item>(reducer: Reducer<V>) -> Fold<K, V, V> {
    let add = move |_: &K, value: Option<&V>, reduced| {
        value
            .map(|value| match reduced {
                Some(reduced) => reducer(reduced, value),
                None => Ok(value.clone()),
            })
            .transpose()
    };
    Fold { add: Arc::new(add), ignores_values: false }
}

pub(super) fn aggregate<K: Item, V: Item, A: Item>(
    initializer: Initializer<A>,
    adder: Adder<K, V, A>,
) -> Fold<K, V, A> {
    let add = move |key: &K, value: Option<&V>, aggregate: Option<A>| {
        value.map(|value| adder(key, value, aggregate.unwrap_or_else(&*initializer))).transpose()
    };
    Fold { add: Arc::new(add), ignores_values: false }
}

pub(super) fn merge<K: Item, A: Item>(
    initializer: Initializer<A>,
    merger: impl Fn(&K, A, A) -> Result<A, BoxError> + Send + Sync + 'static,
) -> Merge<K, A> {
    Arc::new(move |key, merged, next| merger(key, merged.unwrap_or_else(&*initializer), next))
}
