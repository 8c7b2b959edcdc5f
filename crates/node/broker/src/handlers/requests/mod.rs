//! Requests of clients and other brokers: connections and waiting requests.

mod answer;
mod authorizer;
mod clients;
mod connections;
pub(crate) mod delete_wait;
pub(crate) mod gather;
mod produce_wait;
mod refusals;
mod sending_away;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use actor::authentication::Authenticator;
use actor::call::Call;
use actor::config::{Listener, NodeConfig};
use actor::connection::ClientConnection;
use actor::event::{ConnectionId, ListenerId};
use actor::findings::RefusedRequest;
use protocol::messages::describe_configs_response::DescribeConfigsResult;

use crate::runtime::Purgatory;

/// The connections of a shard and its waiting requests.
pub(crate) struct Requests {
    pub connections: BTreeMap<ConnectionId, ClientConnection>,
    pub authenticator: Authenticator,
    /// Connections with a response to send or a frame to handle.
    pub ready: Vec<ConnectionId>,
    /// Listeners that were added while the node was running.
    pub later_listeners: BTreeMap<ListenerId, Arc<Listener>>,
    pub gathers: Purgatory<gather::Gather>,
    pub produces: Purgatory<produce_wait::ProduceWait>,
    pub deletions: Purgatory<delete_wait::DeleteWait>,
    /// The InitProducerId requests that wait for a block of ids.
    pub awaiting_producer_id: VecDeque<Call>,
    /// The requests that wait for the metrics of the node, each with its empty result.
    pub awaiting_scrape: Vec<(Call, DescribeConfigsResult)>,
    pub clients: client_activity::Recent,
    /// The refusal that this shard has reported last, and when.
    last_refusal: Option<(RefusedRequest, u64)>,
    pub sending_away: sending_away::SendingAway,
}

impl Requests {
    pub fn new(node: &Arc<NodeConfig>) -> Requests {
        Requests {
            connections: BTreeMap::new(),
            authenticator: Authenticator::new(Arc::clone(node)),
            ready: Vec::new(),
            later_listeners: BTreeMap::new(),
            gathers: Purgatory::default(),
            produces: Purgatory::default(),
            deletions: Purgatory::default(),
            awaiting_producer_id: VecDeque::new(),
            awaiting_scrape: Vec::new(),
            clients: Default::default(),
            last_refusal: None,
            sending_away: Default::default(),
        }
    }
}
