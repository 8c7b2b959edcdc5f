//! Adds nodes to a topology. A call that fails changes nothing.

use std::hash::Hash;

use regex::Regex;

use super::{NodeDefinition, NodeKind, Topology, check_topic_name, invalid};
use crate::record::RecordType;
use crate::{
    BoxError, FixedKeyProcessor, Item, Processor, ProcessorNode, Record, Result, SinkNode, Source, Topics,
};

/// Each node on a path takes space on the thread's stack.
const DEPTH_MAX: usize = 400;

impl Topology {
    /// Adds a node that reads topics. A topic can have only one source.
    pub fn add_source(&mut self, name: &str, mut source: Source) -> Result<&mut Topology> {
        let pattern = match &mut source.topics {
            Topics::Names(names) if names.is_empty() => {
                return invalid(format!("source {name} has no topics"));
            }
            Topics::Names(names) => {
                names.iter().try_for_each(|topic| check_topic_name(topic))?;
                let mut seen = std::collections::BTreeSet::new();
                names.retain(|topic| seen.insert(topic.clone()));
                None
            }
            Topics::Pattern(text) => match text::pattern::whole(text) {
                Ok(pattern) => Some(pattern),
                Err(error) => {
                    return invalid(format!("the pattern of source {name} is not valid: {error}"));
                }
            },
        };
        for node in &self.nodes {
            let NodeKind::Source(other, other_pattern) = &node.kind else { continue };
            let shared = shared_topic(&source, other, other_pattern.as_ref());
            if let Some(topic) = shared.or(shared_topic(other, &source, pattern.as_ref())) {
                return invalid(format!(
                    "sources {} and {name} both read {topic}: use one source for both",
                    node.name
                ));
            }
        }
        self.push(name, NodeKind::Source(source, pattern), None, &[])
    }

    /// Adds a processor. `supplier` makes one for each task.
    pub fn add_processor<K: Item, V: Item, KOut: Item, VOut: Item, P: Processor<K, V, KOut, VOut>>(
        &mut self,
        name: &str,
        supplier: impl Fn() -> P + Send + Sync + 'static,
        parents: &[&str],
    ) -> Result<&mut Topology> {
        self.add_node(name, ProcessorNode::new(supplier), parents)
    }

    /// Adds a processor that cannot change keys.
    pub fn add_fixed_key_processor<K: Item, V: Item, VOut: Item, P: FixedKeyProcessor<K, V, VOut>>(
        &mut self,
        name: &str,
        supplier: impl Fn() -> P + Send + Sync + 'static,
        parents: &[&str],
    ) -> Result<&mut Topology> {
        self.add_node(name, ProcessorNode::fixed_key(supplier), parents)
    }

    /// Adds an asynchronous function. See [`ProcessorNode::asynchronous`].
    pub fn add_async_processor<K: Item + Eq + Hash, V: Item, KOut: Item, VOut: Item, F>(
        &mut self,
        name: &str,
        limit: usize,
        call: impl Fn(Record<K, V>) -> F + Send + Sync + 'static,
        parents: &[&str],
    ) -> Result<&mut Topology>
    where
        F: Future<Output = Result<Vec<Record<KOut, VOut>>, BoxError>> + Send + 'static,
    {
        self.add_node(name, ProcessorNode::asynchronous(limit, call), parents)
    }

    /// Adds a processor of any kind.
    pub fn add_node(&mut self, name: &str, node: ProcessorNode, parents: &[&str]) -> Result<&mut Topology> {
        let input = node.input;
        self.push(name, NodeKind::Processor(node), Some(input), parents)
    }

    /// Adds a node that writes its parents' records to a topic.
    pub fn add_sink(
        &mut self,
        name: &str,
        sink: impl Into<SinkNode>,
        parents: &[&str],
    ) -> Result<&mut Topology> {
        let sink: SinkNode = sink.into();
        sink.topic.as_deref().map(check_topic_name).transpose()?;
        let input = sink.input;
        self.push(name, NodeKind::Sink(sink), Some(input), parents)
    }

