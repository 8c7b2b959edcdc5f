//! Accepts connections and passes each one to the thread that will serve it, after its TLS handshake if it has one.

use std::net::TcpStream;
use std::sync::Arc;

use actor::authentication::ANONYMOUS;
use actor::client_counts::Rejection;
use actor::event::{ActorId, Event, ListenerId};
use platform::Time;
use rustix::event::epoll::{self, EventData, EventFlags};
use rustix::io::Errno;

use super::{Actor, LISTENERS, Mail, Notice, Reactor, mark_dirty};
use crate::network::acceptor::{Accepted, Acceptor, Arrival};
use crate::network::connection::{Introduction, Side, TcpConnection};
use crate::network::limits::LimitReached;
use crate::network::transport::{Handshake, HandshakeError, HandshakeOptions, TlsSession};
use crate::observability::audit;

/// How long to stop accepting after `accept` fails. The usual cause, too many open files, does not go away immediately.
const ACCEPT_BACKOFF_US: u64 = 200_000;

/// Formats the error message for a listener that cannot be registered with epoll.
fn accepts_no_more(acceptor: &Acceptor, error: Errno) -> String {
    let address = acceptor.address().map_or_else(|_| "an unknown address".to_owned(), |one| one.to_string());
    format!("the listener on {address} accepts no more connections: {error}")
}

impl<A: Actor> Reactor<A> {
    pub(super) fn listen(&mut self, acceptors: Vec<Acceptor>) {
        for acceptor in acceptors {
            let free = self.acceptors.iter().position(Option::is_none);
            let index = free.unwrap_or_else(|| {
                self.acceptors.push(None);
                self.acceptors.len() - 1
            });
            let token = EventData::new_u64(LISTENERS + index as u64);
            match epoll::add(&self.epoll, acceptor.socket(), token, EventFlags::IN) {
                Ok(()) => self.acceptors[index] = Some(acceptor),
                Err(error) => self.notify(Notice::Fatal(accepts_no_more(&acceptor, error))),
            }
        }
    }

    /// Closes a listener and its connections. The accepting thread closes the listener first, and only then tells the
    /// other threads to do the same. This guarantees that every connection it has handed to another thread arrives
    /// there before the message to close.
    pub(super) fn stop_listening(&mut self, now: Time, listener: ListenerId) {
        let mut accepts = false;
        for slot in &mut self.acceptors {
            if let Some(acceptor) = slot.take_if(|acceptor| acceptor.listener() == listener) {
                let _ = epoll::delete(&self.epoll, acceptor.socket());
                acceptor.security.close();
                accepts = true;
            }
        }
        if accepts {
            let others = self.mailboxes.actors().filter(|id| *id != self.id && *id != ActorId::Quorum);
            others.for_each(|to| self.mailboxes.post(to, Mail::StopListening(listener)));
        }
        for id in self.connections.ids(|connection| connection.listener() == Some(listener)) {
            self.close(now, id);
        }
    }

    pub(super) fn accept(&mut self, now: Time, index: usize) {
        self.accept_some(now, index);
        self.report_open_sockets();
        if self.settings.transport.limits.needs_review() {
            self.review_limits_soon(now);
        }
    }

    fn accept_some(&mut self, now: Time, index: usize) {
        for _ in 0..64 {
            let Some(Some(acceptor)) = self.acceptors.get_mut(index) else { return };
            let (socket, peer, mut slot) = match acceptor.accept(now.monotonic_us) {
                Accepted::Connection(socket, peer, slot) => (socket, peer, slot),
                Accepted::NonePending => return,
                Accepted::Refused(peer, reached) => {
                    self.warn_about_client(now, &format!("{peer}: connection refused: {reached}"));
                    self.step(now, Event::ConnectionRejected { peer, why: Rejection::Limit });
                    continue;
                }
                Accepted::Failed(error) => {
                    self.pause_accepting(now, index, ACCEPT_BACKOFF_US);
                    return self.warn_about_client(
                        now,
                        &format!("cannot accept connections at the moment: {error}"),
                    );
                }
            };
            if let Some(throttle_us) = self.throttling.addresses.throttle_us(now.monotonic_us, peer.ip()) {
                let reached = LimitReached::Rate { until_us: now.monotonic_us + throttle_us };
                let limits = &self.settings.transport.limits;
                let Some(place) = limits.take_overflow(&socket, peer.ip(), reached, now.monotonic_us) else {
                    self.refuse(now, (socket, slot), peer, reached);
                    continue;
                };
                slot = place;
            }
            let (listener, security) = (acceptor.listener(), Arc::clone(&acceptor.security));
            let arrival = Arrival { peer, listener, security, slot };
            let throttle_us = acceptor.throttle_us(now.monotonic_us);
            let owner = acceptor.next_owner(self.mailboxes.shard_count());
            if arrival.security.protocol.has_tls() {
                self.begin_handshake(now, socket, arrival, owner);
            } else if owner == self.id {
                self.open(now, socket, arrival, None);
            } else {
                self.mailboxes.post(owner, Mail::Accepted(socket, arrival));
            }
            if let Some(throttle_us) = throttle_us {
                return self.pause_accepting(now, index, throttle_us);
            }
        }
    }

