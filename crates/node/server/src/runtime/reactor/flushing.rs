//! The end of a turn: writes the output of each connection once, and updates the events that epoll waits for.

use std::os::fd::AsFd;

use actor::event::ConnectionId;
use platform::Time;
use rustix::event::epoll::{self, EventData, EventFlags};

use super::memory::update_held;
use super::{Actor, Reactor};
use crate::network::output::{FlushStatus, is_read_error};

impl<A: Actor> Reactor<A> {
    /// Writes the queued output of each connection marked as dirty, and updates its epoll registration.
    pub(super) fn flush(&mut self, now: Time) {
        for id in std::mem::take(&mut self.dirty) {
            let Some(connection) = self.connections.get_mut(id) else { continue };
            connection.dirty = false;
            let keep = self.flush_one(id, now);
            if !keep {
                self.close(now, id);
            }
        }
    }

    /// Writes one connection's queued output. Returns false if the connection must be closed.
    pub(super) fn flush_one(&mut self, id: ConnectionId, now: Time) -> bool {
        let Some(connection) = self.connections.get_mut(id) else { return true };
        if !connection.socket_full && !connection.warming && connection.has_output() {
            match connection.flush() {
                Ok(FlushStatus::Cold) => {
                    if let Some(slice) = connection.output.cold_piece() {
                        connection.warming = true;
                        self.disk.warm(slice, id, self.own.clone());
                    }
                }
                Ok(_) => {}
                Err(why) if is_read_error(&why) => {
                    let text =
                        format!("{}: closed, because records cannot be read: {why}", connection.peer_name());
                    self.warn_about_client(now, &text);
                    self.abandon(id);
                }
                Err(why) => {
                    tracing::debug!("{}: closed: {why}", connection.peer_name());
                    self.abandon(id);
                }
            }
        }
        let Some(connection) = self.connections.get_mut(id) else { return true };
        if connection.is_done() || connection.closing && !connection.has_output() {
            return false;
        }
        update_held(connection, &mut self.held);
        let reads = self.may_read(id, now);
        let Some(connection) = self.connections.get_mut(id) else { return true };
        if reads && connection.has_buffered_input() {
            self.buffered_input.push(id);
        }
        let mut interest = EventFlags::empty();
        interest.set(EventFlags::IN, reads);
        interest.set(EventFlags::OUT, connection.socket_full);
        if interest != connection.interest && !connection.is_gone() {
            connection.interest = interest;
            let data = EventData::new_u64(id.0);
            return epoll::modify(&self.epoll, connection.socket.as_fd(), data, interest).is_ok();
        }
        true
    }
}
