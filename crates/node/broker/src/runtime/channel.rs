//! Sends items to other brokers in batches. Each broker has at most one unanswered request. The items that are added
//! meanwhile go into the next request.

use std::collections::{BTreeMap, BTreeSet};

use actor::config::NodeConfig;
use actor::event::{Address, Event};
use actor::peers::{PeerConnections, PeerSettings};
use platform::Random;
use protocol::{Request, Response};
use types::NodeId;

use super::turn::Turn;
use crate::cluster::Cluster;

/// The maximum number of items in one request.
const ITEMS_MAX: usize = 1_000;
/// Extra time added to the request timeout. The receiving broker may wait up to `request.timeout.ms` for one slow item,
/// so the sender has to wait longer than that to receive the results of the other items.
const EXTRA_WAIT_MS: u64 = 5_000;

/// One entry of a request.
pub(crate) trait Item: Sized {
    /// Identifies the item's result in the response. The items of one request have different keys.
    type Key: Ord;

    fn key(&self) -> Self::Key;

    /// Whether the item can be in the request that begins with `first`.
    fn joins(&self, _first: &Self) -> bool {
        true
    }

    fn request(items: &[Self]) -> Request;
}

/// The connections for one kind of request. `push` adds an item, and `poll` later returns it with its response.
pub(crate) struct Channel<T> {
    peers: PeerConnections<Vec<T>>,
    listener: String,
    timeout_ms: u64,
    queued: BTreeMap<NodeId, Vec<T>>,
    /// The brokers to which a request is in flight.
    busy: BTreeSet<NodeId>,
    is_closed: bool,
}

impl<T: Item> Channel<T> {
    /// `purpose` becomes part of the client id. `lane` selects a range of connection ids, and must be different for
    /// each channel of a shard.
    pub fn new(node: &NodeConfig, purpose: &str, lane: u8, random: Random) -> Channel<T> {
        let settings = PeerSettings::new(format!("broker-{}-{purpose}", node.node_id), lane);
        Channel {
            peers: PeerConnections::new(settings, random),
            listener: node.inter_broker_listener().to_owned(),
            timeout_ms: u64::try_from(node.settings.request_timeout_ms).unwrap_or(0) + EXTRA_WAIT_MS,
            queued: BTreeMap::new(),
            busy: BTreeSet::new(),
            is_closed: false,
        }
    }

    pub fn push(&mut self, node: NodeId, item: T) {
        self.queued.entry(node).or_default().push(item);
    }

    pub fn is_idle(&self) -> bool {
        self.queued.is_empty() && self.busy.is_empty()
    }

    /// Sends the queued items and returns the requests that have finished. A request that got no response may still
    /// have been executed. Call this repeatedly until it returns nothing.
    pub fn poll(&mut self, turn: &mut Turn, cluster: &Cluster) -> Vec<(Vec<T>, Option<Response>)> {
        let free: Vec<NodeId> =
            self.queued.keys().copied().filter(|node| !self.busy.contains(node)).collect();
        free.into_iter().for_each(|node| self.send(turn, cluster, node));
        let mut ended = Vec::new();
        for done in self.peers.take_done() {
            debug_assert!(self.busy.contains(&done.peer), "a broker has one request in flight");
            self.busy.remove(&done.peer);
            ended.push((done.token, done.result.ok().map(|(_, response)| response)));
        }
        ended
    }

    fn send(&mut self, turn: &mut Turn, cluster: &Cluster, node: NodeId) {
        let mut keys = BTreeSet::new();
        let (mut items, mut later): (Vec<T>, Vec<T>) = (Vec::new(), Vec::new());
        for item in self.queued.remove(&node).into_iter().flatten() {
            let fits = items.len() < ITEMS_MAX && items.first().is_none_or(|first| item.joins(first));
            if fits && keys.insert(item.key()) { items.push(item) } else { later.push(item) }
        }
        if !later.is_empty() {
            self.queued.insert(node, later);
        }
        // If no address is set for the broker, the `send` below fails immediately.
        if let Some(at) = cluster.endpoints(&[node], &self.listener).pop().filter(|_| !self.is_closed) {
            self.peers.set_address(node, Address::new(&at.host, at.port), turn.effects);
        }
        self.busy.insert(node);
        self.peers.send(turn, node, T::request(&items), items, self.timeout_ms);
    }

    /// Closes the connections to the brokers for which `is_chosen` returns true. Pending requests to them fail.
    pub fn disconnect(&mut self, turn: &mut Turn, is_chosen: impl Fn(&NodeId) -> bool) {
        let chosen: Vec<NodeId> = self.peers.known().filter(is_chosen).collect();
        chosen.into_iter().for_each(|node| self.peers.forget(node, turn.effects));
    }

    /// Closes all connections. All requests fail from now on.
    pub fn close(&mut self, turn: &mut Turn) {
        self.is_closed = true;
        self.disconnect(turn, |_| true);
    }

    pub fn on_event(&mut self, turn: &mut Turn, event: Event) -> Option<Event> {
        self.peers.on_event(turn.now, event, turn.effects)
    }

    pub fn on_tick(&mut self, turn: &mut Turn) {
        self.peers.on_tick(turn.now, turn.effects);
    }

    /// When to call `on_tick`. Returns `None` while no request is in flight, because only request deadlines matter
    /// here.
    pub fn deadline(&self) -> Option<u64> {
        if self.busy.is_empty() { None } else { self.peers.deadline() }
    }
}
