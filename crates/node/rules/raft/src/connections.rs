//! The state of the connection to each node: at most one request is in flight, and a failed request is followed by a
//! back-off. A change of role clears the state, so answers to earlier requests are ignored.

use std::collections::BTreeMap;

use types::NodeId;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ConnectionState {
    InFlight { correlation: u64, deadline: u64, kind: RequestKind },
    Backoff { until: u64 },
}

/// The kind of a request in flight, which decides how its answer is handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RequestKind {
    Vote,
    BeginQuorumEpoch,
    EndQuorumEpoch,
    Fetch,
    FetchSnapshot,
    UpdateVoter,
    AddVoter,
    RemoveVoter,
    /// ApiVersions, sent to a node that wants to become a voter.
    Probe,
    /// BeginQuorumEpoch, sent to the new address of a voter.
    AddressProbe,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Connections {
    pub(crate) by_node: BTreeMap<NodeId, ConnectionState>,
    pub(crate) last_correlation: u64,
}

impl Connections {
    pub fn is_ready(&self, id: NodeId) -> bool {
        !self.by_node.contains_key(&id)
    }

    pub fn is_backing_off(&self, id: NodeId) -> bool {
        matches!(self.by_node.get(&id), Some(ConnectionState::Backoff { .. }))
    }

    pub fn any_in_flight(&self) -> bool {
        self.by_node.values().any(|connection| matches!(connection, ConnectionState::InFlight { .. }))
    }

    /// Registers a request that is about to be sent and returns its correlation id.
    pub fn start_request(&mut self, id: NodeId, kind: RequestKind, deadline: u64) -> u64 {
        self.last_correlation += 1;
        let correlation = self.last_correlation;
        self.by_node.insert(id, ConnectionState::InFlight { correlation, deadline, kind });
        correlation
    }

    /// The destination node and kind of the in-flight request with this correlation id. `None` if the request has timed
    /// out or was discarded when this node changed its role.
    pub fn in_flight(&self, correlation: u64) -> Option<(NodeId, RequestKind)> {
        self.by_node.iter().find_map(|(id, connection)| match connection {
            ConnectionState::InFlight { correlation: c, kind, .. } if *c == correlation => Some((*id, *kind)),
            _ => None,
        })
    }

    /// Called when a request has been answered or has failed. Frees its connection, or starts a back-off.
    pub fn finish_request(&mut self, correlation: u64, backoff_until: Option<u64>) {
        let Some((id, _)) = self.in_flight(correlation) else { return };
        match backoff_until {
            Some(until) => self.by_node.insert(id, ConnectionState::Backoff { until }),
            None => self.by_node.remove(&id),
        };
    }

    pub fn clear(&mut self) {
        self.by_node.clear();
    }

    /// Starts a back-off for each connection whose request has timed out, and ends the back-offs that are over.
    pub fn expire(&mut self, now: u64, backoff_until: u64) {
        self.by_node.retain(|_, connection| match connection {
            ConnectionState::Backoff { until } => *until > now,
            ConnectionState::InFlight { deadline, .. } => {
                if *deadline <= now {
                    *connection = ConnectionState::Backoff { until: backoff_until };
                }
                true
            }
        });
    }

    pub fn next_deadline(&self) -> Option<u64> {
        let at = |connection: &ConnectionState| match connection {
            ConnectionState::InFlight { deadline, .. } => *deadline,
            ConnectionState::Backoff { until } => *until,
        };
        self.by_node.values().map(at).min()
    }
}
