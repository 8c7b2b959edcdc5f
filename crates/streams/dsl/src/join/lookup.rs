//! The joins of a stream with a table or a global table. Each record of the stream looks up a row, and changes of the
//! table send nothing.

use std::sync::Arc;

use streams_topology::{BoxError, Bytes, Context, Data, Item, Outcome, Processor, Record, SerdeOf};

use super::grace_buffer::GraceBuffer;
use super::{JoinType, Joiner, with_key, without_key};
use crate::buffered::{Buffered, Codec, with_context_of};
use crate::graph::{Effect, Graph, Kind, Make, NodeId};
use crate::nulls::{NO_KEY_OR_VALUE, present, selected, skip};
use crate::options::Joined;
use crate::step::{forward, make, step};
use crate::stream::KStream;
use crate::table::{GlobalKTable, KTable, Read};

impl<K: Item, V: Item> KStream<K, V> {
    /// Joins each record with the row of its key, and drops it if there is none. A versioned table gives the row that
    /// was valid at the time of the record.
    pub fn join_table<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&V, &VTable) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_join_table(table, move |value, row| Ok(joiner(value, row)))
    }

    /// [`join_table`](Self::join_table) with a joiner that can fail.
    pub fn try_join_table<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&V, &VTable) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.look_up(
            table,
            JoinType::Inner,
            without_key(move |value, row| Some(joiner(value?, row?))),
            Joined::new(),
        )
    }

    /// [`join_table`](Self::join_table) with options, and with a joiner that also gets the key.
    pub fn join_table_with<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&K, &V, &VTable) -> VOut + Send + Sync + 'static,
        joined: Joined<K, V>,
    ) -> KStream<K, VOut> {
        self.try_join_table_with(table, move |key, value, row| Ok(joiner(key, value, row)), joined)
    }

    /// [`join_table_with`](Self::join_table_with) with a joiner that can fail.
    pub fn try_join_table_with<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&K, &V, &VTable) -> Result<VOut, BoxError> + Send + Sync + 'static,
        joined: Joined<K, V>,
    ) -> KStream<K, VOut> {
        self.look_up(
            table,
            JoinType::Inner,
            with_key(move |key, value, row| Some(joiner(key, value?, row?))),
            joined,
        )
    }

    /// [`join_table`](Self::join_table) that also keeps a record without a row or without a key.
    pub fn left_join_table<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&V, Option<&VTable>) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_left_join_table(table, move |value, row| Ok(joiner(value, row)))
    }

    /// [`left_join_table`](Self::left_join_table) with a joiner that can fail.
    pub fn try_left_join_table<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&V, Option<&VTable>) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.look_up(
            table,
            JoinType::Left,
            without_key(move |value, row| Some(joiner(value?, row))),
            Joined::new(),
        )
    }

    /// [`left_join_table`](Self::left_join_table) with options, and with a joiner that also gets the key.
    pub fn left_join_table_with<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&K, &V, Option<&VTable>) -> VOut + Send + Sync + 'static,
        joined: Joined<K, V>,
    ) -> KStream<K, VOut> {
        self.try_left_join_table_with(table, move |key, value, row| Ok(joiner(key, value, row)), joined)
    }

    /// [`left_join_table_with`](Self::left_join_table_with) with a joiner that can fail.
    pub fn try_left_join_table_with<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        joiner: impl Fn(&K, &V, Option<&VTable>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        joined: Joined<K, V>,
    ) -> KStream<K, VOut> {
        self.look_up(
            table,
            JoinType::Left,
            with_key(move |key, value, row| Some(joiner(key, value?, row))),
            joined,
        )
    }

    /// Joins each record with the row whose key `selector` gives, and drops it if there is none. A record without a key
    /// finds a row only if `selector` takes the row's key from the value.
    pub fn join_global<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&V, &VTable) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.try_join_global(table, selector, move |value, row| Ok(joiner(value, row)))
    }

    /// [`join_global`](Self::join_global) with a joiner that can fail.
    pub fn try_join_global<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&V, &VTable) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let joiner = without_key(move |value, row| Some(joiner(value?, row?)));
        self.look_up_globally(table, JoinType::Inner, Box::new(selector), joiner)
    }

    /// [`join_global`](Self::join_global) with a joiner that also gets the key of the record.
    pub fn join_global_with_key<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&K, &V, &VTable) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.try_join_global_with_key(table, selector, move |key, value, row| Ok(joiner(key, value, row)))
    }

    /// [`join_global_with_key`](Self::join_global_with_key) with a joiner that can fail.
    pub fn try_join_global_with_key<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&K, &V, &VTable) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let joiner = with_key(move |key, value, row| Some(joiner(key, value?, row?)));
        self.look_up_globally(table, JoinType::Inner, Box::new(selector), joiner)
    }

    /// [`join_global`](Self::join_global) that also keeps a record without a row.
    pub fn left_join_global<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VTable>) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.try_left_join_global(table, selector, move |value, row| Ok(joiner(value, row)))
    }

    /// [`left_join_global`](Self::left_join_global) with a joiner that can fail.
    pub fn try_left_join_global<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VTable>) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let joiner = without_key(move |value, row| Some(joiner(value?, row)));
        self.look_up_globally(table, JoinType::Left, Box::new(selector), joiner)
    }

    /// [`left_join_global`](Self::left_join_global) with a joiner that also gets the key of the record.
    pub fn left_join_global_with_key<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&K, &V, Option<&VTable>) -> VOut + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        self.try_left_join_global_with_key(table, selector, move |key, value, row| {
            Ok(joiner(key, value, row))
        })
    }

    /// [`left_join_global_with_key`](Self::left_join_global_with_key) with a joiner that can fail.
    pub fn try_left_join_global_with_key<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        selector: impl Fn(&K, &V) -> KTable + Send + Sync + 'static,
        joiner: impl Fn(&K, &V, Option<&VTable>) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KStream<K, VOut> {
        let joiner = with_key(move |key, value, row| Some(joiner(key, value?, row)));
        self.look_up_globally(table, JoinType::Left, Box::new(selector), joiner)
    }

    fn look_up<VTable: Item, VOut: Item>(
        &self,
        table: &KTable<K, VTable>,
        join_type: JoinType,
        joiner: Joiner<K, V, VTable, VOut>,
        joined: Joined<K, V>,
    ) -> KStream<K, VOut> {
        let (keys, values) = (
            joined.keys.or(self.keys.as_ref().or(table.keys.as_ref())),
            joined.values.or(self.values.as_ref()),
        );
        let table_node = self.place.operand(&table.place);
        let mut graph = self.place.graph();
        let parent = self.colocated(&mut graph, self.place.node, joined.name.clone(), (&keys, &values));
        let prefix = if join_type == JoinType::Inner { "KSTREAM-JOIN-" } else { "KSTREAM-LEFTJOIN-" };
        let name = graph.name_or(joined.name.as_deref(), "", prefix);
        let buffer = joined
            .grace_ms
            .map(|grace_ms| GraceBuffer::new(&mut graph, &name, grace_ms, table.view.history_ms));
        let store = buffer.as_ref().map(|buffer| buffer.spec().clone());
        let lookup = Lookup { read: table.view.read.clone(), joiner, join_type };
        let join = TableLookup {
            lookup,
            keys: Codec::of_keys(&keys, &name),
            values: Codec::of_values(&values, &name),
            buffer,
        };
        let node = add_node(&mut graph, name, make(Arc::new(move |_| join.clone())), parent, join_type);
        graph.nodes[node].stores.extend(store);
        graph.read_stores(node, &table.view.stores);
        graph.copartitioned.push(vec![node, table_node]);
        drop(graph);
        KStream::new(self.place.at(node), Some(keys), None, false)
    }

    fn look_up_globally<KTable: Item, VTable: Item, VOut: Item>(
        &self,
        table: &GlobalKTable<KTable, VTable>,
        join_type: JoinType,
        selector: Selector<K, V, KTable>,
        joiner: Joiner<K, V, VTable, VOut>,
    ) -> KStream<K, VOut> {
        self.place.accepts(&table.place);
        let (lookup, keys, values) = (
            Lookup { read: table.view.read.clone(), joiner, join_type },
            table.keys.clone(),
            self.values.clone(),
        );
        let make = step::<K, V, K, VOut>(Arc::new(move |context, record, _| {
            let is_null =
                |value: &&V| values.as_ref().is_some_and(|values: &SerdeOf<V>| values.is_null(value));
            let Some(value) = record.value.as_ref().filter(|value| !is_null(value)) else {
                return skip(context, NO_KEY_OR_VALUE);
            };
            let key = selected(context, record.key.as_ref(), |key| selector(key, value))?;
            let joined = lookup.join(context, present(&keys, key.as_ref()), &record)?;
            joined.map_or(Ok(()), |joined| forward(context, record.with_value(Some(joined))))
        }));
        let mut graph = self.place.graph();
        let name = graph.name("KSTREAM-LEFTJOIN-");
        let node = add_node(&mut graph, name, make, self.place.node, join_type);
        drop(graph);
        KStream::new(self.place.at(node), self.keys.clone(), None, self.needs_repartition)
    }
}

