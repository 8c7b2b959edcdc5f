//! Counts the node's sockets by their role. Each socket has a `Slot`, which is given back when it is dropped.

use std::collections::btree_map::Entry as MapEntry;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actor::findings::Finding;

use super::overflow::{Entry, Overflow, displaced_by};
use super::{ConnectionBounds, LimitReached};
use crate::network::roles::Role;

const SECOND_US: u64 = 1_000_000;
/// A connection in the overflow is closed if it has not shown its role within this time.
const UNCLASSIFIED_US: u64 = 10 * SECOND_US;
/// The finding stays for this long after a refusal, so that it does not come and go with each closed connection.
const REFUSAL_SHOWN_US: u64 = 5 * SECOND_US;
/// A pool may stay at its limit without needing more, so the finding ends if nothing has been refused for this long.
const REFUSAL_SHOWN_US_MAX: u64 = 60 * SECOND_US;
const NODE_ADDRESSES_MAX: usize = 1024;
/// With more connections of clients than this, an address gets no precedence even if a node has it too.
const CLIENTS_OF_NODE_ADDRESS_MAX: usize = 256;

/// Counts the open connections and applies the limits, which can be changed at run time.
#[derive(Debug, Default)]
pub struct ConnectionLimits(Mutex<Counts>);

#[derive(Debug, Default)]
pub(super) struct Counts {
    bounds: ConnectionBounds,
    pub clients: usize,
    pub per_ip: BTreeMap<IpAddr, usize>,
    pub per_user: BTreeMap<Arc<str>, usize>,
    /// The connections to and from other nodes.
    nodes: usize,
    dialed: BTreeMap<SocketAddr, usize>,
    /// The most recently seen comes last.
    node_addresses: VecDeque<IpAddr>,
    unclassified: Overflow,
    operators: Overflow,
    /// The slots of both overflows, with those of displaced connections that are not closed yet.
    overflow_slots: usize,
    last_ticket: u64,
    refusals: Option<Refusals>,
    reported_sockets: usize,
    /// The state of the rate limit: the connections accepted so far have used up the quota until this time.
    taken_until_us: u64,
}

/// The latest refusal of a client, and the number of those since the finding was raised.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refusals {
    pub count: u64,
    pub ip: IpAddr,
    pub reached: LimitReached,
    at_us: u64,
}

/// A guard that counts one connection until the guard is dropped.
#[derive(Debug)]
pub struct Slot {
    limits: Arc<ConnectionLimits>,
    place: Place,
}

#[derive(Debug)]
enum Place {
    Client { ip: IpAddr, user: Option<Arc<str>> },
    Overflow { ip: IpAddr, ticket: u64, reached: LimitReached },
    Node { dialed: Option<SocketAddr> },
}

impl ConnectionLimits {
    #[cfg(test)]
    pub fn new(
        total_max: usize,
        per_ip_max: usize,
        overrides: BTreeMap<IpAddr, usize>,
    ) -> Arc<ConnectionLimits> {
        let limits = Arc::new(ConnectionLimits::default());
        limits.set(ConnectionBounds { total_max, per_ip_max, overrides, ..ConnectionBounds::default() });
        limits
    }

