//! Reads from connections, passes their frames to the actor, and closes them.

use actor::event::{ActorId, ConnectionId, Effect, Event};
use platform::Time;
use rustix::event::epoll::{self, EventFlags};

use super::memory::update_held;
use super::{Actor, Reactor, mark_dirty};
use crate::network::connection::{ReadEnd, ReadLimits, TcpConnection};
use crate::network::frames::FrameError;
use crate::network::parts::{Frame, ends_request};
use crate::network::request_memory::{FreeMemory, HeldBytes};

/// The maximum size of a response from another node.
const RESPONSE_MAX: usize = 256 << 20;

/// Whether the size of a frame is really the start of a TLS record: an alert or a handshake message.
fn looks_like_tls(size: usize) -> bool {
    matches!(size >> 16, 0x1503 | 0x1603)
}

impl<A: Actor> Reactor<A> {
    /// Reads the connections whose TLS session holds input, as if epoll had reported them. A dirty connection has had
    /// its event in this turn, and the flush lists it again.
    pub(super) fn read_buffered_input(&mut self, now: Time) {
        for id in std::mem::take(&mut self.buffered_input) {
            let is_read = |one: &mut TcpConnection| !one.dirty && one.interest.contains(EventFlags::IN);
            if self.connections.get_mut(id).is_some_and(is_read) {
                self.on_socket(now, id, EventFlags::IN);
            }
        }
    }

    pub(super) fn on_socket(&mut self, now: Time, id: ConnectionId, flags: EventFlags) {
        if self.dials.has(id) {
            let progress = self.dials.on_socket(id, &self.epoll);
            return self.on_dial(now, id, progress);
        }
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.last_active_us = now.monotonic_us;
        if flags.contains(EventFlags::OUT) {
            connection.socket_full = false;
            mark_dirty(connection, &mut self.dirty);
        }
        if !flags.intersects(EventFlags::IN | EventFlags::HUP | EventFlags::ERR) {
            return;
        }
        if connection.closing {
            // A closing connection delivers no more frames to the actor, so do not read from it. Remove it if the peer
            // has hung up or the socket has failed.
            if flags.intersects(EventFlags::HUP | EventFlags::ERR) {
                self.remove(id);
            }
            return;
        }
        if !connection.is_open() {
            // The connection is no longer being read, so this event can only mean that the connection has ended.
            return self.abandon(id);
        }
        connection.update_progress(now.monotonic_us);
        // A connection that has hung up or failed is read even if memory is scarce. Otherwise epoll would keep
        // reporting the same event.
        let is_over = flags.intersects(EventFlags::HUP | EventFlags::ERR);
        let free_memory = if is_over { FreeMemory::ALL } else { self.free_memory() };
        let Some(connection) = self.connections.get_mut(id) else { return };
        let awaits_login = connection.awaits_login();
        let is_new = connection.introduction.is_some();
        let frame_max =
            if connection.is_dialed() { RESPONSE_MAX } else { self.settings.frame_max_of(connection) };
        let limits = ReadLimits { frame_max, held_max: self.settings.held_max_of(connection), free_memory };
        let end = connection.read(&mut self.scratch, limits);
        if awaits_login && !self.count_login_bytes(id) {
            self.warn_closed(now, id, "too many clients are sending large requests before authentication");
            return self.close(now, id);
        }
        if is_new && end.is_ok() && self.move_if_asked(now, id) {
            return;
        }
        self.deliver_frames(now, id);
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.update_progress(now.monotonic_us);
        update_held(connection, &mut self.held);
        match end {
            Ok(()) => mark_dirty(connection, &mut self.dirty),
            Err(ReadEnd::Invalid(why)) => {
                let hint = match why {
                    FrameError::TooLarge { size, .. } if looks_like_tls(size) => {
                        " (the peer uses TLS, but this side of the connection does not)"
                    }
                    FrameError::TooLarge { .. } if awaits_login => {
                        " (sasl.server.max.receive.size, before authentication)"
                    }
                    FrameError::TooLarge { .. } if !id.is_dialed() => " (socket.request.max.bytes)",
                    _ => "",
                };
                self.warn_closed(now, id, &format!("{why}{hint}"));
                self.stop_reading(id);
            }
            Err(ReadEnd::Failed(why)) => {
                tracing::debug!("{}: closed: {why}", connection.peer_name());
                self.abandon(id);
            }
            // The quorum's only clients are other nodes, so a closed connection means that another node's process has
            // ended. The quorum must learn this at once, even if it is still holding back the response to a fetch from
            // that node.
            Err(ReadEnd::Closed) if self.id == ActorId::Quorum => self.abandon(id),
            Err(ReadEnd::Closed) => self.stop_reading(id),
        }
    }

