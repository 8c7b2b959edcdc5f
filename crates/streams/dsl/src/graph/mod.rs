//! The graph of a program before it becomes a topology. It knows names, edges and stores, but no record types, so that
//! all programs share one compiled copy of it. The graph keeps the first mistake of a program for `build` to report.

mod optimize;
mod place;
mod repartition;
mod tables;
mod write;

use std::any::TypeId;
use std::sync::Arc;

use streams_topology::{OffsetReset, ProcessorNode, SinkNode, Source, StoreSpec, Topics};

pub use optimize::Optimization;
pub(crate) use place::{Place, SharedGraph};
pub(crate) use repartition::{Crossing, Repartition, TopicEnds, topic_ends};
pub(crate) use tables::TableRole;

pub(crate) type NodeId = usize;

/// What a processor learns only when the whole program is known.
#[derive(Clone, Copy, Default)]
pub(crate) struct Flags {
    /// A node downstream needs the old value of each change.
    pub sends_old: bool,
    /// The node keeps its table in a store.
    pub is_stored: bool,
    /// The parent is a versioned table.
    pub follows_versioned: bool,
    /// The node is part of a join of a stream with itself, which has one store.
    pub is_self_join: bool,
}

pub(crate) type Make = Arc<dyn Fn(Flags) -> ProcessorNode + Send + Sync>;

#[derive(Clone)]
pub(crate) enum Kind {
    /// Its parent, if any, is the sink that writes its topic.
    Source(SourceNode),
    Processor(Make),
    /// A processor that needs the names of its children.
    Split(Arc<dyn Fn(Vec<String>) -> Make + Send + Sync>),
    Sink(SinkNode),
    /// A filter, a sink and a source. The name of the node is the start of the topic's name.
    Repartition(Repartition),
    /// Its parent is its source.
    GlobalStore(Make),
    /// A node that an optimization has replaced.
    Unwritten,
}

#[derive(Clone)]
pub(crate) struct SourceNode {
    pub source: Source,
    pub topics: Topics,
    pub offset_reset: Option<OffsetReset>,
    pub feeds: Feeds,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Feeds {
    Stream,
    Table,
    GlobalStore,
    /// The source reads an internal topic.
    Internal,
}

/// What an operator does to the records of a stream, as far as optimizations care.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Effect {
    #[default]
    Other,
    ChangesKey,
    ChangesValue,
    Merges,
    /// A left or outer join, for which repartitioning upstream keeps the records without a key.
    JoinsNullKeys,
}

/// The nodes of a join of two streams, and the processor that replaces them if both streams are one.
#[derive(Clone)]
pub(crate) struct StreamJoin {
    pub windowed: [NodeId; 2],
    pub sides: [NodeId; 2],
    pub merge: NodeId,
    pub self_join: Make,
}

#[derive(Clone)]
pub(crate) struct Node {
    pub name: String,
    pub kind: Kind,
    parents: Vec<NodeId>,
    /// Among the nodes whose parents are written, the one with the lowest priority is written next.
    priority: usize,
    pub effect: Effect,
    /// The types of the key and the value, for a node that a stream starts at.
    pub record_type: Option<TypeId>,
    pub flags: Flags,
    pub table: Option<TableRole>,
    /// The stores that the node defines.
    pub stores: Vec<StoreSpec>,
    /// The stores that a processor of the user asks for. Another node may define them.
    pub attached: Vec<StoreSpec>,
    /// The names of the stores of other nodes that this node reads.
    pub reads: Vec<String>,
    /// How long after its end a window of this node closes.
    pub grace_ms: Option<i64>,
    /// `None` if the node's table is versioned whenever its parent is.
    pub is_versioned: Option<bool>,
    /// A given name goes to these nodes, with a prefix and a suffix. If there are none, it goes to this node.
    pub naming: Vec<(NodeId, String, String)>,
    /// The value of the counter after it named this node, if a given name returns the number.
    pub returns_number: Option<u32>,
    /// The repartitioning that the last join of this stream has used.
    pub join_repartition: Option<NodeId>,
}

impl Node {
    /// The topic of a source that reads an internal topic.
    pub fn internal_topic(&self) -> Option<&str> {
        match &self.kind {
            Kind::Source(SourceNode { feeds: Feeds::Internal, topics: Topics::Names(names), .. }) => {
                Some(&names[0])
            }
            _ => None,
        }
    }
}

#[derive(Clone, Default)]
pub(crate) struct Graph {
    pub nodes: Vec<Node>,
    counter: u32,
    priorities: usize,
    mistake: Option<String>,
    /// The sources upstream of the nodes of one list must have the same partitions.
    pub copartitioned: Vec<Vec<NodeId>>,
    pub stream_joins: Vec<StreamJoin>,
    pub keeps_stores_in_memory: bool,
    pub requires_names: bool,
}

