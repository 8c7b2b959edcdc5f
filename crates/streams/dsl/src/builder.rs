//! The start of every program: the builder gives streams and tables of topics, and in the end the topology.

use streams_topology::{Data, Item, Processor, ProcessorNode, Result, Source, StoreSpec, Topics, Topology};

use crate::graph::{Feeds, Graph, Kind, NodeId, Optimization, SharedGraph, SourceNode};
use crate::options::{Consumed, Materialized};
use crate::stream::{KStream, Terminal};
use crate::table::{GlobalKTable, KTable, TableStore, source_processor};

/// Builds a topology from operators on streams and tables.
///
/// Nodes, stores and internal topics without a given name get numbers in the order of the calls, as on the JVM. A new
/// operator therefore renames what follows it: name the stores and repartition topics of an application that will
/// change.
///
/// A type without a serde cannot enter a topic or a store:
///
/// ```compile_fail,E0277
/// let builder = streams_dsl::StreamsBuilder::new();
/// builder.stream::<String, String>("in").map_values(|line| (line.len(), line)).to("out");
/// ```
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// let builder = StreamsBuilder::new();
/// builder.stream::<String, String>("in").map_values(|line| line.len() as i64).to("lengths");
/// let topology = builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Default)]
pub struct StreamsBuilder {
    graph: SharedGraph,
}

impl StreamsBuilder {
    /// A builder without operators.
    pub fn new() -> StreamsBuilder {
        StreamsBuilder::default()
    }

    /// Keeps all stores in memory, as `dsl.store.suppliers.class` can on the JVM.
    pub fn keep_stores_in_memory(self) -> StreamsBuilder {
        self.graph.lock().keeps_stores_in_memory = true;
        self
    }

    /// Lets `build` fail if a store or an internal topic has a generated name, as
    /// `ensure.explicit.internal.resource.naming` does.
    pub fn require_names(self) -> StreamsBuilder {
        self.graph.lock().requires_names = true;
        self
    }

    /// The records of one topic, of a list of topics, or of the topics that match a pattern.
    pub fn stream<K: Data, V: Data>(&self, topics: impl Into<Topics>) -> KStream<K, V> {
        self.stream_with(topics, Consumed::new())
    }

    /// [`stream`](Self::stream) with options.
    pub fn stream_with<K: Item, V: Item>(
        &self,
        topics: impl Into<Topics>,
        consumed: Consumed<K, V>,
    ) -> KStream<K, V> {
        let node = add_source(&mut self.graph.lock(), topics.into(), &consumed, Feeds::Stream);
        KStream::new(
            self.graph.place(node),
            Some(consumed.keys.or(None)),
            Some(consumed.values.or(None)),
            false,
        )
    }

    /// The latest value of each key of a topic. A null value deletes its key.
    pub fn table<K: Data, V: Data>(&self, topic: &str) -> KTable<K, V> {
        self.table_with(topic, Consumed::new(), Materialized::new())
    }

    /// [`table`](Self::table) with options. The topic and the store have the same serdes, which either option may give.
    pub fn table_with<K: Item, V: Item>(
        &self,
        topic: &str,
        consumed: Consumed<K, V>,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        let (source, store) = self.table_source(topic, consumed, &materialized, Feeds::Table);
        let name = self.graph.lock().name("KTABLE-SOURCE-");
        let table =
            KTable::of_updates(&self.graph.place(source), name, store, materialized.store.name.is_some());
        table.place.graph().name_along(table.place.node, source, "-source");
        table
    }

    /// A table of which each instance of the application has all partitions.
    pub fn global_table<K: Data, V: Data>(&self, topic: &str) -> GlobalKTable<K, V> {
        self.global_table_with(topic, Consumed::new(), Materialized::new())
    }

    /// [`global_table`](Self::global_table) with options.
    pub fn global_table_with<K: Item, V: Item>(
        &self,
        topic: &str,
        consumed: Consumed<K, V>,
        materialized: Materialized<K, V>,
    ) -> GlobalKTable<K, V> {
        if materialized.store.history_ms.is_some() {
            self.graph.lock().refuse(format!("the global table of {topic} cannot be versioned"));
        }
        let materialized = materialized.without_logging().without_caching();
        let (source, store) = self.table_source(topic, consumed, &materialized, Feeds::GlobalStore);
        let kind = Kind::GlobalStore(source_processor(&store));
        let node = add_global_store(&mut self.graph.lock(), source, kind, store.spec());
        GlobalKTable::new(self.graph.place(node), &store)
    }

    /// Adds a store that a processor fills from all partitions of a topic, and that every processor can read.
    pub fn add_global_store<K: Item, V: Item, P: Processor<K, V>>(
        &self,
        store: &dyn AsRef<StoreSpec>,
        topic: &str,
        consumed: Consumed<K, V>,
        supplier: impl Fn() -> P + Send + Sync + 'static,
    ) -> Terminal {
        let processor = ProcessorNode::new(supplier);
        let kind = Kind::GlobalStore(std::sync::Arc::new(move |_| processor.clone()));
        let mut graph = self.graph.lock();
        let source = add_source(&mut graph, topic.into(), &consumed, Feeds::GlobalStore);
        Terminal(self.graph.place(add_global_store(&mut graph, source, kind, store.as_ref())))
    }

    /// The topology of the operators so far, or the first mistake among them.
    pub fn build(&self) -> Result<Topology> {
        self.build_with(Optimization::NONE)
    }

    /// [`build`](Self::build) with optimizations.
    pub fn build_with(&self, optimization: Optimization) -> Result<Topology> {
        self.graph.lock().clone().build(optimization)
    }

    fn table_source<K: Item, V: Item>(
        &self,
        topic: &str,
        consumed: Consumed<K, V>,
        materialized: &Materialized<K, V>,
        feeds: Feeds,
    ) -> (NodeId, TableStore<K, V>) {
        let keys = consumed.keys.or(materialized.keys.if_given());
        let values = consumed.values.or(materialized.values.if_given());
        let mut graph = self.graph.lock();
        let spec = materialized.store.table_spec(&mut graph, &format!("{topic}-"));
        let consumed = Consumed {
            timestamps: consumed.timestamps,
            offset_reset: consumed.offset_reset,
            ..Consumed::with(keys.clone(), values.clone())
        };
        (add_source(&mut graph, topic.into(), &consumed, feeds), TableStore::new(spec, keys, values))
    }
}

fn add_source<K: Item, V: Item>(
    graph: &mut Graph,
    topics: Topics,
    consumed: &Consumed<K, V>,
    feeds: Feeds,
) -> NodeId {
    let mut source = Source::with_serdes(topics.clone(), consumed.keys.or(None), consumed.values.or(None));
    if let Some(extractor) = consumed.timestamps.clone() {
        source = source.timestamps(extractor);
    }
    if let Some(reset) = consumed.offset_reset {
        source = source.offset_reset(reset);
    }
    let name = graph.name("KSTREAM-SOURCE-");
    graph.add(
        name,
        Kind::Source(SourceNode { source, topics, offset_reset: consumed.offset_reset, feeds }),
        &[],
    )
}

fn add_global_store(graph: &mut Graph, source: NodeId, kind: Kind, store: &StoreSpec) -> NodeId {
    let name = graph.name("KTABLE-SOURCE-");
    let node = graph.add(name, kind, &[source]);
    graph.nodes[node].stores.push(store.clone());
    graph.nodes[node].flags.is_stored = true;
    graph.name_along(node, source, "-source");
    node
}
