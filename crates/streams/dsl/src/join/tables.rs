//! The joins of two tables by their key. A change on one side reads the current row of the other side.

use std::sync::Arc;

use streams_topology::{BoxError, Change, Item, TaskContext, Timestamped};

use super::{JoinType, Joiner, mirrored, without_key};
use crate::graph::{Graph, Make, NodeId, TableRole};
use crate::nulls::{NO_KEY, NOT_LATEST, into_present, skip};
use crate::options::Materialized;
use crate::step::{forward, step};
use crate::table::{KTable, Read, TableStore, View, table_step};

const MERGE: &str = "KTABLE-MERGE-";

impl<K: Item, V: Item> KTable<K, V> {
    /// The table with a row for each key that both tables have.
    pub fn join<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, &VOther) -> VOut + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        self.try_join(other, move |left, right| Ok(joiner(left, right)))
    }

    /// [`join`](Self::join) with a joiner that can fail.
    pub fn try_join<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, &VOther) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        self.join_rows(other, JoinType::Inner, inner(joiner), None)
    }

    /// [`join`](Self::join) into a store.
    pub fn join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, &VOther) -> VOut + Send + Sync + 'static,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.try_join_with(other, move |left, right| Ok(joiner(left, right)), materialized)
    }

    /// [`join_with`](Self::join_with) with a joiner that can fail.
    pub fn try_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, &VOther) -> Result<VOut, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.join_rows(other, JoinType::Inner, inner(joiner), Some(materialized))
    }

    /// The table with a row for each key that this table has.
    pub fn left_join<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, Option<&VOther>) -> VOut + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        self.try_left_join(other, move |left, right| Ok(joiner(left, right)))
    }

    /// [`left_join`](Self::left_join) with a joiner that can fail.
    pub fn try_left_join<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        self.join_rows(other, JoinType::Left, left(joiner), None)
    }

    /// [`left_join`](Self::left_join) into a store.
    pub fn left_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, Option<&VOther>) -> VOut + Send + Sync + 'static,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.try_left_join_with(other, move |left, right| Ok(joiner(left, right)), materialized)
    }

    /// [`left_join_with`](Self::left_join_with) with a joiner that can fail.
    pub fn try_left_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(&V, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.join_rows(other, JoinType::Left, left(joiner), Some(materialized))
    }

    /// The table with a row for each key that either table has.
    pub fn outer_join<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(Option<&V>, Option<&VOther>) -> VOut + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        self.try_outer_join(other, move |left, right| Ok(joiner(left, right)))
    }

    /// [`outer_join`](Self::outer_join) with a joiner that can fail.
    pub fn try_outer_join<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(Option<&V>, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, VOut> {
        self.join_rows(other, JoinType::Outer, outer(joiner), None)
    }

    /// [`outer_join`](Self::outer_join) into a store.
    pub fn outer_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(Option<&V>, Option<&VOther>) -> VOut + Send + Sync + 'static,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.try_outer_join_with(other, move |left, right| Ok(joiner(left, right)), materialized)
    }

    /// [`outer_join_with`](Self::outer_join_with) with a joiner that can fail.
    pub fn try_outer_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        joiner: impl Fn(Option<&V>, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.join_rows(other, JoinType::Outer, outer(joiner), Some(materialized))
    }

    fn join_rows<VOther: Item, VOut: Item>(
        &self,
        other: &KTable<K, VOther>,
        join_type: JoinType,
        joiner: Joiner<K, V, VOther, VOut>,
        materialized: Option<Materialized<K, VOut>>,
    ) -> KTable<K, VOut> {
        let tables = [self.place.node, self.place.operand(&other.place)];
        let mut graph = self.place.graph();
        let store = materialized.map(|materialized| {
            let spec = materialized.store.table_spec(&mut graph, MERGE);
            TableStore::new(spec, materialized.keys.or(self.keys.as_ref()), materialized.values.or(None))
        });
        let [keeps_left, keeps_right] = join_type.keeps();
        let sides = [
            (side(other.view.read.clone(), joiner.clone(), keeps_left), &other.view.stores[..]),
            (side(self.view.read.clone(), mirrored(joiner.clone()), keeps_right), &self.view.stores[..]),
        ];
        let merge = add_nodes(&mut graph, join_type, tables, sides, merger(store.clone()));
        let (node, place) = (&mut graph.nodes[merge], self.place.at(merge));
        node.is_versioned = Some(store.as_ref().is_some_and(TableStore::is_versioned));
        let Some(store) = store else {
            let view = view(&self.view, &other.view, joiner);
            return KTable { place, keys: self.keys.clone(), values: None, view, queryable_name: None };
        };
        node.flags.is_stored = true;
        node.stores.push(store.spec().clone());
        KTable::of_store(place, &store, true)
    }
}

