//! What the actors of a broker tell each other when it is cut off from its cluster (decision 0038).

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use types::NodeId;

/// The broker has heard from no controller for the session timeout, and the controllers may be working without it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerSilence {
    pub session_timeout_ms: i64,
    /// The brokers that refuse connections, and so cannot have been elected.
    pub dead_brokers: BTreeSet<NodeId>,
}

/// All that a broker knows of a client at its first request on a new connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientKey {
    pub address: IpAddr,
    pub client_id: Option<Arc<str>>,
}