    /// Makes a topic internal: the application creates it, puts its id before the name, and deletes the records that it has
    /// read. Without a number of partitions, the topic gets that of the topics upstream.
    pub fn add_internal_topic(&mut self, name: &str, partitions: Option<i32>) -> Result<&mut Topology> {
        check_topic_name(name)?;
        if let Some(count @ ..1) = partitions {
            return invalid(format!("internal topic {name} needs at least one partition, not {count}"));
        }
        let fixed = self.internal_topics.entry(name.into()).or_default();
        *fixed = partitions.or(*fixed);
        Ok(self)
    }

    /// Requires that the topics of these sources have the same number of partitions, as the sides of a join must.
    pub fn copartition(&mut self, sources: &[&str]) -> Result<&mut Topology> {
        let group = sources.iter().map(|name| self.node(name)).collect::<Result<Vec<_>>>()?;
        if let Some(other) = group.iter().find(|node| self.nodes[**node].source().is_none()) {
            return invalid(format!(
                "{} is not a source, so it cannot be copartitioned",
                self.nodes[*other].name
            ));
        }
        self.copartitioned.push(group);
        Ok(self)
    }

    pub(super) fn node(&self, name: &str) -> Result<usize> {
        match self.nodes.iter().position(|node| *node.name == *name) {
            Some(index) => Ok(index),
            None => invalid(format!("there is no node named {name}: add a node before you refer to it")),
        }
    }

    fn push(
        &mut self,
        name: &str,
        kind: NodeKind,
        input: Option<RecordType>,
        parents: &[&str],
    ) -> Result<&mut Self> {
        if name.is_empty() || self.nodes.iter().any(|node| *node.name == *name) {
            return invalid(format!("each node needs a name of its own, and {name:?} is empty or taken"));
        }
        let mut indexes = Vec::new();
        if let Some(input) = input {
            if parents.is_empty() {
                return invalid(format!("{name} needs at least one parent"));
            }
            indexes = parents.iter().map(|parent| self.parent(parent, name, input)).collect::<Result<_>>()?;
        }
        let depth = 1 + indexes.iter().map(|parent| self.nodes[*parent].depth).max().unwrap_or(0);
        if depth > DEPTH_MAX {
            return invalid(format!(
                "{name} is more than {DEPTH_MAX} nodes away from its source: put a topic between"
            ));
        }
        let stores = Vec::new();
        self.nodes.push(NodeDefinition {
            name: name.into(),
            kind,
            parents: indexes,
            stores,
            is_global: false,
            depth,
        });
        Ok(self)
    }

    fn parent(&self, parent: &str, child: &str, input: RecordType) -> Result<usize> {
        let index = self.node(parent)?;
        let output = match &self.nodes[index].kind {
            _ if self.nodes[index].is_global => {
                return invalid(format!(
                    "{parent} fills a global store, so it cannot be the parent of {child}"
                ));
            }
            NodeKind::Source(source, _) => source.output,
            NodeKind::Processor(processor) => processor.output,
            NodeKind::Sink(_) => {
                return invalid(format!("{parent} is a sink, so it cannot be the parent of {child}"));
            }
        };
        if output.id != input.id {
            return invalid(format!(
                "{parent} forwards {}, but its child {child} takes {}",
                output.name, input.name
            ));
        }
        Ok(index)
    }
}

/// A topic or pattern of `one` that `other` also reads.
fn shared_topic<'a>(one: &'a Source, other: &Source, other_pattern: Option<&Regex>) -> Option<&'a String> {
    match &one.topics {
        Topics::Pattern(text) => (one.topics == other.topics).then_some(text),
        Topics::Names(names) => names.iter().find(|topic| {
            other.names().contains(topic) || other_pattern.is_some_and(|pattern| pattern.is_match(topic))
        }),
    }
}