type Selector<K, V, KTable> = Box<dyn Fn(&K, &V) -> KTable + Send + Sync>;

fn add_node(graph: &mut Graph, name: String, make: Make, parent: NodeId, join_type: JoinType) -> NodeId {
    let node = graph.add(name, Kind::Processor(make), &[parent]);
    if join_type == JoinType::Left {
        graph.nodes[node].effect = Effect::JoinsNullKeys;
    }
    node
}

#[derive(Clone)]
struct Lookup<K, V, KTable, VTable, VOut> {
    read: Read<KTable, VTable>,
    joiner: Joiner<K, V, VTable, VOut>,
    join_type: JoinType,
}

impl<K: Item, V: Item, KTable: Item, VTable: Item, VOut: Item> Lookup<K, V, KTable, VTable, VOut> {
    /// The value of the result for a record and the key of its row, if there is a result.
    fn join(
        &self,
        context: &mut Context<K, VOut>,
        key: Option<&KTable>,
        record: &Record<K, V>,
    ) -> Result<Option<VOut>, BoxError> {
        let row = match key {
            Some(key) => (self.read)(context, key, Some(record.timestamp))?,
            None if self.join_type == JoinType::Left => None,
            None => return skip(context, NO_KEY_OR_VALUE).map(|()| None),
        };
        (self.joiner)(context, record.key.as_ref(), record.value.as_ref(), row.as_ref().map(|row| &row.value))
    }
}

