//! Connections to other nodes. Each peer has an address, one connection, and a queue of requests with deadlines. After
//! a failure, the peer is in backoff for a while before it is dialed again. The backoff is reduced by how long the
//! last connection lived. When a long-lived connection fails, the peer is therefore redialed immediately, which quickly
//! shows whether it is still alive.
//!
//! The states of one peer: Idle -> Dialing -> CheckingApiVersions -> Ready; any failure -> Backoff -> Idle.

mod frames;
mod older_versions;
mod peer;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use bytes::Bytes;
use platform::{Random, Time};
use protocol::{Chunk, Request, Response};
use types::NodeId;

use crate::event::{Address, ConnectionId, Effect, Event};
use crate::metrics::PeerTraffic;
use crate::turn::Turn;

use peer::{Peer, PeerOutput};

pub use frames::{api_versions_request, decode as decode_response, encode as encode_request};
pub use protocol::extensions::heartbeat::HeaderTags;

/// Settings for connections to other nodes, named after Kafka's configs. Times are in milliseconds.
#[derive(Clone, Debug)]
pub struct PeerSettings {
    /// The client id in the header of each request.
    pub client_id: String,
    /// Selects the range of ids that these connections use (see `ConnectionId::dialed`).
    pub lane: u8,
    /// The initial and the maximum reconnect backoff. Each backoff gets a random jitter of up to 20% in either
    /// direction.
    pub reconnect_backoff_ms: u64,
    pub reconnect_backoff_ms_max: u64,
    /// The time limit for connecting and completing the ApiVersions exchange.
    pub connection_setup_timeout_ms: u64,
    /// The maximum number of unanswered requests to one peer, including requests that have not been sent yet.
    pub requests_max: usize,
}

impl PeerSettings {
    pub fn new(client_id: String, lane: u8) -> PeerSettings {
        PeerSettings {
            client_id,
            lane,
            reconnect_backoff_ms: 50,
            reconnect_backoff_ms_max: 500,
            connection_setup_timeout_ms: 10_000,
            requests_max: 1000,
        }
    }
}

/// Why a request has no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// There was no connection, or it ended before the answer. The request may have been carried out.
    Disconnected,
    /// Connecting to the peer failed, so the request was not carried out.
    Refused,
    /// There was no answer in time. The request may have been carried out.
    TimedOut,
    /// The peer supports no version in which this request can be expressed.
    UnsupportedVersion,
}

/// A request that has completed or failed.
#[derive(Debug)]
pub struct Done<T> {
    pub token: T,
    pub peer: NodeId,
    /// The response and its version. For an Envelope, this is the version of the response inside it.
    pub result: Result<(i16, Response), Failure>,
    /// The tagged fields in the header of the response.
    pub tags: HeaderTags,
}

impl<T> Done<T> {
    fn failed(token: T, peer: NodeId, failure: Failure) -> Done<T> {
        Done { token, peer, result: Err(failure), tags: HeaderTags::default() }
    }
}

/// Sends requests to other nodes. Set the address of a peer, then `send` requests to it. Pass each event to
/// `on_event`, call `on_tick` when `deadline` has come, and collect the results with `take_done`. `T` is the
/// caller's token, which comes back with the result.
#[derive(Debug)]
pub struct PeerConnections<T> {
    settings: PeerSettings,
    random: Random,
    peers: BTreeMap<NodeId, Peer<T>>,
    by_connection: BTreeMap<ConnectionId, NodeId>,
    last_connection: u64,
    done: Vec<Done<T>>,
    traffic: PeerTraffic,
}

impl<T> PeerConnections<T> {
    pub fn new(settings: PeerSettings, random: Random) -> PeerConnections<T> {
        PeerConnections {
            settings,
            random,
            peers: BTreeMap::new(),
            by_connection: BTreeMap::new(),
            last_connection: 0,
            done: Vec::new(),
            traffic: PeerTraffic::default(),
        }
    }

    pub fn traffic(&self) -> PeerTraffic {
        self.traffic
    }

    /// Sets the address of a peer. If it has changed, the old connection is closed and its requests fail.
    pub fn set_address(&mut self, id: NodeId, address: Address, effects: &mut Vec<Effect>) {
        if self.address(id).is_some_and(|known| *known == address) {
            return;
        }
        self.forget(id, effects);
        self.peers.insert(id, Peer::new(address));
    }

    pub fn address(&self, id: NodeId) -> Option<&Address> {
        self.peers.get(&id).map(|peer| &peer.address)
    }

    /// Why the connection to a peer has last failed.
    pub fn last_failure(&self, id: NodeId) -> &str {
        self.peers.get(&id).map_or("", |peer| &peer.last_failure)
    }

