//! Writes the graph into a topology. The order of the nodes is the JVM's, because it numbers the subtopologies and so
//! the tasks.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use streams_topology::{Error, Result, StoreSpec, Topics, Topology, is_legal_name};

use super::repartition::{ends_in_number, topic_name};
use super::{
    Effect, Feeds, Flags, Graph, Kind, Node, NodeId, Optimization, Repartition, SourceNode, TableRole,
};

impl Graph {
    pub fn build(mut self, optimization: Optimization) -> Result<Topology> {
        self.merge_sources();
        if optimization.merge_repartition_topics {
            self.merge_repartitions();
        }
        if optimization.single_store_self_join {
            self.rewrite_self_joins();
        }
        self.check_names();
        if let Some(mistake) = self.mistake {
            return Err(Error::Topology(mistake));
        }
        let (mut topology, order) = (Topology::new(), self.order());
        for &node in &order {
            self.write_node(node, &mut topology)?;
        }
        for &node in &order {
            self.connect_stores(node, &mut topology)?;
            if optimization.reuse_source_topics {
                self.reuse_source_topic(node, &mut topology)?;
            }
        }
        for nodes in &self.copartitioned {
            topology.copartition(&as_strs(&self.source_names(nodes)))?;
        }
        Ok(topology)
    }

    fn check_names(&mut self) {
        let resources: Vec<String> = self.nodes.iter().flat_map(resource_names).collect();
        let illegal =
            self.nodes.iter().map(|node| &node.name).chain(&resources).find(|name| !is_legal_name(name));
        if let Some(name) = illegal {
            self.refuse(format!(
                "{name:?} is not a legal name: use 1 to 249 letters, digits, `.`, `_` and `-`"
            ));
        }
        let has_number = |name: &&str| name.match_indices('-').any(|(end, _)| ends_in_number(&name[..end]));
        let mut numbered: Vec<&str> = resources
            .iter()
            .map(String::as_str)
            .filter(|name| ends_in_number(name) || has_number(name))
            .collect();
        numbered.sort_unstable();
        numbered.dedup();
        if self.requires_names && !numbered.is_empty() {
            self.refuse(format!(
                "these stores and internal topics have generated names: {}. Name them with Materialized, Grouped, \
                 Repartitioned, Suppressed or the options of their joins",
                numbered.join(", ")
            ));
        }
    }

    fn order(&self) -> Vec<NodeId> {
        let mut waiting: Vec<usize> = self.nodes.iter().map(|node| node.parents.len()).collect();
        let entry = |id: NodeId| Reverse((self.nodes[id].priority, id));
        let mut ready: BinaryHeap<_> = (0..waiting.len()).filter(|id| waiting[*id] == 0).map(entry).collect();
        let mut order = Vec::new();
        while let Some(Reverse((_, node))) = ready.pop() {
            order.push(node);
            for child in self.children(node) {
                waiting[child] -= 1;
                if waiting[child] == 0 {
                    ready.push(entry(child));
                }
            }
        }
        order.retain(|id| !matches!(self.nodes[*id].kind, Kind::Unwritten));
        order
    }

    /// The name of the node of the topology from which the records of `node` come.
    fn output_name(&self, node: NodeId) -> String {
        let Node { name, kind, .. } = &self.nodes[node];
        match kind {
            Kind::Repartition(step) => step.node_names(name)[2].clone(),
            _ => name.clone(),
        }
    }

    fn write_node(&self, id: NodeId, topology: &mut Topology) -> Result<()> {
        let node = &self.nodes[id];
        let parents: Vec<String> = node.parents.iter().map(|parent| self.output_name(*parent)).collect();
        let parents = as_strs(&parents);
        match &node.kind {
            Kind::Source(SourceNode { feeds: Feeds::GlobalStore, .. }) | Kind::Unwritten => {}
            Kind::Source(source) => {
                if let Some(topic) = node.internal_topic() {
                    topology.add_internal_topic(topic, None)?;
                }
                topology.add_source(&node.name, source.source.clone())?;
            }
            Kind::Processor(make) => {
                let follows_versioned = node.parents.iter().all(|parent| self.is_versioned(*parent));
                topology.add_node(&node.name, make(Flags { follows_versioned, ..node.flags }), &parents)?;
                for store in used_stores(node) {
                    topology.add_store(self.adjusted(store), &[&node.name])?;
                }
            }
            Kind::Split(router) => {
                let branches = self.children(id).into_iter().map(|child| self.output_name(child)).collect();
                topology.add_node(&node.name, router(branches)(node.flags), &parents)?;
            }
            Kind::Sink(sink) => drop(topology.add_sink(&node.name, sink.clone(), &parents)?),
            Kind::Repartition(step) => self.write_repartition(id, step, &parents, topology)?,
            Kind::GlobalStore(make) => {
                let parent = &self.nodes[node.parents[0]];
                if let Kind::Source(SourceNode { source, .. }) = &parent.kind {
                    let (store, processor) = (self.adjusted(&node.stores[0]), make(node.flags));
                    topology.add_global_store(store, &parent.name, source.clone(), &node.name, processor)?;
                }
            }
        }
        Ok(())
    }