#[derive(Clone)]
struct TableLookup<K, V, VTable, VOut> {
    lookup: Lookup<K, V, K, VTable, VOut>,
    keys: Codec<K>,
    values: Codec<V>,
    buffer: Option<GraceBuffer>,
}

impl<K: Item, V: Item, VTable: Item, VOut: Item> TableLookup<K, V, VTable, VOut> {
    fn join(&self, context: &mut Context<K, VOut>, record: Record<K, V>) -> Outcome {
        let joined =
            self.lookup.join(context, record.key.as_ref().filter(|key| !self.keys.is_null(key)), &record)?;
        joined.map_or(Ok(()), |joined| forward(context, record.with_value(Some(joined))))
    }

    fn join_buffered(&self, context: &mut Context<K, VOut>, key: &Bytes, buffered: &Buffered) -> Outcome {
        with_context_of(key, buffered, context, |context| {
            let Buffered { new, timestamp, headers, .. } = buffered;
            let key = Some(self.keys.read(key, headers)?);
            let value = new.as_ref().map(|value| self.values.read(value, headers)).transpose()?;
            self.join(context, Record { key, value, timestamp: *timestamp, headers: headers.clone() })
        })
    }
}

impl<K: Item, V: Item, VTable: Item, VOut: Item> Processor<K, V, K, VOut>
    for TableLookup<K, V, VTable, VOut>
{
    fn init(&mut self, context: &mut Context<K, VOut>) -> Outcome {
        self.buffer.as_mut().map_or(Ok(()), |buffer| buffer.restore(context))
    }

    fn process(&mut self, context: &mut Context<K, VOut>, record: Record<K, V>) -> Outcome {
        let Some(value) = record.value.as_ref().filter(|value| !self.values.is_null(value)) else {
            return skip(context, NO_KEY_OR_VALUE);
        };
        let key = record.key.as_ref().filter(|key| !self.keys.is_null(key));
        let Some((key, buffer)) =
            key.zip(self.buffer.as_mut().filter(|buffer| !buffer.is_late(record.timestamp)))
        else {
            return self.join(context, record);
        };
        let mut buffered = Buffered::new(context, record.timestamp, record.headers);
        let key = self.keys.write(key, &mut buffered.headers)?;
        buffered.new = Some(self.values.write(value, &mut buffered.headers)?);
        buffer.put(context, &key, &buffered)?;
        while let Some((key, buffered)) =
            self.buffer.as_mut().map_or(Ok(None), |buffer| buffer.take_due(context))?
        {
            self.join_buffered(context, &key, &buffered)?;
        }
        Ok(())
    }
}