pub(super) fn inner<K, L, R, Out>(
    joiner: impl Fn(&L, &R) -> Result<Out, BoxError> + Send + Sync + 'static,
) -> Joiner<K, L, R, Out> {
    without_key(move |left, right| Some(joiner(left?, right?)))
}

pub(super) fn left<K, L, R, Out>(
    joiner: impl Fn(&L, Option<&R>) -> Result<Out, BoxError> + Send + Sync + 'static,
) -> Joiner<K, L, R, Out> {
    without_key(move |left, right| Some(joiner(left?, right)))
}

fn outer<K, L, R, Out>(
    joiner: impl Fn(Option<&L>, Option<&R>) -> Result<Out, BoxError> + Send + Sync + 'static,
) -> Joiner<K, L, R, Out> {
    without_key(move |left: Option<&L>, right: Option<&R>| {
        (left.is_some() || right.is_some()).then(|| joiner(left, right))
    })
}

/// `sides` has the processor of each table, with the stores of the other table.
fn add_nodes(
    graph: &mut Graph,
    join_type: JoinType,
    tables: [NodeId; 2],
    sides: [(Make, &[String]); 2],
    merger: Make,
) -> NodeId {
    let name = graph.name(MERGE);
    let nodes = [(0, "KTABLE-JOINTHIS-"), (1, "KTABLE-JOINOTHER-")].map(|(side, prefix)| {
        if join_type.keeps()[side] {
            graph.send_old_values(tables[side], true);
        }
        let node = graph.add_processor(prefix, sides[side].0.clone(), &[tables[side]]);
        graph.nodes[node].table = Some(TableRole::Combination);
        graph.read_stores(node, sides[side].1);
        node
    });
    let merge = graph.add(name, crate::graph::Kind::Processor(merger), &nodes);
    graph.nodes[merge].table = Some(TableRole::Combination);
    graph.name_along(merge, nodes[0], "-join-this");
    graph.name_along(merge, nodes[1], "-join-other");
    graph.copartitioned.push(vec![merge]);
    merge
}

fn side<K: Item, V: Item, VOther: Item, VOut: Item>(
    read: Read<K, VOther>,
    joiner: Joiner<K, V, VOther, VOut>,
    keeps_alone: bool,
) -> Make {
    step::<K, Change<V>, K, Change<VOut>>(Arc::new(move |context, mut record, flags| {
        let (Some(key), Some(change)) = (&record.key, record.value.take()) else {
            return skip(context, NO_KEY);
        };
        if flags.follows_versioned && !change.is_latest {
            return skip(context, NOT_LATEST);
        }
        let row = read(context, key, None)?;
        if row.is_none() && !(keeps_alone && (change.new.is_some() || change.old.is_some())) {
            return Ok(());
        }
        let timestamp = row.as_ref().map_or(record.timestamp, |row| row.timestamp.max(record.timestamp));
        let mut join =
            |value: Option<V>| joiner(context, Some(key), value.as_ref(), row.as_ref().map(|row| &row.value));
        let (new, old) = (join(change.new)?, if flags.sends_old { join(change.old)? } else { None });
        forward(
            context,
            record
                .with_value(Some(Change { new, old, is_latest: change.is_latest }))
                .with_timestamp(timestamp),
        )
    }))
}

fn merger<K: Item, V: Item>(store: Option<TableStore<K, V>>) -> Make {
    let values = store.as_ref().map(|store| store.values.clone());
    table_step::<K, Change<V>, V>(
        store,
        Arc::new(move |output, context, mut record| {
            if let (Some(values), Some(change)) = (&values, &mut record.value) {
                (change.new, change.old) =
                    (into_present(values, change.new.take()), into_present(values, change.old.take()));
            }
            let timestamp = record.timestamp;
            output.emit(context, record, timestamp)
        }),
    )
}

fn view<K: Item, L: Item, R: Item, Out: Item>(
    left: &View<K, L>,
    right: &View<K, R>,
    joiner: Joiner<K, L, R, Out>,
) -> View<K, Out> {
    let (read_left, read_right) = (left.read.clone(), right.read.clone());
    let read = move |context: &mut TaskContext, key: &K, _| {
        let (left, right) = (read_left(context, key, None)?, read_right(context, key, None)?);
        let timestamp =
            left.as_ref().map(|row| row.timestamp).max(right.as_ref().map(|row| row.timestamp)).unwrap_or(-1);
        let value = joiner(
            context,
            Some(key),
            left.as_ref().map(|row| &row.value),
            right.as_ref().map(|row| &row.value),
        )?;
        Ok(value.map(|value| Timestamped { value, timestamp }))
    };
    View { stores: [&left.stores[..], &right.stores].concat(), history_ms: None, read: Arc::new(read) }
}