impl Graph {
    /// Takes the next number for a node or a topic.
    pub fn name(&mut self, prefix: &str) -> String {
        self.counter += 1;
        format!("{prefix}{:010}", self.counter - 1)
    }

    /// Takes the next number, also if the name is given.
    pub fn name_or(&mut self, given: Option<&str>, suffix: &str, prefix: &str) -> String {
        let generated = self.name(prefix);
        given.map_or(generated, |given| format!("{given}{suffix}"))
    }

    /// Takes the next number for a store, unless the store has a name.
    pub fn store_name(&mut self, given: Option<&str>, prefix: &str) -> String {
        given.map_or_else(|| self.name(&format!("{prefix}STATE-STORE-")), str::to_owned)
    }

    pub fn add(&mut self, name: String, kind: Kind, parents: &[NodeId]) -> NodeId {
        let id = self.nodes.len();
        self.nodes.push(Node {
            name,
            kind,
            parents: Vec::new(),
            priority: 0,
            effect: Effect::Other,
            record_type: None,
            flags: Flags::default(),
            table: None,
            stores: Vec::new(),
            attached: Vec::new(),
            reads: Vec::new(),
            grace_ms: None,
            is_versioned: None,
            naming: Vec::new(),
            returns_number: None,
            join_repartition: None,
        });
        parents.iter().for_each(|parent| self.link(*parent, id));
        self.postpone(id);
        id
    }

    /// Adds a processor whose name has the next number.
    pub fn add_processor(&mut self, prefix: &str, make: Make, parents: &[NodeId]) -> NodeId {
        let name = self.name(prefix);
        self.add(name, Kind::Processor(make), parents)
    }

    /// Adds the source of the internal topic that `sink` writes.
    pub fn add_internal_source(&mut self, name: String, topic: &str, source: Source, sink: NodeId) -> NodeId {
        let source = SourceNode { source, topics: topic.into(), offset_reset: None, feeds: Feeds::Internal };
        self.add(name, Kind::Source(source), &[sink])
    }

    /// Lets a node be written after all that exist now. The JVM does so whenever an operator uses a shared node again.
    pub fn postpone(&mut self, node: NodeId) {
        self.priorities += 1;
        self.nodes[node].priority = self.priorities;
    }

    /// Says that a name given to `node` also names `other`, with a suffix.
    pub fn name_along(&mut self, node: NodeId, other: NodeId, suffix: &str) {
        if self.nodes[node].naming.is_empty() && node != other {
            self.nodes[node].naming.push((node, String::new(), String::new()));
        }
        self.nodes[node].naming.push((other, String::new(), suffix.to_owned()));
    }

    pub fn rename(&mut self, node: NodeId, name: &str) {
        if self.nodes[node].returns_number.take() == Some(self.counter) {
            self.counter -= 1;
        }
        if self.nodes[node].naming.is_empty() {
            self.nodes[node].name = name.to_owned();
        }
        for (other, prefix, suffix) in self.nodes[node].naming.clone() {
            self.nodes[other].name = format!("{prefix}{name}{suffix}");
        }
    }

    /// On the JVM, this operator takes no number if it has a name.
    pub fn return_number_if_named(&mut self, node: NodeId) {
        self.nodes[node].returns_number = Some(self.counter);
    }

    pub fn refuse(&mut self, mistake: String) {
        self.mistake.get_or_insert(mistake);
    }

    fn link(&mut self, parent: NodeId, child: NodeId) {
        if !self.nodes[child].parents.contains(&parent) {
            self.nodes[child].parents.push(parent);
        }
    }

    /// Gives `child` the parent `new` in place of `old`.
    fn relink(&mut self, child: NodeId, old: NodeId, new: NodeId) {
        self.nodes[child].parents.retain(|parent| *parent != old);
        self.link(new, child);
    }

    pub fn children(&self, parent: NodeId) -> Vec<NodeId> {
        (0..self.nodes.len()).filter(|child| self.nodes[*child].parents.contains(&parent)).collect()
    }

    /// Lists `start` and the nodes upstream, depth first and each once. It does not look beyond a node that `stops`.
    fn upstream(&self, start: NodeId, stops: &dyn Fn(&Node) -> bool) -> Vec<NodeId> {
        let (mut found, mut open) = (Vec::new(), vec![start]);
        let mut is_seen = vec![false; self.nodes.len()];
        while let Some(id) = open.pop() {
            if !std::mem::replace(&mut is_seen[id], true) {
                found.push(id);
                if !stops(&self.nodes[id]) {
                    open.extend(self.nodes[id].parents.iter().rev());
                }
            }
        }
        found
    }

    /// The first of `start` and the nodes upstream that `matches`.
    fn find_upstream(&self, start: NodeId, matches: &dyn Fn(&Node) -> bool) -> Option<NodeId> {
        self.upstream(start, matches).into_iter().find(|id| matches(&self.nodes[*id]))
    }
}
