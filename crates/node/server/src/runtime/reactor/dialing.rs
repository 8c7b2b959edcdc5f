//! Opens and secures connections for the actor, and tells it when they are open or have failed.
//!
//! The quorum learns of a failed handshake or login, or a lack of descriptors, as a closed connection: a failed dial would
//! make the quorum take the other node for dead. Shards get a failed dial, which has the cause.

use std::net::TcpStream;
use std::sync::Arc;

use actor::event::{ActorId, Address, ConnectionId, Event};
use bytes::Bytes;
use platform::Time;
use protocol::Chunk;
use rustix::event::epoll::{self, EventData, EventFlags};

use super::{Actor, Mail, Reactor, mark_dirty};
use crate::network::connection::{Side, TcpConnection};
use crate::network::dial::DialStatus;
use crate::network::retransmissions;
use crate::network::transport::{Handshake, NodeLogin, RequestStep, Route, TlsSession};

/// A connection to a secure listener that is not open yet.
pub struct SecureDial {
    address: Address,
    route: Route,
}

impl<A: Actor> Reactor<A> {
    pub(super) fn dial(&mut self, now: Time, id: ConnectionId, address: Address, is_probe: bool) {
        if !is_probe {
            // The quorum sends requests only to controllers, and a shard only to brokers.
            match self.settings.transport.keys.route(self.id == ActorId::Quorum) {
                Ok(Route { tls: None, login: None }) => {}
                Ok(route) => {
                    drop(self.secure_dials.insert(id, SecureDial { address: address.clone(), route }))
                }
                Err(why) => return self.fail_secure_dial(now, id, &address, &why),
            }
        }
        let progress = self.dials.begin(id, &address, &self.epoll, &self.own);
        self.on_dial(now, id, progress);
    }

    pub(super) fn on_dial(&mut self, now: Time, id: ConnectionId, progress: DialStatus) {
        let socket = match progress {
            DialStatus::Waiting => return,
            DialStatus::Failed(reason) => {
                self.secure_dials.remove(&id);
                // Without a free descriptor, the failure says nothing about the other node.
                if let Err(error) = self.epoll.try_clone() {
                    self.warn_about_client(now, &format!("cannot connect to other nodes: {error}"));
                    return self.report_rejection(now, id, reason);
                }
                return self.step(now, Event::DialFailed { connection: id, reason });
            }
            DialStatus::Connected(socket) => socket,
        };
        let Some(SecureDial { address, route: Route { tls: Some(keys), .. } }) = self.secure_dials.get(&id)
        else {
            return self.open_dialed(now, id, socket, None);
        };
        let _ = epoll::delete(&self.epoll, &socket);
        let (transport, own) = (&self.settings.transport, self.own.clone());
        let done = move |handshake| own.send(Mail::DialSecured(id, Box::new(handshake)));
        let host = Arc::clone(&address.host);
        transport.handshakes.connect(socket, Arc::clone(keys), host, transport.login_timeout, done);
    }

    pub(super) fn on_dial_secured(&mut self, now: Time, id: ConnectionId, handshake: Handshake) {
        // The entry is missing if the actor has given up meanwhile.
        let Some(address) = self.secure_dials.get(&id).map(|dial| dial.address.clone()) else { return };
        let registered = handshake.and_then(|established| {
            let added =
                epoll::add(&self.epoll, &established.socket, EventData::new_u64(id.0), EventFlags::OUT);
            Ok(added.map(|()| established).map_err(std::io::Error::from)?)
        });
        match registered {
            Ok(established) => self.open_dialed(now, id, established.socket, Some(established.session)),
            Err(why) => self.fail_secure_dial(now, id, &address, &why.to_string()),
        }
    }

    fn fail_secure_dial(&mut self, now: Time, id: ConnectionId, address: &Address, why: &str) {
        self.secure_dials.remove(&id);
        self.warn_about_client(now, &format!("cannot connect to the node at {address}: {why}"));
        self.report_rejection(now, id, why.to_owned());
    }

