//! The text of a topology, character for character as the JVM prints it. Tools that draw topologies read this text.

use std::cmp::Ordering;

use super::java_order::{TreeSet, bucket, grown_capacity, hash_set_text};
use super::{NodeKind, Topics, Topology};

/// The edges of one subtopology. Nodes with more paths below them sort first, then names decide.
struct Edges<'a> {
    topology: &'a Topology,
    sizes: Vec<u64>,
    parents: Vec<TreeSet>,
    children: Vec<TreeSet>,
}

impl Topology {
    /// The subtopologies with their nodes, stores and edges, in the text of the JVM's `Topology.describe()`.
    pub fn describe(&self) -> String {
        let mut text = String::from("Topologies:\n ");
        for (id, mut nodes) in self.groups().into_iter().enumerate() {
            let is_global = self.nodes[nodes[0]].is_global;
            let note = if is_global { " for global store (will not generate tasks)" } else { "" };
            text += &format!("  Sub-topology: {id}{note}\n");
            let edges = Edges::of(self, &nodes);
            nodes.sort_by(|left, right| edges.compare(*left, *right));
            text.extend(nodes.into_iter().map(|node| edges.describe(node)));
            text += if is_global { "" } else { "\n" };
        }
        text
    }
}

impl<'a> Edges<'a> {
    /// Adds the edges in the JVM's order, which sorts each one by the sizes that it knows at that moment.
    fn of(topology: &'a Topology, nodes: &[usize]) -> Edges<'a> {
        let count = topology.nodes.len();
        let empty = vec![TreeSet::default(); count];
        let mut edges = Edges { topology, sizes: vec![1; count], parents: empty.clone(), children: empty };
        let mut in_hash_order = nodes.to_vec();
        in_hash_order.sort_by_key(|node| bucket(&topology.nodes[*node].name, grown_capacity(nodes.len())));
        for node in in_hash_order {
            topology.nodes[node].parents.iter().for_each(|parent| edges.add(*parent, node));
        }
        edges
    }

    fn add(&mut self, parent: usize, child: usize) {
        let (mut parents, mut children) = (self.parents[child].clone(), self.children[parent].clone());
        parents.insert(parent, &|left, right| self.compare(left, right));
        children.insert(child, &|left, right| self.compare(left, right));
        (self.parents[child], self.children[parent]) = (parents, children);

        // An ancestor grows once for each path to it. Parents have lower numbers than their children.
        let mut growth = vec![0_u64; parent + 1];
        growth[parent] = self.sizes[child];
        for node in (0..=parent).rev() {
            let grown = growth[node];
            if grown > 0 {
                self.sizes[node] = self.sizes[node].saturating_add(grown);
                for above in self.parents[node].members() {
                    growth[above] = growth[above].saturating_add(grown);
                }
            }
        }
    }

    fn compare(&self, left: usize, right: usize) -> Ordering {
        let name = |node: usize| self.topology.nodes[node].name.encode_utf16();
        self.sizes[right].cmp(&self.sizes[left]).then_with(|| name(left).cmp(name(right)))
    }

    fn describe(&self, index: usize) -> String {
        let node = &self.topology.nodes[index];
        let (name, children, parents) =
            (&node.name, self.names(&self.children[index]), self.names(&self.parents[index]));
        match &node.kind {
            NodeKind::Source(source, _) => {
                let topics = match &source.topics {
                    Topics::Names(names) => hash_set_text(names.iter().map(String::as_str).collect()),
                    Topics::Pattern(pattern) => pattern.clone(),
                };
                format!("    Source: {name} (topics: {topics})\n      --> {children}\n")
            }
            NodeKind::Processor(_) => {
                let stores = node.stores.iter().map(|store| self.topology.stores[*store].spec.name.as_str());
                let stores = hash_set_text(stores.collect());
                format!(
                    "    Processor: {name} (stores: {stores})\n      --> {children}\n      <-- {parents}\n"
                )
            }
            NodeKind::Sink(sink) => {
                let topic = sink
                    .topic
                    .as_ref()
                    .map_or("extractor class: closure".into(), |name| format!("topic: {name}"));
                format!("    Sink: {name} ({topic})\n      <-- {parents}\n")
            }
        }
    }

    fn names(&self, nodes: &TreeSet) -> String {
        let names: Vec<_> =
            nodes.members().into_iter().map(|node| &*self.topology.nodes[node].name).collect();
        if names.is_empty() { "none".into() } else { names.join(", ") }
    }
}
