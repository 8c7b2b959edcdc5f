//! The joins of two tables by a foreign key (KIP-213). A left row subscribes to its right row through one internal
//! topic, and the right side answers through another, at once and whenever its row changes.

mod messages;
mod murmur3;
mod processors;

use std::sync::Arc;

use bytes::Bytes;
use streams_topology::{
    BoxError, Data, Item, KeyValueStore, SerdeOf, Sink, SinkNode, Source, StoreKind, StoreSpec,
};

use super::tables::{inner, left};
use super::{JoinType, Joiner};
use crate::buffered::Codec;
use crate::graph::{Graph, Kind, Make, NodeId};
use crate::options::{KeyPartitioner, Materialized, TableJoined};
use crate::table::{KTable, TableStore};
use messages::{Response, ResponseSerde, Subscription, SubscriptionSerde};
use processors::{Extractor, Parts};

const OUTPUT: &str = "KTABLE-FK-JOIN-OUTPUT-";

impl<K: Item, V: Item> KTable<K, V> {
    /// Joins each row with the row of `other` whose key `foreign_key` gives. The result has the keys of this table, and
    /// no row where the foreign key or its row is missing.
    pub fn join_by_foreign_key<KOther: Data, VOther: Data, VOut: Data>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, &VOther) -> VOut + Send + Sync + 'static,
    ) -> KTable<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_join_by_foreign_key(other, foreign_key, move |left, right| Ok(joiner(left, right)))
    }

    /// [`join_by_foreign_key`](Self::join_by_foreign_key) with a joiner that can fail.
    pub fn try_join_by_foreign_key<KOther: Data, VOther: Data, VOut: Data>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, &VOther) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_join_by_foreign_key_with(
            other,
            move |_, value| foreign_key(value),
            joiner,
            TableJoined::new(),
            Materialized::new(),
        )
    }

    /// [`join_by_foreign_key`](Self::join_by_foreign_key) with options, and with a foreign key that can depend on the
    /// key.
    pub fn join_by_foreign_key_with<KOther: Item, VOther: Item, VOut: Item>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&K, &V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, &VOther) -> VOut + Send + Sync + 'static,
        joined: TableJoined<K, V, KOther, VOther>,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.try_join_by_foreign_key_with(
            other,
            foreign_key,
            move |left, right| Ok(joiner(left, right)),
            joined,
            materialized,
        )
    }

    /// [`join_by_foreign_key_with`](Self::join_by_foreign_key_with) with a joiner that can fail.
    pub fn try_join_by_foreign_key_with<KOther: Item, VOther: Item, VOut: Item>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&K, &V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, &VOther) -> Result<VOut, BoxError> + Send + Sync + 'static,
        joined: TableJoined<K, V, KOther, VOther>,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.join_foreign(
            other,
            (JoinType::Inner, Arc::new(foreign_key), inner(joiner)),
            joined,
            materialized,
        )
    }

    /// [`join_by_foreign_key`](Self::join_by_foreign_key) that keeps every row of this table.
    pub fn left_join_by_foreign_key<KOther: Data, VOther: Data, VOut: Data>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VOther>) -> VOut + Send + Sync + 'static,
    ) -> KTable<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_left_join_by_foreign_key(other, foreign_key, move |left, right| Ok(joiner(left, right)))
    }

    /// [`left_join_by_foreign_key`](Self::left_join_by_foreign_key) with a joiner that can fail.
    pub fn try_left_join_by_foreign_key<KOther: Data, VOther: Data, VOut: Data>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
    ) -> KTable<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_left_join_by_foreign_key_with(
            other,
            move |_, value| foreign_key(value),
            joiner,
            TableJoined::new(),
            Materialized::new(),
        )
    }

    /// [`left_join_by_foreign_key`](Self::left_join_by_foreign_key) with options, and with a foreign key that can
    /// depend on the key.
    pub fn left_join_by_foreign_key_with<KOther: Item, VOther: Item, VOut: Item>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&K, &V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VOther>) -> VOut + Send + Sync + 'static,
        joined: TableJoined<K, V, KOther, VOther>,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.try_left_join_by_foreign_key_with(
            other,
            foreign_key,
            move |left, right| Ok(joiner(left, right)),
            joined,
            materialized,
        )
    }

    /// [`left_join_by_foreign_key_with`](Self::left_join_by_foreign_key_with) with a joiner that can fail.
    pub fn try_left_join_by_foreign_key_with<KOther: Item, VOther: Item, VOut: Item>(
        &self,
        other: &KTable<KOther, VOther>,
        foreign_key: impl Fn(&K, &V) -> Option<KOther> + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        joined: TableJoined<K, V, KOther, VOther>,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        self.join_foreign(other, (JoinType::Left, Arc::new(foreign_key), left(joiner)), joined, materialized)
    }

    fn join_foreign<KOther: Item, VOther: Item, VOut: Item>(
        &self,
        other: &KTable<KOther, VOther>,
        (join_type, extractor, joiner): Rule<K, V, KOther, VOther, VOut>,
        joined: TableJoined<K, V, KOther, VOther>,
        materialized: Materialized<K, VOut>,
    ) -> KTable<K, VOut> {
        let (keys, other_keys) =
            (joined.keys.or(self.keys.as_ref()), joined.other_keys.or(other.keys.as_ref()));
        let tables = [self.place.node, self.place.operand(&other.place)];
        let mut graph = self.place.graph();
        let names = Names::new(&mut graph, joined.name.as_deref());
        let topic = &names.subscriptions.topic;
        let parts = Parts {
            join_type,
            extractor,
            joiner,
            read_left: self.view.read.clone(),
            read_right: other.view.read.clone(),
            subscriptions: KeyValueStore::with_serdes(
                names.store.clone(),
                Bytes::serde(),
                Arc::new(SubscriptionSerde),
            ),
            primary_keys: Codec::of_keys(&keys, &format!("{topic}-pk")),
            foreign_keys: Codec::of_keys(&other_keys, &format!("{topic}-fk")),
            values: Codec::of_values(&joined.values.or(self.values.as_ref()), &format!("{topic}-vh")),
        };
        let responses = Arc::new(ResponseSerde(joined.other_values.or(other.values.as_ref())));
        let nodes = Nodes {
            subscribe: parts.stage(Parts::subscribe),
            subscriptions: ends::<KOther, Subscription>(
                topic,
                &other_keys,
                Arc::new(SubscriptionSerde),
                joined.other_partitioner,
                |_| None,
            ),
            receive: parts.stage(Parts::receive),
            answer: parts.stage(Parts::answer),
            notify: parts.stage(Parts::notify),
            responses: ends::<K, Response<VOther>>(
                &names.responses.topic,
                &keys,
                responses,
                joined.partitioner,
                |response| response.partition,
            ),
            resolve: parts.stage(Parts::resolve),
        };
        let resolver = add_nodes(&mut graph, names, nodes, tables, [&self.view.stores, &other.view.stores]);
        let name = graph.name_or(joined.name.as_deref(), "-result", OUTPUT);
        let spec = materialized.store.table_spec(&mut graph, OUTPUT);
        drop(graph);
        let store = TableStore::new(spec, materialized.keys.or(Some(&keys)), materialized.values.or(None));
        KTable::of_updates(&self.place.at(resolver), name, store, materialized.store.name.is_some())
    }
}

