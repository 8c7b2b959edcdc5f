//! Decides which connections may be read when request memory is scarce. A connection is not read until there is memory
//! for its request; such a connection is called starved. A connection whose request has stalled is closed, so that
//! other connections can use its memory.

use std::collections::VecDeque;

use actor::event::ConnectionId;
use platform::Time;

use super::{Actor, Reactor, mark_dirty};
use crate::network::connection::TcpConnection;
use crate::network::request_memory::{FreeMemory, HeldBytes, Permit, RequestKind, take_produce_bytes_change};

/// How often a thread checks whether other threads have freed request memory, while some of its connections are waiting
/// for it.
const RECHECK_US: u64 = 10_000;
/// The maximum number of memory-starved connections to resume per turn. It is limited because each of them may use up
/// the free request memory.
const RESUMED_PER_TURN: usize = 64;
/// Ordinary logins need no more than this, and go on when the memory for logins is full.
const SMALL_LOGIN_BYTES: usize = 16 << 10;

/// Connections on which reading is paused because the request memory limit has been reached. In each queue, the
/// longest-waiting connection comes first.
#[derive(Debug, Default)]
pub struct StarvedConnections {
    produce: VecDeque<ConnectionId>,
    others: VecDeque<ConnectionId>,
    /// When to check the starved connections again while no memory is free. Even without free memory, one connection
    /// can continue if the `Permit` has become available.
    recheck_at_us: u64,
}

impl StarvedConnections {
    fn of(&mut self, kind: RequestKind) -> &mut VecDeque<ConnectionId> {
        match kind {
            RequestKind::Produce => &mut self.produce,
            RequestKind::Other => &mut self.others,
        }
    }

    pub fn count(&self) -> usize {
        self.produce.len() + self.others.len()
    }

    pub fn next_recheck(&self, now_us: u64) -> Option<u64> {
        let is_empty = self.produce.is_empty() && self.others.is_empty();
        (!is_empty).then_some(self.recheck_at_us.min(now_us + RECHECK_US))
    }
}

/// Updates `held`, this thread's request memory total, with the bytes that `connection` now holds.
pub fn update_held(connection: &mut TcpConnection, held: &mut HeldBytes) {
    let now = connection.held();
    held.change(connection.counted_bytes, now);
    connection.counted_bytes = now;
}

impl<A: Actor> Reactor<A> {
    /// The free request memory as this thread sees it, taking into account the requests that it has read or written to
    /// the log in this turn.
    pub(super) fn free_memory(&mut self) -> FreeMemory {
        self.held.unwritten += take_produce_bytes_change();
        self.settings.request_memory.free_memory(self.reported_held, self.held)
    }

    /// Counts what has arrived from a client that has not logged in. Returns false if the node has no memory for it.
    pub(super) fn count_login_bytes(&mut self, id: ConnectionId) -> bool {
        let Some(connection) = self.connections.get_mut(id) else { return true };
        let arrived = connection.arrived_before_login();
        let memory = &self.settings.request_memory;
        memory.change_login_bytes(connection.login_bytes, arrived);
        connection.login_bytes = arrived;
        arrived <= SMALL_LOGIN_BYTES || !memory.is_login_memory_exceeded()
    }

    /// Adds the change in this thread's request memory usage to the node-wide total. Runs at the end of each turn.
    pub(super) fn report_held(&mut self) {
        self.held.unwritten += take_produce_bytes_change();
        self.settings.request_memory.change(self.reported_held, self.held);
        self.reported_held = self.held;
    }

    /// Whether the connection may be read now. If there is no memory left for its kind of request, the connection is
    /// marked as starved and waits until memory is freed or it gets the `Permit`.
    pub(super) fn may_read(&mut self, id: ConnectionId, now: Time) -> bool {
        let free_memory = self.free_memory();
        let Some(connection) = self.connections.get_mut(id) else { return false };
        let (unanswered_max, held_max) =
            (self.settings.unanswered_max, self.settings.held_max_of(connection));
        let wants = connection.wants_read(unanswered_max, held_max, now.monotonic_us);
        if connection.permit.is_some() && (!wants || connection.is_idle()) {
            connection.permit = None;
            self.starved.recheck_at_us = 0;
        }
        if !wants {
            return false;
        }
        let Some(kind) = connection.blocked_kind(free_memory) else { return true };
        if !std::mem::replace(&mut connection.starved, true) {
            let queue = self.starved.of(kind);
            queue.push_back(id);
            if queue.len() == 1 {
                self.starved.recheck_at_us = 0;
            }
        }
        false
    }

    /// Resumes the connections that are waiting for request memory, if some is free. Otherwise, one of them may get a
    /// `Permit` to read one request beyond the limit.
    pub(super) fn wake_starved(&mut self, now: Time) {
        if self.starved.next_recheck(now.monotonic_us).is_none() {
            return;
        }
        let free_memory = self.free_memory();
        let is_time = self.starved.recheck_at_us <= now.monotonic_us;
        if is_time {
            self.starved.recheck_at_us = now.monotonic_us + RECHECK_US;
        }
        for kind in [RequestKind::Produce, RequestKind::Other] {
            if free_memory.is_for(kind) {
                let queue = self.starved.of(kind);
                let woken: Vec<_> = queue.drain(..queue.len().min(RESUMED_PER_TURN)).collect();
                woken.into_iter().for_each(|id| self.resume(now, id, None));
            } else if is_time {
                self.give_permit(now, kind);
            }
        }
    }

    /// Lets one memory-starved connection read a request beyond the memory limit. The `Permit` goes to the first
    /// connection that has unread bytes and no unanswered requests other than Produce.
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

    /// While request memory is exhausted, closes connections that have stalled in the middle of a request, to free
    /// their memory for waiting connections.
    pub(super) fn close_stalled(&mut self, now: Time) {
        let free_memory = self.free_memory();
        if free_memory.produce && free_memory.others {
            return;
        }
        let stalled_after_us = self.settings.stalled_after_us;
        let stalled = |one: &TcpConnection| {
            one.holds_scarce_memory(free_memory) && one.is_stalled(stalled_after_us, now.monotonic_us)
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
