//! Throttles connections that exceed a quota. A muted connection is not read until its throttle time has passed. A new
//! connection from an address that connects too often is held open for a while and then closed, so that its client does
//! not retry immediately.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpStream};

use actor::event::ConnectionId;
use platform::Time;

use super::{Actor, Reactor, mark_dirty};
use crate::network::address_quotas::AddressQuotas;
use crate::network::limits::Slot;

/// The maximum number of connections over the connection rate quota that are held open to delay retries. Any more are
/// closed immediately.
const REFUSED_MAX: usize = 256;

#[derive(Default)]
pub struct Throttling {
    pub addresses: AddressQuotas,
    /// The muted connections, ordered by when they are to be unmuted.
    pub muted: BTreeSet<(u64, ConnectionId)>,
    /// Connections that exceeded the connection rate quota and are being held open, ordered by when they are to be
    /// closed.
    refused: BTreeMap<(u64, SocketAddr), (TcpStream, Slot)>,
    /// The earliest time at which an entry of `muted` or `refused` may be due.
    pub due_us: Option<u64>,
}

impl Throttling {
    fn update_due(&mut self) {
        let unmute = self.muted.first().map(|(at_us, _)| *at_us);
        let close = self.refused.keys().next().map(|(at_us, _)| *at_us);
        self.due_us = unmute.into_iter().chain(close).min();
    }

    pub fn close_at(&mut self, at_us: u64, peer: SocketAddr, socket: TcpStream, slot: Slot) {
        if self.refused.len() < REFUSED_MAX {
            self.refused.insert((at_us, peer), (socket, slot));
            self.update_due();
        }
    }
}

impl<A: Actor> Reactor<A> {
    /// Sets the time at which the mute of a connection ends.
    pub(super) fn mute(&mut self, id: ConnectionId, until_us: u64) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        self.throttling.muted.remove(&(connection.muted_until_us, id));
        connection.muted_until_us = until_us;
        self.throttling.muted.insert((connection.muted_until_us, id));
        self.throttling.update_due();
        mark_dirty(connection, &mut self.dirty);
    }

    /// Handles expired throttle times: unmutes connections, and closes those that were held open for exceeding the
    /// connection rate quota.
    pub(super) fn end_throttles(&mut self, now: Time) {
        self.throttling.refused.retain(|(at_us, _), _| *at_us > now.monotonic_us);
        while let Some(&(_, id)) =
            self.throttling.muted.first().filter(|(at_us, _)| *at_us <= now.monotonic_us)
        {
            self.throttling.muted.pop_first();
            if let Some(connection) = self.connections.get_mut(id) {
                tracing::debug!("{}: was muted by a quota and is read again", connection.peer_name());
                connection.last_active_us = now.monotonic_us;
                mark_dirty(connection, &mut self.dirty);
            }
            self.deliver_frames(now, id);
        }
        self.throttling.update_due();
    }
}