    fn lock(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the limits. Existing connections stay open, even if they exceed the new limits.
    pub fn set(&self, bounds: ConnectionBounds) {
        self.lock().bounds = bounds;
    }

    /// Counts a new connection as a client's, unless a limit is reached.
    pub fn take(self: &Arc<Self>, ip: IpAddr) -> Result<Slot, LimitReached> {
        let mut counts = self.lock();
        match counts.reached(ip) {
            Some(reached) => Err(reached),
            None => Ok(self.slot(&mut counts, Place::Client { ip, user: None })),
        }
    }

    /// Gives a connection that is over a limit the chance to show that it is not a client's.
    pub fn take_overflow(
        self: &Arc<Self>,
        socket: &TcpStream,
        ip: IpAddr,
        reached: LimitReached,
        now_us: u64,
    ) -> Option<Slot> {
        let mut counts = self.lock();
        let is_node_address = counts.node_addresses.contains(&ip.to_canonical());
        // A limit of 0 bars an address, whatever it claims to be.
        let is_barred = counts.bounds.limit_of(ip).0 == 0;
        if is_barred || (matches!(reached, LimitReached::Rate { .. }) && !is_node_address) {
            return None;
        }
        let duplicate = if counts.has_spare_files() { socket.try_clone().ok() } else { None };
        let entry = duplicate.map(|socket| Entry { socket, ip, is_node_address, reached, since_us: now_us });
        let Some(ticket) = entry.and_then(|entry| counts.enter_overflow(entry)) else {
            counts.note_refusal(ip, reached, now_us);
            return None;
        };
        Some(self.slot(&mut counts, Place::Overflow { ip, ticket, reached }))
    }

    /// Counts a connection to another node.
    pub fn take_dialed(self: &Arc<Self>, address: Option<SocketAddr>) -> Slot {
        let mut counts = self.lock();
        if let Some(address) = address {
            counts.note_node_address(address.ip());
        }
        self.slot(&mut counts, Place::Node { dialed: address })
    }

    fn slot(self: &Arc<Self>, counts: &mut Counts, place: Place) -> Slot {
        counts.add(&place);
        Slot { limits: Arc::clone(self), place }
    }

    pub fn has_connection_to(&self, address: SocketAddr) -> bool {
        self.lock().dialed.contains_key(&address)
    }

    /// Guesses by its address whether a connection comes from a node, before it has sent anything.
    pub fn may_be_node(&self, ip: IpAddr, is_to_controller: bool) -> bool {
        let counts = self.lock();
        (is_to_controller || counts.node_addresses.contains(&ip.to_canonical()))
            && counts.per_ip.get(&ip).is_none_or(|count| *count <= CLIENTS_OF_NODE_ADDRESS_MAX)
    }

    /// Counts a connection against the rate limit. If connections are arriving too fast, returns how long to wait
    /// before accepting the next one. A burst of up to one second's quota is allowed.
    pub fn throttle_us(&self, now_us: u64) -> Option<u64> {
        let mut counts = self.lock();
        let each_us = SECOND_US / u64::from(counts.bounds.per_second_max?.max(1));
        counts.taken_until_us = counts.taken_until_us.max(now_us.saturating_sub(SECOND_US)) + each_us;
        counts.taken_until_us.checked_sub(now_us).filter(|wait_us| *wait_us > 0)
    }

    /// Calls `report` if the number of sockets has changed by enough to matter. The lock keeps the reports in order.
    pub fn report_sockets(&self, report: impl FnOnce(usize)) {
        let mut counts = self.lock();
        let sockets = counts.sockets();
        if sockets.abs_diff(counts.reported_sockets) > (counts.bounds.spare_files / 8).max(16) {
            counts.reported_sockets = sockets;
            report(sockets);
        }
    }

    pub fn needs_review(&self) -> bool {
        let counts = self.lock();
        counts.refusals.is_some() || !counts.unclassified.is_empty()
    }

    /// Ends the connections that have been in the overflow for too long. Returns a finding if clients are refused.
    pub fn review(&self, node_id: i32, now_us: u64) -> Option<Finding> {
        let mut counts = self.lock();
        let is_late = |_: &u64, entry: &mut Entry| now_us >= entry.since_us + UNCLASSIFIED_US;
        let late: Vec<_> = counts.unclassified.extract_if(.., is_late).collect();
        for (_, entry) in late {
            counts.turn_away(&entry, now_us);
        }
        let refusals = counts.refusals?;
        let shown_us =
            if counts.reached(refusals.ip).is_some() { REFUSAL_SHOWN_US_MAX } else { REFUSAL_SHOWN_US };
        if now_us >= refusals.at_us + shown_us {
            counts.refusals = None;
            return None;
        }
        Some(super::finding::clients_refused(node_id, &counts, refusals))
    }
}

impl Counts {
    /// Returns the limit, if any, that one more client from this address would exceed.
    fn reached(&self, ip: IpAddr) -> Option<LimitReached> {
        let (of_ip_max, per_ip) = self.bounds.limit_of(ip);
        if self.clients >= self.bounds.total_max {
            return Some(LimitReached::Total(self.bounds.total_max));
        }
        if let Some(max) = self.bounds.open_files_max
            && self.clients + self.nodes >= max
        {
            return Some(LimitReached::OpenFiles(max));
        }
        (self.per_ip.get(&ip).copied().unwrap_or(0) >= of_ip_max).then_some(per_ip)
    }

    fn sockets(&self) -> usize {
        self.clients + self.nodes + self.overflow_slots + self.unclassified.len() + self.operators.len()
    }

    fn has_spare_files(&self) -> bool {
        self.bounds.open_files_max.is_none_or(|max| self.sockets() + 2 <= max + self.bounds.spare_files)
    }

