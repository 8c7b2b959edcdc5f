//! Aggregations. A [`Fold`] knows the values of a stream, and an [`Aggregation`] knows the windows and the store, so
//! that each kind of window serves `count`, `reduce`, `aggregate` and cogroups alike.

mod changes;
mod closing;
mod cogrouped;
mod fixed;
mod fold;
mod grouped;
mod grouped_table;
mod sessions;
mod sliding;
mod unwindowed;
mod windowed;

use std::sync::Arc;

use streams_topology::{BoxError, Change, Context, Item, Outcome, Processor, Record, SerdeOf, StoreSpec};

pub use cogrouped::{CogroupedKStream, WindowedCogroupedKStream};
pub use grouped::KGroupedStream;
pub use grouped_table::KGroupedTable;
pub use windowed::WindowedKStream;

use crate::graph::{Flags, Graph, Make, NodeId, Place, TableRole};
use crate::nulls::{NO_KEY, NO_VALUE, drop_unseen, into_present, skip};
use crate::step::make;
use crate::table::{KTable, View};
use fold::Fold;

/// A record that is being aggregated. `record` has its timestamp and headers.
struct Arrival<'a, K, A> {
    key: K,
    record: Record<(), ()>,
    /// Adds the record to an aggregate. `None` is a missing row, on both sides.
    add: Add<'a, K, A>,
}

type Add<'a, K, A> = &'a dyn Fn(&K, Option<A>) -> Result<Option<A>, BoxError>;

impl<K: Item, A: Item> Arrival<'_, K, A> {
    /// The record of a change that this record causes.
    fn change<KOut>(
        &self,
        key: KOut,
        new: Option<A>,
        old: Option<A>,
        timestamp: i64,
    ) -> Record<KOut, Change<A>> {
        let (value, headers) = (Some(Change { new, old, is_latest: true }), self.record.headers.clone());
        Record { key: Some(key), value, timestamp, headers }
    }
}

/// The state of an aggregation in one task. The old value of a new row is `None`. The JVM sends the initial value there
/// if its cache is off, so that an aggregation downstream subtracts a row that it has never added.
trait Aggregation<K, KOut, A>: Send {
    fn init(&mut self, context: &mut Context<KOut, Change<A>>) -> Outcome;

    fn add(&mut self, context: &mut Context<KOut, Change<A>>, arrival: Arrival<K, A>) -> Outcome;
}

type NewAggregation<K, KOut, A> = Arc<dyn Fn(Flags) -> Box<dyn Aggregation<K, KOut, A>> + Send + Sync>;

/// The parts of a plan that have no types.
#[derive(Clone)]
struct Shape {
    store: StoreSpec,
    is_named: bool,
    is_versioned: bool,
    grace_ms: Option<i64>,
    /// As on the JVM, time windows and sessions take records without a value, and the other aggregations drop them.
    takes_null_values: bool,
}

impl Shape {
    /// Adds a node that aggregates the records of `parent`.
    fn add_node(&self, graph: &mut Graph, name: String, make: Make, parent: NodeId) -> NodeId {
        let id = graph.add(name, crate::graph::Kind::Processor(make), &[parent]);
        let node = &mut graph.nodes[id];
        node.table = Some(TableRole::Stored);
        node.flags.is_stored = true;
        node.stores.push(self.store.clone());
        (node.grace_ms, node.is_versioned) = (self.grace_ms, Some(self.is_versioned));
        id
    }
}

/// An aggregation with its store, before it has an input.
struct Plan<K, KOut, A> {
    shape: Shape,
    new: NewAggregation<K, KOut, A>,
    keys: SerdeOf<KOut>,
    aggregates: SerdeOf<A>,
    view: View<KOut, A>,
}

impl<K: Item, KOut: Item, A: Item> Plan<K, KOut, A> {
    fn processor<V: Item>(&self, fold: Fold<K, V, A>, keys: SerdeOf<K>, values: SerdeOf<V>) -> Make {
        let (new, aggregates, takes_null_values) =
            (self.new.clone(), self.aggregates.clone(), self.shape.takes_null_values);
        make(Arc::new(move |flags| Aggregator {
            aggregation: new(flags),
            fold: fold.clone(),
            keys: keys.clone(),
            values: values.clone(),
            aggregates: aggregates.clone(),
            takes_null_values,
        }))
    }

    fn table(self, place: Place) -> KTable<KOut, A> {
        let queryable_name = self.shape.is_named.then_some(self.shape.store.name);
        KTable {
            place,
            keys: Some(self.keys),
            values: Some(self.aggregates),
            view: self.view,
            queryable_name,
        }
    }
}

struct Aggregator<K, V, KOut, A> {
    aggregation: Box<dyn Aggregation<K, KOut, A>>,
    fold: Fold<K, V, A>,
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
    aggregates: SerdeOf<A>,
    takes_null_values: bool,
}

impl<K: Item, V: Item, KOut: Item, A: Item> Processor<K, V, KOut, Change<A>> for Aggregator<K, V, KOut, A> {
    fn init(&mut self, context: &mut Context<KOut, Change<A>>) -> Outcome {
        self.aggregation.init(context)
    }

    fn process(&mut self, context: &mut Context<KOut, Change<A>>, record: Record<K, V>) -> Outcome {
        let Record { key, value, timestamp, headers } = record;
        let Some(key) = into_present(&self.keys, key) else { return skip(context, NO_KEY) };
        let is_usable = match &value {
            Some(value) => self.takes_null_values || !self.values.is_null(value),
            None if self.takes_null_values && !self.fold.ignores_values => {
                return drop_unseen(context, "give the stream a value type such as Option<String>");
            }
            None => self.takes_null_values,
        };
        if !is_usable {
            return skip(context, NO_VALUE);
        }
        let add = |key: &K, aggregate| {
            Ok(into_present(&self.aggregates, (self.fold.add)(key, value.as_ref(), aggregate)?))
        };
        let record = Record { key: None, value: None, timestamp, headers };
        self.aggregation.add(context, Arrival { key, record, add: &add })
    }
}

const WINDOW_CLOSED: &str = "the window of the record has closed";
