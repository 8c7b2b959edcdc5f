//! The handles through which streams and tables reach the graph of their builder.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Effect, Graph, Make, NodeId};

#[derive(Clone, Default)]
pub(crate) struct SharedGraph(Arc<Mutex<Graph>>);

impl SharedGraph {
    pub fn lock(&self) -> MutexGuard<'_, Graph> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn place(&self, node: NodeId) -> Place {
        Place { graph: self.clone(), node }
    }
}

/// A node of a graph.
#[derive(Clone)]
pub(crate) struct Place {
    graph: SharedGraph,
    pub node: NodeId,
}

impl Place {
    pub fn graph(&self) -> MutexGuard<'_, Graph> {
        self.graph.lock()
    }

    /// Another node of the same graph.
    pub fn at(&self, node: NodeId) -> Place {
        self.graph.place(node)
    }

    /// Adds a processor below this node.
    pub fn then(&self, prefix: &str, effect: Effect, make: Make) -> Place {
        let mut graph = self.graph();
        let node = graph.add_processor(prefix, make, &[self.node]);
        graph.nodes[node].effect = effect;
        self.at(node)
    }

    pub fn rename(&self, name: &str) {
        self.graph().rename(self.node, name);
    }

    /// Whether `other` is in the same graph. If it is not, the program has a mistake.
    pub fn accepts(&self, other: &Place) -> bool {
        let is_same = Arc::ptr_eq(&self.graph.0, &other.graph.0);
        if !is_same {
            self.graph()
                .refuse("an operator combines streams or tables of two builders: use one builder".into());
        }
        is_same
    }

    /// The node of the second operand of an operator, or this node if `other` is not accepted.
    pub fn operand(&self, other: &Place) -> NodeId {
        if self.accepts(other) { other.node } else { self.node }
    }
}