type Rule<K, V, KOther, VOther, VOut> = (JoinType, Extractor<K, V, KOther>, Joiner<K, V, VOther, VOut>);

/// The sink and the source of an internal topic. Without a partitioner, the value may know its partition.
fn ends<K: Item, V: Item>(
    topic: &str,
    keys: &SerdeOf<K>,
    values: SerdeOf<V>,
    partitioner: Option<KeyPartitioner<K>>,
    partition_of: fn(&V) -> Option<i32>,
) -> (SinkNode, Source) {
    let sink = Sink::with_serdes(topic, keys.clone(), values.clone()).partitioner(move |_, record, count| {
        let partition = match partitioner.as_ref().zip(record.key.as_ref()) {
            Some((partitioner, key)) => Some(partitioner(key, count)),
            None => record.value.as_ref().and_then(partition_of),
        };
        partition.map(|partition| vec![partition])
    });
    (sink.into(), Source::with_serdes(topic, keys.clone(), values))
}

struct TopicNames {
    topic: String,
    sink: String,
    source: String,
}

struct Names {
    subscribe: String,
    subscriptions: TopicNames,
    store: StoreSpec,
    receive: String,
    answer: String,
    notify: String,
    responses: TopicNames,
    resolve: String,
}

impl Names {
    /// Takes the numbers in the JVM's order.
    fn new(graph: &mut Graph, given: Option<&str>) -> Names {
        let mut name =
            |suffix: &str, prefix: &str| graph.name_or(given, suffix, &format!("KTABLE-{prefix}-"));
        let topic = name("-subscription-registration", "FK-JOIN-SUBSCRIPTION-REGISTRATION") + "-topic";
        Names {
            subscribe: name("-subscription-registration-processor", "FK-JOIN-SUBSCRIPTION-REGISTRATION"),
            subscriptions: TopicNames {
                topic,
                sink: name("-subscription-registration-sink", "SINK"),
                source: name("-subscription-registration-source", "SOURCE"),
            },
            store: StoreSpec::new(
                name("-subscription-store", "FK-JOIN-SUBSCRIPTION-STATE-STORE"),
                StoreKind::KeyValue,
            ),
            receive: name("-subscription-receive", "FK-JOIN-SUBSCRIPTION-PROCESSOR"),
            answer: name("-subscription-join-foreign", "FK-JOIN-SUBSCRIPTION-PROCESSOR"),
            notify: name("-foreign-join-subscription", "FK-JOIN-SUBSCRIPTION-PROCESSOR"),
            responses: TopicNames {
                topic: name("-subscription-response", "FK-JOIN-SUBSCRIPTION-RESPONSE") + "-topic",
                sink: name("-subscription-response-sink", "SINK"),
                source: name("-subscription-response-source", "SOURCE"),
            },
            resolve: name(
                "-subscription-response-resolver",
                "FK-JOIN-SUBSCRIPTION-RESPONSE-RESOLVER-PROCESSOR",
            ),
        }
    }
}

