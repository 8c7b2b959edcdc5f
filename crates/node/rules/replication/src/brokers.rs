//! The brokers that can be in an in-sync set.

use std::collections::BTreeMap;

use types::NodeId;

/// The brokers that are registered and neither fenced nor shutting down, each with the epoch of its registration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActiveBrokers(BTreeMap<NodeId, i64>);

impl ActiveBrokers {
    /// The broker epoch of `node`, or `None` if the broker is unknown, fenced or shutting down.
    pub fn epoch_of(&self, node: NodeId) -> Option<i64> {
        self.0.get(&node).copied()
    }
}

impl FromIterator<(NodeId, i64)> for ActiveBrokers {
    fn from_iter<I: IntoIterator<Item = (NodeId, i64)>>(brokers: I) -> Self {
        ActiveBrokers(brokers.into_iter().collect())
    }
}