    /// Stops reading. Complete requests are still answered before the connection is closed.
    fn stop_reading(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.stop_reading();
        mark_dirty(connection, &mut self.dirty);
    }

    /// Stops reading and writing after the connection has failed. Complete requests are still carried out. The
    /// socket is removed from epoll, which would otherwise report it again and again.
    pub(super) fn abandon(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        if !connection.is_gone() {
            let _ = epoll::delete(&self.epoll, &connection.socket);
            connection.abandon();
        }
        mark_dirty(connection, &mut self.dirty);
    }

    /// Passes as many of a connection's queued frames to the actor as the limits currently allow.
    pub(super) fn deliver_frames(&mut self, now: Time, id: ConnectionId) {
        while let Some(connection) = self.connections.get_mut(id) {
            if !connection.may_deliver(self.settings.unanswered_max, now.monotonic_us) {
                return;
            }
            let Some(Frame { bytes, part }) = connection.take_next(now.monotonic_us) else { return };
            self.traffic.bytes_received += bytes.len() as u64;
            let has_more = connection.has_undelivered();
            if id.is_dialed() {
                self.on_dialed_frame(now, id, bytes);
                continue;
            }
            if connection.unclassified.is_some() && !self.classify(now, id, &bytes) {
                return;
            }
            if ends_request(part)
                && let Some(&[key, key_low, version, version_low]) = bytes.first_chunk::<4>()
                && let Some(api) = self.traffic.api_mut(i16::from_be_bytes([key, key_low]))
            {
                api.on_request(i16::from_be_bytes([version, version_low]));
                self.traffic.queued_requests += 1;
            }
            let earlier_effects = self.effects.len();
            self.step(now, Event::Frame { connection: id, bytes });
            if !has_more {
                return;
            }
            // Apply `Mute` effects now rather than at the end of the turn, because muting must hold back the very next
            // frame.
            for at in earlier_effects..self.effects.len() {
                if let Effect::Mute { connection, until_monotonic_us } = self.effects[at] {
                    self.mute(connection, until_monotonic_us);
                }
            }
        }
    }

    pub(super) fn close(&mut self, now: Time, id: ConnectionId) {
        if let Some(connection) = self.remove(id)
            && !connection.closing
        {
            self.step(now, Event::ConnectionClosed { connection: id });
        }
    }

    pub(super) fn remove(&mut self, id: ConnectionId) -> Option<TcpConnection> {
        let mut connection = self.detach(id)?;
        if let Some(tls) = &mut connection.tls {
            tls.close(&connection.socket);
        }
        Some(connection)
    }

    /// Takes a connection out of this thread's tables and totals, and leaves it open.
    pub(super) fn detach(&mut self, id: ConnectionId) -> Option<TcpConnection> {
        let connection = self.connections.remove(id)?;
        self.settings.request_memory.change_login_bytes(connection.login_bytes, 0);
        self.throttling.muted.remove(&(connection.muted_until_us, id));
        self.held.change(connection.counted_bytes, HeldBytes::default());
        if let Some(listener) = connection.listener() {
            self.traffic.on_closed(usize::from(listener.0));
        }
        Some(connection)
    }

    /// Logs why a connection is closed.
    pub(super) fn warn_closed(&mut self, now: Time, id: ConnectionId, why: &str) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let peer = connection.peer_name();
        self.warn_about_client(now, &format!("{peer}: closed: {why}"));
    }
}