    fn enter_overflow(&mut self, entry: Entry) -> Option<u64> {
        if self.unclassified.len() >= self.bounds.overflow_max() {
            let ticket = displaced_by(&self.unclassified, &entry)?;
            let displaced = self.unclassified.remove(&ticket)?;
            self.turn_away(&displaced, entry.since_us);
        }
        self.last_ticket += 1;
        self.unclassified.insert(self.last_ticket, entry);
        Some(self.last_ticket)
    }

    fn turn_away(&mut self, entry: &Entry, now_us: u64) {
        entry.disconnect();
        // A burst of a node's own connections fills a low limit only until their first requests.
        if self.reached(entry.ip).is_some() {
            self.note_refusal(entry.ip, entry.reached, now_us);
        }
    }

    /// Commands are short, so the oldest connection makes way.
    fn keep_operator(&mut self, ticket: u64) {
        let Some(entry) = self.unclassified.remove(&ticket) else { return };
        if self.operators.len() >= self.bounds.overflow_max()
            && let Some((_, oldest)) = self.operators.pop_first()
        {
            oldest.disconnect();
        }
        self.operators.insert(ticket, entry);
    }

    fn note_refusal(&mut self, ip: IpAddr, reached: LimitReached, at_us: u64) {
        // A quota only delays its clients.
        if !matches!(reached, LimitReached::Rate { .. }) {
            let count = self.refusals.map_or(0, |refusals| refusals.count) + 1;
            self.refusals = Some(Refusals { count, ip, reached, at_us });
        }
    }

    fn note_node_address(&mut self, ip: IpAddr) {
        let ip = ip.to_canonical();
        self.node_addresses.retain(|known| *known != ip);
        if self.node_addresses.len() >= NODE_ADDRESSES_MAX {
            self.node_addresses.pop_front();
        }
        self.node_addresses.push_back(ip);
    }

    fn add(&mut self, place: &Place) {
        match place {
            Place::Client { ip, user } => {
                self.clients += 1;
                increment(&mut self.per_ip, Some(ip));
                increment(&mut self.per_user, user.as_ref());
            }
            Place::Overflow { .. } => self.overflow_slots += 1,
            Place::Node { dialed } => {
                self.nodes += 1;
                increment(&mut self.dialed, dialed.as_ref());
            }
        }
    }

    fn remove(&mut self, place: &Place) {
        match place {
            Place::Client { ip, user } => {
                self.clients -= 1;
                decrement(&mut self.per_ip, Some(ip));
                decrement(&mut self.per_user, user.as_ref());
            }
            Place::Overflow { ticket, .. } => {
                self.overflow_slots -= 1;
                self.unclassified.remove(ticket);
                self.operators.remove(ticket);
            }
            Place::Node { dialed } => {
                self.nodes -= 1;
                decrement(&mut self.dialed, dialed.as_ref());
            }
        }
    }
}

fn increment<K: Ord + Clone>(counts: &mut BTreeMap<K, usize>, key: Option<&K>) {
    if let Some(key) = key {
        *counts.entry(key.clone()).or_default() += 1;
    }
}

fn decrement<K: Ord + Clone>(counts: &mut BTreeMap<K, usize>, key: Option<&K>) {
    if let Some(MapEntry::Occupied(mut count)) = key.map(|key| counts.entry(key.clone())) {
        *count.get_mut() -= 1;
        if *count.get() == 0 {
            count.remove();
        }
    }
}

impl Slot {
    /// Counts an accepted connection under its role. Fails if it is a client's and over a limit.
    pub fn classify(&mut self, role: Role, user: Option<Arc<str>>, now_us: u64) -> Result<(), LimitReached> {
        let mut counts = self.limits.lock();
        let place = match (&self.place, role) {
            (Place::Node { .. }, _) => return Ok(()),
            (Place::Client { ip, .. } | Place::Overflow { ip, .. }, Role::Node) => {
                counts.note_node_address(*ip);
                Place::Node { dialed: None }
            }
            (Place::Client { ip, .. }, _) => Place::Client { ip: *ip, user },
            (Place::Overflow { ticket, .. }, Role::Operator) => {
                counts.keep_operator(*ticket);
                return Ok(());
            }
            (Place::Overflow { reached: reached @ LimitReached::Rate { .. }, .. }, _) => {
                return Err(*reached);
            }
            (Place::Overflow { ip, .. }, Role::Client) => {
                if let Some(reached) = counts.reached(*ip) {
                    counts.note_refusal(*ip, reached, now_us);
                    return Err(reached);
                }
                Place::Client { ip: *ip, user }
            }
        };
        counts.remove(&self.place);
        counts.add(&place);
        self.place = place;
        Ok(())
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.limits.lock().remove(&self.place);
    }
}