    /// The connection over which requests to a peer go now.
    pub fn connection(&self, id: NodeId) -> Option<ConnectionId> {
        self.by_connection.iter().find(|(_, peer)| **peer == id).map(|(connection, _)| *connection)
    }

    pub fn known(&self) -> impl Iterator<Item = NodeId> {
        self.peers.keys().copied()
    }

    /// Forgets a peer: closes its connection and fails its requests.
    pub fn forget(&mut self, id: NodeId, effects: &mut Vec<Effect>) {
        if let Some(mut peer) = self.peers.remove(&id) {
            self.drop_connection(&mut peer, effects);
            self.done.extend(peer.fail_all(id, Failure::Disconnected));
        }
    }

    /// Whether `send` would accept a request: the address is known, the peer is not in backoff after a failure, and it
    /// has fewer unanswered requests than the limit.
    pub fn may_send(&self, now: Time, id: NodeId) -> bool {
        self.peers
            .get(&id)
            .is_some_and(|peer| !peer.is_in_backoff(now) && peer.count() < self.settings.requests_max)
    }

    /// If the peer is in backoff after a failure, returns when that backoff ends, in monotonic microseconds.
    pub fn backoff_until(&self, now: Time, id: NodeId) -> Option<u64> {
        self.peers.get(&id).filter(|peer| peer.is_in_backoff(now)).and_then(Peer::deadline)
    }

    /// Sends the request as soon as the peer is connected. A `Done` always follows, either at once or after a
    /// later event.
    pub fn send(&mut self, turn: &mut Turn, id: NodeId, request: Request, token: T, timeout_ms: u64) {
        self.send_with_tags(turn, id, (request, HeaderTags::default()), token, timeout_ms);
    }

    /// Like `send`, with tagged fields in the header. A version of the request without tagged fields drops them.
    pub fn send_with_tags(
        &mut self,
        turn: &mut Turn,
        id: NodeId,
        (request, tags): (Request, HeaderTags),
        token: T,
        timeout_ms: u64,
    ) {
        let (now, effects) = (turn.now, &mut *turn.effects);
        if !self.may_send(now, id) {
            return self.done.push(Done::failed(token, id, Failure::Disconnected));
        }
        debug_assert!(self.by_connection.len() <= self.peers.len(), "a peer has at most one connection");
        let peer = self.peers.get_mut(&id).expect("`may_send` has found the peer");
        peer.push(request, tags, token, now.monotonic_us.saturating_add(timeout_ms.saturating_mul(1000)));
        if peer.needs_dial() {
            self.last_connection += 1;
            let connection = ConnectionId::dialed(self.settings.lane, self.last_connection);
            let setup_us = self.settings.connection_setup_timeout_ms.saturating_mul(1000);
            peer.dial(connection, now.monotonic_us.saturating_add(setup_us));
            self.by_connection.insert(connection, id);

            effects.push(Effect::Dial { connection, address: peer.address.clone(), is_probe: false });
        }
        let outcome = peer.write(&self.settings);
        self.carry_out(now, id, outcome, effects);
    }

    /// Whether the connection was dialed by this instance, which is the case if its id is in this instance's lane.
    pub fn owns(&self, connection: ConnectionId) -> bool {
        connection.is_dialed() && connection.lane() == self.settings.lane
    }

    pub fn on_dialed(&mut self, now: Time, connection: ConnectionId, effects: &mut Vec<Effect>) {
        let Some((id, peer)) = self.find(connection) else { return };
        let outcome = peer.on_dialed();
        self.carry_out(now, id, outcome, effects);
        let Some(peer) = self.peers.get_mut(&id) else {
            debug_assert!(false, "a failure keeps the peer");
            return;
        };
        let outcome = peer.write(&self.settings);
        self.carry_out(now, id, outcome, effects);
    }

    pub fn on_frame(&mut self, now: Time, connection: ConnectionId, frame: Bytes, effects: &mut Vec<Effect>) {
        self.traffic.responses += 1;
        // The frame arrives without its size prefix.
        self.traffic.incoming_bytes += (size_of::<i32>() + frame.len()) as u64;
        let Some((id, peer)) = self.find(connection) else { return };
        let outcome = peer.on_frame(now, frame);
        self.carry_out(now, id, outcome, effects);
        let Some(peer) = self.peers.get_mut(&id) else {
            debug_assert!(false, "a failure keeps the peer");
            return;
        };
        let outcome = peer.write(&self.settings);
        self.carry_out(now, id, outcome, effects);
    }

