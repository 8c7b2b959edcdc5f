//! Moves a follower's connection to the shard that owns the partitions that it will fetch. Otherwise each of its fetches
//! would pass between two threads five times. The client id of the first request names the shard, and the move happens
//! before an actor has seen any request, so no state of an actor moves.

use actor::event::{ActorId, ConnectionId, Event};
use platform::Time;
use rustix::event::epoll;

use super::{Actor, Mail, Reactor};
use crate::network::connection::{Introduction, TcpConnection};
use crate::network::request_memory::HeldBytes;

impl<A: Actor> Reactor<A> {
    /// Returns true if the connection has gone to another thread.
    pub(super) fn move_if_asked(&mut self, now: Time, id: ConnectionId) -> bool {
        let Some(connection) = self.connections.get_mut(id) else { return false };
        let Some((introduction, request)) = connection.take_introduction() else { return false };
        let shards = self.mailboxes.shard_count() as u16;
        let wanted = client_id(&request).and_then(|client_id| broker::shard_of_follower(client_id, shards));
        let Some(owner) = wanted.map(ActorId::Shard) else { return false };
        if owner == self.id || self.id == ActorId::Quorum {
            return false;
        }
        let Some(mut connection) = self.detach(id) else { return false };
        let _ = epoll::delete(&self.epoll, &connection.socket);
        connection.login_bytes = 0;
        connection.counted_bytes = HeldBytes::default();
        connection.permit = None;
        connection.starved = false;
        connection.dirty = false;
        self.step(now, Event::ConnectionClosed { connection: id });
        self.mailboxes.post(owner, Mail::Moved(Box::new(connection), introduction));
        true
    }

    pub(super) fn on_moved(&mut self, now: Time, mut connection: TcpConnection, introduction: &Introduction) {
        // The listener may have been closed while no thread had the connection.
        if introduction.security.is_closed() {
            return;
        }
        let id = self.connections.next_id();
        connection.id = id;
        // The flush of this turn counts the connection's memory, and decides whether to read more.
        super::mark_dirty(&mut connection, &mut self.dirty);
        if self.attach(now, connection, introduction.principal.clone()) {
            self.deliver_frames(now, id);
        }
    }
}

pub(super) fn client_id(request: &[u8]) -> Option<&str> {
    let (length, rest) = request.get(8..)?.split_first_chunk()?;
    let length = usize::try_from(i16::from_be_bytes(*length)).ok()?;
    str::from_utf8(rest.get(..length)?).ok()
}
