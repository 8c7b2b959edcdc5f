//! Decides which connections may be read while the memory for requests is limited. A connection starves, which means
//! that it is not read, until there is memory for its request. A connection whose request has stalled is closed, so
//! that others can use its memory.

use std::collections::VecDeque;

use actor::event::ConnectionId;
use platform::Time;

use super::{Actor, Reactor, mark_dirty};
use crate::connection::TcpConnection;
use crate::request_memory::{HeldBytes, Permit, RequestKind, Room, take_produce_bytes_change};

/// How often a thread with starved connections checks whether other threads have freed memory.
const RECHECK_US: u64 = 10_000;
/// The largest number of connections that resume in one turn, because each of them may fill the free memory.
const RESUMED_PER_TURN: usize = 64;

/// Connections that are not read because the memory for their requests is full. The one that has waited longest
/// comes first.
#[derive(Debug, Default)]
pub struct StarvedConnections {
    produce: VecDeque<ConnectionId>,
    others: VecDeque<ConnectionId>,
    /// The time of the next check while no memory is free. Even then, a connection can continue if the permit is
    /// free.
    recheck_at_us: u64,
}

impl StarvedConnections {
    fn of(&mut self, kind: RequestKind) -> &mut VecDeque<ConnectionId> {
        match kind {
            RequestKind::Produce => &mut self.produce,
            RequestKind::Other => &mut self.others,
        }
    }

    pub fn next_recheck(&self, now_us: u64) -> Option<u64> {
        let is_empty = self.produce.is_empty() && self.others.is_empty();
        (!is_empty).then_some(self.recheck_at_us.min(now_us + RECHECK_US))
    }
}

/// Updates the thread's total with the bytes that a connection holds now.
pub fn update_held(connection: &mut TcpConnection, held: &mut HeldBytes) {
    let now = connection.held();
    held.change(connection.counted_bytes, now);
    connection.counted_bytes = now;
}

impl<A: Actor> Reactor<A> {
    /// The free memory from the view of this thread, including the requests that it has read and written in this turn.
    pub(super) fn room(&mut self) -> Room {
        self.held.unwritten += take_produce_bytes_change();
        self.settings.request_memory.room(self.reported_held, self.held)
    }

    /// Reports the bytes that this thread holds. This runs at the end of a turn.
    pub(super) fn report_held(&mut self) {
        self.held.unwritten += take_produce_bytes_change();
        self.settings.request_memory.change(self.reported_held, self.held);
        self.reported_held = self.held;
    }

    /// Whether the connection may be read now. If the memory for its requests is full, it starves until there is
    /// room or until it gets the permit.
    pub(super) fn may_read(&mut self, id: ConnectionId, now: Time) -> bool {
        let room = self.room();
        let Some(connection) = self.connections.get_mut(id) else { return false };
        let (unanswered_max, held_max) = (self.settings.unanswered_max, self.settings.held_max);
        let wants = connection.wants_read(unanswered_max, held_max, now.monotonic_us);
        if connection.permit.is_some() && (!wants || connection.is_idle()) {
            connection.permit = None;
            self.starved.recheck_at_us = 0;
        }
        if !wants {
            return false;
        }
        let Some(kind) = connection.blocked_kind(room) else { return true };
        if !std::mem::replace(&mut connection.starved, true) {
            let queue = self.starved.of(kind);
            queue.push_back(id);
            if queue.len() == 1 {
                self.starved.recheck_at_us = 0;
            }
        }
        false
    }

    /// Resumes starved connections if there is free memory. Otherwise one of them may get the permit.
    pub(super) fn wake_starved(&mut self, now: Time) {
        if self.starved.next_recheck(now.monotonic_us).is_none() {
            return;
        }
        let room = self.room();
        let is_time = self.starved.recheck_at_us <= now.monotonic_us;
        if is_time {
            self.starved.recheck_at_us = now.monotonic_us + RECHECK_US;
        }
        for kind in [RequestKind::Produce, RequestKind::Other] {
            if room.is_for(kind) {
                let queue = self.starved.of(kind);
                let woken: Vec<_> = queue.drain(..queue.len().min(RESUMED_PER_TURN)).collect();
                woken.into_iter().for_each(|id| self.resume(now, id, None));
            } else if is_time {
                self.give_permit(now, kind);
            }
        }
    }

    /// Gives the permit to the first connection that has unread bytes and no unanswered request except Produce
    /// requests.
    fn give_permit(&mut self, now: Time, kind: RequestKind) {
        let Some(permit) = self.settings.request_memory.permit(kind, self.settings.frame_max) else { return };
        let (queue, connections) = (self.starved.of(kind), &mut self.connections);
        queue.retain(|id| connections.get_mut(*id).is_some());
        let may_have = |id: &ConnectionId| connections.get_mut(*id).is_some_and(|one| one.can_use_permit());
        if let Some(id) = queue.iter().position(may_have).and_then(|at| queue.remove(at)) {
            self.resume(now, id, Some(permit));
        }
    }

    fn resume(&mut self, now: Time, id: ConnectionId, permit: Option<Permit>) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.resume(now.monotonic_us, permit);
        mark_dirty(connection, &mut self.dirty);
    }

    /// Closes connections with stalled requests while memory is scarce, so that starved connections can use it.
    pub(super) fn close_stalled(&mut self, now: Time) {
        let room = self.room();
        if room.produce && room.others {
            return;
        }
        let stalled_after_us = self.settings.stalled_after_us;
        let stalled = |one: &TcpConnection| {
            one.holds_scarce_memory(room) && one.is_stalled(stalled_after_us, now.monotonic_us)
        };
        for id in self.connections.ids(stalled) {
            self.warn_closed(
                now,
                id,
                "its request stopped arriving while the node was short of request memory",
            );
            self.close(now, id);
        }
    }
}