    fn write_repartition(
        &self,
        id: NodeId,
        step: &Repartition,
        parents: &[&str],
        into: &mut Topology,
    ) -> Result<()> {
        let (topic, crossing) = (topic_name(&self.nodes[id].name), &step.crossing);
        let [sink_name, filter_name, source_name] = step.node_names(&self.nodes[id].name);
        let keeps_null_keys = (0..self.nodes.len())
            .filter(|join| self.nodes[*join].effect == Effect::JoinsNullKeys)
            .any(|join| self.upstream(join, &|_| false).contains(&id));
        let filter = if keeps_null_keys { &crossing.keep_null_keys } else { &crossing.drop_null_keys };
        let (sink, source) = (crossing.ends)(&topic);
        into.add_internal_topic(&topic, step.partitions)?;
        into.add_node(&filter_name, filter(Flags::default()), parents)?;
        into.add_sink(&sink_name, sink, &[&filter_name])?;
        into.add_source(&source_name, source)?;
        Ok(())
    }

    fn adjusted(&self, store: &StoreSpec) -> StoreSpec {
        let mut store = store.clone();
        store.is_persistent &= !self.keeps_stores_in_memory;
        store
    }

    /// Connects a processor to the stores that other nodes define, once all nodes are written.
    fn connect_stores(&self, id: NodeId, topology: &mut Topology) -> Result<()> {
        let node = &self.nodes[id];
        for store in &node.attached {
            if self.nodes.iter().flat_map(used_stores).any(|defined| defined.name == store.name) {
                topology.connect_stores(&node.name, &[&store.name])?;
            } else {
                topology.add_store(self.adjusted(store), &[&node.name])?;
            }
        }
        if !node.reads.is_empty() {
            topology.connect_stores(&node.name, &as_strs(&node.reads))?;
        }
        Ok(())
    }

    fn reuse_source_topic(&self, id: NodeId, topology: &mut Topology) -> Result<()> {
        let Kind::Source(SourceNode { feeds: Feeds::Table, topics: Topics::Names(topics), .. }) =
            &self.nodes[id].kind
        else {
            return Ok(());
        };
        for store in self.children(id).into_iter().flat_map(|table| used_stores(&self.nodes[table])) {
            topology.use_source_as_changelog(&store.name, &topics[0])?;
        }
        Ok(())
    }

    /// The sources whose records reach `nodes` within a task.
    fn source_names(&self, nodes: &[NodeId]) -> Vec<String> {
        let is_source = |node: &Node| matches!(node.kind, Kind::Source(_) | Kind::Repartition(_));
        let upstream = nodes.iter().flat_map(|node| self.upstream(*node, &is_source));
        let mut names: Vec<String> =
            upstream.filter(|id| is_source(&self.nodes[*id])).map(|id| self.output_name(id)).collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

fn as_strs(names: &[String]) -> Vec<&str> {
    names.iter().map(String::as_str).collect()
}

fn used_stores(node: &Node) -> &[StoreSpec] {
    let is_unused = node.table == Some(TableRole::Source) && !node.flags.is_stored;
    if is_unused || matches!(node.kind, Kind::Unwritten) { &[] } else { &node.stores }
}

/// The names of the stores and the internal topics of a node.
fn resource_names(node: &Node) -> Vec<String> {
    match &node.kind {
        Kind::Repartition(_) => vec![topic_name(&node.name)],
        Kind::Source(_) => node.internal_topic().map(str::to_owned).into_iter().collect(),
        _ => used_stores(node).iter().map(|store| store.name.clone()).collect(),
    }
}
