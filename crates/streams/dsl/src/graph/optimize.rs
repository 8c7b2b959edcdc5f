//! Rewrites of the graph: sources of the same topics become one, and the optimizations that a program asks for. Each
//! gives the topology that the JVM gives, because the names of internal topics depend on it.

use std::str::FromStr;

use streams_topology::{Error, Topics};

use super::repartition::topic_name;
use super::{Effect, Feeds, Graph, Kind, Node, NodeId, SourceNode, StreamJoin};

/// The optimizations of a topology, which the JVM takes from `topology.optimization`. They change its internal topics,
/// so a running application must keep its choice. `parse` reads the values of that setting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Optimization {
    /// `reuse.ktable.source.topics`: the topic of a table is also the changelog of its store.
    pub reuse_source_topics: bool,
    /// `merge.repartition.topics`: all operators after one change of the key share one repartition topic.
    pub merge_repartition_topics: bool,
    /// `single.store.self.join`: the inner join of a stream with itself has one store.
    pub single_store_self_join: bool,
}

impl Optimization {
    /// The default.
    pub const NONE: Optimization = Optimization::every(false);
    /// All three optimizations.
    pub const ALL: Optimization = Optimization::every(true);

    const fn every(is_on: bool) -> Optimization {
        Optimization {
            reuse_source_topics: is_on,
            merge_repartition_topics: is_on,
            single_store_self_join: is_on,
        }
    }
}

impl FromStr for Optimization {
    type Err = Error;

    fn from_str(text: &str) -> Result<Optimization, Error> {
        let text = text.trim().to_ascii_lowercase();
        if text == "all" || text == "none" {
            return Ok(Optimization::every(text == "all"));
        }
        let mut chosen = Optimization::NONE;
        for name in text.split(',').map(str::trim) {
            match name {
                "reuse.ktable.source.topics" => chosen.reuse_source_topics = true,
                "merge.repartition.topics" => chosen.merge_repartition_topics = true,
                "single.store.self.join" => chosen.single_store_self_join = true,
                _ => {
                    return Err(Error::Topology(format!(
                        "`{name}` is not an optimization: write `all`, `none`, or a list of reuse.ktable.source.topics, \
                         merge.repartition.topics and single.store.self.join"
                    )));
                }
            }
        }
        Ok(chosen)
    }
}

fn are_equal(one: &Topics, other: &Topics) -> bool {
    match (one, other) {
        (Topics::Pattern(one), Topics::Pattern(other)) => one == other,
        (Topics::Names(one), Topics::Names(other)) => {
            one.iter().all(|name| other.contains(name)) && other.iter().all(|name| one.contains(name))
        }
        _ => false,
    }
}

impl Graph {
    fn stream_source(&self, node: NodeId) -> Option<&SourceNode> {
        match &self.nodes[node].kind {
            Kind::Source(source) if source.feeds == Feeds::Stream => Some(source),
            _ => None,
        }
    }

    /// Lets streams of the same topics share the first one's source.
    pub(super) fn merge_sources(&mut self) {
        for node in 0..self.nodes.len() {
            let Some(source) = self.stream_source(node) else { continue };
            let earlier = (0..node).filter_map(|id| Some((id, self.stream_source(id)?)));
            let Some((first, kept)) = { earlier }.find(|(_, kept)| are_equal(&kept.topics, &source.topics))
            else {
                continue;
            };
            let (one, other) = (&self.nodes[first], &self.nodes[node]);
            if kept.offset_reset != source.offset_reset || one.record_type != other.record_type {
                self.refuse(format!(
                    "the sources {} and {} read the same topics with different types or offset resets: \
                     call `stream` once and use its stream twice",
                    one.name, other.name
                ));
            }
            self.replace(node, first);
        }
    }

    /// Gives the children of `old` to `new`, and removes `old`.
    fn replace(&mut self, old: NodeId, new: NodeId) {
        self.children(old).into_iter().for_each(|child| self.relink(child, old, new));
        self.remove(old);
    }

