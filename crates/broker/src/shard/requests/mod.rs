//! Requests of clients and other brokers: connections and waiting requests.

pub(crate) mod answer;
mod connections;
pub(crate) mod controller;
pub(crate) mod delete_wait;
pub(crate) mod gather;
pub(crate) mod produce_wait;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actor::authentication::Authenticator;
use actor::config::{Listener, NodeConfig};
use actor::connection::ClientConnection;
use actor::event::{ConnectionId, ListenerId};
use actor::message::WorkId;
use protocol::Str;
use types::TopicIdPartition;

use crate::fetch_session::FetchSessions;
use crate::handlers::fetch::FetchWait;
use crate::partitions::Slot;
use crate::purgatory::Purgatory;
use crate::session_watch::SessionWatches;
use crate::watch::Watcher;

/// The connections of a shard and its waiting requests.
pub(crate) struct Requests {
    pub connections: BTreeMap<ConnectionId, ClientConnection>,
    pub authenticator: Authenticator,
    /// Connections with a response to send or a frame to handle.
    pub ready: Vec<ConnectionId>,
    /// Listeners that were added while the node was running.
    pub later_listeners: BTreeMap<ListenerId, Arc<Listener>>,
    pub last_work: u64,
    pub gathers: Purgatory<gather::Gather>,
    pub produces: Purgatory<produce_wait::ProduceWait>,
    pub deletions: Purgatory<delete_wait::DeleteWait>,
    pub fetches: Purgatory<FetchWait>,
    pub controller_calls: Purgatory<controller::ControllerWait>,
    pub sessions: FetchSessions,
    /// The partitions that each waiting fetch watches.
    pub watches: BTreeMap<Watcher, Vec<Slot>>,
    /// The waiting fetches that must read again in this turn, with their partitions that have changed.
    pub woken_fetches: BTreeMap<WorkId, Vec<TopicIdPartition>>,
    pub session_watches: SessionWatches,
    /// Topics that are being created automatically.
    pub creating_topics: BTreeSet<Str>,
}

impl Requests {
    pub fn new(node: &Arc<NodeConfig>) -> Requests {
        let slots = usize::try_from(node.settings.max_incremental_fetch_session_cache_slots).unwrap_or(0);
        Requests {
            connections: BTreeMap::new(),
            authenticator: Authenticator::new(Arc::clone(node)),
            ready: Vec::new(),
            later_listeners: BTreeMap::new(),
            last_work: 0,
            gathers: Purgatory::default(),
            produces: Purgatory::default(),
            deletions: Purgatory::default(),
            fetches: Purgatory::default(),
            controller_calls: Purgatory::default(),
            sessions: FetchSessions::new(slots.div_ceil(usize::from(node.shards.max(1)))),
            watches: BTreeMap::new(),
            woken_fetches: BTreeMap::new(),
            session_watches: SessionWatches::default(),
            creating_topics: BTreeSet::new(),
        }
    }
}
