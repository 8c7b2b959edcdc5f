//! Opens connections for the actor, and tells it when they are open or have failed.

use actor::event::{Address, ConnectionId, Event};
use metadata::configs::SecurityProtocol;
use platform::Time;
use rustix::event::epoll::EventFlags;

use super::{Actor, Reactor, mark_dirty};
use crate::connection::{Side, TcpConnection};
use crate::dial::DialStatus;

impl<A: Actor> Reactor<A> {
    pub(super) fn dial(
        &mut self,
        now: Time,
        id: ConnectionId,
        address: &Address,
        security: SecurityProtocol,
    ) {
        let progress = match security {
            SecurityProtocol::Plaintext => self.dials.begin(id, address, &self.epoll, &self.own),
            other => DialStatus::Failed(format!(
                "security protocol {} is not supported, only PLAINTEXT",
                other.name()
            )),
        };
        self.on_dial(now, id, progress);
    }

    pub(super) fn on_dial(&mut self, now: Time, id: ConnectionId, progress: DialStatus) {
        let event = match progress {
            DialStatus::Waiting => return,
            DialStatus::Failed(reason) => Event::DialFailed { connection: id, reason },
            DialStatus::Connected(socket) => {
                let mut connection = TcpConnection::new(id, socket, Side::Dialed, now.monotonic_us);
                // The socket is still registered with epoll from the connection attempt, which only waited for it to
                // become writable.
                connection.interest = EventFlags::OUT;
                mark_dirty(&mut connection, &mut self.dirty);
                self.connections.insert(connection);
                Event::Dialed { connection: id }
            }
        };
        self.actor.step(now, event, &mut self.effects);
    }
}
