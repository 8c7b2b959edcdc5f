//! The controller listeners: their connections, the logins on them, and the order of their responses.

mod calls;
pub(crate) mod early_credentials;
mod stale_envelopes;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use actor::authentication::{Authenticator, SaslUpdate};
use actor::config::NodeConfig;
use actor::connection::ClientConnection;
use actor::event::{ConnectionId, ListenerId};
use actor::metrics::Metrics;
use metadata::image::MetadataImage;

use crate::rpc::caller::Caller;
use stale_envelopes::StaleEnvelopes;

pub(crate) use calls::Departed;
pub use calls::served;

#[derive(Debug)]
pub(crate) struct Listener {
    node: Arc<NodeConfig>,
    connections: BTreeMap<ConnectionId, ClientConnection>,
    /// The header tags of the heartbeat or fetch that each connection has sent last.
    received_tags: BTreeMap<ConnectionId, actor::peers::HeaderTags>,
    /// The encoded findings for the responses to heartbeats.
    relayed_findings: bytes::Bytes,
    authenticator: Authenticator,
    /// The SCRAM credentials for logins until the image has caught up with the quorum.
    early_credentials: Option<MetadataImage>,
    stale_envelopes: StaleEnvelopes,
    /// Counters that grow as events happen. The other metrics are computed when they are read.
    metrics: Metrics,
}

impl Listener {
    pub fn new(node: Arc<NodeConfig>, early_credentials: Option<MetadataImage>) -> Listener {
        Listener {
            connections: Default::default(),
            received_tags: Default::default(),
            relayed_findings: Default::default(),
            authenticator: Authenticator::new(Arc::clone(&node)),
            early_credentials,
            stale_envelopes: Default::default(),
            metrics: Metrics::default(),
            node,
        }
    }

    pub fn connection(&self, id: ConnectionId) -> Option<&ClientConnection> {
        self.connections.get(&id)
    }

    pub(crate) fn client_id<'a>(&'a self, caller: &'a Caller) -> Option<&'a Arc<str>> {
        match caller {
            Caller::Shard { context, .. } => context.client_id.as_ref(),
            Caller::Enveloped(_, _, inner) => inner.client_id.as_ref(),
            Caller::Connection(call, _) => self.connections.get(&call.connection)?.client_id.as_ref(),
            Caller::ProducerIds(_) => None,
        }
    }

    pub fn deadline(&self) -> Option<u64> {
        self.authenticator.next_deadline()
    }

    pub fn metrics(&self) -> Metrics {
        Metrics { logins: self.authenticator.counts(), ..self.metrics.clone() }
    }

    pub fn on_opened(&mut self, id: ConnectionId, listener: ListenerId, peer: SocketAddr) {
        let opened = self.authenticator.open(listener, self.node.listener(listener), peer);
        self.connections.insert(id, opened);
        self.stale_envelopes.on_opened(id);
    }

    pub fn on_certificate(&mut self, id: ConnectionId, principal: Arc<str>) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.principal = principal;
        }
    }

    pub fn on_closed(&mut self, id: ConnectionId) {
        self.connections.remove(&id);
        self.stale_envelopes.on_closed(id);
        self.received_tags.remove(&id);
    }

    pub fn update_sasl(&mut self, update: SaslUpdate) {
        self.authenticator.update(update);
    }

    pub fn on_leader_changed(&mut self) {
        self.stale_envelopes = StaleEnvelopes::default();
    }

    /// Called for each authorized envelope.
    pub fn is_stale_envelope(&mut self, id: ConnectionId) -> bool {
        let client_id = self.connections.get(&id).and_then(|connection| connection.client_id.as_deref());
        self.stale_envelopes.is_stale(id, client_id.unwrap_or_default())
    }
}