struct Nodes {
    subscribe: Make,
    subscriptions: (SinkNode, Source),
    receive: Make,
    answer: Make,
    notify: Make,
    responses: (SinkNode, Source),
    resolve: Make,
}

/// Adds all nodes but that of the result, and returns the last one.
fn add_nodes(
    graph: &mut Graph,
    names: Names,
    nodes: Nodes,
    [left, right]: [NodeId; 2],
    stores: [&[String]; 2],
) -> NodeId {
    graph.send_old_values(right, true);
    graph.send_old_values(left, true);
    let subscribe = graph.add(names.subscribe, Kind::Processor(nodes.subscribe), &[left]);
    let subscriptions = add_topic(graph, names.subscriptions, nodes.subscriptions, &[subscribe]);
    let receive = graph.add(names.receive, Kind::Processor(nodes.receive), &[subscriptions]);
    let answer = graph.add(names.answer, Kind::Processor(nodes.answer), &[receive]);
    let notify = graph.add(names.notify, Kind::Processor(nodes.notify), &[right]);
    let responses = add_topic(graph, names.responses, nodes.responses, &[answer, notify]);
    let resolve = graph.add(names.resolve, Kind::Processor(nodes.resolve), &[responses]);
    graph.nodes[receive].stores.push(names.store.clone());
    graph.nodes[notify].stores.push(names.store);
    graph.read_stores(resolve, stores[0]);
    graph.read_stores(answer, stores[1]);
    graph.copartitioned.extend([vec![subscriptions, notify], vec![responses, subscribe]]);
    resolve
}

/// Returns the source.
fn add_topic(
    graph: &mut Graph,
    names: TopicNames,
    (sink, source): (SinkNode, Source),
    parents: &[NodeId],
) -> NodeId {
    let sink = graph.add(names.sink, Kind::Sink(sink), parents);
    graph.add_internal_source(names.source, &names.topic, source, sink)
}