    /// Fails the requests of a connection that was closed or could not be established.
    fn on_end(
        &mut self,
        now: Time,
        connection: ConnectionId,
        reason: &str,
        failure: Failure,
        effects: &mut Vec<Effect>,
    ) {
        let Some((id, _)) = self.find(connection) else { return };
        self.by_connection.remove(&connection);
        self.fail(now, id, reason, failure, effects);
    }

    /// Handles the event if it concerns one of these connections. Otherwise returns it to the caller.
    pub fn on_event(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) -> Option<Event> {
        match event {
            Event::Dialed { connection } if self.owns(connection) => {
                self.on_dialed(now, connection, effects);
            }
            Event::DialFailed { connection, reason } if self.owns(connection) => {
                self.on_end(now, connection, &reason, Failure::Refused, effects);
            }
            Event::Frame { connection, bytes } if self.owns(connection) => {
                self.on_frame(now, connection, bytes, effects);
            }
            Event::ConnectionClosed { connection } if self.owns(connection) => {
                self.on_end(now, connection, "the connection ended", Failure::Disconnected, effects);
            }
            other => return Some(other),
        }
        None
    }

    /// Times out overdue requests and connection attempts. Call this at the time returned by `deadline`; extra calls
    /// are harmless.
    pub fn on_tick(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let due = |peer: &Peer<T>| peer.deadline().is_some_and(|at| at <= now.monotonic_us);
        let ids: Vec<NodeId> = self.peers.iter().filter(|(_, peer)| due(peer)).map(|(id, _)| *id).collect();
        for id in ids {
            let Some(peer) = self.peers.get_mut(&id) else {
                debug_assert!(false, "a failure keeps the peer");
                continue;
            };
            if peer.end_backoff(now) {
                continue;
            }
            // Responses arrive in request order, so an overdue response also blocks all later responses. The whole
            // connection is therefore treated as failed.
            self.done.extend(peer.take_late(now, id));
            self.fail(now, id, "no response in time", Failure::Disconnected, effects);
        }
    }

    /// The time at which `on_tick` must next be called, in monotonic microseconds.
    pub fn deadline(&self) -> Option<u64> {
        self.peers.values().filter_map(Peer::deadline).min()
    }

    /// Takes the results of the requests that have completed or failed since the previous call.
    pub fn take_done(&mut self) -> Vec<Done<T>> {
        std::mem::take(&mut self.done)
    }

    fn find(&mut self, connection: ConnectionId) -> Option<(NodeId, &mut Peer<T>)> {
        let id = *self.by_connection.get(&connection)?;
        self.peers.get_mut(&id).map(|peer| (id, peer))
    }

    fn carry_out(&mut self, now: Time, id: NodeId, output: PeerOutput<T>, effects: &mut Vec<Effect>) {
        let PeerOutput { frames, done, mut tags, broken } = output;
        for (connection, chunks) in frames {
            self.traffic.requests += 1;
            self.traffic.outgoing_bytes += chunks.iter().map(Chunk::size).sum::<u64>();
            effects.push(Effect::Request { connection, chunks });
        }
        for (token, result) in done {
            self.done.push(Done { token, peer: id, result, tags: std::mem::take(&mut tags) });
        }
        if let Some(reason) = broken {
            self.fail(now, id, &reason, Failure::Disconnected, effects);
        }
    }

    fn fail(&mut self, now: Time, id: NodeId, reason: &str, failure: Failure, effects: &mut Vec<Effect>) {
        let Some(mut peer) = self.peers.remove(&id) else {
            debug_assert!(false, "a connection belongs to a known peer");
            return;
        };
        let lasted_us = peer.ready_us(now);
        self.drop_connection(&mut peer, effects);
        self.done.extend(peer.fail_all(id, failure));
        let backoff_us = self.backoff_us(peer.failures).saturating_sub(lasted_us);
        if let Some(text) = peer.back_off(now.monotonic_us.saturating_add(backoff_us), id, reason) {
            effects.push(Effect::Log { level: crate::event::Level::Info, text });
        }
        self.peers.insert(id, peer);
    }

    fn drop_connection(&mut self, peer: &mut Peer<T>, effects: &mut Vec<Effect>) {
        if let Some(connection) = peer.take_connection()
            && self.by_connection.remove(&connection).is_some()
        {
            effects.push(Effect::Close { connection });
        }
    }

    /// Returns the reconnect backoff. It doubles with each consecutive failure, up to the maximum, and then gets a
    /// random jitter of up to 20%.
    fn backoff_us(&mut self, failures: u32) -> u64 {
        let PeerSettings { reconnect_backoff_ms: first, reconnect_backoff_ms_max: max, .. } = self.settings;
        let ms = backoff::exponential(first, max, failures);
        let us = ms.saturating_mul(1000);
        (us - us / 5).saturating_add(self.random.below((us / 5 * 2).max(1)))
    }
}
