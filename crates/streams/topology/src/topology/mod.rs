//! The graph of an application: sources, processors, sinks and stores.

mod describe;
mod internal_topic;
mod java_order;
mod nodes;
mod plan;
mod sink;
mod source;
mod stores;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use internal_topic::InternalTopic;
pub use plan::{Plan, Subtopology};
use regex::Regex;
pub use sink::{Sink, SinkNode, SinkTopic};
pub(crate) use source::Decoder;
pub use source::{OffsetReset, Source, Topics};

use crate::{Error, ProcessorNode, Result, StoreSpec};

/// A graph of sources, processors and sinks, with their stores.
///
/// Add parents before their children. Nodes that are joined by an edge or by a store form a subtopology. Subtopologies are
/// numbered in the order of their first nodes, as on the JVM; the numbers are a part of task ids.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// let mut topology = Topology::new();
/// topology
///     .add_source("read", Source::new::<String, i64>("in"))?
///     .add_sink("write", Sink::<String, i64>::new("out"), &["read"])?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone, Default)]
pub struct Topology {
    pub(crate) nodes: Vec<NodeDefinition>,
    pub(crate) stores: Vec<StoreDefinition>,
    /// The topics that get the application id as a prefix, each with its number of partitions if that is fixed.
    internal_topics: BTreeMap<String, Option<i32>>,
    /// Groups of source nodes.
    copartitioned: Vec<Vec<usize>>,
}

#[derive(Clone)]
pub(crate) struct NodeDefinition {
    pub name: Arc<str>,
    pub kind: NodeKind,
    pub parents: Vec<usize>,
    pub stores: Vec<usize>,
    /// Whether the node is the source or the processor of a global store.
    pub is_global: bool,
    /// The number of nodes on the longest path from a source.
    depth: usize,
}

#[derive(Clone)]
pub(crate) enum NodeKind {
    /// A source, with its compiled pattern.
    Source(Source, Option<Regex>),
    Processor(ProcessorNode),
    Sink(SinkNode),
}

#[derive(Clone)]
pub(crate) struct StoreDefinition {
    pub spec: StoreSpec,
    /// The input topic that serves as the changelog.
    pub source_topic: Option<String>,
    pub is_global: bool,
}

impl NodeDefinition {
    pub fn source(&self) -> Option<&Source> {
        match &self.kind {
            NodeKind::Source(source, _) => Some(source),
            _ => None,
        }
    }
}

impl Topology {
    /// A topology without nodes.
    pub fn new() -> Topology {
        Topology::default()
    }

    /// The nodes of each subtopology, in the order in which they were added.
    fn groups(&self) -> Vec<Vec<usize>> {
        let mut sets = Sets::new(self.nodes.len());
        let mut first_users = BTreeMap::new();
        for (index, node) in self.nodes.iter().enumerate() {
            let shared = node.stores.iter().filter(|store| !self.stores[**store].is_global);
            let users = shared.map(|store| *first_users.entry(store).or_insert(index));
            node.parents.iter().copied().chain(users).for_each(|other| sets.join(index, other));
        }
        sets.into_groups()
    }
}

impl std::fmt::Debug for Topology {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.describe())
    }
}

/// Disjoint sets of numbers. The smallest member stands for its set.
struct Sets(Vec<usize>);

impl Sets {
    fn new(count: usize) -> Sets {
        Sets((0..count).collect())
    }

    fn smallest(&self, mut member: usize) -> usize {
        while self.0[member] != member {
            member = self.0[member];
        }
        member
    }

    fn join(&mut self, one: usize, other: usize) {
        let (one, other) = (self.smallest(one), self.smallest(other));
        self.0[one.max(other)] = one.min(other);
    }

    fn into_groups(self) -> Vec<Vec<usize>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        (0..self.0.len()).for_each(|member| groups.entry(self.smallest(member)).or_default().push(member));
        groups.into_values().collect()
    }
}

fn invalid<T>(reason: String) -> Result<T> {
    Err(Error::Topology(reason))
}

fn check_topic_name(name: &str) -> Result<()> {
    if crate::is_legal_name(name) {
        return Ok(());
    }
    invalid(format!("{name:?} is not a legal topic name: use 1 to 249 letters, digits, '.', '_' and '-'"))
}
