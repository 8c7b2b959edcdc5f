//! What the tables of a graph need from each other: old values, stores, versions and the grace of windows.

use super::{Graph, Node, NodeId};

/// Where a table gets the old value of a change.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum TableRole {
    /// From a store that the table has only if something needs it.
    Source,
    /// From the store that the table always has.
    Stored,
    /// From the old value of its parent.
    View,
    /// From the old values of its parents, which must then provide them.
    Combination,
    /// From its parent, which always provides them.
    Suppression,
}

impl Graph {
    /// Asks the table of `node` to send old values, and returns whether it does. Only `force` gives a store to a source
    /// table.
    pub fn send_old_values(&mut self, node: NodeId, force: bool) -> bool {
        // Views have one parent, so they form a chain up to the table that decides.
        let decides = |node: &Node| node.table != Some(TableRole::View);
        let Some(decider) = self.find_upstream(node, &decides) else { return false };
        let Node { table, flags, .. } = &self.nodes[decider];
        if *table == Some(TableRole::Source) && !flags.is_stored && !force {
            return false;
        }
        let is_last = |node: &Node| !matches!(node.table, Some(TableRole::View | TableRole::Combination));
        for id in self.upstream(node, &is_last) {
            let node = &mut self.nodes[id];
            node.flags.sends_old = true;
            node.flags.is_stored |= node.table == Some(TableRole::Source);
        }
        true
    }

    /// Gives each source table that defines one of `stores` that store.
    pub fn materialize(&mut self, stores: &[String]) {
        for node in &mut self.nodes {
            node.flags.is_stored |= node.stores.iter().any(|store| stores.contains(&store.name));
        }
    }

    /// Lets the processor of `node` read the stores of a table.
    pub fn read_stores(&mut self, node: NodeId, stores: &[String]) {
        self.materialize(stores);
        self.nodes[node].reads.extend_from_slice(stores);
    }

    pub fn is_versioned(&self, node: NodeId) -> bool {
        let decides = |node: &Node| node.is_versioned.is_some() || node.parents.is_empty();
        let upstream = self.upstream(node, &decides).into_iter().map(|id| &self.nodes[id]);
        upstream.filter(|node| decides(node)).all(|node| node.is_versioned == Some(true))
    }

    /// The longest grace of the windows upstream of `node`, or `None` if one of its sources reaches it without windows.
    pub fn window_grace_ms(&self, node: NodeId) -> Option<i64> {
        let decides = |node: &Node| node.grace_ms.is_some() || node.parents.is_empty();
        let upstream = self.upstream(node, &decides).into_iter().map(|id| &self.nodes[id]);
        upstream.filter(|node| decides(node)).try_fold(0, |longest, node| Some(node.grace_ms?.max(longest)))
    }
}
