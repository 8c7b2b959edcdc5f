//! The aggregation of all records of a key.

use std::sync::Arc;

use streams_topology::{Change, Context, Item, Outcome, SerdeOf};

use super::{Aggregation, Arrival, Plan, Shape};
use crate::graph::Place;
use crate::options::StoreOptions;
use crate::table::{Output, TableStore};

pub(super) fn plan<K: Item, A: Item>(
    place: &Place,
    prefix: &str,
    options: &StoreOptions,
    (keys, aggregates): (SerdeOf<K>, SerdeOf<A>),
) -> Plan<K, K, A> {
    let store =
        TableStore::new(options.table_spec(&mut place.graph(), prefix), keys.clone(), aggregates.clone());
    let (shape, view) = (shape(&store, options), store.view());
    Plan {
        shape,
        new: Arc::new(move |flags| Box::new(Output::new(Some(&store), flags))),
        keys,
        aggregates,
        view,
    }
}

pub(super) fn shape<K: Item, A: Item>(store: &TableStore<K, A>, options: &StoreOptions) -> Shape {
    Shape {
        store: store.spec().clone(),
        is_named: options.name.is_some(),
        is_versioned: store.is_versioned(),
        grace_ms: None,
        takes_null_values: false,
    }
}

impl<K: Item, A: Item> Aggregation<K, K, A> for Output<K, A> {
    fn init(&mut self, context: &mut Context<K, Change<A>>) -> Outcome {
        Output::init(self, context)
    }

    fn add(
        &mut self,
        context: &mut Context<K, Change<A>>,
        Arrival { key, record, add }: Arrival<K, A>,
    ) -> Outcome {
        let row = self.row(context, Some(&key))?;
        let timestamp = row.as_ref().map_or(record.timestamp, |row| row.timestamp.max(record.timestamp));
        let aggregate = row.map(|row| row.value);
        let old = if self.needs_old() { aggregate.clone() } else { None };
        let change = Change { new: add(&key, aggregate)?, old, is_latest: true };
        self.emit(context, record.with_key(Some(key)).with_value(Some(change)), timestamp)
    }
}