    fn report_rejection(&mut self, now: Time, connection: ConnectionId, reason: String) {
        let event = match self.id {
            ActorId::Quorum => Event::ConnectionClosed { connection },
            ActorId::Shard(_) => Event::DialFailed { connection, reason },
        };
        self.step(now, event);
    }

    fn open_dialed(&mut self, now: Time, id: ConnectionId, socket: TcpStream, tls: Option<Box<TlsSession>>) {
        let side =
            Side::Dialed { _slot: self.settings.transport.limits.take_dialed(socket.peer_addr().ok()) };
        let mut connection = TcpConnection::new(id, socket, side, now.monotonic_us);
        // The socket is registered with epoll from the connection attempt, which only waited for it to become writable.
        connection.interest = EventFlags::OUT;
        connection.tls = tls;
        if let Some(SecureDial { address, route: Route { login: Some(login), .. } }) =
            self.secure_dials.remove(&id)
        {
            let shards = self.mailboxes.shard_count() as u16;
            connection.node_login = Some(Box::new(NodeLogin::new(login, address.host, self.id, shards)));
        }
        mark_dirty(&mut connection, &mut self.dirty);
        self.connections.insert(connection);
        self.prepare_login(id);
        self.step(now, Event::Dialed { connection: id });
    }

    /// Sends a request of the actor, at once or after a login.
    pub(super) fn send_request(&mut self, now: Time, id: ConnectionId, chunks: Vec<Chunk>) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.last_active_us = now.monotonic_us;
        let step = match &mut connection.node_login {
            Some(login) => login.on_request(now.monotonic_us, chunks),
            None => RequestStep { send: chunks, prepare: false },
        };
        connection.push(step.send);
        mark_dirty(connection, &mut self.dirty);
        if step.prepare {
            self.prepare_login(id);
        }
    }

    pub(super) fn count_retransmissions(&mut self, now: Time, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        if let Some(count) = retransmissions::count(&connection.socket) {
            self.step(now, Event::Retransmissions { connection: id, count });
        }
    }

    /// Has a worker prepare a login, if the connection needs one.
    fn prepare_login(&mut self, id: ConnectionId) {
        let Some(node_login) = self.connections.get_mut(id).and_then(|one| one.node_login.as_ref()) else {
            return;
        };
        // The settings of the login may have changed since the connection was opened.
        let newest =
            self.settings.transport.keys.route(self.id == ActorId::Quorum).ok().and_then(|route| route.login);
        let login = newest.filter(|new| new.mechanism() == node_login.login.mechanism());
        let (login, host) =
            (login.unwrap_or_else(|| Arc::clone(&node_login.login)), Arc::clone(&node_login.host));
        let own = self.own.clone();
        let done = move |exchange| own.send(Mail::LoginPrepared(id, Box::new(exchange)));
        self.settings.transport.handshakes.prepare_login(login, host, done);
    }

    /// Passes a response to the actor, unless it belongs to a login.
    pub(super) fn on_dialed_frame(&mut self, now: Time, id: ConnectionId, bytes: Bytes) {
        let login = self.connections.get_mut(id).and_then(|connection| connection.node_login.as_mut());
        if login.is_none_or(|login| login.is_for_actor()) {
            return self.step(now, Event::Frame { connection: id, bytes });
        }
        self.continue_login(now, id, |login| login.on_response(now.monotonic_us, bytes));
    }

    /// Runs one step of a connection's login, and sends what it returns. Closes the connection if the step fails.
    pub(super) fn continue_login(
        &mut self,
        now: Time,
        id: ConnectionId,
        step: impl FnOnce(&mut NodeLogin) -> Result<Vec<Chunk>, String>,
    ) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let Some(login) = &mut connection.node_login else { return };
        match step(login) {
            Ok(chunks) => {
                connection.push(chunks);
                mark_dirty(connection, &mut self.dirty);
            }
            Err(why) => {
                let text = format!("cannot authenticate to the node at {}: {why}", connection.peer_name());
                self.warn_about_client(now, &text);
                if self.remove(id).is_some_and(|connection| !connection.closing) {
                    self.report_rejection(now, id, format!("authentication fails: {why}"));
                }
            }
        }
    }
}