    fn pause_accepting(&mut self, now: Time, index: usize, delay_us: u64) {
        let Some(Some(acceptor)) = self.acceptors.get_mut(index) else { return };
        let _ = epoll::delete(&self.epoll, acceptor.socket());
        acceptor.is_paused = true;
        self.resume_accepting_us = Some(now.monotonic_us + delay_us);
    }

    pub(super) fn resume_accepting(&mut self) {
        self.resume_accepting_us = None;
        for (index, acceptor) in self.acceptors.iter_mut().enumerate() {
            let Some(acceptor) = acceptor.as_mut().filter(|one| one.is_paused) else { continue };
            acceptor.is_paused = false;
            let token = EventData::new_u64(LISTENERS + index as u64);
            if let Err(error) = epoll::add(&self.epoll, acceptor.socket(), token, EventFlags::IN) {
                tracing::error!("{}", accepts_no_more(acceptor, error));
            }
        }
    }

    /// Has a worker run the TLS handshake, and pass the connection to `owner`.
    fn begin_handshake(&mut self, now: Time, socket: TcpStream, arrival: Arrival, owner: ActorId) {
        let transport = &self.settings.transport;
        let Some(keys) = transport.keys.server(&arrival.security.name) else {
            let (peer, name) = (arrival.peer, &arrival.security.name);
            return self
                .warn_about_client(now, &format!("{peer}: connection refused: listener {name} has no keys"));
        };
        // With SASL, the login decides the principal, even if the client has a certificate.
        let wants_principal = !arrival.security.protocol.has_sasl();
        let may_be_node = transport.limits.may_be_node(arrival.peer.ip(), owner == ActorId::Quorum);
        let options = HandshakeOptions { wants_principal, may_be_node };
        let mailboxes = self.mailboxes.clone();
        let done = move |handshake| mailboxes.post(owner, Mail::AcceptSecured(arrival, Box::new(handshake)));
        transport.handshakes.accept(socket, keys, options, transport.login_timeout, done);
    }

    pub(super) fn on_accept_secured(&mut self, now: Time, arrival: Arrival, handshake: Handshake) {
        match handshake {
            Ok(_) if arrival.security.is_closed() => {}
            Ok(established) => {
                // With SASL, the actor counts the login.
                let counts = self.traffic.logins.entry(arrival.listener).or_default();
                counts.successful += u64::from(!arrival.security.protocol.has_sasl());
                if let Some(principal) = &established.principal {
                    audit::record_handshake(&arrival.security.name, arrival.peer.ip(), Ok(principal));
                }
                let tls = (established.session, established.principal);
                self.open(now, established.socket, arrival, Some(tls));
            }
            Err(HandshakeError::Closed) => {}
            Err(why) => {
                let (peer, name) = (arrival.peer, &arrival.security.name);
                audit::record_handshake(name, peer.ip(), Err(&why.to_string()));
                self.traffic.logins.entry(arrival.listener).or_default().failed += 1;
                self.warn_about_client(now, &format!("{peer}: closed on listener {name}: {why}"));
                self.step(now, Event::ConnectionRejected { peer, why: Rejection::TlsHandshake });
            }
        }
    }

    /// Begins to serve a connection. `tls` has its session and the principal of the client's certificate.
    pub(super) fn open(
        &mut self,
        now: Time,
        socket: TcpStream,
        arrival: Arrival,
        tls: Option<(Box<TlsSession>, Option<Arc<str>>)>,
    ) {
        let Arrival { peer, listener, security, slot } = arrival;
        let id = self.connections.next_id();
        let side = Side::Accepted { listener, address: peer, slot };
        let mut connection = TcpConnection::new(id, socket, side, now.monotonic_us);
        if security.protocol.has_sasl() {
            let timeout_us = self.settings.transport.login_timeout_us();
            connection.login_deadline_us = Some(now.monotonic_us.saturating_add(timeout_us));
        }
        let (session, principal) = tls.unzip();
        let principal = principal.flatten();
        connection.tls = session;
        connection.unclassified = Some(principal.clone().unwrap_or_else(|| Arc::from(ANONYMOUS)));
        connection.introduction = Some(Box::new(Introduction { security, principal: principal.clone() }));
        if connection.has_buffered_input() {
            mark_dirty(&mut connection, &mut self.dirty);
        }
        self.attach(now, connection, principal);
    }

    /// Registers an accepted connection and tells the actor. Returns false if its socket has failed.
    pub(super) fn attach(
        &mut self,
        now: Time,
        mut connection: TcpConnection,
        principal: Option<Arc<str>>,
    ) -> bool {
        let id = connection.id;
        let Side::Accepted { listener, address: peer, .. } = connection.side else { return false };
        let Ok(local) = connection.socket.local_addr() else { return false };
        connection.interest = EventFlags::IN;
        if let Err(error) =
            epoll::add(&self.epoll, &connection.socket, EventData::new_u64(id.0), connection.interest)
        {
            self.warn_about_client(now, &format!("{peer}: closed, because epoll cannot watch it: {error}"));
            return false;
        }
        self.traffic.on_opened(usize::from(listener.0));
        self.connections.insert(connection);
        let event = Event::ConnectionOpened { connection: id, listener, peer, local };
        self.step(now, event);
        if let Some(principal) = principal {
            self.step(now, Event::ClientCertificate { connection: id, principal });
        }
        true
    }
}