    fn remove(&mut self, node: NodeId) {
        self.nodes[node].kind = Kind::Unwritten;
        self.nodes[node].parents.clear();
    }

    pub(super) fn merge_repartitions(&mut self) {
        let mut groups = self.repartitions_by_key_change();
        self.move_groups_to_merges(&mut groups);
        for (origin, repartitions) in groups {
            self.merge_group(origin, &repartitions);
        }
    }

    /// For each node that changes the key, the repartitionings downstream that no change of the value precedes.
    fn repartitions_by_key_change(&self) -> Vec<(NodeId, Vec<NodeId>)> {
        let all = || 0..self.nodes.len();
        let changes = |node: &Node| matches!(node.effect, Effect::ChangesKey | Effect::ChangesValue);
        let causes: Vec<(NodeId, Option<NodeId>)> = all()
            .filter(|id| matches!(&self.nodes[*id].kind, Kind::Repartition(step) if step.may_merge))
            .map(|id| (id, self.find_upstream(id, &changes)))
            .collect();
        let caused_by =
            |origin| causes.iter().filter(move |(_, cause)| *cause == Some(origin)).map(|(id, _)| *id);
        all()
            .filter(|id| self.nodes[*id].effect == Effect::ChangesKey)
            .map(|origin| (origin, caused_by(origin).collect()))
            .collect()
    }

    /// A `merge` takes over the groups of the key changes upstream whose repartitionings all lie downstream of it.
    fn move_groups_to_merges(&self, groups: &mut Vec<(NodeId, Vec<NodeId>)>) {
        let is_below = |node, other| node != other && self.upstream(node, &|_| false).contains(&other);
        let (mut moved, mut added) = (Vec::new(), Vec::new());
        for merge in (0..self.nodes.len()).filter(|id| self.nodes[*id].effect == Effect::Merges) {
            let mut repartitions = Vec::new();
            for (origin, group) in groups.iter() {
                if is_below(merge, *origin) && group.iter().all(|id| is_below(*id, merge)) {
                    moved.push(*origin);
                    repartitions.extend(group);
                }
            }
            added.push((merge, repartitions));
        }
        groups.retain(|(origin, _)| !moved.contains(origin));
        groups.extend(added);
    }

    /// Replaces `repartitions` with one directly below `origin`. A repartitioning of other types than those of `origin`
    /// stays.
    fn merge_group(&mut self, origin: NodeId, repartitions: &[NodeId]) {
        let mut merged = None;
        for &old in repartitions {
            let Kind::Repartition(step) = self.nodes[old].kind.clone() else { continue };
            if self.nodes[origin].record_type != Some(step.crossing.record_type) {
                continue;
            }
            let merged = *merged.get_or_insert_with(|| {
                let node = self.add(topic_name(&self.nodes[old].name), Kind::Repartition(step), &[]);
                self.nodes[node].priority = self.nodes[origin].priority;
                node
            });
            if let Some(child) = self.find_upstream(old, &|node| node.parents.contains(&origin)) {
                self.relink(child, origin, merged);
            }
            if let Some(&parent) = self.nodes[old].parents.first() {
                self.replace(old, parent);
            }
        }
        if let Some(merged) = merged {
            self.link(origin, merged);
        }
    }

    pub(super) fn rewrite_self_joins(&mut self) {
        for StreamJoin { windowed, sides, merge, self_join } in std::mem::take(&mut self.stream_joins) {
            if self.nodes[windowed[0]].parents == self.nodes[windowed[1]].parents {
                [windowed[1], sides[0], sides[1]].into_iter().for_each(|node| self.remove(node));
                self.nodes[windowed[0]].flags.is_self_join = true;
                self.nodes[merge].stores = self.nodes[windowed[0]].stores.clone();
                self.nodes[merge].kind = Kind::Processor(self_join);
                self.nodes[merge].parents = vec![windowed[0]];
            }
        }
    }
}
